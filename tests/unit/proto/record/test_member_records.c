// test_member_records.c - tests that membership records survive encoding and decoding, and that out-of-range
// values are rejected.
#include "tests/fuzz/round_trip.h"
#include "tests/unit/support/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

ROUND_TRIP(member_alive, member_alive)
ROUND_TRIP(member_leave, member_leave)
ROUND_TRIP(member_suspicion, member_suspicion)
ROUND_TRIP_ACCEPTS(member_alive, member_alive)
ROUND_TRIP_ACCEPTS(member_leave, member_leave)
ROUND_TRIP_ACCEPTS(member_suspicion, member_suspicion)

static const struct address addresses[] = {
    {.ip = {192, 0, 2, 1}, .ip_size = 4, .port = 5289},
    {.ip = {0x20, 0x01, 0x0d, 0xb8, [15] = 1}, .ip_size = 16, .port = UINT16_MAX},
};

static struct member_alive good_alive(void)
{
    return (struct member_alive){.generation = 1,
                                 .instance = {2, [15] = 3},
                                 .incarnation = 4,
                                 .addresses = addresses,
                                 .address_count = COUNT_OF(addresses),
                                 .profile = PROFILE_WAN,
                                 .slots = LIMIT_RUNNING_COUNT_MAX,
                                 .accepts_work = true,
                                 .clock_trusted = true,
                                 .clock_synced = true,
                                 .authority_number = 5,
                                 .authority_head = {{6}},
                                 .confined = MEMBER_CONFINED_FULL,
                                 .storage = MEMBER_STORAGE_FAILED,
                                 .version = "0.1.0"};
}

static void alive_records_round_trip(void **state)
{
    (void)state;
    struct buffer body = {0};
    struct arena arena = {0};
    struct member_alive alive = good_alive(), decoded;
    member_alive_encode(&alive, &body);
    assert_int_equal(member_alive_decode(buffer_view(&body), &arena, &decoded), 0);
    assert_true(decoded.generation == 1 && decoded.incarnation == 4 && decoded.authority_number == 5);
    assert_memory_equal(decoded.instance, alive.instance, sizeof alive.instance);
    assert_int_equal(decoded.address_count, COUNT_OF(addresses));
    for (size_t i = 0; i < COUNT_OF(addresses); i++)
        assert_true(address_equal(&decoded.addresses[i], &addresses[i]));
    assert_true(decoded.profile == PROFILE_WAN && decoded.slots == LIMIT_RUNNING_COUNT_MAX);
    assert_true(decoded.accepts_work && decoded.clock_trusted && decoded.clock_synced);
    assert_true(hash_equal(&decoded.authority_head, &alive.authority_head));
    assert_int_equal(decoded.confined, MEMBER_CONFINED_FULL);
    assert_int_equal(decoded.storage, MEMBER_STORAGE_FAILED);
    assert_string_equal(decoded.version, "0.1.0");
    assert_int_equal(decoded.clone.ip_size, 0);
    alive.accepts_work = false;
    alive.active_ms = 7;
    alive.clone = addresses[1];
    buffer_clear(&body);
    member_alive_encode(&alive, &body);
    assert_int_equal(member_alive_decode(buffer_view(&body), &arena, &decoded), 0);
    assert_true(!decoded.accepts_work && decoded.clock_trusted);
    assert_int_equal(decoded.active_ms, 7);
    assert_true(address_equal(&decoded.clone, &addresses[1]));
    buffer_deinit(&body);
    arena_deinit(&arena);
}

static void numbers_have_a_range(void **state)
{
    (void)state;
    struct member_alive alive = good_alive();
    alive.incarnation = INT64_MAX;
    assert_true(accepts_member_alive(&alive));
    alive.incarnation++;
    assert_false(accepts_member_alive(&alive));
    alive = good_alive();
    alive.generation = UINT64_MAX;
    assert_false(accepts_member_alive(&alive));
    alive = good_alive();
    alive.profile = PROFILE_COUNT;
    assert_false(accepts_member_alive(&alive));
    alive = good_alive();
    alive.slots++;
    assert_false(accepts_member_alive(&alive));
    alive = good_alive();
    alive.confined = MEMBER_CONFINED_FULL + 1;
    assert_false(accepts_member_alive(&alive));
    alive = good_alive();
    strcpy(alive.version, "");
    assert_false(accepts_member_alive(&alive));
    alive = good_alive();
    strcpy(alive.zone_data, "");
    assert_true(accepts_member_alive(&alive));
    strcpy(alive.zone_data, "2026 a\n"); // this text is displayed to users
    assert_false(accepts_member_alive(&alive));
}

static void time_zone_information_round_trips(void **state)
{
    (void)state;
    struct buffer body = {0};
    struct arena arena = {0};
    struct member_alive alive = good_alive(), decoded;
    uint32_t berlin = member_zone_tag("Europe/Berlin"), paris = member_zone_tag("Europe/Paris");
    assert_true(member_knows_zone(&alive.zones, berlin));
    alive.zones.unknown[0] = berlin;
    member_alive_encode(&alive, &body);
    assert_int_equal(member_alive_decode(buffer_view(&body), &arena, &decoded), 0);
    assert_false(member_knows_zone(&decoded.zones, berlin));
    assert_true(member_knows_zone(&decoded.zones, paris));
    alive.zones = (struct member_zones){.knows_none = true};
    buffer_clear(&body);
    member_alive_encode(&alive, &body);
    assert_int_equal(member_alive_decode(buffer_view(&body), &arena, &decoded), 0);
    assert_false(member_knows_zone(&decoded.zones, paris));
    buffer_deinit(&body);
    arena_deinit(&arena);
}

