#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/job/evidence.h"
#include "node/ledger/history_page.h"

#include <stdlib.h>

enum { PAGE_RUN_COUNT = BOUND(64, 4), PAGE_DOUBLING_MAX = 4, PAGE_ROW_COUNT = 1000 };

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
