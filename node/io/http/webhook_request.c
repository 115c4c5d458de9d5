#include "node/io/http/webhook_request.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/io/http/route_table.h"
#include "node/io/http/webhook_body.h"
#include "node/io/http/webhook_signature.h"
#include "node/io/json/json_document.h"
#include "node/io/json/json_slice.h"
#include "proto/base/text.h"
#include "proto/record/definition.h"
#include "proto/record/parameters.h"
#include "proto/record/step_values.h"

enum { QUERY_BYTE_STEPS = 16 };

// Where well-known senders put the delivery id. The first row that a request has counts.
static const struct {
    const char *parts, *filter;
} KNOWN_IDS[] = {
    {"header:Idempotency-Key", ""},        {"header:webhook-id", ""},
    {"header:X-GitHub-Delivery", ""},      {"header:X-Gitea-Delivery", ""},
    {"header:X-Gitlab-Event-UUID", ""},    {"header:svix-id", ""},
    {"header:ce-source,header:ce-id", ""}, {"source,id", "header:Content-Type=application/cloudevents+json*"},
    {"id", "header:Stripe-Signature=?*"},
};

bool webhook_parse_path(const char *path, char ret_job[NAME_JOB_SIZE], struct hash *ret_token)
{
    if (!text_starts_with(path, WEBHOOK_PATH))
        return false;
    AUTO_FREE char *job = base_copy_text(path + strlen(WEBHOOK_PATH));
    char *end = strrchr(job, '/'), namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (end && !end[1]) { // some senders append a slash to every URL
        *end = 0;
        end = strrchr(job, '/');
    }
    if (!end)
        return false;
    *end = 0;
    if (!name_split_job(job, namespace_name, name))
        return false;
    name_join_job(namespace_name, name, ret_job);
    *ret_token = definition_hash_token(end + 1);
    return true;
}

struct reading { // a request whose body is parsed when a part of it is first needed
    const struct webhook_request *request;
    struct buffer storage;
    struct bytes document;
    bool is_parsed;
    bool has_secret_token; // WEBHOOK_TOKEN_HEADER holds the secret, which must not reach the event
    bool ignores_query;    // no signature covers it
};

static void reading_deinit(struct reading *reading)
{
    buffer_deinit(&reading->storage);
}

static void add_string(const char *text, struct buffer *out)
{
    json_auto_t *value = document_text_or_null(text);
    AUTO_FREE char *encoded = json_dumps(value, JSON_ENCODE_ANY);
    buffer_add_text(out, encoded ? encoded : "null");
}

// Returns the body as JSON, or nothing if it is neither JSON nor a form.
static struct bytes parse_body(struct reading *reading)
{
    const struct webhook_request *request = reading->request;
    if (!reading->is_parsed) {
        const char *type =
            request->is_get ? WEBHOOK_FORM_TYPE : http_find_header(request->client, "Content-Type");
        reading->document =
            webhook_body_parse(request->body, type ? type : "", request->budget, &reading->storage);
        reading->is_parsed = true;
    }
    return reading->document;
}

static const char *find_header(const struct reading *reading, const char *name)
{
    const bool is_secret = reading->has_secret_token && strcasecmp(name, WEBHOOK_TOKEN_HEADER) == 0;
    return is_secret ? "" : http_find_header(reading->request->client, name);
}

static void add_query_field(struct reading *reading, const char *name, struct buffer *out)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const struct webhook_request *request = reading->request;
    const struct bytes query = request->is_get ? request->body : request->query;
    const bool may_read =
        !reading->ignores_query && work_budget_spend(request->budget, QUERY_BYTE_STEPS * query.size);
    add_string(may_read ? route_find_value(arena_text(&arena, query), name, &arena) : NULL, out);
}

// Appends a header or a field as JSON. Returns false for a field if the body is neither JSON nor a form.
static bool add_part(struct reading *reading, const char *part, struct buffer *out)
{
    const struct webhook_request *request = reading->request;
    const char *header = text_after(part, WEBHOOK_HEADER_PREFIX);
    if (text_starts_with(part, WEBHOOK_QUERY_PREFIX)) {
        add_query_field(reading, part + strlen(WEBHOOK_QUERY_PREFIX), out);
        return true;
    }
    if (header) {
        add_string(find_header(reading, header), out);
        return true;
    }
    if (parse_body(reading).size)
        slice_select(reading->document, part, request->budget, out);
    return reading->document.size > 0;
}

