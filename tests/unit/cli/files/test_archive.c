// test_archive.c - tests packing and unpacking on real folders, which a shell builds and inspects.
#include "node/cli/files/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/cli/jobfile/job_files_syntax.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "node/runner/sandbox/confine_process.h"
#include "tests/unit/support/support_dir.h"

#define SHELL(command) assert_int_equal(system(command), 0)
#define LISTS(names)                                                                                         \
    SHELL("test \"$(cd out && find . -mindepth 1 -printf '%P\\n' | LC_ALL=C sort | xargs)\" = '" names "'")
#define PATHS(...)                                                                                           \
    .paths = (const char *[]){__VA_ARGS__}, .path_count = COUNT_OF(((const char *[]){__VA_ARGS__}))
#define PACK(...)   pack((struct archive_source){__VA_ARGS__})
#define UNPACK(...) unpack((struct archive_target){.policy = __VA_ARGS__})

static char root[SUPPORT_DIR_SIZE], error[ARCHIVE_ERROR_SIZE];
static struct buffer packed;
static const char *meanwhile; // runs when the contents of a file have been read

static int set_up(void **state)
{
    (void)state;
    umask(022);
    support_dir_make(root);
    return chdir(root) || system("mkdir -p out in/d/e && echo new >in/d/f && : >in/d.x && ln -s ../f "
                                 "in/d/e/l && chmod 4750 in/d/f");
}

static int tear_down(void **state)
{
    (void)state;
    meanwhile = NULL;
    buffer_deinit(&packed);
    support_dir_remove(root);
    return chdir("/");
}

static bool add(void *context, struct bytes data)
{
    buffer_add(context, data.data, data.size);
    return !meanwhile || !bytes_equal(data, bytes_of_text("new\n")) || system(meanwhile) == 0;
}

static const char *pack(struct archive_source source)
{
    buffer_clear(&packed);
    const bool is_packed = archive_pack(&source, add, &packed);
    assert_true(is_packed == !source.error[0]);
    return memcpy(error, source.error, sizeof error);
}

static const char *unpack(struct archive_target target)
{
    target.directory = open("out", O_RDONLY);
    for (size_t i = 0; i < packed.size; i++)
        archive_unpack(&target, bytes_of(packed.data + i, 1));
    const bool is_whole = archive_finish(&target);
    assert_true(is_whole == !target.error[0]);
    close(target.directory);
    return memcpy(error, target.error, sizeof error);
}

static const char *download(const char *pattern, const char *rename)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct expected_files expected = {0};
    expected_add(&expected, pattern, &arena);
    return UNPACK(ARCHIVE_REPLACE, .expected = &expected, .rename = rename);
}

static void the_format_is_fixed(void **state)
{
    static const char EXPECTED[] = "\1"
                                   "f\350\1\1\4\0\0\0\0\0\0\0"
                                   "fnew\n"
                                   "\0\0\0\0\0\0\0\0\0\0\0\0";
    (void)state;
    PACK(PATHS("in//d/./f"));
    assert_true(bytes_equal(buffer_view(&packed), bytes_of(EXPECTED, sizeof EXPECTED - 1)));
}

static void a_copy_packs_to_the_same_bytes(void **state)
{
    (void)state;
    PACK(PATHS("in/d.x", "in/d/", "in/d"));
    const struct content_ref ref = content_ref_of(buffer_view(&packed));
    assert_string_equal(UNPACK(ARCHIVE_CREATE), "");
    SHELL("diff -r in out && test -L out/d/e/l && test $(stat -c %a out/d/f) = 750 && touch -d 2001-01-01 "
          "out/d/f");
    PACK(PATHS("out/."));
    assert_true(content_ref_matches(&ref, buffer_view(&packed)));
}

static void globs_keep_their_paths(void **state)
{
    (void)state;
    AUTO_FREE char *absolute = print_new("%s/in/*/f", root);
    assert_string_equal(PACK(PATHS("./in/*.x", "in/d/e/*", "in/d/*", "in/.*", "none/*", "in/d/./f", absolute),
                             .is_globs = true),
                        "");
    assert_string_equal(UNPACK(ARCHIVE_CREATE), "");
    LISTS("d d/f f in in/d in/d.x in/d/e in/d/e/l in/d/f");
}

