// test_append_log.c - tests of the append-only log: torn writes, bit flips, replacement and a full disk.
#include "node/runner/disk/append_log.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/os/disk_reserve_file.h"
#include "tests/unit/support/support_dir.h"

struct world {
    char path[SUPPORT_DIR_SIZE];
    int directory;
};

static int set_up(void **state)
{
    struct world *world = base_alloc(1, sizeof *world);
    support_dir_make(world->path);
    world->directory = open(world->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    *state = world;
    return world->directory < 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;
    close(world->directory);
    support_dir_remove(world->path);
    free(world);
    return 0;
}

// Collects entries as "a,b,c,".
static void collect(void *context, struct bytes payload)
{
    struct buffer *seen = context;
    buffer_add(seen, payload.data, payload.size);
    buffer_add_u8(seen, ',');
}

static void open_log(struct world *world, struct append_log *log, struct buffer *seen)
{
    assert_int_equal(append_log_open(log, world->directory, "log", collect, seen), 0);
}

static void append(struct append_log *log, const char *text)
{
    assert_int_equal(append_log_append(log, bytes_of_text(text)), 0);
}

static bool seen_is(const struct buffer *seen, const char *text)
{
    return bytes_equal(buffer_view(seen), bytes_of_text(text));
}

// Writes three entries. Returns the file's content and stores the end offsets of the header and each entry.
static struct buffer write_three(struct world *world, size_t ret_ends[4])
{
    struct append_log log;
    struct buffer seen = {0}, file = {0};
    open_log(world, &log, &seen);
    ret_ends[0] = (size_t)log.size_bytes;
    const char *const texts[3] = {"first", "second", "third one"};
    for (int i = 0; i < 3; i++) {
        append(&log, texts[i]);
        ret_ends[i + 1] = (size_t)log.size_bytes;
    }
    assert_int_equal(append_log_sync(&log), 0);
    uint8_t content[4096];
    ssize_t size = pread(log.fd, content, (size_t)log.size_bytes, 0);
    buffer_add(&file, content, (size_t)size);
    append_log_close(&log);
    buffer_deinit(&seen);
    return file;
}

static void put_file(struct world *world, struct bytes content)
{
    int fd = openat(world->directory, "log", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, content.data, content.size), content.size);
    close(fd);
}

static void appended_entries_are_read_back(void **state)
{
    struct append_log log;
    struct buffer seen = {0};
    size_t ends[4];
    struct buffer file = write_three(*state, ends);
    open_log(*state, &log, &seen);
    assert_true(seen_is(&seen, "first,second,third one,"));
    assert_int_equal(log.torn_bytes, 0);
    assert_int_equal(log.damaged_bytes, 0);
    append(&log, "fourth");
    append_log_close(&log);
    buffer_clear(&seen);
    open_log(*state, &log, &seen);
    assert_true(seen_is(&seen, "first,second,third one,fourth,"));
    append_log_close(&log);
    buffer_deinit(&seen);
    buffer_deinit(&file);
}

static const char *whole_entries(size_t size, const size_t ends[4])
{
    return size >= ends[3]   ? "first,second,third one,"
           : size >= ends[2] ? "first,second,"
           : size >= ends[1] ? "first,"
                             : "";
}

static void a_tail_torn_at_any_byte_costs_only_the_torn_entry(void **state)
{
    size_t ends[4];
    struct buffer file = write_three(*state, ends);
    for (size_t size = 0; size <= file.size; size++)
        for (int zeroes = 0; zeroes <= 1; zeroes++) { // with and without trailing zeroes
            struct append_log log;
            struct buffer seen = {0}, torn = {0};
            buffer_add(&torn, file.data, size);
            for (int i = 0; zeroes && size >= ends[0] && i < 300; i++)
                buffer_add_u8(&torn, 0);
            put_file(*state, buffer_view(&torn));
            open_log(*state, &log, &seen);
            assert_true(seen_is(&seen, whole_entries(size, ends)));
            assert_int_equal(log.damaged_bytes, 0);
            bool on_border =
                size == 0 || size == ends[0] || size == ends[1] || size == ends[2] || size == ends[3];
            if (!zeroes)
                assert_int_equal(log.torn_bytes > 0, !on_border);
            append(&log, "after");
            append_log_close(&log);
            buffer_clear(&seen);
            open_log(*state, &log, &seen);
            assert_memory_equal(seen.data + seen.size - 6, "after,", 6);
            assert_int_equal(log.torn_bytes + log.damaged_bytes, 0);
            append_log_close(&log);
            buffer_deinit(&seen);
            buffer_deinit(&torn);
        }
    buffer_deinit(&file);
}

