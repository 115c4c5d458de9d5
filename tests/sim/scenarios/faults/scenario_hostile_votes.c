// scenario_hostile_votes.c - a node that may run an at-most-once job, but is no voter, abuses the votes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/core/jobs/voting/voter.h"
#include "node/runner/trust/ballot_box.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_protocol.h"
#include "tests/sim/world/sim_votes.h"

#define AT(time) "2026-09-22 " time

enum { VOTER_COUNT = 3, HOSTILE = 3 };

// Due at 10:02 and then hourly.
static const struct sim_job PAY = {.name = "pay",
                                   .every_ms = HOURS(1),
                                   .anchor_ms = 120000,
                                   .prefer = "n1",
                                   .guarantee = DEFINITION_AT_MOST_ONCE};

static struct sim *begin(const struct sim_job *job)
{
    struct sim *sim = scenario_begin(1, VOTER_COUNT + 1, AT("10:00:00"));
    struct sim_node *node = sim->nodes[0];
    assert_int_equal(sim_client_put(sim, node, sim_votes_sign_list(node, 7, false)), SIM_PUT_ADDED);
    scenario_define(node, job);
    scenario_until(sim, AT("10:01:00"));
    return sim;
}

// Returns the hostile node's ballot for the run at 10:02, under a schedule version that does not exist.
static struct ballot forge(const struct sim *sim)
{
    const struct sim_node *node = sim->nodes[HOSTILE];
    const struct ledger_occurrence occurrence = {.job = "main/pay", .due_ms = scenario_time(AT("10:02:00"))};
    const struct ballot_box_start start = {.definition = &(struct definition){.name = "pay"},
                                           .occurrence = &occurrence,
                                           .node = node->identity->id,
                                           .attempt = 1,
                                           .due_ms = occurrence.due_ms};
    return sim_protocol_ballot(node, &start);
}

static void request_vote(struct sim_node *voter, struct ballot ballot)
{
    assert_true(
        sim_protocol_request_vote(voter, &ballot.value.node, &(struct vote_request){.ballot = ballot}));
}

static void take_votes(struct sim *sim, struct ballot ballot)
{
    for (size_t i = 0; i < VOTER_COUNT; i++) {
        request_vote(sim->nodes[i], ballot);
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_VOTES), 1);
    }
}

static void votes_for_a_future_due_time_cannot_be_taken(void **state)
{
    (void)state;
    struct sim *sim = begin(&PAY);
    struct ballot ballot = forge(sim);
    ballot.value.date_ms = scenario_time(AT("10:00:50"));
    take_votes(sim, ballot);
    scenario_until(sim, AT("10:02:05"));
    assert_int_equal(scenario_starts(sim, "pay"), 1);
    scenario_end(sim);
}

static void votes_taken_for_an_unknown_run_give_lost(void **state)
{
    (void)state;
    struct sim *sim = begin(&PAY);
    scenario_until(sim, AT("10:01:59"));
    sim_run(sim, 900);
    const struct ballot ballot = forge(sim);
    for (size_t i = 0; i < VOTER_COUNT; i++)
        (void)scenario_due_count(sim->nodes[i], "pay"); // any event updates the core's clock
    take_votes(sim, ballot);
    scenario_until(sim, AT("10:03:10"));
    assert_int_equal(scenario_starts(sim, "pay"), 0);
    assert_int_equal(scenario_count(sim->nodes[0], "pay", LEDGER_LOST), 1);
    scenario_end(sim);
}

static void votes_taken_for_a_known_run_raise_no_alarm(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.work[0] = "for=15000";
    struct sim *sim = begin(&job);
    scenario_partition(sim, 1 | 2, 4 | 8);
    job.every_ms = MINUTES(30);
    scenario_define(sim->nodes[2], &job);
    scenario_until(sim, AT("10:02:10"));
    sim_net_heal_all(sim);
    scenario_until(sim, AT("10:03:40"));
    assert_int_equal(scenario_starts(sim, "pay"), 1);
    assert_int_equal(scenario_count(sim->nodes[2], "pay", LEDGER_LOST), 0);
    scenario_end(sim);
}

static void flood_of_requests_leaves_votes_for_other_nodes(void **state)
{
    (void)state;
    struct sim *sim = begin(&PAY);
    struct sim_node *voter = sim->nodes[0];
    struct ballot ballot = forge(sim);
    ballot.value.date_ms = scenario_time(AT("10:00:50"));
    for (size_t i = 0; i < VOTER_REPLY_COUNT_MAX; i++)
        request_vote(voter, ballot);
    ballot.value.node = sim->nodes[1]->identity->id;
    ballot.value.run = ballot.value.alias = (struct hash){{1}};
    request_vote(voter, ballot);
    assert_int_equal(sim_inspect_count(voter, SIM_COUNT_VOTES), 2);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(votes_for_a_future_due_time_cannot_be_taken),
        cmocka_unit_test(votes_taken_for_an_unknown_run_give_lost),
        cmocka_unit_test(votes_taken_for_a_known_run_raise_no_alarm),
        cmocka_unit_test(flood_of_requests_leaves_votes_for_other_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
