#include "node/core/triggers/sources/retried_task.h"

#include "node/core/job/jobs.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "node/ledger/occurrence_id.h"

#include <string.h>

static bool is_retry(const struct completions_item *item)
{
    return item->occurrence.trigger == OCCURRENCE_RUN_REQUEST && !node_id_is_zero(&item->occurrence.target) &&
           !hash_equal(&item->result.root.cause, &item->occurrence.cause);
}

const struct completions_item *retried_task_find(const struct completions_view *view, size_t index)
{
    const struct completions_item *retry = view->items[index], *first = NULL;
    const struct upstream_key key = {.root = retry->result.root};
    if (!is_retry(retry))
        return NULL;
    for (size_t i = 0; i < view->count; i++) {
        const struct completions_item *item = view->items[i];
        if (!upstream_has_key(&item->result, &key) || item->result.ended_ms >= retry->result.ended_ms ||
            !node_id_equal(&item->occurrence.target, &retry->occurrence.target) ||
            strcmp(item->occurrence.job, retry->occurrence.job) != 0)
            continue;
        if (item->result.status == LEDGER_OK && is_retry(item))
            return NULL;
        if (item->result.status != LEDGER_OK && (!first || item->result.ended_ms < first->result.ended_ms))
            first = item;
    }
    return first;
}

const struct upstream_result *retried_task_origin(const struct upstream_trigger *of,
                                                  const struct completions_view *view, size_t index)
{
    const struct completions_item *repeated =
        of->trigger->outcome == DEFINITION_OUTCOME_OK ? retried_task_find(view, index) : NULL;
    return repeated ? &repeated->result : &view->results[index];
}

bool retried_task_has_triggered(const struct job *job, uint16_t trigger, const struct completions_item *item)
{
    for (size_t i = 0; is_retry(item) && i < job->attempts.count; i++) {
        const struct attempts_row *row = &job->attempts.items[i];
        if (row->key.trigger == trigger && row->attempt_count &&
            upstream_has_key(&item->result, &(struct upstream_key){.root = row->root}) &&
            attempts_first_claimed_ms(row) >= item->result.ended_ms)
            return true;
    }
    return false;
}
