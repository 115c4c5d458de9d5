// json_object.h - builds a JSON object, or its JSON Schema (2020-12), from one description.
//
// A description is a function that calls object_text(), object_time(), ... once for each key. Given a struct,
// it produces that struct's JSON. In schema mode it is given a zeroed struct, and each call records the type
// of its key instead, so the OpenAPI document cannot disagree with the responses. A description must
// therefore not dereference the struct's pointers, and must guard optional keys with object_has().
// A call with a NULL key writes nothing.
#ifndef NODE_IO_JSON_JSON_OBJECT_H
#define NODE_IO_JSON_JSON_OBJECT_H

#include "node/io/json/json_document.h"
#include "proto/record/resources.h"

struct object {
    json_t *json;     // borrowed; receives the keys, or NULL to discard them
    const char *only; // comma-separated keys to write, or NULL for all keys
    bool is_schema;
};

typedef void object_description(struct object out, const void *item);

struct object_array {
    const void *items;
    size_t count, item_size;
};
#define OBJECT_ARRAY(items, count) ((struct object_array){(items), (count), sizeof *(items)})
#define OBJECT_WORDS(words)        OBJECT_ARRAY(words, COUNT_OF(words))

// object_build() returns the JSON of `item`, and object_schema() the schema of a struct of `size` bytes. Both
// return a new reference.
json_t *object_build(object_description *describe, const void *item, const char *only);
json_t *object_schema(object_description *describe, size_t size);

// object_has() and object_is_requested() return whether to write an optional key. Both always return true
// while a schema is being generated, so that the schema lists every key.
bool object_has(struct object out, bool is_present);
bool object_is_requested(struct object out, const char *key); // true if `only` names the key

// The *_if functions write null when their condition is false.
void object_bool(struct object out, const char *key, bool value);
void object_count(struct object out, const char *key, uint64_t value);
void object_count_if(struct object out, const char *key, bool is_known, uint64_t value);
void object_integer_if(struct object out, const char *key, bool is_known, int64_t value);
void object_text(struct object out, const char *key, const char *text);
// Writes a string, or JSON null if `text` is NULL or "".
void object_text_or_null(struct object out, const char *key, const char *text);
void object_bytes(struct object out, const char *key, struct bytes text); // writes the bytes as a string
void object_base64(struct object out, const char *key, struct bytes data);
// Writes a job name without the default namespace "main/", or JSON null if `job` is "".
void object_job(struct object out, const char *key, const char *job);
void object_time(struct object out, const char *key, int64_t at_ms);             // null for 0
void object_id(struct object out, const char *key, const void *id, size_t size); // null for NULL
void object_outcome(struct object out, const char *key, enum ledger_status status);
void object_enum(struct object out, const char *key, struct object_array words, unsigned index);
// Writes an encoded reason (reason codes with arguments) as three keys: KEY is the English text, KEY_code the
// name of the main code, and KEY_clauses lists every code with its arguments. The first two are null if there
// is no reason.
void object_reason(struct object out, const char *key, const char *packed);
void object_labels(struct object out, const char *key, const struct labels *labels);
// Writes resources as {"cpu": cores, "memory": bytes, NAME: amount}.
void object_resources(struct object out, const char *key, const struct resources *resources);

// The following functions write arrays, one function for each item type.
void object_texts(struct object out, const char *key, const char *const *texts, size_t count);
// Writes an array with the English text of each encoded reason.
void object_reasons(struct object out, const char *key, const char *const *packed, size_t count);
void object_jobs(struct object out, const char *key, const char *const *jobs, size_t count);
void object_times(struct object out, const char *key, const int64_t *times_ms, size_t count);
void object_counts(struct object out, const char *key, const uint64_t *values, size_t count);
void object_blobs(struct object out, const char *key, const struct bytes *blobs, size_t count); // base64
void object_flags(struct object out, const char *key, const char *const *words, uint32_t bits);
void object_list(struct object out, const char *key, struct object_array array, object_description *describe);
// Writes an empty array, which is filled later with objects of the OpenAPI schema `schema_name`.
void object_placeholder(struct object out, const char *key, const char *schema_name);

// Adds a nested object, or null, and returns the target for its keys.
struct object object_child_if(struct object out, const char *key, bool is_present);

#endif
