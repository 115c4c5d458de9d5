// scenario_abandoned_joins.c - every window or chain that a join gives up gets a row, however it was opened.
#include "node/core/jobs/causes/open_joins.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"

#include <string.h>

static const char *const A[] = {"main/a"}, *const BOTH[] = {"main/a", "main/b"};

static const struct definition_trigger AFTER_A = {.kind = DEFINITION_AFTER, .jobs = A, .job_count = 1};
static const struct definition_trigger BY_ROOT = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};
static const struct definition_trigger BY_DAY = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true, .expression = "30 2 * * *"};

static struct sim_job daily(const char *name, const char *time)
{
    return (struct sim_job){.name = name, .every_ms = HOURS(24), .anchor_ms = scenario_time(time)};
}

static void define(struct sim *sim, struct sim_job job)
{
    scenario_define(sim->nodes[0], &job);
}

static void restart(struct sim_node *node)
{
    sim_node_power_cut(node);
    sim_run(node->sim, SECONDS(5));
    sim_node_switch_on(node);
    sim_run(node->sim, SECONDS(30));
}

static void find_join(const struct control_reply *reply, void *is_found)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(bool *)is_found |= strcmp(reply->is.status.findings[i].subject, "main/join") == 0;
}

struct tally {
    enum ledger_status status;
    size_t count;
};

static void count_status(const struct control_reply *reply, void *context)
{
    struct tally *tally = context;
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == tally->status &&
        !reply->is.run.task_count)
        tally->count += (size_t)reply->is.run.count;
}

static size_t row_count(struct sim *sim, enum ledger_status status)
{
    struct tally tally = {status, 0};
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/join", .limit = 500},
                     count_status, &tally);
    return tally.count;
}

enum opening { JUST_BEFORE, BEFORE_POWER_CUT, WHILE_STOPPED, BY_HAND, BEFORE_THE_JOIN, OPENING_COUNT };

// `a` succeeds on n1, and `b` fails. The join runs on n2 only.
static void open_one_key(struct sim *sim, enum opening opening, struct sim_job join)
{
    struct sim_job a = daily("a", "2026-09-22 02:30:00");
    a.node = "n1";
    define(sim, a);
    define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"exit=1"}, .node = "n1"});
    if (opening == BEFORE_THE_JOIN)
        scenario_until(sim, "2026-09-22 02:31:00");
    define(sim, join);
    sim_run(sim, SECONDS(10));
    if (opening == WHILE_STOPPED)
        sim_node_power_cut(sim->nodes[1]);
    if (opening == BY_HAND) {
        define(sim, (struct sim_job){.name = "a", .every_ms = HOURS(24), .node = "n1"});
        scenario_run_now(sim->nodes[0], "a");
    }
    while (!scenario_starts(sim, "b"))
        sim_run(sim, 20);
    if (opening == BEFORE_POWER_CUT) {
        sim_run(sim, SECONDS(1));
        sim_node_power_cut(sim->nodes[1]);
    }
    if (opening == WHILE_STOPPED) { // no node has the result in memory afterwards
        sim_run(sim, HOURS(3));
        restart(sim->nodes[0]);
    }
}

static void ended_join_records_the_key_that_its_owner_holds(void **state)
{
    (void)state;
    for (size_t variant = 0; variant < 4 * OPENING_COUNT; variant++) {
        const enum opening opening = (enum opening)(variant / 4);
        const bool deletes = variant % 2, is_per_node = variant / 2 % 2;
        struct sim *sim = scenario_begin(17, 2, "2026-09-22 02:29:00");
        struct sim_job join = {.name = "join",
                               .waits = variant % 3 ? &BY_ROOT : &BY_DAY,
                               .node = "n2",
                               .spread = is_per_node ? DEFINITION_SPREAD_ALL : DEFINITION_SPREAD_ONE};
        open_one_key(sim, opening, join);
        join.waits = &(const struct definition_trigger){.kind = DEFINITION_EVENT, .name = "main/push"};
        if (deletes)
            scenario_delete(sim->nodes[0], "join");
        else
            define(sim, join);
        const bool was_online = opening != BEFORE_POWER_CUT && opening != WHILE_STOPPED;
        if (!was_online) // no row is owed for a key that no owner has saved
            sim_node_switch_on(sim->nodes[1]);
        for (size_t restarts = 0; restarts < 2; restarts++) { // a restart adds no row
            sim_run(sim, MINUTES(3));
            assert_in_range(row_count(sim, deletes ? LEDGER_CANCELLED : LEDGER_MISSED), was_online, 1);
            restart(sim->nodes[1]);
        }
        scenario_end(sim);
    }
}

