#include "gossip/gossip.h"

#include "gossip/bootstrap_introducers.h"
#include "gossip/failure_detector.h"
#include "gossip/overload.h"
#include "gossip/packet_builder.h"
#include "gossip/state.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct gossip *gossip_new(const struct gossip_options *options)
{
    struct gossip *gossip = base_alloc(1, sizeof *gossip);
    gossip->interval_ms = profile_interval_ms(options->profile);
    gossip->now_ms = gossip->started_ms = options->now_ms;
    gossip->wall_ms = options->wall_ms;
    random_init(&gossip->random, options->seed);
    gossip->nonce_key = hash_tagged("katydid-probe-key-1", bytes_of(options->seed, sizeof options->seed));
    gossip->pair_key = options->pair_key;
    gossip->pair_key_context = options->pair_key_context;
    members_init(&gossip->members, &options->self, gossip->now_ms);
    gossip->members.role_of = options->role_of;
    gossip->members.role_context = options->role_context;
    gossip->members.monitors.profile = options->profile;
    probe_init(&gossip->probe, &gossip->members, &gossip->random, gossip->interval_ms, gossip->now_ms);
    gossip->round_ms = gossip->now_ms + random_below(&gossip->random, GOSSIP_ROUND_MS);
    gossip->contact_ms = gossip->now_ms + random_below(&gossip->random, GOSSIP_FIRST_CONTACT_MS);
    gossip->sign_ms = gossip->now_ms + GOSSIP_UNREADY_MS;
    gossip->needed = 1;
    gossip_update_roles(gossip);
    detector_start(gossip);
    return gossip;
}

void gossip_free(struct gossip *gossip)
{
    if (!gossip)
        return;
    relay_deinit(&gossip->relays);
    probe_deinit(&gossip->probe);
    rumor_deinit(&gossip->rumors);
    outputs_deinit(&gossip->outbox);
    members_deinit(&gossip->members);
    free(gossip->roster.changes);
    free(gossip);
}

static bool has_urgent(const struct gossip *gossip)
{
    return gossip->rumors.unsent_urgent_count &&
           (gossip->has_more || gossip->rumors.urgent_serial != gossip->pushed_serial);
}

uint64_t gossip_deadline_ms(const struct gossip *gossip)
{
    uint64_t deadline_ms = MIN_OF(detector_deadline_ms(gossip), probe_deadline_ms(&gossip->probe));
    deadline_ms = MIN_OF(deadline_ms, relay_deadline_ms(&gossip->relays));
    deadline_ms = MIN_OF(deadline_ms, mismatch_deadline_ms(&gossip->mismatch));
    deadline_ms = MIN_OF(deadline_ms, monitors_deadline_ms(&gossip->members.monitors));
    deadline_ms = MIN_OF(deadline_ms,
                         MIN_OF(roster_deadline_ms(&gossip->roster), home_peer_deadline_ms(&gossip->home)));
    if (gossip->rumors.count || gossip->flood_rounds)
        deadline_ms = MIN_OF(deadline_ms, gossip->round_ms);
    if (has_urgent(gossip))
        deadline_ms = MIN_OF(deadline_ms, gossip->pushed_ms + PACKET_BUILDER_PUSH_MS);
    return deadline_ms;
}

static void handle_lateness(struct gossip *gossip, uint64_t now_ms, uint64_t gap_ms)
{
    uint64_t expected_ms = MAX_OF(gossip_deadline_ms(gossip), gossip->now_ms);
    uint64_t late_ms = MAX_OF(now_ms > expected_ms ? now_ms - expected_ms : 0, gap_ms);
    gossip->now_ms = now_ms;
    // Limit the event loop delay that extends probe timeouts, because a long suspension of this process does
    // not mean that the machine is slow.
    probe_lag(&gossip->probe, MIN_OF(late_ms, (uint64_t)GOSSIP_GAP_MS), now_ms);
    overload_on_lag(gossip, late_ms);
    gossip->probe.backoff_ms = overload_backoff_ms(gossip);
    if (late_ms > overload_gap_ms(gossip))
        detector_gap(gossip);
    else if (late_ms > GOSSIP_LATE_MS)
        detector_late(gossip);
}

