#include "node/core/jobs/content/chunk_lookup.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/content/data_problems.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/chunk_message.h"

enum {
    SLICE_BYTES_MIN = 1024,
    WINDOW_BYTES_FIRST = 4096,
    // The window's limit grows with the round trip, and stays well below what a link queues
    NEAR_WINDOW_BYTES = 512 * 1024,
    FAR_WINDOW_BYTES = 2304 * 1024,
    WINDOW_BYTES_PER_MS = 64 * 1024,
    GATHER_MS = 2,        // so that the chunks of a piece are asked for in one message
    REPLY_MS = 10 * 1000, // also how long an unused source is remembered
};

struct chunk_source { // each has its own window, so that a silent node delays only what it is asked for
    struct node_id node;
    struct chunk_lookup **queue;
    size_t count, capacity;
    size_t sent_count; // the first ones, whose requests are on their way
    uint64_t sent_bytes, window_bytes;
    uint64_t base_ms; // the shortest round trip
    struct timeout timer, gather_timer;
};

static void free_source(struct contents *contents, struct chunk_source *source)
{
    timer_stop(&contents->self->timers, &source->gather_timer);
    timer_stop(&contents->self->timers, &source->timer);
    free(source->queue);
    free(source);
}

void chunk_lookup_deinit(struct contents *contents)
{
    for (size_t i = 0; i < contents->source_count; i++) {
        for (size_t k = 0; k < contents->sources[i]->count; k++)
            buffer_deinit(&contents->sources[i]->queue[k]->slices);
        free_source(contents, contents->sources[i]);
    }
    free(contents->sources);
}

// --- the window ---

static timer_callback on_silence;

static struct chunk_message next_want(struct contents *contents, struct chunk_source *source,
                                      struct chunk_lookup *lookup)
{
    lookup->number = ++contents->self->last_id;
    lookup->sent_ms = contents->self->now_ms;
    lookup->slice_bytes =
        MIN_OF(source->window_bytes, MIN_OF(lookup->chunk.size_bytes + 1, (uint64_t)CONTENT_PACKED_SIZE_MAX));
    source->sent_bytes += lookup->slice_bytes;
    struct chunk_message want = {.number = lookup->number,
                                 .hash = lookup->chunk.hash,
                                 .offset = (uint16_t)lookup->slices.size,
                                 .size = (uint16_t)lookup->slice_bytes};
    snprintf(want.job, sizeof want.job, "%s", lookup->request->job);
    return want;
}

static_assert((size_t)CHUNK_WINDOW_COUNT <= CHUNK_WANT_COUNT_MAX, "one message can fill the window");

static void fill_window(struct contents *contents, struct chunk_source *source)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct chunk_wants wants = {0};
    struct timer_queue *timers = &contents->self->timers;
    while (source->sent_count < MIN_OF(source->count, (size_t)CHUNK_WINDOW_COUNT) &&
           source->sent_bytes < source->window_bytes)
        wants.items[wants.count++] = next_want(contents, source, source->queue[source->sent_count++]);
    if (wants.count)
        chunk_wants_encode(&wants, &body);
    if (body.size && !links_send(contents->net, &source->node, MESSAGE_CHUNK_WANT, buffer_view(&body)))
        source->queue[0]->sent_ms = 0;
    const uint64_t since_ms = source->count ? source->queue[0]->sent_ms : contents->self->now_ms;
    timer_stop(timers, &source->timer);
    timer_start(timers, &source->timer, since_ms + REPLY_MS, on_silence, contents);
}

static void on_gathered(void *contents, struct timeout *timer)
{
    fill_window(contents, CONTAINER_OF(timer, struct chunk_source, gather_timer));
}

static void gather(struct contents *contents, struct chunk_source *source)
{
    timer_start(&contents->self->timers, &source->gather_timer, contents->self->now_ms + GATHER_MS,
                on_gathered, contents);
}

// In one round trip, the window at most doubles or halves. It also gains a constant, so that the nodes which
// share a bottleneck converge on equal parts.
static void adapt_window(struct chunk_source *source, uint64_t trip_ms, uint64_t size_bytes)
{
    source->base_ms = MIN_OF(source->base_ms, trip_ms);
    const uint64_t delay_ms = trip_ms - source->base_ms;
    uint64_t window = source->window_bytes;
    if (delay_ms > CHUNK_DELAY_MS)
        window -= MIN_OF(window / 2, size_bytes * MIN_OF(delay_ms - CHUNK_DELAY_MS, delay_ms / 2) / delay_ms);
    else if (source->sent_bytes >= window)
        window += size_bytes * (CHUNK_DELAY_MS - delay_ms) / CHUNK_DELAY_MS +
                  size_bytes * SLICE_BYTES_MIN / 4 / window;
    const uint64_t limit = MIN_OF(MAX_OF(source->base_ms * WINDOW_BYTES_PER_MS, (uint64_t)NEAR_WINDOW_BYTES),
                                  (uint64_t)FAR_WINDOW_BYTES);
    source->window_bytes = MIN_OF(MAX_OF(window, (uint64_t)SLICE_BYTES_MIN), limit);
}

