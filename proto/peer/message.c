#include "proto/peer/message.h"

#include <string.h>

#include "proto/codec/wire.h"

bool message_is_known(uint8_t type)
{
    return type >= MESSAGE_RECORDS && type < MESSAGE_TYPE_COUNT;
}

bool message_is_query(uint8_t type)
{
    return type >= MESSAGE_QUERY_RUNS && type <= MESSAGE_QUERY_COUNTS;
}

// ---- building blocks: each function both encodes and decodes ----

// Encodes or decodes a string, which must be valid UTF-8 of at most capacity - 1 bytes.
static void text(struct wire *wire, char *member, size_t capacity)
{
    struct bytes text = wire->out ? bytes_of_text(member) : (struct bytes){0};
    wire_blob(wire, &text, 4);
    wire_check(wire, !wire->reader.failed && name_is_text(text, capacity - 1));
    if (wire->out || wire->failed)
        return;
    if (text.size)
        memcpy(member, text.data, text.size);
    member[text.size] = 0;
}

static void job_name(struct wire *wire, char member[NAME_JOB_SIZE])
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    text(wire, member, NAME_JOB_SIZE);
    wire_check(wire, !wire->failed && strchr(member, '/') && name_split_job(member, namespace_name, name));
}

typedef void item_layout(struct wire *wire, struct arena *arena, void *item);

// Describes a counted list. When decoding, the count is checked against `max_count` and the minimum wire size
// of an item before the items are allocated in the arena.
struct list {
    void *items; // address of the pointer to the items
    size_t *count;
    size_t item_size, wire_size, max_count;
    item_layout *layout;
    size_t trailer_size; // bytes per item that the message may need after the list
    bool is_counted;     // the list has as many items as an earlier list, so its count is not encoded
};

static void *alloc_list(struct wire *wire, struct arena *arena, const struct list *list, uint32_t count)
{
    wire_check(wire, !wire->reader.failed && count <= list->max_count &&
                         count <= wire->reader.rest.size / list->wire_size);
    if (wire->failed)
        return NULL;
    arena_allow(arena, count * list->item_size);
    void *items = arena_alloc(arena, count ? count : 1, list->item_size);
    wire_check(wire, items != NULL);
    memcpy(list->items, &items, sizeof items);
    *list->count = items ? count : 0;
    return items;
}

static void transcode_list(struct wire *wire, struct arena *arena, const struct list *list)
{
    uint32_t count = (uint32_t)*list->count;
    char *items;
    if (!list->is_counted)
        WIRE_NUMBER(wire, count, 4);
    if (wire->out)
        memcpy(&items, list->items, sizeof items);
    else
        items = alloc_list(wire, arena, list, count);
    for (size_t i = 0; !wire->failed && i < count; i++)
        list->layout(wire, arena, items + i * list->item_size);
}

#define LIST(pointer, length, min_size, max, function)                                                       \
    {                                                                                                        \
        .items = &(pointer), .count = &(length), .item_size = sizeof *(pointer), .wire_size = (min_size),    \
        .max_count = (max), .layout = (function)                                                             \
    }

// Encodes as many items as fit in one message, at least one, and returns their number.
static size_t write_list(struct buffer *out, const struct list *list)
{
    struct wire wire = wire_writing(out);
    size_t start = out->size, written = 0;
    char *items;
    memcpy(&items, list->items, sizeof items);
    buffer_add_u32(out, 0);
    for (; written < MIN_OF(*list->count, (size_t)MESSAGE_LIST_MAX); written++) {
        size_t before = out->size;
        list->layout(&wire, NULL, items + written * list->item_size);
        if (written && out->size - start + (written + 1) * list->trailer_size > LIMIT_STREAM_FRAME_SIZE_MAX) {
            out->size = before;
            break;
        }
    }
    bytes_store(written, out->data + start, 4);
    return written;
}

// ---- lists of records and ids ----

static void blob_item(struct wire *wire, struct arena *arena, void *item)
{
    (void)arena;
    wire_blob(wire, item, 4);
}

int message_list_decode(struct bytes body, struct arena *arena, struct message_list *ret)
{
    struct wire wire = wire_reading(body);
    struct message_list read = {0};
    const struct list list = LIST(read.items, read.count, 4, MESSAGE_LIST_MAX, blob_item);
    transcode_list(&wire, arena, &list);
    if (!wire_is_valid(&wire))
        return MESSAGE_MALFORMED;
    *ret = read;
    return 0;
}

