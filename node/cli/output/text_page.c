#include "node/cli/output/text_page.h"

enum {
    GAP_WIDTH = 2,
    COLUMN_WIDTH_MIN = 7, // columns are never narrowed below this, so that words like "running" fit
};

void page_deinit(struct page *page)
{
    buffer_deinit(&page->text);
}

// Truncates escaped text at a character boundary and appends ">", so that it fits into `width` columns.
static void truncate_text(char *text, size_t width)
{
    size_t size = terminal_fitting_size(text, width - 1);
    text[size] = '>';
    text[size + 1] = 0;
}

static void add(struct page *page, const char *text, enum terminal_colour colour, size_t width)
{
    width = MIN_OF(width, page->width - page->column);
    if (!width || !text[0])
        return;
    AUTO_FREE char *shown = terminal_escape_text(text);
    if (terminal_width(shown) > width)
        truncate_text(shown, width);
    for (; page->blank_count; page->blank_count--)
        buffer_add_u8(&page->text, ' ');
    buffer_add_text(&page->text, terminal_start(page->has_colour ? colour : TERMINAL_PLAIN));
    buffer_add_text(&page->text, shown);
    buffer_add_text(&page->text, terminal_reset(page->has_colour ? colour : TERMINAL_PLAIN));
    page->column += terminal_width(shown);
}

void page_add(struct page *page, const char *text, enum terminal_colour colour)
{
    add(page, text, colour, page->width);
}

void page_add_within(struct page *page, const char *text, enum terminal_colour colour, size_t width)
{
    size_t end = page->column + width;
    add(page, text, colour, width);
    page_skip(page, end - page->column);
}

void page_skip(struct page *page, size_t width)
{
    width = MIN_OF(width, page->width - page->column);
    page->column += width;
    page->blank_count += width;
}

void page_end_line(struct page *page)
{
    buffer_add_u8(&page->text, '\n');
    page->column = page->blank_count = 0;
}

static void narrow(size_t *widths, size_t count, size_t space)
{
    size_t total = GAP_WIDTH * (count - 1);
    for (size_t i = 0; i < count; i++)
        total += widths[i];
    for (; total > space; total--) {
        size_t widest = 0;
        for (size_t i = 1; i < count; i++)
            widest = widths[i] >= widths[widest] ? i : widest;
        if (widths[widest] <= COLUMN_WIDTH_MIN)
            return;
        widths[widest]--;
    }
}

void page_add_grid(struct page *page, const struct grid *grid, size_t row_count)
{
    size_t widths[GRID_COLUMN_COUNT_MAX] = {0};
    size_t cell_count = (MIN_OF(row_count, grid_row_count(grid)) + 1) * grid->column_count;
    for (size_t i = 0; i < cell_count; i++)
        widths[i % grid->column_count] = MAX_OF(widths[i % grid->column_count], grid->cells[i].width);
    narrow(widths, grid->column_count, page->width);
    for (size_t i = 0; i < cell_count; i++) {
        const struct grid_cell *cell = &grid->cells[i];
        size_t column = i % grid->column_count;
        size_t before =
            grid->is_right[column] && cell->width < widths[column] ? widths[column] - cell->width : 0;
        page_skip(page, before);
        page_add_within(page, cell->text, cell->colour, widths[column] - before);
        page_skip(page, GAP_WIDTH);
        if (column + 1 == grid->column_count)
            page_end_line(page);
    }
}
