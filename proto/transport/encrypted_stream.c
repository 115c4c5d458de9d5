#include "proto/transport/encrypted_stream.h"

#include <sodium.h>
#include <string.h>

enum {
    LENGTH_SIZE = 4,
    VERSION_SIZE = 1,
    REQUEST_SIZE = 47, // size of the payload of the first handshake message
    CALL_SIZE = VERSION_SIZE + DH_SIZE + REQUEST_SIZE + NOISE_TAG_SIZE,
    ANSWER_SIZE = DH_SIZE + DH_SIZE + NOISE_TAG_SIZE + NOISE_TAG_SIZE,
    CONFIRM_SIZE_MIN = DH_SIZE + NOISE_TAG_SIZE + NOISE_TAG_SIZE,
    CONFIRM_SIZE_MAX = CONFIRM_SIZE_MIN + STREAM_CONFIRM_PAYLOAD_MAX,
    FRAME_SIZE_MIN = 1 + NOISE_TAG_SIZE,
    FRAME_SIZE_MAX = FRAME_SIZE_MIN + LIMIT_STREAM_FRAME_SIZE_MAX,
};

static_assert((int)NOISE_KEY_SIZE == (int)HASH_SIZE, "a hash is used as the pre-shared key");
static_assert((int)ANSWER_SIZE <= (int)CALL_SIZE, "message 2 must not be larger than message 1");

static const bool moves[STREAM_STATE_COUNT][STREAM_STATE_COUNT] = {
    [STREAM_CALLING] = {[STREAM_ANSWERED] = true, [STREAM_BROKEN] = true},
    [STREAM_ANSWERED] = {[STREAM_OPEN] = true, [STREAM_BROKEN] = true},
    [STREAM_LISTENING] = {[STREAM_CALLED] = true, [STREAM_BROKEN] = true},
    [STREAM_CALLED] = {[STREAM_ACCEPTED] = true, [STREAM_BROKEN] = true},
    [STREAM_ACCEPTED] = {[STREAM_OPEN] = true, [STREAM_BROKEN] = true},
    [STREAM_OPEN] = {[STREAM_BROKEN] = true},
};

static void move(struct stream *stream, enum stream_state state)
{
    assert(moves[stream->state][state]);
    stream->state = state;
}

static int fail(struct stream *stream, int outcome)
{
    move(stream, STREAM_BROKEN);
    stream->outcome = outcome;
    noise_handshake_deinit(&stream->handshake);
    sodium_memzero(&stream->send, sizeof stream->send);
    sodium_memzero(&stream->receive, sizeof stream->receive);
    buffer_deinit(&stream->input);
    stream->consumed = 0;
    return outcome;
}

static int outcome_of_noise(int outcome)
{
    switch (outcome) {
    case 0:
        return 0;
    case NOISE_MALFORMED:
        return STREAM_BAD_LENGTH;
    case NOISE_EXHAUSTED:
        return STREAM_EXHAUSTED;
    case NOISE_OUT_OF_TURN:
        return STREAM_OUT_OF_TURN;
    default:
        return STREAM_FORGED;
    }
}

// --- handshake ---

static void start_handshake(struct stream *stream)
{
    CLEANUP(buffer_deinit) struct buffer prologue = {0};
    buffer_add_text(&prologue, "katydid/1 stream");
    buffer_add(&prologue, stream->options.fleet.hash.b, HASH_SIZE);
    struct noise_options options = {.initiator = stream->options.initiator,
                                    .identity = stream->options.identity,
                                    .ephemeral = stream->options.ephemeral,
                                    .prologue = buffer_view(&prologue)};
    // The fleet id is known only to members and token holders, so it can serve as a shared secret.
    struct hash shared =
        hash_tagged("katydid/1 stream key", bytes_of(stream->options.fleet.hash.b, HASH_SIZE));
    memcpy(options.shared, shared.b, NOISE_KEY_SIZE);
    noise_handshake_init(&stream->handshake, &options);
    sodium_memzero(&options, sizeof options);
    sodium_memzero(&stream->options.ephemeral, sizeof stream->options.ephemeral);
    sodium_memzero(&stream->options.identity, sizeof stream->options.identity);
}

// Appends a length-prefixed handshake message, starting with `version` if that is not empty.
static int write_message(struct stream *stream, struct bytes version, struct bytes payload)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    int outcome = outcome_of_noise(noise_handshake_write(&stream->handshake, payload, &message));
    if (outcome == 0) {
        buffer_add_u32(&stream->output, (uint32_t)(version.size + message.size));
        buffer_add(&stream->output, version.data, version.size);
        buffer_add(&stream->output, message.data, message.size);
    }
    return outcome;
}

static int read_message(struct stream *stream, struct bytes message)
{
    buffer_clear(&stream->payload);
    return outcome_of_noise(noise_handshake_read(&stream->handshake, message, &stream->payload));
}

