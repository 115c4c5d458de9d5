// test_fleet_membership.c - tests this node's view of the fleet: member states, eligibility for work, and
// alive records.
#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "proto/local/control_protocol.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, THIRD };

static struct support_core *const core = &support_core_fixture;
static const struct member_alive healthy = {
    .incarnation = 2, .slots = 4, .accepts_work = true, .clock_trusted = true, .clock_error_ms = 20};

// --- member states ---

static void state_goes_from_unheard_to_alive_to_left(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct node_id nobody = {{9}};
    assert_int_equal(fleet_state_of(&core->fleet, &nobody), FLEET_UNHEARD);
    assert_int_equal(fleet_state_of(&core->fleet, &other), FLEET_ALIVE);
    assert_true(fleet_is_counted(&core->fleet, &other) && !fleet_is_offline(&core->fleet, &other));
    support_core_expel(core, OTHER); // expulsion overrides the node's own alive record
    assert_int_equal(fleet_state_of(&core->fleet, &other), FLEET_LEFT);
    assert_false(fleet_is_counted(&core->fleet, &other));
    assert_true(fleet_is_offline(&core->fleet, &other));
}

static void unresponsive_member_is_declared_dead(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    support_core_wait(core, &other);
    assert_int_equal(fleet_state_of(&core->fleet, &other), FLEET_DEAD);
    assert_true(fleet_is_offline(&core->fleet, &other));
    assert_true(fleet_is_alone(&core->fleet));
    struct node_id ids[2];
    assert_int_equal(fleet_list(&core->fleet, UINT64_MAX, ids, 2), 0);
}

static void full_disk_declines_work_unless_alone(void **state)
{
    (void)state;
    core->self.storage = EVENT_STORAGE_FULL;
    assert_true(fleet_takes_work(&core->fleet));
    (void)support_core_add_peer(core, OTHER, NULL);
    assert_false(fleet_takes_work(&core->fleet));
    assert_true(
        fleet_can_store(&core->fleet, &core->self.id)); // the reserve file still leaves space for records
    core->self.storage = EVENT_STORAGE_FAILED;
    assert_false(fleet_can_store(&core->fleet, &core->self.id));
    core->self.storage = EVENT_STORAGE_OK;
    assert_true(fleet_takes_work(&core->fleet));
}

static void any_one_condition_makes_the_node_decline_work(void **state)
{
    (void)state;
    core->self.drained = true;
    assert_false(fleet_takes_work(&core->fleet));
    core->self.drained = false;
    core->self.slots = 0;
    assert_false(fleet_takes_work(&core->fleet));
    core->self.slots = 1;
    core->self.is_expelled = true;
    assert_false(fleet_takes_work(&core->fleet));
    core->self.is_expelled = false;
    core->fleet.clone.is_passive = true;
    assert_false(fleet_takes_work(&core->fleet));
    core->fleet.clone.is_passive = false;
    assert_true(fleet_takes_work(&core->fleet));
}

static void clock_is_trusted_within_its_reported_error(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    assert_true(fleet_trusts_clock(&core->fleet, &other, 0));
    (void)support_core_alive(core, OTHER, healthy);
    assert_true(fleet_trusts_clock(&core->fleet, &other, 20));
    assert_false(fleet_trusts_clock(&core->fleet, &other, 19));
    struct member_alive unsure = healthy;
    unsure.incarnation++;
    unsure.clock_error_ms = CLOCK_ERROR_UNKNOWN;
    (void)support_core_alive(core, OTHER, unsure);
    assert_true(fleet_trusts_clock(&core->fleet, &other, 0));
    assert_false(fleet_trusts_clock(&core->fleet, &other, UINT32_MAX - 1));
}

static void member_list_respects_its_capacity(void **state)
{
    (void)state;
    struct node_id ids[3] = {{{0}}};
    (void)support_core_add_peer(core, OTHER, NULL);
    (void)support_core_add_peer(core, THIRD, NULL);
    assert_int_equal(fleet_list(&core->fleet, UINT64_MAX, ids, 1), 1);
    assert_true(node_id_is_zero(&ids[1]));
    assert_int_equal(fleet_list(&core->fleet, UINT64_MAX, ids, 3), 2); // this node is not listed
}

