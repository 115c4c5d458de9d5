// test_join.c - tests the join protocol: requests are bound to one connection, and the joining node rejects
// bad replies.
#include "node/cli/setup/join_client.h"
#include "proto/base/version.h"
#include "proto/peer/message.h"
#include "proto/record/member_records.h"
#include "tests/unit/support/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const uint8_t a_hash[NOISE_HASH_SIZE] = {1, 2, 3};

static struct join_request a_request(void)
{
    struct join_request request = {.name = "gateway"};
    struct envelope_signer token = support_signer(NULL, 1), node = support_signer(NULL, 2);
    request.node_key = node.key;
    join_request_sign(&request, bytes_of(a_hash, sizeof a_hash), &token.secret, &node.secret);
    return request;
}

static bool verifies(const struct join_request *request, const uint8_t hash[NOISE_HASH_SIZE])
{
    struct envelope_signer token = support_signer(NULL, 1);
    return join_request_verify(request, bytes_of(hash, NOISE_HASH_SIZE), &token.key);
}

static void request_round_trips(void **state)
{
    (void)state;
    struct join_request request = a_request(), back;
    struct buffer body = {0};
    join_request_encode(&request, &body);
    assert_int_equal(join_request_decode(buffer_view(&body), &back), 0);
    assert_memory_equal(&request.node_key, &back.node_key, sizeof back.node_key);
    assert_string_equal(request.name, back.name);
    assert_true(verifies(&back, a_hash));
    buffer_deinit(&body);
}

static void truncated_or_padded_request_is_malformed(void **state)
{
    (void)state;
    struct join_request request = a_request(), back;
    struct buffer body = {0};
    join_request_encode(&request, &body);
    for (size_t size = 0; size < body.size; size++)
        assert_int_equal(join_request_decode(bytes_of(body.data, size), &back), JOIN_MALFORMED);
    buffer_add_u8(&body, 0);
    assert_int_equal(join_request_decode(buffer_view(&body), &back), JOIN_MALFORMED);
    buffer_deinit(&body);
}

static void request_with_invalid_name_is_malformed(void **state)
{
    (void)state;
    static const char *const names[] = {"", "-x", "a b", "a\n", "a/b", "\x1b[2J"};
    struct join_request back;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct join_request request = a_request();
        struct buffer body = {0};
        strcpy(request.name, names[i]);
        join_request_encode(&request, &body);
        assert_int_equal(join_request_decode(buffer_view(&body), &back), JOIN_MALFORMED);
        buffer_deinit(&body);
    }
}

static void both_signatures_cover_connection_key_and_name(void **state)
{
    (void)state;
    static const uint8_t other_hash[NOISE_HASH_SIZE] = {1, 2, 4};
    struct join_request request = a_request();
    assert_true(verifies(&request, a_hash));
    assert_false(verifies(&request, other_hash));
    request.name[0] = 'G';
    assert_false(verifies(&request, a_hash));
    request = a_request();
    request.node_key = support_signer(NULL, 3).key;
    assert_false(verifies(&request, a_hash));
    request = a_request();
    request.runner_key.b[0] ^= 1;
    assert_false(verifies(&request, a_hash));
    request = a_request();
    request.by_node.b[9] ^= 1;
    assert_false(verifies(&request, a_hash));
    request = a_request();
    request.by_token.b[9] ^= 1;
    assert_false(verifies(&request, a_hash));
    request = a_request();
    request.by_token = request.by_node; // one key cannot provide both signatures
    assert_false(verifies(&request, a_hash));
}

// A joining node and the fake server that answers it.
struct server {
    struct stream stream;
    struct join_client join_client;
    struct token token;
    struct agent_keys keys;
};

static struct dh_secret secret_of(uint8_t number)
{
    struct dh_secret secret;
    memset(secret.b, number, sizeof secret.b);
    return secret;
}

static void start(struct server *server, uint8_t identity)
{
    struct dh_secret inviter = secret_of(5);
    *server = (struct server){.token = {.inviter_key = dh_public_of(&inviter), .seed = {1}}};
    server->keys = (struct agent_keys){.signing_seed = {2}, .datagram_secret = {3}};
    struct join_client_options options = {
        .token = &server->token, .keys = &server->keys, .name = "gateway", .one_time = secret_of(6)};
    struct stream_options stream = {.identity = secret_of(identity), .ephemeral = secret_of(7)};
    join_client_init(&server->join_client, &options);
    stream_init(&server->stream, &stream);
}

static void finish(struct server *server)
{
    stream_deinit(&server->stream);
    join_client_deinit(&server->join_client);
}

static int deliver(struct server *server)
{
    struct buffer *output = stream_output(&server->stream);
    int outcome = join_client_receive(&server->join_client, buffer_view(output));
    buffer_clear(output);
    return outcome;
}

