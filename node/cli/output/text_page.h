// text_page.h - a buffer of fixed-width text lines. Text is escaped when it is added, and truncated at the
// line width.
#ifndef NODE_CLI_OUTPUT_TEXT_PAGE_H
#define NODE_CLI_OUTPUT_TEXT_PAGE_H

#include "node/cli/output/table_grid.h"

struct page {
    size_t width; // line width in terminal columns
    bool has_colour;
    struct buffer text; // owned; newline-terminated lines; colours are the only escape sequences
    size_t column;      // current position in the unfinished line
    size_t blank_count; // pending spaces, written only if more text follows on the line
};

void page_deinit(struct page *page);

// Appends text to the current line. Truncated text ends with ">".
void page_add(struct page *page, const char *text, enum terminal_colour colour);
// Appends text, padded or truncated to exactly `width` columns.
void page_add_within(struct page *page, const char *text, enum terminal_colour colour, size_t width);
void page_skip(struct page *page, size_t width);
void page_end_line(struct page *page);

// Appends a table's headings and first `row_count` rows. The widest columns are narrowed until the table
// fits.
void page_add_grid(struct page *page, const struct grid *grid, size_t row_count);

#endif
