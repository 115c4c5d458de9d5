// story_told.c - what people are told is true on every node: how jobs went, who is dead, what was passed
// over.
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/state.h"
#include "proto/control.h"
#include "proto/definition.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/reason.h"
#include "tests/sim/story.h"

#include <stdio.h>
#include <string.h>

static const struct sim_job broken = {
    .name = "backup", .every_ms = MINUTES(1), .work = {"for=300", "exit=1"}};

static void take_job(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_JOB)
        *(enum ledger_status *)context = reply->is.job.last_status;
}

// `jobs` and `show` say the same.
static enum ledger_status last_status(struct sim_node *node)
{
    enum ledger_status status = LEDGER_OPEN, shown = LEDGER_OPEN;
    story_ask(node, &(struct control_request){.kind = CONTROL_JOBS, .job = "", .run = ""}, take_job, &status);
    story_ask(node, &(struct control_request){.kind = CONTROL_JOB, .job = "main/backup", .run = ""}, take_job,
              &shown);
    assert_int_equal(status, shown);
    return status;
}

struct problems {
    size_t count;
    char text[2048]; // one a line
};

static void take_status(const struct control_reply *reply, void *context)
{
    struct problems *problems = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++) {
        size_t used = strlen(problems->text);
        snprintf(problems->text + used, sizeof problems->text - used, "%s\n",
                 reason_text(reply->is.status.problems[i]).text);
        problems->count++;
    }
}

static struct problems status(struct sim_node *node)
{
    struct problems problems = {0};
    story_ask(node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""}, take_status,
              &problems);
    return problems;
}

// Three of six nodes keep its records; the other three know of no end of it.
static void every_node_tells_how_a_job_went_last(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 6, "2026-09-22 10:00:20");
    struct sim_job mended = broken;
    mended.work[1] = NULL;
    story_define(sim->nodes[0], &broken);
    story_until(sim, "2026-09-22 10:03:30");
    for (size_t i = 0; i < sim->node_count; i++) {
        assert_int_equal(last_status(sim->nodes[i]), LEDGER_FAILED);
        struct problems told = status(sim->nodes[i]);
        assert_int_equal(told.count, 1);
        assert_non_null(strstr(told.text, "job backup: failed; `katydid why backup`"));
    }
    story_define(sim->nodes[0], &mended);
    story_until(sim, "2026-09-22 10:06:30");
    for (size_t i = 0; i < sim->node_count; i++) {
        assert_int_equal(last_status(sim->nodes[i]), LEDGER_OK);
        assert_int_equal(status(sim->nodes[i]).count, 0);
    }
    story_end(sim);
}

static void status_names_a_machine_that_died_and_not_one_that_left(void **state)
{
    (void)state;
    struct sim *sim = story_begin(2, 4, "2026-09-22 10:00:20");
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    struct problems told = status(sim->nodes[0]);
    assert_int_equal(told.count, 1);
    assert_non_null(strstr(told.text, "node n3 has been offline"));
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(status(sim->nodes[0]).count, 0);
    story_end(sim);
}

static void status_names_a_machine_whose_disk_keeps_nothing(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "backup", .every_ms = MINUTES(1), .work = {"for=300"}};
    struct sim *sim = story_begin(5, 3, "2026-09-22 10:00:20");
    sim_disk_break(&sim->nodes[1]->disk);
    story_define(sim->nodes[0], &job); // a disk that nothing is written to seems well
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < sim->node_count; i++) {
        struct problems told = status(sim->nodes[i]);
        assert_int_equal(told.count, 1);
        assert_non_null(strstr(told.text, i == 1 ? "disk writes are failing: this node"
                                                 : "node n2 is degraded: its disk writes are failing"));
    }
    sim_disk_mend(&sim->nodes[1]->disk);
    sim_node_power_cut(sim->nodes[1]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(status(sim->nodes[i]).count, 0);
    story_end(sim);
}

// It is there and answers all but takes, as a member might that means harm.
static void status_names_a_machine_that_holds_up_jobs(void **state)
{
    (void)state;
    struct sim *sim = story_begin(6, 3, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "backup", .every_ms = MINUTES(1), .work = {"for=300"}};
    story_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    struct sim_node *owner = story_owner(sim, "backup"), *others[2], *mute;
    for (size_t i = 0, count = 0; i < 3; i++)
        if (sim->nodes[i] != owner)
            others[count++] = sim->nodes[i];
    struct owner_rank rank;
    owner_rank(&owner->core->jobs, jobs_find(&owner->core->jobs, "main/backup"), &owner->identity->id, 1,
               &rank);
    mute = node_id_equal(&rank.nodes[0], &others[0]->identity->id) ? others[1] : others[0];
    sim_node_power_cut(owner);
    for (size_t i = 0; i < 12000;
         i++) { // who is not ready answers no take; its runner says each second that it is
        mute->core->self.is_ready = false;
        sim_run(sim, 10);
    }
    char wanted[80];
    snprintf(wanted, sizeof wanted, "`katydid expel %s`", mute->identity->name);
    assert_non_null(strstr(status(mute == others[0] ? others[1] : others[0]).text, wanted));
    story_end(sim);
}

