#include "node/cli/validate/dependency_cycle.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "crdt/voter_list.h"
#include "node/calendar/due_times.h"
#include "node/cli/client/job_view.h"
#include "node/cli/output/print.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/guarantee.h"
#include "proto/base/typo_suggestion.h"

enum { GUESS_COUNT_MAX = 256 }; // at most this many job names are compared to suggest a fix for a typo

static int compare(const struct tree_node *node, const void *name)
{
    return strcmp(((const struct cycle_job *)(const void *)node)->name, name);
}

static struct cycle_job *find(const struct cycle *cycle, const char *name)
{
    return tree_find(&cycle->jobs, name);
}

// Returns the job after `job` in name order (the first job if `job` is NULL), or NULL at the end.
static struct cycle_job *next_job(const struct cycle *cycle, const struct cycle_job *job)
{
    return job ? tree_find_after(&cycle->jobs, job->name) : tree_find_first(&cycle->jobs);
}

static void job_free(struct cycle_job *job)
{
    buffer_deinit(&job->patterns);
    buffer_deinit(&job->old_patterns);
    free(job);
}

void cycle_deinit(struct cycle *cycle)
{
    while (cycle->jobs.count)
        job_free(tree_pop_any(&cycle->jobs));
    *cycle = (struct cycle){0};
}

static struct cycle_job *find_or_add(struct cycle *cycle, const char *name)
{
    struct cycle_job *job = find(cycle, name);
    if (job)
        return job;
    job = base_alloc(1, sizeof *job);
    snprintf(job->name, NAME_JOB_SIZE, "%s", name);
    cycle->jobs.compare = compare;
    tree_add(&cycle->jobs, &job->by_name, job->name);
    return job;
}

static const char *find_undated_kind(const struct definition *definition)
{
    const char *kind = NULL;
    for (size_t i = 0; !kind && i < definition->trigger_count; i++)
        kind = guarantee_undated_kind(&definition->triggers[i]);
    return kind;
}

void cycle_add(struct cycle *cycle, const struct definition *definition)
{
    char name[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, name);
    struct cycle_job *job = find_or_add(cycle, name);
    // A job that ceases to be a hook gains downstream jobs, so any of its dependencies may close a new cycle.
    if (job->is_stored && (!job->is_hook || upstream_is_hook(definition)))
        buffer_add(&job->old_patterns, job->patterns.data, job->patterns.size);
    buffer_clear(&job->patterns);
    job->is_hook = upstream_is_hook(definition);
    job->is_at_most_once = definition->guarantee == DEFINITION_AT_MOST_ONCE;
    job->is_stored = job->is_foreign = false;
    job->undated_kind = find_undated_kind(definition);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
            buffer_add(&job->patterns, trigger->jobs[k], strlen(trigger->jobs[k]) + 1);
    }
}

void cycle_remove(struct cycle *cycle, const char *job)
{
    struct cycle_job *removed = tree_remove(&cycle->jobs, job);
    if (removed)
        job_free(removed);
}

// Iterates over the name patterns of the jobs that `job` depends on. Returns the pattern after `last` (the
// first if `last` is NULL), or NULL at the end.
static const char *next_pattern(const struct cycle_job *job, const char *last)
{
    const char *first = (const char *)job->patterns.data;
    const char *next = last ? last + strlen(last) + 1 : first;
    return job->patterns.size && next < first + job->patterns.size ? next : NULL;
}

static bool is_name(const char *pattern)
{
    return !strpbrk(pattern, "*?");
}

// Formats the cycle as "a -> b -> a" by following the `back` pointers from `start`.
static void format_cycle(const struct cycle_job *start, char text[CYCLE_TEXT_SIZE])
{
    const struct cycle_job *at = start;
    size_t used = 0;
    do {
        used += (size_t)snprintf(text + used, CYCLE_TEXT_SIZE - used, "%s -> ", name_short_job(at->name));
        at = at->back;
    } while (at != start && used < CYCLE_TEXT_SIZE - NAME_JOB_SIZE - 16);
    snprintf(text + used, CYCLE_TEXT_SIZE - used, "%s%s", at == start ? "" : "... -> ",
             name_short_job(start->name));
}

