// test_watchers_supervisor.c - tests how the runner supervises its file watcher processes.
#include "node/runner/watch/watchers_supervisor.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static void a_watcher_whose_pipe_closes_before_it_is_reaped_backs_off(void **state)
{
    struct watchers storage, *watches = &storage;
    int ends[2];
    (void)state;
    assert_int_equal(pipe(ends), 0);
    struct children children = {0};
    struct children_entry watcher = {.table = &children, .state = CHILDREN_SUPERVISED, .report.pid = 2};
    close(ends[1]);
    watchers_init(watches, NULL, NULL);
    struct watchers_item *item = base_alloc(1, sizeof *item);
    *item = (struct watchers_item){.state.log.fd = -1, .watcher = &watcher, .output = ends[0]};
    *APPEND(watches->items, watches->count, watches->capacity) = item;
    watchers_read(watches);
    assert_non_null(item->watcher);
    watcher.report.phase = SUPERVISOR_DONE;
    watchers_on_change(item, &watcher);
    assert_true(item->retry_ms >= WATCHERS_RETRY_MS_MIN);
    watchers_deinit(watches);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_watcher_whose_pipe_closes_before_it_is_reaped_backs_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
