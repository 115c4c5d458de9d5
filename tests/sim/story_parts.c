// story_parts.c - due times in shards, on N nodes, and rolling over all.
#include "tests/sim/story.h"

#include "node/core/state.h"
#include "proto/reason.h"

#include <stdio.h>
#include <string.h>

// Due at 10:01, unless it has a trigger.
static struct sim *begin(size_t node_count, struct sim_job job)
{
    struct sim *sim = story_begin(5, node_count, "2026-09-22 10:00:00");
    sim->check->is_strict = true;
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : story_time("2026-09-22 10:01:00");
    story_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim;
}

struct told { // of the newest due time
    enum ledger_status status;
    char reason[256];
    size_t count; // of all
};

static void note(const struct control_reply *reply, void *context)
{
    struct told *told = context;
    if (reply->kind != CONTROL_REPLY_RUN || reply->is.run.is_part || told->count++)
        return;
    told->status = reply->is.run.status;
    reason_copy(told->reason, sizeof told->reason, reason_text(reply->is.run.reason).text);
}

static void assert_whole(struct sim *sim, enum ledger_status status, const char *reason)
{
    struct told told = {0};
    story_ask(story_other(sim, NULL), &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"},
              note, &told);
    if (reason)
        assert_string_equal(told.reason, reason);
    assert_int_equal(told.status, status);
}

static size_t starts_on(const struct sim *sim, size_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += sim->check->starts[i].node == node;
    return count;
}

static void shards_go_evenly_to_the_nodes_and_the_whole_is_ok_when_all_are(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 6},
                                                .work = {"for=5000", "spread=20000"}});
    story_until(sim, "2026-09-22 10:01:01");
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(starts_on(sim, i), 2);
    story_until(sim, "2026-09-22 10:01:12");
    assert_whole(sim, LEDGER_OPEN, NULL);
    story_until(sim, "2026-09-22 10:01:30");
    assert_whole(sim, LEDGER_OK, "6 of 6 shards ok");
    assert_int_equal(jobs_find(&story_owner(sim, "work")->core->jobs, "main/work")->known.count, 1);
    story_end(sim);
}

static void the_shard_of_a_dead_node_goes_elsewhere_whoever_that_is(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim =
            begin(4, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 4}, .work = {"for=30000"}});
        story_until(sim, "2026-09-22 10:01:05");
        sim_node_power_cut(sim->nodes[i]);
        story_until(sim, "2026-09-22 10:03:00");
        assert_int_equal(story_starts(sim, "work"), 5);
        assert_whole(sim, LEDGER_OK, "4 of 4 shards ok");
        story_end(sim);
    }
}

static void shards_are_retried_and_their_whole_is_not(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 3},
                                                .retry_times = 1,
                                                .retry_delay_ms = 4000,
                                                .work = {"exit=1"}});
    story_until(sim, "2026-09-22 10:01:03");
    assert_whole(sim, LEDGER_OPEN, NULL);
    story_until(sim, "2026-09-22 10:03:00");
    assert_int_equal(story_starts(sim, "work"), 6);
    assert_whole(sim, LEDGER_FAILED, "3 of 3 shards failed");
    story_end(sim);
}

static void what_comes_after_shards_runs_once_when_all_have_ended(void **state)
{
    (void)state;
    static const char *const upstream[] = {"main/work"};
    static const struct definition_trigger after = {
        .kind = DEFINITION_AFTER, .jobs = upstream, .job_count = 1};
    struct sim *sim = begin(4, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 4},
                                                .work = {"for=1000", "spread=9000"}});
    story_define(
        sim->nodes[0],
        &(struct sim_job){.name = "next", .waits = &after, .parts = {.kind = PARTS_NODES, .count = 4}});
    story_until(sim, "2026-09-22 10:02:00");
    assert_int_equal(story_starts(sim, "next"), 4);
    for (size_t i = 0; i < 4; i++)
        assert_true(sim->check->starts[i].ended_ms < sim->check->starts[4].started_ms);
    story_end(sim);
}

static void while_parts_go_on_the_job_is_busy(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.every_ms = MINUTES(1),
                                                .parts = {.kind = PARTS_NODES, .count = 2},
                                                .work = {"for=90000"}});
    story_until(sim, "2026-09-22 10:04:50");
    assert_int_equal(story_starts(sim, "work"), 4);
    assert_int_equal(story_count(sim->nodes[0], "work", LEDGER_SKIPPED), 2);
    story_end(sim);
}

