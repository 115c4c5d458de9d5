#include "node/cli/client/job_graph.h"

#include "node/calendar/due_times.h"
#include "node/calendar/text/job_text.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct loading {
    struct graph *graph;
    struct job_text_viewer viewer;
};

static int add_job(void *context, const struct job_view *view)
{
    const struct loading *loading = context;
    struct graph *graph = loading->graph;
    const struct definition *definition = &view->signed_.definition;
    CLEANUP(buffer_deinit) struct buffer when = {0};
    job_text_when(definition, &loading->viewer, &when);
    *APPEND(graph->jobs, graph->count, graph->capacity) = (struct graph_job){
        .name = arena_text(&graph->arena, bytes_of_text(view->job)),
        .when = arena_text(&graph->arena, bytes_of_text((const char *)when.data)),
        .incarnation = definition->incarnation,
        .definition =
            due_count_kind(definition, DEFINITION_AFTER) ? job_view_copy(view, &graph->arena) : NULL,
        .last = view->row->last_status,
        .is_last_incomplete = view->row->is_last_incomplete,
        .health = view->row->health,
        .is_paused = view->row->paused,
        .is_hook = upstream_is_hook(definition)};
    return COMMAND_DONE;
}

static int compare_name(const void *name, const void *job)
{
    return strcmp(name, ((const struct graph_job *)job)->name);
}

static int compare_jobs(const void *a, const void *b)
{
    return compare_name(((const struct graph_job *)a)->name, b);
}

int graph_load(struct graph *graph, struct session *session)
{
    const struct zone_file zone = zone_file_local();
    struct loading loading = {graph, {zone.zone, zone.name, clock_wall_ms(), false}};
    graph->arena.ceiling = SIZE_MAX;
    RETURN_IF_ERROR(job_view_each(&session->client, &session->trust, add_job, &loading));
    if (graph->count)
        qsort(graph->jobs, graph->count, sizeof *graph->jobs, compare_jobs);
    return COMMAND_DONE;
}

void graph_deinit(struct graph *graph)
{
    free(graph->jobs);
    arena_deinit(&graph->arena);
}

const struct graph_job *graph_find(const struct graph *graph, const char *name)
{
    return graph->count ? bsearch(name, graph->jobs, graph->count, sizeof *graph->jobs, compare_name) : NULL;
}