static void two_stars_enter_no_link_or_hidden_folder(void **state)
{
    (void)state;
    SHELL("mkdir in/.h && touch f in/.h/f in/d/e/f && ln -s d in/link");
    PACK(PATHS("**/f"), .is_globs = true);
    assert_string_equal(download("**/f", NULL), "");
    LISTS("f in in/d in/d/e in/d/e/f in/d/f");
    assert_string_equal(download("**/g", NULL), "f: this file was not requested");
    assert_string_equal(download("./$KATYDID_NODE$KATYDID_JOB/f", NULL), "f: this file was not requested");
}

static void zeros_and_holes_give_the_same_archive(void **state)
{
    (void)state;
    SHELL("for n in 5000 20000 3000000; do truncate -s $n f && echo x >>f; done && truncate -s 3100000 f && "
          "cat <f | cat >in/f");
    PACK(PATHS("f"));
    const struct content_ref ref = content_ref_of(buffer_view(&packed));
    PACK(PATHS("in/f"));
    assert_true(content_ref_matches(&ref, buffer_view(&packed)) && packed.size < 4 * 4096);
    for (int i = 0; i < 2; i++)
        assert_string_equal(UNPACK(ARCHIVE_KEEP), "");
    SHELL("cmp f out/f && echo x | dd of=out/f seek=2000 conv=notrunc status=none");
    assert_non_null(strstr(UNPACK(ARCHIVE_KEEP), "f: a different file"));
}

static void bad_sources_are_named(void **state)
{
    (void)state;
    SHELL("mkfifo pipe && : >f");
    assert_string_equal(PACK(PATHS("none")), "none: No such file or directory");
    assert_string_equal(PACK(PATHS(".")), "pipe: not a regular file, folder or link");
    assert_non_null(strstr(PACK(PATHS("/proc/version")), "as in /proc or /sys"));
    if (access("/sys/class/net/lo/mtu", R_OK) == 0)
        assert_non_null(strstr(PACK(PATHS("/sys/class/net/lo/mtu")), "as in /proc or /sys"));
    assert_string_equal(PACK(PATHS("in/d/e"), .is_globs = true),
                        "in/d/e/l: the link leads out of its folder");
    assert_string_equal(PACK(PATHS("in/d/e/l")), "");
    assert_string_equal(PACK(PATHS("in/../f*"), .is_globs = true),
                        "in/../f: the path leads out of its folder");
    assert_non_null(strstr(PACK(PATHS("f", "in/d/f")), "the same name"));
    meanwhile = "echo more >>in/d/f";
    assert_string_equal(PACK(PATHS("in")), "in/d/f: changed while it was read; try again");
    SHELL("echo new >in/d/f");
    CLEANUP(buffer_deinit) struct buffer sizes = {0};
    assert_string_equal(PACK(PATHS("in"), .sizes = &sizes), "");
    const struct content_ref first = content_ref_of(buffer_view(&packed));
    PACK(PATHS("in"), .sizes = &sizes);
    assert_true(content_ref_matches(&first, buffer_view(&packed)));
}

static bool add_to_file(void *context, struct bytes data)
{
    return write(*(int *)context, data.data, data.size) == (ssize_t)data.size && add(&packed, data);
}

static void a_snapshot_keeps_a_log_but_no_rewritten_file(void **state)
{
    (void)state;
    static const char *const CASES[][2] = {{"echo more >>in/d/f", "new"},
                                           {"echo NEW and more 1<>in/d/f", NULL},
                                           {"echo NEW 1<>in/d/f && touch -d 2001-01-01 in/d/f", NULL},
                                           {": >in/d/f", NULL}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        SHELL("echo new >in/d/f && echo other >in/d/g && rm -rf out/* snapshot");
        meanwhile = CASES[i][0];
        int snapshot = open("snapshot", O_RDWR | O_CREAT, 0600);
        struct archive_source source = {PATHS("in/d/f", "in/d/g"), .may_omit = true, .snapshot = &snapshot};
        assert_true(archive_pack(&source, add_to_file, &snapshot));
        close(snapshot);
        assert_string_equal(source.error, CASES[i][1] ? "" : "in/d/f: changed while it was read; try again");
        buffer_clear(&packed);
        assert_int_equal(file_load("snapshot", 4096, &packed), 0);
        assert_string_equal(UNPACK(ARCHIVE_CREATE), "");
        SHELL("test $(cat out/g) = other");
        assert_int_equal(system("test \"$(cat out/f 2>&1)\" = new") == 0, CASES[i][1] != NULL);
        assert_int_equal(access("out/f", F_OK) == 0, CASES[i][1] != NULL);
    }
}

