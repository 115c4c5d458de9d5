#include "tests/sim/invariants/sim_check.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "node/core/core_state.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/alerts/quiet_jobs.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/invariants/sim_group.h"
#include "tests/sim/invariants/sim_loss.h"
#include "tests/sim/invariants/sim_ownership.h"
#include "tests/sim/invariants/sim_queue.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/sim/world/sim_fleet.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_net.h"
#include "tests/sim/world/sim_node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    DISTURBED_MS = 60 * 1000, // duplicates are tolerated for this long after a fault
    START_MS = 1000,          // maximum delivery time of a START frame
    REMEMBERED_COUNT = 32,    // due times per trigger that a runner remembers on the smallest disk
    STEP_GRACE_MS = 3000,     // runs claimed before a clock step may start this long after it
};

void sim_check_deinit(struct sim_check *check)
{
    free(check->starts);
    free(check->holds);
    free(check->losses);
    free(check->dispatched.items);
    free(check->claimed.items);
    free(check->balloted.items);
    free(check->connectivity.items);
    sim_propagation_deinit(&check->propagation);
}

void sim_check_booted(struct sim *sim, struct sim_node *node)
{
    sim_trace_u64(sim, (uint64_t)node->index << 32 | node->generation);
    sim_propagation_up(sim, node);
}

void sim_check_exited(struct sim *sim, struct sim_node *node)
{
    sim_propagation_down(sim, node);
}

uint64_t sim_check_slowness_ms(const struct sim *sim)
{
    enum profile slowest = PROFILE_LAN;
    for (size_t i = 0; i < sim->node_count; i++)
        slowest = MAX_OF(slowest, sim->nodes[i]->profile);
    return slowest == PROFILE_LAN ? 0 : 2 * profile_interval_ms(slowest) + 4 * profile_timeout_ms(slowest);
}

size_t sim_check_replica_count(const struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i]->profile == PROFILE_METERED)
            return 2;
    return 3;
}

void sim_check_disturbed(struct sim *sim)
{
    sim->check->disturbed_ms = sim->now_ms;
}

bool sim_check_was_disturbed(const struct sim *sim, uint64_t since_ms)
{
    return sim->check->disturbed_ms + DISTURBED_MS + sim_check_slowness_ms(sim) >= since_ms;
}

bool sim_check_is_recent(const struct sim *sim, uint64_t at_ms)
{
    return at_ms + DISTURBED_MS + sim_check_slowness_ms(sim) >= sim->now_ms;
}

void sim_check_restored(struct sim *sim, const struct sim_node *node)
{
    for (size_t at = node->index; at < sim->check->hold_count; at += sim->node_count)
        sim->check->holds[at] = (struct sim_ownership){0};
    for (size_t i = 0; i < sim->check->start_count; i++) // the node has no record of these runs any more
        sim->check->starts[i].is_lost |=
            sim->check->starts[i].node == node->index && sim->check->starts[i].is_forgotten;
    sim_check_disturbed(sim);
}

void sim_check_cloned(struct sim *sim, const struct sim_node *copy, const struct sim_node *of)
{
    struct sim_ownership *holds = sim->check->holds;
    for (size_t first = 0; first < sim->check->hold_count; first += sim->node_count) {
        const struct sim_ownership *hold = &holds[first + of->index];
        holds[first + copy->index] =
            (struct sim_ownership){.incarnation = hold->incarnation, .promised = hold->promised};
    }
}

// --- steps ---

// Work limits per step, as counts so that they do not depend on the host. On a fast host a ranking score
// takes about 0.5 microseconds and a signature 60.
enum { STEP_SCORES_MAX = 50000, STEP_SIGNATURES_MAX = 1000 };

static void track_clones(struct sim *sim, struct sim_node *node)
{
    sim_clone_stepped(node);
    if (sim_clone_is_unsettled(node))
        sim->check->cloned_ms = node->cloned_ms = node->clone->cloned_ms = sim->now_ms;
}

