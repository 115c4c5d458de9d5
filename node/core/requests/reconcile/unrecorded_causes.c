// unrecorded_causes.c - writes the skip record of a cause that can no longer run, unless its run has a
// record.
//
// The record is looked up by key, first on the local disk and then in the fleet. It is either the run's own,
// or one with a count that covers the cause's time (triggers/dropped_causes.h). An expired event needs none
// if its trigger would have throttled or debounced it.
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/run/skip_writer.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/reconcile/reconciler.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/time_units.h"
#include "proto/record/definition.h"

#include <stdlib.h>

#include <string.h>

enum step { LOCAL_RUN, LOCAL_COUNT, PACING, FLEET_RUN, FLEET_COUNT };

// Runs that are searched for one that throttles an event. If it lies further back, the event counts as
// missed.
enum { THROTTLE_RUN_COUNT = BOUND(32, 2) };

// Returns true if no trigger has examined the cause before it expired.
static bool has_expired(const struct inquiry_cause *cause)
{
    return cause->origin == INQUIRY_EXPIRED || cause->origin == INQUIRY_UNSEEN;
}

struct pacing {
    int64_t throttle_ms;
    bool may_be_debounced; // by an event that this node has not seen
};

// Returns the pacing of an expired event's trigger, or none for any other cause.
static struct pacing pacing_of(const struct ingest *ingest, const struct inquiry *inquiry)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct ledger_occurrence *run = &inquiry->subject;
    const struct inquiry_cause *cause = inquiry->detail;
    const struct job *job = jobs_find_incarnation(ingest->jobs, run->job, run->incarnation);
    const struct attempts_key key = attempts_key_of(run, run->due_ms);
    if (!job || !job->row || !has_expired(cause))
        return (struct pacing){0};
    const struct definition_trigger *trigger = run_version_init_trigger(&version, ingest->jobs, job, &key);
    return trigger ? (struct pacing){(int64_t)trigger->throttle_ms,
                                     trigger->quiet_ms && cause->origin == INQUIRY_UNSEEN}
                   : (struct pacing){0};
}

static bool is_paced(struct pacing pacing)
{
    return pacing.throttle_ms || pacing.may_be_debounced;
}

// Returns true if other nodes may have run the cause, and have dropped it long ago.
static bool is_late(const struct inquiry_cause *cause)
{
    return cause->origin == INQUIRY_UNCLAIMED || cause->origin == INQUIRY_UNSEEN;
}

// Returns true if a run for an event at the Unix time `earlier_ms` throttles the cause.
static bool is_throttled_by(const struct ingest *ingest, const struct inquiry *inquiry, int64_t earlier_ms)
{
    const struct inquiry_cause *cause = inquiry->detail;
    return earlier_ms <= cause->at_ms && cause->at_ms - earlier_ms < pacing_of(ingest, inquiry).throttle_ms;
}

// Returns true if a missed run throttles the cause, and no success has made up for that run. A storm thus
// costs one record per period.
static bool is_throttled_by_miss(const struct ingest *ingest, const struct job *job,
                                 const struct inquiry *inquiry)
{
    const struct job_outcomes *outcomes = outcomes_of(job);
    bool is_throttled = run_target_of(&inquiry->subject.target) == RUN_ANY_NODE &&
                        is_throttled_by(ingest, inquiry, outcomes->outage.due_ms);
    for (size_t i = 0; is_throttled && i < outcomes->node_count; i++)
        is_throttled = outcomes->nodes[i].good_ms < outcomes->outage.due_ms;
    return is_throttled;
}

// Returns false if the job runs on every node, and selected none at the time.
static bool was_owed(const struct ingest *ingest, const struct job *job, const struct inquiry *inquiry)
{
    const struct inquiry_cause *cause = inquiry->detail;
    struct history_item run = {.incarnation = job->incarnation,
                               .key = attempts_key_of(&inquiry->subject, 0),
                               .root = cause->root,
                               .at_ms = cause->at_ms};
    size_t count = 1;
    memcpy(run.job, inquiry->subject.job, sizeof run.job);
    if (job->spec.is_per_node && run_target_of(&inquiry->subject.target) == RUN_ANY_NODE &&
        reason_code(inquiry->list) == REASON_EXPIRED_WHILE_OFFLINE)
        free(tally_find_expected(ingest, &run, NULL, &count));
    return count > 0;
}

