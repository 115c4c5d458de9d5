// lost_runs.c - kills what is left of an earlier runner's unfinished runs, and records them as lost.
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/exec/process_set.h"
#include "node/runner/exec/script_file.h"
#include "node/runner/loop/runner_state.h"
#include "proto/reason/reason.h"

enum {
    SETTLE_ROUND_COUNT = 400,
    SETTLE_ROUND_MS = 5,
};

static bool is_live(const void *context, const struct run_id *id)
{
    const struct runner *runner = context;
    const struct processes_run *run = processes_find(&runner->processes, id);
    return run && run->state != PROCESSES_ENDED;
}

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

static bool is_left_over(const void *context, const struct run_id *id)
{
    const struct runner *runner = context;
    const struct processes_run *run = processes_find(&runner->processes, id);
    return run && is_lost(run) && run->cause == PROCESSES_SHUTDOWN;
}

// Kills every process on the machine that belongs to a run which an earlier runner left unfinished. Repeats
// until none is left.
static void kill_leftovers(struct runner *runner)
{
    const struct timespec pause = {.tv_nsec = SETTLE_ROUND_MS * 1000000L};
    for (int round = 0; round < SETTLE_ROUND_COUNT; round++) {
        size_t count = process_set_kill_lost(is_left_over, runner);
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
    secret_files_sweep();
    script_file_sweep(runner->dir.directory, is_live, runner);
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (!is_lost(run))
            continue;
        run->frame.kind = FRAME_ENDED;
        run->frame.result.status = LEDGER_LOST;
        run->frame.result.exit_code = -1;
        run->frame.result.ended_ms = clock_wall_ms();
        reason_copy(run->frame.reason, sizeof run->frame.reason,
                    run->cause == PROCESSES_SHUTDOWN ? REASON_CONST(AGENT_DIED)
                                                     : REASON_CONST(MACHINE_RESTARTED));
        start_ended(runner, run);
    }
    final_command_resume(runner);
    if (lost)
        process_log(EFFECT_WARNING, "%zu run%s lost when the previous runner died", lost,
                    lost == 1 ? " was" : "s were");
}
