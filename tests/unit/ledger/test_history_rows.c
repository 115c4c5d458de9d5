// test_history_rows.c - tests merging the history records of several nodes into one row per due time.
#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/event.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/history_node_runs.h"
#include "node/ledger/history_rows.h"
#include "node/ledger/run_outcome.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { SECOND_MS = 1000 };

static const struct node_id anna = {{1}}, bert = {{2}};

static struct ledger_occurrence occurrence_at(int64_t due_ms)
{
    return (struct ledger_occurrence){
        .job = "main/a", .incarnation = 1, .schedule_version = 1, .due_ms = due_ms};
}

// Adds a skip record that covers one due time per second from `first_ms` to `last_ms`.
static void add_skip(struct history *gather, const struct node_id *signer, enum ledger_status status,
                     int64_t first_ms, int64_t last_ms)
{
    struct event_row row = {.kind = EVENT_ROW_SKIP, .signer = *signer};
    row.is.skip = (struct ledger_skip){.occurrence = occurrence_at(first_ms),
                                       .last_due_ms = last_ms,
                                       .count = (uint64_t)((last_ms - first_ms) / SECOND_MS) + 1,
                                       .status = status,
                                       .reason = "a reason"};
    history_row(gather, &row, &row.signer);
}

static void run(struct history *gather, const struct node_id *node, enum ledger_status status, int64_t due_ms)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = *node};
    row.is.result = (struct ledger_result){.occurrence = occurrence_at(due_ms),
                                           .run = {{node->b[0]}},
                                           .attempt = 1,
                                           .status = status,
                                           .reason = "",
                                           .started_ms = due_ms,
                                           .ended_ms = due_ms + 1,
                                           .count = 1};
    history_row(gather, &row, &row.signer);
}

static const struct due *know_no_trigger(const void *context, const struct history_item *range)
{
    (void)context;
    (void)range;
    return NULL;
}

static const struct due *know_this_trigger(const void *context, const struct history_item *range)
{
    (void)range;
    return context;
}

// Asserts that the rows, oldest first and formatted as "FIRST-LAST STATUS" in seconds, equal `expected`.
// Frees the history.
static void assert_rows(struct history *gather, const char *expected)
{
    char text[512] = "";
    history_sort(gather);
    for (size_t i = gather->count; i-- > 0;) {
        const struct history_item *due = &gather->items[i];
        size_t used = strlen(text);
        snprintf(text + used, sizeof text - used, "%s%d-%d %s", used ? ", " : "",
                 (int)(due->key.due_ms / SECOND_MS), (int)(due->last_due_ms / SECOND_MS),
                 ledger_status_text(history_status(due)));
        int64_t length_ms = due->last_due_ms - due->key.due_ms;
        assert_int_equal(due->count, length_ms / SECOND_MS + 1);
    }
    assert_string_equal(text, expected);
    history_deinit(gather);
}

static void range_without_overlap_is_not_split(void **state)
{
    (void)state;
    struct history gather = {0};
    add_skip(&gather, &anna, LEDGER_MISSED, 10000, 14000);
    add_skip(&gather, &anna, LEDGER_MISSED, 15000, 16000);
    history_split(&gather, know_no_trigger, NULL);
    assert_rows(&gather, "10-14 missed, 15-16 missed");
}

static void run_on_another_node_splits_a_range(void **state)
{
    (void)state;
    struct history gather = {0};
    run(&gather, &bert, LEDGER_OK, 12000);
    add_skip(&gather, &anna, LEDGER_MISSED, 10000, 14000);
    run(&gather, &bert, LEDGER_FAILED, 10000);
    history_split(&gather, know_no_trigger, NULL);
    assert_rows(&gather, "10-10 failed, 11-11 missed, 12-12 ok, 13-14 missed");
}

static void open_claim_takes_the_status_of_its_range(void **state)
{
    (void)state;
    struct history gather = {0};
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = anna};
    row.is.claim =
        (struct ledger_claim){.occurrence = occurrence_at(11000), .executor = anna, .attempt = 1, .count = 1};
    history_row(&gather, &row, &row.signer);
    add_skip(&gather, &bert, LEDGER_LOST, 10000, 12000);
    history_split(&gather, know_no_trigger, NULL);
    assert_rows(&gather, "10-10 lost, 11-11 lost, 12-12 lost");
}

