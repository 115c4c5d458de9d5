// paged listing of a time window: runs newest first, event-log entries oldest first.
#include "node/core/requests/api/api.h"

#include "crdt/hlc_stamp.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/history_page.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

enum {
    WINDOW_RECORD_COUNT_MAX = BOUND(200, 8), // records requested from each node per page
    // Record limit used if a single millisecond has more records than a normal page
    WINDOW_RAISED_LIMIT = 10000,
    WINDOW_GROWTH = 8,
    WINDOW_PROGRESS_MS = 20 * 1000,    // between reports of progress; a client waits 60 s for a reply
    WINDOW_STEP_COUNT = BOUND(128, 2), // due times sorted or sent in one step
    WINDOW_LINE_COUNT_MAX = BOUND(500, 8),
};

// Adds records to the page: first those that the request asks for, then all of each job in
// `answer->searched`.
static void query_page(struct api *api, struct answer *answer)
{
    const struct history_page *page = answer->page;
    struct effect_query query = {.kind = EFFECT_QUERY_RUNS,
                                 .job = answer->searched[0] ? answer->searched : answer->job,
                                 .since_ms = MAX_OF(page->since_ms, history_page_cutoff_ms(page)),
                                 .until_ms = page->until_ms,
                                 .limit = page->limit,
                                 .failed = answer->failed && !answer->searched[0]};
    if (api->self->now_ms >= MAX_OF(answer->began_ms, answer->search.reported_ms) + WINDOW_PROGRESS_MS) {
        answer->search.reported_ms = api->self->now_ms;
        answer_reply(api->answers, answer->client,
                     &(struct control_reply){.kind = CONTROL_REPLY_END, .next_ms = page->until_ms});
    }
    peer_query_fleet(api->ingest, answer, &query);
}

void api_window_page(struct api *api, struct answer *answer, int64_t until_ms, uint32_t limit)
{
    history_page_free(answer->page);
    answer->page = history_page_new(answer->since_ms, until_ms, limit);
    answer->searched[0] = 0;
    query_page(api, answer);
}

void api_window(struct api *api, struct answer *answer, const struct control_request *request)
{
    int64_t until_ms = MIN_OF(request->until_ms, api->self->wall_ms);
    uint32_t limit = MIN_OF(answer->limit, (uint32_t)WINDOW_RECORD_COUNT_MAX);
    api_window_page(api, answer, until_ms, limit + 1);
}

void api_window_done(struct api *api, struct answer *answer)
{
    const struct history_page *page = answer->page;
    const struct job *job = api_find_with_offline(api, answer, answer->searched);
    if (job) {
        snprintf(answer->searched, sizeof answer->searched, "%s", job->name);
        query_page(api, answer);
        return;
    }
    if (history_page_is_crowded(page) && page->limit < WINDOW_RAISED_LIMIT) {
        uint32_t limit = MIN_OF(page->limit * WINDOW_GROWTH, (uint32_t)WINDOW_RAISED_LIMIT);
        api_window_page(api, answer, page->until_ms, limit);
        return;
    }
    // If a single millisecond has more records than the largest page can hold, mark the page as truncated.
    // The next page then skips the remaining records of that millisecond.
    answer->is_truncated |= history_page_is_crowded(page);
    answer->at_ms = history_page_cutoff_ms(page) - history_page_is_crowded(page);
    answer->next_ms = answer->at_ms >= page->since_ms ? answer->at_ms : 0;
    answer->reaches_end = answer->history_end.deleted_ms >= MAX_OF(answer->since_ms, 1);
    answer->stage = ANSWER_PAGING;
    api_window_more(api, answer);
}

static bool has_begun_by(const void *until_ms, const struct history_item *row)
{
    return !row->root.round.number || history_time_ms(row) <= *(const int64_t *)until_ms;
}

static size_t sort_bucket(struct api *api, struct answer *answer)
{
    struct history *bucket = &answer->page->buckets[answer->page->sorted_count++].rows;
    size_t count = bucket->count;
    if (answer->omits_later_rounds)
        history_keep(bucket, has_begun_by, &answer->search.until_ms);
    history_merge_rounds(bucket, UINT16_MAX);
    tally_clip(api->ingest, bucket, answer->at_ms, answer->page->until_ms);
    api_sort_history(api, answer, bucket);
    if (answer->search.filter.kind) {
        history_merge(bucket, tally_find_trigger, api->ingest);
        if (answer->search.filter.kind == RUN_FILTER_ACTIVE && answer->job[0] &&
            bucket == history_page_rows(answer->page, answer->job))
            api_add_open_rows(api, answer, bucket);
        history_sort(bucket);
    }
    return count;
}

