// root_text.h - the root of a chain run as one word, for JSON and URLs: "TIME_MS" or "TIME_MS-CAUSE".
#ifndef NODE_IO_JSON_ROOT_TEXT_H
#define NODE_IO_JSON_ROOT_TEXT_H

#include "proto/record/ledger_records.h"

enum { ROOT_TEXT_SIZE = sizeof "-9223372036854775808-" + 2 * sizeof(struct hash) };

struct root_text {
    char text[ROOT_TEXT_SIZE];
};

struct root_text root_text_of(const struct ledger_root *root); // "" for a zero root
// Returns false if `text` is malformed, or if its time is out of range.
bool root_text_parse(const char *text, struct ledger_root *ret_root) WARN_UNUSED;

#endif