void gossip_advance(struct gossip *gossip, uint64_t now_ms, int64_t wall_ms, uint64_t gap_ms)
{
    gossip->wall_ms = wall_ms;
    handle_lateness(gossip, now_ms, gap_ms);
    detector_tick(gossip);
    relay_tick(gossip);
    mismatch_tick(gossip);
    probe_tick(&gossip->probe, (struct probe_time){now_ms, wall_ms});
    if (gossip->round_ms <= now_ms) {
        gossip->round_ms = now_ms + overload_interval_ms(gossip, GOSSIP_ROUND_MS);
        rumor_expire(&gossip->rumors, now_ms);
        packet_builder_flood(gossip);
        if (gossip->rumors.count)
            packet_builder_round(gossip);
    }
}

void gossip_send_failed(struct gossip *gossip, const struct node_id *to)
{
    probe_send_failed(&gossip->probe, to, gossip->now_ms);
}

static void spread_record(struct gossip *gossip, uint8_t class, const struct gossip_record *record,
                          struct hash key)
{
    const struct rumor_input input = {
        .class = class, .key = key, .data = record->envelope, .from = record->from, .urgent = true};
    const bool is_own =
        node_id_is_zero(&record->from) && node_id_equal(&record->signer, &gossip->members.self);
    if (gossip->home.is_active ? is_own : !gossip_find(gossip, &record->signer)->is_attached)
        rumor_add(&gossip->rumors, &input, gossip->now_ms);
}

// Handles an alive record that is signed with our key but is not our current one. It is either outdated
// (`order` < 0) or comes from another machine with the same key.
static int answer_own_claim(struct gossip *gossip, const struct gossip_record *record, int order)
{
    if (order < 0) {
        packet_builder_correct(gossip, &record->from, members_find(&gossip->members, &gossip->members.self));
        return CLAIMS_STALE;
    }
    outputs_add(&gossip->outbox, &(struct gossip_output){.kind = GOSSIP_CLONE, .data = record->envelope});
    return CLAIMS_CLONE;
}

static int handle_own_alive(struct gossip *gossip, const struct gossip_record *record,
                            const struct member_alive *alive)
{
    struct members_node *self = members_find(&gossip->members, &gossip->members.self);
    int order = claims_compare(alive->generation, alive->incarnation, self);
    bool is_other = self->has_instance && memcmp(alive->instance, self->instance, sizeof self->instance) != 0;
    if (!self->record.size || (order >= 0 && !is_other))
        return CLAIMS_KNOWN;
    return answer_own_claim(gossip, record, order);
}

static void own_alive_signed(struct gossip *gossip, const struct gossip_record *record)
{
    gossip->is_signing = false;
    for (size_t i = 0; i < gossip->accuser_count; i++) {
        struct members_node *node = members_find(&gossip->members, &gossip->accusers[i]);
        if (node)
            packet_builder_send_item(gossip, node, RUMOR_ALIVE, record->envelope);
    }
    gossip->accuser_count = 0;
}

// What an accepted alive record reveals: only a newer version, a restart of the member's process, or a
// previously unknown member.
enum novelty { NOVELTY_VERSION, NOVELTY_PROCESS, NOVELTY_MEMBER };

static enum novelty novelty_of(const struct members_node *node, const struct member_alive *alive)
{
    if (!node || !node->record.size)
        return NOVELTY_MEMBER;
    return alive->generation == node->generation ? NOVELTY_VERSION : NOVELTY_PROCESS;
}

