// the `graph` command: draws the dependencies between jobs as an indented tree, for Graphviz, or as JSON.
#include "crdt/avl_tree.h"
#include "node/calendar/join_window.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/commands.h"
#include "node/cli/output/print.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { INDENT_MAX = 20 }; // deeper levels of the tree are not indented any further

struct vertex { // a job, or a pattern or missing job that a trigger names
    const char *name;
    const struct graph_job *job; // NULL unless it is a job
    size_t first_edge;           // from this vertex, or edge_count
    size_t group;                // a connected vertex; see group_of()
    size_t undrawn_count;        // edges to this vertex that the tree has not reached yet
    bool is_shown, is_printed, has_upstream;
    bool may_exist; // a worker does not know the jobs of other nodes
};

struct edge {
    size_t from, to; // `to` depends on `from`
    size_t next;     // the next edge with the same `from`, or edge_count
    const struct definition_trigger *trigger;
};

struct drawing {
    struct graph graph;
    struct vertex *vertices; // owned; those of the graph's jobs come first, in the same order
    size_t vertex_count, vertex_capacity;
    struct edge *edges; // owned
    size_t edge_count, edge_capacity;
};

static void drawing_deinit(struct drawing *drawing)
{
    graph_deinit(&drawing->graph);
    free(drawing->vertices);
    free(drawing->edges);
}

// ---- choosing what to draw ----

struct other_name {           // of a vertex that is no job
    struct tree_node by_name; // must be the first member
    const char *name;
    size_t vertex;
};

static int compare_name(const struct tree_node *node, const void *key)
{
    return strcmp(((const struct other_name *)(const void *)node)->name, key);
}

static size_t find_or_add(struct drawing *drawing, struct tree *others, const char *name)
{
    const struct graph_job *job = graph_find(&drawing->graph, name);
    const struct other_name *known = tree_find(others, name);
    if (job || known)
        return job ? (size_t)(job - drawing->graph.jobs) : known->vertex;
    const struct other_name other = {.name = name, .vertex = drawing->vertex_count};
    tree_add(others, base_copy(&other, sizeof other), name);
    *APPEND(drawing->vertices, drawing->vertex_count, drawing->vertex_capacity) =
        (struct vertex){.name = name};
    return other.vertex;
}

// Returns the vertex that stands for all that are connected to `at`: union-find with path halving.
static size_t group_of(struct vertex *vertices, size_t at)
{
    for (; vertices[at].group != at; at = vertices[at].group)
        vertices[at].group = vertices[vertices[at].group].group;
    return at;
}

static void link_edges(struct drawing *drawing)
{
    struct vertex *vertices = drawing->vertices;
    for (size_t i = 0; i < drawing->vertex_count; i++) {
        vertices[i].first_edge = drawing->edge_count;
        vertices[i].group = i;
    }
    for (size_t i = drawing->edge_count; i-- > 0;) {
        struct edge *edge = &drawing->edges[i];
        const size_t group = group_of(vertices, edge->to);
        vertices[group_of(vertices, edge->from)].group = group;
        edge->next = vertices[edge->from].first_edge;
        vertices[edge->from].first_edge = i;
    }
}

static void build(struct drawing *drawing)
{
    const struct graph *graph = &drawing->graph;
    struct tree others;
    tree_init(&others, compare_name);
    for (size_t i = 0; i < graph->count; i++)
        *APPEND(drawing->vertices, drawing->vertex_count, drawing->vertex_capacity) =
            (struct vertex){.name = graph->jobs[i].name, .job = &graph->jobs[i]};
    for (size_t i = 0; i < graph->count; i++) {
        const struct definition *definition = graph->jobs[i].definition;
        for (size_t k = 0; definition && k < definition->trigger_count; k++) {
            const struct definition_trigger *trigger = &definition->triggers[k];
            for (size_t n = 0; trigger->kind == DEFINITION_AFTER && n < trigger->job_count; n++) {
                const struct edge edge = {find_or_add(drawing, &others, trigger->jobs[n]), i,
                                          .trigger = trigger};
                *APPEND(drawing->edges, drawing->edge_count, drawing->edge_capacity) = edge;
                drawing->vertices[i].has_upstream = true;
                drawing->vertices[i].undrawn_count++;
            }
        }
    }
    while (others.count)
        free(tree_pop_any(&others));
    link_edges(drawing);
}

// Shows all vertices that are connected to one that is shown.
static void show_connected(struct drawing *drawing)
{
    struct vertex *vertices = drawing->vertices;
    for (size_t i = 0; i < drawing->vertex_count; i++)
        vertices[group_of(vertices, i)].is_shown |= vertices[i].is_shown;
    for (size_t i = 0; i < drawing->vertex_count; i++)
        vertices[i].is_shown = vertices[group_of(vertices, i)].is_shown;
}

