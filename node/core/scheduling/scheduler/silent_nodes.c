#include "node/core/scheduling/scheduler/silent_nodes.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/rollout_batches.h"
#include "proto/record/definition.h"

struct silent_nodes silent_find_finished(const struct schedule *schedule, const struct job *job,
                                         const struct attempts_row *run, uint32_t canary_count,
                                         int64_t resumed_ms)
{
    const struct fleet *fleet = schedule->fleet;
    const int64_t canaries_ms = rollout_canaries_ms(&job->attempts, run, canary_count);
    struct silent_nodes silent = {0};
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&job->attempts, &run->key, task));) {
        const struct node_id *node = &task->key.target;
        const bool is_canary = rollout_is_canary(task, canaries_ms);
        if (!rollout_is_watched(run, task, resumed_ms) || fleet_is_expelled(fleet, node) ||
            node_id_equal(node, &schedule->self->id) || (fleet_may_sleep(fleet, node) && !is_canary))
            continue;
        if (!fleet_is_offline(fleet, node)) {
            silent.has_suspect |= fleet_state_of(fleet, node) != FLEET_ALIVE;
            continue;
        }
        if (!silent.count++ || is_canary)
            silent.node = *node;
        silent.has_canary |= is_canary;
        silent.is_recent |= fleet_silent_ms(fleet, node) < ROLLOUT_ABSENT_MS;
    }
    return silent;
}

bool silent_hold_all_open(const struct schedule *schedule, const struct job *job,
                          const struct attempts_row *run)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    if (!definition_has_files(definition))
        return false;
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&job->attempts, &run->key, task));)
        if (run_task_of_attempts(definition, task).status == LEDGER_OPEN &&
            !fleet_is_offline(schedule->fleet, &task->key.target))
            return false;
    return true;
}
