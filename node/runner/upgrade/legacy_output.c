#include "node/runner/upgrade/legacy_output.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/os/file.h"

struct legacy_output_item *legacy_output_get(struct legacy_output *legacy, struct children_entry *child)
{
    if (!legacy->count || legacy->items[legacy->count - 1].child != child) {
        const struct output_forwarder_stream stream = {.source_writer = -1, .unread_size = UINT64_MAX};
        *APPEND(legacy->items, legacy->count, legacy->capacity) =
            (struct legacy_output_item){.child = child, .forwarder.streams = {stream, stream}};
    }
    return &legacy->items[legacy->count - 1];
}

static void read_buffer(struct reader *reader, struct buffer *buffer)
{
    const struct bytes content = reader_bytes(reader, reader_u32(reader));
    buffer_add(buffer, content.data, content.size);
}

void legacy_output_read_filter(struct legacy_output_item *item, struct reader *reader)
{
    item->forwarder.masker = masker_decode(reader);
    for (size_t i = 0; i < COUNT_OF(item->readers); i++) {
        struct output_forwarder_stream *stream = &item->forwarder.streams[i];
        item->readers[i] = NULL;
        stream->source = (int)reader_u32(reader);
        stream->sink = (int)reader_u32(reader);
        stream->unread_size = reader_u64(reader);
        read_buffer(reader, &stream->masking.held);
        stream->masking.hidden_size = reader_u32(reader);
        stream->masking.is_in_mark = reader_u8(reader) != 0;
        read_buffer(reader, &stream->unwritten);
    }
}

static void resume(struct legacy_output_item *item)
{
    struct output_forwarder_stream *streams = item->forwarder.streams;
    for (size_t i = 0; i < COUNT_OF(item->readers) && item->readers[i]; i++) {
        int ends[2] = {-1, -1};
        if (*item->readers[i] >= 0 && pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0)
            item->child->report.is_output_incomplete = true;
        streams[i].source = *item->readers[i];
        streams[i].sink = ends[1];
        *item->readers[i] = ends[0];
    }
    const pid_t pid = output_forwarder_fork(&item->forwarder);
    item->child->legacy.forwarders[1] = MAX_OF(pid, 0);
    item->child->report.is_output_incomplete |= pid < 0;
    for (size_t i = 0; i < COUNT_OF(item->readers); i++) {
        file_close_fd(&streams[i].source);
        file_close_fd(&streams[i].sink);
    }
}

void legacy_output_resume(struct legacy_output *legacy)
{
    for (size_t i = 0; i < legacy->count; i++)
        resume(&legacy->items[i]);
}

void legacy_output_deinit(struct legacy_output *legacy)
{
    for (size_t i = 0; i < legacy->count; i++) {
        struct output_forwarder *forwarder = &legacy->items[i].forwarder;
        masker_free(forwarder->masker);
        for (size_t k = 0; k < COUNT_OF(forwarder->streams); k++) {
            masker_deinit_stream(&forwarder->streams[k].masking);
            buffer_deinit(&forwarder->streams[k].unwritten);
        }
    }
    free(legacy->items);
    *legacy = (struct legacy_output){0};
}