// `katydid status` and the alerts pass over quiet jobs, so none may have a problem. Checks one job per step.
static void check_quiet_job(struct sim *sim, const struct sim_node *node)
{
    const struct jobs *jobs = &node->core->jobs;
    const struct job *job = jobs->count ? jobs->items[sim->step_count % jobs->count] : NULL;
    if (!job || !jobs_is_quiet(jobs, job))
        return;
    if (!quiet_until_ms(jobs, job))
        sim_fail(sim, "%s changed %s without waking it", node->identity->name, job->name);
    else if (api_job_state(&node->core->api, job, 0).health.summary.state != HEALTH_OK)
        sim_fail(sim, "%s passes over %s, which is not healthy", node->identity->name, job->name);
}

void sim_check_stepped(struct sim *sim, struct sim_node *node)
{
    if (!node->core)
        return;
    sim->check->clock_error_ms = MAX_OF(sim->check->clock_error_ms, (int64_t)llabs(node->wall_offset_ms));
    track_clones(sim, node);
    sim_queue_stepped(node);
    sim_group_stepped(node);
    sim_loss_stepped(node);
    const struct effort *effort = &node->core->self.effort;
    sim->signature_count += effort->signatures;
    if (!sim_rule(sim, SIM_RULE_EFFORT,
                  effort->scores <= STEP_SCORES_MAX && effort->signatures <= STEP_SIGNATURES_MAX))
        sim_fail(sim, "%s ranks %llu nodes and verifies %llu signatures in one step", node->identity->name,
                 (unsigned long long)effort->scores, (unsigned long long)effort->signatures);
    if (node->core->jobs.count > sim->jobs->name_count)
        sim_fail(sim, "%s has jobs that were never defined", node->identity->name);
    sim_ownership_stepped(sim, node);
    check_quiet_job(sim, node);
}

// --- start requests, denials and starts ---

// Returns whether the node's clock is outside the range that the oracle covers, or was stepped just now.
static bool is_clock_off(const struct sim_node *node)
{
    return llabs(node->wall_offset_ms) > CLOCK_FAR_MS ||
           node->sim->now_ms < node->clock_set_ms + STEP_GRACE_MS;
}

static const char *text_of(int64_t wall_ms, char out[32])
{
    sim_time_text(wall_ms, out);
    return out;
}

// Returns why the core must not start this definition, given what it knows, or NULL if it may.
static const char *refusal_reason(const struct sim_node *node, const struct sim_version *version,
                                  const struct frame_start *start)
{
    const struct core *core = node->core;
    const struct table_job *row = jobs_row(&core->jobs, version->job);
    if (!row || !row->active || row->incarnation % 2 == 0)
        return "deleted";
    if (!hash_equal(&row->active->id.hash, &start->definition) &&
        !(row->incarnation == version->incarnation && sim_jobs_may_finish(node->sim, start)))
        return "changed";
    return table_job_is_paused(row, core->self.wall_ms) ? "paused" : NULL;
}

static bool is_backfill(const struct frame_start *start)
{
    return start->due_ms && !hash_is_zero(&start->cause_record);
}

