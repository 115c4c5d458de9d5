#include "node/core/triggers/sources/pending_summaries.h"

#include "node/core/effect.h"
#include "node/core/job/job_outcomes.h"
#include "node/core/job/jobs.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

enum { GATHER_MS = 200 }; // tasks tend to end together, and one query then sees them all

void summaries_deinit(struct summaries *summaries)
{
    free(summaries->items);
    *summaries = (struct summaries){0};
}

struct summaries_item *summaries_find(const struct summaries *summaries, const struct ledger_occurrence *run)
{
    for (size_t i = summaries->count; i-- > 0;) {
        struct summaries_item *item = &summaries->items[i];
        if (item->run.due_ms == run->due_ms &&
            attempts_series_overlap(&item->run, run->due_ms, run, run->due_ms))
            return item;
    }
    return NULL;
}

// A run that has not been checked yet is part of a burst of old records, and as a rule was settled long ago.
static void drop_oldest(struct summaries *summaries, struct jobs *jobs)
{
    const struct summaries_item *oldest = summaries->items;
    struct job *job = jobs_find(jobs, oldest->run.job);
    outbox_notice(
        &jobs->self->outbox, EFFECT_WARNING, "job %s: %s", oldest->run.job,
        reason_text(reason_make(REASON_SUMMARY_DROPPED, (uint32_t)SUMMARIES_COUNT_MAX).packed).text);
    if (job && oldest->is_waiting)
        outcomes_add_unsummarized(jobs, job);
    SORTED_REMOVE(summaries->items, summaries->count, 0);
}

void summaries_note(struct summaries *summaries, struct jobs *jobs, const struct ledger_occurrence *task)
{
    const struct self *self = jobs->self;
    struct ledger_occurrence run = *task;
    run.target = (struct node_id){{0}};
    struct summaries_item *item = summaries_find(summaries, &run);
    if (!item && summaries->count == SUMMARIES_COUNT_MAX)
        drop_oldest(summaries, jobs);
    if (!item) {
        item = APPEND(summaries->items, summaries->count, summaries->capacity);
        *item = (struct summaries_item){.run = run, .check_ms = UINT64_MAX};
    }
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
