#include "node/core/triggers/dependency_trigger.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/job/blackout_state.h"
#include "node/core/job/jobs.h"
#include "node/core/job/low_water_mark.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/replication/catch_up_turns.h"
#include "node/core/scheduler/blackout_skip.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/dependency_rate.h"
#include "node/core/triggers/dropped_causes.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/retried_task.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/targeted_chain.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/core/triggers/sources/upstream_fan_in.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <string.h>

enum { RESCAN_MS = 5000 }; // how often results that wait for the rate limit are looked at again

static int64_t window_ms(const struct schedule *schedule, const struct job *job)
{
    int64_t within_ms = definition_catch_up_ms(jobs_definition(schedule->jobs, job), INT64_MAX);
    return within_ms ? within_ms : 60 * 1000;
}

// Starts the run unless it is rate-limited or may have run elsewhere. The last upstream run that it needs
// ended at `ended_ms`.
static void fire(struct rate_scan *scan, const struct attempts_key *key, const struct completions_item *item,
                 int64_t ended_ms)
{
    struct schedule *schedule = scan->schedule;
    struct job *job = scan->job;
    // The rate comes first, because results that it drops never get a record of their own. Listing them as
    // open would have every later owner search the fleet for them.
    if (rate_scan_admit(scan, key, item, ended_ms) &&
        !open_hold_cause(schedule->jobs, job, key, ended_ms, ended_ms + window_ms(schedule, job)) &&
        schedule_fire(schedule, job, key->trigger, &key->cause))
        rate_scan_count(scan, key, item);
}

static int64_t window_start_ms(const struct schedule *schedule, const struct job *job)
{
    return MAX_OF(schedule->self->wall_ms - window_ms(schedule, job), stamp_wall_ms(job->spec.since));
}

// Returns true if the job's occurrences in memory reach back to `since_ms`, so that one which is not among
// them has not run.
static bool is_known_since(const struct schedule *schedule, const struct job *job, int64_t since_ms)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if ((due->attempt_count ? attempts_first_claimed_ms(due) : due->settled_ms) <= since_ms)
            return true;
    }
    const int64_t up_ms = (int64_t)(schedule->self->now_ms - schedule->self->booted_ms);
    return job->attempts.count < JOBS_SETTLED_KEEP_COUNT && since_ms >= schedule->self->wall_ms - up_ms;
}

// Records the run as missed, because the catch-up window has closed: either before the upstream result
// reached this node, or while no node could start the job.
static void close_if_late(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                          const struct completions_item *item, int64_t ended_ms)
{
    const bool has_arrived_late = item->arrived_ms - ended_ms >= window_ms(schedule, job);
    const bool is_accounted_for =
        !has_arrived_late && (ended_ms <= dropped_until_ms(&job->triggers[key->trigger]) ||
                              blackout_reason(job, key->trigger, ended_ms));
    if (ended_ms <= stamp_wall_ms(job->spec.since) || is_accounted_for ||
        !is_known_since(schedule, job, ended_ms))
        return;
    if (ended_ms < evidence_horizon_ms(schedule->jobs, job)) {
        (void)open_hold_cause(schedule->jobs, job, key, ended_ms, ended_ms + window_ms(schedule, job));
        return;
    }
    // No takeover reply reaches this far back, so a returning peer may yet send the records of the run
    if (ended_ms < evidence_cause_horizon_ms(schedule->jobs, job) || catch_up_is_running(schedule->ledger)) {
        open_note_waiting(job);
        return;
    }
    const uint64_t late_ms = (uint64_t)(item->arrived_ms - ended_ms) / 1000 * 1000;
    const struct reason reason =
        has_arrived_late ? reason_make(REASON_UPSTREAM_ARRIVED_LATE, item->occurrence.job, late_ms)
                         : reason_make(REASON_UPSTREAM_EXPIRED, item->occurrence.job);
    schedule_close(schedule, job, key, LEDGER_MISSED, reason.packed);
}

