#include "node/core/client/watch.h"

#include "node/core/job/jobs.h"

#include <stdio.h>
#include <stdlib.h>

#define TELLER "." // who hears a note puts the name of its teller there

void watch_clear(struct watch *watch)
{
    while (watch->note_count)
        free((void *)(uintptr_t)watch->notes[--watch->note_count].data);
    watch->note_size = 0;
}

void watch_deinit(struct watch *watch)
{
    watch_clear(watch);
    free(watch->notes);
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

static bool wants(struct watch *watch, enum ledger_status status)
{
    if (!watch->is_watched && !watch->peer_count)
        return false;
    bool has_room =
        watch->note_size < WATCH_SIZE_MAX && watch_is_within(watch->noted_count, WATCH_NOTES_PER_S, status);
    watch->noted_count += has_room;
    watch->unnoted_count += !has_room;
    return has_room;
}

static void add_note(struct watch *watch, const struct control_reply *reply)
{
    struct buffer encoded = {0};
    control_reply_encode(reply, &encoded);
    *APPEND(watch->notes, watch->note_count, watch->note_capacity) = buffer_view(&encoded);
    watch->note_size += encoded.size;
}

// `at_ms` stands in for the due time of what has none.
static void add_run(struct watch *watch, const struct job *job, const struct ledger_occurrence *occurrence,
                    int64_t at_ms, struct control_run run)
{
    run.job = occurrence->job;
    run.due_ms = occurrence->due_ms ? occurrence->due_ms : at_ms;
    run.last_due_ms = MAX_OF(run.last_due_ms, run.due_ms);
    run.trigger = occurrence->trigger;
    run.cause = occurrence->cause;
    run.is_part = jobs_is_part(job, &occurrence->target);
    add_note(watch, &(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = run});
}

void watch_result(struct watch *watch, const struct job *job, const struct ledger_result *result)
{
    if (!wants(watch, result->status))
        return;
    bool is_whole = job && jobs_is_whole(job, &result->occurrence.target);
    add_run(watch, job, &result->occurrence, result->started_ms ? result->started_ms : result->ended_ms,
            (struct control_run){.run = result->run,
                                 .has_run = true,
                                 .count = 1,
                                 .attempt = result->attempt,
                                 .node = is_whole ? "" : TELLER,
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
    if (wants(watch, verdict->status))
        add_run(watch, job, &verdict->occurrence, verdict->at_ms,
                (struct control_run){.last_due_ms = verdict->last_due_ms,
                                     .count = verdict->count,
                                     .owner = TELLER,
                                     .status = verdict->status,
                                     .reason = verdict->reason,
                                     .exit_code = -1});
}

void watch_job(struct watch *watch, const char *name)
{
    if (!watch->is_watched)
        return;
    if (watch->job_count < WATCH_NOTES_PER_S && watch->heard_count < 2 * WATCH_HEARD_PER_S) {
        watch->heard_count++;
        snprintf(*APPEND(watch->jobs, watch->job_count, watch->job_capacity), NAME_JOB_ROOM, "%s", name);
    } else {
        watch->unheard_count++;
    }
}

void watch_count_left_out(struct watch *watch)
{
    if (watch->unnoted_count)
        add_note(watch, &(struct control_reply){.kind = CONTROL_REPLY_WATCH,
                                                .is.watch.left_out_count = watch->unnoted_count});
    watch->unnoted_count = 0;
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
