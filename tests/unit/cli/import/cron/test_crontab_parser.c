// test_crontab_parser.c - tests that each crontab line is either interpreted as cron would interpret it or
// refused with a reason.
#include "node/cli/import/cron/crontab_import.h"
#include "node/cli/import/cron/crontab_name.h"
#include "node/cli/import/cron/crontab_parser.h"
#include "node/cli/jobfile/job_defaults_export.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "proto/base/name_validation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct arena arena;

static struct crontab parse_as(const char *dialect, const char *text, bool has_users)
{
    struct crontab crontab;
    arena_deinit(&arena);
    arena.ceiling = SIZE_MAX;
    crontab_parse(bytes_of_text(text), (struct crontab_form){crontab_dialect_find(dialect), has_users},
                  &arena, &crontab);
    return crontab;
}

static struct crontab parse(const char *text, bool has_users)
{
    return parse_as("cronie", text, has_users);
}

static void a_line_is_fields_and_a_command(void **state)
{
    (void)state;
    struct crontab crontab = parse("*/15 9-17 * *\tmon-fri   poll --fast # no comment\n", false);
    assert_int_equal(crontab.count, 1);
    assert_int_equal(crontab.items[0].kind, CRONTAB_JOB);
    assert_string_equal(crontab.items[0].expression, "*/15 9-17 * * mon-fri");
    assert_string_equal(crontab.items[0].command, "poll --fast # no comment");
    assert_null(crontab.items[0].user);
    assert_null(crontab.items[0].input);
}

static void system_crontab_has_a_user_field(void **state)
{
    (void)state;
    struct crontab crontab = parse("17 * * * * root cd / && run-parts /etc/cron.hourly\n"
                                   "@reboot www-data x\n17 * * * * root\n17 * * * *\n",
                                   true);
    assert_string_equal(crontab.items[0].user, "root");
    assert_string_equal(crontab.items[0].command, "cd / && run-parts /etc/cron.hourly");
    assert_string_equal(crontab.items[1].user, "www-data");
    assert_int_equal(crontab.items[2].kind, CRONTAB_REFUSED);
    assert_int_equal(crontab.items[3].kind, CRONTAB_REFUSED);
}

static void percent_signs_are_lines_of_input(void **state)
{
    (void)state;
    struct crontab crontab = parse("0 0 * * * mail root%Hello,%50 \\% off\n0 0 * * * date +\\%F\n", false);
    assert_string_equal(crontab.items[0].command, "mail root");
    assert_string_equal(crontab.items[0].input, "Hello,\n50 % off\n");
    assert_string_equal(crontab.items[1].command, "date +%F");
    assert_null(crontab.items[1].input);
}

static void settings_apply_to_the_lines_below(void **state)
{
    (void)state;
    struct crontab crontab =
        parse("0 0 * * * a\nPATH = \"/a b\" \nX='y'\n0 0 * * * b\nX=\n0 0 * * * c\n", false);
    assert_null(crontab_setting(&crontab.items[0], "PATH"));
    assert_string_equal(crontab_setting(&crontab.items[3], "PATH"), "/a b");
    assert_string_equal(crontab_setting(&crontab.items[3], "X"), "y");
    assert_string_equal(crontab_setting(&crontab.items[5], "X"), "");
}

static void invalid_lines_report_column_and_reason(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        size_t column;
        const char *part;
    } CASES[] = {{"61 * * * * x", 1, "61"},       {"  0 25 * * * x", 5, "25"},
                 {"0 0 30 2 * x", 5, "never"},    {"0 3 * *", 8, "fewer than five"},
                 {"0 3 * * *", 10, "no command"}, {"@fortnightly x", 1, ""},
                 {"* * * * * \xff", 0, "UTF-8"},  {"0 3 * * * %only input", 11, "empty"}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct crontab crontab = parse(CASES[i].line, false);
        assert_int_equal(crontab.count, 1);
        assert_int_equal(crontab.items[0].kind, CRONTAB_REFUSED);
        assert_int_equal(crontab.items[0].column, CASES[i].column);
        assert_non_null(strstr(crontab.items[0].reason, CASES[i].part));
    }
}

