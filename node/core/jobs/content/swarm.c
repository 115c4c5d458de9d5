#include "node/core/jobs/content/swarm.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/content/chunk_lookup.h"
#include "node/core/jobs/content/chunk_server.h"
#include "node/core/jobs/content/content_clients.h"
#include "node/core/jobs/content/piece_picker.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/chunk_message.h"

enum {
    PARTNER_COUNT = BOUND(12, 2), // a peer looks for this many, and accepts as many again
    WORKER_PARTNER_COUNT = 4,
    POLL_MS = 2000,
    SILENCE_MS = 10 * 1000,
    NOTE_MS = 50,                     // between two notes, plus 1 ms for each byte of the bitmap
    QUIET_BYTES = 256 * 1024,         // downloaded before the first note
    SCAN_COUNT = BOUND(512, 2),       // pieces in one query
    GUEST_SCAN_COUNT = 8,             // the disk checks each chunk of those
    PULL_BYTES_MAX = 5 * 1024 * 1024, // of all swarms, which bounds the memory of unwritten chunks
};

enum swarm_state {
    SWARM_QUEUED, // behind another job's fetch of the same content, which will serve both
    SWARM_RESERVING,
    SWARM_LISTING,  // fetches the manifests that list the pieces
    SWARM_SCANNING, // asks the disk which pieces it has
    SWARM_PULLING,
    SWARM_SEALING,
    SWARM_SEEDING, // complete; waits for the replicas
};

struct swarm {
    struct contents *contents;
    char job[NAME_JOB_SIZE];
    struct content_request request;
    enum swarm_state state;
    struct picker picker;
    size_t cursor;                // the next piece to list or to scan
    enum content_outcome failure; // of the last pull
    struct swarm_waiter {
        uint64_t id;
        content_callback *on_done;
        void *context;
        enum swarm_goal goal;
    } * waiters;
    size_t waiter_count, waiter_capacity;
    struct timeout timer;
    uint64_t progress_ms, offered_ms; // monotonic times of the last progress and of the last offer, or 0
    uint64_t poll_ms, note_ms;        // earliest monotonic times of the next ones
    uint64_t downloaded_bytes;
    bool has_changed; // since the last note
};

static timer_callback advance;

static void wake(struct swarm *swarm, uint64_t at_ms)
{
    timer_start(&swarm->contents->self->timers, &swarm->timer, at_ms, advance, swarm);
}

static void enter(struct swarm *swarm, enum swarm_state state)
{
    assert(state > swarm->state);
    swarm->state = state;
    swarm->cursor = 0;
    swarm->poll_ms = 0;
    swarm->progress_ms = swarm->contents->self->now_ms;
    wake(swarm, 0);
}

static void free_swarm(struct swarm *swarm)
{
    timer_stop(&swarm->contents->self->timers, &swarm->timer);
    picker_deinit(&swarm->picker);
    free(swarm->waiters);
    free(swarm);
}

void swarm_deinit(struct contents *contents)
{
    for (size_t i = 0; i < contents->swarm_count; i++)
        free_swarm(contents->swarms[i]);
    free(contents->swarms);
}

// --- partners ---

static bool is_metered(const struct fleet *fleet, const struct node_id *node)
{
    return fleet_is_worker(fleet, node) || fleet_profile(fleet, node) == PROFILE_METERED;
}

static struct picker_partner *find_partner(const struct swarm *swarm, const struct node_id *node)
{
    return FIND_BY(swarm->picker.partners, swarm->picker.partner_count, node, node);
}

