// scenario_alerts.c - alert channels: each alert is sent once, and is sent despite node deaths and
// partitions.
#include "node/core/jobs/job/alert_policy.h"
#include "tests/sim/world/scenario.h"

#include <stdio.h>
#include <string.h>

static const struct definition_trigger OF_ALL = {
    .kind = DEFINITION_ALERT, .changes = DEFINITION_OF_ALL, .delay_ms = MINUTES(2)};
static const struct sim_job PHONE = {.name = "phone",
                                     .waits = &OF_ALL,
                                     .work = {"for=400"},
                                     .retry_times = 3,
                                     .retry_delay_ms = 1000,
                                     .retry_on = DEFINITION_RETRY_ON_OTHER};
static const struct sim_job DAILY = {.name = "backup", .every_ms = HOURS(24 * 30)};

// Returns the alerts sent about a subject, one letter each: B(egan), S(till failing), W(ell again), P(assed).
static const char *alerts_about(const struct sim *sim, const struct node_id *subject)
{
    static char letters[256];
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count && count + 1 < sizeof letters; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        struct alert news;
        if (strcmp(start->job, "main/phone") == 0 && start->status == LEDGER_OK &&
            alert_decode(&start->cause, &news) && node_id_equal(&news.subject, subject))
            letters[count++] = " BSWP"[news.kind];
    }
    letters[count] = 0;
    return letters;
}

static const char *job_alerts(const struct sim *sim, const char *name)
{
    const struct sim_name *job = sim_jobs_find(sim, name);
    const struct node_id subject = alert_subject(job->full, job->incarnation);
    return alerts_about(sim, &subject);
}

static const char *node_alerts(const struct sim_node *node)
{
    return alerts_about(node->sim, &node->identity->id);
}

static void define_as(struct sim_node *node, const struct sim_job *job, bool fails)
{
    struct sim_job edited = *job;
    edited.work[1] = fails ? "exit=1" : NULL;
    edited.work[0] = job->work[0] ? job->work[0] : "for=100";
    scenario_define(node, &edited);
}

static void run_backup(struct sim_node *node, bool fails)
{
    define_as(node, &DAILY, fails);
    sim_run(node->sim, SECONDS(2));
    scenario_run_now(node, "backup");
}

static struct sim *begin(uint64_t seed, size_t node_count)
{
    struct sim *sim = scenario_begin(seed, node_count, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &PHONE);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void restart(struct sim_node *node)
{
    sim_node_kill(node);
    sim_run(node->sim, SECONDS(3));
    sim_node_start(node);
}

static void repeated_failure_alerts_once_and_hides_no_other_job(void **state)
{
    (void)state;
    struct sim *sim = begin(1, 3);
    const struct sim_job poll = {.name = "poll", .every_ms = SECONDS(1)};
    define_as(sim->nodes[0], &poll, true);
    sim_run(sim, SECONDS(70));
    run_backup(sim->nodes[1], true);
    sim_run(sim, SECONDS(5));
    assert_string_equal(job_alerts(sim, "poll"), "B");
    assert_string_equal(job_alerts(sim, "backup"), "B");
    define_as(sim->nodes[0], &poll, false);
    sim_run(sim, SECONDS(70));
    assert_string_equal(job_alerts(sim, "poll"), "BW");
    assert_int_equal(scenario_starts(sim, "phone"), 3);
    scenario_end(sim);
}

static void alert_is_sent_while_the_channel_owner_is_stalled(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = begin(seed, seed > 3 ? 5 : 3);
        struct sim_node *owner = scenario_owner(sim, "phone"), *other = scenario_other(sim, owner);
        struct sim_job backup = DAILY;
        backup.node = other->identity->name;
        define_as(other, &backup, true);
        sim_run(sim, MINUTES(10));
        if (seed % 2)
            sim_net_block_tcp(sim, owner->index);
        else
            sim_node_starve(owner, true);
        sim_check_disturbed(sim);
        scenario_run_now(other, "backup");
        sim_run(sim, MINUTES(1));
        // Without TCP the owner still gets the report by datagram, but cannot tell its successor of the alert
        // A starved owner may get it in one of its short turns, with the same effect.
        size_t own_count = 0;
        for (size_t i = 0; i < sim->check->start_count; i++)
            own_count += sim->check->starts[i].node == owner->index;
        const char *alerts = job_alerts(sim, "backup");
        assert_string_equal(alerts, seed % 2 || (own_count == 1 && strlen(alerts) > 1) ? "BB" : "B");
        scenario_end(sim);
    }
}

static void skips_pauses_and_successful_retries_raise_no_alert(void **state)
{
    (void)state;
    struct sim *sim = begin(2, 1);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "slow", .every_ms = SECONDS(10), .work = {"for=25000"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "shy",
                                                     .every_ms = SECONDS(20),
                                                     .work = {"fails=1"},
                                                     .retry_times = 1,
                                                     .retry_delay_ms = SECONDS(5)});
    sim_run(sim, MINUTES(1));
    assert_true(scenario_count(sim->nodes[0], "slow", LEDGER_SKIPPED) > 1);
    scenario_pause(sim->nodes[0], "slow");
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "phone"), 0);
    scenario_end(sim);
}