static void each_daemon_reads_a_line_in_its_own_way(void **state)
{
    (void)state;
    static const char *const CASES[][4] = {
        // Each case is: dialect, line, expected expression and command. For a refused line the last two are
        // NULL and part of the reason.
        {"debian", "0~59 3 * * * x", "0 3 * * *", "x"},
        {"cronie", "0~59 3 * * * x", "0~59 3 * * *", "x"},
        {"debian", "0 3 * * 1#2 x", "0 3 * * 1", "x"},
        {"debian", "*/90 * * * * x", "0 * * * *", "x"},
        {"debian", "0 22-2 * * * x", NULL, "never ran"},
        {"debian", "0 22-2,5 * * * x", "0 5 * * *", "x"},
        {"busybox", "0 22-2 * * * x", "0 22-2 * * *", "x"},
        {"debian", "0 0 L * * x", NULL, "never ran"},
        {"supercronic", "0 0 L * * x", "0 0 L * *", "x"},
        {"debian", "0 0 * * monday x", NULL, "never ran"},
        {"debian", "5/20 * * * * x", NULL, "never ran"},
        {"busybox", "5/20 * * * * x", "5 * * * *", "x"},
        {"supercronic", "5/20 * * * * x", "5/20 * * * *", "x"},
        {"debian", "0 0 */10 * mon x", "0 0 */10 * mon", "x"},
        {"debian", "0 0 2,*/10 * mon x", "0 0 1-2,11,21,31 * mon", "x"},
        {"debian", "0 0 */40 * mon x", "0 0 1 * +mon", "x"},
        {"busybox", "0 0 */10 * mon x", "0 0 10,20,30 * mon", "x"},
        {"busybox", "0 0 13 * 0-6 x", "0 0 13 * +0-6", "x"},
        {"supercronic", "0 0 */10 * mon x", "0 0 1,11,21,31 * mon", "x"},
        {"busybox", "0 0 * * 7 x", NULL, "not support weekday 7"},
        {"debian", "*/10 * * * * * x", NULL, "--dialect supercronic"},
        {"supercronic", "*/10 * * * * * x", "*/10 * * * *", "x"},
        {"supercronic", "*/10 * * * * * * x", "*/10 * * * * *", "x"},
        {"supercronic", "0 0 * * * 2030 x", NULL, "year field"},
        {"debian", "@daily a \\\\ \\b \\\\%c", "@daily", "a \\ \\b \\"},
        {"cronie", "@daily a \\\\ \\% \\\\%c", "@daily", "a \\\\ % \\\\"},
        {"busybox", "0 4 * * * date +%F \\\n> day", "0 4 * * *", "date +%F > day"},
        {"busybox", "0 4 * * * echo a#b", "0 4 * * *", "echo a"},
        {"supercronic", "@daily date +\\%F%", "@daily", "date +\\%F%"},
        {"debian", "0 3 * * * -n x", NULL, "--dialect cronie"},
        {"cronie", "-0 3 * * * -n x", "0 3 * * *", "x"},
        {"debian", "@every_minute x", NULL, "--dialect bsd"},
        {"bsd", "@every_minute -s -q x", "@every_minute", "x"},
        {"debian", "@monthly 15 cron.monthly run-parts /x", NULL, "anacron"},
        {"debian", "1 5 cron.daily run-parts /x", NULL, "anacron"},
        {"debian", "A='b' c", NULL, "quote"},
        {"busybox", "A=b", NULL, "ignores"},
        {"debian", CRONTAB_OFF "@daily x", "@daily", "x"},
    };
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        const struct crontab_item *item = parse_as(CASES[i][0], CASES[i][1], false).items;
        if (item->kind != (CASES[i][2] ? CRONTAB_JOB : CRONTAB_REFUSED))
            fail_msg("%s: %s: %s", CASES[i][0], CASES[i][1], item->reason ? item->reason : "taken");
        if (!CASES[i][2] && !strstr(item->reason, CASES[i][3]))
            fail_msg("%s: %s: %s", CASES[i][0], CASES[i][1], item->reason);
        if (!CASES[i][2])
            continue;
        assert_string_equal(item->expression, CASES[i][2]);
        assert_string_equal(item->command, CASES[i][3]);
    }
}

static void bsd_has_groups_and_pauses(void **state)
{
    (void)state;
    const struct crontab_item *item = parse_as("bsd", "@300 root:wheel x\n", true).items;
    assert_int_equal(item->pause_ms, 300000);
    assert_string_equal(item->user, "root");
    assert_non_null(strstr(item->note, ":wheel"));
}

