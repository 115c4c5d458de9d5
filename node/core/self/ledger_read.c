#include "node/core/self/ledger_read.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "node/core/event.h"
#include "node/core/ledger/row.h"
#include "node/core/self/self.h"
#include "proto/arena.h"
#include "proto/bytes.h"
#include "proto/envelope.h"
#include "proto/ids.h"

bool ledger_read(struct self *self, struct bytes bytes,
                 void (*each)(void *context, const struct event_row *row), void *context)
{
    struct envelope envelope;
    struct record_id id;
    struct row_list items;
    struct arena arena = {0};
    if (envelope_parse(bytes, &envelope))
        return false;
    const struct directory_node *node = directory_find(&self->directory, &envelope.signer);
    if (!node || node->is_purged || envelope_verify(&envelope, &self->fleet, &node->key, &id))
        return false;
    struct event_row row = {.envelope = bytes, .record = id.hash, .signer = envelope.signer};
    bool is_read = row_list_decode(&envelope, &arena, &items) == 0;
    for (size_t i = 0; is_read && i < items.count; i++) {
        row_list_get(&items, i, &row);
        each(context, &row);
    }
    arena_deinit(&arena);
    return is_read && items.count > 0;
}
