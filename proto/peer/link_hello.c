#include "proto/peer/link_hello.h"

#include <sodium.h>

void link_hello_encode(const struct link_hello *caller, struct buffer *out)
{
    buffer_add(out, caller->id.b, sizeof caller->id.b);
    buffer_add(out, caller->signature.b, sizeof caller->signature.b);
    buffer_add(out, caller->records.data, caller->records.size);
}

int link_hello_decode(struct bytes payload, struct link_hello *ret)
{
    struct link_hello caller;
    struct reader reader = reader_of(payload);
    reader_copy(&reader, caller.id.b, sizeof caller.id.b);
    reader_copy(&reader, caller.signature.b, sizeof caller.signature.b);
    if (reader.failed)
        return LINK_HELLO_MALFORMED;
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

void link_hello_sign(struct link_hello *caller, struct bytes stream_hash, const struct secret_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(stream_hash);
    crypto_sign_detached(caller->signature.b, NULL, bytes.data, bytes.size, node->b);
}

bool link_hello_verify(const struct link_hello *caller, struct bytes stream_hash,
                       const struct public_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(stream_hash);
    return crypto_sign_verify_detached(caller->signature.b, bytes.data, bytes.size, node->b) == 0;
}
