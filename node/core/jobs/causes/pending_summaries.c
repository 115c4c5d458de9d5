#include "node/core/jobs/causes/pending_summaries.h"

#include "crdt/hlc_stamp.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/row_accessors.h"

#include <stdio.h>
#include <string.h>

enum {
    GATHER_MS = 200,              // tasks tend to end together, and one query then sees them all
    REPORT_MS = 24 * 3600 * 1000, // how long a run that was given up is reported
};

static bool is_same_run(const struct ledger_occurrence *a, const struct ledger_occurrence *b)
{
    return a->due_ms == b->due_ms && attempts_series_overlap(a, a->due_ms, b, b->due_ms);
}

static bool has_summary(const struct completions *store, const struct inquiry *inquiry)
{
    for (size_t i = 0; i < store->count; i++)
        if (is_same_run(&store->items[i]->occurrence, &inquiry->subject))
            return true;
    return false;
}

// Returns true if a downstream job may miss a run without this one's summary. A run that has not been checked
// yet is often part of a burst of old records, so it is judged by the records that have arrived.
static bool is_needed(struct trigger_sources *sources, const struct job *job, const struct inquiry *inquiry)
{
    const struct summaries_item *item = inquiry->detail;
    return !has_summary(&sources->completions, inquiry) &&
           (item->is_waiting ||
            completions_is_awaited(sources, job->name, item->has_failure ? LEDGER_FAILED : LEDGER_OK));
}

// Keeps the report through a restart, since the run's records are soon pruned.
static void store_report(struct self *self, const struct job *job, const char *reason)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    char key[sizeof SUMMARIES_META_PREFIX + NAME_JOB_SIZE];
    snprintf(key, sizeof key, SUMMARIES_META_PREFIX "%s", job->name);
    buffer_add_u64(&value, (uint64_t)self->wall_ms);
    buffer_add(&value, reason, strlen(reason) + 1);
    outbox_write_meta(&self->outbox, key, buffer_view(&value));
}

void summaries_give_up(struct trigger_sources *sources, const struct inquiry *inquiry, enum reason_code why)
{
    const struct summaries_item *item = inquiry->detail;
    struct job *job =
        jobs_find_incarnation(sources->jobs, inquiry->subject.job, inquiry->subject.incarnation);
    // A run that is waiting was checked by a replica. Any other may concern a node that writes no summaries.
    if (!job || !job->row || !(item->is_waiting || owner_is_replica(sources->jobs, job)))
        return;
    const struct attempts_key key = attempts_key_of(&inquiry->subject, inquiry->subject.due_ms);
    if (!is_needed(sources, job, inquiry))
        return;
    event_log_announce(sources->self, EFFECT_WARNING, job, &key, reason_make(why).packed);
    outcomes_add_unsummarized(job, why, sources->self->wall_ms);
    store_report(sources->self, job, reason_make(why).packed);
}

void summaries_load(struct trigger_sources *sources, const char *key, struct bytes value)
{
    struct job *job = jobs_find(sources->jobs, key + strlen(SUMMARIES_META_PREFIX));
    struct reader reader = reader_of(value);
    const int64_t at_ms = (int64_t)reader_u64(&reader);
    const bool has_reason = !reader.failed && memchr(reader.rest.data, '\0', reader.rest.size);
    if (job && has_reason && at_ms > sources->self->wall_ms - REPORT_MS)
        outcomes_add_unsummarized(job, reason_code((const char *)reader.rest.data), at_ms);
    else
        outbox_write_meta(&sources->self->outbox, key, (struct bytes){0});
}

int64_t summaries_find_problem(const struct trigger_sources *sources, const struct job *job,
                               struct reason *ret)
{
    const int64_t at_ms = outcomes_of(job)->unsummarized_ms;
    if (at_ms > sources->self->wall_ms - REPORT_MS && at_ms > stamp_wall_ms(job->row->active->stamp)) {
        *ret = reason_make(outcomes_of(job)->unsummarized_why);
        return at_ms;
    }
    for (const struct inquiry *inquiry = NULL;
         job->spec.is_per_node &&
         (inquiry = inquiry_next(sources->self, INQUIRY_SUMMARY, job->name, inquiry));) {
        const struct summaries_item *item = inquiry->detail;
        if (item->is_late && inquiry->subject.incarnation == job->incarnation && !item->is_done &&
            !has_summary(&sources->completions, inquiry)) {
            *ret = reason_make(REASON_SUMMARY_AWAITS_NODE);
            return item->ended_ms;
        }
    }
    return 0;
}

struct summaries_item *summaries_open(struct self *self, struct ledger_occurrence run)
{
    run.target = (struct node_id){{0}};
    return inquiry_open(self, INQUIRY_SUMMARY, &run, GATHER_MS, sizeof(struct summaries_item))->detail;
}

bool summaries_has_room(const struct self *self, const char *job)
{
    const struct inquiry *inquiry = NULL;
    for (size_t count = 0; count < SUMMARIES_JOB_COUNT; count++)
        if (self->inquiries.queues[INQUIRY_SUMMARY].count < SUMMARIES_COUNT_MAX ||
            !(inquiry = inquiry_next(self, INQUIRY_SUMMARY, job, inquiry)))
            return true;
    return false;
}

void summaries_note(struct trigger_sources *sources, const struct event_row *row)
{
    const struct ledger_occurrence *task = row_occurrence(row);
    struct self *self = sources->self;
    struct ledger_occurrence run = *task;
    run.target = (struct node_id){{0}};
    if (summaries_has_room(self, task->job) || inquiry_find(self, INQUIRY_SUMMARY, &run)) {
        struct summaries_item *item = summaries_open(self, run);
        item->has_failure |= row_status(row) != LEDGER_OK;
        item->round = *row_round(row);
        return;
    }
    const struct ledger_occurrence subject = inquiry_about(task->job);
    struct summaries_search *search =
        inquiry_open(self, INQUIRY_SUMMARY_SEARCH, &subject, GATHER_MS, sizeof *search)->detail;
    const int64_t since_ms = row_round(row)->number ? row_round(row)->time_ms
                             : task->due_ms         ? task->due_ms
                                                    : self->wall_ms - SUMMARIES_EXPIRY_MS;
    search->next_since_ms = search->next_since_ms ? MIN_OF(search->next_since_ms, since_ms) : since_ms;
}
