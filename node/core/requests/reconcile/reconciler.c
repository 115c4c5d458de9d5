#include "node/core/requests/reconcile/reconciler.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/ledger/history_page.h"
#include "proto/base/backoff.h"
#include "proto/base/time_units.h"

enum {
    STEP_COUNT = BOUND(32, 2), // inquiries of one kind that are examined in one step
    NOT_READY_MS = 1000,
    // Time after an expiry in which a last claim arrives, and a node that has just failed is declared dead
    GRACE_MS = 20 * 1000,
    SLOW_MS = 250, // after this, a query holds up only its own lane
    REST_ROW_COUNT = 64,
    REST_MS = 50, // a large answer is followed by a pause for each of this many rows
};

static const struct backoff UNANSWERED = {1000, 3600 * 1000};

static const struct inquiry_rule *const RULES[INQUIRY_KIND_COUNT] = {
    [INQUIRY_DOUBT] = &DOUBT_RULE,
    [INQUIRY_CAUSE] = &CAUSE_RULE,
    [INQUIRY_JOB_CLAIMS] = &JOB_CLAIMS_RULE,
    [INQUIRY_CLAIM] = &CLAIM_RULE,
    [INQUIRY_REMOVED] = &REMOVED_RULE,
    [INQUIRY_SUMMARY] = &SUMMARY_RULE,
    [INQUIRY_SUMMARY_SEARCH] = &SUMMARY_SEARCH_RULE,
    [INQUIRY_RUN_RECORD] = &RUN_RECORD_RULE,
    [INQUIRY_OWN_TASKS] = &OWN_TASKS_RULE,
    [INQUIRY_EXPIRED_RUN] = &EXPIRED_RUN_RULE,
    [INQUIRY_LATE_TASKS] = &LATE_TASKS_RULE,
    [INQUIRY_STEP] = &STEP_RULE,
    [INQUIRY_CHAIN] = &CHAIN_RULE,
    [INQUIRY_CUT_OFF] = &CUT_OFF_RULE,
    [INQUIRY_UPSTREAM] = &UPSTREAM_RULE,
};

static timer_callback start_queries;
static answer_callback on_answer;

static bool may_reconcile(const struct ingest *ingest)
{
    return ingest->self->is_ready && fleet_is_settled(ingest->fleet) && !fleet_is_out(ingest->fleet) &&
           ingest->self->storage != EVENT_STORAGE_FAILED;
}

static void plan_queries(struct ingest *ingest, uint64_t at_ms)
{
    timer_start(&ingest->self->timers, &ingest->self->inquiries.timer, MAX_OF(at_ms, ingest->self->now_ms),
                start_queries, ingest);
}

static void enqueue(struct ingest *ingest, struct inquiry *inquiry)
{
    const struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    inquiry_enqueue(ingest->self, inquiry, job ? &job->spec.signer : NULL);
    plan_queries(ingest, 0);
}

static void on_due(void *ingest, struct timeout *timer)
{
    struct inquiry *inquiry = CONTAINER_OF(timer, struct inquiry, timer);
    if (inquiry->state == INQUIRY_RESTING)
        enqueue(ingest, inquiry);
    else if (inquiry->state == INQUIRY_OUTDATED)
        inquiry_wake(((struct ingest *)ingest)->self, inquiry, REST_MS);
}

void reconciler_init(struct ingest *ingest)
{
    inquiries_init(&ingest->self->inquiries, on_due, ingest);
}

// Ends a round of queries.
static void conclude(struct ingest *ingest, struct inquiry *inquiry, enum inquiry_next_step next)
{
    const struct inquiry_rule *rule = RULES[inquiry->kind];
    assert(next != INQUIRY_ASK);
    if (next == INQUIRY_SETTLED && inquiry->state != INQUIRY_OUTDATED) {
        inquiry_close(ingest->self, inquiry);
        return;
    }
    inquiry->state = INQUIRY_RESTING;
    inquiry->step = inquiry->miss_count = 0;
    if (next == INQUIRY_WAIT)
        inquiry_wake(
            ingest->self, inquiry,
            MIN_OF(rule->wait_min_ms + (ingest->self->now_ms - inquiry->woken_ms) / 4, rule->wait_max_ms));
}

static void on_row(void *context, const struct event_row *row)
{
    struct inquiry *inquiry = context;
    if (RULES[inquiry->kind]->on_row)
        RULES[inquiry->kind]->on_row(inquiry->context, inquiry, row);
}

static void ask(struct ingest *ingest, struct inquiry *inquiry)
{
    const struct ledger_occurrence *run = &inquiry->subject;
    struct inquiry_query query = {.filter = inquiry_of_run(run->job, *run), .reach = QUERY_FLEET};
    const enum inquiry_next_step next = RULES[inquiry->kind]->ask(ingest, inquiry, &query);
    if (next != INQUIRY_ASK) {
        conclude(ingest, inquiry, next);
        return;
    }
    inquiry_begin_query(ingest->self, inquiry);
    inquiry->return_count = ingest->fleet->contacts.return_count;
    struct answer *answer = query_start(ingest, query.filter, query.reach, on_answer, inquiry);
    answer->on_row = on_row;
    answer->history.wants_steps = query.wants_steps;
    if (query.is_paged)
        answer->page = history_page_new(query.filter.since_ms, query.filter.until_ms, query.filter.limit);
}

