#include "tests/sim/invariants/sim_check.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/core_state.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/self.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/local/runner_frame.h"
#include "proto/peer/message.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/invariants/sim_group.h"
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
    DISTURBED_MS = 60 * 1000,   // duplicates are tolerated for this long after a fault
    OVERDUE_MS = 4900,          // a takeover waits at least this long for a live node; allows for clock drift
    OVERDUE_NO_LINKS_MS = 1950, // the same for a node that has announced that it has no links
    TRACKED_MAX = 32,           // ownership is not tracked in scenarios with more jobs
    START_MS = 1000,            // maximum delivery time of a START frame
    STEP_GRACE_MS = 3000,       // runs claimed before a clock step may start this long after it
};

void sim_check_deinit(struct sim_check *check)
{
    free(check->starts);
    free(check->holds);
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

// --- ownership (rules 6 and 7) ---

static struct sim_ownership *hold_of(struct sim *sim, const char *job, size_t node)
{
    struct sim_check *check = sim->check;
    size_t wanted = sim->jobs->name_count * sim->node_count, name = 0;
    if (check->hold_count < wanted) {
        check->holds = base_resize(check->holds, wanted, sizeof *check->holds);
        for (; check->hold_count < wanted; check->hold_count++)
            check->holds[check->hold_count] = (struct sim_ownership){0};
    }
    while (name < sim->jobs->name_count && strcmp(sim->jobs->names[name].full, job) != 0)
        name++;
    return name < sim->jobs->name_count ? &check->holds[name * sim->node_count + node] : NULL;
}

// Compares two epochs. Does not use the core's comparison, so that a bug there is detected.
static int compare_epochs(const struct ledger_epoch *a, const struct ledger_epoch *b)
{
    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    return memcmp(a->node.b, b->node.b, sizeof a->node.b);
}

// Returns the machine of one of the first 64 nodes, whose promises are tracked, or else SIZE_MAX.
static size_t index_of(const struct sim *sim, const struct node_id *id)
{
    for (size_t i = 0; i < MIN_OF(sim->node_count, (size_t)64); i++)
        if (node_id_equal(&sim->fleet->identities[i].id, id))
            return sim_clone_find(sim, id)->index;
    return SIZE_MAX;
}

static void track_takeover(struct sim *sim, const struct job *job, struct sim_ownership *hold)
{
    if (compare_epochs(&hold->epoch, &job->ownership.epoch) != 0) {
        hold->asked = hold->answered = 0;
        hold->asked_ms = sim->now_ms;
    }
    for (size_t i = 0; i < job->takeover.peer_count; i++) {
        size_t node = index_of(sim, &job->takeover.peers[i].id);
        if (node < 64)
            hold->asked |= UINT64_C(1) << node;
    }
}

void sim_check_replied(struct sim *sim, const struct sim_node *node, const struct message_promise_job *reply)
{
    const struct ledger_epoch epoch = {.number = reply->epoch_number, .node = reply->epoch_node};
    if (node->index >= 64 || reply->request_epoch != epoch.number || !sim->check->hold_count)
        return;
    struct sim_ownership *holds = hold_of(sim, reply->job, 0);
    for (size_t i = 0; holds && i < sim->node_count; i++)
        if (holds[i].incarnation == reply->incarnation && compare_epochs(&holds[i].epoch, &epoch) == 0)
            holds[i].answered |= UINT64_C(1) << node->index;
}

// Returns whether the core considers the node dead, or changed that node's state during this step.
static bool was_dead(const struct core *core, const struct node_id *id)
{
    const struct members_node *member = gossip_find(core->fleet.gossip, id);
    return fleet_is_offline(&core->fleet, id) || (member && member->state_ms == core->self.now_ms);
}

// Returns whether the core has stopped waiting for the node, which it may do only after a minimum time.
static bool was_overdue(const struct sim_node *node, const struct job *job, const struct sim_ownership *hold,
                        const struct node_id *id)
{
    const enum member_stall stall = stall_of(&node->core->fleet, id);
    const bool lacked_links = stall == MEMBER_STALL_NO_LINKS || stall == MEMBER_STALL_RECOVERING;
    return jobs_awaits_reply(job, id) &&
           node->sim->now_ms - hold->taking_ms >= (lacked_links ? OVERDUE_NO_LINKS_MS : OVERDUE_MS);
}

// Returns why the takeover that `node` has completed need not bind `peer`. Only an injected fault excuses a
// missing answer, and only if the node has also given up on the peer.
static enum sim_exemption excuse_promise(const struct sim_node *node, const struct sim_node *peer,
                                         const struct job *job, const struct sim_ownership *hold)
{
    const struct node_id *id = &peer->identity->id;
    const struct sim_disk *disk = &peer->disk;
    const bool is_given_up = !(hold->answered >> peer->index & 1) &&
                             (was_dead(node->core, id) || was_overdue(node, job, hold, id));
    if (is_given_up && sim_connectivity_may_miss(node, peer))
        return EXEMPT_PROMISE_UNREACHABLE;
    if (peer == node)
        return EXEMPT_NONE;
    if (disk->is_broken || (disk->is_full && is_given_up) ||
        (disk->changed_ms && disk->changed_ms >= hold->asked_ms))
        return EXEMPT_PROMISE_DISK;
    // Either machine may have answered.
    return sim_exempt_if((peer->clone && sim_clone_is_passive(peer)) ||
                             (peer->cloned_ms && peer->cloned_ms >= hold->asked_ms),
                         EXEMPT_PROMISE_CLONED);
}

static bool has_promised(const struct sim_node *peer, const struct job *job)
{
    const struct job *own = peer->core ? jobs_find(&peer->core->jobs, job->name) : NULL;
    return own && compare_epochs(&own->ownership.promised, &job->ownership.epoch) >= 0;
}

static bool may_stay_silent(const struct sim_node *node, const struct sim_node *peer)
{
    return sim_connectivity_may_miss(node, peer) || peer->disk.is_full || peer->disk.is_broken ||
           peer->is_malicious;
}

// Checks that a completed takeover has asked the nodes that it must, whichever the core chose to wait for.
static void check_asked(struct sim *sim, const struct sim_node *node, const struct job *job,
                        uint64_t answered)
{
    const struct sim_ownership *holds = hold_of(sim, job->name, 0);
    const struct sim_node *overlooked = NULL;
    const int promise_count = __builtin_popcountll(answered),
              needed_count = (int)sim_check_replica_count(sim) - 1;
    int silent_count = 0, unasked_count = 0;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_node *peer = sim->nodes[i];
        if (peer == node || answered >> i & 1 || peer->identity->is_worker)
            continue;
        if (may_stay_silent(node, peer)) {
            silent_count++;
            continue;
        }
        unasked_count++;
        if (holds[i].is_owner && holds[i].incarnation == job->incarnation)
            overlooked = peer;
    }
    if (!sim_rule_unless(sim, SIM_RULE_TAKEOVER, promise_count >= needed_count || !unasked_count,
                         sim_exempt_if(silent_count && promise_count + silent_count >= needed_count,
                                       EXEMPT_PROMISE_UNREACHABLE)))
        sim_fail(sim, "%s takes %s over with %d promises, although %d more nodes could answer",
                 node->identity->name, job->name, promise_count, unasked_count);
    // Only the replicas may know who the previous owner is.
    if (overlooked &&
        !sim_rule_unless(sim, SIM_RULE_TAKEOVER, false,
                         sim_exempt_if(silent_count >= needed_count, EXEMPT_PROMISE_UNREACHABLE)))
        sim_fail(sim, "%s takes %s over without the promise of its owner %s", node->identity->name, job->name,
                 overlooked->identity->name);
}

