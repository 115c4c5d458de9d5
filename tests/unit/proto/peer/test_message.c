// test_message.c - tests that node-to-node messages round-trip and that malformed ones are rejected.
#include "proto/peer/message.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void list_grows_at_both_ends_within_its_bounds(void **state)
{
    (void)state;
    const struct bytes items[3] = {bytes_of_text("one"), bytes_of_text(""), bytes_of_text("three")};
    CLEANUP(buffer_deinit) struct buffer whole = {0}, list = {0};
    message_list_encode(items, 3, &whole);
    assert_true(message_list_prepend(&list, items[1], whole.size));
    assert_true(message_list_append(&list, items[2], whole.size));
    assert_false(message_list_prepend(&list, items[0], whole.size - 1));
    assert_true(message_list_prepend(&list, items[0], whole.size));
    assert_true(bytes_equal(buffer_view(&list), buffer_view(&whole)));
    for (size_t count = 3; count <= MESSAGE_LIST_MAX; count++)
        assert_int_equal(message_list_append(&list, items[0], SIZE_MAX), count < MESSAGE_LIST_MAX);
}

static void lists_keep_their_order(void **state)
{
    (void)state;
    struct bytes items[3] = {bytes_of_text("one"), bytes_of_text(""), bytes_of_text("three")};
    struct buffer body = {0};
    struct arena arena = {0};
    struct message_list list;
    message_list_encode(items, 3, &body);
    assert_int_equal(message_list_decode(buffer_view(&body), &arena, &list), 0);
    assert_int_equal(list.count, 3);
    for (size_t i = 0; i < 3; i++)
        assert_true(bytes_equal(list.items[i], items[i]));
    arena_deinit(&arena);
    buffer_deinit(&body);
}

static void oversized_count_allocates_no_memory(void **state)
{
    (void)state;
    struct buffer body = {0};
    struct arena arena = {0};
    struct message_list list;
    struct message_takeover take;
    buffer_add_u32(&body, UINT32_MAX);
    assert_int_equal(message_list_decode(buffer_view(&body), &arena, &list), MESSAGE_MALFORMED);
    assert_int_equal(message_takeover_decode(buffer_view(&body), &arena, &take), MESSAGE_MALFORMED);
    assert_int_equal(arena.used, 0);
    arena_deinit(&arena);
    buffer_deinit(&body);
}

static struct buffer full_taken(void)
{
    static const struct message_cursor cursors[2] = {{1, 0, 1000, 0, 0}, {2, 3, INT64_MAX, 2000, 5000}};
    static const struct run_id running[1] = {{{7, 8}}};
    struct message_promise_job taken = {.job = "main/a",
                                        .incarnation = 3,
                                        .request_epoch = 9,
                                        .epoch_number = 10,
                                        .epoch_node = {{1}},
                                        .previous_owner = {{2}},
                                        .cursor_count = 2,
                                        .running = running,
                                        .running_count = 1};
    struct message_cursor copies[2];
    memcpy(copies, cursors, sizeof copies);
    taken.cursors = copies;
    struct buffer body = {0};
    assert_int_equal(message_promise_encode(&taken, 1, &body), 1);
    return body;
}

static void takeover_reply_round_trips(void **state)
{
    (void)state;
    struct buffer body = full_taken();
    struct arena arena = {0};
    struct message_promise taken;
    assert_int_equal(message_promise_decode(buffer_view(&body), &arena, &taken), 0);
    assert_int_equal(taken.count, 1);
    assert_string_equal(taken.jobs[0].job, "main/a");
    assert_int_equal(taken.jobs[0].request_epoch, 9);
    assert_int_equal(taken.jobs[0].epoch_number, 10);
    assert_int_equal(taken.jobs[0].cursor_count, 2);
    assert_int_equal(taken.jobs[0].cursors[1].trigger, 3);
    assert_true(taken.jobs[0].cursors[1].decided_ms == INT64_MAX);
    assert_int_equal(taken.jobs[0].running_count, 1);
    assert_int_equal(taken.jobs[0].running[0].b[1], 8);
    arena_deinit(&arena);
    buffer_deinit(&body);
}

static void truncated_takeover_reply_is_rejected(void **state)
{
    (void)state;
    struct buffer body = full_taken();
    for (size_t size = 0; size < body.size; size++) {
        struct arena arena = {0};
        struct message_promise taken;
        assert_int_equal(message_promise_decode(bytes_of(body.data, size), &arena, &taken),
                         MESSAGE_MALFORMED);
        arena_deinit(&arena);
    }
    buffer_deinit(&body);
}

