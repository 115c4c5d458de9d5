#include "node/core/triggers/sources/pending_summaries.h"

#include "crdt/hlc_stamp.h"
#include "crdt/table_job_merge.h"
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
#include <string.h>

enum {
    GATHER_MS = 200,              // tasks tend to end together, and one query then sees them all
    REPORT_MS = 24 * 3600 * 1000, // how long a run that was given up is reported
};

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

static bool has_summary(const struct completions *store, const struct summaries_item *item)
{
    for (size_t i = 0; i < store->count; i++)
        if (is_same_run(&store->items[i]->occurrence, &item->run))
            return true;
    return false;
}

// Returns true if a downstream job may miss a run without this one's summary. A run that has not been checked
// yet is often part of a burst of old records, so it is judged by the records that have arrived.
static bool is_needed(struct trigger_sources *sources, const struct job *job,
                      const struct summaries_item *item)
{
    return !has_summary(&sources->completions, item) &&
           (item->is_waiting ||
            completions_is_awaited(sources, job->name, item->has_failure ? LEDGER_FAILED : LEDGER_OK));
}

static struct reason explain(enum reason_code why)
{
    return why == REASON_SUMMARY_DROPPED ? reason_make(why, (uint32_t)SUMMARIES_COUNT_MAX) : reason_make(why);
}

void summaries_give_up(struct trigger_sources *sources, const struct summaries_item *item,
                       enum reason_code why)
{
    struct job *job = jobs_find(sources->jobs, item->run.job);
    // A run that is waiting was checked by a replica. Any other may concern a node that writes no summaries.
    if (!job || !job->row || job->incarnation != item->run.incarnation ||
        !(item->is_waiting || owner_is_replica(sources->jobs, job)))
        return;
    const struct attempts_key key = attempts_key_of(&item->run, item->run.due_ms);
    const struct reason reason = explain(why);
    const bool is_lost = is_needed(sources, job, item);
    if (is_lost || why == REASON_SUMMARY_DROPPED)
        event_log_write(sources->self, job, &key, reason.packed);
    if (!is_lost)
        return;
    outbox_notice(&sources->self->outbox, EFFECT_WARNING, "job %s: %s", job->name,
                  reason_text(reason.packed).text);
    outcomes_add_unsummarized(sources->jobs, job, why);
}

int64_t summaries_find_problem(const struct trigger_sources *sources, const struct job *job,
                               struct reason *ret)
{
    const int64_t at_ms = job->outcomes.unsummarized_ms;
    if (at_ms > sources->self->wall_ms - REPORT_MS && at_ms > stamp_wall_ms(job->row->active->stamp)) {
        *ret = explain(job->outcomes.unsummarized_why);
        return at_ms;
    }
    for (size_t i = 0; job->spec.is_per_node && i < sources->summaries.count; i++) {
        const struct summaries_item *item = &sources->summaries.items[i];
        if (item->is_late && item->run.incarnation == job->incarnation &&
            strcmp(item->run.job, job->name) == 0 && !has_summary(&sources->completions, item)) {
            *ret = reason_make(REASON_SUMMARY_AWAITS_NODE);
            return item->succeeded_ms;
        }
    }
    return 0;
}

void summaries_note(struct trigger_sources *sources, const struct ledger_occurrence *task,
                    enum ledger_status status)
{
    struct summaries *summaries = &sources->summaries;
    const struct self *self = sources->self;
    struct ledger_occurrence run = *task;
    run.target = (struct node_id){{0}};
    struct summaries_item *item = summaries_find(summaries, &run);
    if (!item && summaries->count == SUMMARIES_COUNT_MAX) {
        summaries_give_up(sources, &summaries->items[0], REASON_SUMMARY_DROPPED);
        SORTED_REMOVE(summaries->items, summaries->count, 0);
    }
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