static void take_run(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN;
}

static void take_why(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_WHY)
        *(enum ledger_status *)context = reply->is.why.status;
}

static void take_output(const struct control_reply *reply, void *context)
{
    *(size_t *)context +=
        reply->kind == CONTROL_REPLY_LOG && reply->is.log.stream == 1 ? reply->is.log.data.size : 0;
}

static void everybody_finds_the_history_in_a_large_fleet(void **state)
{
    (void)state;
    struct sim *sim = story_begin(3, 72, "2026-09-22 10:00:00");
    const struct sim_job job = {.name = "backup", .every_ms = MINUTES(1), .work = {"for=300", "say=100"}};
    sim_run(sim, SECONDS(15));
    story_define(sim->nodes[0], &job);
    story_until(sim, "2026-09-22 10:02:30");
    for (size_t i = 0; i < sim->node_count; i += 7) {
        size_t rows = 0;
        story_ask(
            sim->nodes[i],
            &(struct control_request){.kind = CONTROL_RUNS, .job = "main/backup", .run = "", .limit = 20},
            take_run, &rows);
        assert_true(rows >= 2);
        struct control_request request = {
            .kind = CONTROL_WHY, .job = "main/backup", .run = "", .at_ms = story_time("2026-09-22 10:01:00")};
        enum ledger_status why = LEDGER_OPEN;
        story_ask(sim->nodes[i], &request, take_why, &why);
        assert_int_equal(why, LEDGER_OK);
        size_t bytes = 0;
        request = (struct control_request){.kind = CONTROL_LOGS, .job = "main/backup", .run = ""};
        story_ask(sim->nodes[i], &request, take_output, &bytes);
        assert_int_equal(bytes, 100);
    }
    story_end(sim);
}

static void take_skipped(const struct control_reply *reply, void *context)
{
    *(size_t *)context +=
        reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_SKIPPED &&
        strstr(reason_text(reply->is.run.reason).text, "poll triggered more than 60 runs in an hour");
}

static const char *const EVERYBODY[] = {"*"};
static const struct definition_trigger ALERT = {
    .kind = DEFINITION_AFTER, .jobs = EVERYBODY, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};

// A poll that fails every few seconds uses up its own alerts and nobody else's.
static void one_failing_job_silences_no_other_alert(void **state)
{
    (void)state;
    struct sim *sim = story_begin(4, 2, "2026-09-22 10:00:20");
    const struct sim_job alert = {.name = "alert", .waits = &ALERT, .work = {"for=100"}};
    const struct sim_job poll = {.name = "poll", .every_ms = SECONDS(20), .work = {"for=100", "exit=1"}};
    struct sim_job backup = broken;
    backup.every_ms = HOURS(1);
    story_define(sim->nodes[0], &alert);
    story_define(sim->nodes[0], &poll);
    story_define(sim->nodes[0], &backup);
    story_until(sim, "2026-09-22 10:50:00");
    size_t alerts = story_starts(sim, "alert");
    assert_in_range(alerts, 58, 61);
    assert_int_equal(story_starts(sim, "backup"), 0);
    story_until(sim, "2026-09-22 11:00:10");
    assert_int_equal(story_starts(sim, "backup"), 1);
    assert_int_equal(story_starts(sim, "alert"), alerts + 1);
    size_t skipped = 0;
    story_ask(sim->nodes[1],
              &(struct control_request){.kind = CONTROL_RUNS, .job = "main/alert", .run = "", .limit = 100},
              take_skipped, &skipped);
    assert_int_equal(skipped, 1);
    story_delete(sim->nodes[0], "poll");
    story_delete(sim->nodes[0], "backup");
    sim_run(sim, MINUTES(50));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_non_null(strstr(status(sim->nodes[i]).text,
                               "poll triggered more than 60 runs in an hour, so dependent "
                               "runs are skipped; `katydid runs alert`"));
    sim_run(sim, MINUTES(11));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(status(sim->nodes[i]).count, 0);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_node_tells_how_a_job_went_last),
        cmocka_unit_test(status_names_a_machine_that_died_and_not_one_that_left),
        cmocka_unit_test(status_names_a_machine_whose_disk_keeps_nothing),
        cmocka_unit_test(status_names_a_machine_that_holds_up_jobs),
        cmocka_unit_test(everybody_finds_the_history_in_a_large_fleet),
        cmocka_unit_test(one_failing_job_silences_no_other_alert),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
