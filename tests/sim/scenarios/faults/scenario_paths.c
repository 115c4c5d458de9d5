// scenario_paths.c - nodes that can only dial out, missing wires and stars, in fleets that have been quiet.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/paths.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

static const char START[] = "2026-09-22 10:00:00";
static const char *const DUMP_NAME[] = {"main/dump"};
static const struct definition_trigger AFTER_DUMP = {
    .kind = DEFINITION_AFTER, .jobs = DUMP_NAME, .job_count = 1};
static const struct sim_job DUMP = {.name = "dump", .every_ms = HOURS(1000), .node = "n1"};
static const struct sim_job UPLOAD = {
    .name = "upload", .waits = &AFTER_DUMP, .node = "n2", .catch_up_within_ms = SECONDS(45)};

struct shown { // a row of `members`
    const struct sim_node *of;
    enum control_path path;
    char via[NAME_SIZE];
};

static void note_path(const struct control_reply *reply, void *context)
{
    struct shown *shown = context;
    if (reply->kind != CONTROL_REPLY_MEMBER ||
        !node_id_equal(&reply->is.member.node, &shown->of->identity->id))
        return;
    shown->path = reply->is.member.path;
    snprintf(shown->via, sizeof shown->via, "%s", reply->is.member.via);
}

static struct shown path_of(struct sim *sim, size_t from, size_t to)
{
    struct shown shown = {.of = sim->nodes[to]};
    scenario_request(sim->nodes[from], &(struct control_request){.kind = CONTROL_MEMBERS}, note_path, &shown);
    return shown;
}

static void count_unreachable(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->unreachable_count;
}

// Asserts that every live node answers a query from `node` in time.
static void assert_all_answer(struct sim_node *node)
{
    size_t count = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_QUEUE, .job = "", .limit = 10},
                     count_unreachable, &count);
    assert_int_equal(count, 0);
}

static void assert_upload_follows_dump(struct sim *sim, uint64_t within_ms)
{
    const size_t count = scenario_starts(sim, "upload");
    scenario_run_now(sim->nodes[0], "dump");
    sim_run(sim, within_ms);
    assert_int_equal(scenario_starts(sim, "upload"), count + 1);
}

static struct sim *begin_with_chain(uint64_t seed, size_t node_count)
{
    struct sim *sim = scenario_begin(seed, node_count, START);
    scenario_define(sim->nodes[0], &DUMP);
    scenario_define(sim->nodes[0], &UPLOAD);
    sim_run(sim, SECONDS(10));
    return sim;
}

static void new_job_starts_although_its_replicas_cannot_be_dialled(void **state)
{
    (void)state;
    for (enum sim_firewall_kind kind = SIM_FIREWALL_DROP; kind <= SIM_FIREWALL_SYMMETRIC_NAT; kind++) {
        struct sim *sim = scenario_begin(kind, 5, START);
        sim_run(sim, 2 * LINKS_IDLE_MS); // a link from the fleet's start would outlast a new firewall
        for (size_t i = 1; i < 5; i++)
            sim_firewall_set(sim->nodes[i], kind);
        sim_run(sim, MINUTES(11));
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "hub", .every_ms = 5000, .node = "n1"});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "edge", .every_ms = 5000, .node = "n2"});
        sim_run(sim, SECONDS(31));
        assert_in_range(scenario_starts(sim, "hub"), 6, 7);
        assert_in_range(scenario_starts(sim, "edge"), 6, 7);
        for (size_t i = 0; i < 5; i++)
            assert_all_answer(sim->nodes[i]);
        sim_run(sim, SECONDS(20));
        assert_int_equal(path_of(sim, 0, 1).path, CONTROL_PATH_OUTBOUND_ONLY);
        assert_int_equal(path_of(sim, 1, 1).path, CONTROL_PATH_OUTBOUND_ONLY);
        assert_int_equal(path_of(sim, 1, 0).path, CONTROL_PATH_DIRECT);
        assert_string_equal(path_of(sim, 1, 2).via, "n1");
        sim_node_power_cut(sim->nodes[4]);
        sim_run(sim, SECONDS(30));
        assert_int_equal(path_of(sim, 0, 4).path, CONTROL_PATH_OUTBOUND_ONLY); // `doctor` must not test it
        scenario_end(sim);
    }
}

static void node_behind_nat_stays_reachable_while_the_fleet_is_quiet(void **state)
{
    (void)state;
    struct sim *sim = begin_with_chain(5, 6);
    for (size_t i = 0; i < 2; i++) {
        sim_firewall_set(sim->nodes[i], SIM_FIREWALL_SYMMETRIC_NAT);
        sim->nodes[i]->firewall.udp_idle_ms = SECONDS(1); // requests to dial back do not pass
        sim->nodes[i]->firewall.tcp_idle_ms = SECONDS(25);
    }
    sim_run(sim, MINUTES(30));
    assert_upload_follows_dump(sim, SECONDS(4));
    sim_run(sim, MINUTES(11));
    sim_firewall_flush(sim->nodes[1]); // every link of n2 is now dead, and nobody is told
    assert_upload_follows_dump(sim, SECONDS(15));
    sim_run(sim, SECONDS(20));
    for (size_t i = 0; i < 6; i++)
        assert_all_answer(sim->nodes[i]);
    sim_firewall_set(sim->nodes[1], SIM_FIREWALL_NONE);
    sim_run(sim, MINUTES(6));
    assert_int_equal(path_of(sim, 3, 1).path, CONTROL_PATH_DIRECT);
    scenario_end(sim);
}

