#include "node/core/requests/api/rollout_reply.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/scheduling/rollouts/rollout_arbiter.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/rollout_plan.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

struct node_list {
    struct control_rollout_node *items; // owned
    size_t count, capacity;
};

static struct node_list list_nodes(const struct schedule *schedule, const struct job *job, bool is_own_only,
                                   struct arena *arena)
{
    const struct job_rollout *rollout = job->rollout;
    const struct live_run *live = live_runs_find_oldest(schedule->jobs, job, LIVE_RUN_RUNNING);
    struct node_list list = {0};
    struct reason scratch;
    for (const struct directory_node *node = NULL; (node = jobs_next_node(schedule->jobs, job, node));) {
        if (is_own_only && !node_id_equal(&node->id, &schedule->self->id))
            continue;
        struct rollout_member member =
            is_own_only ? rollout->own : arbiter_describe_node(schedule, job, node, &scratch);
        if (member.phase == ROLLOUT_COMMITTED && rollout->record.outcome != ROLLOUT_REJECTED)
            member.version = rollout->current.number; // an edit since then has started nothing
        if (!job->spec.is_per_node) {                 // a standby is listed only if something is wrong there
            if (live && !node_id_equal(&live->report.node, &node->id))
                member.version = 0;
            if (!member.version && member.phase != ROLLOUT_FAILED && member.phase != ROLLOUT_BLOCKED)
                continue;
        }
        *APPEND(list.items, list.count, list.capacity) = (struct control_rollout_node){
            .name = node->name,
            .version = member.version,
            .phase = member.phase,
            .is_offline = fleet_is_offline(schedule->fleet, &node->id),
            .reason = member.reason ? arena_keep(arena, member.reason, strlen(member.reason) + 1) : "",
            .run = member.run};
    }
    return list;
}

static int by_group(const void *left, const void *right)
{
    const struct control_rollout_node *a = left, *b = right;
    if (a->version != b->version)
        return a->version > b->version ? -1 : 1;
    return a->is_offline != b->is_offline ? a->is_offline - b->is_offline : (int)b->phase - (int)a->phase;
}

static int by_urgency(const void *left, const void *right)
{
    static const int RANKS[ROLLOUT_PHASE_COUNT] = {
        [ROLLOUT_FAILED] = -3,  [ROLLOUT_INTERRUPTED] = -2, [ROLLOUT_TRIAL] = -2,   [ROLLOUT_ADMITTED] = -2,
        [ROLLOUT_BLOCKED] = -1, [ROLLOUT_READY] = 1,        [ROLLOUT_COMMITTED] = 2};
    const struct control_rollout_node *a = left, *b = right;
    return RANKS[a->phase] != RANKS[b->phase] ? RANKS[a->phase] - RANKS[b->phase] : strcmp(a->name, b->name);
}

// If there are too many groups, those of the oldest versions are left out.
static void count_nodes(struct node_list *list, struct arena *arena, struct control_rollout *out)
{
    struct control_rollout_group groups[CONTROL_ROLLOUT_LIST_MAX];
    size_t count = 0;
    qsort(list->items, list->count, sizeof *list->items, by_group);
    for (const struct control_rollout_node *node = list->items; node < list->items + list->count; node++) {
        if ((!count || by_group(node - 1, node)) && count++ < COUNT_OF(groups))
            groups[count - 1] =
                (struct control_rollout_group){node->version, node->phase, node->is_offline, 0};
        if (count <= COUNT_OF(groups))
            groups[count - 1].count++;
    }
    out->group_count = MIN_OF(count, COUNT_OF(groups));
    out->groups = arena_keep(arena, groups, out->group_count * sizeof *groups);
}

static enum control_rollout_state find_state(const struct control_rollout *reply,
                                             enum rollout_outcome outcome, const struct plan *plan)
{
    if (outcome != ROLLOUT_OPEN)
        return outcome == ROLLOUT_SUCCEEDED ? CONTROL_ROLLOUT_SUCCEEDED : CONTROL_ROLLOUT_REJECTED;
    if (plan_decide(plan).step == PLAN_STOP) // the arbiter is about to reject it, if it can
        return reply->fallback_version && !reply->is_proven ? CONTROL_ROLLOUT_RUNNING
                                                            : CONTROL_ROLLOUT_HALTED;
    if (plan->counts[PLAN_EXPECTED] + plan->counts[PLAN_READY] + plan->counts[PLAN_ON_TRIAL])
        return CONTROL_ROLLOUT_RUNNING;
    if (reply->failed_count && !reply->ok_count)
        return CONTROL_ROLLOUT_HALTED;
    return plan->counts[PLAN_BLOCKED] ? CONTROL_ROLLOUT_BLOCKED
           : reply->ok_count          ? CONTROL_ROLLOUT_RUNNING
                                      : CONTROL_ROLLOUT_WAITING;
}

struct control_rollout rollout_reply_build(const struct schedule *schedule, const struct job *job,
                                           bool lists_nodes, struct arena *arena)
{
    // A new secret may have begun another rollout since the last review.
    const struct job_rollout *rollout =
        job->rollout && lists_nodes ? rollout_refresh(schedule->jobs, jobs_find(schedule->jobs, job->name))
                                    : job->rollout;
    if (!rollout || job->spec.quarantine)
        return (struct control_rollout){0};
    struct control_rollout reply = {.is_proven = rollout->record.is_proven,
                                    .is_own_only = fleet_is_worker(schedule->fleet, &schedule->self->id),
                                    .fallback_version = rollout->fallback.number};
    struct node_list list = list_nodes(schedule, job, reply.is_own_only, arena);
    if (list.count)
        count_nodes(&list, arena, &reply);
    if (list.count && lists_nodes) {
        qsort(list.items, list.count, sizeof *list.items, by_urgency);
        reply.node_count = MIN_OF(list.count, (size_t)CONTROL_ROLLOUT_LIST_MAX);
        reply.nodes = arena_keep(arena, list.items, reply.node_count * sizeof *list.items);
    }
    struct plan plan = {.stages = &jobs_definition(schedule->jobs, job)->stages};
    for (size_t i = 0; i < list.count; i++)
        plan_add(&plan, plan_standing_of(list.items[i].phase, list.items[i].is_offline), NULL);
    free(list.items);
    reply.total_count = plan.node_count;
    reply.ok_count = plan.counts[PLAN_PASSED];
    reply.failed_count = plan.counts[PLAN_FAILED];
    reply.state = find_state(&reply, rollout->record.outcome, &plan);
    return reply;
}
