// story_conditions.c - a due time waits for the conditions of its job, and what may happen meanwhile.
#include "proto/reason.h"
#include "tests/sim/story.h"

#include <stdio.h>
#include <string.h>

#include "node/core/schedule/schedule.h"

#define READING "battery at 12 %, needs 30 %"

static const struct conditions_item charged = {.kind = CONDITIONS_BATTERY, .limit_centi = 3000};
// Due at 10:01:00 and an hour later.
static const struct sim_job backup = {.name = "backup",
                                      .every_ms = HOURS(1),
                                      .anchor_ms = 60000,
                                      .when = {&charged, 1},
                                      .wait_limit_ms = MINUTES(10),
                                      .work = {"for=100"}};

static void answer(struct sim *sim, uint8_t rule)
{
    static struct reason reading;
    reading = reason_make(REASON_SENSOR_TOO_LOW, "battery", "12", " %", "30");
    for (size_t i = 0; i < sim->node_count; i++) {
        sim->nodes[i]->runner.when_rule = rule;
        sim->nodes[i]->runner.when_reading = reading.packed;
    }
}

// Up to a moment after its first due time.
static struct sim *begin(size_t node_count, const struct sim_job *job, uint8_t rule)
{
    struct sim *sim = story_begin(1, node_count, "2026-09-22 10:00:20");
    answer(sim, rule);
    story_define(sim->nodes[0], job);
    story_until(sim, "2026-09-22 10:01:05");
    return sim;
}

struct told {
    char reason[256];
    size_t wait_count; // lines that say that it waits, and for what
};

static void take_reply(const struct control_reply *reply, void *context)
{
    struct told *told = context;
    if (reply->kind == CONTROL_REPLY_WHY)
        reason_copy(told->reason, sizeof told->reason, reason_text(reply->is.why.reason).text);
    if (reply->kind == CONTROL_REPLY_STORY)
        told->wait_count += strstr(reason_text(reply->is.story.what).text,
                                   "waiting up to 10m for a condition: " READING) != NULL;
}

static struct told why(struct sim *sim)
{
    struct told told = {0};
    const struct control_request request = {
        .kind = CONTROL_WHY, .job = "main/backup", .at_ms = story_time("2026-09-22 10:01:00")};
    story_ask(sim->nodes[0], &request, take_reply, &told);
    return told;
}

static void end_with(struct sim *sim, enum ledger_status status)
{
    story_until(sim, "2026-09-22 10:13:00");
    story_all(sim->nodes[0], "backup", status);
    assert_int_equal(story_starts(sim, "backup"), status == LEDGER_OK);
    story_end(sim);
}

static void it_starts_as_its_first_attempt_once_the_condition_holds(void **state)
{
    (void)state;
    struct sim *sim = begin(1, &backup, FRAME_RULE_NOT_NOW);
    story_until(sim, "2026-09-22 10:08:00");
    assert_int_equal(story_starts(sim, "backup"), 0);
    answer(sim, 0);
    sim_run(sim, SECONDS(16));
    assert_int_equal(story_starts(sim, "backup"), 1);
    assert_int_equal(sim->check->starts[0].attempt, 1);
    end_with(sim, LEDGER_OK);
}

static void at_its_limit_it_is_skipped_with_the_reading(void **state)
{
    (void)state;
    struct sim *sim = begin(1, &backup, FRAME_RULE_NOT_NOW);
    assert_int_equal(why(sim).wait_count, 1);
    story_until(sim, "2026-09-22 10:11:01");
    assert_string_equal(why(sim).reason, READING "; waited 10m");
    assert_int_equal(why(sim).wait_count, 1);
    assert_in_range(sim->nodes[0]->runner.denied[FRAME_RULE_NOT_NOW], 40, 80);
    answer(sim, 0);
    end_with(sim, LEDGER_SKIPPED);
}

static void without_a_limit_or_a_sensor_nothing_waits(void **state)
{
    (void)state;
    struct sim_job hasty = backup;
    hasty.wait_limit_ms = 0;
    struct sim *sim = begin(1, &hasty, FRAME_RULE_NOT_NOW);
    assert_string_equal(why(sim).reason, READING);
    end_with(sim, LEDGER_SKIPPED);
    sim = begin(1, &backup, FRAME_RULE_NO_SENSOR);
    answer(sim, 0);
    end_with(sim, LEDGER_DENIED);
}

static const uint8_t WAITS[] = {FRAME_RULE_NOT_NOW, FRAME_RULE_LOOKING};

