// test_local_policy.c - tests the machine's local policy file: the first match decides, and an invalid file
// denies everything.
#include "node/runner/authorize/local_policy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "proto/reason/reason.h"
#include "tests/unit/support/support_dir.h"
#include "tests/unit/support/support_records.h"

struct fixture {
    char top[SUPPORT_DIR_SIZE];
    char path[SUPPORT_DIR_SIZE + 16];
    struct policy policy;
    struct reason reason;
};

static int set_up(void **state)
{
    struct fixture *fixture = base_alloc(1, sizeof *fixture);
    support_dir_make(fixture->top);
    snprintf(fixture->path, sizeof fixture->path, "%s/policy", fixture->top);
    policy_init(&fixture->policy, fixture->path, true);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    policy_deinit(&fixture->policy);
    support_dir_remove(fixture->top);
    free(fixture);
    return 0;
}

static void write_policy(struct fixture *fixture, const char *text)
{
    char beside[SUPPORT_DIR_SIZE + 32];
    snprintf(beside, sizeof beside, "%s.new", fixture->path);
    FILE *file = fopen(beside, "w");
    fputs(text, file);
    fclose(file);
    chmod(beside, 0600);
    rename(beside, fixture->path); // a new inode makes the change visible regardless of timestamp resolution
}

static bool allows(struct fixture *fixture, const struct definition *definition)
{
    return policy_allows(&fixture->policy, definition, &fixture->reason);
}

static void missing_file_or_no_match_allows(void **state)
{
    struct fixture *fixture = *state;
    // Namespace main, user nobody, command /bin/true
    struct definition definition = support_definition("job");
    assert_true(allows(fixture, &definition));
    write_policy(fixture, "# nothing\n\n   \ndeny user root\ndeny namespace web\ndeny command /bin/false\n");
    assert_true(allows(fixture, &definition));
}

static void the_first_matching_line_of_each_subject_decides(void **state)
{
    struct fixture *fixture = *state;
    struct definition definition = support_definition("job");
    write_policy(fixture, "allow user nobody\ndeny user *\n");
    assert_true(allows(fixture, &definition));
    write_policy(fixture, "allow user nobody\ndeny namespace main\n");
    assert_false(allows(fixture, &definition));
    assert_non_null(strstr(reason_text(fixture->reason.packed).text, "line 2 of"));
    write_policy(fixture, "deny namespace m*n\nallow user nobody\n");
    assert_false(allows(fixture, &definition));
    assert_non_null(strstr(reason_text(fixture->reason.packed).text, "line 1 of"));
    write_policy(fixture, "allow user ops\ndeny user *");
    assert_false(allows(fixture, &definition));
    assert_non_null(strstr(reason_text(fixture->reason.packed).text, "line 2 of"));
}

static void a_command_is_matched_whole_with_its_arguments(void **state)
{
    struct fixture *fixture = *state;
    struct definition definition = support_definition("job");
    const char *const argv[] = {"/usr/local/bin/backup", "/srv data"};
    definition.argv = argv;
    definition.argument_count = 2;
    write_policy(fixture, "allow command /usr/local/bin/backup /srv*\ndeny command *\n");
    assert_true(allows(fixture, &definition));
    write_policy(fixture, "allow command /usr/local/bin/backup\ndeny command *\n");
    assert_false(allows(fixture, &definition));
    definition.argv = NULL;
    definition.argument_count = 0;
    definition.shell = "rm -rf /";
    write_policy(fixture, "deny command /bin/sh -c *\n");
    assert_false(allows(fixture, &definition));
}

static void wildcards_of_an_allow_line_match_no_dots_and_no_shell_syntax(void **state)
{
    struct fixture *fixture = *state;
    static const char *const allowed[] = {"/jobs/a", "/jobs/sub/a.sh --to=x@y:1 /srv", "date; echo a",
                                          "ls /tmp/*", "cat ../a"};
    static const char *const denied[] = {"/jobs/../bin/true",   "/jobs/.?/bin/true", "/jobs/.'.'/bin/true",
                                         "/jobs/.\\./bin/true", "/jobs/a; true",     "/jobs/a\ntrue",
                                         "/jobs/a && true",     "/jobs/a | true",    "/jobs/a $(true)",
                                         "/jobs/a `true`",      "/jobs/a > b",       "date; echo a; true",
                                         "\1jobs\1a",           "cat ../../a"};
    struct definition job = {.user = "ada", .namespace_name = "main"};
    write_policy(fixture, "allow command /bin/sh -c /jobs/*\nallow command /bin/sh -c date; echo *\n"
                          "allow command /bin/sh -c ls /tmp/*\nallow command /bin/sh -c cat ../*\n"
                          "deny command *\n");
    for (size_t i = 0; i < COUNT_OF(allowed); i++) {
        job.shell = allowed[i];
        assert_true(allows(fixture, &job));
    }
    for (size_t i = 0; i < COUNT_OF(denied); i++) {
        job.shell = denied[i];
        assert_false(allows(fixture, &job));
    }
    write_policy(fixture, "deny command *true*\nallow command *\n");
    assert_true(allows(fixture, &job));
    job.shell = "date; true";
    assert_false(allows(fixture, &job));
}