// --- names ---

static void names_and_ids_resolve_both_ways(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL), nobody = {{0}}, stranger = {{9}};
    struct node_id found;
    assert_string_equal(fleet_node_name(&core->fleet, &other), "node-101");
    assert_string_equal(fleet_node_name(&core->fleet, &nobody), "");
    assert_string_equal(fleet_node_name(&core->fleet, &stranger), "?");
    assert_true(fleet_find_node(&core->fleet, "node-101", &found));
    assert_true(node_id_equal(&found, &other));
    assert_false(fleet_find_node(&core->fleet, "node-1", &found));
}

static void admitted_node_is_expected_for_a_day(void **state)
{
    (void)state;
    struct support_envelope record = support_sign_node(&core->keys.alice, OTHER, NULL, 1,
                                                       authority_log_get_head(&core->self.authority).number);
    const struct node_id other = support_id(OTHER);
    assert_int_equal(directory_add(&core->self.directory, &core->self.authority, buffer_view(&record.bytes)),
                     0);
    const struct directory_node *node = directory_find(&core->self.directory, &other);
    core->self.wall_ms = node->admitted_ms + 24 * 3600 * 1000;
    assert_false(fleet_is_obsolete(&core->fleet, node));
    core->self.wall_ms++;
    assert_true(fleet_is_obsolete(&core->fleet, node));
    (void)support_core_alive(core, OTHER, healthy); // the node comes online after all
    assert_false(fleet_is_obsolete(&core->fleet, node));
    support_envelope_deinit(&record);
}

static void a_member_is_shown_as_it_last_described_itself(void **state)
{
    (void)state;
    struct member_alive idle = healthy;
    struct control_member member;
    char address[ADDRESS_TEXT_SIZE];
    idle.accepts_work = false;
    (void)support_core_add_peer(core, OTHER, NULL);
    const struct node_id other = support_core_alive(core, OTHER, idle);
    support_core_advance(core, 700);
    fleet_show_member(&core->fleet, directory_find(&core->self.directory, &other), &member, address);
    assert_string_equal(member.name, "node-101");
    assert_string_equal(member.address, "192.0.2.101:5289");
    assert_false(member.accepts_work || member.self);
    assert_int_equal(member.silent_ms, 700);
    fleet_show_member(&core->fleet, directory_find(&core->self.directory, &core->self.id), &member, address);
    assert_true(member.accepts_work && member.self);
}

// --- alive records from members ---

static struct buffer alive_record(uint8_t signer_number, uint64_t incarnation)
{
    const struct envelope_signer signer = support_signer(&core->self.fleet, signer_number);
    const struct address address = {.ip = {192, 0, 2, signer_number}, .ip_size = 4, .port = 5289};
    struct member_alive alive = healthy;
    struct buffer body = {0}, envelope = {0};
    alive.generation = 1;
    alive.incarnation = incarnation;
    alive.addresses = &address;
    alive.address_count = 1;
    strcpy(alive.version, "0.1.0");
    member_alive_encode(&alive, &body);
    envelope_sign(&signer, ENVELOPE_ALIVE, buffer_view(&body), &envelope);
    buffer_deinit(&body);
    return envelope;
}

static bool receive_alive(struct bytes envelope, const struct node_id *from)
{
    struct gossip_record record = {.from = *from, .vouched_ms = GOSSIP_NOT_VOUCHED};
    return fleet_add_record(&core->fleet, envelope, &record);
}

static uint64_t incarnation_of(const struct node_id *id)
{
    return gossip_find(core->fleet.gossip, id)->incarnation;
}

