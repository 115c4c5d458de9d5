#include "node/core/jobs/content/chunk_server.h"

#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/content/chunk_lookup.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/worker_scope.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/chunk_message.h"

enum { CLIENT_COUNT_MAX = BOUND(32, 1), IDLE_MS = 1500 };

struct want { // the detail of a disk read
    struct node_id node;
    struct chunk_message message;
    uint64_t polled_bytes; // for a poll, the size of the content; otherwise 0
    uint64_t received_ms;
};

struct chunk_client { // a node that has asked lately
    struct node_id node;
    size_t count; // of its wants that wait for the disk
    struct timeout timer;
};

static void free_client(struct contents *contents, size_t at)
{
    struct chunk_client *client = contents->clients[at];
    timer_stop(&contents->self->timers, &client->timer);
    free(client);
    SORTED_REMOVE(contents->clients, contents->client_count, at);
}

void chunk_server_deinit(struct contents *contents)
{
    while (contents->client_count)
        free_client(contents, contents->client_count - 1);
    free(contents->clients);
}

static bool find_client(const struct contents *contents, const struct node_id *node, size_t *ret_at)
{
    return sorted_find(SORTED(contents->clients, contents->client_count, sorted_pointers_by_node), node,
                       ret_at);
}

static void on_idle(void *contents, struct timeout *timer)
{
    const struct chunk_client *client = CONTAINER_OF(timer, struct chunk_client, timer);
    size_t at;
    if (!client->count && find_client(contents, &client->node, &at))
        free_client(contents, at);
}

static struct chunk_client *touch_client(struct contents *contents, const struct node_id *node)
{
    size_t at;
    if (!find_client(contents, node, &at)) {
        *SORTED_INSERT(contents->clients, contents->client_count, contents->client_capacity, at) =
            base_alloc(1, sizeof(struct chunk_client));
        contents->clients[at]->node = *node;
    }
    struct chunk_client *client = contents->clients[at];
    timer_stop(&contents->self->timers, &client->timer);
    timer_start(&contents->self->timers, &client->timer, contents->self->now_ms + IDLE_MS, on_idle, contents);
    return client;
}

bool chunk_server_admit(struct contents *contents, const struct node_id *node)
{
    size_t at;
    if (!fleet_is_worker(contents->jobs->fleet, node))
        return true;
    size_t count = 0;
    for (size_t i = 0; i < contents->client_count && count < CLIENT_COUNT_MAX; i++)
        count += fleet_is_worker(contents->jobs->fleet, &contents->clients[i]->node);
    if (count == CLIENT_COUNT_MAX && !find_client(contents, node, &at))
        return false;
    touch_client(contents, node);
    return true;
}

void chunk_server_send_map(struct contents *contents, const struct node_id *to, const struct chunk_map *map)
{
    LINKS_SEND(contents->net, to, MESSAGE_CHUNK_MAP, chunk_map_encode, map);
}

static void send_slice(const struct disk_read *read, const struct event_row *row)
{
    struct contents *contents = read->context;
    const struct want *want = read->detail;
    const struct bytes packed = row->is.list;
    struct chunk_message reply = want->message;
    const size_t rest = packed.size - MIN_OF(packed.size, (size_t)reply.offset);
    reply.data = bytes_of(rest ? packed.data + reply.offset : NULL, MIN_OF(rest, (size_t)reply.size));
    reply.size = (uint16_t)packed.size;
    reply.disk_ms = (uint16_t)MIN_OF(contents->self->now_ms - want->received_ms, (uint64_t)UINT16_MAX);
    LINKS_SEND(contents->net, &want->node, MESSAGE_CHUNK, chunk_message_encode, &reply);
}

static void send_state(const struct disk_read *read, const struct event_row *row)
{
    const struct want *want = read->detail;
    const bool is_complete = content_state_of(&row->is.list) == EFFECT_CONTENT_COMPLETE;
    struct chunk_map map = {.state = is_complete ? CHUNK_MAP_COMPLETE : CHUNK_MAP_NONE,
                            .content = {want->message.hash, want->polled_bytes}};
    memcpy(map.job, want->message.job, sizeof map.job);
    chunk_server_send_map(read->context, &want->node, &map);
}

// A request that fails or is refused gets no reply, because an empty one would say that the chunk is lost.
static void on_read(const struct disk_read *read)
{
    const struct want *want = read->detail;
    touch_client(read->context, &want->node)->count--;
}

static void start_read(struct contents *contents, const struct node_id *from, struct want want,
                       struct effect_query query)
{
    struct chunk_client *client = touch_client(contents, from);
    if (client->count > CHUNK_WINDOW_COUNT + (want.polled_bytes ? 0 : CHUNK_WINDOW_COUNT + 1U))
        return;
    want.received_ms = contents->self->now_ms;
    want.node = *from;
    client->count++;
    query.job = want.message.job;
    disk_read_start(contents->self, &query,
                    (struct disk_read){want.polled_bytes ? send_state : send_slice, on_read, contents,
                                       .detail = base_copy(&want, sizeof want)});
}

// Returns a query for the job's chunks that `node` may get. It points into `own`. A worker can name any hash
// in a result, so it gets not even its own collected files back.
static struct effect_query limit_query(const struct jobs *jobs, const struct node_id *node, const char *job,
                                       struct buffer *own)
{
    struct effect_query query = {.kind = EFFECT_QUERY_CHUNK,
                                 .is_for_worker = fleet_is_worker(jobs->fleet, node)};
    if (!query.is_for_worker)
        return query;
    own->size = 0;
    query.worker = *node;
    worker_list_attachments(jobs, node, job, own);
    query.ids = buffer_view(own);
    query.takes_collected = worker_takes(jobs, node, job, WORKER_TAKES_FILES);
    query.takes_lists = worker_takes(jobs, node, job, WORKER_TAKES_LISTS);
    query.omits_payloads = worker_only_takes_files(jobs, node, job);
    return query;
}

bool chunk_server_on_want(struct contents *contents, const struct node_id *from, struct bytes body)
{
    struct chunk_wants wants;
    if (!chunk_wants_decode(body, &wants))
        return false;
    CLEANUP(buffer_deinit) struct buffer own = {0};
    struct effect_query query = {0};
    for (size_t i = 0; i < wants.count; i++) {
        if (!i || strcmp(wants.items[i].job, wants.items[i - 1].job) != 0)
            query = limit_query(contents->jobs, from, wants.items[i].job, &own);
        query.cause = wants.items[i].hash;
        if (query.omits_payloads ||
            worker_is_heard(contents->jobs, from, MESSAGE_CHUNK_WANT, wants.items[i].job))
            start_read(contents, from, (struct want){.message = wants.items[i]}, query);
    }
    return true;
}

void chunk_server_on_poll(struct contents *contents, const struct node_id *from, const struct chunk_map *poll)
{
    struct want want = {.message.hash = poll->content.hash, .polled_bytes = poll->content.size_bytes};
    memcpy(want.message.job, poll->job, sizeof want.message.job);
    start_read(contents, from, want,
               (struct effect_query){.kind = EFFECT_QUERY_CONTENT, .cause = poll->content.hash});
}
