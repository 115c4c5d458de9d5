#include "node/runner/masking/output_filter.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "node/os/file.h"
#include "node/os/process_log.h"

static struct output_filter *new_filter(struct output_filter_set *set, const struct run_id *run,
                                        struct masker *masker)
{
    struct output_filter *filter = base_alloc(1, sizeof *filter);
    if (!set->ready) {
        const int ready = epoll_create1(EPOLL_CLOEXEC);
        set->ready = MAX_OF(ready, 0);
    }
    *filter = (struct output_filter){.run = *run, .masker = masker, .ready = set->ready};
    for (size_t i = 0; i < COUNT_OF(filter->streams); i++)
        filter->streams[i] = (struct output_filter_stream){
            .filter = filter, .source = -1, .sink = -1, .watched = -1, .unread_size = UINT64_MAX};
    return filter;
}

// Makes `descriptor`, or none if it is -1, the one that the stream waits for. Returns false and sets errno on
// failure. Closing a descriptor would not remove it from the set while a forked child has a copy.
static bool watch(struct output_filter_stream *stream, int descriptor)
{
    struct epoll_event event = {.events = descriptor == stream->sink ? EPOLLOUT : EPOLLIN,
                                .data.ptr = stream};
    if (descriptor == stream->watched)
        return true;
    if (stream->watched >= 0)
        (void)epoll_ctl(stream->filter->ready, EPOLL_CTL_DEL, stream->watched, NULL);
    stream->watched = -1;
    if (descriptor >= 0 && epoll_ctl(stream->filter->ready, EPOLL_CTL_ADD, descriptor, &event) != 0)
        return false;
    stream->watched = descriptor;
    return true;
}

static void close_sink(struct output_filter_stream *stream)
{
    (void)watch(stream, -1);
    file_close_fd(&stream->sink);
    masker_deinit_stream(&stream->masking);
    buffer_deinit(&stream->unwritten);
}

// Waits for whatever lets an open stream continue. Once the run has ended, the source has its last bytes
// already, so only the sink matters.
static bool watch_next(struct output_filter_stream *stream)
{
    const bool needs_input = !stream->unwritten.size && stream->unread_size == UINT64_MAX;
    return watch(stream, needs_input ? stream->source : stream->sink);
}

static void read_source(struct output_filter_stream *stream)
{
    uint8_t memory[OUTPUT_FILTER_READ_SIZE];
    const bool has_run_ended = stream->unread_size != UINT64_MAX;
    const size_t wanted = (size_t)MIN_OF(stream->unread_size, (uint64_t)sizeof memory);
    const ssize_t result = wanted ? read(stream->source, memory, wanted) : 0;
    const size_t size = result > 0 ? (size_t)result : 0;
    if (result < 0 && errno == EAGAIN && !has_run_ended)
        return;
    if (!size)
        stream->unread_size = 0;
    else if (has_run_ended)
        stream->unread_size -= size;
    masker_feed(stream->filter->masker, &stream->masking, bytes_of(memory, size), !stream->unread_size,
                &stream->unwritten);
    sodium_memzero(memory, size);
}

static void pump_stream(struct output_filter_stream *stream)
{
    struct buffer *unwritten = &stream->unwritten;
    if (stream->sink < 0)
        return;
    if (!unwritten->size)
        read_source(stream);
    const ssize_t size = unwritten->size ? write(stream->sink, unwritten->data, unwritten->size) : 0;
    if (size > 0)
        buffer_drop_front(unwritten, (size_t)size);
    if (!stream->unread_size && !stream->masking.held.size && !unwritten->size) {
        close_sink(stream);
    } else if ((size < 0 && errno != EAGAIN) || !watch_next(stream)) {
        process_log(EFFECT_ERROR, "cannot pass on the masked output of a run, so the rest is lost: %s",
                    strerror(errno));
        close_sink(stream);
    }
}

static bool open_stream(struct output_filter_stream *stream, int source, int *ret_reader)
{
    int ends[2];
    if (!stream->filter->ready || pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0)
        return false;
    *ret_reader = ends[0];
    stream->sink = ends[1];
    return watch(stream, source);
}

