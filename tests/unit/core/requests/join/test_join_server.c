// test_join_server.c - tests joining a real node with an invite token: the new node is admitted once or given
// a reason for refusal.
#include "node/cli/setup/join_verify.h"
#include "proto/peer/message.h"
#include "tests/unit/support/support_inviter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { GATEWAY = 150, CAMERA };

static struct inviter inviter;
static struct agent_keys gateway, camera;

static int setup(void **state)
{
    (void)state;
    inviter_init(&inviter, NULL);
    gateway = inviter_machine_keys(GATEWAY);
    camera = inviter_machine_keys(CAMERA);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    inviter_deinit(&inviter);
    return 0;
}

static void start_with(struct invite *invite)
{
    inviter_deinit(&inviter);
    inviter_init(&inviter, invite);
}

// Runs a complete join and returns the admission id. Expects admission if `ret_refusal` is NULL, and
// otherwise a refusal, whose text is copied there.
static struct record_id join(const struct agent_keys *keys, const char *name, char *ret_refusal)
{
    struct join_client join_client;
    inviter_connect(&inviter, &join_client, keys, name);
    int outcome = inviter_exchange(&inviter, &join_client);
    assert_int_equal(outcome, ret_refusal ? JOIN_CLIENT_REFUSED : JOIN_CLIENT_ADMITTED);
    if (ret_refusal)
        strcpy(ret_refusal, join_client.refusal);
    struct record_id admission = join_client.admission;
    inviter_hang_up(&inviter);
    join_client_deinit(&join_client);
    return admission;
}

static void assert_refused(const struct agent_keys *keys, const char *name, const char *why)
{
    char refusal[LIMIT_TEXT_SIZE_MAX + 1];
    size_t writes = inviter.record_writes;
    join(keys, name, refusal);
    assert_non_null(strstr(refusal, why));
    assert_int_equal(inviter.record_writes, writes);
}

static void valid_token_gives_a_verifiable_admission(void **state)
{
    (void)state;
    struct join_client join_client;
    struct join_verify new_node;
    inviter_connect(&inviter, &join_client, &gateway, "gateway");
    assert_int_equal(inviter_exchange(&inviter, &join_client), JOIN_CLIENT_ADMITTED);
    const struct join_verify_claim claim = {.token = &inviter.token,
                                            .node_key = agent_keys_node_key(&gateway),
                                            .admission = join_client.admission,
                                            .records = buffer_view(&join_client.records)};
    assert_int_equal(join_verify_init(&new_node, &claim), 0);
    assert_string_equal(new_node.self->name, "gateway");
    assert_int_equal(new_node.self->labels.count, 1);
    assert_string_equal(labels_find(&new_node.self->labels, "site"), "berlin");
    assert_int_equal(new_node.member_count, 1); // the inviting node, with its address
    join_verify_deinit(&new_node);
    join_client_deinit(&join_client);
}

static void used_token_is_refused_with_node_and_time(void **state)
{
    (void)state;
    join(&gateway, "gateway", NULL);
    assert_refused(&camera, "camera", "used by gateway at 2026-");
    inviter.wall_ms += 3600 * 1000;
    assert_refused(&camera, "camera", "used by gateway");
}

static void repeated_join_is_idempotent(void **state)
{
    (void)state;
    struct record_id first = join(&gateway, "gateway", NULL);
    size_t writes = inviter.record_writes;
    inviter.wall_ms += 3600 * 1000; // the invite has long expired
    struct record_id again = join(&gateway, "another-name", NULL);
    assert_memory_equal(&first, &again, sizeof first);
    assert_int_equal(inviter.record_writes, writes);
}

static void admission_is_durable_before_the_reply(void **state)
{
    (void)state;
    struct join_client join_client, again;
    inviter.is_disk_slow = true;
    inviter_connect(&inviter, &join_client, &gateway, "gateway");
    assert_int_equal(inviter_exchange(&inviter, &join_client), 0);
    assert_int_equal(inviter.record_writes, 1);
    inviter_hang_up(&inviter); // the connection drops before the reply
    join_client_deinit(&join_client);

    inviter_connect(&inviter, &again, &gateway, "gateway");
    assert_int_equal(inviter_exchange(&inviter, &again), 0);
    inviter_flush(&inviter);
    assert_int_equal(inviter_exchange(&inviter, &again), JOIN_CLIENT_ADMITTED);
    assert_int_equal(inviter.record_writes, 1);
    join_client_deinit(&again);
}

static void only_one_of_two_concurrent_joins_succeeds(void **state)
{
    (void)state;
    struct join_client first;
    inviter.is_disk_slow = true;
    inviter_connect(&inviter, &first, &gateway, "gateway");
    assert_int_equal(inviter_exchange(&inviter, &first), 0);
    uint64_t caller = inviter.caller;
    assert_refused(&camera, "camera", "used by gateway");
    inviter.caller = caller;
    inviter_flush(&inviter);
    assert_int_equal(inviter_exchange(&inviter, &first), JOIN_CLIENT_ADMITTED);
    join_client_deinit(&first);
}