size_t message_list_encode(const struct bytes *items, size_t count, struct buffer *out)
{
    return write_list(out, &(struct list)LIST(items, count, 0, 0, blob_item));
}

int message_ids_decode(struct bytes body, const struct hash **ret_ids, size_t *ret_count)
{
    struct reader reader = {.rest = body};
    const size_t count = reader_u16(&reader);
    const struct bytes ids = reader_bytes(&reader, count * HASH_SIZE);
    if (reader.failed || count > MESSAGE_LIST_MAX)
        return MESSAGE_MALFORMED;
    *ret_ids = (const struct hash *)ids.data;
    *ret_count = count;
    return 0;
}

void message_ids_encode(const struct hash *ids, size_t count, struct buffer *out)
{
    buffer_add_u16(out, (uint16_t)count);
    buffer_add(out, ids, count * HASH_SIZE);
}

int message_unsupported_decode(struct bytes body, struct message_unsupported *ret)
{
    struct reader reader = {.rest = body};
    ret->type = reader_u8(&reader);
    ret->number = reader_u64(&reader);
    return reader.failed ? MESSAGE_MALFORMED : 0;
}

void message_unsupported_encode(uint8_t type, struct bytes rejected_body, struct buffer *out)
{
    buffer_add_u8(out, type);
    buffer_add_u64(out, bytes_load(rejected_body.data, MIN_OF(rejected_body.size, sizeof(uint64_t))));
}

int message_watch_decode(struct bytes body, struct message_watch *ret)
{
    struct reader reader = reader_of(body);
    const uint32_t lease_ms = reader_u32(&reader);
    const size_t count = reader_u8(&reader);
    const struct bytes ids = reader_bytes(&reader, count * NODE_ID_SIZE);
    if (reader.failed || count > MESSAGE_WATCHED_MAX)
        return MESSAGE_MALFORMED;
    *ret = (struct message_watch){lease_ms, (const struct node_id *)ids.data, count};
    return 0;
}

void message_watch_encode(const struct message_watch *watch, struct buffer *out)
{
    buffer_add_u32(out, watch->lease_ms);
    buffer_add_u8(out, (uint8_t)watch->node_count);
    buffer_add(out, watch->nodes, watch->node_count * NODE_ID_SIZE);
}

int message_offer_decode(struct bytes body, struct message_offer *ret)
{
    struct reader reader = reader_of(body);
    uint64_t number = reader_u64(&reader);
    if (reader.failed || message_ids_decode(reader.rest, &ret->ids, &ret->count))
        return MESSAGE_MALFORMED;
    ret->number = number;
    return 0;
}

void message_offer_encode(const struct message_offer *offer, struct buffer *out)
{
    buffer_add_u64(out, offer->number);
    message_ids_encode(offer->ids, offer->count, out);
}

int message_dispatch_decode(struct bytes body, struct message_dispatch *ret)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct ledger_claim *claims;
    size_t count;
    struct reader reader = reader_of(body);
    uint8_t kind = reader_u8(&reader), is_overdue = reader_u8(&reader);
    uint64_t since_ms = reader_u64(&reader);
    uint32_t number = reader_u32(&reader);
    bool is_valid = !reader.failed && kind >= MESSAGE_DISPATCH_OFFER && kind <= MESSAGE_DISPATCH_STARTED &&
                    is_overdue <= 1 && since_ms <= LIMIT_WALL_MS_MAX &&
                    !ledger_claims_decode(reader.rest, &arena, &claims, &count) && count == 1 &&
                    claims->count == 1;
    if (is_valid)
        *ret = (struct message_dispatch){(enum message_dispatch_kind)kind, is_overdue, (int64_t)since_ms,
                                         *claims, number};
    return is_valid ? 0 : MESSAGE_MALFORMED;
}

void message_dispatch_encode(const struct message_dispatch *dispatch, struct buffer *out)
{
    buffer_add_u8(out, (uint8_t)dispatch->kind);
    buffer_add_u8(out, dispatch->is_overdue);
    buffer_add_u64(out, (uint64_t)dispatch->since_ms);
    buffer_add_u32(out, dispatch->number);
    ledger_claims_encode(&dispatch->claim, 1, out);
}

// ---- anti-entropy digests ----

