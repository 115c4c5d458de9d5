#include "node/core/handlers/query_router.h"

#include "node/core/query/peer_query.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/scheduler/run_events.h"
#include "node/core/scheduler/self_pause.h"
#include "node/core/state/query_id.h"
#include "node/core/core_state.h"
#include "node/core/alerts/health_report.h"

void query_router_row(struct core *core, uint64_t query, const struct event_row *row)
{
    switch (query_id_owner(query)) {
    case QUERY_API:
        api_row(&core->api, query, row, &core->self.id);
        return;
    case QUERY_PEER:
        (void)ask_row(&core->intake, query, row);
        return;
    case QUERY_ANTI_ENTROPY:
        (void)anti_entropy_row(&core->ledger, query, row);
        return;
    case QUERY_TAKEOVER:
        (void)takeover_row(&core->takeovers, query, row);
        return;
    case QUERY_RUN_LOG:
        (void)run_events_row(&core->schedule, query, row);
        return;
    case QUERY_CIRCUIT_BREAKER:
        (void)self_pause_row(&core->schedule, query, row);
        return;
    case QUERY_HEALTH:
        (void)bulletin_row(&core->schedule, query, row);
        return;
    case QUERY_METRICS:
        (void)readout_row(&core->intake, query, row);
        return;
    }
}

void query_router_done(struct core *core, uint64_t query, bool failed, bool more)
{
    switch (query_id_owner(query)) {
    case QUERY_API:
        api_rows_done(&core->api, query, failed);
        return;
    case QUERY_PEER:
        (void)ask_rows_done(&core->intake, query, failed);
        return;
    case QUERY_ANTI_ENTROPY:
        (void)anti_entropy_rows_done(&core->ledger, query, more);
        return;
    case QUERY_TAKEOVER:
        (void)takeover_rows_done(&core->takeovers, query);
        return;
    case QUERY_RUN_LOG:
        (void)run_events_rows_done(&core->schedule, query, more);
        return;
    case QUERY_CIRCUIT_BREAKER:
        (void)self_pause_rows_done(&core->schedule, query);
        return;
    case QUERY_HEALTH:
        (void)bulletin_rows_done(&core->schedule, query);
        return;
    case QUERY_METRICS:
        (void)readout_rows_done(&core->intake, query);
        return;
    }
}