// Returns true if the trigger has accepted a later event, which arose during this node's outage and outlasted
// it. That event may end a series of which this node saw only the beginning, and gets a run or a record
// itself.
static bool has_successor(const struct ingest *ingest, const struct job *job, const struct inquiry *inquiry)
{
    const struct self *self = ingest->self;
    const struct inquiry_cause *cause = inquiry->detail;
    const struct definition *definition = jobs_definition(ingest->jobs, job);
    if (!pacing_of(ingest, inquiry).may_be_debounced ||
        !jobs_find_trigger(job, inquiry->subject.schedule_version, inquiry->subject.trigger))
        return false;
    for (size_t i = self->events.count; i-- > 0;) {
        const struct event_set_item *later = self->events.items[i];
        const int64_t at_ms = stamp_wall_ms(later->stamp);
        if (at_ms > cause->at_ms && inquiry_was_offline(ingest, &self->id, at_ms) &&
            !inquiry_was_offline(ingest, &self->id, later->expires_ms) &&
            event_trigger_matches(self, definition, trigger_by_number(definition, inquiry->subject.trigger),
                                  later))
            return true;
    }
    return false;
}

// Most such causes have run, so the online nodes are asked before the offline ones are awaited.
static enum inquiry_next_step examine_unseen(const struct ingest *ingest, const struct job *job,
                                             const struct inquiry *inquiry, struct reason *ret_doubt)
{
    const struct inquiry_cause *cause = inquiry->detail;
    if (has_successor(ingest, job, inquiry))
        return INQUIRY_SETTLED;
    if (!cause->is_unrecorded || cause->condition == INQUIRY_IF_NOT_HERE)
        return INQUIRY_ASK;
    if (inquiry_awaits_replica(ingest->jobs, job, cause->at_ms) ||
        !inquiry_may_close(ingest->jobs, job, cause->at_ms, ret_doubt))
        return INQUIRY_WAIT;
    return was_owed(ingest, job, inquiry) ? INQUIRY_ASK : INQUIRY_SETTLED;
}

// Returns INQUIRY_ASK if the cause needs a record, as far as memory tells. Sets `*ret_doubt` if it may have
// run on a node that is gone.
static enum inquiry_next_step examine(struct ingest *ingest, const struct inquiry *inquiry,
                                      struct reason *ret_doubt)
{
    const struct ledger_occurrence *run = &inquiry->subject;
    const struct inquiry_cause *cause = inquiry->detail;
    const struct attempts_key key = attempts_key_of(run, run->due_ms);
    const struct job *job = jobs_find_incarnation(ingest->jobs, run->job, run->incarnation);
    if ((job && (attempts_is_handled(&job->attempts, &key) || is_throttled_by_miss(ingest, job, inquiry))) ||
        cause->since_ms < jobs_retention(ingest->jobs, run->job).since_ms)
        return INQUIRY_SETTLED;
    if (cause->expires_ms > ingest->self->wall_ms) // the clock was ahead; the next expiry is surveyed again
        return INQUIRY_SETTLED;
    if (is_late(cause) && (!job || !job->row)) {
        const struct table_job *row = jobs_row(ingest->jobs, run->job);
        return row && row->incarnation > run->incarnation ? INQUIRY_ASK : INQUIRY_SETTLED; // it was deleted
    }
    if (cause->origin == INQUIRY_UNSEEN)
        return examine_unseen(ingest, job, inquiry, ret_doubt);
    if (cause->origin == INQUIRY_UNCLAIMED)
        return inquiry_may_close(ingest->jobs, job, cause->at_ms, ret_doubt) ? INQUIRY_ASK : INQUIRY_WAIT;
    return INQUIRY_ASK;
}

