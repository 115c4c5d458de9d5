// open_settlement.c - settles the occurrences of which this node could not know whether they ran
// (job/open_occurrences.h).
//
// A node with such occurrences queries all online nodes for their records. It does so after each takeover,
// whenever the job's horizon (job/evidence.h) moves, and otherwise at growing intervals.
//
//   a record is found                           the occurrence is dropped from the list; a record of a due
//                                                 time also accounts for the earlier ones of its range
//   none, and it lies after the horizon         it did not run: the owner applies the catch-up policy;
//                                                another node only records it as missed once it is too late
//   none, and the awaited nodes were expelled   `lost`, with the reason OUTCOME_UNKNOWN; the real result
//     or have been offline for a day              outranks this if it ever arrives
//   otherwise                                   it stays open
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/reconcile/reconciler.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/occurrence_id.h"

#include <string.h>

enum {
    GRACE_MS = 60 * 1000, // time that the owner is given to record an outcome before another node does
};

static bool is_owner(const struct job *job)
{
    return job->ownership.role == OWNER_STATE_OWNER;
}

static bool may_settle(const struct ingest *ingest, const struct job *job)
{
    return job->row && job->ownership.role != OWNER_STATE_TAKING &&
           schedule_clock_is_settled(ingest->schedule, job) &&
           owner_trusts_clock(ingest->jobs, job, &ingest->self->id);
}

void reconciler_review(struct ingest *ingest, struct job *job)
{
    if (evidence_refresh(ingest->jobs, job)) {
        open_review_soon(job);
        schedule_job(ingest->schedule, job); // a fixed-delay trigger may be due now
    }
    if (!job->open || !job->row)
        return;
    if (open_begin_review(ingest->jobs, job) && is_owner(job)) {
        triggers_reconsider(ingest->schedule, job);
        schedule_job(ingest->schedule, job);
    }
    open_tidy(ingest->jobs, job);
    for (const struct open_item *item; may_settle(ingest, job) && (item = open_next_item(job));) {
        struct attempts_key key = open_key(ingest->jobs, job, item);
        key.due_ms = open_is_range(item) ? item->last_ms : 0;
        const struct ledger_occurrence subject = jobs_occurrence(job, &key);
        // The owner gets the records of events and run requests through takeovers and anti-entropy
        if (open_is_range(item) ||
            (is_owner(job) ? evidence_at(ingest->jobs, job, item->first_ms) != EVIDENCE_AWAITED
                           : ingest->self->wall_ms >= item->query_ms))
            inquiry_open(ingest->self, INQUIRY_DOUBT, &subject, 0, 0);
    }
}

// Returns the highest low-water mark (job/low_water_mark.h) among the nodes that have answered.
static int64_t low_water_ms(const struct job *job, const struct answer *answer)
{
    return MAX_OF(job->low_water_ms, answer->history_end.deleted_ms);
}

// Returns true if the row is another node's task of a per-node job, which says nothing about this node's.
static bool is_foreign_task(const struct ingest *ingest, const struct job *job,
                            const struct history_item *due)
{
    return job->spec.is_per_node && !node_id_equal(&due->key.target, &ingest->self->id);
}

// --- events and run requests ---

static void settle_cause(struct ingest *ingest, struct job *job, struct open_item *item,
                         const struct answer *answer)
{
    const struct attempts_key key = open_key(ingest->jobs, job, item);
    const enum evidence_state state =
        evidence_judge(ingest->jobs, job, evidence_query_horizon_ms(ingest->jobs, job), item->first_ms);
    // The run for an expired cause below the mark may have been deleted, which counts like finding it
    bool is_found = item->first_ms <= low_water_ms(job, answer) && ingest->self->wall_ms > item->last_ms;
    for (size_t i = 0; i < answer->history.count; i++)
        is_found |= strcmp(answer->history.items[i].job, job->name) == 0 &&
                    !is_foreign_task(ingest, job, &answer->history.items[i]);
    // If it has not run, a former owner can only wait for it to run or expire. The wait doubles with the age
    // of the cause, whatever prompts the reviews.
    if (state == EVIDENCE_KNOWN)
        item->query_ms = MIN_OF(2 * ingest->self->wall_ms - item->first_ms, item->last_ms + GRACE_MS);
    if (!is_found && state == EVIDENCE_ABANDONED)
        schedule_close(ingest->schedule, job, &key, LEDGER_LOST,
                       evidence_why_unknown(ingest->jobs, job).packed);
    else if (!is_found && state == EVIDENCE_KNOWN && ingest->self->wall_ms > item->last_ms + GRACE_MS)
        schedule_close(ingest->schedule, job, &key, LEDGER_MISSED,
                       key.trigger == OCCURRENCE_RUN_REQUEST ? REASON_CONST(NO_NODE_FOR_REQUEST)
                                                             : REASON_CONST(CAUSE_EXPIRED));
    else if (!is_found &&
             (state == EVIDENCE_AWAITED || !is_owner(job) || ingest->self->wall_ms > item->last_ms))
        return;
    else if (is_found && job->spec.is_per_node) // only a replica would get the records of its task back
        attempts_skip(&job->attempts, &(struct ledger_skip){.occurrence = jobs_occurrence(job, &key),
                                                            .status = LEDGER_SKIPPED,
                                                            .reason = "",
                                                            .at_ms = ingest->self->wall_ms});
    else if (is_owner(job) && item->first_ms < evidence_horizon_ms(ingest->jobs, job))
        return; // the trigger would list it again
    open_replace(job, item, NULL);
}

