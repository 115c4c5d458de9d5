#include "node/cli/client/chain_roots.h"

#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"

#include <stdlib.h>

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