static void on_alive_accepted(struct gossip *gossip, const struct gossip_record *record, enum novelty novelty)
{
    struct members_node *node = members_find(&gossip->members, &record->signer);
    if (node->is_attached) {
        roster_on_change(gossip, node);
        if (node_id_equal(&record->from, &record->signer))
            roster_on_heartbeat(gossip, node, false);
        return;
    }
    // Count the members that joined or restarted, to detect that the whole fleet is starting. Records loaded
    // from disk have no sender and do not count.
    if (novelty != NOVELTY_VERSION && !node_id_is_zero(&record->from)) {
        gossip->start_count++;
        gossip->last_start_ms = gossip->now_ms;
    }
    rumor_remove_suspicions(&gossip->rumors, &node->id);
    bool is_direct = node_id_equal(&record->from, &record->signer);
    bool is_listed = // a record from a peer's member list is probably known to other nodes already
        record->is_repair && !is_direct && (novelty == NOVELTY_MEMBER || bootstrap_is_startup(gossip));
    if (!is_listed && !bootstrap_left_ms(gossip))
        spread_record(gossip, RUMOR_ALIVE, record, rumor_key(&node->id, NULL));
    if (members_is_self(&gossip->members, node)) {
        own_alive_signed(gossip, record);
        return;
    }
    if (novelty == NOVELTY_MEMBER)
        probe_insert(&gossip->probe, &node->id);
    if (novelty == NOVELTY_PROCESS)
        // The member has restarted, so cancel any probe that was sent to its previous process.
        probe_cancel(&gossip->probe, &node->id);
    detector_reset_timer(gossip, node);
    if (is_direct)
        detector_on_packet(gossip, node);
    if (node->answered && !node->reached.ip_size) // the member's address has changed
        detector_check(gossip, node, NULL);
}

// If the alive record comes from a new process of the member, returns the address of its previous process.
// That process may still be running there, on a second machine with the same key, and must be warned. Returns
// an empty address if there is no such address.
static struct address former_address(const struct members_node *node, const struct member_alive *alive)
{
    if (!node || alive->generation == node->generation)
        return (struct address){0};
    if (node->confirmed)
        return node->reached;
    if (!node->address_count || address_is_among(&node->addresses[0], alive->addresses, alive->address_count))
        return (struct address){0};
    return node->addresses[0];
}

// Applies what the sender of an alive record reports about the member, such as how recently it answered a
// ping.
static void apply_sender_info(struct gossip *gossip, struct members_node *node,
                              const struct gossip_record *record)
{
    bool is_listed = record->is_repair && !node_id_is_zero(&record->from);
    if (node->is_attached)
        return;
    if (is_listed)
        bootstrap_listed(gossip, &record->from);
    if (record->vouched_ms != GOSSIP_NOT_VOUCHED)
        detector_vouched(gossip, node, &record->from, record->vouched_ms);
    // We consider the member dead, but the sender lists it as alive, so probe it now, also through the
    // sender.
    if (is_listed && node->state == MEMBERS_DEAD) {
        detector_check(gossip, node, NULL);
        const struct members_node *sender = members_find(&gossip->members, &record->from);
        if (!sender || !sender->is_worker)
            probe_add_helper(&gossip->probe, &node->id, &record->from, gossip->now_ms);
    }
}

int gossip_add_alive(struct gossip *gossip, const struct gossip_record *record,
                     const struct member_alive *alive)
{
    bool is_own = node_id_equal(&record->signer, &gossip->members.self);
    if (is_own && !node_id_is_zero(&record->from))
        return handle_own_alive(gossip, record, alive);
    struct members_node *node = members_find(&gossip->members, &record->signer);
    enum novelty novelty = novelty_of(node, alive);
    struct claims_claim claim = {record->signer, record->envelope};
    struct address before = former_address(node, alive);
    int outcome = claims_add_alive(&gossip->members, &claim, alive, gossip->now_ms);
    node = members_find(&gossip->members, &record->signer);
    if (outcome == 0 && before.ip_size && !node->reached.ip_size)
        packet_builder_warn(gossip, node, &before);
    if (outcome == 0)
        on_alive_accepted(gossip, record, novelty);
    else if (outcome == CLAIMS_STALE && (!record->is_repair || node_id_equal(&record->from, &record->signer)))
        // Send our newer record to the sender. This is skipped if the outdated one came in a full member
        // list, because that sync corrects it anyway.
        packet_builder_correct(gossip, &record->from, node);
    if (outcome == CLAIMS_KNOWN && record->is_repair)
        // The sender still lists this member as alive, so send the sender any suspicions of the member that
        // it has missed.
        packet_builder_accuse(gossip, &record->from, node);
    if (node && (outcome == 0 || outcome == CLAIMS_KNOWN))
        apply_sender_info(gossip, node, record);
    return outcome;
}

