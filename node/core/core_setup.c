// core_setup.c - creates and destroys a core. core.c has its event handling.
#include "node/core/core.h"

#include "crdt/authority_log.h"
#include "crdt/event_set.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "node/core/core_state.h"
#include "node/core/fleet/membership/join_sessions.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/content/content_clients.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/content/swarm.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/replication/provisional_results.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/requests/api/peer_reply.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/reconcile/reconciler.h"
#include "node/core/routing/handlers/membership_change.h"
#include "node/core/scheduling/scheduler/orphan_runs.h"
#include "node/core/scheduling/scheduler/run_events.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "node/core/scheduling/triggers/triggers.h"

#include <stdlib.h>

// Gives each module pointers to the lower modules that it uses.
static void connect(struct core *core)
{
    struct self *self = &core->self;
    core->fleet.self = core->net.self = core->jobs.self = core->ledger.self = core->answers.self = self;
    core->sources.self = core->runs.self = core->schedule.self = core->takeovers.self = self;
    core->ingest.self = core->api.self = core->net.views.self = self;
    core->net.fleet = core->jobs.fleet = core->ledger.fleet = core->sources.fleet = &core->fleet;
    core->schedule.fleet = core->takeovers.fleet = core->ingest.fleet = core->api.fleet = &core->fleet;
    core->schedule.net = core->ledger.net = core->takeovers.net = core->ingest.net = core->api.net =
        core->answers.net = &core->net;
    core->ledger.jobs = core->sources.jobs = core->runs.jobs = core->schedule.jobs = &core->jobs;
    core->takeovers.jobs = core->ingest.jobs = core->api.jobs = &core->jobs;
    core->sources.ledger = core->runs.ledger = core->schedule.ledger = &core->ledger;
    core->takeovers.ledger = core->ingest.ledger = core->api.ledger = &core->ledger;
    core->runs.answers = core->schedule.answers = core->ingest.answers = core->api.answers = &core->answers;
    core->runs.sources = core->schedule.sources = core->ingest.sources = &core->sources;
    core->schedule.runs = core->takeovers.runs = core->ingest.runs = core->api.runs = &core->runs;
    core->takeovers.schedule = core->ingest.schedule = &core->schedule;
    core->ingest.takeovers = &core->takeovers;
    core->api.ingest = &core->ingest;
    groups_init(&core->groups, &core->net, &core->jobs);
    core->schedule.permits = &core->groups.permits;
    voter_init(&core->voter, &core->net, &core->jobs);
    core->schedule.voter = &core->voter;
    core->ledger.audit.net = core->ingest.audit_queue.net = &core->net;
    content_init(&core->ledger.contents, &core->net, &core->jobs);
    triggers_init(&core->schedule);
    reconciler_init(&core->ingest);
    core->answers.on_continue = api_continue_request;
    core->answers.check_peers = peer_reply_check;
    core->answers.context = &core->api;
    core->answers.read =
        (struct disk_read){api_disk_row, api_disk_done, &core->api, .on_failure = DISK_READ_FORWARD};
    core->runs.log_read =
        (struct disk_read){run_events_row, run_events_rows_done, .context = &core->schedule};
    core->jobs.low_water_read =
        (struct disk_read){takeover_on_mark, takeover_on_mark_read, .context = &core->takeovers};
}

struct core *core_new(void)
{
    struct core *core = base_alloc(1, sizeof *core);
    connect(core);
    table_init(&core->self.table);
    directory_init(&core->self.directory);
    event_set_init(&core->self.events);
    return core;
}

void core_free(struct core *core)
{
    if (!core)
        return;
    outbox_deinit(&core->self.outbox);
    record_queue_deinit(&core->self.unfed);
    disk_read_drop_all(&core->self);
    fleet_deinit(&core->fleet);
    peers_deinit(&core->net.peers);
    links_deinit(&core->net.links);
    paths_deinit(&core->net.paths);
    connection_limit_deinit(&core->net.callers);
    timer_queue_deinit(&core->net.timers);
    join_sessions_deinit(&core->net.joins);
    sync_deinit(&core->net.sync);
    views_deinit(&core->net.views);
    view_sync_deinit(&core->net.view_sync);
    takeovers_deinit(&core->takeovers);
    replication_deinit(&core->ledger.replication);
    anti_entropy_deinit(&core->ledger.anti_entropy);
    catch_up_deinit(&core->ledger.catch_up);
    content_clients_deinit(&core->ledger.contents);
    keeper_deinit(&core->ledger.contents);
    audit_log_deinit(&core->ledger.audit);
    swarm_deinit(&core->ledger.contents);
    content_deinit(&core->ledger.contents);
    provisional_deinit(&core->ledger.provisional);
    peer_query_deinit(&core->ingest);
    coalesce_deinit(&core->runs.held);
    runs_deinit(&core->runs);
    orphans_deinit(&core->schedule.orphans);
    remote_dispatch_deinit(&core->schedule.remote);
    free(core->schedule.probes.items);
    task_backlog_deinit(&core->schedule.tasks);
    answers_deinit(&core->answers);
    completions_deinit(&core->sources.completions);
    stored_joins_deinit(&core->sources);
    health_deinit(&core->sources.health);
    inbox_upkeep_deinit(&core->sources.deliveries);
    backlogs_deinit(&core->schedule.backlogs);
    custom_events_deinit(&core->sources.custom_events);
    owners_deinit(&core->jobs.owners);
    jobs_deinit(&core->jobs);
    groups_deinit(&core->groups);
    voter_deinit(&core->voter);
    inquiries_deinit(&core->self.inquiries);
    audit_queue_deinit(&core->ingest.audit_queue);
    held_deinit(&core->ingest.held);
    refused_deinit(&core->ingest.refused);
    ledger_writer_deinit(&core->ledger.writer);
    timer_queue_deinit(&core->self.timers);
    zones_deinit(&core->self.zones);
    quarantine_deinit(&core->self.quarantine);
    time_share_deinit(&core->self.time_shares);
    member_events_deinit(&core->sources.member_events);
    webhooks_deinit(&core->sources.webhooks);
    buffer_deinit(&core->sources.line_payload);
    free(core->sources.ensured.items);
    event_set_deinit(&core->self.events);
    table_deinit(&core->self.table);
    directory_deinit(&core->self.directory);
    authority_log_deinit(&core->self.authority);
    for (size_t i = 0; i < core->early_count; i++)
        free((void *)(uintptr_t)core->early[i].data.data);
    free(core->early);
    free(core);
}
