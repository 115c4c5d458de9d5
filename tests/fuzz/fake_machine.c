#include "tests/fuzz/fake_machine.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/os/process_log.h"
#include "node/runner/exec/resource_limits_and_freeze.h"
#include "node/runner/exec/spawn_pool.h"
#include "tests/fuzz/script.h"
#include "tests/unit/support/support_records.h"

// Declares a replacement and begins its definition.
#define REPLACE(signature)                                                                                   \
    signature;                                                                                               \
    signature

enum { UPTIME_MS = 1000 };

struct spawn_pool_item {
    enum { ITEM_PREPARED, ITEM_SUBMITTED, ITEM_COLLECTED } state;
    struct run_id run;
    struct spawn_pipes pipes;
    bool is_executed;
};

static _Atomic uint32_t elapsed_ms;                         // sensor threads read the clocks too
static struct spawn_pool_item items[SCRIPT_STEP_COUNT_MAX]; // a step causes at most one spawn
static int item_count;

void fake_machine_reset(void)
{
    for (int i = 0; i < item_count; i++)
        assert(items[i].state == ITEM_COLLECTED);
    item_count = 0;
    elapsed_ms = 0;
}

// --- clocks and the log ---

void fake_machine_advance(uint64_t by_ms)
{
    elapsed_ms += (uint32_t)MIN_OF(by_ms, (uint64_t)UINT32_MAX / SCRIPT_STEP_COUNT_MAX);
}

REPLACE(uint64_t __wrap_clock_now_ms(void))
{
    return UPTIME_MS + (uint64_t)elapsed_ms;
}

REPLACE(uint64_t __wrap_clock_boottime_ns(void))
{
    return __wrap_clock_now_ms() * 1000000;
}

REPLACE(int64_t __wrap_clock_wall_ms(void))
{
    return SUPPORT_WALL_MS + elapsed_ms;
}

REPLACE(void __wrap_process_log(enum effect_level level, const char *format, ...))
{
    (void)format;
    assert(level != EFFECT_ERROR); // only a fault of the machine is an error
}

// --- system calls ---

REPLACE(int __wrap_kill(pid_t pid, int signal))
{
    (void)signal;
    assert(pid == FAKE_MACHINE_NETWORK_PID ||
           (-pid > FAKE_MACHINE_NETWORK_PID && -pid <= FAKE_MACHINE_NETWORK_PID + item_count));
    return 0;
}

REPLACE(pid_t __wrap_fork(void))
{
    errno = EAGAIN;
    return -1;
}

REPLACE(int __wrap_clone(void))
{
    abort();
}

REPLACE(int __wrap_execve(void))
{
    abort();
}

// The real one searches /proc for the run's processes.
REPLACE(void __wrap_run_limits_freeze(struct run_limits *limits, struct run_limits_shared *shared,
                                      const struct descendants_family *family))
{
    (void)limits;
    (void)shared;
    __wrap_kill(-family->leader, 0);
}

// --- the spawn pool ---

static struct spawn_pool_item *add_item(const struct run_id *run, const struct spawn_request *request,
                                        const struct spawn_pipes *pipes)
{
    assert(item_count < SCRIPT_STEP_COUNT_MAX && (request->is_dry_run || request->argv[0]));
    items[item_count] =
        (struct spawn_pool_item){.run = *run, .pipes = *pipes, .is_executed = !request->is_dry_run};
    return &items[item_count++];
}

REPLACE(struct spawn_pool_item *__wrap_spawn_pool_prepare(struct spawn_pool *pool, const struct run_id *run,
                                                          const struct spawn_request *request,
                                                          const struct spawn_pipes *pipes))
{
    (void)pool;
    return add_item(run, request, pipes);
}

REPLACE(void __wrap_spawn_pool_submit(struct spawn_pool_item *item))
{
    assert(item->state == ITEM_PREPARED);
    item->state = ITEM_SUBMITTED;
}

REPLACE(struct spawn_pool_item *__wrap_spawn_pool_add(struct spawn_pool *pool, const struct run_id *run,
                                                      const struct spawn_request *request,
                                                      const struct spawn_pipes *pipes))
{
    struct spawn_pool_item *item = add_item(run, request, pipes);
    (void)pool;
    item->state = ITEM_SUBMITTED;
    return item;
}

REPLACE(void __wrap_spawn_pool_cancel(struct spawn_pool_item *item))
{
    assert(item->state != ITEM_COLLECTED);
    item->is_executed = false;
}

REPLACE(void __wrap_spawn_pool_await(struct spawn_pool_item *item))
{
    assert(item->state != ITEM_COLLECTED);
}

REPLACE(bool __wrap_spawn_pool_pop(struct spawn_pool *pool, struct spawn_pool_result *ret_done))
{
    (void)pool;
    for (int i = 0; i < item_count; i++) {
        struct spawn_pool_item *item = &items[i];
        if (item->state != ITEM_SUBMITTED)
            continue;
        item->state = ITEM_COLLECTED;
        if (item->is_executed)
            (void)!write(item->pipes.output[1], "output\n", 7);
        spawn_close_writers(&item->pipes);
        *ret_done = (struct spawn_pool_result){
            .run = item->run, .is_started = item->is_executed, .pid = FAKE_MACHINE_NETWORK_PID + 1 + i};
        return true;
    }
    return false;
}