// Returns NULL if the node cannot be one.
static struct picker_partner *add_partner(struct swarm *swarm, const struct node_id *node)
{
    const struct jobs *jobs = swarm->contents->jobs;
    struct picker *picker = &swarm->picker;
    if (node_id_equal(node, &jobs->self->id) || !directory_find(&jobs->self->directory, node) ||
        fleet_is_offline(jobs->fleet, node) || fleet_lacks_feature(jobs->fleet, node, FEATURES_FILES))
        return NULL;
    if (!links_may_send(swarm->contents->net, node, MESSAGE_CHUNK_MAP) ||
        !worker_may_be_asked(jobs, node, MESSAGE_CHUNK_MAP, swarm->job))
        return NULL;
    if (!find_partner(swarm, node))
        *APPEND(picker->partners, picker->partner_count, picker->partner_capacity) =
            (struct picker_partner){.node = *node, .is_metered = is_metered(jobs->fleet, node)};
    return find_partner(swarm, node);
}

// Leaves out the replicas that are too old for the job, because they refuse its files, or that may not have
// them.
static struct owner_rank replicas_of(const struct swarm *swarm)
{
    struct jobs *jobs = swarm->contents->jobs;
    const struct job *job = jobs_find(jobs, swarm->job);
    struct owner_rank rank = {0};
    if (job && jobs_definition(jobs, job))
        owner_rank(jobs, job, NULL, 0, &rank);
    for (size_t i = rank.count; i-- > 0;)
        if (jobs_find_missing_feature(jobs->fleet, jobs_definition(jobs, job), &rank.nodes[i]) ||
            !worker_may_know_files(jobs, &rank.nodes[i], swarm->job, &swarm->request.ref.hash))
            SORTED_REMOVE(rank.nodes, rank.count, i);
    return rank;
}

// Fills the free places with a random sample of the unmetered peers (Knuth's algorithm S).
static void add_random_partners(struct swarm *swarm)
{
    struct self *self = swarm->contents->self;
    const struct fleet *fleet = swarm->contents->jobs->fleet;
    const size_t count = is_metered(fleet, &self->id) ? WORKER_PARTNER_COUNT : PARTNER_COUNT;
    size_t left = self->directory.peers.count;
    for (const struct directory_node *node = NULL;
         swarm->picker.partner_count < count && (node = directory_next_peer(&self->directory, node)); left--)
        if (!is_metered(fleet, &node->id) &&
            (self->directory.peers.count <= count ||
             random_below(&self->random, left) < count - swarm->picker.partner_count))
            add_partner(swarm, &node->id);
}

// Replaces the partners that are silent or have nothing.
static void renew_partners(struct swarm *swarm)
{
    struct picker *picker = &swarm->picker;
    const struct owner_rank replicas = replicas_of(swarm);
    for (size_t i = picker->partner_count; i-- > 0;) {
        struct picker_partner *partner = &picker->partners[i];
        const bool is_useful =
            partner->map.state == CHUNK_MAP_PARTIAL || partner->map.state == CHUNK_MAP_COMPLETE;
        if (is_useful && swarm->state == SWARM_PULLING &&
            swarm->contents->self->now_ms < partner->heard_ms + SILENCE_MS)
            continue;
        if (swarm->state == SWARM_SEEDING &&
            node_id_is_among(&partner->node, replicas.nodes, replicas.count) &&
            add_partner(swarm, &partner->node))
            continue;
        buffer_deinit(&partner->bitmap);
        SORTED_REMOVE(picker->partners, picker->partner_count, i);
    }
    for (size_t i = 0; i < replicas.count; i++)
        add_partner(swarm, &replicas.nodes[i]);
    if (swarm->state == SWARM_SEEDING)
        return;
    add_partner(swarm, &swarm->request.hint);
    add_random_partners(swarm);
}

static struct chunk_map map_of(const struct swarm *swarm, enum chunk_map_kind kind)
{
    const struct picker *picker = &swarm->picker;
    struct chunk_map map = {.kind = kind,
                            .state = swarm->state == SWARM_SEEDING ? CHUNK_MAP_COMPLETE : CHUNK_MAP_PARTIAL,
                            .content = swarm->request.ref,
                            .held_bytes = picker->held_bytes};
    memcpy(map.job, swarm->job, sizeof map.job);
    if (swarm->state == SWARM_SEEDING || is_metered(swarm->contents->jobs->fleet, &swarm->contents->self->id))
        return map;
    map.bitmap = buffer_view(&picker->bitmap);
    for (size_t i = 0; i < picker->pull_count; i++)
        map.pending[map.pending_count++] = picker->pulls[i].piece;
    return map;
}

