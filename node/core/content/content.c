#include "node/core/content/content.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/job/worker_scope.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/query_id.h"
#include "node/core/state/self.h"
#include "node/core/transport/links.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/chunk_message.h"

enum {
    WINDOW_COUNT = BOUND(64, 2),            // unanswered requests to one node
    WINDOW_BYTES = LIMIT_STREAM_BURST_SIZE, // and the size of their chunks
    ASKED_COUNT_MAX = 16,                   // nodes that are asked for one chunk
    REPLY_MS = 10 * 1000,                   // enough for the largest chunk at 64 kbit/s
    DISK_MS = 30 * 1000,
};

// At any time a transfer waits for one of three things: a query, a source or a ticket.
struct content_transfer {
    uint64_t id; // also that of its queries and requests
    char job[NAME_JOB_SIZE];
    struct content_ref ref;
    struct content_ref chunk; // the one that it looks for; at first `ref`
    struct buffer manifest;
    struct reader later_chunks; // within `manifest`
    bool is_damaged;            // the local copy of `chunk`
    struct node_id hint, asked[ASKED_COUNT_MAX];
    size_t asked_count;
    enum content_outcome failure; // its outcome if no further node has the chunk
    uint64_t ticket;
    struct timeout disk_timer;
    content_callback *on_stored; // either this or `on_loaded` is set
    content_load_callback *on_loaded;
    void *context;
    struct buffer data; // for `on_loaded`
};

struct content_source { // each has its own window, so that a silent node delays only what it is asked for
    struct node_id node;
    struct content_transfers queue; // not empty
    size_t sent_count;              // the first ones, whose requests are on their way
    uint64_t sent_bytes;
    struct timeout timer; // for the reply to the first
};

struct content_want {
    uint64_t query;
    struct node_id node;
    struct chunk_message message;
};

void content_init(struct contents *contents, struct net *net, struct jobs *jobs)
{
    *contents = (struct contents){.self = jobs->self, .net = net, .jobs = jobs};
}

static void free_transfer(struct content_transfer *transfer)
{
    buffer_deinit(&transfer->manifest);
    buffer_deinit(&transfer->data);
    free(transfer);
}

void content_deinit(struct contents *contents)
{
    for (size_t i = 0; i < contents->transfers.count; i++) {
        timer_stop(&contents->self->timers, &contents->transfers.items[i]->disk_timer);
        free_transfer(contents->transfers.items[i]);
    }
    for (size_t i = 0; i < contents->source_count; i++) {
        timer_stop(&contents->self->timers, &contents->sources[i]->timer);
        free(contents->sources[i]->queue.items);
        free(contents->sources[i]);
    }
    free(contents->transfers.items);
    free(contents->storing.items);
    free(contents->sources);
    free(contents->wants);
}

// --- chunks ---

static void write_chunk(struct contents *contents, const char *job, const struct hash *content,
                        const struct hash *hash, struct bytes chunk)
{
    outbox_write(&contents->self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_CHUNK,
                                                                 .class = EFFECT_WRITE_MUST,
                                                                 .job = job,
                                                                 .content = *content,
                                                                 .record = *hash,
                                                                 .value = chunk});
}

static void query_chunk(struct contents *contents, uint64_t query, const char *job, const struct hash *hash)
{
    outbox_query(
        &contents->self->outbox,
        &(struct effect_query){.query = query, .kind = EFFECT_QUERY_CHUNK, .job = job, .cause = *hash});
}

static bool is_intact(struct bytes chunk, const struct hash *hash)
{
    return chunk.size && content_ref_matches(&(struct content_ref){*hash, chunk.size}, chunk);
}

static bool send_message(struct contents *contents, const struct node_id *to, enum message_type type,
                         const struct chunk_message *message)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    chunk_message_encode(message, &body);
    return links_send(contents->net, to, type, buffer_view(&body));
}

void content_put(struct contents *contents, const struct job *job, struct bytes data)
{
    CLEANUP(buffer_deinit) struct buffer manifest = {0};
    if (data.size > CONTENT_CHUNK_SIZE_MAX)
        content_manifest_encode(data, &manifest);
    const struct bytes first = manifest.size ? buffer_view(&manifest) : data;
    const struct hash content = content_chunk_hash(first);
    write_chunk(contents, job->name, &content, &content, first);
    for (struct reader list = reader_of(buffer_view(&manifest)), rest = reader_of(data); list.rest.size;) {
        const struct content_ref chunk = content_manifest_next(&list);
        write_chunk(contents, job->name, &content, &chunk.hash,
                    reader_bytes(&rest, (size_t)chunk.size_bytes));
    }
}