static void waiting_backfill_does_not_take_the_status_of_the_range_that_it_repeats(void **state)
{
    (void)state;
    struct history gather = {0};
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = anna};
    row.is.claim =
        (struct ledger_claim){.occurrence = occurrence_at(11000), .executor = anna, .attempt = 1, .count = 1};
    row.is.claim.occurrence.cause.b[0] = 1;
    history_row(&gather, &row, &row.signer);
    add_skip(&gather, &bert, LEDGER_MISSED, 10000, 12000);
    history_split(&gather, know_no_trigger, NULL);
    assert_rows(&gather, "10-10 missed, 11-11 open, 12-12 missed");
}

// After a stall, two nodes have claimed one due time, and one of them may have given it up.
static void running_command_decides_over_claims_and_presumptions(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 8; variant++) {
        struct history gather = {0};
        const struct node_id *const nodes[] = {&anna, &bert};
        const size_t live = variant & 1;
        for (size_t i = 0; i < 2; i++) {
            struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = *nodes[i]};
            row.is.claim = (struct ledger_claim){.occurrence = occurrence_at(11000),
                                                 .run = {{nodes[i]->b[0]}},
                                                 .executor = *nodes[i],
                                                 .attempt = 1,
                                                 .count = 1};
            history_row(&gather, &row, &row.signer);
        }
        add_skip(&gather, nodes[!live], variant & 2 ? LEDGER_MISSED : LEDGER_LOST, 11000, 11000);
        if (variant & 4)
            run(&gather, nodes[!live], LEDGER_LOST, 11000);
        assert_int_equal(gather.items[0].run_count, 2);
        gather.items[0].runs[live].is_live = true;
        assert_ptr_equal(history_deciding_run(gather.items), &gather.items[0].runs[live]);
        history_deinit(&gather);
    }
}

static void the_latest_open_claim_of_an_attempt_decides(void **state)
{
    (void)state;
    const struct node_id *const nodes[] = {&anna, &bert};
    for (size_t latest = 0; latest < 2; latest++) {
        struct history gather = {0};
        for (size_t i = 0; i < 3; i++) { // an owner, its successor, and the owner again
            const struct node_id *node = nodes[(latest + i) % 2];
            struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = *node};
            row.is.claim = (struct ledger_claim){.occurrence = occurrence_at(11000),
                                                 .run = {{node->b[0]}},
                                                 .executor = *node,
                                                 .attempt = 1,
                                                 .count = 1,
                                                 .at_ms = 11000 + (int64_t)i};
            history_row(&gather, &row, node);
        }
        assert_true(node_id_equal(&history_deciding_run(gather.items)->executor, nodes[latest]));
        history_deinit(&gather);
    }
}

static void rerun_claimed_by_a_clone_does_not_reopen_a_run(void **state)
{
    (void)state;
    for (int is_own = 0; is_own < 2; is_own++) {
        struct history gather = {0};
        struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = is_own ? anna : bert};
        row.is.claim = (struct ledger_claim){.occurrence = occurrence_at(11000),
                                             .run = {{9}},
                                             .executor = row.signer,
                                             .attempt = 2,
                                             .count = 1,
                                             .is_rerun = true};
        history_row(&gather, &row, &row.signer);
        run(&gather, &anna, LEDGER_TIMEOUT, 11000);
        assert_int_equal(run_task_of_history(NULL, gather.items, 12000).status,
                         is_own ? LEDGER_TIMEOUT : LEDGER_OPEN);
        history_deinit(&gather);
    }
}

static void overlapping_ranges_list_each_due_time_once(void **state)
{
    (void)state;
    for (int swapped = 0; swapped < 2; swapped++) {
        struct history gather = {0};
        add_skip(&gather, swapped ? &bert : &anna, LEDGER_MISSED, 10000, swapped ? 18000 : 14000);
        add_skip(&gather, swapped ? &anna : &bert, LEDGER_MISSED, 10000, swapped ? 14000 : 18000);
        add_skip(&gather, &bert, LEDGER_SKIPPED, 13000, 15000);
        history_split(&gather, know_no_trigger, NULL);
        assert_rows(&gather, "10-12 missed, 13-15 skipped, 16-18 missed");
    }
}

static struct due *every_second(int64_t since_ms)
{
    struct due *trigger;
    struct trigger_error error;
    const struct definition_trigger each_second = {.kind = DEFINITION_EVERY, .period_ms = SECOND_MS};
    const struct definition definition = {
        .since = stamp_of_wall_ms(since_ms), .triggers = &each_second, .trigger_count = 1};
    assert_int_equal(due_open(&definition, 0, zone_utc(), &trigger, &error), 0);
    return trigger;
}

