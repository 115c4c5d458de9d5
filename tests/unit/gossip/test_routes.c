// test_routes.c - failure detection and gossip where not every node reaches every other: stars, bridges,
// firewalls and lossy streams.
#include "gossip/state.h"
#include "tests/unit/support/support_gossip.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { HUB = 0, COUNT = 31, SEED_COUNT = 2 };

typedef void shape_network(struct support_fleet *fleet);

static void cut(struct support_fleet *fleet, size_t one, size_t other)
{
    fleet->is_cut[one][other] = fleet->is_cut[other][one] = true;
}

static void star(struct support_fleet *fleet)
{
    for (size_t i = 1; i < fleet->count; i++)
        for (size_t k = 1; k < i; k++)
            cut(fleet, i, k);
}

// Odd and even nodes reach each other only through node 0.
static void bridge(struct support_fleet *fleet)
{
    for (size_t i = 1; i < fleet->count; i += 2)
        for (size_t k = 2; k < fleet->count; k += 2)
            cut(fleet, i, k);
}

static void missing_wire(struct support_fleet *fleet)
{
    cut(fleet, 1, 2);
}

// All but three nodes are behind NAT, which also keeps them from reaching each other.
static void nat(struct support_fleet *fleet)
{
    for (size_t i = 3; i < fleet->count; i++) {
        fleet->nodes[i].has_firewall = true;
        for (size_t k = 3; k < i; k++)
            cut(fleet, i, k);
    }
}

static void firewalls(struct support_fleet *fleet)
{
    for (size_t i = 1; i < fleet->count; i++)
        fleet->nodes[i].has_firewall = true;
}

static void no_udp(struct support_fleet *fleet)
{
    fleet->has_streams = true;
    for (size_t i = 0; i < fleet->count; i++)
        for (size_t k = 0; k < fleet->count; k++)
            fleet->is_blocked[i][k] = true;
}

static const struct {
    const char *name;
    shape_network *apply;
} SHAPES[] = {{"star", star},
              {"bridge", bridge},
              {"missing wire", missing_wire},
              {"NAT", nat},
              {"firewalls", firewalls}};

static struct support_fleet *formed(size_t count, uint64_t seed, shape_network *shape)
{
    struct support_fleet *fleet = support_fleet_new(count, seed);
    support_fleet_form(fleet);
    support_fleet_run(fleet, 3000 + 2000 * count);
    fleet->forwards = true;
    shape(fleet);
    return fleet;
}

static void assert_stays_whole(struct support_fleet *fleet, uint64_t ms)
{
    support_fleet_run(fleet, ms);
    assert_int_equal(fleet->false_deaths, 0);
    assert_true(support_converged(fleet, 0));
}

static void restart(struct support_fleet *fleet, size_t i, uint64_t down_ms)
{
    support_fleet_kill(fleet, i);
    support_fleet_run(fleet, down_ms);
    support_fleet_start(fleet, i, SUPPORT_NOBODY);
}

static void no_shape_causes_a_false_death(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(SHAPES) * SEED_COUNT; i++) {
        struct support_fleet *fleet = formed(COUNT, i, SHAPES[i % COUNT_OF(SHAPES)].apply);
        assert_stays_whole(fleet, 180000);
        restart(fleet, 7, 1000);
        assert_stays_whole(fleet, 20000);
        restart(fleet, 8, 45000);
        assert_in_range(support_fleet_run_until(fleet, support_converged, 0, 60000), 0, 6000);
        assert_stays_whole(fleet, 60000);
        support_fleet_free(fleet);
    }
}

static void fleet_forms_in_every_shape(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(SHAPES); i++) {
        struct support_fleet *fleet = support_fleet_new(COUNT, 40 + i);
        SHAPES[i].apply(fleet);
        support_fleet_form(fleet);
        assert_stays_whole(fleet, 120000);
        support_fleet_free(fleet);
    }
}

static void fleet_settles_after_the_hub_restarts(void **state)
{
    (void)state;
    static const uint64_t DOWN_MS[] = {500, 3000, 8000, 60000};
    for (size_t i = 0; i < COUNT_OF(SHAPES); i++) {
        struct support_fleet *fleet = formed(COUNT, 50 + i, SHAPES[i].apply);
        uint64_t worst_ms = 0;
        for (size_t k = 0; k < COUNT_OF(DOWN_MS); k++) {
            support_fleet_run(fleet, 60000);
            restart(fleet, HUB, DOWN_MS[k]);
            const uint64_t took_ms = support_fleet_run_until(fleet, support_converged, 0, 60000);
            worst_ms = MAX_OF(worst_ms, took_ms);
            support_fleet_run(fleet, 10000);
            fleet->false_deaths = 0; // without the hub the fleet really was partitioned
            assert_stays_whole(fleet, 30000);
        }
        print_message("    %-14s whole again after the hub's restart %6llu ms\n", SHAPES[i].name,
                      (unsigned long long)worst_ms);
        assert_in_range(worst_ms, 0, 10000);
        support_fleet_free(fleet);
    }
}

