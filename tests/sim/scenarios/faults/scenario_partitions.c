// scenario_partitions.c - network partitions and their healing.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_protocol.h"

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/local/control_protocol.h"
#include "proto/peer/message.h"
#include "proto/record/ledger_records.h"

#include <string.h>

static const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(5), .work = {"for=500"}};

static bool tables_are_equal(struct sim *sim, void *context)
{
    (void)context;
    return scenario_tables_equal(sim);
}

// Counts the runs that started on `node` between two times.
static size_t starts_on(const struct sim *sim, size_t node, uint64_t from_ms, uint64_t to_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        count += start->node == node && start->started_ms >= from_ms && start->started_ms < to_ms;
    }
    return count;
}

static void count_duplicate(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN && reply->is.run.is_duplicate;
}

// Counts the rows that `runs --duplicates` marks as duplicates.
static size_t listed_duplicates(struct sim_node *node, const char *job)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = job, .limit = 1000, .duplicates = true};
    size_t count = 0;
    scenario_request(node, &request, count_duplicate, &count);
    return count;
}

// Counts repeated starts of a due time, including correct retries by a node that could not receive the
// result.
static size_t repeated_starts(const struct sim *sim)
{
    const struct sim_start *starts = sim->check->starts;
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        bool is_repeated = false;
        for (size_t k = 0; k < i; k++)
            is_repeated |= starts[k].due_ms == starts[i].due_ms;
        count += is_repeated;
    }
    return count;
}

static void expect_healed(struct sim *sim)
{
    uint64_t took_ms = scenario_wait(sim, tables_are_equal, NULL, SECONDS(10));
    (void)took_ms;
    sim_run(sim, SECONDS(10));
    assert_true(scenario_outcomes_equal(sim, "tick"));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(listed_duplicates(sim->nodes[i], "main/tick"), repeated_starts(sim));
    size_t duplicates = sim->check->duplicate_count;
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim->check->duplicate_count,
                     duplicates); // no new duplicates after the partition has healed
    assert_int_equal(scenario_owner_count(sim, "tick"), 1);
}

static void find_isolated(const struct control_reply *reply, void *context)
{
    *(bool *)context |= (reply->kind == CONTROL_REPLY_STATUS && reply->is.status.isolated) ||
                        (reply->kind == CONTROL_REPLY_MEMBER && reply->is.member.isolated);
}

// Returns whether the node reports itself as isolated in `status` and in its own row of `members`.
static bool is_isolated(struct sim_node *node)
{
    bool status = false, member = false;
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS}, find_isolated, &status);
    scenario_request(node, &(struct control_request){.kind = CONTROL_MEMBERS}, find_isolated, &member);
    assert_int_equal(status, member);
    return status;
}

static void node_without_replies_reports_isolation(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(36, 4, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(10));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_false(is_isolated(sim->nodes[i]));
    scenario_partition(sim, 1, 14);
    sim_run(sim, SECONDS(20));
    assert_true(is_isolated(sim->nodes[0]));
    for (size_t i = 1; i < sim->node_count; i++)
        assert_false(is_isolated(sim->nodes[i]));
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(30));
    assert_false(is_isolated(sim->nodes[0]));
    scenario_end(sim);
}

static void both_sides_of_partition_keep_running(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(30) + sim_random(sim, 5000));
        struct sim_node *owner = scenario_owner(sim, "tick");
        assert_non_null(owner);
        unsigned lone = 1u << owner->index;
        uint64_t cut_ms = sim->now_ms;
        scenario_partition(sim, lone, 7 & ~lone);
        sim_run(sim, SECONDS(60));
        assert_in_range(starts_on(sim, owner->index, cut_ms, sim->now_ms), 11, 13);
        size_t others = starts_on(sim, (owner->index + 1) % 3, cut_ms, sim->now_ms) +
                        starts_on(sim, (owner->index + 2) % 3, cut_ms, sim->now_ms);
        assert_in_range(others, 9, 13);
        sim_net_heal_all(sim);
        assert_true(sim->check->duplicate_count > 0);
        expect_healed(sim);
        scenario_end(sim);
    }
}

static void one_way_partition_heals(void **state)
{
    (void)state;
    for (uint64_t seed = 11; seed <= 16; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(30) + sim_random(sim, 5000));
        struct sim_node *owner = scenario_owner(sim, "tick");
        assert_non_null(owner);
        for (size_t other = 0; other < 3; other++) {
            if (other == owner->index)
                continue;
            if (seed % 2) // block either the owner's outgoing or its incoming traffic
                sim_net_cut(sim, owner->index, other);
            else
                sim_net_cut(sim, other, owner->index);
        }
        sim_run(sim, SECONDS(60));
        sim_net_heal_all(sim);
        expect_healed(sim);
        scenario_end(sim);
    }
}

static void one_broken_link_causes_no_duplicates(void **state)
{
    (void)state;
    for (uint64_t seed = 21; seed <= 24; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(30));
        scenario_partition(sim, 1u << (seed % 3),
                           1u << ((seed + 1) % 3)); // both can still reach the third node
        sim_run(sim, MINUTES(3));
        assert_int_equal(sim->check->duplicate_count, 0);
        sim_net_heal_all(sim);
        expect_healed(sim);
        scenario_end(sim);
    }
}

