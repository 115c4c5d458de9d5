#include "node/io/json/json_object.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/reason/reason.h"

#define TEXT           "{\"type\":\"string\"}"
#define COUNT          "{\"type\":\"integer\",\"minimum\":0}"
#define BASE64         "{\"type\":\"string\",\"contentEncoding\":\"base64\"}"
#define NULLABLE(type) "{\"type\":[\"" type "\",\"null\"]}"
#define TIME           "{\"type\":[\"string\",\"null\"],\"format\":\"date-time\"}"
#define ID             "{\"type\":[\"string\",\"null\"],\"pattern\":\"^[0-9a-f]+$\"}"
#define ARRAY_OF(item) "{\"type\":\"array\",\"items\":" item "}"
#define MAP_OF(value)  "{\"type\":\"object\",\"additionalProperties\":" value "}"

// Writes `schema` under `key` when generating a schema, and `value` otherwise. It is a macro so that only the
// argument needed is evaluated, and neither for a key that is filtered out.
#define PUT_EITHER(out, key, schema, value)                                                                  \
    (is_wanted(out, key) ? (void)json_object_set_new((out).json, key, (out).is_schema ? (schema) : (value))  \
                         : (void)0)
#define PUT(out, key, schema_text, value) PUT_EITHER(out, key, json_loads(schema_text, 0, NULL), value)

static bool is_wanted(struct object out, const char *key)
{
    return out.json && key && (!out.only || name_is_listed(key, out.only));
}

json_t *object_build(object_description *describe, const void *item, const char *only)
{
    const struct object out = {json_object(), only, false};
    describe(out, item);
    return out.json;
}

json_t *object_schema(object_description *describe, size_t size)
{
    const struct object out = {json_object(), NULL, true};
    AUTO_FREE void *zeroed = base_alloc(1, size);
    describe(out, zeroed);
    return json_pack("{s:s, s:o}", "type", "object", "properties", out.json);
}

bool object_has(struct object out, bool is_present)
{
    return out.is_schema || is_present;
}

bool object_is_requested(struct object out, const char *key)
{
    return object_has(out, out.only && is_wanted(out, key));
}

struct object object_child_if(struct object out, const char *key, bool is_present)
{
    const struct object child = {is_wanted(out, key) && object_has(out, is_present) ? json_object() : NULL,
                                 NULL, out.is_schema};
    PUT_EITHER(out, key, json_pack("{s:[s,s], s:o}", "type", "object", "null", "properties", child.json),
               child.json ? child.json : json_null());
    return child;
}

// ---- single values ----

void object_bool(struct object out, const char *key, bool value)
{
    PUT(out, key, "{\"type\":\"boolean\"}", json_boolean(value));
}

void object_count(struct object out, const char *key, uint64_t value)
{
    PUT(out, key, COUNT, document_number(value));
}

void object_count_if(struct object out, const char *key, bool is_known, uint64_t value)
{
    PUT(out, key, NULLABLE("integer"), is_known ? document_number(value) : json_null());
}

void object_integer_if(struct object out, const char *key, bool is_known, int64_t value)
{
    PUT(out, key, NULLABLE("integer"), is_known ? json_integer(value) : json_null());
}

void object_text(struct object out, const char *key, const char *text)
{
    PUT(out, key, TEXT, document_text(text));
}

void object_text_or_null(struct object out, const char *key, const char *text)
{
    PUT(out, key, NULLABLE("string"), document_text_or_null(text));
}

void object_bytes(struct object out, const char *key, struct bytes text)
{
    PUT(out, key, TEXT, document_bytes(text));
}

static json_t *base64_value(const void *item)
{
    const struct bytes *data = item;
    size_t size = sodium_base64_ENCODED_LEN(data->size, sodium_base64_VARIANT_ORIGINAL);
    AUTO_FREE char *text = base_alloc(size, 1);
    if (data->size)
        sodium_bin2base64(text, size, data->data, data->size, sodium_base64_VARIANT_ORIGINAL);
    return json_string(text);
}

void object_base64(struct object out, const char *key, struct bytes data)
{
    PUT(out, key, BASE64, base64_value(&data));
}

static json_t *english_value(const void *item)
{
    const char *const *packed = item;
    return document_text_or_null(reason_text(*packed).text);
}

static json_t *clauses_value(const char *packed)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    reason_add_json(packed, &text);
    json_t *clauses = json_loadb((const char *)text.data, text.size, 0, NULL);
    return clauses ? clauses : json_array();
}

// JSON Schema of one clause of a reason. Its keys other than "code" depend on the reason code.
#define CLAUSE "{\"type\":\"object\",\"required\":[\"code\"],\"additionalProperties\":true}"

