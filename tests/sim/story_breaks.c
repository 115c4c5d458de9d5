// story_breaks.c - machines that break in part: a disk that keeps nothing, a job that ends its machine.
#include "node/core/event.h"
#include "node/core/state.h"
#include "proto/bytes.h"
#include "proto/control.h"
#include "proto/definition.h"
#include "proto/ledger.h"
#include "tests/sim/story.h"

#include <sqlite3.h>
#include <string.h>

static const char *const NAMES[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};

static void a_node_whose_disk_keeps_nothing_hands_its_jobs_over(void **state)
{
    (void)state;
    struct sim *sim = story_begin(21, 3, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[1];
    size_t owned = 0;
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        const struct sim_job job = {.name = NAMES[i], .every_ms = SECONDS(20), .work = {"for=3000"}};
        story_define(sim->nodes[0], &job);
    }
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        owned += story_owner(sim, NAMES[i]) == node;
    }
    assert_in_range(owned, 1, COUNT_OF(NAMES) - 1);
    sim_disk_break(&node->disk);
    sim_run(sim, SECONDS(40)); // it notices when it writes, and the others hear of it
    assert_int_equal(node->core->self.storage, EVENT_STORAGE_FAILED);
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        assert_non_null(story_owner(sim, NAMES[i]));
        assert_ptr_not_equal(story_owner(sim, NAMES[i]), node);
    }
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        assert_true(story_count(sim->nodes[0], NAMES[i], LEDGER_OK) + 1 >=
                    story_due_count(sim->nodes[0], NAMES[i]));
    }
    sim_disk_mend(&node->disk); // replaced, or mounted anew
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(sim, MINUTES(3));
    assert_true(story_outcomes_equal(sim, NAMES[0]));
    story_end(sim);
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

// It answers no question about its records. Others waited for that, and compared with nobody else.
static void a_broken_disk_does_not_keep_others_from_comparing(void **state)
{
    (void)state;
    struct sim *sim = story_begin(5, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {.name = "beat", .every_ms = SECONDS(5), .work = {"for=10"}};
    story_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(30));
    sim_disk_break(&sim->nodes[2]->disk);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim->nodes[2]->core->self.storage, EVENT_STORAGE_FAILED);
    int64_t since_ms = sim_wall_ms(sim);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(12));
    int64_t until_ms = sim_wall_ms(sim);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, SECONDS(5));
    int count = count_items(sim->nodes[0], since_ms, until_ms);
    assert_true(count > 0);
    assert_int_equal(count_items(sim->nodes[1], since_ms, until_ms), count);
    story_end(sim);
}

// It is alone when its disk breaks: nobody else has the claim it was writing.
static void a_claim_that_no_disk_kept_is_undone(void **state)
{
    (void)state;
    struct sim *sim = story_begin(5, 2, "2026-09-22 10:00:00");
    struct sim_node *broken = sim->nodes[0], *other = sim->nodes[1];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    story_define(broken, &job);
    story_until(sim, "2026-09-22 10:03:30");
    sim_node_power_cut(other);
    story_until(sim, "2026-09-22 10:04:57");
    sim_disk_break(&broken->disk);
    story_until(sim, "2026-09-22 10:05:10");
    assert_int_equal(broken->core->self.storage, EVENT_STORAGE_FAILED);
    sim_node_switch_on(other);
    sim_run(sim, MINUTES(2));
    assert_int_equal(story_count(other, "job", LEDGER_OK), story_due_count(other, "job"));
    story_end(sim);
}

// It runs while the disk breaks, and the other comes back when it has ended.
static void what_ended_after_the_disk_broke_is_told_to_who_comes_back(void **state)
{
    (void)state;
    for (uint64_t seed = 81; seed < 101; seed++) {
        struct sim *sim = story_begin(seed, 2, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "job",
                                    .every_ms = SECONDS(5),
                                    .catch_up = DEFINITION_CATCH_UP_ALL,
                                    .catch_up_within_ms = MINUTES(5),
                                    .work = {"for=4900"}};
        story_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(30));
        struct sim_node *owner = story_owner(sim, "job"), *other = story_other(sim, owner);
        sim_node_power_cut(other);
        sim_run(sim, SECONDS(20) + sim_random(sim, 5000));
        sim_disk_break(&owner->disk);
        sim_run(sim, SECONDS(12));
        sim_node_switch_on(other);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->double_count, 0);
        story_end(sim);
    }
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .undo = undo};
    sim_answer_free(sim_person_ask(node->sim, node, &request));
}

