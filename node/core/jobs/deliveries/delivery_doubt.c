#include "node/core/jobs/deliveries/delivery_doubt.h"

#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"

// Returns true if the requests that `gateway` has accepted are left to the other side of a partition.
static bool is_cut_off(const struct jobs *jobs, const struct job *job, const struct node_id *gateway)
{
    if (job->spec.is_at_most_once || fleet_state_of(jobs->fleet, gateway) == FLEET_ALIVE)
        return false;
    const struct definition *definition = jobs_definition(jobs, job);
    size_t reached_count = 0, missing_count = 0;
    int64_t lost_ms = INT64_MIN; // last contact with a missing peer that may own the job
    bool has_gateway = false;
    for (const struct directory_node *node = NULL;
         (node = directory_next_peer(&jobs->self->directory, node));) {
        const enum fleet_state state = fleet_state_of(jobs->fleet, &node->id);
        if (node->is_worker || state == FLEET_LEFT)
            continue;
        reached_count += state == FLEET_ALIVE;
        missing_count += state != FLEET_ALIVE;
        if (state == FLEET_ALIVE)
            has_gateway |=
                directory_node_delivers(node, job->name, definition, definition_webhook_trigger(definition));
        else if (jobs_may_own(jobs, job, &node->id))
            lost_ms = MAX_OF(lost_ms, contact_history_get(jobs->fleet, &node->id).until_ms);
    }
    const bool is_closed = closed_port_has_refused(gossip_find(jobs->fleet->gossip, gateway));
    const int64_t wait_ms = is_closed || has_gateway || reached_count == missing_count
                                ? EVIDENCE_HOLD_MS
                                : DELIVERY_DOUBT_MINORITY_MS;
    return reached_count <= missing_count && lost_ms > (int64_t)jobs->self->now_ms - wait_ms;
}

static enum reason_code why_waiting(const struct jobs *jobs, const struct job *job,
                                    const struct inbox_doubt *request)
{
    if (evidence_is_expected(jobs, job, request->at_ms))
        return REASON_WAITS_FOR_RECORDS;
    return is_cut_off(jobs, job, &request->gateway) ? REASON_WAITS_FOR_GATEWAY : REASON_NONE;
}

enum reason_code delivery_doubt_check(struct deliveries *deliveries, const struct job *job,
                                      struct inbox_doubt request)
{
    const enum reason_code wait = why_waiting(deliveries->jobs, job, &request);
    if (wait || !open_wait_before(job, INT64_MAX))
        inbox_get(deliveries, inbox_id_of(job, INBOX_WEBHOOK))->doubt =
            wait ? request : (struct inbox_doubt){0};
    return wait;
}

int64_t delivery_doubt_find_problem(const struct inbox *inbox, const struct job *job,
                                    struct reason *ret_problem)
{
    const struct jobs *jobs = inbox->deliveries->jobs;
    const struct inbox_doubt *request = &inbox->doubt;
    if (!request->at_ms || job->ownership.role != OWNER_STATE_OWNER || !why_waiting(jobs, job, request))
        return 0;
    if (is_cut_off(jobs, job, &request->gateway))
        *ret_problem =
            reason_make(REASON_DELIVERIES_CUT_OFF, fleet_node_name(jobs->fleet, &request->gateway));
    else if (request->at_ms < evidence_horizon_ms(jobs, job))
        *ret_problem = reason_make(REASON_DELIVERIES_IN_DOUBT, evidence_awaited_name(jobs, job));
    else
        return 0; // a peer that has just returned is about to answer
    return request->at_ms;
}