// Runs the handshake up to the join request and stores it in `ret_request`. Returns 0 or the joining node's
// error.
static int handshake(struct server *server, struct join_request *ret_request)
{
    struct stream_event event;
    stream_receive(&server->stream, buffer_view(join_client_output(&server->join_client)));
    buffer_clear(join_client_output(&server->join_client));
    assert_true(stream_next(&server->stream, &event));
    assert_int_equal(event.purpose, STREAM_JOIN);
    assert_int_equal(stream_accept(&server->stream), 0);
    int outcome = deliver(server);
    if (outcome)
        return outcome;
    stream_receive(&server->stream, buffer_view(join_client_output(&server->join_client)));
    assert_true(stream_next(&server->stream, &event));
    assert_int_equal(event.kind, STREAM_EVENT_OPEN);
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct join_hello hello;
    assert_int_equal(join_hello_decode(event.payload, &arena, &hello), 0);
    assert_true(version_rank(hello.version) >= version_rank(VERSION_RANKED_ROOTS));
    assert_true(stream_next(&server->stream, &event));
    assert_int_equal(event.type, JOIN_REQUEST);
    assert_int_equal(join_request_decode(event.payload, ret_request), 0);
    return 0;
}

static void the_inviter_gets_a_request_for_this_connection(void **state)
{
    (void)state;
    struct server server;
    struct join_request request;
    struct public_key token_key;
    struct secret_key token_secret;
    start(&server, 5);
    assert_int_equal(handshake(&server, &request), 0);
    envelope_keypair(server.token.seed, &token_key, &token_secret);
    assert_true(join_request_verify(&request, stream_hash(&server.stream), &token_key));
    assert_string_equal(request.name, "gateway");
    finish(&server);
}

static void impostor_gets_neither_identity_nor_request(void **state)
{
    (void)state;
    struct server server;
    struct join_request request;
    start(&server, 8);
    assert_int_equal(handshake(&server, &request), JOIN_CLIENT_IMPOSTOR);
    assert_int_equal(join_client_output(&server.join_client)->size, 0);
    finish(&server);
}

static int outcome_of_frame(uint8_t type, struct bytes body)
{
    struct server server;
    struct join_request request;
    start(&server, 5);
    assert_int_equal(handshake(&server, &request), 0);
    assert_int_equal(stream_send(&server.stream, type, body), 0);
    int outcome = deliver(&server);
    if (outcome == JOIN_CLIENT_REFUSED)
        assert_string_equal(server.join_client.refusal, "because");
    finish(&server);
    return outcome;
}

static void invalid_replies_end_the_session(void **state)
{
    (void)state;
    uint8_t id[HASH_SIZE] = {0};
    struct buffer list = {0};
    message_list_encode(&(struct bytes){id, 5}, 1, &list);
    assert_int_equal(outcome_of_frame(JOIN_RECORDS, buffer_view(&list)), 0);
    assert_int_equal(outcome_of_frame(JOIN_ADMITTED, bytes_of(id, sizeof id)), JOIN_CLIENT_ADMITTED);
    assert_int_equal(outcome_of_frame(JOIN_REFUSED, bytes_of_text("because")), JOIN_CLIENT_REFUSED);
    assert_int_equal(outcome_of_frame(JOIN_RECORDS, bytes_of(list.data, list.size - 1)),
                     JOIN_CLIENT_MALFORMED);
    assert_int_equal(outcome_of_frame(JOIN_ADMITTED, bytes_of(id, sizeof id - 1)), JOIN_CLIENT_MALFORMED);
    assert_int_equal(outcome_of_frame(JOIN_REFUSED, bytes_of_text("")), JOIN_CLIENT_MALFORMED);
    assert_int_equal(outcome_of_frame(JOIN_REFUSED, bytes_of("\xff\xfe", 2)), JOIN_CLIENT_MALFORMED);
    assert_int_equal(outcome_of_frame(JOIN_REQUEST, bytes_of(id, sizeof id)), JOIN_CLIENT_MALFORMED);
    assert_int_equal(outcome_of_frame(99, bytes_of(id, sizeof id)), JOIN_CLIENT_MALFORMED);
    buffer_deinit(&list);
}

static void garbage_reply_breaks_the_session(void **state)
{
    (void)state;
    struct server server;
    start(&server, 5);
    assert_int_equal(join_client_receive(&server.join_client, bytes_of_text("HTTP/1.1 400 Bad Request\r\n")),
                     JOIN_CLIENT_BROKEN);
    assert_int_equal(join_client_receive(&server.join_client, bytes_of_text("more")), JOIN_CLIENT_BROKEN);
    finish(&server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(request_round_trips),
        cmocka_unit_test(truncated_or_padded_request_is_malformed),
        cmocka_unit_test(request_with_invalid_name_is_malformed),
        cmocka_unit_test(both_signatures_cover_connection_key_and_name),
        cmocka_unit_test(the_inviter_gets_a_request_for_this_connection),
        cmocka_unit_test(impostor_gets_neither_identity_nor_request),
        cmocka_unit_test(invalid_replies_end_the_session),
        cmocka_unit_test(garbage_reply_breaks_the_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