static void send_to_all(struct swarm *swarm, struct chunk_map map)
{
    for (size_t i = 0; i < swarm->picker.partner_count; i++)
        chunk_server_send_map(swarm->contents, &swarm->picker.partners[i].node, &map);
}

// Jitter spreads the polls of a fleet that has begun together. A worker that waits for its turn polls rarely.
static void poll_if_due(struct swarm *swarm, enum chunk_map_kind kind)
{
    struct self *self = swarm->contents->self;
    if (self->now_ms >= swarm->poll_ms) {
        const enum chunk_map_state busy = CHUNK_MAP_BUSY;
        const bool waits = !swarm->picker.pull_count &&
                           FIND_BY(swarm->picker.partners, swarm->picker.partner_count, map.state, &busy);
        renew_partners(swarm);
        send_to_all(swarm, map_of(swarm, kind));
        swarm->poll_ms =
            self->now_ms + POLL_MS + random_below(&self->random, waits ? SWARM_STALL_MS / 2 : POLL_MS / 4);
    }
    wake(swarm, swarm->poll_ms);
}

static void notify_if_due(struct swarm *swarm)
{
    const uint64_t now_ms = swarm->contents->self->now_ms;
    const struct chunk_map map = map_of(swarm, CHUNK_MAP_NOTE);
    if (!swarm->has_changed || !(map.bitmap.size + map.pending_count))
        return;
    if (now_ms < swarm->note_ms) {
        wake(swarm, swarm->note_ms);
        return;
    }
    for (size_t i = 0; i < swarm->picker.partner_count; i++) {
        const struct picker_partner *partner = &swarm->picker.partners[i];
        if (partner->map.state == CHUNK_MAP_PARTIAL && !partner->is_metered)
            chunk_server_send_map(swarm->contents, &partner->node, &map);
    }
    swarm->has_changed = false;
    swarm->note_ms = now_ms + NOTE_MS + map.bitmap.size;
}

// --- the states, from last to first ---

static void call_back(struct swarm *swarm, size_t at, enum content_outcome outcome, struct node_id node)
{
    const struct swarm_waiter waiter = swarm->waiters[at];
    SORTED_REMOVE(swarm->waiters, swarm->waiter_count, at);
    waiter.on_done(waiter.context,
                   &(struct content_result){
                       .id = waiter.id, .ref = swarm->request.ref, .outcome = outcome, .node = node});
}

// No query or manifest may be awaited. `node` is the replica that has failed, or zero.
static void finish(struct swarm *swarm, enum content_outcome outcome, struct node_id node)
{
    struct contents *contents = swarm->contents;
    struct chunk_map map = map_of(swarm, CHUNK_MAP_NOTE);
    map.state = outcome == CONTENT_NO_SPACE ? CHUNK_MAP_NO_SPACE : CHUNK_MAP_FAILED;
    map.pending_count = map.bitmap.size = 0;
    if (swarm->state != SWARM_SEEDING)
        send_to_all(swarm, map);
    for (size_t i = contents->swarm_count; i-- > 0;)
        if (contents->swarms[i] == swarm)
            SORTED_REMOVE(contents->swarms, contents->swarm_count, i);
        else if (contents->swarms[i]->state == SWARM_QUEUED)
            wake(contents->swarms[i], 0);
    while (swarm->waiter_count)
        call_back(swarm, 0, outcome, node);
    free_swarm(swarm);
}

static void fail(struct swarm *swarm, enum content_outcome outcome)
{
    finish(swarm, outcome, (struct node_id){{0}});
}