static void a_flipped_bit_costs_only_the_entry_it_is_in(void **state)
{
    size_t ends[4];
    struct buffer file = write_three(*state, ends);
    const char *const left[3] = {"second,third one,", "first,third one,", "first,second,"};
    for (size_t bit = ends[0] * 8; bit < ends[3] * 8; bit++) {
        struct append_log log;
        struct buffer seen = {0};
        file.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        put_file(*state, buffer_view(&file));
        open_log(*state, &log, &seen);
        int hit = bit / 8 < ends[1] ? 0 : bit / 8 < ends[2] ? 1 : 2;
        assert_true(seen_is(&seen, left[hit]));
        assert_true(log.torn_bytes + log.damaged_bytes > 0);
        assert_int_equal(log.torn_bytes > 0, hit == 2);
        append_log_close(&log);
        buffer_deinit(&seen);
        file.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    buffer_deinit(&file);
}

static void damaged_header_is_reported_until_it_is_repaired(void **state)
{
    const int directory = ((struct world *)*state)->directory;
    struct append_log log;
    put_file(*state, bytes_of_text("not the header of a log"));
    for (uint64_t round = 0, size_bytes = 0; round < 2; round++) {
        assert_int_equal(append_log_open(&log, directory, "log", NULL, NULL), 0);
        assert_true(!round || log.size_bytes == size_bytes);
        assert_int_equal(append_log_append(&log, bytes_of_text("kept")), 0);
        size_bytes = log.size_bytes;
        assert_int_equal(append_log_repair(&log), round == 0);
        append_log_close(&log);
    }
}

static void write_kept(void *context, struct append_log *fresh)
{
    (void)context;
    append_log_append_buffered(fresh, bytes_of_text("kept"));
}

static void replace_keeps_new_entries_and_allows_appends(void **state)
{
    struct append_log log;
    struct buffer seen = {0};
    size_t ends[4];
    struct buffer file = write_three(*state, ends);
    open_log(*state, &log, &seen);
    assert_int_equal(append_log_replace(&log, write_kept, NULL), 0);
    append(&log, "more");
    append_log_close(&log);
    buffer_clear(&seen);
    open_log(*state, &log, &seen);
    assert_true(seen_is(&seen, "kept,more,"));
    append_log_close(&log);
    buffer_deinit(&seen);
    buffer_deinit(&file);
}

static void a_failed_replacement_changes_nothing(void **state)
{
    struct append_log log;
    struct buffer seen = {0};
    size_t ends[4];
    struct buffer file = write_three(*state, ends);
    struct rlimit limit;
    struct stat status;
    open_log(*state, &log, &seen);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    signal(SIGXFSZ, SIG_IGN);
    const struct rlimit within_first_entry = {20, limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &within_first_entry), 0);
    int outcome = append_log_replace(&log, write_kept, NULL);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_int_equal(outcome, -EFBIG);
    append(&log, "more");
    append_log_close(&log);
    buffer_clear(&seen);
    open_log(*state, &log, &seen);
    assert_true(seen_is(&seen, "first,second,third one,more,"));
    assert_int_equal(fstatat(((struct world *)*state)->directory, "log.new", &status, 0), -1);
    append_log_close(&log);
    buffer_deinit(&seen);
    buffer_deinit(&file);
}

static void appends_use_preallocated_space(void **state)
{
    struct append_log log;
    struct buffer seen = {0};
    struct stat before, after;
    open_log(*state, &log, &seen);
    append(&log, "x");
    assert_int_equal(fstat(log.fd, &before), 0);
    assert_true(before.st_blocks * 512 > 32768);
    for (int i = 0; i < 1000; i++)
        append(&log, "another one");
    assert_int_equal(fstat(log.fd, &after), 0);
    assert_int_equal(before.st_blocks, after.st_blocks);
    append_log_close(&log);
    buffer_deinit(&seen);
}

// Runs in a child process on its own tmpfs. Returns 0 on success, or 99 if mounting is not permitted.
static int fill_a_small_disk(struct world *world)
{
    struct append_log log;
    struct buffer seen = {0};
    const struct bytes entry = {(const uint8_t[60000]){1}, 60000};
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("tmpfs", world->path, "tmpfs", 0, "size=8m") != 0)
        return 99;
    int directory = open(world->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), null = open("/dev/null", O_WRONLY);
    dup2(null, STDERR_FILENO);
    if (append_log_open(&log, directory, "log", collect, &seen) != 0)
        return 1;
    if (!reserve_file_make(directory, 1 << 20))
        return 2;
    int r = 0;
    while (r == 0 && faccessat(directory, RESERVE_FILE_NAME, F_OK, 0) == 0 && log.size_bytes < 16u << 20)
        r = append_log_append(&log, entry);
    if (r != 0 || faccessat(directory, RESERVE_FILE_NAME, F_OK, 0) == 0)
        return 3; // the append that hit the full disk should have used the reserve file
    while (r == 0)
        r = append_log_append(&log, entry);
    uint64_t size = log.size_bytes;
    if (r != -ENOSPC || append_log_append(&log, bytes_of_text("small")) != 0 || log.size_bytes <= size)
        return 4; // a small entry should still fit in the preallocated space
    return 0;
}

static void full_disk_releases_the_reserve_file(void **state)
{
    int status;
    pid_t child = fork();
    if (child == 0)
        _exit(fill_a_small_disk(*state));
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == 99) {
        print_message("needs permission to mount a tmpfs\n");
        skip();
    }
    assert_int_equal(WEXITSTATUS(status), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(appended_entries_are_read_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_tail_torn_at_any_byte_costs_only_the_torn_entry, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_flipped_bit_costs_only_the_entry_it_is_in, set_up, tear_down),
        cmocka_unit_test_setup_teardown(damaged_header_is_reported_until_it_is_repaired, set_up, tear_down),
        cmocka_unit_test_setup_teardown(replace_keeps_new_entries_and_allows_appends, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failed_replacement_changes_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(appends_use_preallocated_space, set_up, tear_down),
        cmocka_unit_test_setup_teardown(full_disk_releases_the_reserve_file, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