bool gossip_has_record(struct gossip *gossip, const struct gossip_record *record)
{
    struct members_node *node = members_find(&gossip->members, &record->signer);
    if (!node || node->accusation_count || !bytes_equal(buffer_view(&node->record), record->envelope))
        return false;
    apply_sender_info(gossip, node, record);
    return true;
}

// Handles a leave record that an earlier process or a clone signed with our key. This node is still running,
// so it must override the record with a new alive record.
static int handle_own_leave(struct gossip *gossip, const struct gossip_record *record,
                            const struct member_leave *leave)
{
    const struct members_node *self = members_find(&gossip->members, &gossip->members.self);
    if (!self->record.size || self->state == MEMBERS_LEFT)
        return CLAIMS_KNOWN;
    return answer_own_claim(gossip, record, claims_compare(leave->generation, leave->incarnation, self));
}

int gossip_add_leave(struct gossip *gossip, const struct gossip_record *record,
                     const struct member_leave *leave)
{
    const struct members_node *self = members_find(&gossip->members, &gossip->members.self);
    bool is_own = node_id_equal(&record->signer, &gossip->members.self);
    if (is_own && (!node_id_is_zero(&record->from) || !self->record.size))
        return handle_own_leave(gossip, record, leave);
    struct claims_claim claim = {record->signer, record->envelope};
    int outcome = claims_add_leave(&gossip->members, &claim, leave, gossip->now_ms);
    struct members_node *node = members_find(&gossip->members, &record->signer);
    if (outcome == CLAIMS_STALE)
        packet_builder_correct(gossip, &record->from, node);
    if (outcome)
        return outcome;
    struct hash key = rumor_key(&record->signer, NULL);
    rumor_remove(&gossip->rumors, RUMOR_ALIVE, &key);
    rumor_remove_suspicions(&gossip->rumors, &record->signer);
    spread_record(gossip, RUMOR_LEAVE, record, key);
    detector_reset_timer(gossip, node);
    return 0;
}

// Called once our statement that a member may be dead (a suspicion) has been signed. Sends it to the nodes
// that asked us to ping that member and are waiting for the result. If our own probe of the member failed
// too, also gossips the suspicion and sends it to the member.
static void own_suspicion_signed(struct gossip *gossip, const struct gossip_record *record,
                                 const struct member_suspicion *suspicion)
{
    struct members_node *node = members_find(&gossip->members, &suspicion->target);
    relay_signed(gossip, &suspicion->target, record->envelope);
    if (!node || !node->accusing)
        return;
    node->accusing = false;
    struct claims_claim claim = {record->signer, record->envelope};
    if (closed_port_add_suspicion(gossip, &claim, suspicion) != 0)
        return;
    spread_record(gossip, RUMOR_SUSPICION, record, rumor_key(&node->id, &record->signer));
    packet_builder_send_item(gossip, node, RUMOR_SUSPICION, record->envelope);
    detector_reset_timer(gossip, node);
}

static int handle_self_suspicion(struct gossip *gossip, const struct gossip_record *record,
                                 const struct member_suspicion *suspicion)
{
    struct members_node *self = members_find(&gossip->members, &gossip->members.self);
    int order = claims_compare(suspicion->generation, suspicion->incarnation, self);
    if (order > 0)
        return CLAIMS_UNKNOWN;
    if (order < 0) {
        packet_builder_correct(gossip, &record->from, self);
        return CLAIMS_STALE;
    }
    detector_refute(gossip, &record->from);
    return 0;
}

