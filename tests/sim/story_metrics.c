// story_metrics.c - any node tells the same of the fleet, counts each thing once, and forgets no success.
#include "node/core/state.h"
#include "proto/meter.h"
#include "tests/sim/story.h"

#include <string.h>

static const struct sim_job nightly = {.name = "backup", .every_ms = HOURS(24), .work = {"for=300"}};

struct scrape {
    size_t node_count, answered_count, job_count, known_count;
    uint32_t owned_count;
    struct meter sum;
    struct control_standing backup;
};

static void take_meter(struct scrape *scrape, const struct control_meter *meter)
{
    scrape->node_count++;
    scrape->answered_count += meter->answered;
    scrape->owned_count += meter->jobs_owned;
    scrape->sum.takeovers += meter->takeovers;
    for (size_t i = 0; i < meter->outcome_count; i++)
        scrape->sum.outcomes[meter_reason_index(meter->outcomes[i].outcome, meter->outcomes[i].reason)] +=
            meter->outcomes[i].count;
    for (size_t i = 0; i < meter->late_bucket_count; i++)
        scrape->sum.late_counts[i] += meter->late_counts[i];
}

static void take(const struct control_reply *reply, void *context)
{
    struct scrape *scrape = context;
    if (reply->kind == CONTROL_REPLY_METER)
        take_meter(scrape, &reply->is.meter);
    if (reply->kind != CONTROL_REPLY_STANDING)
        return;
    scrape->job_count++;
    scrape->known_count += reply->is.standing.known;
    if (strcmp(reply->is.standing.job, "main/backup") == 0)
        scrape->backup = reply->is.standing;
}

static struct scrape scrape(struct sim_node *node)
{
    struct scrape scrape = {0};
    story_ask(node, &(struct control_request){.kind = CONTROL_METRICS, .job = "", .run = ""}, take, &scrape);
    return scrape;
}

static uint64_t counted(struct sim_node *node, enum ledger_status outcome, const char *reason)
{
    return scrape(node).sum.outcomes[meter_reason_index(outcome, reason)];
}

static void restart_all(struct sim *sim, uint64_t off_ms)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, off_ms);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
}

// Each second is asked, as a scrape may come in any.
static void the_last_success_outlives_restarts_and_its_owner(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 5, "2026-09-22 10:00:20");
    story_define(sim->nodes[0], &nightly);
    story_run_now(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(10));
    const int64_t success_ms = scrape(sim->nodes[0]).backup.last_success_ms;
    assert_in_range(success_ms, story_time("2026-09-22 10:00:20"), story_time("2026-09-22 10:01:00"));
    restart_all(sim, HOURS(3));
    sim_run(sim, SECONDS(30));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(scrape(sim->nodes[i]).backup.last_success_ms, success_ms);
    struct sim_node *owner = story_owner(sim, "backup"), *other = story_other(sim, owner);
    const uint64_t takeovers = scrape(other).sum.takeovers - owner->core->self.meter.takeovers;
    sim_node_power_cut(owner);
    for (int i = 0; i < 30; i++, sim_run(sim, SECONDS(1))) {
        const struct scrape told = scrape(other);
        assert_int_equal(told.backup.last_success_ms, success_ms);
        assert_int_equal(told.node_count, 5);
        assert_int_equal(told.answered_count, 4);
    }
    assert_int_equal(scrape(other).sum.takeovers, takeovers + 1);
    story_end(sim);
}

// At its start a node reads the last two hours and some hundred items: all that was before is not among them.
static void bury_and_restart(struct sim *sim)
{
    restart_all(sim, HOURS(3));
    sim_run(sim, SECONDS(5));
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "chatty", .every_ms = SECONDS(1), .work = {"exit=1"}});
    sim_run(sim, SECONDS(520));
    story_delete(sim->nodes[0], "chatty");
    sim_run(sim, SECONDS(5));
    restart_all(sim, SECONDS(1));
}

