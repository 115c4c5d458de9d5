#include "node/io/store/redo_entry.h"

#include <stdio.h>
#include <string.h>

enum { TIME_KIND = UINT8_MAX }; // in place of an enum effect_write_kind

static struct bytes read_bytes(struct reader *reader)
{
    const size_t size = reader_u32(reader);
    return reader_bytes(reader, size);
}

static void add_text(struct buffer *out, const char *text)
{
    buffer_add_blob(out, bytes_of(text, strlen(text) + 1));
}

static const char *read_text(struct reader *reader)
{
    const struct bytes text = read_bytes(reader);
    if (text.size && text.data[text.size - 1] == '\0')
        return (const char *)text.data;
    reader->failed = true;
    return "";
}

bool redo_entry_encode(const struct effect_write *write, struct buffer *out)
{
    buffer_add_u8(out, (uint8_t)write->kind);
    switch (write->kind) {
    case EFFECT_WRITE_RECORD:
    case EFFECT_WRITE_RECORD_DROP:
    case EFFECT_WRITE_LEDGER:
    case EFFECT_WRITE_SEGMENT:
        buffer_add(out, &write->record, sizeof write->record);
        buffer_add_u64(out, write->stamp);
        buffer_add_u8(out, write->record_kind);
        buffer_add_blob(out, write->envelope);
        return true;
    case EFFECT_WRITE_EVENT_LOG:
        add_text(out, write->log_entry.job);
        buffer_add(out, &write->log_entry.occurrence, sizeof write->log_entry.occurrence);
        buffer_add_u64(out, write->log_entry.stamp);
        buffer_add(out, &write->log_entry.node, sizeof write->log_entry.node);
        add_text(out, write->log_entry.what);
        return true;
    case EFFECT_WRITE_CHUNK:
        add_text(out, write->job);
        buffer_add(out, &write->record, sizeof write->record);
        buffer_add(out, &write->content, sizeof write->content);
        buffer_add_u32(out, write->extent.pack);
        buffer_add_u32(out, write->extent.offset);
        buffer_add_u32(out, write->extent.size);
        buffer_add_u8(out, write->is_file);
        return true;
    case EFFECT_WRITE_META:
        add_text(out, write->key);
        buffer_add_blob(out, write->value);
        return true;
    case EFFECT_WRITE_BACKLOG:
    case EFFECT_WRITE_BACKLOG_DROP:
    case EFFECT_WRITE_BACKLOG_DROP_LANE:
    case EFFECT_WRITE_TOMBSTONE:
    case EFFECT_WRITE_DELIVERIES:
        buffer_add_blob(out, write->value);
        return true;
    default:
        out->size--;
        return false;
    }
}

bool redo_entry_decode(struct reader *reader, struct effect_write *ret_write)
{
    struct effect_write write = {.kind = (enum effect_write_kind)reader_u8(reader)};
    switch (write.kind) {
    case EFFECT_WRITE_RECORD:
    case EFFECT_WRITE_RECORD_DROP:
    case EFFECT_WRITE_LEDGER:
    case EFFECT_WRITE_SEGMENT:
        reader_copy(reader, &write.record, sizeof write.record);
        write.stamp = reader_u64(reader);
        write.record_kind = reader_u8(reader);
        write.envelope = read_bytes(reader);
        break;
    case EFFECT_WRITE_EVENT_LOG:
        snprintf(write.log_entry.job, sizeof write.log_entry.job, "%s", read_text(reader));
        reader_copy(reader, &write.log_entry.occurrence, sizeof write.log_entry.occurrence);
        write.log_entry.stamp = reader_u64(reader);
        reader_copy(reader, &write.log_entry.node, sizeof write.log_entry.node);
        write.log_entry.what = read_text(reader);
        break;
    case EFFECT_WRITE_CHUNK:
        write.job = read_text(reader);
        reader_copy(reader, &write.record, sizeof write.record);
        reader_copy(reader, &write.content, sizeof write.content);
        write.extent.pack = reader_u32(reader);
        write.extent.offset = reader_u32(reader);
        write.extent.size = reader_u32(reader);
        write.is_file = reader_u8(reader);
        break;
    case EFFECT_WRITE_META:
        write.key = read_text(reader);
        write.value = read_bytes(reader);
        break;
    case EFFECT_WRITE_BACKLOG:
    case EFFECT_WRITE_BACKLOG_DROP:
    case EFFECT_WRITE_BACKLOG_DROP_LANE:
    case EFFECT_WRITE_TOMBSTONE:
    case EFFECT_WRITE_DELIVERIES:
        write.value = read_bytes(reader);
        break;
    default:
        return false;
    }
    if (!reader->failed)
        *ret_write = write;
    return !reader->failed;
}

void redo_entry_encode_time(int64_t wall_ms, struct buffer *out)
{
    buffer_add_u8(out, TIME_KIND);
    buffer_add_u64(out, (uint64_t)wall_ms);
}

bool redo_entry_decode_time(struct reader *reader, int64_t *ret_wall_ms)
{
    struct reader ahead = *reader;
    const uint8_t kind = reader_u8(&ahead);
    const uint64_t wall_ms = reader_u64(&ahead);
    if (ahead.failed || kind != TIME_KIND || wall_ms > INT64_MAX >> 16) // the range of a stamp
        return false;
    *reader = ahead;
    *ret_wall_ms = (int64_t)wall_ms;
    return true;
}