static void known_trigger_determines_split_points(void **state)
{
    (void)state;
    struct due *trigger = every_second(0);
    struct history gather = {0};
    add_skip(&gather, &anna, LEDGER_MISSED, 10000, 40000);
    run(&gather, &bert, LEDGER_OK, 20000);
    run(&gather, &bert, LEDGER_OK, 40000);
    history_split(&gather, know_this_trigger, trigger);
    assert_rows(&gather, "10-19 missed, 20-20 ok, 21-39 missed, 40-40 ok");
    due_free(trigger);
}

static void deciding_run_is_independent_of_row_order(void **state)
{
    (void)state;
    struct history one = {0}, other = {0};
    run(&one, &anna, LEDGER_OK, 10000);
    run(&one, &bert, LEDGER_OK, 10000);
    run(&other, &bert, LEDGER_OK, 10000);
    run(&other, &anna, LEDGER_OK, 10000);
    const struct history_run *run = history_deciding_run(&one.items[0]);
    assert_true(run_id_equal(&run->run, &history_deciding_run(&other.items[0])->run));
    for (size_t late = 0; late < 2; late++) { // as when a laptop wakes up and finishes a task that was redone
        one.items[0].runs[late].ended_ms += 1000 << late;
        assert_ptr_equal(history_deciding_run(one.items), &one.items[0].runs[!late]);
    }
    history_deinit(&one);
    history_deinit(&other);
}

static void reason_is_independent_of_row_order(void **state)
{
    (void)state;
    for (int first = 0; first < 2; first++) {
        struct history gather = {0};
        for (int i = 0; i < 2; i++) {
            struct event_row row = {.kind = EVENT_ROW_SKIP, .signer = i == first ? anna : bert};
            row.is.skip = (struct ledger_skip){.occurrence = occurrence_at(SECOND_MS),
                                               .last_due_ms = SECOND_MS,
                                               .count = 1,
                                               .status = LEDGER_MISSED,
                                               .at_ms = i == first ? 5000 : 9000,
                                               .reason = i == first ? "earlier" : "later"};
            history_row(&gather, &row, &row.signer);
        }
        assert_string_equal(gather.items[0].reason, "later");
        assert_int_equal(history_copy_count(&gather.items[0]), 2);
        history_deinit(&gather);
    }
}

static void other_jobs_do_not_split_a_range(void **state)
{
    (void)state;
    struct history gather = {0};
    add_skip(&gather, &anna, LEDGER_MISSED, 10000, 12000);
    run(&gather, &bert, LEDGER_OK, 11000);
    memcpy(gather.items[1].job, "main/b", sizeof "main/b");
    history_split(&gather, know_no_trigger, NULL);
    assert_rows(&gather, "10-12 missed, 11-11 ok");
}

// Returns one range result for anna's five runs at seconds 10 to 14.
static struct event_row range_of_anna(void)
{
    static const uint32_t late_ms[4] = {1, 2, 3, 4}, took_ms[4] = {50, 60, 70, 80};
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = anna};
    row.is.result = (struct ledger_result){.occurrence = occurrence_at(10000),
                                           .run = {{anna.b[0]}},
                                           .attempt = 1,
                                           .status = LEDGER_OK,
                                           .reason = "",
                                           .started_ms = 10005,
                                           .ended_ms = 10040,
                                           .count = 5,
                                           .step_ms = SECOND_MS,
                                           .late_ms = late_ms,
                                           .took_ms = took_ms,
                                           .generation = 1};
    return row;
}

static void range_result_expands_to_one_row_per_due_time(void **state)
{
    (void)state;
    struct history gather = {0};
    const struct event_row row = range_of_anna();
    history_row(&gather, &row, &anna);
    history_sort(&gather);
    assert_int_equal(gather.count, 5);
    const struct history_run *first = &gather.items[4].runs[0], *last = &gather.items[0].runs[0];
    assert_int_equal(first->started_ms, 10005);
    assert_int_equal(first->ended_ms, 10040);
    assert_int_equal(last->started_ms, 14004);
    assert_int_equal(last->ended_ms, 14084);
    assert_false(run_id_equal(&first->run, &last->run));
    history_deinit(&gather);
}