static bool address_is_accepted(struct address address)
{
    struct member_alive alive = good_alive();
    alive.addresses = &address;
    alive.address_count = 1;
    return accepts_member_alive(&alive);
}

// Other nodes send to these addresses, so a broadcast or multicast address would let an attacker use the
// fleet to flood a network.
static void addresses_must_be_unicast_with_a_port(void **state)
{
    (void)state;
    assert_true(address_is_accepted((struct address){.ip = {10, 1, 2, 3}, .ip_size = 4, .port = 1}));
    assert_false(address_is_accepted((struct address){.ip = {10, 1, 2, 3}, .ip_size = 4, .port = 0}));
    assert_false(address_is_accepted((struct address){.ip = {10, 1, 2, 3}, .ip_size = 0, .port = 1}));
    assert_false(address_is_accepted((struct address){.ip = {10, 1, 2, 3}, .ip_size = 5, .port = 1}));
    assert_false(address_is_accepted((struct address){.ip = {0}, .ip_size = 4, .port = 1}));
    assert_false(address_is_accepted((struct address){.ip = {224, 0, 0, 1}, .ip_size = 4, .port = 1}));
    assert_false(address_is_accepted((struct address){.ip = {255, 255, 255, 255}, .ip_size = 4, .port = 1}));
    assert_false(address_is_accepted((struct address){.ip = {0xff, 2}, .ip_size = 16, .port = 1}));
}

static void there_are_one_to_sixteen_addresses(void **state)
{
    (void)state;
    struct address many[LIMIT_ADDRESS_COUNT_MAX + 1];
    struct member_alive alive = good_alive();
    for (size_t i = 0; i < COUNT_OF(many); i++)
        many[i] = addresses[1];
    alive.addresses = many;
    alive.address_count = LIMIT_ADDRESS_COUNT_MAX;
    assert_true(accepts_member_alive(&alive));
    alive.address_count++;
    assert_false(accepts_member_alive(&alive));
    alive.address_count = 0;
    assert_false(accepts_member_alive(&alive));
}

// Urgent updates are pushed immediately, so even the largest alive record must fit in one rumor.
static void largest_alive_record_fits_in_a_rumor(void **state)
{
    (void)state;
    struct envelope_signer signer = support_signer(NULL, 1);
    struct address many[LIMIT_ADDRESS_COUNT_MAX];
    struct buffer body = {0}, record = {0};
    struct envelope envelope;
    struct member_alive alive = good_alive();
    for (size_t i = 0; i < COUNT_OF(many); i++)
        many[i] = addresses[1];
    alive.addresses = many;
    alive.address_count = COUNT_OF(many);
    alive.generation = alive.incarnation = alive.authority_number = INT64_MAX;
    alive.profile = PROFILE_METERED;
    memset(alive.version, 'v', LIMIT_NAME_SIZE_MAX);
    memset(alive.zone_data, 'z', sizeof alive.zone_data - 1);
    memset(alive.zones.unknown, 1, sizeof alive.zones.unknown);
    memset(alive.zones.rules, 1, sizeof alive.zones.rules);
    member_alive_fit(&alive);
    assert_int_not_equal(alive.zones.rules[0], 0);
    member_alive_encode(&alive, &body);
    assert_true(round_member_alive(buffer_view(&body)));
    envelope_sign(&signer, ENVELOPE_ALIVE, buffer_view(&body), &record);
    assert_true(record.size <= LIMIT_RUMOR_RECORD_SIZE_MAX);
    assert_int_equal(envelope_parse(buffer_view(&record), &envelope), 0);
    buffer_deinit(&body);
    buffer_deinit(&record);
}

static void leaves_and_suspicions_round_trip(void **state)
{
    (void)state;
    struct buffer body = {0};
    struct arena arena = {0};
    struct member_leave left, leave = {.generation = 1, .incarnation = 2};
    struct member_suspicion suspected,
        suspicion = {.target = {{1}}, .generation = 2, .incarnation = 3, .reason = UINT32_MAX};
    member_leave_encode(&leave, &body);
    assert_int_equal(member_leave_decode(buffer_view(&body), &arena, &left), 0);
    assert_true(left.generation == 1 && left.incarnation == 2);
    buffer_clear(&body);
    member_suspicion_encode(&suspicion, &body);
    assert_int_equal(member_suspicion_decode(buffer_view(&body), &arena, &suspected), 0);
    assert_true(node_id_equal(&suspected.target, &suspicion.target));
    assert_true(suspected.generation == 2 && suspected.incarnation == 3 && suspected.reason == UINT32_MAX);
    buffer_deinit(&body);
    arena_deinit(&arena);
    leave.incarnation = UINT64_MAX;
    assert_false(accepts_member_leave(&leave));
    suspicion.generation = UINT64_MAX;
    assert_false(accepts_member_suspicion(&suspicion));
    assert_false(round_member_suspicion((struct bytes){0})); // an empty body names no node
}

static void flood_of_empty_addresses_is_rejected(void **state)
{
    (void)state;
    struct buffer body = {0};
    while (body.size < LIMIT_RECORD_SIZE_MAX)
        buffer_add(&body, "\x22\x00", 2); // an empty field 4 (address)
    assert_false(round_member_alive(buffer_view(&body)));
    buffer_deinit(&body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(alive_records_round_trip),
        cmocka_unit_test(numbers_have_a_range),
        cmocka_unit_test(time_zone_information_round_trips),
        cmocka_unit_test(addresses_must_be_unicast_with_a_port),
        cmocka_unit_test(there_are_one_to_sixteen_addresses),
        cmocka_unit_test(largest_alive_record_fits_in_a_rumor),
        cmocka_unit_test(leaves_and_suspicions_round_trip),
        cmocka_unit_test(flood_of_empty_addresses_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
