// test_anti_entropy.c - old records come to whoever keeps their job now: compared, offered, sent.
#include "node/core/replication/anti_entropy.h"
#include "proto/arena.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static struct ledger *const ledger = &support_room_fixture.ledger;
static struct node_id keeper;
static const struct message_windows here = {.from_ms = 1000, .digests = {[1] = {5}, [3] = {6}}};
static const struct hash records[] = {{{1}}, {{2}}, {{3}}};

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_room_set_up(state);
    support_room_wait(room, NULL);
    keeper = support_room_meet(room, OTHER, NULL);
    (void)support_room_job(room, &definition);
    return 0;
}

// The next question to the disk, which has to be of this kind, gets this answer.
static struct effect_query disk_says(enum effect_query_kind kind, struct bytes list)
{
    const struct effect *effect = support_room_next(room, EFFECT_QUERY);
    assert_non_null(effect);
    assert_int_equal(effect->is.query.kind, kind);
    const struct effect_query query = effect->is.query;
    struct event_row row = {.kind = EVENT_ROW_LIST, .is.list = list};
    if (kind == EFFECT_QUERY_RECORDS)
        row = (struct event_row){.kind = EVENT_ROW_RESULT, .envelope = list};
    assert_true(anti_entropy_row(ledger, query.query, &row));
    assert_true(anti_entropy_rows_done(ledger, query.query, false));
    return query;
}

static void digest_of(const struct message_windows *windows, uint8_t out[MESSAGE_DIGEST_SIZE])
{
    message_digest(bytes_of(windows->digests, sizeof windows->digests), out);
}

// This node asks the keeper about the one job that its ledger speaks of.
static uint64_t compare(void)
{
    anti_entropy_changed(ledger, &keeper);
    support_room_pass(room, 2 * ANTI_ENTROPY_SETTLE_MS);
    anti_entropy_tick(ledger);
    disk_says(EFFECT_QUERY_JOBS, bytes_of("main/backup", sizeof "main/backup"));
    disk_says(EFFECT_QUERY_DIGESTS, bytes_of(&here, sizeof here));
    struct arena arena = {0};
    struct message_compare asked;
    uint8_t digest[MESSAGE_DIGEST_SIZE];
    digest_of(&here, digest);
    assert_int_equal(
        message_compare_decode(support_room_last_said(room, &keeper, MESSAGE_COMPARE), &arena, &asked), 0);
    assert_int_equal(asked.count, 1);
    assert_memory_equal(asked.jobs[0].digest, digest, sizeof digest);
    assert_int_equal(asked.jobs[0].from_ms, here.from_ms);
    const uint64_t number = asked.number;
    arena_deinit(&arena);
    return number;
}

// NULL: it has the same.
static void keeper_says(uint64_t number, const struct message_windows *there)
{
    struct message_compared compared = {.number = number, .count = there ? 1 : 0};
    if (there)
        compared.differing[0].windows = *there;
    struct buffer body = {0};
    message_compared_encode(&compared, &body);
    assert_true(anti_entropy_compared(ledger, &keeper, buffer_view(&body)));
    buffer_deinit(&body);
}

static void keeper_lacks(uint64_t number, size_t count)
{
    const struct message_offer lack = {.number = number, .ids = records, .count = count};
    struct buffer body = {0};
    message_offer_encode(&lack, &body);
    assert_true(anti_entropy_lacked(ledger, &keeper, buffer_view(&body)));
    buffer_deinit(&body);
}

static void where_all_have_the_same_nothing_more_is_said(void **state)
{
    (void)state;
    keeper_says(compare(), NULL);
    assert_true(anti_entropy_are_made(ledger));
    anti_entropy_look_again(ledger); // the keepers may be others now: they are not
    support_room_pass(room, 2 * ANTI_ENTROPY_SETTLE_MS);
    anti_entropy_tick(ledger);
    disk_says(EFFECT_QUERY_JOBS, bytes_of("main/backup", sizeof "main/backup"));
    assert_null(support_room_next(room, EFFECT_QUERY));
    assert_int_equal(support_room_count_said(room, &keeper, MESSAGE_COMPARE), 1);
    assert_true(anti_entropy_are_made(ledger));
}

static void what_a_keeper_lacks_is_sent_and_compared_again(void **state)
{
    (void)state;
    const uint64_t number = compare();
    keeper_says(number, &(struct message_windows){0});
    disk_says(EFFECT_QUERY_IDS, bytes_of(records, sizeof records));
    struct message_offer offer;
    assert_int_equal(message_offer_decode(support_room_last_said(room, &keeper, MESSAGE_OFFER), &offer), 0);
    assert_int_equal(offer.count, COUNT_OF(records));
    keeper_lacks(number, 1);
    disk_says(EFFECT_QUERY_RECORDS, bytes_of_text("envelope"));
    assert_int_equal(support_room_count_said(room, &keeper, MESSAGE_KEEP), 1);
    assert_false(anti_entropy_are_made(ledger)); // until it lacks nothing
}

static void a_keeper_that_has_more_than_this_node_lacks_nothing(void **state)
{
    (void)state;
    const uint64_t number = compare();
    keeper_says(number, &(struct message_windows){0});
    disk_says(EFFECT_QUERY_IDS, bytes_of(records, sizeof records));
    keeper_lacks(number, 0);
    assert_true(anti_entropy_are_made(ledger));
}

static void where_only_the_keeper_has_something_nothing_is_offered(void **state)
{
    (void)state;
    struct message_windows there = here;
    there.digests[0][0] = 7;
    keeper_says(compare(), &there);
    assert_null(support_room_next(room, EFFECT_QUERY));
    assert_true(anti_entropy_are_made(ledger));
}