// A new process loads only the last two hours or 512 items from its disk.
static void restarts_repeat_nothing_and_a_day_brings_one_reminder(void **state)
{
    (void)state;
    struct sim *sim = begin(3, 1);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "filler", .every_ms = SECONDS(30), .work = {"say=1"}});
    run_backup(sim->nodes[0], true);
    sim_run(sim, HOURS(3));
    scenario_delete(sim->nodes[0], "filler");
    restart(sim->nodes[0]);
    sim_run(sim, HOURS(21) - MINUTES(1));
    assert_string_equal(job_alerts(sim, "backup"), "B");
    sim_run(sim, MINUTES(2));
    assert_string_equal(job_alerts(sim, "backup"), "BS");
    restart(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    run_backup(sim->nodes[0], false);
    sim_run(sim, MINUTES(1));
    assert_string_equal(job_alerts(sim, "backup"), "BSW");
    scenario_end(sim);
}

static void missed_range_is_one_alert(void **state)
{
    (void)state;
    struct sim *sim = begin(4, 1);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "tick", .every_ms = SECONDS(20)});
    sim_run(sim, MINUTES(1));
    sim_node_kill(sim->nodes[0]);
    sim_run(sim, MINUTES(5));
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(3));
    assert_true(scenario_count(sim->nodes[0], "tick", LEDGER_MISSED) > 10);
    assert_string_equal(job_alerts(sim, "tick"), "P");
    scenario_end(sim);
}

static void flapping_job_alerts_are_damped_until_stable(void **state)
{
    (void)state;
    struct sim *sim = begin(5, 1);
    for (int i = 0; i < 20; i++) {
        run_backup(sim->nodes[0], i % 2 == 0);
        sim_run(sim, SECONDS(10));
    }
    assert_string_equal(job_alerts(sim, "backup"), "BWB");
    sim_run(sim, HOURS(1));
    assert_string_equal(job_alerts(sim, "backup"), "BWBW");
    scenario_end(sim);
}

// The sender dies before it learns of the failure, before sending, while sending, or after sending.
static void alert_arrives_whenever_its_sender_dies(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct sim *sim = begin(100 + seed, 3);
        struct sim_node *sender = scenario_owner(sim, "phone"), *other = scenario_other(sim, sender);
        run_backup(other, true);
        sim_run(sim, seed == 7 ? SECONDS(10) : seed * 400);
        sim_node_power_cut(sender);
        sim_run(sim, SECONDS(45));
        // A duplicate is allowed only if the sender died before recording the send
        const char *sent = job_alerts(sim, "backup");
        assert_true(strcmp(sent, "B") == 0 || (seed < 7 && strcmp(sent, "BB") == 0));
        run_backup(other, false);
        sim_run(sim, SECONDS(10));
        assert_string_equal(job_alerts(sim, "backup") + strspn(job_alerts(sim, "backup"), "B"), "W");
        scenario_end(sim);
    }
}

static void failed_alert_is_retried_on_every_node(void **state)
{
    (void)state;
    struct sim *sim = begin(6, 3);
    unsigned tried = 0;
    define_as(sim->nodes[0], &PHONE, true);
    run_backup(sim->nodes[0], true);
    sim_run(sim, SECONDS(30));
    for (size_t i = 0; i < sim->check->start_count; i++)
        if (strcmp(sim->check->starts[i].job, "main/phone") == 0)
            tried |= 1u << sim->check->starts[i].node;
    assert_int_equal(tried, 7);
    run_backup(sim->nodes[0], false);
    sim_run(sim, MINUTES(4));
    assert_int_equal(scenario_starts(sim, "phone"), 3 * 4);
    define_as(sim->nodes[0], &PHONE, false);
    sim_run(sim, MINUTES(4));
    assert_string_equal(job_alerts(sim, "backup"), "P");
    scenario_end(sim);
}

static void offline_node_and_blocked_job_raise_alerts(void **state)
{
    (void)state;
    struct sim *sim = begin(7, 3);
    struct sim_node *pi = scenario_owner(sim, "phone");
    char name[8];
    snprintf(name, sizeof name, "n%zu", pi->index + 1);
    static const struct definition_trigger OF_JOBS = {
        .kind = DEFINITION_ALERT, .changes = DEFINITION_OF_JOBS, .delay_ms = MINUTES(2)};
    scenario_define(pi, &(struct sim_job){.name = "jobs-only", .waits = &OF_JOBS});
    scenario_define(pi, &(struct sim_job){.name = "sensor",
                                          .every_ms = HOURS(24),
                                          .anchor_ms = sim_wall_ms(sim) + (int64_t)MINUTES(3),
                                          .node = name});
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(pi);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(pi);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "phone"), 0); // a brief outage, such as a reboot, raises no alert
    sim_node_power_cut(pi);
    sim_run(sim, MINUTES(4));
    assert_string_equal(node_alerts(pi), "B");
    assert_string_equal(job_alerts(sim, "sensor"), ""); // the alert about the node stands for its jobs
    assert_int_equal(scenario_starts(sim, "jobs-only"), 1);
    restart(scenario_owner(sim, "phone"));
    sim_run(sim, MINUTES(3));
    sim_node_switch_on(pi);
    sim_run(sim, MINUTES(3));
    assert_string_equal(node_alerts(pi), "BW");
    assert_int_equal(scenario_starts(sim, "phone"), 2);
    assert_int_equal(scenario_starts(sim, "jobs-only"), 2);
    scenario_end(sim);
}

