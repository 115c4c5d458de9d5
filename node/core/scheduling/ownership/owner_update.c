#include "node/core/scheduling/ownership/owner_update.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/overload.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/owner_view_cache.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "proto/base/ids.h"
#include "proto/reason/reason.h"
#include "proto/record/member_records.h"

#define MODULE owner_update

// Starts or stops scheduling, on this node, a job that runs on every matching node. Each node owns its own
// copy of such a job, so no ranking or takeover is needed.
static void own_per_node(struct takeovers *takeovers, struct job *job)
{
    assert(job->row && job->spec.is_per_node);
    const struct self *self = takeovers->self;
    if (!task_nodes_is_removed(takeovers->jobs, job, &self->id, self->wall_ms))
        OWN(&job->ranking, removed_ms) = 0;
    else if (!job->ranking.removed_ms)
        OWN(&job->ranking, removed_ms) = MAX_OF(self->now_ms, UINT64_C(1));
    // Due times from before this node got the job's labels are neither caught up nor missed.
    const int64_t labelled_ms = jobs_labelled_ms(takeovers->jobs, job);
    for (size_t i = 0; labelled_ms && i < job->trigger_count; i++)
        cursor_merge(&job->triggers[i], labelled_ms - 1);
    if (!jobs_runs_on(takeovers->jobs, job, &takeovers->self->id) ||
        !owner_trusts_clock(takeovers->jobs, job, &takeovers->self->id) ||
        !owner_knows_zone(takeovers->jobs, job, &takeovers->self->id)) {
        schedule_skip_deselected(takeovers->schedule, job);
        coalesce_write_job(takeovers->runs, job->name);
        owner_state_end(job);
        return;
    }
    if (job->ownership.role != OWNER_STATE_OWNER) {
        // Use an epoch above all earlier ones, so that claims made before a restart or suspend are recognized
        // as abandoned.
        uint64_t boots = takeovers->self->generation >> MEMBER_GENERATION_RANDOM_BITS;
        owner_state_own_local(job, &takeovers->self->id, boots);
    }
    // Recover unfinished claims. If this node's disk was restored from a backup, peers may have sent back
    // claims that it had forgotten.
    triggers_recover(takeovers->schedule, job);
}

// Returns true if a run of the per-node job may lack nodes, and this node is its first replica.
static bool records_unmatched(struct takeovers *takeovers, const struct job *job)
{
    struct owner_rank rank = {0};
    if (job->spec.has_dependencies && job->evidence.replica_ms && fleet_is_settled(takeovers->fleet) &&
        (jobs_definition(takeovers->jobs, job)->nodes_since ||
         !task_nodes_next(takeovers->jobs, job, stamp_wall_ms(job->spec.since), NULL)))
        owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    return rank.count && node_id_equal(&rank.nodes[0], &takeovers->self->id);
}

static void update_eligibility(const struct takeovers *takeovers, struct job *job,
                               const struct owner_rank *rank)
{
    bool is_reported = reason_code(job->problem) == REASON_NO_ELIGIBLE_NODE;
    if (rank->none_eligible && (!job->problem || is_reported))
        jobs_set_problem(
            job, reason_make(REASON_NO_ELIGIBLE_NODE, owner_explain(takeovers->jobs, job).packed).packed);
    else if (!rank->none_eligible && is_reported)
        jobs_clear_problem(job);
}

// Returns true if this node should wait before taking the job over, because it has just come back online and
// a live node owns the job. Waiting keeps an unstable node from pulling its jobs back and forth.
static bool must_wait(struct takeovers *takeovers, const struct job *job)
{
    const struct node_id *current = &job->ownership.promised.node;
    uint64_t until_ms = takeovers->fleet->returned_ms + fleet_returning_ms(takeovers->fleet);
    if (node_id_is_zero(current) || node_id_equal(current, &takeovers->self->id) ||
        takeovers->self->now_ms >= until_ms || !fleet_is_counted(takeovers->fleet, current) ||
        !fleet_may_own(takeovers->fleet, current) || stall_of(takeovers->fleet, current))
        return false;
    takeovers->fleet->recheck_ms = MIN_OF(takeovers->fleet->recheck_ms, until_ms);
    return true;
}

// Returns true if this node should take the job back although another node ranks first. This happens when
// this node gave the job up only to repeat its takeover, and the first-ranked node has just come back online
// and may not own jobs yet (job/owner_view_cache.c).
static bool keeps_job(const struct takeovers *takeovers, const struct job *job, const struct node_id *first)
{
    if (jobs_takeover(job)->repeat_reason != TAKEOVER_REPEAT_RETURN || !fleet_takes_work(takeovers->fleet) ||
        takeovers->fleet->stall.state || !jobs_may_own(takeovers->jobs, job, &takeovers->self->id))
        return false;
    const struct members_node *member = gossip_find(takeovers->fleet->gossip, first);
    return member && takeovers->self->now_ms < member->online_ms + fleet_returning_ms(takeovers->fleet);
}

// Returns true if this node must let go of a job for which it no longer ranks first. An owner normally keeps
// the job until the takeover request arrives, but without links it never will. Nor do peers answer a node
// that an edit has excluded, so it would never learn of a rival.
static bool must_yield(const struct takeovers *takeovers, const struct job *job)
{
    if (job->row->is_withdrawn)
        return job->ownership.role != OWNER_STATE_NONE;
    for (size_t i = 0; i < jobs_takeover(job)->peer_count; i++)
        if (!jobs_takeover(job)->peers[i].answered &&
            !jobs_may_own(takeovers->jobs, job, &takeovers->self->id))
            return true;
    return job->ownership.role == OWNER_STATE_TAKING ||
           (job->ownership.role == OWNER_STATE_OWNER && takeovers->fleet->stall.has_no_links);
}

