#include "node/cli/setup/join_client.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "proto/peer/message.h"
#include "proto/record/admission_proof.h"
#include "proto/record/member_records.h"
#include "proto/record/record_batch_framing.h"

enum { REQUEST_COUNT_MAX = 1024 };

void join_client_init(struct join_client *client, const struct join_client_options *options)
{
    struct public_key token_key;
    struct secret_key token_secret;
    *client = (struct join_client){.options = *options};
    struct stream_options stream = {.initiator = true,
                                    .purpose = STREAM_JOIN,
                                    .fleet = options->token->fleet,
                                    .ephemeral = options->one_time};
    memcpy(stream.identity.b, options->keys->datagram_secret, sizeof stream.identity.b);
    envelope_keypair(options->token->seed, &token_key, &token_secret);
    token_tag(&options->token->fleet, &token_key, stream.tag);
    stream_init(&client->stream, &stream);
    sodium_memzero(&token_secret, sizeof token_secret);
    sodium_memzero(&stream, sizeof stream);
}

void join_client_deinit(struct join_client *client)
{
    stream_deinit(&client->stream);
    buffer_deinit(&client->records);
    sodium_memzero(client, sizeof *client);
}

struct buffer *join_client_output(struct join_client *client)
{
    return stream_output(&client->stream);
}

static void request(struct join_client *client, struct join_terms terms)
{
    struct envelope_signer node = agent_keys_signer(client->options.keys);
    struct public_key token_key;
    struct secret_key token_secret;
    struct join_request request = {.node_key = node.key,
                                   .runner_key = client->options.runner_key,
                                   .is_chosen = client->options.is_chosen,
                                   .invite = client->options.token->invite,
                                   .terms = terms};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    envelope_keypair(client->options.token->seed, &token_key, &token_secret);
    memcpy(request.name, client->options.name, strlen(client->options.name) + 1);
    struct admission admission = {.invite = request.invite,
                                  .use = terms.use,
                                  .at_ms = terms.at_ms,
                                  .node_key = request.node_key,
                                  .runner_key = request.runner_key};
    memcpy(admission.name, request.name, sizeof admission.name);
    admission_proof_sign(&admission, &token_secret, &node.secret);
    request.consent = admission.consent;
    request.proof = admission.proof;
    join_request_sign(&request, stream_hash(&client->stream), &token_secret, &node.secret);
    join_request_encode(&request, &body);
    int outcome = stream_send(&client->stream, JOIN_REQUEST, buffer_view(&body));
    assert(outcome == 0);
    sodium_memzero(&token_secret, sizeof token_secret);
    sodium_memzero(&node, sizeof node);
}

// Handles the peer's handshake reply. Sends our identity and the join request only if the peer has the key
// named in the token.
static int handle_answer(struct join_client *client, const struct public_key *remote)
{
    const bool asks_mandate = client->options.asks_mandate;
    if (!asks_mandate && memcmp(remote, &client->options.token->inviter_key, sizeof *remote) != 0)
        return JOIN_CLIENT_IMPOSTOR;
    CLEANUP(buffer_deinit) struct buffer hello = {0};
    join_hello_encode(&(struct join_hello){KATYDID_VERSION}, &hello);
    client->stream_outcome = stream_confirm(&client->stream, buffer_view(&hello));
    if (client->stream_outcome)
        return JOIN_CLIENT_BROKEN;
    if (asks_mandate)
        return stream_send(&client->stream, JOIN_ASK_MANDATE,
                           bytes_of(client->options.token->invite.b, HASH_SIZE))
                   ? JOIN_CLIENT_BROKEN
                   : 0;
    request(client, (struct join_terms){0});
    return 0;
}

static int collect_records(struct join_client *client, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    if (message_list_decode(body, &arena, &list))
        return JOIN_CLIENT_MALFORMED;
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].size > LIMIT_RECORD_SIZE_MAX ||
            client->records.size + list.items[i].size > JOIN_CLIENT_BYTES_MAX)
            return JOIN_CLIENT_MALFORMED;
        record_batch_add(&client->records, list.items[i]);
    }
    return 0;
}

// Repeats the request with the inviter's terms. Each node that joins at the same time can cause one repeat.
static int accept_terms(struct join_client *client, struct bytes body)
{
    struct reader reader = reader_of(body);
    const struct join_terms terms = join_terms_read(&reader);
    if (!reader_is_done(&reader) || ++client->request_count > REQUEST_COUNT_MAX)
        return JOIN_CLIENT_MALFORMED;
    request(client, terms);
    return 0;
}

static int handle_frame(struct join_client *client, uint8_t type, struct bytes body)
{
    if (client->options.asks_mandate) {
        buffer_add(&client->records, body.data, body.size);
        return type == JOIN_MANDATE ? JOIN_CLIENT_MANDATE : JOIN_CLIENT_MALFORMED;
    }
    switch (type) {
    case JOIN_TERMS:
        return accept_terms(client, body);
    case JOIN_RECORDS:
        return collect_records(client, body);
    case JOIN_ADMITTED:
        if (body.size != HASH_SIZE)
            return JOIN_CLIENT_MALFORMED;
        memcpy(client->admission.hash.b, body.data, HASH_SIZE);
        return JOIN_CLIENT_ADMITTED;
    case JOIN_REFUSED:
        if (!body.size || !name_is_text(body, LIMIT_TEXT_SIZE_MAX))
            return JOIN_CLIENT_MALFORMED;
        snprintf(client->refusal, sizeof client->refusal, "%.*s", (int)body.size, (const char *)body.data);
        return JOIN_CLIENT_REFUSED;
    default:
        return JOIN_CLIENT_MALFORMED;
    }
}

int join_client_receive(struct join_client *client, struct bytes bytes)
{
    struct stream_event event;
    if (client->outcome)
        return client->outcome;
    stream_receive(&client->stream, bytes);
    while (client->outcome == 0 && stream_next(&client->stream, &event)) {
        if (event.kind == STREAM_EVENT_ANSWERED) {
            client->outcome = handle_answer(client, &event.remote);
        } else if (event.kind == STREAM_EVENT_FRAME) {
            client->outcome = handle_frame(client, event.type, event.payload);
        } else {
            client->stream_outcome = event.outcome;
            client->outcome = JOIN_CLIENT_BROKEN;
        }
    }
    return client->outcome;
}

void join_client_send_keys(struct join_client *client, struct bytes envelope)
{
    assert(client->outcome == JOIN_CLIENT_ADMITTED);
    int outcome = stream_send(&client->stream, JOIN_KEYS, envelope);
    assert(outcome == 0);
}
