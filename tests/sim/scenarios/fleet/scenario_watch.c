// scenario_watch.c - a client that watches one node gets events from all nodes, and causes no traffic after
// it leaves.
#include "node/core/jobs/answers/subscriptions.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

static const struct sim_job everywhere = {
    .name = "ping", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300", "exit=1"}};

struct event_counts {
    size_t runs[LEDGER_OK + 1], jobs, deletions, deaths;
};

static struct event_counts count_events(const struct sim_answer *answer)
{
    struct event_counts event_counts = {0};
    for (size_t i = 0; i < answer->count; i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        assert_int_equal(reply.kind == CONTROL_REPLY_WATCH, i == 0);
        if (reply.kind == CONTROL_REPLY_RUN)
            event_counts.runs[reply.is.run.status] += reply.is.run.count;
        if (reply.kind == CONTROL_REPLY_JOB)
            ++*(reply.is.job.incarnation % 2 ? &event_counts.jobs : &event_counts.deletions);
        event_counts.deaths += reply.kind == CONTROL_REPLY_MEMBER && reply.is.member.state == CONTROL_DEAD;
        arena_deinit(&arena);
    }
    return event_counts;
}

static struct sim_answer *watch(struct sim_node *node)
{
    return sim_client_send(node->sim, node, &(struct control_request){.kind = CONTROL_WATCH});
}

static size_t count_leases(const struct sim *sim)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += sim_inspect_has_process(sim->nodes[i])
                     ? sim_inspect_count(sim->nodes[i], SIM_COUNT_WATCH_LEASES)
                     : 0;
    return count;
}

static void watcher_gets_runs_jobs_and_deaths_from_all_nodes(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 4, "2026-09-22 10:00:10");
    struct sim_answer *answer = watch(sim->nodes[0]);
    scenario_define(sim->nodes[1], &everywhere);
    scenario_until(sim, "2026-09-22 10:01:55"); // the first lease expired long ago
    assert_int_equal(count_events(answer).jobs, 1);
    assert_int_equal(count_events(answer).runs[LEDGER_OPEN], 4);
    assert_int_equal(count_events(answer).runs[LEDGER_FAILED], 4);
    // The new process must be subscribed without waiting for the lease renewal
    sim_node_kill_network(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 10:02:02");
    assert_int_equal(count_events(answer).runs[LEDGER_FAILED], 8);
    scenario_pause(sim->nodes[1], "ping");
    scenario_until(sim, "2026-09-22 10:03:50");
    assert_true(count_events(answer).runs[LEDGER_SKIPPED] > 0);
    scenario_delete(sim->nodes[1], "ping");
    sim_node_power_cut(sim->nodes[3]);
    sim_run(sim, SECONDS(30));
    assert_int_equal(count_events(answer).deletions, 1);
    assert_int_equal(count_events(answer).deaths, 1);
    sim_client_hang_up(sim, answer);
    scenario_end(sim);
}

static void no_events_are_sent_without_a_watcher(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:10");
    struct sim_answer *first = watch(sim->nodes[0]), *second = watch(sim->nodes[0]);
    sim_client_hang_up(sim, first);
    sim_run(sim, SECONDS(1));
    assert_int_equal(count_leases(sim), 2);
    sim_client_hang_up(sim, second);
    sim_run(sim, SECONDS(1));
    assert_int_equal(count_leases(sim), 0);
    first = watch(sim->nodes[0]);
    sim_run(sim, SECONDS(1));
    assert_int_equal(count_leases(sim), 2);
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, SUBSCRIPTIONS_LEASE_MS + SECONDS(1));
    assert_int_equal(count_leases(sim), 0);
    sim_client_hang_up(sim, first);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(watcher_gets_runs_jobs_and_deaths_from_all_nodes),
        cmocka_unit_test(no_events_are_sent_without_a_watcher),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
