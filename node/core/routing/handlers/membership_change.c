#include "node/core/routing/handlers/membership_change.h"

#include "crdt/authority_log.h"
#include "crdt/event_set.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/random.h"
#include "gossip/rumor_queue.h"
#include "node/core/core_state.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/discovery.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/fleet/workers/roster_sync.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/deliveries/inbox_sync.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/requests/ingest/keys_record.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/requests/ingest/withdrawals.h"
#include "node/core/routing/clone/clone_detection.h"
#include "node/core/routing/handlers/expulsion.h"
#include "node/core/routing/handlers/link_loss.h"
#include "node/core/scheduling/alerts/health_report.h"
#include "node/core/scheduling/ownership/owner_update.h"
#include "node/core/scheduling/scheduler/live_run_reports.h"
#include "node/core/scheduling/scheduler/run_events.h"

#include <stdlib.h>
#include <string.h>

void fleet_boot(struct core *core, const struct event_boot *boot)
{
    struct fleet *fleet = &core->fleet;
    peers_init(&core->net, boot->datagram_secret);
    fleet->seed_count = MIN_OF(boot->seed_count, COUNT_OF(fleet->seeds));
    for (size_t i = 0; i < fleet->seed_count; i++)
        fleet->seeds[i] = boot->seeds[i];
    fleet->returned_ms = core->self.now_ms;
    fleet->recheck_ms = UINT64_MAX;
    contact_history_wake(fleet);
}

void fleet_deinit(struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->stored_count; i++)
        buffer_deinit(&fleet->stored[i]);
    free(fleet->stored);
    free(fleet->refusals.items);
    contact_history_deinit(&fleet->contacts);
    if (fleet->gossip)
        gossip_free(fleet->gossip);
    *fleet = (struct fleet){0};
}

static struct packet_fingerprint digest_records(struct core *core)
{
    if (fleet_is_attached(&core->fleet, &core->self.id)) {
        CLEANUP(view_set_deinit) struct view_set view = views_list_own(&core->net.views);
        return view_set_digest(&view);
    }
    const struct hash parts[] = {table_fingerprint(&core->self.table),
                                 directory_fingerprint(&core->self.directory),
                                 event_set_fingerprint(&core->self.events)};
    const struct hash combined = hash_tagged("katydid-both-1", bytes_of(parts, sizeof parts));
    struct packet_fingerprint fingerprint;
    memcpy(fingerprint.b, combined.b, sizeof fingerprint.b);
    return fingerprint;
}

static void update_digests(struct core *core)
{
    struct fleet *fleet = &core->fleet;
    if (fleet->table_generation == core->self.table.generation &&
        fleet->directory_generation == core->self.directory.generation &&
        fleet->event_generation == core->self.events.generation)
        return;
    fleet->table_generation = core->self.table.generation;
    fleet->directory_generation = core->self.directory.generation;
    fleet->event_generation = core->self.events.generation;
    ledger_apply_recheck(&core->ingest);
    view_sync_on_change(&core->net);
    const struct packet_fingerprint fingerprint = digest_records(core);
    gossip_set_table(fleet->gossip, &fingerprint);
    struct hash summary = authority_log_summary(&core->self.authority);
    gossip_set_authority(fleet->gossip, authority_log_get_head(&core->self.authority).number, &summary);
}

void fleet_advance(struct core *core, uint64_t gap_ms)
{
    struct fleet *fleet = &core->fleet;
    // This node does not gossip while it is expelled or is the inactive copy of a cloned node. If it becomes
    // active again, it behaves as if it had been offline.
    if (fleet->gossip && !fleet_is_out(&core->fleet))
        gossip_advance(fleet->gossip, core->self.now_ms, core->self.clock.system_ms, gap_ms);
    if (gap_ms > GOSSIP_GAP_MS)
        fleet->returned_ms = core->self.now_ms;
    if (gap_ms > CONTACT_BRIEF_MS) {
        contact_history_wake(fleet);
        contact_history_note_downtime(fleet, core->self.wall_ms - (int64_t)gap_ms);
    }
}