int gossip_add_suspicion(struct gossip *gossip, const struct gossip_record *record,
                         const struct member_suspicion *suspicion)
{
    if (node_id_equal(&record->signer, &gossip->members.self) && node_id_is_zero(&record->from)) {
        own_suspicion_signed(gossip, record, suspicion);
        return 0;
    }
    if (node_id_equal(&suspicion->target, &gossip->members.self))
        return handle_self_suspicion(gossip, record, suspicion);
    struct claims_claim claim = {record->signer, record->envelope};
    int outcome = closed_port_add_suspicion(gossip, &claim, suspicion);
    struct members_node *node = members_find(&gossip->members, &suspicion->target);
    if (outcome == CLAIMS_STALE)
        packet_builder_correct(gossip, &record->from, node);
    if (outcome)
        return outcome;
    spread_record(gossip, RUMOR_SUSPICION, record, rumor_key(&node->id, &record->signer));
    detector_reset_timer(gossip, node);
    return 0;
}

void gossip_add_contact(struct gossip *gossip, const struct node_id *id, const struct address *address)
{
    struct members_node *node = members_add(&gossip->members, id, gossip->now_ms);
    if (!node || members_is_self(&gossip->members, node))
        return;
    // The member may have moved to `address`, so probe it there and cancel any probe of an old address.
    if (members_is_counted(node)) {
        if (!address_equal(&node->reached, address))
            probe_cancel_elsewhere(&gossip->probe, id, address);
        detector_check(gossip, node, address);
        return;
    }
    if (!node->record.size) {
        free(node->addresses);
        node->addresses = base_copy(address, sizeof *address);
        node->address_count = 1;
    }
    detector_reset_timer(gossip, node);
    node->reached = *address;
    detector_check(gossip, node, NULL);
}

void gossip_check(struct gossip *gossip, const struct node_id *id)
{
    struct members_node *node = members_find(&gossip->members, id);
    if (node && members_is_trusted(node) && !members_is_self(&gossip->members, node) &&
        gossip->now_ms - node->contact_ms >= GOSSIP_RETRY_MS)
        detector_check(gossip, node, NULL);
}

static void update_role(struct gossip *gossip, struct members_node *node)
{
    struct members *members = &gossip->members;
    const bool has_changed = members_update_role(members, node);
    const bool is_foreign = gossip->home.is_active && node->is_worker && !members_is_self(members, node);
    if (!has_changed && !is_foreign)
        return;
    const struct hash key = rumor_key(&node->id, NULL);
    rumor_remove(&gossip->rumors, RUMOR_ALIVE, &key);
    probe_cancel(&gossip->probe, &node->id);
    members_drop_accusations(node);
    node->answered = false;
    roster_on_change(gossip, node);
    timers_remove(&members->timers, &node->timer);
    if (is_foreign) {
        roster_remove(gossip, node);
        return;
    }
    detector_reset_timer(gossip, node);
}

void gossip_update_roles(struct gossip *gossip)
{
    struct members *members = &gossip->members;
    const bool is_attached =
        members->role_of && members->role_of(members->role_context, &members->self) == MEMBERS_ATTACHED;
    if (is_attached != gossip->home.is_active) {
        gossip->home = (struct home_peer){.is_active = is_attached};
        gossip->probe.is_on_demand = is_attached;
        rumor_drop_app(&gossip->rumors);
        mismatch_restart(&gossip->mismatch);
        detector_start(gossip);
        if (gossip->signed_ms)
            gossip_refute(gossip);
    }
    for (size_t i = members->all_count; i-- > 0;)
        update_role(gossip, members->all[i]);
}

const struct node_id *gossip_home(const struct gossip *gossip)
{
    return &gossip->home.id;
}

void gossip_set_admitted(struct gossip *gossip, size_t count, size_t attached_count)
{
    gossip->admitted_count = count;
    gossip->roster.enrolled_count = attached_count;
}

bool gossip_add_seed(struct gossip *gossip, const struct address *address, struct address *ret_dropped)
{
    size_t at = 0;
    while (at < gossip->seed_count && !address_equal(&gossip->seeds[at], address))
        at++;
    const bool drops_oldest = at == COUNT_OF(gossip->seeds);
    if (drops_oldest) {
        *ret_dropped = gossip->seeds[0];
        at = 0;
    }
    if (at < gossip->seed_count)
        SORTED_REMOVE(gossip->seeds, gossip->seed_count, at);
    gossip->seeds[gossip->seed_count++] = *address;
    return drops_oldest;
}

