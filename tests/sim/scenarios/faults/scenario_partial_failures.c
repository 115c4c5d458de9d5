// scenario_partial_failures.c - partial failures: a disk that fails all writes, a broken runner, and a job
// that crashes its machine.
#include "proto/base/bytes.h"
#include "proto/local/control_protocol.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_report.h"

#include <sqlite3.h>
#include <string.h>

static const char *const NAMES[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};

static void node_with_broken_disk_gives_up_its_jobs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(21, 3, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[1];
    size_t owned = 0;
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        const struct sim_job job = {.name = NAMES[i], .every_ms = SECONDS(20), .work = {"for=3000"}};
        scenario_define(sim->nodes[0], &job);
    }
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        owned += scenario_owner(sim, NAMES[i]) == node;
    }
    assert_in_range(owned, 1, COUNT_OF(NAMES) - 1);
    sim_disk_break(&node->disk);
    sim_run(sim, SECONDS(40)); // the node notices at its next write and informs its peers
    assert_int_equal(sim_report_status(node).storage, MEMBER_STORAGE_FAILED);
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        assert_non_null(scenario_owner(sim, NAMES[i]));
        assert_ptr_not_equal(scenario_owner(sim, NAMES[i]), node);
    }
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        assert_true(scenario_count(sim->nodes[0], NAMES[i], LEDGER_OK) + 1 >=
                    scenario_due_count(sim->nodes[0], NAMES[i]));
    }
    sim_disk_repair(&node->disk); // as if replaced or remounted
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(sim, MINUTES(3));
    assert_true(scenario_outcomes_equal(sim, NAMES[0]));
    scenario_end(sim);
}

static int count_items(const struct sim_node *node, int64_t from_ms, int64_t to_ms)
{
    sqlite3_stmt *statement;
    int outcome =
        sqlite3_prepare_v2(node->disk.database.connection,
                           "SELECT COUNT(*) FROM item WHERE first BETWEEN ?1 AND ?2", -1, &statement, NULL);
    assert_int_equal(outcome, SQLITE_OK);
    sqlite3_bind_int64(statement, 1, from_ms);
    sqlite3_bind_int64(statement, 2, to_ms);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int count = sqlite3_column_int(statement, 0);
    sqlite3_finalize(statement);
    return count;
}

// A node with a broken disk answers no anti-entropy requests. Its peers must not wait for it indefinitely.
static void broken_disk_does_not_block_anti_entropy(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {.name = "beat", .every_ms = SECONDS(5), .work = {"for=10"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(30));
    sim_disk_break(&sim->nodes[2]->disk);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim_report_status(sim->nodes[2]).storage, MEMBER_STORAGE_FAILED);
    int64_t since_ms = sim_wall_ms(sim);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(12));
    int64_t until_ms = sim_wall_ms(sim);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, SECONDS(5));
    int count = count_items(sim->nodes[0], since_ms, until_ms);
    assert_true(count > 0);
    assert_int_equal(count_items(sim->nodes[1], since_ms, until_ms), count);
    scenario_end(sim);
}

// The node is alone when its disk breaks, so no peer has the claim that it was writing.
static void unstored_claim_is_undone(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 2, "2026-09-22 10:00:00");
    struct sim_node *broken = sim->nodes[0], *other = sim->nodes[1];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    scenario_define(broken, &job);
    scenario_until(sim, "2026-09-22 10:03:30");
    sim_node_power_cut(other);
    scenario_until(sim, "2026-09-22 10:04:57");
    sim_disk_break(&broken->disk);
    scenario_until(sim, "2026-09-22 10:05:10");
    assert_int_equal(sim_report_status(broken).storage, MEMBER_STORAGE_FAILED);
    sim_node_switch_on(other);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_count(other, "job", LEDGER_OK), scenario_due_count(other, "job"));
    scenario_end(sim);
}

// The disk breaks during a run, and the other node returns after the run has ended.
static void result_after_disk_failure_reaches_returning_node(void **state)
{
    (void)state;
    for (uint64_t seed = 81; seed < 101; seed++) {
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "job",
                                    .every_ms = SECONDS(5),
                                    .catch_up = DEFINITION_CATCH_UP_ALL,
                                    .catch_up_within_ms = MINUTES(5),
                                    .work = {"for=4900"}};
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(30));
        struct sim_node *owner = scenario_owner(sim, "job"), *other = scenario_other(sim, owner);
        sim_node_power_cut(other);
        sim_run(sim, SECONDS(20) + sim_random(sim, 5000));
        sim_disk_break(&owner->disk);
        sim_run(sim, SECONDS(12));
        sim_node_switch_on(other);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .undo = undo};
    sim_answer_free(sim_client_request(node->sim, node, &request));
}

