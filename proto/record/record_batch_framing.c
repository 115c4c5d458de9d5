#include "proto/record/record_batch_framing.h"

void record_batch_add(struct buffer *batch, struct bytes envelope)
{
    assert(envelope.size <= LIMIT_RECORD_SIZE_MAX);
    buffer_add_blob(batch, envelope);
}

bool record_batch_next(struct reader *reader, struct bytes *ret_envelope)
{
    if (reader->failed || reader->rest.size == 0)
        return false;
    uint32_t size = reader_u32(reader);
    reader->failed |= size > LIMIT_RECORD_SIZE_MAX;
    struct bytes envelope = reader_bytes(reader, size);
    if (reader->failed)
        return false;
    *ret_envelope = envelope;
    return true;
}
