#include "proto/peer/roster_message.h"

#include "proto/base/limits.h"

static_assert((LIMIT_DATAGRAM_SIZE_MAX + 64) * ROSTER_ENTRY_COUNT_MAX < LIMIT_STREAM_FRAME_SIZE_MAX,
              "a page must fit into a frame");

bool roster_message_decode(struct bytes body, struct roster_message *ret)
{
    struct reader reader = reader_of(body);
    const uint8_t kind = reader_u8(&reader);
    reader_copy(&reader, ret->after.b, sizeof ret->after.b);
    ret->count = reader_u16(&reader);
    if (kind > ROSTER_LAST_PAGE || ret->count > ROSTER_ENTRY_COUNT_MAX ||
        (kind == ROSTER_PAGE && !ret->count))
        return false;
    ret->kind = (enum roster_kind)kind;
    for (struct roster_entry *entry = ret->entries; entry < ret->entries + ret->count; entry++) {
        reader_copy(&reader, entry->id.b, sizeof entry->id.b);
        entry->version = reader_u64(&reader);
        const uint8_t state = reader_u8(&reader);
        if (state > ROSTER_OFFLINE)
            return false;
        entry->state = (enum roster_state)state;
        entry->free_slots = reader_u8(&reader);
        entry->clock_s = (int32_t)reader_u32(&reader);
        entry->silent_ms = reader_u32(&reader);
        entry->record = reader_bytes(&reader, reader_u16(&reader));
    }
    return !reader.failed;
}

void roster_message_encode(const struct roster_message *message, struct buffer *out)
{
    buffer_add_u8(out, (uint8_t)message->kind);
    buffer_add(out, message->after.b, sizeof message->after.b);
    buffer_add_u16(out, (uint16_t)message->count);
    for (const struct roster_entry *entry = message->entries; entry < message->entries + message->count;
         entry++) {
        const size_t size = entry->record.size <= LIMIT_DATAGRAM_SIZE_MAX ? entry->record.size : 0;
        buffer_add(out, entry->id.b, sizeof entry->id.b);
        buffer_add_u64(out, entry->version);
        buffer_add_u8(out, (uint8_t)entry->state);
        buffer_add_u8(out, entry->free_slots);
        buffer_add_u32(out, (uint32_t)entry->clock_s);
        buffer_add_u32(out, entry->silent_ms);
        buffer_add_u16(out, (uint16_t)size);
        buffer_add(out, entry->record.data, size);
    }
}
