// story_zones.c - machines whose time zone data differ: old names, old rules, or none at all.
#include "node/core/job/owner.h"
#include "node/core/replication/replication.h"
#include "node/core/state.h"
#include "proto/control.h"
#include "proto/definition.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/reason.h"
#include "tests/sim/sim_liar.h"
#include "tests/sim/sim_twin.h"
#include "tests/sim/story.h"

#include <stdio.h>
#include <string.h>

enum { JOB_COUNT = 9 };

static const char NOON[] = "2026-09-22 12:00:00";

static struct sim_job in_berlin(const char *name)
{
    static int64_t due_ms[24 * 60];
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = story_time("2026-09-22 00:00:00") + (int64_t)i * 60000;
    return (struct sim_job){.name = name,
                            .cron = "* * * * *",
                            .zone = "Europe/Berlin",
                            .due_ms = due_ms,
                            .due_count = COUNT_OF(due_ms),
                            .work = {"for=1000"}};
}

static const char *name_of(size_t index)
{
    static char names[JOB_COUNT][8];
    snprintf(names[index], sizeof names[index], "j%zu", index);
    return names[index];
}

static size_t owned_count(struct sim *sim, const struct sim_node *node)
{
    size_t count = 0;
    for (size_t i = 0; i < JOB_COUNT; i++)
        count += story_owner(sim, name_of(i)) == node;
    return count;
}

// All texts of an answer that speak of time zones, one after another.
static void add_status(const struct control_reply *reply, void *context)
{
    char *text = context;
    for (size_t i = 0; i < reply->is.status.problem_count; i++)
        if (strstr(reason_text(reply->is.status.problems[i]).text, "time zone"))
            snprintf(text + strlen(text), 512 - strlen(text), "%s\n",
                     reason_text(reply->is.status.problems[i]).text);
}

static void status_of(struct sim_node *node, char text[512])
{
    text[0] = 0;
    story_ask(node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""}, add_status,
              text);
}

static void add_job(const struct control_reply *reply, void *context)
{
    reason_copy(context, 512, reason_text(reply->is.job.problem).text);
}

static void problem_of(struct sim_node *node, char text[512])
{
    story_ask(node, &(struct control_request){.kind = CONTROL_JOB, .job = "main/j0", .run = ""}, add_job,
              text);
}

static void add_why(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_WHY)
        reason_copy(context, 512, reason_text(reply->is.why.reason).text);
}

static void who_does_not_know_the_zone_owns_no_job_of_it(void **state)
{
    (void)state;
    char text[512];
    struct sim *sim = story_begin(201, 3, NOON);
    struct sim_node *poor = sim->nodes[1];
    sim_runner_set_zones(&poor->runner, "");
    for (size_t i = 0; i < JOB_COUNT; i++) {
        const struct sim_job job = in_berlin(name_of(i));
        story_define(sim->nodes[i % 3], &job);
    }
    sim_run(sim, MINUTES(10));
    assert_int_equal(owned_count(sim, poor), 0);
    assert_int_equal(owned_count(sim, sim->nodes[0]) + owned_count(sim, sim->nodes[2]), JOB_COUNT);
    for (size_t i = 0; i < JOB_COUNT; i++)
        story_all(poor, name_of(i), LEDGER_OK);
    status_of(poor, text);
    assert_string_equal(text,
                        "time zone Europe/Berlin is unknown on this machine: install or update tzdata\n");
    status_of(sim->nodes[0], text);
    assert_string_equal(text, "");

    sim_runner_set_zones(&poor->runner, NULL); // somebody does
    sim_run(sim, MINUTES(10));
    assert_true(owned_count(sim, poor) > 0);
    status_of(poor, text);
    assert_string_equal(text, "");
    for (size_t i = 0; i < JOB_COUNT; i++)
        story_all(poor, name_of(i), LEDGER_OK);
    story_end(sim);
}