// --- transfers ---

static int by_id(const void *element, const void *id)
{
    return ORDER_OF((*(struct content_transfer *const *)element)->id, *(const uint64_t *)id);
}

static void add_transfer(struct content_transfers *list, struct content_transfer *transfer)
{
    *APPEND(list->items, list->count, list->capacity) = transfer;
}

static void remove_transfer(struct content_transfers *list, const struct content_transfer *transfer)
{
    size_t at = 0;
    while (list->items[at] != transfer)
        at++;
    SORTED_REMOVE(list->items, list->count, at);
}

static void finish(struct contents *contents, struct content_transfer *transfer, enum content_outcome outcome)
{
    timer_stop(&contents->self->timers, &transfer->disk_timer);
    remove_transfer(&contents->transfers, transfer);
    if (transfer->ticket)
        remove_transfer(&contents->storing, transfer);
    if (transfer->on_stored)
        transfer->on_stored(transfer->context, &transfer->ref, outcome == CONTENT_FOUND);
    else
        transfer->on_loaded(transfer->context, transfer->id, outcome, buffer_view(&transfer->data));
    free_transfer(transfer);
}

static void on_disk_timeout(void *contents, struct timeout *timer)
{
    finish(contents, CONTAINER_OF(timer, struct content_transfer, disk_timer), CONTENT_UNREACHABLE);
}

static void await_disk(struct contents *contents, struct content_transfer *transfer)
{
    timer_start(&contents->self->timers, &transfer->disk_timer, contents->self->now_ms + DISK_MS,
                on_disk_timeout, contents);
}

static void look_for(struct contents *contents, struct content_transfer *transfer, struct content_ref chunk)
{
    transfer->chunk = chunk;
    transfer->asked_count = 0;
    transfer->failure = CONTENT_MISSING;
    query_chunk(contents, transfer->id, transfer->job, &chunk.hash);
    await_disk(contents, transfer);
}

// Takes a verified chunk and goes on to the next. A fetch also writes what it has found on the disk, which
// costs no space and makes the content the newest for garbage collection.
static void accept_chunk(struct contents *contents, struct content_transfer *transfer, struct bytes chunk)
{
    const bool is_manifest = transfer->chunk.size_bytes > CONTENT_CHUNK_SIZE_MAX;
    const bool fits = is_manifest ? content_manifest_is_valid(chunk, transfer->chunk.size_bytes)
                                  : chunk.size == transfer->chunk.size_bytes;
    const bool can_write = contents->self->storage == EVENT_STORAGE_OK;
    if (!fits || (transfer->on_stored && !can_write)) {
        finish(contents, transfer, CONTENT_MISSING);
        return;
    }
    if (can_write && (transfer->on_stored || transfer->is_damaged))
        write_chunk(contents, transfer->job, &transfer->ref.hash, &transfer->chunk.hash, chunk);
    if (is_manifest) {
        buffer_add(&transfer->manifest, chunk.data, chunk.size);
        transfer->later_chunks = reader_of(buffer_view(&transfer->manifest));
    } else if (transfer->on_loaded) {
        buffer_add(&transfer->data, chunk.data, chunk.size);
    }
    if (transfer->later_chunks.rest.size) {
        look_for(contents, transfer, content_manifest_next(&transfer->later_chunks));
    } else if (transfer->on_loaded) {
        finish(contents, transfer, CONTENT_FOUND);
    } else {
        transfer->ticket = contents->self->outbox.ticket;
        add_transfer(&contents->storing, transfer);
        await_disk(contents, transfer);
    }
}

void content_settled(struct contents *contents)
{
    while (contents->storing.count && contents->storing.items[0]->ticket <= contents->self->settled_ticket)
        finish(contents, contents->storing.items[0], CONTENT_FOUND);
}

static struct content_transfer *start(struct contents *contents, const struct content_request *request,
                                      void *context)
{
    struct content_transfer *transfer = base_alloc(1, sizeof *transfer);
    *transfer = (struct content_transfer){.id = query_id_new(contents->self, QUERY_CONTENT),
                                          .ref = request->ref,
                                          .hint = request->hint,
                                          .context = context};
    snprintf(transfer->job, sizeof transfer->job, "%s", request->job);
    add_transfer(&contents->transfers, transfer);
    look_for(contents, transfer, request->ref);
    return transfer;
}

void content_fetch(struct contents *contents, const struct content_request *request,
                   content_callback *on_done, void *context)
{
    start(contents, request, context)->on_stored = on_done;
}