static void choose(struct drawing *drawing, const struct graph_job *job)
{
    for (size_t i = 0; i < drawing->vertex_count; i++) {
        struct vertex *vertex = &drawing->vertices[i];
        if (!job)
            vertex->is_shown = vertex->has_upstream;
        else if (vertex->job)
            vertex->is_shown = vertex->job == job;
        else
            vertex->is_shown = upstream_matches(vertex->name, job->name, job->is_hook);
    }
    show_connected(drawing);
}

static bool is_missing(const struct vertex *vertex)
{
    return !vertex->job && !vertex->may_exist && !strpbrk(vertex->name, "*?");
}

static const char *state_of(const struct vertex *vertex)
{
    if (!vertex->job)
        return is_missing(vertex) ? "missing" : "-";
    if (vertex->job->health == HEALTH_OVERDUE || vertex->job->health == HEALTH_RETRYING)
        return vertex->job->health == HEALTH_OVERDUE ? "overdue" : "retrying";
    if (vertex->job->is_paused)
        return "paused";
    if (vertex->job->is_last_incomplete && vertex->job->last == LEDGER_OK)
        return "ok on one node";
    return vertex->job->last ? ledger_status_text(vertex->job->last) : "-";
}

static const char *when_of(const struct vertex *vertex)
{
    return vertex->job                   ? vertex->job->when
           : is_missing(vertex)          ? "there is no such job"
           : strpbrk(vertex->name, "*?") ? "any job that matches"
                                         : "not on this worker";
}

// ---- text ----

struct level { // a vertex on the path from the top of the tree
    size_t vertex;
    size_t edge; // its next edge to print, or edge_count if none is left
};

static void add_row(struct drawing *drawing, const struct level *path, size_t depth, bool expands,
                    struct grid *grid)
{
    struct vertex *vertex = &drawing->vertices[path[depth].vertex];
    CLEANUP(buffer_deinit) struct buffer name = {0};
    for (size_t i = depth > INDENT_MAX ? depth - INDENT_MAX : 0; i < depth; i++) {
        const bool has_more = path[i].edge < drawing->edge_count;
        buffer_add_text(&name, i + 1 == depth ? (has_more ? "|- " : "`- ") : (has_more ? "|  " : "   "));
    }
    grid_add_format(grid, "%.*s%s", (int)name.size, name.size ? (const char *)name.data : "",
                    name_short_job(vertex->name));
    grid_add(grid, expands ? state_of(vertex) : "");
    grid_add(grid, expands ? when_of(vertex) : vertex->is_printed ? "(see above)" : "(see below)");
}

// Adds the tree below `top`. A job with several upstream jobs appears under each, but is expanded only under
// the last, so that each step comes after its inputs.
static void add_tree(struct drawing *drawing, size_t top, struct level *path, struct grid *grid)
{
    size_t depth = 0;
    path[0].vertex = top;
    for (;;) {
        struct vertex *vertex = &drawing->vertices[path[depth].vertex];
        vertex->undrawn_count -= depth > 0;
        const bool expands = !vertex->is_printed && (!depth || !vertex->undrawn_count);
        add_row(drawing, path, depth, expands, grid);
        path[depth].edge = expands ? vertex->first_edge : drawing->edge_count;
        vertex->is_printed |= expands;
        while (path[depth].edge == drawing->edge_count)
            if (depth-- == 0)
                return;
        path[depth + 1].vertex = drawing->edges[path[depth].edge].to;
        path[depth].edge = drawing->edges[path[depth].edge].next;
        depth++;
    }
}

static void print_tree(struct drawing *drawing)
{
    static const char *const HEADINGS[] = {"JOB", "LAST", "WHEN"};
    AUTO_FREE struct level *path = base_alloc(drawing->vertex_count + 2, sizeof *path);
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    // The second pass finds cycles, which concurrent edits can create
    for (size_t pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < drawing->vertex_count; i++) {
            const struct vertex *vertex = &drawing->vertices[i];
            if (vertex->is_shown && !vertex->is_printed && (pass || !vertex->has_upstream))
                add_tree(drawing, i, path, &grid);
        }
    grid_print_or(&grid, "no job depends on another; `katydid help dependencies` shows how");
}

// ---- Graphviz ----

static void print_escaped(const char *text)
{
    AUTO_FREE char *safe = terminal_escape_text(text);
    for (const char *c = safe; *c; c++)
        printf("%s%c", *c == '"' || *c == '\\' ? "\\" : "", *c);
}

