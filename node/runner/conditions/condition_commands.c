#include "node/runner/conditions/condition_commands.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "proto/reason/reason.h"

struct condition_command {
    struct run_id id;
    struct spawn_pool_item *starting; // borrowed; the pending spawn, or NULL once it is done
    pid_t pid;                        // 0 before the command starts and after it ends
    bool has_timed_out;               // the command exceeded its time limit
    uint64_t until_ms;                // monotonic time to kill the command or discard its result
    struct reason failure;            // why the condition failed, or empty
    bool is_reported;
};

static bool has_finished(const struct condition_command *item)
{
    return !item->starting && !item->pid;
}

static void stop(const struct condition_command *item)
{
    if (item->starting)
        spawn_pool_cancel(item->starting);
    else if (item->pid)
        kill(-item->pid, SIGKILL);
}

void condition_commands_deinit(struct condition_commands *commands)
{
    for (size_t i = 0; i < commands->count; i++)
        stop(&commands->items[i]);
    free(commands->items);
    *commands = (struct condition_commands){0};
}

struct run_id condition_commands_id(const struct run_id *run, const struct hash *definition)
{
    struct run_id id = *run;
    for (size_t i = 0; i < MIN_OF(sizeof id.b, sizeof definition->b); i++)
        id.b[i] ^= definition->b[i];
    return id;
}

static struct condition_command *find(const struct condition_commands *commands, const struct run_id *id)
{
    return FIND_BY(commands->items, commands->count, id, id);
}

static struct condition_command *find_pid(const struct condition_commands *commands, pid_t pid)
{
    return FIND_BY(commands->items, commands->count, pid, &pid);
}

void condition_commands_tick(struct condition_commands *commands, uint64_t now_ms)
{
    for (size_t i = commands->count; i-- > 0;) {
        struct condition_command *item = &commands->items[i];
        if (now_ms < item->until_ms)
            continue;
        if (has_finished(item)) {
            *item = commands->items[--commands->count];
            continue;
        }
        item->has_timed_out = true;
        item->failure = reason_make(REASON_CONDITION_TIMEOUT, CONDITION_COMMANDS_LIMIT_MS);
        stop(item);
    }
}

int condition_commands_poll(struct condition_commands *commands, const struct run_id *id, uint64_t now_ms,
                            struct reason *ret_reason)
{
    condition_commands_tick(commands, now_ms);
    struct condition_command *item = find(commands, id);
    if (!item)
        return commands->count < CONDITION_COMMANDS_COUNT_MAX ? CONDITION_COMMANDS_UNKNOWN
                                                              : CONDITION_COMMANDS_PENDING;
    // A command that has timed out counts as failed without waiting for it to exit, because it may be stuck
    // in the kernel despite SIGKILL.
    if (!has_finished(item) && !item->has_timed_out)
        return CONDITION_COMMANDS_PENDING;
    if (!item->failure.packed[0]) {
        *item = commands->items[--commands->count];
        return 0;
    }
    if (!item->is_reported)
        item->until_ms = now_ms + CONDITION_COMMANDS_RETRY_MS;
    item->is_reported = true;
    *ret_reason = item->failure;
    return CONDITION_COMMANDS_FAILED;
}

static void finish(struct condition_command *item)
{
    item->pid = 0;
    item->until_ms =
        clock_now_ms() + (item->is_reported ? CONDITION_COMMANDS_RETRY_MS : CONDITION_COMMANDS_KEEP_MS);
}

static void fail_start(struct condition_command *item, const char *why)
{
    item->failure = reason_make(REASON_CONDITION_NOT_STARTED, why);
    finish(item);
}

void condition_commands_start(struct condition_commands *commands, struct spawn_pool *pool,
                              const struct run_id *id, const struct spawn_request *request)
{
    struct condition_command *item = APPEND(commands->items, commands->count, commands->capacity);
    *item = (struct condition_command){.id = *id, .until_ms = clock_now_ms() + CONDITION_COMMANDS_LIMIT_MS};
    struct spawn_pipes pipes;
    if (spawn_open_null(&pipes))
        item->starting = spawn_pool_add(pool, id, request, &pipes);
    else
        fail_start(item, reason_make(REASON_START_ERROR, strerror(errno)).packed);
}

bool condition_commands_spawned(struct condition_commands *commands, const struct spawn_pool_result *done)
{
    struct condition_command *item = find(commands, &done->run);
    if (!item)
        return false;
    item->starting = NULL;
    if (done->is_started)
        item->pid = done->pid;
    else
        fail_start(item, done->reason.packed);
    return true;
}

bool condition_commands_has(const struct condition_commands *commands, pid_t pid)
{
    return find_pid(commands, pid) != NULL;
}

bool condition_commands_reap(struct condition_commands *commands, pid_t pid)
{
    struct condition_command *item = find_pid(commands, pid);
    int status = 0;
    if (!item)
        return false;
    stop(item); // kill the group before reaping its leader, while the group id cannot be reused
    if (waitpid(pid, &status, 0) != pid)
        return true;
    if (!item->has_timed_out && WIFSIGNALED(status))
        item->failure = reason_make(REASON_CONDITION_SIGNAL, WTERMSIG(status));
    else if (!item->has_timed_out && WEXITSTATUS(status))
        item->failure = reason_make(REASON_CONDITION_EXIT, WEXITSTATUS(status));
    finish(item);
    return true;
}