uint64_t content_load(struct contents *contents, const struct content_request *request,
                      content_load_callback *on_done, void *context)
{
    struct content_transfer *transfer = start(contents, request, context);
    transfer->on_loaded = on_done;
    return transfer->id;
}

// --- asking other nodes ---

static timer_callback on_silence;

static uint64_t reply_bytes(const struct content_transfer *transfer)
{
    return MIN_OF(transfer->chunk.size_bytes, (uint64_t)CONTENT_CHUNK_SIZE_MAX);
}

static void fill_window(struct contents *contents, struct content_source *source)
{
    uint64_t wait_ms = REPLY_MS;
    while (source->sent_count < MIN_OF(source->queue.count, (size_t)WINDOW_COUNT) &&
           source->sent_bytes < WINDOW_BYTES) {
        const struct content_transfer *transfer = source->queue.items[source->sent_count++];
        struct chunk_message want = {.number = transfer->id, .hash = transfer->chunk.hash};
        memcpy(want.job, transfer->job, sizeof want.job);
        source->sent_bytes += reply_bytes(transfer);
        if (!send_message(contents, &source->node, MESSAGE_CHUNK_WANT, &want))
            wait_ms = 0;
    }
    timer_start(&contents->self->timers, &source->timer, contents->self->now_ms + wait_ms, on_silence,
                contents);
}

static struct content_source *find_source(const struct contents *contents, const struct node_id *node,
                                          size_t *ret_at)
{
    return sorted_find(SORTED(contents->sources, contents->source_count, sorted_pointers_by_node), node,
                       ret_at)
               ? contents->sources[*ret_at]
               : NULL;
}

// Asks `node` for the transfer's chunk. Returns false if that is pointless.
static bool ask(struct contents *contents, struct content_transfer *transfer, const struct node_id *node)
{
    const struct fleet *fleet = contents->jobs->fleet;
    const struct features *features = fleet_features(fleet, node);
    if (!directory_find(&contents->self->directory, node) || node_id_equal(node, &contents->self->id) ||
        transfer->asked_count == ASKED_COUNT_MAX ||
        node_id_is_among(node, transfer->asked, transfer->asked_count))
        return false;
    if (fleet_state_of(fleet, node) == FLEET_LEFT ||
        (features && !features_has(features, FEATURES_DELIVERIES)) ||
        !worker_may_be_asked(contents->jobs, node, MESSAGE_CHUNK_WANT, transfer->job))
        return false;
    if (fleet_state_of(fleet, node) == FLEET_DEAD) {
        transfer->failure = CONTENT_UNREACHABLE;
        return false;
    }
    size_t at;
    struct content_source *source = find_source(contents, node, &at);
    if (!source) {
        source = base_alloc(1, sizeof *source);
        source->node = *node;
        *SORTED_INSERT(contents->sources, contents->source_count, contents->source_capacity, at) = source;
    }
    transfer->asked[transfer->asked_count++] = *node;
    add_transfer(&source->queue, transfer);
    fill_window(contents, source);
    return true;
}

// Asks the first node that has not been asked: the hint, a replica, a gateway, or a peer that may once have
// been one of these.
static bool ask_holder(struct contents *contents, struct content_transfer *transfer)
{
    if (ask(contents, transfer, &transfer->hint))
        return true;
    const struct directory *directory = &contents->self->directory;
    const struct job *job = jobs_find(contents->jobs, transfer->job);
    const struct definition *definition = job ? jobs_definition(contents->jobs, job) : NULL;
    struct owner_rank rank = {0};
    if (definition)
        owner_rank(contents->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++)
        if (ask(contents, transfer, &rank.nodes[i]))
            return true;
    const char *gateways = definition ? definition->webhook.gateways : NULL;
    for (const struct directory_node *node = NULL; gateways && (node = directory_next_peer(directory, node));)
        if (name_is_listed(node->name, gateways) && ask(contents, transfer, &node->id))
            return true;
    for (const struct directory_node *node = NULL; (node = directory_next_peer(directory, node));)
        if (!node->is_worker && ask(contents, transfer, &node->id))
            return true;
    return false;
}

static void ask_next(struct contents *contents, struct content_transfer *transfer)
{
    if (!ask_holder(contents, transfer))
        finish(contents, transfer, transfer->failure);
}