unsigned message_window(int64_t moment_ms, int64_t at_ms)
{
    uint64_t age_ms = at_ms < moment_ms ? (uint64_t)moment_ms - (uint64_t)at_ms : 0;
    unsigned window = 0;
    while (window < MESSAGE_WINDOW_COUNT - 1 && age_ms >= (uint64_t)MESSAGE_WINDOW_MS << 2 * window)
        window++;
    return window;
}

void message_digest(struct bytes ids, uint8_t out[MESSAGE_DIGEST_SIZE])
{
    struct hash hash = hash_tagged("katydid-copies-1", ids);
    memcpy(out, hash.b, MESSAGE_DIGEST_SIZE);
}

static void compare(struct wire *wire, struct arena *arena, struct message_compare *compare)
{
    WIRE_NUMBER(wire, compare->number, 8);
    WIRE_NUMBER(wire, compare->moment_ms, 8);
    WIRE_NUMBER(wire, compare->count, 2);
    if (!wire->out) {
        wire_check(wire, !wire->reader.failed && compare->count <= LIMIT_COMPARED_JOB_COUNT_MAX);
        arena_allow(arena, LIMIT_COMPARED_JOB_COUNT_MAX * sizeof *compare->jobs);
        compare->jobs = arena_alloc(arena, LIMIT_COMPARED_JOB_COUNT_MAX, sizeof *compare->jobs);
        wire_check(wire, compare->jobs != NULL);
    }
    for (size_t i = 0; compare->jobs && !wire->failed && i < compare->count; i++) {
        struct message_compare_job *job = &compare->jobs[i];
        WIRE_NUMBER(wire, job->index, 2);
        WIRE_NUMBER(wire, job->from_ms, 8);
        WIRE_NUMBER(wire, job->omitted_ms, 8);
        WIRE_BYTES(wire, job->digest);
        job_name(wire, job->job);
        wire_check(wire, job->index < LIMIT_COMPARED_JOB_COUNT_MAX);
    }
}

int message_compare_decode(struct bytes body, struct arena *arena, struct message_compare *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct message_compare){0};
    compare(&wire, arena, ret);
    return wire_is_valid(&wire) ? 0 : MESSAGE_MALFORMED;
}

void message_compare_encode(const struct message_compare *in, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    compare(&wire, NULL, &(struct message_compare){in->number, in->moment_ms, in->jobs, in->count});
}

static void compared(struct wire *wire, struct message_compared *compared)
{
    WIRE_NUMBER(wire, compared->number, 8);
    WIRE_NUMBER(wire, compared->count, 2);
    wire_check(wire, compared->count <= LIMIT_COMPARED_JOB_COUNT_MAX);
    for (size_t i = 0; !wire->failed && i < compared->count; i++) {
        struct message_compared_job *job = &compared->differing[i];
        WIRE_NUMBER(wire, job->index, 2);
        WIRE_NUMBER(wire, job->windows.from_ms, 8);
        WIRE_BYTES(wire, job->windows.digests);
    }
}

int message_compared_decode(struct bytes body, struct message_compared *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct message_compared){0};
    compared(&wire, ret);
    return wire_is_valid(&wire) ? 0 : MESSAGE_MALFORMED;
}

void message_compared_encode(const struct message_compared *in, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    // Dropping const is safe, because encoding only reads
    compared(&wire, (struct message_compared *)(uintptr_t)in);
}

// ---- relayed links ----

static void relay_fields(struct wire *wire, struct message_relay *relay)
{
    WIRE_BYTES(wire, relay->to.b);
    WIRE_BYTES(wire, relay->from.b);
    WIRE_NUMBER(wire, relay->channel, 8);
    wire_bool(wire, &relay->is_caller);
    WIRE_NUMBER(wire, relay->kind, 1);
    wire_check(wire, relay->kind <= MESSAGE_RELAY_CLOSE);
    wire_rest(wire, &relay->bytes);
    wire_check(wire, relay->bytes.size <= MESSAGE_RELAY_SIZE_MAX);
}

int message_relay_decode(struct bytes body, struct message_relay *ret)
{
    struct wire wire = wire_reading(body);
    relay_fields(&wire, ret);
    return wire_is_valid(&wire) ? 0 : MESSAGE_MALFORMED;
}

