// field_json.h - writes the JSON keys that the rows of proto/local/control_fields.h name.
//
// In a description (json_object.h) with the target `out` and the struct `it`, write CONTROL_RUN_FIELDS(KEY).
// For an ENUM row, the file must define the array <enum>_words, and for a PARTS row describe_<struct>().
#ifndef NODE_IO_JSON_FIELD_JSON_H
#define NODE_IO_JSON_FIELD_JSON_H

#include "node/io/json/json_object.h"

#define KEY(number, kind, member, ...)     KEY_##kind(it->member, __VA_ARGS__);
#define KEY_BOOL(value, key)               object_bool(out, key, value)
#define KEY_U32(value, key)                object_count(out, key, value)
#define KEY_U64(value, key)                object_count(out, key, value)
#define KEY_I32(value, key)                object_integer_if(out, key, true, value)
#define KEY_I64(value, key)                object_integer_if(out, key, true, value)
#define KEY_RANGE(value, key, ...)         object_count(out, key, value)
#define KEY_ENUM(value, key, type, last)   object_enum(out, key, OBJECT_WORDS(type##_words), value)
#define KEY_OUTCOME(value, key)            object_outcome(out, key, value)
#define KEY_TIME(value, key)               object_time(out, key, value)
#define KEY_INSTANT(value, key)            object_time(out, key, value)
#define KEY_SPAN(value, key)               object_count(out, key, value)
#define KEY_TEXT(value, key)               object_text(out, key, value)
#define KEY_TEXT_OR_NULL(value, key)       object_text_or_null(out, key, value)
#define KEY_SHORT_TEXT(value, key, size)   object_text(out, key, value)
#define KEY_JOB(value, key)                object_job(out, key, value)
#define KEY_REASON(value, key)             object_reason(out, key, value)
#define KEY_NAME(value, key)               object_text_or_null(out, key, value)
#define KEY_ID(value, key, type)           object_id(out, key, &value, sizeof value)
#define KEY_BYTES(value, key, size)        object_bytes(out, key, value)
#define KEY_LABELS(value, key)             object_labels(out, key, &value)
#define KEY_RESOURCES(value, key)          object_resources(out, key, &value)
#define KEY_PART(value, key, ...)          (void)0
#define KEY_CONTENT(value, key, second)    object_count(out, key, (value).size_bytes)
#define KEY_ROOT(value, key, second)       object_time(out, key, (value).time_ms)
#define KEY_TEXTS(value, key, count, ...)  object_texts(out, key, value, it->count)
#define KEY_BLOBS(value, key, count, ...)  object_blobs(out, key, value, it->count)
#define KEY_TIMES(value, key, count, max)  object_times(out, key, value, it->count)
#define KEY_COUNTS(value, key, count, max) object_counts(out, key, value, it->count)
#define KEY_PARTS(value, key, count, max, type, message)                                                     \
    object_list(out, key, OBJECT_ARRAY(value, it->count), describe_##type)

#endif
