// story_queue.c - more is due than there is room for: runs wait, are frozen, and meet misfortune meanwhile.
#include "proto/reason.h"
#include "tests/sim/story.h"

#include "node/core/state.h"
#include "proto/reason.h"

#include <stdio.h>
#include <string.h>

static const struct resources_item one_slot[] = {{RESOURCES_SLOTS, 1}, {"gpu", 1}};

// Each has one slot; the last also has a gpu.
static struct sim *begin(size_t node_count, const char *discipline)
{
    struct sim *sim = sim_new(9, node_count, story_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < node_count; i++) {
        sim->nodes[i]->capacity = (struct resources){one_slot, i + 1 == node_count ? 2 : 1};
        sim->nodes[i]->discipline = discipline;
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(15));
    return sim;
}

// Due once, in so many seconds.
static void define(struct sim *sim, uint64_t in_s, struct sim_job job)
{
    job.at_ms = (sim_wall_ms(sim) + 500) / 1000 * 1000 + (int64_t)SECONDS(in_s);
    story_define(sim->nodes[0], &job);
}

struct told {
    struct control_turn turn;
    struct control_run run;
    char text[256]; // behind whom; the reason
    char discipline[DISCIPLINE_TEXT_ROOM];
    size_t count;
};

static void note(const struct control_reply *reply, void *context)
{
    struct told *told = context;
    if (reply->kind == CONTROL_REPLY_QUEUE) {
        snprintf(told->discipline, sizeof told->discipline, "%s", reply->is.queue.discipline);
    } else if (reply->kind == CONTROL_REPLY_STATUS) {
        for (size_t i = 0; i < reply->is.status.problem_count; i++)
            if (reason_code(reply->is.status.problems[i]) == REASON_FINDING_LONG_WAIT)
                reason_copy(told->text, sizeof told->text, reason_text(reply->is.status.problems[i]).text);
    } else if (reply->kind == CONTROL_REPLY_TURN && !told->count++) {
        told->turn = reply->is.turn;
        snprintf(told->text, sizeof told->text, "%s", reply->is.turn.behind);
    } else if (reply->kind == CONTROL_REPLY_RUN && !told->count++) {
        told->run = reply->is.run;
        reason_copy(told->text, sizeof told->text, reason_text(reply->is.run.reason).text);
    }
}

static struct told ask(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    struct told told = {0};
    story_ask(node, &(struct control_request){.kind = kind, .job = job}, note, &told);
    return told;
}

static void who_waits_is_told_until_when_and_afterwards_behind_whom(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    define(sim, 5,
           (struct sim_job){
               .name = "backup", .node = "n2", .priority = 80, .length_ms = 40000, .work = {"for=42000"}});
    define(sim, 6, (struct sim_job){.name = "report", .node = "n2", .length_ms = 3000, .work = {"for=3000"}});
    sim_run(sim, SECONDS(20));
    const struct told waiting = ask(sim->nodes[0], CONTROL_QUEUE, "main/report"); // which asks the other
    const struct sim_start *first = sim_check_last_start(sim, "backup");
    assert_int_equal(waiting.turn.state, CONTROL_WAITING);
    assert_string_equal(waiting.text, "main/backup");
    assert_in_range(waiting.turn.start_ms - first->started_wall_ms, 39990, 40010);
    assert_int_equal(waiting.turn.end_ms - waiting.turn.start_ms, 3000);
    sim_run(sim, SECONDS(40));
    const struct told ended = ask(sim->nodes[0], CONTROL_RUNS, "main/report");
    assert_string_equal(ended.text, "waited 41s behind backup, priority 80");
    assert_memory_equal(&ended.run.run, &waiting.turn.run, sizeof ended.run.run);
    assert_in_range(ended.run.started_ms - ended.run.usage.predicted_start_ms, 1990, 2020);
    story_end(sim);
}

static void lengths_are_learnt_and_outlive_a_restart(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "sjf");
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "a-long", .every_ms = MINUTES(1), .work = {"for=9000"}});
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "b-short", .every_ms = MINUTES(1), .work = {"for=2000"}});
    story_until(sim, "2026-09-22 10:01:30");
    sim_node_kill_network(sim->nodes[0]);
    story_until(sim, "2026-09-22 10:02:01");
    const struct told told = ask(sim->nodes[0], CONTROL_QUEUE, "main/a-long");
    assert_int_equal(told.turn.state, CONTROL_WAITING);
    assert_int_equal(told.turn.length_from, CONTROL_LENGTH_LEARNT);
    assert_in_range(told.turn.length_ms, 9000, 9010);
    story_end(sim);
}

