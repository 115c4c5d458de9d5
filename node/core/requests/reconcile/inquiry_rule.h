// inquiry_rule.h - what the reconciler (reconciler.h) needs to know about one kind of inquiry.
#ifndef NODE_CORE_REQUESTS_RECONCILE_INQUIRY_RULE_H
#define NODE_CORE_REQUESTS_RECONCILE_INQUIRY_RULE_H

#include "node/core/fleet/state/inquiries.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/history_query.h"

enum { INQUIRY_SYNC_MS = 15 * 1000 }; // time for events and requests to reach a node after its return

enum inquiry_next_step {
    INQUIRY_SETTLED,
    INQUIRY_ASK,  // send a query, or a further one
    INQUIRY_WAIT, // start over after a pause, or when woken
};

struct inquiry_query {
    struct effect_query filter; // preset to the records of the subject's run
    enum query_reach reach;     // preset to QUERY_FLEET
    bool wants_steps;           // see struct history
    bool is_paged;              // the rows go to answer->page, unsorted (ledger/history_page.h)
};

struct inquiry_rule {
    // Adjusts the query and returns INQUIRY_ASK, unless none is needed now.
    enum inquiry_next_step (*ask)(struct ingest *ingest, struct inquiry *inquiry,
                                  struct inquiry_query *query);
    // Writes the records that follow from the answer, whose history is sorted.
    enum inquiry_next_step (*judge)(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer);
    // If set, sees each signed record of the answer before `judge` is called.
    void (*on_row)(struct ingest *ingest, struct inquiry *inquiry, const struct event_row *row);
    // How often a query is repeated because an online node has not answered. A wrong skip record is outranked
    // by the result when that arrives, so only a rule that can start or end a run needs UINT32_MAX.
    uint32_t patience_count;
    size_t parallel_count; // queries in progress at once, not counting the slow ones of other lanes
    uint64_t interval_ms;  // least time between two queries
    uint64_t wait_min_ms,
        wait_max_ms; // bounds of the pause, which grows with the time since the last inquiry_open()
};

// Returns the filter for all tasks and rounds of a run. It borrows `job`.
struct effect_query inquiry_of_run(const char *job, struct ledger_occurrence run);
// Returns false while an offline node may have started a run of the job from wall time `at_ms`. Sets
// `*ret_doubt` if that will never be known.
bool inquiry_may_close(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                       struct reason *ret_doubt);
// Returns true while an offline peer may hold a per-node job's tasks from wall time `at_ms`.
bool inquiry_awaits_replica(const struct jobs *jobs, const struct job *job, int64_t at_ms);
// Returns true if the node is offline, or if it or this node had at best only just returned at wall time
// `at_ms`.
bool inquiry_was_offline(const struct ingest *ingest, const struct node_id *node, int64_t at_ms);
// Returns true if this node may have the only copy of an event or run request with this stamp.
bool inquiry_may_be_undelivered(const struct ingest *ingest, uint64_t stamp);

extern const struct inquiry_rule DOUBT_RULE, CAUSE_RULE, JOB_CLAIMS_RULE, CLAIM_RULE, REMOVED_RULE,
    SUMMARY_RULE, SUMMARY_SEARCH_RULE, RUN_RECORD_RULE, EXPIRED_RUN_RULE, OWN_TASKS_RULE, UPSTREAM_RULE,
    LATE_TASKS_RULE, STEP_RULE, CHAIN_RULE, CUT_OFF_RULE;

// These open the inquiries that follow from the passing of time. Called by reconciler_survey().
void departed_claims_survey(struct ingest *ingest);
void missed_upstream_survey(struct ingest *ingest);
void record_reader_survey(struct ingest *ingest);
void expired_work_survey(struct ingest *ingest);
// These two look at what has expired in the span (`since_ms`, `until_ms`] of wall time.
void unstarted_runs_survey(struct ingest *ingest, int64_t since_ms, int64_t until_ms);
void undelivered_causes_survey(struct ingest *ingest, int64_t since_ms, int64_t until_ms);

#endif