void gossip_expel(struct gossip *gossip, const struct node_id *id)
{
    struct members_node *node = members_find(&gossip->members, id);
    struct hash key = rumor_key(id, NULL);
    if (!node || node->state == MEMBERS_LEFT)
        return;
    rumor_remove(&gossip->rumors, RUMOR_ALIVE, &key);
    rumor_remove_suspicions(&gossip->rumors, id);
    probe_cancel(&gossip->probe, id);
    members_move(&gossip->members, node, MEMBERS_LEFT, gossip->now_ms);
    detector_reset_timer(gossip, node);
}

void gossip_renew(struct gossip *gossip)
{
    if (!gossip->signed_ms)
        gossip->sign_ms = MAX_OF(gossip->now_ms, gossip->started_ms + GOSSIP_FIRST_SIGN_MS);
    gossip->is_outdated = !gossip->is_signing;
}

void gossip_renew_later(struct gossip *gossip)
{
    gossip->is_inexact = !gossip->is_signing;
}

void gossip_refute(struct gossip *gossip)
{
    detector_refute(gossip, &(struct node_id){0});
}

void gossip_moved(struct gossip *gossip)
{
    gossip_refute(gossip);
    detector_moved(gossip);
}

void gossip_set_free_slots(struct gossip *gossip, size_t count)
{
    gossip->load = (uint8_t)(MIN_OF(count, (size_t)UINT8_MAX - 1) + 1);
}

void gossip_set_peer_slots(struct gossip *gossip, const struct node_id *id, uint8_t count)
{
    struct members_node *node = members_find(&gossip->members, id);
    if (!node)
        return;
    node->free_slots = count;
    roster_on_estimate(gossip, node);
}

void gossip_set_table(struct gossip *gossip, const struct packet_fingerprint *table)
{
    if (packet_fingerprint_equal(&gossip->summary.table, table))
        return;
    gossip->summary.table = *table;
    gossip->mismatch.holder = (struct node_id){0};
    gossip->mismatch.changed_ms = gossip->now_ms;
    monitors_on_table_change(gossip);
}

void gossip_set_authority(struct gossip *gossip, uint64_t number, const struct hash *head)
{
    gossip->summary.authority_number = number;
    memcpy(gossip->summary.authority_head.b, head->b, PACKET_FINGERPRINT_SIZE);
}

int gossip_spread(struct gossip *gossip, const struct rumor_input *rumor)
{
    assert(rumor->class >= RUMOR_APP);
    if (gossip->rumors.group_count[RUMOR_GROUP_APP] >= RUMOR_FLOOD_COUNT)
        gossip_flood(gossip);
    if (node_id_is_zero(&rumor->from)) // if the rumor is lost, only a comparison of digests delivers it
        probe_hurry(&gossip->probe, gossip->now_ms);
    if (gossip->flood_rounds >= PACKET_BUILDER_FLOOD_ROUNDS - 1 && !rumor->is_vital) {
        gossip->unsent_count++;
        return 0;
    }
    return rumor_add(&gossip->rumors, rumor, gossip->now_ms);
}

void gossip_send_to(struct gossip *gossip, const struct node_id *to, uint8_t class, struct bytes data)
{
    struct members_node *node = members_find(&gossip->members, to);
    assert(class >= RUMOR_APP);
    if (node && members_is_counted(node))
        packet_builder_send_item(gossip, node, class, data);
}

void gossip_flood(struct gossip *gossip)
{
    gossip->flood_rounds = gossip->home.is_active ? 0 : PACKET_BUILDER_FLOOD_ROUNDS;
    rumor_drop_app(&gossip->rumors);
}

bool gossip_is_flooded(const struct gossip *gossip)
{
    return gossip->flood_rounds > 1;
}

static void perform_probes(struct gossip *gossip)
{
    struct probe_action action;
    while (probe_next(&gossip->probe, &action)) {
        struct packet_builder_target target = {.node = action.target, .address = action.address};
        switch (action.kind) {
        case PROBE_PING:
            target.is_small = action.is_retry;
            packet_builder_ping(gossip, &target, action.sequence);
            break;
        case PROBE_PING_REQ:
            relay_request(gossip, &action);
            break;
        case PROBE_STREAM:
            target.over_stream = true;
            packet_builder_ping(gossip, &target, action.sequence);
            break;
        case PROBE_FAILED:
            detector_failed(gossip, &action);
            break;
        }
    }
}

