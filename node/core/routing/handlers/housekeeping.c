#include "node/core/routing/handlers/housekeeping.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "node/core/core_state.h"
#include "node/core/event.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/replication/retention_timer.h"
#include "node/core/requests/ingest/job_compile.h"
#include "node/core/requests/ingest/late_claims.h"
#include "node/core/requests/reconcile/reconciler.h"
#include "node/core/routing/handlers/recall.h"
#include "node/core/routing/handlers/stall_detection.h"
#include "node/core/scheduling/alerts/health_report.h"
#include "node/core/scheduling/alerts/quiet_jobs.h"
#include "node/core/scheduling/scheduler/fanout.h"
#include "node/core/scheduling/scheduler/live_run_reports.h"
#include "node/core/scheduling/scheduler/path_warning.h"
#include "node/core/scheduling/scheduler/removed_tasks.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/scheduler/task_changes.h"
#include "node/core/scheduling/triggers/dead_path.h"
#include "node/core/scheduling/triggers/dropped_causes.h"
#include "node/core/scheduling/triggers/interval_fill_in.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/rollout_batches.h"

enum {
    INTERVAL_MS = 1000,
    PRUNE_INTERVAL_MS = 60 * 1000,
    DEFERRED_INTERVAL_MS = INTERVAL_MS + FRAME_IDLE_BEAT_MS, // longest time between two rounds
    REST_MS = 300 * 1000, // time between two visits of a resting job; its old runs are evicted then
    QUIET_STEP_MS = 20,   // each further quiet job rests this much longer: 100,000 make 100 visits a second
    STEP_JOB_COUNT = BOUND(1024, 2), // jobs processed in one step; this takes about 1 ms
    SETTLED_KEEP_MS = 600 * 1000,    // how long an occurrence stays in memory once it has its final outcome
    // A trigger's schedule cursor is written to disk once it has advanced by this much
    CURSOR_WRITE_MS = 1800 * 1000,
};

// Returns true if zone rules differ and the owner has yet to write down the latest claimed local time. It may
// know that time only from a takeover reply, which neither its disk nor new replicas have seen.
static bool is_local_time_unsaved(const struct core *core, const struct job *job,
                                  const struct trigger_state *state)
{
    const struct cursor *cursor = &state->cursor;
    return cursor->is_claim_unwritten && job->ownership.role == OWNER_STATE_OWNER &&
           cursor->claimed_ms <= cursor->decided_ms &&
           (local_due_repeated_ms(state) || zone_agreement_rules(&core->jobs, job));
}

static void write_cursors(struct core *core, struct job *job)
{
    for (size_t i = 0; i < job->trigger_count && job->row; i++) {
        struct trigger_state *state = &job->triggers[i];
        if ((state->cursor.decided_ms - state->cursor.written_ms < CURSOR_WRITE_MS &&
             !is_local_time_unsaved(core, job, state)) ||
            open_decided_ms(job, state) < state->cursor.decided_ms)
            continue;
        ledger_writer_cursor(&core->ledger, job, state->trigger, state->cursor.decided_ms);
        cursor_mark_written(state);
    }
}

// Returns true if the node has work in progress whose timeouts the rounds enforce.
static bool is_node_busy(const struct core *core)
{
    return core->runs.count || core->answers.count || core->self.clock.query_until_ms ||
           stall_detection_is_busy(core);
}

// Returns true if a deferred round could delay a run of the job or the report of its health.
static bool is_job_busy(const struct core *core, const struct job *job)
{
    const int64_t horizon_ms = core->self.wall_ms + DEFERRED_INTERVAL_MS;
    for (size_t i = 0; i < job->pending.count; i++)
        if (job->pending.items[i].start_ms <= horizon_ms)
            return true;
    return job->ownership.role == OWNER_STATE_TAKING || jobs_takeover(job)->retry_ms ||
           job->events.awaits_boot || job->events.request_pass_count || jobs_health(job)->wait_s ||
           (job->row && job->spec.is_paused && !table_job_is_paused(job->row, horizon_ms));
}

// Returns true if a trigger depends on the passing of time, or has a warning.
static bool has_active_trigger(const struct job *job)
{
    for (const struct trigger_state *state = job->triggers; state < job->triggers + job->trigger_count;
         state++)
        if (state->join || state->warning || (state->stream && state->stream->problem[0]))
            return true;
    return job->events.awaits_boot || job->events.request_pass_count || job->spec.has_alert_trigger;
}

