// scenario_services.c - one copy of a service after any fault, rolling edits, and runs that overlap.
#include <stdlib.h>
#include <string.h>

#include "tests/sim/world/scenario.h"

static const struct definition_trigger ALWAYS = {
    .kind = DEFINITION_EVERY, .period_ms = 1000, .from_end = true, .restarts = true};
static const char *const NAMES[] = {"any", "peer", "preferring", "device"};

static struct sim_job service(const char *name)
{
    return (struct sim_job){.name = name,
                            .waits = &ALWAYS,
                            .every_ms = 1000,
                            .from_end = true,
                            .workers = DEFINITION_WORKERS_YES,
                            .work = {"for=4000000000"}};
}

struct copies {
    size_t count, oldest; // the latter is an index into the checker's starts
};

static struct copies copies_of(const struct sim *sim, const char *name)
{
    struct copies copies = {0};
    assert_string_equal(sim->failure, "");
    for (size_t i = sim->check->start_count; i-- > 0;) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job + strlen("main/"), name) == 0 && !start->ended_ms && !start->is_lost)
            copies = (struct copies){copies.count + 1, i};
    }
    return copies;
}

static struct sim_node *node_of(struct sim *sim, const char *name)
{
    return sim->nodes[sim->check->starts[copies_of(sim, name).oldest].node];
}

struct status {
    size_t bad_count;
    bool is_halted, has_overlap, exceeds_group;
};

static void collect_status(const struct control_reply *reply, void *context)
{
    struct status *status = context;
    if (reply->kind == CONTROL_REPLY_JOB && health_is_bad(reply->is.job.health))
        *status = (struct status){status->bad_count + 1, strstr(reply->is.job.problem, "RELEASE_NODE_SILENT"),
                                  strstr(reply->is.job.problem, "RUNS_OVERLAP"),
                                  strstr(reply->is.job.problem, "GROUP_EXCEEDED")};
}

static struct status status_at(struct sim_node *node)
{
    struct status status = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_JOBS, .job = "", .run = ""},
                     collect_status, &status);
    return status;
}

static void count_running(const struct control_reply *reply, void *count)
{
    *(size_t *)count +=
        reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_OPEN && reply->is.run.started_ms;
    *(size_t *)count +=
        reply->kind == CONTROL_REPLY_WHY && reply->is.why.status == LEDGER_OPEN && reply->is.why.has_run;
}

static size_t listed_as_running(struct sim *sim, enum control_request_kind kind, const char *job)
{
    size_t count = 0;
    scenario_request(sim->nodes[0], &(struct control_request){.kind = kind, .job = job, .run = ""},
                     count_running, &count);
    return count;
}

static void collect_logged(const struct control_reply *reply, void *run)
{
    if (reply->kind == CONTROL_REPLY_LOG)
        *(struct run_id *)run = reply->is.log.run;
}

static struct sim *begin(uint64_t seed)
{
    return scenario_begin_with_workers(seed, 5, 2, "2026-09-22 10:00:20");
}

static void define_services(struct sim *sim)
{
    struct sim_job jobs[] = {service(NAMES[0]), service(NAMES[1]), service(NAMES[2]), service(NAMES[3])};
    jobs[1].workers = DEFINITION_WORKERS_NO;
    jobs[2].prefer = "n2";
    jobs[3].prefer = "n6";
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        scenario_define(sim->nodes[0], &jobs[i]);
    sim_run(sim, 20000);
}

static void disturb(struct sim *sim)
{
    const unsigned all = (1u << sim->node_count) - 1, side = 1 + (unsigned)sim_random(sim, all - 1);
    const uint64_t kind = sim_random(sim, 5);
    for (size_t i = 0; i < sim->node_count; i++) {
        const bool is_chosen = side >> i & 1;
        if (kind == 0 || (kind == 1 && is_chosen))
            sim_net_isolate(sim, i);
        else if (kind == 2 && is_chosen)
            sim_node_power_cut(sim->nodes[i]);
        else if (kind == 3 && is_chosen)
            sim_node_kill_network(sim->nodes[i]);
    }
    if (kind == 4)
        scenario_partition(sim, side, all & ~side);
    sim_run(sim, 3000 + sim_random(sim, 40000));
    sim_net_heal_all(sim);
    for (size_t i = 0; kind == 2 && i < sim->node_count; i++)
        if (side >> i & 1)
            sim_node_switch_on(sim->nodes[i]);
}