// Returns true if the JSON value, or an item of it if it is an array, matches one of the patterns in "A|B".
static bool matches(struct bytes value, const char *patterns, struct work_budget *budget)
{
    bool is_match = false;
    if (!work_budget_spend(budget, SLICE_ITEM_STEPS + value.size + strlen(patterns)))
        return false;
    if (value.data[0] == '[') {
        for (struct slice_item item = {0}; !is_match && !budget->is_exceeded && slice_next(value, &item);)
            is_match = matches(item.value, patterns, budget);
        return is_match;
    }
    CLEANUP(buffer_deinit) struct buffer text = {0};
    AUTO_FREE char *copy = base_copy_text(patterns);
    slice_add_text(value, &text);
    buffer_add_u8(&text, 0);
    for (char *rest = copy; rest && !is_match;)
        is_match = name_glob_within(strsep(&rest, "|"), (const char *)text.data, budget);
    return is_match;
}

static enum webhook_outcome apply_filters(struct reading *reading, const char *filters)
{
    AUTO_FREE char *copy = base_copy_text(filters);
    for (char *rest = copy; rest && *rest;) {
        CLEANUP(buffer_deinit) struct buffer value = {0};
        char *patterns = strsep(&rest, "\n"), *negation = strsep(&patterns, "=");
        if (!add_part(reading, strsep(&negation, "!"), &value))
            return WEBHOOK_NOT_JSON;
        if (!patterns ||
            matches(buffer_view(&value), patterns, reading->request->budget) == (negation != NULL))
            return WEBHOOK_FILTERED;
    }
    return WEBHOOK_ACCEPTED;
}

// Fills `id` with the comma-separated `parts`, unless it is filled or a part is missing. Returns false if one
// is a repeated header.
static bool read_id(struct reading *reading, const char *parts, struct buffer *id)
{
    AUTO_FREE char *copy = parts[0] && !id->size ? base_copy_text(parts) : NULL;
    for (char *rest = copy; rest;) {
        CLEANUP(buffer_deinit) struct buffer value = {0};
        const char *part = strsep(&rest, ","), *name = text_after(part, WEBHOOK_HEADER_PREFIX);
        const char *header = name ? find_header(reading, name) : "";
        const size_t size = id->size;
        if (!header)
            return false;
        buffer_add_text(id, header);
        if (!name && add_part(reading, part, &value))
            slice_add_text(buffer_view(&value), id);
        if (id->size == size) {
            buffer_clear(id);
            break;
        }
        if (rest)
            buffer_add_u8(id, 0);
    }
    return true;
}

static enum webhook_outcome identify(struct reading *reading, const char *parts,
                                     const struct webhook_signed *covered, struct hash *ret_id)
{
    CLEANUP(buffer_deinit) struct buffer id = {0};
    if (!read_id(reading, parts, &id))
        return WEBHOOK_AMBIGUOUS_ID;
    if (!id.size)
        buffer_add_text(&id, covered->id);
    for (size_t i = 0; i < COUNT_OF(KNOWN_IDS) && !id.size; i++)
        if (apply_filters(reading, KNOWN_IDS[i].filter) == WEBHOOK_ACCEPTED &&
            !read_id(reading, KNOWN_IDS[i].parts, &id))
            return WEBHOOK_AMBIGUOUS_ID;
    if (!id.size && !hash_is_zero(&covered->hash))
        buffer_add(&id, &covered->hash, sizeof covered->hash);
    *ret_id = id.size ? hash_tagged("katydid-delivery-id-1", buffer_view(&id)) : (struct hash){0};
    return WEBHOOK_ACCEPTED;
}

static enum webhook_outcome select_fields(struct reading *reading, const char *fields, struct buffer *out)
{
    AUTO_FREE char *copy = base_copy_text(fields);
    buffer_add_text(out, "{");
    for (char *rest = copy; rest;) {
        const char *field = strsep(&rest, ",");
        add_string(field, out);
        buffer_add_text(out, ":");
        if (!add_part(reading, field, out))
            return WEBHOOK_NOT_JSON;
        buffer_add_text(out, rest ? "," : "}");
        if (out->size > LIMIT_PAYLOAD_SIZE_MAX)
            return WEBHOOK_DATA_TOO_LARGE;
    }
    return WEBHOOK_ACCEPTED;
}

