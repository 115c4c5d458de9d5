// chunk_message.h - the messages that move content (proto/record/content_ref.h) between nodes.
#ifndef PROTO_PEER_CHUNK_MESSAGE_H
#define PROTO_PEER_CHUNK_MESSAGE_H

#include "proto/base/name_validation.h"
#include "proto/record/content_ref.h"

struct chunk_message { // a request, or MESSAGE_CHUNK, which repeats it
    uint64_t number;   // chosen by the requester
    char job[NAME_JOB_SIZE];
    struct hash hash;
    uint16_t offset; // within the packed chunk
    uint16_t size;   // in a request, the most bytes to send; in a reply, that of the packed chunk, or 0 if it
                     // is missing
    uint16_t disk_ms;  // in a reply, the time since the request was read
    struct bytes data; // a view into the body
};

bool chunk_message_decode(struct bytes body, struct chunk_message *ret) WARN_UNUSED;
void chunk_message_encode(const struct chunk_message *message, struct buffer *out);

enum { CHUNK_WANT_COUNT_MAX = 64 };

struct chunk_wants { // MESSAGE_CHUNK_WANT
    struct chunk_message items[CHUNK_WANT_COUNT_MAX];
    size_t count;
};

bool chunk_wants_decode(struct bytes body, struct chunk_wants *ret) WARN_UNUSED;
void chunk_wants_encode(struct chunk_wants *wants, struct buffer *out);

enum chunk_map_kind {
    CHUNK_MAP_NOTE,
    CHUNK_MAP_POLL,  // asks for a note
    CHUNK_MAP_OFFER, // also asks a replica to fetch the content
};

enum chunk_map_state {
    CHUNK_MAP_NONE,
    CHUNK_MAP_PARTIAL,
    CHUNK_MAP_COMPLETE,
    CHUNK_MAP_BUSY,     // the sender serves too many workers
    CHUNK_MAP_NO_SPACE, // from here on, the sender has given up
    CHUNK_MAP_FAILED,
    CHUNK_MAP_DEFERRED, // until the job's conditions hold; only to a node with FEATURES_ROLLOUTS
};

enum { CHUNK_MAP_PENDING_COUNT_MAX = 12 };

struct chunk_map { // MESSAGE_CHUNK_MAP: which pieces of some content the sender has
    enum chunk_map_kind kind;
    enum chunk_map_state state;
    char job[NAME_JOB_SIZE];
    struct content_ref content;
    uint64_t held_bytes;
    uint32_t pending[CHUNK_MAP_PENDING_COUNT_MAX]; // indexes of the pieces that it is fetching
    size_t pending_count;
    struct bytes bitmap; // a view into the body; one bit for each piece, lowest first; missing bits are 0
};

bool chunk_map_decode(struct bytes body, struct chunk_map *ret) WARN_UNUSED;
void chunk_map_encode(const struct chunk_map *map, struct buffer *out);

#endif
