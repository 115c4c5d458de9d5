#include "node/cli/client/content_stream.h"

#include <string.h>
#include <unistd.h>

#include "node/os/idle_memory.h"
#include "proto/record/sealed_files.h"

enum { TRY_COUNT = 8, PAUSE_US = 100 * 1000, BATCH_SIZE_MAX = LIMIT_CONTROL_FRAME_SIZE_MAX - 4096 };

static void report(const struct content_stream *stream, uint64_t done_bytes)
{
    if (stream->on_progress)
        stream->on_progress(stream->progress_context, done_bytes, stream->ref.size_bytes);
}

// Sends a request about the stream.
static void send_request(const struct content_stream *stream, struct control_request request)
{
    request.kind = CONTROL_CONTENT;
    request.job = stream->job;
    request.content = stream->ref;
    request.node = stream->node;
    memory_expect_bulk();
    client_send(stream->client, &request);
}

// Reads what is left of the last request's replies. Their data goes to `out`; without that, they are reports
// of progress.
static int receive(const struct content_stream *stream, struct buffer *out)
{
    for (struct control_reply reply; client_next(stream->client, CONTROL_REPLY_LOG, &reply);)
        if (!out)
            report(stream, reply.is.log.offset);
        else if (out->size <= CONTENT_PIECE_SIZE_MAX + CONTENT_CHUNK_SIZE_MAX)
            buffer_add(out, reply.is.log.data.data, reply.is.log.data.size);
    if (stream->client->refusal)
        return CONTROL_CONTENT_INVALID;
    return (int)stream->client->end.exit_status; // a lost connection has that of CONTROL_CONTENT_INTERRUPTED
}

static int exchange(const struct content_stream *stream, struct control_request request, struct buffer *out)
{
    send_request(stream, request);
    return receive(stream, out);
}

// Returns true, after a pause, if an operation should be repeated.
static bool should_repeat(int outcome, unsigned *try_count)
{
    if (outcome != CONTROL_CONTENT_INTERRUPTED || ++*try_count == TRY_COUNT)
        return false;
    usleep(PAUSE_US * *try_count);
    return true;
}

int content_stream_await(const struct content_stream *stream, enum control_content_action action)
{
    unsigned try_count = 0;
    int outcome;
    do
        outcome = exchange(stream, (struct control_request){.action = action}, NULL);
    while (should_repeat(outcome, &try_count));
    return outcome;
}

// --- uploads ---

struct upload {
    const struct content_stream *stream; // NULL if the bytes are only hashed
    const struct content_seal *seal;
    struct buffer block;   // plaintext that is not sealed yet
    uint64_t sealed_bytes; // plaintext before `block`
    struct content_builder builder;
    int outcome;
    uint8_t *memory; // of BATCH_SIZE_MAX bytes, for `chunks`
    struct bytes chunks[32];
    size_t chunk_count, size;
};

// The agent stores one batch while the next is cut.
static void flush(struct upload *upload)
{
    if (!upload->outcome)
        upload->outcome = receive(upload->stream, NULL);
    if (!upload->outcome)
        send_request(upload->stream, (struct control_request){.action = CONTROL_CONTENT_WRITE,
                                                              .records = upload->chunks,
                                                              .record_count = upload->chunk_count});
    upload->chunk_count = upload->size = 0;
    report(upload->stream, upload->builder.size_bytes);
}

static void on_chunk(void *context, struct bytes chunk)
{
    struct upload *upload = context;
    if (upload->chunk_count == COUNT_OF(upload->chunks) || upload->size + chunk.size > BATCH_SIZE_MAX)
        flush(upload);
    upload->chunks[upload->chunk_count++] =
        bytes_of(memcpy(upload->memory + upload->size, chunk.data, chunk.size), chunk.size);
    upload->size += chunk.size;
}

static bool add(void *context, struct bytes data)
{
    struct upload *upload = context;
    if (upload->builder.size_bytes + data.size >
        (upload->stream ? upload->stream->ref.size_bytes : CONTENT_SIZE_MAX))
        upload->outcome = upload->stream ? CONTENT_STREAM_CHANGED : CONTENT_STREAM_TOO_LARGE;
    else
        content_builder_add(&upload->builder, data);
    return !upload->outcome;
}

