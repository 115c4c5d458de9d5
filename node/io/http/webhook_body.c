#include "node/io/http/webhook_body.h"

#include <string.h>

#include "node/io/http/route_table.h"
#include "node/io/json/json_document.h"
#include "node/io/json/json_slice.h"
#include "proto/base/text.h"

enum { FIELD_STEPS = 1024 }; // the cost of converting one field of a form

static void add_field(struct bytes name, struct bytes value, struct buffer *form)
{
    if (!name_is_text(name, name.size) || !name_is_text(value, value.size))
        return;
    json_auto_t *pair = json_pack("{s%:s%}", name.data, name.size, value.data, value.size);
    AUTO_FREE char *text = json_dumps(pair, JSON_COMPACT | JSON_EMBED);
    buffer_add_text(form, form->size > 1 ? "," : "");
    buffer_add_text(form, text ? text : "");
}

static void read_urlencoded(const char *text, struct work_budget *budget, struct buffer *form)
{
    for (; *text && work_budget_spend(budget, FIELD_STEPS); text += strspn(text, "&")) {
        CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
        const struct bytes name = route_unescape(&text, "=&", &arena),
                           value = route_unescape(&text, "&", &arena);
        add_field(name, value, form);
    }
}

// Returns the value of the first parameter like `; name="value"` in headers, or "".
static struct bytes find_parameter(const char *headers, const char *prefix)
{
    for (const char *at = headers; (at = strchr(at, ';'));) {
        at += strspn(at, "; \t");
        if (strncasecmp(at, prefix, strlen(prefix)) != 0)
            continue;
        at += strlen(prefix);
        return *at == '"' ? bytes_of(at + 1, strcspn(at + 1, "\"")) : bytes_of(at, strcspn(at, "; \r"));
    }
    return bytes_of_text("");
}

// Advances `rest` past the next `delimiter`. Returns false if there is none.
static bool split(struct bytes *rest, const char *delimiter, struct bytes *ret_before)
{
    const size_t size = strlen(delimiter);
    const uint8_t *at = rest->size ? memmem(rest->data, rest->size, delimiter, size) : NULL;
    if (!at)
        return false;
    *ret_before = bytes_of(rest->data, (size_t)(at - rest->data));
    *rest = bytes_of(at + size, rest->size - ret_before->size - size);
    return true;
}

static bool read_multipart(struct bytes rest, struct bytes boundary, struct work_budget *budget,
                           struct buffer *form)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    char delimiter[80]; // a boundary has at most 70 characters
    struct bytes part, headers;
    snprintf(delimiter, sizeof delimiter, "\r\n--%.*s", (int)boundary.size, (const char *)boundary.data);
    if (!boundary.size || !split(&rest, delimiter + 2, &part))
        return false;
    while (rest.size < 2 || memcmp(rest.data, "--", 2) != 0) {
        if (!split(&rest, delimiter, &part) || !work_budget_spend(budget, FIELD_STEPS))
            return false;
        if (split(&part, "\r\n\r\n", &headers))
            add_field(find_parameter(arena_text(&arena, headers), "name="), part, form);
    }
    return true;
}

// Appends the fields of a form as a JSON object. Returns false if the body is no form.
static bool read_form(struct bytes body, const char *type, struct work_budget *budget, struct buffer *form)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const char *text = arena_text(&arena, body);
    bool is_form = true;
    buffer_add_text(form, "{");
    if (strcasestr(type, "multipart/form-data"))
        is_form = read_multipart(body, find_parameter(type, "boundary="), budget, form);
    else if (strlen(text) == body.size &&
             (strcasestr(type, WEBHOOK_FORM_TYPE) || text_starts_with(text, "payload=")))
        read_urlencoded(text, budget, form);
    else
        is_form = false;
    buffer_add_text(form, "}");
    return is_form;
}

static bool begins_like_json(struct bytes text)
{
    size_t at = 0;
    while (at < text.size && text.data[at] <= ' ')
        at++;
    return at < text.size && (text.data[at] == '{' || text.data[at] == '[');
}

struct bytes webhook_body_parse(struct bytes body, const char *type, struct work_budget *budget,
                                struct buffer *storage)
{
    CLEANUP(buffer_deinit) struct buffer field = {0};
    if (begins_like_json(body)) // whatever the type says, because curl calls everything a form
        return slice_parse(body);
    if (!read_form(body, type, budget, storage))
        return (struct bytes){0};
    const size_t form_size = storage->size;
    slice_select(buffer_view(storage), "payload", budget, &field);
    slice_add_text(buffer_view(&field), storage);
    const struct bytes payload = bytes_of(storage->data + form_size, storage->size - form_size);
    return slice_parse(begins_like_json(payload) ? payload : bytes_of(storage->data, form_size));
}
