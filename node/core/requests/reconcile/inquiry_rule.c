#include "node/core/requests/reconcile/inquiry_rule.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"

struct effect_query inquiry_of_run(const char *job, struct ledger_occurrence run)
{
    return (struct effect_query){.kind = run.due_ms ? EFFECT_QUERY_DUE : EFFECT_QUERY_CAUSE,
                                 .job = job,
                                 .cause = run.cause,
                                 .since_ms = run.due_ms,
                                 .until_ms = run.due_ms,
                                 .limit = 1};
}

bool inquiry_may_close(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                       struct reason *ret_doubt)
{
    const enum evidence_state state = evidence_judge(jobs, job, evidence_query_horizon_ms(jobs, job), at_ms);
    if (state == EVIDENCE_ABANDONED)
        *ret_doubt = evidence_why_unknown(jobs, job);
    return state != EVIDENCE_AWAITED;
}

bool inquiry_awaits_replica(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    const struct self *self = jobs->self;
    for (const struct directory_node *node = NULL;
         job->spec.is_per_node && (node = directory_next_peer(&self->directory, node));) {
        if (node->is_revoked || !fleet_is_offline(jobs->fleet, &node->id) ||
            fleet_state_of(jobs->fleet, &node->id) == FLEET_LEFT)
            continue;
        const int64_t absent_ms =
            (int64_t)self->now_ms - contact_history_get(jobs->fleet, &node->id).until_ms;
        if (absent_ms < MIN_OF(self->wall_ms - at_ms, (int64_t)EVIDENCE_WAIT_MS) &&
            owner_may_store(jobs, job, &node->id))
            return true;
    }
    return false;
}

bool inquiry_was_offline(const struct ingest *ingest, const struct node_id *node, int64_t at_ms)
{
    const struct members_node *member = gossip_find(ingest->fleet->gossip, node);
    const uint64_t ago_ms = (uint64_t)MAX_OF(ingest->self->wall_ms - at_ms, 0) + INQUIRY_SYNC_MS;
    if ((uint64_t)ingest->fleet->contacts.awake_ms + ago_ms > ingest->self->now_ms) // this node cannot tell
        return true;
    return !node_id_equal(node, &ingest->self->id) &&
           (fleet_is_offline(ingest->fleet, node) ||
            (member && member->confirmed_ms + ago_ms > ingest->self->now_ms));
}
