// scenario_slow_nodes.c - nodes whose inputs queue up: an overload ends with its cause, and loses no output.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

enum { PEER_COUNT = 3, WORKER_COUNT = 97, OUTPUT_BYTES = 6 };

static const struct sim_job EVERYWHERE = {.name = "all",
                                          .every_ms = HOURS(24),
                                          .spread = DEFINITION_SPREAD_ALL,
                                          .workers = DEFINITION_WORKERS_YES,
                                          .work = {"for=1", "say=6"}};

// Runs the fleet for 5 s, and returns how many packets it has sent.
static uint64_t count_packets(struct sim *sim)
{
    const uint64_t before = sim->net->datagram_count + sim->net->stream_count;
    sim_run(sim, SECONDS(5));
    return sim->net->datagram_count + sim->net->stream_count - before;
}

// Heartbeats take a fifth of the peers' time, and the run all of it for several seconds.
static void run_on_all_workers_leaves_no_probe_storm(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, PEER_COUNT, WORKER_COUNT, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(10));
    const uint64_t idle_count = count_packets(sim);
    for (size_t i = 0; i < PEER_COUNT; i++)
        sim->nodes[i]->input_ms = 6;
    scenario_define(sim->nodes[0], &EVERYWHERE);
    scenario_run_now(sim->nodes[0], "all");
    sim_run(sim, SECONDS(35));
    assert_in_range(count_packets(sim), 0, 2 * idle_count);
    assert_int_equal(scenario_starts(sim, "all"), sim->node_count);
    // The workers' patience still lets them leave a dead peer in time, if the others have time for the moves.
    sim->nodes[0]->input_ms = sim->nodes[2]->input_ms = 4;
    sim_node_kill(sim->nodes[1]);
    for (int i = 0; i < 150; i++) {
        sim_run(sim, 100);
        assert_in_range(sim_inspect_state_count(sim->nodes[0], CONTROL_DEAD), 0, 1);
    }
    scenario_end(sim);
}

// The workers have fallen back to streams, and their datagrams then pass again, but behind others.
static void answer_to_a_session_request_causes_no_further_request(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(2, 1, 8, "2026-09-22 10:00:00");
    const struct event noise = {.kind = EVENT_DATAGRAM, .is.datagram.from = sim->nodes[1]->identity->address};
    sim_run(sim, SECONDS(10));
    const uint64_t idle_count = count_packets(sim);
    sim_net_block_udp(sim, 0);
    sim_run(sim, SECONDS(5));
    sim->nodes[0]->input_ms = 1;
    for (uint64_t i = 0; i < 5000; i++) // a backlog of 100 datagrams, and nearly as many more as are read
        sim_node_post(sim->nodes[0], i < 100 ? 0 : (i - 100) * 21 / 20, &noise, bytes_of_text("marker"));
    sim_net_heal_all(sim);
    assert_in_range(count_packets(sim), 0, 6 * idle_count);
    scenario_end(sim);
}

static void add_output(const struct control_reply *reply, void *total_bytes)
{
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.task_count && reply->is.run.status == LEDGER_OK)
        *(uint64_t *)total_bytes += reply->is.run.output_bytes;
}

static void end_with_all_output_counted(struct sim *sim)
{
    uint64_t total_bytes = 0;
    sim_run(sim, SECONDS(30));
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/all", .limit = 9},
                     add_output, &total_bytes);
    assert_int_equal(total_bytes, OUTPUT_BYTES * sim->node_count);
    scenario_end(sim);
}

static bool all_have_started(struct sim *sim, void *context)
{
    (void)context;
    return scenario_starts(sim, "all") == sim->node_count;
}

static void result_waits_for_output_that_is_read_late(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 1, "2026-09-22 10:00:00");
    struct sim_job job = EVERYWHERE;
    job.every_ms = MINUTES(1);
    scenario_define(sim->nodes[0], &job);
    scenario_wait(sim, all_have_started, NULL, MINUTES(2));
    sim->nodes[0]->input_ms = SECONDS(3);
    sim_run(sim, SECONDS(15));
    sim->nodes[0]->input_ms = 0;
    end_with_all_output_counted(sim);
}

// A restarted network process discards the output until a peer has sent the definition again.
static void result_counts_output_from_before_its_definition(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 2, "2026-09-22 10:00:00");
    struct sim_job job = EVERYWHERE;
    job.work[0] = "for=3000";
    sim_disk_fill(&sim->nodes[1]->disk, true);
    sim_run(sim, SECONDS(5));
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    scenario_run_now(sim->nodes[0], "all");
    scenario_wait(sim, all_have_started, NULL, MINUTES(1));
    sim_net_isolate(sim, 1);
    sim_node_kill_network(sim->nodes[1]);
    sim_disk_fill(&sim->nodes[1]->disk, false);
    sim_run(sim, SECONDS(5));
    sim_net_heal_all(sim);
    end_with_all_output_counted(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(run_on_all_workers_leaves_no_probe_storm),
        cmocka_unit_test(answer_to_a_session_request_causes_no_further_request),
        cmocka_unit_test(result_waits_for_output_that_is_read_late),
        cmocka_unit_test(result_counts_output_from_before_its_definition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
