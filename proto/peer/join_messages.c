#include "proto/peer/join_messages.h"

#include <sodium.h>
#include <string.h>

struct join_terms join_terms_read(struct reader *reader)
{
    struct join_terms terms = {.use = reader_u32(reader)};
    terms.at_ms = (int64_t)reader_u64(reader);
    return terms;
}

void join_terms_encode(const struct join_terms *terms, struct buffer *out)
{
    buffer_add_u32(out, terms->use);
    buffer_add_u64(out, (uint64_t)terms->at_ms);
}

int join_request_decode(struct bytes body, struct join_request *ret)
{
    struct join_request request = {0};
    struct reader reader = reader_of(body);
    reader_copy(&reader, request.node_key.b, sizeof request.node_key.b);
    reader_copy(&reader, request.runner_key.b, sizeof request.runner_key.b);
    struct bytes name = reader_bytes(&reader, reader_u8(&reader));
    uint8_t is_chosen = reader_u8(&reader);
    reader_copy(&reader, request.by_token.b, sizeof request.by_token.b);
    reader_copy(&reader, request.by_node.b, sizeof request.by_node.b);
    reader_copy(&reader, request.invite.b, sizeof request.invite.b);
    request.terms = join_terms_read(&reader);
    reader_copy(&reader, request.consent.b, sizeof request.consent.b);
    reader_copy(&reader, request.proof.b, sizeof request.proof.b);
    if (!reader_is_done(&reader) || is_chosen > 1 || !name_is_valid(name))
        return JOIN_MALFORMED;
    memcpy(request.name, name.data, name.size);
    request.is_chosen = is_chosen;
    *ret = request;
    return 0;
}

void join_request_encode(const struct join_request *request, struct buffer *out)
{
    buffer_add(out, request->node_key.b, sizeof request->node_key.b);
    buffer_add(out, request->runner_key.b, sizeof request->runner_key.b);
    buffer_add_u8(out, (uint8_t)strlen(request->name));
    buffer_add_text(out, request->name);
    buffer_add_u8(out, request->is_chosen);
    buffer_add(out, request->by_token.b, sizeof request->by_token.b);
    buffer_add(out, request->by_node.b, sizeof request->by_node.b);
    buffer_add(out, request->invite.b, sizeof request->invite.b);
    join_terms_encode(&request->terms, out);
    buffer_add(out, request->consent.b, sizeof request->consent.b);
    buffer_add(out, request->proof.b, sizeof request->proof.b);
}

static struct buffer signed_bytes(const struct join_request *request, struct bytes stream_hash)
{
    struct buffer bytes = {0};
    buffer_add(&bytes, "katydid-join-request-1", sizeof "katydid-join-request-1");
    buffer_add(&bytes, stream_hash.data, stream_hash.size);
    buffer_add(&bytes, request->node_key.b, sizeof request->node_key.b);
    buffer_add(&bytes, request->runner_key.b, sizeof request->runner_key.b);
    buffer_add_text(&bytes, request->name);
    buffer_add_u8(&bytes, request->is_chosen);
    return bytes;
}

void join_request_sign(struct join_request *request, struct bytes stream_hash, const struct secret_key *token,
                       const struct secret_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(request, stream_hash);
    crypto_sign_detached(request->by_token.b, NULL, bytes.data, bytes.size, token->b);
    crypto_sign_detached(request->by_node.b, NULL, bytes.data, bytes.size, node->b);
}

bool join_request_verify(const struct join_request *request, struct bytes stream_hash,
                         const struct public_key *token)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(request, stream_hash);
    return crypto_sign_verify_detached(request->by_token.b, bytes.data, bytes.size, token->b) == 0 &&
           crypto_sign_verify_detached(request->by_node.b, bytes.data, bytes.size, request->node_key.b) == 0;
}