// Returns true if the job of `result` has a fitting result with the same key, or is due again within that
// key's window.
static bool has_other_run(const struct schedule *schedule, const struct upstream_trigger *of,
                          const struct completions_view *view, const struct upstream_result *result)
{
    const struct upstream_key key = upstream_key_of(of, result);
    const struct job *upstream = jobs_find(schedule->jobs, result->job);
    for (const struct upstream_result *other = view->results; other < view->results + view->count; other++)
        if (upstream_has_key(other, &key) && upstream_fits(of->trigger, other->status) &&
            strcmp(other->job, result->job) == 0)
            return true;
    for (size_t i = 0; key.end_ms && upstream && i < upstream->trigger_count; i++) {
        const struct due *compiled = upstream->triggers[i].compiled;
        int64_t due_ms = 0;
        if (compiled &&
            due_next(compiled, result->root.time_ms ? result->root.time_ms : result->ended_ms, &due_ms) &&
            due_ms < key.end_ms)
            return true;
    }
    return false;
}

// Records that this node's task has not been triggered, because the upstream task or summary that it follows
// has not succeeded. The run would otherwise wait for this node until its window closes. The record is
// provisional (attempts_is_provisional), so the task still starts after a retry, or a backfill that completes
// its join.
static void skip_untriggered(struct schedule *schedule, struct job *job, const struct upstream_trigger *of,
                             const struct completions_view *view, size_t index)
{
    const struct upstream_result *result = &view->results[index];
    if (!view->is_per_node || !completions_is_per_node(view->items[index]) ||
        of->trigger->outcome == DEFINITION_OUTCOME_NOT_OK || upstream_fits(of->trigger, result->status) ||
        !upstream_is_named(of->trigger, job->name, result->job, result->is_hook) ||
        result->ended_ms <= window_start_ms(schedule, job))
        return;
    const struct upstream_key shared = upstream_key_of(of, result);
    const struct hash cause = of->trigger->all ? upstream_join_cause(of, &shared)
                                               : retried_task_origin(of, view, index)->result.occurrence.hash;
    const struct attempts_key key = cause_key(schedule->sources, job, of->index, &cause);
    if (attempts_find(&job->attempts, &key) ||
        stored_joins_has_run(schedule->sources, job, of->index, &cause) ||
        (of->trigger->all && has_other_run(schedule, of, view, result)))
        return;
    const struct reason reason =
        reason_make(REASON_UPSTREAM_TASK_NOT_OK, result->job,
                    ledger_status_text(result->status ? result->status : LEDGER_SKIPPED));
    const struct ledger_skip skip = {.count = 1,
                                     .status = LEDGER_SKIPPED,
                                     .reason = reason.packed,
                                     .root = targeted_chain_root(of, view, &index, 1)};
    schedule_write_skip(schedule, job, &key, 0, &skip);
}

// Checks one result of an upstream job against each of `job`'s triggers.
static void match_result(struct rate_scan *scan, const struct completions_view *view, size_t newest)
{
    struct schedule *schedule = scan->schedule;
    struct job *job = scan->job;
    // The run for this result may have been evicted from memory or pruned, and must not be repeated
    const bool is_forgotten = MAX_OF(view->items[newest]->arrived_ms, view->results[newest].ended_ms) <=
                                  job->attempts.forgotten_ms ||
                              low_water_covers(schedule->jobs, job, view->results[newest].ended_ms);
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        const struct upstream_trigger candidate = completions_trigger(schedule->sources, job, i);
        const struct completions_item *item = view->items[newest];
        struct completions_found found;
        if (candidate.trigger->kind != DEFINITION_AFTER)
            continue;
        if (!completions_find(&candidate, view, newest, &found)) {
            if (!is_forgotten)
                skip_untriggered(schedule, job, &candidate, view, newest);
            continue;
        }
        const bool is_join = candidate.trigger->all;
        const int64_t ended_ms = completions_last_end_ms(view, &found);
        const struct attempts_key key = cause_key(schedule->sources, job, i, &found.cause);
        if (is_forgotten && !rate_scan_has_waited(scan, &key))
            continue;
        // A result that ends after its key is complete adds nothing
        if (item->result.ended_ms > ended_ms || attempts_was_evicted(&job->attempts, &key) ||
            cause_ran_before_edit(job, &key) || stored_joins_has_run(schedule->sources, job, i, &key.cause))
            continue;
        if (!is_join && !attempts_find(&job->attempts, &key) && retried_task_has_triggered(job, i, item))
            continue;
        if (ended_ms <= window_start_ms(schedule, job))
            close_if_late(schedule, job, &key, item, ended_ms);
        else if (!blackout_skip_check(schedule, job, i, ended_ms))
            fire(scan, &key, item, ended_ms);
    }
}

