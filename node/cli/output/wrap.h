// wrap.h - word wrapping for terminal output.
//
// Text in backticks is meant to be copied, so it stays on one line whenever it fits.
#ifndef NODE_CLI_OUTPUT_WRAP_H
#define NODE_CLI_OUTPUT_WRAP_H

#include <stdio.h>

#include "proto/base/base.h"

struct wrap {      // all values are in terminal columns
    size_t column; // column at which the text starts
    size_t indent; // column at which continuation lines start
    size_t width;  // line width, or SIZE_MAX to disable wrapping
};

// Escapes the text (terminal_escaping.h) and prints it wrapped, without a final newline.
void wrap_print(const char *text, struct wrap wrap, FILE *out);
// Prints `head` and then `text` to stdout, wrapped to the terminal's width and followed by a newline.
void wrap_line(const char *head, const char *text, size_t indent);
// Formats a line like printf() and prints it to stdout, wrapped.
void wrap_format(const char *format, ...) PRINTF_LIKE(1, 2);
// Like wrap_format(), after a title such as "owner     ". Continuation lines are indented by the title's
// width.
void wrap_field(const char *title, const char *format, ...) PRINTF_LIKE(2, 3);

// Returns the offset at which the closing advice of a reason's `text` starts, given its `brief` form
// (reason_text_brief), or the text's length if there is none. Callers insert details there.
int wrap_advice_offset(const char *text, const char *brief);

#endif
