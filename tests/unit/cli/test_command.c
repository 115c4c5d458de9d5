// test_command.c - tests command line parsing, time and duration input, and the consistency of the command
// table.
#include "node/cli/command.h"
#include "node/cli/command_line_parser.h"
#include "node/cli/nearest.h"
#include "node/cli/output/print.h"
#include "node/cli/output/typed_time_parser.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum {
    WORD_COUNT_MAX = 16,
};

struct parsed {
    char text[256];
    char *words[WORD_COUNT_MAX];
    int count;
    int status;
    struct command_line line;
};

// Splits `text` at spaces and parses the words as the program's arguments.
static void parse(struct parsed *parsed, const char *text)
{
    char *rest;
    snprintf(parsed->text, sizeof parsed->text, "katydid %s", text);
    parsed->count = 0;
    for (char *word = strtok_r(parsed->text, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
        parsed->words[parsed->count++] = word;
    parsed->words[parsed->count] = NULL;
    parsed->status = command_line_parse(&command_table, parsed->count, parsed->words, &parsed->line);
}

static int status_of(const char *text)
{
    struct parsed parsed;
    parse(&parsed, text);
    command_line_deinit(&parsed.line);
    return parsed.status;
}

static void global_options_work_before_or_after_the_command(void **state)
{
    (void)state;
    static const char *const LINES[] = {"--dir /tmp/x --json next @daily", "next @daily --dir=/tmp/x --json",
                                        "--json next --dir /tmp/x @daily"};
    for (size_t i = 0; i < COUNT_OF(LINES); i++) {
        struct parsed parsed;
        parse(&parsed, LINES[i]);
        assert_int_equal(parsed.status, 0);
        assert_string_equal(parsed.line.command->name, "next");
        assert_string_equal(command_line_find(&parsed.line, "dir"), "/tmp/x");
        assert_true(command_line_has(&parsed.line, "json"));
        assert_string_equal(command_line_argument(&parsed.line, 0), "@daily");
        assert_null(command_line_argument(&parsed.line, 1));
        command_line_deinit(&parsed.line);
    }
}

static void mistakes_are_usage_errors(void **state)
{
    (void)state;
    static const char *const LINES[] = {
        "",
        "nxet",
        "next",
        "next a b",
        "next @daily --cuont 3",
        "next @daily --count",
        "next @daily -x",
        "--dir /a --dir /b version",
        "version --json=yes",
        "--nosuch version",
        "version --js",
    };
    for (size_t i = 0; i < COUNT_OF(LINES); i++)
        assert_int_equal(status_of(LINES[i]), COMMAND_USAGE);
}

static void option_prefix_is_not_accepted(void **state)
{
    (void)state;
    assert_int_equal(status_of("next @daily --coun 3"), COMMAND_USAGE);
    assert_int_equal(status_of("next @daily --count 3"), 0);
}

static void help_option_works_in_any_position(void **state)
{
    (void)state;
    struct parsed parsed;
    parse(&parsed, "--help");
    assert_true(parsed.status == 0 && parsed.line.wants_help && !parsed.line.command);
    command_line_deinit(&parsed.line);
    parse(&parsed, "next --help");
    assert_true(parsed.status == 0 && parsed.line.wants_help);
    assert_string_equal(parsed.line.command->name, "next");
    command_line_deinit(&parsed.line);
    parse(&parsed, "--version");
    assert_true(parsed.status == 0 && strcmp(parsed.line.command->name, "version") == 0);
    command_line_deinit(&parsed.line);
}

static void double_dash_ends_option_parsing(void **state)
{
    (void)state;
    struct parsed parsed;
    parse(&parsed, "next -- --json");
    assert_int_equal(parsed.status, 0);
    assert_string_equal(command_line_argument(&parsed.line, 0), "--json");
    assert_false(command_line_has(&parsed.line, "json"));
    command_line_deinit(&parsed.line);
}

static void typos_and_synonyms_get_suggestions(void **state)
{
    (void)state;
    static const char *const KNOWN[] = {"status", "resume", "runs", "run"};
    assert_string_equal(nearest_find("sttaus", KNOWN, 4), "status");
    assert_string_equal(nearest_find("rsume", KNOWN, 4), "resume");
    assert_null(nearest_find("xyzzy", KNOWN, 4));
    assert_string_equal(nearest_find("STATUS", KNOWN, 4), "status");
    assert_string_equal(nearest_find("history", KNOWN, 4), "runs");
    assert_null(nearest_find("delete", KNOWN, 4)); // the synonym "rm" is not in KNOWN
    assert_int_equal(typo_distance("ab", "ba"), 1);
    assert_int_equal(typo_distance("kitten", "sitting"), 3);
}

static void an_alias_is_parsed_as_its_option(void **state)
{
    (void)state;
    static const char *const CASES[][2] = {
        {"add a --timeout x", "time-limit"},    {"set a --timeout=x", "time-limit"},
        {"add a --retries x", "retry"},         {"set a --concurrency x", "max-parallel"},
        {"add a --depends-on x", "after"},      {"add a --timezone x", "zone"},
        {"set a --timezone x", "zone"},         {"next a --timezone x", "zone"},
        {"runs --timezone x", "zone"},          {"why a --timezone x", "zone"},
        {"import crontab --timezone x", "zone"}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct parsed parsed;
        parse(&parsed, CASES[i][0]);
        assert_int_equal(parsed.status, 0);
        assert_string_equal(command_line_find(&parsed.line, CASES[i][1]), "x");
        command_line_deinit(&parsed.line);
    }
    assert_int_equal(status_of("add a --timeout 1h --time-limit 2h"), COMMAND_USAGE);
    // --after of `notify` is a duration and has no alias
    assert_int_equal(status_of("notify --depends-on 5m"), COMMAND_USAGE);
}

static void no_two_options_of_a_command_share_a_name(void **state)
{
    (void)state;
    const struct command_option *option;
    for (size_t i = 0; i < command_count(&command_table); i++) {
        for (size_t k = 0; (option = command_option_at(command_get(&command_table, i), k)); k++) {
            const struct print_text name = print_format("--%s", option->name),
                                    alias =
                                        print_format("--%s", option->alias ? option->alias : option->name);
            assert_ptr_equal(command_find_option(command_get(&command_table, i), name.text), option);
            assert_ptr_equal(command_find_option(command_get(&command_table, i), alias.text), option);
            assert_null(command_find_option(NULL, name.text));
        }
    }
}

// Shell completion prints one line per word with its help text, so help must not contain tabs, newlines or
// backslashes.
static void the_table_is_fit_for_completion_scripts(void **state)
{
    (void)state;
    for (size_t i = 0; i < command_count(&command_table); i++) {
        const struct command *command = command_get(&command_table, i);
        assert_non_null(command->run);
        assert_ptr_equal(command_find(&command_table, command->name), command);
        assert_null(strpbrk(command->help, "\t\n\\"));
        for (size_t k = 0; command_option_at(command, k); k++) {
            const struct command_option *option = command_option_at(command, k);
            assert_null(strpbrk(option->help, "\t\n\\"));
            assert_true(strlen(option->name) + (option->argument ? strlen(option->argument) : 0) < 60);
        }
    }
}

static int64_t typed(const char *text, int64_t now_ms, enum typed_time_direction direction)
{
    struct typed_time_context context = {zone_utc(), now_ms, direction};
    struct typed_time time;
    struct trigger_error error;
    return typed_time_parse(text, &context, &time, &error) ? time.ms : -1;
}

#define DAY_MS  86400000LL
#define HOUR_MS 3600000LL

static void informal_times_are_parsed(void **state)
{
    (void)state;
    // Thursday 2026-11-26 12:00 UTC
    const int64_t now_ms = 1795694400000;
    assert_int_equal(typed("02:30", now_ms, TYPED_TIME_PAST), now_ms - 9 * HOUR_MS - HOUR_MS / 2);
    assert_int_equal(typed("02:30", now_ms, TYPED_TIME_FUTURE), now_ms + 14 * HOUR_MS + HOUR_MS / 2);
    assert_int_equal(typed("13:00", now_ms, TYPED_TIME_PAST), now_ms - 23 * HOUR_MS);
    assert_int_equal(typed("sun 12:00", now_ms, TYPED_TIME_PAST), now_ms - 4 * DAY_MS);
    assert_int_equal(typed("Sunday 12:00", now_ms, TYPED_TIME_FUTURE), now_ms + 3 * DAY_MS);
    assert_int_equal(typed("thu 12:00", now_ms, TYPED_TIME_PAST), now_ms);
    assert_int_equal(typed("thu 12:01", now_ms, TYPED_TIME_PAST), now_ms - 7 * DAY_MS + 60000);
    assert_int_equal(typed("yesterday 12:00", now_ms, TYPED_TIME_PAST), now_ms - DAY_MS);
    assert_int_equal(typed("tomorrow 0:00:05", now_ms, TYPED_TIME_FUTURE), now_ms + 12 * HOUR_MS + 5000);
    assert_int_equal(typed("tomorrow", now_ms, TYPED_TIME_FUTURE), now_ms + 12 * HOUR_MS);
    assert_int_equal(typed("yesterday", now_ms, TYPED_TIME_PAST), now_ms - 36 * HOUR_MS);
    assert_int_equal(typed("2h", now_ms, TYPED_TIME_PAST), now_ms - 2 * HOUR_MS);
    assert_int_equal(typed("2h", now_ms, TYPED_TIME_FUTURE), now_ms + 2 * HOUR_MS);
    assert_int_equal(typed("2h ago", now_ms, TYPED_TIME_FUTURE), now_ms - 2 * HOUR_MS);
    assert_int_equal(typed("in 90s", now_ms, TYPED_TIME_PAST), now_ms + 90000);
    assert_int_equal(typed("2026-11-26T12:00Z", 0, TYPED_TIME_PAST), now_ms);
    assert_int_equal(typed("2026-11-26", 0, TYPED_TIME_PAST), now_ms - 12 * HOUR_MS);
    assert_int_equal(typed("now", now_ms, TYPED_TIME_PAST), now_ms);
    static const char *const BAD[] = {"",
                                      "25:00",
                                      "sun",
                                      "sun 2",
                                      "noon",
                                      "12:61",
                                      "1:2:3:4",
                                      "ago",
                                      "in ",
                                      "2026-13-01",
                                      "99999999999999999999",
                                      "su 02:30"};
    for (size_t i = 0; i < COUNT_OF(BAD); i++)
        assert_int_equal(typed(BAD[i], now_ms, TYPED_TIME_PAST), -1);
}

static void check_duration(int64_t ms, const char *wanted)
{
    assert_string_equal(print_duration(ms).text, wanted);
}

static void durations_are_short(void **state)
{
    (void)state;
    check_duration(0, "0 ms");
    check_duration(2, "2 ms");
    check_duration(8100, "8.1s");
    check_duration(59999, "59.9s");
    check_duration(60000, "1m");
    check_duration(220000, "3m40s");
    check_duration(7500000, "2h05m");
    check_duration(47 * HOUR_MS, "47h");
    check_duration(3 * DAY_MS + 4 * HOUR_MS, "3d4h");
    check_duration(-8100, "-8.1s");
    check_duration(INT64_MIN, "-106751991167d7h");
}

static void relative_times_use_largest_unit_with_count_of_two(void **state)
{
    (void)state;
    static const struct {
        int64_t ms;
        const char *text;
    } CASES[] = {{999, "now"},
                 {1000, "in 1s"},
                 {119400, "in 119s"},
                 {119500, "in 2m"},
                 {-90 * 60000, "90m ago"},
                 {2 * HOUR_MS - 20000, "in 2h"},
                 {26 * HOUR_MS + 13 * 60000, "in 26h"},
                 {47 * HOUR_MS + 43 * 60000, "in 2d"},
                 {50 * HOUR_MS, "in 2d"},
                 {-400 * DAY_MS, "400d ago"}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++)
        assert_string_equal(print_relative(DAY_MS + CASES[i].ms, DAY_MS).text, CASES[i].text);
}

static int64_t duration_ms(const char *text)
{
    uint64_t ms;
    struct trigger_error error;
    return typed_time_parse_duration(text, &ms, &error) ? (int64_t)ms : -1;
}

static void informal_durations_are_parsed(void **state)
{
    (void)state;
    static const char *const BAD[] = {
        "",
        "5",
        "min",
        "5 months",
        "5M",
        "1.5 hours",
        "5 min 1 hour",
        "5 minutes ago",
        "1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s 1 s"};
    assert_int_equal(duration_ms("5min"), 300000);
    assert_int_equal(duration_ms("5 minutes"), 300000);
    assert_int_equal(duration_ms("1 hour 30 min"), 90 * 60000);
    assert_int_equal(duration_ms("2 weeks"), 14 * DAY_MS);
    assert_int_equal(duration_ms("1s250ms"), 1250);
    assert_int_equal(typed("1 hour ago", DAY_MS, TYPED_TIME_FUTURE), DAY_MS - HOUR_MS);
    for (size_t i = 0; i < COUNT_OF(BAD); i++)
        assert_int_equal(duration_ms(BAD[i]), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(global_options_work_before_or_after_the_command),
        cmocka_unit_test(mistakes_are_usage_errors),
        cmocka_unit_test(option_prefix_is_not_accepted),
        cmocka_unit_test(help_option_works_in_any_position),
        cmocka_unit_test(double_dash_ends_option_parsing),
        cmocka_unit_test(typos_and_synonyms_get_suggestions),
        cmocka_unit_test(an_alias_is_parsed_as_its_option),
        cmocka_unit_test(no_two_options_of_a_command_share_a_name),
        cmocka_unit_test(the_table_is_fit_for_completion_scripts),
        cmocka_unit_test(informal_times_are_parsed),
        cmocka_unit_test(durations_are_short),
        cmocka_unit_test(relative_times_use_largest_unit_with_count_of_two),
        cmocka_unit_test(informal_durations_are_parsed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
