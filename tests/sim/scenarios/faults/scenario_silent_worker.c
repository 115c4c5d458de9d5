// scenario_silent_worker.c - a worker stays online and answers no query. Jobs that do not run on it go on.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_protocol.h"

static const char *const FIRST[] = {"main/first"}, *const PING[] = {"main/ping"};
static const struct definition_trigger AFTER_FIRST = {.kind = DEFINITION_AFTER,
                                                      .jobs = FIRST,
                                                      .job_count = 1},
                                       AFTER_PING = {.kind = DEFINITION_AFTER, .jobs = PING, .job_count = 1};

static struct node_id silent;

bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);

bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    const struct node_id from = sim_protocol_hop(net, node).from;
    return (type == MESSAGE_REPLY && node_id_equal(&from, &silent)) ||
           __real_links_send(net, node, type, body);
}

// Returns a fleet of one peer and the worker.
static struct sim *begin(void)
{
    silent = (struct node_id){{0}};
    struct sim *sim = scenario_begin_with_workers(3, 1, 1, "2026-09-22 10:00:00");
    silent = sim->nodes[1]->identity->id;
    return sim;
}

// Runs `first` 12 times, and checks that `second` has followed each run at once.
static void assert_chain_keeps_pace(struct sim *sim, struct sim_job first)
{
    first.name = "first";
    first.every_ms = SECONDS(10);
    first.anchor_ms = sim_node_wall_ms(sim->nodes[0]) + (int64_t)SECONDS(5);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "second", .waits = &AFTER_FIRST});
    scenario_define(sim->nodes[0], &first);
    sim_run(sim, SECONDS(120));
    assert_int_equal(scenario_starts(sim, "first"), 12);
    assert_int_equal(scenario_starts(sim, "second"), 12);
    scenario_end(sim);
}

static void serial_chain_does_not_ask_a_worker_without_a_step(void **state)
{
    (void)state;
    assert_chain_keeps_pace(begin(), (struct sim_job){.is_serial_chain = true});
}

// The peer asks the worker about each of those runs before it writes their summaries.
static void failed_runs_of_the_worker_hold_up_no_other_summary(void **state)
{
    (void)state;
    struct sim *sim = begin();
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ping",
                                                     .every_ms = SECONDS(1),
                                                     .work = {"exit=1"},
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .workers = DEFINITION_WORKERS_YES});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "pong", .waits = &AFTER_PING});
    sim_run(sim, MINUTES(2));
    assert_chain_keeps_pace(sim, (struct sim_job){.spread = DEFINITION_SPREAD_ALL});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(serial_chain_does_not_ask_a_worker_without_a_step),
        cmocka_unit_test(failed_runs_of_the_worker_hold_up_no_other_summary),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