// No node is dead, so takeover replies must come over the broken link or through the third node.
static void jobs_added_during_broken_link_settle_after_repair(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    struct sim *sim = scenario_begin(25, 3, "2026-09-22 10:00:00");
    scenario_partition(sim, 1, 2); // n3 can reach both
    sim_run(sim, SECONDS(20));
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const struct sim_job job = {.name = names[i], .every_ms = SECONDS(10), .work = {"for=300"}};
        scenario_define(sim->nodes[2], &job);
    }
    sim_run(sim, MINUTES(3));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        assert_true(scenario_count(sim->nodes[0], names[i], LEDGER_OK) > 0);
        assert_true(scenario_outcomes_equal(sim, names[i]));
        assert_int_equal(scenario_owner_count(sim, names[i]), 1);
    }
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

static void jobs_added_during_broken_link_start_through_relay(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    for (uint64_t seed = 31; seed <= 34; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        if (seed % 2)
            sim_run(sim, SECONDS(20)); // lets the nodes connect before the link breaks
        scenario_partition(sim, 1, 2);
        for (size_t i = 0; i < COUNT_OF(names); i++) {
            const struct sim_job job = {.name = names[i], .every_ms = SECONDS(10), .work = {"for=300"}};
            scenario_define(sim->nodes[2], &job);
        }
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < COUNT_OF(names); i++)
            assert_int_equal(scenario_owner_count(sim, names[i]), 1);
        sim_run(sim, MINUTES(2));
        for (size_t i = 0; i < COUNT_OF(names); i++)
            assert_true(scenario_starts(sim, names[i]) >= 12);
        assert_int_equal(sim->check->duplicate_count, 0);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(1));
        for (size_t i = 0; i < COUNT_OF(names); i++)
            assert_true(scenario_outcomes_equal(sim, names[i]));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

static bool is_paused_at(const struct sim_node *node, const char *job)
{
    return sim_inspect_records(node, job).is_paused;
}

static void a_pause_beats_the_resume_of_an_older_one(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 4, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(20));
    struct hash older = scenario_pause(sim->nodes[0], "tick");
    sim_run(sim, SECONDS(10));
    scenario_partition(sim, 3, 12);
    sim_run(sim, SECONDS(20));
    scenario_pause(sim->nodes[0], "tick");
    assert_int_equal(sim_client_put(sim, sim->nodes[2], sim_job_resume(sim, "tick", &older)), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(20));
    assert_true(is_paused_at(sim->nodes[0], "main/tick"));
    assert_false(is_paused_at(sim->nodes[2], "main/tick"));
    sim_net_heal_all(sim);
    scenario_wait(sim, tables_are_equal, NULL, SECONDS(10));
    size_t starts = scenario_starts(sim, "tick");
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "tick"), starts);
    for (size_t i = 0; i < 4; i++)
        assert_true(is_paused_at(sim->nodes[i], "main/tick"));
    scenario_end(sim);
}

static void delete_beats_edit_of_same_incarnation(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(32, 4, "2026-09-22 10:00:00");
    struct sim_job job = tick;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(20));
    scenario_partition(sim, 3, 12);
    sim_run(sim, SECONDS(20));
    job.work[0] = "for=700";
    scenario_define(sim->nodes[0], &job);
    scenario_delete(sim->nodes[2], "tick");
    sim_run(sim, SECONDS(20));
    sim_net_heal_all(sim);
    scenario_wait(sim, tables_are_equal, NULL, SECONDS(10));
    size_t starts = scenario_starts(sim, "tick");
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "tick"), starts);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(sim_inspect_records(sim->nodes[i], "main/tick").incarnation, 2);
    scenario_end(sim);
}

static void changes_reach_node_partitioned_for_an_hour(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(33, 5, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(20));
    scenario_partition(sim, 1, 30);
    sim_run(sim, MINUTES(20));
    scenario_pause(sim->nodes[4], "tick");
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const struct sim_job job = {.name = names[i], .every_ms = HOURS(6), .work = {"for=10"}};
        scenario_define(sim->nodes[i % 4 + 1], &job);
    }
    sim_run(sim, MINUTES(40));
    sim_net_heal_all(sim);
    uint64_t took_ms = scenario_wait(sim, tables_are_equal, NULL, SECONDS(10));
    print_message("tables converged %llu ms after the partition healed\n", (unsigned long long)took_ms);
    scenario_end(sim);
}

// Runs the simulation and asserts throughout that every node sees every other as alive.
static void run_while_all_live(struct sim *sim, uint64_t for_ms)
{
    for (uint64_t end_ms = sim->now_ms + for_ms; sim->now_ms < end_ms;) {
        sim_run(sim, 250);
        for (size_t i = 0; i < sim->node_count; i++) {
            const size_t live_count = sim_inspect_state_count(sim->nodes[i], CONTROL_ALIVE) +
                                      sim_inspect_state_count(sim->nodes[i], CONTROL_SUSPECT);
            assert_int_equal(live_count, sim->node_count);
        }
    }
}