static bool seal_block(struct upload *upload)
{
    CLEANUP(buffer_deinit) struct buffer frames = {0};
    const struct content_seal *seal = upload->seal;
    for (size_t i = 0; !upload->sealed_bytes && i < seal->count; i++)
        sealed_add_slot(&seal->pair_keys[i], &seal->content_key, &frames);
    sealed_add_block(&seal->content_key, upload->sealed_bytes, buffer_view(&upload->block), &frames);
    upload->sealed_bytes += upload->block.size;
    buffer_clear(&upload->block);
    if (upload->sealed_bytes > CONTENT_SIZE_MAX)
        upload->outcome = CONTENT_STREAM_TOO_LARGE;
    return add(upload, buffer_view(&frames));
}

static bool add_sealed(void *context, struct bytes data)
{
    struct upload *upload = context;
    for (struct reader input = reader_of(data); input.rest.size;) {
        const struct bytes part =
            reader_bytes(&input, MIN_OF(input.rest.size, SEALED_BLOCK_SIZE - upload->block.size));
        buffer_add(&upload->block, part.data, part.size);
        if (upload->block.size == SEALED_BLOCK_SIZE && !seal_block(upload))
            return false;
    }
    return true;
}

static struct content_ref build(struct upload *upload, content_stream_producer *produce, void *context)
{
    if (!upload->outcome && !produce(context, upload->seal->count ? add_sealed : add, upload) &&
        !upload->outcome)
        upload->outcome = CONTENT_STREAM_STOPPED;
    if (!upload->outcome && upload->block.size)
        seal_block(upload);
    buffer_deinit(&upload->block);
    return content_builder_finish(&upload->builder);
}

int content_stream_hash(const struct content_seal *seal, content_stream_producer *produce, void *context,
                        struct content_ref *ret_ref)
{
    struct upload upload = {.seal = seal};
    const struct content_ref ref = build(&upload, produce, context);
    if (!upload.outcome)
        *ret_ref = ref;
    return upload.outcome;
}

static int upload_once(const struct content_stream *stream, content_stream_producer *produce, void *context)
{
    AUTO_FREE uint8_t *memory = base_alloc(BATCH_SIZE_MAX, 1);
    struct upload upload = {.stream = stream,
                            .seal = &stream->seal,
                            .builder = {.on_chunk = on_chunk, .context = &upload},
                            .memory = memory};
    upload.outcome = exchange(stream, (struct control_request){.action = CONTROL_CONTENT_RESERVE}, NULL);
    const struct content_ref ref = build(&upload, produce, context);
    if (!upload.outcome && !content_ref_equal(&ref, &stream->ref))
        upload.outcome = CONTENT_STREAM_CHANGED;
    flush(&upload);
    const int last_outcome = receive(stream, NULL);
    if (upload.outcome || last_outcome)
        return upload.outcome ? upload.outcome : last_outcome;
    // The fetch finds all pieces on the disk, unless a restart has lost the last writes.
    const int outcome = exchange(stream, (struct control_request){.action = CONTROL_CONTENT_FETCH}, NULL);
    return outcome == CONTROL_CONTENT_MISSING || outcome == CONTROL_CONTENT_UNREACHABLE
               ? CONTROL_CONTENT_INTERRUPTED
               : outcome;
}

int content_stream_upload(const struct content_stream *stream, content_stream_producer *produce,
                          void *context)
{
    unsigned try_count = 0;
    int outcome;
    do
        outcome = upload_once(stream, produce, context);
    while (should_repeat(outcome, &try_count));
    return outcome;
}

// --- downloads ---

struct download {
    const struct content_stream *stream;
    content_stream_consumer *consume;
    void *context;
    uint64_t done_bytes, from, to;
    struct buffer levels[CONTENT_DEPTH];
};

// Returns true if the answer to a read is `part`.
static bool is_intact(const struct content_ref *part, struct bytes answer)
{
    const size_t data_size = part->size_bytes <= CONTENT_PIECE_SIZE_MAX ? (size_t)part->size_bytes : 0;
    if (part->size_bytes <= CONTENT_CHUNK_SIZE_MAX)
        return answer.size == data_size && content_chunk_matches(part, answer);
    struct reader data = reader_of(answer);
    struct reader list = reader_of(reader_bytes(&data, answer.size - MIN_OF(answer.size, data_size)));
    bool is_good =
        content_manifest_is_valid(list.rest, part->size_bytes) && content_chunk_matches(part, list.rest);
    while (is_good && data.rest.size) {
        const struct content_ref chunk = content_manifest_next(&list);
        is_good = content_chunk_matches(&chunk, reader_bytes(&data, (size_t)chunk.size_bytes));
    }
    return is_good;
}

