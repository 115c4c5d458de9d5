#include "node/ledger/chain_key.h"

#include "proto/base/bytes.h"
#include "proto/reason/reason.h"

#include <string.h>

int64_t chain_key_tag(const struct ledger_root *root)
{
    return root->time_ms ? root->time_ms : -(int64_t)(bytes_load(root->cause.b, 8) >> 1);
}

struct hash chain_key_topic(int64_t tag)
{
    struct hash topic;
    memset(topic.b, 0xff, sizeof topic.b);
    bytes_store((uint64_t)tag, topic.b, 8);
    return topic;
}

struct hash chain_key_unreached(const struct ledger_root *root)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-unreached-1");
    hasher_add_u64(&hasher, (uint64_t)root->time_ms);
    hasher_add(&hasher, root->cause.b, sizeof root->cause.b);
    hasher_add_u64(&hasher, (uint64_t)root->pass.at_ms);
    return hasher_finish(&hasher);
}

bool chain_key_is_unreached(const struct ledger_skip *skip)
{
    if (skip->status != LEDGER_SKIPPED || skip->occurrence.due_ms ||
        reason_code(skip->reason) != REASON_UPSTREAM_TASK_NOT_OK)
        return false;
    const struct hash cause = chain_key_unreached(&skip->root);
    return hash_equal(&cause, &skip->occurrence.cause);
}

uint32_t chain_key_step(const char *job)
{
    static const uint8_t key[16];
    return (uint32_t)short_hash(key, bytes_of_text(job));
}

// The two low bytes of a step each choose one of the filter's 256 bits.
void chain_key_add_step(struct hash *filter, uint32_t step)
{
    for (size_t i = 0; i < 2; i++, step >>= 8)
        filter->b[(step & 0xff) / 8] |= (uint8_t)(1U << step % 8);
}

bool chain_key_may_have_step(const struct hash *filter, uint32_t step)
{
    struct hash with = *filter;
    chain_key_add_step(&with, step);
    return hash_equal(&with, filter);
}
