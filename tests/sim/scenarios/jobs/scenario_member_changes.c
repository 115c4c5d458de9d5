// scenario_member_changes.c - each change of a node runs once, also if the job's owners see it differently.
#include "tests/sim/scenarios/jobs/missed_work.h"

static const struct definition_trigger ON_N3 = {
    .kind = DEFINITION_MEMBER, .node = "n3", .changes = DEFINITION_MEMBER_JOIN | DEFINITION_MEMBER_DEAD};

// n1 is off while n3 dies and returns twice. n2 sees that, and dies for good during the first of the four
// runs.
static void waiting_changes_run_on_an_owner_that_never_saw_them(void **state)
{
    (void)state;
    struct sim *sim = begin(
        3, &(struct sim_job){
               .name = "work", .waits = &ON_N3, .not_node = "n3", .work = {"for=120000", "slow-node=2"}});
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, SECONDS(20));
    for (int i = 0; i < 2; i++) {
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, SECONDS(10));
    }
    sim_run(sim, SECONDS(40));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    sim_node_power_cut(sim->nodes[1]);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 1 + 4);
    assert_int_equal(scenario_starts(sim, "ship"), 4);
    scenario_end(sim);
}

// n1 restarts while n3 is off, and so takes any answer of n3 for its return, whereas n2 waits for the new
// record. A starting node answers up to 50 ms before it signs that record, which a fast network makes count.
// When n2 takes over, it must recognize the join that n1 has run.
static void join_runs_once_although_the_node_answers_before_its_record_arrives(void **state)
{
    (void)state;
    struct sim *sim = begin_without_n3(
        3, &(struct sim_job){.name = "work", .waits = &ON_N3, .not_node = "n3", .prefer = "n1"});
    sim_node_kill_network(sim->nodes[0]);
    sim_run(sim, SECONDS(40));
    sim->net->min_ms = sim->net->max_ms = 0;
    sim_node_start(sim->nodes[2]);
    sim_run(sim, SECONDS(20));
    sim_node_kill(sim->nodes[0]);
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_starts(sim, "work"), 2); // the death and the join
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_changes_run_on_an_owner_that_never_saw_them),
        cmocka_unit_test(join_runs_once_although_the_node_answers_before_its_record_arrives),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