// The two that keep the records of a job beside its owner have broken disks, and forget what they heard once
// they are started anew. The others lack the zone, but would remember.
static void a_broken_disk_is_the_last_to_keep_records(void **state)
{
    (void)state;
    struct sim *sim = story_begin(203, 5, NOON);
    const struct sim_job job = in_berlin("j0");
    struct owner_rank rank = {0};
    story_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(2));
    struct sim_node *owner = story_owner(sim, "j0");
    assert_true(replication_find_keepers(&owner->core->ledger, "main/j0", &rank));
    for (size_t i = 0; i < sim->node_count; i++) {
        bool is_keeper = false;
        for (size_t k = 0; k < rank.count; k++)
            is_keeper |= node_id_equal(&rank.nodes[k], &sim->nodes[i]->identity->id);
        if (!is_keeper)
            sim_runner_set_zones(&sim->nodes[i]->runner, "");
        else if (sim->nodes[i] != owner)
            sim_disk_break(&sim->nodes[i]->disk);
    }
    sim_run(sim, MINUTES(2));
    assert_ptr_equal(story_owner(sim, "j0"), owner);
    size_t starts = story_starts(sim, "j0");
    while (story_starts(sim, "j0") == starts)
        sim_run(sim, 10);
    sim_run(sim, SECONDS(2));
    sim_node_power_cut(owner);
    for (size_t k = 1; k < rank.count; k++) {
        struct sim_node *keeper = sim_twin_find(sim, &rank.nodes[k]);
        sim_disk_mend(&keeper->disk);
        sim_node_kill_network(keeper);
    }
    sim_run(sim, SECONDS(20));
    assert_int_equal(story_starts(sim, "j0"), starts + 1);
    story_end(sim);
}

static void count_open(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_OPEN;
}

// What each node sees to itself nobody claims for all. The claim is closed all the same.
static void a_claim_for_any_node_settles_nothing_of_each(void **state)
{
    (void)state;
    struct sim *sim = story_begin(204, 2, NOON);
    struct sim_node *poor = sim->nodes[0], *liar = sim->nodes[1];
    struct sim_job job = in_berlin("j0"), other = in_berlin("j0");
    job.spread = other.spread = DEFINITION_SPREAD_ALL;
    other.cron = "*/2 * * * *";
    int64_t due_ms[60];
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = story_time(NOON) + (int64_t)(i * MINUTES(2));
    other.due_ms = due_ms;
    other.due_count = COUNT_OF(due_ms);
    story_define(liar, &job);
    story_until(sim, "2026-09-22 12:02:30");
    sim_runner_set_zones(&poor->runner, "");
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(liar, "main/j0", story_time("2026-09-22 12:04:00")), .epoch.number = 2};
    sim_liar_claim(liar, poor, &claim);
    story_until(sim, "2026-09-22 12:05:30");
    story_define(liar, &other);
    sim_run(sim, SECONDS(5));
    sim_runner_set_zones(&poor->runner, NULL);
    sim_run(sim, MINUTES(5));
    size_t open = 0;
    assert_int_equal(story_count(poor, "j0", LEDGER_OPEN), 0);
    story_ask(poor, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/j0", .limit = 1000},
              count_open, &open);
    assert_int_equal(open, 0);
    story_end(sim);
}

static void a_job_moves_when_its_owner_loses_the_data(void **state)
{
    (void)state;
    struct sim *sim = story_begin(202, 3, NOON);
    const struct sim_job job = in_berlin("j0");
    story_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(5));
    struct sim_node *owner = story_owner(sim, "j0");
    sim_runner_set_zones(&owner->runner, "");
    sim_run(sim, MINUTES(5));
    assert_non_null(story_owner(sim, "j0"));
    assert_ptr_not_equal(story_owner(sim, "j0"), owner);
    story_all(owner, "j0", LEDGER_OK);
    story_end(sim);
}