struct walk {
    struct cycle *cycle;
    struct cycle_job *start, *last; // `last` is the tail of the search queue
};

// Queues `upstream`, a dependency of `job`, unless it was visited already. Returns true if it is the start
// job, which closes a cycle.
static bool visit(struct walk *walk, struct cycle_job *job, struct cycle_job *upstream)
{
    if (!upstream || upstream->search == walk->cycle->searches)
        return false;
    upstream->search = walk->cycle->searches;
    upstream->back = job;
    walk->last->queued = upstream;
    upstream->queued = NULL;
    walk->last = upstream;
    return upstream == walk->start;
}

// Visits every job that matches `pattern`. A plain name is looked up directly, because there may be 100,000
// jobs.
static bool visit_pattern(struct walk *walk, struct cycle_job *job, const char *pattern)
{
    if (is_name(pattern))
        return visit(walk, job, find(walk->cycle, pattern));
    for (struct cycle_job *other = NULL; (other = next_job(walk->cycle, other));)
        if (other != job && upstream_matches(pattern, other->name, other->is_hook) && visit(walk, job, other))
            return true;
    return false;
}

static bool is_old(const struct cycle_job *job, const char *pattern)
{
    const char *old = (const char *)job->old_patterns.data;
    for (size_t at = 0; at < job->old_patterns.size; at += strlen(old + at) + 1)
        if (strcmp(old + at, pattern) == 0)
            return true;
    return false;
}

enum goal { FIND_NEW_CYCLE, QUEUE_ALL_UPSTREAMS };

// Returns true if it finds a cycle. The search is breadth-first, so that is a shortest one.
static bool search(struct cycle *cycle, struct cycle_job *start, enum goal goal)
{
    struct walk walk = {cycle, start, start};
    cycle->searches++;
    start->queued = NULL;
    if (goal == QUEUE_ALL_UPSTREAMS)
        start->search = cycle->searches;
    for (struct cycle_job *at = start; at; at = at->queued)
        for (const char *pattern = NULL; (pattern = next_pattern(at, pattern));)
            if (!(goal == FIND_NEW_CYCLE && at == start && is_old(at, pattern)) &&
                visit_pattern(&walk, at, pattern))
                return true;
    return false;
}

bool cycle_find(struct cycle *cycle, const char *job, char ret_text[CYCLE_TEXT_SIZE])
{
    struct cycle_job *start = find(cycle, job);
    if (!start || !search(cycle, start, FIND_NEW_CYCLE))
        return false;
    format_cycle(start, ret_text);
    return true;
}

bool cycle_find_any(struct cycle *cycle, const char **ret_job, char ret_text[CYCLE_TEXT_SIZE])
{
    for (const struct cycle_job *job = NULL; (job = next_job(cycle, job));)
        if (cycle_find(cycle, job->name, ret_text)) {
            *ret_job = job->name;
            return true;
        }
    return false;
}

// Returns true if the command changes a job on the path of the last search from `start` to `upstream`.
static bool is_path_changed(const struct cycle_job *start, const struct cycle_job *upstream)
{
    while (upstream != start && upstream->is_stored)
        upstream = upstream->back;
    return !upstream->is_stored;
}

// Returns true if a foreign job is on that path. Its key could have put it there to block the user's edits.
static bool is_path_foreign(const struct cycle_job *start, const struct cycle_job *upstream)
{
    while (upstream != start && !upstream->is_foreign)
        upstream = upstream->back;
    return upstream->is_foreign;
}