static void print_dot_vertex(const struct vertex *vertex)
{
    const char *name = name_short_job(vertex->name);
    const struct definition *definition = vertex->job ? vertex->job->definition : NULL;
    const bool is_bad = vertex->job ? health_is_bad(vertex->job->health) : is_missing(vertex);
    printf("  \"%s\" [label=\"%s", name, name);
    if (!definition || definition->trigger_count != 1) { // otherwise the edges say when it runs
        printf("\\n");
        print_escaped(when_of(vertex));
    } else if (definition->triggers[0].job_count > 1) {
        printf("\\n%s", definition->triggers[0].all ? "waits for all" : "runs after each");
    }
    if (vertex->job && strcmp(state_of(vertex), "-") != 0)
        printf("\\n%s", state_of(vertex));
    printf("\"%s%s];\n", vertex->job ? "" : ", style=dashed", is_bad ? ", color=red" : "");
}

static void print_dot(const struct drawing *drawing)
{
    printf("digraph jobs {\n  rankdir=LR;\n  node [shape=box];\n");
    for (size_t i = 0; i < drawing->vertex_count; i++)
        if (drawing->vertices[i].is_shown)
            print_dot_vertex(&drawing->vertices[i]);
    for (size_t i = 0; i < drawing->edge_count; i++) {
        const struct edge *edge = &drawing->edges[i];
        if (!drawing->vertices[edge->to].is_shown)
            continue;
        printf("  \"%s\" -> \"%s\"", name_short_job(drawing->vertices[edge->from].name),
               name_short_job(drawing->vertices[edge->to].name));
        if (edge->trigger->outcome != DEFINITION_OUTCOME_OK)
            printf(" [label=\"%s\"]", definition_outcomes[edge->trigger->outcome]);
        printf(";\n");
    }
    printf("}\n");
}

// ---- JSON ----

static json_t *edge_document(const struct drawing *drawing, const struct edge *edge)
{
    CLEANUP(buffer_deinit) struct buffer window = {0};
    if (window_is_set(edge->trigger))
        window_print(edge->trigger, &window);
    return json_pack("{s:s, s:s, s:s, s:s, s:o}", "upstream",
                     name_short_job(drawing->vertices[edge->from].name), "job",
                     name_short_job(drawing->vertices[edge->to].name), "outcome",
                     definition_outcomes[edge->trigger->outcome], "wait", edge->trigger->all ? "all" : "any",
                     "window", document_text_or_null(window.size ? (const char *)window.data : ""));
}

static json_t *drawing_document(const struct drawing *drawing)
{
    json_t *jobs = json_array(), *edges = json_array();
    for (size_t i = 0; i < drawing->vertex_count; i++) {
        const struct vertex *vertex = &drawing->vertices[i];
        if (vertex->is_shown)
            json_array_append_new(
                jobs,
                json_pack("{s:s, s:b, s:b, s:o, s:b, s:b, s:b}", "name", name_short_job(vertex->name),
                          "missing", is_missing(vertex), "paused", vertex->job && vertex->job->is_paused,
                          "last_outcome", document_outcome(vertex->job ? vertex->job->last : LEDGER_OPEN),
                          "last_incomplete", vertex->job && vertex->job->is_last_incomplete, "overdue",
                          vertex->job && vertex->job->health == HEALTH_OVERDUE, "retrying",
                          vertex->job && vertex->job->health == HEALTH_RETRYING));
    }
    for (size_t i = 0; i < drawing->edge_count; i++)
        if (drawing->vertices[drawing->edges[i].to].is_shown)
            json_array_append_new(edges, edge_document(drawing, &drawing->edges[i]));
    return json_pack("{s:o, s:o}", "items", jobs, "dependencies", edges);
}

int commands_graph(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(drawing_deinit) struct drawing drawing = {0};
    if (command_line_has(line, "dot"))
        RETURN_IF_ERROR(result_refuse_json("--dot cannot be combined with --json"));
    RETURN_IF_ERROR(line->argument_count ? session_open_job(line, NULL, &session)
                                         : session_open(line, &session));
    session.client.folds_last = true;
    RETURN_IF_ERROR(graph_load(&drawing.graph, &session));
    build(&drawing);
    for (size_t i = 0; i < drawing.vertex_count; i++)
        drawing.vertices[i].may_exist = session.client.is_own_only;
    choose(&drawing, graph_find(&drawing.graph, session.view.job));
    RESULT_SHOW(drawing_document(&drawing),
                command_line_has(line, "dot") ? print_dot(&drawing) : print_tree(&drawing));
    return COMMAND_DONE;
}
