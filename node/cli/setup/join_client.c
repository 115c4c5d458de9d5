#include "node/cli/setup/join_client.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "proto/peer/message.h"
#include "proto/record/record_batch.h"

void join_client_init(struct join_client *joiner, const struct join_client_options *options)
{
    struct public_key token_key;
    struct secret_key token_secret;
    *joiner = (struct join_client){.options = *options};
    struct stream_options stream = {.initiator = true,
                                    .purpose = STREAM_JOIN,
                                    .fleet = options->token->fleet,
                                    .one_time = options->one_time};
    memcpy(stream.identity.b, options->keys->datagram_secret, sizeof stream.identity.b);
    envelope_keypair(options->token->seed, &token_key, &token_secret);
    token_tag(&options->token->fleet, &token_key, stream.tag);
    stream_init(&joiner->stream, &stream);
    sodium_memzero(&token_secret, sizeof token_secret);
    sodium_memzero(&stream, sizeof stream);
}

void join_client_deinit(struct join_client *joiner)
{
    stream_deinit(&joiner->stream);
    buffer_deinit(&joiner->records);
    sodium_memzero(joiner, sizeof *joiner);
}

struct buffer *join_client_output(struct join_client *joiner)
{
    return stream_output(&joiner->stream);
}

static void request(struct join_client *joiner)
{
    struct envelope_signer node = agent_keys_signer(joiner->options.keys);
    struct public_key token_key;
    struct secret_key token_secret;
    struct join_request request = {.node_key = node.key, .is_chosen = joiner->options.is_chosen};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    envelope_keypair(joiner->options.token->seed, &token_key, &token_secret);
    memcpy(request.name, joiner->options.name, strlen(joiner->options.name) + 1);
    join_request_sign(&request, stream_hash(&joiner->stream), &token_secret, &node.secret);
    join_request_encode(&request, &body);
    int outcome = stream_send(&joiner->stream, JOIN_REQUEST, buffer_view(&body));
    assert(outcome == 0);
    sodium_memzero(&token_secret, sizeof token_secret);
    sodium_memzero(&node, sizeof node);
}

// Handles the peer's handshake reply. Sends our identity and the join request only if the peer has the key
// named in the token.
static int handle_answer(struct join_client *joiner, const struct public_key *remote)
{
    if (memcmp(remote, &joiner->options.token->inviter_key, sizeof *remote) != 0)
        return JOIN_CLIENT_IMPOSTOR;
    joiner->stream_outcome = stream_confirm(&joiner->stream, (struct bytes){0});
    if (joiner->stream_outcome)
        return JOIN_CLIENT_BROKEN;
    request(joiner);
    return 0;
}

static int collect_records(struct join_client *joiner, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    if (message_list_decode(body, &arena, &list))
        return JOIN_CLIENT_MALFORMED;
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].size > LIMIT_RECORD_SIZE_MAX ||
            joiner->records.size + list.items[i].size > JOIN_CLIENT_BYTES_MAX)
            return JOIN_CLIENT_MALFORMED;
        record_batch_add(&joiner->records, list.items[i]);
    }
    return 0;
}

static int handle_frame(struct join_client *joiner, uint8_t type, struct bytes body)
{
    switch (type) {
    case JOIN_RECORDS:
        return collect_records(joiner, body);
    case JOIN_ADMITTED:
        if (body.size != HASH_SIZE)
            return JOIN_CLIENT_MALFORMED;
        memcpy(joiner->admission.hash.b, body.data, HASH_SIZE);
        return JOIN_CLIENT_ADMITTED;
    case JOIN_REFUSED:
        if (!body.size || !name_is_text(body, LIMIT_TEXT_SIZE_MAX))
            return JOIN_CLIENT_MALFORMED;
        snprintf(joiner->refusal, sizeof joiner->refusal, "%.*s", (int)body.size, (const char *)body.data);
        return JOIN_CLIENT_REFUSED;
    default:
        return JOIN_CLIENT_MALFORMED;
    }
}

int join_client_receive(struct join_client *joiner, struct bytes bytes)
{
    struct stream_event event;
    if (joiner->outcome)
        return joiner->outcome;
    stream_receive(&joiner->stream, bytes);
    while (joiner->outcome == 0 && stream_next(&joiner->stream, &event)) {
        if (event.kind == STREAM_EVENT_ANSWERED) {
            joiner->outcome = handle_answer(joiner, &event.remote);
        } else if (event.kind == STREAM_EVENT_FRAME) {
            joiner->outcome = handle_frame(joiner, event.type, event.payload);
        } else {
            joiner->stream_outcome = event.outcome;
            joiner->outcome = JOIN_CLIENT_BROKEN;
        }
    }
    return joiner->outcome;
}

void join_client_send_keys(struct join_client *joiner, struct bytes envelope)
{
    assert(joiner->outcome == JOIN_CLIENT_ADMITTED);
    int outcome = stream_send(&joiner->stream, JOIN_KEYS, envelope);
    assert(outcome == 0);
}
