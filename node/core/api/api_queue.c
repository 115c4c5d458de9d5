// api_queue.c - lists the running and queued runs of each node. Each node reports only its own queue,
// unsigned, so the data is used for display only.
#include "node/core/api/api.h"

#include "node/core/ingest/ingest.h"
#include "node/core/job/worker_scope.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/query/peer_query.h"
#include "node/core/query/pending_answer.h"
#include "node/core/scheduler/queue_view.h"
#include "node/core/state/self.h"
#include "proto/peer/message.h"

struct listener {
    struct answers *answers;
    uint64_t client;
};

static void forward_reply(void *context, struct control_reply *reply)
{
    const struct listener *listener = context;
    answer_reply(listener->answers, listener->client, reply);
}

void api_queue(struct api *api, uint64_t client, const struct control_request *request)
{
    struct node_id nodes[CONTROL_NAME_COUNT_MAX];
    struct listener listener = {api->answers, client};
    if (!api_find_nodes(api, client, request, nodes))
        return;
    struct answer *answer = answer_new(api->answers, client, request);
    if (!request->name_count || node_id_is_among(&api->self->id, nodes, request->name_count))
        queue_view_list(api->ingest->schedule,
                        &(struct queue_view){answer->job, answer->limit, forward_reply, &listener});
    answer_begin_query(api->answers, answer);
    peer_query_queues(api->ingest, answer, nodes, request->name_count);
    if (!answer->waiting)
        api_queue_done(api, answer);
}

// Forwards one message of a peer's queue listing to the client. The first message must be the node's summary
// and the others must be queue entries; returns false otherwise.
static bool forward_peer_reply(struct api *api, struct listener *listener, struct bytes message,
                               bool is_first, const struct node_id *from)
{
    const char *node = fleet_node_name(api->fleet, from);
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply decoded,
        reply = {.kind = is_first ? CONTROL_REPLY_QUEUE : CONTROL_REPLY_QUEUE_ENTRY};
    bool is_valid = !control_reply_decode(message, &arena, &decoded) && decoded.kind == reply.kind;
    if (is_valid &&
        (is_first || worker_is_heard(api->jobs, from, MESSAGE_REPLY, decoded.is.queue_entry.job))) {
        reply.is = decoded.is;
        *(is_first ? &reply.is.queue.node : &reply.is.queue_entry.node) = node;
        forward_reply(listener, &reply);
    }
    return is_valid;
}

void api_queue_received(struct api *api, const struct answer *answer, const struct message_list *replies,
                        const struct node_id *from)
{
    struct listener listener = {api->answers, answer->client};
    size_t count = 0;
    while (count < replies->count &&
           forward_peer_reply(api, &listener, replies->items[count], count == 0, from))
        count++;
    api->self->rejected += count < replies->count;
}

void api_queue_done(struct api *api, struct answer *answer)
{
    answer_finish(api->answers, answer, 0);
}
