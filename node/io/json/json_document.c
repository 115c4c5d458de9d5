#include "node/io/json/json_document.h"

#include <string.h>

#include "node/calendar/instant.h"
#include "proto/record/resources.h"

json_t *document_bytes(struct bytes text)
{
    CLEANUP(buffer_deinit) struct buffer valid = {0};
    while (text.size) {
        size_t size = text.data[0] ? name_character_size(text) : 1;
        if (size)
            buffer_add(&valid, text.data, size);
        else
            buffer_add(&valid, "\xef\xbf\xbd", 3);
        size = MAX_OF(size, (size_t)1);
        text = bytes_of(text.data + size, text.size - size);
    }
    return json_stringn(valid.size ? (const char *)valid.data : "", valid.size);
}

json_t *document_text(const char *text)
{
    return document_bytes(bytes_of_text(text));
}

json_t *document_text_or_null(const char *text)
{
    return text && *text ? document_text(text) : json_null();
}

json_t *document_time(int64_t at_ms)
{
    char text[INSTANT_TEXT_SIZE];
    if (at_ms == 0)
        return json_null();
    instant_print(at_ms, text);
    return json_string(text);
}

json_t *document_hex(const void *id, size_t size)
{
    char text[2 * SIGNATURE_SIZE + 1];
    assert(size <= SIGNATURE_SIZE);
    hex_encode(id, size, text);
    return json_string(text);
}

json_t *document_number(uint64_t number)
{
    return json_integer((json_int_t)MIN_OF(number, (uint64_t)INT64_MAX));
}

json_t *document_outcome(enum ledger_status status)
{
    return status == LEDGER_OPEN ? json_null() : json_string(ledger_status_text(status));
}

json_t *document_texts(const char *const *texts, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, document_text(texts[i]));
    return list;
}

json_t *document_resources(const struct resources *resources)
{
    json_t *amounts = json_object();
    for (size_t i = 0; i < resources->count; i++) {
        const struct resources_item *item = &resources->items[i];
        bool is_cpu = strcmp(item->name, RESOURCES_CPU) == 0;
        json_object_set_new(amounts, item->name,
                            is_cpu ? json_real((double)item->amount / 1000) : document_number(item->amount));
    }
    return amounts;
}

json_t *document_labels(const struct labels *labels)
{
    json_t *object = json_object();
    for (size_t i = 0; i < labels->count; i++)
        json_object_set_new(object, labels->items[i].key, document_text(labels->items[i].value));
    return object;
}

static int append(const char *text, size_t size, void *out)
{
    buffer_add(out, text, size);
    return 0;
}

void document_append(json_t *value, struct buffer *out)
{
    json_dump_callback(value, append, out, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    json_decref(value);
}