// Returns for how long the job needs no housekeeping, unless jobs_wake() is called.
static uint64_t rest_ms(const struct core *core, const struct job *job)
{
    const bool has_open_runs = job->pending.count || job->run_count || job->has_open_fanout || job->open;
    if (has_active_trigger(job) || has_open_runs || evidence_may_improve(job))
        return 0;
    // Jobs that were woken together spread out again
    return MIN_OF(health_report_rest_ms(&core->schedule, job),
                  REST_MS - job->index % 128 * (uint64_t)INTERVAL_MS);
}

// `next_ms` is the earliest monotonic time that a module has asked for.
static void plan_next_visit(struct core *core, struct job *job, uint64_t next_ms)
{
    const uint64_t limit_ms = next_ms > core->self.now_ms ? next_ms - core->self.now_ms - 1 : 0;
    uint64_t wait_ms = limit_ms ? rest_ms(core, job) : 0;
    const bool is_settled =
        wait_ms && job->awake_count <= 1 && health_report_is_settled(&core->schedule, job);
    const int64_t until_ms = is_settled ? quiet_until_ms(&core->jobs, job) : 0;
    if (until_ms)
        wait_ms =
            MIN_OF((uint64_t)(until_ms - core->self.wall_ms), REST_MS + job->index * (uint64_t)QUIET_STEP_MS);
    jobs_rest(&core->jobs, job, MIN_OF(wait_ms, limit_ms), until_ms);
}

// Returns true if the job's pause has ended, its signer's key has expired or become valid, or it has entered
// or left the ceiling of its share. No record says so.
static bool has_expired_terms(const struct core *core, const struct job *job)
{
    return job->spec.is_signer_expired != jobs_is_grant_invalid(&core->ingest, &job->spec.signer) ||
           job->spec.is_over_share != pinned_share_suspends(&core->schedule.backlogs, job) ||
           (job->spec.is_paused && !table_job_is_paused(job->row, core->self.wall_ms));
}

static void lower(uint64_t *next_ms, uint64_t at_ms)
{
    *next_ms = MIN_OF(*next_ms, at_ms);
}

static void maintain_job(struct core *core, struct job *job)
{
    JOBS_WORK_ON(&core->jobs, job);
    live_reports_review(&core->schedule, job);
    if (job->row && job->spec.is_service)
        remote_dispatch_cancel_superseded(&core->schedule, job);
    uint64_t next_ms = late_claims_maintain(&core->ingest, job);
    lower(&next_ms, takeover_maintain(&core->takeovers, job));
    health_report_tick_job(&core->schedule, job);
    lower(&next_ms, path_warning_maintain(&core->schedule, job));
    reconciler_review(&core->ingest, job);
    lower(&next_ms, dead_path_maintain(&core->schedule, job));
    keeper_review(&core->ledger.contents, job->name);
    manual_runs_continue(&core->schedule, job);
    triggers_scan(&core->schedule, job);
    lower(&next_ms, dropped_maintain(&core->schedule, job));
    fill_in_plan(&core->schedule, job);
    cause_keep_runs(&core->sources, job);
    attempts_evict(&job->attempts, core->self.wall_ms - SETTLED_KEEP_MS, JOBS_SETTLED_KEEP_COUNT);
    jobs_count_attempts(&core->jobs, job);
    write_cursors(core, job);
    lower(&next_ms, suspension_maintain(&core->schedule, job));
    task_changes_maintain(&core->schedule, job);
    schedule_expire(&core->schedule, job);
    lower(&next_ms, removed_tasks_maintain(&core->schedule, job));
    fanout_advance(&core->schedule, job);
    table_shares_count(&core->self.table.shares, &job->spec.signer, job->pending.count,
                       spread_is_at_once(job->spec.fanout_kind) ? rollout_count_tasks(&job->attempts) : 0);
    schedule_send_definition(&core->schedule, job);
    core->round.is_busy = core->round.is_busy || is_job_busy(core, job);
    if (job->row && has_expired_terms(core, job))
        jobs_update(&core->ingest, job->row);
    plan_next_visit(core, job, next_ms);
}