// Appends the members of a JSON object that are among `names`, or all if that is NULL. Returns false if one
// is not text, or they are too long.
static bool add_values(struct bytes object, const char *names, struct work_budget *budget, struct buffer *out)
{
    for (struct slice_item item = {0}; object.size && slice_next(object, &item) && item.key.size;) {
        CLEANUP(buffer_deinit) struct buffer entry = {0};
        if (!work_budget_spend(budget, SLICE_ITEM_STEPS + (names ? strlen(names) : 0)))
            return false;
        slice_add_text(item.key, &entry);
        const bool is_name = values_is_key(buffer_view(&entry));
        buffer_add_u8(&entry, 0);
        if (names && !(is_name && name_is_listed((const char *)entry.data, names)))
            continue;
        entry.data[entry.size - 1] = '=';
        slice_add_text(item.value, &entry);
        if (!is_name || out->size + entry.size > PARAMETERS_WEBHOOK_SIZE_MAX ||
            !name_is_text(buffer_view(&entry), SIZE_MAX))
            return false;
        buffer_add(out, entry.data, entry.size);
        buffer_add_u8(out, 0);
    }
    return true;
}

static size_t count_words(struct bytes text, uint8_t separator)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++)
        count += text.data[i] != separator && (i == 0 || text.data[i - 1] == separator);
    return count;
}

// All fields of a POST's query are parameters. The body may have other fields too.
static enum webhook_outcome read_values(struct reading *reading, const struct webhook_endpoint *endpoint,
                                        struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer storage = {0};
    const struct webhook_request *request = reading->request;
    if (request->query.size) {
        if (endpoint->needs_signature)
            return WEBHOOK_UNSIGNED_PARAMETER;
        const struct bytes query =
            webhook_body_parse(request->query, WEBHOOK_FORM_TYPE, request->budget, &storage);
        if (!add_values(query, NULL, request->budget, out) ||
            count_words(buffer_view(out), 0) != count_words(request->query, '&')) // one could not be decoded
            return WEBHOOK_BAD_PARAMETER;
    }
    if (request->body.size && !parse_body(reading).size && !out->size) // the sender may have meant some
        return WEBHOOK_NOT_JSON;
    return add_values(reading->document, endpoint->parameters, request->budget, out) ? WEBHOOK_ACCEPTED
                                                                                     : WEBHOOK_BAD_PARAMETER;
}

static enum webhook_outcome read_request(const struct webhook_endpoint *endpoint,
                                         const struct webhook_request *request, struct webhook_report *report)
{
    CLEANUP(reading_deinit)
    struct reading reading = {.request = request, .ignores_query = endpoint->needs_signature};
    struct webhook_signed covered = {.id = ""};
    enum webhook_outcome outcome = WEBHOOK_ACCEPTED;
    if (endpoint->needs_signature)
        outcome = webhook_signature_verify(request, bytes_of(endpoint->secret.data, endpoint->secret.size),
                                           &covered);
    report->signed_hash = covered.hash;
    reading.has_secret_token = covered.has_token;
    if (outcome == WEBHOOK_ACCEPTED)
        outcome = apply_filters(&reading, endpoint->filters);
    if (outcome == WEBHOOK_ACCEPTED)
        outcome = identify(&reading, endpoint->id, &covered, &report->id);
    if (outcome == WEBHOOK_ACCEPTED && endpoint->parameters[0])
        outcome = read_values(&reading, endpoint, &report->values);
    if (outcome != WEBHOOK_ACCEPTED || endpoint->drops_body)
        return outcome;
    if (endpoint->fields[0])
        return select_fields(&reading, endpoint->fields, &report->data);
    buffer_add(&report->data, request->body.data, request->body.size);
    return WEBHOOK_ACCEPTED;
}

enum webhook_outcome webhook_read(const struct webhook_endpoint *endpoint,
                                  const struct webhook_request *request, struct webhook_report *report)
{
    const enum webhook_outcome outcome = read_request(endpoint, request, report);
    return request->budget->is_exceeded ? WEBHOOK_TOO_COMPLEX : outcome;
}

void webhook_report_deinit(struct webhook_report *report)
{
    buffer_deinit(&report->data);
    buffer_deinit(&report->values);
}

void webhook_respond(struct http_client *client, enum webhook_outcome outcome)
{
    const struct webhook_response *response = &webhook_responses[outcome];
    const char *lines = response->status >= 429   ? "Retry-After: 60\r\n"
                        : response->status == 405 ? "Allow: POST\r\n"
                                                  : NULL;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    document_append(json_pack("{s:s, s:s}", "outcome", response->code, "text", response->text), &body);
    buffer_add_text(&body, "\n");
    http_respond(client, &(struct http_head){response->status, "application/json", lines},
                 buffer_view(&body));
}
