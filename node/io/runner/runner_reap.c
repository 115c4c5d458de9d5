// runner_reap.c - ends of commands, of what they left behind, and of what an earlier runner left behind.
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "node/io/clock.h"
#include "node/io/notice.h"
#include "node/io/runner/exec/descendants.h"
#include "node/io/runner/runner_state.h"
#include "proto/reason.h"

enum {
    SETTLE_ROUND_COUNT = 400,
    SETTLE_ROUND_MS = 5,
};

static bool is_known(const void *context, pid_t pid)
{
    const struct runner *runner = context;
    return pid == runner->child.pid || pid == runner->processes.house.warden.pid ||
           watches_has(&runner->watches, pid) || trials_has(&runner->trials, pid) ||
           processes_find_pid(&runner->processes, pid) || starters_has(runner->starters, pid);
}

static bool is_live(const void *context, const struct run_id *id)
{
    const struct runner *runner = context;
    const struct processes_run *run = processes_find(&runner->processes, id);
    return run && run->state != PROCESSES_ENDED;
}

static void reap_run(struct runner *runner, struct processes_run *run)
{
    struct processes_end end = {.wall_ms = clock_wall_ms(), .now_ms = clock_now_ms()};
    // While its leader is not reaped the group's number cannot be anybody else's.
    if (!processes_is_keeping(run))
        kill(-run->pid, SIGKILL);
    if (wait4(run->pid, &end.status, 0, &end.usage) != run->pid)
        return;
    if (!processes_close_silent(run))
        runner_report_started(runner, run); // with the pipes, before its end
    processes_end(&runner->processes, run, &end);
    start_ended(runner, run);
}

static void reap_one(struct runner *runner, pid_t pid)
{
    struct processes_run *run = processes_find_pid(&runner->processes, pid);
    struct rusage usage;
    int status = 0;
    if (run) {
        reap_run(runner, run);
        return;
    }
    if (trials_reap(&runner->trials, pid))
        return;
    if (pid == runner->child.pid)
        runner_listen(runner); // its last words: what it stored need not be told again
    run = processes_find_pid(&runner->processes, getsid(pid)); // an orphan, in the session of its run
    if (wait4(pid, &status, 0, &usage) != pid)
        return;
    if (run)
        processes_account(run, &usage);
    warden_ended(&runner->processes.house.warden, pid);
    watches_ended(&runner->watches, pid, clock_now_ms());
    if (pid != runner->child.pid)
        return;
    child_ended(&runner->child, status, clock_now_ms());
    processes_thaw_all(&runner->processes, clock_now_ms());
}

void runner_reap(struct runner *runner)
{
    for (;;) {
        siginfo_t info = {0};
        if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0)
            return;
        if (starters_has(runner->starters, info.si_pid))
            return; // start_settle comes back to it
        reap_one(runner, info.si_pid);
        runner->wants_sweep = true;
    }
}

// Whoever has a job start a service wonders where it went.
static void tell_swept(struct runner *runner, size_t count, uint64_t now_ms)
{
    if (!count || (runner->swept_told_ms && now_ms - runner->swept_told_ms < RUNNER_SWEPT_TOLD_MS))
        return;
    runner->swept_told_ms = now_ms;
    notice_say(EFFECT_INFO,
               "ended what a run had left behind; for what is to live on, give its job `background: keep`");
}

void runner_sweep(struct runner *runner, uint64_t now_ms)
{
    const struct descendants_judge judge = {.is_known = is_known, .is_live = is_live, .context = runner};
    if (!runner->wants_sweep || now_ms - runner->swept_ms < RUNNER_SWEEP_MS)
        return;
    runner->wants_sweep = false;
    runner->swept_ms = now_ms;
    cgroup_tidy(&runner->processes.house.tree);
    tell_swept(runner, descendants_sweep(&judge, runner->processes.live_count > 0), now_ms);
}

// --- an earlier runner's -----------------------------------------------------

void runner_take_leftover(void *context, const struct journal_leftover *leftover)
{
    struct runner *runner = context;
    struct processes_run run = {.id = leftover->frame.run,
                                .state = PROCESSES_ENDED,
                                .output = -1,
                                .errors = -1,
                                .frame = leftover->frame};
    bool same_boot = memcmp(leftover->boot, runner->boot, sizeof runner->boot) == 0;
    if (run.frame.kind == FRAME_STARTED && same_boot)
        run.cause = PROCESSES_SHUTDOWN;               // to be looked for
    if (!processes_find(&runner->processes, &run.id)) // else it was inherited
        processes_add(&runner->processes, &run);
}

static bool is_lost(const struct processes_run *run)
{
    return run->state == PROCESSES_ENDED && run->frame.kind == FRAME_STARTED;
}

static bool is_not_left_over(const void *context, const struct run_id *id)
{
    const struct runner *runner = context;
    const struct processes_run *run = processes_find(&runner->processes, id);
    return !run || !is_lost(run) || run->cause != PROCESSES_SHUTDOWN;
}

// Every process of the machine whose environment names such a run, until none is left.
static void kill_leftovers(struct runner *runner)
{
    const struct descendants_judge judge = {.is_live = is_not_left_over, .context = runner};
    const struct timespec pause = {.tv_nsec = SETTLE_ROUND_MS * 1000000L};
    for (int round = 0; round < SETTLE_ROUND_COUNT; round++) {
        size_t count = descendants_kill_everywhere(&judge);
        if (count == 0)
            return;
        if (round == 0)
            notice_say(EFFECT_WARNING, "killed %zu process%s of runs whose runner died", count,
                       count == 1 ? "" : "es");
        nanosleep(&pause, NULL);
    }
    notice_say(EFFECT_ERROR, "processes of runs whose runner died cannot be killed");
}

void runner_settle_leftovers(struct runner *runner)
{
    size_t lost = 0, here = 0;
    for (size_t i = 0; i < runner->processes.count; i++) {
        lost += is_lost(runner->processes.items[i]);
        here += runner->processes.items[i]->cause == PROCESSES_SHUTDOWN;
    }
    if (here)
        kill_leftovers(runner);
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (!is_lost(run))
            continue;
        run->frame.kind = FRAME_ENDED;
        run->frame.status = LEDGER_LOST;
        run->frame.exit_code = -1;
        run->frame.ended_ms = clock_wall_ms();
        reason_copy(run->frame.reason, sizeof run->frame.reason,
                    run->cause == PROCESSES_SHUTDOWN ? REASON_CONST(AGENT_DIED)
                                                     : REASON_CONST(MACHINE_RESTARTED));
        start_ended(runner, run);
    }
    if (lost)
        notice_say(EFFECT_WARNING, "%zu run%s lost with an earlier runner", lost,
                   lost == 1 ? " was" : "s were");
}