static void forge(uint8_t type, const char *name, const char *data)
{
    buffer_clear(&packed);
    buffer_add(&packed, (uint8_t[]){1, type, 0, 0, (uint8_t)strlen(name)}, 5);
    buffer_add_u64(&packed, strlen(data));
    buffer_add_format(&packed, "%s%s", name, data);
    buffer_add(&packed, (uint8_t[12]){0}, 12);
}

static void nothing_leaves_the_folder(void **state)
{
    static const char *const ENTRIES[][3] = {
        {"f", "../x", ""}, {"d", "..", ""}, {"l", "x", "/etc"}, {"l", "x", "./.."}, {"l", "x", "self/.."}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(ENTRIES); i++) {
        forge((uint8_t)*ENTRIES[i][0], ENTRIES[i][1], ENTRIES[i][2]);
        assert_non_null(strstr(UNPACK(ARCHIVE_REPLACE), "leads out of its folder"));
    }
    forge('c', "x", "");
    assert_string_equal(UNPACK(ARCHIVE_REPLACE), "x: not a regular file, folder or link");
    forge('f', ".profile", "");
    assert_string_equal(download("*", NULL), ".profile: this file was not requested");
    assert_string_equal(download("/srv/pi[12]/.profile", NULL), ".profile: this file was not requested");
    assert_string_equal(download("pi?/./.profile", NULL), ".profile: this file was not requested");
    LISTS("");
    SHELL("ln -s .. out/d");
    PACK(PATHS("in/d"));
    assert_string_equal(UNPACK(ARCHIVE_REPLACE), "d: a file or link has the name of this folder");
}

static void a_node_cannot_send_what_is_excluded(void **state)
{
    (void)state;
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    static const char *const EXCLUDES[] = {"f", "/f", "d/f", "e/", "*\n!d\n!/f"};
    struct expected_files expected = {0};
    expected_add(&expected, "in/./d", &arena);
    for (size_t i = 0; i < COUNT_OF(EXCLUDES); i++) {
        expected.excludes = EXCLUDES[i];
        assert_string_equal(PACK(PATHS("in/./d"), .is_globs = true, .excludes = EXCLUDES[i]), "");
        assert_string_equal(UNPACK(ARCHIVE_REPLACE, .expected = &expected), "");
        assert_string_equal(PACK(PATHS("in/./d"), .is_globs = true), "");
        assert_non_null(strstr(UNPACK(ARCHIVE_REPLACE, .expected = &expected), "was not requested"));
    }
}

static void what_a_pattern_collects_is_expected(void **state)
{
    static const char *const PATTERNS[] = {"in",         "in/.",       "./in/d/",    "in/*/f",
                                           "in/./d/f",   "in/[d]/./f", "in/*/./e/l", "in/[x]/f",
                                           "in/[x]/./?", "in/**/f",    "in/**",      "in/**/**/e/*"};
    (void)state;
    SHELL("mkdir 'in/[x]' && : >'in/[x]/f' && ln -sf l in/d/e/l");
    for (size_t i = 0; i < 2 * COUNT_OF(PATTERNS); i++) {
        AUTO_FREE char *pattern = print_new("%s%s%s", i % 2 ? root : "", i % 2 ? "/" : "", PATTERNS[i / 2]);
        assert_string_equal(PACK(PATHS(pattern), .is_globs = true), "");
        assert_string_equal(download(pattern, NULL), "");
    }
    PACK(PATHS("in/d.x"));
    assert_string_equal(download("$KATYDID_FILES/in/${KATYDID_NODE}.x", NULL), "");
}