// Returns the replica that has least, preferring one that is still trying, or NULL if all are complete.
static const struct picker_partner *find_slowest(const struct swarm *swarm)
{
    const struct picker_partner *slowest = NULL;
    for (size_t i = 0; i < swarm->picker.partner_count; i++) {
        const struct picker_partner *partner = &swarm->picker.partners[i];
        if (partner->map.state == CHUNK_MAP_COMPLETE || (slowest && partner->map.state == CHUNK_MAP_DEFERRED))
            continue;
        if (!slowest || slowest->map.state >= CHUNK_MAP_NO_SPACE ||
            (partner->map.state < CHUNK_MAP_NO_SPACE && partner->map.held_bytes < slowest->map.held_bytes))
            slowest = partner;
    }
    return slowest;
}

static void settle(struct swarm *swarm, enum swarm_goal goal, enum content_outcome outcome)
{
    for (const struct swarm_waiter *done; (done = FIND_BY(swarm->waiters, swarm->waiter_count, goal, &goal));)
        call_back(swarm, (size_t)(done - swarm->waiters), outcome, (struct node_id){{0}});
}

static void seed(struct swarm *swarm)
{
    const enum chunk_map_state complete = CHUNK_MAP_COMPLETE;
    settle(swarm, SWARM_TO_SELF, CONTENT_FOUND);
    if (swarm->waiter_count)
        poll_if_due(swarm, CHUNK_MAP_OFFER);
    if (!swarm->picker.partner_count)
        settle(swarm, SWARM_TO_ONE_REPLICA, CONTENT_UNREACHABLE);
    else if (FIND_BY(swarm->picker.partners, swarm->picker.partner_count, map.state, &complete))
        settle(swarm, SWARM_TO_ONE_REPLICA, CONTENT_FOUND);
    const struct picker_partner *slowest = swarm->waiter_count ? find_slowest(swarm) : NULL;
    if (!slowest || slowest->map.state == CHUNK_MAP_DEFERRED) {
        const struct node_id deferring = slowest ? slowest->node : (struct node_id){{0}};
        settle(swarm, SWARM_TO_ONE_REPLICA, CONTENT_UNREACHABLE);
        finish(swarm, CONTENT_FOUND, deferring);
        return;
    }
    if (slowest->map.state == CHUNK_MAP_NO_SPACE)
        finish(swarm, CONTENT_NO_SPACE, slowest->node);
    else if (slowest->map.state == CHUNK_MAP_FAILED ||
             swarm->contents->self->now_ms >= swarm->progress_ms + SWARM_STALL_MS)
        finish(swarm, CONTENT_UNREACHABLE, slowest->node);
}

static void on_sealed(struct contents *contents, void *swarm, const struct bytes *row)
{
    (void)contents;
    if (content_state_of(row) != EFFECT_CONTENT_COMPLETE) {
        fail(swarm, CONTENT_NO_SPACE);
        return;
    }
    enter(swarm, SWARM_SEEDING);
    send_to_all(swarm, map_of(swarm, CHUNK_MAP_NOTE));
}

static void query_content(struct swarm *swarm, struct bytes ids, content_query_callback *on_done)
{
    content_state_query(
        swarm->contents,
        (struct effect_query){
            .kind = EFFECT_QUERY_CONTENT, .job = swarm->job, .cause = swarm->request.ref.hash, .ids = ids},
        on_done, swarm);
}

static void seal(struct swarm *swarm)
{
    enter(swarm, SWARM_SEALING);
    content_state_write(swarm->contents, EFFECT_WRITE_CONTENT_COMPLETE, &swarm->request);
    query_content(swarm, (struct bytes){0}, on_sealed);
}