// Returns true if every node that is online has answered. One that has returned meanwhile was not asked.
static bool is_complete(const struct ingest *ingest, const struct inquiry *inquiry,
                        const struct answer *answer)
{
    return answer->local || (query_is_complete(ingest, answer) &&
                             inquiry->return_count == ingest->fleet->contacts.return_count);
}

static void on_answer(void *context, struct answer *answer)
{
    struct inquiry *inquiry = context;
    struct ingest *ingest = inquiry->context;
    const struct inquiry_rule *rule = RULES[inquiry->kind];
    struct inquiry_queue *queue = &ingest->self->inquiries.queues[inquiry->kind];
    assert(inquiry->state >= INQUIRY_ASKING);
    inquiry_end_query(ingest->self, inquiry);
    queue->rest_ms =
        MAX_OF(queue->rest_ms, ingest->self->now_ms + answer->history.count / REST_ROW_COUNT * REST_MS);
    if (queue->lane_count)
        plan_queries(ingest, 0);
    const bool has_read_failed = answer->local && answer->unreachable_count;
    if (!may_reconcile(ingest) || has_read_failed ||
        (!is_complete(ingest, inquiry, answer) && inquiry->miss_count < rule->patience_count)) {
        inquiry->state = INQUIRY_RESTING;
        inquiry_wake(ingest->self, inquiry, backoff_after_ms(&UNANSWERED, inquiry->miss_count++));
        return;
    }
    history_sort(&answer->history);
    const enum inquiry_next_step next = rule->judge(ingest, inquiry, answer);
    inquiry->step++;
    if (next == INQUIRY_ASK)
        ask(ingest, inquiry);
    else
        conclude(ingest, inquiry, next);
}

// Returns the monotonic time from which fewer than `limit` queries are in progress and not yet slow.
static uint64_t vacant_ms(const struct inquiry_queue *queue, size_t limit)
{
    const struct inquiry *each = queue->asking; // the latest comes first
    for (size_t count = 1; each && count < limit; count++)
        each = each->next;
    return each ? each->asked_ms + SLOW_MS : 0;
}

static void serve_queue(struct ingest *ingest, struct inquiry_queue *queue, const struct inquiry_rule *rule)
{
    struct self *self = ingest->self;
    for (size_t count = 0; queue->lane_count; count++) {
        const uint64_t from_ms = MAX_OF(queue->rest_ms, vacant_ms(queue, rule->parallel_count));
        if (self->now_ms < from_ms || count == STEP_COUNT) {
            plan_queries(ingest, MAX_OF(from_ms, self->now_ms + 1));
            return;
        }
        struct inquiry *inquiry = inquiry_dequeue(queue, rule->parallel_count);
        if (!inquiry)
            return;
        const uint64_t steps = self->effort.calendar_steps;
        inquiry->state = INQUIRY_ASKING;
        timer_stop(&self->timers, &inquiry->timer);
        ask(ingest, inquiry);
        // Calendars may take one step's budget per second
        queue->rest_ms = self->now_ms + rule->interval_ms +
                         (self->effort.calendar_steps - steps) * 1000 / SELF_CALENDAR_STEPS;
    }
}

static void start_queries(void *context, struct timeout *timer)
{
    struct ingest *ingest = context;
    (void)timer;
    if (!may_reconcile(ingest))
        plan_queries(ingest, ingest->self->now_ms + NOT_READY_MS);
    for (size_t kind = 0; may_reconcile(ingest) && kind < INQUIRY_KIND_COUNT; kind++)
        serve_queue(ingest, &ingest->self->inquiries.queues[kind], RULES[kind]);
}

// Examines the events and run requests that have expired since the last call. After a start, those are all
// expired ones on the disk. A distrusted clock will do, because it is then corrected to the peers' time or to
// the latest time on disk.
static void survey_expiries(struct ingest *ingest)
{
    struct self *self = ingest->self;
    const int64_t since_ms = self->inquiries.surveyed_ms, until_ms = self->wall_ms - GRACE_MS;
    if (may_reconcile(ingest) && clock_is_checked(self)) {
        unstarted_runs_survey(ingest, since_ms, until_ms);
        undelivered_causes_survey(ingest, since_ms, until_ms);
        self->inquiries.surveyed_ms = until_ms;
    } else if (fleet_is_out(ingest->fleet) || self->storage == EVENT_STORAGE_FAILED) {
        self->inquiries.surveyed_ms = until_ms; // this node can record nothing, and must go on pruning
    }
}

bool reconciler_may_prune(struct ingest *ingest)
{
    const struct self *self = ingest->self;
    expired_work_survey(ingest);
    return !ingest->self->inquiries.survey.checking_count &&
           !table_next_expiring(&self->table, self->inquiries.surveyed_ms, clock_aging_ms(self) - DAY_MS,
                                NULL);
}

void reconciler_survey(struct ingest *ingest)
{
    expired_work_survey(ingest);
    survey_expiries(ingest);
    if (!may_reconcile(ingest))
        return;
    if (fleet_scan_is_due(ingest->fleet, &ingest->self->inquiries.survey.scan_ms)) {
        departed_claims_survey(ingest);
        missed_upstream_survey(ingest);
        record_reader_survey(ingest);
    }
}
