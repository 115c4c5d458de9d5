#include "proto/peer/link_hello.h"

#include <sodium.h>

void caller_encode(const struct caller *caller, struct buffer *out)
{
    buffer_add(out, caller->id.b, sizeof caller->id.b);
    buffer_add(out, caller->signature.b, sizeof caller->signature.b);
    buffer_add(out, caller->records.data, caller->records.size);
}

int caller_decode(struct bytes payload, struct caller *ret)
{
    struct caller caller;
    struct reader reader = reader_of(payload);
    reader_copy(&reader, caller.id.b, sizeof caller.id.b);
    reader_copy(&reader, caller.signature.b, sizeof caller.signature.b);
    if (reader.failed)
        return CALLER_MALFORMED;
    caller.records = reader.rest;
    *ret = caller;
    return 0;
}

static struct buffer signed_bytes(struct bytes stream_hash)
{
    struct buffer bytes = {0};
    buffer_add(&bytes, "katydid-call-1", sizeof "katydid-call-1");
    buffer_add(&bytes, stream_hash.data, stream_hash.size);
    return bytes;
}

void caller_sign(struct caller *caller, struct bytes stream_hash, const struct secret_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(stream_hash);
    crypto_sign_detached(caller->signature.b, NULL, bytes.data, bytes.size, node->b);
}

bool caller_verify(const struct caller *caller, struct bytes stream_hash, const struct public_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(stream_hash);
    return crypto_sign_verify_detached(caller->signature.b, bytes.data, bytes.size, node->b) == 0;
}