// The swarm may have ended, because a piece can be on its way twice.
static void on_piece(void *context, const struct content_result *result)
{
    struct contents *contents = context;
    for (size_t i = 0; i < contents->swarm_count; i++) {
        struct swarm *swarm = contents->swarms[i];
        struct picker_pull *pull = FIND_BY(swarm->picker.pulls, swarm->picker.pull_count, id, &result->id);
        if (!pull)
            continue;
        struct picker_partner *partner = find_partner(swarm, &pull->node);
        picker_end_pull(&swarm->picker, pull, result->outcome == CONTENT_FOUND, contents->self->now_ms);
        if (partner && result->outcome == CONTENT_UNREACHABLE)
            picker_update_partner(partner, &(struct chunk_map){0}, 0);
        if (result->outcome == CONTENT_FOUND)
            swarm->progress_ms = contents->self->now_ms;
        swarm->failure = result->outcome;
        swarm->downloaded_bytes += result->downloaded_bytes;
        // After a small edit, all nodes find the same pieces on their disks, and maps would help none.
        if (swarm->downloaded_bytes >= QUIET_BYTES)
            swarm->has_changed |= result->downloaded_bytes > 0;
        else if (result->outcome == CONTENT_FOUND && !result->downloaded_bytes)
            swarm->poll_ms = contents->self->now_ms + POLL_MS;
        wake(swarm, 0);
    }
}

static uint64_t pulled_bytes(const struct contents *contents)
{
    uint64_t size_bytes = 0;
    for (size_t i = 0; i < contents->swarm_count; i++) {
        const struct picker *picker = &contents->swarms[i]->picker;
        for (size_t k = 0; k < picker->pull_count; k++)
            size_bytes += picker->pieces[picker->pulls[k].piece].size_bytes;
    }
    return size_bytes;
}

static bool is_abandoned(const struct swarm *swarm)
{
    return !swarm->waiter_count &&
           (!swarm->offered_ms || swarm->contents->self->now_ms >= swarm->offered_ms + SWARM_STALL_MS);
}

static void pull_pieces(struct swarm *swarm)
{
    struct contents *contents = swarm->contents;
    struct self *self = contents->self;
    struct picker *picker = &swarm->picker;
    const bool is_stalled = !picker->pull_count && self->now_ms >= swarm->progress_ms + SWARM_STALL_MS;
    if (picker->held_bytes == swarm->request.ref.size_bytes) {
        seal(swarm);
        return;
    }
    if (is_stalled || is_abandoned(swarm) || swarm->failure == CONTENT_NO_SPACE) {
        fail(swarm, MAX_OF(swarm->failure, (enum content_outcome)CONTENT_UNREACHABLE));
        return;
    }
    poll_if_due(swarm, CHUNK_MAP_POLL);
    for (size_t i = 0; i < picker->partner_count; i++)
        picker->partners[i].window_bytes = chunk_lookup_window_bytes(contents, &picker->partners[i].node);
    while (!picker->pull_count || pulled_bytes(contents) < PULL_BYTES_MAX) {
        struct picker_pull *pull = picker_start_pull(picker, random_u64(&self->random), self->now_ms);
        if (!pull)
            break;
        struct content_request request = swarm->request;
        request.ref = picker->pieces[pull->piece];
        request.hint = pull->node;
        request.asks_only_hint = true;
        pull->id = content_fetch(contents, &request, on_piece, contents);
    }
    notify_if_due(swarm);
}

static void scan(struct contents *, void *context, const struct bytes *row)
{
    CLEANUP(buffer_deinit) struct buffer ids = {0};
    struct swarm *swarm = context;
    const size_t count = is_abandoned(swarm) ? 0 : swarm->request.guest ? GUEST_SCAN_COUNT : SCAN_COUNT;
    for (size_t i = 1; row && i < row->size; i++, swarm->cursor++)
        if (row->data[i])
            picker_add_held(&swarm->picker, swarm->cursor);
    for (size_t i = swarm->cursor; row && i < MIN_OF(swarm->picker.piece_count, swarm->cursor + count); i++) {
        buffer_add(&ids, &swarm->picker.pieces[i].hash, HASH_SIZE);
        buffer_add_u64(&ids, swarm->picker.pieces[i].size_bytes);
    }
    if (ids.size)
        query_content(swarm, buffer_view(&ids), scan);
    else
        enter(swarm, SWARM_PULLING);
}

