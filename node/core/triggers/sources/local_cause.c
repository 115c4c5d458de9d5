#include "node/core/triggers/sources/local_cause.h"

#include "node/core/job/jobs.h"
#include "proto/record/definition.h"

enum { UPSTREAM_SEARCH_MAX = BOUND(8, 2) }; // upstream jobs examined per call

const struct job *local_cause_find_origin(const struct jobs *jobs, const struct definition_trigger *trigger,
                                          const struct node_id *node)
{
    const struct job *upstream[UPSTREAM_SEARCH_MAX] = {0};
    size_t count = 0;
    const struct definition_trigger *triggers = trigger;
    for (size_t trigger_count = 1, next = 0;; next++) {
        for (const struct definition_trigger *each = triggers; each < triggers + trigger_count; each++) {
            if (next && (each->kind == DEFINITION_FILE || each->kind == DEFINITION_STREAM ||
                         each->kind == DEFINITION_BOOT))
                return upstream[next - 1];
            for (size_t i = 0; each->kind == DEFINITION_AFTER && i < each->job_count; i++) {
                const struct job *job = jobs_find(jobs, each->jobs[i]);
                if (count < UPSTREAM_SEARCH_MAX && job && job->row && job->spec.is_per_node &&
                    jobs_runs_on(jobs, job, node))
                    upstream[count++] = job;
            }
        }
        if (next == count)
            return NULL;
        const struct definition *definition = jobs_definition(jobs, upstream[next]);
        triggers = definition->triggers;
        trigger_count = definition->trigger_count;
    }
}

bool local_cause_has_task(const struct job *origin, const struct hash *cause, const struct node_id *node)
{
    struct attempts_key key = {
        .schedule_version = origin->spec.schedule_version, .target = *node, .cause = *cause};
    for (; key.trigger < origin->trigger_count; key.trigger++)
        if (attempts_find(&origin->attempts, &key))
            return true;
    return false;
}