// Performs any work that the last input made necessary, without advancing the time.
static void run_due_work(struct gossip *gossip)
{
    detector_tick(gossip);
    perform_probes(gossip);
    home_peer_tick(gossip);
    perform_probes(gossip);
    roster_tick(gossip);
    if (has_urgent(gossip) && gossip->now_ms >= gossip->pushed_ms + PACKET_BUILDER_PUSH_MS) {
        gossip->pushed_ms = gossip->now_ms;
        gossip->pushed_serial = gossip->rumors.urgent_serial;
        gossip->has_more = packet_builder_round(gossip);
    }
}

bool gossip_next_output(struct gossip *gossip, struct gossip_output *ret_output)
{
    struct node_id changed;
    if (outputs_next(&gossip->outbox, ret_output))
        return true;
    run_due_work(gossip);
    if (outputs_next(&gossip->outbox, ret_output))
        return true;
    if (!members_next_change(&gossip->members, &changed))
        return false;
    *ret_output = (struct gossip_output){.kind = GOSSIP_CHANGED, .node = changed};
    return true;
}

const struct members *gossip_members(const struct gossip *gossip)
{
    return &gossip->members;
}

const struct members_node *gossip_find(const struct gossip *gossip, const struct node_id *id)
{
    return members_find(&gossip->members, id);
}

uint64_t gossip_vouch_ms(const struct gossip *gossip, const struct members_node *node)
{
    if (!node->confirmed || members_is_self(&gossip->members, node) || !members_is_live(node))
        return GOSSIP_NOT_VOUCHED;
    uint64_t age_ms = gossip->now_ms - node->contact_ms;
    return age_ms <= detector_fresh_ms(gossip) ? age_ms : GOSSIP_NOT_VOUCHED;
}

bool gossip_relay_hint(const struct gossip *gossip, const struct node_id *member, struct node_id *ret_relay)
{
    const struct members_node *node = members_find(&gossip->members, member);
    bool is_relayed = node && routes_kind_of(&gossip->members, node) == ROUTES_RELAY;
    const struct members_node *relay = is_relayed ? routes_find_relay(&gossip->members, node) : NULL;
    if (relay)
        *ret_relay = relay->id;
    return relay != NULL;
}

bool gossip_is_lossy(const struct gossip *gossip)
{
    return routes_is_lossy(&gossip->members.routes, gossip->now_ms);
}

bool gossip_is_settled(const struct gossip *gossip)
{
    return gossip->is_settled;
}

bool gossip_was_equal(const struct gossip *gossip, enum gossip_what what)
{
    return gossip->mismatch.kinds[what].was_equal;
}

bool gossip_is_shared(const struct gossip *gossip)
{
    const struct members_node *holder = gossip_find(gossip, &gossip->mismatch.holder);
    return holder && holder->state != MEMBERS_LEFT;
}

void gossip_share(struct gossip *gossip)
{
    if (gossip_is_shared(gossip))
        return;
    mismatch_restart(&gossip->mismatch);
    probe_hurry(&gossip->probe, gossip->now_ms);
}

bool gossip_is_awaited(const struct gossip *gossip, const struct members_node *node)
{
    return members_is_live(node) && !node->confirmed &&
           gossip->now_ms < node->unconfirmed_ms + detector_grace_ms(gossip);
}

bool gossip_is_isolated(const struct gossip *gossip)
{
    return gossip->failures >= DETECTOR_ISOLATED_COUNT;
}

bool gossip_is_alone(const struct gossip *gossip)
{
    const struct members *members = &gossip->members;
    bool has_others = false;
    for (size_t i = 0; i < members->all_count; i++) {
        const struct members_node *node = members->all[i];
        if (members_is_self(members, node) || node->state == MEMBERS_LEFT)
            continue;
        has_others = true;
        if (members_is_counted(node) && !node->is_behind)
            return false;
    }
    return has_others;
}
