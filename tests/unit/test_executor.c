// test_executor.c - which tells this node goes by, and what they may cost it.
#include "node/core/ledger/occurrence.h"
#include "node/core/ownership/executor.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;

struct scene { // another node owns the job in its second epoch
    struct job *job;
    struct node_id owner;
    struct message_tell tell;
};

static struct scene any_scene(void)
{
    const struct definition definition = support_definition("work");
    struct scene scene = {.owner = support_room_meet_executor(room, SUPPORT_NODE + 1, 0),
                          .job = support_room_job(room, &definition)};
    const struct known_key key =
        schedule_key(&room->schedule, scene.job, scene.job->triggers, SUPPORT_WALL_MS);
    scene.tell.claim = schedule_claim_of(&room->schedule, scene.job, &key, 1);
    scene.tell.claim.epoch = (struct ledger_epoch){2, scene.owner};
    tenure_begin(&scene.job->tenure, &scene.tell.claim.epoch);
    support_room_pass(room, EXECUTOR_AWAKE_MS);
    return scene;
}

static void hear(struct scene *scene, const struct node_id *from, enum message_tell_word word)
{
    struct ledger_claim *claim = &scene->tell.claim;
    const struct occurrence_id id = occurrence_id_of(&claim->occurrence);
    struct buffer body = {0};
    claim->run = run_id_of(&id, &claim->executor, claim->executor_generation, claim->attempt);
    scene->tell.word = word;
    message_tell_encode(&scene->tell, &body);
    assert_true(executor_hear(&room->takeovers, from, buffer_view(&body)));
    buffer_deinit(&body);
}

static void what_is_told_twice_waits_once_and_after_a_cancel_never_again(void **state)
{
    (void)state;
    struct scene scene = any_scene();
    hear(&scene, &scene.owner, MESSAGE_TELL_START);
    hear(&scene, &scene.owner, MESSAGE_TELL_START);
    assert_int_equal(scene.job->pending.count, 1);
    hear(&scene, &scene.owner, MESSAGE_TELL_CANCEL);
    hear(&scene, &scene.owner, MESSAGE_TELL_START);
    assert_int_equal(scene.job->pending.count, 0);
    assert_int_equal(room->ledger.writer.result_count, 1);
    assert_int_equal(room->ledger.writer.results[0].status, LEDGER_CANCELLED);
}

static void an_earlier_epoch_is_refused_and_who_speaks_for_another_is_not_heard(void **state)
{
    (void)state;
    struct scene scene = any_scene();
    const struct node_id third = support_room_meet(room, SUPPORT_NODE + 2, NULL);
    struct message_tell answer;
    hear(&scene, &third, MESSAGE_TELL_START);
    scene.tell.claim.epoch.number--;
    hear(&scene, &scene.owner, MESSAGE_TELL_START);
    assert_int_equal(scene.job->pending.count, 0);
    assert_int_equal(message_tell_decode(support_room_last_said(room, &scene.owner, MESSAGE_TELL), &answer),
                     0);
    assert_int_equal(answer.word, MESSAGE_TELL_REFUSED);
}

static void only_so_many_ends_are_signed_of_what_never_started(void **state)
{
    (void)state;
    struct scene scene = any_scene();
    for (int i = 0; i < EXECUTOR_UNSTARTED_COUNT_MAX + 9; i++) {
        scene.tell.claim.occurrence.due_ms--;
        hear(&scene, &scene.owner, MESSAGE_TELL_CANCEL);
    }
    assert_int_equal(room->ledger.writer.result_count, EXECUTOR_UNSTARTED_COUNT_MAX);
}

static void the_owner_before_is_asked_however_many_executors_are(void **state)
{
    (void)state;
    struct scene scene = any_scene();
    const struct node_id before = support_room_meet(room, SUPPORT_NODE + 2, NULL);
    struct message_taken_job taken = {
        .job = "main/work", .life = scene.job->life, .previous_owner = {{0xee}}};
    struct buffer body = {0};
    for (uint8_t i = 1; i <= JOBS_ASKED_MAX; i++) {
        scene.tell.claim.executor = (struct node_id){{i}};
        scene.tell.claim.run = (struct run_id){{i}};
        known_claim(&scene.job->known, &scene.tell.claim);
    }
    takeover_start(&room->takeovers, scene.job);
    taken.asked_number = taken.epoch_number = scene.job->tenure.epoch.number;
    taken.epoch_node = room->self.id;
    message_taken_encode(&taken, 1, &body);
    assert_true(takeover_answered(&room->takeovers, &before, buffer_view(&body)));
    assert_true(takeover_asks(scene.job, &taken.previous_owner));
    buffer_deinit(&body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_is_told_twice_waits_once_and_after_a_cancel_never_again),
        SUPPORT_ROOM_TEST(an_earlier_epoch_is_refused_and_who_speaks_for_another_is_not_heard),
        SUPPORT_ROOM_TEST(only_so_many_ends_are_signed_of_what_never_started),
        SUPPORT_ROOM_TEST(the_owner_before_is_asked_however_many_executors_are),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
