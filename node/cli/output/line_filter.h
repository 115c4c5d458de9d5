// line_filter.h - selects the lines of a run's output that match a POSIX extended regular expression.
#ifndef NODE_CLI_OUTPUT_LINE_FILTER_H
#define NODE_CLI_OUTPUT_LINE_FILTER_H

#include <regex.h>

#include "proto/base/bytes.h"

struct line_filter {
    bool is_open;
    regex_t pattern;
    struct buffer lines[2]; // owned; the unfinished lines of stdout and stderr
    char prefix[128];       // precedes each selected line
    size_t match_count;
};

// Compiles `pattern` into a zeroed filter. Returns COMMAND_DONE, or prints an error and returns
// COMMAND_USAGE.
int line_filter_init(struct line_filter *filter, const char *pattern) WARN_UNUSED;
void line_filter_deinit(struct line_filter *filter); // safe on a zeroed struct
// Takes the next bytes of `stream` (1 or 2), and appends the matching lines that they complete to `out`.
void line_filter_add(struct line_filter *filter, uint8_t stream, struct bytes data, struct buffer *out);
// Treats the unfinished line of `stream` as complete. Call at a gap in the output, and at its end.
void line_filter_flush(struct line_filter *filter, uint8_t stream, struct buffer *out);

#endif