static void provisional_copy_and_range_give_the_same_usage_in_any_order(void **state)
{
    (void)state;
    struct history gather = {0};
    struct event_row rows[] = {range_of_anna(), range_of_anna()};
    history_row(&gather, &rows[0], &anna);
    history_sort(&gather);
    struct ledger_result *copy = &rows[1].is.result;
    copy->run = gather.items[0].runs[0].run;
    copy->occurrence.due_ms = 14000;
    copy->started_ms = 14004;
    copy->ended_ms = 14084;
    copy->count = 1;
    copy->usage.cpu_ms = 7;
    for (int order = 0; order < 2; order++) {
        history_deinit(&gather);
        gather = (struct history){0};
        history_row(&gather, &rows[order], &anna);
        history_row(&gather, &rows[!order], &anna);
        history_sort(&gather);
        assert_int_equal(gather.items[0].run_count, 1);
        assert_int_equal(gather.items[0].runs[0].usage.cpu_ms, 7);
    }
    history_deinit(&gather);
}

static void duplicate_run_within_a_range_is_detected(void **state)
{
    (void)state;
    for (int order = 0; order < 2; order++) {
        struct history gather = {0};
        const struct event_row row = range_of_anna();
        if (order == 0)
            history_row(&gather, &row, &anna);
        run(&gather, &bert, LEDGER_OK, 12000);
        if (order == 1)
            history_row(&gather, &row, &anna);
        history_sort(&gather);
        assert_int_equal(gather.count, 5);
        for (size_t i = 0; i < gather.count; i++)
            assert_int_equal(history_duplicate_count(&gather.items[i]),
                             gather.items[i].key.due_ms == 12000 ? 1 : 0);
        history_deinit(&gather);
    }
}

struct execution {
    uint32_t attempt;
    enum ledger_status status; // LEDGER_OPEN: the node was cut off
    uint32_t waived_count;
    bool is_rerun, never_started;
    bool is_prompt; // claimed so soon after the due time that the previous node was silent by then
};

static size_t count_duplicates(const struct execution *runs)
{
    struct history gather = {0};
    for (uint8_t i = 0; runs[i].attempt; i++) {
        struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = {{(uint8_t)(i + 1)}}};
        row.is.claim = (struct ledger_claim){.occurrence = occurrence_at(1000),
                                             .run = {{i}},
                                             .executor = row.signer,
                                             .attempt = runs[i].attempt,
                                             .is_rerun = runs[i].is_rerun,
                                             .waived_count = runs[i].waived_count,
                                             .count = 1,
                                             .at_ms = 1000 + i * (runs[i].is_prompt ? 500 : 5000)};
        history_row(&gather, &row, &anna);
        gather.items[0].runs[i].is_cut_off = runs[i].status == LEDGER_OPEN;
        row.kind = EVENT_ROW_RESULT;
        row.is.result = (struct ledger_result){.occurrence = occurrence_at(1000),
                                               .run = {{i}},
                                               .attempt = runs[i].attempt,
                                               .status = runs[i].status,
                                               .reason = "",
                                               .started_ms = runs[i].never_started ? 0 : 1000,
                                               .count = 1};
        if (runs[i].status != LEDGER_OPEN)
            history_row(&gather, &row, &anna);
    }
    size_t count = history_duplicate_count(&gather.items[0]);
    history_deinit(&gather);
    return count;
}