static void takeover_of_many_jobs_is_split_into_messages(void **state)
{
    (void)state;
    enum { JOBS = 3000 };
    struct message_takeover_job *jobs = base_alloc(JOBS, sizeof *jobs);
    size_t at = 0, messages = 0;
    for (size_t i = 0; i < JOBS; i++) {
        jobs[i] = (struct message_takeover_job){
            .incarnation = 1, .epoch_number = i, .decided_ms = -5, .open_count = i % (MESSAGE_RANGE_MAX + 1)};
        snprintf(jobs[i].job, sizeof jobs[i].job, "main/job-%zu", i);
        for (size_t k = 0; k < jobs[i].open_count; k++)
            jobs[i].open[k] = (struct message_range){.first_ms = (int64_t)k, .last_ms = (int64_t)(i + k)};
    }
    for (; at < JOBS; messages++) {
        struct buffer body = {0};
        struct arena arena = {0};
        struct message_takeover take;
        size_t written = message_takeover_encode(jobs + at, JOBS - at, &body);
        assert_in_range(body.size, 1, LIMIT_STREAM_FRAME_SIZE_MAX);
        assert_int_equal(message_takeover_decode(buffer_view(&body), &arena, &take), 0);
        assert_int_equal(take.count, written);
        for (size_t i = 0; i < written; i++) {
            assert_memory_equal(&take.jobs[i], &jobs[at + i],
                                offsetof(struct message_takeover_job, open_causes));
            assert_int_equal(take.jobs[i].open_causes.size + take.jobs[i].finished.size, 0);
        }
        at += written;
        arena_deinit(&arena);
        buffer_deinit(&body);
    }
    assert_in_range(messages, 2, 20);
    free(jobs);
}

static void too_many_open_ranges_are_rejected(void **state)
{
    (void)state;
    struct message_takeover_job job = {.job = "main/a", .incarnation = 1, .open_count = MESSAGE_RANGE_MAX};
    struct buffer body = {0};
    struct arena arena = {0};
    struct message_takeover take;
    message_takeover_encode(&job, 1, &body);
    size_t open_count_at = body.size - 4 - 4 - sizeof job.open - 1; // two empty lists follow
    assert_int_equal(body.data[open_count_at], MESSAGE_RANGE_MAX);
    body.data[open_count_at]++;
    for (size_t i = 0; i < sizeof job.open[0]; i++)
        buffer_add_u8(&body, 0);
    assert_int_equal(message_takeover_decode(buffer_view(&body), &arena, &take), MESSAGE_MALFORMED);
    arena_deinit(&arena);
    buffer_deinit(&body);
}

static void long_list_is_split_into_several_messages(void **state)
{
    (void)state;
    enum { RECORDS = 40, SIZE = 5000 };
    static uint8_t bytes[SIZE];
    struct bytes items[RECORDS];
    for (size_t i = 0; i < RECORDS; i++)
        items[i] = bytes_of(bytes, SIZE - i);
    for (size_t at = 0, written; at < RECORDS; at += written) {
        struct buffer body = {0};
        struct arena arena = {0};
        struct message_list list;
        written = message_list_encode(items + at, RECORDS - at, &body);
        assert_in_range(written, 1, 13);
        assert_in_range(body.size, 1, LIMIT_STREAM_FRAME_SIZE_MAX);
        assert_int_equal(message_list_decode(buffer_view(&body), &arena, &list), 0);
        assert_int_equal(list.count, written);
        assert_int_equal(list.items[0].size, items[at].size);
        arena_deinit(&arena);
        buffer_deinit(&body);
    }
}

static void names_of_jobs_are_checked(void **state)
{
    (void)state;
    static const char *const bad[] = {"", "a", "main/", "main/a\n", "../x", "main/a/b"};
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        struct message_takeover_job job = {.incarnation = 1, .epoch_number = 1};
        struct buffer body = {0};
        struct arena arena = {0};
        struct message_takeover take;
        snprintf(job.job, sizeof job.job, "%s", bad[i]);
        message_takeover_encode(&job, 1, &body);
        assert_int_equal(message_takeover_decode(buffer_view(&body), &arena, &take), MESSAGE_MALFORMED);
        arena_deinit(&arena);
        buffer_deinit(&body);
    }
}