// Its disk breaks as it catches up. Of what it wrote then only the run is told, which its runner remembers,
// and who is new has that from it first.
static void what_was_missed_is_told_though_the_disk_kept_nothing_of_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = sim_new(seed, 2, story_time("2026-09-22 10:00:05"));
        struct sim_node *first = sim->nodes[0], *newcomer = sim->nodes[1];
        const struct sim_job job = {.name = "job", .every_ms = SECONDS(2), .work = {"for=300", "exit=1"}};
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(first);
        sim_run(sim, SECONDS(3));
        story_define(first, &job);
        story_admit(first, 1);
        story_until(sim, "2026-09-22 10:01:00");
        drain(first, false);
        sim_run(sim, SECONDS(4));
        sim_node_kill_network(first);
        sim_run(sim, SECONDS(16));
        sim_disk_break(&first->disk);
        drain(first, true);
        sim_run(sim, SECONDS(2));
        if (seed % 2) {
            sim_disk_mend(&first->disk);
            sim_node_kill_network(first);
        }
        sim_node_switch_on(newcomer);
        sim_run(sim, MINUTES(2));
        (void)story_count(newcomer, "job", LEDGER_OK);
        story_end(sim);
    }
}

// The person gave up waiting and says it again, while the disk that is to keep it breaks.
static void what_is_said_twice_is_done_when_it_is_kept(void **state)
{
    (void)state;
    struct sim *sim = story_begin(6, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    story_define(node, &job);
    sim_run(sim, SECONDS(30));
    struct sim_record record = sim_job_delete(sim, "job"), again = {.id = record.id};
    buffer_add(&again.envelope, record.envelope.data, record.envelope.size);
    sim_node_stop(node);
    assert_int_equal(sim_person_put(sim, node, record), SIM_PUT_UNANSWERED);
    sim_disk_break(&node->disk);
    sim_node_continue(node);
    assert_int_equal(sim_person_put(sim, node, again), SIM_PUT_UNANSWERED);
    story_end(sim);
}

static void who_gives_something_to_a_disk_that_breaks_is_told(void **state)
{
    (void)state;
    struct sim *sim = story_begin(6, 2, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    struct sim_record record = sim_job_define(sim, &job);
    struct bytes envelope = buffer_view(&record.envelope);
    const struct control_request request = {.kind = CONTROL_PUT, .records = &envelope, .record_count = 1};
    sim_disk_break(&node->disk);
    struct sim_answer *answer = sim_person_ask(sim, node, &request);
    assert_true(answer->is_done);
    assert_int_equal(answer->exit_status, 5);
    assert_non_null(strstr(answer->text, "look at another node"));
    sim_answer_free(answer);
    buffer_deinit(&record.envelope);
    story_end(sim);
}

// One disk is broken already when the other, which runs the job, breaks as well: only its memory has the
// result.
static void what_ended_while_no_disk_kept_it_is_not_begun_again(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < SECONDS(4); wait_ms += 200) {
        struct sim *sim = story_begin(71 + wait_ms, 2, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "job", .every_ms = SECONDS(10), .work = {"for=500"}};
        story_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(30));
        struct sim_node *owner = story_owner(sim, "job"), *other = story_other(sim, owner);
        sim_disk_break(&other->disk);
        size_t starts = owner->started_count;
        while (owner->started_count == starts)
            sim_run(sim, 10);
        sim_disk_break(&owner->disk);
        sim_run(sim, 600 + wait_ms);
        sim_disk_mend(&other->disk);
        sim_node_kill_network(other);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->double_count, 0);
        story_end(sim);
    }
}

// Seed 8200175. Its full disk refused the definitions, and it still runs the jobs when its network process
// begins anew.
static void what_runs_by_a_definition_that_no_disk_kept_goes_on(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = story_begin(seed, 2, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[1];
        sim_disk_fill(&node->disk, true);
        sim_run(sim, SECONDS(5));
        for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
            const struct sim_job job = {.name = NAMES[i], .every_ms = SECONDS(20), .work = {"for=15000"}};
            story_define(sim->nodes[0], &job);
        }
        sim_run(sim, SECONDS(5));
        sim_disk_fill(&node->disk, false);
        sim_run(sim, SECONDS(40) + sim_random(sim, 20000));
        assert_true(node->started_count > 0);
        sim_node_kill_network(node);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->double_count, 0);
        for (size_t i = 0; i < COUNT_OF(NAMES); i++)
            assert_int_equal(story_count(sim->nodes[0], NAMES[i], LEDGER_LOST), 0);
        story_end(sim);
    }
}