static void n_nodes_are_so_many_or_it_says_that_they_were_not(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.every_ms = MINUTES(1), .parts = {.kind = PARTS_NODES, .count = 3}});
    story_until(sim, "2026-09-22 10:01:10");
    assert_whole(sim, LEDGER_OK, "3 of 3 nodes ok");
    sim_node_power_cut(sim->nodes[2]);
    story_until(sim, "2026-09-22 10:02:10");
    assert_int_equal(starts_on(sim, 0), 2);
    assert_int_equal(starts_on(sim, 1), 2);
    assert_whole(sim, LEDGER_MISSED, "1 of 3 nodes did not finish");
    story_end(sim);
}

static void a_cancel_ends_all_parts(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 5}, .work = {"for=600000"}});
    story_until(sim, "2026-09-22 10:01:10");
    story_cancel(sim->nodes[0], "work");
    sim_run(sim, SECONDS(10));
    assert_whole(sim, LEDGER_CANCELLED, "5 of 5 shards did not finish; cancelled");
    story_end(sim);
}

// Seed 116.
static void a_retry_that_a_new_schedule_has_done_away_with_holds_up_no_whole(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 2},
                                                .retry_times = 1,
                                                .work = {"for=20000", "exit=1"}});
    story_until(sim, "2026-09-22 10:01:05");
    struct sim_job later = sim_jobs_find(sim, "work")->job;
    later.at_ms += (int64_t)HOURS(1);
    story_define(sim->nodes[0], &later);
    story_until(sim, "2026-09-22 10:01:30");
    assert_whole(sim, LEDGER_FAILED, "2 of 2 shards failed");
    story_end(sim);
}

// Seed 123. It speaks in a later generation than the one in which its process began.
static void a_node_whose_disk_was_put_back_runs_its_part(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.parts = {.kind = PARTS_NODES, .count = 2}});
    struct sim_node *node = story_other(sim, story_owner(sim, "work"));
    sim_node_power_cut(node);
    sim_disk_save(&node->disk);
    for (int i = 0; i < 2; i++) {
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(5));
        sim_node_power_cut(node);
    }
    sim_disk_restore(&node->disk);
    sim_node_switch_on(node);
    story_until(sim, "2026-09-22 10:01:10");
    assert_true(node->core->self.spoken > node->core->self.generation);
    assert_whole(sim, LEDGER_OK, "2 of 2 nodes ok");
    story_end(sim);
}

// --- rolling ---

static const struct parts ROLLING = {
    .kind = PARTS_ROLLING, .canary_count = 1, .batch_count = 2, .wait_ms = 30000};

// n1; n2 and n3; n4 and n5: each once, and the wait between.
static void assert_rolled(struct sim *sim)
{
    const struct sim_start *of[5] = {0};
    assert_int_equal(sim->check->start_count, 5);
    for (size_t i = 0; i < 5; i++)
        of[sim->check->starts[i].node] = &sim->check->starts[i];
    for (size_t i = 1; i < 5; i++)
        assert_true(of[i]->started_ms >= of[i < 3 ? 0 : 1]->ended_ms + 30000 &&
                    (i < 3 || of[i]->started_ms >= of[2]->ended_ms + 30000));
    assert_true(of[2]->started_ms < of[1]->ended_ms && of[4]->started_ms < of[3]->ended_ms);
    assert_whole(sim, LEDGER_OK, "5 of 5 nodes ok");
}

