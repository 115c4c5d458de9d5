#include "node/core/scheduling/rollouts/rollout_arbiter.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/services.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/rollout_plan.h"
#include "proto/record/definition.h"
#include "proto/record/features.h"

#include <stdlib.h>
#include <string.h>

enum {
    GATHER_MS = 2000,        // time for the nodes to get ready, so that the first by name is the canary
    PATIENCE_MS = 15 * 1000, // a shorter delay is no problem
    HOLD_MS = 3600 * 1000,   // the same if all nodes wait for a condition
};

struct tally {
    struct plan plan;
    struct plan_decision decision;
    struct plan_turn *ready; // owned
    size_t ready_count, ready_capacity;
    const struct directory_node *unknown; // an online node that has not reported, or NULL
};

static void tally_deinit(struct tally *tally)
{
    free(tally->ready);
}

struct rollout_member arbiter_describe_node(const struct schedule *schedule, const struct job *job,
                                            const struct directory_node *node, struct reason *scratch)
{
    const struct rollout_member *entry = rollout_record_find(&job->rollout->record, &node->id);
    struct rollout_member member = entry ? *entry : (struct rollout_member){.node = node->id};
    if (member.phase != ROLLOUT_UNKNOWN)
        return member;
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const char *feature = jobs_find_missing_feature(schedule->fleet, definition, &node->id);
    *scratch = feature ? reason_make(REASON_OWNER_TOO_OLD, feature, node->name)
                       : jobs_explain_secrets(schedule->jobs, definition, node);
    member.reason = scratch->packed;
    if (scratch->packed[0]) {
        member.phase = job->spec.is_per_node ? ROLLOUT_BLOCKED : ROLLOUT_HOLDING;
    } else if (fleet_lacks_feature(schedule->fleet, &node->id, FEATURES_ROLLOUTS)) {
        member.phase = ROLLOUT_HOLDING;
        *scratch = reason_make(REASON_RELEASE_NOT_REPORTED);
    }
    return member;
}

static void count_node(struct tally *tally, const struct fleet *fleet, const struct directory_node *node,
                       enum rollout_phase phase)
{
    enum plan_standing standing = plan_standing_of(phase, fleet_is_offline(fleet, &node->id));
    if (standing == PLAN_EXPECTED && phase == ROLLOUT_UNKNOWN)
        tally->unknown = node;
    if (standing == PLAN_ABSENT && fleet_silent_ms(fleet, &node->id) < PLAN_ABSENT_MS)
        standing = PLAN_EXPECTED;
    if (standing == PLAN_READY)
        *APPEND(tally->ready, tally->ready_count, tally->ready_capacity) =
            (struct plan_turn){node->id, node->name, .may_sleep = fleet_may_sleep(fleet, &node->id)};
    plan_add(&tally->plan, standing, &node->id);
}

static struct tally count_nodes(const struct schedule *schedule, const struct job *job)
{
    struct tally tally = {.plan.stages = &jobs_definition(schedule->jobs, job)->stages};
    struct reason scratch;
    for (const struct directory_node *node = NULL; (node = jobs_next_node(schedule->jobs, job, node));) {
        const enum rollout_phase phase = arbiter_describe_node(schedule, job, node, &scratch).phase;
        if (job->spec.is_per_node || phase >= ROLLOUT_FAILED ||
            phase == ROLLOUT_BLOCKED) // no standby is awaited
            count_node(&tally, schedule->fleet, node, phase);
    }
    tally.decision = plan_decide(&tally.plan);
    return tally;
}

// --- stages ---

// Admits ready nodes until `count`, which each raises, has reached `end`.
static void admit(struct job *job, struct tally *tally, uint32_t count, uint32_t end)
{
    struct rollout_record *record = &job->rollout->record;
    if (!rollout_is_staged(job))
        return;
    plan_sort(tally->ready, tally->ready_count);
    for (size_t i = 0; i < tally->ready_count && count + i < end; i++) {
        struct rollout_member *member = rollout_record_find(record, &tally->ready[i].target);
        member->phase = ROLLOUT_ADMITTED;
        member->needs_answer = true;
        member->serial = ++record->serial;
    }
}

