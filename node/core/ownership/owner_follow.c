#include "node/core/ownership/owner_follow.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/job/owner_view.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/schedule.h"
#include "node/core/schedule/stall.h"
#include "node/core/self/self.h"
#include "node/core/trigger/triggers.h"
#include "proto/ids.h"
#include "proto/member.h"
#include "proto/reason.h"

#include <string.h>

// A job that each node sees to itself has no rank to wait for and nobody to take it from.
static void own_each(struct takeovers *takeovers, struct job *job)
{
    assert(job->row && job->spec.is_per_node);
    if (!jobs_runs_on(takeovers->jobs, job, &takeovers->self->id) ||
        !owner_trusts_clock(takeovers->jobs, job, &takeovers->self->id) ||
        !owner_knows_zone(takeovers->jobs, job, &takeovers->self->id)) {
        coalesce_write_job(takeovers->runs, job->name);
        tenure_end(&job->tenure);
        return;
    }
    if (job->tenure.role != TENURE_OWNER) {
        // Above every earlier one, so that what was claimed before a boot or a gap is seen to be given up.
        uint64_t boots = takeovers->self->generation >> MEMBER_GENERATION_CHANCE_BITS;
        tenure_own_each(&job->tenure, &takeovers->self->id, boots);
    }
    // Others may have told what this node claimed before its disk was put back.
    triggers_take_up(takeovers->schedule, job);
}

static void explain_nobody(const struct takeovers *takeovers, struct job *job, const struct owner_rank *rank)
{
    bool is_said = reason_code(job->problem) == REASON_NO_ELIGIBLE_NODE;
    if (rank->nobody_eligible && (!job->problem || is_said))
        jobs_set_problem(
            job, reason_make(REASON_NO_ELIGIBLE_NODE, owner_explain(takeovers->jobs, job).packed).packed);
    else if (!rank->nobody_eligible && is_said)
        jobs_clear_problem(job);
}

// This node has just come, and somebody who is here has owned the job meanwhile: it waits, so that a node
// that comes and goes does not drag its jobs along.
static bool must_wait(struct takeovers *takeovers, const struct job *job)
{
    const struct node_id *present = &job->tenure.promised.node;
    uint64_t until_ms = takeovers->fleet->returned_ms + fleet_returning_ms(takeovers->fleet);
    if (node_id_is_zero(present) || node_id_equal(present, &takeovers->self->id) ||
        takeovers->self->now_ms >= until_ms || !fleet_is_counted(takeovers->fleet, present) ||
        !fleet_may_own(takeovers->fleet, present))
        return false;
    takeovers->fleet->recheck_ms = MIN_OF(takeovers->fleet->recheck_ms, until_ms);
    return true;
}

// This node let go of the job only to take it anew, and who is named has just come and waits. Mostly such a
// one is not named yet, but to a node that has just come itself nobody is a newcomer (job/owner_view.c).
static bool stands_in(const struct takeovers *takeovers, const struct job *job, const struct node_id *named)
{
    if (job->takeover.repeat_reason != TAKEOVER_ANEW_RETURN || !fleet_takes_work(takeovers->fleet))
        return false;
    const struct members_node *member = gossip_find(takeovers->fleet->gossip, named);
    return member && takeovers->self->now_ms < member->heard_since_ms + fleet_returning_ms(takeovers->fleet);
}

// Works out whose the job is, and does what follows from it.
static void follow(struct takeovers *takeovers, struct job *job)
{
    struct owner_rank rank = {0}; // stays empty where it is enough to know that the job is another's
    if (job->spec.is_per_node) {
        own_each(takeovers, job);
        job->ranking.records_skips = jobs_runs_on(takeovers->jobs, job, &takeovers->self->id);
        stall_follow(takeovers->schedule, job);
        schedule_job(takeovers->schedule, job);
        return;
    }
    if (job->takeover.repeat_reason == TAKEOVER_ANEW_RETURN || !owner_is_another(takeovers->jobs, job))
        owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    explain_nobody(takeovers, job, &rank);
    stall_follow(takeovers->schedule, job); // as long as this node is the one to settle what passed
    bool is_first = rank.count && node_id_equal(&rank.nodes[0], &takeovers->self->id);
    job->ranking.records_skips = is_first && rank.nobody_eligible && fleet_is_settled(takeovers->fleet);
    is_first = !rank.nobody_eligible && (is_first || stands_in(takeovers, job, &rank.nodes[0]));
    if (is_first && job->tenure.role == TENURE_NOT_MINE && !job->takeover.retry_ms &&
        fleet_is_settled(takeovers->fleet) && !must_wait(takeovers, job))
        takeover_start(takeovers, job);
    else if (!is_first && job->tenure.role == TENURE_TAKING)
        takeover_drop(takeovers, job);
    takeover_check(takeovers, job);
    if (job->tenure.role == TENURE_OWNER)
        triggers_take_up(takeovers->schedule, job); // an executor may have died
    if (job->tenure.role == TENURE_NOT_MINE)
        takeover_cancel_repeat(job);
    schedule_job(takeovers->schedule, job);
}

// Members change all the time: to follow them takes a part of the time and not all of it.
static void rest(struct takeovers *takeovers)
{
    size_t members = members_live_count(gossip_members(takeovers->fleet->gossip));
    uint64_t pause_ms = (takeovers->jobs->count + OWNER_PRINT_SCORES) * members / OWNER_SCORES_PER_MS;
    takeovers->jobs->owners.again_ms =
        takeovers->self->now_ms + MIN_OF(pause_ms, (uint64_t)OWNER_AGAIN_MS_MAX);
}

bool owner_has_changed(struct takeovers *takeovers)
{
    const struct hash before = takeovers->jobs->owners.print;
    takeovers->jobs->owners.print = owner_view_print(takeovers->jobs);
    rest(takeovers);
    return !hash_equal(&before, &takeovers->jobs->owners.print);
}

void owner_all(struct takeovers *takeovers)
{
    takeovers->fleet->recheck_ms = UINT64_MAX;
    rest(takeovers);
    takeovers->jobs->owners.view.count = 0; // whoever is returning is noted anew
    for (size_t i = 0; i < takeovers->jobs->count; i++)
        owner_job(takeovers->jobs, takeovers->jobs->items[i]);
}

void owner_work(struct takeovers *takeovers)
{
    struct owners *owners = &takeovers->jobs->owners;
    while (takeovers->self->is_ready && !takeovers->self->effort.is_brief && owners->next < owners->end &&
           takeovers->self->effort.scores < OWNER_STEP_SCORES) {
        struct job *job = takeovers->jobs->by_index[owners->line[owners->next++]];
        if (!job || !job->ranking.is_queued)
            continue; // it was deleted; perhaps another has its place
        job->ranking.is_queued = false;
        if (job->row)
            follow(takeovers, job);
        takeovers->self->effort.scores += OWNER_JOB_SCORES;
    }
    if (owners->next == owners->end)
        owners->next = owners->end = 0;
}
