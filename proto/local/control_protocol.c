#include "proto/local/control_protocol.h"

#include <string.h>

#include "proto/codec/protobuf_codec.h"
#include "proto/local/control_protocol.pb-c.h"
#include "proto/local/metrics_counters.h"
#include "proto/record/task_list.h"

// Makes the codec row for a row of control_fields.h. TYPE is the struct.
#define ROW(n, kind, ...)                           ROW_##kind(n, __VA_ARGS__),
#define ROW_BOOL(n, member, key)                    CODEC_ANY(n, TYPE, member)
#define ROW_U32(n, member, key)                     CODEC_ANY(n, TYPE, member)
#define ROW_U64(n, member, key)                     CODEC_ANY(n, TYPE, member)
#define ROW_I32(n, member, key)                     CODEC_ANY(n, TYPE, member)
#define ROW_I64(n, member, key)                     CODEC_ANY(n, TYPE, member)
#define ROW_RANGE(n, member, key, type, min, max)   CODEC_NUMBER(n, TYPE, member, min, max)
#define ROW_ENUM(n, member, key, type, last)        CODEC_NUMBER(n, TYPE, member, 0, last)
#define ROW_OUTCOME(n, member, key)                 CODEC_NUMBER(n, TYPE, member, 0, LEDGER_OK)
#define ROW_TIME(n, member, key)                    CODEC_ANY(n, TYPE, member)
#define ROW_INSTANT(n, member, key)                 CODEC_CLAMPED(n, TYPE, member, -LIMIT_WALL_MS_MAX, LIMIT_WALL_MS_MAX)
#define ROW_SPAN(n, member, key)                    CODEC_CLAMPED(n, TYPE, member, 0, LIMIT_PERIOD_MS_MAX)
#define ROW_TEXT(n, member, key)                    CODEC_TEXT(n, TYPE, member, LIMIT_TEXT_SIZE_MAX)
#define ROW_TEXT_OR_NULL(n, member, key)            CODEC_TEXT(n, TYPE, member, LIMIT_TEXT_SIZE_MAX)
#define ROW_SHORT_TEXT(n, member, key, size)        CODEC_TEXT(n, TYPE, member, size)
#define ROW_JOB(n, member, key)                     CODEC_JOB_TEXT(n, TYPE, member)
#define ROW_REASON(n, member, key)                  CODEC_REASON(n, TYPE, member)
#define ROW_NAME(n, member, key)                    CODEC_NAME_OR_EMPTY(n, TYPE, member)
#define ROW_ID(n, member, key, type)                CODEC_ID_OR_ZERO(n, TYPE, member)
#define ROW_BYTES(n, member, key, size)             CODEC_BYTES(n, TYPE, member, size)
#define ROW_LABELS(n, member, key)                  CODEC_LABELS(n, TYPE, member)
#define ROW_RESOURCES(n, member, key)               RESOURCES_ROW(n, TYPE, member)
#define ROW_TEXTS(n, member, key, count, max, size) CODEC_TEXTS(n, TYPE, member, count, max, size)
#define ROW_BLOBS(n, member, key, count, max, size) CODEC_BLOBS(n, TYPE, member, count, max, size)
#define ROW_TIMES(n, member, key, count, max)       CODEC_NUMBERS(n, TYPE, member, count, max, 0, 0)
#define ROW_COUNTS(n, member, key, count, max)      CODEC_NUMBERS(n, TYPE, member, count, max, 0, 0)
#define ROW_PARTS(n, member, key, count, max, type, message)                                                 \
    CODEC_PARTS(n, TYPE, member, count, max, struct type, &type##_record)
#define ROW_PART(n, member, key, type, message) CODEC_PART_OR_NONE(n, TYPE, member, &type##_record)
#define ROW_CONTENT(n, member, key, second)                                                                  \
    CODEC_ID_OR_ZERO(n, TYPE, member.hash), CODEC_NUMBER(second, TYPE, member.size_bytes, 0, CONTENT_SIZE_MAX)
#define ROW_ROOT(n, member, key, second)                                                                     \
    CODEC_ANY(n, TYPE, member.time_ms), CODEC_ID_OR_ZERO(second, TYPE, member.cause)

#define TYPE struct control_request
static const struct codec_field REQUEST_FIELDS[] = {CONTROL_REQUEST_FIELDS(ROW)};
#undef TYPE

static const struct codec_record REQUEST = {CODEC_ROWS(REQUEST_FIELDS, struct control_request),
                                            .descriptor = &katydid__control__request__descriptor,
                                            .body_max = LIMIT_CONTROL_FRAME_SIZE_MAX};

CODEC_FUNCTIONS(control_request, struct control_request, REQUEST);

// ---- reply payloads ----

#define TYPE struct control_problem
static const struct codec_field PROBLEM_FIELDS[] = {CONTROL_PROBLEM_FIELDS(ROW)};
static const struct codec_record control_problem_record = {CODEC_ROWS(PROBLEM_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_voter
static const struct codec_field VOTER_FIELDS[] = {CONTROL_VOTER_FIELDS(ROW)};
static const struct codec_record control_voter_record = {CODEC_ROWS(VOTER_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_status
static const struct codec_field STATUS_FIELDS[] = {CONTROL_STATUS_FIELDS(ROW)
                                                       CONTROL_VOTERS_FIELDS(ROW, voters.)};
#undef TYPE

#define TYPE struct control_member
static const struct codec_field MEMBER_FIELDS[] = {CONTROL_MEMBER_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_stream
static const struct codec_field STREAM_FIELDS[] = {CONTROL_STREAM_FIELDS(ROW)};
static const struct codec_record control_stream_record = {CODEC_ROWS(STREAM_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_rollout_group
static const struct codec_field ROLLOUT_GROUP_FIELDS[] = {CONTROL_ROLLOUT_GROUP_FIELDS(ROW)};
static const struct codec_record control_rollout_group_record = {CODEC_ROWS(ROLLOUT_GROUP_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_rollout_node
static const struct codec_field ROLLOUT_NODE_FIELDS[] = {CONTROL_ROLLOUT_NODE_FIELDS(ROW)};
static const struct codec_record control_rollout_node_record = {CODEC_ROWS(ROLLOUT_NODE_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_rollout
static const struct codec_field ROLLOUT_FIELDS[] = {CONTROL_ROLLOUT_FIELDS(ROW)};
static const struct codec_record control_rollout_record = {CODEC_ROWS(ROLLOUT_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_job
static const struct codec_field JOB_FIELDS[] = {CONTROL_JOB_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_run
static const struct codec_field RUN_FIELDS[] = {CONTROL_RUN_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_log
static const struct codec_field LOG_FIELDS[] = {CONTROL_LOG_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_log_entry
static const struct codec_field LOG_ENTRY_FIELDS[] = {CONTROL_LOG_ENTRY_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_why
static const struct codec_field WHY_FIELDS[] = {CONTROL_WHY_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_put
static const struct codec_field PUT_FIELDS[] = {CONTROL_PUT_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_owner
static const struct codec_field OWNER_FIELDS[] = {CONTROL_OWNER_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_chunk
static const struct codec_field CHUNK_FIELDS[] = {CONTROL_CHUNK_FIELDS(ROW)};
static const struct codec_record control_chunk_record = {CODEC_ROWS(CHUNK_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_tally
static const struct codec_field TALLY_FIELDS[] = {CONTROL_TALLY_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_watch
static const struct codec_field WATCH_FIELDS[] = {CONTROL_WATCH_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_queue
static const struct codec_field QUEUE_FIELDS[] = {CONTROL_QUEUE_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_queue_entry
static const struct codec_field QUEUE_ENTRY_FIELDS[] = {CONTROL_QUEUE_ENTRY_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_count
static const struct codec_field COUNT_FIELDS[] = {CONTROL_COUNT_FIELDS(ROW)};
static const struct codec_record control_count_record = {CODEC_ROWS(COUNT_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_traffic
static const struct codec_field TRAFFIC_FIELDS[] = {CONTROL_TRAFFIC_FIELDS(ROW)};
static const struct codec_record control_traffic_record = {CODEC_ROWS(TRAFFIC_FIELDS, TYPE)};
#undef TYPE

#define TYPE struct control_metrics
static const struct codec_field METRICS_FIELDS[] = {CONTROL_METRICS_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_job_health
static const struct codec_field JOB_HEALTH_FIELDS[] = {CONTROL_JOB_HEALTH_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_batch
static const struct codec_field BATCH_FIELDS[] = {CONTROL_BATCH_FIELDS(ROW)};
#undef TYPE

#define TYPE struct control_batch_task
static const struct codec_field BATCH_TASK_FIELDS[] = {CONTROL_BATCH_TASK_FIELDS(ROW)};
#undef TYPE

// Sets `has_run` and `is_duplicate` after decoding. They are not sent, but follow from whether the
// corresponding ids are present.
static void read_run(struct codec *codec, void *out)
{
    const Katydid__Control__Run *in = codec->message;
    struct control_run *run = out;
    run->has_run = in->run.len > 0;
    run->is_duplicate = in->duplicate_of.len > 0;
}

static void write_run(const void *in, struct arena *scratch, void *message)
{
    const struct control_run *run = in;
    Katydid__Control__Run *out = message;
    (void)scratch;
    out->run.len = run->has_run ? sizeof run->run : 0;
    out->duplicate_of.len = run->is_duplicate ? sizeof run->duplicate_of : 0;
}

static void read_why(struct codec *codec, void *out)
{
    const Katydid__Control__Why *in = codec->message;
    struct control_why *why = out;
    why->has_run = in->run.len > 0;
}

static void write_why(const void *in, struct arena *scratch, void *message)
{
    const struct control_why *why = in;
    Katydid__Control__Why *out = message;
    (void)scratch;
    out->run.len = why->has_run ? sizeof why->run : 0;
}

#define PART(member, rows, type, reader, writer)                                                             \
    {                                                                                                        \
        offsetof(Katydid__Control__Reply, member),                                                           \
        {                                                                                                    \
            CODEC_ROWS(rows, type), .descriptor = &katydid__control__##member##__descriptor,                 \
                                    .read = (reader), .write = (writer)                                      \
        }                                                                                                    \
    }

// For each reply kind, the offset of its payload pointer in the protobuf-c message, and the payload's table.
static const struct {
    size_t offset;
    struct codec_record record;
} PARTS[] = {
    [CONTROL_REPLY_STATUS] = PART(status, STATUS_FIELDS, struct control_status, NULL, NULL),
    [CONTROL_REPLY_MEMBER] = PART(member, MEMBER_FIELDS, struct control_member, NULL, NULL),
    [CONTROL_REPLY_PUT] = PART(put, PUT_FIELDS, struct control_put, NULL, NULL),
    [CONTROL_REPLY_JOB] = PART(job, JOB_FIELDS, struct control_job, NULL, NULL),
    [CONTROL_REPLY_RUN] = PART(run, RUN_FIELDS, struct control_run, read_run, write_run),
    [CONTROL_REPLY_LOG] = PART(log, LOG_FIELDS, struct control_log, NULL, NULL),
    [CONTROL_REPLY_WHY] = PART(why, WHY_FIELDS, struct control_why, read_why, write_why),
    [CONTROL_REPLY_EVENT_LOG] = PART(log_entry, LOG_ENTRY_FIELDS, struct control_log_entry, NULL, NULL),
    [CONTROL_REPLY_OWNER] = PART(owner, OWNER_FIELDS, struct control_owner, NULL, NULL),
    [CONTROL_REPLY_QUEUE] = PART(queue, QUEUE_FIELDS, struct control_queue, NULL, NULL),
    [CONTROL_REPLY_QUEUE_ENTRY] =
        PART(queue_entry, QUEUE_ENTRY_FIELDS, struct control_queue_entry, NULL, NULL),
    [CONTROL_REPLY_BATCH] = PART(batch, BATCH_FIELDS, struct control_batch, NULL, NULL),
    [CONTROL_REPLY_BATCH_TASK] = PART(batch_task, BATCH_TASK_FIELDS, struct control_batch_task, NULL, NULL),
    [CONTROL_REPLY_TALLY] = PART(tally, TALLY_FIELDS, struct control_tally, NULL, NULL),
    [CONTROL_REPLY_WATCH] = PART(watch, WATCH_FIELDS, struct control_watch, NULL, NULL),
    [CONTROL_REPLY_METRICS] = PART(metrics, METRICS_FIELDS, struct control_metrics, NULL, NULL),
    [CONTROL_REPLY_HEALTH] = PART(job_health, JOB_HEALTH_FIELDS, struct control_job_health, NULL, NULL),
};

// ---- replies ----

static const struct codec_field RECORD_FIELDS[] = {
    CODEC_BYTES(19, struct control_reply, is.record, LIMIT_RECORD_SIZE_MAX),
};
static const struct codec_record RECORD = {CODEC_ROWS(RECORD_FIELDS, struct control_reply)};

// Decodes the payload that belongs to the reply's kind, and fails if it is missing.
static void read_reply(struct codec *codec, void *out)
{
    struct control_reply *reply = out;
    const void *part;
    if (reply->kind == CONTROL_REPLY_END) {
        codec_check(codec, reply->last || reply->next_ms);
    } else if (reply->kind == CONTROL_REPLY_RECORD) {
        codec_read(codec, &RECORD, codec->message, reply);
        codec_check(codec, reply->is.record.size > 0);
    } else {
        memcpy(&part, (const uint8_t *)codec->message + PARTS[reply->kind].offset, sizeof part);
        codec_check(codec, part != NULL);
        if (part)
            codec_read(codec, &PARTS[reply->kind].record, part, &reply->is);
    }
}

static void write_reply(const void *in, struct arena *scratch, void *message)
{
    const struct control_reply *reply = in;
    Katydid__Control__Reply *out = message;
    if (reply->kind == CONTROL_REPLY_RECORD) // dropping const is safe, because packing only reads
        out->record =
            (ProtobufCBinaryData){reply->is.record.size, (uint8_t *)(uintptr_t)reply->is.record.data};
    if (reply->kind == CONTROL_REPLY_END || reply->kind == CONTROL_REPLY_RECORD)
        return;
    const struct codec_record *record = &PARTS[reply->kind].record;
    const void *part = codec_write(record, record->descriptor, &reply->is, scratch);
    memcpy((uint8_t *)message + PARTS[reply->kind].offset, &part, sizeof part);
}

#define TYPE struct control_reply
static const struct codec_field REPLY_FIELDS[] = {CONTROL_REPLY_FIELDS(ROW)};
#undef TYPE

static const struct codec_record REPLY = {
    CODEC_ROWS(REPLY_FIELDS, struct control_reply), .descriptor = &katydid__control__reply__descriptor,
    .body_max = LIMIT_CONTROL_FRAME_SIZE_MAX, .read = read_reply, .write = write_reply};

CODEC_FUNCTIONS(control_reply, struct control_reply, REPLY);

bool control_run_is_calendar(const struct control_run *run)
{
    return hash_is_zero(&run->cause);
}

bool control_run_is_retry(const struct control_run *run)
{
    return run->round > 1 || (run->trigger == UINT16_MAX && !ledger_root_is_zero(&run->root) &&
                              !hash_equal(&run->root.cause, &run->cause));
}

struct ledger_root control_run_next_round(const struct control_run *run)
{
    struct ledger_root root = run->root;
    root.request = run->root_request;
    root.pass.is_repeat = run->is_repeat;
    root.round = (struct ledger_round){.schedule_version = run->schedule_version,
                                       .cause = run->cause,
                                       .time_ms = run->due_ms,
                                       .order_ms = run->order_ms,
                                       .trigger = run->trigger,
                                       .number = (uint16_t)MIN_OF(MAX_OF(run->round, 1) + 1, UINT16_MAX),
                                       .has_due_time = run->has_due_time};
    return root;
}

int64_t control_run_took_ms(const struct control_run *run)
{
    if (run->started_ms <= 0 || run->ended_ms <= 0 || run->count > 1)
        return -1;
    int64_t elapsed_ms = MAX_OF(run->ended_ms - run->started_ms, 0);
    return elapsed_ms - (int64_t)MIN_OF(run->usage.frozen_ms, (uint64_t)elapsed_ms);
}

bool control_is_unprivileged(enum control_request_kind kind)
{
    switch (kind) {
    case CONTROL_STATUS:
    case CONTROL_MEMBERS:
    case CONTROL_AUTHORITY:
    case CONTROL_PUT:
    case CONTROL_JOBS:
    case CONTROL_JOB:
    case CONTROL_RUNS:
    case CONTROL_LOGS:
    case CONTROL_DATA:
    case CONTROL_CONTENT:
    case CONTROL_AUDIT:
    case CONTROL_WHY:
    case CONTROL_OWNER:
    case CONTROL_WAIT:
    case CONTROL_SIGNED:
    case CONTROL_INVITES:
    case CONTROL_SECRETS:
    case CONTROL_QUEUE:
    case CONTROL_METRICS:
    case CONTROL_COUNTS:
    case CONTROL_CHAIN:
    case CONTROL_BATCHES:
    case CONTROL_PREFLIGHT:
    case CONTROL_WATCH:
    case CONTROL_EVENT_LOG:
        return true;
    case CONTROL_DRAIN:
    case CONTROL_LEAVE:
    case CONTROL_CLOCK_TRUST:
    case CONTROL_EMIT:
    case CONTROL_REJOIN:
    case CONTROL_BACKUP:
    case CONTROL_ERASE:
        break;
    }
    return false;
}
