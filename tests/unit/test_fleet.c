// test_fleet.c - this node among the others: who counts, who may work, and whose word is taken.
#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "proto/control.h"
#include "tests/unit/support_nodes.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, THIRD };

static struct support_room *const room = &support_room_fixture;
static const struct member_alive well = {
    .incarnation = 2, .slots = 4, .takes_work = true, .clock_trusted = true, .clock_error_ms = 20};

// --- the view ---

static void a_node_is_unheard_until_it_speaks_and_gone_once_it_left(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    const struct node_id nobody = {{9}};
    assert_int_equal(fleet_state_of(&room->fleet, &nobody), FLEET_UNHEARD);
    assert_int_equal(fleet_state_of(&room->fleet, &other), FLEET_ALIVE);
    assert_true(fleet_is_counted(&room->fleet, &other) && !fleet_is_gone(&room->fleet, &other));
    support_room_expel(room, OTHER); // whatever it says of itself
    assert_int_equal(fleet_state_of(&room->fleet, &other), FLEET_LEFT);
    assert_false(fleet_is_counted(&room->fleet, &other));
    assert_true(fleet_is_gone(&room->fleet, &other));
}

static void who_is_silent_is_suspect_and_counts_until_it_is_dead(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    support_room_wait(room, &other);
    assert_int_equal(fleet_state_of(&room->fleet, &other), FLEET_DEAD);
    assert_true(fleet_is_gone(&room->fleet, &other));
    assert_true(fleet_is_alone(&room->fleet));
    struct node_id ids[2];
    assert_int_equal(fleet_list(&room->fleet, UINT64_MAX, ids, 2), 0);
}

static void a_full_disk_leaves_the_work_to_others_where_there_are_any(void **state)
{
    (void)state;
    room->self.storage = EVENT_STORAGE_FULL;
    assert_true(fleet_takes_work(&room->fleet));
    (void)support_room_meet(room, OTHER, NULL);
    assert_false(fleet_takes_work(&room->fleet));
    assert_true(fleet_keeps(&room->fleet, &room->self.id)); // records still fit into the ballast
    room->self.storage = EVENT_STORAGE_FAILED;
    assert_false(fleet_keeps(&room->fleet, &room->self.id));
    room->self.storage = EVENT_STORAGE_OK;
    assert_true(fleet_takes_work(&room->fleet));
}

static void each_reason_not_to_work_is_enough(void **state)
{
    (void)state;
    room->self.drained = true;
    assert_false(fleet_takes_work(&room->fleet));
    room->self.drained = false;
    room->self.slots = 0;
    assert_false(fleet_takes_work(&room->fleet));
    room->self.slots = 1;
    room->self.is_expelled = true;
    assert_false(fleet_takes_work(&room->fleet));
    room->self.is_expelled = false;
    room->fleet.twin.is_aside = true;
    assert_false(fleet_takes_work(&room->fleet));
    room->fleet.twin.is_aside = false;
    assert_true(fleet_takes_work(&room->fleet));
}

static void a_clock_is_trusted_as_far_as_its_node_knows_it(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    assert_true(fleet_trusts_clock(&room->fleet, &other, 0));
    (void)support_room_hear(room, OTHER, well);
    assert_true(fleet_trusts_clock(&room->fleet, &other, 20));
    assert_false(fleet_trusts_clock(&room->fleet, &other, 19));
    struct member_alive unsure = well;
    unsure.incarnation++;
    unsure.clock_error_ms = CLOCK_ERROR_UNKNOWN;
    (void)support_room_hear(room, OTHER, unsure);
    assert_true(fleet_trusts_clock(&room->fleet, &other, 0));
    assert_false(fleet_trusts_clock(&room->fleet, &other, UINT32_MAX - 1));
}

static void no_more_members_are_listed_than_there_is_room_for(void **state)
{
    (void)state;
    struct node_id ids[3] = {{{0}}};
    (void)support_room_meet(room, OTHER, NULL);
    (void)support_room_meet(room, THIRD, NULL);
    assert_int_equal(fleet_list(&room->fleet, UINT64_MAX, ids, 1), 1);
    assert_true(node_id_is_zero(&ids[1]));
    assert_int_equal(fleet_list(&room->fleet, UINT64_MAX, ids, 3), 2); // without this node
}