static void write_call(struct stream *stream)
{
    static const uint8_t version = STREAM_VERSION;
    uint8_t request[REQUEST_SIZE] = {(uint8_t)stream->options.purpose};
    memcpy(request + 1, stream->options.tag, STREAM_TAG_SIZE);
    start_handshake(stream);
    int outcome = write_message(stream, bytes_of(&version, VERSION_SIZE), bytes_of(request, sizeof request));
    assert(outcome == 0); // The first handshake message involves no key agreement, so writing it cannot fail.
}

// Reads message 1, which carries the initiator's purpose and tag.
static int read_call(struct stream *stream, struct bytes message, struct stream_event *ret_event)
{
    if (message.data[0] != STREAM_VERSION)
        return STREAM_OTHER_VERSION;
    start_handshake(stream);
    int outcome = read_message(stream, bytes_of(message.data + VERSION_SIZE, message.size - VERSION_SIZE));
    if (outcome)
        return outcome;
    const uint8_t *request = stream->payload.data;
    if (request[0] != STREAM_JOIN && request[0] != STREAM_PEER)
        return STREAM_UNKNOWN_PURPOSE;
    stream->options.purpose = (enum stream_purpose)request[0];
    move(stream, STREAM_CALLED);
    *ret_event = (struct stream_event){.kind = STREAM_EVENT_CALLED, .purpose = stream->options.purpose};
    memcpy(ret_event->tag, request + 1, STREAM_TAG_SIZE);
    return 0;
}

static int read_answer(struct stream *stream, struct bytes message, struct stream_event *ret_event)
{
    int outcome = read_message(stream, message);
    if (outcome)
        return outcome;
    memcpy(stream->hash, stream->handshake.hash, sizeof stream->hash);
    move(stream, STREAM_ANSWERED);
    *ret_event = (struct stream_event){.kind = STREAM_EVENT_ANSWERED,
                                       .purpose = stream->options.purpose,
                                       .remote = stream->handshake.remote_identity};
    return 0;
}

static void open_stream(struct stream *stream)
{
    noise_handshake_split(&stream->handshake, &stream->send, &stream->receive);
    stream->remote = stream->handshake.remote_identity;
    noise_handshake_deinit(&stream->handshake); // erase the ephemeral keys, for forward secrecy
    move(stream, STREAM_OPEN);
}

static int read_confirm(struct stream *stream, struct bytes message, struct stream_event *ret_event)
{
    int outcome = read_message(stream, message);
    if (outcome)
        return outcome;
    open_stream(stream);
    *ret_event = (struct stream_event){.kind = STREAM_EVENT_OPEN,
                                       .purpose = stream->options.purpose,
                                       .remote = stream->remote,
                                       .payload = buffer_view(&stream->payload)};
    return 0;
}

// Decrypts a frame in place.
static int read_frame(struct stream *stream, struct bytes message, struct stream_event *ret_event)
{
    uint8_t *plain = stream->input.data + (message.data - stream->input.data);
    int outcome = outcome_of_noise(noise_cipher_open(&stream->receive, bytes_of(NULL, 0), message, plain));
    if (outcome)
        return outcome;
    *ret_event = (struct stream_event){.kind = STREAM_EVENT_FRAME,
                                       .purpose = stream->options.purpose,
                                       .remote = stream->remote,
                                       .type = plain[0],
                                       .payload = bytes_of(plain + 1, message.size - FRAME_SIZE_MIN)};
    return 0;
}

// --- input ---

// The message that the peer must send next in each state. In the states not listed it is our turn to send, so
// any input is an error.
static const struct {
    size_t size_min, size_max;
    int (*read)(struct stream *stream, struct bytes message, struct stream_event *ret_event);
} expected[STREAM_STATE_COUNT] = {
    [STREAM_CALLING] = {ANSWER_SIZE, ANSWER_SIZE, read_answer},
    [STREAM_LISTENING] = {CALL_SIZE, CALL_SIZE, read_call},
    [STREAM_ACCEPTED] = {CONFIRM_SIZE_MIN, CONFIRM_SIZE_MAX, read_confirm},
    [STREAM_OPEN] = {FRAME_SIZE_MIN, FRAME_SIZE_MAX, read_frame},
};

void stream_init(struct stream *stream, const struct stream_options *options)
{
    *stream = (struct stream){.options = *options};
    stream->state = options->initiator ? STREAM_CALLING : STREAM_LISTENING;
    if (options->initiator)
        write_call(stream);
}

void stream_deinit(struct stream *stream)
{
    buffer_deinit(&stream->input);
    buffer_deinit(&stream->payload);
    buffer_deinit(&stream->output);
    sodium_memzero(stream, sizeof *stream);
}

// Discards the input that stream_next has consumed, and frees empty buffers, since a node may have thousands
// of idle streams.
static void drop_consumed(struct stream *stream)
{
    if (stream->consumed < stream->input.size)
        buffer_drop_front(&stream->input, stream->consumed);
    else
        buffer_deinit(&stream->input);
    buffer_deinit(&stream->payload);
    stream->consumed = 0;
}

