// grid.h - rows of cells that line up, whatever alphabet they are in.
//
// Cells are escaped when they are added, so nothing untrusted gets through. Columns are two spaces
// apart; the last one is not padded. A number column is flushed right.
//
// A terminal gets what fits it: columns that may be are cut or left out, and the last one, which is for
// sentences, is broken into lines, beside the others or below them. A pipe gets all, a row on each line.
#ifndef NODE_CLI_OUTPUT_GRID_H
#define NODE_CLI_OUTPUT_GRID_H

#include "node/cli/output/terminal.h"

enum {
    GRID_COLUMN_COUNT_MAX = 16,
};

struct grid_cell {
    char *text; // owned, escaped
    enum terminal_colour colour;
    size_t width; // in columns
};

struct grid {
    size_t column_count;
    bool is_right[GRID_COLUMN_COUNT_MAX], may_cut[GRID_COLUMN_COUNT_MAX], may_drop[GRID_COLUMN_COUNT_MAX];
    bool is_last_below;      // in a pipe as well: the last cell of a row is a line of its own
    struct grid_cell *cells; // owned, row by row; the first row is the heading
    size_t cell_count, cell_capacity;
};

// `headings` has column_count texts; marks before one say: '>' flushed right, '~' may be cut, '?' may be
// left out, the rightmost first. The first column is not cut: what is too long for it gets a line of its own.
void grid_init(struct grid *grid, const char *const *headings, size_t column_count);
void grid_deinit(struct grid *grid);

// Fills the next cell, from left to right, row by row.
void grid_add(struct grid *grid, const char *text);
void grid_add_colour(struct grid *grid, const char *text, enum terminal_colour colour);
void grid_add_format(struct grid *grid, const char *format, ...) PRINTF_LIKE(2, 3);

void grid_sort(struct grid *grid); // by the first column

size_t grid_row_count(const struct grid *grid); // without the heading
void grid_print(const struct grid *grid, FILE *out);

#endif