// The windows of earlier days have only `a`, and today's was complete before the join existed.
static void ended_join_records_nothing_for_earlier_windows(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(18, 1, "2026-09-22 02:29:00");
    define(sim, daily("a", "2026-09-22 02:30:00"));
    sim_run(sim, HOURS(24));
    define(sim, daily("b", "2026-09-22 02:31:00"));
    sim_run(sim, MINUTES(5));
    define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY});
    sim_run(sim, MINUTES(15));
    scenario_delete(sim->nodes[0], "join");
    sim_run(sim, MINUTES(3));
    assert_int_equal(row_count(sim, LEDGER_CANCELLED), 0);
    scenario_end(sim);
}

// `a` has succeeded and `b` is running when the join drops `a`, for nothing else or for `c`.
static void edited_join_misses_no_key_that_it_still_waits_for(void **state)
{
    (void)state;
    static const char *const LATER[] = {"main/b", "main/c"};
    for (size_t variant = 0; variant < 8; variant++) {
        struct sim *sim = scenario_begin(21, variant / 4 ? 3 : 1, "2026-09-22 02:29:00");
        struct definition_trigger waits = variant % 2 ? BY_DAY : BY_ROOT;
        define(sim, daily("a", "2026-09-22 02:30:00"));
        define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"for=120000"}});
        define(sim, (struct sim_job){.name = "c", .waits = &AFTER_A});
        define(sim, (struct sim_job){.name = "join", .waits = &waits});
        scenario_until(sim, "2026-09-22 02:31:00");
        waits = variant / 2 % 2 ? AFTER_A : waits;
        waits.jobs = LATER;
        define(sim, (struct sim_job){.name = "join", .waits = &waits});
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "join"), 1);
        assert_int_equal(row_count(sim, LEDGER_MISSED), 0);
        scenario_end(sim);
    }
}

static const struct definition_trigger AFTER_B = {.kind = DEFINITION_AFTER, .jobs = BOTH + 1, .job_count = 1};

// Three chains queue for `b`, which has ended two of them when the join drops `a`.
static void edited_join_misses_no_chain_behind_another(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(22, 2, "2026-09-22 02:29:00");
    define(sim, daily("a", "2026-09-22 02:30:00"));
    define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"for=120000"}});
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT});
    scenario_until(sim, "2026-09-22 02:30:20");
    for (size_t i = 0; i < 2; i++, sim_run(sim, SECONDS(10)))
        scenario_run_now(sim->nodes[0], "a");
    scenario_until(sim, "2026-09-22 02:34:30");
    define(sim, (struct sim_job){.name = "join", .waits = &AFTER_B});
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "join"), 3);
    assert_int_equal(row_count(sim, LEDGER_MISSED), 0);
    scenario_end(sim);
}

