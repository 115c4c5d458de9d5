// api_preflight.c - remote preflight check: asks a job's target nodes whether anything would prevent it from
// starting.
#include "node/core/requests/api/api.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/query/peer_query.h"

// At most this many nodes check a job; a sample is enough, as nodes tend to be alike
enum { CHECK_NODES_MAX = BOUND(8, 2) };

// Selects the other nodes that are asked to check the job: those that may run it and are online. Nodes
// suspected of being down are skipped, because a user is waiting and the check is only advisory.
static size_t choose_nodes(const struct api *api, const struct job *job, struct node_id out[CHECK_NODES_MAX])
{
    const struct jobs_reach reach = jobs_reach_of(api->jobs, job);
    size_t count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));) {
        if (node_id_equal(&node->id, &api->self->id) ||
            fleet_state_of(api->fleet, &node->id) != FLEET_ALIVE || !jobs_reaches(&reach, node))
            continue;
        if (count < CHECK_NODES_MAX)
            out[count++] = node->id;
        else if (jobs_prefers(&reach, node))
            out[0] = node->id;
    }
    return count;
}

void api_preflight(struct api *api, uint64_t client, const struct control_request *request)
{
    const struct job *job = jobs_find(api->jobs, request->job);
    struct node_id nodes[CHECK_NODES_MAX];
    size_t count = job && job->row ? choose_nodes(api, job, nodes) : 0;
    struct answer *answer = answer_new(api->answers, client, request);
    answer_begin_query(api->answers, answer);
    for (size_t i = 0; i < count; i++) // send the definition first, as gossip may be slower than the query
        sync_send(api->net, &nodes[i], &job->spec.definition_id);
    if (count) {
        const struct message_query query = {MESSAGE_QUERY_PREFLIGHT, .definition = job->spec.definition_id};
        peer_query_state(api->ingest, answer, query, nodes, count);
    }
    if (!answer->waiting)
        answer_finish_anyway(api->answers, answer);
}

void api_preflight_received(struct api *api, const struct answer *answer, const char *problem,
                            const struct node_id *from)
{
    struct control_reply reply = {
        .kind = CONTROL_REPLY_EVENT_LOG,
        .is.log_entry = {
            .node = fleet_node_name(api->fleet, from), .what = problem, .job = answer->job, .about = ""}};
    if (problem[0])
        answer_reply(api->answers, answer->client, &reply);
}
