// scenario_history.c - pruned history causes no reruns, and a replica with a failed disk is not relied on.
#include "node/io/store/prune_storage.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include <stdio.h>

// Prunes history as the real store does. The simulated disk never prunes on its own.
static void drop_history(struct sim_node *node, const char *job, uint32_t keep_runs)
{
    struct prune_task task;
    if (!sim_node_is_up(node))
        return;
    assert_int_equal(prune_plan(&node->disk.database, job, 0, keep_runs, &task), 0);
    while (!prune_is_done(&task))
        assert_int_equal(prune_step(&node->disk.database, &task), 0);
}

// The owner loses power during a run, and another node reruns it successfully. By the time the first node
// returns and finds its lost run, the others have pruned that history.
static void pruned_success_is_not_run_again(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {
        .name = "beat", .every_ms = HOURS(1), .anchor_ms = 1000, .work = {"for=5000"}};
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 11:00:03");
    struct sim_node *owner = scenario_owner(sim, "beat");
    sim_node_power_cut(owner);
    for (int hour = 0; hour < 5; hour++) {
        sim_run(sim, HOURS(1));
        for (size_t i = 0; i < sim->node_count; i++)
            drop_history(sim->nodes[i], "main/beat", 2);
    }
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < sim->check->start_count; i++)
        assert_true(sim->check->starts[i].started_wall_ms - sim->check->starts[i].due_ms < 60 * 1000);
    scenario_end(sim);
}

static void replica_with_failed_disk_accumulates_no_receipts(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {.name = "beat", .every_ms = SECONDS(5), .anchor_ms = 1000, .work = {"for=1"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    sim_disk_break(&sim->nodes[2]->disk);
    sim_run(sim, MINUTES(5));
    assert_in_range(sim_inspect_count(sim->nodes[2], SIM_COUNT_OWED_RECEIPTS), 0, 10);
    scenario_end(sim);
}

// Regression: every unacknowledged record was resent every three seconds, so traffic kept growing.
static void resends_to_failed_replica_are_bounded(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "beat", .every_ms = SECONDS(5), .anchor_ms = 1000, .work = {"for=1"}};
    for (int is_full = 0; is_full < 2; is_full++) {
        struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, MINUTES(1));
        uint64_t start = sim->net->stream_bytes;
        sim_run(sim, MINUTES(5));
        uint64_t before = sim->net->stream_bytes - start;
        struct sim_disk *disk = &sim->nodes[2]->disk;
        disk->reserve_bytes = 0;
        if (is_full)
            sim_disk_fill(disk, true);
        else
            sim_disk_break(disk);
        sim_run(sim, HOURS(1));
        start = sim->net->stream_bytes;
        sim_run(sim, MINUTES(5));
        print_message("in 5 minutes: %llu bytes, then %llu\n", (unsigned long long)before,
                      (unsigned long long)(sim->net->stream_bytes - start));
        assert_in_range(sim->net->stream_bytes - start, 0, 10 * before);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pruned_success_is_not_run_again),
        cmocka_unit_test(replica_with_failed_disk_accumulates_no_receipts),
        cmocka_unit_test(resends_to_failed_replica_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
