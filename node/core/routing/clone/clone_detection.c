#include "node/core/routing/clone/clone_detection.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/core_state.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/clone_state.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/transport/discovery.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/ledger_flush.h"
#include "node/core/routing/handlers/link_loss.h"
#include "node/core/scheduling/scheduler/run_events.h"

#include <string.h>

enum kind { // first byte of MESSAGE_CLONE, followed by an alive record; part of the wire format
    KIND_ANSWER,
    KIND_QUESTION, // sent by a passive clone to check that the original is still running
    KIND_CLAIM,    // sent by a process that considers itself the active node
};

static bool decode(struct bytes bytes, struct arena *arena, struct member_alive *ret_alive)
{
    struct envelope envelope;
    return envelope_parse(bytes, &envelope) == 0 && envelope.kind == ENVELOPE_ALIVE &&
           member_alive_decode(envelope.body, arena, ret_alive) == 0;
}

static void refute(struct core *core, uint64_t generation)
{
    core->self.announced = member_next_generation(generation, (uint32_t)core->self.generation);
    core->fleet.clone.refuted_ms = core->self.now_ms;
    core->fleet.clone.is_unsent = true;
    outbox_write_number(&core->self.outbox, MEMBER_GENERATION_META, core->self.announced);
    gossip_refute(core->fleet.gossip);
}

static void send_to_clone(struct core *core, enum kind kind)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    buffer_add_u8(&body, (uint8_t)kind);
    fleet_sign_self(&core->fleet, &body);
    links_send(&core->net, &core->self.id, MESSAGE_CLONE, buffer_view(&body));
}

void clone_on_beacon(struct core *core, const struct address *from)
{
    if (core->fleet.clone.seen_ms || fleet_is_out(&core->fleet) || !core->self.is_ready)
        return;
    core->fleet.clone.address = *from;
    send_to_clone(core, KIND_CLAIM);
}

void clone_on_signed(struct core *core, struct bytes envelope)
{
    const struct members *members = gossip_members(core->fleet.gossip);
    size_t sent_count = core->fleet.clone.is_unsent ? 0 : CLONE_NOTIFY_COUNT;
    if (core->fleet.clone.is_unsent && links_is_open(&core->net, &core->self.id))
        send_to_clone(core, KIND_CLAIM);
    core->fleet.clone.is_unsent = false;
    for (size_t i = 0; i < members->count && sent_count < CLONE_NOTIFY_COUNT; i++)
        if (!members_is_self(members, members->nodes[i]) && members_is_counted(members->nodes[i]))
            sent_count += links_send_record(&core->net, &members->nodes[i]->id, MESSAGE_RECORDS, envelope);
}

static bool is_older(const struct core *core, const struct member_alive *other)
{
    const struct clone *clone = &core->fleet.clone;
    // Estimate how long this process had been running as the node when its clone signed `other`. The clone
    // signed it between our last announcement and now, so use the midpoint.
    uint64_t own_ms = (clone->refuted_ms + core->self.now_ms) / 2 - clone->active_ms;
    bool is_tie = own_ms < other->active_ms + CLONE_TIE_MS && other->active_ms < own_ms + CLONE_TIE_MS;
    if (is_tie || clone->round_count > CLONE_ROUNDS_MAX)
        return memcmp(core->self.instance, other->instance, sizeof other->instance) > 0;
    return own_ms > other->active_ms;
}

static timer_callback check_other;

// Has check_other() run in the next second. It goes on for as long as the other process is remembered.
static void watch_other(struct core *core)
{
    timer_start(&core->self.timers, &core->clone_timer, timer_next_second_ms(core->self.now_ms), check_other,
                core);
}

void clone_load(struct core *core, struct bytes value)
{
    struct clone *clone = &core->fleet.clone;
    char text[ADDRESS_TEXT_SIZE] = "";
    memcpy(text, value.data, MIN_OF(value.size, sizeof text - 1));
    if (!address_parse(text, 0, &clone->address))
        return;
    clone->is_passive = true;
    clone->seen_ms = clone->probe_ms = core->self.now_ms;
    watch_other(core);
}

static void become_passive(struct core *core, const struct member_alive *other)
{
    struct clone *clone = &core->fleet.clone;
    char address[ADDRESS_TEXT_SIZE];
    coalesce_write_all(&core->runs);
    ledger_flush(&core->runs);
    clone->is_passive = true;
    clone->address = other->addresses[0];
    clone->seen_ms = core->self.now_ms;
    watch_other(core);
    // Contact the original node immediately, to report this clone and its runs
    clone->probe_ms = core->self.now_ms;
    address_print(&clone->address, address);
    // Store on disk that this process is a passive clone. Otherwise it would run jobs after a restart,
    // before it hears from the original node.
    outbox_write_meta(&core->self.outbox, CLONE_META, bytes_of_text(address));
    outbox_notice(&core->self.outbox, EFFECT_ERROR,
                  "this node is a clone of %s, which is running at %s; it stays passive and runs no jobs",
                  fleet_node_name(&core->fleet, &core->self.id), address);
    event_log_add(&core->self, NULL, NULL, REASON_LOG_CLONE_PASSIVE, address);
    takeover_drop_all(&core->takeovers);
    links_drop_all(core);
    // Compare our run history with the original node's from scratch, because it may lack records that only
    // this disk has
    anti_entropy_forget(&core->ledger);
    fleet_dirty(&core->fleet);
}

static void become_active(struct core *core, uint64_t generation)
{
    core->fleet.clone = (struct clone){.active_ms = core->self.now_ms};
    outbox_write_meta(&core->self.outbox, CLONE_META, bytes_of_text(""));
    outbox_notice(
        &core->self.outbox, EFFECT_WARNING,
        "the node this machine was cloned from is no longer reachable; this machine takes over its identity");
    event_log_add(&core->self, NULL, NULL, REASON_LOG_CLONE_ACTIVE);
    core->fleet.returned_ms = core->self.now_ms;
    run_events_resume(&core->schedule);
    refute(core, generation);
    fleet_dirty(&core->fleet);
}