void sim_check_requested(struct sim *sim, struct sim_node *node, const struct frame *frame)
{
    const struct frame_start *start = &frame->start;
    const struct sim_version *version = sim_jobs_version_of(sim, &start->definition);
    char due[32];
    sim->check->asked_count++;
    sim_trace_u64(sim, (uint64_t)start->due_ms);
    if (!sim_rule(sim, SIM_RULE_SIGNED, version != NULL)) {
        sim_fail(sim, "%s requests a job that was never signed", node->identity->name);
        return;
    }
    // A node may correct its clock, but not by more than any two clocks have differed.
    const int64_t correction_ms = MIN_OF(start->clock_offset_ms, 2 * sim->check->clock_error_ms);
    if (!sim_rule(sim, SIM_RULE_EARLY, start->due_ms <= sim_node_wall_ms(node) + correction_ms))
        sim_fail(sim, "%s requests %s before its due time %s", node->identity->name, version->job,
                 text_of(start->due_ms, due));
    if (start->trigger != FRAME_TRIGGER_MANUAL && (start->due_ms || hash_is_zero(&start->cause_record)) &&
        !sim_rule_unless(sim, SIM_RULE_DUE,
                         is_backfill(start) ? sim_jobs_was_due(sim, &start->definition, start->due_ms)
                                            : sim_jobs_is_due(sim, &start->definition, start->due_ms),
                         sim_exempt_if(is_clock_off(node), EXEMPT_DUE_CLOCK_OFF)))
        sim_fail(sim, "%s requests %s at %s, which is not a due time", node->identity->name, version->job,
                 text_of(start->due_ms, due));
    if (start->trigger != FRAME_TRIGGER_MANUAL && !is_backfill(start) &&
        !sim_rule(sim, SIM_RULE_DUE, !sim_jobs_is_blacked_out(version, start->due_ms)))
        sim_fail(sim, "%s requests %s at %s, during a blackout", node->identity->name, version->job,
                 text_of(start->due_ms, due));
    if (!sim_rule(sim, SIM_RULE_PASSIVE, !sim_clone_is_passive(node)))
        sim_fail(sim, "machine %zu requests %s although it is a passive clone of %s", node->index + 1,
                 version->job, node->identity->name);
    sim_ownership_requested(sim, node, version->job, &frame->run);
    const char *reason = refusal_reason(node, version, start);
    if (!sim_rule(sim, SIM_RULE_ALLOWED, !reason))
        sim_fail(sim, "%s requests %s, due %s, attempt %u, which it knows to be %s", node->identity->name,
                 version->job, text_of(start->due_ms, due), start->attempt, reason);
}

// Returns whether the denial is about a definition that the operator has replaced or deleted. The change may
// have raced with the START, or only one of the node's two processes has lost it in a power cut.
static bool is_edited(const struct sim *sim, const struct frame *denied)
{
    const struct sim_version *version = sim_jobs_version_of(sim, &denied->start.definition);
    const struct sim_name *name = version ? sim_jobs_find(sim, strchr(version->job, '/') + 1) : NULL;
    const enum reason_code code = reason_code(denied->reason);
    return name && (name->is_deleted || !hash_equal(&name->definition, &denied->start.definition)) &&
           (code == REASON_DEFINITION_DIFFERS || code == REASON_DEFINITION_DELETED ||
            code == REASON_DEFINITION_REPLACED);
}

// Returns whether the zone files were removed so recently that the runner's notice may have crossed a START.
static bool has_just_lost_zones(const struct sim_node *node)
{
    const struct sim_runner *runner = &node->runner;
    uint64_t noticed_ms = runner->zones_set_ms;
    if (node->stopped_ms <= noticed_ms + START_MS)
        noticed_ms = MAX_OF(noticed_ms, node->continued_ms);
    return runner->zone_file && !runner->zone_file[0] && node->sim->now_ms <= noticed_ms + START_MS;
}

bool sim_check_is_overtaken(const struct sim_node *node, const struct frame_start *start)
{
    const struct sim_check *check = node->sim->check;
    const struct sim_version *version =
        SIM_IS_TINY && start->due_ms ? sim_jobs_version_of(node->sim, &start->definition) : NULL;
    size_t count = 0;
    for (size_t i = 0; version && i < check->start_count; i++) {
        const struct sim_start *other = &check->starts[i];
        count += other->due_ms > start->due_ms && node_id_equal(&other->id, &node->identity->id) &&
                 strcmp(other->job, version->job) == 0;
    }
    return count >= REMEMBERED_COUNT;
}

static enum sim_exemption excuse_denial(const struct sim_node *node, const struct frame *denied)
{
    const struct sim *sim = node->sim;
    if (is_edited(sim, denied))
        return EXEMPT_DENIED_EDITED;
    if (has_just_lost_zones(node) && reason_code(denied->reason) == REASON_ZONE_NOT_LOADED)
        return EXEMPT_DENIED_ZONE_REMOVED;
    if (sim_check_is_overtaken(node, &denied->start) &&
        reason_code(denied->reason) == REASON_OLDER_THAN_JOURNAL)
        return EXEMPT_TINY_JOURNAL;
    if (sim->jobs->lacks_secret && reason_code(denied->reason) == REASON_SECRET_UNKNOWN)
        return EXEMPT_DENIED_NO_SECRET;
    if (is_clock_off(node))
        return EXEMPT_DENIED_CLOCK_OFF;
    if (node->has_lost_data)
        return EXEMPT_DENIED_LOST_DATA;
    // After a clock jump, the runner may remember a start that the node's database does not have (rule 5). A
    // node that adopts wrong fleet time may also request a retry too late.
    return sim_exempt_if(sim->check->is_time_unknown &&
                             (denied->denied.rule == 5 || denied->start.clock_offset_ms ||
                              denied->start.due_ms > sim_wall_ms(sim) + CLOCK_AHEAD_MS),
                         EXEMPT_DENIED_TIME_UNKNOWN);
}

