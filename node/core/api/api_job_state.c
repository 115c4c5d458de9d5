// api_job_state.c - a job's state for listings and metrics, from local data and the owner's latest reply.
#include "node/core/api/api.h"

#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/query/pending_answer.h"
#include "node/core/state/self.h"
#include "proto/reason/reason.h"

// Returns the job's latest result, from local state if this node is the owner and otherwise from the owner's
// reply.
static struct job_last latest_result(const struct job *job)
{
    bool is_reported = job->reported.last.due_ms && job->ownership.role != OWNER_STATE_OWNER;
    bool is_worse = job->spec.is_per_node && jobs_is_failure(&job->reported.last) &&
                    !jobs_is_failure(&job->outcomes.last);
    return is_reported || is_worse ? job->reported.last : job->outcomes.last;
}

// Returns the current error or warning about the job, or NULL if there is none. A recent report from the
// job's owner takes precedence over what this node knows.
static const char *owner_problem(const struct api *api, const struct job *job)
{
    bool is_fresh = job->reported.received_ms + QUERY_TIMEOUT_MS >= api->self->now_ms &&
                    job->ownership.role != OWNER_STATE_OWNER;
    return is_fresh ? job->reported.warning : jobs_warning(job);
}

struct api_job_state api_job_state(const struct api *api, const struct job *job)
{
    // Use the report from the job's owner, because only that node knows whether the job was paused
    // automatically after repeated failures, or whether its katydid version is too old for the job.
    const char *reported = owner_problem(api, job),
               *pause = reason_code(reported) == REASON_SELF_PAUSED ? reported : NULL;
    const char *problem = pause ? pause : jobs_diagnostic(api->jobs, job);
    const struct job_last last = latest_result(job);
    if (!problem && reason_code(reported) == REASON_JOB_DENIED)
        problem = reported;
    return (struct api_job_state){.problem = problem,
                                  .last = last,
                                  .is_paused = job->spec.is_paused || pause,
                                  .needs_attention =
                                      problem || (jobs_is_failure(&last) && !job->spec.is_paused)};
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
