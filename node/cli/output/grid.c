#include "node/cli/output/grid.h"

#include <stdlib.h>

void grid_init(struct grid *grid, const char *const *headings, size_t column_count)
{
    assert(column_count <= GRID_COLUMN_COUNT_MAX);
    *grid = (struct grid){.column_count = column_count};
    for (size_t i = 0; i < column_count; i++) {
        grid->is_right[i] = headings[i][0] == '>';
        grid_add_colour(grid, headings[i] + grid->is_right[i], TERMINAL_BOLD);
    }
}

void grid_deinit(struct grid *grid)
{
    for (size_t i = 0; i < grid->cell_count; i++)
        free(grid->cells[i].text);
    free(grid->cells);
    *grid = (struct grid){0};
}

static void fill(struct grid_cell *cell, const char *text, enum terminal_colour colour)
{
    *cell = (struct grid_cell){.text = terminal_escape_text(text), .colour = colour};
    cell->width = terminal_width(cell->text);
}

void grid_add_colour(struct grid *grid, const char *text, enum terminal_colour colour)
{
    fill(APPEND(grid->cells, grid->cell_count, grid->cell_capacity), text, colour);
}

void grid_replace(struct grid *grid, size_t row, size_t column, const char *text, enum terminal_colour colour)
{
    size_t index = (row + 1) * grid->column_count + column;
    assert(index < grid->cell_count);
    free(grid->cells[index].text);
    fill(&grid->cells[index], text, colour);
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

static void print_blanks(size_t count, FILE *out)
{
    while (count--)
        putc_unlocked(' ', out);
}

static void print_cell(const struct grid_cell *cell, enum terminal_colour colour, size_t padding,
                       bool is_right, FILE *out)
{
    print_blanks(is_right ? padding : 0, out);
    if (colour == TERMINAL_PLAIN)
        fputs(cell->text, out);
    else
        fprintf(out, "%s%s%s", terminal_start(colour), cell->text, terminal_reset(colour));
    print_blanks(is_right ? 0 : padding, out);
}

// Whether the row goes on: blanks at the end of a line are noise.
static bool has_text_behind(const struct grid *grid, size_t index)
{
    for (size_t i = index + 1; i % grid->column_count != 0; i++) {
        if (grid->cells[i].text[0])
            return true;
    }
    return false;
}

void grid_print(const struct grid *grid, FILE *out)
{
    size_t widths[GRID_COLUMN_COUNT_MAX] = {0};
    bool has_colour = terminal_has_colour(out);
    for (size_t i = 0; i < grid->cell_count; i++)
        widths[i % grid->column_count] = MAX_OF(widths[i % grid->column_count], grid->cells[i].width);
    for (size_t i = 0; i < grid->cell_count; i++) {
        size_t column = i % grid->column_count;
        bool is_last = column + 1 == grid->column_count;
        bool is_end = is_last || !has_text_behind(grid, i);
        const struct grid_cell *cell = &grid->cells[i];
        size_t padding = is_end && !grid->is_right[column] ? 0 : widths[column] - cell->width;
        print_cell(cell, has_colour ? cell->colour : TERMINAL_PLAIN, padding, grid->is_right[column], out);
        fputs(is_end ? "\n" : "  ", out);
        if (is_end)
            i += grid->column_count - 1 - column;
    }
}
