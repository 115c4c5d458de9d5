// trigger_sources.h - the state of all triggers that are not based on a calendar: their recent events.
//
// A job can be triggered when:
// - this machine boots (ledger/boot_cause.h)
// - an operator or a node emits a custom event (custom_events.h)
// - a node joins, leaves or dies (member_events.h)
// - an upstream job finishes (job_completions.h)
// - a job fails or recovers (job_health.h)
//
// triggers/triggers.h turns these events into runs. Files are watched by the runner, which reports changes.
#ifndef NODE_CORE_JOBS_CAUSES_TRIGGER_SOURCES_H
#define NODE_CORE_JOBS_CAUSES_TRIGGER_SOURCES_H

#include "node/core/jobs/causes/custom_events.h"
#include "node/core/jobs/causes/ensured_versions.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/open_joins.h"
#include "node/core/jobs/causes/stored_joins.h"
#include "node/core/jobs/causes/webhooks.h"
#include "node/core/jobs/deliveries/inbox.h"
#include "node/core/jobs/job/job_health.h"
#include "node/ledger/boot_cause.h"
#include "proto/base/bytes.h"

struct trigger_check {               // what the triggers have yet to handle
    uint8_t boot[BOOT_ID_SIZE];      // this machine's boot id, as read by the runner
    uint8_t boot_done[BOOT_ID_SIZE]; // last boot id for which all boot jobs were handled; persisted
    bool is_boot_new;                // boot jobs may still have to run for this boot
    bool has_member_change;          // the triggers have yet to see a node that joined, left or died
};

struct trigger_sources {
    struct self *self;
    struct fleet *fleet;
    struct jobs *jobs;
    struct ledger *ledger;
    struct trigger_check check;
    struct custom_events custom_events;
    struct webhooks webhooks;
    struct deliveries deliveries;
    struct buffer line_payload; // owned; the parts so far of the next line of a stream
    struct member_events member_events;
    struct completions completions;
    struct join *joins;                // owned list
    struct share_accounts join_shares; // the joins of restricted keys that hold results, and their size
    struct health health;
    struct ensured_versions ensured;
};

// Restores the id of the last boot whose boot jobs were all handled, as read from disk
void sources_load(struct trigger_sources *sources, struct bytes boot_done);

#endif
