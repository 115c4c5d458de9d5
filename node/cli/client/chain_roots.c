#include "node/cli/client/chain_roots.h"

#include "node/cli/output/print.h"
#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"

#include <stdlib.h>
#include <string.h>

enum {
    RUN_COUNT_MAX = 10000, // of a job, among which open chain runs are sought
    ENDED_COUNT_MAX = 20,  // that search stops after this many ended chain runs in a row
};

static void add_root(struct chain_roots *roots, const struct control_run *row, struct ledger_root root)
{
    const uint64_t key = (uint64_t)root.time_ms ^ bytes_load(root.cause.b, 8);
    if (ledger_root_is_zero(&root) || hash_index_get(&roots->known, key))
        return;
    hash_index_put(&roots->known, key, 1);
    *APPEND(roots->items, roots->count, roots->capacity) =
        (struct chain_root){root, run_status_of_reply(row) == LEDGER_OPEN ? INT64_MAX : row->ended_ms};
}

bool chain_roots_add(struct chain_roots *roots, struct client *client, const struct control_request *request)
{
    uint32_t left_count = request->limit;
    client_send(client, request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        if (row->is_task || !left_count)
            continue;
        left_count--;
        if (row->has_due_time && reason_class(row->reason) == REASON_CLASS_BUSY) // it has begun no chain
            continue;
        const bool is_range = row->has_due_time && row->count > 1;
        add_root(roots, row, ledger_root_of(&row->root, is_range ? row->last_due_ms : 0));
        // The runs of a frequent job share a row.
        for (uint64_t i = 1; is_range && row->started_ms && i < row->count && left_count; i++, left_count--) {
            const uint64_t step_ms = (uint64_t)(row->last_due_ms - row->due_ms) / (row->count - 1);
            add_root(roots, row, (struct ledger_root){.time_ms = row->last_due_ms - (int64_t)(i * step_ms)});
        }
    }
    roots->is_truncated |= !left_count;
    return client_has_answer(client);
}

void chain_roots_deinit(struct chain_roots *roots)
{
    free(roots->items);
    hash_index_deinit(&roots->known);
}

static int by_end(const void *a, const void *b)
{
    return ORDER_OF(((const struct chain_root *)b)->ended_ms, ((const struct chain_root *)a)->ended_ms);
}

// Adds the chain runs in which a step of the view is in progress, however long ago they began.
static int add_unfinished(struct chain_roots *roots, struct client *client, const struct chain_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        const struct control_request request = {
            .kind = CONTROL_RUNS, .job = view->steps[i].job, .unfinished = true, .limit = RUN_COUNT_MAX};
        if (view->steps[i].step != CONTROL_STEP_ABSENT && !chain_roots_add(roots, client, &request))
            return client_end(client);
    }
    return COMMAND_DONE;
}

int chain_roots_each_open(struct client *client, const char *job,
                          int (*visit)(void *context, const struct chain_view *view), void *context)
{
    CLEANUP(chain_roots_deinit) struct chain_roots roots = {0}, active = {0};
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    if (!chain_roots_add(&roots, client,
                         &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = RUN_COUNT_MAX}))
        return client_end(client);
    if (client->end.unreachable_count)
        client_notice_unreachable(&client->end);
    if (roots.count)
        qsort(roots.items, roots.count, sizeof *roots.items, by_end);
    for (size_t i = 0, ended_count = 0; i < roots.count; i++) {
        if (ended_count++ >= ENDED_COUNT_MAX &&
            !FIND_BY(active.items, active.count, root.time_ms, &roots.items[i].root.time_ms))
            continue;
        if (!chain_view_load(&view, client, job, &roots.items[i].root, false)) {
            if (client->end.exit_status != COMMAND_NOT_FOUND)
                return client_end(client);
            continue;
        }
        if (!active.count && roots.count > ENDED_COUNT_MAX)
            RETURN_IF_ERROR(add_unfinished(&active, client, &view));
        if (view.chain.status == LEDGER_OPEN && strcmp(view.chain.job, job) == 0) {
            RETURN_IF_ERROR(visit(context, &view));
            ended_count = 0;
        }
    }
    return COMMAND_DONE;
}
