#include "node/core/jobs/causes/local_cause.h"

#include "node/calendar/due_times.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/node_chain.h"
#include "proto/record/definition.h"

const struct job *local_cause_find_origin(const struct jobs *jobs, const struct job *job,
                                          const struct definition_trigger *trigger,
                                          const struct node_id *node)
{
    CLEANUP(node_chain_deinit) struct node_chain chain = {0};
    node_chain_add(&chain, jobs, job, trigger, node);
    for (size_t i = 0; i < chain.count; i++) {
        const struct definition *definition = jobs_definition(jobs, chain.items[i]);
        if (due_count_kind(definition, DEFINITION_FILE) || due_count_kind(definition, DEFINITION_STREAM) ||
            due_count_kind(definition, DEFINITION_BOOT))
            return chain.items[i];
    }
    return NULL;
}

bool local_cause_has_task(const struct job *origin, const struct hash *cause, const struct node_id *node)
{
    for (uint16_t i = 0; i < origin->trigger_count; i++) {
        const struct attempts_key key = {.schedule_version = origin->triggers[i].schedule_version,
                                         .trigger = i,
                                         .target = *node,
                                         .cause = *cause};
        if (attempts_is_known(&origin->attempts, &key))
            return true;
    }
    return false;
}
