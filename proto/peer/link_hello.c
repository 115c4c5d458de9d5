#include "proto/peer/link_hello.h"

#include <sodium.h>

void link_hello_encode(const struct link_hello *hello, struct buffer *out)
{
    buffer_add(out, hello->id.b, sizeof hello->id.b);
    buffer_add(out, hello->signature.b, sizeof hello->signature.b);
    buffer_add(out, hello->records.data, hello->records.size);
}

int link_hello_decode(struct bytes payload, struct link_hello *ret)
{
    struct link_hello hello;
    struct reader reader = reader_of(payload);
    reader_copy(&reader, hello.id.b, sizeof hello.id.b);
    reader_copy(&reader, hello.signature.b, sizeof hello.signature.b);
    if (reader.failed)
        return LINK_HELLO_MALFORMED;
    hello.records = reader.rest;
    *ret = hello;
    return 0;
}

static struct buffer signed_bytes(struct bytes stream_hash)
{
    struct buffer bytes = {0};
    buffer_add(&bytes, "katydid-call-1", sizeof "katydid-call-1");
    buffer_add(&bytes, stream_hash.data, stream_hash.size);
    return bytes;
}

void link_hello_sign(struct link_hello *hello, struct bytes stream_hash, const struct secret_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(stream_hash);
    crypto_sign_detached(hello->signature.b, NULL, bytes.data, bytes.size, node->b);
}

bool link_hello_verify(const struct link_hello *hello, struct bytes stream_hash,
                       const struct public_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(stream_hash);
    return crypto_sign_verify_detached(hello->signature.b, bytes.data, bytes.size, node->b) == 0;
}
