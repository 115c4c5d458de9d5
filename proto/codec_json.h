// codec_json.h - exposes a field of a record as a URL query parameter: parses its value and describes it as
// JSON Schema (2020-12). Fields are named as in the .proto file, and `name` must exist in the record.
#ifndef PROTO_CODEC_JSON_H
#define PROTO_CODEC_JSON_H

#include "proto/codec.h"

// Appends the schema of the field.
void codec_json_schema(const struct codec_record *record, const char *name, struct buffer *out);
// Parses `value` into a number, bool or text field of the struct `out`, or appends it to a list of texts. A
// job name may omit its namespace. Returns false if the value is invalid for the field.
bool codec_json_set(const struct codec_record *record, const char *name, struct bytes value,
                    struct arena *arena, void *out) WARN_UNUSED;

#endif