static void a_node_whose_runner_can_start_nothing_hands_its_jobs_over(void **state)
{
    (void)state;
    struct sim *sim = story_begin(51, 3, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "job", .every_ms = SECONDS(20), .work = {"for=3000"}};
    story_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    struct sim_node *node = story_owner(sim, "job");
    sim_runner_break(&node->runner);
    sim_run(sim, SECONDS(20));
    assert_non_null(story_owner(sim, "job"));
    assert_ptr_not_equal(story_owner(sim, "job"), node);
    size_t starts = node->started_count;
    sim_run(sim, MINUTES(2));
    assert_int_equal(node->started_count, starts);
    assert_true(story_count(node, "job", LEDGER_OK) + 2 >= story_due_count(node, "job"));
    story_end(sim);
}

static size_t count_on(const struct sim *sim)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += sim->nodes[i]->is_on;
    return count;
}

// What ends its machine is tried on a second one, for the first may have lost its power by chance.
static void a_job_that_ends_its_machine_ends_two_of_them(void **state)
{
    (void)state;
    for (uint64_t seed = 31; seed < 35; seed++) {
        struct sim *sim = story_begin(seed, 5, "2026-09-22 10:00:20");
        bool comes_back = seed % 2; // and says itself that the run was lost
        const struct sim_job job = {
            .name = "hungry", .at_ms = story_time("2026-09-22 10:01:00"), .work = {"for=3000", "deadly"}};
        story_define(sim->nodes[0], &job);
        for (int i = 0; i < 20; i++) {
            sim_run(sim, SECONDS(30));
            for (size_t k = 0; comes_back && k < sim->node_count; k++)
                if (!sim->nodes[k]->is_on)
                    sim_node_switch_on(sim->nodes[k]);
        }
        assert_int_equal(story_starts(sim, "hungry"), 2);
        assert_int_equal(count_on(sim), comes_back ? 5 : 3);
        size_t told = 0;
        for (size_t i = 0; i < sim->node_count; i++)
            told += sim->nodes[i]->is_on && story_count(sim->nodes[i], "hungry", LEDGER_LOST) == 1;
        assert_int_equal(told, count_on(sim));
        story_end(sim);
    }
}

static void a_job_that_ends_its_machines_every_minute_is_left_alone_for_an_hour(void **state)
{
    (void)state;
    struct sim *sim = story_begin(41, 5, "2026-09-22 10:00:20");
    struct sim_job job = {.name = "hungry", .every_ms = MINUTES(1), .work = {"for=3000", "deadly"}};
    story_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(40));
    assert_int_equal(story_starts(sim, "hungry"), 2);
    assert_int_equal(count_on(sim), 3);
    struct sim_node *node = story_owner(sim, "hungry");
    assert_non_null(node);
    assert_in_range(story_count(node, "hungry", LEDGER_SKIPPED), 35, 40);
    job.work[1] = NULL; // it is mended
    story_define(node, &job);
    sim_run(sim, MINUTES(5));
    assert_in_range(story_count(node, "hungry", LEDGER_OK), 4, 6);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_whose_disk_keeps_nothing_hands_its_jobs_over),
        cmocka_unit_test(a_broken_disk_does_not_keep_others_from_comparing),
        cmocka_unit_test(a_claim_that_no_disk_kept_is_undone),
        cmocka_unit_test(what_ended_after_the_disk_broke_is_told_to_who_comes_back),
        cmocka_unit_test(what_was_missed_is_told_though_the_disk_kept_nothing_of_it),
        cmocka_unit_test(what_is_said_twice_is_done_when_it_is_kept),
        cmocka_unit_test(who_gives_something_to_a_disk_that_breaks_is_told),
        cmocka_unit_test(what_ended_while_no_disk_kept_it_is_not_begun_again),
        cmocka_unit_test(what_runs_by_a_definition_that_no_disk_kept_goes_on),
        cmocka_unit_test(a_node_whose_runner_can_start_nothing_hands_its_jobs_over),
        cmocka_unit_test(a_job_that_ends_its_machine_ends_two_of_them),
        cmocka_unit_test(a_job_that_ends_its_machines_every_minute_is_left_alone_for_an_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
