#include "tests/sim/world/sim_disk.h"

#include "node/io/store/prune_storage.h"
#include "node/io/store/query_lookup.h"
#include "node/io/store/row_writer.h"
#include "tests/sim/world/sim_database.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/sim_show.h"

enum {
    COMMIT_MIN_MS = 1,
    COMMIT_MAX_MS = 12,
    LOAD_MIN_MS = 2,
    LOAD_MAX_MS = 40,
    RETRY_MS = 1000, // while the disk is full
    RESERVE_BYTES = 1024 * 1024,
};

static void log_write(const struct sim_node *node, const struct effect_write *write)
{
    struct buffer copy = {0};
    char after[32];
    if (write->kind == EFFECT_WRITE_UNDO) {
        sim_time_text(write->after_ms, after);
        sim_log(node->sim, "%s: undoes %s after %s", node->identity->name, *write->job ? write->job : "all",
                after);
    }
    if (write->kind != EFFECT_WRITE_LEDGER)
        return;
    buffer_add(&copy, write->envelope.data, write->envelope.size);
    struct decoded_record *packet = decoded_record_new(&copy, &write->record);
    for (size_t i = 0; packet && i < packet->items.count; i++) {
        struct event_row row;
        decoded_record_row(packet, i, &row);
        sim_show_item(node, &row);
    }
    decoded_record_release(packet);
}

static void perform(struct sim_disk *disk, const struct effect_write *write)
{
    if (disk->node->sim->is_loud)
        log_write(disk->node, write);
    disk->database.wall_ms = sim_node_wall_ms(disk->node);
    int outcome = writer_perform(&disk->database, write);
    struct prune_task task = {0};
    if (write->kind == EFFECT_WRITE_RETAIN && disk->prunes)
        outcome = prune_plan_write(&disk->database, write, &task);
    while (!outcome && !prune_is_done(&task))
        outcome = prune_step(&disk->database, &task);
    assert(outcome == 0);
}

void sim_disk_put_fleet(struct sim_disk *disk)
{
    const struct sim_fleet *fleet = disk->node->sim->fleet;
    disk->has_fleet = true;
    for (size_t i = 0; i < fleet->record_count; i++) {
        struct envelope envelope;
        if (!sim_fleet_is_known(fleet, i, disk->node->identity->number))
            continue;
        int outcome = envelope_parse(buffer_view(&fleet->records[i].envelope), &envelope);
        assert(outcome == 0);
        const struct effect_write write = {.kind = EFFECT_WRITE_RECORD,
                                           .record = fleet->records[i].id.hash,
                                           .record_kind = envelope.kind,
                                           .signer = envelope.signer,
                                           .envelope = envelope.raw};
        perform(disk, &write);
    }
}

void sim_disk_init(struct sim_disk *disk, struct sim_node *node)
{
    *disk = (struct sim_disk){
        .node = node, .min_ms = COMMIT_MIN_MS, .max_ms = COMMIT_MAX_MS, .reserve_bytes = RESERVE_BYTES};
    sim_database_open(&disk->database);
}

void sim_disk_deinit(struct sim_disk *disk)
{
    request_drop_all(&disk->queued);
    request_drop_all(&disk->in_flight);
    request_drop_all(&disk->waiting);
    database_deinit(&disk->database);
    if (disk->has_image)
        database_deinit(&disk->image);
}

static void commit(struct sim_disk *disk, const struct request_list *list)
{
    if (!list->first)
        return;
    int outcome = database_begin(&disk->database);
    assert(outcome == 0);
    for (const struct request *request = list->first; request; request = request->next)
        if (!request->is_query && !request->is_refused)
            perform(disk, &request->write);
    outcome = database_end(&disk->database, 0);
    assert(outcome == 0);
}

static void notify_core(struct sim_disk *disk, struct event event)
{
    if (disk->node->core)
        sim_node_step(disk->node, &event);
}

static void notify_stored(struct sim_disk *disk, uint64_t ticket, bool refused)
{
    notify_core(disk,
                (struct event){.kind = EVENT_STORED, .is.stored = {.ticket = ticket, .refused = refused}});
}

