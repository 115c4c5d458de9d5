// scenario_late_uploads.c - a worker uploads results out of order, or older than the downstream job's
// history.
#include "tests/sim/world/scenario.h"

static const char *const UPSTREAM[] = {"main/measure", "main/local"};
static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 2};

static void define_chain(struct sim *sim, const char *device, uint64_t keep_ms)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "store", .waits = &AFTER, .keep_ms = keep_ms});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "measure",
                                                     .every_ms = MINUTES(10),
                                                     .node = device,
                                                     .workers = DEFINITION_WORKERS_YES});
}

static void count_row(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_RUN && ledger_status_is(reply->is.run.status, LEDGER_IS_PROBLEM))
        *(size_t *)count += (size_t)reply->is.run.count;
}

static size_t count_problems(struct sim_node *node)
{
    size_t count = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/store", .limit = 100},
                     count_row, &count);
    return count;
}

static void reboot(struct sim *sim, size_t first, size_t count)
{
    for (size_t i = first; i < first + count; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, SECONDS(1));
    for (size_t i = first; i < first + count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
}

// Starts the peers and one worker, and cuts off one node for the second half of 40 minutes.
static struct sim *begin_outage(size_t peer_count, size_t offline)
{
    struct sim *sim = scenario_begin_with_workers(1, peer_count, 1, "2026-09-22 10:05:00");
    for (size_t i = 0; i < peer_count; i++)
        sim->nodes[i]->disk.prunes = true;
    define_chain(sim, peer_count == 1 ? "n2" : "n4", MINUTES(10));
    sim_run(sim, MINUTES(20));
    sim_net_isolate(sim, offline);
    sim_run(sim, MINUTES(20));
    return sim;
}

static void results_below_the_low_water_mark_are_recorded(void **state)
{
    (void)state;
    for (size_t peer_count = 1; peer_count <= 3; peer_count += 2) {
        struct sim *sim = begin_outage(peer_count, peer_count);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "local", .every_ms = MINUTES(10)});
        sim_run(sim, MINUTES(37));
        reboot(sim, 0, peer_count);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(4));
        const size_t missed_count = count_problems(sim->nodes[0]);
        assert_int_equal(scenario_starts(sim, "store") - scenario_starts(sim, "local") + missed_count,
                         scenario_starts(sim, "measure"));
        assert_true(missed_count > 0);
        reboot(sim, 0, peer_count + 1);
        assert_int_equal(count_problems(sim->nodes[0]), missed_count);
        scenario_end(sim);
    }
}

static void returning_peer_does_not_report_what_others_ran(void **state)
{
    (void)state;
    for (size_t peer = 0; peer < 3; peer++) {
        struct sim *sim = begin_outage(3, peer);
        sim_run(sim, MINUTES(26));
        sim_net_heal_all(sim);
        reboot(sim, 0, 4);
        sim_run(sim, MINUTES(3));
        assert_int_equal(count_problems(sim->nodes[0]), 0);
        assert_int_equal(scenario_starts(sim, "store"), scenario_starts(sim, "measure"));
        scenario_end(sim);
    }
}

static void restored_hub_reports_old_results_and_repeats_none(void **state)
{
    (void)state;
    enum { OLD, DEVICE, NEW, NODE_COUNT };
    struct sim *sim = sim_new(1, NODE_COUNT, scenario_time("2026-09-22 10:05:00"));
    sim_fleet_make_worker(sim->fleet, DEVICE);
    for (size_t i = 0; i < NODE_COUNT; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(20));
    define_chain(sim, "n2", 0);
    sim_run(sim, SECONDS(20));
    sim_node_power_cut(sim->nodes[NEW]); // its disk is the backup
    sim_run(sim, MINUTES(90));
    sim_node_power_cut(sim->nodes[OLD]);
    sim_net_isolate(sim, DEVICE);
    sim_node_switch_on(sim->nodes[NEW]);
    sim_run(sim, SECONDS(5));
    scenario_expel(sim->nodes[NEW], sim->nodes[OLD]);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(3));
    reboot(sim, NEW, 1);
    assert_int_equal(count_problems(sim->nodes[NEW]), 9); // it cannot know that they ran
    assert_int_equal(scenario_starts(sim, "store"), 9);
    scenario_end(sim);
}

// Asserts that the nth run of "store" was caused by the nth run of "measure".
static void assert_stored_in_order(const struct sim *sim)
{
    const struct sim_start *starts = sim->check->starts, *measure = starts;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        if (strcmp(starts[i].job, "main/store") != 0)
            continue;
        while (strcmp(measure->job, "main/measure") != 0)
            measure++;
        assert_true(hash_equal(&starts[i].cause, &measure->occurrence));
        measure++;
    }
}

static void serial_job_takes_the_results_of_an_outage_in_order(void **state)
{
    (void)state;
    for (size_t variant = 0; variant < 4; variant++) {
        const size_t peer_count = variant % 2 ? 3 : 1;
        struct sim *sim = scenario_begin_with_workers(1, peer_count, 1, "2026-09-22 10:05:00");
        scenario_define(sim->nodes[0],
                        &(struct sim_job){.name = "store", .waits = &AFTER, .work = {"for=100"}});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "measure",
                                                         .every_ms = SECONDS(2),
                                                         .not_after_ms = sim_wall_ms(sim) + 130000,
                                                         .node = peer_count == 1 ? "n2" : "n4",
                                                         .workers = DEFINITION_WORKERS_YES,
                                                         .work = {"for=100"}});
        sim_run(sim, SECONDS(21));
        sim_net_isolate(sim, peer_count);
        sim_run(sim, SECONDS(variant < 2 ? 40 : 80));
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(90));
        assert_int_equal(scenario_starts(sim, "store"), scenario_starts(sim, "measure"));
        assert_stored_in_order(sim);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results_below_the_low_water_mark_are_recorded),
        cmocka_unit_test(returning_peer_does_not_report_what_others_ran),
        cmocka_unit_test(restored_hub_reports_old_results_and_repeats_none),
        cmocka_unit_test(serial_job_takes_the_results_of_an_outage_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
