// story_news.c - channels: each thing is told once, and is told whoever dies or is cut off meanwhile.
#include "node/core/cause/news.h"
#include "tests/sim/story.h"

#include <stdio.h>
#include <string.h>

static const struct definition_trigger OF_ALL = {
    .kind = DEFINITION_NEWS, .changes = DEFINITION_OF_ALL, .delay_ms = MINUTES(2)};
static const struct sim_job PHONE = {.name = "phone",
                                     .waits = &OF_ALL,
                                     .work = {"for=400"},
                                     .retry_times = 3,
                                     .retry_delay_ms = 1000,
                                     .retry_on = DEFINITION_RETRY_ON_OTHER};
static const struct sim_job DAILY = {.name = "backup", .every_ms = HOURS(24 * 30)};

// What has arrived about a subject, a letter each: Began, Still, Well, Passed.
static const char *heard_of(const struct sim *sim, const struct node_id *subject)
{
    static char letters[256];
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count && count + 1 < sizeof letters; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        struct news news;
        if (strcmp(start->job, "main/phone") == 0 && start->status == LEDGER_OK &&
            news_decode(&start->cause, &news) && node_id_equal(&news.subject, subject))
            letters[count++] = " BSWP"[news.kind];
    }
    letters[count] = 0;
    return letters;
}

static const char *heard(const struct sim *sim, const char *name)
{
    const struct sim_name *job = sim_jobs_find(sim, name);
    const struct node_id subject = news_subject(job->full, job->life);
    return heard_of(sim, &subject);
}

static const char *heard_of_node(const struct sim_node *node)
{
    return heard_of(node->sim, &node->identity->id);
}

static void define_as(struct sim_node *node, const struct sim_job *job, bool fails)
{
    struct sim_job edited = *job;
    edited.work[1] = fails ? "exit=1" : NULL;
    edited.work[0] = job->work[0] ? job->work[0] : "for=100";
    story_define(node, &edited);
}

static void run_backup(struct sim_node *node, bool fails)
{
    define_as(node, &DAILY, fails);
    sim_run(node->sim, SECONDS(2));
    story_run_now(node, "backup");
}

static struct sim *begin(uint64_t seed, size_t node_count)
{
    struct sim *sim = story_begin(seed, node_count, "2026-09-22 10:00:20");
    story_define(sim->nodes[0], &PHONE);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void restart(struct sim_node *node)
{
    sim_node_kill(node);
    sim_run(node->sim, SECONDS(3));
    sim_node_start(node);
}

static void a_job_that_keeps_failing_is_told_once_and_hides_no_other(void **state)
{
    (void)state;
    struct sim *sim = begin(1, 3);
    const struct sim_job poll = {.name = "poll", .every_ms = SECONDS(1)};
    define_as(sim->nodes[0], &poll, true);
    sim_run(sim, SECONDS(70));
    run_backup(sim->nodes[1], true);
    sim_run(sim, SECONDS(5));
    assert_string_equal(heard(sim, "poll"), "B");
    assert_string_equal(heard(sim, "backup"), "B");
    define_as(sim->nodes[0], &poll, false);
    sim_run(sim, SECONDS(70));
    assert_string_equal(heard(sim, "poll"), "BW");
    assert_int_equal(story_starts(sim, "phone"), 3);
    story_end(sim);
}

static void skips_pauses_and_retries_that_work_are_no_news(void **state)
{
    (void)state;
    struct sim *sim = begin(2, 1);
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "slow", .every_ms = SECONDS(10), .work = {"for=25000"}});
    story_define(sim->nodes[0], &(struct sim_job){.name = "shy",
                                                  .every_ms = SECONDS(20),
                                                  .work = {"fails=1"},
                                                  .retry_times = 1,
                                                  .retry_delay_ms = SECONDS(5)});
    sim_run(sim, MINUTES(1));
    assert_true(story_count(sim->nodes[0], "slow", LEDGER_SKIPPED) > 1);
    story_pause(sim->nodes[0], "slow");
    sim_run(sim, MINUTES(3));
    assert_int_equal(story_starts(sim, "phone"), 0);
    story_end(sim);
}