// --- due times ---

// Returns true if the row was written too early to count (ingest/ledger_apply.h): it has only claims that no
// owner would have made yet, or it reaches so far into the future that its writer will withdraw it.
static bool is_premature(const struct ingest *ingest, const struct history_item *due)
{
    bool is_early = history_status(due) == LEDGER_OPEN;
    for (size_t i = 0; i < due->run_count; i++)
        is_early &= due->runs[i].claimed_ms &&
                    due->key.due_ms > due->runs[i].claimed_ms + SCHEDULE_AHEAD_MS + COALESCE_BLOCK_MS;
    return is_early || due->last_due_ms > ingest->self->wall_ms + CLOCK_BACK_MS;
}

// Returns the newest row of the range that has a record, or NULL if there is none.
static const struct history_item *find_newest(const struct ingest *ingest, const struct job *job,
                                              const struct open_item *item, const struct answer *answer)
{
    const struct history_item *newest = NULL;
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        if (due->incarnation == job->incarnation && due->key.schedule_version == item->schedule_version &&
            due->key.trigger == item->trigger && run_kind_of_key(&due->key) == RUN_CALENDAR &&
            due->key.due_ms <= item->last_ms && !is_premature(ingest, due) &&
            !is_foreign_task(ingest, job, due) && (!newest || due->last_due_ms > newest->last_due_ms))
            newest = due;
    }
    return newest;
}

// Returns true if the row shows that the due times before it were handled. A result without its claim does
// not, because a failed disk may have lost their records. Nor does a claim without a result, which may come
// from a node that never owned the job.
static bool covers_earlier(const struct history_item *due)
{
    bool is_claimed = false;
    for (size_t i = 0; i < due->run_count; i++)
        is_claimed |= due->runs[i].claimed_ms != 0;
    return (is_claimed && history_status(due) != LEDGER_OPEN) || due->skip != LEDGER_OPEN;
}

// Gives an outcome to the due times after the cursor of `state` and up to `until_ms`, which no node has
// handled. `state` is a copy, so the trigger's real cursor stays where it is. Returns false if that is left
// to the job's owner.
static bool catch_up(struct ingest *ingest, struct job *job, struct trigger_state *state, int64_t until_ms)
{
    struct schedule *schedule = ingest->schedule;
    const int64_t window_ms = misfire_window_ms(jobs_definition(ingest->jobs, job), state, until_ms);
    const bool is_over = ingest->self->wall_ms > until_ms + window_ms + GRACE_MS;
    const bool is_blocked = job->suspension && job->suspension->status == LEDGER_BLOCKED;
    if (!is_over && (is_blocked || !(job->suspension ? is_owner(job) : schedule_can_claim(schedule, job))))
        return false;
    if (job->suspension) {
        const struct ledger_skip skip = {.status = job->suspension->status,
                                         .reason = job->suspension->reason};
        (void)misfire_miss(schedule, job, state, MIN_OF(job->suspension->from_ms, until_ms));
        (void)schedule_skip_until(schedule, job, state, until_ms, &skip);
    } else if (is_over) {
        (void)misfire_miss(schedule, job, state, until_ms);
    } else {
        misfire_catch_up_range(schedule, job, state, until_ms);
    }
    // What remains lies in a blackout that has not ended
    const struct ledger_skip skip = {.status = LEDGER_SKIPPED, .reason = REASON_CONST(BLACKOUT)};
    (void)schedule_skip_until(schedule, job, state, until_ms, &skip);
    return true;
}