static void where_nobody_knows_the_zone_people_are_told(void **state)
{
    (void)state;
    static const char all[] =
        "no eligible node: no node knows the time zone Europe/Berlin; install or update tzdata";
    char text[512], expected[512];
    struct sim *sim = story_begin(203, 3, NOON);
    for (size_t i = 0; i < 3; i++)
        sim_runner_set_zones(&sim->nodes[i]->runner, "");
    const struct sim_job job = in_berlin("j0");
    story_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < 3; i++) {
        problem_of(sim->nodes[i], text);
        assert_string_equal(text, all);
        status_of(sim->nodes[i], text);
        snprintf(expected, sizeof expected, "job j0: %s; `katydid edit j0`\n", all);
        assert_string_equal(text, expected);
        story_ask(
            sim->nodes[i],
            &(struct control_request){
                .kind = CONTROL_WHY, .job = "main/j0", .run = "", .at_ms = story_time("2026-09-22 12:02:00")},
            add_why, text);
        assert_string_equal(text, all);
    }
    assert_int_equal(story_starts(sim, "j0"), 0);
    sim_runner_set_zones(&sim->nodes[2]->runner, NULL);
    sim_run(sim, MINUTES(3));
    assert_ptr_equal(story_owner(sim, "j0"), sim->nodes[2]);
    assert_true(story_starts(sim, "j0") >= 3);
    story_end(sim);
}

// A process that begins reads its disk before it has any time zone, and a liar had claimed the next but one.
static void what_lies_before_a_claim_is_not_skipped_while_the_zone_is_read(void **state)
{
    (void)state;
    static int64_t due_ms[60];
    struct sim *sim = story_begin(5, 4, "2026-09-22 10:00:00");
    struct sim_job job = in_berlin("job");
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = story_time("2026-09-22 10:00:00") + (int64_t)i * 30000;
    job.cron = "*/30 * * * * *";
    job.due_ms = due_ms;
    job.due_count = COUNT_OF(due_ms);
    story_define(sim->nodes[0], &job);
    story_until(sim, "2026-09-22 10:02:10");
    struct sim_node *owner = story_owner(sim, "job"), *liar = story_other(sim, owner);
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(liar, "main/job", story_time("2026-09-22 10:03:00")), .epoch.number = 1};
    sim_node_step_clock(liar, 45000); // so that it claims in time
    for (size_t i = 0; i < 4; i++)
        sim_liar_claim(liar, sim->nodes[i], &claim);
    sim_node_step_clock(liar, -45000);
    sim_run(sim, 500);
    sim_node_kill_network(owner);
    story_until(sim, "2026-09-22 10:06:15");
    story_all(owner, "job", LEDGER_OK);
    story_end(sim);
}

// Seed 1050003532. On its own disk a claim speaks for all that was due before it.
static void a_power_cut_does_not_part_a_claim_from_the_verdict_before_it(void **state)
{
    (void)state;
    static int64_t due_ms[60];
    struct sim *sim = story_begin(6, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = in_berlin("job");
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = story_time("2026-09-22 10:00:00") + (int64_t)i * 15000;
    job.cron = "*/15 * * * * *";
    job.due_ms = due_ms;
    job.due_count = COUNT_OF(due_ms);
    node->disk.min_ms = node->disk.max_ms = 100;
    sim_runner_set_zones(&node->runner, "");
    story_define(node, &job);
    story_until(sim, "2026-09-22 10:01:01");
    sim_runner_set_zones(&node->runner, NULL);
    while (!story_starts(sim, "job"))
        sim_run(sim, 1);
    node->disk.min_ms = node->disk.max_ms = 5000; // what is not under way yet
    sim_run(sim, 150);
    sim_disk_fill(&node->disk, true); // and is lost for certain
    sim_node_power_cut(node);
    sim_disk_fill(&node->disk, false);
    node->disk.min_ms = node->disk.max_ms = 5;
    sim_node_switch_on(node);
    story_until(sim, "2026-09-22 10:03:10");
    assert_true(story_count(node, "job", LEDGER_BLOCKED) > 0);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_does_not_know_the_zone_owns_no_job_of_it),
        cmocka_unit_test(a_job_moves_when_its_owner_loses_the_data),
        cmocka_unit_test(a_broken_disk_is_the_last_to_keep_records),
        cmocka_unit_test(a_claim_for_any_node_settles_nothing_of_each),
        cmocka_unit_test(where_nobody_knows_the_zone_people_are_told),
        cmocka_unit_test(what_lies_before_a_claim_is_not_skipped_while_the_zone_is_read),
        cmocka_unit_test(a_power_cut_does_not_part_a_claim_from_the_verdict_before_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
