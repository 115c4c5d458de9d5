#include "node/cli/client/chain_view.h"

#include "node/cli/client/changes.h"
#include "node/cli/output/print.h"
#include "node/ledger/run_outcome.h"

#include <stdlib.h>
#include <string.h>

void chain_view_deinit(struct chain_view *view)
{
    free(view->steps);
    arena_deinit(&view->arena);
    *view = (struct chain_view){.arena.ceiling = SIZE_MAX};
}

static struct control_run keep(struct arena *arena, struct control_run row)
{
    const char **texts[] = {&row.job, &row.owner, &row.node, &row.reason, &row.trigger_text, &row.task_text};
    const char **after = arena_alloc(arena, row.after_count + 1, sizeof *after);
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        *texts[i] = arena_text(arena, bytes_of_text(*texts[i]));
    for (size_t i = 0; i < row.after_count; i++)
        after[i] = arena_text(arena, bytes_of_text(row.after[i]));
    row.after = after;
    return row;
}

bool chain_view_load(struct chain_view *view, struct client *client, const char *job,
                     const struct ledger_root *root, bool follows)
{
    const struct control_request request = {.kind = CONTROL_CHAIN, .job = job, .root = *root};
    if (follows)
        changes_follow(client, request);
    else
        client_send(client, &request);
    chain_view_deinit(view);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);)
        if (reply.is.run.step == CONTROL_STEP_CHAIN)
            view->chain = keep(&view->arena, reply.is.run);
        else
            *APPEND(view->steps, view->count, view->capacity) = keep(&view->arena, reply.is.run);
    return client_has_answer(client) && view->chain.step;
}

int chain_view_fail(struct client *client)
{
    return client_end(client) ? COMMAND_FAILED : print_failure("the agent has sent no chain run");
}

bool chain_view_has_steps(const struct chain_view *view)
{
    return view->chain.step && view->count > 1;
}

const struct control_run *chain_view_find(const struct chain_view *view, const char *job)
{
    for (size_t i = view->count; i-- > 0;)
        if (strcmp(view->steps[i].job, job) == 0)
            return &view->steps[i];
    return NULL;
}

bool chain_view_is_retryable(const struct control_run *step)
{
    const enum ledger_status status = run_status_of_reply(step);
    return step->step == CONTROL_STEP_RUN && status != LEDGER_OK && status != LEDGER_OPEN &&
           reason_code(step->reason) != REASON_STEP_REMOVED;
}

bool chain_view_can_continue(const struct chain_view *view)
{
    for (size_t i = 0; i < view->count; i++)
        if (chain_view_is_retryable(&view->steps[i]))
            return true;
    return false;
}
