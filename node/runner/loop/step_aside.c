// step_aside.c - decides whether this machine is wanted for other things: its `agent --when` conditions are
// false, or its owner has run `katydid drain --hand-back`.
//
// The heartbeat tells the network process, which drains the node and names the runs to hand back
// (core/scheduling/scheduler/hand_back.h). The runner decides, because those runs may then start here again.
#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/conditions/sensor_cache.h"
#include "node/runner/exec/environment.h"
#include "node/runner/loop/runner_state.h"

#include <unistd.h>

enum {
    CHECK_MS = 2000,
    ASIDE_MS_MIN = 10 * 1000, // keeps a condition that flaps from restarting tasks at its pace
};

// Returns like condition_commands_poll(). The command is the local administrator's, and runs as the agent.
static int poll_command(struct runner *runner, const char *line, uint64_t now_ms, struct reason *ret_why)
{
    static const char *const ENVIRONMENT[] = {"PATH=" ENVIRONMENT_PATH, NULL};
    const struct run_id id = condition_commands_id(&(struct run_id){0}, &(struct hash){0});
    const int outcome = condition_commands_poll(&runner->conditions, &id, now_ms, ret_why);
    if (outcome != CONDITION_COMMANDS_UNKNOWN)
        return outcome;
    const char *const argv[] = {"/bin/sh", "-c", line, NULL};
    const struct account own = {.user = geteuid(), .group = getegid(), .home = "/"};
    // The casts are safe, because exec does not modify the strings.
    const struct spawn_request request = {.argv = (char *const *)(uintptr_t)argv,
                                          .environment = (char *const *)(uintptr_t)ENVIRONMENT,
                                          .path = ENVIRONMENT_PATH,
                                          .account = &own,
                                          .directory = "/"};
    condition_commands_start(&runner->conditions, &runner->children, &id, &request, (struct share_owner){0});
    return CONDITION_COMMANDS_PENDING;
}

// Returns false if the conditions are still being evaluated. Otherwise `*why`, which starts empty, names a
// false one.
static bool evaluate(struct runner *runner, uint64_t now_ms, struct reason *why)
{
    const struct conditions when = {runner->options->when, runner->options->when_count};
    if (!runner->sensors)
        runner->sensors = sensor_cache_new(&runner->options->machine);
    const int sensed = sensor_cache_evaluate(runner->sensors, &when, now_ms, why);
    if (sensed || !conditions_command(&when))
        return sensed != SENSOR_CACHE_PENDING;
    return poll_command(runner, conditions_command(&when), now_ms, why) != CONDITION_COMMANDS_PENDING;
}

void runner_review_aside(struct runner *runner, uint64_t now_ms)
{
    struct reason why = {0};
    if (agent_dir_is_aside(&runner->dir)) {
        why = reason_make(REASON_ASIDE_BY_OWNER);
    } else if (runner->options->when_count) {
        if (!runner->aside_check_ms && !runner->processes.live_count) // a restart must not disturb its runs
            runner->aside = reason_make(REASON_ASIDE_UNCHECKED);
        if (now_ms < runner->aside_check_ms || !evaluate(runner, now_ms, &why))
            return;
        runner->aside_check_ms =
            now_ms + (why.packed[0] && !runner->aside.packed[0] ? ASIDE_MS_MIN : CHECK_MS);
    }
    if (why.packed[0] && !runner->aside.packed[0])
        process_log(EFFECT_INFO, "stepping aside: %s", reason_text(why.packed).text);
    runner->aside = why;
}

void runner_hand_back(struct runner *runner, struct processes_run *run)
{
    if (run->state != PROCESSES_RUNNING)
        return;
    processes_signal(&runner->processes, run, FRAME_TERM, PROCESSES_SHUTDOWN, clock_now_ms());
    run->is_handed_back = run->cause == PROCESSES_SHUTDOWN;
    if (run->is_handed_back && runner->aside.packed[0])
        replay_guard_uncount_own(&runner->journal.guard, &run->replay_key);
    run->replay_key = (struct replay_guard_key){0};
}