static void unknown_signer_is_deferred_and_forgery_refused(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct buffer stranger = alive_record(THIRD, 5), forged = alive_record(OTHER, 5);
    forged.data[forged.size - 1] ^= 1;
    assert_false(receive_alive(buffer_view(&stranger), &other));
    assert_int_equal(core->self.rejected, 0); // the signer may be a member that we do not know yet
    assert_true(receive_alive(buffer_view(&forged), &other));
    assert_true(receive_alive(bytes_of_text("nonsense"), &other));
    assert_int_equal(core->self.rejected, 2);
    assert_int_equal(incarnation_of(&other), 1);
    buffer_deinit(&stranger);
    buffer_deinit(&forged);
}

static void known_or_older_record_skips_verification(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct buffer newer = alive_record(OTHER, 7), older = alive_record(OTHER, 6);
    assert_true(receive_alive(buffer_view(&newer), &other));
    assert_int_equal(core->self.effort.signatures, 1);
    assert_int_equal(incarnation_of(&other), 7);
    assert_true(receive_alive(buffer_view(&newer), &other));
    assert_true(receive_alive(buffer_view(&older), &other));
    assert_int_equal(core->self.effort.signatures, 1);
    assert_int_equal(incarnation_of(&other), 7);
    buffer_deinit(&newer);
    buffer_deinit(&older);
}

static void record_of_expelled_node_is_rejected(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct buffer record = alive_record(OTHER, 7);
    support_core_expel(core, OTHER);
    assert_true(receive_alive(buffer_view(&record), &other));
    assert_int_equal(core->self.rejected, 1);
    assert_int_equal(incarnation_of(&other), 1);
    buffer_deinit(&record);
}

// --- this node's own record and stored members ---

static void own_alive_record_reflects_local_state(void **state)
{
    (void)state;
    core->self.storage = EVENT_STORAGE_FAILED;
    const struct member_alive alive = fleet_describe_self(&core->fleet, 3);
    assert_int_equal(alive.incarnation, 3);
    assert_false(alive.accepts_work);
    assert_int_equal(alive.storage, MEMBER_STORAGE_FAILED);
    assert_int_equal(alive.authority_number, authority_log_get_head(&core->self.authority).number);
}

static void member_record_is_stored_and_deleted_by_id(void **state)
{
    (void)state;
    const struct node_id other = {{0xab, 0xcd}};
    fleet_write_member(&core->fleet, &other, EFFECT_WRITE_MAY, bytes_of_text("word"));
    const struct effect *effect = support_core_next(core, EFFECT_STORE);
    assert_memory_equal(effect->is.write.key, "member/abcd00", 13);
    assert_int_equal(effect->is.write.value.size, 4);
    fleet_write_member(&core->fleet, &other, EFFECT_WRITE_MUST, (struct bytes){0});
    effect = support_core_next(core, EFFECT_STORE);
    assert_memory_equal(effect->is.write.key, "member/abcd00", 13);
    assert_int_equal(effect->is.write.value.size, 0);
    assert_int_equal(effect->is.write.class, EFFECT_WRITE_MUST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(state_goes_from_unheard_to_alive_to_left),
        SUPPORT_CORE_TEST(unresponsive_member_is_declared_dead),
        SUPPORT_CORE_TEST(full_disk_declines_work_unless_alone),
        SUPPORT_CORE_TEST(any_one_condition_makes_the_node_decline_work),
        SUPPORT_CORE_TEST(clock_is_trusted_within_its_reported_error),
        SUPPORT_CORE_TEST(member_list_respects_its_capacity),
        SUPPORT_CORE_TEST(names_and_ids_resolve_both_ways),
        SUPPORT_CORE_TEST(admitted_node_is_expected_for_a_day),
        SUPPORT_CORE_TEST(a_member_is_shown_as_it_last_described_itself),
        SUPPORT_CORE_TEST(unknown_signer_is_deferred_and_forgery_refused),
        SUPPORT_CORE_TEST(known_or_older_record_skips_verification),
        SUPPORT_CORE_TEST(record_of_expelled_node_is_rejected),
        SUPPORT_CORE_TEST(own_alive_record_reflects_local_state),
        SUPPORT_CORE_TEST(member_record_is_stored_and_deleted_by_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