static void set_state(struct sim_disk *disk, enum event_storage state)
{
    if (disk->state == state)
        return;
    disk->state = state;
    notify_core(disk, (struct event){.kind = EVENT_STORAGE, .is.storage = state});
}

// Commits the writes and acknowledges them in ticket order, as the real store does.
static void settle(struct sim_disk *disk, struct request_list *writes)
{
    struct request_list settled = {0};
    commit(disk, writes);
    request_move(writes, &settled);
    for (const struct request *request = settled.first; request; request = request->next)
        if (request->is_refused || !request->next || request->next->is_refused)
            notify_stored(disk, request->write.ticket, request->is_refused);
    request_drop_all(&settled);
}

// Commits waiting writes. While the disk is full, they use the reserve space until it runs out.
static void settle_full(struct sim_disk *disk)
{
    if (disk->is_full && disk->waiting_bytes > disk->reserve_bytes)
        return;
    if (disk->is_full)
        disk->reserve_bytes -= disk->waiting_bytes;
    disk->waiting_bytes = 0;
    settle(disk, &disk->waiting);
    if (disk->is_full)
        return;
    disk->reserve_bytes = RESERVE_BYTES;
    set_state(disk, EVENT_STORAGE_OK);
}

static void finish_batch(struct sim *sim, void *context, uint64_t number);

static void retry(struct sim *sim, void *context, uint64_t number)
{
    struct sim_disk *disk = context;
    if (number != disk->number || disk->state != EVENT_STORAGE_FULL)
        return;
    if (sim_node_is_up(disk->node) && !disk->is_busy)
        settle_full(disk);
    if (disk->state == EVENT_STORAGE_FULL)
        sim_after(sim, RETRY_MS, retry, disk, disk->number);
}

static void defer_writes(struct sim_disk *disk, struct request_list *writes)
{
    struct request *request;
    while ((request = request_pop(writes))) {
        request->is_refused = request->write.class != EFFECT_WRITE_MUST;
        disk->node->has_lost_data |= request->is_refused && request->write.kind == EFFECT_WRITE_RECORD;
        disk->waiting_bytes += request->is_refused ? 0 : request->size_bytes;
        request_add(&disk->waiting, request);
    }
}

static void settle_writes(struct sim_disk *disk, struct request_list *writes)
{
    if (disk->is_broken && writes->first)
        set_state(disk, EVENT_STORAGE_FAILED);
    if (disk->state == EVENT_STORAGE_FAILED) {
        request_drop_all(writes);
        return;
    }
    if (disk->is_full && disk->state == EVENT_STORAGE_OK) {
        set_state(disk, EVENT_STORAGE_FULL);
        sim_after(disk->node->sim, RETRY_MS, retry, disk, disk->number);
    }
    if (disk->state == EVENT_STORAGE_OK) {
        settle(disk, writes);
        return;
    }
    defer_writes(disk, writes);
    settle_full(disk);
}

struct listener {
    struct sim_disk *disk;
    uint64_t query;
};

static bool send_row(void *context, const struct event_row *row, struct decoded_record *packet)
{
    const struct listener *listener = context;
    (void)packet;
    notify_core(listener->disk,
                (struct event){.kind = EVENT_ROW, .is.row = {.query = listener->query, .row = *row}});
    return true;
}

static void answer(struct sim_disk *disk, const struct effect_query *query)
{
    struct listener listener = {disk, query ? query->query : 0};
    const struct result_set_sink sink = {send_row, &listener};
    bool more = false;
    if (query && disk->failing_queries >> query->kind & 1) {
        notify_core(disk, (struct event){.kind = EVENT_ROWS_DONE,
                                         .is.rows_done = {.query = query->query, .failed = true}});
        return;
    }
    int outcome = query ? lookup_query(&disk->database, query, &sink, &more)
                        : lookup_load(&disk->database, sim_node_wall_ms(disk->node), &sink, &more);
    const bool is_too_costly = query ? outcome == STORE_TOO_COSTLY : more;
    assert(is_too_costly ? disk->node->sim->has_forged_claims : outcome == 0);
    notify_core(disk, (struct event){
                          .kind = EVENT_ROWS_DONE,
                          .is.rows_done = {.query = listener.query, .failed = outcome != 0, .more = more}});
}