void message_relay_encode(const struct message_relay *in, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    // Dropping const is safe, because encoding only reads
    relay_fields(&wire, (struct message_relay *)(uintptr_t)in);
}

// ---- takeovers ----

enum {
    TAKEOVER_JOB_SIZE_MIN = 4 + 3 + 8 + 8 + 8 + 1 + 4 + 4,
    PROMISE_JOB_SIZE_MIN = 4 + 3 + 8 + 8 + 8 + 2 * NODE_ID_SIZE + 4 + 4 + 8 + 8 + 4,
    OPEN_SIZE = 8 + 2 + 8 + 8,
    CURSOR_SIZE = 8 + 2 + 8 + 1,
};

static void takeover_job(struct wire *wire, struct arena *arena, void *item)
{
    struct message_takeover_job *job = item;
    (void)arena;
    job_name(wire, job->job);
    WIRE_NUMBER(wire, job->incarnation, 8);
    WIRE_NUMBER(wire, job->epoch_number, 8);
    WIRE_NUMBER(wire, job->decided_ms, 8);
    WIRE_NUMBER(wire, job->open_count, 1);
    wire_check(wire, job->open_count <= COUNT_OF(job->open));
    for (size_t i = 0; !wire->failed && i < job->open_count; i++) {
        WIRE_NUMBER(wire, job->open[i].first_ms, 8);
        WIRE_NUMBER(wire, job->open[i].last_ms, 8);
    }
    wire_blob(wire, &job->open_causes, 4);
    wire_blob(wire, &job->finished, 4);
    wire_check(wire, job->open_causes.size % HASH_SIZE == 0 &&
                         job->open_causes.size / HASH_SIZE <= MESSAGE_OPEN_CAUSE_MAX);
    wire_check(wire, job->finished.size % 8 == 0 && job->finished.size / 8 <= MESSAGE_FINISHED_MAX);
}

int message_takeover_decode(struct bytes body, struct arena *arena, struct message_takeover *ret)
{
    struct wire wire = wire_reading(body);
    struct message_takeover takeover = {0};
    const struct list list =
        LIST(takeover.jobs, takeover.count, TAKEOVER_JOB_SIZE_MIN, MESSAGE_LIST_MAX, takeover_job);
    transcode_list(&wire, arena, &list);
    if (!wire_is_valid(&wire) || !takeover.count)
        return MESSAGE_MALFORMED;
    *ret = takeover;
    return 0;
}

size_t message_takeover_encode(const struct message_takeover_job *jobs, size_t count, struct buffer *out)
{
    return write_list(out, &(struct list)LIST(jobs, count, 0, 0, takeover_job));
}

static void cursor(struct wire *wire, struct arena *arena, void *item)
{
    struct message_cursor *cursor = item;
    (void)arena;
    WIRE_NUMBER(wire, cursor->schedule_version, 8);
    WIRE_NUMBER(wire, cursor->trigger, 2);
    WIRE_NUMBER(wire, cursor->decided_ms, 8);
    bool has_local_time = cursor->local_ms != 0;
    wire_bool(wire, &has_local_time);
    if (!has_local_time)
        return;
    WIRE_NUMBER(wire, cursor->claimed_ms, 8);
    WIRE_NUMBER(wire, cursor->local_ms, 8);
}

static void run(struct wire *wire, struct arena *arena, void *item)
{
    (void)arena;
    wire_bytes(wire, item, RUN_ID_SIZE);
}

static void open_range(struct wire *wire, struct arena *arena, void *item)
{
    struct message_open *open = item;
    (void)arena;
    WIRE_NUMBER(wire, open->schedule_version, 8);
    WIRE_NUMBER(wire, open->trigger, 2);
    WIRE_NUMBER(wire, open->due.first_ms, 8);
    WIRE_NUMBER(wire, open->due.last_ms, 8);
    wire_check(wire, open->due.first_ms > 0 && open->due.first_ms <= open->due.last_ms &&
                         open->due.last_ms <= LIMIT_WALL_MS_MAX);
}