static void try_faults(uint64_t seed)
{
    struct sim *sim = begin(seed);
    define_services(sim);
    for (int round = 0; round < 5; round++) {
        size_t before[COUNT_OF(NAMES)];
        for (size_t i = 0; i < COUNT_OF(NAMES); i++)
            before[i] = copies_of(sim, NAMES[i]).oldest;
        disturb(sim);
        sim_run(sim, 15000);
        for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
            const struct copies after = copies_of(sim, NAMES[i]);
            if (after.count != 1 || (after.oldest != before[i] && !sim->check->starts[before[i]].is_lost))
                fail_msg("seed %u, round %d: %s has %zu copies; start %zu ran before, now %zu",
                         (unsigned)seed, round, NAMES[i], after.count, before[i], after.oldest);
        }
        const size_t start_count = sim->check->start_count;
        sim_run(sim, 15000 + sim_random(sim, 60000));
        assert_int_equal(sim->check->start_count, start_count);
        assert_int_equal(status_at(sim->nodes[0]).bad_count, 0);
    }
    scenario_end(sim);
}

static void the_undisturbed_copy_is_the_only_one_15_s_after_each_fault(void **state)
{
    (void)state;
    const char *only = getenv("SIM_SEED");
    for (uint64_t seed = 1; seed <= (only ? 1 : 6); seed++)
        try_faults(only ? strtoull(only, NULL, 10) : seed);
}

static void a_copy_that_was_given_up_outlasts_its_owners_and_its_history(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    struct sim_job job = service("bridge");
    job.prefer = "n6";
    job.work[1] = "say=20";
    job.keep_ms = MINUTES(5);
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, 20000);
    struct sim_node *node = node_of(sim, "bridge");
    sim_net_isolate(sim, node->index);
    sim_run(sim, 20000);
    sim_net_heal_all(sim);
    sim_run(sim, 30000);
    assert_int_equal(listed_as_running(sim, CONTROL_RUNS, "main/bridge"), 1);
    assert_int_equal(listed_as_running(sim, CONTROL_WHY, "main/bridge"), 1);
    struct run_id logged = {0};
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_LOGS, .job = "main/bridge", .run = ""},
                     collect_logged, &logged);
    assert_ptr_equal(sim_check_find_start(sim, &logged), &sim->check->starts[0]);
    sim_run(sim, MINUTES(20));
    assert_int_equal(status_at(sim->nodes[0]).bad_count, 0);
    for (size_t i = 0; i < 5; i++) {
        (sim->nodes[i] == node ? sim_node_kill_network : sim_node_power_cut)(sim->nodes[i]);
        sim_run(sim, 20000);
        if (sim->nodes[i] != node)
            sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, MINUTES(1));
    }
    assert_int_equal(scenario_starts(sim, "bridge"), 2);
    assert_ptr_equal(node_of(sim, "bridge"), node);
    sim_node_power_cut(node);
    sim_run(sim, 15000);
    assert_int_equal(copies_of(sim, "bridge").count, 1);
    scenario_end(sim);
}

static void power_cuts_do_not_quarantine_a_service(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    const struct sim_job job = service("bridge");
    scenario_define(sim->nodes[0], &job);
    for (int i = 0; i < 4; i++) {
        sim_run(sim, 20000);
        assert_int_equal(copies_of(sim, "bridge").count, 1);
        sim_node_power_cut(node_of(sim, "bridge"));
    }
    scenario_end(sim);
}

// Runs for `seconds`, during which at most one node may be without the service.
static void watch_update(struct sim *sim, unsigned seconds)
{
    for (unsigned i = 0; i < 4 * seconds; i++) {
        sim_run(sim, 250);
        assert_in_range(copies_of(sim, "vpn").count, sim->node_count - 1, sim->node_count);
    }
}

static struct sim_job define_everywhere(struct sim *sim)
{
    struct sim_job job = service("vpn");
    job.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, 20000);
    return job;
}