// Replaces the entry at the cursor with those of its manifest, and goes on to the next that is no piece.
static void on_listed(void *context, const struct content_result *result)
{
    struct swarm *swarm = context;
    struct picker *picker = &swarm->picker;
    struct content_request request = swarm->request;
    if (result->outcome != CONTENT_FOUND ||
        picker->piece_count + result->manifest.size / CONTENT_ENTRY_SIZE > CONTENT_PIECE_COUNT_MAX) {
        fail(swarm, result->outcome ? result->outcome : CONTENT_MISSING);
        return;
    }
    if (request.ref.size_bytes <= CONTENT_PIECE_SIZE_MAX) {
        seal(swarm);
        return;
    }
    size_t at = swarm->cursor;
    for (struct reader list = reader_of(result->manifest); reader_has_more(&list); at++)
        *SORTED_INSERT(picker->pieces, picker->piece_count, picker->piece_capacity, at) =
            content_manifest_next(&list);
    while (swarm->cursor < picker->piece_count &&
           picker->pieces[swarm->cursor].size_bytes <= CONTENT_PIECE_SIZE_MAX)
        swarm->cursor++;
    if (node_id_is_zero(&request.hint))
        swarm->request.hint = result->node;
    if (swarm->cursor == picker->piece_count) {
        enter(swarm, SWARM_SCANNING);
        scan(swarm->contents, swarm, &(struct bytes){0});
        return;
    }
    request.ref = picker->pieces[swarm->cursor];
    request.hint = result->node;
    SORTED_REMOVE(picker->pieces, picker->piece_count, swarm->cursor);
    content_fetch(swarm->contents, &request, on_listed, swarm);
}

static void on_reserved(struct contents *contents, void *context, const struct bytes *row)
{
    struct swarm *swarm = context;
    if (content_state_is_deferred(contents, row)) {
        content_state_reserve(contents, &swarm->request, on_reserved, swarm);
        return;
    }
    if (content_state_of(row) != EFFECT_CONTENT_RESERVED) {
        on_sealed(contents, swarm, row);
        return;
    }
    enter(swarm, SWARM_LISTING);
    content_fetch(contents, &swarm->request, on_listed, swarm);
}

// Returns the key that has attached the content to the job's current version or its fallback, or zero.
static struct node_id owner_of(const struct jobs *jobs, const char *name, const struct content_ref *ref)
{
    const struct job *job = jobs_find(jobs, name);
    const struct definition *definition = job && !job->spec.is_denied ? jobs_definition(jobs, job) : NULL;
    if (definition && content_ref_equal(&definition->files.attached, ref))
        return job->spec.signer;
    return definition && job->rollout && content_ref_equal(&job->rollout->fallback.files, ref)
               ? job->rollout->fallback.signer
               : (struct node_id){{0}};
}

// The jobs of a batch share the upload for one of them, but only once the store knows whose it is.
static void claim_upload(struct contents *contents, const struct content_request *request)
{
    for (size_t i = 0; i < contents->session_count; i++) {
        struct content_request upload = *request;
        upload.job = content_clients_find_job(contents, i, &request->ref);
        if (!upload.job || strcmp(upload.job, request->job) == 0)
            continue;
        upload.owner = owner_of(contents->jobs, upload.job, &upload.ref);
        if (!node_id_is_zero(&upload.owner))
            content_state_write(contents, EFFECT_WRITE_CONTENT, &upload);
    }
}

static void reserve(struct swarm *swarm)
{
    struct contents *contents = swarm->contents;
    struct content_request *request = &swarm->request;
    request->owner = owner_of(contents->jobs, swarm->job, &request->ref);
    if (!node_id_is_zero(&request->owner))
        request->guest = 0;
    for (size_t i = 0; !node_id_is_zero(&request->owner) && contents->swarms[i] != swarm; i++) {
        const struct swarm *other = contents->swarms[i];
        if (other->state != SWARM_SEEDING && content_ref_equal(&other->request.ref, &request->ref) &&
            node_id_equal(&other->request.owner, &request->owner))
            return;
    }
    enter(swarm, SWARM_RESERVING);
    claim_upload(contents, request);
    content_state_reserve(contents, request, on_reserved, swarm);
}

