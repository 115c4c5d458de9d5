// scenario_deadlines.c - one-time jobs with a deadline. No fault may cause a run to start after the deadline.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"

#include <stdio.h>
#include <string.h>

static struct sim_job cutover(uint64_t expires_ms)
{
    return (struct sim_job){.name = "cutover",
                            .at_ms = scenario_time("2026-09-22 10:07:03"),
                            .expires_ms = expires_ms,
                            .work = {"for=1000"}};
}

struct reason_row {
    char *reason; // 256 bytes
    size_t count;
};

static void collect_row(const struct control_reply *reply, void *context)
{
    struct reason_row *row = context;
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    reason_copy(row->reason, 256, reason_text(reply->is.run.reason).text);
    row->count++;
}

// Gets the reason from the job's only history row.
static void reason_of(struct sim_node *node, char out[256])
{
    struct reason_row row = {.reason = out};
    scenario_request(node,
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/cutover", .limit = 10},
                     collect_row, &row);
    assert_int_equal(row.count, 1);
}

static void assert_missed(struct sim *sim, struct sim_node *node)
{
    char reason[256];
    assert_int_equal(scenario_starts(sim, "cutover"), 0);
    scenario_all(node, "cutover", LEDGER_MISSED);
    reason_of(node, reason);
    assert_non_null(strstr(reason, "deadline"));
    scenario_end(sim);
}

static void a_machine_stopped_after_its_claim_does_not_run_it_late(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(101, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = cutover(SECONDS(15));
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:07:02");
    sim_node_stop(node);
    scenario_until(sim, "2026-09-22 10:07:43");
    sim_node_continue(node);
    sim_run(sim, MINUTES(3));
    assert_missed(sim, node);
}

static void a_machine_asleep_after_its_claim_does_not_run_it_late(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(102, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = cutover(MINUTES(5));
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:07:02");
    sim_node_sleep(node);
    scenario_until(sim, "2026-09-22 10:13:00");
    sim_node_wake(node);
    sim_run(sim, MINUTES(3));
    assert_missed(sim, node);
}

static void a_machine_that_comes_back_too_late_does_not_run_it(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(103, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = cutover(SECONDS(20));
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:07:02");
    sim_node_power_cut(node);
    scenario_until(sim, "2026-09-22 10:07:30");
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(3));
    assert_missed(sim, node);
}

static void node_back_before_deadline_runs_job(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(104, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = cutover(MINUTES(10));
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:07:02");
    sim_node_stop(node);
    scenario_until(sim, "2026-09-22 10:10:00");
    sim_node_continue(node);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "cutover"), 1);
    scenario_all(node, "cutover", LEDGER_OK);
    scenario_end(sim);
}

static void queued_run_expires_at_deadline(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(105, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = cutover(SECONDS(30));
    job.busy = DEFINITION_BUSY_QUEUE;
    job.work[0] = "for=60000";
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:06:50");
    scenario_run_now(node, "cutover");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "cutover"), 1);
    scenario_all(node, "cutover", LEDGER_MISSED);
    scenario_end(sim);
}

static void jitter_stays_within_deadline(void **state)
{
    (void)state;
    for (uint64_t seed = 106; seed < 109; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        struct sim_job job = cutover(SECONDS(20));
        job.jitter_ms = HOURS(1);
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, MINUTES(9));
        assert_int_equal(scenario_starts(sim, "cutover"), 1);
        const struct sim_start *start = sim_check_last_start(sim, "cutover");
        assert_in_range(start->started_wall_ms - start->due_ms, 0, SECONDS(20));
        scenario_all(sim->nodes[0], "cutover", LEDGER_OK);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_machine_stopped_after_its_claim_does_not_run_it_late),
        cmocka_unit_test(a_machine_asleep_after_its_claim_does_not_run_it_late),
        cmocka_unit_test(a_machine_that_comes_back_too_late_does_not_run_it),
        cmocka_unit_test(node_back_before_deadline_runs_job),
        cmocka_unit_test(queued_run_expires_at_deadline),
        cmocka_unit_test(jitter_stays_within_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
