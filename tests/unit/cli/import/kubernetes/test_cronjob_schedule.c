// test_cronjob_schedule.c - schedules that Kubernetes accepts are converted, and others are refused.
#include "node/cli/import/kubernetes/cronjob_schedule.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "node/calendar/cron.h"

static void expressions_keep_their_meaning(void **state)
{
    static const char *const ROWS[][2] = {
        {"*/15 8-18 * jan MON-fri", "*/15 8-18 * jan MON-fri"},
        {"*/90 * * * *", "0 * * * *"},
        {"0 */36 * * *", "0 0 * * *"},
        {"? 3 ? ? ?", "* 3 * * *"},
        {"?/20 +3 */10 * 1/3", "0,20,40 3 1,11,21,31 * 1,4"},
        {",5,,7, *-3 1,* * */1", "5,7 * * * *"},
        {"@midnight", "@midnight"},
    };
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(ROWS); i++) {
        struct definition_trigger trigger = {0};
        struct trigger_error error;
        struct cron cron;
        assert_null(cronjob_schedule_convert(&arena, ROWS[i][0], &trigger));
        assert_string_equal(trigger.expression, ROWS[i][1]);
        assert_true(cron_parse(trigger.expression, "", &cron, &error));
    }
}

static void periods_are_cut_to_whole_seconds(void **state)
{
    static const struct {
        const char *text;
        uint64_t period_ms;
    } ROWS[] = {{"@every 1.5h", 5400000}, {"@every 1s1m", 61000}, {"@every 2900ms", 2000},
                {"@every 5us", 1000},     {"@every 0", 1000},     {"@every -1h", 1000}};
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(ROWS); i++) {
        struct definition_trigger trigger = {0};
        assert_null(cronjob_schedule_convert(&arena, ROWS[i].text, &trigger));
        assert_int_equal(trigger.period_ms, ROWS[i].period_ms);
    }
}

static void invalid_schedules_are_refused(void **state)
{
    static const char *const TEXTS[] = {"",          "* * * *",   "* * * * * *", "*/0 * * * *", "5-1 * * * *",
                                        "* * * * 7", "* * L * *", ", * * * *",   "@reboot",     "@every 1d",
                                        "@every 5",  "@every .s"};
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(TEXTS); i++) {
        struct definition_trigger trigger = {0};
        assert_non_null(cronjob_schedule_convert(&arena, TEXTS[i], &trigger));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(expressions_keep_their_meaning),
        cmocka_unit_test(periods_are_cut_to_whole_seconds),
        cmocka_unit_test(invalid_schedules_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
