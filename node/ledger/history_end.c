#include "node/ledger/history_end.h"

#include <string.h>

void history_end_encode(const struct history_end *end, struct buffer *out)
{
    buffer_add_u64(out, (uint64_t)end->deleted_ms);
    buffer_add_u8(out, (uint8_t)end->limit);
    buffer_add_text(out, end->job);
}

void history_end_merge(struct history_end *end, struct bytes encoded, int64_t now_ms)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    struct reader reader = reader_of(encoded);
    struct history_end other = {.deleted_ms = (int64_t)reader_u64(&reader)};
    const uint8_t limit = reader_u8(&reader);
    if (reader.failed || limit < HISTORY_BY_AGE || limit > HISTORY_NOT_COPIED || !reader.rest.size ||
        reader.rest.size >= sizeof other.job || other.deleted_ms < end->deleted_ms ||
        (other.deleted_ms == end->deleted_ms && limit >= end->limit) || other.deleted_ms > now_ms)
        return;
    other.limit = (enum history_limit)limit;
    memcpy(other.job, reader.rest.data, reader.rest.size);
    if (name_split_job(other.job, namespace_name, name))
        *end = other;
}

struct reason history_end_reason(const struct history_end *end)
{
    if (end->limit == HISTORY_NOT_COPIED)
        return reason_make(REASON_HISTORY_NOT_COPIED, end->job, end->deleted_ms);
    const char *cause = end->limit == HISTORY_BY_AGE     ? REASON_CONST(PRUNED_BY_AGE)
                        : end->limit == HISTORY_BY_COUNT ? REASON_CONST(PRUNED_BY_COUNT)
                                                         : REASON_CONST(PRUNED_BY_SIZE);
    return reason_make(REASON_HISTORY_ENDS, end->job, end->deleted_ms, cause);
}