// A long run is frozen for a short one, which has 20 s to go.
static struct sim *begin_frozen(void)
{
    struct sim *sim = begin(1, "srtf");
    define(
        sim, 3,
        (struct sim_job){.name = "long", .length_ms = 60000, .time_limit_ms = 70000, .work = {"for=60000"}});
    define(sim, 8, (struct sim_job){.name = "short", .length_ms = 25000, .work = {"for=25000"}});
    sim_run(sim, SECONDS(13));
    assert_int_equal(ask(sim->nodes[0], CONTROL_QUEUE, "main/long").turn.state, CONTROL_FROZEN);
    return sim;
}

static void assert_ends(struct sim *sim, enum ledger_status status)
{
    sim_run(sim, MINUTES(3));
    const struct queue *queue = &sim->nodes[0]->core->jobs.queue;
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS, "main/long").run.status, status);
    assert_int_equal(sim_runner_live_count(&sim->nodes[0]->runner), 0);
    assert_int_equal(queue->running_count + queue->frozen_count + queue->waiting_count, 0);
}

static void frozen_time_is_told_and_is_no_run_time(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    assert_ends(sim, LEDGER_OK);
    assert_string_equal(ask(sim->nodes[0], CONTROL_RUNS, "main/long").text, "frozen for 25s");
    assert_in_range(jobs_find(&sim->nodes[0]->core->jobs, "main/long")->outcomes.estimate.mean_ms, 59990,
                    60010);
    story_end(sim);
}

static void a_frozen_run_is_cancelled_at_once(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    story_cancel(sim->nodes[0], "long");
    sim_run(sim, SECONDS(1));
    assert_int_equal(sim_runner_live_count(&sim->nodes[0]->runner), 1);
    assert_ends(sim, LEDGER_CANCELLED);
    story_end(sim);
}

static void a_frozen_run_of_a_deleted_job_goes_on_to_its_end(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    story_delete(sim->nodes[0], "long");
    assert_ends(sim, LEDGER_OK);
    story_end(sim);
}

static void a_frozen_run_goes_on_after_a_sleep(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    sim_node_sleep(sim->nodes[0]);
    sim_run(sim, MINUTES(10));
    sim_node_wake(sim->nodes[0]);
    assert_ends(sim, LEDGER_OK);
    assert_int_equal(story_starts(sim, "long"), 1);
    story_end(sim);
}

static void a_new_network_process_freezes_what_is_too_much(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    sim_node_kill_network(sim->nodes[0]);
    sim_run(sim, SECONDS(2));
    assert_int_equal(ask(sim->nodes[0], CONTROL_QUEUE, "main/long").turn.state, CONTROL_FROZEN);
    assert_int_equal(ask(sim->nodes[0], CONTROL_QUEUE, "main/short").turn.state, CONTROL_RUNNING);
    assert_ends(sim, LEDGER_OK);
    assert_int_equal(story_starts(sim, "long"), 1);
    story_end(sim);
}

static void a_frozen_run_dies_with_its_runner_and_is_repeated(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    assert_ends(sim, LEDGER_OK);
    assert_int_equal(story_starts(sim, "long"), 2);
    story_end(sim);
}

static void shorter_runs_keep_nothing_frozen_for_ever(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "srtf");
    define(sim, 1, (struct sim_job){.name = "long", .length_ms = MINUTES(20), .work = {"for=1200000"}});
    story_define(sim->nodes[0], &(struct sim_job){.name = "short",
                                                  .every_ms = MINUTES(1),
                                                  .length_ms = 61000,
                                                  .busy = DEFINITION_BUSY_ALLOW,
                                                  .work = {"for=61000"}});
    sim_run(sim, MINUTES(55));
    assert_int_equal(ask(sim->nodes[0], CONTROL_QUEUE, "main/long").turn.state, CONTROL_FROZEN);
    sim_run(sim, MINUTES(30));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS, "main/long").run.status, LEDGER_OK);
    story_end(sim);
}