static void sign_alive(struct core *core, uint64_t incarnation)
{
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    const struct member_alive alive = fleet_describe_self(&core->fleet, incarnation);
    member_alive_encode(&alive, &body);
    const struct gossip_record record = fleet_sign(&core->fleet, ENVELOPE_ALIVE, &body, &envelope);
    (void)gossip_add_alive(core->fleet.gossip, &record, &alive);
    clone_on_signed(core, record.envelope);
}

static void sign_suspicion(struct core *core, const struct member_suspicion *suspicion)
{
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    member_suspicion_encode(suspicion, &body);
    const struct gossip_record record = fleet_sign(&core->fleet, ENVELOPE_SUSPICION, &body, &envelope);
    (void)gossip_add_suspicion(core->fleet.gossip, &record, suspicion);
}

// Starts the timers of the modules that follow the directory and the state of the members.
static void announce_change(struct core *core)
{
    core->fleet.has_changed = true;
    provisional_recheck(&core->ledger);
    contact_history_recheck(&core->fleet);
    zone_agreement_recheck(&core->jobs);
}

static void apply_directory(struct core *core)
{
    if (!peers_update(&core->net))
        return;
    announce_change(core);
    size_t attached_count = 0;
    for (size_t i = 0; i < core->net.peers.count; i++)
        attached_count += fleet_is_attached(&core->fleet, &core->net.peers.items[i]->datagram.id);
    gossip_set_admitted(core->fleet.gossip, core->net.peers.count - attached_count + 1,
                        fleet_is_worker(&core->fleet, &core->self.id) ? 0 : attached_count);
    gossip_update_roles(core->fleet.gossip);
    audit_log_follow_role(&core->ledger.audit);
    withdrawals_follow_directory(&core->ingest);
    api_drain_follow_directory(&core->api);
    expulsion_update(core);
}

void fleet_loaded(struct core *core)
{
    struct fleet *fleet = &core->fleet;
    struct gossip_options options = {.self = core->self.id,
                                     .profile = core->self.profile,
                                     .now_ms = core->self.now_ms,
                                     .wall_ms = core->self.clock.system_ms,
                                     .role_of = fleet_role_of,
                                     .role_context = fleet,
                                     .pair_key = peers_pair_key,
                                     .pair_key_context = &core->net.peers};
    random_fill(&core->self.random, options.seed, sizeof options.seed);
    fleet->gossip = gossip_new(&options);
    fleet_add_seeds(fleet, fleet->seeds, fleet->seed_count);
    for (size_t i = 0; i < fleet->stored_count; i++) {
        sync_member_record(&core->net, buffer_view(&fleet->stored[i]), NULL, GOSSIP_NOT_VOUCHED);
        buffer_deinit(&fleet->stored[i]);
    }
    fleet->stored_count = 0;
    apply_directory(core);
    update_digests(core);
    discovery_start(&core->net);
}

// Charges a rumor to the worker that has sent it, or else to the restricted key that has signed its record.
// Returns false while that sender is over its share of the time. Anti-entropy then brings its records in
// bulk.
static bool pays_for_rumor(struct core *core, const struct gossip_output *output)
{
    struct envelope envelope;
    const bool is_from_worker = fleet_is_worker(&core->fleet, &output->node);
    if (!is_from_worker && (output->class != FLEET_CLASS_RECORD || envelope_parse(output->data, &envelope) ||
                            !authority_log_find_operator(&core->self.authority, &envelope.signer) ||
                            !share_key_is_restricted(&core->self.authority, &envelope.signer)))
        return true;
    const struct node_id *payer = is_from_worker ? &output->node : &envelope.signer;
    if (time_share_defer(&core->self, payer))
        return false;
    time_share_add(&core->self, payer, 1);
    return true;
}

static void deliver(struct core *core, const struct gossip_output *output)
{
    assert(!node_id_is_zero(
        &output->node)); // a record without a sender would pass for a local one, and not be verified
    // The data is copied, because processing it calls into gossip and invalidates output->data.
    CLEANUP(buffer_deinit) struct buffer data = {0};
    buffer_add(&data, output->data.data, output->data.size);
    if (!worker_may_send(&core->fleet, &output->node, WORKER_RUMOR, output->class))
        return;
    if (!pays_for_rumor(core, output))
        return;
    if (output->class < RUMOR_APP) {
        struct gossip_record record = {.from = output->node, .vouched_ms = output->vouched_ms};
        if (!fleet_add_record(&core->fleet, buffer_view(&data), &record))
            sync_wait(&core->net, &output->node, buffer_view(&data));
    } else if (output->class == FLEET_CLASS_RECORD) {
        ingest_peer_record(&core->ingest, &output->node, buffer_view(&data));
    } else if (output->class == FLEET_CLASS_HEALTH) {
        core->self.rejected +=
            !health_report_received(&core->schedule, &output->node, MESSAGE_HEALTH, buffer_view(&data));
    } else if (output->class == FLEET_CLASS_ID && data.size == HASH_SIZE) {
        sync_announced(&core->net, &output->node, (const struct hash *)data.data);
    }
}