static uint64_t mean_detection_ms(struct support_fleet *fleet)
{
    enum { VICTIM_COUNT = 6 };
    uint64_t sum_ms = 0;
    support_fleet_run(fleet, 70000);
    for (size_t victim = 4; victim < 4 + VICTIM_COUNT; victim++) {
        support_fleet_kill(fleet, victim);
        uint64_t took_ms = support_fleet_run_until(fleet, support_all_know_dead, victim, 60000);
        assert_in_range(took_ms, 0, 12000);
        sum_ms += took_ms;
        support_fleet_run(fleet, 5000);
    }
    support_fleet_free(fleet);
    return sum_ms / VICTIM_COUNT;
}

static void mesh(struct support_fleet *fleet)
{
    (void)fleet;
}

static void real_death_is_detected_about_as_fast_as_in_a_mesh(void **state)
{
    (void)state;
    const uint64_t mesh_ms = mean_detection_ms(formed(COUNT, 60, mesh));
    for (size_t i = 0; i < COUNT_OF(SHAPES); i++) {
        uint64_t took_ms = mean_detection_ms(formed(COUNT, 60, SHAPES[i].apply));
        print_message("    %-14s death known to all %6llu ms (mesh %llu ms)\n", SHAPES[i].name,
                      (unsigned long long)took_ms, (unsigned long long)mesh_ms);
        assert_in_range(took_ms, 0, mesh_ms * 3 / 2);
    }
}

static bool all_have_rumors(const struct support_fleet *fleet, size_t count)
{
    for (size_t i = 0; i < fleet->count; i++)
        if (i != 5 && fleet->nodes[i].rumor_count < count)
            return false;
    return true;
}

static bool all_know_left(const struct support_fleet *fleet, size_t subject)
{
    for (size_t i = 0; i < fleet->count; i++)
        if (support_fleet_view(fleet, i, subject)->state != MEMBERS_LEFT)
            return false;
    return true;
}

static void rumors_from_a_spoke_reach_all_spokes_at_once(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer leave = {0};
    struct support_fleet *fleet = formed(COUNT, 70, star);
    support_fleet_run(fleet, 5000);
    for (uint8_t number = 1; number <= 20; number++) {
        const struct rumor_input rumor = {
            .class = RUMOR_APP, .key = {{number}}, .data = bytes_of(&number, 1), .urgent = true};
        support_fleet_run(fleet, 6000);
        assert_int_equal(gossip_spread(fleet->nodes[5].gossip, &rumor), 0);
        support_fleet_flush(fleet, 5);
        assert_in_range(support_fleet_run_until(fleet, all_have_rumors, number, 1000), 0, 50);
    }
    support_fleet_sign_leave(fleet, 9, &leave);
    support_fleet_inject(fleet, SUPPORT_NOBODY, 9, buffer_view(&leave));
    assert_in_range(support_fleet_run_until(fleet, all_know_left, 9, 1000), 0, 50);
    support_fleet_free(fleet);
}

static void relay_hint_follows_the_route(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(6, 80, star);
    const struct gossip *spoke = fleet->nodes[1].gossip;
    struct node_id relay;
    support_fleet_run(fleet, 12000);
    assert_true(gossip_relay_hint(spoke, &fleet->nodes[2].id, &relay));
    assert_true(node_id_equal(&relay, &fleet->nodes[HUB].id));
    assert_false(gossip_relay_hint(spoke, &fleet->nodes[HUB].id, &relay));
    memset(fleet->is_cut, 0, sizeof fleet->is_cut);
    support_fleet_run(fleet, 12000);
    assert_false(gossip_relay_hint(spoke, &fleet->nodes[2].id, &relay));
    for (size_t i = 1; i < fleet->count; i++)
        assert_false(support_fleet_view(fleet, HUB, i)->route.is_dependent);
    support_fleet_free(fleet);
}