static void query_reply_carries_records_event_logs_and_live_runs(void **state)
{
    (void)state;
    static const struct run_id live[2] = {{{1}}, {{2}}};
    static const int64_t started_ms[2] = {5, 6};
    struct message_log_entry entries[2] = {{.job = "main/a", .stamp = 99, .what = "took over"},
                                           {.job = "", .stamp = 100, .what = "slept"}};
    struct bytes records[2] = {bytes_of_text("record"), bytes_of_text("another")};
    struct message_reply reply = {.number = 4,
                                  .done = true,
                                  .envelopes = {records, 2},
                                  .log_entries = entries,
                                  .log_entry_count = 2,
                                  .live = live,
                                  .live_started_ms = started_ms,
                                  .live_count = 2};
    struct buffer body = {0};
    struct arena arena = {0};
    struct message_reply got;
    message_reply_encode(&reply, &body);
    assert_int_equal(message_reply_decode(buffer_view(&body), &arena, &got), 0);
    assert_true(got.done && got.log_entry_count == 2);
    assert_string_equal(got.log_entries[0].what, "took over");
    assert_true(got.log_entries[1].stamp == 100);
    for (size_t size = 0; size < body.size; size++)
        assert_int_equal(message_reply_decode(bytes_of(body.data, size), &arena, &got), MESSAGE_MALFORMED);
    assert_int_equal(message_reply_decode(buffer_view(&body), &arena, &got), 0);
    assert_int_equal(got.envelopes.count, 2);
    assert_true(bytes_equal(got.envelopes.items[1], records[1]));
    assert_int_equal(got.live_count, 2);
    assert_true(got.live_started_ms[1] == 6);
    arena_deinit(&arena);
    buffer_deinit(&body);
}

static void comparison_round_trips_and_rejects_truncation(void **state)
{
    (void)state;
    struct message_compare_job jobs[2] = {{.job = "main/a", .digest = {1}, .index = 3, .from_ms = -7},
                                          {.job = "main/b", .digest = {2}, .index = 63, .omitted_ms = 5}};
    const struct message_compare compare = {.number = 9, .moment_ms = 8, .jobs = jobs, .count = 2};
    struct buffer body = {0};
    struct arena arena = {0};
    struct message_compare got;
    message_compare_encode(&compare, &body);
    for (size_t size = 0; size < body.size; size++)
        assert_int_equal(message_compare_decode(bytes_of(body.data, size), &arena, &got), MESSAGE_MALFORMED);
    assert_int_equal(message_compare_decode(buffer_view(&body), &arena, &got), 0);
    assert_true(got.number == 9 && got.moment_ms == 8 && got.count == 2 && got.jobs[0].from_ms == -7);
    assert_string_equal(got.jobs[1].job, "main/b");
    assert_true(got.jobs[1].index == 63 && got.jobs[1].omitted_ms == 5);
    assert_memory_equal(got.jobs[1].digest, jobs[1].digest, sizeof jobs[1].digest);
    arena_deinit(&arena);
    jobs[1].index = LIMIT_COMPARED_JOB_COUNT_MAX;
    buffer_clear(&body);
    message_compare_encode(&compare, &body);
    arena = (struct arena){0};
    assert_int_equal(message_compare_decode(buffer_view(&body), &arena, &got), MESSAGE_MALFORMED);
    arena_deinit(&arena);
    buffer_deinit(&body);
}

static void a_window_ends_four_times_as_far_back_as_the_one_before(void **state)
{
    (void)state;
    const int64_t moment_ms = 1790071200000;
    assert_int_equal(message_window(moment_ms, moment_ms + 5), 0);
    for (unsigned window = 0; window < MESSAGE_WINDOW_COUNT - 1; window++) {
        int64_t age_ms = (int64_t)MESSAGE_WINDOW_MS << 2 * window;
        assert_int_equal(message_window(moment_ms, moment_ms - age_ms + 1), window);
        assert_int_equal(message_window(moment_ms, moment_ms - age_ms), window + 1);
    }
    assert_int_equal(message_window(INT64_MAX, INT64_MIN), MESSAGE_WINDOW_COUNT - 1);
}

