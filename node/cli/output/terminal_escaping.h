// terminal_escaping.h - escapes untrusted text for the terminal, measures display widths and provides
// colours.
//
// Names, reasons, notes and job output come from other nodes and may contain anything. All of it is sanitized
// here: control characters, escape sequences, bidirectional overrides, invisible characters and invalid UTF-8
// become visible escapes (\n, \x1b, \u202e). Widths follow Unicode's East Asian Width, using a small table of
// ranges: 2 for wide characters, 0 for combining ones and 1 for all others.
#ifndef NODE_CLI_OUTPUT_TERMINAL_ESCAPING_H
#define NODE_CLI_OUTPUT_TERMINAL_ESCAPING_H

#include <stdio.h>

#include "proto/base/bytes.h"
#include "proto/record/ledger_records.h"

enum terminal_colour {
    TERMINAL_PLAIN,
    TERMINAL_BOLD,
    TERMINAL_DIM,
    TERMINAL_RED,
    TERMINAL_GREEN,
    TERMINAL_YELLOW,
    TERMINAL_BLUE,
};

enum terminal_lines {
    TERMINAL_ONE_LINE,   // newline and tab are escaped too
    TERMINAL_MANY_LINES, // newline and tab are left unescaped
};

// Appends `text` to `out` with unsafe characters escaped.
void terminal_escape(struct bytes text, enum terminal_lines lines, struct buffer *out);
// Returns an escaped single-line copy of `text`. The caller frees it.
char *terminal_escape_text(const char *text);

// Returns the display width, in terminal columns, of text that terminal_escape() produced.
size_t terminal_width(const char *text);

// Returns the length in bytes of the longest prefix of `text` that fits into `width` columns.
size_t terminal_fitting_size(const char *text, size_t width);

// Returns the line width: $COLUMNS, or else the terminal's width. Returns SIZE_MAX (no limit) for a pipe or
// file.
size_t terminal_columns(FILE *stream);

// Returns true if `stream` is a terminal and colour is not disabled by NO_COLOR or TERM=dumb.
bool terminal_has_colour(FILE *stream);
// Returns the escape sequence that starts a colour, or "" for TERMINAL_PLAIN. terminal_reset() returns the
// one that ends it.
const char *terminal_start(enum terminal_colour colour);
const char *terminal_reset(enum terminal_colour colour);

enum terminal_colour terminal_colour_of(enum ledger_status status);

#endif