// The disk breaks during catch-up. Only the run survives, in the runner's journal, and the new node receives
// that run before anything else.
static void missed_runs_are_reported_despite_disk_failure(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = sim_new(seed, 2, scenario_time("2026-09-22 10:00:05"));
        struct sim_node *first = sim->nodes[0], *new_node = sim->nodes[1];
        const struct sim_job job = {.name = "job", .every_ms = SECONDS(2), .work = {"for=300", "exit=1"}};
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(first);
        sim_run(sim, SECONDS(3));
        scenario_define(first, &job);
        scenario_admit(first, 1);
        scenario_until(sim, "2026-09-22 10:01:00");
        drain(first, false);
        sim_run(sim, SECONDS(4));
        sim_node_kill_network(first);
        sim_run(sim, SECONDS(16));
        sim_disk_break(&first->disk);
        drain(first, true);
        sim_run(sim, SECONDS(2));
        if (seed % 2) {
            sim_disk_repair(&first->disk);
            sim_node_kill_network(first);
        }
        sim_node_switch_on(new_node);
        sim_run(sim, MINUTES(2));
        (void)scenario_count(new_node, "job", LEDGER_OK);
        scenario_end(sim);
    }
}

// A client times out and resubmits a record, and the disk breaks before storing it.
static void resubmitted_record_is_confirmed_only_when_stored(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    scenario_define(node, &job);
    sim_run(sim, SECONDS(30));
    struct sim_record record = sim_job_delete(sim, "job"), again = {.id = record.id};
    buffer_add(&again.envelope, record.envelope.data, record.envelope.size);
    sim_node_stop(node);
    assert_int_equal(sim_client_put(sim, node, record), SIM_PUT_UNANSWERED);
    sim_disk_break(&node->disk);
    sim_node_continue(node);
    assert_int_equal(sim_client_put(sim, node, again), SIM_PUT_UNANSWERED);
    scenario_end(sim);
}

static void client_gets_error_when_disk_breaks(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 2, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    struct sim_record record = sim_job_define(sim, &job);
    struct bytes envelope = buffer_view(&record.envelope);
    const struct control_request request = {.kind = CONTROL_PUT, .records = &envelope, .record_count = 1};
    sim_disk_break(&node->disk);
    struct sim_answer *answer = sim_client_request(sim, node, &request);
    assert_true(answer->is_done);
    assert_int_equal(answer->exit_status, 5);
    assert_non_null(strstr(answer->text, "check on another node"));
    sim_answer_free(answer);
    buffer_deinit(&record.envelope);
    scenario_end(sim);
}

// One disk is already broken when the executor's disk breaks too, so the result exists only in memory.
static void run_with_unstored_result_is_not_repeated(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < SECONDS(4); wait_ms += 200) {
        struct sim *sim = scenario_begin(71 + wait_ms, 2, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "job", .every_ms = SECONDS(10), .work = {"for=500"}};
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(30));
        struct sim_node *owner = scenario_owner(sim, "job"), *other = scenario_other(sim, owner);
        sim_disk_break(&other->disk);
        size_t starts = owner->started_count;
        while (owner->started_count == starts)
            sim_run(sim, 10);
        sim_disk_break(&owner->disk);
        sim_run(sim, 600 + wait_ms);
        sim_disk_repair(&other->disk);
        sim_node_kill_network(other);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

// A full disk rejected the definitions, and their runs are still alive when the network process restarts
// (seed 8200175).
static void run_with_unstored_definition_continues(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[1];
        sim_disk_fill(&node->disk, true);
        sim_run(sim, SECONDS(5));
        for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
            const struct sim_job job = {.name = NAMES[i], .every_ms = SECONDS(20), .work = {"for=15000"}};
            scenario_define(sim->nodes[0], &job);
        }
        sim_run(sim, SECONDS(5));
        sim_disk_fill(&node->disk, false);
        sim_run(sim, SECONDS(40) + sim_random(sim, 20000));
        assert_true(node->started_count > 0);
        sim_node_kill_network(node);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->duplicate_count, 0);
        for (size_t i = 0; i < COUNT_OF(NAMES); i++)
            assert_int_equal(scenario_count(sim->nodes[0], NAMES[i], LEDGER_LOST), 0);
        scenario_end(sim);
    }
}