// A spoke accepts a suspicion before it knows of any relay. It must look at the suspect again before the
// timeout.
static void suspect_is_probed_once_a_relay_is_known(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer suspicion = {0};
    struct support_fleet *fleet = formed(8, 85, star);
    support_fleet_sign_suspicion(fleet, 3, 2, &suspicion);
    support_fleet_inject(fleet, 3, 1, buffer_view(&suspicion));
    const struct members_node *suspect = support_fleet_view(fleet, 1, 2);
    assert_int_equal(suspect->state, MEMBERS_SUSPECT);
    assert_false(fleet->nodes[1].gossip->members.routes.has_relay);
    assert_in_range(suspect->timer.due_ms, 0, suspect->state_ms + profile_interval_ms(PROFILE_LAN));
    assert_stays_whole(fleet, 30000);
    support_fleet_free(fleet);
}

// The hub reports an ack for every probe that is pending at a spoke, with a proof that it made up.
static void lying_relay_cannot_hide_a_death(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(4, 90, star);
    support_fleet_run(fleet, 12000);
    support_fleet_kill(fleet, 3);
    for (size_t step = 0; step < 1000; step++) {
        const struct probe *probe = &fleet->nodes[1].gossip->probe;
        for (size_t i = 0; i < probe->pending_count; i++) {
            CLEANUP(buffer_deinit) struct buffer items = {0}, wire = {0};
            packet_add_item(&items, PACKET_PROOF, bytes_of_text("12345678"));
            packet_encode(&(struct packet){.type = PACKET_RELAYED,
                                           .sequence = probe->pending[i].sequence,
                                           .items = buffer_view(&items)},
                          &wire);
            support_fleet_send(fleet, HUB, 1, buffer_view(&wire));
        }
        support_fleet_run(fleet, 10);
    }
    assert_true(fleet->nodes[1].suspicions_signed > 0);
    assert_true(support_all_know_dead(fleet, 3));
    support_fleet_free(fleet);
}

// The hub has held back messages of a relayed stream, and passes them on one by one after their sender died.
static void delayed_stream_data_cannot_hide_a_death(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(3, 95, star);
    support_fleet_run(fleet, 12000);
    support_fleet_kill(fleet, 2);
    for (size_t step = 0; step < 100; step++) {
        gossip_stream_active(fleet->nodes[1].gossip, &fleet->nodes[2].id, &fleet->nodes[HUB].id);
        support_fleet_run(fleet, 100);
    }
    assert_true(support_all_know_dead(fleet, 2));
    support_fleet_free(fleet);
}

static void lossy_star_stays_whole(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(COUNT, 100, star);
    fleet->loss_permille = 100;
    assert_stays_whole(fleet, 60000);
    fleet->loss_permille = 200;
    assert_stays_whole(fleet, 180000);
    support_fleet_free(fleet);
}

static void fleet_without_udp_survives_thirty_percent_loss(void **state)
{
    (void)state;
    for (uint64_t seed = 110; seed < 130; seed++) {
        struct support_fleet *fleet = formed(2 + seed % 2 * 3, seed, no_udp);
        support_fleet_run(fleet, fleet->count == 2 ? 3000 : 0);
        fleet->loss_permille = 300;
        assert_stays_whole(fleet, 300000);
        support_fleet_kill(fleet, 1);
        assert_in_range(support_fleet_run_until(fleet, support_all_know_dead, 1, 60000), 0, 35000);
        support_fleet_free(fleet);
    }
}

// A node that receives nothing keeps sending pings. They must not count as evidence that it works.
static void deaf_node_is_declared_dead(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(5, 140, mesh);
    for (size_t i = 0; i < fleet->count; i++)
        fleet->is_cut[i][2] = true;
    assert_in_range(support_fleet_run_until(fleet, support_all_know_dead, 2, 60000), 0, 8000);
    support_fleet_free(fleet);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_shape_causes_a_false_death),
        cmocka_unit_test(fleet_forms_in_every_shape),
        cmocka_unit_test(fleet_settles_after_the_hub_restarts),
        cmocka_unit_test(real_death_is_detected_about_as_fast_as_in_a_mesh),
        cmocka_unit_test(rumors_from_a_spoke_reach_all_spokes_at_once),
        cmocka_unit_test(relay_hint_follows_the_route),
        cmocka_unit_test(suspect_is_probed_once_a_relay_is_known),
        cmocka_unit_test(lying_relay_cannot_hide_a_death),
        cmocka_unit_test(delayed_stream_data_cannot_hide_a_death),
        cmocka_unit_test(lossy_star_stays_whole),
        cmocka_unit_test(fleet_without_udp_survives_thirty_percent_loss),
        cmocka_unit_test(deaf_node_is_declared_dead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
