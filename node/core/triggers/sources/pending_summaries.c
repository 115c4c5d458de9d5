#include "node/core/triggers/sources/pending_summaries.h"

#include "node/core/effect.h"
#include "node/core/job/event_log.h"
#include "node/core/job/job_outcomes.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

enum { GATHER_MS = 200 }; // tasks tend to end together, and one query then sees them all

void summaries_deinit(struct summaries *summaries)
{
    free(summaries->items);
    *summaries = (struct summaries){0};
}

static bool is_same_run(const struct ledger_occurrence *a, const struct ledger_occurrence *b)
{
    return a->due_ms == b->due_ms && attempts_series_overlap(a, a->due_ms, b, b->due_ms);
}

struct summaries_item *summaries_find(const struct summaries *summaries, const struct ledger_occurrence *run)
{
    for (size_t i = summaries->count; i-- > 0;) {
        struct summaries_item *item = &summaries->items[i];
        if (is_same_run(&item->run, run))
            return item;
    }
    return NULL;
}

// Returns true if a downstream job may miss a run without this one's summary. A run that has not been checked
// yet is often part of a burst of old records, so it is judged by the records that have arrived.
static bool is_needed(struct trigger_sources *sources, const struct job *job,
                      const struct summaries_item *item)
{
    const struct completions *store = &sources->completions;
    if (item->is_waiting)
        return true;
    if (!completions_is_awaited(sources, job->name, item->has_failure ? LEDGER_FAILED : LEDGER_OK))
        return false;
    for (size_t i = 0; i < store->count; i++)
        if (is_same_run(&store->items[i]->occurrence, &item->run)) // its summary
            return false;
    return true;
}

// Logs that the oldest run will get no summary from this node, and makes its job unhealthy if it needed one.
static void drop_oldest(struct trigger_sources *sources)
{
    struct summaries *summaries = &sources->summaries;
    const struct summaries_item oldest = summaries->items[0];
    struct job *job = jobs_find(sources->jobs, oldest.run.job);
    SORTED_REMOVE(summaries->items, summaries->count, 0);
    if (!job || !job->row || job->incarnation != oldest.run.incarnation ||
        !owner_is_replica(sources->jobs, job))
        return; // this node would not have written the summary
    const struct attempts_key key = attempts_key_of(&oldest.run, oldest.run.due_ms);
    const struct reason reason = reason_make(REASON_SUMMARY_DROPPED, (uint32_t)SUMMARIES_COUNT_MAX);
    event_log_write(sources->self, job, &key, reason.packed);
    if (!is_needed(sources, job, &oldest))
        return;
    outbox_notice(&sources->self->outbox, EFFECT_WARNING, "job %s: %s", job->name,
                  reason_text(reason.packed).text);
    outcomes_add_unsummarized(sources->jobs, job);
}

void summaries_note(struct trigger_sources *sources, const struct ledger_occurrence *task,
                    enum ledger_status status)
{
    struct summaries *summaries = &sources->summaries;
    const struct self *self = sources->self;
    struct ledger_occurrence run = *task;
    run.target = (struct node_id){{0}};
    struct summaries_item *item = summaries_find(summaries, &run);
    if (!item && summaries->count == SUMMARIES_COUNT_MAX)
        drop_oldest(sources);
    if (!item) {
        item = APPEND(summaries->items, summaries->count, summaries->capacity);
        *item = (struct summaries_item){.run = run, .check_ms = UINT64_MAX};
    }
    item->has_failure |= status != LEDGER_OK;
    item->noted_ms = self->now_ms;
    item->check_ms = MIN_OF(item->check_ms, self->now_ms + GATHER_MS);
    summaries->check_ms = MIN_OF(summaries->check_ms, item->check_ms);
}

void summaries_remove(struct summaries *summaries, const struct ledger_occurrence *run)
{
    const struct summaries_item *item = summaries_find(summaries, run);
    if (item)
        SORTED_REMOVE(summaries->items, summaries->count, (size_t)(item - summaries->items));
}