static void start_batch(struct sim_disk *disk)
{
    if (disk->is_busy || !disk->queued.first)
        return;
    struct sim *sim = disk->node->sim;
    disk->is_busy = true;
    request_move(&disk->queued, &disk->in_flight);
    sim_after(sim, sim_between(sim, disk->min_ms, disk->max_ms), finish_batch, disk, disk->number);
}

// Completes a batch. Writes go first, as in the store's thread, so a query sees all earlier writes.
static void finish_batch(struct sim *sim, void *context, uint64_t number)
{
    struct sim_disk *disk = context;
    (void)sim;
    if (number != disk->number)
        return;
    if (!sim_node_is_up(disk->node)) {
        disk->is_late = true;
        return;
    }
    struct request_list list = disk->in_flight, writes = {0}, queries = {0};
    disk->in_flight = (struct request_list){0};
    struct request *request;
    while ((request = request_pop(&list)))
        request_add(request->is_query ? &queries : &writes, request);
    if (disk->is_loading) {
        disk->is_loading = false;
        answer(disk, NULL);
    }
    settle_writes(disk, &writes);
    while ((request = request_pop(&queries))) {
        if (number == disk->number)
            answer(disk, &request->query);
        request_free(request);
    }
    if (number != disk->number)
        return;
    disk->is_busy = false;
    start_batch(disk);
}

void sim_disk_attach(struct sim_disk *disk)
{
    struct sim *sim = disk->node->sim;
    if (!disk->has_fleet)
        sim_disk_put_fleet(disk);
    disk->number++;
    disk->state = EVENT_STORAGE_OK;
    disk->is_busy = disk->is_loading = true;
    disk->is_late = false;
    // These caches were in the previous process's memory.
    digests_forget_all(&disk->database.digests);
    quota_deinit(&disk->database.quota);
    sim_after(sim, sim_between(sim, LOAD_MIN_MS, LOAD_MAX_MS), finish_batch, disk, disk->number);
}

void sim_disk_detach(struct sim_disk *disk)
{
    disk->number++;
    bool keeps = !disk->is_broken && !disk->is_full && disk->state != EVENT_STORAGE_FAILED;
    if (disk->is_busy && keeps && sim_chance(disk->node->sim, 500))
        commit(disk, &disk->in_flight);
    request_drop_all(&disk->in_flight);
    request_drop_all(&disk->queued);
    request_drop_all(&disk->waiting);
    disk->waiting_bytes = 0;
    disk->is_busy = disk->is_loading = disk->is_late = false;
}

void sim_disk_flush(struct sim_disk *disk)
{
    if (disk->is_broken || disk->is_full || disk->state == EVENT_STORAGE_FAILED)
        return;
    commit(disk, &disk->in_flight);
    commit(disk, &disk->queued);
    disk->is_busy = false;
}

void sim_disk_thaw(struct sim_disk *disk)
{
    if (!disk->is_late)
        return;
    disk->is_late = false;
    sim_after(disk->node->sim, 0, finish_batch, disk, disk->number);
}

void sim_disk_write(struct sim_disk *disk, const struct effect_write *write)
{
    // The write that this one continues is already in flight
    bool is_started = write->joins_previous && !disk->queued.first;
    request_add(is_started ? &disk->in_flight : &disk->queued, request_new_write(write));
    start_batch(disk);
}

void sim_disk_query(struct sim_disk *disk, const struct effect_query *query)
{
    request_add(&disk->queued, request_new_query(query));
    start_batch(disk);
}

void sim_disk_fill(struct sim_disk *disk, bool is_full)
{
    sim_log(disk->node->sim, "%s: the disk %s", disk->node->identity->name,
            is_full ? "is full" : "has free space again");
    disk->is_full = is_full;
}

void sim_disk_break(struct sim_disk *disk)
{
    sim_log(disk->node->sim, "%s: the disk is broken", disk->node->identity->name);
    disk->is_broken = disk->node->has_lost_data = true;
}

void sim_disk_repair(struct sim_disk *disk)
{
    disk->is_broken = false;
    disk->changed_ms = disk->node->sim->now_ms;
}