struct output_filter *output_filter_open(struct output_filter_set *set, const struct run_id *run,
                                         struct masker *masker, int readers[2])
{
    struct output_filter *filter = new_filter(set, run, masker);
    int masked[2] = {-1, -1};
    if (!open_stream(&filter->streams[0], readers[0], &masked[0]) ||
        !open_stream(&filter->streams[1], readers[1], &masked[1])) {
        const int error = errno;
        file_close_fd(&masked[0]);
        file_close_fd(&masked[1]);
        output_filter_close(filter);
        errno = error;
        return NULL;
    }
    for (size_t i = 0; i < COUNT_OF(filter->streams); i++) {
        filter->streams[i].source = readers[i];
        readers[i] = masked[i];
    }
    return filter;
}

void output_filter_close(struct output_filter *filter)
{
    if (!filter)
        return;
    for (size_t i = 0; i < COUNT_OF(filter->streams); i++) {
        close_sink(&filter->streams[i]);
        file_close_fd(&filter->streams[i].source);
    }
    masker_free(filter->masker);
    free(filter);
}

void output_filter_end(struct output_filter *filter)
{
    for (size_t i = 0; i < COUNT_OF(filter->streams); i++) {
        struct output_filter_stream *stream = &filter->streams[i];
        int size = 0;
        if (stream->unread_size == UINT64_MAX)
            stream->unread_size = ioctl(stream->source, FIONREAD, &size) == 0 ? (uint64_t)size : 0;
        pump_stream(stream);
    }
}

bool output_filter_is_flushed(const struct output_filter *filter)
{
    return filter->streams[0].sink < 0 && filter->streams[1].sink < 0;
}

size_t output_filter_pump(const struct output_filter_set *set,
                          struct run_id ret_flushed[OUTPUT_FILTER_BATCH_COUNT])
{
    struct epoll_event events[OUTPUT_FILTER_BATCH_COUNT];
    size_t flushed_count = 0;
    const int count = epoll_wait(set->ready, events, OUTPUT_FILTER_BATCH_COUNT, 0);
    for (int i = 0; i < count; i++) {
        struct output_filter_stream *stream = events[i].data.ptr;
        pump_stream(stream);
        if (output_filter_is_flushed(stream->filter))
            ret_flushed[flushed_count++] = stream->filter->run;
    }
    return flushed_count;
}

void output_filter_close_set(struct output_filter_set *set)
{
    if (set->ready)
        close(set->ready);
    set->ready = 0;
}

// --- hot upgrade ---

static void encode_buffer(const struct buffer *buffer, struct buffer *out)
{
    buffer_add_u32(out, (uint32_t)buffer->size);
    buffer_add(out, buffer->data, buffer->size);
}

static void decode_buffer(struct reader *reader, struct buffer *buffer)
{
    const struct bytes content = reader_bytes(reader, reader_u32(reader));
    buffer_add(buffer, content.data, content.size);
}

void output_filter_encode(const struct output_filter *filter, struct buffer *out)
{
    buffer_add(out, filter->run.b, sizeof filter->run.b);
    masker_encode(filter->masker, out);
    for (size_t i = 0; i < COUNT_OF(filter->streams); i++) {
        const struct output_filter_stream *stream = &filter->streams[i];
        buffer_add_u32(out, (uint32_t)stream->source);
        buffer_add_u32(out, (uint32_t)stream->sink);
        buffer_add_u64(out, stream->unread_size);
        encode_buffer(&stream->masking.held, out);
        buffer_add_u32(out, stream->masking.hidden_size);
        buffer_add_u8(out, stream->masking.is_in_mark);
        encode_buffer(&stream->unwritten, out);
    }
}

static bool decode_stream(struct reader *reader, struct output_filter_stream *stream)
{
    const int source = (int)reader_u32(reader), sink = (int)reader_u32(reader);
    stream->unread_size = reader_u64(reader);
    decode_buffer(reader, &stream->masking.held);
    stream->masking.hidden_size = reader_u32(reader);
    stream->masking.is_in_mark = reader_u8(reader) != 0;
    decode_buffer(reader, &stream->unwritten);
    if (reader->failed)
        return false;
    stream->source = source;
    stream->sink = sink;
    return sink < 0 || watch_next(stream);
}

struct output_filter *output_filter_decode(struct output_filter_set *set, struct reader *reader)
{
    struct run_id run;
    reader_copy(reader, run.b, sizeof run.b);
    struct output_filter *filter = new_filter(set, &run, masker_decode(reader));
    if (decode_stream(reader, &filter->streams[0]) && decode_stream(reader, &filter->streams[1]))
        return filter;
    output_filter_close(filter);
    return NULL;
}