static void a_job_is_failing_until_it_ends_well_however_long_that_takes(void **state)
{
    (void)state;
    struct sim *sim = story_begin(2, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job broken = nightly;
    broken.work[1] = "exit=1";
    story_define(node, &nightly);
    story_run_now(node, "backup");
    sim_run(sim, SECONDS(5));
    const int64_t success_ms = scrape(node).backup.last_success_ms;
    story_define(node, &broken);
    for (int i = 0; i < 20; i++, sim_run(sim, SECONDS(2)))
        story_run_now(node, "backup");
    assert_int_equal(counted(node, LEDGER_FAILED, "exit"), 20);
    bury_and_restart(sim);
    sim_run(sim, SECONDS(5));
    const struct control_standing told = scrape(node).backup;
    assert_true(success_ms && told.last_success_ms == success_ms);
    assert_true(told.failing == 1 && told.last_failure == LEDGER_FAILED);
    assert_int_equal(counted(node, LEDGER_FAILED, "exit"), 0);
    story_define(node, &nightly);
    story_run_now(node, "backup");
    sim_run(sim, SECONDS(5));
    assert_int_equal(scrape(node).backup.failing, 0);
    story_end(sim);
}

// The verdict on a pause is written again and again, each time for all of it.
static void each_due_time_is_counted_once(void **state)
{
    (void)state;
    struct sim *sim = story_begin(3, 3, "2026-09-22 10:00:20");
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "backup", .every_ms = SECONDS(5), .work = {"for=300"}});
    sim_run(sim, SECONDS(60));
    (void)story_pause(sim->nodes[0], "backup");
    sim_run(sim, MINUTES(5));
    story_resume(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(30));
    const size_t skipped_count = story_count(sim->nodes[0], "backup", LEDGER_SKIPPED);
    assert_int_equal(skipped_count, 60);
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(counted(sim->nodes[i], LEDGER_SKIPPED, "paused"), skipped_count);
    story_delete(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(20));
    const struct scrape told = scrape(sim->nodes[1]);
    uint64_t start_count = 0;
    for (size_t i = 0; i < METER_BUCKET_COUNT; i++)
        start_count += told.sum.late_counts[i];
    assert_int_equal(start_count, story_starts(sim, "backup"));
    assert_int_equal(told.sum.outcomes[meter_reason_index(LEDGER_OK, "")], start_count);
    assert_int_equal(told.sum.takeovers + told.job_count, 0);
    story_end(sim);
}

static void a_job_on_each_node_says_on_how_many_it_fails(void **state)
{
    (void)state;
    struct sim *sim = story_begin(4, 4, "2026-09-22 10:00:20");
    story_define(sim->nodes[0], &(struct sim_job){.name = "backup",
                                                  .every_ms = SECONDS(20),
                                                  .spread = DEFINITION_SPREAD_ALL,
                                                  .work = {"exit=1"}});
    sim_run(sim, SECONDS(30));
    assert_int_equal(scrape(sim->nodes[2]).backup.failing, 4);
    story_end(sim);
}

static void more_jobs_than_a_page_holds_are_all_told(void **state)
{
    (void)state;
    size_t count = 600;
    struct sim *sim = story_begin(5, 2, "2026-09-22 10:00:20");
    story_define_many(sim->nodes[0], count);
    (void)story_wait(sim, story_all_are_owned, &count, MINUTES(2));
    const struct scrape told = scrape(sim->nodes[1]);
    assert_int_equal(told.answered_count, 2);
    assert_int_equal(told.known_count, count);
    assert_int_equal(told.owned_count, count);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_success_outlives_restarts_and_its_owner),
        cmocka_unit_test(a_job_is_failing_until_it_ends_well_however_long_that_takes),
        cmocka_unit_test(each_due_time_is_counted_once),
        cmocka_unit_test(a_job_on_each_node_says_on_how_many_it_fails),
        cmocka_unit_test(more_jobs_than_a_page_holds_are_all_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
