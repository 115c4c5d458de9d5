#include "tests/fuzz/script.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/jobfile/job_change.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/text.h"
#include "proto/local/control_protocol.h"

// The generated structs stay private to the codecs; a script knows the messages by reflection only.
extern const ProtobufCMessageDescriptor katydid__definition__definition__descriptor;
extern const ProtobufCMessageDescriptor katydid__change__pause__descriptor;
extern const ProtobufCMessageDescriptor katydid__change__delete__descriptor;
extern const ProtobufCMessageDescriptor katydid__change__run_request__descriptor;
extern const ProtobufCMessageDescriptor katydid__change__event__descriptor;
extern const ProtobufCMessageDescriptor katydid__ledger__results__descriptor;
extern const ProtobufCMessageDescriptor katydid__control__request__descriptor;

#define ACTION_ROW(member)                                                                                   \
    {.name = #member, .type = PROTOBUF_C_TYPE_INT64, .offset = offsetof(struct script_action, member)},
static const ProtobufCFieldDescriptor ACTION_FIELDS[] = {SCRIPT_ACTION_FIELDS(ACTION_ROW)};
static const ProtobufCMessageDescriptor DURATION = {.fields = ACTION_FIELDS, .n_fields = 1};
static const ProtobufCMessageDescriptor START = {.fields = ACTION_FIELDS,
                                                 .n_fields = COUNT_OF(ACTION_FIELDS)};
static const ProtobufCFieldDescriptor SEND_FIELDS[] = {SCRIPT_ACTION_FIELDS(ACTION_ROW)
                                                           SCRIPT_SEND_FIELDS(ACTION_ROW)};
static const ProtobufCMessageDescriptor SEND = {.fields = SEND_FIELDS, .n_fields = COUNT_OF(SEND_FIELDS)};

const struct script_verb_row script_verbs[] = {
    [SCRIPT_DEFINE] = {"define", &katydid__definition__definition__descriptor, ENVELOPE_DEFINITION},
    [SCRIPT_PAUSE] = {"pause", &katydid__change__pause__descriptor, ENVELOPE_PAUSE},
    [SCRIPT_DELETE] = {"delete", &katydid__change__delete__descriptor, ENVELOPE_DELETE},
    [SCRIPT_RUN] = {"run", &katydid__change__run_request__descriptor, ENVELOPE_RUN_REQUEST},
    [SCRIPT_EMIT] = {"emit", &katydid__change__event__descriptor, ENVELOPE_EVENT},
    [SCRIPT_RESULT] = {"result", &katydid__ledger__results__descriptor, ENVELOPE_RESULT},
    [SCRIPT_ASK] = {"ask", &katydid__control__request__descriptor, 0},
    [SCRIPT_WAIT] = {"wait", &DURATION, 0},
    [SCRIPT_RESTART] = {"restart", &DURATION, 0},
    [SCRIPT_PARTITION] = {"partition", &DURATION, 0},
    [SCRIPT_START] = {"start", &START, 0},
    [SCRIPT_SEND] = {"send", &SEND, 0},
};

// --- lines ---

static char *copy_text(struct script *script, struct bytes text)
{
    char *copy = arena_alloc(&script->arena, text.size + 1, 1);
    return text.size ? memcpy(copy, text.data, text.size) : copy;
}

void script_init(struct script *script, const struct sim_fleet *fleet, struct bytes text)
{
    *script = (struct script){.fleet = fleet, .arena.ceiling = SIZE_MAX / 2}; // decoders raise it
    script->rest = copy_text(script, text);
}

void script_deinit(struct script *script)
{
    for (size_t i = 0; i < script->record_count; i++)
        buffer_deinit(&script->records[i].envelope);
    arena_deinit(&script->arena);
}

static size_t node_of(const char *number)
{
    return (strtoul(number, NULL, 10) - 1) % SCRIPT_NODE_COUNT;
}

bool script_next(struct script *script, int64_t wall_ms)
{
    script->wall_ms = wall_ms;
    while (script->rest && script->step_count++ < SCRIPT_STEP_COUNT_MAX) {
        char *line = strsep(&script->rest, "\n");
        const char *verb = strsep(&line, " "), *node = strsep(&line, " "), *job = strsep(&line, " ");
        if (!job || !name_split_job(job, script->namespace_name, script->name))
            continue;
        name_join_job(script->namespace_name, script->name, script->job);
        script->node = node_of(node);
        script->words = line ? line : "";
        for (script->verb = 0; script->verb < SCRIPT_VERB_COUNT; script->verb++)
            if (strcmp(script_verbs[script->verb].name, verb) == 0)
                return true;
    }
    return false;
}

const struct sim_record *script_find_record(const struct script *script, int64_t age)
{
    return age > 0 && age <= (int64_t)script->record_count
               ? &script->records[script->record_count - (size_t)age]
               : NULL;
}

// --- values ---

static uint64_t number_of(const struct script *script, const char *text)
{
    const char *now = text_after(text, "now"), *stamp = text_after(text, "stamp");
    if (stamp)
        return (((uint64_t)script->wall_ms + strtoull(stamp, NULL, 10)) << 16) + script->step_count;
    return now ? (uint64_t)script->wall_ms + strtoull(now, NULL, 10) : strtoull(text, NULL, 10);
}

static ProtobufCBinaryData binary_of(struct script *script, char *text)
{
    const struct sim_record *record =
        *text == '#' ? script_find_record(script, strtoll(text + 1, NULL, 10)) : NULL;
    struct bytes value = bytes_of_text(text);
    if (record)
        value = bytes_of(&record->id, sizeof record->id);
    if (*text == '@')
        value = bytes_of(&script->fleet->identities[node_of(text + 1)].id, sizeof(struct node_id));
    for (char *at = text; (at = strpbrk(at, "~|^")); at++)
        *at = (char)(*at == '~' ? ' ' : *at == '|' ? '\n' : '\0');
    return (ProtobufCBinaryData){value.size, (uint8_t *)copy_text(script, value)};
}

// --- messages ---

static size_t size_of(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(ProtobufCMessage *);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT64:
        return sizeof(uint64_t);
    default:
        return sizeof(uint32_t);
    }
}