static void who_waits_beyond_its_limit_is_missed_and_who_has_none_runs_hours_late(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=7200000"}});
    define(sim, 3, (struct sim_job){.name = "eager", .wait_limit_ms = MINUTES(5)});
    define(sim, 3, (struct sim_job){.name = "patient"});
    sim_run(sim, MINUTES(6));
    const struct told told = ask(sim->nodes[0], CONTROL_RUNS, "main/eager");
    assert_int_equal(told.run.status, LEDGER_MISSED);
    assert_string_equal(told.text, "wait limit: waited 5m in the queue");
    assert_string_equal(ask(sim->nodes[0], CONTROL_STATUS, "").text, "");
    sim_run(sim, HOURS(1));
    assert_non_null(strstr(ask(sim->nodes[0], CONTROL_STATUS, "").text, "job patient has been queued"));
    sim_run(sim, HOURS(1));
    story_all(sim->nodes[0], "patient", LEDGER_OK);
    story_end(sim);
}

static void an_order_waits_no_longer_than_it_said(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=3600000"}});
    define(sim, 86400, (struct sim_job){.name = "wanted"});
    sim_run(sim, SECONDS(5));
    story_run_now(sim->nodes[0], "wanted");
    sim_run(sim, HOURS(2));
    assert_int_equal(story_starts(sim, "wanted"), 0);
    assert_string_equal(ask(sim->nodes[0], CONTROL_RUNS, "main/wanted").text,
                        "still queued when the run request expired (`--within`)");
    story_end(sim);
}

static void what_waits_can_be_paused_cancelled_and_deleted(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=30000"}});
    define(sim, 3, (struct sim_job){.name = "paused"});
    define(sim, 3, (struct sim_job){.name = "cancelled"});
    define(sim, 3, (struct sim_job){.name = "deleted"});
    sim_run(sim, SECONDS(10));
    assert_int_equal(ask(sim->nodes[0], CONTROL_QUEUE, "").count, 4);
    story_pause(sim->nodes[0], "paused");
    story_cancel(sim->nodes[0], "cancelled");
    story_delete(sim->nodes[0], "deleted");
    sim_run(sim, SECONDS(2));
    assert_int_equal(ask(sim->nodes[0], CONTROL_QUEUE, "").count, 1);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim->check->start_count, 1);
    story_all(sim->nodes[0], "paused", LEDGER_SKIPPED);
    story_all(sim->nodes[0], "cancelled", LEDGER_CANCELLED);
    story_end(sim);
}

static void an_edit_of_its_priority_counts_for_what_waits(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=30000"}});
    define(sim, 3, (struct sim_job){.name = "early", .work = {"for=1000"}});
    define(sim, 5, (struct sim_job){.name = "late", .work = {"for=1000"}});
    sim_run(sim, SECONDS(10));
    struct sim_job late = sim_jobs_find(sim, "late")->job;
    late.priority = 90;
    story_define(sim->nodes[0], &late);
    sim_run(sim, MINUTES(1));
    assert_true(sim_check_last_start(sim, "late")->started_ms <
                sim_check_last_start(sim, "early")->started_ms);
    story_end(sim);
}

// It waits for longer than any due time is caught up.
static struct sim *begin_long_wait(void)
{
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=600000"}});
    define(sim, 3, (struct sim_job){.name = "late", .catch_up = DEFINITION_CATCH_UP_NONE});
    sim_run(sim, MINUTES(5));
    return sim;
}

static void an_edit_costs_what_waits_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin_long_wait();
    struct sim_job late = sim_jobs_find(sim, "late")->job;
    late.priority = 90;
    story_define(sim->nodes[0], &late);
    sim_run(sim, MINUTES(10));
    story_all(sim->nodes[0], "late", LEDGER_OK);
    story_end(sim);
}

// So it is whenever a node comes back into view.
static void to_take_its_job_anew_costs_what_waits_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin_long_wait();
    sim_node_stop(sim->nodes[0]);
    sim_run(sim, SECONDS(3));
    sim_node_continue(sim->nodes[0]);
    sim_run(sim, MINUTES(10));
    story_all(sim->nodes[0], "late", LEDGER_OK);
    story_end(sim);
}