void sim_check_denied(struct sim *sim, struct sim_node *node, const struct frame *denied)
{
    const struct sim_version *version = sim_jobs_version_of(sim, &denied->start.definition);
    char due[32];
    sim_log(sim, "the runner of %s denies %s, due %s, by rule %u: %s", node->identity->name,
            version ? version->job : "a job", text_of(denied->start.due_ms, due), denied->denied.rule,
            reason_text(denied->reason).text);
    if (denied->denied.rule == 0) // not a verdict: the core sends the START again
        return;
    const enum sim_exemption exemption = excuse_denial(node, denied);
    sim->check->denied_count += !exemption;
    if (!sim_rule_unless(sim, SIM_RULE_DENIED, false, exemption))
        sim_fail(sim, "the runner of %s denies %s, due %s, attempt %u, by rule %u: %s", node->identity->name,
                 version ? version->job : "a job", text_of(denied->start.due_ms, due), denied->start.attempt,
                 denied->denied.rule, reason_text(denied->reason).text);
}

// Returns whether `node` cannot know the run's result, because it was never stored or had no time to arrive.
static bool is_end_unknown(const struct sim *sim, const struct sim_start *start, size_t node)
{
    const struct sim_node *from = sim->nodes[start->node];
    if (from->core && MAX_OF(from->up_ms, sim->nodes[node]->up_ms) + START_MS < start->started_ms &&
        sim->now_ms > start->ended_ms + START_MS)
        return false; // neither node has crashed, so storing the result late is no excuse
    return start->is_end_lost ||
           (!start->is_acknowledged && (!from->core || from->up_ms > start->ended_ms)) ||
           (node != start->node && !sim_propagation_end(sim, start, node));
}

bool sim_check_was_early(const struct sim *sim, const struct sim_start *start)
{
    return start->due_ms > sim->start_wall_ms + (int64_t)start->started_ms + CLOCK_AHEAD_MS;
}

// Returns whether `later` is a retry of `earlier`, or a rerun after it was lost.
static bool is_next_attempt(const struct sim_start *earlier, const struct sim_start *later)
{
    return earlier->is_lost ||
           (earlier->status != LEDGER_OPEN && (earlier->status != LEDGER_OK || earlier->is_judged) &&
            later->attempt > earlier->attempt);
}

// Returns why the node of `later` had to take `earlier` for lost.
static enum sim_exemption excuse_rerun(const struct sim *sim, const struct sim_start *earlier,
                                       const struct sim_start *later)
{
    if (earlier->status == LEDGER_OPEN)
        return sim_exempt_if(sim_propagation_was_down(sim, earlier->node, earlier->started_ms),
                             EXEMPT_DUPLICATE_SEEMED_DEAD);
    return sim_exempt_if(is_end_unknown(sim, earlier, later->node), EXEMPT_DUPLICATE_END_UNKNOWN);
}

// Returns whether every running node has had its disk replaced since the start, and so has no record of it.
static bool is_lost_everywhere(const struct sim *sim, const struct sim_start *start)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_disk *disk = &sim->nodes[i]->disk;
        if (sim->nodes[i]->core && (disk->changed_ms <= start->started_ms || disk->is_broken))
            return false;
    }
    return true;
}