static void jobs_are_named_after_their_command(void **state)
{
    (void)state;
    static const char *const CASES[][2] = {
        {"/usr/local/bin/backup --all", "backup"},
        {"cd /srv && ./run.sh", "run.sh"},
        {"test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }", "run-parts"},
        {"if [ -x /a ]; then /a/b.pl; fi", "b.pl"},
        {"A=/b/c nice -n 5 ionice -c3 timeout 10m 7za a", "7za"},
        {"sudo -n -u www-data /usr/bin/php8.2 -f /srv/cron.php > /dev/null", "cron.php"},
        {"flock -w 5 /run/lock/x bash -lc 'cd /srv && make'", "make"},
        {"command -v debian-sa1 > /dev/null 2>&1 && debian-sa1 1 1", "debian-sa1"},
        {"perl -e 'sleep int(rand(43200))' && certbot -q renew", "certbot"},
        {". $HOME/.profile; python3 -m tidy", "tidy"},
        {"source /opt/nightly.sh", "nightly.sh"},
        {"sleep 30", "sleep"},
        {"/", "job"},
        {"\"/opt/x y\"", "x"},
    };
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        char name[64];
        crontab_name(CASES[i][0], name, sizeof name);
        assert_string_equal(name, CASES[i][1]);
    }
}

static struct crontab_import import;
static struct job_set set;
static struct buffer file;

static void free_import(void)
{
    job_set_deinit(&set);
    buffer_deinit(&file);
    crontab_import_deinit(&import);
}

// Imports `text` and asserts that the output is a valid job file containing exactly the imported jobs.
// Returns the first definition.
static const struct definition *import_as(const char *dialect, const char *machine, const char *text)
{
    struct job_file_error error;
    struct crontab_job_source source = {crontab_dialect_find(dialect), "x", "ops",
                                        .machine = &import.result.machine};
    free_import();
    import_result_init(&import.result,
                       (struct import_result_machine){machine, machine, "Europe/Berlin", false});
    source.session = crontab_job_read_session(source.dialect, false, &import.result.arena);
    crontab_import_text(&import, &source, bytes_of_text(text));
    job_defaults_print_file(buffer_view(&import.result.yaml), &file);
    if (!job_set_add(&set, buffer_view(&file), &(struct job_schema_context){0}, &error))
        fail_msg("%zu:%zu %s\n%.*s", error.place.line, error.place.column, error.text, (int)file.size,
                 (const char *)file.data);
    buffer_add_u8(&file, 0);
    buffer_add_u8(&import.result.advice, 0);
    assert_int_equal(set.job_count, import.job_count);
    for (size_t i = 0; i < set.job_count; i++) {
        const struct hash made = definition_content(&import.jobs[i].definition),
                          again = definition_content(&set.jobs[i].definition);
        assert_true(hash_equal(&made, &again));
    }
    return &set.jobs[0].definition;
}

static void an_import_is_a_job_file(void **state)
{
    (void)state;
    const struct definition *first = import_as(
        "cronie", "nas",
        "# a\x01 \xff comment: [\n# \xe2\x80\xa8  x: {\xc2\x85y\nMAILTO=a@b\nSHELL=/bin/bash\nZ=\"q \\ "
        "'\"\n0 3 * * * tar c /srv%in%put\n0 3 * * * tar c /etc\n"
        "A.B=c\n@reboot x\n*/5 * * * mon \xc3\xa4\nnonsense\n");
    assert_int_equal(import.line_count, 9);
    assert_int_equal(import.job_count, 4);
    assert_int_equal(import.setting_count, 4);
    assert_int_equal(import.result.skipped_count, 1);
    assert_string_equal(first->name, "nas.ops.tar--srv");
    assert_string_equal(first->user, "ops");
    assert_string_equal(first->node, "nas");
    assert_string_equal(first->standard_input, "in\nput\n");
    assert_string_equal(first->argv[0], "/bin/bash");
    assert_int_equal(set.jobs[2].definition.triggers[0].kind, DEFINITION_BOOT);
}

static void cron_behavior_is_written_once_as_defaults(void **state)
{
    (void)state;
    import_as("debian", "nas", "HOME=/srv\n@reboot a\n@daily b\nHOME=/opt\n@daily c\n");
    assert_string_equal(
        (const char *)file.data,
        "katydid: 1\ndefaults:\n  zone: Europe/Berlin\n  catch_up: none\n  user: ops\n  node: nas\n"
        "  time_limit: none\n  background: keep\n  privileges: gain\n  busy: allow\n  on_lost: report\n"
        "jobs:\n\n  # x\n"
        "  nas.ops.a:\n    boot: true\n    shell: a\n    directory: /srv\n"
        "    env:\n      HOME: /srv\n      LANG: C\n      PATH: \"/usr/bin:/bin\"\n"
        "  nas.ops.b:\n    cron: \"@daily\"\n    shell: b\n    directory: /srv\n"
        "    env:\n      HOME: /srv\n      LANG: C\n      PATH: \"/usr/bin:/bin\"\n"
        "  nas.ops.c:\n    cron: \"@daily\"\n    shell: c\n    directory: /opt\n"
        "    env:\n      HOME: /opt\n      LANG: C\n      PATH: \"/usr/bin:/bin\"\n");
}