void reconciler_set_requests_aside(struct ingest *ingest, int64_t until_ms)
{
    struct self *self = ingest->self;
    for (const struct inquiry *inquiry = tree_find_first(&self->inquiries.all); inquiry;
         inquiry = tree_find_after(&self->inquiries.all, inquiry)) {
        const struct table_run_request *row =
            inquiry->kind == INQUIRY_CAUSE ? jobs_find_request(ingest->jobs, &inquiry->subject.cause) : NULL;
        struct reconcile_item dropped;
        if (!row || row->record->expires_ms > until_ms - until_ms % HOUR_MS) // as in table_prune()
            continue;
        table_forget(&self->table, &(struct record_id){inquiry->subject.cause});
        if (table_pop_dropped(&self->table, &dropped))
            ((struct inquiry_cause *)inquiry->detail)->request_stamp = dropped.stamp;
    }
}

// Returns `next`. If that ends the inquiry, deletes the run request that was kept for it.
static enum inquiry_next_step conclude(struct ingest *ingest, const struct inquiry *inquiry,
                                       enum inquiry_next_step next)
{
    const struct inquiry_cause *cause = inquiry->detail;
    if (next == INQUIRY_SETTLED && cause->request_stamp)
        ingest_drop_record(ingest, &inquiry->subject.cause, cause->request_stamp);
    return next;
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct inquiry_cause *cause = inquiry->detail;
    const struct pacing pacing = pacing_of(ingest, inquiry);
    if (has_expired(cause)) // the run may have thousands of other tasks
        query->filter.target = inquiry->subject.target;
    if (inquiry->step == PACING && !is_paced(pacing))
        inquiry->step++;
    if (inquiry->step == PACING)
        query->filter = (struct effect_query){
            .kind = node_id_is_zero(&query->filter.target) ? EFFECT_QUERY_RUNS : EFFECT_QUERY_DUE,
            .job = inquiry->subject.job,
            .target = query->filter.target,
            .since_ms = MAX_OF(cause->at_ms - pacing.throttle_ms, 0),
            .until_ms = pacing.may_be_debounced ? ingest->self->wall_ms : cause->at_ms,
            .limit = THROTTLE_RUN_COUNT};
    if (inquiry->step == LOCAL_COUNT || inquiry->step == FLEET_COUNT) {
        query->filter.kind = EFFECT_QUERY_DUE;
        query->filter.since_ms = query->filter.until_ms = cause->at_ms;
    }
    query->reach =
        inquiry->step < PACING || cause->condition == INQUIRY_IF_NOT_HERE ? QUERY_LOCAL : QUERY_FLEET;
    return inquiry->step ? INQUIRY_ASK
                         : conclude(ingest, inquiry, examine(ingest, inquiry, &(struct reason){0}));
}

// Returns true if the row is the cause's run or one of its tasks, or a count that covers it.
static bool is_about(const struct history_item *row, const struct ledger_occurrence *run,
                     const struct inquiry_cause *cause)
{
    const bool is_same_schedule = row->key.schedule_version == run->schedule_version;
    if (row->incarnation != run->incarnation ||
        (row->key.trigger != run->trigger && run->trigger != OCCURRENCE_RUN_REQUEST))
        return false;
    if (run_kind_of(run) == RUN_BACKFILL &&
        (row->key.due_ms != run->due_ms || !hash_equal(&row->key.cause, &run->cause)))
        return false;
    if (run_kind_of_key(&row->key) == RUN_CALENDAR)
        return is_same_schedule && row->key.due_ms <= cause->at_ms && cause->at_ms <= row->last_due_ms;
    if (!row->run_count && attempts_is_provisional(row->reason) &&
        (!is_same_schedule || cause->origin == INQUIRY_GIVEN_UP))
        return false;
    return hash_equal(&row->key.cause, &run->cause);
}

// Returns true if the row is an earlier run that throttles the cause, or that of a later event which may have
// debounced it while this node was offline.
static bool is_paced_by(const struct ingest *ingest, const struct inquiry *inquiry,
                        const struct history_item *row)
{
    const struct ledger_occurrence *run = &inquiry->subject;
    const struct inquiry_cause *cause = inquiry->detail;
    if (row->incarnation != run->incarnation || row->key.schedule_version != run->schedule_version ||
        row->key.trigger != run->trigger)
        return false;
    if (row->root.time_ms <= cause->at_ms)
        return row->run_count && is_throttled_by(ingest, inquiry, row->root.time_ms);
    return pacing_of(ingest, inquiry).may_be_debounced &&
           reason_code(row->reason) != REASON_EXPIRED_WHILE_OFFLINE &&
           inquiry_was_offline(ingest, &ingest->self->id, row->root.time_ms);
}