void dependency_trigger_scan(struct schedule *schedule, struct job *job)
{
    JOBS_WORK_ON(schedule->jobs, job);
    struct completions_view view;
    uint64_t serial = schedule->sources->completions.serial;
    struct rate_scan scan;
    if (!schedule->self->is_ready || !job->spec.has_dependencies || job->events.upstream_serial == serial ||
        !schedule_can_claim(schedule, job) || !stored_joins_recall(schedule->sources, job))
        return;
    completions_view_init(&view, schedule->sources, job);
    rate_scan_init(&scan, schedule, job, window_ms(schedule, job));
    for (size_t i = 0; i < view.count; i++)
        if (view.items[i]->serial > job->events.upstream_serial && !view.items[i]->is_recalled)
            match_result(&scan, &view, i);
    completions_view_deinit(&view);
    job->events.upstream_serial = scan.waiting_serial ? scan.waiting_serial - 1 : serial;
    job->events.rescan_ms = scan.waiting_serial ? schedule->self->now_ms + RESCAN_MS : 0;
    rate_scan_finish(&scan);
}

static int64_t oldest_waiting_ms(const struct schedule *schedule, const struct job *job)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct completions_found found;
    completions_view_init(&view, schedule->sources, job);
    for (size_t at = 0; at < view.count; at++) {
        const int64_t ended_ms = view.results[at].ended_ms;
        if (ended_ms <= window_start_ms(schedule, job) || low_water_covers(schedule->jobs, job, ended_ms))
            continue;
        for (uint16_t i = 0; i < job->trigger_count; i++) {
            const struct upstream_trigger of = completions_trigger(schedule->sources, job, i);
            if (of.trigger->kind != DEFINITION_AFTER || !completions_find(&of, &view, at, &found))
                continue;
            const struct attempts_key key = cause_key(schedule->sources, job, i, &found.cause);
            if (!attempts_find(&job->attempts, &key))
                return ended_ms;
        }
    }
    return 0;
}

void dependency_trigger_note_waiting(struct schedule *schedule)
{
    JOBS_FOR_EACH (i, schedule->jobs) {
        struct job *job = schedule->jobs->items[i];
        job->events.waiting_since_ms = job->spec.has_dependencies ? oldest_waiting_ms(schedule, job) : 0;
    }
}

void dependency_trigger_give_up(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct trigger_join *join = job->triggers[trigger].join;
    size_t count = 0;
    if (!join || !join->has_excess || !schedule_can_claim(schedule, job))
        return;
    AUTO_FREE struct stored_joins_key *excess = joins_list_excess(schedule->sources, job, trigger, &count);
    for (size_t i = 0; i < count; i++) {
        const char *awaited = jobs_definition(schedule->jobs, job)->triggers[trigger].jobs[excess[i].awaited];
        const struct reason reason = excess[i].is_forgotten
                                         ? reason_make(REASON_JOIN_FORGOTTEN, awaited)
                                         : reason_make(REASON_JOIN_GIVEN_UP, awaited, JOINS_OPEN_MAX);
        const struct attempts_key key = cause_key(schedule->sources, job, trigger, &excess[i].cause);
        const struct ledger_skip skip = {.count = 1,
                                         .status = excess[i].is_expected ? LEDGER_MISSED : LEDGER_SKIPPED,
                                         .reason = reason.packed,
                                         .root = excess[i].root};
        schedule_write_skip(schedule, job, &key, 0, &skip);
    }
}

void dependency_trigger_tick(struct schedule *schedule)
{
    if (!completions_has_pending(schedule->sources))
        return;
    schedule->sources->completions.processed = schedule->sources->completions.serial;
    completions_refresh(schedule->sources);
    for (size_t i = 0; i < schedule->sources->completions.downstream_count; i++)
        dependency_trigger_scan(schedule, schedule->sources->completions.downstreams[i].job);
}
