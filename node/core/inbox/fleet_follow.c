#include "node/core/inbox/fleet_follow.h"

#include "crdt/authority_log.h"
#include "crdt/directory.h"
#include "crdt/event_set.h"
#include "crdt/table.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/random.h"
#include "gossip/rumor.h"
#include "node/core/cause/comings.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/inbox/expelled.h"
#include "node/core/inbox/links_lost.h"
#include "node/core/inbox/twin.h"
#include "node/core/job/owner.h"
#include "node/core/ownership/owner_follow.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/state.h"
#include "node/core/transport/discovery.h"
#include "node/core/transport/links.h"
#include "node/core/transport/peers.h"
#include "node/core/transport/sync.h"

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
}

void fleet_deinit(struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->stored_count; i++)
        buffer_deinit(&fleet->stored[i]);
    free(fleet->stored);
    if (fleet->gossip)
        gossip_free(fleet->gossip);
    *fleet = (struct fleet){0};
}

static void tell_gossip(struct core *core)
{
    struct fleet *fleet = &core->fleet;
    if (fleet->table_generation == core->self.table.generation &&
        fleet->told_directory_generation == core->self.directory.generation &&
        fleet->told_event_generation == core->self.events.generation)
        return;
    fleet->table_generation = core->self.table.generation;
    fleet->told_directory_generation = core->self.directory.generation;
    fleet->told_event_generation = core->self.events.generation;
    const struct hash parts[] = {table_fingerprint(&core->self.table),
                                 directory_fingerprint(&core->self.directory),
                                 event_set_fingerprint(&core->self.events)};
    struct hash both = hash_tagged("katydid-both-1", bytes_of(parts, sizeof parts));
    struct packet_fingerprint fingerprint;
    memcpy(fingerprint.b, both.b, sizeof fingerprint.b);
    gossip_set_table(fleet->gossip, &fingerprint);
    struct hash summary = authority_log_summary(&core->self.authority);
    gossip_set_authority(fleet->gossip, authority_log_get_head(&core->self.authority).number, &summary);
}

void fleet_advance(struct core *core, uint64_t gap_ms)
{
    struct fleet *fleet = &core->fleet;
    // Who is out says nothing, and when it is back it was away.
    if (fleet->gossip && !fleet_is_out(&core->fleet))
        gossip_advance(fleet->gossip, core->self.now_ms, core->self.clock.shown_ms, gap_ms);
    peers_advance(&core->net);
    if (gap_ms > GOSSIP_GAP_MS)
        fleet->returned_ms = core->self.now_ms;
}

static void sign_alive(struct core *core, uint64_t incarnation)
{
    struct buffer body = {0}, envelope = {0};
    const struct member_alive alive = fleet_describe_self(&core->fleet, incarnation);
    member_alive_encode(&alive, &body);
    const struct gossip_record record = fleet_sign(&core->fleet, ENVELOPE_ALIVE, &body, &envelope);
    (void)gossip_add_alive(core->fleet.gossip, &record, &alive);
    twin_spoke(core, record.envelope);
    buffer_deinit(&envelope);
}

static void sign_suspicion(struct core *core, const struct member_suspicion *suspicion)
{
    struct buffer body = {0}, envelope = {0};
    member_suspicion_encode(suspicion, &body);
    const struct gossip_record record = fleet_sign(&core->fleet, ENVELOPE_SUSPICION, &body, &envelope);
    (void)gossip_add_suspicion(core->fleet.gossip, &record, suspicion);
    buffer_deinit(&envelope);
}

static void follow_directory(struct core *core)
{
    if (!peers_follow(&core->net))
        return;
    core->fleet.has_changed = true;
    gossip_set_admitted(core->fleet.gossip, core->net.peers.count + 1);
    expelled_follow(core);
}

void fleet_loaded(struct core *core)
{
    struct fleet *fleet = &core->fleet;
    struct gossip_options options = {
        .self = core->self.id, .now_ms = core->self.now_ms, .wall_ms = core->self.clock.shown_ms};
    random_fill(&core->self.random, options.seed, sizeof options.seed);
    fleet->gossip = gossip_new(&options);
    for (size_t i = 0; i < fleet->seed_count; i++)
        gossip_add_seed(fleet->gossip, &fleet->seeds[i]);
    for (size_t i = 0; i < fleet->stored_count; i++) {
        sync_member_record(&core->net, buffer_view(&fleet->stored[i]), NULL, GOSSIP_NOT_VOUCHED);
        buffer_deinit(&fleet->stored[i]);
    }
    fleet->stored_count = 0;
    follow_directory(core);
    tell_gossip(core);
    discovery_start(&core->net);
}

