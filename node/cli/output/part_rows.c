#include "node/cli/output/part_rows.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/grid.h"
#include "node/cli/output/print.h"

enum { SHOWN_ID_SIZE = 4 };

void part_rows_add(struct part_rows *parts, const struct control_run *row)
{
    struct control_run *kept = APPEND(parts->rows, parts->count, parts->capacity);
    parts->texts.ceiling = SIZE_MAX;
    *kept = *row;
    kept->node = arena_text(&parts->texts, bytes_of_text(row->node));
    kept->reason = arena_text(&parts->texts, bytes_of_text(row->reason));
    kept->part_text = arena_text(&parts->texts, bytes_of_text(row->part_text));
    kept->job = kept->owner = kept->trigger_text = "";
}

static int compare_nodes(const void *a, const void *b)
{
    return strcmp(((const struct control_run *)a)->node, ((const struct control_run *)b)->node);
}

void part_rows_sort(struct part_rows *parts)
{
    if (parts->count)
        qsort(parts->rows, parts->count, sizeof *parts->rows, compare_nodes);
}

void part_rows_deinit(struct part_rows *parts)
{
    free(parts->rows);
    arena_deinit(&parts->texts);
    *parts = (struct part_rows){0};
}

static void add_row(struct grid *grid, const struct control_run *row)
{
    bool has_taken = row->started_ms && row->ended_ms;
    grid_add(grid, row->part_text);
    grid_add_colour(grid, ledger_status_text(row->status), terminal_colour_of(row->status));
    grid_add(grid, row->node[0] ? row->node : "-");
    grid_add(grid, row->has_run ? print_format("%u", (unsigned)row->attempt).text : "-");
    grid_add(grid, has_taken ? print_duration(MAX_OF(row->ended_ms - row->started_ms, 0)).text : "-");
    grid_add(grid, row->has_run ? print_hex(&row->run, SHOWN_ID_SIZE).text : "-");
    grid_add(grid, row->reason);
}

void part_rows_print(const struct part_rows *parts)
{
    static const char *const HEADINGS[] = {"PART", "OUTCOME", "NODE", "ATTEMPT", "TOOK", "RUN", "REASON"};
    struct grid grid;
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (size_t i = 0; i < parts->count; i++)
        add_row(&grid, &parts->rows[i]);
    if (parts->count)
        grid_print(&grid, stdout);
    grid_deinit(&grid);
}

void part_rows_name(json_t *object, const struct control_run *row)
{
    json_object_set_new(object, "part", document_text_or_null(row->part_text));
    json_object_set_new(object, "shard", row->part_number ? json_integer(row->part_number - 1) : json_null());
}

static json_t *row_document(const struct control_run *row)
{
    json_t *object = json_object();
    part_rows_name(object, row);
    json_object_set_new(object, "run", row->has_run ? document_hex(&row->run, sizeof row->run) : json_null());
    json_object_set_new(object, "attempt", document_number(row->attempt));
    json_object_set_new(object, "node", document_text_or_null(row->node));
    json_object_set_new(object, "outcome", document_outcome(row->status));
    json_object_set_new(object, "reason", document_text_or_null(row->reason));
    json_object_set_new(object, "started", document_time(row->started_ms));
    json_object_set_new(object, "ended", document_time(row->ended_ms));
    json_object_set_new(object, "exit_code",
                        row->exit_code >= 0 ? json_integer(row->exit_code) : json_null());
    return object;
}

json_t *part_rows_document(const struct part_rows *parts)
{
    json_t *list = json_array();
    for (size_t i = 0; i < parts->count; i++)
        json_array_append_new(list, row_document(&parts->rows[i]));
    return list;
}