static enum inquiry_next_step write_skip(struct ingest *ingest, const struct inquiry *inquiry)
{
    struct inquiry_cause *cause = inquiry->detail;
    struct job *job = jobs_find_incarnation(ingest->jobs, inquiry->subject.job, inquiry->subject.incarnation);
    const struct attempts_key key = attempts_key_of(&inquiry->subject, inquiry->subject.due_ms);
    struct reason doubt = {0};
    cause->is_unrecorded = true;
    const enum inquiry_next_step next = examine(ingest, inquiry, &doubt);
    if (next != INQUIRY_ASK)
        return next;
    const bool is_lost = doubt.packed[0] && reason_class(inquiry->list) != REASON_CLASS_BLACKOUT;
    const bool may_excuse = !is_lost && cause->expires_ms && job && job->row;
    struct ledger_skip skip = {.occurrence = inquiry->subject,
                               .root = cause->root,
                               .cause_record = cause_find_record(ingest->sources, &key),
                               .triggered_ms = cause->at_ms,
                               .last_due_ms = key.due_ms,
                               .count = 1,
                               .status = is_lost ? LEDGER_LOST : cause->status,
                               .reason = is_lost ? doubt.packed : inquiry->list};
    if (may_excuse && recovery_cancels_cause(ingest->schedule, job, stamp_of_wall_ms(cause->at_ms))) {
        skip.status = LEDGER_CANCELLED;
        skip.reason = REASON_CONST(CANCELLED_BEFORE_START);
    } else if (may_excuse && job->spec.is_paused && job->suspension &&
               job->suspension->from_ms <= cause->expires_ms) {
        skip.status = LEDGER_SKIPPED;
        skip.reason = job->suspension->reason;
    }
    const bool is_inferred =
        cause->origin == INQUIRY_EXPIRED || (cause->origin == INQUIRY_UNSEEN && job && job->spec.is_per_node);
    skip_write(ingest->runs, job, skip, (struct skip_options){.is_inferred = is_inferred});
    return INQUIRY_SETTLED;
}

static enum inquiry_next_step decide(struct ingest *ingest, const struct inquiry *inquiry,
                                     const struct answer *answer)
{
    const struct ledger_occurrence *run = &inquiry->subject;
    const struct inquiry_cause *cause = inquiry->detail;
    const struct pacing pacing = pacing_of(ingest, inquiry);
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *row = &answer->history.items[i];
        if (!is_paced_by(ingest, inquiry, row) && !is_about(row, run, cause))
            continue;
        if (run_target_of(&run->target) == RUN_ANY_NODE || node_id_equal(&run->target, &row->key.target))
            return INQUIRY_SETTLED;
    }
    // The record may have been deleted, unless its event or request is still stored (job/low_water_mark.h).
    // Other nodes may have dropped one that expired long ago.
    const struct attempts_key key = attempts_key_of(run, run->due_ms);
    if (cause->since_ms <= answer->history_end.deleted_ms &&
        (is_late(cause) || !cause_find_record(ingest->sources, &key).size))
        return INQUIRY_SETTLED;
    const enum step last = cause->condition != INQUIRY_IF_NOT_HERE ? FLEET_COUNT
                           : is_paced(pacing)                      ? PACING
                                                                   : LOCAL_COUNT;
    return inquiry->step < last ? INQUIRY_ASK : write_skip(ingest, inquiry);
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    return conclude(ingest, inquiry, decide(ingest, inquiry, answer));
}

const struct inquiry_rule CAUSE_RULE = {ask,
                                        judge,
                                        .patience_count = 1,
                                        .parallel_count = BOUND(8, 2),
                                        .wait_min_ms = INQUIRY_SYNC_MS,
                                        .wait_max_ms = 4 * INQUIRY_SYNC_MS};