// Visits the jobs that were due when the round began. Thousands take several steps, or they would delay all
// other events.
static void maintain_jobs(struct core *core)
{
    const uint64_t *steps = &core->self.effort.calendar_steps, steps_max = *steps + SELF_CALENDAR_STEPS;
    struct heap_entry first;
    for (size_t count = 0; core->round.is_open && count < STEP_JOB_COUNT && *steps < steps_max; count++) {
        core->round.is_open =
            heap_first(&core->jobs.upkeep, &first) && first.due_ms < (int64_t)core->round.began_ms;
        if (core->round.is_open)
            maintain_job(core, core->jobs.by_index[first.index]);
    }
    health_report_send(&core->schedule);
    if (!core->round.is_open)
        core->is_idle = !core->round.is_busy;
}

// Wakes every job if a key has expired or become valid, and the jobs that may have a health report if the
// reports are to be repeated.
static void wake_on_change(struct core *core)
{
    const struct authority_log *log = &core->self.authority;
    uint64_t validity = 0;
    for (size_t i = 0; i < log->operator_count; i++)
        validity = validity * 31 + jobs_is_grant_invalid(&core->ingest, &log->operators[i].id);
    const bool has_changed = validity != core->key_validity;
    const bool repeats = core->sources.health.is_repeating && health_has_audience(&core->sources.health);
    core->key_validity = validity;
    for (size_t i = 0; (has_changed || repeats) && i < core->jobs.count; i++) {
        const struct job *job = core->jobs.items[i];
        if (has_changed || !jobs_is_quiet(&core->jobs, job) ||
            !health_report_is_settled(&core->schedule, job))
            heap_set(&core->jobs.upkeep, job->index, 0);
    }
}

static void prune(struct core *core)
{
    reconciler_set_requests_aside(&core->ingest, clock_aging_ms(&core->self));
    table_prune(&core->self.table, clock_aging_ms(&core->self));
    ingest_apply_changes(&core->ingest);
}

static void prune_and_trim(void *context, struct timeout *timer)
{
    struct core *core = context;
    (void)timer;
    if (reconciler_may_prune(&core->ingest)) {
        retention_trim_next(&core->ledger, &core->sources);
        prune(core);
    }
    table_job_cache_expire(core->self.table.decoded);
    housekeeping_plan_pruning(core);
}

void housekeeping_plan_pruning(struct core *core)
{
    const uint64_t at_ms = (core->self.now_ms / PRUNE_INTERVAL_MS + 1) * PRUNE_INTERVAL_MS;
    timer_start_lazy(&core->self.timers, &core->prune_timer, at_ms, prune_and_trim, core);
}

static void start_round(struct core *core)
{
    core->housekeeping_ms = core->self.now_ms + INTERVAL_MS;
    stall_detection_tick(core);
    recall_tick(&core->recall, &core->net);
    table_shares_pass_second(&core->self.table.shares, &core->self.authority, !core->round.is_open);
    triggers_finish_boot(&core->schedule);
    health_report_tick(&core->schedule);
    reconciler_survey(&core->ingest);
    for (struct job *job; remote_dispatch_give_up(&core->schedule, &job);)
        takeover_reacquire(&core->takeovers, job);
    wake_on_change(core);
    if (!core->round.is_open) // an unfinished round goes on, or its last jobs would never be reached
        core->round =
            (struct core_round){.is_open = true,
                                .began_ms = core->self.now_ms,
                                .is_busy = core->self.profile != PROFILE_METERED || is_node_busy(core)};
    maintain_jobs(core);
}

void housekeeping_tick(struct core *core)
{
    if (core->self.now_ms >= core->housekeeping_ms)
        start_round(core);
    else if (core->round.is_open && !core->self.effort.is_brief)
        maintain_jobs(core);
    else if (core->self.table.pruning && !core->self.effort.is_brief)
        prune(core);
}

void housekeeping_on_event(struct core *core, const struct event *event)
{
    const bool is_heartbeat = event->kind == EVENT_FRAME && event->is.frame.kind == FRAME_HEARTBEAT;
    core->round.is_stale |= !is_heartbeat && event->kind != EVENT_CLOCK;
}

uint64_t housekeeping_deadline_ms(const struct core *core)
{
    const bool is_deferred = core->is_idle && !core->round.is_stale && !is_node_busy(core);
    return core->housekeeping_ms + (is_deferred ? FRAME_IDLE_BEAT_MS : 0);
}