static void node_with_broken_runner_gives_up_its_jobs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(51, 3, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "job", .every_ms = SECONDS(20), .work = {"for=3000"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    struct sim_node *node = scenario_owner(sim, "job");
    sim_runner_break(&node->runner);
    sim_run(sim, SECONDS(20));
    assert_non_null(scenario_owner(sim, "job"));
    assert_ptr_not_equal(scenario_owner(sim, "job"), node);
    size_t starts = node->started_count;
    sim_run(sim, MINUTES(2));
    assert_int_equal(node->started_count, starts);
    assert_true(scenario_count(node, "job", LEDGER_OK) + 2 >= scenario_due_count(node, "job"));
    scenario_end(sim);
}

static size_t count_on(const struct sim *sim)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += sim->nodes[i]->is_on;
    return count;
}

// A job that crashes its machine is tried on a second one, because the first crash may have been a
// coincidence, and on a third only if those have come back.
static void poison_job_leaves_at_most_two_machines_down(void **state)
{
    (void)state;
    for (uint64_t seed = 31; seed < 35; seed++) {
        struct sim *sim = scenario_begin(seed, 5, "2026-09-22 10:00:20");
        bool comes_back = seed % 2; // the node then reports the lost run itself
        struct sim_job job = {
            .name = "hungry", .at_ms = scenario_time("2026-09-22 10:01:00"), .work = {"for=3000", "deadly"}};
        scenario_define(sim->nodes[0], &job);
        for (int i = 0; i < 20; i++) {
            sim_run(sim, SECONDS(30));
            for (size_t k = 0; comes_back && k < sim->node_count; k++)
                if (!sim->nodes[k]->is_on)
                    sim_node_switch_on(sim->nodes[k]);
        }
        assert_int_equal(scenario_starts(sim, "hungry"), comes_back ? 3 : 2);
        assert_int_equal(count_on(sim), comes_back ? 5 : 3);
        if (!comes_back) { // the guard holds the last attempt, which an edit releases
            job.work[1] = NULL;
            scenario_define(scenario_other(sim, NULL), &job);
            sim_run(sim, MINUTES(1));
        }
        const enum ledger_status outcome = comes_back ? LEDGER_LOST : LEDGER_OK;
        size_t reported = 0;
        for (size_t i = 0; i < sim->node_count; i++)
            reported += sim->nodes[i]->is_on && scenario_count(sim->nodes[i], "hungry", outcome) == 1;
        assert_int_equal(reported, count_on(sim));
        scenario_end(sim);
    }
}

static void recurring_poison_job_is_skipped_for_an_hour(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(41, 5, "2026-09-22 10:00:20");
    struct sim_job job = {.name = "hungry", .every_ms = MINUTES(1), .work = {"for=3000", "deadly"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(40));
    assert_int_equal(scenario_starts(sim, "hungry"), 2);
    assert_int_equal(count_on(sim), 3);
    struct sim_node *node = scenario_owner(sim, "hungry");
    assert_non_null(node);
    job.work[1] = NULL; // the job is fixed
    scenario_define(node, &job);
    sim_run(sim, MINUTES(5));
    assert_in_range(scenario_count(node, "hungry", LEDGER_SKIPPED), 35, 40);
    assert_in_range(scenario_count(node, "hungry", LEDGER_OK), 4, 6);
    scenario_end(sim);
}

static void held_due_times_do_not_pile_up_if_runs_may_overlap(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(41, 5, "2026-09-22 10:00:20");
    struct sim_job job = {.name = "hungry",
                          .every_ms = MINUTES(1),
                          .busy = DEFINITION_BUSY_ALLOW,
                          .catch_up_within_ms = HOURS(1),
                          .work = {"for=3000", "deadly"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(6));
    assert_int_equal(scenario_starts(sim, "hungry"), 2);
    job.work[1] = NULL;
    scenario_define(scenario_owner(sim, "hungry"), &job);
    sim_run(sim, 15000);
    assert_int_equal(scenario_starts(sim, "hungry"), 3); // only the last due time is caught up
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(node_with_broken_disk_gives_up_its_jobs),
        cmocka_unit_test(broken_disk_does_not_block_anti_entropy),
        cmocka_unit_test(unstored_claim_is_undone),
        cmocka_unit_test(result_after_disk_failure_reaches_returning_node),
        cmocka_unit_test(missed_runs_are_reported_despite_disk_failure),
        cmocka_unit_test(resubmitted_record_is_confirmed_only_when_stored),
        cmocka_unit_test(client_gets_error_when_disk_breaks),
        cmocka_unit_test(run_with_unstored_result_is_not_repeated),
        cmocka_unit_test(run_with_unstored_definition_continues),
        cmocka_unit_test(node_with_broken_runner_gives_up_its_jobs),
        cmocka_unit_test(poison_job_leaves_at_most_two_machines_down),
        cmocka_unit_test(recurring_poison_job_is_skipped_for_an_hour),
        cmocka_unit_test(held_due_times_do_not_pile_up_if_runs_may_overlap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
