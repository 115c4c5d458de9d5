#include "node/cli/output/table_grid.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "node/cli/output/wrap.h"

enum {
    GAP_WIDTH = 2,
    CUT_WIDTH_MIN = 14,
    // If fewer characters than this are left for the last column, its text is printed below the row
    BESIDE_WIDTH_MIN = 32,
    BELOW_INDENT = 2,
};

#define CUT_MARK "..."

void grid_init(struct grid *grid, const char *const *headings, size_t column_count)
{
    assert(column_count <= GRID_COLUMN_COUNT_MAX);
    *grid = (struct grid){.column_count = column_count};
    for (size_t i = 0; i < column_count; i++) {
        size_t marks = strspn(headings[i], ">~?");
        grid->is_right[i] = memchr(headings[i], '>', marks);
        grid->may_cut[i] = memchr(headings[i], '~', marks);
        grid->may_drop[i] = memchr(headings[i], '?', marks);
        grid_add_colour(grid, headings[i] + marks, TERMINAL_BOLD);
    }
}

void grid_deinit(struct grid *grid)
{
    for (size_t i = 0; i < grid->cell_count; i++)
        free(grid->cells[i].text);
    free(grid->cells);
    *grid = (struct grid){0};
}

void grid_add_colour(struct grid *grid, const char *text, enum terminal_colour colour)
{
    struct grid_cell *cell = APPEND(grid->cells, grid->cell_count, grid->cell_capacity);
    *cell = (struct grid_cell){.text = terminal_escape_text(text), .colour = colour};
    print_shorten_names(cell->text);
    cell->width = terminal_width(cell->text);
}

void grid_add(struct grid *grid, const char *text)
{
    grid_add_colour(grid, text, TERMINAL_PLAIN);
}

void grid_add_format(struct grid *grid, const char *format, ...)
{
    char text[512];
    FORMAT_TEXT(text, format);
    grid_add(grid, text);
}

size_t grid_row_count(const struct grid *grid)
{
    return grid->cell_count / grid->column_count - 1;
}

static int compare_rows(const void *a, const void *b)
{
    return strcmp(((const struct grid_cell *)a)->text, ((const struct grid_cell *)b)->text);
}

void grid_sort(struct grid *grid)
{
    qsort(grid->cells + grid->column_count, grid_row_count(grid), grid->column_count * sizeof *grid->cells,
          compare_rows);
}

struct layout {
    size_t widths[GRID_COLUMN_COUNT_MAX]; // width of each column, or 0 if it is dropped
    size_t width;                         // available line width
    bool has_colour;
    FILE *out;
};

// Returns the total width of all columns except the last, including the gaps.
static size_t front_width(const struct grid *grid, const size_t *widths)
{
    size_t total = 0;
    for (size_t i = 0; i + 1 < grid->column_count; i++)
        total += widths[i] ? widths[i] + GAP_WIDTH : 0;
    return total;
}

// Narrows the truncatable columns, widest first, until the columns before the last fit into `space`. Returns
// false and changes nothing if they cannot fit.
static bool cut_to_fit(const struct grid *grid, struct layout *layout, size_t space)
{
    struct layout cut = *layout;
    while (front_width(grid, cut.widths) > space) {
        size_t *widest = NULL;
        for (size_t i = 0; i + 1 < grid->column_count; i++)
            if (grid->may_cut[i] && cut.widths[i] > (widest ? *widest : CUT_WIDTH_MIN))
                widest = &cut.widths[i];
        if (!widest)
            return false;
        --*widest;
    }
    *layout = cut;
    return true;
}

static void fit(const struct grid *grid, struct layout *layout)
{
    size_t last = grid->column_count - 1, heading = grid->cells[last].width;
    size_t space = heading ? layout->width - heading : layout->width + GAP_WIDTH;
    for (size_t i = last; !cut_to_fit(grid, layout, space) && i > 0; i--)
        if (grid->may_drop[i - 1])
            layout->widths[i - 1] = 0;
}

