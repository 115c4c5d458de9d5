// run_origin.c - finds where a node's chain of tasks began, which decides the nodes of a dependent run.
#include "node/core/jobs/job/run_record.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/sorted_array.h"
#include "proto/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct walk { // a breadth-first search
    const struct jobs *jobs;
    const struct node_id *node;
    const struct job **queue; // owned
    size_t count, capacity;
    int64_t changed_ms;
    size_t match_count; // names that have been compared with a pattern
};

// Every run of a dependent job may need a walk. One that takes more than this has an unknown result.
enum { MATCH_COUNT_MAX = 4096 };

static void visit(struct walk *walk, const struct job *job)
{
    for (size_t i = 0; i < walk->count; i++)
        if (walk->queue[i] == job)
            return;
    const struct definition *step = job && job->row ? jobs_definition(walk->jobs, job) : NULL;
    walk->changed_ms =
        MAX_OF(walk->changed_ms, step ? stamp_wall_ms(MAX_OF(step->since, step->nodes_since)) : INT64_MAX);
    if (step && job->spec.is_per_node && jobs_runs_on(walk->jobs, job, walk->node))
        *APPEND(walk->queue, walk->count, walk->capacity) = job;
}

// Only the names that begin like the pattern are compared with it.
static void visit_matches(struct walk *walk, const struct job *downstream, const char *pattern)
{
    const struct jobs *jobs = walk->jobs;
    char prefix[NAME_JOB_SIZE];
    snprintf(prefix, sizeof prefix, "%.*s", (int)strcspn(pattern, "*?"), pattern);
    for (size_t i = jobs_count_up_to(jobs, prefix) - (jobs_find(jobs, prefix) != NULL);
         i < jobs->count && text_starts_with(jobs->items[i]->name, prefix); i++) {
        const struct job *job = jobs->items[i];
        if (++walk->match_count > MATCH_COUNT_MAX) {
            walk->changed_ms = INT64_MAX;
            return;
        }
        if (job != downstream && upstream_matches(pattern, job->name, job->spec.is_hook))
            visit(walk, job);
    }
}

static void visit_upstream(struct walk *walk, const struct job *job, const struct definition_trigger *trigger)
{
    for (size_t i = 0; i < trigger->job_count; i++)
        if (!strpbrk(trigger->jobs[i], "*?"))
            visit(walk, jobs_find(walk->jobs, trigger->jobs[i]));
    for (size_t i = 0; i < trigger->job_count; i++)
        if (strpbrk(trigger->jobs[i], "*?"))
            visit_matches(walk, job, trigger->jobs[i]);
}

struct run_origin run_record_find_origin(const struct jobs *jobs, const struct job *job,
                                         const struct definition_trigger *trigger, const struct node_id *node,
                                         const struct job *wanted)
{
    struct walk walk = {jobs, .node = node};
    const struct job *origin = NULL;
    visit_upstream(&walk, job, trigger);
    for (size_t next = 0; !origin && next < walk.count; next++) {
        const struct definition *step = jobs_definition(jobs, walk.queue[next]);
        if (wanted ? walk.queue[next] == wanted : due_has_local_cause(step))
            origin = walk.queue[next];
        for (size_t i = 0; i < step->trigger_count; i++)
            visit_upstream(&walk, walk.queue[next], &step->triggers[i]);
    }
    free(walk.queue);
    return (struct run_origin){origin, walk.changed_ms};
}
