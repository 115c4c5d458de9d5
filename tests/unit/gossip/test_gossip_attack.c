// test_gossip_attack.c - attacks on gossip: malicious members, cloned nodes, replays and random packets.
#include "tests/unit/support/support_gossip.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct support_fleet *formed(size_t count, uint64_t seed)
{
    struct support_fleet *fleet = support_fleet_new(count, seed);
    support_fleet_form(fleet);
    support_fleet_run(fleet, 3000 + 2000 * count);
    return fleet;
}

static bool any_marks_dead(const struct support_fleet *fleet, size_t subject)
{
    for (size_t i = 0; i < fleet->count; i++)
        if (i != subject && support_fleet_view(fleet, i, subject)->state == MEMBERS_DEAD)
            return true;
    return false;
}

static void suspicion_flood_from_one_member_causes_no_death(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 1);
    struct buffer forged = {0};
    for (size_t time = 0; time < 600; time++) { // for 60 s, sent to every node except the victim
        for (size_t to = 1; to < 4; to++) {
            buffer_clear(&forged);
            support_fleet_sign_suspicion(fleet, 0, 4, &forged);
            support_fleet_inject(fleet, 0, to, buffer_view(&forged));
        }
        support_fleet_run(fleet, 100);
        assert_false(any_marks_dead(fleet, 4));
    }
    uint64_t incarnation = support_fleet_view(fleet, 4, 4)->incarnation;
    printf("    60 s of false suspicions by one member: refuted %llu times\n",
           (unsigned long long)incarnation - 1);
    assert_in_range(incarnation, 2, 60 * 1000 / 200 + 2); // refutations are rate-limited
    support_fleet_run(fleet, 5000);
    assert_true(support_all_count(fleet, 4));
    buffer_deinit(&forged);
    support_fleet_free(fleet);
}

static void single_accuser_gets_the_maximum_timeout(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 2);
    struct buffer forged = {0};
    support_fleet_sign_suspicion(fleet, 0, 4, &forged);
    for (size_t to = 0; to < 4; to++) // the victim is cut off, but has no second accuser yet
        fleet->is_cut[to][4] = fleet->is_cut[4][to] = true;
    support_fleet_inject(fleet, 0, 1, buffer_view(&forged));
    const struct members_node *victim = support_fleet_view(fleet, 1, 4);
    assert_int_equal(victim->state, MEMBERS_SUSPECT);
    // Only the clock of node 1 runs on. Its outputs are discarded, so it signs no suspicion of its own.
    struct gossip *gossip = fleet->nodes[1].gossip;
    struct gossip_output output;
    const uint64_t since_ms = victim->state_ms;
    for (uint64_t ms = since_ms; victim->state == MEMBERS_SUSPECT && ms < since_ms + 60000; ms++) {
        gossip_advance(gossip, ms, (int64_t)ms, 0);
        while (gossip_next_output(gossip, &output))
            continue;
    }
    assert_int_equal(victim->state, MEMBERS_DEAD);
    assert_int_equal(victim->state_ms, since_ms + SUSPICION_MAX_FACTOR * suspicion_minimum_ms(5));
    buffer_deinit(&forged);
    support_fleet_free(fleet);
}

static void the_largest_incarnation_is_refused(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 3);
    struct buffer claim = {0};
    support_fleet_sign_alive(fleet, 4, UINT64_MAX, &claim); // signed by an attacker with the key of node 4
    for (size_t to = 0; to < 5; to++)
        support_fleet_inject(fleet, 2, to, buffer_view(&claim));
    support_fleet_run(fleet, 5000);
    for (size_t i = 0; i < fleet->count; i++)
        assert_in_range(support_fleet_view(fleet, i, 4)->incarnation, 1, 10);
    assert_true(support_converged(fleet, 0));
    buffer_deinit(&claim);
    support_fleet_free(fleet);
}

