// scenario_topics.c - waiting clients cause few queries, hear of changes at once, and survive lost notices.
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/topics.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"

#define JOB "main/quiet"

enum { RUN_MS = 70000 };

static size_t query_count;
static bool loses_notices;

bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);

bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    query_count += type == MESSAGE_QUERY_CAUSE || type == MESSAGE_QUERY_OUTPUT;
    return (loses_notices && type == MESSAGE_CAUSE_CHANGED) || __real_links_send(net, node, type, body);
}

struct waiting {
    struct sim *sim;
    struct sim_answer *run, *output;
};

// Starts a silent run, and follows it for its first 3 s from a node that gets none of its records.
static struct waiting begin(bool is_lossy)
{
    char id[2 * HASH_SIZE + 1];
    struct sim *sim = scenario_begin(1, 4, "2026-09-22 10:00:10");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "quiet", .every_ms = HOURS(1), .work = {"for=70000"}});
    sim_run(sim, MINUTES(1));
    size_t at = 0;
    while (sim_inspect_is_replica(sim->nodes[at], JOB))
        at++;
    struct sim_node *node = sim->nodes[at];
    const struct sim_record request = sim_job_run(sim, "quiet");
    hex_encode(request.id.hash.b, HASH_SIZE, id);
    assert_int_equal(sim_client_put(sim, node, request), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(2));
    struct waiting waiting = {.sim = sim};
    waiting.run = sim_client_send(sim, node, &(struct control_request){.kind = CONTROL_WAIT, .run = id});
    waiting.output = sim_client_send(
        sim, node, &(struct control_request){.kind = CONTROL_LOGS, .job = JOB, .follow = true});
    sim_run(sim, SECONDS(1));
    query_count = 0;
    loses_notices = is_lossy;
    return waiting;
}

static void expect_success(struct waiting waiting)
{
    assert_true(waiting.run->is_done && waiting.output->is_done);
    assert_int_equal(waiting.run->exit_status, 0);
    sim_client_hang_up(waiting.sim, waiting.run);
    sim_client_hang_up(waiting.sim, waiting.output);
    scenario_end(waiting.sim);
}

static void silent_run_costs_only_renewals(void **state)
{
    (void)state;
    const struct waiting waiting = begin(false);
    sim_run(waiting.sim, MINUTES(1));
    assert_in_range(query_count, 1,
                    (3 + 1) * (MINUTES(1) / TOPICS_LIFE_MS)); // the replicas, and the executor
    assert_false(waiting.run->is_done || waiting.output->is_done);
    sim_run(waiting.sim, RUN_MS - MINUTES(1));
    expect_success(waiting);
}

static void lost_notice_only_delays_the_end(void **state)
{
    (void)state;
    const struct waiting waiting = begin(true);
    sim_run(waiting.sim, RUN_MS);
    assert_false(waiting.run->is_done || waiting.output->is_done);
    sim_run(waiting.sim, TOPICS_LIFE_MS);
    expect_success(waiting);
}

static void restarted_nodes_are_subscribed_to_again(void **state)
{
    (void)state;
    const struct waiting waiting = begin(false);
    sim_run(waiting.sim, MINUTES(1) + SECONDS(1));
    for (size_t i = 0; i < waiting.sim->node_count; i++)
        if (waiting.sim->nodes[i] != waiting.run->node)
            sim_node_kill_network(waiting.sim->nodes[i]);
    sim_run(waiting.sim, RUN_MS - MINUTES(1));
    expect_success(waiting);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(silent_run_costs_only_renewals),
        cmocka_unit_test(lost_notice_only_delays_the_end),
        cmocka_unit_test(restarted_nodes_are_subscribed_to_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