static void relay_message_round_trips(void **state)
{
    (void)state;
    const struct message_relay relay = {
        .to = {{1}}, .from = {{2}}, .channel = 7, .is_caller = true, .bytes = bytes_of("abc", 3)};
    struct buffer body = {0};
    struct message_relay got;
    message_relay_encode(&relay, &body);
    assert_int_equal(message_relay_decode(buffer_view(&body), &got), 0);
    assert_true(node_id_equal(&got.to, &relay.to) && node_id_equal(&got.from, &relay.from));
    assert_true(got.channel == 7 && got.is_caller && bytes_equal(got.bytes, relay.bytes));
    size_t head = body.size - 3;
    assert_int_equal(message_relay_decode(bytes_of(body.data, head), &got), 0);
    assert_int_equal(message_relay_decode(bytes_of(body.data, head - 1), &got), MESSAGE_MALFORMED);
    body.data[head - 1] = MESSAGE_RELAY_CLOSE + 1;
    assert_int_equal(message_relay_decode(buffer_view(&body), &got), MESSAGE_MALFORMED);
    body.data[head - 1] = MESSAGE_RELAY_CLOSE;
    body.data[head - 2] = 2;
    assert_int_equal(message_relay_decode(buffer_view(&body), &got), MESSAGE_MALFORMED);
    buffer_deinit(&body);
}

static void difference_and_missing_lists_round_trip(void **state)
{
    (void)state;
    const struct message_compared compared = {
        .number = 9,
        .differing = {{.index = 3}, {.index = 63, .windows = {.from_ms = 5, .digests = {[7] = {1, 2}}}}},
        .count = 2};
    static const struct hash ids[2] = {{{1}}, {{2}}};
    const struct message_offer offer = {.number = 10, .ids = ids, .count = 2}, none = {.number = 11};
    struct buffer body = {0};
    struct message_compared got;
    struct message_offer lacking;
    message_compared_encode(&compared, &body);
    assert_int_equal(message_compared_decode(buffer_view(&body), &got), 0);
    assert_true(got.number == 9 && got.count == 2);
    assert_memory_equal(&got.differing[1].windows, &compared.differing[1].windows,
                        sizeof got.differing[1].windows);
    assert_int_equal(got.differing[1].index, 63);
    assert_int_equal(message_compared_decode(bytes_of(body.data, body.size - 1), &got), MESSAGE_MALFORMED);
    assert_int_equal(message_compared_decode(bytes_of(body.data, 7), &got), MESSAGE_MALFORMED);
    buffer_clear(&body);
    message_offer_encode(&offer, &body);
    assert_int_equal(message_offer_decode(buffer_view(&body), &lacking), 0);
    assert_true(lacking.number == 10 && lacking.count == 2 && hash_equal(&lacking.ids[1], &ids[1]));
    assert_int_equal(message_offer_decode(bytes_of(body.data, body.size - 1), &lacking), MESSAGE_MALFORMED);
    buffer_clear(&body);
    message_offer_encode(&none, &body);
    assert_int_equal(message_offer_decode(buffer_view(&body), &lacking), 0);
    assert_true(lacking.number == 11 && lacking.count == 0);
    buffer_deinit(&body);
}

static void every_query_type_round_trips_and_rejects_truncation(void **state)
{
    (void)state;
    const struct message_query queries[] = {
        {.type = MESSAGE_QUERY_OUTPUT,
         .number = 1,
         .job = "main/a",
         .run = {{2}},
         .first_segment = 60,
         .limit = 4},
        {.type = MESSAGE_QUERY_STATUS, .number = UINT64_MAX, .job = "main/a", .failed = true},
        {.type = MESSAGE_QUERY_QUEUE, .number = 3, .limit = 5},
        {.type = MESSAGE_QUERY_PREFLIGHT, .number = 4, .job = "main/a", .definition = {{6}}},
        {.type = MESSAGE_QUERY_COUNTS, .number = 6, .failed = true, .jobs = {(const uint8_t *)"main/a", 7}},
        {.type = MESSAGE_QUERY_METRICS, .number = 5, .wants_jobs = true, .after_job = "main/b"}};
    for (const struct message_query *sent = queries; sent < queries + COUNT_OF(queries); sent++) {
        struct buffer body = {0};
        struct message_query got;
        message_query_encode(sent, &body);
        for (size_t size = 0; size < body.size; size++)
            assert_int_equal(message_query_decode(sent->type, bytes_of(body.data, size), &got),
                             MESSAGE_MALFORMED);
        buffer_add_text(&body, "a new field");
        assert_int_equal(message_query_decode(sent->type, buffer_view(&body), &got), 0);
        assert_true(got.number == sent->number && got.limit == sent->limit && got.failed == sent->failed);
        assert_true(got.first_segment == sent->first_segment && got.wants_jobs == sent->wants_jobs);
        assert_true(run_id_equal(&got.run, &sent->run) && hash_equal(&got.definition, &sent->definition));
        assert_string_equal(got.job, sent->job);
        assert_string_equal(got.after_job, sent->after_job);
        buffer_deinit(&body);
    }
}