// Frees the source. The transfers that still wait for it turn to other nodes.
static void close_source(struct contents *contents, struct content_source *source)
{
    size_t at;
    timer_stop(&contents->self->timers, &source->timer);
    find_source(contents, &source->node, &at);
    SORTED_REMOVE(contents->sources, contents->source_count, at);
    for (size_t i = 0; i < source->queue.count; i++) {
        source->queue.items[i]->failure = CONTENT_UNREACHABLE;
        ask_next(contents, source->queue.items[i]);
    }
    free(source->queue.items);
    free(source);
}

static void on_silence(void *contents, struct timeout *timer)
{
    close_source(contents, CONTAINER_OF(timer, struct content_source, timer));
}

// Removes the transfer that `reply` answers from the source, and returns it, or NULL if the reply is late.
static struct content_transfer *pop_answered(struct contents *contents, struct content_source *source,
                                             const struct chunk_message *reply)
{
    for (size_t i = 0; i < source->sent_count; i++) {
        struct content_transfer *transfer = source->queue.items[i];
        if (transfer->id != reply->number || !hash_equal(&transfer->chunk.hash, &reply->hash))
            continue;
        remove_transfer(&source->queue, transfer);
        source->sent_count--;
        source->sent_bytes -= reply_bytes(transfer);
        if (i == 0)
            timer_stop(&contents->self->timers, &source->timer);
        if (source->queue.count)
            fill_window(contents, source);
        else
            close_source(contents, source);
        return transfer;
    }
    return NULL;
}

bool content_on_chunk(struct contents *contents, const struct node_id *from, struct bytes body)
{
    struct chunk_message reply;
    size_t at;
    if (!chunk_message_decode(body, &reply))
        return false;
    struct content_source *source = find_source(contents, from, &at);
    struct content_transfer *transfer = source ? pop_answered(contents, source, &reply) : NULL;
    if (!transfer)
        return true;
    if (is_intact(reply.data, &reply.hash)) {
        transfer->hint = *from;
        accept_chunk(contents, transfer, reply.data);
    } else {
        ask_next(contents, transfer);
    }
    return true;
}

// --- serving, and answers from the disk ---

// A refused request gets no reply, because an empty one would say that the chunk is lost.
bool content_on_want(struct contents *contents, const struct node_id *from, struct bytes body)
{
    struct content_want want = {.node = *from};
    size_t open_count = 0;
    if (!chunk_message_decode(body, &want.message))
        return false;
    for (size_t i = 0; i < contents->want_count; i++)
        open_count += node_id_equal(&contents->wants[i].node, from);
    if (open_count > WINDOW_COUNT ||
        !worker_is_heard(contents->jobs, from, MESSAGE_CHUNK_WANT, want.message.job))
        return true;
    want.query = query_id_new(contents->self, QUERY_CONTENT);
    *APPEND(contents->wants, contents->want_count, contents->want_capacity) = want;
    query_chunk(contents, want.query, want.message.job, &want.message.hash);
    return true;
}

// Returns a chunk from the disk if it is intact, and otherwise nothing.
static struct bytes verify_stored(struct contents *contents, const char *job, const struct hash *hash,
                                  struct bytes chunk)
{
    if (!chunk.size || is_intact(chunk, hash))
        return chunk;
    outbox_notice(&contents->self->outbox, EFFECT_WARNING,
                  "stored data of job %s is damaged, so another node's copy is needed; check the disk", job);
    return (struct bytes){0};
}

void content_on_row(struct contents *contents, uint64_t query, struct bytes chunk)
{
    size_t at;
    if (sorted_find(SORTED(contents->wants, contents->want_count, sorted_by_uint64), &query, &at)) {
        struct content_want want = contents->wants[at];

        want.message.data = verify_stored(contents, want.message.job, &want.message.hash, chunk);
        (void)send_message(contents, &want.node, MESSAGE_CHUNK, &want.message);
    } else if (sorted_find(SORTED(contents->transfers.items, contents->transfers.count, by_id), &query,
                           &at)) {
        struct content_transfer *transfer = contents->transfers.items[at];
        const struct bytes intact = verify_stored(contents, transfer->job, &transfer->chunk.hash, chunk);
        timer_stop(&contents->self->timers, &transfer->disk_timer);
        transfer->is_damaged = intact.size != chunk.size;
        if (intact.size)
            accept_chunk(contents, transfer, intact);
        else
            ask_next(contents, transfer);
    }
}

// A query that has failed says nothing about the chunk, so its transfer runs into the timeout.
void content_on_rows_done(struct contents *contents, uint64_t query)
{
    size_t at;
    if (sorted_find(SORTED(contents->wants, contents->want_count, sorted_by_uint64), &query, &at))
        SORTED_REMOVE(contents->wants, contents->want_count, at);
}