static void promise_job(struct wire *wire, struct arena *arena, void *item)
{
    struct message_promise_job *job = item;
    const struct list cursors =
        LIST(job->cursors, job->cursor_count, CURSOR_SIZE, LIMIT_TRIGGER_COUNT_MAX, cursor);
    const struct list running =
        LIST(job->running, job->running_count, RUN_ID_SIZE, LIMIT_RUNNING_COUNT_MAX, run);
    job_name(wire, job->job);
    WIRE_NUMBER(wire, job->incarnation, 8);
    WIRE_NUMBER(wire, job->request_epoch, 8);
    WIRE_NUMBER(wire, job->epoch_number, 8);
    WIRE_BYTES(wire, job->epoch_node.b);
    WIRE_BYTES(wire, job->previous_owner.b);
    transcode_list(wire, arena, &cursors);
    transcode_list(wire, arena, &running);
    WIRE_NUMBER(wire, job->evidence.horizon_age_ms, 8);
    WIRE_NUMBER(wire, job->evidence.lost_age_ms, 8);
    transcode_list(wire, arena,
                   &(struct list)LIST(job->open, job->open_count, OPEN_SIZE, MESSAGE_OPEN_MAX, open_range));
}

int message_promise_decode(struct bytes body, struct arena *arena, struct message_promise *ret)
{
    struct wire wire = wire_reading(body);
    struct message_promise promise = {0};
    const struct list list =
        LIST(promise.jobs, promise.count, PROMISE_JOB_SIZE_MIN, MESSAGE_LIST_MAX, promise_job);
    transcode_list(&wire, arena, &list);
    if (!wire_is_valid(&wire) || !promise.count)
        return MESSAGE_MALFORMED;
    const bool has_marks = wire.reader.rest.size >= promise.count * 2 * sizeof(uint64_t);
    for (size_t i = 0; i < promise.count; i++) {
        promise.jobs[i].low_water_ms = has_marks ? (int64_t)reader_u64(&wire.reader) : 0;
        promise.jobs[i].gap_ms = has_marks ? (int64_t)reader_u64(&wire.reader) : 0;
    }
    *ret = promise;
    return 0;
}

size_t message_promise_encode(const struct message_promise_job *jobs, size_t count, struct buffer *out)
{
    struct list list = LIST(jobs, count, 0, 0, promise_job);
    list.trailer_size = 2 * sizeof(uint64_t);
    const size_t written = write_list(out, &list);
    bool has_marks = false;
    for (size_t i = 0; i < written; i++)
        has_marks |= jobs[i].low_water_ms || jobs[i].gap_ms;
    for (size_t i = 0; has_marks && i < written; i++) {
        buffer_add_u64(out, (uint64_t)jobs[i].low_water_ms);
        buffer_add_u64(out, (uint64_t)jobs[i].gap_ms);
    }
    return written;
}

// ---- job health ----

static void arena_string(struct wire *wire, struct arena *arena, const char **member)
{
    struct bytes text = wire->out && *member ? bytes_of_text(*member) : (struct bytes){0};
    wire_blob(wire, &text, 4);
    wire_check(wire, !wire->reader.failed && name_is_text(text, LIMIT_TEXT_SIZE_MAX));
    if (!wire->out && !wire->failed)
        *member = arena_text(arena, text);
    wire_check(wire, *member != NULL);
}

static void health(struct wire *wire, struct arena *arena, void *item)
{
    struct message_health *health = item;
    struct health_summary *summary = &health->summary;
    int64_t *const times_ms[] = {&summary->bad_ms, &summary->good_ms, &summary->since_ms, &summary->last_ms,
                                 &summary->retry_ms};
    job_name(wire, health->job);
    WIRE_NUMBER(wire, health->incarnation, 8);
    for (size_t i = 0; i < COUNT_OF(times_ms); i++) {
        WIRE_NUMBER(wire, *times_ms[i], 8);
        wire_check(wire, *times_ms[i] >= 0 && *times_ms[i] <= LIMIT_WALL_MS_MAX);
    }
    WIRE_NUMBER(wire, summary->state, 1);
    WIRE_NUMBER(wire, summary->status, 1);
    WIRE_NUMBER(wire, summary->last_status, 1);
    wire_bool(wire, &summary->is_outage);
    wire_bool(wire, &summary->has_hung_run);
    WIRE_NUMBER(wire, summary->offline_failed_count, 2);
    wire_check(wire, summary->state <= HEALTH_PROBLEM && summary->last_status <= LEDGER_OK);
    wire_check(wire, summary->status < LEDGER_OK && !summary->status == !summary->bad_ms);
    arena_string(wire, arena, &health->problem);
}

