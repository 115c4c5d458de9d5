// api_open_rows.c - shows in `runs` and `why` the occurrences that this node leaves open.
#include "node/core/requests/api/api.h"

#include "node/calendar/due_times.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/ledger/history_page.h"

#include <stdio.h>
#include <string.h>

// Narrows the row to the due times after the last one that has a record. Returns false if nothing is left.
static bool clip_to_unrecorded(const struct job *job, const struct history *history, int64_t since_ms,
                               struct history_item *row)
{
    int64_t after_ms = MAX_OF(row->key.due_ms, since_ms) - 1;
    for (size_t i = 0; i < history->count; i++) {
        const struct history_item *due = &history->items[i];
        if (strcmp(due->job, job->name) != 0 || !hash_equal(&due->key.cause, &row->key.cause))
            continue;
        if (!row->key.due_ms)
            return false;
        if (attempts_key_compare_series(&due->key, &row->key) == 0 && due->key.due_ms <= row->last_due_ms)
            after_ms = MAX_OF(after_ms, MAX_OF(due->key.due_ms, due->last_due_ms));
    }
    if (!row->key.due_ms)
        return row->at_ms >= since_ms;
    const struct due *trigger =
        row->key.trigger < job->trigger_count ? job->triggers[row->key.trigger].compiled : NULL;
    if (!trigger || after_ms >= row->last_due_ms || !due_next(trigger, after_ms, &row->key.due_ms))
        return false;
    row->count = due_count_between(trigger, after_ms, row->last_due_ms, UINT32_MAX, &row->last_due_ms);
    return row->count > 0;
}

static void add_rows(const struct api *api, const struct answer *answer, const struct job *job,
                     struct history *history)
{
    const int64_t since_ms = answer->page ? answer->at_ms + 1 : answer->since_ms;
    const int64_t until_ms = answer->page ? answer->page->until_ms : INT64_MAX;
    for (size_t i = 0; i < job->open->count; i++) {
        const struct open_item *item = &job->open->items[i];
        struct history_item row = {.incarnation = job->incarnation,
                                   .key = open_key(api->jobs, job, item),
                                   .last_due_ms = open_is_range(item) ? MIN_OF(item->last_ms, until_ms) : 0,
                                   .count = 1,
                                   .at_ms = item->first_ms};
        if (item->first_ms > until_ms || !clip_to_unrecorded(job, history, since_ms, &row))
            continue;
        snprintf(row.job, sizeof row.job, "%s", job->name);
        row.reason =
            base_copy_text(reason_make(REASON_MAY_HAVE_RUN, evidence_awaited_name(api->jobs, job)).packed);
        *APPEND(history->items, history->count, history->capacity) = row;
    }
}

void api_add_open_rows(const struct api *api, const struct answer *answer, struct history *history)
{
    JOBS_FOR_EACH (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        if (job->open && job->row && (!answer->job[0] || strcmp(answer->job, job->name) == 0))
            add_rows(api, answer, job, history);
    }
}
