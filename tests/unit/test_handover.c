// test_handover.c - the owner's side: when it tells, and which refusals it goes by.
#include "node/core/run/ledger_flush.h"
#include "node/core/schedule/handover.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;

struct scene { // a part of a rollout is for another node
    struct job *job;
    struct jobs_pending pending;
};

static struct scene any_scene(void)
{
    struct definition definition = support_definition("work");
    struct scene scene = {.pending = {.key.due_ms = SUPPORT_WALL_MS, .attempt = 1}};
    definition.parts.kind = PARTS_ROLLING;
    scene.pending.key.target = support_room_meet_executor(room, SUPPORT_NODE + 1, 4);
    scene.job = support_room_job(room, &definition);
    return scene;
}

static size_t count_tells(const struct scene *scene)
{
    handover_tell(&room->schedule);
    return support_room_count_said(room, &scene->pending.key.target, MESSAGE_TELL);
}

static struct message_tell last_tell(const struct scene *scene)
{
    struct message_tell tell;
    assert_true(count_tells(scene) > 0);
    assert_int_equal(
        message_tell_decode(support_room_last_said(room, &scene->pending.key.target, MESSAGE_TELL), &tell),
        0);
    return tell;
}

// Until its claim is stored everywhere.
static void hand_over(const struct scene *scene)
{
    size_t count = count_tells(scene);
    assert_true(handover_place(&room->schedule, scene->job, &scene->pending));
    ledger_flush(&room->runs);
    assert_int_equal(count_tells(scene), count);
    room->self.settled_ticket = room->self.outbox.ticket;
    replication_deinit(&room->ledger.replication);
    assert_int_equal(count_tells(scene), count + 1);
}

static void it_tells_again_until_the_end_is_known_and_a_cancel_at_once(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    hand_over(&scene);
    support_room_pass(room, HANDOVER_AGAIN_MS);
    assert_int_equal(count_tells(&scene), 2);
    assert_int_equal(last_tell(&scene).word, MESSAGE_TELL_START);
    handover_cancel(&room->schedule, scene.job, NULL);
    const struct message_tell tell = last_tell(&scene);
    assert_int_equal(tell.word, MESSAGE_TELL_CANCEL);
    support_room_end(room, scene.job, &tell.claim, LEDGER_CANCELLED);
    support_room_pass(room, HANDOVER_AGAIN_MS_MAX);
    assert_int_equal(count_tells(&scene), 3);
    assert_int_equal(room->schedule.handover.count, 0);
}

static bool refuse(const struct scene *scene)
{
    struct message_tell tell = last_tell(scene);
    tell.word = MESSAGE_TELL_REFUSED;
    return handover_answered(&room->schedule, scene->job, &tell);
}

static void who_refuses_again_and_again_has_the_job_taken_anew_only_every_few_seconds(void **state)
{
    (void)state;
    const struct scene scene = any_scene();
    hand_over(&scene);
    assert_true(refuse(&scene));
    scene.job->tenure.epoch.number++;
    hand_over(&scene);
    for (int i = 0; i < HANDOVER_PATIENCE_TRIES - 1; i++) {
        assert_false(refuse(&scene));
        support_room_pass(room, HANDOVER_AGAIN_MS << i);
    }
    assert_true(refuse(&scene));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(it_tells_again_until_the_end_is_known_and_a_cancel_at_once),
        SUPPORT_ROOM_TEST(who_refuses_again_and_again_has_the_job_taken_anew_only_every_few_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
