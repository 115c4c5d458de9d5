// json_slice.h - selects parts of JSON text without converting them (RFC 8259).
//
// jansson would round numbers, refuse large integers, and need many times the text's size in memory. All
// functions but slice_parse() take valid JSON without surrounding whitespace.
#ifndef NODE_IO_JSON_JSON_SLICE_H
#define NODE_IO_JSON_JSON_SLICE_H

#include "proto/base/bytes.h"
#include "proto/base/work_budget.h"

enum { SLICE_ITEM_STEPS = 32 }; // the cost of visiting a value, besides a step for each of its bytes

// Returns the object or array of which `text` consists, or nothing if it is invalid or nested over 512 deep.
struct bytes slice_parse(struct bytes text);

struct slice_item {          // starts zeroed
    struct bytes key, value; // `key` is a JSON string, or empty in an array
};
// Advances to the next item of an object or array. Returns false at its end, and for any other value.
bool slice_next(struct bytes container, struct slice_item *item);
// Appends the value at a path like "commits.0.id", or null, leaving out only the whitespace between tokens.
// The step `*` gives an array with the result for each item. Of equal keys, the last one counts.
void slice_select(struct bytes value, const char *path, struct work_budget *budget, struct buffer *out);
// Appends the content of a string, nothing for null, and any other value as it is.
void slice_add_text(struct bytes value, struct buffer *out);

#endif
