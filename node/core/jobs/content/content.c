#include "node/core/jobs/content/content.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/content/chunk_lookup.h"
#include "node/core/jobs/content/chunk_server.h"
#include "node/core/jobs/content/data_problems.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/sorted_array.h"

enum { DISK_MS = 30 * 1000 };

struct content_transfer { // waits for its first chunk, then for those which that one lists, then for a ticket
    struct content_result result;
    char job[NAME_JOB_SIZE];
    struct content_request request;
    bool is_fetch;
    content_callback *on_done;
    void *context;

    struct chunk_lookup first;
    struct part {
        struct chunk_lookup lookup;
        size_t offset;
    } * parts;
    size_t open_count;
    struct buffer manifest, data;
    uint64_t ticket;
    struct timeout disk_timer;
};

void content_init(struct contents *contents, struct net *net, struct jobs *jobs)
{
    *contents = (struct contents){.self = jobs->self, .net = net, .jobs = jobs};
}

static void free_transfer(struct contents *contents, struct content_transfer *transfer)
{
    timer_stop(&contents->self->timers, &transfer->disk_timer);
    buffer_deinit(&transfer->manifest);
    buffer_deinit(&transfer->data);
    free(transfer->parts);
    free(transfer);
}

void content_deinit(struct contents *contents)
{
    chunk_lookup_deinit(contents);
    chunk_server_deinit(contents);
    for (size_t i = 0; i < contents->transfers.count; i++)
        free_transfer(contents, contents->transfers.items[i]);
    free(contents->transfers.items);
    free(contents->storing.items);
    free(contents->handover);
    data_problems_deinit(contents);
}

// --- writing ---

static void write_packed(struct contents *contents, const struct content_request *of, struct hash hash,
                         struct bytes packed, bool can_wait)
{
    outbox_write(&contents->self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_CHUNK,
                                                                 .class = EFFECT_WRITE_MUST,
                                                                 .can_wait = can_wait,
                                                                 .guest = of->is_upload ? of->guest : 0,
                                                                 .job = of->job,
                                                                 .content = of->whole,
                                                                 .is_file = !of->is_payload,
                                                                 .record = hash,
                                                                 .value = packed});
}

void content_put_chunk(struct contents *contents, const struct content_request *of, struct bytes chunk)
{
    CLEANUP(buffer_deinit) struct buffer packed = {0};
    content_chunk_pack(chunk, &packed);
    write_packed(contents, of, content_chunk_hash(chunk), buffer_view(&packed), false);
}

struct destination {
    struct contents *contents;
    const struct content_request *of;
};

static void on_cut(void *context, struct bytes chunk)
{
    const struct destination *to = context;
    content_put_chunk(to->contents, to->of, chunk);
}

static struct content_ref put_all(struct destination to, struct bytes data)
{
    struct content_builder builder = {.on_chunk = on_cut, .context = &to};
    content_builder_add(&builder, data);
    return content_builder_finish(&builder);
}

struct content_ref content_put(struct contents *contents, const struct job *job, struct bytes data)
{
    const struct content_request of = {
        .job = job->name, .whole = content_ref_of(data).hash, .is_payload = true};
    return put_all((struct destination){contents, &of}, data);
}

struct content_ref content_put_files(struct contents *contents, const struct job *job, struct bytes data)
{
    const struct content_ref ref = content_ref_of(data);
    const struct content_request of = {
        .job = job->name, .ref = ref, .whole = ref.hash, .hint = contents->self->id};
    content_state_write(contents, EFFECT_WRITE_CONTENT, &of);
    put_all((struct destination){contents, &of}, data);
    content_state_write(contents, EFFECT_WRITE_CONTENT_COMPLETE, &of);
    return ref;
}

// --- transfers ---

static void remove_transfer(struct content_transfers *list, const struct content_transfer *transfer)
{
    size_t at = 0;
    while (list->items[at] != transfer)
        at++;
    SORTED_REMOVE(list->items, list->count, at);
}

static void finish(struct contents *contents, struct content_transfer *transfer)
{
    remove_transfer(&contents->transfers, transfer);
    if (transfer->ticket)
        remove_transfer(&contents->storing, transfer);
    if (transfer->result.outcome == CONTENT_FOUND) {
        transfer->result.manifest = buffer_view(&transfer->manifest);
        transfer->result.data = buffer_view(&transfer->data);
    }
    transfer->result.node = transfer->request.hint;
    transfer->on_done(transfer->context, &transfer->result);
    free_transfer(contents, transfer);
}

static void on_disk_timeout(void *contents, struct timeout *timer)
{
    struct content_transfer *transfer = CONTAINER_OF(timer, struct content_transfer, disk_timer);
    transfer->result.outcome = CONTENT_NO_SPACE;
    finish(contents, transfer);
}

