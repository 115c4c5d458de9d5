#include "node/core/jobs/causes/chain_graph.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/chain_key.h"
#include "proto/base/text.h"
#include "proto/record/features.h"

#include <stdlib.h>
#include <string.h>

// The work of all searches for earlier steps during one event. A step is about 64 comparisons of characters.
enum { LOOKUP_STEPS = 8, LIMITED_STEP_COUNT_MAX = 500000, STEP_COUNT_MAX = 16 * LIMITED_STEP_COUNT_MAX };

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

// Only the names that share the pattern's literal start are compared. The effort stops at `steps_max`.
static void add_matches(struct chain_graph *graph, const struct jobs *jobs, const char *pattern,
                        uint64_t steps_max)
{
    uint64_t *steps = &jobs->self->effort.graph_steps;
    char start[NAME_JOB_SIZE];
    snprintf(start, sizeof start, "%.*s", (int)strcspn(pattern, "*?["), pattern);
    if (upstream_matches(pattern, start, true))
        chain_graph_add(graph, jobs_find(jobs, start));
    *steps += LOOKUP_STEPS;
    for (size_t i = pattern[strlen(start)] ? jobs_count_up_to(jobs, start) : jobs->count;
         i < jobs->count && !graph->is_truncated && *steps <= steps_max &&
         text_starts_with(jobs->items[i]->name, start);
         i++) {
        *steps += 1 + strlen(pattern + strlen(start)) * strlen(jobs->items[i]->name) / 64;
        if (upstream_matches(pattern, jobs->items[i]->name, true))
            chain_graph_add(graph, jobs->items[i]);
    }
    graph->is_truncated |= *steps > steps_max;
}

void chain_graph_add_earlier(struct chain_graph *graph, const struct jobs *jobs)
{
    const struct scope *scope =
        graph->count ? permission_find_scope(&jobs->self->authority, &graph->jobs[0]->spec.signer) : NULL;
    const uint64_t steps_max = scope && !scope_limits_jobs(scope) ? STEP_COUNT_MAX : LIMITED_STEP_COUNT_MAX;
    for (size_t next = 0; next < graph->count && !graph->is_truncated; next++) {
        const struct definition *definition = jobs_definition(jobs, graph->jobs[next]);
        for (size_t i = 0; i < definition->trigger_count; i++)
            for (size_t k = 0; upstream_is_step(&definition->triggers[i]) &&
                               k < definition->triggers[i].job_count && !graph->is_truncated;
                 k++)
                add_matches(graph, jobs, definition->triggers[i].jobs[k], steps_max);
    }
}

bool chain_graph_may_join(const struct jobs *jobs, const struct job *job, const struct job *earlier)
{
    const struct scope *scope = permission_find_scope(&jobs->self->authority, &job->spec.signer);
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (scope && job->spec.is_denied && !node_id_equal(&job->spec.signer, &earlier->spec.signer) &&
        authority_log_find_operator(&jobs->self->authority, &job->spec.signer)->is_revoked)
        return false;
    return scope && name_split_job(earlier->name, namespace_name, name) &&
           scope_has_namespace(scope, namespace_name);
}

// Adds `job` if it may join one of the graph's first `count` jobs.
static void add_follower(struct chain_graph *graph, const struct jobs *jobs, const struct job *job,
                         size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (chain_graph_may_join(jobs, job, graph->jobs[i])) {
            chain_graph_add(graph, job);
            return;
        }
}

void chain_graph_add_later(struct chain_graph *graph, struct trigger_sources *sources)
{
    const struct completions *store = &sources->completions;
    const size_t given_count = graph->count;
    completions_refresh(sources);
    for (size_t next = 0; next < graph->count && !graph->is_truncated; next++)
        NAME_INDEX_FOR_EACH (i, &store->index, graph->jobs[next]->name)
            if (completions_is_step_after(&store->downstreams[i], graph->jobs[next]->name))
                add_follower(graph, sources->jobs, store->downstreams[i].job, given_count);
}

static bool may_follow(const struct completions_downstream *downstream, const char *job)
{
    const char *patterns = (const char *)downstream->patterns.data;
    for (const char *at = patterns; at < patterns + downstream->patterns.size; at += strlen(at) + 1) {
        size_t size = 0;
        while (at[size] && at[size] == job[size])
            size++;
        if (at[size] ? strchr("*?[", at[size]) != NULL : !job[size])
            return true;
    }
    return false;
}

struct hooked_job {
    const struct job *job;
    size_t parent; // in a disjoint-set forest; a root is its own parent
};

static size_t find_root(struct hooked_job *found, size_t at)
{
    while (found[at].parent != at)
        at = found[at].parent = found[found[at].parent].parent;
    return at;
}