#define HEALTH_ITEMS(items, count) LIST(items, count, 4 + 6 * 8 + 4 + 4, MESSAGE_LIST_MAX, health)
#define HEALTH_LIST(list)          HEALTH_ITEMS((list).items, (list).count)

int message_health_decode(struct bytes body, struct arena *arena, struct message_health_list *ret)
{
    struct wire wire = wire_reading(body);
    struct message_health_list read = {0};
    transcode_list(&wire, arena, &(struct list)HEALTH_LIST(read));
    if (!wire_is_valid(&wire))
        return MESSAGE_MALFORMED;
    *ret = read;
    return 0;
}

size_t message_health_encode(const struct message_health *items, size_t count, struct buffer *out)
{
    return write_list(out, &(struct list)LIST(items, count, 0, 0, health));
}

int message_forwarded_health_decode(struct bytes body, struct arena *arena, struct node_id *ret_worker,
                                    struct message_health_list *ret)
{
    struct reader reader = reader_of(body);
    reader_copy(&reader, ret_worker->b, sizeof ret_worker->b);
    return reader.failed ? MESSAGE_MALFORMED : message_health_decode(reader.rest, arena, ret);
}

void message_forwarded_health_encode(const struct node_id *worker, const struct message_health *report,
                                     struct buffer *out)
{
    buffer_add(out, worker->b, sizeof worker->b);
    (void)message_health_encode(report, 1, out);
}

static bool optional_filter(struct wire *wire, struct message_query *query)
{
    const struct bytes rest = wire->reader.rest;
    const bool is_known = rest.size >= 1 + NODE_ID_SIZE + 8 + 8 && rest.data[0] < RUN_FILTER_COUNT;
    if (wire->out ? !query->filter.kind && !query->known_digest && !query->subscribes : !is_known)
        return false;
    WIRE_NUMBER(wire, query->filter.kind, 1);
    WIRE_BYTES(wire, query->filter.node.b);
    WIRE_NUMBER(wire, query->filter.value, 8);
    WIRE_NUMBER(wire, query->known_digest, 8);
    if (query->filter.kind == RUN_FILTER_ROOT)
        WIRE_NUMBER(wire, query->filter.last, 8);
    return true;
}

static void history_query(struct wire *wire, struct message_query *query)
{
    text(wire, query->run_prefix, sizeof query->run_prefix);
    WIRE_BYTES(wire, query->run.b);
    WIRE_BYTES(wire, query->cause.b);
    WIRE_NUMBER(wire, query->first_segment, 4);
    WIRE_NUMBER(wire, query->since_ms, 8);
    WIRE_NUMBER(wire, query->until_ms, 8);
    WIRE_NUMBER(wire, query->limit, 4);
    wire_bool(wire, &query->failed);
    if (query->type == MESSAGE_QUERY_RUNS && !optional_filter(wire, query))
        return;
    const bool has_target = wire->out ? query->subscribes || !node_id_is_zero(&query->target)
                                      : wire->reader.rest.size >= NODE_ID_SIZE;
    if (query->type == MESSAGE_QUERY_DUE || query->type == MESSAGE_QUERY_CAUSE) {
        if (!has_target)
            return;
        WIRE_BYTES(wire, query->target.b);
    }
    const struct bytes rest = wire->reader.rest; // a subscription follows all optional fields, even zero ones
    const bool has_digest = query->type != MESSAGE_QUERY_RUNS; // whose filter has it
    if (wire->out ? !query->subscribes : rest.size < 1 + 8U * has_digest || rest.data[0] != 1)
        return;
    wire_bool(wire, &query->subscribes);
    if (has_digest)
        WIRE_NUMBER(wire, query->known_digest, 8);
}

static void counts_query(struct wire *wire, struct message_query *query)
{
    WIRE_NUMBER(wire, query->since_ms, 8);
    wire_bool(wire, &query->failed);
    wire_blob(wire, &query->jobs, 4);
    wire_check(wire, !query->jobs.size || query->jobs.data[query->jobs.size - 1] == 0);
}

