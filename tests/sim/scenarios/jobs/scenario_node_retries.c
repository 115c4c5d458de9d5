// scenario_node_retries.c - `katydid retry` of one node's task, and the jobs on every node that follow it.
#include "crdt/hlc_stamp.h"
#include "node/core/core_state.h"
#include "tests/sim/world/scenario.h"
#include "tests/unit/support/support_trust.h"

#include <string.h>

static const char *const DUMP[] = {"main/dump"}, *const PACK[] = {"main/pack"}, *const SEAL[] = {"main/seal"};
static const struct definition_trigger AFTER_DUMP = {.kind = DEFINITION_AFTER, .jobs = DUMP, .job_count = 1};
static const struct definition_trigger AFTER_PACK = {.kind = DEFINITION_AFTER, .jobs = PACK, .job_count = 1};
static const struct definition_trigger AFTER_SEAL = {.kind = DEFINITION_AFTER, .jobs = SEAL, .job_count = 1};

static void define_dump(struct sim *sim, const char *work)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump",
                                                     .every_ms = HOURS(24),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .work = {work}});
    sim_run(sim, SECONDS(2));
}

// Runs the chain dump, pack, seal, ship at midnight. `dump` fails on the second of three nodes.
static struct sim *begin(void)
{
    struct sim *sim = scenario_begin(1, 3, "2026-09-21 23:58:20");
    const struct sim_job steps[] = {{.name = "pack",
                                     .waits = &AFTER_DUMP,
                                     .spread = DEFINITION_SPREAD_ALL,
                                     .expect_within_ms = MINUTES(1)},
                                    {.name = "seal", .waits = &AFTER_PACK, .spread = DEFINITION_SPREAD_ALL},
                                    {.name = "ship", .waits = &AFTER_SEAL}};
    define_dump(sim, "failing-node=2");
    for (size_t i = 0; i < COUNT_OF(steps); i++)
        scenario_define(sim->nodes[0], &steps[i]);
    scenario_until(sim, "2026-09-22 00:01:00");
    assert_int_equal(scenario_starts(sim, "seal"), 2);
    return sim;
}

static void retry_dump(struct sim *sim)
{
    const struct job *job = jobs_find(&sim->nodes[0]->core->jobs, "main/dump");
    const int64_t wall_ms = sim_wall_ms(sim);
    struct run_request request = {.action = RUN_REQUEST_RUN,
                                  .namespace_name = "main",
                                  .name = "dump",
                                  .incarnation = job->incarnation,
                                  .targets = &sim->nodes[1]->core->self.id,
                                  .target_count = 1,
                                  .not_before_ms = wall_ms,
                                  .not_after_ms = wall_ms + (int64_t)MINUTES(5),
                                  .stamp = stamp_of_wall_ms(wall_ms),
                                  .authority_number = 1,
                                  .root.time_ms = scenario_time("2026-09-22 00:00:00")};
    struct sim_record record = {0};
    record.id = support_sign_run_request(&sim->fleet->operator_, &request, &record.envelope);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(30));
}

static void restart(struct sim_node *node)
{
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(node->sim, SECONDS(30));
}

static void find_pack(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(bool *)context |= strcmp(reply->is.status.findings[i].subject, "main/pack") == 0;
}

static void assert_pack_in_status(struct sim *sim, bool is_expected)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        bool is_found = false;
        scenario_request(sim->nodes[i],
                         &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""}, find_pack,
                         &is_found);
        assert_int_equal(is_found, is_expected);
    }
}

static void assert_ran_once(const struct sim *sim)
{
    assert_int_equal(scenario_starts(sim, "pack"), 3);
    assert_int_equal(scenario_starts(sim, "seal"), 3);
    assert_int_equal(scenario_starts(sim, "ship"), 1);
}

static void retried_task_completes_the_downstream_run(void **state)
{
    (void)state;
    for (int is_disturbed = 0; is_disturbed < 2; is_disturbed++) {
        struct sim *sim = begin();
        if (is_disturbed) {
            retry_dump(sim); // fails again
            restart(sim->nodes[1]);
        }
        define_dump(sim, NULL);
        assert_int_equal(scenario_starts(sim, "ship"), 0);
        retry_dump(sim);
        assert_ran_once(sim);
        restart(sim->nodes[1]);
        sim_run(sim, MINUTES(3));
        assert_ran_once(sim);
        assert_pack_in_status(sim, false);
        scenario_end(sim);
    }
}

// The restart loads the retry's result from disk, but not the older one of the task that it repeated.
static void restart_after_a_late_retry_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin();
    define_dump(sim, NULL);
    scenario_until(sim, "2026-09-22 03:00:00");
    retry_dump(sim);
    restart(sim->nodes[1]);
    sim_run(sim, MINUTES(3));
    assert_ran_once(sim);
    scenario_end(sim);
}

// The second retry repeats a task that has succeeded, and so starts a run of `pack` on one node alone.
static void run_that_waits_for_nodes_without_a_record_is_in_status(void **state)
{
    (void)state;
    struct sim *sim = begin();
    define_dump(sim, NULL);
    retry_dump(sim);
    retry_dump(sim);
    assert_int_equal(scenario_starts(sim, "pack"), 4);
    sim_run(sim, MINUTES(2));
    assert_pack_in_status(sim, true);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retried_task_completes_the_downstream_run),
        cmocka_unit_test(restart_after_a_late_retry_repeats_nothing),
        cmocka_unit_test(run_that_waits_for_nodes_without_a_record_is_in_status),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