static void settings_are_interpreted_per_dialect(void **state)
{
    (void)state;
    static const char TEXT[] = "MAILTO=a\nCRON_TZ=UTC\nRANDOM_DELAY=5\n0 9 * * * x\n";
    assert_string_equal(import_as("debian", "nas", TEXT)->zone, "Europe/Berlin");
    assert_non_null(strstr((const char *)import.result.advice.data, "ignores CRON_TZ"));
    assert_int_equal(set.jobs[0].definition.jitter_ms, 0);
    assert_string_equal(import_as("cronie", "nas", TEXT)->zone, "UTC");
    assert_int_equal(set.jobs[0].definition.jitter_ms, 300000);
    const struct definition *job = import_as("busybox", "nas", TEXT);
    assert_true(job->busy == DEFINITION_BUSY_SKIP && job->gap == DEFINITION_GAP_SKIP &&
                !job->environment_count);
    import_as("debian", "nas", "MAILTO=\n@daily x\n");
    assert_non_null(strstr((const char *)import.result.advice.data, "may never have run"));
    assert_int_equal(import_as("supercronic", "nas", "@daily x\nA=b\n")->environment_count, 1);
}

static void starts_merged_by_dst_get_a_warning(void **state)
{
    (void)state;
    import_as("debian", "nas", "0 2 * * * a\n0 2,3 * * * b\n30 2,3 * * * c\n0 * * * * d\n");
    assert_string_equal((const char *)import.result.advice.data,
                        "x:2: when daylight saving time begins, cron starts this command several times "
                        "simultaneously; katydid starts it once\n");
}

static void names_are_stable_and_unique_per_machine(void **state)
{
    (void)state;
    char name[NAME_SIZE], machine[NAME_SIZE] = "";
    import_as("debian", "nas", "@daily tar a\n@daily tar c\n");
    strcpy(name, set.jobs[1].definition.name);
    import_as("debian", "nas", "@daily tar a\n@daily tar b\n@weekly tar c\n@daily tar c\n@daily tar c\n");
    assert_string_equal(set.jobs[2].definition.name, name);
    memset(machine, 'm', LIMIT_NAME_SIZE_MAX);
    strcpy(name, import_as("debian", machine, "@daily tar a\n")->name);
    machine[LIMIT_NAME_SIZE_MAX - 1] = 'n';
    assert_string_not_equal(import_as("debian", machine, "@daily tar a\n")->name, name);
}

// Two systemd units give such text, if an argument of ExecStopPost= has an empty line or a comment.
static void scripts_that_begin_alike_stay_whole(void **state)
{
    (void)state;
    static const char JOBS[] = "  a:\n    shell: x\n    finally: |-\n      echo 'ended\n\n      a'\n"
                               "  b:\n    shell: x\n    finally: |-\n      echo 'ended\n      # b'\n";
    free_import();
    job_defaults_print_file(bytes_of_text(JOBS), &file);
    buffer_add_u8(&file, 0);
    assert_non_null(strstr((const char *)file.data, JOBS));
}

static void no_default_decides_what_a_later_job_runs(void **state)
{
    (void)state;
    import_as("debian", "nas", "PATH=/opt/eve:/bin\nHOME=/opt/eve\n@daily a\n@daily b\n");
    const uint8_t *jobs = memmem(file.data, file.size, "\njobs:", 6);
    assert_non_null(memmem(file.data, (size_t)(jobs - file.data), "privileges:", 11));
    assert_null(memmem(file.data, (size_t)(jobs - file.data), "eve", 3));
}

static int tear_down(void **state)
{
    (void)state;
    arena_deinit(&arena);
    free_import();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_is_fields_and_a_command),
        cmocka_unit_test(system_crontab_has_a_user_field),
        cmocka_unit_test(percent_signs_are_lines_of_input),
        cmocka_unit_test(settings_apply_to_the_lines_below),
        cmocka_unit_test(invalid_lines_report_column_and_reason),
        cmocka_unit_test(jobs_are_named_after_their_command),
        cmocka_unit_test(each_daemon_reads_a_line_in_its_own_way),
        cmocka_unit_test(bsd_has_groups_and_pauses),
        cmocka_unit_test(an_import_is_a_job_file),
        cmocka_unit_test(cron_behavior_is_written_once_as_defaults),
        cmocka_unit_test(scripts_that_begin_alike_stay_whole),
        cmocka_unit_test(no_default_decides_what_a_later_job_runs),
        cmocka_unit_test(settings_are_interpreted_per_dialect),
        cmocka_unit_test(starts_merged_by_dst_get_a_warning),
        cmocka_unit_test(names_are_stable_and_unique_per_machine),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