// `b` has failed in the window, on the join's node or on one that shares no replica with it.
static void edited_join_misses_a_window_unless_the_failed_job_is_due_again(void **state)
{
    (void)state;
    for (size_t variant = 0; variant < 8; variant++) {
        const bool is_due_again = variant & 1, is_remote = variant & 2, is_later = variant & 4;
        struct sim *sim = scenario_begin(21, is_remote ? 6 : 1, "2026-09-22 02:29:00");
        struct sim_job b = daily("b", "2026-09-22 02:30:00"),
                       join = {.name = "join", .waits = &BY_DAY, .node = is_remote ? "n6" : "n1"};
        b.every_ms = is_due_again ? HOURS(2) : b.every_ms;
        b.node = "n1";
        b.work[0] = "exit=1";
        define(sim, daily("a", "2026-09-22 02:30:00"));
        define(sim, b);
        define(sim, join);
        scenario_until(sim, is_later ? "2026-09-22 04:00:00" : "2026-09-22 02:33:00");
        if (is_later)
            restart(sim->nodes[sim->node_count - 1]);
        b.work[0] = NULL;
        define(sim, b);
        join.waits = &AFTER_B;
        define(sim, join);
        scenario_until(sim, "2026-09-22 04:35:00");
        assert_int_equal(scenario_starts(sim, "join"), is_due_again);
        assert_int_equal(row_count(sim, LEDGER_MISSED), !is_due_again);
        scenario_end(sim);
    }
}

static bool is_unhealthy(struct sim *sim)
{
    bool is_in_status = false;
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_join, &is_in_status);
    return is_in_status;
}

static void manual_chains_beyond_the_limit_are_recorded_as_skipped(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(19, 1, "2026-09-22 10:00:30");
    define(sim, daily("a", "2026-09-22 02:30:00"));
    define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A});
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT});
    sim_inject_store_limit(sim->nodes[0], 1024); // no room beyond JOINS_OPEN_MIN
    for (size_t i = 0; i < JOINS_OPEN_MIN + 3; i++) {
        sim_run(sim, MINUTES(2));
        scenario_run_now(sim->nodes[0], "b");
    }
    sim_run(sim, MINUTES(1));
    assert_int_equal(row_count(sim, LEDGER_SKIPPED), 3);
    assert_int_equal(row_count(sim, LEDGER_MISSED), 0);
    assert_false(is_unhealthy(sim));
    scenario_end(sim);
}

// The window is opened by a manual run, before the join exists, or before `b` gets its schedule.
static void window_is_overdue_if_the_missing_job_was_due_in_it(void **state)
{
    (void)state;
    for (size_t variant = 0; variant < 3; variant++) {
        struct sim *sim = scenario_begin(20, 1, "2026-09-22 02:29:00");
        const struct definition_trigger by_hour = {.kind = DEFINITION_AFTER,
                                                   .jobs = BOTH,
                                                   .job_count = 2,
                                                   .all = true,
                                                   .period_ms = HOURS(1),
                                                   .anchor_ms = scenario_time("2026-09-22 02:30:00")};
        const struct sim_job join = {.name = "join", .waits = &by_hour, .expect_within_ms = MINUTES(5)};
        struct sim_job b = daily("b", "2026-09-22 02:45:00");
        b.work[0] = "exit=1";
        define(sim, daily("a", variant ? "2026-09-22 02:30:00" : "2026-09-22 12:00:00"));
        define(sim, variant == 2 ? daily("b", "2026-09-22 02:50:00") : b);
        if (variant != 1)
            define(sim, join);
        scenario_until(sim, "2026-09-22 02:35:00");
        if (variant)
            define(sim, variant == 1 ? join : b);
        else
            scenario_run_now(sim->nodes[0], "a");
        scenario_until(sim, "2026-09-22 03:29:00");
        assert_false(is_unhealthy(sim));
        scenario_until(sim, "2026-09-22 03:40:00");
        assert_true(is_unhealthy(sim));
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ended_join_records_the_key_that_its_owner_holds),
        cmocka_unit_test(ended_join_records_nothing_for_earlier_windows),
        cmocka_unit_test(edited_join_misses_no_key_that_it_still_waits_for),
        cmocka_unit_test(edited_join_misses_no_chain_behind_another),
        cmocka_unit_test(edited_join_misses_a_window_unless_the_failed_job_is_due_again),
        cmocka_unit_test(manual_chains_beyond_the_limit_are_recorded_as_skipped),
        cmocka_unit_test(window_is_overdue_if_the_missing_job_was_due_in_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