static void nothing_else_is_downloaded(void **state)
{
    (void)state;
    PACK(PATHS("in/d"));
    assert_string_equal(download("d/*.csv", NULL), "d/e: this file was not requested");
    assert_string_equal(download("/var/log", "new"), "new: this file was not requested");
    forge('f', "x", "");
    assert_string_equal(download("x/*", NULL), "x: this file was not requested");
    forge('l', "x.log", ".profile");
    assert_string_equal(download("/var/x.log", NULL), "x.log: this link was not requested");
    assert_string_equal(download("[x].log", "new"), "new: the link leads out of its folder");
    assert_string_equal(download("*.log", NULL), "");
    SHELL("rm in/d.x && ln -s ../.profile in/d/out");
    PACK(PATHS("in/."));
    assert_string_equal(download("d", NULL), "");
    LISTS("d d/e d/e/l d/f");
}

static void a_link_leads_only_to_what_came_with_it(void **state)
{
    (void)state;
    SHELL("mkdir in/own out/own && : >out/own/key && ln -s own out/alias && cd in && ln -s own/key file && "
          "ln -s own folder && ln -s alias/key via && ln -s later early && ln -s .. d/up && "
          "ln -s b/e/l a && ln -s d b");
    PACK(PATHS("in/."));
    for (int i = 0; i < 2; i++) {
        assert_string_equal(download(".", NULL), "");
        LISTS("a alias b d d.x d/e d/e/l d/f own own/key");
    }
    forge('l', "b", "own"); // would redirect `a`
    assert_string_equal(download(".", NULL), "");
    SHELL("grep -q new out/a");
}

static void nothing_is_listed_behind_a_refused_link(void **state)
{
    static const char *const PATTERNS[] = {"tmp/l/.", "tmp/l/*", "tmp/*/*/*", "tmp/l/none*", "tmp/*/none"};
    (void)state;
    SHELL("mkdir -m 777 tmp && mkdir -p private/marker/marker && ln -s ../private tmp/l");
    for (size_t i = 0; i < COUNT_OF(PATTERNS); i++) {
        assert_non_null(strstr(PACK(PATHS(PATTERNS[i]), .is_globs = true), "another user"));
        assert_null(strstr(error, "marker"));
        assert_int_equal(packed.size, 0);
        assert_true(archive_has_match(PATTERNS[i]));
    }
}

static void the_paths_of_a_record_are_printed_only_with_content(void **state)
{
    CLEANUP(buffer_deinit) struct buffer yaml = {0};
    struct definition job = {.files = {.sources = (const char *[]){"marker"}, .source_count = 1}};
    (void)state;
    job_files_print_paths(&yaml, &job);
    assert_int_equal(yaml.size, 0);
    job.files.attached.size_bytes = 1;
    job_files_print_paths(&yaml, &job);
    assert_true(bytes_equal(buffer_view(&yaml), bytes_of_text("[marker]")));
}

static void a_confined_process_writes_only_in_its_folder(void **state)
{
    enum { LANDLOCK_CREATE_RULESET = 444 };
    const bool has_landlock = syscall(LANDLOCK_CREATE_RULESET, NULL, 0, 1) > 0;
    int status;
    (void)state;
    PACK(PATHS("in/d"));
    if (fork() == 0)
        _exit(confine_writes(open("out", O_RDONLY)) || *UNPACK(ARCHIVE_REPLACE) ||
              (open("in/d/f", O_WRONLY) < 0) != has_landlock || (unlink("in/d.x") < 0) != has_landlock);
    assert_true(wait(&status) > 0 && status == 0);
}