static void nothing_is_offered_that_is_older_than_what_differs_or_was_dropped(void **state)
{
    (void)state;
    struct message_windows there = here;
    there.from_ms = room->self.wall_ms;
    there.digests[1][0]++;
    keeper_says(compare(), &there);
    const struct effect_query query = disk_says(EFFECT_QUERY_IDS, bytes_of(records, sizeof records));
    assert_int_equal(query.windows, 2);
    assert_int_equal(query.since_ms, there.from_ms);
}

static void who_does_not_answer_is_passed_over_and_asked_ever_less_often(void **state)
{
    (void)state;
    uint64_t again_ms = ANTI_ENTROPY_AGAIN_MS;
    (void)compare();
    for (int i = 0; i < 4; i++, again_ms *= 2) {
        support_room_pass(room, ANTI_ENTROPY_PATIENCE_MS);
        anti_entropy_tick(ledger);
        assert_false(ledger->anti_entropy.is_walking);
        assert_int_equal(ledger->anti_entropy.start_ms, room->self.now_ms + again_ms);
        support_room_pass(room, (int64_t)again_ms);
        anti_entropy_tick(ledger);
        disk_says(EFFECT_QUERY_JOBS, bytes_of("main/backup", sizeof "main/backup"));
        disk_says(EFFECT_QUERY_DIGESTS, bytes_of(&here, sizeof here));
    }
}

static void who_comes_while_jobs_are_compared_settles_nothing(void **state)
{
    (void)state;
    const uint64_t number = compare();
    anti_entropy_changed(ledger, &keeper); // it began anew, perhaps with another disk
    keeper_says(number, NULL);
    assert_int_equal(ledger->anti_entropy.settled.count, 0);
    assert_false(anti_entropy_are_made(ledger));
}

// --- the other side ---

static size_t differing_with(const struct message_windows *there)
{
    struct message_compare_job job = {.job = "main/backup", .index = 7};
    digest_of(there, job.digest);
    const struct message_compare asked = {.number = 3, .jobs = &job, .count = 1};
    struct buffer body = {0};
    struct message_compared compared;
    message_compare_encode(&asked, &body);
    assert_true(anti_entropy_asked(ledger, &keeper, buffer_view(&body)));
    buffer_deinit(&body);
    disk_says(EFFECT_QUERY_DIGESTS, bytes_of(&here, sizeof here));
    assert_int_equal(
        message_compared_decode(support_room_last_said(room, &keeper, MESSAGE_COMPARED), &compared), 0);
    assert_int_equal(compared.number, 3);
    assert_true(!compared.count || compared.differing[0].index == 7);
    return compared.count;
}

static void who_is_asked_names_the_jobs_that_differ(void **state)
{
    (void)state;
    assert_int_equal(differing_with(&here), 0);
    assert_int_equal(differing_with(&(struct message_windows){0}), 1);
}

// Seed 1290001842. Of a job for each node all are keepers, so nobody passed its last claim on.
static void what_a_node_says_after_it_has_gone_unsettles_the_job(void **state)
{
    (void)state;
    struct anti_entropy_settled *settled = &ledger->anti_entropy.settled;
    const struct anti_entropy_settled_keepers each = {.keys = {1}, .is_each = true};
    anti_entropy_settled_add(settled, "main/backup", &each);
    anti_entropy_told(ledger, "main/backup", &keeper);
    assert_true(anti_entropy_settled_has(settled, "main/backup", &each));
    support_room_lose(room, &keeper);
    anti_entropy_told(ledger, "main/backup", &keeper);
    assert_false(anti_entropy_settled_has(settled, "main/backup", &each));
}

static void of_an_offer_only_what_is_missing_is_wanted(void **state)
{
    (void)state;
    const struct message_offer offer = {.number = 9, .ids = records, .count = COUNT_OF(records)};
    struct message_offer lack;
    struct buffer body = {0};
    message_offer_encode(&offer, &body);
    room->self.storage = EVENT_STORAGE_FULL; // it takes nothing, so it lacks nothing
    assert_true(anti_entropy_offered(ledger, &keeper, buffer_view(&body)));
    assert_null(support_room_next(room, EFFECT_QUERY));
    room->self.storage = EVENT_STORAGE_OK;
    assert_true(anti_entropy_offered(ledger, &keeper, buffer_view(&body)));
    disk_says(EFFECT_QUERY_MISSING, bytes_of(records[1].b, sizeof records[1]));
    assert_int_equal(message_offer_decode(support_room_last_said(room, &keeper, MESSAGE_LACK), &lack), 0);
    assert_int_equal(lack.number, 9);
    assert_int_equal(lack.count, 1);
    assert_memory_equal(lack.ids, &records[1], sizeof records[1]);
    buffer_deinit(&body);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(where_all_have_the_same_nothing_more_is_said),
        TEST(what_a_keeper_lacks_is_sent_and_compared_again),
        TEST(a_keeper_that_has_more_than_this_node_lacks_nothing),
        TEST(where_only_the_keeper_has_something_nothing_is_offered),
        TEST(nothing_is_offered_that_is_older_than_what_differs_or_was_dropped),
        TEST(who_does_not_answer_is_passed_over_and_asked_ever_less_often),
        TEST(who_comes_while_jobs_are_compared_settles_nothing),
        TEST(who_is_asked_names_the_jobs_that_differ),
        TEST(what_a_node_says_after_it_has_gone_unsettles_the_job),
        TEST(of_an_offer_only_what_is_missing_is_wanted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