static void relay_bridges_a_missing_wire_until_it_is_back(void **state)
{
    (void)state;
    struct sim *sim = begin_with_chain(6, 5);
    sim_net_cut_wire(sim, 0, 1);
    assert_upload_follows_dump(sim, SECONDS(8));
    const struct shown first = path_of(sim, 0, 1);
    assert_int_equal(first.path, CONTROL_PATH_RELAYED);
    sim_node_power_cut(sim->nodes[first.via[1] - '1']);
    assert_upload_follows_dump(sim, SECONDS(15));
    const struct shown second = path_of(sim, 0, 1);
    assert_true(second.path == CONTROL_PATH_RELAYED && strcmp(second.via, first.via) != 0);
    sim_net_heal_all(sim);
    sim_run(sim, PATHS_REDIAL_MS_MAX + SECONDS(10));
    assert_int_equal(path_of(sim, 0, 1).path, CONTROL_PATH_DIRECT);
    assert_upload_follows_dump(sim, SECONDS(3));
    scenario_end(sim);
}

static void thirty_spokes_reach_each_other_through_the_hub(void **state)
{
    (void)state;
    enum { HUB = 17, COUNT = 31 };
    struct sim *sim = begin_with_chain(7, COUNT);
    sim_run(sim, SECONDS(90));
    sim_net_star(sim, HUB);
    sim_run(sim, MINUTES(2));
    assert_upload_follows_dump(sim, SECONDS(4));
    for (size_t i = 0; i < COUNT; i++)
        assert_all_answer(sim->nodes[i]);
    for (size_t i = 1; i < COUNT; i++)
        assert_string_equal(path_of(sim, 0, i).via, i == HUB ? "" : "n18");
    scenario_end(sim);
}

static void quiet_fleet_shows_its_current_paths(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 5, START);
    sim_net_star(sim, 3);
    sim_node_power_cut(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(10 + 15)); // the fleet is quiet once the restarted node has pulled the audit log
    for (size_t i = 0; i < 5 * 5; i++) {
        const size_t from = i / 5, to = i % 5;
        assert_int_equal(sim_inspect_count(sim->nodes[from], SIM_COUNT_LINKS), 0);
        assert_string_equal(path_of(sim, from, to).via, from == to || from == 3 || to == 3 ? "" : "n4");
    }
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(15));
    for (size_t i = 0; i < 5 * 5; i++)
        assert_int_equal(path_of(sim, i / 5, i % 5).path, CONTROL_PATH_DIRECT);
    scenario_end(sim);
}

static bool has_new_owner(struct sim *sim, void *old)
{
    const struct sim_node *owner = scenario_owner(sim, "daily");
    return owner && owner != old;
}

// Returns the time from the owner's death to the end of the takeover, with a firewall on one replica.
static uint64_t failover_ms(uint64_t seed, enum sim_firewall_kind kind)
{
    struct sim *sim = scenario_begin(seed, 3, START);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "daily", .every_ms = HOURS(24)});
    sim_run(sim, SECONDS(10));
    struct sim_node *owner = scenario_owner(sim, "daily");
    sim_firewall_set(sim->nodes[(owner->index + 1 + seed % 2) % 3], kind);
    sim_run(sim, MINUTES(3));
    sim_node_power_cut(owner);
    const uint64_t took_ms = scenario_wait(sim, has_new_owner, owner, SECONDS(30));
    scenario_end(sim);
    return took_ms;
}

static void failover_is_hardly_slower_with_an_outbound_only_replica(void **state)
{
    (void)state;
    uint64_t direct_ms = 0, firewall_ms = 0, nat_ms = 0;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        direct_ms += failover_ms(seed, SIM_FIREWALL_NONE) / 4;
        firewall_ms += failover_ms(seed, SIM_FIREWALL_DROP) / 4;
        nat_ms += failover_ms(seed, SIM_FIREWALL_NAT) / 4;
    }
    print_message("mean failover: %u ms direct, %u ms with a firewall, %u ms with NAT\n", (unsigned)direct_ms,
                  (unsigned)firewall_ms, (unsigned)nat_ms);
    assert_true(2 * MAX_OF(firewall_ms, nat_ms) <= 3 * direct_ms);
}

static void quiet_fleet_with_direct_links_uses_no_connections(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 5, START);
    sim_run(sim, MINUTES(3));
    const uint64_t before = sim->net->stream_bytes;
    sim_run(sim, MINUTES(10));
    assert_int_equal(sim->net->stream_bytes, before);
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_LINKS), 0);
    scenario_end(sim);
}

static void count_missed(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_MISSED &&
                          reason_code(reply->is.run.reason) == REASON_UPSTREAM_ARRIVED_LATE;
}

static void upstream_result_that_arrives_too_late_is_recorded_as_missed(void **state)
{
    (void)state;
    struct sim *sim = begin_with_chain(9, 3);
    assert_upload_follows_dump(sim, SECONDS(3));
    sim_net_isolate(sim, 1);
    scenario_run_now(sim->nodes[0], "dump");
    sim_run(sim, MINUTES(2));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    size_t count = 0;
    scenario_request(sim->nodes[2],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/upload", .limit = 10},
                     count_missed, &count);
    assert_int_equal(count, 1);
    assert_int_equal(scenario_starts(sim, "upload"), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_job_starts_although_its_replicas_cannot_be_dialled),
        cmocka_unit_test(node_behind_nat_stays_reachable_while_the_fleet_is_quiet),
        cmocka_unit_test(relay_bridges_a_missing_wire_until_it_is_back),
        cmocka_unit_test(thirty_spokes_reach_each_other_through_the_hub),
        cmocka_unit_test(quiet_fleet_shows_its_current_paths),
        cmocka_unit_test(failover_is_hardly_slower_with_an_outbound_only_replica),
        cmocka_unit_test(quiet_fleet_with_direct_links_uses_no_connections),
        cmocka_unit_test(upstream_result_that_arrives_too_late_is_recorded_as_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