static void it_rolls_from_the_canary_on_in_batches(void **state)
{
    (void)state;
    struct sim *sim = begin(5, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
    story_until(sim, "2026-09-22 10:02:35");
    assert_rolled(sim);
    story_end(sim);
}

static void its_progress_survives_a_restart_of_its_owner_at_any_time(void **state)
{
    (void)state;
    for (uint64_t after_ms = 0; after_ms < 92000; after_ms += after_ms < 40 ? 8 : 9973) {
        struct sim *sim = begin(5, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
        story_until(sim, "2026-09-22 10:01:00");
        sim_run(sim, after_ms);
        sim_node_kill_network(story_owner(sim, "work"));
        story_until(sim, "2026-09-22 10:04:00");
        assert_rolled(sim);
        story_end(sim);
    }
}

static void its_progress_survives_the_death_of_its_owner(void **state)
{
    (void)state;
    struct sim *sim = begin(4, (struct sim_job){.parts = {.kind = PARTS_ROLLING, .wait_ms = 60000}});
    struct sim_node *owner = story_owner(sim, "work");
    assert_true(owner->index < 3);
    story_until(sim, "2026-09-22 10:01:20");
    sim_run(sim, MINUTES(owner->index));
    sim_node_power_cut(owner);
    story_until(sim, "2026-09-22 10:06:00");
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(starts_on(sim, i), 1);
    assert_whole(sim, LEDGER_OK, "4 of 4 nodes ok");
    story_end(sim);
}

static void what_ended_hours_ago_is_not_repeated_when_all_lose_power(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = {.kind = PARTS_ROLLING, .wait_ms = HOURS(2)}});
    story_define(sim->nodes[0], &(struct sim_job){.name = "noise", .every_ms = 15000});
    story_until(sim, "2026-09-22 13:50:00");
    for (size_t i = 0; i < 3; i++)
        sim_node_power_cut(sim->nodes[i]);
    for (size_t i = 0; i < 3; i++)
        sim_node_switch_on(sim->nodes[i]);
    story_until(sim, "2026-09-22 14:00:00");
    assert_int_equal(story_starts(sim, "work"), 2);
    story_until(sim, "2026-09-22 14:02:00");
    assert_int_equal(story_starts(sim, "work"), 3);
    assert_whole(sim, LEDGER_OK, "3 of 3 nodes ok");
    story_end(sim);
}

static void a_failed_canary_stops_it_until_it_is_resumed_under_another_owner(void **state)
{
    (void)state;
    struct parts parts = ROLLING;
    parts.failed_percent = 100;
    struct sim *sim = begin(5, (struct sim_job){.parts = parts, .work = {"fails=1"}});
    story_until(sim, "2026-09-22 10:30:00");
    assert_int_equal(story_starts(sim, "work"), 1);
    assert_whole(sim, LEDGER_FAILED,
                 "1 of 5 nodes failed, 4 did not finish; stopped: continue with `katydid resume work`");
    struct sim_node *owner = story_owner(sim, "work");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, "work"), 1);
    story_resume(sim->nodes[0], "work");
    sim_run(sim, MINUTES(3));
    assert_int_equal(starts_on(sim, 0), 2);
    assert_int_equal(story_starts(sim, "work"), 6);
    assert_whole(sim, LEDGER_FAILED, "4 of 5 nodes failed");
    story_end(sim);
}

static void it_stops_when_more_than_the_share_have_failed_and_a_resume_tries_those_again(void **state)
{
    (void)state;
    struct sim *sim =
        begin(5, (struct sim_job){.parts = {.kind = PARTS_ROLLING, .batch_percent = 40, .failed_percent = 40},
                                  .work = {"exit=1"}});
    story_until(sim, "2026-09-22 10:05:00");
    assert_int_equal(story_starts(sim, "work"), 4);
    struct sim_job mended = sim_jobs_find(sim, "work")->job;
    mended.work[0] = NULL;
    story_define(sim->nodes[0], &mended);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, "work"), 4);
    story_resume(sim->nodes[0], "work");
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, "work"), 9);
    assert_whole(sim, LEDGER_OK, "5 of 5 nodes ok");
    story_end(sim);
}

static void the_next_due_time_takes_the_place_of_one_that_stopped(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.every_ms = MINUTES(1), .parts = ROLLING, .work = {"exit=1"}});
    story_until(sim, "2026-09-22 10:03:10");
    story_resume(sim->nodes[0], "work");
    story_until(sim, "2026-09-22 10:03:50");
    assert_int_equal(starts_on(sim, 0), 4);
    assert_int_equal(sim_check_last_start(sim, "work")->due_ms, story_time("2026-09-22 10:03:00"));
    story_all(sim->nodes[1], "work", LEDGER_FAILED);
    story_end(sim);
}