static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessage *message, const char *name)
{
    for (unsigned i = 0; name && i < message->descriptor->n_fields; i++)
        if (strcmp(message->descriptor->fields[i].name, name) == 0)
            return &message->descriptor->fields[i];
    return NULL;
}

// Returns the address of an item of a list. An index beyond the end appends a zeroed item.
static void *get_item(struct script *script, uint8_t **items, size_t *count, size_t size, size_t index)
{
    if (index < *count)
        return *items + index * size;
    uint8_t *grown = arena_alloc(&script->arena, *count + 1, size);
    *items = *count ? memcpy(grown, *items, *count * size) : grown;
    return grown + (*count)++ * size;
}

// Sets the field at the dotted `path`, if there is one. Returns the innermost message on the path.
static ProtobufCMessage *assign(struct script *script, ProtobufCMessage *message, char *path, char *value)
{
    for (const ProtobufCFieldDescriptor *field; (field = find_field(message, strsep(&path, ".")));) {
        void *member = (uint8_t *)message + field->offset;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            size_t *count = (void *)((uint8_t *)message + field->quantifier_offset);
            if (!path) {
                *count = (size_t)MIN_OF(number_of(script, value), (uint64_t)*count);
                break;
            }
            member = get_item(script, member, count, size_of(field), strtoul(strsep(&path, "."), NULL, 10));
        }
        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            const ProtobufCMessageDescriptor *type = field->descriptor;
            ProtobufCMessage **part = member;
            if (!*part)
                protobuf_c_message_init(type, *part = arena_alloc(&script->arena, 1, type->sizeof_message));
            message = *part;
        } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
            *(ProtobufCBinaryData *)member = binary_of(script, value);
        } else if (size_of(field) == sizeof(uint64_t)) {
            *(uint64_t *)member = number_of(script, value);
        } else {
            *(uint32_t *)member = (uint32_t)number_of(script, value);
        }
    }
    return message;
}

static void apply_word(struct script *script, ProtobufCMessage *message, const char *word)
{
    for (char *rest = copy_text(script, bytes_of_text(word)); rest;) {
        char *value = strsep(&rest, ";"), *path = strsep(&value, "=");
        if (value)
            message = assign(script, message, path, value);
    }
}

static void *allocate(void *arena, size_t size)
{
    return arena_alloc(arena, size + 1, 1);
}

static void keep(void *arena, void *memory)
{
    (void)arena;
    (void)memory;
}

// Returns the encoded message `body` with one word applied, in the arena.
static struct bytes with_word(struct script *script, struct bytes body, const char *word)
{
    ProtobufCAllocator allocator = {allocate, keep, &script->arena};
    ProtobufCMessage *message =
        protobuf_c_message_unpack(script_verbs[script->verb].message, &allocator, body.size, body.data);
    assert(message);
    apply_word(script, message, word);
    uint8_t *packed = allocate(&script->arena, protobuf_c_message_get_packed_size(message));
    return bytes_of(packed, protobuf_c_message_pack(message, packed));
}

union decoded {
    struct definition definition;
    struct pause pause;
    struct removal removal;
    struct run_request run;
    struct event_record event;
    struct ledger_result *results;
    struct control_request request;
};

