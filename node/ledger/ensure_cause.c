#include "node/ledger/ensure_cause.h"

#include <string.h>

enum { VERSION_SIZE = HASH_SIZE - sizeof(uint64_t) };

struct hash ensure_cause(uint64_t release, const struct node_id *node, uint64_t number)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-ensure-1");
    hasher_add_u64(&hasher, release);
    hasher_add(&hasher, node->b, sizeof node->b);
    struct hash cause = hasher_finish(&hasher);
    bytes_store(number, cause.b + VERSION_SIZE, sizeof number);
    return cause;
}

bool ensure_cause_matches(const struct hash *cause, uint64_t release, const struct node_id *node)
{
    const struct hash expected = ensure_cause(release, node, 0);
    return memcmp(cause->b, expected.b, VERSION_SIZE) == 0;
}