// A breadth-first search from all webhooks at once, which unites those that meet. A key with limits unites
// none: its runs have their own quota, and it could make one webhook wait for another.
static void find_hooked(struct completions *store, const struct jobs *jobs)
{
    CLEANUP(hash_index_deinit) struct hash_index positions = {0}; // 1 + the position in `found`
    AUTO_FREE struct hooked_job *found = base_alloc(jobs->count + 1, sizeof *found);
    size_t count = 0;
    JOBS_FOR_EACH (i, jobs)
        if (jobs->items[i]->row && jobs->items[i]->spec.has_webhook) {
            found[count] = (struct hooked_job){jobs->items[i], count};
            hash_index_put(&positions, jobs->items[i]->index, ++count);
        }
    for (size_t next = 0; next < count; next++)
        for (size_t i = 0; i < store->downstream_count; i++) {
            const struct job *job = store->downstreams[i].job;
            if (!may_follow(&store->downstreams[i], found[next].job->name))
                continue;
            const size_t known = hash_index_get(&positions, job->index), root = find_root(found, next);
            const struct scope *scope = permission_find_scope(&jobs->self->authority, &job->spec.signer);
            if (known && scope && !scope_limits_jobs(scope))
                found[find_root(found, known - 1)].parent = root;
            if (known)
                continue;
            found[count] = (struct hooked_job){job, root};
            hash_index_put(&positions, job->index, ++count);
        }
    for (size_t i = 0; i < count; i++)
        hash_index_put(&store->hooked, found[i].job->index, found[find_root(found, i)].job->index + 1);
    store->knows_hooked = true;
}

uint64_t chain_graph_find_webhook(struct trigger_sources *sources, const struct job *job)
{
    if (!job->spec.has_webhook && !job->spec.has_dependencies)
        return 0;
    completions_refresh(sources);
    if (!sources->completions.knows_hooked)
        find_hooked(&sources->completions, sources->jobs);
    return hash_index_get(&sources->completions.hooked, job->index);
}

void chain_graph_list_steps(struct trigger_sources *sources, const struct job *job, struct buffer *out)
{
    CLEANUP(chain_graph_deinit) struct chain_graph graph = {0};
    if (!completions_has_next_step(sources, job->name))
        return;
    chain_graph_add(&graph, job);
    chain_graph_add_later(&graph, sources);
    for (size_t i = 1; i < graph.count; i++)
        if (completions_records_unreached(sources, graph.jobs[i]))
            buffer_add_u32(out, chain_key_step(graph.jobs[i]->name));
}

// A node that has no task of `job` follows its whole run.
static bool is_retried(const struct jobs *jobs, const struct job *job, const struct ledger_root *root,
                       const struct node_id *node, int64_t valid_ms)
{
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&jobs->self->table, job->name, RUN_REQUEST_RUN, row));) {
        const struct run_request *retry = &row->body;
        if (table_run_request_is_denied(row) || retry->not_after_ms < valid_ms ||
            stamp_wall_ms(retry->stamp) <= root->pass.at_ms ||
            chain_key_tag(&retry->root) != chain_key_tag(root))
            continue;
        if (!retry->target_count || node_id_is_among(node, retry->targets, retry->target_count) ||
            !job->spec.is_per_node || !jobs_runs_on(jobs, job, node))
            return true;
    }
    return false;
}

bool chain_graph_is_reopened(const struct jobs *jobs, const struct job *job, const struct ledger_root *root,
                             const struct node_id *node, bool is_by_tasks)
{
    CLEANUP(chain_graph_deinit) struct chain_graph graph = {0};
    chain_graph_add(&graph, job);
    chain_graph_add_earlier(&graph, jobs);
    for (size_t i = is_by_tasks; i < graph.count; i++)
        if ((!is_by_tasks || graph.jobs[i]->spec.is_per_node) &&
            is_retried(jobs, graph.jobs[i], root, node, is_by_tasks ? jobs->self->wall_ms : 0))
            return true;
    return false;
}

bool chain_graph_has_clean_up(struct trigger_sources *sources, const struct job *job)
{
    CLEANUP(chain_graph_deinit) struct chain_graph graph = {0};
    char node[NAME_SIZE];
    snprintf(node, sizeof node, "%s", jobs_definition(sources->jobs, job)->node);
    chain_graph_add(&graph, job);
    chain_graph_add_later(&graph, sources);
    for (size_t i = 1; sources->self->directory.nodes.count > 1 && i < graph.count; i++) {
        const struct definition *step = jobs_definition(sources->jobs, graph.jobs[i]);
        const bool is_local = job->spec.is_per_node ? graph.jobs[i]->spec.is_per_node
                                                    : node[0] && strcmp(node, step->node) == 0;
        for (size_t k = 0; !is_local && k < step->trigger_count; k++)
            if (upstream_is_step(&step->triggers[k]) && step->triggers[k].outcome == DEFINITION_OUTCOME_ANY)
                return true;
    }
    return false;
}

int64_t chain_graph_patience_ms(const struct jobs *jobs, const struct job *job)
{
    enum { STOP_MS = 60 * 1000 };
    const struct definition *definition = jobs_definition(jobs, job);
    if (job->spec.is_per_node)
        return job->spec.has_dependencies ? completions_window_ms(jobs, job) : INT64_MAX;
    return definition->node[0] ? definition_time_limit_ms(definition) +
                                     (int64_t)definition_finally_limit_ms(definition) + STOP_MS
                               : INT64_MAX;
}

const char *chain_graph_find_old_node(const struct jobs *jobs)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));)
        if (!node->is_revoked && fleet_lacks_feature(jobs->fleet, &node->id, FEATURES_CHAINS) &&
            fleet_state_of(jobs->fleet, &node->id) != FLEET_LEFT)
            return node->name;
    return NULL;
}
