#include "proto/record/ledger_records.h"

#include <string.h>

#include "proto/codec/protobuf_codec.h"
#include "proto/record/body_compression.h"
#include "proto/record/incarnation.h"
#include "proto/record/ledger_records.pb-c.h"
#include "proto/record/step_values.h"

static_assert((int)LEDGER_MALFORMED == (int)CODEC_MALFORMED, "error codes must match");

static const struct {
    char name[10];
    uint8_t traits;
} STATUSES[] = {
    [LEDGER_OPEN] = {"open", 0},
    [LEDGER_DENIED] = {"denied", LEDGER_IS_UNSUCCESSFUL | LEDGER_IS_PROBLEM | LEDGER_IS_NOT_RUN},
    [LEDGER_BLOCKED] = {"blocked", LEDGER_IS_UNSUCCESSFUL | LEDGER_IS_PROBLEM | LEDGER_IS_NOT_RUN},
    [LEDGER_MISSED] = {"missed", LEDGER_IS_UNSUCCESSFUL | LEDGER_IS_PROBLEM | LEDGER_IS_NOT_RUN},
    [LEDGER_SKIPPED] = {"skipped", LEDGER_IS_UNSUCCESSFUL | LEDGER_IS_NOT_RUN},
    [LEDGER_LOST] = {"lost", LEDGER_IS_UNSUCCESSFUL | LEDGER_IS_PROBLEM | LEDGER_IS_FAILURE},
    [LEDGER_CANCELLED] = {"cancelled", LEDGER_IS_UNSUCCESSFUL},
    [LEDGER_TIMEOUT] = {"timeout", LEDGER_IS_UNSUCCESSFUL | LEDGER_IS_PROBLEM | LEDGER_IS_FAILURE |
                                       LEDGER_IS_COMMAND_FAILURE},
    [LEDGER_FAILED] = {"failed", LEDGER_IS_UNSUCCESSFUL | LEDGER_IS_PROBLEM | LEDGER_IS_FAILURE |
                                     LEDGER_IS_COMMAND_FAILURE},
    [LEDGER_OK] = {"ok", 0},
};

const char *ledger_status_text(enum ledger_status status)
{
    assert(status >= LEDGER_OPEN && status <= LEDGER_OK);
    return STATUSES[status].name;
}

bool ledger_status_is(enum ledger_status status, enum ledger_trait trait)
{
    assert(status >= LEDGER_OPEN && status <= LEDGER_OK);
    return STATUSES[status].traits & trait;
}

int ledger_epoch_compare(const struct ledger_epoch *a, const struct ledger_epoch *b)
{
    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    return memcmp(a->node.b, b->node.b, sizeof a->node.b);
}

struct ledger_root ledger_root_of(const struct ledger_root *stored, int64_t due_ms)
{
    return due_ms ? (struct ledger_root){.time_ms = due_ms,
                                         .pass = stored->pass,
                                         .parameters = stored->parameters}
                  : *stored;
}

uint64_t ledger_lineage_after(const char *job, uint64_t lineage, const struct hash *cause)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-lineage-1");
    hasher_add_text(&hasher, job);
    hasher_add_u64(&hasher, lineage);
    if (!lineage)
        hasher_add(&hasher, cause->b, sizeof cause->b);
    const struct hash hash = hasher_finish(&hasher);
    struct reader reader = reader_of(bytes_of(hash.b, sizeof hash.b));
    return reader_u64(&reader) | 1;
}

bool ledger_round_has_same_run(const struct ledger_round *a, const struct ledger_round *b)
{
    return a->number && b->number && a->trigger == b->trigger && a->schedule_version == b->schedule_version &&
           hash_equal(&a->cause, &b->cause) && (!a->has_due_time || a->time_ms == b->time_ms);
}

void ledger_pass_merge(struct ledger_pass *pass, struct ledger_pass other)
{
    pass->is_repeat = other.is_repeat |= pass->is_repeat;
    if (other.at_ms > pass->at_ms)
        *pass = other;
}