// Splits a range that was listed while the clock was ahead, so that its past due times can be settled. Future
// ones stay open if the cursor has passed them, because the scheduler will not come back to them.
static void split_at_now(struct ingest *ingest, struct job *job, struct open_item *item)
{
    const struct trigger_state *state = &job->triggers[item->trigger];
    const int64_t wall_ms = ingest->self->wall_ms, after_ms = MAX_OF(item->first_ms - 1, wall_ms);
    const int64_t passed_ms = MIN_OF(item->last_ms, state->cursor.decided_ms);
    struct open_item past = *item;
    const bool has_past =
        due_count_between(state->compiled, item->first_ms - 1, wall_ms, UINT32_MAX, &past.last_ms);
    if (!clock_is_sure(ingest->self) || (!has_past && passed_ms == item->last_ms))
        return;
    open_replace(job, item, has_past ? &past : NULL);
    (void)open_add_range(job, state, after_ms, passed_ms);
    open_review_soon(job);
}

static void settle_range(struct ingest *ingest, struct job *job, struct open_item *item,
                         const struct answer *answer)
{
    struct trigger_state state = job->triggers[item->trigger];
    const int64_t horizon_ms = evidence_query_horizon_ms(ingest->jobs, job);
    const int64_t first_ms = MAX_OF(item->first_ms, low_water_ms(job, answer) + 1);
    struct open_item rest = *item;
    const struct history_item *newest = find_newest(ingest, job, item, answer);
    const int64_t after_ms = MIN_OF(MAX_OF(newest ? newest->last_due_ms : 0, first_ms - 1), item->last_ms);
    if (!state.compiled)
        return;
    if (item->last_ms > ingest->self->wall_ms) {
        split_at_now(ingest, job, item);
        return;
    }
    if (after_ms < item->last_ms && horizon_ms <= item->last_ms) {
        const int64_t known_after_ms = horizon_ms > after_ms ? horizon_ms - 1 : after_ms;
        cursor_reset(&state, known_after_ms);
        if (catch_up(ingest, job, &state, item->last_ms))
            rest.last_ms = known_after_ms;
    }
    if (!due_count_between(state.compiled, after_ms, rest.last_ms, UINT32_MAX, &rest.last_ms) ||
        !due_next(state.compiled, after_ms, &rest.first_ms)) {
        open_replace(job, item, NULL);
    } else if (evidence_judge(ingest->jobs, job, horizon_ms, rest.last_ms) == EVIDENCE_ABANDONED) {
        const struct reason reason = evidence_why_unknown(ingest->jobs, job);
        cursor_reset(&state, after_ms);
        (void)schedule_skip_until(ingest->schedule, job, &state, rest.last_ms,
                                  &(struct ledger_skip){.status = LEDGER_LOST, .reason = reason.packed});
        open_replace(job, item, NULL);
    } else if (rest.first_ms != item->first_ms || rest.last_ms != item->last_ms) {
        open_replace(job, item, &rest);
    }
    if (newest && !covers_earlier(newest))
        (void)open_add_range(job, &state, first_ms - 1, newest->key.due_ms - 1);
}

// --- the rule ---

// Returns the doubt, or NULL if it is gone or has to wait for the next review.
static struct open_item *find_item(struct ingest *ingest, struct job *job, const struct ledger_occurrence *of)
{
    if (!job || job->incarnation != of->incarnation || !may_settle(ingest, job))
        return NULL;
    open_tidy(ingest->jobs, job);
    return open_find(job, &(struct open_item){.schedule_version = of->schedule_version,
                                              .trigger = of->trigger,
                                              .cause = of->cause,
                                              .last_ms = of->due_ms});
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    const struct open_item *item = find_item(ingest, job, &inquiry->subject);
    if (!item)
        return INQUIRY_SETTLED;
    if (job->spec.is_per_node && jobs_runs_on(ingest->jobs, job, &ingest->self->id))
        query->reach = QUERY_OWN_TASKS;
    query->filter.since_ms = open_is_range(item) ? item->first_ms : 0;
    return INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    struct open_item *item = find_item(ingest, job, &inquiry->subject);
    if (item) {
        (open_is_range(item) ? settle_range : settle_cause)(ingest, job, item, answer);
        schedule_job(ingest->schedule, job);
    }
    return INQUIRY_SETTLED;
}

const struct inquiry_rule DOUBT_RULE = {ask, judge, .patience_count = UINT32_MAX,
                                        .parallel_count = BOUND(8, 2)};
