// test_recovery.c - due times that wait for a run and have nobody who sees to it: claimed anew, or closed.
#include "node/core/schedule/launch.h"
#include "node/core/schedule/recovery.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static const struct definition_trigger every_hour = {
    .kind = DEFINITION_EVERY, .period_ms = 60 * MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
static const int64_t due_ms = SUPPORT_WALL_MS + 60 * MINUTE_MS;

struct scene { // another node had claimed a due time of a job that this node has taken since
    struct job *job;
    struct node_id other;
    struct ledger_claim claim;
};

static struct scene scene_of(struct definition definition)
{
    struct scene scene = {.other = support_room_meet(room, OTHER, NULL)};
    definition.triggers = &every_hour;
    scene.job = support_room_job(room, &definition);
    scene.claim = support_room_claim(room, scene.job, due_ms, &scene.other);
    scene.job->triggers[0].cursor.decided_ms = due_ms;
    scene.job->known.take++;
    scene.job->tenure.epoch.number++;
    return scene;
}

static struct scene any_scene(void)
{
    return scene_of(support_definition("backup"));
}

static void look(const struct scene *scene, int64_t ms_after_due)
{
    const struct known_key key = schedule_key(&room->schedule, scene->job, &scene->job->triggers[0], due_ms);
    support_room_pass(room, due_ms + ms_after_due - room->self.wall_ms);
    assert_true(recovery_known(&room->schedule, scene->job, &key));
}

static void is_claimed_again(const struct scene *scene, uint32_t attempt, enum frame_cause cause)
{
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    assert_int_equal(room->ledger.writer.claim_count, 1);
    const struct ledger_claim *claim = &room->ledger.writer.claims[0];
    assert_int_equal(claim->attempt, attempt);
    assert_memory_equal(&claim->executor, &room->self.id, sizeof claim->executor);
    assert_int_equal(scene->job->pending.count, 1);
    assert_int_equal(scene->job->pending.items[0].cause, cause);
}

static void is_closed(enum ledger_status status, const char *reason)
{
    assert_int_equal(room->ledger.writer.claim_count, 0);
    assert_int_equal(room->ledger.writer.verdict_count, 1);
    assert_int_equal(room->ledger.writer.verdicts[0].status, status);
    assert_non_null(strstr(reason_text(room->ledger.writer.verdicts[0].reason).text, reason));
}

static void what_was_given_up_before_it_was_due_starts_on_time(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    look(&scene, -1000);
    is_claimed_again(&scene, 1, FRAME_SCHEDULED);
    assert_int_equal(scene.job->pending.items[0].start_ms, due_ms);
}

static void who_lives_and_gave_it_up_never_ran_it(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    look(&scene, 10000);
    is_claimed_again(&scene, 1, FRAME_CATCH_UP);
    look(&scene, 11000); // it waits already
    assert_int_equal(room->ledger.writer.claim_count, 1);
}

static void who_died_after_the_due_time_may_have_run_it(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    support_room_lose(room, &scene.other);
    look(&scene, 10000);
    is_claimed_again(&scene, 2, FRAME_RETRY);
}

static void who_died_before_the_due_time_did_not(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    support_room_lose(room, &scene.other);
    look(&scene, -1000);
    is_claimed_again(&scene, 1, FRAME_SCHEDULED);
}

static void a_job_that_only_reports_losses_is_not_run_again(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.on_lost = DEFINITION_ON_LOST_REPORT;
    const struct scene scene = scene_of(definition);
    support_room_lose(room, &scene.other);
    look(&scene, 10000);
    is_closed(LEDGER_LOST, "node-101 died after claiming");
}

static void what_runs_where_it_was_reported_is_left_alone_until_that_node_goes(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    known_mark_running(&scene.job->known, &scene.claim.run, &scene.job->tenure.epoch);
    look(&scene, 10000);
    assert_int_equal(room->ledger.writer.claim_count, 0);
    support_room_lose(room, &scene.other);
    look(&scene, 10000);
    is_claimed_again(&scene, 2, FRAME_RETRY);
}

static void what_is_too_late_is_missed(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up_within_ms = 10 * MINUTE_MS;
    const struct scene scene = scene_of(definition);
    look(&scene, 10 * MINUTE_MS + 1);
    is_closed(LEDGER_MISSED, "node-101 claimed the run but did not start it");
}

static void what_is_still_in_its_window_is_caught_up(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up_within_ms = 10 * MINUTE_MS;
    const struct scene scene = scene_of(definition);
    look(&scene, 10 * MINUTE_MS);
    is_claimed_again(&scene, 1, FRAME_CATCH_UP);
}

static void the_later_one_of_two_runs(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up_within_ms = 180 * MINUTE_MS;
    const struct scene scene = scene_of(definition);
    look(&scene, 60 * MINUTE_MS); // by now the next is due as well
    is_closed(LEDGER_MISSED, "did not start it");
}