static int read_verified(const struct content_stream *stream, struct content_ref part, bool has_failed,
                         struct buffer *out)
{
    unsigned try_count = 0;
    int outcome;
    do {
        buffer_clear(out);
        outcome = exchange(
            stream,
            (struct control_request){.action = CONTROL_CONTENT_READ, .part = part, .failed = has_failed},
            out);
    } while (should_repeat(outcome, &try_count));
    if (outcome || is_intact(&part, buffer_view(out)))
        return outcome;
    return has_failed ? CONTENT_STREAM_CORRUPT : read_verified(stream, part, true, out);
}

static int read_part(struct download *download, struct content_ref part, size_t depth)
{
    const uint64_t end = download->done_bytes + part.size_bytes;
    const uint64_t from = MAX_OF(download->from, download->done_bytes), to = MIN_OF(download->to, end);
    if (from >= to) {
        download->done_bytes = end;
        return 0;
    }
    if (depth == CONTENT_DEPTH)
        return CONTENT_STREAM_CORRUPT;
    struct buffer *answer = &download->levels[depth];
    int outcome = read_verified(download->stream, part, false, answer);
    if (!outcome && part.size_bytes <= CONTENT_PIECE_SIZE_MAX) {
        const struct bytes wanted = bytes_of(answer->data + answer->size - (end - from), (size_t)(to - from));
        report(download->stream, download->done_bytes = end);
        return download->consume(download->context, wanted) ? 0 : CONTENT_STREAM_STOPPED;
    }
    for (struct reader list = reader_of(buffer_view(answer)); !outcome && list.rest.size;)
        outcome = read_part(download, content_manifest_next(&list), depth + 1);
    return outcome;
}

struct unsealing {
    struct sealed_reader reader;
    content_stream_consumer *consume;
    void *context;
    bool has_failed;
};

static bool unseal(void *context, struct bytes data)
{
    struct unsealing *unsealing = context;
    struct bytes block;
    for (struct reader input = reader_of(data); input.rest.size;) {
        unsealing->has_failed = sealed_read(&unsealing->reader, &input, &block) != 0;
        if (unsealing->has_failed || (block.size && !unsealing->consume(unsealing->context, block)))
            return false;
    }
    return true;
}

int content_stream_download(const struct content_stream *stream, content_stream_consumer *consume,
                            void *context)
{
    if (!stream->seal.count)
        return content_stream_download_range(stream, 0, UINT64_MAX, consume, context);
    struct unsealing unsealing = {
        .reader.key = *stream->seal.pair_keys, .consume = consume, .context = context};
    const int outcome = content_stream_download_range(stream, 0, UINT64_MAX, unseal, &unsealing);
    sealed_reader_deinit(&unsealing.reader);
    return unsealing.has_failed ? CONTENT_STREAM_UNREADABLE : outcome;
}

int content_stream_download_range(const struct content_stream *stream, uint64_t from, uint64_t to,
                                  content_stream_consumer *consume, void *context)
{
    struct download download = {
        .stream = stream, .from = from, .to = to, .consume = consume, .context = context};
    const int outcome = read_part(&download, stream->ref, 0);
    for (size_t i = 0; i < CONTENT_DEPTH; i++)
        buffer_deinit(&download.levels[i]);
    return outcome;
}

const char *content_stream_explain(const struct client *client, int outcome)
{
    switch (outcome) {
    case CONTENT_STREAM_STOPPED:
        return "the transfer was interrupted; try again";
    case CONTENT_STREAM_CHANGED:
        return "a file changed while it was read; try again";
    case CONTENT_STREAM_CORRUPT:
        return "the agent's data does not match its hash";
    case CONTENT_STREAM_TOO_LARGE:
        return "the files are larger than 64 GiB";
    case CONTENT_STREAM_UNREADABLE:
        return "the files were encrypted with another key; repeat the `katydid cp`";
    default:
        return client->end.text;
    }
}