// A process that begins reads the last two hours of its disk, or 512 items.
static void restarts_repeat_nothing_and_a_day_brings_one_reminder(void **state)
{
    (void)state;
    struct sim *sim = begin(3, 1);
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "filler", .every_ms = SECONDS(30), .work = {"say=1"}});
    run_backup(sim->nodes[0], true);
    sim_run(sim, HOURS(3));
    story_delete(sim->nodes[0], "filler");
    restart(sim->nodes[0]);
    sim_run(sim, HOURS(21) - MINUTES(1));
    assert_string_equal(heard(sim, "backup"), "B");
    sim_run(sim, MINUTES(2));
    assert_string_equal(heard(sim, "backup"), "BS");
    restart(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    run_backup(sim->nodes[0], false);
    sim_run(sim, MINUTES(1));
    assert_string_equal(heard(sim, "backup"), "BSW");
    story_end(sim);
}

static void a_gap_is_one_message(void **state)
{
    (void)state;
    struct sim *sim = begin(4, 1);
    story_define(sim->nodes[0], &(struct sim_job){.name = "tick", .every_ms = SECONDS(20)});
    sim_run(sim, MINUTES(1));
    sim_node_kill(sim->nodes[0]);
    sim_run(sim, MINUTES(5));
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(3));
    assert_true(story_count(sim->nodes[0], "tick", LEDGER_MISSED) > 10);
    assert_string_equal(heard(sim, "tick"), "P");
    story_end(sim);
}

static void a_job_that_comes_and_goes_is_told_until_it_is_calm(void **state)
{
    (void)state;
    struct sim *sim = begin(5, 1);
    for (int i = 0; i < 20; i++) {
        run_backup(sim->nodes[0], i % 2 == 0);
        sim_run(sim, SECONDS(10));
    }
    assert_string_equal(heard(sim, "backup"), "BWB");
    sim_run(sim, HOURS(1));
    assert_string_equal(heard(sim, "backup"), "BWBW");
    story_end(sim);
}

// Before it heard, before it sent, while it sends, and after.
static void news_arrives_whenever_its_sender_dies(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct sim *sim = begin(100 + seed, 3);
        struct sim_node *sender = story_owner(sim, "phone"), *other = story_other(sim, sender);
        run_backup(other, true);
        sim_run(sim, seed == 7 ? SECONDS(10) : seed * 400);
        sim_node_power_cut(sender);
        sim_run(sim, SECONDS(45));
        const char *told = heard(sim, "backup"); // twice only where it had sent, and could not say so
        assert_true(strcmp(told, "B") == 0 || (seed < 7 && strcmp(told, "BB") == 0));
        run_backup(other, false);
        sim_run(sim, SECONDS(10));
        assert_string_equal(heard(sim, "backup") + strspn(heard(sim, "backup"), "B"), "W");
        story_end(sim);
    }
}

static void what_could_not_be_sent_is_sent_later_and_each_machine_tries(void **state)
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
    assert_int_equal(story_starts(sim, "phone"), 3 * 4);
    define_as(sim->nodes[0], &PHONE, false);
    sim_run(sim, MINUTES(4));
    assert_string_equal(heard(sim, "backup"), "P");
    story_end(sim);
}

static void a_machine_that_is_away_and_the_job_it_blocks_are_told(void **state)
{
    (void)state;
    struct sim *sim = begin(7, 3);
    struct sim_node *pi = story_owner(sim, "phone");
    char name[8];
    snprintf(name, sizeof name, "n%zu", pi->index + 1);
    story_define(pi, &(struct sim_job){.name = "sensor",
                                       .every_ms = HOURS(24),
                                       .anchor_ms = sim_wall_ms(sim) + (int64_t)MINUTES(3),
                                       .node = name});
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(pi);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(pi);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, "phone"), 0); // a reboot
    sim_node_power_cut(pi);
    sim_run(sim, MINUTES(4));
    assert_string_equal(heard_of_node(pi), "B");
    assert_string_equal(heard(sim, "sensor"), "B");
    restart(story_owner(sim, "phone"));
    sim_run(sim, MINUTES(3));
    sim_node_switch_on(pi);
    sim_run(sim, MINUTES(3));
    assert_string_equal(heard_of_node(pi), "BW");
    assert_string_equal(heard(sim, "sensor"), "BW");
    assert_int_equal(story_starts(sim, "phone"), 4);
    story_end(sim);
}