// Recomputes the job's owner, and starts or abandons a takeover accordingly.
static void update_owner(struct takeovers *takeovers, struct job *job)
{
    JOBS_WORK_ON(takeovers->jobs, job);
    if (job->spec.quarantine == QUARANTINE_BY_KEY) { // for this job, the node is as if offline
        OWN(&job->ranking, records_skips) = false;
        if (job->ownership.role != OWNER_STATE_NONE)
            takeover_drop(takeovers, job);
        return;
    }
    struct owner_rank rank = {0}; // left empty if another node is known to rank first
    if (job->spec.is_per_node) {
        evidence_on_ranked(takeovers->jobs, job);
        OWN(&job->ranking, unowed_tag) =
            records_unmatched(takeovers, job) ? task_nodes_tag(takeovers->jobs, job) + 1 : 0;
        own_per_node(takeovers, job);
        OWN(&job->ranking, records_skips) = jobs_runs_on(takeovers->jobs, job, &takeovers->self->id);
        suspension_update(takeovers->schedule, job);
        if (job->ownership.role != OWNER_STATE_OWNER)
            triggers_list(takeovers->schedule, job);
        triggers_review_unowed(takeovers->schedule, job);
        summaries_review(takeovers->jobs, job);
        schedule_job(takeovers->schedule, job);
        return;
    }
    OWN(&job->ranking, removed_ms) = 0;
    if (jobs_takeover(job)->repeat_reason == TAKEOVER_REPEAT_RETURN ||
        !owner_is_another(takeovers->jobs, job))
        owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    evidence_on_ranked(takeovers->jobs, job);
    open_review_soon(job);
    update_eligibility(takeovers, job, &rank);
    // If the job is suspended, record the due times that it has skipped so far. The code below may pass that
    // duty to another node.
    suspension_update(takeovers->schedule, job);
    bool is_first = rank.count && node_id_equal(&rank.nodes[0], &takeovers->self->id);
    OWN(&job->ranking, records_skips) = is_first && rank.none_eligible && fleet_is_settled(takeovers->fleet);
    is_first = !rank.none_eligible && (is_first || keeps_job(takeovers, job, &rank.nodes[0]));
    if (is_first && job->ownership.role == OWNER_STATE_NONE && !jobs_takeover(job)->retry_ms &&
        fleet_is_settled(takeovers->fleet) && !must_wait(takeovers, job))
        takeover_start(takeovers, job);
    else if (!is_first && must_yield(takeovers, job))
        takeover_drop(takeovers, job);
    if (!is_first && !rank.none_eligible && job->ownership.role == OWNER_STATE_OWNER &&
        takeovers->self->directory.peers.count > JOBS_QUERIED_MAX)
        owner_recheck_later(takeovers->jobs, job); // in case no takeover request comes
    takeover_check(takeovers, job);
    if (job->ownership.role == OWNER_STATE_OWNER)
        triggers_recover(takeovers->schedule, job); // recover any attempts whose executor has died
    else
        triggers_list(takeovers->schedule, job);
    backlog_wake(&takeovers->schedule->backlogs, job, 0); // a new owner may lack rows of this replica
    // An attached worker does not know who depends on its job, and a job whose node is gone has no owner to
    // do this.
    if (rank.none_eligible ||
        (job->row->allows_workers && fleet_is_attached(takeovers->fleet, &job->ownership.promised.node)))
        completions_offer_again(takeovers->schedule->sources, job);
    if (job->ownership.role == OWNER_STATE_NONE)
        takeover_cancel_repeat(job);
    schedule_job(takeovers->schedule, job);
}

// Sets the earliest time at which job owners are next recomputed. The delay grows with the number of jobs and
// nodes, so that constant membership changes cannot take all the CPU time.
static void throttle(struct takeovers *takeovers)
{
    const struct members *list = gossip_members(takeovers->fleet->gossip);
    const size_t members = members_live_count(list) + list->all_count - list->count;
    uint64_t pause_ms = (takeovers->jobs->count + OWNER_HASH_SCORES) * members / OWNER_SCORES_PER_MS;
    takeovers->jobs->owners.next_ms =
        takeovers->self->now_ms +
        MIN_OF(overload_interval_ms(takeovers->fleet->gossip, pause_ms), (uint64_t)OWNER_DELAY_MS_MAX);
}

bool owner_has_changed(struct takeovers *takeovers)
{
    const struct hash before = takeovers->jobs->owners.fingerprint;
    takeovers->jobs->owners.fingerprint = owner_view_hash(takeovers->jobs, true);
    throttle(takeovers);
    return !hash_equal(&before, &takeovers->jobs->owners.fingerprint);
}

void owner_all(struct takeovers *takeovers)
{
    takeovers->fleet->recheck_ms = UINT64_MAX;
    throttle(takeovers);
    // Force a rebuild of the cached view, including which nodes have only just come back online.
    takeovers->jobs->owners.view.count = takeovers->jobs->owners.peers.count = 0;
    for (size_t i = 0; i < takeovers->jobs->count; i++)
        owner_enqueue(takeovers->jobs, takeovers->jobs->items[i]);
}

void owner_work(struct takeovers *takeovers)
{
    const uint64_t *steps = &takeovers->self->effort.calendar_steps, steps_max = *steps + SELF_CALENDAR_STEPS;
    while (takeovers->self->is_ready && !takeovers->self->effort.is_brief &&
           owner_has_work(takeovers->jobs) && takeovers->self->effort.scores < OWNER_STEP_SCORES &&
           *steps < steps_max) {
        struct job *job = owner_dequeue(takeovers->jobs);
        if (!job)
            continue;
        if (job->row)
            update_owner(takeovers, job);
        takeovers->self->effort.scores += OWNER_JOB_SCORES;
    }
}