// --- names ---

static void a_name_is_found_with_the_one_who_has_it(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL), nobody = {{0}}, stranger = {{9}};
    struct node_id found;
    assert_string_equal(fleet_node_name(&room->fleet, &other), "node-101");
    assert_string_equal(fleet_node_name(&room->fleet, &nobody), "");
    assert_string_equal(fleet_node_name(&room->fleet, &stranger), "?");
    assert_true(fleet_find_node(&room->fleet, "node-101", &found));
    assert_true(node_id_equal(&found, &other));
    assert_false(fleet_find_node(&room->fleet, "node-1", &found));
}

static void a_machine_that_was_let_in_is_awaited_for_a_day(void **state)
{
    (void)state;
    struct support_envelope record = support_sign_node(&room->paper.alice, OTHER, NULL, 1,
                                                       authority_log_get_head(&room->self.authority).number);
    const struct node_id other = support_id(OTHER);
    assert_int_equal(directory_add(&room->self.directory, &room->self.authority, buffer_view(&record.bytes)),
                     0);
    const struct directory_node *node = directory_find(&room->self.directory, &other);
    room->self.wall_ms = node->admitted_ms + 24 * 3600 * 1000;
    assert_false(fleet_is_history(&room->fleet, node));
    room->self.wall_ms++;
    assert_true(fleet_is_history(&room->fleet, node));
    (void)support_room_hear(room, OTHER, well); // it was only late
    assert_false(fleet_is_history(&room->fleet, node));
    support_envelope_deinit(&record);
}

static void a_member_is_shown_as_it_last_described_itself(void **state)
{
    (void)state;
    struct member_alive idle = well;
    struct control_member member;
    char address[ADDRESS_TEXT_ROOM];
    idle.takes_work = false;
    (void)support_room_meet(room, OTHER, NULL);
    const struct node_id other = support_room_hear(room, OTHER, idle);
    support_room_pass(room, 700);
    fleet_show_member(&room->fleet, directory_find(&room->self.directory, &other), &member, address);
    assert_string_equal(member.name, "node-101");
    assert_string_equal(member.address, "192.0.2.101:5289");
    assert_false(member.takes_work || member.self);
    assert_int_equal(member.silent_ms, 700);
    fleet_show_member(&room->fleet, directory_find(&room->self.directory, &room->self.id), &member, address);
    assert_true(member.takes_work && member.self);
}

// --- what members say ---

static struct buffer word_by(uint8_t signer_number, uint64_t incarnation)
{
    const struct envelope_signer signer = support_signer(&room->self.fleet, signer_number);
    const struct address address = {.ip = {192, 0, 2, signer_number}, .ip_size = 4, .port = 5289};
    struct member_alive alive = well;
    struct buffer body = {0}, envelope = {0};
    alive.generation = 1;
    alive.incarnation = incarnation;
    alive.probe_interval_ms = GOSSIP_PROBE_INTERVAL_MS;
    alive.addresses = &address;
    alive.address_count = 1;
    strcpy(alive.version, "0.1.0");
    member_alive_encode(&alive, &body);
    envelope_sign(&signer, ENVELOPE_ALIVE, buffer_view(&body), &envelope);
    buffer_deinit(&body);
    return envelope;
}

static bool hear_of(struct bytes envelope, const struct node_id *from)
{
    struct gossip_record record = {.from = *from, .vouched_ms = GOSSIP_NOT_VOUCHED};
    return fleet_take_record(&room->fleet, envelope, &record);
}

static uint64_t incarnation_of(const struct node_id *id)
{
    return gossip_find(room->fleet.gossip, id)->incarnation;
}

static void the_word_of_a_stranger_waits_and_a_forged_one_is_refused(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct buffer stranger = word_by(THIRD, 5), forged = word_by(OTHER, 5);
    forged.data[forged.size - 1] ^= 1;
    assert_false(hear_of(buffer_view(&stranger), &other));
    assert_int_equal(room->self.rejected, 0); // it may be a member we have not heard of
    assert_true(hear_of(buffer_view(&forged), &other));
    assert_true(hear_of(bytes_of_text("nonsense"), &other));
    assert_int_equal(room->self.rejected, 2);
    assert_int_equal(incarnation_of(&other), 1);
    buffer_deinit(&stranger);
    buffer_deinit(&forged);
}

