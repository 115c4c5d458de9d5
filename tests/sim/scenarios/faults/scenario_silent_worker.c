// scenario_silent_worker.c - a worker stays online and answers no query. Jobs that do not run on it go on.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_malicious.h"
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

// Removes a dependency, which has the chain runs that began before then searched for steps that are cut off.
static void rewire(struct sim *sim)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "pong", .waits = &AFTER_PING});
    sim_run(sim, SECONDS(1));
    scenario_delete(sim->nodes[0], "pong");
}

static void forge_old_results(struct sim_node *worker, const struct sim_node *peer)
{
    const int64_t now_ms = sim_node_wall_ms(worker);
    for (int i = 1; i <= 1000; i++) {
        struct ledger_result result = {.occurrence = sim_malicious_due(worker, "main/ping", now_ms - i),
                                       .status = LEDGER_FAILED,
                                       .ended_ms = now_ms};
        result.occurrence.target = worker->identity->id;
        sim_malicious_result(worker, peer, &result);
        sim_run(worker->sim, 1);
    }
}

// A step is deleted while the one before it runs. Many other runs from before an edit may be ending
// meanwhile.
static void clean_up_after_an_edit_waits_for_no_other_job(void **state)
{
    (void)state;
    static const char *const SECOND[] = {"main/second"};
    static const struct definition_trigger AFTER_ANY = {
        .kind = DEFINITION_AFTER, .jobs = SECOND, .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY};
    enum { NO_FLOOD, BY_WORKER, ON_PEER, FLOOD_COUNT };
    for (int flood = NO_FLOOD; flood < FLOOD_COUNT; flood++) {
        struct sim *sim = begin();
        struct sim_node *peer = sim->nodes[0];
        scenario_define(peer, &(struct sim_job){.name = "ping",
                                                .every_ms = HOURS(24),
                                                .spread = DEFINITION_SPREAD_ALL,
                                                .workers = DEFINITION_WORKERS_YES});
        scenario_define(peer, &(struct sim_job){.name = "hourly", .every_ms = HOURS(1)});
        scenario_define(peer,
                        &(struct sim_job){.name = "first", .every_ms = HOURS(24), .work = {"for=3000"}});
        scenario_define(peer, &(struct sim_job){.name = "second", .waits = &AFTER_FIRST});
        scenario_define(peer, &(struct sim_job){.name = "tidy", .waits = &AFTER_ANY});
        sim_run(sim, SECONDS(10));
        const int64_t now_ms = sim_node_wall_ms(peer);
        if (flood == ON_PEER)
            (void)sim_client_put(sim, peer,
                                 sim_job_backfill(sim, "hourly", now_ms - (int64_t)HOURS(900), now_ms));
        rewire(sim);
        if (flood == BY_WORKER)
            forge_old_results(sim->nodes[1], peer);
        sim_run(sim, SECONDS(10));
        scenario_run_now(peer, "first");
        sim_run(sim, SECONDS(1));
        scenario_delete(peer, "second");
        sim_run(sim, SECONDS(10));
        assert_int_equal(scenario_starts(sim, "tidy"), 1);
        assert_true(flood != ON_PEER || scenario_starts(sim, "hourly") > 500);
        scenario_end(sim);
    }
}

// After an edit, the filter of the chain's query matches every job, and so also the worker's.
static void serial_chain_waits_for_no_worker_whose_job_matches_its_filter(void **state)
{
    (void)state;
    struct sim *sim = begin();
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ping",
                                                     .every_ms = HOURS(24),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .workers = DEFINITION_WORKERS_YES});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "second", .waits = &AFTER_FIRST});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "first",
                                                     .every_ms = HOURS(24),
                                                     .work = {"for=3000"},
                                                     .is_serial_chain = true});
    sim_run(sim, SECONDS(10));
    scenario_run_now(sim->nodes[0], "first");
    rewire(sim);
    sim_run(sim, SECONDS(4));
    scenario_run_now(sim->nodes[0], "first");
    sim_run(sim, SECONDS(5));
    assert_int_equal(scenario_starts(sim, "second"), 2);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(serial_chain_does_not_ask_a_worker_without_a_step),
        cmocka_unit_test(failed_runs_of_the_worker_hold_up_no_other_summary),
        cmocka_unit_test(clean_up_after_an_edit_waits_for_no_other_job),
        cmocka_unit_test(serial_chain_waits_for_no_worker_whose_job_matches_its_filter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