bool ledger_root_begins_with(const struct ledger_root *root, int64_t due_ms, const struct hash *cause)
{
    return due_ms || hash_equal(&root->cause, cause);
}

bool ledger_root_is_zero(const struct ledger_root *root)
{
    return !root->time_ms && !root->parameters && hash_is_zero(&root->cause);
}

bool ledger_root_is_calendar(const struct ledger_root *root)
{
    return hash_is_zero(&root->cause);
}

bool ledger_root_is_targeted(const struct ledger_root *root)
{
    return !hash_is_zero(&root->request);
}

struct ledger_occurrence ledger_round_run(const struct ledger_round *round,
                                          const struct ledger_occurrence *own)
{
    struct ledger_occurrence run = *own;
    if (!round->number)
        return run;
    run.schedule_version = round->schedule_version;
    run.trigger = round->trigger;
    run.due_ms = round->has_due_time ? round->time_ms : 0;
    run.cause = round->cause;
    return run;
}

static void ledger_check_round(struct codec *codec, void *out)
{
    const struct ledger_round *round = out;
    codec_check(codec, round->has_due_time || !hash_is_zero(&round->cause));
    codec_check(codec, round->trigger < LIMIT_TRIGGER_COUNT_MAX ||
                           (round->trigger == UINT16_MAX && !round->has_due_time));
}

static const struct codec_field ROUND_FIELDS[] = {
    CODEC_NUMBER(1, struct ledger_round, number, 2, UINT16_MAX),
    CODEC_COUNTER(2, struct ledger_round, schedule_version),
    CODEC_NUMBER(3, struct ledger_round, trigger, 0, UINT16_MAX),
    CODEC_ID_OR_ZERO(4, struct ledger_round, cause),
    CODEC_NUMBER(5, struct ledger_round, time_ms, 1, LIMIT_WALL_MS_MAX),
    CODEC_ANY(6, struct ledger_round, has_due_time),
    CODEC_NUMBER(1190, struct ledger_round, order_ms, 0, LIMIT_WALL_MS_MAX),
};
const struct codec_record ledger_round_record = {CODEC_ROWS(ROUND_FIELDS, struct ledger_round),
                                                 .read = ledger_check_round};

// Checks that only a manual run is a further round. A round of a run that lies in the record's future would
// be hidden from the history, so it counts as a run of its own.
static void ledger_check_root(struct codec *codec, struct ledger_root *root,
                              const struct ledger_occurrence *own, int64_t written_ms)
{
    if (root->round.time_ms - LIMIT_CLOCK_BACK_MS > written_ms)
        root->round = (struct ledger_round){0};
    codec_check(codec, !root->round.number ||
                           (own->trigger == UINT16_MAX && !own->due_ms && !hash_is_zero(&own->cause)));
}

int64_t ledger_claim_due_ms(const struct ledger_claim *claim, uint32_t index)
{
    return claim->occurrence.due_ms + (int64_t)(index * claim->step_ms);
}

int64_t ledger_result_due_ms(const struct ledger_result *result, uint32_t index)
{
    return result->occurrence.due_ms + (int64_t)(index * result->step_ms);
}

int64_t ledger_result_started_ms(const struct ledger_result *result, uint32_t index)
{
    assert(index == 0 || index < result->count);
    return index == 0 ? result->started_ms : ledger_result_due_ms(result, index) + result->late_ms[index - 1];
}

int64_t ledger_result_ended_ms(const struct ledger_result *result, uint32_t index)
{
    if (index == 0)
        return result->ended_ms;
    return ledger_result_started_ms(result, index) + result->took_ms[index - 1];
}

