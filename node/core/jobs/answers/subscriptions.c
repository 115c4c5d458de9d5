#include "node/core/jobs/answers/subscriptions.h"

#include "node/core/jobs/job/jobs.h"
#include "proto/peer/message.h"

#include <stdio.h>
#include <stdlib.h>

#define SENDER "." // placeholder that the receiver replaces with the sender's node name

void subscriptions_deinit(struct subscriptions *watch)
{
    buffer_deinit(&watch->updates);
    free(watch->jobs);
    free(watch->members);
    *watch = (struct subscriptions){0};
}

bool subscriptions_is_within(uint32_t count, uint32_t per_s, enum ledger_status status)
{
    bool is_routine = status == LEDGER_OPEN || status == LEDGER_OK || status == LEDGER_SKIPPED;
    return count < (is_routine ? per_s : 2 * per_s);
}

bool subscriptions_are_open(const struct subscriptions *watch)
{
    return watch->timers != NULL;
}

void subscriptions_drop(struct subscriptions *watch)
{
    timer_hasten(watch->timers, &watch->timer);
    watch->local_drops++;
}

static bool admit_update(struct subscriptions *watch, enum ledger_status status)
{
    if (!subscriptions_are_open(watch))
        return false;
    bool fits = watch->updates.size < SUBSCRIPTIONS_SIZE_MAX &&
                subscriptions_is_within(watch->queued_count, SUBSCRIPTIONS_UPDATES_PER_S, status);
    timer_hasten(watch->timers, &watch->timer);
    watch->queued_count += fits;
    watch->local_drops += !fits;
    return fits;
}

static void add_update(struct subscriptions *watch, const struct control_reply *reply)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    control_reply_encode(reply, &encoded);
    message_list_append(&watch->updates, buffer_view(&encoded), LIMIT_STREAM_FRAME_SIZE_MAX);
}

// Queues a run update. `at_ms` is used as the due time if the occurrence has none.
static void add_run(struct subscriptions *watch, const struct job *job, const struct ledger_occurrence *own,
                    int64_t at_ms, struct control_run run)
{
    const struct attempts_key key = attempts_key_of(own, own->due_ms);
    const struct attempts_row *row = job ? attempts_find(&job->attempts, &key) : NULL;
    const struct ledger_round round = row && !run.root.round.number ? row->root.round : run.root.round;
    const struct ledger_occurrence counted = ledger_round_run(&round, own), *occurrence = &counted;
    run.round = MAX_OF(round.number, 1);
    run.job = occurrence->job;
    run.due_ms = round.number ? round.time_ms : own->due_ms ? own->due_ms : at_ms;
    run.triggered_ms = run.due_ms;
    run.last_due_ms = MAX_OF(run.last_due_ms, run.due_ms);
    run.trigger = occurrence->trigger;
    run.cause = occurrence->cause;
    run.target = occurrence->target;
    run.is_task = run_target_of(&run.target) != RUN_ANY_NODE;
    run.is_per_node = run.is_task && !jobs_is_task(job, &run.target);
    add_update(watch, &(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = run});
}

void subscriptions_result(struct subscriptions *watch, const struct job *job,
                          const struct ledger_result *result)
{
    if (!admit_update(watch, result->status))
        return;
    bool is_fanout = job && jobs_is_fanout(job, &result->occurrence.target);
    add_run(watch, job, &result->occurrence, result->started_ms ? result->started_ms : result->ended_ms,
            (struct control_run){.run = result->run,
                                 .has_run = true,
                                 .count = 1,
                                 .attempt = result->attempt,
                                 .waived_count = result->waived_count,
                                 .node = is_fanout ? "" : SENDER,
                                 .status = result->status,
                                 .reason = result->reason,
                                 .started_ms = result->started_ms,
                                 .ended_ms = result->ended_ms,
                                 .exit_code = result->exit_code,
                                 .signal = result->signal,
                                 .output_bytes = result->output_bytes,
                                 .files = result->files,
                                 .root = ledger_root_of(&result->root, result->occurrence.due_ms),
                                 .usage = result->usage});
}

void subscriptions_skip(struct subscriptions *watch, const struct job *job, const struct ledger_skip *skip)
{
    if (admit_update(watch, skip->status))
        add_run(watch, job, &skip->occurrence, skip->at_ms,
                (struct control_run){.last_due_ms = skip->last_due_ms,
                                     .count = skip->count,
                                     .owner = SENDER,
                                     .status = skip->status,
                                     .reason = skip->reason,
                                     .root = ledger_root_of(&skip->root, skip->occurrence.due_ms),
                                     .exit_code = -1});
}

void subscriptions_job(struct subscriptions *watch, const char *name)
{
    if (!watch->is_watched)
        return;
    timer_hasten(watch->timers, &watch->timer);
    if (watch->job_count < SUBSCRIPTIONS_UPDATES_PER_S &&
        watch->received_count < 2 * SUBSCRIPTIONS_RECEIVED_PER_S) {
        watch->received_count++;
        snprintf(*APPEND(watch->jobs, watch->job_count, watch->job_capacity), NAME_JOB_SIZE, "%s", name);
    } else {
        watch->fleet_drops++;
    }
}

void subscriptions_report_drops(struct subscriptions *watch)
{
    if (watch->local_drops)
        add_update(watch, &(struct control_reply){.kind = CONTROL_REPLY_WATCH,
                                                  .is.watch.dropped_count = watch->local_drops});
    watch->local_drops = 0;
}