// A rollout that has no version to go back to only halts, so that it goes on if its nodes recover.
static enum rollout_outcome find_outcome(const struct job_rollout *rollout, const struct tally *tally)
{
    const enum plan_step step = tally->decision.step;
    if (step == PLAN_STOP)
        return rollout->fallback.number && !rollout->record.is_proven ? ROLLOUT_REJECTED : ROLLOUT_OPEN;
    const bool only_standbys_are_blocked =
        step == PLAN_AWAIT_OPERATOR && !rollout->job->spec.is_per_node && tally->plan.counts[PLAN_PASSED];
    return step == PLAN_DONE || only_standbys_are_blocked ? ROLLOUT_SUCCEEDED : ROLLOUT_OPEN;
}

// An outcome is final, so it must still hold after one more exchange with a majority.
static void propose(struct job_rollout *rollout, enum rollout_outcome outcome, uint64_t majority_serial)
{
    if (outcome != rollout->proposed)
        rollout->proposed_serial = ++rollout->record.serial;
    else if (majority_serial >= rollout->proposed_serial)
        rollout_record_raise(&rollout->record, outcome, false);
    rollout->proposed = outcome;
}

// Returns false if admissions must not be sent. Those of two arbiters at once lapse with the nodes' next
// reports.
static bool open_stage(uint64_t now_ms, struct job *job, struct tally *tally, uint64_t *next_ms)
{
    struct job_rollout *rollout = job->rollout;
    const uint32_t end = tally->decision.stage_end, count = tally->decision.begun_count;
    if (tally->decision.step == PLAN_STOP)
        return false;
    if (end > rollout->stage_end)
        rollout->stage_ms = now_ms;
    rollout->stage_end = end;
    const uint64_t gather_ms = tally->plan.counts[PLAN_EXPECTED] ? GATHER_MS : 0;
    const uint64_t opens_ms =
        rollout->stage_ms + (tally->decision.ended_count ? tally->plan.stages->wait_ms : gather_ms);
    if (now_ms < opens_ms)
        *next_ms = MIN_OF(*next_ms, opens_ms);
    else
        admit(job, tally, count, end);
    return count <= end;
}

// --- problems ---

static void set_problem(struct schedule *schedule, struct job *job, const char *reason, int64_t delay_ms)
{
    struct job_rollout *rollout = job->rollout;
    if (strcmp(rollout->problem ? rollout->problem : "", reason) != 0) {
        free(rollout->problem);
        rollout->problem = reason[0] ? base_copy_text(reason) : NULL;
        rollout->problem_ms = INT64_MAX;
    }
    // The same reason gets a shorter delay when a node on trial goes offline.
    rollout->problem_ms = MIN_OF(rollout->problem_ms, schedule->self->wall_ms + delay_ms);
    if (llabs(schedule->self->wall_ms - rollout->problem_ms) < PATIENCE_MS)
        jobs_wake(schedule->jobs, job);
}

static struct reason explain_node(const struct schedule *schedule, const struct job *job,
                                  enum reason_code code, const struct node_id *id)
{
    const struct directory_node *node = directory_find(&schedule->self->directory, id);
    struct reason scratch;
    return reason_make(code, job->rollout->current.number, node ? node->name : "a former node",
                       node ? arbiter_describe_node(schedule, job, node, &scratch).reason : "", job->name);
}

// Returns the time within which the trial of a service ends.
static int64_t trial_limit_ms(const struct definition *definition)
{
    return (int64_t)MAX_OF(definition->grace_ms, (uint64_t)DEFINITION_GRACE_MS_DEFAULT) +
           (int64_t)definition_finally_limit_ms(definition) + DEFINITION_TRIAL_MS +
           (definition->check ? 2 * definition_check_limit_ms(definition) : 0);
}

