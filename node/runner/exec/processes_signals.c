// processes_signals.c - stops a run at its time limit or on request: SIGTERM, then SIGKILL.
#include "node/runner/exec/supervised_processes.h"

#include <unistd.h>

static const bool ALLOWED[4][4] = {
    // Valid state transitions, indexed by [from][to].
    [PROCESSES_RUNNING] = {[PROCESSES_STOPPING] = true, [PROCESSES_KILLED] = true, [PROCESSES_ENDED] = true},
    [PROCESSES_STOPPING] = {[PROCESSES_KILLED] = true, [PROCESSES_ENDED] = true},
    [PROCESSES_KILLED] = {[PROCESSES_ENDED] = true},
};

void processes_set_state(struct processes_run *run, enum processes_state state)
{
    assert(ALLOWED[run->state][state]);
    run->state = state;
}

void processes_freeze_now(struct processes *processes, struct processes_run *run, uint64_t now_ms)
{
    const struct process_set set = children_set_of(run->child);
    run->frozen_at_ms = now_ms;
    run_limits_freeze(&run->limits, &processes->shared, &set);
}

static void freeze(struct processes *processes, struct processes_run *run, uint64_t now_ms)
{
    if (run->state != PROCESSES_RUNNING || run->is_frozen || processes_is_checking(run))
        return;
    run->is_frozen = true;
    if (run->frame.pid)
        processes_freeze_now(processes, run, now_ms);
}

static bool is_frozen_now(const struct processes_run *run)
{
    return run->is_frozen && run->frame.pid;
}

void processes_end_frozen_time(struct processes_run *run, uint64_t now_ms)
{
    uint64_t frozen_ms = is_frozen_now(run) ? now_ms - run->frozen_at_ms : 0;
    run->frame.result.frozen_ms += frozen_ms;
    run->deadline_ms += frozen_ms;
    run->is_frozen = false;
}

void processes_thaw(struct processes *processes, struct processes_run *run, uint64_t now_ms)
{
    if (is_frozen_now(run))
        run_limits_thaw(&run->limits, &processes->shared);
    processes_end_frozen_time(run, now_ms);
}

static void stop(struct processes *processes, struct processes_run *run, enum processes_cause cause,
                 uint64_t now_ms)
{
    if (run->state != PROCESSES_RUNNING)
        return;
    children_send(run->child, SUPERVISOR_TERM);
    processes_thaw(processes, run, now_ms);
    run->cause = cause;
    run->deadline_ms = now_ms + run->grace_ms;
    processes_set_state(run, PROCESSES_STOPPING);
}

static void kill_now(struct processes *processes, struct processes_run *run, enum processes_cause cause,
                     uint64_t now_ms)
{
    if (run->state != PROCESSES_RUNNING && run->state != PROCESSES_STOPPING)
        return;
    if (run->state == PROCESSES_RUNNING)
        run->cause = cause;
    processes_set_state(run, PROCESSES_KILLED);
    children_send(run->child, SUPERVISOR_KILL);
    run_limits_kill(&run->limits, &processes->shared);
    processes_thaw(processes, run, now_ms);
}

void processes_signal(struct processes *processes, struct processes_run *run, enum frame_signal signal,
                      enum processes_cause cause, uint64_t now_ms)
{
    if (run->state == PROCESSES_ENDED || (processes_is_syncing(run) && signal != FRAME_KILL))
        return;
    processes->next_check_ms = now_ms;
    switch (signal) {
    case FRAME_TERM:
        stop(processes, run, cause, now_ms);
        break;
    case FRAME_KILL:
        kill_now(processes, run, cause, now_ms);
        break;
    case FRAME_STOP:
        freeze(processes, run, now_ms);
        break;
    case FRAME_CONTINUE:
        processes_thaw(processes, run, now_ms);
        break;
    case FRAME_ABANDON:
        break;
    }
}

void processes_thaw_all(struct processes *processes, uint64_t now_ms)
{
    for (size_t i = 0; i < processes->count; i++)
        processes_signal(processes, processes->items[i], FRAME_CONTINUE, PROCESSES_NOT_STOPPED, now_ms);
}

void processes_tick(struct processes *processes, uint64_t now_ms)
{
    if (now_ms < processes->next_check_ms)
        return;
    processes->next_check_ms = UINT64_MAX;
    for (size_t i = 0; i < processes->count; i++) {
        struct processes_run *run = processes->items[i];
        if (is_frozen_now(run) || run->is_held)
            continue;
        if (run->state == PROCESSES_RUNNING && now_ms >= run->deadline_ms)
            stop(processes, run, PROCESSES_TIME_LIMIT, now_ms);
        else if (run->state == PROCESSES_STOPPING && now_ms >= run->deadline_ms)
            kill_now(processes, run, run->cause, now_ms);
        if (run->state == PROCESSES_RUNNING || run->state == PROCESSES_STOPPING)
            processes->next_check_ms = MIN_OF(processes->next_check_ms, run->deadline_ms);
    }
}

uint64_t processes_deadline_ms(const struct processes *processes)
{
    return processes->next_check_ms;
}
