#include "node/core/requests/api/api.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/typo_suggestion.h"
#include "proto/record/spread_settings.h"
#include "proto/record/transient_job.h"

static bool is_batch(const struct jobs *jobs, const char *name)
{
    const size_t size = strlen(name);
    for (size_t i = jobs_count_up_to(jobs, name);
         i < jobs->count && strncmp(jobs->items[i]->name, name, size) == 0; i++)
        if (jobs->items[i]->spec.fanout_kind == SPREAD_TASKS &&
            strlen(jobs->items[i]->name) == size + TRANSIENT_SUFFIX_SIZE)
            return true;
    return false;
}

void api_no_such_job(struct api *api, uint64_t client, const char *name)
{
    struct typo typo = {.typed = name_short_job(name)};
    if (is_batch(api->jobs, name)) {
        answer_last(api->answers, client, 4,
                    "%s is a batch, not a job; use `batches`, `wait` or `retry --failed`, or see `katydid "
                    "help submit`",
                    typo.typed);
        return;
    }
    for (size_t i = 0; i < api->jobs->count; i++)
        if (api->jobs->items[i]->row && !transient_is_job(api->jobs->items[i]->name))
            typo_offer(&typo, name_short_job(api->jobs->items[i]->name));
    if (fleet_is_attached(api->fleet, &api->self->id))
        answer_last(api->answers, client, 4, "this worker has no job %s; ask a peer from `katydid members`",
                    typo.typed);
    else
        answer_last(api->answers, client, 4, "there is no job %s; %s", typo.typed,
                    typo_hint(&typo, "`katydid jobs` lists all jobs").text);
}

static void refuse_node(struct api *api, uint64_t client, const char *name)
{
    struct typo typo = {.typed = name};
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        if (!node->is_revoked)
            typo_offer(&typo, node->name);
    answer_last(api->answers, client, 4, "there is no node named %s; %s", name,
                typo_hint(&typo, "`katydid members` lists all nodes").text);
}

bool api_find_nodes(struct api *api, uint64_t client, const struct control_request *request,
                    struct node_id *out)
{
    for (size_t i = 0; i < request->name_count; i++) {
        if (!fleet_find_node(api->fleet, request->names[i], &out[i])) {
            refuse_node(api, client, request->names[i]);
            return false;
        }
    }
    return true;
}
