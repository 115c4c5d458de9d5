// api_job_state.c - a job's health for clients, from local data and the other nodes' replies.
#include "node/core/requests/api/api.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/requests/ingest/ingest.h"
#include "proto/reason/reason.h"

struct api_job_state api_job_state(const struct api *api, const struct job *job, uint64_t query)
{
    struct api_job_state state = {0};
    struct health_summary *summary = &state.health.summary;
    struct health_summary reported = outcomes_reported(job)->summary;
    health_check_job(api->ingest->schedule, job, HEALTH_FOR_CLIENT, &state.health);
    if (outcomes_reported(job)->query < query) // an earlier outcome is still better than none
        reported = (struct health_summary){.last_ms = reported.last_ms, .last_status = reported.last_status};
    // A problem that this node sees for itself is not replaced, except by a circuit breaker's pause, of which
    // only the owner knows. A pause that the sender had not seen yet excuses any run.
    const bool keeps_own = job->spec.is_paused ||
                           (summary->state == HEALTH_ASLEEP && !reported.offline_failed_count) ||
                           (summary->state == HEALTH_PROBLEM &&
                            reason_code(outcomes_reported(job)->problem) != REASON_SELF_PAUSED);
    if (keeps_own)
        reported.state = HEALTH_UNKNOWN;
    else if (reported.state == HEALTH_PAUSED || reported.state == HEALTH_ASLEEP)
        reported.state = HEALTH_OK;
    state.is_reported = health_merge(summary, &reported, job->spec.is_per_node) && reported.state;
    if (state.is_reported || !health_is_bad(summary->state))
        state.health.problem.packed[0] = '\0';
    if (state.is_reported && health_is_bad(summary->state) && outcomes_reported(job)->problem)
        reason_append(&state.health.problem, outcomes_reported(job)->problem);
    if (summary->state == HEALTH_UNKNOWN) // no node has anything bad to say
        summary->state = HEALTH_OK;
    state.is_paused = job->spec.is_paused || reason_code(state.health.problem.packed) == REASON_SELF_PAUSED;
    return state;
}

bool api_job_is_unknown(const struct api *api, const struct answer *answer, const struct job *job)
{
    struct owner_rank rank;
    struct node_id id;
    if (!answer->unreachable_count)
        return false;
    if (!job->spec.is_per_node) {
        owner_rank(api->jobs, job, NULL, 0, &rank);
        return rank.count && !rank.none_eligible &&
               answer_is_unreachable(answer, fleet_node_name(api->fleet, &rank.nodes[0]));
    }
    for (size_t i = 0; i < answer->unreachable_count; i++)
        if (fleet_find_node(api->fleet, answer->unreachable[i], &id) && fleet_is_counted(api->fleet, &id) &&
            jobs_runs_on(api->jobs, job, &id))
            return true;
    return false;
}
