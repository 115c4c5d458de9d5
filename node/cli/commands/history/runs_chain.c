#include "node/cli/commands/history/runs_chain.h"

#include "node/cli/client/chain_roots.h"
#include "node/cli/client/chain_text.h"
#include "node/cli/client/job_selection.h"
#include "node/cli/client/run_ref.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/options/option.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/output/wrap.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LIMIT_DEFAULT = 20,
    LIMIT_MAX = 10000,
    SEARCH_COUNT = 1000, // runs among which the rows are sought, unless --limit is higher
    FRONT_COUNT = 3,     // columns before those of the steps
    STEP_COUNT_MAX = GRID_COLUMN_COUNT_MAX - FRONT_COUNT,
    HEADING_WIDTH_MIN = 4,
};

struct list {
    struct session session;
    struct zone_file zone;
    struct chain_view *views; // owned, newest first
    size_t count, capacity;
    const char *steps[STEP_COUNT_MAX + 1]; // of all views; one more than fit, if there are that many
    size_t step_count;
    bool is_partial;
};

static void list_deinit(struct list *list)
{
    for (size_t i = 0; i < list->count; i++)
        chain_view_deinit(&list->views[i]);
    free(list->views);
    session_close(&list->session);
}

static void add_state(struct grid *grid, const struct control_run *row)
{
    grid_add_colour(grid, chain_text_state(row), terminal_colour_of(row->status));
}

// ---- one chain run ----

static void print_steps(const struct list *list, const struct chain_view *view)
{
    static const char *const HEADINGS[] = {"STEP", "OUTCOME", "?NODE", "?TOOK", "RUN", "REASON"};
    CLEANUP(grid_deinit) struct grid grid = {0};
    AUTO_FREE char *summary = chain_text_summary(view);
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (const struct control_run *row = view->steps; row < view->steps + view->count; row++) {
        const bool is_plain = (row->status == LEDGER_OK && !collection_find_note(row->reason)) ||
                              row->step == CONTROL_STEP_NOT_REACHED;
        grid_add(&grid, row->job[0] ? name_short_job(row->job) : "?");
        add_state(&grid, row);
        grid_add(&grid, row->node[0] ? row->node : "-");
        grid_add(&grid, control_run_took_ms(row) >= 0 ? print_duration(control_run_took_ms(row)).text : "-");
        grid_add(&grid, row->has_run ? print_hex(&row->run, 4).text : "-");
        grid_add(&grid,
                 is_plain ? "" : local_time_reason(list->zone.zone, row->reason, clock_wall_ms()).text);
    }
    grid_print_or(&grid, NULL);
    wrap_format("%s", summary);
}

// ---- several ----

static void find_columns(struct list *list)
{
    for (const struct chain_view *view = list->views; view < list->views + list->count; view++)
        for (size_t i = 0; i < view->count && list->step_count < COUNT_OF(list->steps); i++) {
            size_t at = 0;
            while (at < list->step_count && strcmp(list->steps[at], view->steps[i].job) != 0)
                at++;
            list->steps[at] = view->steps[i].job;
            list->step_count += at == list->step_count;
        }
}

// Of several runs of a step, one that is not ok is shown.
static void add_cell(struct grid *grid, const struct chain_view *view, const char *job)
{
    const struct control_run *shown = NULL;
    for (size_t i = 0; i < view->count; i++)
        if (strcmp(view->steps[i].job, job) == 0 && (!shown || shown->status == LEDGER_OK))
            shown = &view->steps[i];
    if (!shown || shown->step == CONTROL_STEP_NOT_REACHED)
        grid_add(grid, shown ? "-" : "");
    else if (shown->step == CONTROL_STEP_WAITING)
        grid_add(grid, "...");
    else
        add_state(grid, shown);
}

// Adds a cell like "197 of 200 ok; load failed".
static void add_counts(struct grid *grid, const struct chain_view *view)
{
    json_auto_t *notable = json_array();
    size_t ok_count = 0;
    for (const struct control_run *row = view->steps; row < view->steps + view->count; row++)
        if (row->status == LEDGER_OK)
            ok_count++;
        else if (row->step != CONTROL_STEP_NOT_REACHED && row->step != CONTROL_STEP_WAITING)
            json_array_append_new(
                notable,
                document_text(print_format("%s %s", name_short_job(row->job), chain_text_state(row)).text));
    AUTO_FREE char *names = result_join(notable, 3);
    grid_add_format(grid, "%zu of %zu ok%s%s", ok_count, view->count, names[0] ? "; " : "", names);
}

// Cuts the steps' headings to `width`. With 0, the steps share one column.
static void fill_grid(const struct list *list, size_t width, struct grid *grid)
{
    const struct print_text due = print_format("DUE (%s)", zone_file_city(&list->zone));
    const char *headings[GRID_COLUMN_COUNT_MAX] = {due.text, "RUN", "OUTCOME", "STEPS"};
    struct print_text names[STEP_COUNT_MAX];
    for (size_t i = 0; width && i < list->step_count; i++) {
        const char *slash = strchr(list->steps[i], '/');
        names[i] = print_format("%.*s", (int)width, slash ? slash + 1 : "-");
        headings[FRONT_COUNT + i] = names[i].text;
    }
    grid_init(grid, headings, FRONT_COUNT + (width ? list->step_count : 1));
    for (const struct chain_view *view = list->views; view < list->views + list->count; view++) {
        const int64_t at_ms = view->chain.root.time_ms ? view->chain.root.time_ms : view->chain.triggered_ms;
        grid_add(grid, local_time_short(list->zone.zone, at_ms, clock_wall_ms()).text);
        grid_add(grid, chain_text_id(view).text);
        add_state(grid, &view->chain);
        for (size_t i = 0; width && i < list->step_count; i++)
            add_cell(grid, view, list->steps[i]);
        if (!width)
            add_counts(grid, view);
    }
}