static void what_is_paused_cancelled_or_deleted_meanwhile_never_starts(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(1, &backup, WAITS[i]);
        story_cancel(sim->nodes[0], "backup");
        answer(sim, 0);
        end_with(sim, LEDGER_CANCELLED);
        sim = begin(1, &backup, WAITS[i]);
        story_pause(sim->nodes[0], "backup");
        answer(sim, 0);
        end_with(sim, LEDGER_SKIPPED);
        sim = begin(1, &backup, WAITS[i]);
        story_delete(sim->nodes[0], "backup");
        answer(sim, 0);
        end_with(sim, LEDGER_SKIPPED);
    }
}

static void an_edit_that_drops_the_condition_lets_it_start(void **state)
{
    (void)state;
    struct sim_job plain = backup;
    plain.when.count = 0;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(1, &backup, WAITS[i]);
        story_define(sim->nodes[0], &plain);
        end_with(sim, LEDGER_OK);
    }
}

static void it_outlives_the_network_process(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(1, &backup, WAITS[i]);
        sim_node_kill_network(sim->nodes[0]);
        story_until(sim, "2026-09-22 10:05:00");
        answer(sim, 0);
        end_with(sim, LEDGER_OK);
    }
}

// Its node stands still for a moment and takes the job anew. What has waited is not caught up.
static void a_short_sleep_neither_ends_the_wait_nor_begins_it_anew(void **state)
{
    (void)state;
    struct sim_job punctual = backup;
    punctual.catch_up = DEFINITION_CATCH_UP_NONE;
    for (int is_in_time = 0; is_in_time < 2; is_in_time++) {
        struct sim *sim = begin(1, &punctual, FRAME_RULE_NOT_NOW);
        story_until(sim, "2026-09-22 10:05:00");
        sim_node_stop(sim->nodes[0]);
        sim_run(sim, SECONDS(3));
        sim_node_continue(sim->nodes[0]);
        story_until(sim, is_in_time ? "2026-09-22 10:10:50" : "2026-09-22 10:11:01");
        answer(sim, 0);
        end_with(sim, is_in_time ? LEDGER_OK : LEDGER_SKIPPED);
    }
}

static void who_takes_the_job_starts_it_once(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(3, &backup, WAITS[i]);
        struct sim_node *owner = story_owner(sim, "backup");
        sim_answer_free(sim_person_ask(sim, owner, &(struct control_request){.kind = CONTROL_DRAIN}));
        sim_run(sim, SECONDS(20));
        answer(sim, 0);
        sim_run(sim, SECONDS(20));
        assert_int_equal(story_starts(sim, "backup"), 1);
        assert_int_not_equal(sim->check->starts[0].node, owner->index);
        story_end(sim);
    }
}

static void the_next_due_time_takes_the_place_of_one_that_waits(void **state)
{
    (void)state;
    struct sim_job often = backup;
    often.anchor_ms = 0;
    for (often.every_ms = SECONDS(1); often.every_ms <= SECONDS(30); often.every_ms *= 30) {
        struct sim *sim = begin(1, &often, FRAME_RULE_NOT_NOW);
        story_until(sim, "2026-09-22 10:03:10");
        answer(sim, 0);
        sim_run(sim, SECONDS(10));
        assert_in_range(story_starts(sim, "backup"), 1, 1 + SECONDS(10) / often.every_ms);
        assert_non_null(strstr(why(sim).reason, "the next due time takes its place"));
        story_end(sim);
    }
}

static void of_a_job_that_wants_every_due_time_so_many_wait_as_may_queue(void **state)
{
    (void)state;
    struct sim_job all = backup;
    all.every_ms = SECONDS(1);
    all.anchor_ms = 0;
    all.busy = DEFINITION_BUSY_QUEUE;
    struct sim *sim = begin(1, &all, FRAME_RULE_NOT_NOW);
    story_until(sim, "2026-09-22 10:05:30");
    answer(sim, 0);
    sim_run(sim, MINUTES(1));
    assert_in_range(story_starts(sim, "backup"), SCHEDULE_QUEUE_MAX + 55, SCHEDULE_QUEUE_MAX + 65);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_starts_as_its_first_attempt_once_the_condition_holds),
        cmocka_unit_test(at_its_limit_it_is_skipped_with_the_reading),
        cmocka_unit_test(without_a_limit_or_a_sensor_nothing_waits),
        cmocka_unit_test(what_is_paused_cancelled_or_deleted_meanwhile_never_starts),
        cmocka_unit_test(an_edit_that_drops_the_condition_lets_it_start),
        cmocka_unit_test(it_outlives_the_network_process),
        cmocka_unit_test(a_short_sleep_neither_ends_the_wait_nor_begins_it_anew),
        cmocka_unit_test(who_takes_the_job_starts_it_once),
        cmocka_unit_test(the_next_due_time_takes_the_place_of_one_that_waits),
        cmocka_unit_test(of_a_job_that_wants_every_due_time_so_many_wait_as_may_queue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
