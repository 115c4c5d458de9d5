// test_story.c - lines for `why`: about a due time, a job or the node, in the order in which they were
// written.
#include "node/core/job/story.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;

static struct event_story next(void)
{
    const struct effect *effect = support_room_next(room, EFFECT_STORE);
    assert_non_null(effect);
    assert_int_equal(effect->is.write.kind, EFFECT_WRITE_STORY);
    assert_int_equal(effect->is.write.class, EFFECT_WRITE_MAY); // a full disk has no room for it
    return effect->is.write.story;
}

static void a_line_says_what_it_is_about(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_room_job(room, &definition);
    const struct known_key key = schedule_key(&room->schedule, job, &job->triggers[0], SUPPORT_WALL_MS);
    const struct occurrence_id occurrence = jobs_occurrence_id(job, &key);
    support_room_forget(room);
    story_add(&room->self, job, &key, REASON_LOG_CLAIMED, 2);
    story_add(&room->self, job, NULL, REASON_LOG_ADOPTED);
    story_add(&room->self, NULL, &key, REASON_LOG_DRAINED);
    struct event_story line = next();
    assert_int_equal(reason_code(line.what), REASON_LOG_CLAIMED);
    assert_int_equal(reason_number(line.what, "attempt"), 2);
    assert_string_equal(line.job, "main/backup");
    assert_true(hash_equal(&line.occurrence, &occurrence.hash));
    line = next();
    assert_string_equal(line.job, "main/backup");
    assert_true(hash_is_zero(&line.occurrence));
    line = next();
    assert_string_equal(line.job, "");
    assert_true(hash_is_zero(&line.occurrence)); // of no job there is none
}

static void lines_of_one_moment_keep_their_order(void **state)
{
    (void)state;
    story_add(&room->self, NULL, NULL, REASON_LOG_DRAINED);
    story_add(&room->self, NULL, NULL, REASON_LOG_UNDRAINED);
    const uint64_t first = next().stamp;
    assert_true(next().stamp > first);
}

static void a_long_line_is_cut(void **state)
{
    (void)state;
    char path[2 * LIMIT_TEXT_SIZE_MAX] = "";
    memset(path, 'x', sizeof path - 1);
    story_add(&room->self, NULL, NULL, REASON_LOG_FILE_CHANGED, path);
    assert_int_equal(strlen(reason_string(next().what, "path").text), REASON_ARGUMENT_SIZE - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_line_says_what_it_is_about),
        SUPPORT_ROOM_TEST(lines_of_one_moment_keep_their_order),
        SUPPORT_ROOM_TEST(a_long_line_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
