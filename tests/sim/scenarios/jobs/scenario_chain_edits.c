// scenario_chain_edits.c - the triggers of a job are edited while a chain of jobs on every node is under way.
#include "crdt/hlc_stamp.h"
#include "tests/sim/world/scenario.h"
#include "tests/unit/support/support_trust.h"

#include <string.h>

#define AFTER(...)                                                                                           \
    {                                                                                                        \
        .kind = DEFINITION_AFTER, .jobs = __VA_ARGS__                                                        \
    }
#define UNUSED_EVENT                                                                                         \
    {                                                                                                        \
        .kind = DEFINITION_EVENT, .name = "main/unused"                                                      \
    }

static const char *const STEPS[] = {"main/tick", "main/dump", "main/pack", "main/seal"};
// Triggers for `pack`, which starts with [1]. An edit to [0..1] moves the dependency; [1..2] does not.
static const struct definition_trigger PLAIN[] = {UNUSED_EVENT, AFTER(&STEPS[1], .job_count = 1),
                                                  UNUSED_EVENT};
static const struct definition_trigger JOIN[] = {UNUSED_EVENT, AFTER(STEPS, .job_count = 2, .all = true),
                                                 UNUSED_EVENT};
static const struct definition_trigger AFTER_TICK = AFTER(&STEPS[0], .job_count = 1);
static const struct definition_trigger AFTER_PACK = AFTER(&STEPS[2], .job_count = 1);
static const struct definition_trigger AFTER_SEAL = AFTER(&STEPS[3], .job_count = 1);
static const struct definition_trigger IF_SEAL_FAILS =
    AFTER(&STEPS[3], .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK);

static void define_step(struct sim *sim, struct sim_job job)
{
    job.spread = DEFINITION_SPREAD_ALL;
    job.expect_within_ms = MINUTES(5);
    scenario_define(sim->nodes[0], &job);
}

// Defines the chain tick, dump, pack, seal, which is due at 10:01. The second node's `dump` takes a minute.
// On one node each, `note` follows `pack`, and `ship` or `warn` follows `seal`.
static struct sim *begin(uint64_t seed, size_t node_count, const struct definition_trigger *triggers)
{
    struct sim *sim = scenario_begin(seed, node_count, "2026-09-22 10:00:00");
    define_step(sim, (struct sim_job){.name = "tick", .at_ms = scenario_time("2026-09-22 10:01:00")});
    define_step(sim,
                (struct sim_job){.name = "dump", .waits = &AFTER_TICK, .work = {"for=60000", "slow-node=2"}});
    define_step(sim, (struct sim_job){.name = "pack", .waits = &triggers[1]});
    define_step(sim, (struct sim_job){.name = "seal", .waits = &AFTER_PACK});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "note", .waits = &AFTER_PACK});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_SEAL});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "warn", .waits = &IF_SEAL_FAILS});
    sim_run(sim, SECONDS(2));
    return sim;
}

static void edit_pack(struct sim *sim, const struct definition_trigger *triggers)
{
    scenario_until(sim, "2026-09-22 10:01:30");
    assert_int_equal(scenario_starts(sim, "ship"), 0);
    define_step(sim, (struct sim_job){.name = "pack", .waits = triggers, .more_wait_count = 1});
}

struct listing {
    size_t count;
    enum ledger_status status;
};

static void count_run(const struct control_reply *reply, void *context)
{
    struct listing *listing = context;
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task)
        *listing = (struct listing){listing->count + 1, reply->is.run.status};
}

static void assert_one_run(struct sim *sim, const char *job, enum ledger_status status)
{
    for (uint32_t limit = 1; limit <= 10; limit += 9) { // with a limit of 1, the first query finds half of it
        struct listing listing = {0};
        scenario_request(sim->nodes[1],
                         &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = limit},
                         count_run, &listing);
        assert_int_equal(listing.count, 1);
        assert_int_equal(listing.status, status);
    }
}

