// encrypted_stream.h - an encrypted, framed connection over a byte stream (TCP), as a state machine without
// I/O.
//
// The caller passes received bytes, in any pieces, to stream_receive, calls stream_next until it returns
// false, and writes out stream_output.
//
// Every message is a little-endian length u32 followed by that many bytes:
//   message 1   version u8 | ephemeral key 32 | {purpose u8, tag 8, zeroes} 47 + 16
//   message 2   ephemeral key 32 | identity 32 + 16 | tag 16                 no payload
//   message 3   identity 32 + 16 | payload 0..STREAM_CONFIRM_PAYLOAD_MAX + 16
//   frames      encrypted {type u8, payload 0..LIMIT_STREAM_FRAME_SIZE_MAX} + 16
// The handshake is Noise (proto/transport/noise_handshake.h) with the prologue "katydid/1 stream" | fleet
// id 32. Its pre-shared key is derived from the fleet id, so outsiders get no reply and learn no identities.
// Messages 1 and 2 have the same size, which prevents amplification. Lengths are checked against the limits
// of the current state before allocating. Unlike in Noise, the largest frame is a few bytes over 65,535.
//
// Transitions (function calls above the arrows, received messages below):
//
//                                             stream_confirm
//   initiator:  CALLING ---------> ANSWERED ------------------.
//                       message 2                             v
//                                                            OPEN
//                          stream_accept                      ^
//   responder:  LISTENING ---------> CALLED -----> ACCEPTED --'
//                         message 1                        message 3
//   any state:  BROKEN, permanently, after an invalid message
//
// Frames decrypt only once and in order, so they cannot be dropped, replayed or reordered. Detecting a
// truncated connection is left to the higher layer.
#ifndef PROTO_TRANSPORT_ENCRYPTED_STREAM_H
#define PROTO_TRANSPORT_ENCRYPTED_STREAM_H

#include "proto/base/limits.h"
#include "proto/transport/noise_handshake.h"

enum {
    STREAM_VERSION = 1,
    STREAM_TAG_SIZE = 8,
    STREAM_CONFIRM_PAYLOAD_MAX = 4096,
};

enum stream_purpose {
    STREAM_JOIN = 1, // opened by a node that wants to join; the stream's tag identifies its invite
    STREAM_PEER = 2, // opened by a member of the fleet; the tag may hint at its role
};

enum stream_state {
    STREAM_CALLING,
    STREAM_ANSWERED,
    STREAM_LISTENING,
    STREAM_CALLED,
    STREAM_ACCEPTED,
    STREAM_OPEN,
    STREAM_BROKEN,
    STREAM_STATE_COUNT,
};

enum {
    STREAM_BAD_LENGTH = 1,  // the length is invalid for the expected message
    STREAM_OTHER_VERSION,   // message 1 has an unsupported version
    STREAM_UNKNOWN_PURPOSE, // the purpose is neither STREAM_JOIN nor STREAM_PEER
    STREAM_FORGED,          // decryption failed: the peer is in another fleet, or the data was modified
    STREAM_OUT_OF_TURN,     // the peer sent data when it was not its turn
    STREAM_EXHAUSTED,       // the 64-bit frame counter is exhausted
    STREAM_NOT_OPEN,        // local error: the stream is not open; its state is unchanged
    STREAM_TOO_LARGE,       // local error: the payload is too large; the state is unchanged
};

struct stream_options {
    bool initiator;
    enum stream_purpose purpose;  // set by the initiator; the responder reads it from message 1
    uint8_t tag[STREAM_TAG_SIZE]; // set by the initiator
    struct fleet_id fleet;
    struct dh_secret identity;  // the node's datagram key
    struct dh_secret ephemeral; // random ephemeral key, for this stream only
};

struct stream {
    enum stream_state state;
    int outcome;           // the error that made the stream BROKEN
    bool outcome_reported; // stream_next has already returned STREAM_EVENT_BROKEN
    struct stream_options options;
    struct noise_handshake handshake;
    struct noise_cipher send, receive;
    struct public_key remote; // the peer's identity, once OPEN
    uint8_t hash[NOISE_HASH_SIZE];
    struct buffer input; // received bytes; those from `consumed` on are not parsed yet
    size_t consumed;
    struct buffer payload; // payload of the last handshake message
    struct buffer output;
};

enum stream_event_kind {
    // A peer wants to connect; check `purpose` and `tag`, then call stream_accept or stream_deinit
    STREAM_EVENT_CALLED,
    // The peer answered our connection request; check its key in `remote`, then call stream_confirm or
    // stream_deinit
    STREAM_EVENT_ANSWERED,
    // An incoming stream has completed its handshake. The caller must check the peer's key in `remote`.
    // `payload` holds the data of the last handshake message.
    STREAM_EVENT_OPEN,
    STREAM_EVENT_FRAME,  // a frame arrived; see `type` and `payload`
    STREAM_EVENT_BROKEN, // the stream failed with `outcome`; no events follow
};

struct stream_event {
    enum stream_event_kind kind;
    enum stream_purpose purpose;
    uint8_t tag[STREAM_TAG_SIZE];
    struct public_key remote; // the peer's authenticated identity
    uint8_t type;
    struct bytes payload; // valid until the next call with this stream
    int outcome;
};

// Initializes a stream. On the connecting side, this also puts the first handshake message in the output.
void stream_init(struct stream *stream, const struct stream_options *options);
void stream_deinit(struct stream *stream); // erases the keys; safe on a zeroed struct

// Buffers bytes read from the socket. Afterwards, call stream_next until it returns false.
void stream_receive(struct stream *stream, struct bytes bytes);
bool stream_next(struct stream *stream, struct stream_event *ret_event);
size_t stream_input_size(const struct stream *stream); // bytes that stream_next has yet to consume

// Accepts an incoming stream by sending the second handshake message. Call it at any time after
// STREAM_EVENT_CALLED. Returns 0 or the error that broke the stream.
int stream_accept(struct stream *stream) WARN_UNUSED;
// Completes an outgoing stream's handshake by sending our identity and `payload`. Call it after
// STREAM_EVENT_ANSWERED. Returns 0 (the stream is open), STREAM_TOO_LARGE or the error that broke the stream.
int stream_confirm(struct stream *stream, struct bytes payload) WARN_UNUSED;

// Appends a frame to the output. Returns 0, STREAM_NOT_OPEN, STREAM_TOO_LARGE or STREAM_EXHAUSTED.
int stream_send(struct stream *stream, uint8_t type, struct bytes payload) WARN_UNUSED;

// Returns the buffer of bytes to write to the socket. The caller either removes the written bytes from its
// front, or takes over the whole buffer and leaves a zeroed one in its place.
struct buffer *stream_output(struct stream *stream);

// Returns a hash that identifies this connection and is the same on both sides. It is all zeros until the
// second handshake message. Including it in signed data makes the signature useless on any other connection.
struct bytes stream_hash(const struct stream *stream);

const char *stream_outcome_text(int outcome);

#endif
