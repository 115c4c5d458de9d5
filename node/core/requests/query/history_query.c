#include "node/core/requests/query/history_query.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"

struct answer *query_start(struct ingest *ingest, struct effect_query filter, enum query_reach reach,
                           answer_callback *on_done, void *context)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = filter.job, .run = "", .local = reach == QUERY_LOCAL};
    struct answer *answer = answer_new(ingest->answers, ANSWER_NO_CLIENT, &request);
    answer->is_about_own_tasks = reach == QUERY_OWN_TASKS;
    answer->only_replicas = reach == QUERY_REPLICAS;
    answer->on_done = on_done;
    answer->context = context;
    filter.job = answer->job;
    if (reach == QUERY_OWN_TASKS)
        filter.target = ingest->self->id;
    peer_query_fleet(ingest, answer, &filter);
    return answer;
}

bool query_is_complete(const struct ingest *ingest, const struct answer *answer)
{
    struct node_id id;
    for (size_t i = 0; i < answer->unreachable_count; i++)
        if (!fleet_find_node(ingest->fleet, answer->unreachable[i], &id) ||
            fleet_is_counted(ingest->fleet, &id))
            return false;
    return true;
}