// Persists a member's record so that its addresses, or its departure, are known after a restart. Writes once
// per boot of the member, on a change of its address or home, and when it leaves.
static void persist_member(struct core *core, struct peer_state *peer, const struct members_node *member)
{
    bool has_left = member->state == MEMBERS_LEFT;
    struct address first = member->address_count ? member->addresses[0] : (struct address){0};
    if (!member->record.size || (!member->address_count && !has_left) ||
        (peer->stored_generation == member->generation && peer->stored_left == has_left &&
         node_id_equal(&peer->stored_home, &member->home) && address_equal(&peer->stored_address, &first)))
        return;
    // A member's first record, and the record of its leaving, must be stored even on a full disk. Otherwise
    // this node would not know of them after a restart.
    bool is_required = has_left || !peer->stored_generation;
    peer->stored_generation = member->generation;
    peer->stored_address = first;
    peer->stored_left = has_left;
    peer->stored_home = member->home;
    fleet_write_member(&core->fleet, &member->id, is_required ? EFFECT_WRITE_MUST : EFFECT_WRITE_MAY,
                       buffer_view(&member->record));
}

// Handles a change in a member's state. A node that comes back online may have acknowledged a newer owner for
// some job, so it is asked about the jobs that this node owns (rule 6).
static void member_changed(struct core *core, const struct node_id *id)
{
    const struct members_node *member = gossip_find(core->fleet.gossip, id);
    struct peer_state *peer = peers_find(&core->net.peers, id);
    bool is_counted = member && members_is_counted(member);
    announce_change(core);
    view_sync_on_member(&core->net, id);
    if (!member && fleet_is_stranger(&core->fleet, id)) {
        // A demotion can become void, and the two nodes must then find each other.
        if (!core->ledger.audit.is_kept &&
            !directory_node_may_admit(directory_find(&core->self.directory, id)))
            fleet_write_member(&core->fleet, id, EFFECT_WRITE_MAY, (struct bytes){0});
        links_drop(core, id);
    }
    const uint64_t return_count = core->fleet.contacts.return_count;
    contact_history_on_change(&core->fleet, id);
    if (core->fleet.contacts.return_count != return_count)
        audit_log_on_return(&core->ledger.audit, id);
    member_events_on_change(&core->sources, id);
    if (peer && member)
        persist_member(core, peer, member);
    if (peer && member && peer->seen_moves != member->moves) {
        peer->seen_moves = member->moves;
        links_drop(core, id); // a link to the old address would take long to time out
    }
    if (peer && peer->could_store != fleet_can_store(&core->fleet, id)) {
        peer->could_store = !peer->could_store;
        anti_entropy_changed(&core->ledger, id);
    }
    if (peer && peer->was_stalled != stall_is_active(&core->fleet, id)) {
        peer->was_stalled = !peer->was_stalled;
        if (peer->was_stalled)
            takeover_on_stall(&core->takeovers, id);
        else // the peer may have missed records
            anti_entropy_changed(&core->ledger, id);
    }
    bool has_restarted = peer && is_counted && peer->seen_generation != member->generation;
    if (has_restarted) { // sync with a member that restarted, even if it was never declared dead
        peer->seen_generation = member->generation;
        anti_entropy_changed(&core->ledger, id);
    }
    if (!peer || (is_counted == peer->was_counted && !has_restarted))
        return;
    peer->was_counted = is_counted;
    inbox_sync_changed(&core->sources.deliveries, id);
    if (!fleet_is_worker(&core->fleet, id))
        run_events_on_peer(&core->schedule);
    if (core->self.storage == EVENT_STORAGE_FULL)
        // If our disk is full, we accept jobs only while we have no live peer. That may just have changed, so
        // announce our state again.
        fleet_renew(&core->fleet);
    anti_entropy_changed(&core->ledger, id);
    if (is_counted) {
        takeover_on_return(&core->takeovers, id);
        return;
    }
    links_drop(core, id);
    discovery_lost(&core->net);
}

