#include "node/core/jobs/causes/retried_task.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/state/query_id.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/change_records.h"

#include <string.h>

static bool is_retry(const struct completions_item *item)
{
    return item->occurrence.trigger == OCCURRENCE_RUN_REQUEST && completions_is_per_node(item) &&
           !hash_equal(&item->result.root.cause, &item->occurrence.cause);
}

// Returns true if the `earlier` retry ran on every node that `retry` names. For a task, only its own node
// counts.
static bool covers(const struct jobs *jobs, const struct completions_item *earlier,
                   const struct completions_item *retry)
{
    const struct attempts_key earlier_key = attempts_key_of(&earlier->occurrence, 0),
                              key = attempts_key_of(&retry->occurrence, 0);
    const struct run_request *request = retry->is_summary ? placement_find_request(jobs, &key) : NULL;
    for (size_t i = 0; request && i < request->target_count; i++)
        if (!placement_allows(jobs, &earlier_key, &request->targets[i]))
            return false;
    return true;
}

const struct completions_item *retried_task_find(const struct completions_view *view, size_t index)
{
    const struct completions_item *retry = view->items[index], *first = NULL;
    const struct upstream_key key = {.root = retry->result.root};
    if (!view->is_per_node || !is_retry(retry))
        return NULL;
    for (size_t i = 0; i < view->count; i++) {
        const struct completions_item *item = view->items[i];
        if (item->is_summary != retry->is_summary || !upstream_has_key(&item->result, &key) ||
            item->result.ended_ms >= retry->result.ended_ms ||
            !node_id_equal(&item->occurrence.target, &retry->occurrence.target) ||
            strcmp(item->occurrence.job, retry->occurrence.job) != 0)
            continue;
        if (item->result.status == LEDGER_OK && is_retry(item) && covers(view->jobs, item, retry))
            return NULL;
        if (item->result.status != LEDGER_OK && (!first || item->result.ended_ms < first->result.ended_ms))
            first = item;
    }
    return first;
}

const struct completions_item *retried_task_origin(const struct upstream_trigger *of,
                                                   const struct completions_view *view, size_t index)
{
    const struct completions_item *repeated =
        of->trigger->outcome == DEFINITION_OUTCOME_OK ? retried_task_find(view, index) : NULL;
    return repeated ? repeated : view->items[index];
}

bool retried_task_has_triggered(const struct job *job, uint16_t trigger, const struct completions_item *item)
{
    for (size_t i = 0; job->spec.is_per_node && is_retry(item) && i < job->attempts.count; i++) {
        const struct attempts_row *row = &job->attempts.items[i];
        if (row->key.trigger == trigger && row->attempt_count &&
            upstream_has_key(&item->result, &(struct upstream_key){.root = row->root}) &&
            attempts_first_claimed_ms(row) >= item->result.ended_ms)
            return true;
    }
    return false;
}

bool retried_task_recall(struct trigger_sources *sources)
{
    struct completions *store = &sources->completions;
    size_t at = store->count;
    while (at && store->items[at - 1]->serial > store->recalled)
        at--;
    for (; at < store->count && ledger_root_is_zero(&store->recalling); at++) {
        const struct completions_item *item = store->items[at];
        store->recalled = item->serial;
        if (!is_retry(item) || item->is_recalled)
            continue;
        store->recalling = item->result.root;
        outbox_query(&sources->self->outbox,
                     &(struct effect_query){.query = query_id_new(sources->self, QUERY_RETRY),
                                            .kind = EFFECT_QUERY_ROOT,
                                            .job = item->occurrence.job,
                                            .target = item->occurrence.target,
                                            .root_ms = item->result.root.time_ms,
                                            .since_ms = item->result.root.time_ms});
    }
    return ledger_root_is_zero(&store->recalling);
}

bool retried_task_wants(const struct trigger_sources *sources, const struct event_row *row)
{
    return upstream_has_key(&(struct upstream_result){.root = row_root(row)},
                            &(struct upstream_key){.root = sources->completions.recalling});
}

void retried_task_rows_done(struct trigger_sources *sources)
{
    sources->completions.recalling = (struct ledger_root){0};
}
