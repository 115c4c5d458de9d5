// chunk_message.h - the body of MESSAGE_CHUNK_WANT, and of MESSAGE_CHUNK, which repeats the request.
#ifndef PROTO_PEER_CHUNK_MESSAGE_H
#define PROTO_PEER_CHUNK_MESSAGE_H

#include "proto/base/name_validation.h"
#include "proto/record/content_ref.h"

struct chunk_message {
    uint64_t number; // chosen by the requester
    char job[NAME_JOB_SIZE];
    struct hash hash;
    struct bytes data; // a view into the body; empty in a request, and if the chunk is missing
};

bool chunk_message_decode(struct bytes body, struct chunk_message *ret) WARN_UNUSED;
void chunk_message_encode(const struct chunk_message *message, struct buffer *out);

#endif
