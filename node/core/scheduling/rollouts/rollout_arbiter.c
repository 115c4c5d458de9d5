#include "node/core/scheduling/rollouts/rollout_arbiter.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/services.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/rollout_batches.h"
#include "proto/record/definition.h"
#include "proto/record/features.h"

#include <stdlib.h>
#include <string.h>

enum {
    GATHER_MS = 2000,        // time for the nodes to get ready, so that the first by name is the canary
    PATIENCE_MS = 15 * 1000, // a shorter delay is no problem
    HOLD_MS = 3600 * 1000,   // the same if all nodes wait for a condition
};

struct candidate {
    const struct directory_node *node;
    bool may_sleep;
};

struct tally {
    const struct spread *stages;
    struct rollout_counts counts;
    uint32_t open_count;   // admitted and online, without an outcome
    uint32_t silent_count; // the same, but offline
    uint32_t blocked_count;
    uint32_t waiting_count;  // will ask for their turn, or have
    struct candidate *ready; // owned
    size_t ready_count, ready_capacity;
    const struct directory_node *failed, *silent, *open, *blocked, *holding, *unknown; // one of each, or NULL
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
    const bool is_offline = fleet_is_offline(fleet, &node->id);
    tally->counts.count++;
    if (phase == ROLLOUT_COMMITTED) {
        tally->counts.ok_count++;
    } else if (phase == ROLLOUT_FAILED) {
        tally->counts.failed_count++;
        tally->failed = node;
    } else if (phase >= ROLLOUT_ADMITTED) {
        ++*(is_offline ? &tally->silent_count : &tally->open_count);
        *(is_offline ? &tally->silent : &tally->open) = node;
    } else if (is_offline) {
        tally->waiting_count += fleet_silent_ms(fleet, &node->id) < ROLLOUT_ABSENT_MS;
    } else if (phase == ROLLOUT_BLOCKED) {
        tally->blocked_count++;
        tally->blocked = node;
    } else if (phase == ROLLOUT_HOLDING) {
        tally->holding = node;
    } else {
        tally->waiting_count++;
        if (phase == ROLLOUT_UNKNOWN)
            tally->unknown = node;
        if (phase == ROLLOUT_READY)
            *APPEND(tally->ready, tally->ready_count, tally->ready_capacity) =
                (struct candidate){node, fleet_may_sleep(fleet, &node->id)};
    }
}

static struct tally count_nodes(const struct schedule *schedule, const struct job *job)
{
    struct tally tally = {.stages = &jobs_definition(schedule->jobs, job)->stages};
    struct reason scratch;
    for (const struct directory_node *node = NULL; (node = jobs_next_node(schedule->jobs, job, node));) {
        const enum rollout_phase phase = arbiter_describe_node(schedule, job, node, &scratch).phase;
        if (job->spec.is_per_node || phase >= ROLLOUT_FAILED ||
            phase == ROLLOUT_BLOCKED) // no standby is awaited
            count_node(&tally, schedule->fleet, node, phase);
    }
    return tally;
}

// --- stages ---

// Counts the silent nodes as failed, if the version has passed somewhere and the rollout can spare them.
static void spare_silent_nodes(struct tally *tally)
{
    if (!tally->counts.ok_count || !rollout_can_spare(tally->counts, tally->silent_count, tally->stages))
        return;
    tally->counts.failed_count += tally->silent_count;
    tally->silent_count = 0;
}

// Nodes that may sleep make poor canaries.
static int by_turn(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return a->may_sleep != b->may_sleep ? a->may_sleep - b->may_sleep : strcmp(a->node->name, b->node->name);
}

// Admits ready nodes until `count`, which each raises, has reached `end`.
static void admit(struct job *job, struct tally *tally, uint32_t count, uint32_t end)
{
    struct rollout_record *record = &job->rollout->record;
    if (!tally->ready_count || !rollout_is_staged(job))
        return;
    qsort(tally->ready, tally->ready_count, sizeof *tally->ready, by_turn);
    for (size_t i = 0; i < tally->ready_count && count + i < end; i++) {
        struct rollout_member *member = rollout_record_find(record, &tally->ready[i].node->id);
        member->phase = ROLLOUT_ADMITTED;
        member->needs_answer = true;
        member->serial = ++record->serial;
    }
}

