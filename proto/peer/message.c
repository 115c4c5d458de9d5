#include "proto/peer/message.h"

#include <string.h>

#include "proto/peer/message_layout.h"

bool message_is_known(uint8_t type)
{
    return type >= MESSAGE_RECORDS && type < MESSAGE_TYPE_COUNT;
}

bool message_is_query(uint8_t type)
{
    return type >= MESSAGE_QUERY_RUNS && type <= MESSAGE_QUERY_COUNTS;
}

// ---- lists of records and ids ----

int message_list_decode(struct bytes body, struct arena *arena, struct message_list *ret)
{
    struct wire wire = wire_reading(body);
    struct message_list read = {0};
    const struct list list = LIST(read.items, read.count, 4, MESSAGE_LIST_MAX, layout_blob);
    layout_transcode_list(&wire, arena, &list);
    if (!wire_is_valid(&wire))
        return MESSAGE_MALFORMED;
    *ret = read;
    return 0;
}

size_t message_list_encode(const struct bytes *items, size_t count, struct buffer *out)
{
    return layout_write_list(out, &(struct list)LIST(items, count, 0, 0, layout_blob));
}

bool message_list_append(struct buffer *list, struct bytes item, size_t size_max)
{
    const uint32_t count = reader_u32(&(struct reader){.rest = buffer_view(list)});
    if (count == MESSAGE_LIST_MAX || MAX_OF(list->size, sizeof count) + 4 + item.size > size_max)
        return false;
    if (!list->size)
        buffer_add_u32(list, 0);
    bytes_store(count + 1, list->data, sizeof count);
    buffer_add_blob(list, item);
    return true;
}

bool message_list_prepend(struct buffer *list, struct bytes item, size_t size_max)
{
    if (!message_list_append(list, item, size_max))
        return false;
    uint8_t *first = list->data + 4;
    const size_t added = 4 + item.size;
    memmove(first + added, first, list->size - 4 - added);
    bytes_store(item.size, first, 4);
    if (item.size)
        memcpy(first + 4, item.data, item.size);
    return true;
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
    bool is_valid = !reader.failed && kind >= MESSAGE_DISPATCH_OFFER && kind <= MESSAGE_DISPATCH_FAILS &&
                    is_overdue <= 1 && since_ms <= LIMIT_WALL_MS_MAX &&
                    !ledger_claims_decode(reader.rest, &arena, &claims, &count) && count == 1 &&
                    claims->count == 1;
    if (!is_valid)
        return MESSAGE_MALFORMED;
    claims->steps = claims->parameters = claims->cause_record =
        (struct bytes){0}; // they would outlive the arena
    *ret = (struct message_dispatch){(enum message_dispatch_kind)kind, is_overdue, (int64_t)since_ms, *claims,
                                     number};
    return 0;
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
        layout_job_name(wire, job->job);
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
