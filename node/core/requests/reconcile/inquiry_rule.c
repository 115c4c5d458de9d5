#include "node/core/requests/reconcile/inquiry_rule.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/ledger/history_page.h"

#include <stdlib.h>

enum { PAGE_RUN_COUNT = BOUND(64, 4), PAGE_DOUBLING_MAX = 4, PAGE_ROW_COUNT = 1000 };

struct effect_query inquiry_of_run(const char *job, struct ledger_occurrence run)
{
    return (struct effect_query){.kind = run.due_ms ? EFFECT_QUERY_DUE : EFFECT_QUERY_CAUSE,
                                 .job = job,
                                 .cause = run.cause,
                                 .since_ms = run.due_ms,
                                 .until_ms = run.due_ms,
                                 .limit = 1};
}

struct effect_query inquiry_page(const struct inquiry *inquiry, const char *job, int64_t until_ms)
{
    return (struct effect_query){.kind = EFFECT_QUERY_RUNS,
                                 .job = job,
                                 .until_ms = inquiry->page_ms ? inquiry->page_ms : until_ms,
                                 .limit = (uint32_t)PAGE_RUN_COUNT << inquiry->page_doubling_count};
}

static int newest_first(const void *left, const void *right)
{
    const int64_t *a = left, *b = right;
    return (*a < *b) - (*a > *b);
}

// Each node sends its newest `limit` runs, so none is missing after the `limit`-th newest of all. A node
// sends fewer if they have very many tasks (ledger/history_page.h).
bool inquiry_turn_page(struct inquiry *inquiry, struct history *history)
{
    const struct effect_query page = inquiry_page(inquiry, "", INT64_MAX);
    AUTO_FREE int64_t *times_ms = base_alloc(history->count + 1, sizeof *times_ms);
    const struct history_item *last = NULL;
    size_t count = 0;
    history_sort_by_run(history);
    for (size_t i = 0; i < history->count; i++) {
        const struct history_item *row = &history->items[i];
        if (history_time_ms(row) > page.until_ms)
            continue;
        count += !last || !history_is_same_run(last, row);
        times_ms[count - 1] = MAX_OF(times_ms[count - 1], history_time_ms(row));
        last = row;
    }
    history_sort(history);
    qsort(times_ms, count, sizeof *times_ms, newest_first);
    const bool has_more =
        count >= page.limit / 2 || (count >= HISTORY_PAGE_TIME_COUNT_MIN && history->count >= PAGE_ROW_COUNT);
    inquiry->page_ms = has_more ? times_ms[MIN_OF(count, (size_t)page.limit) - 1] : 0;
    if (inquiry->page_ms == page.until_ms &&
        inquiry->page_doubling_count < PAGE_DOUBLING_MAX) // one millisecond fills the page
        inquiry->page_doubling_count++;
    else if (inquiry->page_ms == page.until_ms)
        inquiry->page_ms--;
    return inquiry->page_ms > 0;
}

bool inquiry_may_close(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                       struct reason *ret_doubt)
{
    const enum evidence_state state = evidence_judge(jobs, job, evidence_query_horizon_ms(jobs, job), at_ms);
    if (state == EVIDENCE_ABANDONED)
        *ret_doubt = evidence_why_unknown(jobs, job);
    return state != EVIDENCE_AWAITED;
}

bool inquiry_awaits_replica(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    const struct self *self = jobs->self;
    for (const struct directory_node *node = NULL;
         job->spec.is_per_node && (node = directory_next_peer(&self->directory, node));) {
        if (node->is_revoked || !fleet_is_offline(jobs->fleet, &node->id) ||
            fleet_state_of(jobs->fleet, &node->id) == FLEET_LEFT)
            continue;
        const int64_t absent_ms =
            (int64_t)self->now_ms - contact_history_get(jobs->fleet, &node->id).until_ms;
        if (absent_ms < MIN_OF(self->wall_ms - at_ms, (int64_t)EVIDENCE_WAIT_MS) &&
            owner_may_store(jobs, job, &node->id))
            return true;
    }
    return false;
}

bool inquiry_was_offline(const struct ingest *ingest, const struct node_id *node, int64_t at_ms)
{
    const struct members_node *member = gossip_find(ingest->fleet->gossip, node);
    const uint64_t ago_ms = (uint64_t)MAX_OF(ingest->self->wall_ms - at_ms, 0) + INQUIRY_SYNC_MS;
    if ((uint64_t)ingest->fleet->contacts.awake_ms + ago_ms > ingest->self->now_ms) // this node cannot tell
        return true;
    return !node_id_equal(node, &ingest->self->id) &&
           (fleet_is_offline(ingest->fleet, node) ||
            (member && member->confirmed_ms + ago_ms > ingest->self->now_ms));
}