// --- which node to ask ---

static struct chunk_source *find_source(const struct contents *contents, const struct node_id *node,
                                        size_t *ret_at)
{
    return sorted_find(SORTED(contents->sources, contents->source_count, sorted_pointers_by_node), node,
                       ret_at)
               ? contents->sources[*ret_at]
               : NULL;
}

uint64_t chunk_lookup_window_bytes(const struct contents *contents, const struct node_id *node)
{
    const struct chunk_source *source = find_source(contents, node, &(size_t){0});
    return source ? source->window_bytes : 0;
}

// Asks `node` for the chunk. Returns false if that is pointless, or if the node is to be spared.
static bool ask(struct contents *contents, struct chunk_lookup *lookup, const struct node_id *node,
                bool spares_metered)
{
    const struct fleet *fleet = contents->jobs->fleet;
    if (!directory_find(&contents->self->directory, node) || node_id_equal(node, &contents->self->id) ||
        lookup->asked_count == CHUNK_ASKED_COUNT_MAX ||
        node_id_is_among(node, lookup->asked, lookup->asked_count))
        return false;
    if (fleet_state_of(fleet, node) == FLEET_LEFT || fleet_lacks_feature(fleet, node, FEATURES_DELIVERIES) ||
        !worker_may_be_asked(contents->jobs, node, MESSAGE_CHUNK_WANT, lookup->request->job))
        return false;
    if (spares_metered && fleet_profile(fleet, node) == PROFILE_METERED)
        return false;
    if (fleet_state_of(fleet, node) == FLEET_DEAD) {
        lookup->outcome = CONTENT_UNREACHABLE;
        return false;
    }
    size_t at;
    struct chunk_source *source = find_source(contents, node, &at);
    if (!source) {
        source = base_alloc(1, sizeof *source);
        *source =
            (struct chunk_source){.node = *node, .window_bytes = WINDOW_BYTES_FIRST, .base_ms = UINT64_MAX};
        *SORTED_INSERT(contents->sources, contents->source_count, contents->source_capacity, at) = source;
    }
    lookup->asked[lookup->asked_count++] = *node;
    *APPEND(source->queue, source->count, source->capacity) = lookup;
    if (!source->sent_count)
        timer_stop(&contents->self->timers, &source->timer);
    gather(contents, source);
    return true;
}

// Asks the first node that has not been asked: a replica, a gateway, or a peer that may once have been one of
// these.
static bool ask_holder(struct contents *contents, struct chunk_lookup *lookup, bool spares_metered)
{
    const struct directory *directory = &contents->self->directory;
    const struct job *job = jobs_find(contents->jobs, lookup->request->job);
    const struct definition *definition = job ? jobs_definition(contents->jobs, job) : NULL;
    struct owner_rank rank = {0};
    if (definition)
        owner_rank(contents->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++)
        if ((lookup->request->is_payload ||
             worker_may_know_files(contents->jobs, &rank.nodes[i], job->name, &lookup->request->whole)) &&
            ask(contents, lookup, &rank.nodes[i], spares_metered))
            return true;
    const char *gateways = definition ? definition->webhook.gateways : NULL;
    for (const struct directory_node *node = NULL; gateways && (node = directory_next_peer(directory, node));)
        if (name_is_listed(node->name, gateways) && ask(contents, lookup, &node->id, spares_metered))
            return true;
    if (spares_metered && lookup->asked_count + OWNER_REPLICA_COUNT >= CHUNK_ASKED_COUNT_MAX)
        return false;
    for (const struct directory_node *node = NULL; (node = directory_next_peer(directory, node));)
        if (!node->is_worker && ask(contents, lookup, &node->id, spares_metered))
            return true;
    return false;
}

static void ask_next(struct contents *contents, struct chunk_lookup *lookup)
{
    buffer_deinit(&lookup->slices);
    if (ask(contents, lookup, &lookup->request->hint, false))
        return;
    if (lookup->request->asks_only_hint ||
        !(ask_holder(contents, lookup, true) || ask_holder(contents, lookup, false)))
        lookup->on_done(contents, lookup, (struct bytes){0}, (struct bytes){0});
}

