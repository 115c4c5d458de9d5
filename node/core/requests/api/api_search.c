// api_search.c - searches the whole history for the newest runs that match a filter.
//
// Pages (api_window_paging.c) alternate with seeks (proto/peer/run_filter.h), which jump over the runs that
// cannot match. The pages grow while the seeks gain little, as they do with a node that knows no filters.
#include "node/core/requests/api/api.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/history_page.h"

#include <string.h>

enum {
    PAGE_LIMIT_MIN = BOUND(256, 4),
    PAGE_LIMIT_MAX = BOUND(4096, 8),
};

bool api_search(struct api *api, struct answer *answer, const struct control_request *request)
{
    struct run_filter *filter = &answer->search.filter;
    if (request->run[0])
        return false;
    if (request->unfinished)
        filter->kind = RUN_FILTER_UNFINISHED;
    else if (request->root_ms || request->root_end_ms)
        *filter = (struct run_filter){.kind = RUN_FILTER_ROOT,
                                      .value = request->root_ms,
                                      .last = MAX_OF(request->root_ms, request->root_end_ms - 1)};
    else if (request->active_ms)
        *filter = (struct run_filter){.kind = RUN_FILTER_ACTIVE, .value = request->active_ms};
    else if (request->duplicates)
        filter->kind = RUN_FILTER_DUPLICATES;
    else if (answer->node[0] && fleet_find_node(api->fleet, request->node, &filter->node))
        filter->kind = RUN_FILTER_NODE;
    else if (request->kind == CONTROL_RUNS && hash_is_zero(&request->cause) &&
             api_find_with_offline(api, answer, ""))
        filter->kind = RUN_FILTER_IRREGULAR;
    else
        return false;
    answer->search.until_ms = request->at_ms ? request->at_ms : api->self->wall_ms;
    api_window_page(api, answer, answer->search.until_ms, PAGE_LIMIT_MIN);
    return true;
}

// Ends a search that has covered the time from `from_ms` on.
static void finish(struct api *api, struct answer *answer, int64_t from_ms)
{
    answer->next_ms = 0;
    answer->reaches_end = answer->history_end.deleted_ms >= MAX_OF(from_ms, 1);
    answer->stage = ANSWER_GATHERING;
    if (answer->kind == CONTROL_LOGS)
        api_logs_done(api, answer); // says that there is no such run
    else
        answer_finish(api->answers, answer, 0);
}

static bool is_wanted(struct api *api, const struct answer_search *search, const struct history_item *due)
{
    struct api_row_texts texts;
    const int64_t root_ms = ledger_root_of(&due->root, due->key.due_ms).time_ms;
    if (search->filter.kind == RUN_FILTER_ROOT && root_ms)
        return root_ms <= search->filter.last &&
               (due->count > 1 ? due->last_due_ms : root_ms) >= search->filter.value;
    if (search->filter.kind != RUN_FILTER_UNFINISHED || !search->seen.count)
        return true;
    const struct control_run row = api_run_row(api, due, &texts);
    return run_status_of_reply(&row) == LEDGER_OPEN || tally_outcome(api->ingest, due).status == LEDGER_OPEN;
}

bool api_search_row(struct api *api, struct answer *answer, const struct history_item *due)
{
    struct answer_search *search = &answer->search;
    if (answer->kind == CONTROL_LOGS)
        return !api_logs_accept(api, answer, due);
    // A run without a due time can lie on two pages, if one of them has only its later records.
    const uint64_t run = attempts_key_hash(due->job, due->incarnation, &due->key);
    if (!hash_index_get(&search->seen, run) && is_wanted(api, search, due) &&
        api_reply_if_match(api, answer, due))
        hash_index_put(&search->seen, run, 1);
    if (search->seen.count < answer->limit)
        return true;
    finish(api, answer, history_time_ms(due));
    return false;
}

void api_search_page_done(struct api *api, struct answer *answer)
{
    struct effect_query query = {.kind = EFFECT_QUERY_RUNS,
                                 .job = answer->job,
                                 .filter = answer->search.filter,
                                 .since_ms = answer->since_ms,
                                 .until_ms = answer->next_ms,
                                 .limit = 1};
    answer->search.page_limit = answer->page->limit;
    answer->search.page_ms = answer->page->until_ms - answer->next_ms;
    history_page_free(answer->page);
    answer->page = NULL;
    if (answer->next_ms <= 0)
        finish(api, answer, answer->since_ms);
    else
        peer_query_fleet(api->ingest, answer, &query);
}

// Returns true if the stores may have passed a match because of `node`: it is a namesake of the wanted node,
// or may hold one execution of a duplicate that no other node has received yet.
static bool may_hide_match(const struct api *api, const struct answer *answer,
                           const struct directory_node *node)
{
    const struct run_filter *filter = &answer->search.filter;
    if (filter->kind == RUN_FILTER_NODE)
        return !node_id_equal(&node->id, &filter->node) && strcmp(node->name, answer->node) == 0;
    // Records that are too old to be copied never meet in one store. For one job it is cheap to assume that.
    return filter->kind == RUN_FILTER_DUPLICATES && answer->seek.is_disputed &&
           (answer->job[0] || answer->history_end.limit == HISTORY_NOT_COPIED ||
            evidence_is_delivering(api->jobs, &node->id));
}

void api_search_seek_done(struct api *api, struct answer *answer)
{
    const struct answer_search *search = &answer->search;
    int64_t until_ms = MIN_OF(answer->seek.next_ms, answer->next_ms);
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        if (may_hide_match(api, answer, node))
            until_ms = answer->next_ms;
    if (until_ms < MAX_OF(answer->since_ms, 1))
        finish(api, answer, answer->since_ms);
    else if (answer->next_ms - until_ms > search->page_ms)
        api_window_page(api, answer, until_ms, PAGE_LIMIT_MIN);
    else
        api_window_page(api, answer, until_ms, MIN_OF(2 * search->page_limit, (uint32_t)PAGE_LIMIT_MAX));
}