// Seed 1340000554. Each side of a cut began a due time; afterwards both go on.
static void two_rollouts_do_not_meet_on_one_node(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.every_ms = HOURS(24),
                                                .max_parallel = 1,
                                                .parts = {.kind = PARTS_ROLLING},
                                                .work = {"for=100000"}});
    story_cut(sim, 1, 2);
    for (size_t i = 0; i < 2; i++) {
        sim_run(sim, SECONDS(30));
        story_run_now(sim->nodes[i], "work");
    }
    sim_run(sim, SECONDS(5));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(6));
    assert_int_equal(story_starts(sim, "work"), 4);
    assert_whole(sim, LEDGER_OK, "2 of 2 nodes ok");
    story_end(sim);
}

// Seed 1340000850. The canary was given up for lost, and had ended well.
static void one_that_stopped_stays_failed_unless_it_is_carried_through(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING, .work = {"for=30000"}});
    assert_true(story_owner(sim, "work")->index > 0);
    story_until(sim, "2026-09-22 10:01:05");
    sim_node_stop(sim->nodes[0]);
    story_until(sim, "2026-09-22 10:01:30");
    sim_node_continue(sim->nodes[0]);
    story_until(sim, "2026-09-22 10:02:00");
    story_cancel(sim->nodes[0], "work");
    sim_run(sim, SECONDS(5));
    assert_whole(sim, LEDGER_FAILED, "2 of 3 nodes did not finish; cancelled");
    story_end(sim);
}

static void who_is_away_comes_last_and_is_no_canary(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING});
    sim_node_power_cut(sim->nodes[0]);
    story_until(sim, "2026-09-22 10:01:10");
    assert_int_equal(starts_on(sim, 1), 1);
    story_until(sim, "2026-09-22 10:03:00");
    assert_int_equal(starts_on(sim, 2), 1);
    assert_whole(sim, LEDGER_MISSED, "1 of 3 nodes did not finish");
    story_end(sim);
}

static void a_pause_holds_it_and_a_cancel_ends_it(void **state)
{
    (void)state;
    struct sim *sim = begin(5, (struct sim_job){.parts = ROLLING});
    story_until(sim, "2026-09-22 10:01:10");
    story_pause(sim->nodes[0], "work");
    sim_run(sim, MINUTES(5));
    assert_int_equal(story_starts(sim, "work"), 1);
    story_resume(sim->nodes[0], "work");
    sim_run(sim, SECONDS(10));
    story_cancel(sim->nodes[0], "work");
    sim_run(sim, MINUTES(5));
    assert_whole(sim, LEDGER_CANCELLED, "2 of 5 nodes did not finish; cancelled");
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shards_go_evenly_to_the_nodes_and_the_whole_is_ok_when_all_are),
        cmocka_unit_test(the_shard_of_a_dead_node_goes_elsewhere_whoever_that_is),
        cmocka_unit_test(shards_are_retried_and_their_whole_is_not),
        cmocka_unit_test(what_comes_after_shards_runs_once_when_all_have_ended),
        cmocka_unit_test(while_parts_go_on_the_job_is_busy),
        cmocka_unit_test(n_nodes_are_so_many_or_it_says_that_they_were_not),
        cmocka_unit_test(a_cancel_ends_all_parts),
        cmocka_unit_test(a_retry_that_a_new_schedule_has_done_away_with_holds_up_no_whole),
        cmocka_unit_test(a_node_whose_disk_was_put_back_runs_its_part),
        cmocka_unit_test(it_rolls_from_the_canary_on_in_batches),
        cmocka_unit_test(its_progress_survives_a_restart_of_its_owner_at_any_time),
        cmocka_unit_test(its_progress_survives_the_death_of_its_owner),
        cmocka_unit_test(what_ended_hours_ago_is_not_repeated_when_all_lose_power),
        cmocka_unit_test(a_failed_canary_stops_it_until_it_is_resumed_under_another_owner),
        cmocka_unit_test(it_stops_when_more_than_the_share_have_failed_and_a_resume_tries_those_again),
        cmocka_unit_test(the_next_due_time_takes_the_place_of_one_that_stopped),
        cmocka_unit_test(two_rollouts_do_not_meet_on_one_node),
        cmocka_unit_test(one_that_stopped_stays_failed_unless_it_is_carried_through),
        cmocka_unit_test(who_is_away_comes_last_and_is_no_canary),
        cmocka_unit_test(a_pause_holds_it_and_a_cancel_ends_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