static void settings_of_an_excepted_command_need_their_own_lines(void **state)
{
    struct fixture *fixture = *state;
    const struct definition_pair variable = {"BASH_ENV", "/tmp/x"};
    const struct definition_input input = {.variable = "PATH"};
    struct definition jobs[6];
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        jobs[i] = support_definition("job");
    jobs[0].environment = &variable;
    jobs[0].environment_count = 1;
    jobs[1].inputs = &input;
    jobs[1].input_count = 1;
    jobs[2].directory = "/srv/a";
    jobs[3].standard_input = "true";
    jobs[4].event_input = true;
    jobs[5].binary_input = bytes_of("", 1);
    for (size_t i = 0; i < COUNT_OF(jobs); i++) {
        write_policy(fixture, "deny command /bin/false\n");
        assert_true(allows(fixture, &jobs[i]));
        write_policy(fixture, "deny env *\ndeny directory *\ndeny stdin *\n");
        assert_false(allows(fixture, &jobs[i]));
        write_policy(fixture, "allow command /bin/true\ndeny command *\nallow env TZ\n");
        assert_false(allows(fixture, &jobs[i]));
        assert_int_equal(reason_code(fixture->reason.packed), REASON_POLICY_SETTING_NOT_ALLOWED);
        write_policy(fixture, "allow command /bin/true\ndeny command *\nallow env BASH_*\nallow env PATH\n"
                              "allow directory /srv/*\nallow stdin text\nallow stdin event\n");
        assert_true(allows(fixture, &jobs[i]));
    }
    jobs[2].directory = "/srv/../tmp";
    assert_false(allows(fixture, &jobs[2]));
}

static void invalid_policy_denies_everything(void **state)
{
    struct fixture *fixture = *state;
    struct definition definition = support_definition("job");
    static const char *const bad[] = {"permit user *\n",   "allow users *\n",
                                      "allow user\n",      "allow\n",
                                      "allow user *\nx\n", "allow user *\n\tdeny group x\n"};
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        write_policy(fixture, bad[i]);
        assert_false(allows(fixture, &definition));
        assert_non_null(strstr(reason_text(fixture->reason.packed).text, "invalid, so no job can start"));
    }
    write_policy(fixture, "allow user *\n");
    assert_true(allows(fixture, &definition)); // fixing the file is enough to recover
}

static void file_writable_by_others_denies_everything(void **state)
{
    struct fixture *fixture = *state;
    struct definition definition = support_definition("job");
    write_policy(fixture, "allow user *\n");
    assert_int_equal(chmod(fixture->path, 0620), 0);
    assert_false(allows(fixture, &definition));
    assert_int_equal(chmod(fixture->path, 0644), 0);
    assert_true(allows(fixture, &definition));
    if (geteuid() != 0)
        return;
    assert_int_equal(chown(fixture->path, 12345, 12345), 0);
    assert_false(allows(fixture, &definition));
}

static void explicitly_named_file_must_exist(void **state)
{
    struct fixture *fixture = *state;
    struct definition definition = support_definition("job");
    policy_deinit(&fixture->policy);
    policy_init(&fixture->policy, fixture->path, false);
    assert_false(allows(fixture, &definition));
    assert_non_null(strstr(reason_text(fixture->reason.packed).text, "No such file"));
    write_policy(fixture, "");
    assert_true(allows(fixture, &definition));
    assert_int_equal(unlink(fixture->path), 0);
    assert_false(allows(fixture, &definition));
}

static void condition_command_is_checked_too(void **state)
{
    struct fixture *fixture = *state;
    struct conditions_item item = {.kind = CONDITIONS_COMMAND, .text = "test -e /mnt/disk"};
    struct definition job = {.user = "ada", .namespace_name = "main", .shell = "backup", .when = {&item, 1}};
    write_policy(fixture,
                 "allow command /bin/sh -c backup\nallow command /bin/sh -c test *\ndeny command *\n");
    assert_true(policy_allows(&fixture->policy, &job, &fixture->reason));
    job.shell = "reboot";
    assert_false(policy_allows(&fixture->policy, &job, &fixture->reason));
    job.shell = "backup";
    item.text = "reboot";
    assert_false(policy_allows(&fixture->policy, &job, &fixture->reason));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(condition_command_is_checked_too, set_up, tear_down),
        TEST(missing_file_or_no_match_allows),
        TEST(the_first_matching_line_of_each_subject_decides),
        TEST(a_command_is_matched_whole_with_its_arguments),
        TEST(wildcards_of_an_allow_line_match_no_dots_and_no_shell_syntax),
        TEST(settings_of_an_excepted_command_need_their_own_lines),
        TEST(invalid_policy_denies_everything),
        TEST(file_writable_by_others_denies_everything),
        TEST(explicitly_named_file_must_exist),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