static void finish_when_durable(struct contents *contents, struct content_transfer *transfer)
{
    struct content_transfers *storing = &contents->storing;
    if (!transfer->is_fetch || transfer->result.outcome != CONTENT_FOUND) {
        finish(contents, transfer);
        return;
    }
    if (transfer->parts)
        content_put_chunk(contents, &transfer->request, buffer_view(&transfer->manifest));
    transfer->ticket = contents->self->outbox.ticket;
    *APPEND(storing->items, storing->count, storing->capacity) = transfer;
    timer_start(&contents->self->timers, &transfer->disk_timer, contents->self->now_ms + DISK_MS,
                on_disk_timeout, contents);
}

void content_settled(struct contents *contents)
{
    while (contents->storing.count && contents->storing.items[0]->ticket <= contents->self->settled_ticket)
        finish(contents, contents->storing.items[0]);
}

// A fetch also writes what it has found on the disk. That costs no space, and makes the chunk a part of this
// content.
static void keep(struct contents *contents, struct content_transfer *transfer,
                 const struct chunk_lookup *lookup, struct bytes packed)
{
    const bool can_write = contents->self->storage == EVENT_STORAGE_OK;
    transfer->result.outcome = transfer->is_fetch && !can_write
                                   ? CONTENT_NO_SPACE
                                   : MAX_OF(transfer->result.outcome, lookup->outcome);
    transfer->result.downloaded_bytes += lookup->asked_count ? packed.size : 0;
    if (packed.size && can_write && (transfer->is_fetch || lookup->is_damaged))
        write_packed(contents, &transfer->request, lookup->chunk.hash, packed,
                     transfer->is_fetch && transfer->parts);
}

static void on_part(struct contents *contents, struct chunk_lookup *lookup, struct bytes plain,
                    struct bytes packed)
{
    struct content_transfer *transfer = CONTAINER_OF(lookup->request, struct content_transfer, request);
    keep(contents, transfer, lookup, packed);
    if (plain.size && !transfer->is_fetch)
        memcpy(transfer->data.data + CONTAINER_OF(lookup, struct part, lookup)->offset, plain.data,
               plain.size);
    if (!--transfer->open_count)
        finish_when_durable(contents, transfer);
}

static void start_parts(struct contents *contents, struct content_transfer *transfer, struct bytes manifest)
{
    size_t offset = 0;
    transfer->parts = base_alloc(manifest.size / CONTENT_ENTRY_SIZE, sizeof *transfer->parts);
    for (struct reader list = reader_of(manifest); reader_has_more(&list);) {
        struct part *part = &transfer->parts[transfer->open_count++];
        *part = (struct part){
            {.request = &transfer->request, .chunk = content_manifest_next(&list), .on_done = on_part},
            offset};
        offset += (size_t)part->lookup.chunk.size_bytes;
        chunk_lookup_start(contents, &part->lookup);
    }
    if (transfer->is_fetch)
        return;
    GROW(transfer->data.data, offset, transfer->data.capacity);
    transfer->data.size = offset;
}

static void on_first(struct contents *contents, struct chunk_lookup *lookup, struct bytes plain,
                     struct bytes packed)
{
    struct content_transfer *transfer = CONTAINER_OF(lookup, struct content_transfer, first);
    const uint64_t size_bytes = lookup->chunk.size_bytes;
    const bool has_parts =
        plain.size && size_bytes > CONTENT_CHUNK_SIZE_MAX && size_bytes <= CONTENT_PIECE_SIZE_MAX;
    buffer_add(size_bytes > CONTENT_CHUNK_SIZE_MAX ? &transfer->manifest : &transfer->data, plain.data,
               plain.size);
    if (!has_parts || !transfer->is_fetch)
        keep(contents, transfer, lookup, packed);
    if (has_parts)
        start_parts(contents, transfer, plain);
    else
        finish_when_durable(contents, transfer);
}

static uint64_t start(struct contents *contents, struct content_transfer wanted)
{
    struct content_transfers *all = &contents->transfers;
    struct content_transfer *transfer = base_copy(&wanted, sizeof wanted);
    struct content_request *request = &transfer->request;
    snprintf(transfer->job, sizeof transfer->job, "%s", wanted.request.job);
    request->job = transfer->job;
    request->is_payload = hash_is_zero(&request->whole);
    if (request->is_payload)
        request->whole = request->ref.hash;
    transfer->result = (struct content_result){.id = ++contents->self->last_id, .ref = request->ref};
    transfer->first = (struct chunk_lookup){.request = request, .chunk = request->ref, .on_done = on_first};
    *APPEND(all->items, all->count, all->capacity) = transfer;
    chunk_lookup_start(contents, &transfer->first);
    return transfer->result.id;
}

uint64_t content_fetch(struct contents *contents, const struct content_request *request,
                       content_callback *on_done, void *context)
{
    return start(contents,
                 (struct content_transfer){
                     .request = *request, .is_fetch = true, .on_done = on_done, .context = context});
}

uint64_t content_load(struct contents *contents, const struct content_request *request,
                      content_callback *on_done, void *context)
{
    return start(contents,
                 (struct content_transfer){.request = *request, .on_done = on_done, .context = context});
}