// Records a completed takeover as a promise by every node that was asked and is not excused.
static void record_takeover(struct sim *sim, struct sim_node *node, const struct job *job,
                            struct sim_ownership *hold)
{
    bool was_asked = compare_epochs(&hold->epoch, &job->ownership.epoch) == 0;
    hold->process = node->process;
    hold->taken_ms = sim->now_ms;
    if (sim->node_count <= 64 && sim->jobs->name_count <= TRACKED_MAX)
        check_asked(sim, node, job, was_asked ? hold->answered : 0);
    for (size_t i = 0; was_asked && i < MIN_OF(sim->node_count, (size_t)64); i++) {
        if (!((hold->asked | hold->answered) >> i & 1))
            continue;
        const enum sim_exemption exemption = excuse_promise(node, sim->nodes[i], job, hold);
        if (exemption) {
            sim_rule_unless(sim, SIM_RULE_PROMISED, has_promised(sim->nodes[i], job), exemption);
            continue;
        }
        struct sim_ownership *promise = hold_of(sim, job->name, i);
        if (promise->incarnation != job->incarnation)
            *promise = (struct sim_ownership){.incarnation = job->incarnation};
        if (compare_epochs(&job->ownership.epoch, &promise->promised) > 0)
            promise->promised = job->ownership.epoch;
    }
}

