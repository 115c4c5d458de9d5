#include "node/core/routing/handlers/query_router.h"

#include "node/core/core_state.h"
#include "node/core/fleet/state/query_id.h"
#include "node/core/jobs/content/data_problems.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/scheduling/alerts/health_report.h"
#include "node/core/scheduling/scheduler/run_events.h"
#include "node/core/scheduling/scheduler/self_pause.h"
#include "node/core/scheduling/triggers/dependency_trigger.h"

// A query that still fails after a minute ends without its rows, so that it cannot hold up a job for good.
enum { REPEAT_MS = 2000, REPEAT_COUNT_MAX = 30 };

static void route_outcome(struct core *core, uint64_t query, const struct event_row *row)
{
    const enum query_owner owner = query_id_owner(query);
    if (owner == QUERY_CIRCUIT_BREAKER)
        self_pause_row(&core->schedule, query, row);
    else if (owner == QUERY_LOST_REQUEST)
        lost_settle(&core->jobs, row);
    else if (owner == QUERY_METRICS)
        node_metrics_row(&core->ingest, query, row);
    else
        health_report_row(&core->schedule, query, row);
}

void query_router_row(struct core *core, uint64_t query, const struct event_row *row)
{
    switch (query_id_owner(query)) {
    case QUERY_API:
        api_row(&core->api, query, row, &core->self.id);
        return;
    case QUERY_PEER:
        peer_query_row(&core->ingest, query, row);
        return;
    case QUERY_ANTI_ENTROPY:
        anti_entropy_row(&core->ledger, query, row);
        return;
    case QUERY_CATCH_UP:
        catch_up_row(&core->ledger, row->is.list);
        return;
    case QUERY_OPEN_CLAIMS:
        ledger_apply_late(&core->ingest, row, LATE_CLAIMS_DISK);
        return;
    case QUERY_OUTCOMES:
        if (row->kind != EVENT_ROW_CLAIM)
            ledger_apply_late(&core->ingest, row, LATE_CLAIMS_DISK);
        return;
    case QUERY_LOW_WATER:
        if (row->kind == EVENT_ROW_LIST)
            low_water_load(&core->jobs, row->is.list);
        return;
    case QUERY_DELIVERIES:
        inbox_on_row(&core->sources.deliveries, query, row->is.list);
        return;
    case QUERY_CONTENT:
        content_state_on_row(&core->ledger.contents, query, &row->is.list);
        return;
    case QUERY_AUDIT:
        audit_log_on_row(&core->ledger.audit, query, row->is.list);
        return;
    case QUERY_BACKLOG:
        backlog_on_row(&core->schedule.backlogs, query, row->is.list);
        return;
    case QUERY_TAKEOVER:
        takeover_row(&core->takeovers, query, row);
        return;
    case QUERY_RUN_LOG:
        run_events_row(&core->schedule, query, row);
        return;
    case QUERY_JOIN:
        if (row->kind == EVENT_ROW_META || row->kind == EVENT_ROW_LIST ||
            signer_counts(signer_check(&core->jobs, row)))
            joins_row(&core->sources, query, row);
        return;
    case QUERY_CIRCUIT_BREAKER:
    case QUERY_HEALTH:
    case QUERY_LATEST:
    case QUERY_OFFLINE_LATEST:
    case QUERY_LOST_REQUEST:
    case QUERY_METRICS:
        if (signer_counts(signer_check(&core->jobs, row)))
            route_outcome(core, query, row);
        return;
    }
}

static void repeat_failed(void *outbox, struct timeout *timer)
{
    (void)timer;
    outbox_repeat_failed(outbox);
}

// Reports a failed query to `status`. Returns true if it will be repeated, so that its module does not
// conclude anything from the missing rows.
static bool handle_failure(struct core *core, uint64_t query)
{
    struct self *self = &core->self;
    const enum query_owner owner = query_id_owner(query);
    if (owner == QUERY_API || owner == QUERY_PEER) // the requester marks its result as incomplete
        return false;
    if (!features_has_tag(&self->features, features_problem_tag(DATA_PROBLEM_UNREADABLE)))
        event_log_announce(
            self, EFFECT_ERROR, NULL, NULL,
            reason_make(REASON_FINDING_READ_FAILED, fleet_node_name(&core->fleet, &self->id)).packed);
    data_problems_set(&core->ledger.contents, DATA_PROBLEM_UNREADABLE, "",
                      self->now_ms + DATA_PROBLEM_LOSS_MS);
    // These read pages, of which no row may arrive twice. They start over by themselves.
    const bool starts_over = owner == QUERY_DELIVERIES || owner == QUERY_AUDIT || owner == QUERY_BACKLOG;
    if (starts_over || outbox_fail_query(&self->outbox, query) > REPEAT_COUNT_MAX)
        return false;
    timer_start(&self->timers, &core->failed_query_timer, self->now_ms + REPEAT_MS, repeat_failed,
                &self->outbox);
    return true;
}

void query_router_done(struct core *core, uint64_t query, bool failed, bool more)
{
    if (failed && handle_failure(core, query))
        return;
    outbox_end_query(&core->self.outbox, query);
    switch (query_id_owner(query)) {
    case QUERY_API:
        api_rows_done(&core->api, query, failed);
        return;
    case QUERY_PEER:
        peer_query_rows_done(&core->ingest, query, failed);
        return;
    case QUERY_ANTI_ENTROPY:
        anti_entropy_rows_done(&core->ledger, query, more);
        return;
    case QUERY_CATCH_UP:
        catch_up_rows_done(&core->ledger);
        return;
    case QUERY_LOW_WATER:
        takeover_on_mark_read(&core->takeovers);
        return;
    case QUERY_OPEN_CLAIMS:
    case QUERY_OUTCOMES:
    case QUERY_LOST_REQUEST:
        return;
    case QUERY_DELIVERIES:
        inbox_on_rows_done(&core->sources.deliveries, query, failed);
        return;
    case QUERY_CONTENT:
        content_state_on_row(&core->ledger.contents, query, NULL);
        return;
    case QUERY_AUDIT:
        audit_log_on_rows_done(&core->ledger.audit, query, failed);
        return;
    case QUERY_BACKLOG:
        backlog_on_rows_done(&core->schedule.backlogs, query, failed);
        return;
    case QUERY_TAKEOVER:
        takeover_rows_done(&core->takeovers, query);
        return;
    case QUERY_RUN_LOG:
        run_events_rows_done(&core->schedule, query, more);
        return;
    case QUERY_JOIN:
        joins_rows_done(&core->sources, query, failed);
        return;
    case QUERY_CIRCUIT_BREAKER:
        self_pause_rows_done(&core->schedule, query);
        return;
    case QUERY_HEALTH:
    case QUERY_LATEST:
    case QUERY_OFFLINE_LATEST:
        health_report_rows_done(&core->schedule, query);
        return;
    case QUERY_METRICS:
        node_metrics_rows_done(&core->ingest, query);
        return;
    }
}