static void what_is_known_or_older_costs_no_signature(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct buffer newer = word_by(OTHER, 7), older = word_by(OTHER, 6);
    assert_true(hear_of(buffer_view(&newer), &other));
    assert_int_equal(room->self.effort.signatures, 1);
    assert_int_equal(incarnation_of(&other), 7);
    assert_true(hear_of(buffer_view(&newer), &other));
    assert_true(hear_of(buffer_view(&older), &other));
    assert_int_equal(room->self.effort.signatures, 1);
    assert_int_equal(incarnation_of(&other), 7);
    buffer_deinit(&newer);
    buffer_deinit(&older);
}

static void whoever_was_expelled_has_no_word(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct buffer word = word_by(OTHER, 7);
    support_room_expel(room, OTHER);
    assert_true(hear_of(buffer_view(&word), &other));
    assert_int_equal(room->self.rejected, 1);
    assert_int_equal(incarnation_of(&other), 1);
    buffer_deinit(&word);
}

// --- what this node says ---

static void this_node_says_what_others_go_by(void **state)
{
    (void)state;
    room->self.storage = EVENT_STORAGE_FAILED;
    const struct member_alive alive = fleet_describe_self(&room->fleet, 3);
    assert_int_equal(alive.incarnation, 3);
    assert_false(alive.takes_work);
    assert_int_equal(alive.storage, MEMBER_STORAGE_FAILED);
    assert_int_equal(alive.authority_number, authority_log_get_head(&room->self.authority).number);
}

static void what_a_member_last_said_is_kept_under_its_id_until_it_is_forgotten(void **state)
{
    (void)state;
    const struct node_id other = {{0xab, 0xcd}};
    fleet_write_member(&room->fleet, &other, EFFECT_WRITE_MAY, bytes_of_text("word"));
    const struct effect *effect = support_room_next(room, EFFECT_STORE);
    assert_memory_equal(effect->is.write.key, "member/abcd00", 13);
    assert_int_equal(effect->is.write.value.size, 4);
    fleet_write_member(&room->fleet, &other, EFFECT_WRITE_MUST, (struct bytes){0});
    effect = support_room_next(room, EFFECT_STORE);
    assert_memory_equal(effect->is.write.key, "member/abcd00", 13);
    assert_int_equal(effect->is.write.value.size, 0);
    assert_int_equal(effect->is.write.class, EFFECT_WRITE_MUST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_node_is_unheard_until_it_speaks_and_gone_once_it_left),
        SUPPORT_ROOM_TEST(who_is_silent_is_suspect_and_counts_until_it_is_dead),
        SUPPORT_ROOM_TEST(a_full_disk_leaves_the_work_to_others_where_there_are_any),
        SUPPORT_ROOM_TEST(each_reason_not_to_work_is_enough),
        SUPPORT_ROOM_TEST(a_clock_is_trusted_as_far_as_its_node_knows_it),
        SUPPORT_ROOM_TEST(no_more_members_are_listed_than_there_is_room_for),
        SUPPORT_ROOM_TEST(a_name_is_found_with_the_one_who_has_it),
        SUPPORT_ROOM_TEST(a_machine_that_was_let_in_is_awaited_for_a_day),
        SUPPORT_ROOM_TEST(a_member_is_shown_as_it_last_described_itself),
        SUPPORT_ROOM_TEST(the_word_of_a_stranger_waits_and_a_forged_one_is_refused),
        SUPPORT_ROOM_TEST(what_is_known_or_older_costs_no_signature),
        SUPPORT_ROOM_TEST(whoever_was_expelled_has_no_word),
        SUPPORT_ROOM_TEST(this_node_says_what_others_go_by),
        SUPPORT_ROOM_TEST(what_a_member_last_said_is_kept_under_its_id_until_it_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
