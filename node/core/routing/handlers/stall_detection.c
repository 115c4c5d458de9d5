#include "node/core/routing/handlers/stall_detection.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/overload.h"
#include "node/core/core_state.h"
#include "node/core/fleet/membership/stall.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/event_log.h"

enum { ECHO_REPLY, ECHO_REQUEST };

void stall_detection_on_gap(struct core *core, uint64_t gap_ms)
{
    struct stall_detection *state = &core->stall_detection;
    const uint64_t now_ms = core->self.now_ms;
    if (gap_ms <= GOSSIP_GAP_MS)
        return;
    bool is_in_series = now_ms - state->gap_end_ms < gap_ms + STALL_AWAKE_MS;
    state->gap_count = is_in_series ? state->gap_count + 1 : 1;
    state->gap_end_ms = now_ms;
    // Restart the other timers, because the replies that they wait for may still be unread
    state->start_wait_s = 0;
    state->ticket_ms = now_ms;
    if (core->fleet.stall.request_ms && !core->fleet.stall.has_no_links)
        core->fleet.stall.request_ms = now_ms;
}

static bool is_starved(const struct core *core)
{
    const struct stall_detection *state = &core->stall_detection;
    return state->gap_count >= STALL_GAP_COUNT && core->self.now_ms - state->gap_end_ms < STALL_AWAKE_MS;
}

void stall_detection_on_frame(struct core *core, const struct frame *frame)
{
    // Only the answer to a start is progress. The runner repeats its other reports, and a denial by rule 0
    // means that it read the request too late.
    const struct run *run = runs_find(&core->runs, &frame->run);
    if (frame->kind == FRAME_DENIED ? frame->denied.rule != 0 : run && attempt_is_starting(&run->progress))
        core->stall_detection.start_wait_s = 0;
}

static bool check_runner(struct core *core)
{
    struct stall_detection *state = &core->stall_detection;
    bool is_pending = false;
    for (size_t i = 0; i < core->runs.count && !is_pending; i++) {
        const struct run *run = core->runs.items[i];
        is_pending = attempt_is_starting(&run->progress) && !run->is_frozen &&
                     !(run->round && run->progress.state == ATTEMPT_REFUSED) &&
                     run->key.due_ms <= core->self.wall_ms;
    }
    state->start_wait_s += is_pending;
    return is_pending && state->start_wait_s >= STALL_PENDING_MS / 1000;
}

// Returns true if a write has been pending for too long. A full or failed disk is announced separately.
static bool check_disk(struct core *core)
{
    struct stall_detection *state = &core->stall_detection;
    if (core->self.settled_ticket >= state->ticket || core->self.storage != EVENT_STORAGE_OK) {
        state->ticket = core->self.outbox.ticket;
        state->ticket_ms = core->self.now_ms;
    }
    return core->self.now_ms - state->ticket_ms >= STALL_PENDING_MS;
}

// Returns true for a peer that answers probes, and so should answer an echo.
static bool should_answer(const struct members *members, const struct members_node *node)
{
    return !members_is_self(members, node) && members_is_witness(node) && node->stall != MEMBER_STALL_STARVED;
}

static void send_echo(struct core *core, const struct node_id *to, uint8_t kind)
{
    (void)links_send(&core->net, to, MESSAGE_ECHO, bytes_of(&kind, sizeof kind));
}

bool stall_detection_on_echo(struct core *core, const struct node_id *from, struct bytes body)
{
    if (body.size && body.data[0] == ECHO_REQUEST && !links_is_congested(&core->net, from))
        send_echo(core, from, ECHO_REPLY);
    return body.size > 0;
}

static void send_echoes(struct core *core, const struct members *members)
{
    size_t *index = &core->stall_detection.echo_index;
    for (size_t i = 0, sent = 0; i < members->count && sent < STALL_ECHO_COUNT; i++) {
        *index = (*index + 1) % members->count;
        if (!should_answer(members, members->nodes[*index]))
            continue;
        send_echo(core, &members->nodes[*index]->id, ECHO_REQUEST);
        sent++;
    }
}

// Returns true if this node should announce that it has no links.
static bool check_links(struct core *core)
{
    struct stall *stall = &core->fleet.stall;
    const struct members *members = gossip_members(core->fleet.gossip);
    size_t peer_count = 0;
    for (size_t i = 0; stall->request_ms && i < members->count; i++)
        peer_count += should_answer(members, members->nodes[i]);
    // If probes fail too, the network is partitioned, which the failure detector handles
    if (!peer_count || gossip_is_isolated(core->fleet.gossip) || fleet_is_out(&core->fleet))
        stall->request_ms = 0;
    uint64_t silent_ms = stall->request_ms ? core->self.now_ms - stall->request_ms : 0;
    if (!stall->has_no_links)
        silent_ms -= MIN_OF(silent_ms, overload_backoff_ms(core->fleet.gossip));
    if (silent_ms >= STALL_ECHO_MS)
        send_echoes(core, members);
    if (stall->has_no_links != (silent_ms >= STALL_PENDING_MS)) {
        stall->has_no_links = !stall->has_no_links;
        fleet_dirty(&core->fleet);
    }
    if (stall->has_no_links)
        contact_history_on_no_links(&core->fleet);
    return stall->has_no_links && (peer_count > 1 || stall->state == MEMBER_STALL_NO_LINKS);
}

bool stall_detection_is_busy(const struct core *core)
{
    const struct stall_detection *state = &core->stall_detection;
    return core->fleet.stall.state || core->fleet.stall.request_ms ||
           (core->self.storage == EVENT_STORAGE_OK && core->self.settled_ticket < core->self.outbox.ticket) ||
           (state->gap_count && core->self.now_ms - state->gap_end_ms < STALL_AWAKE_MS);
}

void stall_detection_tick(struct core *core)
{
    const enum member_stall before = core->fleet.stall.state;
    // Each check keeps a timer, so all of them must run
    const bool has_no_links = check_links(core), is_disk = check_disk(core), is_runner = check_runner(core);
    const enum member_stall symptom = is_starved(core) ? MEMBER_STALL_STARVED
                                      : has_no_links   ? MEMBER_STALL_NO_LINKS
                                      : is_disk        ? MEMBER_STALL_DISK
                                      : is_runner      ? MEMBER_STALL_RUNNER
                                                       : MEMBER_STALL_NONE;
    stall_update(&core->fleet, symptom);
    if (symptom && symptom != before)
        event_log_announce(&core->self, EFFECT_WARNING, NULL, NULL,
                           reason_make(REASON_LOG_STALLED, stall_explain(symptom).packed).packed);
    else if (before && !core->fleet.stall.state)
        event_log_add(&core->self, NULL, NULL, REASON_LOG_STALL_ENDED);
}