static void advance(void *context, struct timeout *timer)
{
    struct swarm *swarm = context;
    (void)timer;
    if (swarm->state == SWARM_QUEUED && is_abandoned(swarm)) // before it displaces other files
        fail(swarm, CONTENT_UNREACHABLE);
    else if (swarm->state == SWARM_QUEUED)
        reserve(swarm);
    else if (swarm->state == SWARM_PULLING)
        pull_pieces(swarm);
    else if (swarm->state == SWARM_SEEDING)
        seed(swarm);
}

// --- requests ---

static struct swarm *find_swarm(const struct contents *contents, const char *job,
                                const struct content_ref *ref)
{
    for (size_t i = 0; i < contents->swarm_count; i++)
        if (content_ref_equal(&contents->swarms[i]->request.ref, ref) &&
            strcmp(contents->swarms[i]->job, job) == 0)
            return contents->swarms[i];
    return NULL;
}

static struct swarm *get_swarm(struct contents *contents, const struct content_request *request)
{
    struct swarm *swarm = find_swarm(contents, request->job, &request->ref);
    if (!swarm) {
        swarm = base_alloc(1, sizeof *swarm);
        *swarm = (struct swarm){
            .contents = contents,
            .request = {
                .job = swarm->job, .ref = request->ref, .whole = request->ref.hash, .guest = request->guest}};
        snprintf(swarm->job, sizeof swarm->job, "%s", request->job);
        *APPEND(contents->swarms, contents->swarm_count, contents->swarm_capacity) = swarm;
    }
    if (!node_id_is_zero(&request->hint))
        swarm->request.hint = request->hint;
    if (!request->guest)
        swarm->request.guest = 0;
    wake(swarm, 0);
    return swarm;
}

uint64_t swarm_fetch(struct contents *contents, const struct content_request *request, enum swarm_goal goal,
                     content_callback *on_done, void *context)
{
    struct swarm *swarm = get_swarm(contents, request);
    const struct swarm_waiter waiter = {++contents->self->last_id, on_done, context, goal};
    *APPEND(swarm->waiters, swarm->waiter_count, swarm->waiter_capacity) = waiter;
    return waiter.id;
}

void swarm_cancel(struct contents *contents, uint64_t id)
{
    for (size_t i = 0; i < contents->swarm_count; i++) {
        struct swarm *swarm = contents->swarms[i];
        struct swarm_waiter *waiter = FIND_BY(swarm->waiters, swarm->waiter_count, id, &id);
        if (waiter)
            *waiter = swarm->waiters[--swarm->waiter_count];
    }
}

struct swarm_progress swarm_progress(const struct contents *contents, const char *job, uint64_t id)
{
    struct swarm_progress progress = {0};
    for (size_t i = 0; i < contents->swarm_count; i++) {
        const struct swarm *swarm = contents->swarms[i];
        if (strcmp(swarm->job, job) != 0 || (id && !FIND_BY(swarm->waiters, swarm->waiter_count, id, &id)))
            continue;
        const struct picker_partner *slowest = swarm->state == SWARM_SEEDING ? find_slowest(swarm) : NULL;
        progress.held_bytes += slowest ? slowest->map.held_bytes : swarm->picker.held_bytes;
        progress.size_bytes += swarm->request.ref.size_bytes;
    }
    return progress;
}

void swarm_list_content(const struct contents *contents, struct content_in_use *in_use)
{
    for (size_t i = 0; i < contents->swarm_count; i++) {
        const struct content_request *request = &contents->swarms[i]->request;
        buffer_add(request->guest ? &in_use->by_guests : &in_use->by_node, &request->ref.hash, HASH_SIZE);
    }
}

// --- messages ---