static void print_blanks(size_t count, FILE *out)
{
    while (count--)
        putc_unlocked(' ', out);
}

// Prints a cell, truncated to `width`. Returns the number of terminal columns used.
static size_t print_cell(const struct layout *layout, const struct grid_cell *cell, size_t width)
{
    enum terminal_colour colour = layout->has_colour ? cell->colour : TERMINAL_PLAIN;
    bool is_cut = cell->width > width;
    size_t size = is_cut ? terminal_fitting_size(cell->text, width - strlen(CUT_MARK)) : strlen(cell->text);
    fputs(terminal_start(colour), layout->out);
    fwrite(cell->text, 1, size, layout->out);
    fputs(is_cut ? CUT_MARK : "", layout->out);
    fputs(terminal_reset(colour), layout->out);
    return is_cut ? terminal_width(cell->text) - terminal_width(cell->text + size) + strlen(CUT_MARK)
                  : cell->width;
}

static void print_last(const struct grid *grid, const struct layout *layout, const struct grid_cell *cell,
                       size_t column)
{
    enum terminal_colour colour = layout->has_colour ? cell->colour : TERMINAL_PLAIN;
    size_t start = front_width(grid, layout->widths), space = layout->width - MIN_OF(start, layout->width);
    bool is_heading = cell < grid->cells + grid->column_count;
    if (!is_heading && (grid->is_last_below || (cell->width > space && space < BESIDE_WIDTH_MIN))) {
        putc('\n', layout->out);
        column = 0;
        start = BELOW_INDENT;
    }
    print_blanks(start - column, layout->out);
    fputs(terminal_start(colour), layout->out);
    wrap_print(cell->text, (struct wrap){start, start, layout->width}, layout->out);
    fputs(terminal_reset(colour), layout->out);
}

// Prints one row without trailing spaces.
static void print_row(const struct grid *grid, const struct layout *layout, const struct grid_cell *cells)
{
    size_t last = grid->column_count - 1, column = 0, start = 0;
    for (size_t i = 0; i < last; i++) {
        size_t width = layout->widths[i];
        // The first column is never truncated, because it holds names that users need to type
        if (i == 0 && cells[i].width > width) {
            print_cell(layout, &cells[i], cells[i].width);
            putc('\n', layout->out);
        } else if (width && cells[i].text[0]) {
            size_t at = start + (grid->is_right[i] ? width - MIN_OF(cells[i].width, width) : 0);
            print_blanks(at - column, layout->out);
            column = at + print_cell(layout, &cells[i], width);
        }
        start += width ? width + GAP_WIDTH : 0;
    }
    if (cells[last].text[0])
        print_last(grid, layout, &cells[last], column);
    putc('\n', layout->out);
}

static void measure(const struct grid *grid, size_t *widths)
{
    for (size_t i = 0; i < grid->cell_count; i++) {
        size_t *width = &widths[i % grid->column_count];
        *width = MAX_OF(*width, grid->cells[i].width);
    }
}

size_t grid_width(const struct grid *grid)
{
    size_t widths[GRID_COLUMN_COUNT_MAX] = {0};
    measure(grid, widths);
    return front_width(grid, widths) + widths[grid->column_count - 1];
}

void grid_print(const struct grid *grid, FILE *out)
{
    struct layout layout = {
        .width = terminal_columns(out), .has_colour = terminal_has_colour(out), .out = out};
    measure(grid, layout.widths);
    if (layout.width != SIZE_MAX)
        fit(grid, &layout);
    for (size_t i = 0; i < grid->cell_count; i += grid->column_count)
        print_row(grid, &layout, &grid->cells[i]);
}

void grid_print_or(const struct grid *grid, const char *if_empty)
{
    if (grid_row_count(grid))
        grid_print(grid, stdout);
    else if (if_empty)
        print_line("%s", if_empty);
}