static void clone_with_the_same_key_is_detected(void **state)
{
    (void)state;
    struct support_fleet *fleet = support_fleet_new(6, 4);
    fleet->count = 5;
    support_fleet_form(fleet);
    support_fleet_run(fleet, 10000);
    assert_int_equal(fleet->nodes[4].clone_count, 0);
    fleet->count = 6;
    support_fleet_clone(fleet, 5, 4);
    support_fleet_start(fleet, 5, 0);
    support_fleet_run(fleet, 10000);
    assert_true(fleet->nodes[4].clone_count + fleet->nodes[5].clone_count > 0);
    support_fleet_free(fleet);
}

static void node_restored_from_old_disk_sees_its_newer_claims(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 5);
    for (size_t time = 0; time < 3; time++) {
        support_fleet_kill(fleet, 4);
        support_fleet_start(fleet, 4, 0);
        support_fleet_run(fleet, 3000);
    }
    // Claims from earlier generations are not mistaken for a clone
    assert_int_equal(fleet->nodes[4].clone_count, 0);
    support_fleet_kill(fleet, 4);
    support_fleet_forget(fleet, 4);
    fleet->nodes[4].generation = 1;
    support_fleet_start(fleet, 4, 0);
    support_fleet_run(fleet, 5000);
    assert_true(fleet->nodes[4].clone_count > 0);
    support_fleet_free(fleet);
}

static void unsolicited_acks_are_ignored(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 6);
    struct buffer wire = {0};
    support_fleet_kill(fleet, 4);
    for (size_t time = 0; time < 100; time++) { // an attacker keeps replaying acks from the dead node
        struct packet ack = {.type = PACKET_ACK, .sequence = (uint32_t)time};
        buffer_clear(&wire);
        packet_encode(&ack, &wire);
        for (size_t to = 0; to < 4; to++)
            support_fleet_send(fleet, 4, to, buffer_view(&wire));
        support_fleet_run(fleet, 100);
    }
    assert_true(support_all_know_dead(fleet, 4));
    buffer_deinit(&wire);
    support_fleet_free(fleet);
}

static void a_relayed_ack_counts_only_from_a_helper_that_was_asked(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 7);
    struct buffer wire = {0};
    support_fleet_kill(fleet, 4);
    for (size_t time = 0; time < 100; time++) {
        struct packet relayed = {.type = PACKET_RELAYED, .sequence = (uint32_t)time};
        buffer_clear(&wire);
        packet_encode(&relayed, &wire);
        support_fleet_send(fleet, 3, 0, buffer_view(&wire));
        support_fleet_run(fleet, 100);
    }
    assert_true(support_all_know_dead(fleet, 4));
    buffer_deinit(&wire);
    support_fleet_free(fleet);
}

static void zero_timeout_requests_produce_no_suspicions(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 11);
    struct buffer wire = {0};
    size_t before = 0;
    for (size_t i = 0; i < fleet->count; i++)
        before += fleet->nodes[i].suspicions_signed;
    for (uint32_t time = 0; time < 100;
         time++) { // request indirect probes of node 4 with a timeout of 0 or 1 ms
        struct packet ask = {
            .type = PACKET_PING_REQ, .sequence = time, .target = fleet->nodes[4].id, .wait_ms = time % 2};
        buffer_clear(&wire);
        packet_encode(&ask, &wire);
        for (size_t to = 1; to < 4; to++)
            support_fleet_send(fleet, 0, to, buffer_view(&wire));
        support_fleet_run(fleet, 100);
    }
    for (size_t i = 0; i < fleet->count; i++)
        before -= fleet->nodes[i].suspicions_signed;
    assert_int_equal(before, 0);
    buffer_deinit(&wire);
    support_fleet_free(fleet);
}

static void corrections_of_stale_claims_are_rate_limited(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 12);
    struct buffer old_claim = {0};
    support_fleet_sign_alive(fleet, 4, 1, &old_claim);
    support_fleet_kill(fleet, 4);
    support_fleet_start(fleet, 4, 0);
    support_fleet_run(fleet, 5000);
    fleet->nodes[1].sent_packets = 0;
    for (size_t time = 0; time < 1000; time++) { // 1000 stale claims within one second
        support_fleet_inject(fleet, 0, 1, buffer_view(&old_claim));
        support_fleet_run(fleet, 1);
    }
    assert_in_range(fleet->nodes[1].sent_packets, 1, 15);
    buffer_deinit(&old_claim);
    support_fleet_free(fleet);
}

