#include "tests/sim/world/sim_inspect.h"

#include "gossip/overload.h"
#include "node/core/core_state.h"
#include "node/core/fleet/membership/worker_refusals.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/relayed_links.h"
#include "tests/sim/world/sim_clone.h"

#include <stdlib.h>
#include <string.h>

bool sim_inspect_has_process(const struct sim_node *node)
{
    return node->core != NULL;
}

bool sim_inspect_is_loaded(const struct sim_node *node)
{
    return node->core && node->core->self.is_loaded;
}

bool sim_inspect_is_ready(const struct sim_node *node)
{
    return node->core && node->core->self.is_ready;
}

struct sim_inspect_node sim_inspect_node(const struct sim_node *node)
{
    const struct core *core = node->core;
    const struct queue *queue = &core->jobs.queue;
    return (struct sim_inspect_node){
        .wall_ms = core->self.wall_ms,
        .is_clock_known = clock_is_known(&core->self),
        .generation = core->self.generation,
        .announced_generation = core->self.announced,
        .is_passive = core->fleet.clone.is_passive,
        .is_outbound_only = core->fleet.is_outbound_only,
        .features = core->self.features,
        .voter = core->fleet.voter,
        .stall = core->fleet.stall.state,
        .stall_hold_ms = core->fleet.stall.hold_ms,
        .has_reservations = memcmp(&queue->free, &queue->capacity, sizeof queue->free) != 0,
        .is_repair_wanted = core->ledger.anti_entropy.is_wanted,
        .is_repairing = core->ledger.anti_entropy.is_walking,
        .keeps_files = core->ledger.contents.keeper != NULL,
        .swarm_count = core->ledger.contents.swarm_count,
    };
}

uint64_t sim_inspect_backoff_ms(const struct sim_node *node)
{
    return overload_backoff_ms(node->core->fleet.gossip);
}

uint64_t sim_inspect_sent_bytes(const struct sim_node *node, enum message_type type)
{
    return node->core->self.metrics.sent_bytes[metrics_class_of((uint8_t)type)];
}

uint64_t sim_inspect_received_bytes(const struct sim_node *node, enum message_type type)
{
    return node->core->self.metrics.received_bytes[metrics_class_of((uint8_t)type)];
}

static size_t count_entries(const struct queue *queue)
{
    return queue->running_count + queue->frozen_count + queue->waiting_count;
}

static size_t count_receipts(const struct replication *replication)
{
    size_t count = 0;
    for (size_t i = 0; i < replication->sender_count; i++)
        count += replication->senders[i].count;
    return count;
}

static size_t count_windowed(const struct answers *answers)
{
    size_t count = 0;
    for (size_t i = 0; i < answers->peer_count; i++)
        count += answers->peers[i].is_in_window;
    return count;
}

static size_t count_unverified(const struct net *net)
{
    size_t count = 0;
    for (size_t i = 0; i < net->links.count; i++)
        count += net->links.items[i]->is_inbound && !net->links.items[i]->is_open;
    return count;
}

static size_t count_left_over(const struct core *core)
{
    return core->self.inquiries.queues[INQUIRY_REMOVED].count +
           core->self.inquiries.queues[INQUIRY_JOB_CLAIMS].count +
           core->self.inquiries.queues[INQUIRY_CLAIM].count;
}

size_t sim_inspect_count(const struct sim_node *node, enum sim_count what)
{
    struct core *core = node->core;
    switch (what) {
    case SIM_COUNT_JOBS:
        return core->jobs.count;
    case SIM_COUNT_TABLE_ENTRIES:
        return core->self.table.jobs.count + core->self.table.records.count;
    case SIM_COUNT_RUN_REQUESTS:
        return core->self.table.requests.count;
    case SIM_COUNT_EVENTS:
        return core->self.events.count;
    case SIM_COUNT_KEPT_EVENTS:
        return core->self.events.by_id.count;
    case SIM_COUNT_RUNS:
        return core->runs.count;
    case SIM_COUNT_QUEUE_ENTRIES:
        return count_entries(&core->jobs.queue);
    case SIM_COUNT_UPSTREAM_RESULTS:
        return core->sources.completions.count;
    case SIM_COUNT_OPEN_JOINS:
        return core->sources.joins->count;
    case SIM_COUNT_AWAITED_SUMMARIES:
        return core->self.inquiries.queues[INQUIRY_SUMMARY].count;
    case SIM_COUNT_RETIRED_SCHEDULES:
        return count_left_over(core);
    case SIM_COUNT_INBOXES:
        return core->sources.deliveries.count;
    case SIM_COUNT_DELIVERY_IDS:
        return core->sources.deliveries.items[0]->seen.count;
    case SIM_COUNT_HEALTH_REPORTS:
        return core->sources.health.report_count;
    case SIM_COUNT_EARLY_TAKEOVERS:
        return core->takeovers.waiting_count;
    case SIM_COUNT_EARLY_PROMISES:
        return core->takeovers.promise_count;
    case SIM_COUNT_VOTES:
        return core->voter.store.count;
    case SIM_COUNT_OWNED_GROUPS:
        return core->groups.count;
    case SIM_COUNT_USED_GROUPS:
        return core->groups.permits.count;
    case SIM_COUNT_OWED_RECEIPTS:
        return count_receipts(&core->ledger.replication);
    case SIM_COUNT_SETTLED_HISTORIES:
        return core->ledger.anti_entropy.settled.count;
    case SIM_COUNT_TRANSFERS:
        return core->ledger.contents.transfers.count;
    case SIM_COUNT_WATCH_LEASES:
        return topics_count_readers(&core->answers, &core->self.id);
    case SIM_COUNT_QUERIES:
        return core->answers.peer_count;
    case SIM_COUNT_WINDOWED_QUERIES:
        return count_windowed(&core->answers);
    case SIM_COUNT_ADMITTED_NODES:
        return core->self.directory.nodes.count;
    case SIM_COUNT_MEMBERS:
        return gossip_members(core->fleet.gossip)->all_count;
    case SIM_COUNT_ALIVE_MEMBERS:
        return gossip_members(core->fleet.gossip)->in_state[MEMBERS_ALIVE];
    case SIM_COUNT_LINKS:
        return core->net.links.count;
    case SIM_COUNT_RELAYED_LINKS:
        return core->net.links.indexes[LINK_BY_RELAY].count;
    case SIM_COUNT_UNVERIFIED_LINKS:
        return count_unverified(&core->net);
    case SIM_COUNT_DIALS:
        return (size_t)(core->net.links.next_id / 2);
    }
    abort();
}