static enum sim_exemption excuse_duplicate(const struct sim *sim, const struct sim_start *earlier,
                                           const struct sim_node *by)
{
    const struct sim_check *check = sim->check;
    if (check->cloned_ms && check->cloned_ms + START_MS >= earlier->started_ms)
        return EXEMPT_DUPLICATE_CLONED;
    // A node that lost its disk may know no peers when it starts, and works alone until one contacts it.
    if ((by->has_lost_data && sim->now_ms - by->up_ms < START_MS) || is_lost_everywhere(sim, earlier))
        return EXEMPT_DUPLICATE_LOST_DATA;
    if (sim_check_was_disturbed(sim, earlier->started_ms))
        return EXEMPT_DUPLICATE_DISTURBED;
    const uint64_t separated_ms = sim->net->loss ? sim_loss_separated_ms(sim, earlier->node) : 0;
    const uint64_t aftermath_ms = DISTURBED_MS + sim_check_slowness_ms(sim);
    return sim_exempt_if(separated_ms && separated_ms + aftermath_ms >= earlier->started_ms,
                         EXEMPT_DUPLICATE_PACKET_LOSS);
}

static void check_duplicate(struct sim *sim, const struct sim_start *earlier, const struct sim_start *later)
{
    char due[32];
    if (sim_check_was_early(sim, earlier)) { // an early run is undone, so its due time may run again
        sim_rule_unless(sim, SIM_RULE_DUPLICATE, is_next_attempt(earlier, later), EXEMPT_DUPLICATE_EARLY);
        return;
    }
    bool is_live = earlier->status == LEDGER_OPEN && !earlier->is_lost;
    bool is_same = earlier->node == later->node && node_id_equal(&earlier->id, &later->id);
    if (is_same && !sim_rule(sim, SIM_RULE_RUNNING, !is_live))
        sim_fail(sim, "n%zu starts %s, due %s, while that run is still alive there", later->node + 1,
                 later->job, text_of(later->due_ms, due));
    // After a clock correction, the runner discards starts made by the other clock as too early
    // (replay_guard.h).
    bool is_misjudged =
        (earlier->uses_fleet_time || later->uses_fleet_time) && sim->nodes[later->node]->has_lost_data;
    if (is_same &&
        !sim_rule_unless(sim, SIM_RULE_ATTEMPT, earlier->attempt != later->attempt,
                         earlier->is_lost ? EXEMPT_ATTEMPT_LOST
                                          : sim_exempt_if(is_misjudged, EXEMPT_ATTEMPT_FLEET_TIME)))
        sim_fail(sim, "n%zu starts attempt %u of %s, due %s, twice", later->node + 1, later->attempt,
                 later->job, text_of(later->due_ms, due));
    const enum sim_exemption rerun = excuse_rerun(sim, earlier, later);
    if (sim->check->is_strict &&
        !sim_rule_unless(sim, SIM_RULE_DUPLICATE, is_next_attempt(earlier, later),
                         rerun ? rerun : excuse_duplicate(sim, earlier, sim->nodes[later->node])))
        sim_fail(
            sim,
            "n%zu starts %s, due %s, attempt %u, which n%zu started as attempt %u, with all nodes connected",
            later->node + 1, later->job, text_of(later->due_ms, due), later->attempt, earlier->node + 1,
            earlier->attempt);
    if (rerun || is_next_attempt(earlier, later))
        return;
    sim->check->duplicate_count++;
    sim_log(sim, "duplicate: %s, due %s, on n%zu and n%zu", later->job, text_of(later->due_ms, due),
            earlier->node + 1, later->node + 1);
}

