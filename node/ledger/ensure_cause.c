#include "node/ledger/ensure_cause.h"

#include "proto/record/definition.h"

#include <string.h>

enum { VERSION_SIZE = HASH_SIZE - sizeof(uint64_t) };

struct hash ensure_cause(const struct definition *definition, const struct node_id *node, uint64_t number)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-ensure-1");
    hasher_add_u64(&hasher, definition->ensured_since);
    hasher_add(&hasher, node->b, sizeof node->b);
    struct hash cause = hasher_finish(&hasher);
    bytes_store(number, cause.b + VERSION_SIZE, sizeof number);
    return cause;
}

bool ensure_cause_matches(const struct hash *cause, const struct definition *definition,
                          const struct node_id *node)
{
    const struct hash expected = ensure_cause(definition, node, 0);
    return memcmp(cause->b, expected.b, VERSION_SIZE) == 0;
}
