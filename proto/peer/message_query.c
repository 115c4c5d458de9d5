// message_query.c - encodes and decodes queries, their replies, and the health reports that those share.
#include "proto/peer/message.h"

#include "proto/peer/message_layout.h"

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
    layout_job_name(wire, health->job);
    WIRE_NUMBER(wire, health->incarnation, 8);
    for (size_t i = 0; i < COUNT_OF(times_ms); i++)
        wire_wall_ms(wire, times_ms[i]);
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
    layout_transcode_list(&wire, arena, &(struct list)HEALTH_LIST(read));
    if (!wire_is_valid(&wire))
        return MESSAGE_MALFORMED;
    *ret = read;
    return 0;
}

size_t message_health_encode(const struct message_health *items, size_t count, struct buffer *out)
{
    return layout_write_list(out, &(struct list)LIST(items, count, 0, 0, health));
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

// ---- queries and replies ----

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
    layout_text(wire, query->run_prefix, sizeof query->run_prefix);
    WIRE_BYTES(wire, query->run.b);
    WIRE_BYTES(wire, query->cause.b);
    WIRE_NUMBER(wire, query->first_segment, 4);
    WIRE_NUMBER(wire, query->since_ms, 8);
    WIRE_NUMBER(wire, query->until_ms, 8);
    WIRE_NUMBER(wire, query->limit, 4);
    wire_bool(wire, &query->failed);
    if (query->type == MESSAGE_QUERY_RUNS && !optional_filter(wire, query))
        return;
    const bool has_options = query->subscribes || query->chain.tag;
    const bool has_target =
        wire->out ? has_options || !node_id_is_zero(&query->target) : wire->reader.rest.size >= NODE_ID_SIZE;
    if (query->type == MESSAGE_QUERY_DUE || query->type == MESSAGE_QUERY_CAUSE) {
        if (!has_target)
            return;
        WIRE_BYTES(wire, query->target.b);
    }
    const struct bytes rest = wire->reader.rest; // the options follow all optional fields, even zero ones
    const bool has_digest = query->type != MESSAGE_QUERY_RUNS; // whose filter has it
    enum { SUBSCRIBES = 1, HAS_CHAIN = 2 };
    uint8_t options = wire->out
                          ? (uint8_t)(query->subscribes * SUBSCRIBES + (query->chain.tag != 0) * HAS_CHAIN)
                      : rest.size ? rest.data[0]
                                  : 0;
    const size_t size = 1 + 8U * has_digest + (options & HAS_CHAIN ? 8U + HASH_SIZE : 0);
    if (!options || options > SUBSCRIBES + HAS_CHAIN || (!wire->out && rest.size < size))
        return;
    WIRE_NUMBER(wire, options, 1);
    query->subscribes = options & SUBSCRIBES;
    if (has_digest)
        WIRE_NUMBER(wire, query->known_digest, 8);
    if (!(options & HAS_CHAIN))
        return;
    WIRE_NUMBER(wire, query->chain.tag, 8);
    WIRE_BYTES(wire, query->chain.steps.b);
    wire_check(wire, query->chain.tag != 0);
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
        layout_text(wire, query->after_job, sizeof query->after_job);
        return;
    }
    layout_text(wire, query->job, sizeof query->job);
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
    layout_text(wire, log_entry->job, sizeof log_entry->job);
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
        LIST(reply->envelopes.items, reply->envelopes.count, 4, MESSAGE_LIST_MAX, layout_blob),
        LIST(reply->log_entries, reply->log_entry_count, 4 + HASH_SIZE + 8 + NODE_ID_SIZE + 4,
             MESSAGE_LIST_MAX, log_entry),
        LIST(reply->live, reply->live_count, RUN_ID_SIZE, LIMIT_RUNNING_COUNT_MAX, layout_run_id),
        {.items = &reply->live_started_ms,
         .count = &reply->live_count,
         .item_size = sizeof *reply->live_started_ms,
         .wire_size = 8,
         .max_count = LIMIT_RUNNING_COUNT_MAX,
         .layout = started,
         .is_counted = true},
        HEALTH_ITEMS(reply->latest, reply->latest_count),
        LIST(reply->offline, reply->offline_count, NODE_ID_SIZE, MESSAGE_OFFLINE_MAX, node),
        LIST(reply->queue.items, reply->queue.count, 4, MESSAGE_LIST_MAX, layout_blob),
        HEALTH_LIST(reply->metrics.jobs),
        LIST(reply->referrals, reply->referral_count, NODE_ID_SIZE, MESSAGE_REFERRAL_MAX, node),
    };
    WIRE_NUMBER(wire, reply->number, 8);
    wire_bool(wire, &reply->done);
    for (size_t i = 0; !wire->failed && i < COUNT_OF(lists); i++)
        layout_transcode_list(wire, arena, &lists[i]);
    layout_text(wire, reply->metrics.last_job, sizeof reply->metrics.last_job);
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
