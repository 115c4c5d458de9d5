#include "node/core/fleet/membership/stall.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "proto/base/backoff.h"

static const struct backoff HOLD = {STALL_HOLD_MS, STALL_HOLD_MS_MAX};

void stall_update(struct fleet *fleet, enum member_stall symptom)
{
    struct stall *stall = &fleet->stall;
    const uint64_t now_ms = fleet->self->now_ms;
    const enum member_stall before = stall->state;
    if (symptom && !before) {
        bool is_relapse = stall->hold_ms && now_ms - stall->recovered_ms < STALL_HOLD_MS_MAX;
        stall->hold_ms = backoff_next_ms(&HOLD, is_relapse ? stall->hold_ms : 0);
    }
    if (symptom) {
        stall->state = symptom;
        stall->symptom_ms = now_ms;
    } else if (before && now_ms - stall->symptom_ms < stall->hold_ms) {
        stall->state = MEMBER_STALL_RECOVERING;
    } else if (before) {
        stall->state = MEMBER_STALL_NONE;
        stall->recovered_ms = now_ms;
    }
    if (stall->state == before)
        return;
    fleet_renew(fleet);
    fleet_dirty(fleet);
}

static bool expects_reply(enum message_type type)
{
    return type == MESSAGE_TAKEOVER || type == MESSAGE_STORE || type == MESSAGE_WANT ||
           type == MESSAGE_RECONCILE || type == MESSAGE_COMPARE || type == MESSAGE_PERMITS ||
           message_is_query((uint8_t)type);
}

void stall_expect_message(struct fleet *fleet)
{
    if (!fleet->stall.request_ms)
        fleet->stall.request_ms = fleet->self->now_ms;
}

void stall_on_sent(struct fleet *fleet, enum message_type type)
{
    if (expects_reply(type))
        stall_expect_message(fleet);
}

void stall_on_received(struct fleet *fleet)
{
    fleet->stall.request_ms = 0;
}

enum member_stall stall_of(const struct fleet *fleet, const struct node_id *id)
{
    if (node_id_equal(id, &fleet->self->id))
        return fleet->stall.state;
    const struct members_node *member = gossip_find(fleet->gossip, id);
    return member ? member->stall : MEMBER_STALL_NONE;
}

bool stall_is_active(const struct fleet *fleet, const struct node_id *id)
{
    enum member_stall state = stall_of(fleet, id);
    return state != MEMBER_STALL_NONE && state != MEMBER_STALL_RECOVERING;
}

struct reason stall_explain(enum member_stall state)
{
    static const enum reason_code CODES[] = {[MEMBER_STALL_RECOVERING] = REASON_STALL_RECOVERING,
                                             [MEMBER_STALL_STARVED] = REASON_STALL_STARVED,
                                             [MEMBER_STALL_RUNNER] = REASON_STALL_RUNNER,
                                             [MEMBER_STALL_DISK] = REASON_STALL_DISK,
                                             [MEMBER_STALL_NO_LINKS] = REASON_STALL_NO_LINKS};
    assert(state != MEMBER_STALL_NONE && (size_t)state < COUNT_OF(CODES));
    return reason_make(CODES[state]);
}
