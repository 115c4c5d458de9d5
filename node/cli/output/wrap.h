// wrap.h - sentences broken into lines between their words.
//
// What stands between backticks is there to be copied, and stays in one piece where a line has room for it.
#ifndef NODE_CLI_OUTPUT_WRAP_H
#define NODE_CLI_OUTPUT_WRAP_H

#include <stdio.h>

#include "proto/base.h"

struct wrap {      // in columns
    size_t column; // where the text begins
    size_t indent; // where further lines do
    size_t width;  // SIZE_MAX: it stays one line
};

// The text is made harmless (terminal.h). Its last line is not ended.
void wrap_print(const char *text, struct wrap wrap, FILE *out);
// One whole line for stdout, as wide as that may be, with `head` before it.
void wrap_line(const char *head, const char *text, size_t indent);
// printf of one such line.
void wrap_format(const char *format, ...) PRINTF_LIKE(1, 2);
// The same behind a title, below which nothing stands: "owner     ".
void wrap_field(const char *title, const char *format, ...) PRINTF_LIKE(2, 3);

#endif
