#include "node/core/inbox/twin.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/effect.h"
#include "node/core/inbox/links_lost.h"
#include "node/core/job/story.h"
#include "node/core/membership/twin_state.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/replication.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/ledger_flush.h"
#include "node/core/self/outbox.h"
#include "node/core/state.h"
#include "node/core/transport/discovery.h"
#include "node/core/transport/links.h"
#include "node/core/transport/sync.h"

#include <string.h>

enum saying { // what is said over a stream, before an alive record; on the wire
    SAYS_ANSWER,
    SAYS_QUESTION, // only who stands aside asks
    SAYS_CLAIM,    // who speaks as the node
};

static bool decode(struct bytes bytes, struct arena *arena, struct member_alive *ret_alive)
{
    struct envelope envelope;
    return envelope_parse(bytes, &envelope) == 0 && envelope.kind == ENVELOPE_ALIVE &&
           member_alive_decode(envelope.body, arena, ret_alive) == 0;
}

static void speak_above(struct core *core, uint64_t generation)
{
    uint8_t value[sizeof core->self.spoken];
    core->self.spoken = member_next_generation(generation, (uint32_t)core->self.generation);
    core->fleet.twin.said_ms = core->self.now_ms;
    core->fleet.twin.is_untold = true;
    bytes_store(core->self.spoken, value, sizeof value);
    outbox_write_meta(&core->self.outbox, MEMBER_GENERATION_META, bytes_of(value, sizeof value));
    gossip_refute(core->fleet.gossip);
}

static void say(struct core *core, enum saying saying)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    buffer_add_u8(&body, (uint8_t)saying);
    fleet_sign_self(&core->fleet, &body);
    links_send(&core->net, &core->self.id, MESSAGE_TWIN, buffer_view(&body));
}

void twin_called(struct core *core, const struct address *from)
{
    if (core->fleet.twin.heard_ms || fleet_is_out(&core->fleet) || !core->self.is_ready)
        return;
    core->fleet.twin.address = *from;
    say(core, SAYS_CLAIM);
}

void twin_spoke(struct core *core, struct bytes envelope)
{
    const struct members *members = gossip_members(core->fleet.gossip);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    size_t told = core->fleet.twin.is_untold ? 0 : TWIN_TOLD_COUNT;
    if (core->fleet.twin.is_untold && links_is_open(&core->net, &core->self.id))
        say(core, SAYS_CLAIM);
    core->fleet.twin.is_untold = false;
    message_list_encode(&envelope, 1, &body);
    for (size_t i = 0; i < members->count && told < TWIN_TOLD_COUNT; i++)
        if (!members_is_self(members, members->nodes[i]) && members_is_counted(members->nodes[i]))
            told += links_send(&core->net, &members->nodes[i]->id, MESSAGE_RECORDS, buffer_view(&body));
}

static bool is_senior(const struct core *core, const struct member_alive *other)
{
    const struct twin *twin = &core->fleet.twin;
    uint64_t own_ms = (twin->said_ms + core->self.now_ms) / 2 - twin->speaking_ms; // it spoke in between
    bool is_tie = own_ms < other->speaking_ms + TWIN_TIE_MS && other->speaking_ms < own_ms + TWIN_TIE_MS;
    if (is_tie || twin->meeting_count > TWIN_MEETING_COUNT_MAX)
        return memcmp(core->self.instance, other->instance, sizeof other->instance) > 0;
    return own_ms > other->speaking_ms;
}

void twin_load(struct core *core, struct bytes value)
{
    struct twin *twin = &core->fleet.twin;
    char text[ADDRESS_TEXT_ROOM] = "";
    memcpy(text, value.data, MIN_OF(value.size, sizeof text - 1));
    if (!address_parse(text, 0, &twin->address))
        return;
    twin->is_aside = true;
    twin->heard_ms = twin->ask_ms = core->self.now_ms;
}

static void stand_aside(struct core *core, const struct member_alive *other)
{
    struct twin *twin = &core->fleet.twin;
    char address[ADDRESS_TEXT_ROOM];
    coalesce_write_all(&core->runs);
    ledger_flush(&core->runs);
    twin->is_aside = true;
    twin->address = other->addresses[0];
    twin->heard_ms = core->self.now_ms;
    twin->ask_ms = core->self.now_ms; // so that it knows of this copy, and what ran here
    address_print(&twin->address, address);
    // A copy that begins anew would else start what is due before it hears the other.
    outbox_write_meta(&core->self.outbox, TWIN_META, bytes_of_text(address));
    outbox_notice(&core->self.outbox, EFFECT_ERROR,
                  "this is a copy of %s, which lives at %s: it stands aside and starts nothing",
                  fleet_node_name(&core->fleet, &core->self.id), address);
    story_add(&core->self, NULL, NULL, REASON_LOG_CLONE_PASSIVE, address);
    takeover_drop_all(&core->takeovers);
    links_drop_all(core);
    anti_entropy_forget(&core->ledger); // the other may lack what only this disk has
    fleet_dirty(&core->fleet);
}

