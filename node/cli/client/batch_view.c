#include "node/cli/client/batch_view.h"

#include <poll.h>
#include <stdlib.h>

#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum { RECONNECT_MS = 250 };

void batch_view_deinit(struct batch_view *view)
{
    for (size_t i = 0; i < view->chunk_count; i++)
        trust_close_definition(&view->chunks[i]);
    free(view->chunks);
    free(view->batches);
    free(view->tasks);
    arena_deinit(&view->arena);
    *view = (struct batch_view){0};
}

static void add_reply(struct batch_view *view, const struct control_reply *reply)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    struct control_reply copy;
    control_reply_encode(reply, &encoded);
    if (control_reply_decode(buffer_view(&encoded), &view->arena, &copy))
        abort(); // the client has just decoded the same reply
    if (copy.kind == CONTROL_REPLY_BATCH)
        *APPEND(view->batches, view->batch_count, view->batch_capacity) = copy.is.batch;
    else if (copy.kind == CONTROL_REPLY_BATCH_TASK)
        *APPEND(view->tasks, view->task_count, view->task_capacity) = copy.is.batch_task;
}

static int by_age(const void *left, const void *right)
{
    const struct control_batch *a = left, *b = right;
    return (a->submitted_ms < b->submitted_ms) - (a->submitted_ms > b->submitted_ms);
}

static int by_number(const void *left, const void *right)
{
    const struct control_batch_task *a = left, *b = right;
    return (a->number > b->number) - (a->number < b->number);
}

// Returns true if the request failed because the agent stopped, and the agent is back before `until_ms`.
static bool await_restart(struct client *client, uint64_t until_ms)
{
    if (client->remote || (client->socket >= 0 && !client->is_truncated))
        return false;
    print_notice("the agent has stopped; waiting for it to restart ...");
    while (clock_now_ms() < until_ms) {
        struct client fresh;
        (void)poll(NULL, 0, RECONNECT_MS);
        if (client_open_again(client, &fresh)) {
            client_close(client);
            *client = fresh;
            return true;
        }
        client_close(&fresh);
    }
    return false;
}

int batch_view_fetch(struct client *client, struct control_request request, struct batch_view *view)
{
    const uint64_t until_ms = clock_now_ms() + CLIENT_TIMEOUT_MS;
    request.kind = CONTROL_BATCHES;
    do {
        batch_view_deinit(view);
        client_send(client, &request);
        for (struct control_reply reply; client_next(client, CONTROL_REPLY_END, &reply);)
            add_reply(view, &reply);
    } while (await_restart(client, until_ms));
    if (client->end.exit_status != COMMAND_DONE)
        return client_end(client);
    if (view->batch_count)
        qsort(view->batches, view->batch_count, sizeof *view->batches, by_age);
    else if (request.job && request.job[0])
        return print_status(COMMAND_NOT_FOUND, "batch %s has expired", name_short_job(request.job));
    if (view->task_count)
        qsort(view->tasks, view->task_count, sizeof *view->tasks, by_number);
    return COMMAND_DONE;
}

int batch_view_add_chunks(struct session *session, const struct batch_ref *ref, struct batch_view *view)
{
    struct client *client = &session->client;
    const char *batch = ref->batch;
    const struct control_request request = batch_ref_select(ref, (struct control_request){.chunks = true});
    client_send(client, &request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_JOB, &reply);) {
        struct trust_definition *chunk = APPEND(view->chunks, view->chunk_count, view->chunk_capacity);
        char name[NAME_JOB_SIZE];
        if (trust_open_definition(&session->trust, reply.is.job.job, reply.is.job.definition, chunk)) {
            job_view_skip(client, reply.is.job.job);
            view->chunk_count--;
            continue;
        }
        name_join_job(chunk->definition.namespace_name, chunk->definition.batch.name, name);
        if (strcmp(name, batch) != 0)
            return print_failure("the agent returned a job that is not part of batch %s; try another node",
                                 name_short_job(batch));
    }
    return client->end.exit_status == COMMAND_NOT_FOUND ? COMMAND_DONE : client_end(client);
}

const char *batch_view_quote(struct batch_view *view, const char *const *words, size_t count)
{
    struct buffer text = {0};
    view->arena.ceiling = SIZE_MAX;
    for (size_t i = 0; i < count; i++)
        buffer_add_format(&text, "%s%s", i ? " " : "", arena_text_quote(&view->arena, words[i]));
    return arena_text_from_buffer(&view->arena, &text);
}

struct print_text batch_view_describe(const struct control_batch *batch)
{
    static const char *const WORDS[] = {"failed",  "cancelled", "not run",     "running",
                                        "waiting", "paused",    "not received"};
    const uint32_t counts[] = {batch->failed_count,
                               batch->cancelled_count,
                               batch->unrun_count - batch->cancelled_count,
                               batch->running_count,
                               batch->waiting_count - batch->paused_count,
                               batch->paused_count,
                               batch->missing_count};
    struct print_text text = print_format("%u ok", batch->ok_count);
    for (size_t i = 0; i < COUNT_OF(counts); i++)
        if (counts[i])
            text = print_format("%s, %u %s", text.text, counts[i], WORDS[i]);
    return text;
}

const char *batch_view_state(const struct control_batch_task *task)
{
    if (task->status != LEDGER_OPEN)
        return ledger_status_text(task->status);
    if (task->is_paused)
        return "paused";
    if (task->failure[0])
        return "retrying";
    return (task->started_ms && !task->ended_ms) || reason_code(task->reason) == REASON_CLAIMED_ON_WORKER
               ? "running"
               : "waiting";
}