static void every_repeat_but_a_retry_is_a_duplicate(void **state)
{
    (void)state;
    const struct execution failed = {.attempt = 1, .status = LEDGER_FAILED},
                           lost = {.attempt = 1, .status = LEDGER_LOST},
                           unstarted = {.attempt = 1, .status = LEDGER_LOST, .never_started = true},
                           cut_off = {.attempt = 1}, cancelled = {.attempt = 1, .status = LEDGER_CANCELLED},
                           retry = {.attempt = 2, .status = LEDGER_OK},
                           rerun = {.attempt = 2, .status = LEDGER_OK, .is_rerun = true},
                           unstarted_retry = {.attempt = 2, .status = LEDGER_LOST, .never_started = true},
                           third = {.attempt = 3, .status = LEDGER_OK, .is_rerun = true};
    assert_int_equal(count_duplicates((struct execution[]){failed, retry, {0}}), 0);
    assert_int_equal(count_duplicates((struct execution[]){failed, rerun, {0}}), 1);
    assert_int_equal(count_duplicates((struct execution[]){failed, retry, rerun, {0}}), 1);
    assert_int_equal(count_duplicates((struct execution[]){failed, failed, retry, {0}}), 1);
    assert_int_equal(count_duplicates((struct execution[]){failed, unstarted_retry, third, {0}}), 0);
    assert_int_equal(count_duplicates((struct execution[]){lost, rerun, {0}}), 1);
    assert_int_equal(count_duplicates((struct execution[]){lost, cancelled, {0}}), 1);
    assert_int_equal(count_duplicates((struct execution[]){unstarted, rerun, {0}}), 0);
    assert_int_equal(count_duplicates((struct execution[]){cut_off, rerun, {0}}), 1);
    const struct execution prompt = {.attempt = 2, .status = LEDGER_OK, .is_rerun = true, .is_prompt = true};
    assert_int_equal(count_duplicates((struct execution[]){cut_off, prompt, {0}}), 0);
    assert_int_equal(count_duplicates((struct execution[]){lost, prompt, {0}}), 1);
    assert_int_equal(count_duplicates((struct execution[]){cut_off, failed, retry, {0}}), 0);
    const struct execution waiver = {.attempt = 2, .status = LEDGER_OK, .is_rerun = true, .waived_count = 1};
    assert_int_equal(count_duplicates((struct execution[]){cut_off, waiver, {0}}), 0);
    assert_int_equal(count_duplicates((struct execution[]){lost, waiver, {0}}), 1);
}

static void copies_count_nodes_with_the_deciding_record(void **state)
{
    (void)state;
    struct history gather = {0};
    const struct node_id carl = {{3}};
    const struct event_row row = range_of_anna();
    struct event_row claim = {.kind = EVENT_ROW_CLAIM, .signer = anna};
    claim.is.claim = (struct ledger_claim){.occurrence = occurrence_at(10000),
                                           .run = row.is.result.run,
                                           .executor = anna,
                                           .executor_generation = 1,
                                           .attempt = 1,
                                           .count = 6,
                                           .step_ms = SECOND_MS,
                                           .at_ms = 8000};
    history_row(&gather, &claim, &anna);
    history_row(&gather, &claim, &bert);
    history_row(&gather, &claim, &carl);
    history_row(&gather, &row, &anna);
    history_row(&gather, &row, &bert);
    history_row(&gather, &row, &bert); // a repeated row does not count as another copy
    history_sort(&gather);
    assert_int_equal(gather.count, 6);
    assert_int_equal(history_copy_count(&gather.items[0]), 3); // this due time has a claim but no result
    for (size_t i = 1; i < 6; i++)
        assert_int_equal(history_copy_count(&gather.items[i]), 2);
    history_deinit(&gather);
}

// Regression test for seed 1110008683: a slow clock produced a due time before the schedule began, which must
// not merge with later ranges.
static void skip_before_schedule_start_is_not_merged(void **state)
{
    (void)state;
    struct due *trigger = every_second(99500);
    struct history gather = {0};
    add_skip(&gather, &anna, LEDGER_MISSED, 10000, 10000);
    add_skip(&gather, &anna, LEDGER_MISSED, 100000, 103000);
    add_skip(&gather, &anna, LEDGER_MISSED, 104000, 105000);
    history_merge(&gather, know_this_trigger, trigger);
    assert_rows(&gather, "10-10 missed, 100-105 missed");
    due_free(trigger);
}

// attempt_table.c and history_rows.c store different data for a due time, but they must
// always agree on its status.
static void history_status_matches_the_attempt_table(void **state)
{
    (void)state;
    const struct ledger_occurrence occurrence = occurrence_at(SECOND_MS);
    const struct attempts_key key = attempts_key_of(&occurrence, SECOND_MS);
    for (enum ledger_status first = LEDGER_DENIED; first <= LEDGER_OK; first++)
        for (enum ledger_status second = LEDGER_DENIED; second <= LEDGER_OK; second++)
            for (enum ledger_status skip = LEDGER_DENIED; skip <= LEDGER_CANCELLED; skip++) {
                struct history gather = {0};
                struct attempt_table known = {0};
                struct ledger_result result = {
                    .occurrence = occurrence, .run = {{1}}, .attempt = 1, .status = first, .count = 1};
                attempts_result(&known, &result, &anna);
                run(&gather, &anna, first, SECOND_MS);
                result.run.b[0] = 2;
                result.status = second;
                attempts_result(&known, &result, &bert);
                run(&gather, &bert, second, SECOND_MS);
                attempts_skip(&known, &(struct ledger_skip){.occurrence = occurrence,
                                                            .last_due_ms = SECOND_MS,
                                                            .count = 1,
                                                            .status = skip});
                add_skip(&gather, &anna, skip, SECOND_MS, SECOND_MS);
                assert_int_equal(gather.count, 1);
                assert_int_equal(history_status(&gather.items[0]),
                                 run_status_so_far(attempts_find(&known, &key)));
                history_deinit(&gather);
                attempts_deinit(&known);
            }
}