// A search also takes the runs that a store may index under another time, and itself drops repetitions. That
// can disturb the order, on which the newest run of a node depends.
static bool is_on_page(const struct answer *answer, const struct history_item *due)
{
    if (answer->search.filter.kind > RUN_FILTER_NODE)
        return history_latest_ms(due) > answer->at_ms;
    return history_time_ms(due) <= answer->page->until_ms &&
           MAX_OF(history_time_ms(due), due->last_due_ms) > answer->at_ms;
}

void api_window_more(struct api *api, struct answer *answer)
{
    size_t count = 0;
    while (count < WINDOW_STEP_COUNT && answer->page->sorted_count < HISTORY_PAGE_BUCKETS)
        count += sort_bucket(api, answer);
    for (; count < WINDOW_STEP_COUNT; count++) {
        const struct history_item *due = history_page_next(answer->page);
        if (!due) {
            if (answer->search.filter.kind)
                api_search_page_done(api, answer);
            else
                answer_finish(api->answers, answer, 0);
            return;
        }
        if (!is_on_page(answer, due))
            continue;
        if (!answer->search.filter.kind)
            (void)api_reply_if_match(api, answer, due);
        else if (!api_search_row(api, answer, due))
            return;
    }
    answer_continue_at(api->answers, answer, api->self->now_ms + 1);
}

// --- event log ---

void api_event_log(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    uint32_t limit = answer->limit ? answer->limit : WINDOW_LINE_COUNT_MAX;
    answer->limit = MIN_OF(limit, (uint32_t)WINDOW_LINE_COUNT_MAX);
    struct effect_query query = {.kind = EFFECT_QUERY_EVENT_LOG,
                                 .job = answer->job,
                                 .since_ms = request->since_ms,
                                 .until_ms = request->until_ms,
                                 .limit = answer->limit + 1};
    peer_query_fleet(api->ingest, answer, &query);
}

// Never returns 0, so that lines of the same time stay in the order in which they were added.
static int by_time(const void *element, const void *key)
{
    const struct answer_line *a = element, *b = key;
    return (a->at_ms != b->at_ms ? a->at_ms > b->at_ms : a->stamp > b->stamp) ? 1 : -1;
}

void api_add_line(struct answer *answer, const struct answer_line *fields, const char *entry)
{
    size_t at;
    (void)sorted_find(SORTED(answer->lines, answer->line_count, by_time), fields, &at);
    *SORTED_INSERT(answer->lines, answer->line_count, answer->line_capacity, at) = *fields;
    answer->lines[at].what = base_copy_text(entry);
}

// Adds an event-log entry to the page being built, in timestamp order. Keeps the oldest `limit` entries, plus
// one that marks the start of the next page.
void api_event_log_row(struct answer *answer, const struct event_log_entry *entry)
{
    const struct answer_line line = {.at_ms = stamp_wall_ms(entry->stamp),
                                     .stamp = entry->stamp,
                                     .node = entry->node,
                                     .about = event_log_about(entry),
                                     .job = base_copy_text(entry->job)};
    api_add_line(answer, &line, entry->what);
    if (answer->line_count - 1 > answer->limit) {
        free(answer->lines[--answer->line_count].what);
        free(answer->lines[answer->line_count].job);
    }
}

void api_event_log_reply(struct api *api, const struct answer *answer, const struct answer_line *line,
                         bool is_internal)
{
    const char *about = node_id_is_zero(&line->about) ? "" : fleet_node_name(api->fleet, &line->about);
    struct control_reply reply = {.kind = CONTROL_REPLY_EVENT_LOG,
                                  .is.log_entry = {.at_ms = line->at_ms,
                                                   .stamp = line->stamp,
                                                   .node = fleet_node_name(api->fleet, &line->node),
                                                   .what = line->what,
                                                   .job = line->job ? line->job : answer->job,
                                                   .is_internal = is_internal,
                                                   .kind = event_log_kind(line->what),
                                                   .about = about}};
    answer_reply(api->answers, answer->client, &reply);
}

void api_event_log_done(struct api *api, struct answer *answer)
{
    if (answer->line_count > answer->limit) {
        int64_t last_ms = answer->lines[answer->limit].at_ms;
        answer->is_truncated = answer->lines[0].at_ms == last_ms;
        answer->next_ms = last_ms + answer->is_truncated;
    }
    for (size_t i = 0; i < MIN_OF(answer->line_count, (size_t)answer->limit); i++)
        if (!answer->next_ms || answer->lines[i].at_ms < answer->next_ms)
            api_event_log_reply(api, answer, &answer->lines[i], false);
    answer_finish(api->answers, answer, 0);
}
