// test_whole.c - the parts of a due time are claimed, and its result follows from theirs.
#include "node/core/schedule/whole.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;

// This node is alone, so the parts wait here.
static struct job *begin(struct parts parts)
{
    struct definition definition = support_definition("work");
    definition.parts = parts;
    struct job *job = support_room_job(room, &definition);
    const struct ledger_claim claim = support_room_claim(room, job, SUPPORT_WALL_MS, &room->self.id);
    const struct known_key key = known_key_of(&claim.occurrence, SUPPORT_WALL_MS);
    whole_begin(job, &key);
    whole_advance(&room->schedule, job);
    return job;
}

static void end_part(struct job *job, size_t index, enum ledger_status status)
{
    assert_int_equal(room->ledger.writer.result_count, 0);
    support_room_end(room, job, &room->ledger.writer.claims[index], status);
    whole_advance(&room->schedule, job);
}

static void assert_result(enum ledger_status status, const char *reason)
{
    assert_int_equal(room->ledger.writer.result_count, 1);
    assert_string_equal(reason_text(room->ledger.writer.results[0].reason).text, reason);
    assert_int_equal(room->ledger.writer.results[0].status, status);
}

static void shards_are_claimed_once_and_the_last_to_end_ends_the_whole(void **state)
{
    (void)state;
    struct job *job = begin((struct parts){.kind = PARTS_SHARDS, .count = 3});
    end_part(job, 0, LEDGER_FAILED);
    end_part(job, 2, LEDGER_OK);
    end_part(job, 1, LEDGER_SKIPPED);
    assert_int_equal(room->ledger.writer.claim_count, 3);
    assert_result(LEDGER_FAILED, "1 of 3 shards failed, 1 did not finish");
}

static void a_part_that_no_node_is_left_for_is_missed(void **state)
{
    (void)state;
    end_part(begin((struct parts){.kind = PARTS_NODES, .count = 2}), 0, LEDGER_OK);
    assert_result(LEDGER_MISSED, "1 of 2 nodes did not finish");
}

static void no_answer_to_a_take_makes_a_whole_of_what_this_node_claimed(void **state)
{
    (void)state;
    const struct definition definition = support_definition("work");
    struct job *job = support_room_job(room, &definition);
    const struct ledger_claim claim = support_room_claim(room, job, SUPPORT_WALL_MS, &room->self.id);
    known_mark_running(&job->known, &claim.run, &job->tenure.epoch);
    assert_int_equal(schedule_count_active(&room->schedule, job), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(shards_are_claimed_once_and_the_last_to_end_ends_the_whole),
        SUPPORT_ROOM_TEST(a_part_that_no_node_is_left_for_is_missed),
        SUPPORT_ROOM_TEST(no_answer_to_a_take_makes_a_whole_of_what_this_node_claimed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
