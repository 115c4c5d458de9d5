// codec_json.h - records as JSON, and JSON Schemas of that, by protobuf-c's descriptors and the rows of
// codec.h.
//
// Names are those of the .proto file. Numbers are numbers, also those of 64 bits; the value of an enumeration
// is its name behind the first _, in small letters; texts are strings; ids are hexadecimal, and "" where
// there is none; other bytes are base64. Every field is written, whatever its value. Schemas: JSON Schema
// 2020-12.
#ifndef PROTO_CODEC_JSON_H
#define PROTO_CODEC_JSON_H

#include "proto/codec.h"

struct codec_json_shape {
    const struct codec_record *record;
    const ProtobufCMessageDescriptor *descriptor;
    const char *only; // names of fields, with commas between them; NULL: all
};

// These append. `in` is the record's struct, as a decoder leaves it.
void codec_json_write(struct codec_json_shape shape, const void *in, struct buffer *out);
void codec_json_schema(struct codec_json_shape shape, struct buffer *out);

// These two are about the one field that `only` names, which there has to be.
void codec_json_field_schema(struct codec_json_shape shape, struct buffer *out);
// Sets a number, bool or text from its letters, or adds a text to a list; a job's name may lack its
// namespace. False: the field cannot hold that.
bool codec_json_set(struct codec_json_shape shape, struct bytes value, struct arena *arena,
                    void *out) WARN_UNUSED;

#endif
