#include "node/core/query/subscriptions.h"

#include "node/core/job/jobs.h"

#include <stdio.h>
#include <stdlib.h>

#define SENDER "." // placeholder that the receiver replaces with the sender's node name

void watch_clear(struct watch *watch)
{
    while (watch->update_count)
        free((void *)(uintptr_t)watch->updates[--watch->update_count].data);
    watch->update_size = 0;
}

void watch_deinit(struct watch *watch)
{
    watch_clear(watch);
    free(watch->updates);
    free(watch->peers);
    free(watch->jobs);
    free(watch->members);
    *watch = (struct watch){0};
}

bool watch_is_within(uint32_t count, uint32_t per_s, enum ledger_status status)
{
    bool is_routine = status == LEDGER_OPEN || status == LEDGER_OK || status == LEDGER_SKIPPED;
    return count < (is_routine ? per_s : 2 * per_s);
}

static bool admit_update(struct watch *watch, enum ledger_status status)
{
    if (!watch->is_watched && !watch->peer_count)
        return false;
    bool fits = watch->update_size < WATCH_SIZE_MAX &&
                watch_is_within(watch->queued_count, WATCH_UPDATES_PER_S, status);
    watch->queued_count += fits;
    watch->local_drops += !fits;
    return fits;
}

static void add_update(struct watch *watch, const struct control_reply *reply)
{
    struct buffer encoded = {0};
    control_reply_encode(reply, &encoded);
    *APPEND(watch->updates, watch->update_count, watch->update_capacity) = buffer_view(&encoded);
    watch->update_size += encoded.size;
}

// Queues a run update. `at_ms` is used as the due time if the occurrence has none.
static void add_run(struct watch *watch, const struct job *job, const struct ledger_occurrence *occurrence,
                    int64_t at_ms, struct control_run run)
{
    run.job = occurrence->job;
    run.due_ms = occurrence->due_ms ? occurrence->due_ms : at_ms;
    run.last_due_ms = MAX_OF(run.last_due_ms, run.due_ms);
    run.trigger = occurrence->trigger;
    run.cause = occurrence->cause;
    run.is_part = jobs_is_task(job, &occurrence->target);
    add_update(watch, &(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = run});
}

void watch_result(struct watch *watch, const struct job *job, const struct ledger_result *result)
{
    if (!admit_update(watch, result->status))
        return;
    bool is_fanout = job && jobs_is_fanout(job, &result->occurrence.target);
    add_run(watch, job, &result->occurrence, result->started_ms ? result->started_ms : result->ended_ms,
            (struct control_run){.run = result->run,
                                 .has_run = true,
                                 .count = 1,
                                 .attempt = result->attempt,
                                 .node = is_fanout ? "" : SENDER,
                                 .status = result->status,
                                 .reason = result->reason,
                                 .started_ms = result->started_ms,
                                 .ended_ms = result->ended_ms,
                                 .exit_code = result->exit_code,
                                 .signal = result->signal,
                                 .output_bytes = result->output_bytes,
                                 .usage = result->usage});
}

void watch_verdict(struct watch *watch, const struct job *job, const struct ledger_verdict *verdict)
{
    if (admit_update(watch, verdict->status))
        add_run(watch, job, &verdict->occurrence, verdict->at_ms,
                (struct control_run){.last_due_ms = verdict->last_due_ms,
                                     .count = verdict->count,
                                     .owner = SENDER,
                                     .status = verdict->status,
                                     .reason = verdict->reason,
                                     .exit_code = -1});
}

void watch_job(struct watch *watch, const char *name)
{
    if (!watch->is_watched)
        return;
    if (watch->job_count < WATCH_UPDATES_PER_S && watch->received_count < 2 * WATCH_RECEIVED_PER_S) {
        watch->received_count++;
        snprintf(*APPEND(watch->jobs, watch->job_count, watch->job_capacity), NAME_JOB_ROOM, "%s", name);
    } else {
        watch->fleet_drops++;
    }
}

void watch_report_drops(struct watch *watch)
{
    if (watch->local_drops)
        add_update(watch, &(struct control_reply){.kind = CONTROL_REPLY_WATCH,
                                                  .is.watch.dropped_count = watch->local_drops});
    watch->local_drops = 0;
}

void watch_lease(struct watch *watch, const struct node_id *peer, uint64_t until_ms)
{
    for (size_t i = 0; i < watch->peer_count; i++) {
        if (node_id_equal(&watch->peers[i].id, peer)) {
            watch->peers[i].until_ms = until_ms;
            return;
        }
    }
    if (watch->peer_count < WATCH_PEER_COUNT_MAX)
        *APPEND(watch->peers, watch->peer_count, watch->peer_capacity) = (struct watch_peer){*peer, until_ms};
}