static void two_nodes_stay_alive_with_udp_blocked(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(20));
    sim_net_block(sim, 0, 1);
    run_while_all_live(sim, MINUTES(10));
    assert_int_equal(sim->check->duplicate_count, 0);
    for (size_t i = 0; i < 2; i++)
        scenario_all(sim->nodes[i], "tick", LEDGER_OK);
    scenario_end(sim);
}

static void node_without_udp_stays_alive_and_runs_jobs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 5, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(20));
    struct sim_node *owner = scenario_owner(sim, "tick");
    for (size_t i = 0; i < 5; i++)
        if (i != owner->index)
            sim_net_block(sim, owner->index, i);
    run_while_all_live(sim, MINUTES(10));
    assert_true(scenario_owner(sim, "tick") == owner);
    assert_int_equal(sim->check->duplicate_count, 0);
    for (size_t i = 0; i < 5; i++)
        scenario_all(sim->nodes[i], "tick", LEDGER_OK);
    scenario_pause(scenario_other(sim, owner), "tick"); // the change must reach the owner
    sim_run(sim, SECONDS(20));
    assert_true(scenario_tables_equal(sim));
    scenario_end(sim);
}

static void node_without_udp_dies_and_returns(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 3, "2026-09-22 10:00:00");
    sim_net_block(sim, 2, 0);
    sim_net_block(sim, 2, 1);
    run_while_all_live(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[2]);
    uint64_t dead_ms = scenario_wait(sim, scenario_all_connected, NULL, SECONDS(30));
    sim_run(sim, SECONDS(20));
    sim_node_switch_on(sim->nodes[2]);
    uint64_t back_ms = scenario_wait(sim, scenario_all_connected, NULL, SECONDS(60));
    print_message("a node without datagrams is dead after %llu ms, and back after %llu ms\n",
                  (unsigned long long)dead_ms, (unsigned long long)back_ms);
    run_while_all_live(sim, MINUTES(5));
    scenario_end(sim);
}

// The far end of a relayed connection disappears without a TCP reset.
static void dead_relayed_connection_is_closed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(15, 3, "2026-09-22 10:00:00");
    struct sim_node *one = sim->nodes[0], *other = sim->nodes[1];
    const uint64_t link = sim_protocol_open_relayed(one, other, sim->nodes[2]);
    sim_run(sim, SECONDS(1));
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_RELAYED_LINKS), 1);
    sim_protocol_lose_links(other, one);
    sim_protocol_send_on(one, link, MESSAGE_RECORDS, (struct bytes){0});
    for (int i = 0; i < 12; i++) {
        (void)sim_protocol_send(one, other, MESSAGE_RECORDS, (struct bytes){0});
        sim_run(sim, SECONDS(1));
    }
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_RELAYED_LINKS), 0);
    scenario_end(sim);
}

// The request is still being gossiped when the partition ends, so it reaches the other owner before any
// record.
static void manual_run_just_before_healing_is_not_repeated(void **state)
{
    (void)state;
    enum { COUNT = 8, FEW = 3 };
    for (uint64_t seed = 1; seed <= 24; seed++) {
        struct sim *sim = scenario_begin(seed, COUNT, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "manual",
                                                         .at_ms = scenario_time("2026-09-29 10:00:00"),
                                                         .work = {"for=10"}});
        sim_run(sim, SECONDS(40));
        const size_t owner = scenario_owner(sim, "manual")->index;
        for (size_t i = 0; i < FEW; i++)
            for (size_t k = FEW; k < COUNT; k++)
                sim_net_cut_wire(sim, (owner + i) % COUNT, (owner + k) % COUNT);
        sim_run(sim, SECONDS(20));
        scenario_run_now(sim->nodes[(owner + seed % 2 * FEW) % COUNT], "manual"); // on either side
        sim_run(sim, 100);
        assert_int_equal(scenario_starts(sim, "manual"), 1);
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(15));
        assert_int_equal(scenario_starts(sim, "manual"), 1);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(node_without_replies_reports_isolation),
        cmocka_unit_test(both_sides_of_partition_keep_running),
        cmocka_unit_test(manual_run_just_before_healing_is_not_repeated),
        cmocka_unit_test(one_way_partition_heals),
        cmocka_unit_test(one_broken_link_causes_no_duplicates),
        cmocka_unit_test(two_nodes_stay_alive_with_udp_blocked),
        cmocka_unit_test(node_without_udp_stays_alive_and_runs_jobs),
        cmocka_unit_test(node_without_udp_dies_and_returns),
        cmocka_unit_test(dead_relayed_connection_is_closed),
        cmocka_unit_test(jobs_added_during_broken_link_start_through_relay),
        cmocka_unit_test(jobs_added_during_broken_link_settle_after_repair),
        cmocka_unit_test(a_pause_beats_the_resume_of_an_older_one),
        cmocka_unit_test(delete_beats_edit_of_same_incarnation),
        cmocka_unit_test(changes_reach_node_partitioned_for_an_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