static void holes_survive_a_late_difference(void **state)
{
    (void)state;
    buffer_add(&packed, (uint8_t[]){1, 's', 0244, 1, 1}, 5);
    buffer_add_u64(&packed, 4000001);
    for (size_t i = 0; i < 2; i++) {
        buffer_add_u8(&packed, 'f'); // the name, and then the data
        buffer_add_u64(&packed, 2000000);
        buffer_add_u64(&packed, !i);
    }
    buffer_add(&packed, (uint8_t[12]){0}, 12);
    SHELL("truncate -s 2MB f && printf f >>f && truncate -s +2MB f && head -c 4MB f >out/f && echo >>out/f");
    assert_string_equal(UNPACK(ARCHIVE_REPLACE), "");
    assert_string_equal(UNPACK(ARCHIVE_KEEP), "");
    SHELL("cmp f out/f && test $(stat -c %b out/f) -lt 1000");
}

static void the_holes_from_a_node_are_limited(void **state)
{
    (void)state;
    SHELL("truncate -s 33G a b");
    PACK(PATHS("a", "b"));
    assert_non_null(strstr(download("*", NULL), "b: the sparse files exceed"));
    LISTS("a");
    assert_string_equal(UNPACK(ARCHIVE_REPLACE, .is_signed = true), "");
}

static void a_folder_replaces_only_a_requested_file(void **state)
{
    (void)state;
    SHELL(": >out/d");
    PACK(PATHS("in/d"));
    assert_non_null(strstr(download("**/f", NULL), "d: a file or link has the name"));
    assert_non_null(strstr(download("d", "d"), "d: a file or link has the name"));
    assert_non_null(strstr(UNPACK(ARCHIVE_KEEP), "d: a file or link has the name"));
    assert_string_equal(download("d", NULL), "");
}

static void an_existing_file_survives_every_failure(void **state)
{
    (void)state;
    SHELL("echo old >out/f && chmod 600 out/f");
    PACK(PATHS("in/d/f"));
    assert_non_null(strstr(UNPACK(ARCHIVE_KEEP), "f: a different file"));
    packed.size -= 13;
    assert_string_equal(UNPACK(ARCHIVE_REPLACE), "f: the archive is incomplete");
    int status;
    if (fork() == 0) { // a write fails, and then a signal interrupts another unpacking
        signal(SIGXFSZ, SIG_IGN);
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){2, 2});
        if (strcmp(UNPACK(ARCHIVE_REPLACE), "f: File too large") != 0)
            _exit(1);
        rename_batch_handle_signals();
        archive_unpack(
            &(struct archive_target){.directory = open("out", O_RDONLY), .policy = ARCHIVE_REPLACE},
            bytes_of(packed.data, packed.size - 2));
        _exit(raise(SIGTERM));
    }
    assert_true(wait(&status) > 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
    LISTS("f");
    SHELL("grep -q old out/f");
    packed.size += 13;
    assert_string_equal(UNPACK(ARCHIVE_REPLACE), "");
    assert_string_equal(UNPACK(ARCHIVE_KEEP), "");
    SHELL("grep -q new out/f && test $(stat -c %a out/f) = 600");
}

static void only_a_link_gets_the_owner_of_a_link(void **state)
{
    (void)state;
    const struct install_options options = {.has_user = true, .user = geteuid()};
    assert_int_equal(install_set_link_owner(&options, AT_FDCWD, "in/d/e/l"), 0);
    assert_int_equal(install_set_link_owner(&options, AT_FDCWD, "in/d/e"), -EAGAIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_link_gets_the_owner_of_a_link, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_format_is_fixed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_copy_packs_to_the_same_bytes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(globs_keep_their_paths, set_up, tear_down),
        cmocka_unit_test_setup_teardown(two_stars_enter_no_link_or_hidden_folder, set_up, tear_down),
        cmocka_unit_test_setup_teardown(zeros_and_holes_give_the_same_archive, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bad_sources_are_named, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_snapshot_keeps_a_log_but_no_rewritten_file, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_leaves_the_folder, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_a_pattern_collects_is_expected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_node_cannot_send_what_is_excluded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_else_is_downloaded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_link_leads_only_to_what_came_with_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_is_listed_behind_a_refused_link, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_paths_of_a_record_are_printed_only_with_content, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_confined_process_writes_only_in_its_folder, set_up, tear_down),
        cmocka_unit_test_setup_teardown(holes_survive_a_late_difference, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_holes_from_a_node_are_limited, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_folder_replaces_only_a_requested_file, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_existing_file_survives_every_failure, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