static void multi_use_invite_admits_up_to_its_limit(void **state)
{
    (void)state;
    struct invite invite = inviter_invite(&inviter);
    invite.uses = 2;
    start_with(&invite);
    join(&gateway, "gateway", NULL);
    join(&camera, "camera", NULL);
    struct agent_keys third = inviter_machine_keys(CAMERA + 1);
    assert_refused(&third, "third", "used by camera");
}

static void join_that_loses_its_use_gets_the_next(void **state)
{
    (void)state;
    struct invite invite = inviter_invite(&inviter);
    struct join_client slow;
    invite.uses = 2;
    start_with(&invite);
    inviter_connect(&inviter, &slow, &gateway, "gateway");
    for (int round = 0; round < 2; round++) { // the handshake, then the terms for use 0
        inviter_receive(&inviter, &slow);
        CLEANUP(buffer_deinit) struct buffer replies = inviter_take_replies(&inviter);
        assert_int_equal(join_client_receive(&slow, buffer_view(&replies)), 0);
    }
    const uint64_t caller = inviter.caller;
    join(&camera, "camera", NULL);
    inviter.caller = caller;
    assert_int_equal(inviter_exchange(&inviter, &slow), JOIN_CLIENT_ADMITTED);
    assert_int_equal(slow.request_count, 2);
    join_client_deinit(&slow);
}

static void an_expired_token_is_refused(void **state)
{
    (void)state;
    inviter.wall_ms += 60 * 1000 + 1;
    assert_refused(&gateway, "gateway", "expired");
}

// A revoked invite has no effect. In particular, it must not expel the node that the joining node was meant
// to replace.
static void revoked_token_is_refused_and_expels_no_node(void **state)
{
    (void)state;
    struct support_envelope expulsion = support_sign_expulsion(&inviter.alice, CAMERA, 1);
    struct invite invite = inviter_invite(&inviter);
    invite.expels = buffer_view(&expulsion.bytes);
    start_with(&invite);
    invite.uses = 0;
    struct support_envelope withdrawal = support_sign_invite(&inviter.alice, &invite);
    inviter_load_record(&inviter, buffer_view(&withdrawal.bytes));
    assert_refused(&gateway, "gateway", "was revoked");
    buffer_deinit(&withdrawal.bytes);
    buffer_deinit(&expulsion.bytes);
}

static void invite_carries_no_other_record_than_an_expulsion(void **state)
{
    (void)state;
    struct invite invite = inviter_invite(&inviter), other = invite;
    other.token_key = agent_keys_node_key(&camera);
    struct support_envelope hidden = support_sign_invite(&inviter.alice, &other);
    invite.expels = buffer_view(&hidden.bytes);
    start_with(&invite);
    assert_refused(&gateway, "node-100", "a node named node-100");
    buffer_deinit(&hidden.bytes);
}

static void refused_name_does_not_consume_the_invite(void **state)
{
    (void)state;
    assert_refused(&gateway, "node-100", "a node named node-100");
    join(&gateway, "gateway", NULL);
    struct invite invite = inviter_invite(&inviter);
    invite.name_pattern = "gw-*";
    start_with(&invite);
    assert_refused(&gateway, "gateway", "does not allow this name");
    join(&gateway, "gw-1", NULL);
}

static void invite_of_a_revoked_operator_is_refused(void **state)
{
    (void)state;
    struct buffer entry = {0};
    // The revocation keeps the invite, so that nodes it already admitted stay valid. It must not admit new
    // ones.
    const struct record_prefix keep[] = {support_prefix(&inviter.invite.id.hash),
                                         support_prefix(&inviter.node_record.id.hash)};
    struct authority_entry revocation = support_revoke(SUPPORT_ALICE, SUPPORT_STAMP);
    revocation.revoke.keep = keep;
    revocation.revoke.keep_count = 2;
    support_trust_entry(&inviter.trust, revocation, &entry);
    inviter_load_record(&inviter, buffer_view(&entry));
    assert_refused(&gateway, "gateway", "not admitted");
    buffer_deinit(&entry);
}

static void unknown_token_gets_no_reply(void **state)
{
    (void)state;
    struct join_client join_client;
    inviter.token.seed[0] ^= 1;
    inviter_connect(&inviter, &join_client, &gateway, "gateway");
    assert_int_equal(inviter_exchange(&inviter, &join_client), 0);
    assert_true(inviter.has_closed);
    join_client_deinit(&join_client);
}

