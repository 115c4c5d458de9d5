#include "node/io/http/webhook_request.h"

#include <stdlib.h>
#include <string.h>

#include "node/io/http/route_table.h"
#include "node/io/json/json_document.h"
#include "proto/base/text.h"
#include "proto/record/definition.h"

// The first of these headers that a request has is its delivery id. webhook-id is from Standard Webhooks.
static const char *const ID_HEADERS[] = {"Idempotency-Key", "webhook-id", "X-GitHub-Delivery",
                                         "X-Gitea-Delivery", "X-Gitlab-Event-UUID"};

bool webhook_parse_path(const char *path, char ret_job[NAME_JOB_SIZE], struct hash *ret_token)
{
    const char *job = text_after(path, WEBHOOK_PATH), *end = job ? strrchr(job, '/') : NULL;
    char typed[NAME_JOB_SIZE] = "", namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (!end || end - job >= NAME_JOB_SIZE)
        return false;
    memcpy(typed, job, (size_t)(end - job));
    if (!name_split_job(typed, namespace_name, name))
        return false;
    name_join_job(namespace_name, name, ret_job);
    *ret_token = definition_hash_token(end + 1);
    return true;
}

// Parses JSON, or a form with JSON in `payload`, which GitHub sends by default. Returns NULL for any other
// body.
static json_t *parse_body(struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    if (!body.size || memchr(body.data, 0, body.size))
        return NULL;
    const char *text = arena_text(&arena, body);
    if (text_starts_with(text, "payload="))
        text = route_find_value(text, "payload", &arena);
    return text ? json_loads(text, JSON_ALLOW_NUL, NULL) : NULL;
}

// Returns a new reference to the value at a path like "commits.0.id", or to null.
static json_t *follow_path(json_t *value, const char *path)
{
    AUTO_FREE char *copy = base_copy_text(path);
    for (char *rest = copy; value && rest;) {
        const char *key = strsep(&rest, ".");
        const bool is_index = json_is_array(value) && key[0] && !key[strspn(key, "0123456789")];
        value = is_index ? json_array_get(value, strtoul(key, NULL, 10)) : json_object_get(value, key);
    }
    return value ? json_incref(value) : json_null();
}

enum webhook_outcome webhook_select_fields(const char *fields, const struct http_client *client,
                                           struct bytes body, struct buffer *out)
{
    AUTO_FREE char *copy = base_copy_text(fields);
    json_auto_t *document = parse_body(body);
    json_auto_t *selected = json_object();
    for (char *rest = copy; rest;) {
        const char *field = strsep(&rest, ","), *header = text_after(field, WEBHOOK_HEADER_PREFIX);
        if (!header && !document)
            return WEBHOOK_NOT_JSON;
        json_t *value =
            header ? document_text_or_null(http_find_header(client, header)) : follow_path(document, field);
        json_object_set_new(selected, field, value);
        if (json_dumpb(selected, NULL, 0, JSON_COMPACT) > LIMIT_PAYLOAD_SIZE_MAX)
            return WEBHOOK_DATA_TOO_LARGE;
    }
    AUTO_FREE char *text = json_dumps(selected, JSON_COMPACT);
    if (!text)
        return WEBHOOK_UNAVAILABLE;
    buffer_add_text(out, text);
    return WEBHOOK_ACCEPTED;
}

enum webhook_outcome webhook_read(const struct webhook_endpoint *endpoint, const struct http_client *client,
                                  struct bytes body, struct webhook_report *report)
{
    for (size_t i = 0; i < COUNT_OF(ID_HEADERS) && hash_is_zero(&report->id); i++) {
        const char *id = http_find_header(client, ID_HEADERS[i]);
        if (!id)
            return WEBHOOK_AMBIGUOUS_ID;
        if (id[0])
            report->id = hash_tagged("katydid-delivery-id-1", bytes_of_text(id));
    }
    if (endpoint->drops_body)
        return WEBHOOK_ACCEPTED;
    if (endpoint->fields[0])
        return webhook_select_fields(endpoint->fields, client, body, &report->data);

    buffer_add(&report->data, body.data, body.size);
    return WEBHOOK_ACCEPTED;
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
