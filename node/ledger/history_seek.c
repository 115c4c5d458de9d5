#include "node/ledger/history_seek.h"

void history_seek_encode(const struct history_seek *seek, struct buffer *out)
{
    buffer_add_u64(out, (uint64_t)seek->next_ms);
    buffer_add_u64(out, seek->passed_count);
    buffer_add_u64(out, seek->digest);
}

void history_seek_merge(struct history_seek *seek, struct bytes encoded)
{
    struct reader reader = reader_of(encoded);
    const int64_t next_ms = (int64_t)reader_u64(&reader);
    const uint64_t passed_count = reader_u64(&reader), digest = reader_u64(&reader);
    if (reader.failed) {
        *seek = (struct history_seek){.next_ms = INT64_MAX, .is_disputed = true};
    } else if (!seek->next_ms && !seek->passed_count) {
        *seek = (struct history_seek){next_ms, passed_count, digest, seek->is_disputed};
    } else if (next_ms || passed_count) {
        seek->is_disputed |=
            next_ms != seek->next_ms || passed_count != seek->passed_count || digest != seek->digest;
        seek->next_ms = MAX_OF(seek->next_ms, next_ms);
    }
}
