#include "proto/record/change_records.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/codec/protobuf_codec.h"
#include "proto/record/change_records.pb-c.h"
#include "proto/record/incarnation.h"
#include "proto/record/node_filter.h"
#include "proto/record/transient_job.h"

static_assert((int)CHANGE_MALFORMED == (int)CODEC_MALFORMED, "error codes must match");

// Clears a task change that cannot take effect, so that no reader sees one that the scheduler ignores.
// `is_carried` says that the record has the form in which this kind of change travels.
static void read_tasks(struct task_change *tasks, const char *job, bool is_carried)
{
    if (!is_carried || !transient_is_job(job) || !tasks->first || tasks->first > tasks->last)
        *tasks = (struct task_change){0};
}

static void pause_check(struct codec *codec, void *out)
{
    struct pause *pause = out;
    const uint32_t kind = pause->tasks.kind;
    read_tasks(&pause->tasks, pause->name,
               pause->lift_count == 1 && (kind == TASK_CHANGE_PAUSE || kind == TASK_CHANGE_RESUME));
    codec_check(codec, incarnation_exists(pause->incarnation));
}

static const struct codec_field PAUSE_FIELDS[] = {
    CODEC_NAME(1, struct pause, namespace_name),
    CODEC_NAME(2, struct pause, name),
    CODEC_NUMBER(3, struct pause, incarnation, 1, INT64_MAX),
    CODEC_STAMP(4, struct pause, stamp),
    CODEC_INSTANT(5, struct pause, until_ms),
    CODEC_IDS(6, struct pause, lifts, lift_count, LIMIT_LIFTED_PAUSE_COUNT_MAX),
    CODEC_COUNTER(7, struct pause, authority_number),
    CODEC_TEXT_OR_NULL(8, struct pause, note, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(626, struct pause, tasks.kind),
    CODEC_ANY(627, struct pause, tasks.first),
    CODEC_ANY(628, struct pause, tasks.last),
};
static const struct codec_record PAUSE = {CODEC_ROWS(PAUSE_FIELDS, struct pause),
                                          .descriptor = &katydid__change__pause__descriptor,
                                          .read = pause_check};

CODEC_FUNCTIONS(pause, struct pause, PAUSE);

static void removal_check(struct codec *codec, void *out)
{
    const struct removal *removal = out;
    codec_check(codec, !incarnation_exists(removal->incarnation));
}

static const struct codec_field REMOVAL_FIELDS[] = {
    CODEC_NAME(1, struct removal, namespace_name),
    CODEC_NAME(2, struct removal, name),
    CODEC_NUMBER(3, struct removal, incarnation, 1, INT64_MAX),
    CODEC_STAMP(4, struct removal, stamp),
    CODEC_COUNTER(5, struct removal, authority_number),
    CODEC_ANY(440, struct removal, is_secret),
    CODEC_COUNTER(461, struct removal, schedule_version),
};
static const struct codec_record REMOVAL = {CODEC_ROWS(REMOVAL_FIELDS, struct removal),
                                            .descriptor = &katydid__change__delete__descriptor,
                                            .read = removal_check};

CODEC_FUNCTIONS(removal, struct removal, REMOVAL);

// Action number for a run that overrides arguments or variables. Older versions skip unknown fields but
// reject unknown actions, so a separate number stops them from running the request without its overrides.
enum { WIRE_RUN_CHANGED = RUN_REQUEST_EMIT + 1 };

bool run_request_changes_command(const struct run_request *request)
{
    return request->user[0] != 0;
}

const char *run_request_variable_problem(const struct run_request *request, size_t index)
{
    const char *variable = request->variables[index];
    size_t name_size = strcspn(variable, "=");
    if (name_size == 0 || !variable[name_size])
        return "is not of the form NAME=VALUE";
    if (text_starts_with(variable, "KATYDID_"))
        return "starts with KATYDID_, which is reserved for the agent";
    for (size_t i = 0; i < index; i++)
        if (strncmp(request->variables[i], variable, name_size + 1) == 0)
            return "is given twice";
    return NULL;
}

size_t run_request_override_size(const struct run_request *request)
{
    size_t size = 0;
    for (size_t i = 0; i < request->argument_count; i++)
        size += strlen(request->arguments[i]);
    for (size_t i = 0; i < request->variable_count; i++)
        size += strlen(request->variables[i]);
    return size;
}

static void read_overrides(struct codec *codec, struct run_request *request)
{
    bool is_changed = (int)request->action == WIRE_RUN_CHANGED;
    if (is_changed)
        request->action = RUN_REQUEST_RUN;
    codec_check(codec, is_changed == run_request_changes_command(request));
    codec_check(codec, is_changed ==
                           (request->has_arguments || request->variable_count > 0 || request->data.size > 0));
    codec_check(codec, request->has_arguments || request->argument_count == 0);
    codec_check(codec, !is_changed || request->from_ms == 0);
    codec_check(codec, !request->payload_bytes || request->data.size == HASH_SIZE);
    codec_check(codec, run_request_override_size(request) <= RUN_REQUEST_OVERRIDE_SIZE_MAX);
    for (size_t i = 0; i < request->variable_count; i++)
        codec_check(codec, !run_request_variable_problem(request, i));
}

static bool is_name(const char *word)
{
    return name_is_valid(bytes_of_text(word));
}

static bool is_job(const char *word)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    return strchr(word, '/') && name_split_job(word, namespace_name, name);
}

