// runner_reap.c - reaps commands and their orphans, and cleans up the runs of an earlier runner.
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/exec/output_forwarder.h"
#include "node/runner/exec/process_descendants.h"
#include "node/runner/exec/script_file.h"
#include "node/runner/loop/runner_state.h"
#include "proto/reason/reason.h"

enum {
    SETTLE_ROUND_COUNT = 400,
    SETTLE_ROUND_MS = 5,
};

static bool is_tracked(const void *context, pid_t pid)
{
    const struct runner *runner = context;
    return pid == runner->child.pid || pid == runner->processes.shared.cleanup.pid ||
           watchers_has(&runner->watchers, pid) || streams_has(&runner->streams, pid) ||
           condition_commands_has(&runner->conditions, pid) || processes_find_pid(&runner->processes, pid) ||
           spawn_pool_has(runner->spawn_pool, pid) || output_forwarder_shares_session(pid);
}

static bool is_live(const void *context, const struct run_id *id)
{
    const struct runner *runner = context;
    const struct processes_run *run = processes_find(&runner->processes, id);
    return run ? run->state != PROCESSES_ENDED : streams_is_live(&runner->streams, id);
}

static struct descendants_filter filter_of(struct runner *runner)
{
    return (struct descendants_filter){.is_tracked = is_tracked,
                                       .is_live = is_live,
                                       .context = runner,
                                       .denies_background = policy_denies_background(&runner->policies[0]) ||
                                                            policy_denies_background(&runner->policies[1])};
}

static void reap_run(struct runner *runner, struct processes_run *run)
{
    struct processes_end end = {.wall_ms = clock_wall_ms(), .now_ms = clock_now_ms()};
    const struct descendants_filter filter = filter_of(runner);
    const struct descendants_family family = {.leader = run->pid, .run = &run->id, .filter = &filter};
    if (!processes_keeps_background(run)) {
        descendants_name_leftover(&family, runner->processes.live_count == 1, end.leftover);
        // Kill the process group before reaping its leader, while the group id cannot be reused.
        kill(-run->pid, SIGKILL);
    }
    if (wait4(run->pid, &end.status, 0, &end.usage) != run->pid)
        return;
    processes_end_output(run);
    if (!processes_close_silent(run))
        // Report the start first, because that message carries the output pipes, which the network process
        // needs before the result.
        runner_report_started(runner, run);
    processes_end(&runner->processes, run, &end);
    start_ended(runner, run);
}

static bool reap_forwarder(struct runner *runner, pid_t pid)
{
    struct processes_run *run = processes_find_forwarder(&runner->processes, pid);
    int status = 0;
    if (!run || waitpid(pid, &status, 0) != pid)
        return false;
    processes_forwarder_ended(run, status != 0);
    runner_report_result(runner, run);
    return true;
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
    if (condition_commands_reap(&runner->conditions, pid) || streams_reap(&runner->streams, pid) ||
        reap_forwarder(runner, pid))
        return;
    if (pid == runner->child.pid)
        // The network process has exited. Read its last frames, so that results it acknowledged are not sent
        // again.
        runner_listen(runner);
    // Find the run by session id, because an orphaned process usually stays in its run's session.
    run = processes_find_pid(&runner->processes, getsid(pid));
    if (wait4(pid, &status, 0, &usage) != pid)
        return;
    if (run)
        processes_add_usage(run, &usage);
    cleanup_process_ended(&runner->processes.shared.cleanup, pid);
    watchers_ended(&runner->watchers, pid, clock_now_ms());
    if (pid != runner->child.pid)
        return;
    child_ended(&runner->child, status, clock_now_ms());
    processes_thaw_all(&runner->processes, clock_now_ms());
}

void runner_reap(struct runner *runner)
{
    runner->has_unreaped = false;
    for (;;) {
        siginfo_t info = {0};
        if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0)
            return;
        runner->has_unreaped = spawn_pool_has(runner->spawn_pool, info.si_pid);
        if (runner->has_unreaped)
            // A spawn thread created this child, and start_collect has not yet recorded its pid. Reap it
            // later, when its exit can be matched to a run.
            return;
        reap_one(runner, info.si_pid);
        runner->wants_sweep = true;
    }
}

// Logs, at most once a minute, that the runner killed processes which jobs left behind. The message tells
// users why a daemon started by a job has disappeared.
static void log_sweep(struct runner *runner, size_t count, uint64_t now_ms)
{
    if (!count || (runner->sweep_logged_ms && now_ms - runner->sweep_logged_ms < RUNNER_SWEEP_LOG_MS))
        return;
    runner->sweep_logged_ms = now_ms;
    process_log(
        EFFECT_INFO,
        "killed processes left behind by a run; set `background: keep` on the job to let them continue");
}

void runner_sweep(struct runner *runner, uint64_t now_ms)
{
    if (!runner->wants_sweep || now_ms - runner->swept_ms < RUNNER_SWEEP_MS)
        return;
    const struct descendants_filter filter = filter_of(runner);
    runner->wants_sweep = false;
    runner->swept_ms = now_ms;
    cgroup_tidy(&runner->processes.shared.tree);
    log_sweep(runner, descendants_sweep(&filter, runner->processes.live_count > 0), now_ms);
}

// --- runs of an earlier runner ---

void runner_add_leftover(void *context, const struct journal_leftover *leftover)
{
    struct runner *runner = context;
    struct processes_run run = {.id = leftover->frame.run,
                                .state = PROCESSES_ENDED,
                                .output = -1,
                                .errors = -1,
                                .frame = leftover->frame};
    bool same_boot = memcmp(leftover->boot, runner->boot, sizeof runner->boot) == 0;
    if (run.frame.kind == FRAME_STARTED && same_boot)
        // The machine has not rebooted since the run started, so the run's processes may still exist.
        run.cause = PROCESSES_SHUTDOWN;
    // A run that is already in the table was inherited in a hot upgrade, and is left unchanged.
    if (!processes_find(&runner->processes, &run.id))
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

// Kills every process on the machine that belongs to a run which an earlier runner left unfinished. Repeats
// until none is left.
static void kill_leftovers(struct runner *runner)
{
    const struct descendants_filter filter = {.is_live = is_not_left_over, .context = runner};
    const struct timespec pause = {.tv_nsec = SETTLE_ROUND_MS * 1000000L};
    for (int round = 0; round < SETTLE_ROUND_COUNT; round++) {
        size_t count = descendants_kill_everywhere(&filter);
        if (count == 0)
            return;
        if (round == 0)
            process_log(EFFECT_WARNING, "killed %zu process%s left over from a crashed runner", count,
                        count == 1 ? "" : "es");
        nanosleep(&pause, NULL);
    }
    process_log(EFFECT_ERROR, "cannot kill the processes left over from a crashed runner");
}

void runner_end_leftovers(struct runner *runner)
{
    size_t lost = 0, same_boot = 0;
    for (size_t i = 0; i < runner->processes.count; i++) {
        lost += is_lost(runner->processes.items[i]);
        same_boot += runner->processes.items[i]->cause == PROCESSES_SHUTDOWN;
    }
    if (same_boot)
        kill_leftovers(runner);
    script_file_sweep(runner->dir.directory, is_live, runner);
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
        process_log(EFFECT_WARNING, "%zu run%s lost when the previous runner died", lost,
                    lost == 1 ? " was" : "s were");
}