static void go_on(struct core *core, uint64_t generation)
{
    core->fleet.twin = (struct twin){.speaking_ms = core->self.now_ms};
    outbox_write_meta(&core->self.outbox, TWIN_META, bytes_of_text(""));
    outbox_notice(&core->self.outbox, EFFECT_WARNING,
                  "the node this was a copy of is gone: it goes on in its place");
    story_add(&core->self, NULL, NULL, REASON_LOG_CLONE_ACTIVE);
    core->fleet.returned_ms = core->self.now_ms;
    core->runs.needs_resume = true;
    speak_above(core, generation);
    fleet_dirty(&core->fleet);
}

static void note_copy(struct core *core, const struct member_alive *copy)
{
    struct twin *twin = &core->fleet.twin;
    bool is_new = !twin->heard_ms || !address_equal(&twin->address, &copy->addresses[0]);
    twin->heard_ms = core->self.now_ms;
    twin->address = copy->addresses[0];
    if (!is_new)
        return;
    fleet_renew(&core->fleet);
    takeover_again(&core->takeovers); // it may have promised our jobs to others as it spoke for us
}

static void met(struct core *core, const struct member_alive *other)
{
    struct twin *twin = &core->fleet.twin;
    bool is_met = twin->meeting_count && memcmp(twin->other, other->instance, sizeof twin->other) == 0;
    if (other->generation < core->self.spoken)
        return; // we have spoken above it meanwhile
    twin->meeting_count = is_met ? twin->meeting_count + 1 : 1;
    memcpy(twin->other, other->instance, sizeof twin->other);
    if (is_met && !is_senior(core, other)) {
        stand_aside(core, other);
        return;
    }
    if (is_met)
        note_copy(core, other);
    speak_above(core, other->generation);
}

void twin_heard(struct core *core, struct bytes bytes)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive other;
    struct member_leave leave;
    struct envelope envelope;
    if (core->fleet.twin.is_aside || core->self.is_expelled)
        return;
    if (decode(bytes, &arena, &other))
        met(core, &other);
    else if (envelope_parse(bytes, &envelope) == 0 && envelope.kind == ENVELOPE_LEAVE &&
             member_leave_decode(envelope.body, &arena, &leave) == 0 && leave.generation >= core->self.spoken)
        speak_above(core, leave.generation); // whoever that was is gone
}

// Two that stand aside, each in doubt whether the other is the older: one must go on.
static bool heard(struct core *core, const struct member_alive *other, bool is_question)
{
    int order = memcmp(core->self.instance, other->instance, sizeof other->instance);
    if (order == 0)
        return false; // an address that leads back to ourselves
    if (core->fleet.twin.is_aside && is_question) {
        if (order > 0)
            go_on(core, MAX_OF(core->self.spoken, other->generation));
        return false;
    }
    if (core->fleet.twin.is_aside) {
        core->fleet.twin.heard_ms = core->self.now_ms;
        replication_deinit(&core->ledger.replication); // it has come before the question
    } else if (is_question) {
        note_copy(core, other);
    }
    if (is_question)
        say(core, SAYS_ANSWER);
    return is_question;
}

// Without anybody between the two: who is behind is told, and speaks above what it hears. Who stands aside
// learns where the other is now.
static bool claimed(struct core *core, const struct member_alive *other, struct bytes envelope)
{
    struct twin *twin = &core->fleet.twin;
    if (core->self.is_expelled || memcmp(core->self.instance, other->instance, sizeof other->instance) == 0)
        return false;
    if (twin->is_aside) {
        twin->address = other->addresses[0];
        twin->ask_ms = core->self.now_ms;
    } else if (other->generation < core->self.spoken) {
        say(core, SAYS_CLAIM);
    } else {
        twin_heard(core, envelope);
    }
    return true;
}

bool twin_received(struct core *core, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive other;
    struct reader reader = reader_of(body);
    uint8_t saying = reader_u8(&reader);
    return decode(reader.rest, &arena, &other) &&
           (saying == SAYS_CLAIM ? claimed(core, &other, reader.rest)
                                 : heard(core, &other, saying == SAYS_QUESTION));
}

static void call_node(struct core *core, uint64_t silent_ms)
{
    replication_hand_over(&core->ledger, &core->self.id);
    sync_repair(&core->net, &core->self.id, GOSSIP_AUTHORITY);
    sync_repair(&core->net, &core->self.id, GOSSIP_TABLE);
    say(core, SAYS_QUESTION);
    if (silent_ms > TWIN_NOTED_MS)
        discovery_call_links(&core->net);
}

void twin_tick(struct core *core)
{
    struct twin *twin = &core->fleet.twin;
    if (!twin->heard_ms)
        return;
    uint64_t silent_ms = core->self.now_ms - twin->heard_ms;
    if (!twin->is_aside && silent_ms > TWIN_NOTED_MS) {
        twin->heard_ms = 0;
        fleet_renew(&core->fleet);
    } else if (twin->is_aside && silent_ms > TWIN_GONE_MS) {
        go_on(core, core->self.spoken);
    } else if (core->self.now_ms >= twin->ask_ms &&
               (twin->is_aside || silent_ms > TWIN_ASK_MS + TWIN_TIE_MS)) {
        twin->ask_ms = core->self.now_ms + TWIN_ASK_MS;
        if (twin->is_aside)
            call_node(core, silent_ms);
        else
            say(core, SAYS_CLAIM); // we may have moved
    }
}