int cycle_check_guarantees(struct cycle *cycle)
{
    int status = COMMAND_DONE;
    for (struct cycle_job *job = NULL; (job = next_job(cycle, job));) {
        if (!job->is_at_most_once)
            continue;
        search(cycle, job, QUEUE_ALL_UPSTREAMS);
        for (const struct cycle_job *upstream = job->queued; upstream; upstream = upstream->queued) {
            if (!upstream->undated_kind || !is_path_changed(job, upstream))
                continue;
            print_notice(
                "at-most-once job %s cannot depend on %s, whose %s trigger has no time that all nodes "
                "agree on; let that job emit an event instead",
                name_short_job(job->name), name_short_job(upstream->name), upstream->undated_kind);
            status = is_path_foreign(job, upstream) ? status : COMMAND_FAILED;
        }
    }
    return status;
}

bool cycle_needs_table(const struct session *session, const struct definition *definition)
{
    return due_count_kind(definition, DEFINITION_AFTER) > 0 ||
           (find_undated_kind(definition) && voter_list_current(&session->trust.log).count);
}

struct table_reader {
    struct cycle *cycle;
    const struct session *session;
};

static int add_view(void *context, const struct job_view *view)
{
    const struct table_reader *reader = context;
    const struct node_id *signer = &view->signed_.signer_id;
    const struct scope *scope = permission_find_scope(&reader->session->trust.log, signer);
    const struct authority_log_operator *user = reader->session->signer.operator_;
    struct definition definition = view->signed_.definition;
    if (view->signed_.permission != PERMISSION_GRANTED) // nothing triggers it, so it is no veto either
        definition.trigger_count = 0;
    cycle_add(reader->cycle, &definition);
    struct cycle_job *job = find_or_add(reader->cycle, view->job);
    job->is_stored = true;
    job->is_foreign = (!scope || scope_limits_jobs(scope)) && !(user && node_id_equal(&user->id, signer));
    job->is_at_most_once &= !job->is_foreign; // its guarantee is no veto on the jobs of others
    return COMMAND_DONE;
}

int cycle_add_table(struct cycle *cycle, struct session *session)
{
    return job_view_each(&session->client, &session->trust, add_view, &(struct table_reader){cycle, session});
}

int cycle_refuse(const char *job, const char *path)
{
    return print_failure("%s would depend on itself: %s; remove one of these dependencies",
                         name_short_job(job), path);
}

static void notice_missing(const struct cycle *cycle, const struct cycle_job *job, const char *missing)
{
    struct typo typo = {.typed = name_short_job(missing)};
    size_t count = 0;
    for (const struct cycle_job *other = NULL; count++ < GUESS_COUNT_MAX && (other = next_job(cycle, other));)
        if (other != job)
            typo_offer(&typo, name_short_job(other->name));
    print_notice("%s depends on %s, but there is no such job yet%s%s", name_short_job(job->name), typo.typed,
                 typo.meant[0] ? "; " : "", typo_hint(&typo, "").text);
}

void cycle_notice_missing(const struct cycle *cycle, const char *job)
{
    const struct cycle_job *found = find(cycle, job);
    for (const char *pattern = NULL; found && (pattern = next_pattern(found, pattern));)
        if (is_name(pattern) && !find(cycle, pattern))
            notice_missing(cycle, found, pattern);
}

int cycle_check(struct session *session, const struct definition *definition)
{
    CLEANUP(cycle_deinit) struct cycle cycle = {0};
    char name[NAME_JOB_SIZE], path[CYCLE_TEXT_SIZE];
    if (!cycle_needs_table(session, definition))
        return COMMAND_DONE;
    name_join_job(definition->namespace_name, definition->name, name);
    RETURN_IF_ERROR(cycle_add_table(&cycle, session));
    cycle_add(&cycle, definition);
    if (cycle_find(&cycle, name, path))
        return cycle_refuse(name, path);
    if (!session->client.is_own_only)
        cycle_notice_missing(&cycle, name);
    return cycle_check_guarantees(&cycle);
}
