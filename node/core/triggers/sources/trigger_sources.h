// trigger_sources.h - sources of non-calendar triggers: their recent events, and the timer for re-evaluating
// triggers.
//
//   boot_trigger.h             this machine booted
//   custom_events.h    an operator or a node emitted a custom event
//   member_events.h    a node joined, left or died
//   job_completions.h  an upstream job finished
//   job_health.h       a job failed or recovered
//
// triggers/triggers.h turns these events into runs. Files are watched by the runner, which reports changes.
#ifndef NODE_CORE_TRIGGERS_SOURCES_TRIGGER_SOURCES_H
#define NODE_CORE_TRIGGERS_SOURCES_TRIGGER_SOURCES_H

#include "node/core/alerts/job_health.h"
#include "node/core/triggers/sources/boot_trigger.h"
#include "node/core/triggers/sources/custom_events.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/member_events.h"
#include "proto/base/bytes.h"

struct trigger_check {               // boot state and the trigger evaluation timer
    uint8_t boot[BOOT_ID_SIZE];      // this machine's boot id, as read by the runner
    uint8_t boot_done[BOOT_ID_SIZE]; // last boot id for which all boot jobs were handled; persisted
    bool is_boot_new;                // boot jobs may still have to run for this boot
    uint64_t check_ms;               // monotonic time of the next trigger evaluation, or 0 if none is planned
};

struct trigger_sources {
    struct self *self;
    struct fleet *fleet;
    struct jobs *jobs;
    struct ledger *ledger;
    struct trigger_check check;
    struct custom_events custom_events;
    struct member_events member_events;
    struct completions completions;
    struct health health;
};

// Restores the id of the last boot whose boot jobs were all handled, as read from disk
void sources_load(struct trigger_sources *sources, struct bytes boot_done);
// Schedules an evaluation of all jobs' triggers no later than the monotonic time `now_ms`.
void sources_check_at(struct trigger_sources *sources, uint64_t now_ms);
// Returns the monotonic time of the next trigger evaluation, or UINT64_MAX if none is planned.
uint64_t sources_deadline_ms(const struct trigger_sources *sources);

#endif
