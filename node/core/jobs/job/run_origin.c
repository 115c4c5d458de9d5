// run_origin.c - finds where a node's chain of tasks began, which decides the nodes of a dependent run.
#include "node/core/jobs/job/run_record.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct walk { // a breadth-first search
    const struct jobs *jobs;
    const struct node_id *node;
    const struct job **queue; // owned
    size_t count, capacity;
    int64_t changed_ms;
};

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

static void visit_upstream(struct walk *walk, const struct job *job, const struct definition_trigger *trigger)
{
    const struct jobs *jobs = walk->jobs;
    for (size_t i = 0; i < trigger->job_count; i++) {
        const bool is_pattern = strpbrk(trigger->jobs[i], "*?") != NULL;
        if (!is_pattern)
            visit(walk, jobs_find(jobs, trigger->jobs[i]));
        for (size_t k = 0; is_pattern && k < jobs->count; k++)
            if (upstream_is_named(trigger, job->name, jobs->items[k]->name, jobs->items[k]->spec.is_hook))
                visit(walk, jobs->items[k]);
    }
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