static void suspicion_from_non_member_is_ignored(void **state)
{
    (void)state;
    struct support_fleet *fleet = support_fleet_new(6, 8);
    struct buffer forged = {0};
    fleet->count = 5;
    support_fleet_form(fleet);
    support_fleet_run(fleet, 10000);
    struct member_suspicion suspicion = {.target = fleet->nodes[4].id, .generation = 1, .incarnation = 1};
    struct buffer body = {0};
    member_suspicion_encode(&suspicion, &body);
    // Node 5 was never a member
    envelope_sign(&fleet->nodes[5].signer, ENVELOPE_SUSPICION, buffer_view(&body), &forged);
    support_fleet_inject(fleet, 0, 1, buffer_view(&forged));
    assert_int_equal(support_fleet_view(fleet, 1, 4)->state, MEMBERS_ALIVE);
    buffer_deinit(&body);
    buffer_deinit(&forged);
    support_fleet_free(fleet);
}

static void random_packets_change_nothing(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 9);
    for (size_t time = 0; time < 20000; time++) {
        uint8_t noise[64];
        for (size_t i = 0; i < sizeof noise; i++)
            noise[i] = (uint8_t)random_u64(&fleet->random);
        if (time % 2)
            noise[0] = (uint8_t)(1 + noise[0] % 6);
        support_fleet_send(fleet, 3, 1, bytes_of(noise, (size_t)random_below(&fleet->random, sizeof noise)));
        support_fleet_run(fleet, 1);
    }
    support_fleet_run(fleet, 3000);
    assert_true(support_converged(fleet, 0));
    support_fleet_free(fleet);
}

static void unverified_address_gets_no_rumors(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 10);
    struct buffer claim = {0};
    struct address true_address = fleet->nodes[4].address;
    fleet->nodes[4].address = (struct address){.ip = {192, 0, 2, 1}, .ip_size = 4, .port = 9};
    support_fleet_sign_alive(fleet, 4, 2, &claim); // node 4 advertises a third party's address
    fleet->nodes[4].address = true_address;
    support_fleet_inject(fleet, 4, 0, buffer_view(&claim));
    assert_int_equal(support_fleet_view(fleet, 0, 4)->reached.ip_size, 0);
    for (size_t time = 0; time < 20; time++) {
        uint8_t data[64] = {(uint8_t)(time + 1)};
        struct rumor_input news = {.class = RUMOR_APP, .data = bytes_of(data, sizeof data), .urgent = true};
        struct gossip_output output;
        news.key.b[0] = data[0];
        support_fleet_run(fleet, 50);
        assert_int_equal(gossip_spread(fleet->nodes[0].gossip, &news), 0);
        while (gossip_next_output(fleet->nodes[0].gossip, &output))
            if (output.kind == GOSSIP_SEND && output.address.ip[0] == 192)
                assert_int_not_equal(output.data.data[0], PACKET_RUMORS);
    }
    buffer_deinit(&claim);
    support_fleet_free(fleet);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(suspicion_flood_from_one_member_causes_no_death),
        cmocka_unit_test(single_accuser_gets_the_maximum_timeout),
        cmocka_unit_test(the_largest_incarnation_is_refused),
        cmocka_unit_test(clone_with_the_same_key_is_detected),
        cmocka_unit_test(node_restored_from_old_disk_sees_its_newer_claims),
        cmocka_unit_test(unsolicited_acks_are_ignored),
        cmocka_unit_test(a_relayed_ack_counts_only_from_a_helper_that_was_asked),
        cmocka_unit_test(zero_timeout_requests_produce_no_suspicions),
        cmocka_unit_test(corrections_of_stale_claims_are_rate_limited),
        cmocka_unit_test(suspicion_from_non_member_is_ignored),
        cmocka_unit_test(random_packets_change_nothing),
        cmocka_unit_test(unverified_address_gets_no_rumors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