static void each_side_of_a_cut_tells_of_the_other_and_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin(8, 3);
    run_backup(sim->nodes[0], true);
    sim_run(sim, SECONDS(10));
    story_cut(sim, 1, 6);
    sim_run(sim, MINUTES(3));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < 3; i++)
        assert_string_equal(heard_of_node(sim->nodes[i]), "BW");
    assert_string_equal(heard(sim, "backup"), "B");
    story_end(sim);
}

static void who_was_cut_off_from_everything_raises_no_alarm_afterwards(void **state)
{
    (void)state;
    struct sim *sim = begin(9, 2);
    define_as(sim->nodes[0], &PHONE, true);
    sim_run(sim, SECONDS(5));
    story_cut(sim, 1, 2);
    sim_run(sim, SECONDS(170));
    assert_true(story_starts(sim, "phone") > 0);
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(20));
    define_as(sim->nodes[0], &PHONE, false);
    sim_run(sim, MINUTES(4));
    assert_string_equal(heard_of_node(sim->nodes[0]), "");
    assert_string_equal(heard_of_node(sim->nodes[1]), "");
    story_end(sim);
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
    assert_string_equal(heard(sim, "each"), "BW");
    story_end(sim);
}

static void who_comes_back_does_not_tell_what_was_mended_meanwhile(void **state)
{
    (void)state;
    struct sim *sim = story_begin(12, 2, "2026-09-22 10:00:20");
    run_backup(sim->nodes[0], true);
    sim_run(sim, SECONDS(10));
    struct sim_node *laptop = story_owner(sim, "backup"), *other = story_other(sim, laptop);
    sim_node_sleep(laptop);
    sim_run(sim, MINUTES(1));
    run_backup(other, false);
    sim_run(sim, MINUTES(20));
    story_define(other, &PHONE);
    sim_run(sim, SECONDS(5));
    sim_node_wake(laptop);
    sim_run(sim, MINUTES(3));
    assert_ptr_equal(story_owner(sim, "backup"), laptop);
    assert_string_equal(heard(sim, "backup"), "");
    story_end(sim);
}

// More than may be under way, and more machines than keep a job's records.
static void a_new_channel_is_told_of_all_that_is_wrong(void **state)
{
    (void)state;
    enum { COUNT = 40 };
    static char names[COUNT][16];
    struct sim *sim = story_begin(11, 5, "2026-09-22 10:00:20");
    for (int i = 0; i < COUNT; i++) {
        snprintf(names[i], sizeof names[i], "job-%d", i);
        define_as(sim->nodes[0],
                  &(struct sim_job){.name = names[i], .at_ms = story_time("2026-09-22 10:01:00")}, true);
    }
    story_until(sim, "2026-09-22 10:01:10");
    story_define(sim->nodes[0], &PHONE);
    sim_run(sim, SECONDS(40));
    for (int i = 0; i < COUNT; i++)
        assert_string_equal(heard(sim, names[i]), "B");
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_that_keeps_failing_is_told_once_and_hides_no_other),
        cmocka_unit_test(skips_pauses_and_retries_that_work_are_no_news),
        cmocka_unit_test(restarts_repeat_nothing_and_a_day_brings_one_reminder),
        cmocka_unit_test(a_gap_is_one_message),
        cmocka_unit_test(a_job_that_comes_and_goes_is_told_until_it_is_calm),
        cmocka_unit_test(news_arrives_whenever_its_sender_dies),
        cmocka_unit_test(what_could_not_be_sent_is_sent_later_and_each_machine_tries),
        cmocka_unit_test(a_machine_that_is_away_and_the_job_it_blocks_are_told),
        cmocka_unit_test(each_side_of_a_cut_tells_of_the_other_and_repeats_nothing),
        cmocka_unit_test(who_was_cut_off_from_everything_raises_no_alarm_afterwards),
        cmocka_unit_test(a_job_that_fails_on_each_machine_is_one_subject),
        cmocka_unit_test(who_comes_back_does_not_tell_what_was_mended_meanwhile),
        cmocka_unit_test(a_new_channel_is_told_of_all_that_is_wrong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
