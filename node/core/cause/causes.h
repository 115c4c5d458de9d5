// causes.h - sources of non-calendar triggers: their recent events, and the timer for re-evaluating triggers.
//
//   boot.h       this machine booted
//   emissions.h  an operator or a node emitted a custom event
//   comings.h    a node joined, left or died
//   ends.h       an upstream job finished
//   health.h     a job failed or recovered
//
// trigger/triggers.h turns these events into runs. Files are watched by the runner, which reports changes.
#ifndef NODE_CORE_CAUSE_CAUSES_H
#define NODE_CORE_CAUSE_CAUSES_H

#include "node/core/cause/boot.h"
#include "node/core/cause/comings.h"
#include "node/core/cause/emissions.h"
#include "node/core/cause/ends.h"
#include "node/core/cause/health.h"
#include "proto/bytes.h"

struct trigger_check {               // boot state and the trigger evaluation timer
    uint8_t boot[BOOT_ID_SIZE];      // this machine's boot id, as read by the runner
    uint8_t boot_done[BOOT_ID_SIZE]; // last boot id for which all boot jobs were handled; persisted
    bool is_boot_new;                // boot jobs may still have to run for this boot
    uint64_t check_ms;               // monotonic time of the next trigger evaluation, or 0 if none is planned
};

struct causes {
    struct self *self;
    struct fleet *fleet;
    struct jobs *jobs;
    struct ledger *ledger;
    struct trigger_check check;
    struct emissions custom_events;
    struct comings member_events;
    struct ends completions;
    struct health health;
};

void causes_load(struct causes *causes, struct bytes boot_done); // restores the "boot" row of the meta table
// Schedules an evaluation of all jobs' triggers no later than the monotonic time `now_ms`.
void causes_check_at(struct causes *causes, uint64_t now_ms);
uint64_t causes_deadline_ms(const struct causes *causes); // monotonic time, or UINT64_MAX if idle

#endif