static bool is_run(const char *word)
{
    return strcmp(word, "-") == 0 || (*word && !word[strspn(word, "0123456789abcdef")]);
}

static bool is_time(const char *word)
{
    return *word >= '0' && *word <= '9' && !word[strspn(word, "0123456789-:.TZ")];
}

static bool is_time_or_none(const char *word)
{
    return strcmp(word, "-") == 0 || is_time(word);
}

// Commands use these variables in paths, and a key that may only trigger a job can sign them. So each must
// have the form that a real cause gives it.
static bool is_context(const char *entry)
{
    static const struct {
        const char *prefix;
        bool (*is_word)(const char *word);
        bool is_list; // of words, with a space between them
    } VARIABLES[] = {{"KATYDID_DUE=", is_time, false},
                     {"KATYDID_EVENT=", is_job, false},
                     {"KATYDID_EVENT_FROM=", is_name, false},
                     {"KATYDID_MEMBER=", is_name, false},
                     {"KATYDID_MEMBER_CHANGE=", is_name, false},
                     {"KATYDID_UPSTREAM_JOB=", is_job, true},
                     {"KATYDID_UPSTREAM_OUTCOME=", is_name, true},
                     {"KATYDID_UPSTREAM_RUNS=", is_run, true},
                     {"KATYDID_UPSTREAM_DUE=", is_time_or_none, true}};
    for (size_t i = 0; i < COUNT_OF(VARIABLES); i++)
        for (const char *rest = text_after(entry, VARIABLES[i].prefix); rest; rest++) {
            char word[NAME_JOB_SIZE];
            const size_t size = strcspn(rest, VARIABLES[i].is_list ? " " : "");
            snprintf(word, sizeof word, "%.*s", (int)size, rest);
            if (size >= sizeof word || !VARIABLES[i].is_word(word))
                return false;
            if (!*(rest += size))
                return true;
        }
    return strcmp(entry, RUN_REQUEST_FILES) == 0 || strcmp(entry, RUN_REQUEST_BOOT) == 0;
}

struct content_ref run_request_payload(const struct run_request *request)
{
    struct content_ref payload = {.size_bytes = request->payload_bytes};
    if (payload.size_bytes)
        memcpy(&payload.hash, request->data.data, HASH_SIZE);
    return payload;
}

bool run_request_has_context(const struct run_request *request, const char *entry)
{
    for (size_t i = 0; i < request->context_count; i++)
        if (strcmp(request->context[i], entry) == 0)
            return true;
    return false;
}

bool run_request_names_content(const struct run_request *request)
{
    return request->upstream_files.size || request->kept_files.size_bytes || request->list.content.size_bytes;
}

bool run_request_is_retry(const struct run_request *request)
{
    return !ledger_root_is_zero(&request->root);
}

static void check_retry(struct codec *codec, const struct run_request *request)
{
    if (!run_request_is_retry(request))
        codec_check(codec, !request->context_count && !request->done_count && !request->done_nodes.size &&
                               !request->upstream_files.size && !request->list.content.size_bytes &&
                               !request->done_items.size);
    else
        codec_check(codec, request->action == RUN_REQUEST_RUN && !request->from_ms);
    for (size_t i = 0; i < request->context_count; i++)
        codec_check(codec, is_context(request->context[i]));
}

static void request_write(const void *in, struct arena *scratch, void *message)
{
    const struct run_request *request = in;
    (void)scratch;
    if (request->action == RUN_REQUEST_RUN && run_request_changes_command(request))
        ((Katydid__Change__RunRequest *)message)->action = WIRE_RUN_CHANGED;
    if (!request->root.round.number)
        ((Katydid__Change__RunRequest *)message)->round = NULL;
}