static void a_job_that_catches_up_on_all_runs_both(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up = DEFINITION_CATCH_UP_ALL;
    definition.catch_up_within_ms = 180 * MINUTE_MS;
    const struct scene scene = scene_of(definition);
    look(&scene, 60 * MINUTE_MS);
    is_claimed_again(&scene, 1, FRAME_CATCH_UP);
}

static void what_somebody_cancelled_stays_so(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    struct support_record record = {0};
    struct order order = {.random = {1},
                          .action = ORDER_CANCEL,
                          .namespace_name = "main",
                          .name = "backup",
                          .life = 1,
                          .run = scene.claim.run,
                          .not_before_ms = due_ms,
                          .not_after_ms = due_ms + MINUTE_MS,
                          .stamp = stamp_of_wall_ms(due_ms),
                          .authority_number = 2};
    record.id = support_sign_order(&room->paper.alice, &order, &record.envelope);
    support_room_take(room, record);
    look(&scene, 10000);
    is_closed(LEDGER_CANCELLED, "cancelled before attempt 1 started");
}

static void what_took_two_machines_down_is_left_alone(void **state)
{
    (void)state;
    struct scene scene = any_scene();
    const struct node_id third = support_room_meet(room, OTHER + 1, NULL);
    struct ledger_claim second = scene.claim;
    second.attempt = 2;
    second.run.b[0] ^= 1;
    second.executor = third;
    second.epoch = (struct ledger_epoch){2, third};
    known_claim(&scene.job->known, &second);
    scene.job->tenure.epoch.number = 3;
    scene.job->known.take++;
    support_room_lose(room, &scene.other);
    support_room_lose(room, &third);
    look(&scene, 10000);
    is_closed(LEDGER_LOST, "node-101 and node-102 went down while the job ran");
}

static void a_failed_run_is_tried_again_after_its_delay(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    definition.retry_delay_ms = 30000;
    const struct scene scene = scene_of(definition);
    support_room_pass(room, due_ms + 1000 - room->self.wall_ms);
    support_room_end(room, scene.job, &scene.claim, LEDGER_FAILED);
    look(&scene, 2000);
    is_claimed_again(&scene, 2, FRAME_RETRY);
    assert_int_equal(scene.job->pending.items[0].start_ms, due_ms + 1000 + 30000);
}

static void a_paused_job_tries_nothing_again(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    const struct scene scene = scene_of(definition);
    support_room_pass(room, due_ms + 1000 - room->self.wall_ms);
    support_room_end(room, scene.job, &scene.claim, LEDGER_FAILED);
    scene.job->spec.is_paused = true;
    look(&scene, 2000);
    assert_int_equal(room->ledger.writer.claim_count, 0);
    scene.job->spec.is_paused = false;
    look(&scene, 3000);
    is_claimed_again(&scene, 2, FRAME_RETRY);
}

static void news_that_nobody_was_asked_about_waits_for_another_take(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    scene.job->known.items[0].attempts[0].take = scene.job->known.take; // it came after this take began
    look(&scene, 10000);
    assert_int_equal(room->ledger.writer.claim_count + room->ledger.writer.verdict_count, 0);
    assert_true(scene.job->ranking.recheck_ms > room->self.now_ms);
}

static void nobody_claimed_it(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    const struct known_key key =
        schedule_key(&room->schedule, scene.job, &scene.job->triggers[0], due_ms + 60 * MINUTE_MS);
    assert_false(recovery_known(&room->schedule, scene.job, &key));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_was_given_up_before_it_was_due_starts_on_time),
        SUPPORT_ROOM_TEST(who_lives_and_gave_it_up_never_ran_it),
        SUPPORT_ROOM_TEST(who_died_after_the_due_time_may_have_run_it),
        SUPPORT_ROOM_TEST(who_died_before_the_due_time_did_not),
        SUPPORT_ROOM_TEST(a_job_that_only_reports_losses_is_not_run_again),
        SUPPORT_ROOM_TEST(what_runs_where_it_was_reported_is_left_alone_until_that_node_goes),
        SUPPORT_ROOM_TEST(what_is_too_late_is_missed),
        SUPPORT_ROOM_TEST(what_is_still_in_its_window_is_caught_up),
        SUPPORT_ROOM_TEST(the_later_one_of_two_runs),
        SUPPORT_ROOM_TEST(a_job_that_catches_up_on_all_runs_both),
        SUPPORT_ROOM_TEST(what_somebody_cancelled_stays_so),
        SUPPORT_ROOM_TEST(what_took_two_machines_down_is_left_alone),
        SUPPORT_ROOM_TEST(a_failed_run_is_tried_again_after_its_delay),
        SUPPORT_ROOM_TEST(a_paused_job_tries_nothing_again),
        SUPPORT_ROOM_TEST(news_that_nobody_was_asked_about_waits_for_another_take),
        SUPPORT_ROOM_TEST(nobody_claimed_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
