#include "node/core/handlers/housekeeping.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "node/core/alerts/health_report.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/clone/clone_detection.h"
#include "node/core/core_state.h"
#include "node/core/event.h"
#include "node/core/handlers/stall_detection.h"
#include "node/core/ingest/job_compile.h"
#include "node/core/ingest/late_claims.h"
#include "node/core/ingest/ledger_apply.h"
#include "node/core/ingest/open_settlement.h"
#include "node/core/ingest/retired_schedules.h"
#include "node/core/job/local_due_times.h"
#include "node/core/job/zone_agreement.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/catch_up_turns.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/replication/provisional_results.h"
#include "node/core/replication/replication.h"
#include "node/core/replication/retention_timer.h"
#include "node/core/scheduler/blackout_skip.h"
#include "node/core/scheduler/fanout.h"
#include "node/core/scheduler/path_warning.h"
#include "node/core/scheduler/suspension_skips.h"
#include "node/core/transport/link_monitor.h"
#include "node/core/triggers/interval_fill_in.h"
#include "node/core/triggers/sources/custom_events.h"
#include "node/core/triggers/sources/member_events.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/triggers.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/record/transient_job.h"

enum {
    INTERVAL_MS = 1000,
    PRUNE_INTERVAL_MS = 60 * 1000,
    DEFERRED_INTERVAL_MS = INTERVAL_MS + FRAME_IDLE_BEAT_MS, // longest time between two rounds
    DORMANT_ROUND_COUNT = 17,        // a dormant job is visited in one of this many rounds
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
        const struct ledger_cursor cursor =
            jobs_cursor(&core->jobs, job, state->trigger, state->cursor.decided_ms);
        ledger_writer_cursor(&core->ledger, &cursor);
        cursor_mark_written(&state->cursor);
    }
}

// Returns true if the node has work in progress whose timeouts the rounds enforce.
static bool is_node_busy(const struct core *core)
{
    return core->runs.count || core->answers.count || core->takeovers.waiting_count ||
           core->ledger.anti_entropy.is_walking || core->self.clock.query_until_ms ||
           core->fleet.clone.seen_ms || stall_detection_is_busy(core);
}

// Returns true if a deferred round could delay a run of the job or the report of its health.
static bool is_job_busy(const struct core *core, const struct job *job)
{
    const int64_t horizon_ms = core->self.wall_ms + DEFERRED_INTERVAL_MS;
    for (size_t i = 0; i < job->pending.count; i++)
        if (job->pending.items[i].start_ms <= horizon_ms)
            return true;
    for (size_t i = 0; i < job->trigger_count; i++) {
        const uint64_t fill_in_ms = job->triggers[i].fill_in.next_ms;
        if (fill_in_ms && fill_in_ms <= core->self.now_ms + DEFERRED_INTERVAL_MS)
            return true;
    }
    return job->ownership.role == OWNER_STATE_TAKING || job->takeover.retry_ms || job->events.awaits_boot ||
           job->health.wait_s ||
           (job->row && job->spec.is_paused && !table_job_is_paused(job->row, horizon_ms));
}

// Returns true if this round may pass over the job. A fleet can hold thousands of finished `exec` jobs.
static bool is_dormant(const struct core *core, const struct job *job)
{
    return job->spec.is_per_node && !job->pending.count && !job->run_count && !job->spec.is_paused &&
           (core->self.now_ms / INTERVAL_MS + job->index) % DORMANT_ROUND_COUNT &&
           transient_is_job(job->name);
}

