// table_grid.h - prints aligned text tables, with correct widths for Unicode text.
//
// Cells are escaped when they are added, so they may hold untrusted text. Columns are two spaces apart, and
// the last is not padded. Numeric columns are right-aligned.
//
// On a terminal the table is fitted to the width: marked columns are truncated or dropped, and the last
// column, which holds free text, is wrapped beside or below its row. A pipe gets the full table with one row
// per line.
#ifndef NODE_CLI_OUTPUT_TABLE_GRID_H
#define NODE_CLI_OUTPUT_TABLE_GRID_H

#include "node/cli/output/terminal_escaping.h"

enum {
    GRID_COLUMN_COUNT_MAX = 16,
};

struct grid_cell {
    char *text; // owned; already escaped
    enum terminal_colour colour;
    size_t width; // display width in terminal columns
};

struct grid {
    size_t column_count;
    bool is_right[GRID_COLUMN_COUNT_MAX], may_cut[GRID_COLUMN_COUNT_MAX], may_drop[GRID_COLUMN_COUNT_MAX];
    bool is_last_below;      // prints each row's last cell on its own line, even in a pipe
    struct grid_cell *cells; // owned; in row order, starting with the headings
    size_t cell_count, cell_capacity;
};

// Starts a table with `column_count` headings. Prefix characters set a column's options: '>' right-aligns it,
// '~' allows truncation and '?' allows dropping it (rightmost first). The first column is never truncated: a
// cell that is too long gets its own line.
void grid_init(struct grid *grid, const char *const *headings, size_t column_count);
void grid_deinit(struct grid *grid);

// Adds the next cell, filling rows from left to right.
void grid_add(struct grid *grid, const char *text);
void grid_add_colour(struct grid *grid, const char *text, enum terminal_colour colour);
void grid_add_format(struct grid *grid, const char *format, ...) PRINTF_LIKE(2, 3);

void grid_sort(struct grid *grid); // Sorts the rows by their first column.

size_t grid_row_count(const struct grid *grid); // Returns the number of rows, not counting the headings.
size_t grid_width(const struct grid *grid);     // Returns the terminal columns that the full table needs.
void grid_print(const struct grid *grid, FILE *out);
// Prints the table to stdout if it has rows, and otherwise the line `if_empty` unless that is NULL.
void grid_print_or(const struct grid *grid, const char *if_empty);

#endif
