#include "node/core/triggers/dependency_trigger.h"

#include "crdt/hlc_stamp.h"
#include "node/core/effect.h"
#include "node/core/job/jobs.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/replication/catch_up_turns.h"
#include "node/core/scheduler/blackout_skip.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/core/triggers/sources/upstream_fan_in.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <string.h>

#define HOUR_MS (3600 * 1000LL)

// Counts how often one upstream job, or one trigger that waits for several jobs, started this job in the last
// hour.
struct budget {
    size_t started;
    bool is_reported; // a skip record already reports that the hourly limit was exceeded
};

static void count_due(const struct schedule *schedule, const struct attempts_row *due, struct budget *budget)
{
    int64_t since_ms = schedule->self->wall_ms - HOUR_MS;
    if (due && due->attempt_count)
        budget->started += due->attempts[0].claimed_ms > since_ms;
    else if (due)
        budget->is_reported |= due->status == LEDGER_SKIPPED && due->settled_ms > since_ms;
}

static struct budget budget_of(const struct schedule *schedule, const struct job *job,
                               const struct attempts_key *key, const char *upstream)
{
    struct budget budget = {0};
    struct attempts_key other = *key;
    for (size_t i = 0; upstream && i < schedule->sources->completions.count; i++) {
        const struct completions_item *item = schedule->sources->completions.items[i];
        if (strcmp(item->occurrence.job, upstream) != 0)
            continue;
        other.cause = item->result.occurrence.hash;
        count_due(schedule, attempts_find(&job->attempts, &other), &budget);
    }
    for (size_t i = 0; !upstream && i < job->attempts.count; i++)
        if (job->attempts.items[i].key.trigger == key->trigger &&
            !jobs_is_task(job, &job->attempts.items[i].key.target))
            count_due(schedule, &job->attempts.items[i], &budget);
    return budget;
}

// Shows a warning on the job that the rate limit has dropped a run. The warning stays until an hour passes
// without another drop.
static void report_drop(const struct schedule *schedule, struct job *job, uint16_t trigger,
                        struct reason reason)
{
    reason_append(&reason, reason_make(REASON_SEE_RUNS, job->name).packed);
    (void)jobs_set_warning(&job->triggers[trigger], reason.packed);
    job->triggers[trigger].drops.reported_ms = schedule->self->now_ms;
}

void dependency_trigger_forget_drops(const struct schedule *schedule, struct trigger_state *state)
{
    if (schedule->self->now_ms - state->drops.reported_ms >= HOUR_MS)
        (void)jobs_set_warning(state, "");
}

static int64_t window_ms(const struct schedule *schedule, const struct job *job)
{
    int64_t within_ms = definition_catch_up_ms(jobs_definition(schedule->jobs, job), INT64_MAX);
    return within_ms ? within_ms : 60 * 1000;
}

// Starts the run unless it is rate-limited or may have run elsewhere. `upstream` is the job that triggered
// it, or NULL for a fan-in, and the last upstream run ended at `ended_ms`.
static void fire(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                 const char *upstream, int64_t ended_ms)
{
    struct budget budget = budget_of(schedule, job, key, upstream);
    // One skip record accounts for all results that the limit drops. They never get a record of their own, so
    // listing them as open would have every later owner search the fleet for them.
    const bool is_accounted_for = budget.started >= COMPLETIONS_PER_HOUR && budget.is_reported;
    if (!is_accounted_for &&
        open_hold_cause(schedule->jobs, job, key, ended_ms, ended_ms + window_ms(schedule, job)))
        return;
    if (budget.started < COMPLETIONS_PER_HOUR) {
        (void)schedule_fire(schedule, job, key->trigger, &key->cause);
        return;
    }
    const struct reason reason = reason_make(REASON_UPSTREAM_TOO_FREQUENT, upstream, COMPLETIONS_PER_HOUR);
    report_drop(schedule, job, key->trigger, reason);
    if (budget.is_reported)
        return;
    schedule_close(schedule, job, key, LEDGER_SKIPPED, reason.packed);
    outbox_notice(&schedule->self->outbox, EFFECT_WARNING, "job %s: %s", job->name,
                  reason_text(reason.packed).text);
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
        if ((due->attempt_count ? due->attempts[0].claimed_ms : due->settled_ms) <= since_ms)
            return true;
    }
    const int64_t up_ms = (int64_t)(schedule->self->now_ms - schedule->self->booted_ms);
    return job->attempts.count < JOBS_SETTLED_KEEP_COUNT && since_ms >= schedule->self->wall_ms - up_ms;
}

// Records the run as missed if the upstream result reached this node only after the catch-up window had
// closed.
static void close_if_late(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                          const struct completions_item *item, int64_t ended_ms)
{
    if (ended_ms <= stamp_wall_ms(job->spec.since) ||
        item->arrived_ms - ended_ms < window_ms(schedule, job) || !is_known_since(schedule, job, ended_ms))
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
    schedule_close(schedule, job, key, LEDGER_MISSED,
                   reason_make(REASON_UPSTREAM_ARRIVED_LATE, item->occurrence.job, late_ms).packed);
}

static int64_t last_end_ms(const struct completions_view *view, const struct completions_found *found)
{
    int64_t last_ms = 0;
    for (size_t i = 0; i < found->count; i++)
        last_ms = MAX_OF(last_ms, view->results[found->chosen[i]].ended_ms);
    return last_ms;
}

// Checks one result of an upstream job against each of `job`'s triggers. The job's definition is looked up
// again for each trigger, because starting a run may evict it from the cache.
static void match_result(struct schedule *schedule, struct job *job, const struct completions_view *view,
                         size_t newest)
{
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        const struct upstream_trigger candidate = completions_trigger(schedule->sources, job, i);
        const struct completions_item *item = view->items[newest];
        struct completions_found found;
        if (candidate.trigger->kind != DEFINITION_AFTER ||
            !completions_find(&candidate, view, newest, &found))
            continue;
        const int64_t ended_ms = last_end_ms(view, &found);
        const struct attempts_key key = cause_key(schedule->sources, job, i, &found.cause);
        // A result that ends after its key is complete adds nothing
        if (item->result.ended_ms > ended_ms || attempts_find(&job->attempts, &key) ||
            joins_has_fired(job, i, &key.cause))
            continue;
        if (ended_ms <= window_start_ms(schedule, job))
            close_if_late(schedule, job, &key, item, ended_ms);
        else if (!blackout_skip_check(schedule, job, i, ended_ms))
            fire(schedule, job, &key, candidate.trigger->all ? NULL : item->occurrence.job, ended_ms);
    }
}

void dependency_trigger_scan(struct schedule *schedule, struct job *job)
{
    struct completions_view view;
    uint64_t serial = schedule->sources->completions.serial;
    if (!schedule->self->is_ready || !job->spec.has_dependencies || job->events.upstream_serial == serial ||
        !schedule_can_claim(schedule, job) || !joins_recall(schedule->sources, job))
        return;
    completions_view_init(&view, schedule->sources, job);
    for (size_t i = 0; i < view.count; i++)
        if (view.items[i]->serial > job->events.upstream_serial && !view.items[i]->is_recalled)
            match_result(schedule, job, &view, i);
    completions_view_deinit(&view);
    job->events.upstream_serial = serial;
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