static bool decode(struct script *script, struct bytes body, union decoded *ret)
{
    struct arena *arena = &script->arena;
    size_t count;
    switch (script->verb) {
    case SCRIPT_DEFINE:
        return !definition_decode(body, arena, &ret->definition);
    case SCRIPT_PAUSE:
        return !pause_decode(body, arena, &ret->pause);
    case SCRIPT_DELETE:
        return !removal_decode(body, arena, &ret->removal);
    case SCRIPT_RUN:
        return !run_request_decode(body, arena, &ret->run);
    case SCRIPT_EMIT:
        return !event_record_decode(body, arena, &ret->event);
    case SCRIPT_RESULT:
        return !ledger_results_decode(body, arena, &ret->results, &count);
    default:
        return !control_request_decode(body, arena, &ret->request);
    }
}

// Returns `body` with the step's words applied. Leaves *decoded unchanged if no version of it is valid.
static struct bytes with_words(struct script *script, struct bytes body, union decoded *decoded)
{
    (void)decode(script, body, decoded);
    for (char *rest = copy_text(script, bytes_of_text(script->words)); rest;) {
        const struct bytes changed = with_word(script, body, strsep(&rest, " "));
        if (decode(script, changed, decoded))
            body = changed;
    }
    return body;
}

struct script_action script_read_action(struct script *script)
{
    struct script_action action = {.base.descriptor = script_verbs[script->verb].message};
    for (char *rest = copy_text(script, bytes_of_text(script->words)); rest;)
        apply_word(script, &action.base, strsep(&rest, " "));
    return action;
}

void script_read_request(struct script *script, struct control_request *ret_request)
{
    union decoded decoded = {0};
    const char *defaults = arena_text_format(&script->arena, "kind=%d;job=%s", CONTROL_JOB, script->job);
    with_words(script, with_word(script, bytes_of_text(""), defaults), &decoded);
    *ret_request = decoded.request;
}

// --- records ---

// Returns the simplest valid record of the step's verb. Each message ignores the names that it lacks.
static struct bytes new_body(struct script *script, uint64_t incarnation)
{
    const char *result = arena_text_format(
        &script->arena,
        "items.0.run=%016zu;attempt=1;status=%d;started_ms=now;ended_ms=now;generation=1;"
        "definition=#1;occurrence.job=%s;incarnation=%" PRIu64 ";schedule_version=1;due_ms=now",
        script->step_count, LEDGER_OK, script->job, incarnation);
    const char *common = arena_text_format(
        &script->arena,
        "namespace=%s;name=%s;incarnation=%" PRIu64 ";random=%016zu;stamp=stamp;authority_number=1;%s",
        script->namespace_name, script->name, incarnation + (script->verb == SCRIPT_DELETE),
        script->step_count,
        script->verb == SCRIPT_DEFINE
            ? "version=1;schedule_version=1;since=stamp;zone=UTC;user=nobody;argv.0=work"
            : "action=1;not_before_ms=now;not_after_ms=now+600000;expires_ms=now+600000");
    return with_word(script, bytes_of_text(""), script->verb == SCRIPT_RESULT ? result : common);
}

static struct bytes encode(struct script *script, const struct definition *definition)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    definition_encode(definition, &body);
    return bytes_of(copy_text(script, buffer_view(&body)), body.size);
}

// Returns the job's active definition with the version numbers that the command line would give to this edit.
static struct bytes next_version(struct script *script, const struct table *table, struct table_job *row)
{
    struct definition before = *table_definition(table, row);
    struct job_change_base base = {.definition = &before, .id = row->active->id.hash};
    union decoded edited = {.definition = before};
    with_words(script, encode(script, &before), &edited);
    job_change_set_next(&edited.definition, &base, number_of(script, "stamp"));
    definition_set_version(&before, &edited.definition);
    return encode(script, &before);
}

const struct sim_record *script_sign(struct script *script, const struct table *table)
{
    struct table_job *row = table_find_job(table, script->namespace_name, script->name);
    const bool is_edit = script->verb == SCRIPT_DEFINE && row && row->active;
    union decoded decoded = {0};
    struct bytes body =
        is_edit ? next_version(script, table, row) : new_body(script, row ? row->incarnation | 1 : 1);
    body = with_words(script, body, &decoded);
    const bool is_by_node =
        script->verb == SCRIPT_RESULT || (script->verb == SCRIPT_EMIT && !decoded.event.authority_number);
    struct sim_record *record = &script->records[script->record_count++];
    record->id = envelope_sign(is_by_node ? &script->fleet->identities[script->node].signer
                                          : &script->fleet->operator_,
                               script_verbs[script->verb].kind, body, &record->envelope);
    return record;
}
