#include "node/core/jobs/causes/chain_graph.h"

#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/chain_key.h"
#include "proto/base/text.h"
#include "proto/record/features.h"

#include <stdlib.h>
#include <string.h>

void chain_graph_deinit(struct chain_graph *graph)
{
    free(graph->jobs);
    hash_index_deinit(&graph->index);
}

void chain_graph_add(struct chain_graph *graph, const struct job *job)
{
    if (!job || !job->row || hash_index_get(&graph->index, job->index))
        return;
    graph->is_truncated = graph->count == LEDGER_STEP_COUNT_MAX;
    if (graph->is_truncated)
        return;
    *APPEND(graph->jobs, graph->count, graph->capacity) = job;
    hash_index_put(&graph->index, job->index, graph->count);
}

// Only the names that share the pattern's literal start are compared.
static void add_matches(struct chain_graph *graph, const struct jobs *jobs, const char *pattern)
{
    char start[NAME_JOB_SIZE];
    snprintf(start, sizeof start, "%.*s", (int)strcspn(pattern, "*?["), pattern);
    if (upstream_matches(pattern, start, true))
        chain_graph_add(graph, jobs_find(jobs, start));
    for (size_t i = pattern[strlen(start)] ? jobs_count_up_to(jobs, start) : jobs->count;
         i < jobs->count && !graph->is_truncated && text_starts_with(jobs->items[i]->name, start); i++)
        if (upstream_matches(pattern, jobs->items[i]->name, true))
            chain_graph_add(graph, jobs->items[i]);
}

void chain_graph_add_earlier(struct chain_graph *graph, const struct jobs *jobs)
{
    for (size_t next = 0; next < graph->count && !graph->is_truncated; next++) {
        const struct definition *definition = jobs_definition(jobs, graph->jobs[next]);
        for (size_t i = 0; i < definition->trigger_count; i++)
            for (size_t k = 0;
                 upstream_is_step(&definition->triggers[i]) && k < definition->triggers[i].job_count; k++)
                add_matches(graph, jobs, definition->triggers[i].jobs[k]);
    }
}

void chain_graph_add_later(struct chain_graph *graph, struct trigger_sources *sources)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    for (size_t next = 0; next < graph->count && !graph->is_truncated; next++)
        NAME_INDEX_FOR_EACH (i, &store->index, graph->jobs[next]->name)
            if (completions_is_step_after(&store->downstreams[i], graph->jobs[next]->name))
                chain_graph_add(graph, store->downstreams[i].job);
}

void chain_graph_list_steps(struct trigger_sources *sources, const struct job *job, struct buffer *out)
{
    CLEANUP(chain_graph_deinit) struct chain_graph graph = {0};
    completions_refresh(sources);
    if (!completions_has_next_step(sources, job->name))
        return;
    chain_graph_add(&graph, job);
    chain_graph_add_later(&graph, sources);
    for (size_t i = 1; i < graph.count; i++)
        if (completions_records_unreached(sources, graph.jobs[i]))
            buffer_add_u32(out, chain_key_step(graph.jobs[i]->name));
}

const char *chain_graph_find_old_node(const struct jobs *jobs)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));)
        if (!node->is_revoked && fleet_lacks_feature(jobs->fleet, &node->id, FEATURES_CHAINS) &&
            fleet_state_of(jobs->fleet, &node->id) != FLEET_LEFT)
            return node->name;
    return NULL;
}
