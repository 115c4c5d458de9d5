// test_cleanup_process.c - tests that the cleanup process does its work without allocating memory.
//
// Allocations are detected only in builds with AddressSanitizer, whose allocator can deadlock after a fork.
#include "node/runner/exec/cleanup_process.h"

#include <dlfcn.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { STATUS_ALLOCATED = 9, CGROUP_COUNT = 100 };

static pid_t test_pid;

static void on_free(const volatile void *memory)
{
    (void)memory;
    if (getpid() != test_pid)
        _exit(STATUS_ALLOCATED);
}

static void on_malloc(const volatile void *memory, size_t size)
{
    (void)size;
    on_free(memory);
}

static void forbid_allocation_in_children(void)
{
    int (*install)(void (*)(const volatile void *, size_t), void (*)(const volatile void *));
    *(void **)&install = dlsym(RTLD_DEFAULT, "__sanitizer_install_malloc_and_free_hooks");
    test_pid = getpid();
    if (install)
        assert_true(install(on_malloc, on_free));
}

static void cleans_up_without_allocating(void **state)
{
    (void)state;
    // Plain directories stand in for cgroups.
    struct cgroup_tree tree = {.own = "/tmp/katydid-cleanup-XXXXXX", .prefix = "katydid-"};
    CLEANUP(children_deinit) struct children children = {0};
    struct cleanup_process cleanup = {.children = &children};
    int status = 0;
    assert_non_null(mkdtemp(tree.own));
    for (int i = 0; i < CGROUP_COUNT; i++)
        assert_true(cgroup_add(&tree));
    forbid_allocation_in_children();
    cleanup_process_open(&cleanup, &tree);
    assert_true(cleanup.pid > 0);
    close(cleanup.pipe); // as if the runner had died
    assert_int_equal(waitpid(cleanup.pid, &status, 0), cleanup.pid);
    assert_int_equal(status, 0);
    assert_int_equal(rmdir(tree.own), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(cleans_up_without_allocating)};
    signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
