#include "node/core/scheduling/scheduler/silent_nodes.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/rollout_batches.h"
#include "node/ledger/rollout_plan.h"
#include "proto/record/definition.h"

static enum plan_standing standing_of_finished(const struct schedule *schedule, const struct node_id *node,
                                               bool is_canary)
{
    const struct fleet *fleet = schedule->fleet;
    if (fleet_is_expelled(fleet, node) || node_id_equal(node, &schedule->self->id) ||
        (fleet_may_sleep(fleet, node) && !is_canary))
        return PLAN_PASSED;
    if (fleet_is_offline(fleet, node))
        return fleet_silent_ms(fleet, node) < PLAN_ABSENT_MS ? PLAN_SILENT : PLAN_LOST;
    return fleet_state_of(fleet, node) == FLEET_ALIVE ? PLAN_PASSED : PLAN_ON_TRIAL;
}

void silent_add_finished(struct plan *plan, const struct schedule *schedule, const struct job *job,
                         const struct attempts_row *run, int64_t resumed_ms)
{
    const int64_t canaries_ms = rollout_canaries_ms(&job->attempts, run, plan->stages->canary_count);
    struct node_id canary = {0};
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&job->attempts, &run->key, task));) {
        if (run_status_so_far(task) != LEDGER_OK)
            continue;
        const bool is_canary = rollout_is_canary(task, canaries_ms);
        const enum plan_standing standing = rollout_is_watched(run, task, resumed_ms)
                                                ? standing_of_finished(schedule, &task->key.target, is_canary)
                                                : PLAN_PASSED;
        plan_add(plan, standing, &task->key.target);
        plan->doubted_count += standing != PLAN_PASSED;
        if (is_canary && (standing == PLAN_SILENT || standing == PLAN_LOST))
            canary = task->key.target;
    }
    plan->has_silent_canary = !node_id_is_zero(&canary);
    if (plan->has_silent_canary)
        plan->examples[PLAN_LOST] = canary;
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
