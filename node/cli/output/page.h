// page.h - lines that fit a width: what is too long is cut, and nothing untrusted gets through.
#ifndef NODE_CLI_OUTPUT_PAGE_H
#define NODE_CLI_OUTPUT_PAGE_H

#include "node/cli/output/grid.h"

struct page {
    size_t width; // in columns
    bool has_colour;
    struct buffer text; // owned: lines that end with \n; no escape sequences but those of colours
    size_t column;      // where the line that is not ended stands
    size_t blank_count; // of those columns: written only if something follows
};

void page_deinit(struct page *page);

// Each goes on in the line. A text that is cut ends with >.
void page_add(struct page *page, const char *text, enum terminal_colour colour);
// Takes exactly `width` columns.
void page_add_within(struct page *page, const char *text, enum terminal_colour colour, size_t width);
void page_skip(struct page *page, size_t width);
void page_end_line(struct page *page);

// The heading and the first `row_count` rows. The widest columns give way until it fits.
void page_add_grid(struct page *page, const struct grid *grid, size_t row_count);

#endif