static void perform(struct core *core, const struct gossip_output *output)
{
    switch (output->kind) {
    case GOSSIP_SEND:
        if (output->over_stream)
            links_send_probe(&core->net, &output->node, output->data);
        else if (output->is_elsewhere)
            peers_send_elsewhere(&core->net, &output->node, &output->address, output->data);
        else
            peers_send(&core->net, &output->node, &output->address, output->data);
        return;
    case GOSSIP_CONTACT:
        discovery_beacon(&core->net, &output->address);
        if (output->over_stream)
            links_identify(&core->net, &output->address);
        return;
    case GOSSIP_SIGN_ALIVE:
        sign_alive(core, output->incarnation);
        return;
    case GOSSIP_SIGN_SUSPICION:
        sign_suspicion(core, &output->suspicion);
        return;
    case GOSSIP_DELIVER:
        deliver(core, output);
        return;
    case GOSSIP_CHANGED:
        member_changed(core, &output->node);
        return;
    case GOSSIP_DIFFERS:
        sync_repair(&core->net, &output->node, output->what);
        return;
    case GOSSIP_CLONE:
        clone_on_record(core, output->data);
        return;
    case GOSSIP_ROSTER_CHANGED:
        roster_sync_report(&core->net);
        return;
    case GOSSIP_ROSTER_DIFFERS:
        roster_sync_request(&core->net, &output->node, &(struct node_id){0});
        return;
    case GOSSIP_SETTLED:
        core->fleet.is_dirty = true;
        return;
    }
}

void fleet_pump(struct core *core)
{
    struct gossip_output output;
    if (!core->self.is_loaded)
        return;
    apply_directory(core);
    update_digests(core);
    while (!fleet_is_out(&core->fleet) && gossip_next_output(core->fleet.gossip, &output))
        perform(core, &output);
    apply_directory(core);
    if (core->fleet.has_upload)
        sync_repair(&core->net, gossip_home(core->fleet.gossip), GOSSIP_TABLE);
    core->fleet.has_upload = false;
    const uint64_t changes = gossip_members(core->fleet.gossip)->change_count +
                             core->self.directory.generation + fleet_is_out(&core->fleet);
    if (changes != core->fleet_changes) {
        core->fleet_changes = changes;
        keys_record_update(&core->ingest);
        groups_follow_fleet(&core->groups);
        live_reports_follow_fleet(&core->schedule);
        audit_queue_follow_fleet(&core->ingest.audit_queue);
        timer_hasten(core->answers.watch.timers, &core->answers.watch.timer);
        topics_wake(&core->answers, &(struct hash){0}, TOPICS_DOUBT_MS);
    }
    if (core->self.now_ms >= core->fleet.recheck_ms)
        core->fleet.is_dirty = true;
    if (core->fleet.has_changed && core->self.now_ms >= core->jobs.owners.next_ms) {
        core->fleet.is_dirty |= owner_has_changed(&core->takeovers);
        core->fleet.has_changed = false;
    }
    if (core->fleet.is_dirty && core->self.is_ready) {
        core->fleet.is_dirty = false;
        owner_all(&core->takeovers);
        anti_entropy_recheck(&core->ledger);
        inbox_sync_changed(&core->sources.deliveries, NULL);
    }
    owner_work(&core->takeovers);
}

uint64_t fleet_deadline_ms(const struct core *core)
{
    if (!core->self.is_loaded)
        return UINT64_MAX;
    if (owner_has_work(&core->jobs))
        return core->self.now_ms;
    uint64_t gossip_ms = fleet_is_out(&core->fleet) ? UINT64_MAX : gossip_deadline_ms(core->fleet.gossip);
    uint64_t rank_ms = core->fleet.has_changed ? core->jobs.owners.next_ms : UINT64_MAX;
    return MIN_OF(gossip_ms, MIN_OF(core->fleet.recheck_ms, rank_ms));
}
