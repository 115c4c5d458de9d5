#include "tests/sim/invariants/sim_ownership.h"

#include "crdt/table_job_merge.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/core_state.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/peer/message.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_node.h"

#include <string.h>

enum {
    OVERDUE_MS = 4900,          // a takeover waits at least this long for a live node; allows for clock drift
    OVERDUE_NO_LINKS_MS = 1950, // the same for a node that has announced that it has no links
    TRACKED_MAX = 32,           // ownership is not tracked in scenarios with more jobs
};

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
    for (size_t i = 0; i < jobs_takeover(job)->peer_count; i++) {
        size_t node = index_of(sim, &jobs_takeover(job)->peers[i].id);
        if (node < 64)
            hold->asked |= UINT64_C(1) << node;
    }
}

void sim_ownership_replied(struct sim *sim, const struct sim_node *node,
                           const struct message_promise_job *reply)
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

// Returns true if a worker has deleted a job that was withdrawn from it, and its promises with it.
static bool has_left_view(struct sim_node *node, const char *name)
{
    if (!hold_of(node->sim, name, node->index)->was_withdrawn || !node->core || !node->core->self.is_ready)
        return false;
    const struct table_job *row = jobs_row(&node->core->jobs, name);
    return !row || !row->records;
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
        if (!((hold->asked | hold->answered) >> i & 1) || has_left_view(sim->nodes[i], job->name))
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
static bool was_deleted(const struct sim *sim, const struct job *job)
{
    const struct sim_name *name = sim_jobs_find(sim, name_short_job(job->name));
    if (!name->is_deleted && name->incarnation == job->incarnation)
        return false;
    for (const struct table_record *record = NULL; (record = table_job_next_record(job->row, record));)
        if (record->kind == TABLE_RECORD_DELETE && record->incarnation > job->incarnation)
            return true;
    return false;
}

// Returns true if the job needs no takeover.
static bool is_per_node(const struct sim *sim, const struct job *job)
{
    return job->spec.is_per_node && sim_jobs_find(sim, name_short_job(job->name))->was_per_node;
}

static void track_job(struct sim *sim, struct sim_node *node, const struct job *job)
{
    struct sim_ownership *hold = hold_of(sim, job->name, node->index);
    if (!hold || !job->row || is_per_node(sim, job))
        return;
    if (job->incarnation > hold->incarnation || (!hold->is_restored && was_deleted(sim, job)))
        *hold = (struct sim_ownership){.incarnation = job->incarnation, .is_restored = was_deleted(sim, job)};
    if (job->incarnation != hold->incarnation)
        return;
    hold->was_withdrawn = job->row->is_withdrawn;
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

void sim_ownership_stepped(struct sim *sim, struct sim_node *node)
{
    for (size_t i = 0;
         node->core->self.is_ready && node->core->jobs.count <= TRACKED_MAX && i < node->core->jobs.count;
         i++)
        track_job(sim, node, node->core->jobs.items[i]);
    for (size_t i = 0; node->identity->is_worker && i < MIN_OF(sim->jobs->name_count, (size_t)TRACKED_MAX);
         i++)
        if (i * sim->node_count < sim->check->hold_count &&
            sim->check->holds[i * sim->node_count + node->index].was_withdrawn &&
            has_left_view(node, sim->jobs->names[i].full))
            *hold_of(sim, sim->jobs->names[i].full, node->index) =
                (struct sim_ownership){.was_withdrawn = true};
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

static bool has_run(const struct sim_run_ids *runs, const struct run_id *run)
{
    for (size_t i = runs->count; i-- > 0;)
        if (run_id_equal(&runs->items[i], run))
            return true;
    return false;
}

void sim_ownership_ballot_drawn(struct sim *sim, const struct run_id *run)
{
    struct sim_run_ids *runs = &sim->check->balloted;
    *APPEND(runs->items, runs->count, runs->capacity) = *run;
}

void sim_ownership_dispatched(struct sim *sim, const struct run_id *run)
{
    struct sim_run_ids *runs = &sim->check->dispatched;
    *APPEND(runs->items, runs->count, runs->capacity) = *run;
}

void sim_ownership_claimed(struct sim *sim, const struct run_id *run)
{
    struct sim_run_ids *runs = &sim->check->claimed;
    *APPEND(runs->items, runs->count, runs->capacity) = *run;
}

static bool was_dispatched(const struct sim *sim, const struct run_id *run)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i]->is_malicious)
            return true; // forged messages are not recorded
    return has_run(&sim->check->dispatched, run);
}

void sim_ownership_requested(struct sim *sim, struct sim_node *node, const char *name,
                             const struct run_id *run)
{
    const struct job *job = jobs_find(&node->core->jobs, name);
    struct sim_ownership *hold = hold_of(sim, name, node->index);
    if (!job || !job->row || !hold || is_per_node(sim, job) || node->core->jobs.count > TRACKED_MAX)
        return;
    const struct run *local = runs_find(&node->core->runs, run);
    // The first START was checked, and votes have fenced off all other nodes since.
    if (local && local->round && has_run(&sim->check->balloted, run))
        return;
    const struct attempt *remote = find_dispatched(node, job, run);
    // A rival owner's claim can name a run that this node has claimed too. The rules for owners apply then.
    if (remote && !was_dispatched(sim, run) && has_run(&sim->check->claimed, run))
        remote = NULL;
    if (remote && !sim_rule(sim, SIM_RULE_DISPATCH, was_dispatched(sim, run)))
        sim_fail(sim, "%s requests %s, which no node has sent to it", node->identity->name, name);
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