static void what_waits_on_a_node_that_dies_runs_on_another(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    define(sim, 15, (struct sim_job){.name = "report"});
    sim_run(sim, SECONDS(5));
    struct sim_node *owner = story_owner(sim, "report"), *other = story_other(sim, owner);
    define(sim, 2, (struct sim_job){.name = "hog", .node = owner->identity->name, .work = {"for=600000"}});
    define(sim, 2, (struct sim_job){.name = "hog-2", .node = other->identity->name, .work = {"for=30000"}});
    sim_run(sim, SECONDS(20));
    assert_int_equal(story_starts(sim, "report"), 0);
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, "report"), 1);
    assert_int_equal(sim_check_last_start(sim, "report")->node, other->index);
    story_end(sim);
}

static void a_demand_goes_where_it_fits_and_says_so_when_nothing_does(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d"};
    struct sim *sim = begin(3, NULL);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        story_define(
            sim->nodes[0],
            &(struct sim_job){.name = names[i], .every_ms = MINUTES(1), .demand = {&one_slot[1], 1}});
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < sim->check->start_count; i++)
        assert_int_equal(sim->check->starts[i].node, 2);
    assert_int_equal(sim->check->start_count, 8);
    sim->nodes[2]->capacity.count = 1;
    sim_node_kill(sim->nodes[2]);
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    assert_non_null(strstr(reason_text(jobs_complaint(&sim->nodes[0]->core->jobs,
                                                      jobs_find(&sim->nodes[0]->core->jobs, "main/a")))
                               .text,
                           "n3 has less than gpu=1"));
    sim->nodes[0]->capacity.count = 2;
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(sim_check_last_start(sim, "a")->node, 0);
    story_end(sim);
}

static void so_many_runs_of_a_job_go_on_at_once_as_it_allows(void **state)
{
    (void)state;
    struct sim *sim = story_begin(9, 1, "2026-09-22 10:00:00");
    story_define(
        sim->nodes[0],
        &(struct sim_job){.name = "wide", .every_ms = SECONDS(10), .max_parallel = 3, .work = {"for=55000"}});
    story_until(sim, "2026-09-22 10:01:01");
    assert_int_equal(sim_runner_live_count(&sim->nodes[0]->runner), 3);
    assert_int_equal(story_starts(sim, "wide"), 3);
    story_until(sim, "2026-09-22 10:01:11");
    assert_int_equal(story_starts(sim, "wide"), 4);
    story_end(sim);
}

static void what_replaces_takes_the_place_of_what_waits(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=60000"}});
    story_define(sim->nodes[0], &(struct sim_job){.name = "fresh",
                                                  .every_ms = SECONDS(10),
                                                  .busy = DEFINITION_BUSY_REPLACE,
                                                  .work = {"for=1000"}});
    story_until(sim, "2026-09-22 10:01:19");
    assert_int_equal(story_starts(sim, "fresh"), 1);
    assert_int_equal(sim_check_last_start(sim, "fresh")->due_ms, story_time("2026-09-22 10:01:10"));
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_waits_is_told_until_when_and_afterwards_behind_whom),
        cmocka_unit_test(lengths_are_learnt_and_outlive_a_restart),
        cmocka_unit_test(frozen_time_is_told_and_is_no_run_time),
        cmocka_unit_test(a_frozen_run_is_cancelled_at_once),
        cmocka_unit_test(a_frozen_run_of_a_deleted_job_goes_on_to_its_end),
        cmocka_unit_test(a_frozen_run_goes_on_after_a_sleep),
        cmocka_unit_test(a_new_network_process_freezes_what_is_too_much),
        cmocka_unit_test(a_frozen_run_dies_with_its_runner_and_is_repeated),
        cmocka_unit_test(shorter_runs_keep_nothing_frozen_for_ever),
        cmocka_unit_test(who_waits_beyond_its_limit_is_missed_and_who_has_none_runs_hours_late),
        cmocka_unit_test(an_order_waits_no_longer_than_it_said),
        cmocka_unit_test(what_waits_can_be_paused_cancelled_and_deleted),
        cmocka_unit_test(an_edit_of_its_priority_counts_for_what_waits),
        cmocka_unit_test(an_edit_costs_what_waits_nothing),
        cmocka_unit_test(to_take_its_job_anew_costs_what_waits_nothing),
        cmocka_unit_test(what_waits_on_a_node_that_dies_runs_on_another),
        cmocka_unit_test(a_demand_goes_where_it_fits_and_says_so_when_nothing_does),
        cmocka_unit_test(so_many_runs_of_a_job_go_on_at_once_as_it_allows),
        cmocka_unit_test(what_replaces_takes_the_place_of_what_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
