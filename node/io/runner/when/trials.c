#include "node/io/runner/when/trials.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/io/clock.h"
#include "proto/reason.h"

struct trials_item {
    struct run_id id;
    struct starters_item *starting; // borrowed; NULL once that is done
    pid_t pid;                      // 0: not yet, or no more
    bool is_late;                   // its time was up
    uint64_t until_ms;              // monotonic: it is killed then, or its answer forgotten
    struct reason failure;          // "": none
    bool is_told;
};

static bool is_over(const struct trials_item *item)
{
    return !item->starting && !item->pid;
}

static void stop(const struct trials_item *item)
{
    if (item->starting)
        starters_give_up(item->starting);
    else if (item->pid)
        kill(-item->pid, SIGKILL);
}

void trials_deinit(struct trials *trials)
{
    for (size_t i = 0; i < trials->count; i++)
        stop(&trials->items[i]);
    free(trials->items);
    *trials = (struct trials){0};
}

struct run_id trials_id(const struct run_id *run, const struct hash *definition)
{
    struct run_id id = *run;
    for (size_t i = 0; i < MIN_OF(sizeof id.b, sizeof definition->b); i++)
        id.b[i] ^= definition->b[i];
    return id;
}

static struct trials_item *find(const struct trials *trials, const struct run_id *id)
{
    return FIND_BY(trials->items, trials->count, id, id);
}

static struct trials_item *find_pid(const struct trials *trials, pid_t pid)
{
    return FIND_BY(trials->items, trials->count, pid, &pid);
}

void trials_tick(struct trials *trials, uint64_t now_ms)
{
    for (size_t i = trials->count; i-- > 0;) {
        struct trials_item *item = &trials->items[i];
        if (now_ms < item->until_ms)
            continue;
        if (is_over(item)) {
            *item = trials->items[--trials->count];
            continue;
        }
        item->is_late = true;
        item->failure = reason_make(REASON_CONDITION_TIMEOUT, TRIALS_LIMIT_MS);
        stop(item);
    }
}

int trials_ask(struct trials *trials, const struct run_id *id, uint64_t now_ms, struct reason *ret_reason)
{
    trials_tick(trials, now_ms);
    struct trials_item *item = find(trials, id);
    if (!item)
        return trials->count < TRIALS_COUNT_MAX ? TRIALS_UNKNOWN : TRIALS_OPEN;
    if (!is_over(item) && !item->is_late) // what hangs in the kernel may outlive its KILL
        return TRIALS_OPEN;
    if (!item->failure.packed[0]) {
        *item = trials->items[--trials->count];
        return 0;
    }
    if (!item->is_told)
        item->until_ms = now_ms + TRIALS_REST_MS;
    item->is_told = true;
    *ret_reason = item->failure;
    return TRIALS_FAILED;
}

static void end(struct trials_item *item)
{
    item->pid = 0;
    item->until_ms = clock_now_ms() + (item->is_told ? TRIALS_REST_MS : TRIALS_KEEP_MS);
}

static void end_unstarted(struct trials_item *item, const char *why)
{
    item->failure = reason_make(REASON_CONDITION_NOT_STARTED, why);
    end(item);
}

void trials_begin(struct trials *trials, struct starters *starters, const struct run_id *id,
                  const struct spawn_request *request)
{
    struct trials_item *item = APPEND(trials->items, trials->count, trials->capacity);
    *item = (struct trials_item){.id = *id, .until_ms = clock_now_ms() + TRIALS_LIMIT_MS};
    struct spawn_pipes pipes;
    if (spawn_open_silence(&pipes))
        item->starting = starters_add(starters, id, request, &pipes);
    else
        end_unstarted(item, reason_make(REASON_START_ERROR, strerror(errno)).packed);
}

bool trials_settle(struct trials *trials, const struct starters_done *done)
{
    struct trials_item *item = find(trials, &done->run);
    if (!item)
        return false;
    item->starting = NULL;
    if (done->is_started)
        item->pid = done->pid;
    else
        end_unstarted(item, done->reason.packed);
    return true;
}

bool trials_has(const struct trials *trials, pid_t pid)
{
    return find_pid(trials, pid) != NULL;
}

bool trials_reap(struct trials *trials, pid_t pid)
{
    struct trials_item *item = find_pid(trials, pid);
    int status = 0;
    if (!item)
        return false;
    stop(item); // until it is reaped the number of its group is nobody else's
    if (waitpid(pid, &status, 0) != pid)
        return true;
    if (!item->is_late && WIFSIGNALED(status))
        item->failure = reason_make(REASON_CONDITION_SIGNAL, WTERMSIG(status));
    else if (!item->is_late && WEXITSTATUS(status))
        item->failure = reason_make(REASON_CONDITION_EXIT, WEXITSTATUS(status));
    end(item);
    return true;
}
