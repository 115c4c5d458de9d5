#include "node/core/scheduling/scheduler/launch_request.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/upstream_proof.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/rollouts/rollout_trial.h"

#include "node/core/jobs/causes/job_completions.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/exit_policy.h"
#include "node/core/scheduling/scheduler/payload_wait.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"

#define MODULE launch_request

void launch_send_definition(struct schedule *schedule, struct job *job)
{
    if (!job->is_sent_to_runner)
        runner_feed_record(schedule->self, &job->spec.definition_id);
    OWN(job, is_sent_to_runner) = true;
}

// Tells the runner where the run's local time lies by this node's zone rules. A run that is late only by
// those rules counts as having waited, so that the runner accepts it.
static void apply_zone_rules(const struct job *job, const struct run *run, struct frame_start *start)
{
    const struct due *due =
        run->key.trigger < job->trigger_count ? job->triggers[run->key.trigger].compiled : NULL;
    start->zone_shift_ms = (int32_t)local_due_shift_ms(job, &run->key);
    if (due && (start->zone_shift_ms < 0 || due_lag_ms(due)) &&
        (start->cause == FRAME_SCHEDULED || start->cause == FRAME_CATCH_UP))
        start->cause = FRAME_QUEUED;
}

void launch_resend(struct schedule *schedule, struct run *run)
{
    struct job *job = jobs_find(schedule->jobs, run->job);
    if (job && job->incarnation == run->incarnation)
        trial_on_launch(schedule, job, run);
    struct frame frame = {.kind = FRAME_START, .run = run->id, .start = run->start};
    frame.start.sent_boottime_ns = schedule->self->boottime_ns;

    if (job && !job->spec.needs_clock)
        frame.start.clock_offset_ms = schedule->self->clock.correction_ms;
    if (job && job->spec.zone_tag)
        apply_zone_rules(job, run, &frame.start);
    if (job && job->row && !hash_equal(&run->start.definition, &job->spec.definition_id)) {
        // The runner needs the current definition to accept a replaced one. The scheduler has judged the
        // run's lateness by the current catch-up window, so the old window must not apply.
        runner_feed_record(schedule->self, &job->spec.definition_id);
        if (frame.start.cause == FRAME_SCHEDULED || frame.start.cause == FRAME_CATCH_UP)
            frame.start.cause = FRAME_QUEUED;
    }
    exit_policy_prepare(schedule, run);
    payload_wait_prepare(schedule, run);
    run->sent_ms = schedule->self->now_ms;
    attempt_move(&run->progress, ATTEMPT_STARTING);
    // If a node's change of membership triggered this run, send the runner that node's signed records, so
    // that the runner can check the node's labels.
    if (run->start.member.change)
        (void)member_events_feed(schedule->sources, &run->start.cause_record);
    starts_announce(schedule, run);
    outbox_frame(&schedule->self->outbox, &frame);
}

int64_t launch_ready_ms(const struct schedule *schedule, const struct jobs_pending *pending)
{
    if (pending->progress.hold)
        return pending->progress.ready_ms;
    return run_kind_of_key(&pending->key) == RUN_BACKFILL ? schedule->self->wall_ms : pending->start_ms;
}

static struct frame_start describe_start(struct schedule *schedule, struct job *job,
                                         const struct jobs_pending *pending, uint64_t generation)
{
    struct frame_start start = {.trigger = pending->key.trigger,
                                .targeted = node_id_equal(&pending->key.target, &schedule->self->id),
                                .task = spread_task_of(&pending->key.target),
                                .due_ms = pending->key.due_ms,
                                .cause = (enum frame_cause)pending->cause,
                                .cause_record = pending->key.cause,
                                .attempt = (uint16_t)pending->attempt,
                                .generation = generation,
                                .may_decline = true};
    (void)run_version_find(schedule->jobs, job, &pending->key, pending->attempt, &start.definition);
    if (run_kind_of_key(&pending->key) == RUN_BACKFILL)
        start.cause = FRAME_BACKFILL;
    if (run_kind_of_key(&pending->key) == RUN_EVENT)
        (void)cause_describe(schedule->sources, job, &pending->key, &start);
    return start;
}

void launch_probe(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                  const struct ledger_claim *claim)
{
    struct frame frame = {.kind = FRAME_PROBE,
                          .run = claim->run,
                          .start = describe_start(schedule, job, pending, claim->executor_generation)};
    frame.start.definition = claim->definition;
    frame.start.waived_count = (uint8_t)claim->waived_count;
    frame.start.sent_boottime_ns = schedule->self->boottime_ns;
    frame.start.clock_offset_ms = job->spec.needs_clock ? 0 : schedule->self->clock.correction_ms;
    launch_send_definition(schedule, job);
    if (run_kind_of_key(&pending->key) == RUN_EVENT &&
        cause_kind(schedule->sources, job, &pending->key) == FRAME_UPSTREAM)
        (void)completions_prove(schedule->sources, job, &pending->key);
    outbox_frame(&schedule->self->outbox, &frame);
}

struct run *launch_run(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    JOBS_WORK_ON(schedule->jobs, job);
    QUARANTINE_TEST_POINT(&schedule->self->quarantine, "launch");
    assert(job->row && owner_state_may_start(job) && !job->spec.is_denied);
    assert(pending->start_ms <= schedule->self->wall_ms);
    struct occurrence_id occurrence = jobs_occurrence_id(job, &pending->key);
    uint64_t generation = schedule_generation(schedule, job, &pending->key);
    struct run_id id = run_id_of(&occurrence, &schedule->self->id, generation, pending->attempt);
    if (runs_has(schedule->runs, &id))
        return NULL;
    struct run *run = runs_add(schedule->runs, &id, job);
    run->key = pending->key;
    run->attempt = pending->attempt;
    run->progress = pending->progress;
    run->progress.ready_ms = launch_ready_ms(schedule, pending);
    run->start = describe_start(schedule, job, pending, generation);
    const struct attempts_row *due = attempts_find(&job->attempts, &run->key);
    const struct attempt *claimed = due ? attempts_find_attempt(due, &id) : NULL;
    run->start.waived_count = claimed ? claimed->waived_count : 0;
    launch_send_definition(schedule, job);
    launch_resend(schedule, run);
    return run;
}

bool launch_send_upstream(struct schedule *schedule, const struct hash *cause)
{
    bool is_sent = false;
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        const struct job *job = jobs_find(schedule->jobs, run->job);
        if (job && run->progress.state != ATTEMPT_RUNNING && run_kind_of_key(&run->key) == RUN_EVENT &&
            hash_equal(&run->key.cause, cause))
            is_sent |= completions_prove(schedule->sources, job, &run->key);
    }
    return is_sent;
}
