// trigger_error.h - the parse error of the calendar parsers: a column and a message.
//
// The message is one line of valid UTF-8, meant to follow a prefix such as "cron, column 5: ". Control
// characters and invalid bytes from the input are escaped, as in \x1b.
#ifndef NODE_CALENDAR_TRIGGER_ERROR_H
#define NODE_CALENDAR_TRIGGER_ERROR_H

#include "proto/base/base.h"

enum {
    TRIGGER_ERROR_TEXT_SIZE = 224,
};

struct trigger_error {
    size_t column; // 1-based byte position in the input, or 0 if the error has no position
    char text[TRIGGER_ERROR_TEXT_SIZE];
};

// Fills `ret` and returns false, so that a parser can `return trigger_error_set(...)`.
bool trigger_error_set(struct trigger_error *ret, size_t column, const char *format, ...) PRINTF_LIKE(3, 4);

// Returns the length to use with "%.*s" to quote the first `size` bytes of `text`. The result is at most
// `max` and never splits a UTF-8 character.
int trigger_error_quoted(const char *text, size_t size, size_t max);

#endif