static void deliver(struct core *core, const struct gossip_output *output)
{
    CLEANUP(buffer_deinit)
    struct buffer data = {0}; // taking it makes gossip do things, which ends the life of output->data
    buffer_add(&data, output->data.data, output->data.size);
    if (output->class < RUMOR_NEWS) {
        struct gossip_record record = {.from = output->node, .vouched_ms = output->vouched_ms};
        if (!fleet_take_record(&core->fleet, buffer_view(&data), &record))
            sync_wait(&core->net, &output->node, buffer_view(&data));
    } else if (output->class == FLEET_CLASS_RECORD) {
        intake_peer_record(&core->intake, &output->node, buffer_view(&data));
    } else if (output->class == FLEET_CLASS_ID && data.size == HASH_SIZE) {
        sync_announced(&core->net, &output->node, (const struct hash *)data.data);
    }
}

// A member's own word is kept, so that after a start its addresses are known, or that it left: once per boot
// of it, when its address changes, and when it leaves.
static void keep_member(struct core *core, struct peers_peer *peer, const struct members_node *member)
{
    bool has_left = member->state == MEMBERS_LEFT;
    struct address first = member->address_count ? member->addresses[0] : (struct address){0};
    if (!member->record.size || (!member->address_count && !has_left) ||
        (peer->kept_generation == member->generation && peer->kept_left == has_left &&
         address_equal(&peer->kept_address, &first)))
        return;
    bool is_must = has_left || !peer->kept_generation; // who is forgotten on a full disk nobody waits for
    peer->kept_generation = member->generation;
    peer->kept_address = first;
    peer->kept_left = has_left;
    fleet_write_member(&core->fleet, &member->id, is_must ? EFFECT_WRITE_MUST : EFFECT_WRITE_MAY,
                       buffer_view(&member->record));
}

// A node that came back may hold newer promises: whoever owns anything takes it anew (rule 6).
static void changed(struct core *core, const struct node_id *id)
{
    const struct members_node *member = gossip_find(core->fleet.gossip, id);
    struct peers_peer *peer = peers_find(&core->net.peers, id);
    bool is_counted = member && members_is_counted(member);
    core->fleet.has_changed = true;
    comings_follow(&core->causes, id);
    if (peer && member)
        keep_member(core, peer, member);
    if (peer && member && peer->seen_moves != member->moves) {
        peer->seen_moves = member->moves;
        links_drop(core, id); // a stream to where it was stays silent for long
    }
    if (peer && peer->was_keeping != fleet_keeps(&core->fleet, id)) {
        peer->was_keeping = !peer->was_keeping;
        anti_entropy_changed(&core->ledger, id);
    }
    bool is_another = peer && is_counted && peer->seen_generation != member->generation;
    if (is_another) { // process: it may have answered within the step in which we heard of it
        peer->seen_generation = member->generation;
        anti_entropy_changed(&core->ledger, id);
    }
    if (!peer || (is_counted == peer->was_counted && !is_another))
        return;
    peer->was_counted = is_counted;
    if (core->self.storage == EVENT_STORAGE_FULL)
        fleet_renew(&core->fleet); // whether it takes work depends on who else is here
    anti_entropy_changed(&core->ledger, id);
    if (is_counted) {
        takeover_again(&core->takeovers);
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
            links_send(&core->net, &output->node, MESSAGE_PROBE, output->data);
        else if (output->is_elsewhere)
            peers_send_elsewhere(&core->net, &output->node, &output->address, output->data);
        else
            peers_send(&core->net, &output->node, &output->address, output->data);
        return;
    case GOSSIP_CONTACT:
        discovery_call(&core->net, &output->address);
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
        changed(core, &output->node);
        return;
    case GOSSIP_DIFFERS:
        sync_repair(&core->net, &output->node, output->what);
        return;
    case GOSSIP_TWIN:
        twin_heard(core, output->data);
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
    follow_directory(core);
    tell_gossip(core);
    while (!fleet_is_out(&core->fleet) && gossip_next_output(core->fleet.gossip, &output))
        perform(core, &output);
    follow_directory(core);
    if (core->self.now_ms >= core->fleet.recheck_ms)
        core->fleet.is_dirty = true;
    if (core->fleet.has_changed && core->self.now_ms >= core->jobs.owners.again_ms) {
        core->fleet.is_dirty |= owner_has_changed(&core->takeovers);
        core->fleet.has_changed = false;
    }
    if (core->fleet.is_dirty && core->self.is_ready) {
        core->fleet.is_dirty = false;
        owner_all(&core->takeovers);
        anti_entropy_look_again(&core->ledger);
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
    uint64_t look_ms = core->fleet.has_changed ? core->jobs.owners.again_ms : UINT64_MAX;
    gossip_ms = MIN_OF(gossip_ms, peers_deadline_ms(&core->net));
    return MIN_OF(gossip_ms, MIN_OF(core->fleet.recheck_ms, look_ms));
}
