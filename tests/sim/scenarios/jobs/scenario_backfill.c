// scenario_backfill.c - each due time of a backfill runs once or gets a record, through failovers and edits.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"

#include <string.h>

static const char TEN[] = "2026-09-22 10:00:20";

struct reason_count {
    const char *reason;
    size_t count;
};

static void count_reason(const struct control_reply *reply, void *context)
{
    struct reason_count *rows = context;
    rows->count +=
        reply->kind == CONTROL_REPLY_RUN && strstr(reason_text(reply->is.run.reason).text, rows->reason);
}

// Counts the job's history rows that contain this reason.
static size_t rows_with(struct sim_node *node, const char *job, const char *reason)
{
    struct reason_count rows = {.reason = reason};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = 1000},
                     count_reason, &rows);
    return rows.count;
}

static void backfill(struct sim_node *node, const char *name, const char *from, const char *until)
{
    struct sim_record request = sim_job_backfill(node->sim, name, scenario_time(from), scenario_time(until));
    assert_int_equal(sim_client_put(node->sim, node, request), SIM_PUT_ADDED);
}

static const struct sim_job each_minute = {.name = "digest", .every_ms = MINUTES(1), .work = {"for=3000"}};

static void backfill_runs_sequentially(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(75, 3, TEN);
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &each_minute);
    sim_run(sim, MINUTES(5));
    size_t starts = scenario_starts(sim, "digest");
    // This range is before the job was created
    backfill(node, "digest", "2026-09-22 09:00:00", "2026-09-22 09:59:00");
    sim_run(sim, MINUTES(6)); // 60 backfill runs of 3 s each, plus the scheduled runs
    assert_int_equal(scenario_starts(sim, "digest"), starts + 60 + 6);
    assert_int_equal(rows_with(node, "main/digest", "backfill"), 60);
    for (size_t i = 1; i < sim->check->start_count; i++)
        assert_true(sim->check->starts[i - 1].ended_ms <= sim->check->starts[i].started_ms);
    scenario_all(node, "digest", LEDGER_OK);
    scenario_end(sim);
}

static void backfill_continues_after_owner_dies(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(76, 3, TEN);
    scenario_define(sim->nodes[0], &each_minute);
    sim_run(sim, MINUTES(2));
    struct sim_node *owner = scenario_owner(sim, "digest");
    backfill(scenario_other(sim, owner), "digest", "2026-09-22 09:00:00", "2026-09-22 09:19:00");
    sim_run(sim, SECONDS(20));
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(5));
    struct sim_node *successor = scenario_owner(sim, "digest");
    assert_int_equal(rows_with(successor, "main/digest", "backfill"), 20);
    sim_node_kill_network(successor); // a restart must not repeat the backfill
    sim_run(sim, MINUTES(2));
    size_t starts[20] = {0};
    for (size_t i = 0; i < sim->check->start_count; i++) {
        int64_t index = (sim->check->starts[i].due_ms - scenario_time("2026-09-22 09:00:00")) / 60000;
        if (index >= 0 && index < 20)
            starts[index] += !sim->check->starts[i].is_lost;
    }
    for (size_t i = 0; i < COUNT_OF(starts); i++)
        assert_int_equal(starts[i], 1);
    scenario_end(sim);
}

static void define_daily(struct sim_node *node, const char *time)
{
    scenario_define(node, &(struct sim_job){.name = "digest",
                                            .every_ms = HOURS(24),
                                            .anchor_ms = scenario_time(time),
                                            .work = {"for=10000"}});
}

static void backfill_keeps_its_schedule_through_an_edit(void **state)
{
    (void)state;
    enum { DURING, AFTER, UNSEEN_BEFORE, EDIT_COUNT };
    for (int edit = 0; edit < EDIT_COUNT; edit++) {
        struct sim *sim = scenario_begin(79, 3, TEN);
        define_daily(sim->nodes[0], "2026-09-01 02:00:00");
        sim_run(sim, SECONDS(30));
        struct sim_node *owner = scenario_owner(sim, "digest"), *other = scenario_other(sim, owner);
        if (edit == UNSEEN_BEFORE) {
            sim_net_isolate(sim, other->index);
            define_daily(other, "2026-09-01 03:00:00");
        }
        backfill(owner, "digest", "2026-09-19 09:00:00", "2026-09-22 09:00:00");
        sim_run(sim, edit == DURING ? SECONDS(5) : SECONDS(45));
        if (edit == UNSEEN_BEFORE)
            sim_net_heal_all(sim);
        else
            define_daily(other, "2026-09-01 03:00:00");
        sim_run(sim, SECONDS(45));
        sim_node_kill_network(owner);
        sim_run(sim, SECONDS(30));
        sim_node_power_cut(owner);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "digest"), 3);
        assert_int_equal(rows_with(other, "main/digest", "backfill"), 3);
        assert_int_equal(rows_with(other, "main/digest", "the schedule was changed before the run started"),
                         0);
        scenario_end(sim);
    }
}

static void backfill_that_an_edit_overtakes_is_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(79, 3, TEN);
    define_daily(sim->nodes[0], "2026-09-01 02:00:00");
    sim_run(sim, SECONDS(30));
    struct sim_node *owner = scenario_owner(sim, "digest"), *other = scenario_other(sim, owner);
    sim_node_power_cut(owner);
    backfill(other, "digest", "2026-09-19 09:00:00", "2026-09-22 09:00:00");
    define_daily(other, "2026-09-01 03:00:00");
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "digest"), 0);
    assert_int_equal(rows_with(other, "main/digest", "the schedule was changed before the run started"), 1);
    scenario_end(sim);
}