// The inviting node accepts the new node's keys record, to publish it before the new agent runs. It rejects
// the keys of any other node.
static void only_the_new_nodes_own_keys_are_accepted(void **state)
{
    (void)state;
    for (int is_own = 0; is_own < 2; is_own++) {
        struct join_client join_client;
        struct buffer body = {0}, envelope = {0};
        inviter_connect(&inviter, &join_client, &gateway, "gateway");
        assert_int_equal(inviter_exchange(&inviter, &join_client), JOIN_CLIENT_ADMITTED);
        size_t writes = inviter.record_writes;
        struct agent_keys keys = is_own ? gateway : inviter.keys;
        struct node_keys record = {.datagram_key = agent_keys_datagram_key(&gateway),
                                   .serial = 2,
                                   .admission =
                                       is_own ? join_client.admission.hash : inviter.node_record.id.hash,
                                   .version = "0.1.0"};
        keys.fleet = inviter.trust.fleet;
        struct envelope_signer signer = agent_keys_signer(&keys);
        node_keys_encode(&record, &body);
        envelope_sign(&signer, ENVELOPE_KEYS, buffer_view(&body), &envelope);
        join_client_send_keys(&join_client, buffer_view(&envelope));
        inviter_exchange(&inviter, &join_client);
        assert_true(inviter.has_closed);
        assert_int_equal(inviter.record_writes, writes + (size_t)is_own);
        buffer_deinit(&body);
        buffer_deinit(&envelope);
        join_client_deinit(&join_client);
    }
}

// Opens a join stream with a valid invite tag and sends one arbitrary frame. Returns true if the node replies
// with an admission.
static bool is_answered(uint8_t type, struct bytes body)
{
    struct join_client join_client;
    inviter_connect(&inviter, &join_client, &gateway, "gateway");
    struct stream_event event;
    inviter_receive(&inviter, &join_client);
    struct buffer replies = inviter_take_replies(&inviter);
    stream_receive(&join_client.stream, buffer_view(&replies));
    assert_true(stream_next(&join_client.stream, &event));
    assert_int_equal(stream_confirm(&join_client.stream, (struct bytes){0}), 0);
    buffer_deinit(&replies);
    assert_int_equal(stream_send(&join_client.stream, type, body), 0);
    int outcome = inviter_exchange(&inviter, &join_client);
    join_client_deinit(&join_client);
    return outcome == JOIN_CLIENT_ADMITTED;
}

static struct buffer sign_request(struct bytes stream_hash, const uint8_t token_seed[32],
                                  const struct envelope_signer *node, const struct public_key *node_key)
{
    struct join_request request = {.node_key = *node_key, .name = "gateway", .invite = inviter.token.invite};
    struct public_key token_key;
    struct secret_key token_secret;
    struct buffer body = {0};
    envelope_keypair(token_seed, &token_key, &token_secret);
    join_request_sign(&request, stream_hash, &token_secret, &node->secret);
    join_request_encode(&request, &body);
    return body;
}

static void replayed_or_badly_signed_request_is_refused(void **state)
{
    (void)state;
    uint8_t other_seed[32] = {1}, other_hash[NOISE_HASH_SIZE] = {2};
    struct envelope_signer own = agent_keys_signer(&gateway), other = agent_keys_signer(&camera);
    struct bytes hash = bytes_of(other_hash, sizeof other_hash);
    struct buffer bodies[] = {
        sign_request(hash, inviter.token.seed, &own, &own.key), // signed for another connection
        sign_request(hash, other_seed, &own, &own.key),
        sign_request(hash, inviter.token.seed, &other, &own.key),
    };
    for (size_t i = 0; i < COUNT_OF(bodies); i++) {
        assert_false(is_answered(JOIN_REQUEST, buffer_view(&bodies[i])));
        assert_true(inviter.has_closed);
        buffer_deinit(&bodies[i]);
    }
    assert_false(is_answered(JOIN_ADMITTED, hash));
    assert_false(is_answered(JOIN_KEYS, hash));
    assert_false(is_answered(MESSAGE_WANT, hash));
    assert_int_equal(inviter.record_writes, 0);
    join(&gateway, "gateway", NULL); // the invite is still unused
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(valid_token_gives_a_verifiable_admission, setup, teardown),
        cmocka_unit_test_setup_teardown(used_token_is_refused_with_node_and_time, setup, teardown),
        cmocka_unit_test_setup_teardown(repeated_join_is_idempotent, setup, teardown),
        cmocka_unit_test_setup_teardown(admission_is_durable_before_the_reply, setup, teardown),
        cmocka_unit_test_setup_teardown(only_one_of_two_concurrent_joins_succeeds, setup, teardown),
        cmocka_unit_test_setup_teardown(multi_use_invite_admits_up_to_its_limit, setup, teardown),
        cmocka_unit_test_setup_teardown(join_that_loses_its_use_gets_the_next, setup, teardown),
        cmocka_unit_test_setup_teardown(an_expired_token_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(revoked_token_is_refused_and_expels_no_node, setup, teardown),
        cmocka_unit_test_setup_teardown(invite_carries_no_other_record_than_an_expulsion, setup, teardown),
        cmocka_unit_test_setup_teardown(refused_name_does_not_consume_the_invite, setup, teardown),
        cmocka_unit_test_setup_teardown(invite_of_a_revoked_operator_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(unknown_token_gets_no_reply, setup, teardown),
        cmocka_unit_test_setup_teardown(only_the_new_nodes_own_keys_are_accepted, setup, teardown),
        cmocka_unit_test_setup_teardown(replayed_or_badly_signed_request_is_refused, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