void stream_receive(struct stream *stream, struct bytes bytes)
{
    if (stream->state == STREAM_BROKEN || bytes.size == 0)
        return;
    drop_consumed(stream);
    buffer_add(&stream->input, bytes.data, bytes.size);
}

size_t stream_input_size(const struct stream *stream)
{
    return stream->input.size - stream->consumed;
}

// Sets *ret_message to the next complete message, if there is one. The length is validated as soon as it
// arrives.
static int next_message(struct stream *stream, struct bytes *ret_message)
{
    struct reader reader = reader_of(buffer_view(&stream->input));
    reader_bytes(&reader, stream->consumed);
    uint32_t size = reader_u32(&reader);
    if (reader.failed)
        return 0;
    if (size < expected[stream->state].size_min || size > expected[stream->state].size_max)
        return STREAM_BAD_LENGTH;
    struct bytes message = reader_bytes(&reader, size);
    if (reader.failed)
        return 0;
    stream->consumed += LENGTH_SIZE + size;
    *ret_message = message;
    return 0;
}

static bool next_broken(struct stream *stream, struct stream_event *ret_event)
{
    if (stream->outcome_reported)
        return false;
    stream->outcome_reported = true;
    *ret_event = (struct stream_event){.kind = STREAM_EVENT_BROKEN, .outcome = stream->outcome};
    return true;
}

bool stream_next(struct stream *stream, struct stream_event *ret_event)
{
    struct bytes message = {0};
    if (stream->state == STREAM_BROKEN)
        return next_broken(stream, ret_event);
    if (stream->consumed == stream->input.size)
        drop_consumed(stream);
    if (stream->input.size == 0)
        return false;
    int outcome = expected[stream->state].read ? next_message(stream, &message) : STREAM_OUT_OF_TURN;
    if (outcome == 0 && message.size)
        outcome = expected[stream->state].read(stream, message, ret_event);
    if (outcome == 0)
        return message.size > 0;
    fail(stream, outcome);
    return next_broken(stream, ret_event);
}

// --- output ---

int stream_accept(struct stream *stream)
{
    // Invalid input may have broken the stream since STREAM_EVENT_CALLED was returned.
    if (stream->state == STREAM_BROKEN)
        return stream->outcome;
    assert(stream->state == STREAM_CALLED);
    int outcome = write_message(stream, bytes_of(NULL, 0), bytes_of(NULL, 0));
    if (outcome)
        return fail(stream, outcome);
    memcpy(stream->hash, stream->handshake.hash, sizeof stream->hash);
    move(stream, STREAM_ACCEPTED);
    return 0;
}

int stream_confirm(struct stream *stream, struct bytes payload)
{
    if (stream->state == STREAM_BROKEN)
        return stream->outcome;
    assert(stream->state == STREAM_ANSWERED);
    if (payload.size > STREAM_CONFIRM_PAYLOAD_MAX)
        return STREAM_TOO_LARGE;
    int outcome = write_message(stream, bytes_of(NULL, 0), payload);
    if (outcome)
        return fail(stream, outcome);
    open_stream(stream);
    return 0;
}

int stream_send(struct stream *stream, uint8_t type, struct bytes payload)
{
    if (stream->state != STREAM_OPEN)
        return STREAM_NOT_OPEN;
    if (payload.size > LIMIT_STREAM_FRAME_SIZE_MAX)
        return STREAM_TOO_LARGE;
    struct buffer *output = &stream->output;
    const size_t start = output->size, plain_size = 1 + payload.size;
    // The frame is encrypted in place, so the buffer must not move.
    GROW(output->data, start + 4 + plain_size + NOISE_TAG_SIZE, output->capacity);
    buffer_add_u32(output, (uint32_t)(plain_size + NOISE_TAG_SIZE));
    buffer_add_u8(output, type);
    buffer_add(output, payload.data, payload.size);
    output->size -= plain_size;
    int outcome = outcome_of_noise(noise_cipher_seal(
        &stream->send, bytes_of(NULL, 0), bytes_of(output->data + output->size, plain_size), output));
    if (outcome)
        stream->output.size = start;
    return outcome;
}

struct buffer *stream_output(struct stream *stream)
{
    return &stream->output;
}

struct bytes stream_hash(const struct stream *stream)
{
    return bytes_of(stream->hash, sizeof stream->hash);
}

const char *stream_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [0] = "ok",
        [STREAM_BAD_LENGTH] = "invalid message length",
        [STREAM_OTHER_VERSION] = "the peer uses an unsupported protocol version",
        [STREAM_UNKNOWN_PURPOSE] = "the peer requested an unknown connection type",
        [STREAM_FORGED] = "cannot decrypt a message: it is from another fleet or was modified in transit",
        [STREAM_OUT_OF_TURN] = "unexpected message during the handshake",
        [STREAM_EXHAUSTED] = "too many frames on one connection",
        [STREAM_NOT_OPEN] = "the connection is not open",
        [STREAM_TOO_LARGE] = "the message is too large for a frame",
    };
    return TEXT_AT(TEXTS, outcome, "unknown");
}