// A rollout that has no version to go back to only halts, so that it goes on if its nodes recover.
static enum rollout_outcome find_outcome(const struct job_rollout *rollout, const struct tally *tally)
{
    if (rollout_must_stop(tally->counts, tally->stages))
        return rollout->fallback.number && !rollout->record.is_proven ? ROLLOUT_REJECTED : ROLLOUT_OPEN;
    const bool has_ended = !tally->open_count && !tally->silent_count && !tally->waiting_count;
    // After a success, the next edit would take the version that blocked nodes still need from them.
    const bool spares_blocked = !rollout->job->spec.is_per_node ||
                                rollout_can_spare(tally->counts, tally->blocked_count, tally->stages);
    return has_ended && spares_blocked && tally->counts.ok_count ? ROLLOUT_SUCCEEDED : ROLLOUT_OPEN;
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
    const uint32_t end = rollout_stage_end(tally->counts, tally->stages);
    const uint32_t ended_count = tally->counts.ok_count + tally->counts.failed_count;
    const uint32_t count = ended_count + tally->open_count + tally->silent_count;
    if (rollout_must_stop(tally->counts, tally->stages))
        return false;
    if (end > rollout->stage_end)
        rollout->stage_ms = now_ms;
    rollout->stage_end = end;
    const uint64_t gather_ms = tally->ready_count < tally->waiting_count ? GATHER_MS : 0;
    const uint64_t opens_ms = rollout->stage_ms + (ended_count ? tally->stages->wait_ms : gather_ms);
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
        rollout->problem_ms = schedule->self->wall_ms + delay_ms;
    }
    if (llabs(schedule->self->wall_ms - rollout->problem_ms) < PATIENCE_MS)
        jobs_wake(schedule->jobs, job);
}

static struct reason explain_node(const struct schedule *schedule, const struct job *job,
                                  enum reason_code code, const struct directory_node *node)
{
    struct reason scratch;
    return reason_make(code, job->rollout->current.number, node ? node->name : "a former node",
                       node ? arbiter_describe_node(schedule, job, node, &scratch).reason : "", job->name);
}

// Returns the time within which the trial of a service ends.
static int64_t trial_limit_ms(const struct definition *definition)
{
    return (int64_t)MAX_OF(definition->grace_ms, (uint64_t)DEFINITION_GRACE_MS_DEFAULT) + SERVICES_TRIAL_MS +
           (definition->check ? definition_check_limit_ms(definition) : 0);
}

// A failure that holds up no other node, and has no rollback, is left to the job's own health.
static void review_problem(struct schedule *schedule, struct job *job, const struct tally *tally,
                           bool has_majority)
{
    const struct job_rollout *rollout = job->rollout;
    const bool is_open = rollout->record.outcome == ROLLOUT_OPEN;
    const bool is_awaited = is_open && rollout_is_staged(job) && tally->ready_count;
    const bool went_back = rollout->names_fallback && rollout->goes_back && job->spec.is_per_node;
    struct reason reason = {0};
    int64_t delay_ms = PATIENCE_MS;
    if (rollout->record.outcome == ROLLOUT_REJECTED) {
        reason = explain_node(schedule, job, REASON_RELEASE_REJECTED, tally->failed);
        delay_ms = 0;
    } else if (is_awaited && rollout_must_stop(tally->counts, tally->stages)) {
        reason = explain_node(schedule, job, REASON_RELEASE_HALTED, tally->failed);
    } else if (is_awaited && !has_majority) {
        reason = reason_make(REASON_RELEASE_NO_MAJORITY, rollout->current.number);
    } else if ((is_awaited || (is_open && rollout->names_fallback)) && tally->silent_count) {
        reason = reason_make(REASON_RELEASE_NODE_SILENT, rollout->current.number, tally->silent->name);
    } else if (tally->failed && went_back) {
        reason = explain_node(schedule, job, REASON_RELEASE_FAILED, tally->failed);
        delay_ms = 0;
    } else if (tally->blocked && rollout->current.number > 1 && (job->spec.is_per_node || is_open)) {
        reason = explain_node(schedule, job, REASON_RELEASE_BLOCKED, tally->blocked);
    } else if (is_open && rollout->names_fallback && tally->holding && !tally->counts.ok_count &&
               !tally->open_count && !tally->waiting_count) {
        reason = explain_node(schedule, job, REASON_RELEASE_BLOCKED, tally->holding);
        delay_ms = HOLD_MS;
    } else if (job->spec.is_service && (is_awaited ? tally->open : tally->unknown)) {
        reason = reason_make(REASON_RELEASE_NODE_SILENT, rollout->current.number,
                             (is_awaited ? tally->open : tally->unknown)->name);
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
    spare_silent_nodes(&tally);
    if (rollout->record.outcome == ROLLOUT_OPEN)
        propose(rollout, find_outcome(rollout, &tally), majority_serial);
    review_problem(schedule, job, &tally, majority_serial);
    if (rollout->record.outcome == ROLLOUT_SUCCEEDED)
        admit(job, &tally, tally.open_count, rollout_batch_count(tally.counts, tally.stages));
    if (rollout->record.outcome != ROLLOUT_OPEN)
        return UINT64_MAX;
    return majority_serial && open_stage(schedule->self->now_ms, job, &tally, next_ms) ? majority_serial : 0;
}
