#include "node/core/handlers/query_router.h"

#include "node/core/alerts/health_report.h"
#include "node/core/core_state.h"
#include "node/core/ingest/ledger_apply.h"
#include "node/core/job/low_water_mark.h"
#include "node/core/job/signer_check.h"
#include "node/core/query/peer_query.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/catch_up_turns.h"
#include "node/core/scheduler/run_events.h"
#include "node/core/scheduler/self_pause.h"
#include "node/core/state/query_id.h"
#include "node/core/triggers/sources/retried_task.h"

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
    case QUERY_RETRY:
        if (signer_counts(signer_check(&core->jobs, row)) && retried_task_wants(&core->sources, row))
            completions_recall(&core->sources, row);
        return;
    case QUERY_JOIN:
        if (row->kind == EVENT_ROW_META || row->kind == EVENT_ROW_LIST ||
            signer_counts(signer_check(&core->jobs, row)))
            joins_row(&core->sources, query, row);
        return;
    case QUERY_CIRCUIT_BREAKER:
        if (signer_counts(signer_check(&core->jobs, row)))
            self_pause_row(&core->schedule, query, row);
        return;
    case QUERY_HEALTH:
    case QUERY_LATEST:
    case QUERY_OFFLINE_LATEST:
        if (signer_counts(signer_check(&core->jobs, row)))
            health_report_row(&core->schedule, query, row);
        return;
    case QUERY_METRICS:
        if (signer_counts(signer_check(&core->jobs, row)))
            node_metrics_row(&core->ingest, query, row);
        return;
    }
}

void query_router_done(struct core *core, uint64_t query, bool failed, bool more)
{
    // Clients and peers get the failure in their reply. The node's own readers may go on without the rows.
    if (failed && query_id_owner(query) != QUERY_API && query_id_owner(query) != QUERY_PEER)
        core->self.failed_read_ms = core->self.wall_ms;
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
    case QUERY_RETRY:
        retried_task_rows_done(&core->sources);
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
