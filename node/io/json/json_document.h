// json_document.h - JSON values in the forms that `--json` and the HTTP API share.
//
// Times are RFC 3339 in UTC with milliseconds, ids are lower-case hexadecimal, and a missing value is null.
// Every function returns a new reference.
#ifndef NODE_IO_JSON_JSON_DOCUMENT_H
#define NODE_IO_JSON_JSON_DOCUMENT_H

#include <jansson.h>

#include "proto/record/ledger_records.h"
#include "proto/record/resources.h"

json_t *document_text(const char *text);   // Returns a JSON string. Invalid UTF-8 is replaced by U+FFFD.
json_t *document_bytes(struct bytes text); // like document_text, for arbitrary bytes
// Returns a JSON string, or JSON null if `text` is NULL or "".
json_t *document_text_or_null(const char *text);
json_t *document_time(int64_t at_ms); // null for 0
json_t *document_hex(const void *id, size_t size);
json_t *document_number(uint64_t number); // saturates at INT64_MAX
// Returns the name of the outcome, or JSON null if the run has not ended.
json_t *document_outcome(enum ledger_status status);
json_t *document_texts(const char *const *texts, size_t count);
json_t *document_labels(const struct labels *labels);          // {"key": "value", ...}
json_t *document_resources(const struct resources *resources); // cpu in cores

// Appends the value as compact JSON on one line, and drops the reference.
void document_append(json_t *value, struct buffer *out);

#endif
