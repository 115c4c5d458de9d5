// test_bootstrap_introducers.c - bootstrap through introducers when many nodes start at the same time.
#include "tests/unit/support/support_gossip.h"

#include "gossip/bootstrap_introducers.h"
#include "gossip/state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { MANY = 60 };

static struct support_fleet *formed(size_t count, uint64_t seed)
{
    struct support_fleet *fleet = support_fleet_new(count, seed);
    support_fleet_form(fleet);
    support_fleet_run(fleet, 20000);
    return fleet;
}

static size_t packets(const struct support_fleet *fleet)
{
    size_t count = 0;
    for (size_t i = 0; i < fleet->count; i++)
        count += fleet->nodes[i].sent_packets;
    return count;
}

static void restart_all(struct support_fleet *fleet, size_t first)
{
    for (size_t i = 0; i < fleet->count; i++)
        support_fleet_kill(fleet, i);
    support_fleet_run(fleet, 1000);
    for (size_t i = first; i < fleet->count; i++)
        support_fleet_start(fleet, i, SUPPORT_NOBODY);
}

static void mass_restart_avoids_all_to_all_pings(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(MANY, 3);
    restart_all(fleet, 0);
    size_t before = packets(fleet);
    uint64_t took_ms = support_fleet_run_until(fleet, support_converged, 0, 5000);
    size_t sent = packets(fleet) - before;
    printf("    %d start at once: %llu ms, %zu packets\n", MANY, (unsigned long long)took_ms, sent);
    assert_in_range(took_ms, 1, 3000);
    assert_in_range(sent, 1, (size_t)MANY * MANY);
    support_fleet_free(fleet);
}

// The introducers are the nodes with the lowest ids, so those are killed.
static void dead_introducers_are_skipped(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(MANY, 4);
    restart_all(fleet, 0);
    for (size_t i = 0; i < fleet->count; i++) {
        size_t lower = 0;
        for (size_t k = 0; k < fleet->count; k++)
            lower += memcmp(&fleet->nodes[k].id, &fleet->nodes[i].id, sizeof fleet->nodes[i].id) < 0;
        if (lower <= BOOTSTRAP_COUNT)
            support_fleet_kill(fleet, i);
    }
    uint64_t took_ms = support_fleet_run_until(fleet, support_converged, 0, 15000);
    printf("    without introducers: %llu ms\n", (unsigned long long)took_ms);
    assert_in_range(took_ms, 1, 15000);
    support_fleet_free(fleet);
}

static void single_restart_converges_quickly(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(MANY, 5);
    support_fleet_kill(fleet, 7);
    support_fleet_run(fleet, 500);
    support_fleet_start(fleet, 7, SUPPORT_NOBODY);
    uint64_t took_ms = support_fleet_run_until(fleet, support_converged, 0, 5000);
    printf("    single restart: %llu ms\n", (unsigned long long)took_ms);
    assert_in_range(took_ms, 1, 2000);
    support_fleet_free(fleet);
}

static void dead_member_is_probed_when_a_peer_lists_it(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(MANY, 6);
    struct members_node *late = members_find(&fleet->nodes[0].gossip->members, &fleet->nodes[7].id);
    const struct gossip_record listed = {.signer = late->id,
                                         .envelope = buffer_view(&late->record),
                                         .from = fleet->nodes[1].id,
                                         .is_repair = true,
                                         .vouched_ms = GOSSIP_NOT_VOUCHED};
    members_move(&fleet->nodes[0].gossip->members, late, MEMBERS_DEAD, fleet->now_ms);
    assert_true(gossip_has_record(fleet->nodes[0].gossip, &listed));
    support_fleet_flush(fleet, 0);
    assert_in_range(support_fleet_run_until(fleet, support_all_count, 7, 5000), 0, 100);
    support_fleet_free(fleet);
}

static void new_nodes_bootstrap_through_their_inviter(void **state)
{
    (void)state;
    struct support_fleet *fleet = support_fleet_new(MANY, 7);
    for (size_t i = 0; i < MANY; i++) {
        support_fleet_start(fleet, i, i ? 0 : SUPPORT_NOBODY);
        gossip_set_admitted(fleet->nodes[i].gossip, MANY, 0);
    }
    uint64_t took_ms = support_fleet_run_until(fleet, support_converged, 0, 5000);
    printf("    %d for the first time: %llu ms, %zu packets\n", MANY, (unsigned long long)took_ms,
           packets(fleet));
    assert_in_range(took_ms, 1, 1500);
    assert_in_range(packets(fleet), 1, (size_t)MANY * MANY / 2);
    support_fleet_free(fleet);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mass_restart_avoids_all_to_all_pings),
        cmocka_unit_test(dead_introducers_are_skipped),
        cmocka_unit_test(single_restart_converges_quickly),
        cmocka_unit_test(dead_member_is_probed_when_a_peer_lists_it),
        cmocka_unit_test(new_nodes_bootstrap_through_their_inviter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