struct hash ledger_segment_hash(const struct ledger_segment *segment)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-log-1");
    hasher_add(&hasher, segment->previous.b, sizeof segment->previous.b);
    hasher_add(&hasher, segment->run.b, sizeof segment->run.b);
    hasher_add_u64(&hasher, segment->index);
    hasher_add_u64(&hasher, segment->offset);
    hasher_add_u64(&hasher, segment->stream);
    hasher_add_u64(&hasher, (uint64_t)segment->at_ms);
    hasher_add(&hasher, segment->data.data, segment->data.size);
    return hasher_finish(&hasher);
}

// The items of a record body, of any kind.
struct ledger_list {
    void *items;
    size_t count;
};

static void ledger_check_list(struct codec *codec, void *out)
{
    const struct ledger_list *list = out;
    codec_check(codec, list->count > 0);
}

// Decodes a list of items. `ret_items` is the address of the caller's typed item pointer.
static int ledger_decode(const struct codec_record *record, struct bytes body, struct arena *arena,
                         void *ret_items, size_t *ret_count)
{
    struct ledger_list list;
    int outcome = codec_decode(record, body, arena, &list);
    if (outcome == 0) {
        memcpy(ret_items, &list.items, sizeof list.items);
        *ret_count = list.count;
    }
    return outcome;
}

struct bytes ledger_slice(struct bytes body, size_t first, size_t last)
{
    enum { ITEM_TAG = 1 << 3 | 2, LENGTH_BITS_MAX = 28 }; // field 1, with a varint length
    struct reader reader = reader_of(body);
    struct bytes from = body;
    for (size_t i = 0; i <= last; i++) {
        size_t size = 0;
        uint8_t byte = 0x80;
        if (i == first)
            from = reader.rest;
        const uint8_t tag = reader_u8(&reader);
        for (unsigned shift = 0; byte & 0x80 && shift < LENGTH_BITS_MAX; shift += 7) {
            byte = reader_u8(&reader);
            size |= (size_t)(byte & 0x7f) << shift;
        }
        (void)reader_bytes(&reader, size);
        if (tag != ITEM_TAG || byte & 0x80 || reader.failed)
            return (struct bytes){0};
    }
    return bytes_of(from.data, from.size - reader.rest.size);
}

// Defines the codec table for a list of `item`s.
#define LEDGER_LIST_TABLE(item, ITEM)                                                                        \
    static const struct codec_field ITEM##S_FIELDS[] = {CODEC_PARTS(                                         \
        1, struct ledger_list, items, count, LIMIT_LEDGER_ITEM_COUNT_MAX, struct ledger_##item, &ITEM)};     \
    static const struct codec_record ITEM##S = {CODEC_ROWS(ITEM##S_FIELDS, struct ledger_list),              \
                                                .descriptor = &katydid__ledger__##item##s__descriptor,       \
                                                .read = ledger_check_list}