static void an_edit_rolls_node_by_node_and_stops_at_a_failure(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    struct sim_job job = define_everywhere(sim);
    job.priority = 70;
    scenario_define(sim->nodes[0], &job);
    watch_update(sim, 30);
    assert_int_equal(scenario_starts(sim, "vpn"), 7);
    job.work[0] = "for=3000";
    scenario_define(sim->nodes[0], &job);
    for (size_t i = 0; i < sim->node_count; i++) { // each node forgets what it knew
        watch_update(sim, 30);
        sim_node_kill_network(sim->nodes[i]);
    }
    for (size_t i = 0; i < sim->node_count; i++) { // each node is its own arbiter for a while
        watch_update(sim, 30);
        sim_net_isolate(sim, i);
        watch_update(sim, 30);
        sim_net_heal_all(sim);
    }
    watch_update(sim, 60);
    assert_int_equal(status_at(sim->nodes[0]).bad_count, 1);
    job.work[0] = "for=3000000000";
    scenario_define(sim->nodes[0], &job);
    watch_update(sim, 150);
    assert_int_equal(copies_of(sim, "vpn").count, 7);
    assert_true(copies_of(sim, "vpn").oldest >= 7);
    assert_int_equal(status_at(sim->nodes[0]).bad_count, 0);
    const size_t start_count = sim->check->start_count;
    scenario_pause(sim->nodes[0], "vpn");
    scenario_resume(sim->nodes[0], "vpn");
    sim_run(sim, 15000);
    assert_int_equal(sim->check->start_count, start_count + 7);
    scenario_end(sim);
}

static void an_edit_that_cuts_its_node_off_goes_no_further(void **state)
{
    (void)state;
    struct sim *sim = begin(4);
    struct sim_job job = define_everywhere(sim);
    job.work[0] = "for=3000000000";
    scenario_define(sim->nodes[0], &job);
    while (scenario_starts(sim, "vpn") == 7)
        sim_run(sim, 100);
    struct sim_node *first = sim->nodes[sim->check->starts[7].node];
    sim_net_isolate(sim, first->index);
    sim_run(sim, MINUTES(10));
    assert_int_equal(scenario_starts(sim, "vpn"), 8);
    assert_true(status_at(scenario_other(sim, first)).is_halted);
    sim_net_heal_all(sim);
    watch_update(sim, 150);
    assert_int_equal(scenario_starts(sim, "vpn"), 14);
    scenario_end(sim);
}

static void runs_that_overlap_after_a_stall_are_reported_until_one_ends(void **state)
{
    (void)state;
    struct sim *sim = begin(5);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "sync",
                                                     .every_ms = 10000,
                                                     .on_lost = DEFINITION_ON_LOST_REPORT,
                                                     .work = {"for=120000"}});
    sim_run(sim, 15000);
    struct sim_node *node = node_of(sim, "sync");
    sim_node_stop(node);
    sim_run(sim, 30000);
    sim_node_continue(node);
    sim_run(sim, 20000);
    assert_int_equal(copies_of(sim, "sync").count, 2);
    assert_true(status_at(sim->nodes[0]).has_overlap);
    assert_int_equal(listed_as_running(sim, CONTROL_RUNS, "main/sync"), 2);
    sim_run(sim, MINUTES(2));
    assert_int_equal(copies_of(sim, "sync").count, 1);
    assert_false(status_at(sim->nodes[0]).has_overlap);
    scenario_end(sim);
}

static void a_group_over_its_limit_is_reported_until_a_run_ends(void **state)
{
    (void)state;
    struct sim *sim = begin(6);
    for (size_t i = 0; i < 2; i++) {
        scenario_define(sim->nodes[0], &(struct sim_job){.name = NAMES[i],
                                                         .cron = "0 3 * * *",
                                                         .node = i ? "n2" : "n4",
                                                         .group = {.name = "disk", .limit = 1},
                                                         .work = {i ? "for=150000" : "for=900000"}});
        scenario_run_now(sim->nodes[0], NAMES[i]);
    }
    sim_run(sim, 15000);
    scenario_partition(sim, 0x03, 0x7c);
    sim_run(sim, MINUTES(1));
    sim_net_heal_all(sim);
    sim_run(sim, 25000);
    assert_true(status_at(sim->nodes[0]).exceeds_group);
    sim_run(sim, MINUTES(2));
    assert_false(status_at(sim->nodes[0]).exceeds_group);
    scenario_end(sim);
}