static void update_partner(struct swarm *swarm, const struct node_id *from, const struct chunk_map *map)
{
    const uint64_t now_ms = swarm->contents->self->now_ms;
    struct picker_partner *partner = find_partner(swarm, from);
    const bool is_welcome = swarm->picker.partner_count < 2 * (size_t)PARTNER_COUNT &&
                            !is_metered(swarm->contents->jobs->fleet, from);
    if (!partner && swarm->state != SWARM_SEEDING && (is_welcome || map->kind == CHUNK_MAP_OFFER))
        partner = add_partner(swarm, from);
    if (!partner)
        return;
    const bool is_advancing =
        swarm->state == SWARM_SEEDING || (partner->heard_ms && map->held_bytes > partner->map.held_bytes);
    const bool promises_more =
        map->state == CHUNK_MAP_BUSY || (map->state == CHUNK_MAP_PARTIAL && is_advancing);
    // A worker could otherwise keep the fetch of its files open for ever.
    if (promises_more &&
        (swarm->state == SWARM_SEEDING || !fleet_is_worker(swarm->contents->jobs->fleet, from)))
        swarm->progress_ms = now_ms;
    // A replica that refuses an offer has not got the definition yet.
    if (swarm->state == SWARM_SEEDING && map->state == CHUNK_MAP_NONE)
        swarm->poll_ms = MIN_OF(swarm->poll_ms, now_ms + NOTE_MS + (now_ms - swarm->progress_ms) / 2);
    picker_update_partner(partner, map, now_ms);
    wake(swarm, 0);
}

// Begins to fetch offered attachments. Returns false if it has answered that the job's conditions forbid
// that.
static bool accept_offer(struct contents *contents, const struct node_id *from, const struct chunk_map *map)
{
    struct jobs *jobs = contents->jobs;
    const struct node_id owner = owner_of(jobs, map->job, &map->content);
    const struct content_request request = {.job = map->job, .ref = map->content, .hint = *from};
    if (node_id_is_zero(&owner))
        return true;
    if (!content_state_obeys_conditions(jobs, map->job) ||
        fleet_lacks_feature(jobs->fleet, from, FEATURES_ROLLOUTS)) {
        get_swarm(contents, &request)->offered_ms = contents->self->now_ms;
        return true;
    }
    if (find_swarm(contents, map->job, &map->content)) // file_keeper.h begins and ends it
        get_swarm(contents, &request);
    if (!jobs_find(jobs, map->job)->defers_download)
        return true;
    struct chunk_map reply = {.state = CHUNK_MAP_DEFERRED, .content = map->content};
    memcpy(reply.job, map->job, sizeof reply.job);
    chunk_server_send_map(contents, from, &reply);
    return false;
}

bool swarm_on_map(struct contents *contents, const struct node_id *from, struct bytes body)
{
    struct chunk_map map;
    if (!chunk_map_decode(body, &map))
        return false;
    if (!contents->self->is_loaded)
        return true;
    const bool is_taker =
        map.kind != CHUNK_MAP_OFFER && worker_only_takes_files(contents->jobs, from, map.job);
    if (!is_taker && !worker_is_heard(contents->jobs, from, MESSAGE_CHUNK_MAP, map.job))
        return true;
    if (map.kind == CHUNK_MAP_OFFER && !accept_offer(contents, from, &map))
        return true;
    struct swarm *swarm = find_swarm(contents, map.job, &map.content);
    if (swarm)
        update_partner(swarm, from, &map);
    if (map.kind == CHUNK_MAP_NOTE)
        return true;

    struct chunk_map reply = {.state = CHUNK_MAP_BUSY, .content = map.content};
    memcpy(reply.job, map.job, sizeof reply.job);
    const bool is_admitted = map.kind == CHUNK_MAP_OFFER || chunk_server_admit(contents, from);
    if (is_admitted && swarm)
        reply = map_of(swarm, CHUNK_MAP_NOTE);
    if (is_admitted && !swarm)
        chunk_server_on_poll(contents, from, &map);
    else
        chunk_server_send_map(contents, from, &reply);
    return true;
}
