// test_join_server_steps.c - tests the join server in isolation: its reply to each step of a join, and the
// state that it changes.
//
// test_join_server.c tests complete joins against a real core.
#include "gossip/gossip.h"
#include "node/cli/setup/join_client.h"
#include "node/core/requests/join/join_server.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { NEW_NODE_SEED = SUPPORT_NODE + 50, LINK = 2, EXPIRES_MS = 60000, TOKEN = 0xd4 };

static struct support_core *const core = &support_core_fixture;
static struct token token;
static struct agent_keys new_node_keys;
static struct join_client join_client;
static struct link *join_link;

static void add_invite(uint32_t uses)
{
    struct invite invite = {.inviter = core->self.id,
                            .uses = uses,
                            .expires_ms = SUPPORT_WALL_MS + EXPIRES_MS,
                            .name_pattern = "*",
                            .authority_number = authority_log_get_head(&core->self.authority).number};
    struct secret_key secret;
    envelope_keypair(token.seed, &invite.token_key, &secret);
    struct support_envelope record = support_sign_invite(&core->keys.alice, &invite);
    if (uses)
        token.invite = record.id.hash;
    assert_int_equal(directory_add(&core->self.directory, &core->self.authority, buffer_view(&record.bytes)),
                     0);
    support_envelope_deinit(&record);
}

static int set_up(void **state)
{
    struct agent_keys own = {0};
    support_core_set_up(state);
    memcpy(own.datagram_secret, core->self.datagram_secret, sizeof own.datagram_secret);
    token = (struct token){.fleet = core->self.fleet, .inviter_key = agent_keys_datagram_key(&own)};
    memset(token.seed, TOKEN, sizeof token.seed);
    new_node_keys = (struct agent_keys){0};
    memset(new_node_keys.signing_seed, NEW_NODE_SEED, sizeof new_node_keys.signing_seed);
    memset(new_node_keys.datagram_secret, NEW_NODE_SEED, sizeof new_node_keys.datagram_secret);
    add_invite(1);
    return 0;
}

static int tear_down(void **state)
{
    join_client_deinit(&join_client);
    join_client = (struct join_client){0};
    return support_core_tear_down(state);
}

static bool handle(const struct stream_event *event)
{
    if (event->kind == STREAM_EVENT_CALLED)
        return join_server_accept(&core->ingest, join_link, event->tag);
    if (event->kind == STREAM_EVENT_FRAME)
        return join_server_frame(&core->ingest, join_link, event->type, event->payload);
    return event->kind == STREAM_EVENT_OPEN;
}

// Exchanges messages until both sides are idle. Returns false if the server closed the connection.
static bool exchange(void)
{
    struct buffer *output = join_client_output(&join_client), *answer = stream_output(&join_link->stream);
    bool is_open = true;
    while (is_open && (output->size || answer->size)) {
        struct stream_event event;
        stream_receive(&join_link->stream, buffer_view(output));
        buffer_clear(output);
        while (is_open && stream_next(&join_link->stream, &event))
            is_open = handle(&event);
        (void)join_client_receive(&join_client, buffer_view(answer));
        buffer_clear(answer);
    }
    return is_open;
}

static bool start_join(const char *name)
{
    const struct join_client_options options = {
        .token = &token, .keys = &new_node_keys, .name = name, .one_time = {{1}}};
    join_client_init(&join_client, &options);
    join_link = links_add(&core->net, LINK, false);
    return exchange();
}

static void flush_writes(void)
{
    core->self.settled_ticket = core->self.outbox.ticket;
    join_server_settled(&core->ingest);
    (void)exchange();
}

static void assert_refused(const char *name, const char *why)
{
    const uint64_t ticket = core->self.outbox.ticket;
    (void)start_join(name);
    assert_int_equal(join_client.outcome, JOIN_CLIENT_REFUSED);
    assert_non_null(strstr(join_client.refusal, why));
    assert_int_equal(core->self.outbox.ticket, ticket); // nothing was written
    assert_int_equal(core->net.joins.count, 0);
}