// A failure that holds up no other node, and has no rollback, is left to the job's own health.
static void review_problem(struct schedule *schedule, struct job *job, const struct tally *tally,
                           bool has_majority)
{
    const struct job_rollout *rollout = job->rollout;
    const uint32_t *counts = tally->plan.counts;
    const struct node_id *examples = tally->plan.examples;
    const enum plan_step step = tally->decision.step;
    const bool is_open = rollout->record.outcome == ROLLOUT_OPEN;
    const bool is_awaited = is_open && rollout_is_staged(job) && tally->ready_count;
    const bool went_back = rollout->names_fallback && rollout->goes_back && job->spec.is_per_node;
    struct reason reason = {0};
    int64_t delay_ms = PATIENCE_MS;
    if (rollout->record.outcome == ROLLOUT_REJECTED) {
        reason = explain_node(schedule, job, REASON_RELEASE_REJECTED, &examples[PLAN_FAILED]);
        delay_ms = 0;
    } else if (is_awaited && step == PLAN_STOP) {
        reason = explain_node(schedule, job, REASON_RELEASE_HALTED, &examples[PLAN_FAILED]);
        delay_ms = 0;
    } else if (is_awaited && !has_majority) {
        reason = reason_make(REASON_RELEASE_NO_MAJORITY, rollout->current.number);
    } else if ((is_awaited || (is_open && rollout->names_fallback)) && step == PLAN_AWAIT_SILENT) {
        reason = reason_make(REASON_RELEASE_NODE_SILENT, rollout->current.number,
                             fleet_node_name(schedule->fleet, &examples[PLAN_SILENT]));
    } else if (counts[PLAN_FAILED] && went_back) {
        reason = explain_node(schedule, job, REASON_RELEASE_FAILED, &examples[PLAN_FAILED]);
        delay_ms = 0;
    } else if (counts[PLAN_BLOCKED] && rollout->current.number > 1 && (job->spec.is_per_node || is_open)) {
        reason = explain_node(schedule, job, REASON_RELEASE_BLOCKED, &examples[PLAN_BLOCKED]);
    } else if (is_open && rollout->names_fallback && counts[PLAN_HOLDING] && step == PLAN_NONE_PASSED) {
        reason = explain_node(schedule, job, REASON_RELEASE_BLOCKED, &examples[PLAN_HOLDING]);
        delay_ms = HOLD_MS;
    } else if (job->spec.is_service && (is_awaited ? counts[PLAN_ON_TRIAL] > 0 : tally->unknown != NULL)) {
        reason = reason_make(
            REASON_RELEASE_NODE_SILENT, rollout->current.number,
            fleet_node_name(schedule->fleet, is_awaited ? &examples[PLAN_ON_TRIAL] : &tally->unknown->id));
        delay_ms += trial_limit_ms(jobs_definition(schedule->jobs, job));
    }
    set_problem(schedule, job, reason.packed, delay_ms);
}

int64_t arbiter_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    const struct job_rollout *rollout = job->rollout;
    if (!rollout || !rollout->problem || schedule->self->wall_ms < rollout->problem_ms)
        return 0;
    reason_append(ret, rollout->problem);
    return rollout->problem_ms;
}

void arbiter_resign(struct schedule *schedule, struct job *job)
{
    set_problem(schedule, job, "", 0);
}

uint64_t arbiter_review(struct schedule *schedule, struct job *job, uint64_t majority_serial,
                        uint64_t *next_ms)
{
    struct job_rollout *rollout = job->rollout;
    if (job->spec.is_paused || job->spec.is_denied) {
        arbiter_resign(schedule, job);
        return 0;
    }
    CLEANUP(tally_deinit) struct tally tally = count_nodes(schedule, job);
    if (rollout->record.outcome == ROLLOUT_OPEN)
        propose(rollout, find_outcome(rollout, &tally), majority_serial);
    review_problem(schedule, job, &tally, majority_serial);
    if (rollout->record.outcome == ROLLOUT_SUCCEEDED)
        admit(job, &tally, tally.plan.counts[PLAN_ON_TRIAL], tally.decision.stage_size);
    if (rollout->record.outcome != ROLLOUT_OPEN)
        return UINT64_MAX;
    return majority_serial && open_stage(schedule->self->now_ms, job, &tally, next_ms) ? majority_serial : 0;
}