void object_reason(struct object out, const char *key, const char *packed)
{
    char code_key[32], clauses_key[32];
    if (!key)
        return;
    snprintf(code_key, sizeof code_key, "%s_code", key);
    snprintf(clauses_key, sizeof clauses_key, "%s_clauses", key);
    PUT(out, key, NULLABLE("string"), english_value(&packed));
    PUT(out, code_key, NULLABLE("string"), document_text_or_null(reason_name(packed).text));
    PUT(out, clauses_key, ARRAY_OF(CLAUSE), clauses_value(packed));
}

static json_t *job_value(const void *item)
{
    const char *const *job = item;
    return document_text_or_null(*job ? name_short_job(*job) : NULL);
}

void object_job(struct object out, const char *key, const char *job)
{
    PUT(out, key, NULLABLE("string"), job_value(&job));
}

void object_time(struct object out, const char *key, int64_t at_ms)
{
    PUT(out, key, TIME, document_time(at_ms));
}

void object_id(struct object out, const char *key, const void *id, size_t size)
{
    PUT(out, key, ID, id ? document_hex(id, size) : json_null());
}

static json_t *outcome_schema(void)
{
    json_t *values = json_array();
    for (int status = LEDGER_OPEN; status <= LEDGER_OK; status++)
        json_array_append_new(values, document_outcome((enum ledger_status)status));
    return json_pack("{s:[s,s], s:o}", "type", "string", "null", "enum", values);
}

void object_outcome(struct object out, const char *key, enum ledger_status status)
{
    PUT_EITHER(out, key, outcome_schema(), document_outcome(status));
}

void object_enum(struct object out, const char *key, struct object_array words, unsigned index)
{
    const char *const *texts = words.items;
    // Decoding has already rejected enum values that are out of range
    assert(out.is_schema || index < words.count);
    PUT_EITHER(out, key,
               json_pack("{s:s, s:o}", "type", "string", "enum", document_texts(texts, words.count)),
               json_string(texts[index]));
}

void object_labels(struct object out, const char *key, const struct labels *labels)
{
    PUT(out, key, MAP_OF(TEXT), document_labels(labels));
}

void object_resources(struct object out, const char *key, const struct resources *resources)
{
    PUT(out, key, MAP_OF("{\"type\":\"number\"}"), document_resources(resources));
}

// ---- arrays ----

static const void *item_at(struct object_array array, size_t index)
{
    return (const uint8_t *)array.items + index * array.item_size;
}

static json_t *map(struct object_array array, json_t *(*value_of)(const void *item))
{
    json_t *values = json_array();
    for (size_t i = 0; i < array.count; i++)
        json_array_append_new(values, value_of(item_at(array, i)));
    return values;
}

static json_t *time_value(const void *at_ms)
{
    return document_time(*(const int64_t *)at_ms);
}

static json_t *count_value(const void *count)
{
    return document_number(*(const uint64_t *)count);
}

void object_texts(struct object out, const char *key, const char *const *texts, size_t count)
{
    PUT(out, key, ARRAY_OF(TEXT), document_texts(texts, count));
}

void object_reasons(struct object out, const char *key, const char *const *packed, size_t count)
{
    PUT(out, key, ARRAY_OF(TEXT), map(OBJECT_ARRAY(packed, count), english_value));
}

void object_jobs(struct object out, const char *key, const char *const *jobs, size_t count)
{
    PUT(out, key, ARRAY_OF(TEXT), map(OBJECT_ARRAY(jobs, count), job_value));
}

void object_times(struct object out, const char *key, const int64_t *times_ms, size_t count)
{
    PUT(out, key, ARRAY_OF(TIME), map(OBJECT_ARRAY(times_ms, count), time_value));
}

void object_counts(struct object out, const char *key, const uint64_t *values, size_t count)
{
    PUT(out, key, ARRAY_OF(COUNT), map(OBJECT_ARRAY(values, count), count_value));
}

void object_blobs(struct object out, const char *key, const struct bytes *blobs, size_t count)
{
    PUT(out, key, ARRAY_OF(BASE64), map(OBJECT_ARRAY(blobs, count), base64_value));
}

void object_flags(struct object out, const char *key, const char *const *words, uint32_t bits)
{
    const char *set[32];
    size_t count = 0;
    for (size_t i = 0; i < COUNT_OF(set); i++)
        if (bits >> i & 1)
            set[count++] = words[i];
    object_texts(out, key, set, count);
}

static json_t *list_value(struct object_array array, object_description *describe)
{
    json_t *values = json_array();
    for (size_t i = 0; i < array.count; i++)
        json_array_append_new(values, object_build(describe, item_at(array, i), NULL));
    return values;
}

void object_list(struct object out, const char *key, struct object_array array, object_description *describe)
{
    PUT_EITHER(out, key,
               json_pack("{s:s, s:o}", "type", "array", "items", object_schema(describe, array.item_size)),
               list_value(array, describe));
}

void object_placeholder(struct object out, const char *key, const char *schema_name)
{
    PUT_EITHER(
        out, key,
        json_pack("{s:s, s:{s:s+}}", "type", "array", "items", "$ref", "#/components/schemas/", schema_name),
        json_array());
}