static void print_list(struct list *list)
{
    const char *names[COUNT_OF(list->steps)];
    size_t full_width = HEADING_WIDTH_MIN;
    find_columns(list);
    for (size_t i = 0; i < list->step_count; i++) {
        names[i] = name_short_job(list->steps[i]);
        full_width = MAX_OF(full_width, strlen(names[i]));
    }
    for (size_t width = full_width; list->step_count <= STEP_COUNT_MAX && width >= HEADING_WIDTH_MIN;
         width--) {
        CLEANUP(grid_deinit) struct grid grid = {0};
        fill_grid(list, width, &grid);
        if (grid_width(&grid) > terminal_columns(stdout))
            continue;
        AUTO_FREE char *legend = print_commas(names, list->step_count);
        grid_print(&grid, stdout);
        if (width < full_width)
            wrap_field("steps: ", "%s", legend);
        return;
    }
    CLEANUP(grid_deinit) struct grid grid = {0};
    fill_grid(list, 0, &grid);
    grid_print(&grid, stdout);
    print_notice("`katydid runs RUN --chain` lists the steps of one row");
}

// ---- the command ----

static int add_view(struct list *list, const char *job, const struct ledger_root *root, bool only_failed)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    struct client *client = &list->session.client;
    const bool is_found = chain_view_load(&view, client, job, root, false);
    list->is_partial |= client->end.exit_status != COMMAND_DONE;
    if (!is_found)
        return client->end.exit_status == COMMAND_NOT_FOUND ? COMMAND_DONE : client_end(client);
    if (only_failed &&
        (view.chain.status == LEDGER_OK || (!view.chain.status && !chain_view_can_continue(&view))))
        return COMMAND_DONE;
    *APPEND(list->views, list->count, list->capacity) = view;
    view = (struct chain_view){0};
    return COMMAND_DONE;
}

static int load_job(const struct command_line *line, struct list *list, const char *job)
{
    CLEANUP(chain_roots_deinit) struct chain_roots roots = {0};
    struct client *client = &list->session.client;
    const struct typed_time_context context = {list->zone.zone, clock_wall_ms(), TYPED_TIME_PAST};
    struct control_request request = {.kind = CONTROL_RUNS, .job = job};
    uint32_t limit = LIMIT_DEFAULT;
    RETURN_IF_ERROR(option_time(line, "since", &context, &request.since_ms));
    RETURN_IF_ERROR(option_count(line, "limit", LIMIT_MAX, &limit));
    request.limit = MAX_OF(limit, (uint32_t)SEARCH_COUNT);
    if (!chain_roots_add(&roots, client, &request))
        return client_end(client);
    list->is_partial = client->end.exit_status != COMMAND_DONE;
    for (size_t i = 0; i < roots.count && list->count < limit; i++)
        RETURN_IF_ERROR(add_view(list, job, &roots.items[i].root, command_line_has(line, "failed")));
    if (roots.is_truncated && list->count < limit)
        print_notice("only the newest %u runs were searched; a higher --limit searches more", request.limit);
    return COMMAND_DONE;
}

static json_t *list_document(const struct list *list)
{
    json_t *items = json_array();
    for (size_t i = 0; i < list->count; i++)
        json_array_append_new(items, chain_text_document(&list->views[i]));
    return result_list(items, !list->is_partial, &list->session.client.end);
}

int runs_chain(const struct command_line *line)
{
    CLEANUP(list_deinit) struct list list = {0};
    struct session *session = &list.session;
    const char *typed = command_line_argument(line, 0);
    struct control_run row = {0};
    struct run_ref ref;
    if (!typed || job_selection_is_pattern(typed))
        return print_usage("--chain needs one job or run; `katydid graph` shows the chains");
    if (command_line_has(line, "node") || command_line_has(line, "duplicates") ||
        command_line_has(line, "long"))
        return print_usage("--chain cannot be combined with --node, --duplicates or --long");
    RETURN_IF_ERROR(session_open(line, session));
    RETURN_IF_ERROR(run_ref_resolve(&session->client, typed, &ref));
    if (ref.run[0]) {
        ref.takes_any_attempt = true;
        RETURN_IF_ERROR(run_ref_find(&session->client, &ref, &row));
        snprintf(ref.job, sizeof ref.job, "%s", row.job);
    }
    RETURN_IF_ERROR(session_find_job(session, ref.job));
    RETURN_IF_ERROR(
        job_time_open_zone(line, session->view.row ? &session->view.signed_.definition : NULL, &list.zone));
    RETURN_IF_ERROR(ref.run[0] ? add_view(&list, ref.job, &row.root, false) : load_job(line, &list, ref.job));
    RESULT_SHOW(list_document(&list), !list.count
                                          ? print_notice("no %schain run was found",
                                                         command_line_has(line, "failed") ? "failed " : "")
                                      : ref.run[0] ? print_steps(&list, list.views)
                                                   : print_list(&list));
    if (session->client.end.unreachable_count)
        client_notice_unreachable(&session->client.end);
    return list.is_partial ? print_status(COMMAND_PARTIAL,
                                          "some chain runs or steps may be missing; see `katydid runs %s`",
                                          name_short_job(ref.job))
                           : COMMAND_DONE;
}
