#include "node/core/job/chain_edits.h"

#include "crdt/hlc_stamp.h"
#include "node/core/job/jobs.h"
#include "node/core/job/node_chain.h"
#include "node/core/job/run_version.h"
#include "node/core/triggers/sources/upstream_fan_in.h"
#include "node/ledger/history_rows.h"
#include "proto/base/time_units.h"

#include <string.h>

static bool was_edited_since(const struct job *job, int64_t since_ms)
{
    return job->spec.schedule_version > 1 && stamp_wall_ms(job->spec.since) > since_ms;
}

// Two patterns are assumed to overlap.
static bool may_overlap(const struct definition_trigger *trigger, const char *pattern)
{
    for (size_t i = 0; strpbrk(pattern, "*?[") && i < trigger->job_count; i++)
        if (strpbrk(trigger->jobs[i], "*?["))
            return true;
    return upstream_is_named(trigger, "", pattern, false);
}

static bool has_overlapping_triggers(const struct definition *definition)
{
    const struct definition_trigger *triggers = definition->triggers;
    for (size_t i = 0; i < definition->trigger_count; i++)
        for (size_t k = 0; k < definition->trigger_count; k++)
            for (size_t n = 0; i != k && n < triggers[k].job_count; n++)
                if (may_overlap(&triggers[i], triggers[k].jobs[n]))
                    return true;
    return false;
}

bool chain_edits_may_split(const struct jobs *jobs, const struct history_item *row)
{
    CLEANUP(node_chain_deinit) struct node_chain chain = {0};
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct job *job = jobs_find_incarnation(jobs, row->job, row->incarnation);
    if (!job || !job->row || run_kind_of_key(&row->key) != RUN_EVENT ||
        hash_equal(&row->root.cause, &row->key.cause))
        return false;
    // A partition may hide an earlier edit from a node
    const int64_t since_ms = (row->root.time_ms ? row->root.time_ms : history_time_ms(row)) - DAY_MS;
    const struct definition_trigger *trigger = run_version_init_trigger(&version, jobs, job, &row->key);
    bool was_edited = was_edited_since(job, since_ms);
    if (trigger)
        node_chain_add(&chain, jobs, job, trigger, NULL);
    for (size_t i = 0; i < chain.count; i++) {
        if (has_overlapping_triggers(jobs_definition(jobs, chain.items[i])))
            return false;
        was_edited |= was_edited_since(chain.items[i], since_ms);
    }
    return was_edited && !has_overlapping_triggers(jobs_definition(jobs, job));
}