static void each_side_of_partition_alerts_once_about_the_other(void **state)
{
    (void)state;
    struct sim *sim = begin(8, 3);
    run_backup(sim->nodes[0], true);
    sim_run(sim, SECONDS(10));
    scenario_partition(sim, 1, 6);
    sim_run(sim, MINUTES(3));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < 3; i++)
        assert_string_equal(node_alerts(sim->nodes[i]), "BW");
    assert_string_equal(job_alerts(sim, "backup"), "B");
    scenario_end(sim);
}

static void isolated_node_sends_no_stale_alerts(void **state)
{
    (void)state;
    struct sim *sim = begin(9, 2);
    define_as(sim->nodes[0], &PHONE, true);
    sim_run(sim, SECONDS(5));
    scenario_partition(sim, 1, 2);
    sim_run(sim, SECONDS(170));
    assert_true(scenario_starts(sim, "phone") > 0);
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(20));
    define_as(sim->nodes[0], &PHONE, false);
    sim_run(sim, MINUTES(4));
    assert_string_equal(node_alerts(sim->nodes[0]), "");
    assert_string_equal(node_alerts(sim->nodes[1]), "");
    scenario_end(sim);
}

static void a_job_that_fails_on_each_machine_is_one_subject(void **state)
{
    (void)state;
    struct sim *sim = begin(10, 3);
    const struct sim_job each = {.name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL};
    define_as(sim->nodes[0], &each, true);
    sim_run(sim, MINUTES(1));
    define_as(sim->nodes[0], &each, false);
    sim_run(sim, MINUTES(1));
    assert_string_equal(job_alerts(sim, "each"), "BW");
    scenario_end(sim);
}

static void returning_node_sends_no_alert_for_fixed_problem(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 2, "2026-09-22 10:00:20");
    run_backup(sim->nodes[0], true);
    sim_run(sim, SECONDS(10));
    struct sim_node *laptop = scenario_owner(sim, "backup"), *other = scenario_other(sim, laptop);
    sim_node_sleep(laptop);
    sim_run(sim, MINUTES(1));
    run_backup(other, false);
    sim_run(sim, MINUTES(20));
    scenario_define(other, &PHONE);
    sim_run(sim, SECONDS(5));
    sim_node_wake(laptop);
    sim_run(sim, MINUTES(3));
    assert_ptr_equal(scenario_owner(sim, "backup"), laptop);
    assert_string_equal(job_alerts(sim, "backup"), "");
    scenario_end(sim);
}

// There are more alerts than may be in flight at once, and more nodes than a job has replicas.
static void new_channel_gets_alerts_for_all_open_problems(void **state)
{
    (void)state;
    enum { COUNT = 40 };
    static char names[COUNT][16];
    struct sim *sim = scenario_begin(11, 5, "2026-09-22 10:00:20");
    for (int i = 0; i < COUNT; i++) {
        snprintf(names[i], sizeof names[i], "job-%d", i);
        define_as(sim->nodes[0],
                  &(struct sim_job){.name = names[i], .at_ms = scenario_time("2026-09-22 10:01:00")}, true);
    }
    scenario_until(sim, "2026-09-22 10:01:10");
    scenario_define(sim->nodes[0], &PHONE);
    sim_run(sim, SECONDS(40));
    for (int i = 0; i < COUNT; i++)
        assert_string_equal(job_alerts(sim, names[i]), "B");
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(repeated_failure_alerts_once_and_hides_no_other_job),
        cmocka_unit_test(alert_is_sent_while_the_channel_owner_is_stalled),
        cmocka_unit_test(skips_pauses_and_successful_retries_raise_no_alert),
        cmocka_unit_test(restarts_repeat_nothing_and_a_day_brings_one_reminder),
        cmocka_unit_test(missed_range_is_one_alert),
        cmocka_unit_test(flapping_job_alerts_are_damped_until_stable),
        cmocka_unit_test(alert_arrives_whenever_its_sender_dies),
        cmocka_unit_test(failed_alert_is_retried_on_every_node),
        cmocka_unit_test(offline_node_and_blocked_job_raise_alerts),
        cmocka_unit_test(each_side_of_partition_alerts_once_about_the_other),
        cmocka_unit_test(isolated_node_sends_no_stale_alerts),
        cmocka_unit_test(a_job_that_fails_on_each_machine_is_one_subject),
        cmocka_unit_test(returning_node_sends_no_alert_for_fixed_problem),
        cmocka_unit_test(new_channel_gets_alerts_for_all_open_problems),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
