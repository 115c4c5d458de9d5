// test_beacon.c - discovery beacons are readable only within the fleet and reject tampering.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "proto/transport/beacon.h"

static const struct fleet_id ours = {{{1}}}, theirs = {{{2}}};
static const struct beacon isolated = {{{7, 8, 9}}, true}, searching = {{{7, 8, 9}}, false};

static struct buffer sealed(const struct fleet_id *fleet, const struct beacon *beacon, uint8_t seed)
{
    uint8_t key[BEACON_KEY_SIZE];
    const struct datagram_nonce nonce = {{seed}};
    struct buffer packet = {0};
    beacon_key(fleet, key);
    beacon_seal(beacon, key, &nonce, &packet);
    return packet;
}

static bool opens(const struct fleet_id *fleet, struct bytes packet, struct beacon *ret)
{
    uint8_t key[BEACON_KEY_SIZE];
    beacon_key(fleet, key);
    return beacon_open(packet, key, ret);
}

static void only_own_fleet_can_read_a_beacon(void **state)
{
    (void)state;
    const struct beacon *beacons[] = {&isolated, &searching};
    for (size_t i = 0; i < COUNT_OF(beacons); i++) {
        struct buffer packet = sealed(&ours, beacons[i], 1);
        struct beacon read;
        assert_true(opens(&ours, buffer_view(&packet), &read));
        assert_true(node_id_equal(&read.sender, &beacons[i]->sender));
        assert_int_equal(read.is_isolated, beacons[i]->is_isolated);
        assert_false(opens(&theirs, buffer_view(&packet), &read));
        buffer_deinit(&packet);
    }
}

// Two beacons of one node must look unrelated, and have the fixed size that prevents amplification.
static void beacons_are_unlinkable(void **state)
{
    (void)state;
    struct buffer one = sealed(&ours, &isolated, 1), other = sealed(&ours, &isolated, 2);
    size_t alike = 0;
    assert_int_equal(one.size, BEACON_SIZE);
    assert_int_equal(other.size, BEACON_SIZE);
    for (size_t i = 1 + DATAGRAM_NONCE_SIZE; i < BEACON_SIZE; i++)
        alike += one.data[i] == other.data[i];
    assert_in_range(alike, 0, 8); // each byte matches by chance with probability 1/256
    buffer_deinit(&one);
    buffer_deinit(&other);
}

static void modified_beacon_is_rejected(void **state)
{
    (void)state;
    struct buffer packet = sealed(&ours, &isolated, 1);
    struct beacon read;
    for (size_t i = 0; i < packet.size; i++) {
        packet.data[i] ^= 1;
        assert_false(opens(&ours, buffer_view(&packet), &read));
        packet.data[i] ^= 1;
        assert_false(opens(&ours, bytes_of(packet.data, i), &read));
    }
    buffer_deinit(&packet);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_own_fleet_can_read_a_beacon),
        cmocka_unit_test(beacons_are_unlinkable),
        cmocka_unit_test(modified_beacon_is_rejected),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
