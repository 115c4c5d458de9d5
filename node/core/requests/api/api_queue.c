// api_queue.c - lists the running and queued runs of each node. Each node reports only its own queue,
// unsigned, so the data is used for display only. What waits for an offline node is derived from the events
// and run requests that are still valid.
#include "node/core/requests/api/api.h"

#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/queue_view.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/ledger/occurrence_id.h"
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

// --- offline nodes ---

struct node_cause { // starts a run on each node of the job
    const struct job *job;
    struct attempts_key key;
    uint64_t stamp;
};

// A restricted key can have a thousand triggers for each of its events, and all are listed in one step.
enum { RESTRICTED_CAUSE_COUNT_MAX = 4096 };

struct node_causes {
    struct node_cause *items; // owned
    size_t count, capacity;
    struct share_accounts restricted; // the count for each such key that has signed a job
    bool is_truncated;
};

// Returns false if the job's signer has too many causes to list.
static bool add_cause(const struct api *api, struct node_causes *causes, struct node_cause cause)
{
    const struct share_owner signer = share_owner_of_key(&api->self->authority, &cause.job->spec.signer);
    if (share_used(&causes->restricted, &signer.id).count >= RESTRICTED_CAUSE_COUNT_MAX) {
        causes->is_truncated = true;
        return false;
    }
    if (signer.class != SHARE_UNRESTRICTED)
        share_charge(&causes->restricted, &signer, SHARE_ONE);
    if (!recovery_cancels_cause(api->ingest->schedule, cause.job, cause.stamp))
        *APPEND(causes->items, causes->count, causes->capacity) = cause;
    return true;
}

static void add_causes_of(const struct api *api, struct node_causes *causes, const struct job *job)
{
    const struct self *self = api->self;
    const struct definition *definition = jobs_definition(api->jobs, job);
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&self->table, job->name, RUN_REQUEST_RUN, row));)
        if (row->body.not_after_ms > self->wall_ms && row->body.incarnation == job->incarnation &&
            !table_run_request_is_denied(row)) {
            const struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST,
                                             .cause = row->record->id.hash};
            if (!add_cause(api, causes, (struct node_cause){job, key, row->body.stamp}))
                return;
        }
    for (uint16_t i = 0; i < job->trigger_count; i++)
        for (size_t k = 0;
             trigger_by_number(definition, i)->kind == DEFINITION_EVENT && k < self->events.count; k++) {
            const struct event_set_item *event = self->events.items[k];
            if (event->expires_ms > self->wall_ms && event->stamp > jobs_since(job, i) &&
                event_trigger_matches(self, definition, trigger_by_number(definition, i), event) &&
                !add_cause(api, causes,
                           (struct node_cause){job, {.trigger = i, .cause = event->id.hash}, event->stamp}))
                return;
        }
}

static int by_stamp(const void *left, const void *right)
{
    const struct node_cause *a = left, *b = right;
    return a->stamp != b->stamp ? ORDER_OF(a->stamp, b->stamp) : strcmp(a->job->name, b->job->name);
}

// Sends the causes that came after the last contact with the node, or all if there was none since this agent
// started.
static void list_for_node(struct api *api, const struct answer *answer, const struct node_causes *causes,
                          const struct node_id *id)
{
    const struct self *self = api->self;
    // A message on a link may be later than the node's last ping
    const uint64_t message_ms = (uint64_t)contact_history_get(api->fleet, id).message_ms;
    const uint64_t silent_ms = MIN_OF(fleet_silent_ms(api->fleet, id), self->now_ms - message_ms);
    const int64_t contact_ms =
        silent_ms < self->now_ms - self->booted_ms ? self->wall_ms - (int64_t)silent_ms : 0;
    const char *node = fleet_node_name(api->fleet, id);
    AUTO_FREE struct node_cause *own = base_alloc(causes->count, sizeof *own);
    uint32_t count = 0;
    for (const struct node_cause *cause = causes->items; cause < causes->items + causes->count; cause++)
        if (stamp_wall_ms(cause->stamp) >= contact_ms && jobs_runs_on(api->jobs, cause->job, id) &&
            placement_allows(api->jobs, &cause->key, id))
            own[count++] = *cause;
    if (count)
        answer_reply(api->answers, answer->client,
                     &(struct control_reply){
                         .kind = CONTROL_REPLY_QUEUE,
                         .is.queue = {.node = node, .discipline = "", .waiting = count, .is_offline = true}});
    for (size_t i = 0; i < MIN_OF(count, queue_view_limit(answer->limit)); i++) {
        const struct control_queue_entry entry = {
            .node = node,
            .job = own[i].job->name,
            .state = CONTROL_WAITING,
            .priority = definition_priority(jobs_definition(api->jobs, own[i].job)),
            .waited_ms = (uint64_t)MAX_OF(self->wall_ms - stamp_wall_ms(own[i].stamp), 0),
            .length_from = CONTROL_LENGTH_UNKNOWN,
            .waits_for = contact_ms ? REASON_CONST(WAITS_FOR_RETURN) : REASON_CONST(MAY_WAIT_FOR_RETURN),
            .behind = ""};
        answer_reply(api->answers, answer->client,
                     &(struct control_reply){.kind = CONTROL_REPLY_QUEUE_ENTRY, .is.queue_entry = entry});
    }
}

static void list_offline(struct api *api, struct answer *answer, const struct node_id *nodes,
                         size_t node_count)
{
    struct node_causes causes = {0};
    for (size_t i = 0; i < api->jobs->count; i++)
        if (api_count_offline(api, api->jobs->items[i]))
            add_causes_of(api, &causes, api->jobs->items[i]);
    share_deinit(&causes.restricted);
    answer->is_truncated = causes.is_truncated;
    if (!causes.count)
        return;
    qsort(causes.items, causes.count, sizeof *causes.items, by_stamp);
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        if (fleet_is_offline(api->fleet, &node->id) &&
            (!node_count || node_id_is_among(&node->id, nodes, node_count)))
            list_for_node(api, answer, &causes, &node->id);
    free(causes.items);
}

// --- the request ---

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
    if (request->tasks)
        list_offline(api, answer, nodes, request->name_count);
    answer_begin_query(api->answers, answer);
    const struct message_query query = {.type = MESSAGE_QUERY_QUEUE, .limit = answer->limit};
    peer_query_state(api->ingest, answer, query, nodes, request->name_count);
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