static bool knows_a_backfill(struct sim *sim, void *node)
{
    (void)sim;
    return sim_inspect_job(node, "main/digest").occurrence_count > 0;
}

// The claims of 150 days take three records. The owner dies before the last has reached its only replica.
static struct sim_node *lose_claims(struct sim *sim)
{
    define_daily(sim->nodes[0], "2026-01-01 02:00:00");
    sim_run(sim, SECONDS(40));
    struct sim_node *owner = scenario_owner(sim, "digest"), *other = scenario_other(sim, owner);
    const int64_t now_ms = sim_wall_ms(sim);
    const struct sim_record request =
        sim_job_backfill(sim, "digest", now_ms - (int64_t)HOURS(150 * 24), now_ms);
    sim->net->segment_loss = 200;
    assert_int_equal(sim_client_put(sim, other, request), SIM_PUT_ADDED);
    assert_true(sim_run_until(sim, knows_a_backfill, other, SECONDS(30)));
    sim_net_isolate(sim, owner->index);
    sim_node_power_cut(owner);
    sim_run(sim, 100);
    assert_in_range(sim_inspect_job(other, "main/digest").occurrence_count, 1, 149);
    return other;
}

static void backfill_with_lost_claims_goes_on_after_an_edit(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(79, 2, TEN);
    struct sim_node *other = lose_claims(sim);
    define_daily(other, "2026-09-01 03:00:00");
    sim_run(sim, MINUTES(30));
    assert_int_equal(rows_with(other, "main/digest", "backfill"), 150);
    scenario_end(sim);
}

static void lost_claims_of_a_forgotten_schedule_get_a_record(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(79, 2, TEN);
    struct sim_node *other = lose_claims(sim);
    for (int i = 0; i <= LIMIT_REPLACED_COUNT_MAX; i++)
        define_daily(other, i % 2 ? "2026-09-01 03:00:00" : "2026-09-01 04:00:00");
    sim_run(sim, MINUTES(10));
    assert_int_equal(rows_with(other, "main/digest", "some due times of this backfill"), 1);
    scenario_end(sim);
}

static void lost_claims_of_an_expired_backfill_get_a_record(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(79, 2, TEN);
    struct sim_node *other = lose_claims(sim);
    sim_node_sleep(other);
    sim_run(sim, HOURS(1));
    sim_node_wake(other);
    sim_run(sim, MINUTES(1));
    scenario_expel(other, sim->nodes[1 - other->index]); // until then, the owner may have run them
    sim_run(sim, MINUTES(10));
    assert_int_equal(rows_with(other, "main/digest", "unknown"), 150);
    scenario_end(sim);
}

static void request_that_arrives_long_after_its_expiry_is_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(79, 3, TEN);
    define_daily(sim->nodes[0], "2026-09-01 02:00:00");
    sim_run(sim, SECONDS(40));
    struct sim_node *owner = scenario_owner(sim, "digest"), *other = scenario_other(sim, owner);
    sim_net_isolate(sim, other->index);
    backfill(other, "digest", "2026-09-19 09:00:00", "2026-09-22 09:00:00");
    scenario_run_now(other, "digest");
    sim_node_power_cut(other);
    sim_net_heal_all(sim);
    sim_run(sim, HOURS(1));
    sim_node_switch_on(other);
    sim_run(sim, MINUTES(2));
    assert_int_equal(rows_with(owner, "main/digest", "the run request expired"), 2);
    scenario_end(sim);
}

static void oversized_backfill_is_not_started(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(77, 1, TEN);
    scenario_define(sim->nodes[0], &each_minute);
    sim_run(sim, SECONDS(5));
    backfill(sim->nodes[0], "digest", "2026-09-21 09:00:00", "2026-09-22 09:00:00");
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "digest"), 0);
    assert_int_equal(rows_with(sim->nodes[0], "main/digest", "before the run started"), 1);
    scenario_end(sim);
}

static void a_backfill_may_be_cancelled(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(78, 1, TEN);
    scenario_define(sim->nodes[0], &each_minute);
    sim_run(sim, SECONDS(5));
    backfill(sim->nodes[0], "digest", "2026-09-22 09:00:00", "2026-09-22 09:40:00");
    sim_run(sim, SECONDS(5));
    scenario_cancel(sim->nodes[0], "digest");
    sim_run(sim, SECONDS(20));
    assert_in_range(scenario_starts(sim, "digest"), 1, 4);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(backfill_runs_sequentially),
        cmocka_unit_test(backfill_continues_after_owner_dies),
        cmocka_unit_test(backfill_keeps_its_schedule_through_an_edit),
        cmocka_unit_test(backfill_that_an_edit_overtakes_is_missed),
        cmocka_unit_test(backfill_with_lost_claims_goes_on_after_an_edit),
        cmocka_unit_test(lost_claims_of_a_forgotten_schedule_get_a_record),
        cmocka_unit_test(lost_claims_of_an_expired_backfill_get_a_record),
        cmocka_unit_test(request_that_arrives_long_after_its_expiry_is_missed),
        cmocka_unit_test(oversized_backfill_is_not_started),
        cmocka_unit_test(a_backfill_may_be_cancelled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