void sim_check_started(struct sim *sim, struct sim_node *node, const struct sim_run *run,
                       const struct ledger_occurrence *occurrence)
{
    struct sim_check *check = sim->check;
    char due[32];
    sim_rule(sim, SIM_RULE_DENIED, true);
    GROW(check->starts, check->start_count + 1, check->start_capacity);
    struct sim_start *start = &check->starts[check->start_count];
    *start = (struct sim_start){.definition = run->start.definition,
                                .occurrence = run->occurrence,
                                .run = run->id,
                                .due_ms = occurrence->due_ms,
                                .is_judged = run->is_judged,
                                .attempt = run->start.attempt,
                                .target = occurrence->target,
                                .cause = occurrence->cause,
                                .node = node->index,
                                .id = node->identity->id,
                                .generation = run->start.generation,
                                .uses_fleet_time = check->clock_error_ms && run->start.clock_offset_ms != 0,
                                .started_wall_ms = run->started_wall_ms,
                                .started_ms = run->started_ms};
    snprintf(start->job, sizeof start->job, "%s", occurrence->job);
    sim_trace(sim, run->id.b, sizeof run->id.b);
    sim_log(sim, "%s: starts %s, due %s, attempt %u, of %02x%02x%02x%02x", node->identity->name, start->job,
            text_of(start->due_ms, due), start->attempt, start->occurrence.b[0], start->occurrence.b[1],
            start->occurrence.b[2], start->occurrence.b[3]);
    for (size_t i = 0; i < check->start_count; i++)
        if (hash_equal(&check->starts[i].occurrence, &start->occurrence))
            check_duplicate(sim, &check->starts[i], start);
    check->start_count++;
}

const struct sim_start *sim_check_find_start(const struct sim *sim, const struct run_id *run)
{
    for (size_t i = sim->check->start_count; i-- > 0;)
        if (run_id_equal(&sim->check->starts[i].run, run))
            return &sim->check->starts[i];
    return NULL;
}

// Returns the start of `run` if it ran on this machine. A clone's journal also lists the original's runs.
static struct sim_start *find(struct sim *sim, const struct sim_node *node, const struct run_id *run)
{
    for (size_t i = sim->check->start_count; i-- > 0;)
        if (run_id_equal(&sim->check->starts[i].run, run))
            return sim->check->starts[i].node == node->index ? &sim->check->starts[i] : NULL;
    return NULL;
}

const struct sim_start *sim_check_last_start(const struct sim *sim, const char *name)
{
    char full[NAME_JOB_SIZE];
    snprintf(full, sizeof full, "main/%.60s", name);
    for (size_t i = sim->check->start_count; i-- > 0;)
        if (strcmp(sim->check->starts[i].job, full) == 0)
            return &sim->check->starts[i];
    return NULL;
}

void sim_check_ended(struct sim *sim, struct sim_node *node, const struct sim_run *run)
{
    struct sim_start *start = find(sim, node, &run->id);
    // A runner may report the same end twice after losing its journal
    if (!start || start->status != LEDGER_OPEN)
        return;
    sim_log(sim, "%s: %s, due %lld, ended %s", node->identity->name, start->job, (long long)start->due_ms,
            ledger_status_text(run->ended.result.status));
    start->status = run->ended.result.status;
    start->ended_ms = sim->now_ms;
    start->ended_wall_ms = run->ended.result.ended_ms;
    sim_trace(sim, run->id.b, sizeof run->id.b);
}

void sim_check_acknowledged(struct sim *sim, struct sim_node *node, const struct sim_run *run)
{
    struct sim_start *start = find(sim, node, &run->id);
    if (!start)
        return;
    start->is_acknowledged = true;
    start->acknowledged_ms = sim->now_ms;
}

void sim_check_forgotten(struct sim *sim, const struct sim_node *node, const struct sim_run *run)
{
    struct sim_start *start = find(sim, node, &run->id);
    if (start)
        start->is_forgotten = true;
    if (start && !start->is_acknowledged)
        start->is_lost = true;
}

void sim_check_undone(struct sim *sim, const struct sim_node *node, const struct sim_run *run)
{
    struct sim_start *start = find(sim, node, &run->id);
    if (start)
        start->is_forgotten = true;
}

void sim_check_end_forgotten(struct sim *sim, const struct sim_node *node, const struct sim_run *run)
{
    struct sim_start *start = find(sim, node, &run->id);
    if (start && !start->is_acknowledged)
        start->is_end_lost = true;
}

void sim_check_jobs_died(struct sim *sim, struct sim_node *node)
{
    for (size_t i = 0; i < sim->check->start_count; i++) {
        struct sim_start *start = &sim->check->starts[i];
        if (start->node == node->index && start->status == LEDGER_OPEN) {
            start->is_lost = true;
            start->status = LEDGER_LOST;
            start->ended_ms = sim->now_ms;
        }
    }
}