static void request_check(struct codec *codec, void *out)
{
    const Katydid__Change__RunRequest *in = codec->message;
    struct run_request *request = out;
    codec_check(codec, !request->user[0] || name_is_user(bytes_of_text(request->user)));
    read_overrides(codec, request);
    check_retry(codec, request);
    const uint32_t kind = request->tasks.kind;
    read_tasks(&request->tasks, request->name,
               run_id_equal(&request->run, &RUN_REQUEST_NO_RUN) &&
                   (kind == TASK_CHANGE_CANCEL || kind == TASK_CHANGE_PRIORITY));
    bool is_range =
        request->from_ms > 0 && request->until_ms >= request->from_ms && request->action == RUN_REQUEST_RUN;
    // A request to emit names an event, and events have no incarnation.
    codec_check(codec, request->action == RUN_REQUEST_EMIT ? request->incarnation == 0
                                                           : incarnation_exists(request->incarnation));
    codec_check(codec, request->action == RUN_REQUEST_CANCEL || in->run.len == 0);
    codec_check(codec, request->not_after_ms >= request->not_before_ms &&
                           request->not_after_ms - request->not_before_ms <= LIMIT_RUN_REQUEST_MS_MAX);
    codec_check(codec, is_range || (request->from_ms == 0 && request->until_ms == 0));
}

static const struct codec_field REQUEST_FIELDS[] = {
    CODEC_ID(1, struct run_request, random),
    CODEC_NUMBER(2, struct run_request, action, RUN_REQUEST_RUN, WIRE_RUN_CHANGED),
    CODEC_NAME(3, struct run_request, namespace_name),
    CODEC_NAME(4, struct run_request, name),
    CODEC_ID_OR_ZERO(5, struct run_request, run),
    CODEC_IDS(6, struct run_request, targets, target_count, LIMIT_TARGET_COUNT_MAX),
    CODEC_INSTANT(7, struct run_request, not_before_ms),
    CODEC_INSTANT(8, struct run_request, not_after_ms),
    CODEC_STAMP(9, struct run_request, stamp),
    CODEC_COUNTER(10, struct run_request, incarnation),
    CODEC_COUNTER(11, struct run_request, authority_number),
    CODEC_INSTANT(12, struct run_request, from_ms),
    CODEC_INSTANT(13, struct run_request, until_ms),
    CODEC_NUMBER(18, struct run_request, due_count, 0, BACKFILL_COUNT_MAX),
    CODEC_ID_OR_ZERO(19, struct run_request, interface),
    CODEC_WORD(14, struct run_request, user),
    CODEC_INSTANT(210, struct run_request, root.time_ms),
    CODEC_ID_OR_ZERO(211, struct run_request, root.cause),
    CODEC_ID_OR_ZERO(510, struct run_request, root.request),
    CODEC_ANY(1301, struct run_request, root.pass.is_repeat),
    CODEC_ANY(1304, struct run_request, cancelled_chain),
    CODEC_PART_OR_NONE(513, struct run_request, root.round, &ledger_round_record),
    CODEC_TEXTS(212, struct run_request, context, context_count, RUN_REQUEST_CONTEXT_COUNT_MAX,
                (LIMIT_UPSTREAM_COUNT_MAX + 1) * NAME_JOB_SIZE),
    CODEC_IDS(213, struct run_request, done, done_count, LIMIT_TARGET_COUNT_MAX),
    CODEC_BYTES(214, struct run_request, done_nodes, NODE_FILTER_SIZE_MAX),
    CODEC_BYTES(220, struct run_request, data, LIMIT_EVENT_DATA_SIZE_MAX),
    CODEC_NUMBER(221, struct run_request, payload_bytes, 0, LIMIT_PAYLOAD_SIZE_MAX),
    CODEC_ANY(626, struct run_request, tasks.kind),
    CODEC_ANY(627, struct run_request, tasks.first),
    CODEC_ANY(628, struct run_request, tasks.last),
    CODEC_ANY(629, struct run_request, tasks.priority),
    CODEC_BYTES(800, struct run_request, upstream_files, LIMIT_UPSTREAM_COUNT_MAX *CONTENT_ENTRY_SIZE),
    CODEC_ANY(801, struct run_request, keeps_files),
    CODEC_ID_OR_ZERO(802, struct run_request, kept_files.hash),
    CODEC_NUMBER(803, struct run_request, kept_files.size_bytes, 0, CONTENT_SIZE_MAX),
    CODEC_ID_OR_ZERO(1280, struct run_request, list.content.hash),
    CODEC_NUMBER(1281, struct run_request, list.content.size_bytes, 0, LIMIT_LISTS_SIZE_MAX),
    CODEC_NUMBER(1282, struct run_request, list.count, 0, LIMIT_ITEM_COUNT_MAX),
    CODEC_BYTES(1283, struct run_request, done_items, LIMIT_ITEM_COUNT_MAX / 8 + 1),
    CODEC_ANY(1050, struct run_request, dismisses_drops),
    CODEC_BYTES(1270, struct run_request, parameters, LIMIT_PARAMETER_SET_SIZE_MAX),
    CODEC_ANY(15, struct run_request, has_arguments),
    CODEC_TEXTS(16, struct run_request, arguments, argument_count, RUN_REQUEST_ARGUMENT_COUNT_MAX,
                RUN_REQUEST_OVERRIDE_SIZE_MAX),
    CODEC_TEXTS(17, struct run_request, variables, variable_count, RUN_REQUEST_VARIABLE_COUNT_MAX,
                RUN_REQUEST_OVERRIDE_SIZE_MAX),
};
static const struct codec_record REQUEST = {CODEC_ROWS(REQUEST_FIELDS, struct run_request),
                                            .descriptor = &katydid__change__run_request__descriptor,
                                            .read = request_check, .write = request_write};