static void admission_is_not_deferred_during_startup(void **state)
{
    (void)state;
    gossip_set_admitted(core->fleet.gossip, 100, 0);
    assert_true(fleet_is_starting(&core->fleet));
    assert_true(start_join("guest"));
    const struct effect *admission = support_core_next(core, EFFECT_STORE);
    assert_int_equal(admission->is.write.record_kind, ENVELOPE_ADMISSION);
    assert_false(admission->is.write.can_wait);
    const uint64_t ticket = core->self.outbox.ticket;
    fleet_write_member(&core->fleet, &core->self.id, EFFECT_WRITE_MUST,
                       bytes_of(&(uint8_t){ENVELOPE_ALIVE}, 1));
    assert_true(support_core_next(core, EFFECT_STORE)->is.write.can_wait);
    assert_int_equal(core->self.outbox.ticket, ticket);
}

static void node_is_admitted_once_the_write_is_durable(void **state)
{
    (void)state;
    assert_true(start_join("camera"));
    assert_int_equal(join_client.outcome, 0);
    assert_int_equal(core->net.joins.count, 1);
    flush_writes();
    assert_int_equal(join_client.outcome, JOIN_CLIENT_ADMITTED);
    const struct directory_record *admission =
        directory_find_record(&core->self.directory, &join_client.admission);
    assert_string_equal(admission->body.admission.name, "camera");
}

static void second_request_and_foreign_keys_are_rejected(void **state)
{
    (void)state;
    const struct envelope_signer other = support_signer(&core->self.fleet, NEW_NODE_SEED + 1);
    struct support_envelope keys = support_sign_keys(&other, &(struct record_id){{{1}}}, 1);
    assert_true(start_join("camera"));
    flush_writes();
    const uint64_t rejected = core->self.rejected;
    assert_false(join_server_frame(&core->ingest, join_link, JOIN_REQUEST, bytes_of_text("again")));
    assert_false(join_server_frame(&core->ingest, join_link, JOIN_KEYS, buffer_view(&keys.bytes)));
    assert_int_equal(core->self.rejected, rejected + 2);
    support_envelope_deinit(&keys);
}

static void wrong_token_gets_no_reply(void **state)
{
    (void)state;
    token.seed[0] ^= 1;
    assert_false(start_join("camera"));
    assert_int_equal(join_client.outcome, 0);
    assert_int_equal(core->self.rejected, 1);
}

static void a_name_that_is_taken_is_refused(void **state)
{
    (void)state;
    assert_refused("node-100", "a node named node-100 already");
}

static void untrusted_clock_refuses_joins(void **state)
{
    (void)state;
    core->self.clock.is_distrusted = true;
    assert_refused("camera", "does not trust its clock");
}

static void invite_is_refused_just_after_it_expires(void **state)
{
    (void)state;
    support_core_advance(core, EXPIRES_MS + 1);
    assert_refused("camera", "has expired");
}

static void revoked_token_is_refused(void **state)
{
    (void)state;
    add_invite(0);
    assert_refused("camera", "was revoked");
}

// Anybody with `invite` can copy a token's public key into another invite.
static void other_invites_for_the_same_token_are_ignored(void **state)
{
    (void)state;
    const struct hash own = token.invite;
    for (uint32_t uses = 2; uses < 18; uses++) // some have lower record ids
        add_invite(uses);
    token.invite = own;
    assert_true(start_join("camera"));
    flush_writes();
    assert_int_equal(join_client.outcome, JOIN_CLIENT_ADMITTED);
    const struct admission *admission =
        &directory_find_record(&core->self.directory, &join_client.admission)->body.admission;
    assert_true(hash_equal(&admission->invite, &own));
    assert_int_equal(admission->at_ms, core->self.wall_ms);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

static void leaving_node_refuses_joins(void **state)
{
    (void)state;
    api_request(&core->api, 1, &(struct control_request){.kind = CONTROL_LEAVE, .job = "", .run = ""});
    assert_refused("camera", "is leaving the fleet");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(admission_is_not_deferred_during_startup),
        TEST(node_is_admitted_once_the_write_is_durable),
        TEST(second_request_and_foreign_keys_are_rejected),
        TEST(wrong_token_gets_no_reply),
        TEST(a_name_that_is_taken_is_refused),
        TEST(untrusted_clock_refuses_joins),
        TEST(invite_is_refused_just_after_it_expires),
        TEST(revoked_token_is_refused),
        TEST(other_invites_for_the_same_token_are_ignored),
        TEST(leaving_node_refuses_joins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