static void only_tasks_of_different_runs_overlap(void **state)
{
    (void)state;
    struct sim *sim = begin(7);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "sync",
                                                     .every_ms = 10000,
                                                     .parts = {.kind = SPREAD_SHARDS, .count = 2},
                                                     .on_lost = DEFINITION_ON_LOST_REPORT,
                                                     .work = {"for=600000"}});
    sim_run(sim, 20000);
    sim_node_kill_network(sim->nodes[6]);
    sim_run(sim, 20000);
    assert_int_equal(status_at(sim->nodes[0]).bad_count, 0);
    for (size_t i = 0; i < 2; i++)
        sim_net_isolate(sim, sim->check->starts[i].node);
    sim_run(sim, MINUTES(1));
    sim_net_heal_all(sim);
    sim_run(sim, 25000);
    assert_true(copies_of(sim, "sync").count > 2);
    assert_true(status_at(sim->nodes[0]).has_overlap);
    scenario_end(sim);
}

// Runs for `seconds`, during which there may be no more than `count` copies. At the end, that many are new.
static void watch_replacement(struct sim *sim, size_t count, unsigned seconds)
{
    for (unsigned i = 0; i < 4 * seconds; i++) {
        sim_run(sim, 250);
        assert_in_range(copies_of(sim, "vpn").count, 0, count);
    }
    assert_int_equal(copies_of(sim, "vpn").count, count);
    assert_int_equal(copies_of(sim, "vpn").oldest, count);
}

static void a_new_copy_waits_for_one_that_was_removed_or_expelled(void **state)
{
    (void)state;
    static const struct {
        const char *prefer;
        bool expels;
    } CASES[] = {{"n2", false}, {"n4", false}, {NULL, false}, {"n2", true}, {"n4", true}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct sim *sim = scenario_begin_with_workers(8, 3, 1, "2026-09-22 10:00:20");
        struct sim_job job = service("vpn");
        job.work[1] = "deaf";
        job.grace_ms = 25000;
        job.prefer = CASES[i].prefer;
        job.spread = job.prefer ? DEFINITION_SPREAD_ONE : DEFINITION_SPREAD_ALL;
        sim_run(sim, 15000);
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, 10000);
        if (CASES[i].expels) {
            scenario_expel(sim->nodes[0], node_of(sim, "vpn"));
        } else {
            scenario_delete(sim->nodes[0], "vpn");
            sim_run(sim, 1500);
            job.prefer = job.prefer ? "n3" : NULL;
            scenario_define(sim->nodes[0], &job);
        }
        watch_replacement(sim, job.prefer ? 1 : 4, 40);
        scenario_end(sim);
    }
}

static void a_removed_copy_is_awaited_across_a_restart_of_the_network_process(void **state)
{
    (void)state;
    static const char *const MOVES[][2] = {{"n2", "n2"}, {"n2", "n3"}, {"n4", "n3"}, {NULL, NULL}};
    for (size_t i = 0; i < 2 * COUNT_OF(MOVES); i++) {
        struct sim *sim = scenario_begin_with_workers(8, 3, 1, "2026-09-22 10:00:20");
        struct sim_job job = service("vpn");
        job.work[1] = "deaf";
        job.grace_ms = 40000;
        job.prefer = MOVES[i / 2][0];
        job.spread = job.prefer ? DEFINITION_SPREAD_ONE : DEFINITION_SPREAD_ALL;
        sim_run(sim, 15000);
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, 10000);
        scenario_delete(sim->nodes[0], "vpn");
        job.prefer = MOVES[i / 2][1];
        for (size_t step = 0; step < 2; step++) { // the restart comes before or after the `add`
            sim_run(sim, 4000);
            if (step == i % 2)
                sim_node_kill_network(node_of(sim, "vpn"));
            else
                scenario_define(sim->nodes[0], &job);
        }
        watch_replacement(sim, job.prefer ? 1 : 4, 55);
        scenario_end(sim);
    }
}

