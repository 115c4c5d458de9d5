#include "node/cli/setup/join_client.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "proto/peer/message.h"
#include "proto/record/record_batch.h"

void join_client_init(struct join_client *join_client, const struct join_client_options *options)
{
    struct public_key token_key;
    struct secret_key token_secret;
    *join_client = (struct join_client){.options = *options};
    struct stream_options stream = {.initiator = true,
                                    .purpose = STREAM_JOIN,
                                    .fleet = options->token->fleet,
                                    .one_time = options->one_time};
    memcpy(stream.identity.b, options->keys->datagram_secret, sizeof stream.identity.b);
    envelope_keypair(options->token->seed, &token_key, &token_secret);
    token_tag(&options->token->fleet, &token_key, stream.tag);
    stream_init(&join_client->stream, &stream);
    sodium_memzero(&token_secret, sizeof token_secret);
    sodium_memzero(&stream, sizeof stream);
}

void join_client_deinit(struct join_client *join_client)
{
    stream_deinit(&join_client->stream);
    buffer_deinit(&join_client->records);
    sodium_memzero(join_client, sizeof *join_client);
}

struct buffer *join_client_output(struct join_client *join_client)
{
    return stream_output(&join_client->stream);
}

static void request(struct join_client *join_client)
{
    struct envelope_signer node = agent_keys_signer(join_client->options.keys);
    struct public_key token_key;
    struct secret_key token_secret;
    struct join_request request = {.node_key = node.key, .is_chosen = join_client->options.is_chosen};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    envelope_keypair(join_client->options.token->seed, &token_key, &token_secret);
    memcpy(request.name, join_client->options.name, strlen(join_client->options.name) + 1);
    join_request_sign(&request, stream_hash(&join_client->stream), &token_secret, &node.secret);
    join_request_encode(&request, &body);
    int outcome = stream_send(&join_client->stream, JOIN_REQUEST, buffer_view(&body));
    assert(outcome == 0);
    sodium_memzero(&token_secret, sizeof token_secret);
    sodium_memzero(&node, sizeof node);
}

// Handles the peer's handshake reply. Sends our identity and the join request only if the peer has the key
// named in the token.
static int handle_answer(struct join_client *join_client, const struct public_key *remote)
{
    if (memcmp(remote, &join_client->options.token->inviter_key, sizeof *remote) != 0)
        return JOIN_CLIENT_IMPOSTOR;
    join_client->stream_outcome = stream_confirm(&join_client->stream, (struct bytes){0});
    if (join_client->stream_outcome)
        return JOIN_CLIENT_BROKEN;
    request(join_client);
    return 0;
}

static int collect_records(struct join_client *join_client, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    if (message_list_decode(body, &arena, &list))
        return JOIN_CLIENT_MALFORMED;
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].size > LIMIT_RECORD_SIZE_MAX ||
            join_client->records.size + list.items[i].size > JOIN_CLIENT_BYTES_MAX)
            return JOIN_CLIENT_MALFORMED;
        record_batch_add(&join_client->records, list.items[i]);
    }
    return 0;
}

static int handle_frame(struct join_client *join_client, uint8_t type, struct bytes body)
{
    switch (type) {
    case JOIN_RECORDS:
        return collect_records(join_client, body);
    case JOIN_ADMITTED:
        if (body.size != HASH_SIZE)
            return JOIN_CLIENT_MALFORMED;
        memcpy(join_client->admission.hash.b, body.data, HASH_SIZE);
        return JOIN_CLIENT_ADMITTED;
    case JOIN_REFUSED:
        if (!body.size || !name_is_text(body, LIMIT_TEXT_SIZE_MAX))
            return JOIN_CLIENT_MALFORMED;
        snprintf(join_client->refusal, sizeof join_client->refusal, "%.*s", (int)body.size,
                 (const char *)body.data);
        return JOIN_CLIENT_REFUSED;
    default:
        return JOIN_CLIENT_MALFORMED;
    }
}

int join_client_receive(struct join_client *join_client, struct bytes bytes)
{
    struct stream_event event;
    if (join_client->outcome)
        return join_client->outcome;
    stream_receive(&join_client->stream, bytes);
    while (join_client->outcome == 0 && stream_next(&join_client->stream, &event)) {
        if (event.kind == STREAM_EVENT_ANSWERED) {
            join_client->outcome = handle_answer(join_client, &event.remote);
        } else if (event.kind == STREAM_EVENT_FRAME) {
            join_client->outcome = handle_frame(join_client, event.type, event.payload);
        } else {
            join_client->stream_outcome = event.outcome;
            join_client->outcome = JOIN_CLIENT_BROKEN;
        }
    }
    return join_client->outcome;
}

void join_client_send_keys(struct join_client *join_client, struct bytes envelope)
{
    assert(join_client->outcome == JOIN_CLIENT_ADMITTED);
    int outcome = stream_send(&join_client->stream, JOIN_KEYS, envelope);
    assert(outcome == 0);
}