static void unbounded_lists_of_jobs_and_nodes_are_refused(void **state)
{
    (void)state;
    static const struct node_id nodes[MESSAGE_WATCHED_MAX + 1];
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct message_query query = {.type = MESSAGE_QUERY_COUNTS, .jobs = bytes_of_text("main/a")}; // no NUL
    message_query_encode(&query, &body);
    assert_int_equal(message_query_decode(query.type, buffer_view(&body), &query), MESSAGE_MALFORMED);
    for (size_t count = MESSAGE_WATCHED_MAX; count <= COUNT_OF(nodes); count++) {
        struct message_watch watch = {1, nodes, count};
        buffer_clear(&body);
        message_watch_encode(&watch, &body);
        assert_int_equal(message_watch_decode(bytes_of(body.data, body.size - 1), &watch), MESSAGE_MALFORMED);
        assert_int_equal(message_watch_decode(buffer_view(&body), &watch) == 0, count == MESSAGE_WATCHED_MAX);
    }
}

// Appends an unknown trailing field to `body` and returns a view of the bytes. Resets the buffer, so the view
// is valid only until the next message is encoded.
static struct bytes with_new_field(struct buffer *body)
{
    buffer_add_text(body, "a new field");
    const struct bytes view = buffer_view(body);
    body->size = 0;
    return view;
}

static void trailing_fields_are_ignored(void **state)
{
    (void)state;
    struct buffer body = full_taken();
    struct arena arena = {0};
    const struct hash id = {{1}};
    struct message_offer offer;
    struct message_compared compared;
    assert_int_equal(message_promise_decode(with_new_field(&body), &arena, &(struct message_promise){0}), 0);
    message_takeover_encode(&(struct message_takeover_job){.job = "main/a"}, 1, &body);
    assert_int_equal(message_takeover_decode(with_new_field(&body), &arena, &(struct message_takeover){0}),
                     0);
    message_list_encode(&(struct bytes){id.b, 1}, 1, &body);
    assert_int_equal(message_list_decode(with_new_field(&body), &arena, &(struct message_list){0}), 0);
    message_reply_encode(&(struct message_reply){0}, &body);
    assert_int_equal(message_reply_decode(with_new_field(&body), &arena, &(struct message_reply){0}), 0);
    message_compare_encode(&(struct message_compare){0}, &body);
    assert_int_equal(message_compare_decode(with_new_field(&body), &arena, &(struct message_compare){0}), 0);
    message_compared_encode(&(struct message_compared){.count = 1}, &body);
    assert_int_equal(message_compared_decode(with_new_field(&body), &compared), 0);
    message_offer_encode(&(struct message_offer){.ids = &id, .count = 1}, &body);
    assert_int_equal(message_offer_decode(with_new_field(&body), &offer), 0);
    assert_true(compared.count == 1 && offer.count == 1);
    arena_deinit(&arena);
    buffer_deinit(&body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unbounded_lists_of_jobs_and_nodes_are_refused),
        cmocka_unit_test(lists_keep_their_order),
        cmocka_unit_test(list_grows_at_both_ends_within_its_bounds),
        cmocka_unit_test(oversized_count_allocates_no_memory),
        cmocka_unit_test(takeover_reply_round_trips),
        cmocka_unit_test(truncated_takeover_reply_is_rejected),
        cmocka_unit_test(takeover_of_many_jobs_is_split_into_messages),
        cmocka_unit_test(too_many_open_ranges_are_rejected),
        cmocka_unit_test(long_list_is_split_into_several_messages),
        cmocka_unit_test(names_of_jobs_are_checked),
        cmocka_unit_test(query_reply_carries_records_event_logs_and_live_runs),
        cmocka_unit_test(comparison_round_trips_and_rejects_truncation),
        cmocka_unit_test(a_window_ends_four_times_as_far_back_as_the_one_before),
        cmocka_unit_test(relay_message_round_trips),
        cmocka_unit_test(difference_and_missing_lists_round_trip),
        cmocka_unit_test(every_query_type_round_trips_and_rejects_truncation),
        cmocka_unit_test(trailing_fields_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