static void a_service_outlasts_its_definition_and_its_network_process(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 1, "2026-09-22 10:00:20");
    struct sim_job job = service("vpn");
    for (job.priority = 1; job.priority <= 40; job.priority++) {
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, 3000);
    }
    sim_node_kill_network(sim->nodes[0]);
    sim_run(sim, 20000);
    assert_int_equal(scenario_starts(sim, "vpn"), 1);
    job.work[0] = "for=3000000000";
    scenario_define(sim->nodes[0], &job);
    watch_replacement(sim, 1, 10);
    scenario_end(sim);
}

static void a_job_that_becomes_a_service_obeys_a_pause(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 1, "2026-09-22 10:00:20");
    const struct sim_job job = service("vpn");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "vpn", .every_ms = 10000, .work = {job.work[0]}});
    sim_run(sim, 15000);
    scenario_define(sim->nodes[0], &job);
    watch_replacement(sim, 1, 15);
    scenario_pause(sim->nodes[0], "vpn");
    sim_run(sim, 3000);
    assert_int_equal(copies_of(sim, "vpn").count, 0);
    scenario_end(sim);
}

static void drain(struct sim_node *node)
{
    sim_answer_free(
        sim_client_request(node->sim, node, &(struct control_request){.kind = CONTROL_DRAIN, .now = true}));
}

static void an_edit_passes_nodes_without_a_copy_unless_it_failed_there(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(11, 4, "2026-09-22 10:00:20");
    sim_runner_break(&sim->nodes[3]->runner); // it never starts the service
    struct sim_job job = define_everywhere(sim);
    drain(sim->nodes[2]);
    sim_run(sim, 5000);
    job.work[0] = "for=3000000000";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, 50000);
    assert_int_equal(scenario_starts(sim, "vpn"), 3 + 2);
    job.work[0] = "for=3000";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, 20000);
    drain(sim->nodes[sim_check_last_start(sim, "vpn")->node]);
    sim_run(sim, 60000);
    assert_int_equal(copies_of(sim, "vpn").count, 1);
    assert_in_range(copies_of(sim, "vpn").oldest, 3, 4);
    scenario_end(sim);
}

static void an_old_crash_is_no_problem_when_its_node_goes_offline(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    struct sim_job job = service("vpn");
    job.spread = DEFINITION_SPREAD_ALL;
    job.work[0] = "exit=1";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, 20000);
    job.work[0] = "for=4000000000";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, 600000);
    assert_int_equal(copies_of(sim, "vpn").count, 7);
    assert_int_equal(status_at(sim->nodes[0]).bad_count, 0);
    sim_node_kill(sim->nodes[5]);
    sim_run(sim, 120000);
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(status_at(sim->nodes[i]).bad_count, 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_undisturbed_copy_is_the_only_one_15_s_after_each_fault),
        cmocka_unit_test(a_copy_that_was_given_up_outlasts_its_owners_and_its_history),
        cmocka_unit_test(power_cuts_do_not_quarantine_a_service),
        cmocka_unit_test(an_edit_rolls_node_by_node_and_stops_at_a_failure),
        cmocka_unit_test(an_edit_that_cuts_its_node_off_goes_no_further),
        cmocka_unit_test(runs_that_overlap_after_a_stall_are_reported_until_one_ends),
        cmocka_unit_test(a_group_over_its_limit_is_reported_until_a_run_ends),
        cmocka_unit_test(only_tasks_of_different_runs_overlap),
        cmocka_unit_test(a_new_copy_waits_for_one_that_was_removed_or_expelled),
        cmocka_unit_test(a_removed_copy_is_awaited_across_a_restart_of_the_network_process),
        cmocka_unit_test(a_service_outlasts_its_definition_and_its_network_process),
        cmocka_unit_test(a_job_that_becomes_a_service_obeys_a_pause),
        cmocka_unit_test(an_edit_passes_nodes_without_a_copy_unless_it_failed_there),
        cmocka_unit_test(an_old_crash_is_no_problem_when_its_node_goes_offline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