// The store indexes a run without a due time by its first claim, so `why` can find it only under that time.
static void manual_run_keeps_the_time_of_its_first_claim(void **state)
{
    (void)state;
    for (uint8_t second_id = 1; second_id <= 3; second_id++) // sorts before, equal to and after the first
        for (int order = 0; order < 2; order++) {
            struct history gather = {0};
            for (int i = 0; i < 2; i++) {
                const bool is_first = i == order;
                struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = is_first ? anna : bert};
                row.is.claim = (struct ledger_claim){.occurrence = {.job = "main/a", .cause = {{7}}},
                                                     .run = {{is_first ? 2 : second_id}},
                                                     .attempt = 1,
                                                     .count = 1,
                                                     .at_ms = is_first ? 5000 : 9000};
                history_row(&gather, &row, &row.signer);
            }
            assert_int_equal(history_time_ms(&gather.items[0]), 5000);
            history_deinit(&gather);
        }
}

static bool is_always_per_node(const void *context, const struct history_item *row)
{
    (void)context;
    (void)row;
    return true;
}

static struct node_id *expect_no_node(const void *context, const struct history_item *row, size_t *ret_count)
{
    (void)context;
    (void)row;
    *ret_count = 0;
    return NULL;
}

// Two nodes have a task with the same cause.
static void tasks_form_one_run_only_with_the_same_trigger(void **state)
{
    (void)state;
    for (unsigned is_same = 0; is_same < 2; is_same++) {
        struct history history = {0};
        for (uint16_t i = 0; i < 2; i++) {
            struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = i ? bert : anna};
            row.is.result = (struct ledger_result){
                .occurrence = occurrence_at(0), .attempt = 1, .status = LEDGER_OK, .reason = "", .count = 1};
            row.is.result.occurrence.trigger = is_same ? 1 : i;
            row.is.result.occurrence.target = row.signer;
            row.is.result.occurrence.cause.b[0] = 1;
            history_row(&history, &row, &row.signer);
        }
        history_group_nodes(&history, &(struct history_nodes){NULL, know_no_trigger, is_always_per_node,
                                                              expect_no_node, .wanted = NULL});
        assert_int_equal(history.items[0].task_count, is_same ? 2 : 0);
        history_deinit(&history);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(range_without_overlap_is_not_split),
        cmocka_unit_test(run_on_another_node_splits_a_range),
        cmocka_unit_test(open_claim_takes_the_status_of_its_range),
        cmocka_unit_test(running_command_decides_over_claims_and_presumptions),
        cmocka_unit_test(the_latest_open_claim_of_an_attempt_decides),
        cmocka_unit_test(rerun_claimed_by_a_clone_does_not_reopen_a_run),
        cmocka_unit_test(overlapping_ranges_list_each_due_time_once),
        cmocka_unit_test(known_trigger_determines_split_points),
        cmocka_unit_test(deciding_run_is_independent_of_row_order),
        cmocka_unit_test(reason_is_independent_of_row_order),
        cmocka_unit_test(other_jobs_do_not_split_a_range),
        cmocka_unit_test(range_result_expands_to_one_row_per_due_time),
        cmocka_unit_test(provisional_copy_and_range_give_the_same_usage_in_any_order),
        cmocka_unit_test(duplicate_run_within_a_range_is_detected),
        cmocka_unit_test(every_repeat_but_a_retry_is_a_duplicate),
        cmocka_unit_test(waiting_backfill_does_not_take_the_status_of_the_range_that_it_repeats),
        cmocka_unit_test(copies_count_nodes_with_the_deciding_record),
        cmocka_unit_test(skip_before_schedule_start_is_not_merged),
        cmocka_unit_test(history_status_matches_the_attempt_table),
        cmocka_unit_test(manual_run_keeps_the_time_of_its_first_claim),
        cmocka_unit_test(tasks_form_one_run_only_with_the_same_trigger),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
