// test_door_alone.c - the door by itself: what each step of a guest is answered, and what it changes here.
//
// Whole conversations with a whole node are in test_door.c.
#include "gossip/gossip.h"
#include "node/cli/agent/joiner.h"
#include "node/core/intake/door.h"
#include "tests/unit/support_nodes.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { GUEST = SUPPORT_NODE + 50, LINK = 2, EXPIRES_MS = 60000, TOKEN = 0xd4 };

static struct support_room *const room = &support_room_fixture;
static struct token token;
static struct agent_keys guest;
static struct joiner joiner;
static struct link *link_of_guest;

static void add_invite(uint32_t uses)
{
    struct invite invite = {.redeemer = room->self.id,
                            .uses = uses,
                            .expires_ms = SUPPORT_WALL_MS + EXPIRES_MS,
                            .name_pattern = "*",
                            .authority_number = authority_log_get_head(&room->self.authority).number};
    struct secret_key secret;
    envelope_keypair(token.seed, &invite.token_key, &secret);
    struct support_envelope record = support_sign_invite(&room->paper.alice, &invite);
    assert_int_equal(directory_add(&room->self.directory, &room->self.authority, buffer_view(&record.bytes)),
                     0);
    support_envelope_deinit(&record);
}

static int set_up(void **state)
{
    struct agent_keys own = {0};
    support_room_set_up(state);
    memcpy(own.datagram_secret, room->self.datagram_secret, sizeof own.datagram_secret);
    token = (struct token){.fleet = room->self.fleet, .redeemer_key = agent_keys_datagram_key(&own)};
    memset(token.seed, TOKEN, sizeof token.seed);
    guest = (struct agent_keys){0};
    memset(guest.signing_seed, GUEST, sizeof guest.signing_seed);
    memset(guest.datagram_secret, GUEST, sizeof guest.datagram_secret);
    add_invite(1);
    return 0;
}

static int tear_down(void **state)
{
    joiner_deinit(&joiner);
    joiner = (struct joiner){0};
    return support_room_tear_down(state);
}

static bool handle(const struct stream_event *event)
{
    if (event->kind == STREAM_EVENT_CALLED)
        return door_called(&room->intake, link_of_guest, event->tag);
    if (event->kind == STREAM_EVENT_FRAME)
        return door_frame(&room->intake, link_of_guest, event->type, event->payload);
    return event->kind == STREAM_EVENT_OPEN;
}

// Until nobody has anything to say. False: the door closed.
static bool talk(void)
{
    struct buffer *said = joiner_output(&joiner), *answer = stream_output(&link_of_guest->stream);
    bool is_open = true;
    while (is_open && (said->size || answer->size)) {
        struct stream_event event;
        stream_receive(&link_of_guest->stream, buffer_view(said));
        buffer_clear(said);
        while (is_open && stream_next(&link_of_guest->stream, &event))
            is_open = handle(&event);
        (void)joiner_receive(&joiner, buffer_view(answer));
        buffer_clear(answer);
    }
    return is_open;
}

static bool call(const char *name)
{
    const struct joiner_options options = {.token = &token, .keys = &guest, .name = name, .one_time = {{1}}};
    joiner_init(&joiner, &options);
    link_of_guest = links_add(&room->net, LINK, false);
    return talk();
}

static void settle(void)
{
    room->self.settled_ticket = room->self.outbox.ticket;
    door_settled(&room->intake);
    (void)talk();
}

static void is_refused(const char *name, const char *why)
{
    const uint64_t ticket = room->self.outbox.ticket;
    (void)call(name);
    assert_int_equal(joiner.outcome, JOINER_REFUSED);
    assert_non_null(strstr(joiner.refusal, why));
    assert_int_equal(room->self.outbox.ticket, ticket); // it cost nothing
    assert_int_equal(room->net.door.count, 0);
}

static void a_guest_does_not_wait_for_what_a_starting_node_gathers(void **state)
{
    (void)state;
    gossip_set_admitted(room->fleet.gossip, 100);
    assert_true(fleet_is_starting(&room->fleet));
    assert_true(call("guest"));
    const struct effect *admission = support_room_next(room, EFFECT_STORE);
    assert_int_equal(admission->is.write.record_kind, ENVELOPE_ADMISSION);
    assert_false(admission->is.write.can_wait);
    const uint64_t ticket = room->self.outbox.ticket;
    fleet_write_member(&room->fleet, &room->self.id, EFFECT_WRITE_MUST,
                       bytes_of(&(uint8_t){ENVELOPE_ALIVE}, 1));
    assert_true(support_room_next(room, EFFECT_STORE)->is.write.can_wait);
    assert_int_equal(room->self.outbox.ticket, ticket);
}

static void a_guest_is_let_in_once_that_is_durable(void **state)
{
    (void)state;
    assert_true(call("camera"));
    assert_int_equal(joiner.outcome, 0);
    assert_int_equal(room->net.door.count, 1);
    settle();
    assert_int_equal(joiner.outcome, JOINER_ADMITTED);
    const struct directory_record *admission =
        directory_find_record(&room->self.directory, &joiner.admission);
    assert_string_equal(admission->body.admission.name, "camera");
}

static void a_guest_asks_once_and_then_shows_its_own_keys(void **state)
{
    (void)state;
    const struct envelope_signer other = support_signer(&room->self.fleet, GUEST + 1);
    struct support_envelope keys = support_sign_keys(&other, &(struct record_id){{{1}}}, 1);
    assert_true(call("camera"));
    settle();
    const uint64_t rejected = room->self.rejected;
    assert_false(door_frame(&room->intake, link_of_guest, JOIN_REQUEST, bytes_of_text("again")));
    assert_false(door_frame(&room->intake, link_of_guest, JOIN_KEYS, buffer_view(&keys.bytes)));
    assert_int_equal(room->self.rejected, rejected + 2);
    support_envelope_deinit(&keys);
}

static void a_call_with_another_token_is_not_answered(void **state)
{
    (void)state;
    token.seed[0] ^= 1;
    assert_false(call("camera"));
    assert_int_equal(joiner.outcome, 0);
    assert_int_equal(room->self.rejected, 1);
}

static void a_name_that_is_taken_is_refused(void **state)
{
    (void)state;
    is_refused("node-100", "another node is called node-100 already");
}

static void a_door_that_does_not_know_the_time_lets_nobody_in(void **state)
{
    (void)state;
    room->self.clock.is_distrusted = true;
    is_refused("camera", "does not trust its clock");
}

static void an_invite_lasts_to_its_last_millisecond(void **state)
{
    (void)state;
    support_room_pass(room, EXPIRES_MS + 1);
    is_refused("camera", "has expired");
}

static void a_token_that_was_taken_back_lets_nobody_in(void **state)
{
    (void)state;
    add_invite(0);
    is_refused("camera", "was taken back");
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

static void who_leaves_lets_nobody_in(void **state)
{
    (void)state;
    api_request(&room->api, 1, &(struct control_request){.kind = CONTROL_LEAVE, .job = "", .run = ""});
    is_refused("camera", "is leaving the fleet");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_guest_does_not_wait_for_what_a_starting_node_gathers),
        TEST(a_guest_is_let_in_once_that_is_durable),
        TEST(a_guest_asks_once_and_then_shows_its_own_keys),
        TEST(a_call_with_another_token_is_not_answered),
        TEST(a_name_that_is_taken_is_refused),
        TEST(a_door_that_does_not_know_the_time_lets_nobody_in),
        TEST(an_invite_lasts_to_its_last_millisecond),
        TEST(a_token_that_was_taken_back_lets_nobody_in),
        TEST(who_leaves_lets_nobody_in),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