static void record_clone(struct core *core, const struct member_alive *copy)
{
    struct clone *clone = &core->fleet.clone;
    bool is_new = !clone->seen_ms || !address_equal(&clone->address, &copy->addresses[0]);
    clone->seen_ms = core->self.now_ms;
    watch_other(core);
    clone->address = copy->addresses[0];
    if (!is_new)
        return;
    fleet_renew(&core->fleet);
    // Repeat the takeover of our jobs, because the clone may have let other nodes take them in our name
    takeover_repeat_all(&core->takeovers);
}

static void handle_rival(struct core *core, const struct member_alive *other)
{
    struct clone *clone = &core->fleet.clone;
    bool is_same = clone->round_count && memcmp(clone->other, other->instance, sizeof clone->other) == 0;
    if (other->generation < core->self.announced)
        return; // we have already announced a newer record that overrides this one
    clone->round_count = is_same ? clone->round_count + 1 : 1;
    memcpy(clone->other, other->instance, sizeof clone->other);
    if (is_same && !is_older(core, other)) {
        become_passive(core, other);
        return;
    }
    if (is_same)
        record_clone(core, other);
    refute(core, other->generation);
}

void clone_on_record(struct core *core, struct bytes bytes)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive other;
    struct member_leave leave;
    struct envelope envelope;
    if (core->fleet.clone.is_passive || core->self.is_expelled)
        return;
    if (decode(bytes, &arena, &other))
        handle_rival(core, &other);
    else if (envelope_parse(bytes, &envelope) == 0 && envelope.kind == ENVELOPE_LEAVE &&
             member_leave_decode(envelope.body, &arena, &leave) == 0 &&
             leave.generation >= core->self.announced)
        // A clone announced that this node left the fleet. Override that, because this process is still
        // running.
        refute(core, leave.generation);
}

// Handles the periodic check that a passive clone sends to the original node, or the reply to it. If both
// processes turn out to be passive, the one with the higher instance id becomes active. Returns false if the
// connection should be closed.
static bool handle_poll(struct core *core, const struct member_alive *other, bool is_question)
{
    int order = memcmp(core->self.instance, other->instance, sizeof other->instance);
    if (order == 0)
        return false; // same instance id: this process has connected to itself
    if (core->fleet.clone.is_passive && is_question) {
        if (order > 0)
            become_active(core, MAX_OF(core->self.announced, other->generation));
        return false;
    }
    if (core->fleet.clone.is_passive) {
        core->fleet.clone.seen_ms = core->self.now_ms;
        // We are the passive clone. This reply proves that the original node received the records that we
        // sent before our check, so stop trying to replicate them.
        replication_deinit(&core->ledger.replication);
    } else if (is_question) {
        record_clone(core, other);
    }
    if (is_question)
        send_to_clone(core, KIND_ANSWER);
    return is_question;
}

// Handles a message from another process that has our key and says that it is the active node. If its
// announcement is older than ours, we reply with ours, so that both processes can work out which one stays
// active. If we are already the passive clone, we only update the stored address of the active node.
static bool handle_claim(struct core *core, const struct member_alive *other, struct bytes envelope)
{
    struct clone *clone = &core->fleet.clone;
    if (core->self.is_expelled || memcmp(core->self.instance, other->instance, sizeof other->instance) == 0)
        return false;
    if (clone->is_passive) {
        clone->address = other->addresses[0];
        clone->probe_ms = core->self.now_ms;
    } else if (other->generation < core->self.announced) {
        send_to_clone(core, KIND_CLAIM);
    } else {
        clone_on_record(core, envelope);
    }
    return true;
}

bool clone_received(struct core *core, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive other;
    struct reader reader = reader_of(body);
    uint8_t kind = reader_u8(&reader);
    return decode(reader.rest, &arena, &other) &&
           (kind == KIND_CLAIM ? handle_claim(core, &other, reader.rest)
                               : handle_poll(core, &other, kind == KIND_QUESTION));
}

static void poll_original(struct core *core, uint64_t silent_ms)
{
    replication_send_all(&core->ledger, &core->self.id);
    sync_repair(&core->net, &core->self.id, GOSSIP_AUTHORITY);
    sync_repair(&core->net, &core->self.id, GOSSIP_TABLE);
    send_to_clone(core, KIND_QUESTION);
    if (silent_ms > CLONE_EXPIRY_MS)
        discovery_broadcast(&core->net, false);
}

static void check_other(void *context, struct timeout *timer)
{
    struct core *core = context;
    (void)timer;
    struct clone *clone = &core->fleet.clone;
    if (!clone->seen_ms)
        return;
    watch_other(core);
    uint64_t silent_ms = core->self.now_ms - clone->seen_ms;
    if (!clone->is_passive && silent_ms > CLONE_EXPIRY_MS) {
        clone->seen_ms = 0;
        fleet_renew(&core->fleet);
    } else if (clone->is_passive && silent_ms > CLONE_OFFLINE_MS) {
        become_active(core, core->self.announced);
    } else if (core->self.now_ms >= clone->probe_ms &&
               (clone->is_passive || silent_ms > CLONE_PROBE_MS + CLONE_TIE_MS)) {
        clone->probe_ms = core->self.now_ms + CLONE_PROBE_MS;
        if (clone->is_passive)
            poll_original(core, silent_ms);
        else
            send_to_clone(core, KIND_CLAIM); // tell the passive clone our address, which may have changed
    }
}