struct sim_inspect_upkeep sim_inspect_upkeep(const struct sim_node *node)
{
    const struct core *core = node->core;
    struct sim_inspect_upkeep upkeep = {.is_idle = core_is_idle(core),
                                        .next_round_ms = core->housekeeping_ms,
                                        .is_in_round = core->round.is_open,
                                        .unranked_count = core->jobs.owners.end - core->jobs.owners.next,
                                        .are_jobs_quiet =
                                            jobs_skip_quiet(&core->jobs, 0) == core->jobs.count};
    for (size_t i = 0; i < core->jobs.due.count; i++)
        upkeep.due_count += core->jobs.due.entries[i].due_ms <= core->self.wall_ms;
    memcpy(upkeep.next_pruned, core->ledger.retention.next, sizeof upkeep.next_pruned);
    return upkeep;
}

size_t sim_inspect_visit_count(const struct sim_node *node, uint64_t within_ms)
{
    const struct heap *upkeep = &node->core->jobs.upkeep;
    size_t count = 0;
    assert(upkeep->count);
    for (size_t i = 0; i < upkeep->count; i++)
        count += upkeep->entries[i].due_ms <= (int64_t)(sim_node_now_ms(node) + within_ms);
    return count;
}

enum control_state sim_inspect_state(const struct sim_node *node, const struct sim_node *of)
{
    static const enum control_state states[] = {[FLEET_UNHEARD] = CONTROL_UNCONFIRMED,
                                                [FLEET_ALIVE] = CONTROL_ALIVE,
                                                [FLEET_SUSPECT] = CONTROL_SUSPECT,
                                                [FLEET_DEAD] = CONTROL_DEAD,
                                                [FLEET_LEFT] = CONTROL_LEFT};
    return states[fleet_state_of(&node->core->fleet, &of->identity->id)];
}

size_t sim_inspect_state_count(const struct sim_node *node, enum control_state state)
{
    struct control_status status = {0};
    fleet_count_members(&node->core->fleet, &status);
    if (state == CONTROL_ALIVE)
        return status.members_alive;
    assert(state == CONTROL_SUSPECT || state == CONTROL_DEAD);
    return state == CONTROL_SUSPECT ? status.members_suspect : status.members_dead;
}

struct sim_inspect_member sim_inspect_member(const struct sim_node *node, const struct sim_node *of)
{
    const struct core *core = node->core;
    const struct node_id *id = &of->identity->id;
    const struct members_node *known = gossip_find(core->fleet.gossip, id);
    struct sim_inspect_member member = {.is_admitted = directory_find(&core->self.directory, id) != NULL,
                                        .is_counted = fleet_is_counted(&core->fleet, id),
                                        .is_attached = fleet_is_attached(&core->fleet, id),
                                        .is_linked = links_is_open(&core->net, id),
                                        .voter = fleet_voter(&core->fleet, id)};
    if (!fleet_address(&core->fleet, id, &member.address))
        member.address = (struct address){0};
    if (known)
        member.clone_address = known->clone;
    return member;
}

struct sim_inspect_gossip sim_inspect_gossip(const struct sim_node *node, const struct sim_node *of)
{
    const struct members_node *member = gossip_find(node->core->fleet.gossip, &of->identity->id);
    assert(member);
    return (struct sim_inspect_gossip){.incarnation = member->incarnation,
                                       .has_small_mtu = member->small_mtu_ms != 0,
                                       .missed_count = member->route.datagram_misses};
}

bool sim_inspect_is_monitor(const struct sim_node *node, const struct sim_node *monitor)
{
    return monitors_include(gossip_find(node->core->fleet.gossip, &node->identity->id),
                            &monitor->identity->id);
}

struct sim_node *sim_inspect_home(const struct sim_node *worker)
{
    return sim_clone_find(worker->sim, gossip_home(worker->core->fleet.gossip));
}

bool sim_inspect_holds_view(const struct sim_node *worker, const struct sim_node *peer)
{
    const struct directory_node *entry = directory_find(&peer->core->self.directory, &worker->identity->id);
    CLEANUP(view_set_deinit) struct view_set wanted = views_list(&peer->core->net.views, entry);
    CLEANUP(view_set_deinit) struct view_set held = views_list_own(&worker->core->net.views);
    return held.count == wanted.count &&
           memcmp(held.items, wanted.items, held.count * sizeof *held.items) == 0;
}

int64_t sim_inspect_rate_debt_ms(const struct sim_node *peer, const struct sim_node *worker)
{
    const struct worker_refusal *account = worker_refusals_get(&peer->core->fleet, &worker->identity->id);
    return (int64_t)(account->limiters[1].paid_us / 1000) - (int64_t)peer->core->self.now_ms;
}

struct sim_node *sim_inspect_group_owner(const struct sim_node *node, const char *group)
{
    return sim_clone_find(node->sim, groups_find_owner(&node->core->groups, group));
}