CODEC_FUNCTIONS(run_request, struct run_request, REQUEST);

uint32_t run_request_run_count(const struct run_request *request)
{
    if (!request->from_ms)
        return request->action == RUN_REQUEST_RUN;
    if (request->due_count)
        return request->due_count;
    return request->from_ms == request->until_ms ? LIMIT_TRIGGER_COUNT_MAX : BACKFILL_COUNT_MAX;
}

// Only a delivery has a payload. In an operator's event it would replace the data that the history holds.
static void event_check(struct codec *codec, void *out)
{
    const struct event_record *event = out;
    codec_check(codec, event->position.series || !event->payload.size_bytes);
}

static const struct codec_field EVENT_FIELDS[] = {
    CODEC_NAME(1, struct event_record, namespace_name),
    CODEC_NAME(2, struct event_record, name),
    CODEC_ID(3, struct event_record, random),
    CODEC_STAMP(4, struct event_record, stamp),
    CODEC_INSTANT(5, struct event_record, expires_ms),
    CODEC_BYTES(6, struct event_record, data, LIMIT_EVENT_DATA_SIZE_MAX),
    CODEC_COUNTER(7, struct event_record, authority_number),
    CODEC_BYTES(1270, struct event_record, parameters, LIMIT_EVENT_DATA_SIZE_MAX),
    CODEC_ANY(660, struct event_record, is_webhook),
    CODEC_ID_OR_ZERO(661, struct event_record, delivery),
    CODEC_COUNTER(8, struct event_record, position.series),
    CODEC_NUMBER(9, struct event_record, position.offset, 0, INT64_MAX / 2),
    CODEC_COUNTER(10, struct event_record, incarnation),
    CODEC_ID_OR_ZERO(11, struct event_record, payload.hash),
    CODEC_NUMBER(12, struct event_record, payload.size_bytes, 0, LIMIT_PAYLOAD_SIZE_MAX),
    CODEC_NUMBER(13, struct event_record, repeat, 0, EVENT_REPEAT_OF_FAILED),
    CODEC_ID_OR_ZERO(14, struct event_record, seal),
    CODEC_ID_OR_ZERO(15, struct event_record, signed_hash),
};
static const struct codec_record EVENT = {CODEC_ROWS(EVENT_FIELDS, struct event_record),
                                          .descriptor = &katydid__change__event__descriptor,
                                          .read = event_check};

CODEC_FUNCTIONS(event_record, struct event_record, EVENT);

enum {
    SERIES_RANDOM_BITS = 19,
    SERIES_OPEN_MS = 7 * 24 * 3600 * 1000,
    ROW_SIZE = 768, // of a stored delivery without data, with its indexes
};

uint64_t event_series_new(int64_t wall_ms, uint32_t random)
{
    return (uint64_t)MAX_OF(wall_ms, 1) << SERIES_RANDOM_BITS | random >> (32 - SERIES_RANDOM_BITS);
}

bool event_series_is_open(uint64_t series, int64_t wall_ms)
{
    const int64_t began_ms = (int64_t)(series >> SERIES_RANDOM_BITS);
    return series && wall_ms >= began_ms && wall_ms < began_ms + SERIES_OPEN_MS;
}

int64_t event_series_expires_ms(uint64_t series)
{
    return (int64_t)(series >> SERIES_RANDOM_BITS) + SERIES_OPEN_MS + LIMIT_EVENT_MS_MAX;
}

bool event_record_is_line(const struct event_record *event)
{
    return !hash_is_zero(&event->seal);
}

uint64_t event_record_weight(const struct event_record *event)
{
    return ROW_SIZE + event->data.size + event->payload.size_bytes;
}

struct range event_record_range(const struct event_record *event)
{
    return (struct range){event->position.series, event->position.offset,
                          event->position.offset + event_record_weight(event)};
}

bool run_request_targets(const struct run_request *request, const struct node_id *node)
{
    return !request->target_count || node_id_is_among(node, request->targets, request->target_count);
}
