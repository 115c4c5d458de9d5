// test_api_put.c - what people give to a node: refused with a reason, or durable before they hear of it.
#include "node/core/api/api.h"
#include "node/core/client/answer.h"
#include "node/core/intake/intake.h"
#include "node/core/ownership/takeover.h"
#include "proto/arena.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { CLIENT = 7 };

static struct support_room *const room = &support_room_fixture;

static void give_part(const struct support_record *record, bool follow)
{
    const struct bytes bytes = buffer_view(&record->envelope);
    const struct control_request request = {
        .kind = CONTROL_PUT, .job = "", .run = "", .records = &bytes, .record_count = 1, .follow = follow};
    api_request(&room->api, CLIENT, &request);
}

static void give(const struct support_record *record)
{
    give_part(record, false);
}

static struct support_record definition_by(const struct envelope_signer *signer, const char *name)
{
    return support_define(&room->paper, signer, name, 1, 1);
}

static void settle(void)
{
    room->self.settled_ticket = room->self.outbox.ticket;
    api_settled(&room->api);
}

// What became of the one record; -1: nothing was said yet.
static int outcome(char reason[256])
{
    int outcome = -1;
    const struct effect *effect;
    while ((effect = support_room_next(room, EFFECT_REPLY))) {
        struct control_reply reply;
        struct arena arena = {0};
        assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
        if (reply.kind == CONTROL_REPLY_PUT) {
            outcome = (int)reply.is.put.outcome;
            snprintf(reason, 256, "%s", reply.is.put.text);
        }
        arena_deinit(&arena);
    }
    return outcome;
}

static void refused(const struct support_record *record, const char *why)
{
    char reason[256] = "";
    give(record);
    settle();
    assert_int_equal(outcome(reason), CONTROL_PUT_REFUSED);
    assert_non_null(strstr(reason, why));
}

static void a_definition_is_durable_before_its_author_hears_so(void **state)
{
    (void)state;
    char reason[256];
    struct support_record record = definition_by(&room->paper.alice, "backup");
    give(&record);
    assert_non_null(jobs_find(&room->jobs, "main/backup"));   // it is in force all the same
    give(&record);                                            // said again by somebody who waits too
    room->self.settled_ticket = room->self.outbox.ticket - 1; // what was written before
    api_settled(&room->api);
    assert_int_equal(room->answers.count, 2);
    settle();
    assert_int_equal(room->answers.count, 0);
    assert_true(outcome(reason) >= 0);
    give(&record);
    settle();
    assert_int_equal(outcome(reason), CONTROL_PUT_KNOWN);
    support_record_deinit(&record);
}

static void whoever_has_more_to_give_waits_for_the_disk_once(void **state)
{
    (void)state;
    char reason[256];
    struct support_record first = definition_by(&room->paper.alice, "backup");
    struct support_record last = definition_by(&room->paper.alice, "report");
    give_part(&first, true);
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
    give(&last);
    assert_int_equal(outcome(reason), -1);
    settle();
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
    support_record_deinit(&first);
    support_record_deinit(&last);
}

static void who_may_not_is_told_and_nothing_is_written(void **state)
{
    (void)state;
    const struct envelope_signer stranger = support_signer(&room->self.fleet, 77);
    struct support_record record = definition_by(&stranger, "backup");
    const uint64_t ticket = room->self.outbox.ticket;
    refused(&record, "signer unknown here");
    assert_int_equal(room->self.outbox.ticket, ticket);
    assert_null(jobs_find(&room->jobs, "main/backup"));
    support_record_deinit(&record);
}

static void a_full_disk_takes_what_stops_jobs_and_nothing_that_starts_them(void **state)
{
    (void)state;
    char reason[256];
    struct support_record job = definition_by(&room->paper.alice, "backup");
    struct support_record run = support_order(&room->paper, &room->paper.alice, "backup", 10);
    struct support_record pause = support_pause(&room->paper, &room->paper.alice, "backup", 1, 20);
    struct support_record late = definition_by(&room->paper.alice, "report");
    give(&job);
    settle();
    (void)outcome(reason);
    room->self.storage = EVENT_STORAGE_FULL;
    refused(&late, "disk is full");
    refused(&run, "disk is full");
    give(&pause);
    settle();
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
    support_record_deinit(&job);
    support_record_deinit(&run);
    support_record_deinit(&pause);
    support_record_deinit(&late);
}

static void a_wrong_clock_or_a_broken_disk_takes_no_changes(void **state)
{
    (void)state;
    struct support_record record = definition_by(&room->paper.alice, "backup");
    room->self.clock.is_distrusted = true;
    refused(&record, "clock is not trusted");
    room->self.clock.is_distrusted = false;
    room->self.storage = EVENT_STORAGE_FAILED;
    refused(&record, "disk does not keep");
    support_record_deinit(&record);
}

static void when_the_disk_breaks_nobody_waits_for_ever(void **state)
{
    (void)state;
    struct support_record record = definition_by(&room->paper.alice, "backup");
    give(&record);
    api_broken(&room->api);
    const struct effect *last = support_room_next(room, EFFECT_REPLY);
    assert_true(last->is.reply.last);
    assert_int_equal(room->answers.count, 0);
    support_record_deinit(&record);
}

static void while_the_disk_is_read_people_are_asked_to_wait(void **state)
{
    (void)state;
    struct support_record record = definition_by(&room->paper.alice, "backup");
    room->self.is_loaded = false;
    give(&record);
    assert_true(support_room_next(room, EFFECT_REPLY)->is.reply.last);
    assert_null(jobs_find(&room->jobs, "main/backup"));
    support_record_deinit(&record);
}

// Seed 1110000940.
static void who_leaves_takes_nothing_along(void **state)
{
    (void)state;
    struct support_record record = definition_by(&room->paper.alice, "backup");
    api_request(&room->api, CLIENT + 1,
                &(struct control_request){.kind = CONTROL_LEAVE, .job = "", .run = ""});
    refused(&record, "is leaving the fleet");
    buffer_deinit(&record.envelope);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_definition_is_durable_before_its_author_hears_so),
        SUPPORT_ROOM_TEST(whoever_has_more_to_give_waits_for_the_disk_once),
        SUPPORT_ROOM_TEST(who_may_not_is_told_and_nothing_is_written),
        SUPPORT_ROOM_TEST(a_full_disk_takes_what_stops_jobs_and_nothing_that_starts_them),
        SUPPORT_ROOM_TEST(a_wrong_clock_or_a_broken_disk_takes_no_changes),
        SUPPORT_ROOM_TEST(when_the_disk_breaks_nobody_waits_for_ever),
        SUPPORT_ROOM_TEST(while_the_disk_is_read_people_are_asked_to_wait),
        SUPPORT_ROOM_TEST(who_leaves_takes_nothing_along),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
