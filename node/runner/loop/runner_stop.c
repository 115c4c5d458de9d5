// runner_stop.c - the runner's orderly stop: first its runs, then the network process.
#include <stdio.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/loop/runner_state.h"
#include "node/runner/loop/stop_watchdog.h"
#include "proto/reason/reason.h"

uint64_t runner_stop_runs(struct runner *runner, enum frame_signal signal)
{
    const uint64_t now_ms = clock_now_ms();
    uint64_t last_ms = now_ms;
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        processes_signal(&runner->processes, run, signal, PROCESSES_SHUTDOWN, now_ms);
        if (run->state != PROCESSES_STOPPING && !processes_is_syncing(run))
            continue;
        uint64_t grace_ms = RUNNER_GRACE_MS_MAX;
        if (share_key_is_restricted(&runner->verified.authority, &run->authority.definer)) {
            run->final_limit_ms =
                MIN_OF(run->final_limit_ms, (uint64_t)RUNNER_RESTRICTED_STOP_MS_MAX * 2 / 3);
            grace_ms = RUNNER_RESTRICTED_STOP_MS_MAX - run->final_limit_ms;
        }
        const uint64_t until_ms = MIN_OF(run->deadline_ms, now_ms + grace_ms);
        if (run->state == PROCESSES_STOPPING) // otherwise the deadline is the time limit
            run->deadline_ms = until_ms;
        last_ms = MAX_OF(last_ms, until_ms + run->final_limit_ms);
    }
    return last_ms - now_ms;
}

// Asks systemd to allow `wait_ms` for the runs, on top of the time that the agent itself needs to stop.
static void extend_stop_timeout(uint64_t wait_ms)
{
    char message[64];
    snprintf(message, sizeof message, "EXTEND_TIMEOUT_USEC=%llu000",
             (unsigned long long)wait_ms + RUNNER_EXIT_S * 1000ULL);
    process_log_notify(message);
}

bool runner_has_finite_run(const struct processes *processes)
{
    for (size_t i = 0; i < processes->count; i++)
        if ((processes->items[i]->state != PROCESSES_ENDED || processes_is_finishing(processes->items[i])) &&
            processes->items[i]->kind != PROCESSES_SERVICE)
            return true;
    return false;
}

// Returns true if streams have more to store, and the network process has not ended for good.
static bool has_lines_to_store(const struct runner *runner)
{
    return !streams_are_drained(&runner->streams) && !runner->exit_status &&
           runner->child.exit_status != CHILD_STATUS_LEFT;
}

void runner_stop_network_process(struct runner *runner, uint64_t now_ms)
{
    if (!runner->linger_until_ms)
        return;
    if (processes_is_busy(&runner->processes) || has_lines_to_store(runner))
        runner->linger_until_ms = MIN_OF(now_ms + 2 * RUNNER_BEAT_MS, runner->stop_at_ms - CHILD_STOP_MS);
    else
        runner->linger_until_ms = MIN_OF(runner->linger_until_ms, now_ms + RUNNER_LINGER_MS);
    if (now_ms < runner->linger_until_ms &&
        (runner->child.state == CHILD_UP || runner->processes.live_count || has_lines_to_store(runner)))
        return;
    runner->linger_until_ms = 0;
    child_stop(&runner->child, now_ms);
}

void runner_stop(struct runner *runner)
{
    if (runner->is_stopping) { // A second stop signal skips the grace period.
        runner->stop_at_ms = clock_now_ms();
        runner->linger_until_ms = 0;
        child_stop(&runner->child, clock_now_ms());
        return;
    }
    if (runner->processes.live_count)
        process_log(EFFECT_INFO, "stopping: %zu run%s being terminated", runner->processes.live_count,
                    runner->processes.live_count == 1 ? " is" : "s are");
    runner->is_stopping = runner->streams.is_stopping = true;
    stop_watchdog_step("stopping its runs and its network process");
    reason_copy(runner->refusal, sizeof runner->refusal, REASON_CONST(AGENT_STOPPING));
    process_log_notify("STOPPING=1");
    runner_heartbeat(runner);
    const uint64_t grace_ms = runner_stop_runs(runner, FRAME_TERM);
    runner->stop_at_ms = clock_now_ms() + grace_ms + RUNNER_STOP_MS;
    stop_watchdog_extend((unsigned)(grace_ms / 1000));
    extend_stop_timeout(grace_ms);
    runner_update_streams(runner, clock_now_ms());
    runner->linger_until_ms = clock_now_ms();
    runner_stop_network_process(runner, clock_now_ms());
}

void runner_stop_when_idle(struct runner *runner)
{
    if (runner->is_stopping || runner->idle_by_ms)
        return;
    runner->idle_by_ms = clock_now_ms() + RUNNER_IDLE_MS;
    if (runner_has_finite_run(&runner->processes))
        process_log(
            EFFECT_INFO,
            "stopping once no job is running, in at most %d minutes; `katydid restart` avoids this wait",
            RUNNER_IDLE_MS / 60000);
    extend_stop_timeout(RUNNER_IDLE_MS);
}