// Defines that table, and the list's public decode and encode functions.
#define LEDGER_LIST(item, ITEM)                                                                              \
    LEDGER_LIST_TABLE(item, ITEM);                                                                           \
    int ledger_##item##s_decode(struct bytes body, struct arena *arena, struct ledger_##item **ret_items,    \
                                size_t *ret_count)                                                           \
    {                                                                                                        \
        return ledger_decode(&ITEM##S, body, arena, ret_items, ret_count);                                   \
    }                                                                                                        \
    void ledger_##item##s_encode(const struct ledger_##item *items, size_t count, struct buffer *out)        \
    {                                                                                                        \
        codec_encode(&ITEM##S, &(struct ledger_list){(void *)(uintptr_t)items, count}, out);                 \
    }                                                                                                        \
    void ledger_##item##s_encode(const struct ledger_##item *items, size_t count, struct buffer *out)

static const struct codec_field EPOCH_FIELDS[] = {
    CODEC_COUNTER(1, struct ledger_epoch, number),
    CODEC_ID_OR_ZERO(2, struct ledger_epoch, node),
};
static const struct codec_record EPOCH = {CODEC_ROWS(EPOCH_FIELDS, struct ledger_epoch)};

static void ledger_check_occurrence(struct codec *codec, void *out)
{
    const struct ledger_occurrence *occurrence = out;
    codec_check(codec, incarnation_exists(occurrence->incarnation));
    // A manual run must have no due time. The due time is hashed into the occurrence id, so one request could
    // otherwise have several ids.
    codec_check(codec, occurrence->trigger != UINT16_MAX || occurrence->due_ms == 0);
}

static const struct codec_field OCCURRENCE_FIELDS[] = {
    CODEC_JOB(1, struct ledger_occurrence, job),
    CODEC_COUNTER(2, struct ledger_occurrence, incarnation),
    CODEC_COUNTER(3, struct ledger_occurrence, schedule_version),
    CODEC_NUMBER(4, struct ledger_occurrence, trigger, 0, UINT16_MAX),
    CODEC_ID_OR_ZERO(5, struct ledger_occurrence, target),
    CODEC_INSTANT(6, struct ledger_occurrence, due_ms),
    CODEC_ID_OR_ZERO(7, struct ledger_occurrence, cause),
};
static const struct codec_record OCCURRENCE = {CODEC_ROWS(OCCURRENCE_FIELDS, struct ledger_occurrence),
                                               .read = ledger_check_occurrence};

// Validates a record that assigns or reports the runs of several due times at once. It must give the interval
// between them, and must not stem from an event or a run request.
static void ledger_check_range(struct codec *codec, const struct ledger_occurrence *first, uint32_t count,
                               uint64_t step_ms)
{
    if (count == 1)
        return;
    codec_check(codec, hash_is_zero(&first->cause));
    codec_check(codec, step_ms >= 1 && count <= LIMIT_CLAIM_COUNT_MAX);
    if (!codec->failed)
        codec_instant(codec, first->due_ms + (int64_t)(step_ms * (count - 1)));
}

static void ledger_check_claim(struct codec *codec, void *out)
{
    struct ledger_claim *claim = out;
    ledger_check_root(codec, &claim->root, &claim->occurrence, claim->at_ms);
    ledger_check_range(codec, &claim->occurrence, claim->count, claim->step_ms);
}

static void ledger_write_claim(const void *in, struct arena *scratch, void *message)
{
    static const struct ledger_epoch none;
    const struct ledger_claim *claim = in;
    Katydid__Ledger__Claim *out = message;
    (void)scratch;
    if (ledger_epoch_compare(&claim->prev_epoch, &none) == 0)
        out->follows = NULL;
    if (!claim->root.round.number)
        out->round = NULL;
}

static const struct codec_field CLAIM_FIELDS[] = {
    CODEC_PART(1, struct ledger_claim, occurrence, &OCCURRENCE),
    CODEC_ID(2, struct ledger_claim, run),
    CODEC_ID_OR_ZERO(14, struct ledger_claim, receipt),
    CODEC_ID_OR_ZERO(15, struct ledger_claim, member_change),
    CODEC_BYTES(212, struct ledger_claim, cause_record, LIMIT_CAUSE_RECORD_SIZE_MAX),
    CODEC_ID(3, struct ledger_claim, executor),
    CODEC_COUNTER(4, struct ledger_claim, executor_generation),
    CODEC_NUMBER(5, struct ledger_claim, attempt, 1, LIMIT_ATTEMPT_MAX),
    CODEC_PART(6, struct ledger_claim, epoch, &EPOCH),
    CODEC_PART_OR_NONE(7, struct ledger_claim, prev_epoch, &EPOCH),
    CODEC_ID(8, struct ledger_claim, definition),
    CODEC_COUNT(9, struct ledger_claim, count),
    CODEC_SPAN(10, struct ledger_claim, step_ms),
    CODEC_INSTANT(11, struct ledger_claim, at_ms),
    CODEC_ANY(12, struct ledger_claim, is_rerun),
    CODEC_NUMBER(1000, struct ledger_claim, waived_count, 0, LIMIT_ATTEMPT_MAX - 1),
    CODEC_NUMBER(1512, struct ledger_claim, node_count, 0, LIMIT_MEMBER_COUNT_MAX),
    CODEC_INSTANT(13, struct ledger_claim, local_ms),
    CODEC_INSTANT(520, struct ledger_claim, triggered_ms),
    CODEC_INSTANT(210, struct ledger_claim, root.time_ms),
    CODEC_ID_OR_ZERO(211, struct ledger_claim, root.cause),
    CODEC_ID_OR_ZERO(510, struct ledger_claim, root.request),
    CODEC_ANY(511, struct ledger_claim, root.lineage),
    CODEC_INSTANT(1300, struct ledger_claim, root.pass.at_ms),
    CODEC_ANY(1301, struct ledger_claim, root.pass.is_repeat),
    CODEC_ANY(1302, struct ledger_claim, root.pass.is_partial),
    CODEC_BYTES(1303, struct ledger_claim, steps, 4 * LEDGER_STEP_COUNT_MAX),
    CODEC_ANY(1270, struct ledger_claim, root.parameters),
    CODEC_BYTES(1271, struct ledger_claim, parameters, LIMIT_PARAMETER_SET_SIZE_MAX),
    CODEC_PART_OR_NONE(513, struct ledger_claim, root.round, &ledger_round_record),
};
static const struct codec_record CLAIM = {CODEC_ROWS(CLAIM_FIELDS, struct ledger_claim),
                                          .read = ledger_check_claim, .write = ledger_write_claim};

LEDGER_LIST(claim, CLAIM);

// Checks that a result which covers several runs describes only runs that succeeded without output. Any other
// run needs a result of its own.
static void ledger_check_uneventful(struct codec *codec, const struct ledger_result *result)
{
    codec_check(codec, result->status == LEDGER_OK && result->exit_code == 0 && result->signal == 0);
    codec_check(codec, result->output_bytes == 0 && hash_is_zero(&result->log) && !result->reason[0]);
}

static const uint32_t *ledger_read_times(struct codec *codec, const uint32_t *in, size_t count,
                                         uint32_t range_count)
{
    codec_check(codec, count == range_count - 1);
    uint32_t *times = codec_array(codec, &count, LIMIT_CLAIM_COUNT_MAX - 1, sizeof *times);
    for (size_t i = 0; i < count; i++)
        times[i] = in[i];
    return times;
}

// Decodes the timing of a result that covers several runs. The first run has absolute times; each of the
// others has a start delay and a duration.
static void ledger_read_result(struct codec *codec, void *out)
{
    const Katydid__Ledger__Result *in = codec->message;
    struct ledger_result *result = out;
    ledger_check_root(codec, &result->root, &result->occurrence, result->ended_ms);
    ledger_check_range(codec, &result->occurrence, result->count, result->step_ms);
    codec_check(codec,
                !values_find_malformed(result->values) && (result->count == 1 || !result->values.size));
    codec_check(codec, !result->span_ms || (result->is_summary && result->absent_count &&
                                            hash_is_zero(&result->occurrence.cause)));
    codec_check(codec, !result->lists.size_bytes || result->values.size);
    codec_check(codec, !result->list_tag || result->values.size <= LIMIT_ITEM_VALUES_SIZE_MAX);
    result->late_ms = ledger_read_times(codec, in->late_ms, in->n_late_ms, result->count);
    result->took_ms = ledger_read_times(codec, in->took_ms, in->n_took_ms, result->count);
    if (result->count == 1)
        return;
    ledger_check_uneventful(codec, result);
    for (uint32_t i = 1; !codec->failed && i < result->count; i++)
        codec_instant(codec, ledger_result_ended_ms(result, i));
}

static void ledger_write_result(const void *in, struct arena *scratch, void *message)
{
    const struct ledger_result *result = in;
    Katydid__Ledger__Result *out = message;
    (void)scratch;
    if (memcmp(&result->usage, &(struct ledger_usage){0}, sizeof result->usage) == 0)
        out->usage = NULL;
    if (!result->root.round.number)
        out->round = NULL;
    out->n_late_ms = out->n_took_ms = result->count > 1 ? result->count - 1 : 0;
    // Dropping const is safe, because packing only reads
    out->late_ms = (uint32_t *)(uintptr_t)result->late_ms;
    out->took_ms = (uint32_t *)(uintptr_t)result->took_ms;
}

static const struct codec_field USAGE_FIELDS[] = {
    CODEC_SPAN(1, struct ledger_usage, waited_ms),
    CODEC_SPAN(2, struct ledger_usage, frozen_ms),
    CODEC_COUNTER(3, struct ledger_usage, cpu_ms),
    CODEC_COUNTER(4, struct ledger_usage, memory_bytes),
    CODEC_COUNTER(5, struct ledger_usage, written_bytes),
    CODEC_INSTANT(6, struct ledger_usage, predicted_start_ms),
    CODEC_INSTANT(7, struct ledger_usage, predicted_end_ms),
};
const struct codec_record ledger_usage_record = {CODEC_ROWS(USAGE_FIELDS, struct ledger_usage)};

static const struct codec_field RESULT_FIELDS[] = {
    CODEC_PART(1, struct ledger_result, occurrence, &OCCURRENCE),
    CODEC_ID(2, struct ledger_result, run),
    CODEC_NUMBER(3, struct ledger_result, attempt, 1, LIMIT_ATTEMPT_MAX),
    CODEC_NUMBER(4, struct ledger_result, status, LEDGER_DENIED, LEDGER_OK),
    CODEC_REASON(5, struct ledger_result, reason),
    CODEC_INSTANT(6, struct ledger_result, started_ms),
    CODEC_INSTANT(7, struct ledger_result, ended_ms),
    CODEC_NUMBER(8, struct ledger_result, exit_code, -1, 255),
    CODEC_NUMBER(9, struct ledger_result, signal, 0, 127),
    CODEC_COUNTER(10, struct ledger_result, output_bytes),
    CODEC_ID_OR_ZERO(11, struct ledger_result, log),
    CODEC_COUNT(12, struct ledger_result, count),
    CODEC_SPAN(13, struct ledger_result, step_ms),
    CODEC_COUNTER(14, struct ledger_result, generation),
    CODEC_NUMBER(1000, struct ledger_result, waived_count, 0, LIMIT_ATTEMPT_MAX),
    CODEC_ANY(200, struct ledger_result, is_summary),
    CODEC_IDS(1100, struct ledger_result, absent, absent_count, LEDGER_ABSENT_COUNT_MAX),
    CODEC_INSTANT(1101, struct ledger_result, deadline_ms),
    CODEC_ANY(1102, struct ledger_result, is_paced),
    CODEC_NUMBER(1103, struct ledger_result, span_ms, 0, LEDGER_SPAN_MS - 1),
    CODEC_ID(15, struct ledger_result, definition),
    CODEC_ID_OR_ZERO(19, struct ledger_result, receipt),
    CODEC_INSTANT(210, struct ledger_result, root.time_ms),
    CODEC_ID_OR_ZERO(211, struct ledger_result, root.cause),
    CODEC_ID_OR_ZERO(510, struct ledger_result, root.request),
    CODEC_ANY(511, struct ledger_result, root.lineage),
    CODEC_INSTANT(1300, struct ledger_result, root.pass.at_ms),
    CODEC_ANY(1301, struct ledger_result, root.pass.is_repeat),
    CODEC_ANY(1302, struct ledger_result, root.pass.is_partial),
    CODEC_ANY(1270, struct ledger_result, root.parameters),
    CODEC_BYTES(1271, struct ledger_result, parameters, LIMIT_PARAMETER_SET_SIZE_MAX),
    CODEC_PART_OR_NONE(513, struct ledger_result, root.round, &ledger_round_record),
    CODEC_BYTES(212, struct ledger_result, cause_record, LIMIT_CAUSE_RECORD_SIZE_MAX),
    CODEC_ID_OR_ZERO(800, struct ledger_result, files.hash),
    CODEC_NUMBER(801, struct ledger_result, files.size_bytes, 0, CONTENT_SIZE_MAX),
    CODEC_ID_OR_ZERO(1280, struct ledger_result, lists.hash),
    CODEC_NUMBER(1281, struct ledger_result, lists.size_bytes, 0, LIMIT_LISTS_SIZE_MAX),
    CODEC_ANY(1282, struct ledger_result, list_tag),
    CODEC_BYTES(220, struct ledger_result, values, LIMIT_VALUES_SIZE_MAX),
    CODEC_PART_OR_NONE(18, struct ledger_result, usage, &ledger_usage_record),
};
static const struct codec_record RESULT = {CODEC_ROWS(RESULT_FIELDS, struct ledger_result),
                                           .read = ledger_read_result, .write = ledger_write_result};

LEDGER_LIST(result, RESULT);

// Validates a record of skipped due times. Their count must fit between the first and the last, at one per
// millisecond at most.
static void ledger_check_skip(struct codec *codec, void *out)
{
    struct ledger_skip *skip = out;
    ledger_check_root(codec, &skip->root, &skip->occurrence, skip->at_ms);
    codec_check(codec, skip->last_due_ms >= skip->occurrence.due_ms);
    uint64_t length_ms = (uint64_t)(skip->last_due_ms - skip->occurrence.due_ms);
    codec_check(codec, (skip->count == 1) == (length_ms == 0) && skip->count - 1 <= length_ms);
    codec_check(codec, skip->count == 1 || hash_is_zero(&skip->occurrence.cause));
}

static void ledger_write_skip(const void *in, struct arena *scratch, void *message)
{
    (void)scratch;
    if (!((const struct ledger_skip *)in)->root.round.number)
        ((Katydid__Ledger__Skip *)message)->round = NULL;
}

static const struct codec_field SKIP_FIELDS[] = {
    CODEC_PART(1, struct ledger_skip, occurrence, &OCCURRENCE),
    CODEC_INSTANT(2, struct ledger_skip, last_due_ms),
    CODEC_COUNT(3, struct ledger_skip, count),
    CODEC_NUMBER(4, struct ledger_skip, status, LEDGER_DENIED, LEDGER_CANCELLED),
    CODEC_REASON(5, struct ledger_skip, reason),
    CODEC_INSTANT(6, struct ledger_skip, at_ms),
    CODEC_INSTANT(520, struct ledger_skip, triggered_ms),
    CODEC_INSTANT(210, struct ledger_skip, root.time_ms),
    CODEC_ID_OR_ZERO(211, struct ledger_skip, root.cause),
    CODEC_ID_OR_ZERO(510, struct ledger_skip, root.request),
    CODEC_ANY(511, struct ledger_skip, root.lineage),
    CODEC_INSTANT(1300, struct ledger_skip, root.pass.at_ms),
    CODEC_ANY(1301, struct ledger_skip, root.pass.is_repeat),
    CODEC_ANY(1302, struct ledger_skip, root.pass.is_partial),
    CODEC_ANY(1270, struct ledger_skip, root.parameters),
    CODEC_BYTES(1271, struct ledger_skip, parameters, LIMIT_PARAMETER_SET_SIZE_MAX),
    CODEC_PART_OR_NONE(513, struct ledger_skip, root.round, &ledger_round_record),
    CODEC_BYTES(330, struct ledger_skip, cause_record, LIMIT_CAUSE_RECORD_SIZE_MAX),
    CODEC_ANY(1521, struct ledger_skip, is_private),
};
static const struct codec_record SKIP = {CODEC_ROWS(SKIP_FIELDS, struct ledger_skip),
                                         .read = ledger_check_skip, .write = ledger_write_skip};

LEDGER_LIST(skip, SKIP);

static void ledger_check_cursor(struct codec *codec, void *out)
{
    const struct ledger_cursor *cursor = out;
    codec_check(codec, incarnation_exists(cursor->incarnation));
}

static const struct codec_field CURSOR_FIELDS[] = {
    CODEC_JOB(1, struct ledger_cursor, job),
    CODEC_COUNTER(2, struct ledger_cursor, incarnation),
    CODEC_COUNTER(3, struct ledger_cursor, schedule_version),
    CODEC_NUMBER(4, struct ledger_cursor, trigger, 0, UINT16_MAX),
    CODEC_ID_OR_ZERO(5, struct ledger_cursor, target),
    CODEC_INSTANT(6, struct ledger_cursor, decided_ms),
    CODEC_PART(7, struct ledger_cursor, epoch, &EPOCH),
    CODEC_INSTANT(8, struct ledger_cursor, claimed_ms),
    CODEC_INSTANT(9, struct ledger_cursor, local_ms),
};
static const struct codec_record CURSOR = {CODEC_ROWS(CURSOR_FIELDS, struct ledger_cursor),
                                           .read = ledger_check_cursor};

LEDGER_LIST(cursor, CURSOR);

static void ledger_check_segment(struct codec *codec, void *out)
{
    const struct ledger_segment *segment = out;
    codec_check(codec, segment->cut.until <= segment->index &&
                           segment->stream_end <= segment->offset + segment->data.size);
}

static const struct codec_field SEGMENT_FIELDS[] = {
    CODEC_ID(1, struct ledger_segment, run),
    CODEC_ANY(2, struct ledger_segment, index),
    CODEC_ID_OR_ZERO(3, struct ledger_segment, previous),
    CODEC_ID(4, struct ledger_segment, hash),
    CODEC_COUNTER(5, struct ledger_segment, offset),
    CODEC_NUMBER(6, struct ledger_segment, stream, 0, 2),
    CODEC_INSTANT(7, struct ledger_segment, at_ms),
    CODEC_BYTES(8, struct ledger_segment, data, LIMIT_LOG_SEGMENT_SIZE_MAX),
    CODEC_ID_OR_ZERO(435, struct ledger_segment, occurrence),
    CODEC_ANY(436, struct ledger_segment, generation),
    CODEC_ANY(437, struct ledger_segment, attempt),
    CODEC_COUNTER(700, struct ledger_segment, stream_end),
    CODEC_ANY(701, struct ledger_segment, cut.from),
    CODEC_ANY(702, struct ledger_segment, cut.until),
    CODEC_ANY(703, struct ledger_segment, matches),
};
static const struct codec_record SEGMENT = {CODEC_ROWS(SEGMENT_FIELDS, struct ledger_segment),
                                            .read = ledger_check_segment};

LEDGER_LIST_TABLE(segment, SEGMENT);

int ledger_segments_parse(struct bytes body, struct arena *arena, struct ledger_segment **ret_items,
                          size_t *ret_count)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct bytes plain;
    if (!compression_unpack(body, &scratch, &plain))
        return LEDGER_MALFORMED;
    return ledger_decode(&SEGMENTS, plain, arena, ret_items, ret_count);
}

int ledger_segments_decode(struct bytes body, struct arena *arena, struct ledger_segment **ret_items,
                           size_t *ret_count)
{
    const int outcome = ledger_segments_parse(body, arena, ret_items, ret_count);
    for (size_t i = 0; !outcome && i < *ret_count; i++) {
        const struct hash hash = ledger_segment_hash(&(*ret_items)[i]);
        if (!hash_equal(&hash, &(*ret_items)[i].hash))
            return LEDGER_MALFORMED;
    }
    return outcome;
}

void ledger_segments_encode(const struct ledger_segment *items, size_t count, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer plain = {0};
    codec_encode(&SEGMENTS, &(struct ledger_list){(void *)(uintptr_t)items, count}, &plain);
    compression_pack(buffer_view(&plain), out);
}