// Forgets the source. The lookups that still wait for it turn to other nodes.
static void on_silence(void *context, struct timeout *timer)
{
    struct contents *contents = context;
    struct chunk_source *source = CONTAINER_OF(timer, struct chunk_source, timer);
    size_t at;
    find_source(contents, &source->node, &at);
    SORTED_REMOVE(contents->sources, contents->source_count, at);
    for (size_t i = 0; i < source->count; i++) {
        source->queue[i]->outcome = CONTENT_UNREACHABLE;
        ask_next(contents, source->queue[i]);
    }
    free_source(contents, source);
}

// --- answers ---

// Ends the lookup if the copy that `node` has is intact, and otherwise asks the next node.
static void verify(struct contents *contents, struct chunk_lookup *lookup, const struct node_id *node,
                   struct bytes packed)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    const struct bytes plain = content_chunk_unpack(&lookup->chunk, packed, &scratch);
    const bool is_local = !lookup->asked_count;
    const bool is_trusted =
        is_local && lookup->request->trusts_disk && lookup->chunk.size_bytes <= CONTENT_CHUNK_SIZE_MAX;
    if (plain.size && (is_trusted || content_chunk_matches(&lookup->chunk, plain))) {
        if (!is_local)
            lookup->request->hint = *node;
        lookup->outcome = CONTENT_FOUND;
        lookup->on_done(contents, lookup, plain, packed);
        return;
    }
    if (packed.size && content_chunk_is_damaged(&lookup->chunk, packed)) {
        lookup->is_damaged |= is_local;
        data_problems_note_damage(contents, lookup->request->job, node);
    }
    ask_next(contents, lookup);
}

static void on_read(struct contents *contents, void *context, const struct bytes *row)
{
    struct chunk_lookup *lookup = context;
    lookup->outcome = row ? CONTENT_MISSING : CONTENT_UNREACHABLE;
    verify(contents, lookup, &contents->self->id, row ? *row : (struct bytes){0});
}

void chunk_lookup_start(struct contents *contents, struct chunk_lookup *lookup)
{
    const struct content_request *request = lookup->request;
    content_state_query(contents,
                        (struct effect_query){.kind = EFFECT_QUERY_CHUNK,
                                              .job = request->job,
                                              .cause = lookup->chunk.hash,
                                              .target = request->owner},
                        on_read, lookup);
}

static void accept_slice(struct contents *contents, struct chunk_source *source, size_t at,
                         const struct chunk_message *reply)
{
    struct chunk_lookup *lookup = source->queue[at];
    const uint64_t took_ms = contents->self->now_ms - lookup->sent_ms;
    adapt_window(source, took_ms - MIN_OF(took_ms, (uint64_t)reply->disk_ms), reply->data.size);
    SORTED_REMOVE(source->queue, source->count, at);
    source->sent_count--;
    source->sent_bytes -= lookup->slice_bytes;
    const bool is_whole = !lookup->slices.size && reply->data.size == reply->size;
    if (!is_whole)
        buffer_add(&lookup->slices, reply->data.data, reply->data.size);
    const bool goes_on =
        !is_whole && reply->data.size == lookup->slice_bytes && lookup->slices.size < reply->size;
    if (goes_on)
        *SORTED_INSERT(source->queue, source->count, source->capacity, source->sent_count) = lookup;
    // A near source that has enough to send gets the next requests in one message.
    if (source->base_ms <= GATHER_MS && source->sent_bytes > NEAR_WINDOW_BYTES / 2)
        gather(contents, source);
    else
        fill_window(contents, source);
    if (goes_on)
        return;
    CLEANUP(buffer_deinit) struct buffer packed = lookup->slices;
    lookup->slices = (struct buffer){0};
    const struct bytes all = is_whole ? reply->data : buffer_view(&packed);
    verify(contents, lookup, &source->node, all.size == reply->size ? all : (struct bytes){0});
}

bool chunk_lookup_on_reply(struct contents *contents, const struct node_id *from, struct bytes body)
{
    struct chunk_message reply;
    size_t at;
    if (!chunk_message_decode(body, &reply))
        return false;
    struct chunk_source *source = find_source(contents, from, &at);
    for (at = 0; source && at < source->sent_count; at++)
        if (source->queue[at]->number == reply.number &&
            hash_equal(&source->queue[at]->chunk.hash, &reply.hash)) {
            accept_slice(contents, source, at, &reply);
            return true;
        }
    if (fleet_is_worker(contents->jobs->fleet, from))
        time_share_add(contents->self, from, 1);
    return true;
}