static void any_query(struct wire *wire, struct message_query *query)
{
    assert(message_is_query((uint8_t)query->type));
    WIRE_NUMBER(wire, query->number, 8);
    if (query->type == MESSAGE_QUERY_METRICS) {
        wire_bool(wire, &query->wants_jobs);
        text(wire, query->after_job, sizeof query->after_job);
        return;
    }
    text(wire, query->job, sizeof query->job);
    if (query->type == MESSAGE_QUERY_STATUS)
        wire_bool(wire, &query->failed);
    else if (query->type == MESSAGE_QUERY_QUEUE)
        WIRE_NUMBER(wire, query->limit, 4);
    else if (query->type == MESSAGE_QUERY_PREFLIGHT)
        WIRE_BYTES(wire, query->definition.b);
    else if (query->type == MESSAGE_QUERY_COUNTS)
        counts_query(wire, query);
    else
        history_query(wire, query);
}

int message_query_decode(enum message_type type, struct bytes body, struct message_query *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct message_query){.type = type};
    any_query(&wire, ret);
    return wire_is_valid(&wire) ? 0 : MESSAGE_MALFORMED;
}

void message_query_encode(const struct message_query *in, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    // Dropping const is safe, because encoding only reads
    any_query(&wire, (struct message_query *)(uintptr_t)in);
}

static void log_entry(struct wire *wire, struct arena *arena, void *item)
{
    struct message_log_entry *log_entry = item;
    text(wire, log_entry->job, sizeof log_entry->job);
    WIRE_BYTES(wire, log_entry->occurrence.b);
    WIRE_NUMBER(wire, log_entry->stamp, 8);
    WIRE_BYTES(wire, log_entry->node.b);
    arena_string(wire, arena, &log_entry->what);
}

static void started(struct wire *wire, struct arena *arena, void *item)
{
    (void)arena;
    WIRE_NUMBER(wire, *(int64_t *)item, 8);
}

static void node(struct wire *wire, struct arena *arena, void *item)
{
    (void)arena;
    wire_bytes(wire, item, NODE_ID_SIZE);
}

static void reply(struct wire *wire, struct arena *arena, struct message_reply *reply)
{
    const struct list lists[] = {
        LIST(reply->envelopes.items, reply->envelopes.count, 4, MESSAGE_LIST_MAX, blob_item),
        LIST(reply->log_entries, reply->log_entry_count, 4 + HASH_SIZE + 8 + NODE_ID_SIZE + 4,
             MESSAGE_LIST_MAX, log_entry),
        LIST(reply->live, reply->live_count, RUN_ID_SIZE, LIMIT_RUNNING_COUNT_MAX, run),
        {.items = &reply->live_started_ms,
         .count = &reply->live_count,
         .item_size = sizeof *reply->live_started_ms,
         .wire_size = 8,
         .max_count = LIMIT_RUNNING_COUNT_MAX,
         .layout = started,
         .is_counted = true},
        HEALTH_ITEMS(reply->latest, reply->latest_count),
        LIST(reply->offline, reply->offline_count, NODE_ID_SIZE, MESSAGE_OFFLINE_MAX, node),
        LIST(reply->queue.items, reply->queue.count, 4, MESSAGE_LIST_MAX, blob_item),
        HEALTH_LIST(reply->metrics.jobs),
        LIST(reply->referrals, reply->referral_count, NODE_ID_SIZE, MESSAGE_REFERRAL_MAX, node),
    };
    WIRE_NUMBER(wire, reply->number, 8);
    wire_bool(wire, &reply->done);
    for (size_t i = 0; !wire->failed && i < COUNT_OF(lists); i++)
        transcode_list(wire, arena, &lists[i]);
    text(wire, reply->metrics.last_job, sizeof reply->metrics.last_job);
    wire_blob(wire, &reply->metrics.metrics, 4);
    arena_string(wire, arena, &reply->preflight_problem);
    wire_blob(wire, &reply->history_end, 4);
    wire_bool(wire, &reply->refers_to_all);
    wire_blob(wire, &reply->counts, 4);
    if (wire->out ? reply->overload : wire->reader.rest.size)
        WIRE_NUMBER(wire, reply->overload, 1);
}

int message_reply_decode(struct bytes body, struct arena *arena, struct message_reply *ret)
{
    struct wire wire = wire_reading(body);
    struct message_reply read = {0};
    arena_allow(arena, body.size);
    reply(&wire, arena, &read);
    if (!wire_is_valid(&wire))
        return MESSAGE_MALFORMED;
    *ret = read;
    return 0;
}

void message_reply_encode(const struct message_reply *in, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    // Dropping const is safe, because encoding only reads
    reply(&wire, NULL, (struct message_reply *)(uintptr_t)in);
}