static void refuse_findings(const struct control_reply *reply, void *context)
{
    (void)context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        if (strstr(reply->is.status.findings[i].subject, "main/"))
            fail_msg("status reports: %s", reason_text(reply->is.status.findings[i].text).text);
}

static void assert_outcome(struct sim *sim, enum ledger_status status)
{
    assert_int_equal(scenario_starts(sim, "seal"), sim->node_count);
    assert_int_equal(scenario_starts(sim, "note"), 1);
    assert_int_equal(scenario_starts(sim, "ship"), status == LEDGER_OK);
    assert_one_run(sim, "main/pack", LEDGER_OK);
    assert_one_run(sim, "main/seal", status);
    if (status == LEDGER_OK)
        scenario_request(sim->nodes[1],
                         &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                         refuse_findings, NULL);
}

// Checks the outcome of `seal` soon, after the grace, and after a restart beyond the catch-up window.
static void finish(struct sim *sim, enum ledger_status status, size_t warn_count)
{
    sim_run(sim, MINUTES(1));
    assert_outcome(sim, status);
    sim_run(sim, MINUTES(6));
    assert_outcome(sim, status);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_kill(sim->nodes[i]);
    sim_run(sim, HOURS(1));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(2));
    assert_outcome(sim, status);
    assert_int_equal(scenario_starts(sim, "warn"), warn_count);
    scenario_end(sim);
}

static void moved_dependency_leaves_one_chain(void **state)
{
    (void)state;
    for (size_t node_count = 2; node_count <= 7; node_count += 5) {
        struct sim *sim = begin(node_count, node_count, PLAIN);
        edit_pack(sim, PLAIN);
        finish(sim, LEDGER_OK, 0);
    }
}

static void moved_join_leaves_one_chain(void **state)
{
    (void)state;
    struct sim *sim = begin(1, 3, JOIN);
    edit_pack(sim, JOIN);
    finish(sim, LEDGER_OK, 0);
}

static void failure_behind_a_moved_dependency_is_reported_once(void **state)
{
    (void)state;
    struct sim *sim = begin(2, 3, PLAIN);
    define_step(sim, (struct sim_job){.name = "seal", .waits = &AFTER_PACK, .work = {"failing-node=2"}});
    edit_pack(sim, PLAIN);
    finish(sim, LEDGER_FAILED, 1);
}

static void chain_ends_although_the_nodes_from_before_the_edit_have_died(void **state)
{
    (void)state;
    struct sim *sim = begin(3, 3, PLAIN);
    edit_pack(sim, PLAIN);
    sim_run(sim, SECONDS(2));
    sim_node_kill(sim->nodes[0]);
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "ship"), 1);
    sim_node_start(sim->nodes[0]);
    sim_node_start(sim->nodes[2]);
    finish(sim, LEDGER_OK, 0);
}

static void partition_hides_the_edit_from_one_node(void **state)
{
    (void)state;
    struct sim *sim = begin(4, 3, PLAIN);
    scenario_partition(sim, 3, 4);
    define_step(sim, (struct sim_job){.name = "pack", .waits = PLAIN, .more_wait_count = 1});
    sim_run(sim, MINUTES(4));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(2));
    finish(sim, LEDGER_OK, 0);
}

static void node_that_stays_offline_adds_no_outcome(void **state)
{
    (void)state;
    for (int has_run = 0; has_run < 2; has_run++) {
        struct sim *sim = begin(6, 3, PLAIN);
        if (!has_run)
            sim_node_kill(sim->nodes[2]);
        edit_pack(sim, PLAIN);
        sim_run(sim, SECONDS(2));
        sim_node_kill(sim->nodes[0]);
        if (has_run)
            sim_node_kill(sim->nodes[2]);
        sim_run(sim, MINUTES(70));
        assert_int_equal(scenario_starts(sim, "ship"), has_run);
        assert_int_equal(scenario_starts(sim, "warn"), !has_run);
        scenario_end(sim);
    }
}