static void maintain_job(struct core *core, struct job *job)
{
    core->round.due_count +=
        job->attempts.count - MIN_OF(job->attempts.count, (size_t)JOBS_SETTLED_KEEP_COUNT);
    if (is_dormant(core, job))
        return;
    JOBS_WORK_ON(&core->jobs, job);
    late_claims_tick(&core->ingest, job);
    takeover_tick_job(&core->takeovers, job);
    health_report_tick_job(&core->schedule, job);
    path_warning_tick_job(&core->schedule, job);
    settlement_tick_job(&core->ingest, job);
    triggers_scan(&core->schedule, job);
    fill_in_tick(&core->schedule, job);
    cause_keep_runs(&core->sources, job);
    attempts_evict(&job->attempts, core->self.wall_ms - SETTLED_KEEP_MS, JOBS_SETTLED_KEEP_COUNT);
    write_cursors(core, job);
    suspension_tick(&core->schedule, job);
    schedule_expire(&core->schedule, job);
    fanout_advance(&core->schedule, job);
    schedule_send_definition(&core->schedule, job);
    blackout_skip_tick(&core->schedule, job);
    core->round.is_busy = core->round.is_busy || is_job_busy(core, job);
    jobs_tick(&core->ingest, job);
    struct table_job *row = job->spec.is_paused ? jobs_row(&core->jobs, job->name) : NULL;
    if (row && !table_job_is_paused(row, core->self.wall_ms))
        jobs_update(&core->ingest, row);
}

// Runs periodic maintenance on the next batch of jobs. The jobs are split into batches because handling
// thousands in one step of the event loop would delay all other events.
static void maintain_jobs(struct core *core)
{
    const uint64_t *steps = &core->self.effort.calendar_steps, steps_max = *steps + SELF_CALENDAR_STEPS;
    size_t left = MIN_OF(core->round.left_count, core->jobs.count);
    size_t end = left > STEP_JOB_COUNT ? left - STEP_JOB_COUNT : 0;
    while (left > end && *steps < steps_max)
        maintain_job(core, core->jobs.items[--left]);
    core->round.left_count = left;
    health_report_send(&core->schedule);
    if (left)
        return;
    core->jobs.excess_attempts = core->round.due_count;
    core->is_idle = !core->round.is_busy;
}

static void prune(struct core *core)
{
    table_prune(&core->self.table, clock_aging_ms(&core->self));
    ingest_apply_changes(&core->ingest);
}

static void start_round(struct core *core)
{
    const uint64_t previous_ms =
        core->housekeeping_ms ? core->housekeeping_ms - INTERVAL_MS : core->self.now_ms;
    core->housekeeping_ms = core->self.now_ms + INTERVAL_MS;
    // Recheck all postponed takeover requests from peers, as some may have expired
    takeover_answer_waiting(&core->takeovers, true);
    link_monitor_tick(&core->net);
    paths_tick(&core->net);
    contact_history_tick(&core->fleet, catch_up_is_running(&core->ledger));
    replication_tick(&core->ledger);
    stall_detection_tick(core);
    anti_entropy_tick(&core->ledger);
    zone_agreement_tick(&core->jobs);
    catch_up_tick(&core->ledger);
    custom_events_tick(&core->sources);
    member_events_tick(&core->sources);
    joins_tick(&core->sources);
    triggers_finish_boot(&core->schedule);
    health_report_tick(&core->schedule);
    provisional_tick(&core->ledger);
    poison_guard_tick(&core->schedule);
    clone_tick(core);
    ledger_apply_tick(&core->ingest);
    retired_tick(&core->ingest);
    departed_tick(&core->ingest);
    api_missed_tick(&core->api);
    api_unstarted_tick(&core->api);
    remote_dispatch_tick(&core->schedule);
    for (struct job *job; remote_dispatch_give_up(&core->schedule, &job);)
        takeover_reacquire(&core->takeovers, job);
    remote_dispatch_offer(&core->schedule);
    if (!core->round.left_count) // an unfinished round goes on, or its last jobs would never be reached
        core->round =
            (struct core_round){.left_count = core->jobs.count,
                                .is_busy = core->self.profile != PROFILE_METERED || is_node_busy(core)};
    maintain_jobs(core);
    if (core->self.now_ms / PRUNE_INTERVAL_MS != previous_ms / PRUNE_INTERVAL_MS) {
        retention_tick(&core->ledger);
        prune(core);
    }
}

void housekeeping_tick(struct core *core)
{
    if (core->self.now_ms >= core->housekeeping_ms)
        start_round(core);
    else if (core->round.left_count && !core->self.effort.is_brief)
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