// Returns true if a revocation has undone a deletion of the job. That deletion ended the node's promises.
static bool was_deleted(const struct job *job)
{
    for (const struct table_record *record = NULL; (record = table_job_next_record(job->row, record));)
        if (record->kind == TABLE_RECORD_DELETE && record->incarnation > job->incarnation)
            return true;
    return false;
}

static void track_job(struct sim *sim, struct sim_node *node, const struct job *job)
{
    struct sim_ownership *hold = hold_of(sim, job->name, node->index);
    if (!hold || !job->row || job->spec.is_per_node)
        return;
    if (job->incarnation > hold->incarnation || (!hold->is_restored && was_deleted(job)))
        *hold = (struct sim_ownership){.incarnation = job->incarnation, .is_restored = was_deleted(job)};
    if (job->incarnation != hold->incarnation)
        return;
    bool is_owner = job->ownership.role == OWNER_STATE_OWNER;
    if (is_owner && (!hold->is_owner || hold->process != node->process ||
                     compare_epochs(&hold->epoch, &job->ownership.epoch) != 0))
        record_takeover(sim, node, job, hold);
    else if (job->ownership.role == OWNER_STATE_TAKING)
        track_takeover(sim, job, hold);
    if (hold->is_owner && !is_owner)
        hold->lost_ms = sim->now_ms;
    if (job->ownership.role != OWNER_STATE_TAKING)
        hold->taking_ms = sim->now_ms;
    hold->is_owner = is_owner;
    hold->epoch = job->ownership.epoch;
    if (hold->promised.number &&
        !sim_rule(sim, SIM_RULE_PROMISED, compare_epochs(&job->ownership.promised, &hold->promised) >= 0))
        sim_fail(sim, "%s promised epoch %llu of %s, but remembers only epoch %llu", node->identity->name,
                 (unsigned long long)hold->promised.number, job->name,
                 (unsigned long long)job->ownership.promised.number);
}

// Work limits per step, as counts so that they do not depend on the host. On a fast host a ranking score
// takes about 0.5 microseconds and a signature 60.
enum { STEP_SCORES_MAX = 50000, STEP_SIGNATURES_MAX = 1000 };

static void track_clones(struct sim *sim, struct sim_node *node)
{
    sim_clone_stepped(node);
    if (sim_clone_is_unsettled(node))
        sim->check->cloned_ms = node->cloned_ms = node->clone->cloned_ms = sim->now_ms;
}

void sim_check_stepped(struct sim *sim, struct sim_node *node)
{
    if (!node->core)
        return;
    track_clones(sim, node);
    sim_queue_stepped(node);
    sim_group_stepped(node);
    const struct effort *effort = &node->core->self.effort;
    sim->signature_count += effort->signatures;
    if (!sim_rule(sim, SIM_RULE_EFFORT,
                  effort->scores <= STEP_SCORES_MAX && effort->signatures <= STEP_SIGNATURES_MAX))
        sim_fail(sim, "%s ranks %llu nodes and verifies %llu signatures in one step", node->identity->name,
                 (unsigned long long)effort->scores, (unsigned long long)effort->signatures);
    if (node->core->jobs.count > sim->jobs->name_count)
        sim_fail(sim, "%s has jobs that were never defined", node->identity->name);
    for (size_t i = 0;
         node->core->self.is_ready && node->core->jobs.count <= TRACKED_MAX && i < node->core->jobs.count;
         i++)
        track_job(sim, node, node->core->jobs.items[i]);
}

// Returns the attempt if another node dispatched it to this one, or NULL.
static const struct attempt *find_dispatched(const struct sim_node *node, const struct job *job,
                                             const struct run_id *id)
{
    const struct run *run = runs_find(&node->core->runs, id);
    const struct attempts_row *due = run ? attempts_find(&job->attempts, &run->key) : NULL;
    const struct attempt *attempt = due ? attempts_find_attempt(due, id) : NULL;
    return attempt && attempt->epoch.number && !node_id_equal(&attempt->epoch.node, &node->identity->id)
               ? attempt
               : NULL;
}

void sim_check_ballot_drawn(struct sim *sim, const struct sim_node *node, const char *job)
{
    struct sim_ownership *hold = hold_of(sim, job, node->index);
    if (hold)
        hold->has_ballot = true;
}