static void long_second_attempt_keeps_the_run_open(void **state)
{
    (void)state;
    struct sim *sim = begin(7, 2, PLAIN);
    define_step(sim, (struct sim_job){.name = "seal",
                                      .waits = &AFTER_PACK,
                                      .retry_times = 1,
                                      .retry_delay_ms = 1000,
                                      .work = {"fails=1", "for=300000"}});
    edit_pack(sim, PLAIN);
    sim_run(sim, MINUTES(12));
    assert_int_equal(scenario_starts(sim, "seal"), 4);
    assert_int_equal(scenario_starts(sim, "ship"), 1);
    assert_int_equal(scenario_starts(sim, "warn"), 0);
    scenario_end(sim);
}

// Each trigger of `pack` begins a run of `seal` on some of the nodes. Neither of these succeeds.
static void runs_behind_two_triggers_stay_apart(void **state)
{
    (void)state;
    static const struct definition_trigger both[] = {
        AFTER(&STEPS[1], .job_count = 1),
        AFTER(&STEPS[1], .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK)};
    struct sim *sim = begin(8, 2, PLAIN);
    define_step(sim, (struct sim_job){.name = "dump", .waits = &AFTER_TICK, .work = {"failing-node=2"}});
    define_step(sim, (struct sim_job){.name = "pack", .waits = both, .more_wait_count = 1});
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "seal"), 2);
    assert_int_equal(scenario_starts(sim, "ship"), 0);
    scenario_end(sim);
}

// `dump` fails on the second node, and is retried there after the edit.
static void retry_after_edit(const struct definition_trigger *triggers)
{
    struct sim *sim = begin(5, 3, PLAIN);
    define_step(sim, (struct sim_job){.name = "dump", .waits = &AFTER_TICK, .work = {"failing-node=2"}});
    edit_pack(sim, triggers);
    define_step(sim, (struct sim_job){.name = "dump", .waits = &AFTER_TICK});
    sim_run(sim, MINUTES(1));
    const int64_t wall_ms = sim_wall_ms(sim);
    const struct run_request request = {
        .action = RUN_REQUEST_RUN,
        .namespace_name = "main",
        .name = "dump",
        .incarnation = 1,
        .targets = &sim->nodes[1]->identity->id,
        .target_count = 1,
        .not_before_ms = wall_ms,
        .not_after_ms = wall_ms + (int64_t)MINUTES(5),
        .stamp = stamp_of_wall_ms(wall_ms),
        .authority_number = 1,
        .root = scenario_retry_root(sim->nodes[0], "main/dump", scenario_time("2026-09-22 10:01:00"))};
    struct sim_record record = {0};
    const size_t warn_count = scenario_starts(sim, "warn");
    record.id = support_sign_run_request(&sim->fleet->operator_, &request, &record.envelope);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    finish(sim, LEDGER_OK, warn_count);
}

static void retry_after_an_edit_completes_the_chain(void **state)
{
    (void)state;
    retry_after_edit(&PLAIN[1]);
}

static void retry_after_a_move_completes_the_chain(void **state)
{
    (void)state;
    retry_after_edit(PLAIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(moved_dependency_leaves_one_chain),
        cmocka_unit_test(moved_join_leaves_one_chain),
        cmocka_unit_test(failure_behind_a_moved_dependency_is_reported_once),
        cmocka_unit_test(chain_ends_although_the_nodes_from_before_the_edit_have_died),
        cmocka_unit_test(partition_hides_the_edit_from_one_node),
        cmocka_unit_test(node_that_stays_offline_adds_no_outcome),
        cmocka_unit_test(long_second_attempt_keeps_the_run_open),
        cmocka_unit_test(runs_behind_two_triggers_stay_apart),
        cmocka_unit_test(retry_after_an_edit_completes_the_chain),
        cmocka_unit_test(retry_after_a_move_completes_the_chain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