static void check_owner(struct sim *sim, struct sim_node *node, const char *name, const struct run_id *run)
{
    const struct job *job = jobs_find(&node->core->jobs, name);
    struct sim_ownership *hold = hold_of(sim, name, node->index);
    if (!job || !job->row || job->spec.is_per_node || !hold || node->core->jobs.count > TRACKED_MAX)
        return;
    const struct run *local = runs_find(&node->core->runs, run);
    // The first START was checked, and votes have fenced off all other nodes since.
    if (hold->has_ballot && local && local->round)
        return;
    const struct attempt *remote = find_dispatched(node, job, run);
    // The takeover reply already listed this run as running
    bool is_again = run_id_equal(run, &hold->asked_run);
    hold->asked_run = *run;
    if (remote &&
        !sim_rule(sim, SIM_RULE_DISPATCH, is_again || compare_epochs(&remote->epoch, &hold->promised) >= 0))
        sim_fail(sim, "%s requests %s, dispatched in epoch %llu, after promising epoch %llu",
                 node->identity->name, name, (unsigned long long)remote->epoch.number,
                 (unsigned long long)hold->promised.number);
    if (remote || (is_again && job->ownership.is_executor))
        return;
    // A node may lose ownership in the same step that starts a run. The new owner is informed of that run.
    bool is_owner = hold->is_owner || hold->lost_ms == sim->now_ms;
    if (!sim_rule(sim, SIM_RULE_TAKEOVER,
                  is_owner && hold->process == node->process && hold->taken_ms >= node->gap_end_ms))
        sim_fail(sim, "%s requests %s without a takeover since its last restart or suspension",
                 node->identity->name, name);
    if (!sim_rule(sim, SIM_RULE_GIVEN_UP, compare_epochs(&job->ownership.epoch, &hold->promised) >= 0))
        sim_fail(sim, "%s requests %s in epoch %llu after promising epoch %llu", node->identity->name, name,
                 (unsigned long long)job->ownership.epoch.number, (unsigned long long)hold->promised.number);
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
    if (!sim_rule(sim, SIM_RULE_EARLY, start->due_ms <= sim_node_wall_ms(node) + start->clock_offset_ms))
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
    check_owner(sim, node, version->job, &frame->run);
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

static enum sim_exemption excuse_denial(const struct sim_node *node, const struct frame *denied)
{
    const struct sim *sim = node->sim;
    if (is_edited(sim, denied))
        return EXEMPT_DENIED_EDITED;
    if (has_just_lost_zones(node) && reason_code(denied->reason) == REASON_ZONE_NOT_LOADED)
        return EXEMPT_DENIED_ZONE_REMOVED;
    if (SIM_IS_TINY && reason_code(denied->reason) == REASON_OLDER_THAN_JOURNAL)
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
                             (denied->rule == 5 || denied->start.clock_offset_ms ||
                              denied->start.due_ms > sim_wall_ms(sim) + CLOCK_AHEAD_MS),
                         EXEMPT_DENIED_TIME_UNKNOWN);
}

void sim_check_denied(struct sim *sim, struct sim_node *node, const struct frame *denied)
{
    const struct sim_version *version = sim_jobs_version_of(sim, &denied->start.definition);
    char due[32];
    sim_log(sim, "the runner of %s denies %s, due %s, by rule %u: %s", node->identity->name,
            version ? version->job : "a job", text_of(denied->start.due_ms, due), denied->rule,
            reason_text(denied->reason).text);
    if (denied->rule == 0) // not a verdict: the core sends the START again
        return;
    const enum sim_exemption exemption = excuse_denial(node, denied);
    sim->check->denied_count += !exemption;
    if (!sim_rule_unless(sim, SIM_RULE_DENIED, false, exemption))
        sim_fail(sim, "the runner of %s denies %s, due %s, attempt %u, by rule %u: %s", node->identity->name,
                 version ? version->job : "a job", text_of(denied->start.due_ms, due), denied->start.attempt,
                 denied->rule, reason_text(denied->reason).text);
}

// Returns whether `node` cannot know the run's result, because it was never stored or had no time to arrive.
static bool is_end_unknown(const struct sim *sim, const struct sim_start *start, size_t node)
{
    const struct sim_node *from = sim->nodes[start->node];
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
    return sim_exempt_if(sim->net->loss, EXEMPT_DUPLICATE_PACKET_LOSS);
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
                                .uses_fleet_time = run->start.clock_offset_ms != 0,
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
            ledger_status_text(run->ended.status));
    start->status = run->ended.status;
    start->ended_ms = sim->now_ms;
    start->ended_wall_ms = run->ended.ended_ms;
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
