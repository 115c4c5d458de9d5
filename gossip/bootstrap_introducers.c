#include "gossip/bootstrap_introducers.h"

#include "gossip/failure_detector.h"
#include "gossip/overload.h"
#include "gossip/state.h"

static size_t fleet_count(const struct gossip *gossip)
{
    return MAX_OF(gossip->members.count, gossip->admitted_count);
}

// Scales a duration meant for BOOTSTRAP_MEMBER_MAX members down to the size of this fleet.
static uint64_t scaled_ms(const struct gossip *gossip, uint64_t ms)
{
    return ms * MIN_OF(fleet_count(gossip), (size_t)BOOTSTRAP_MEMBER_MAX) / BOOTSTRAP_MEMBER_MAX;
}

static uint64_t startup_limit_ms(const struct gossip *gossip)
{
    return gossip->started_ms + BOOTSTRAP_STARTUP_MS +
           MIN_OF(gossip->overload.total_ms, (uint64_t)BOOTSTRAP_OVERLOAD_MS_MAX);
}

static bool is_mass_start(const struct gossip *gossip)
{
    return gossip->start_count * BOOTSTRAP_MASS_ONE_IN >= fleet_count(gossip);
}

// Returns the time by which the nodes that started together with this one should all be up.
static uint64_t startup_end_ms(const struct gossip *gossip)
{
    uint64_t grace_ms = scaled_ms(gossip, BOOTSTRAP_GRACE_MS);
    // If no member list has arrived, the nodes that hand out such lists are still starting or are down, so
    // stop waiting for one after two grace periods.
    uint64_t since_ms =
        gossip->listed_ms ? gossip->listed_ms : MIN_OF(gossip->now_ms, gossip->started_ms + 2 * grace_ms);
    // If this process was suspended, the wait restarts, because it must hear from all members again.
    since_ms = MAX_OF(since_ms, gossip->resumed_ms);
    uint64_t quiet_ms = is_mass_start(gossip) ? gossip->last_start_ms + BOOTSTRAP_QUIET_MS : 0;
    return MIN_OF(MAX_OF(since_ms, quiet_ms) + grace_ms + overload_backoff_ms(gossip) / 4,
                  startup_limit_ms(gossip));
}

bool bootstrap_is_startup(const struct gossip *gossip)
{
    return !gossip->home.is_active && fleet_count(gossip) >= BOOTSTRAP_FLEET_MIN &&
           gossip->now_ms < startup_limit_ms(gossip);
}

uint64_t bootstrap_left_ms(const struct gossip *gossip)
{
    uint64_t end_ms = startup_end_ms(gossip);
    bool has_met_all =
        gossip->is_settled && !gossip->unconfirmed_count && gossip->members.count >= gossip->admitted_count;
    return has_met_all || !bootstrap_is_startup(gossip) ? 0 : MAX_OF(end_ms, gossip->now_ms) - gossip->now_ms;
}

static bool may_introduce(const struct gossip *gossip, const struct members_node *node)
{
    return members_is_live(node) && !monitors_is_leaf(&gossip->members, node);
}

// Returns the possible introducer at index `place` in id order, or this node if there is none.
static struct members_node *find_live(const struct gossip *gossip, size_t place)
{
    for (size_t i = 0; i < gossip->members.count; i++) {
        struct members_node *node = gossip->members.nodes[i];
        if (may_introduce(gossip, node) && place-- == 0)
            return node;
    }
    return members_find(&gossip->members, &gossip->members.self);
}

static size_t ring_count(const struct gossip *gossip)
{
    size_t count = MAX_OF(fleet_count(gossip) / BOOTSTRAP_CLIENT_COUNT, (size_t)BOOTSTRAP_COUNT + 1);
    size_t live_count = members_live_count(&gossip->members);
    live_count -= MIN_OF(live_count, gossip->members.monitors.leaf_count);
    return MAX_OF(MIN_OF(count, live_count), (size_t)1);
}

// Returns this node's position among the nodes that hand out member lists at startup (the introducers), or
// `count` if it is not one of them.
static size_t ring_place(const struct gossip *gossip, size_t count)
{
    size_t place = monitors_is_leaf(&gossip->members, gossip_find(gossip, &gossip->members.self)) ? count : 0;
    for (size_t i = 0; place < count && !members_is_self(&gossip->members, gossip->members.nodes[i]); i++)
        place += may_introduce(gossip, gossip->members.nodes[i]);
    return place;
}

struct members_node *bootstrap_introducer(const struct gossip *gossip, size_t number)
{
    size_t count = ring_count(gossip), own = ring_place(gossip, count);
    const uint8_t *id = gossip->members.self.b;
    size_t place = own < count ? own + 1 : (size_t)id[1] << 8 | id[2];
    struct members_node *inviter = members_find(&gossip->members, &gossip->inviter);
    struct members_node *nearest = find_live(gossip, place % count);
    // A node that has just joined knows too few members to choose whom to ask for a member list. It asks the
    // node that invited it, which hears from all new nodes and so has the most complete list.
    bool is_early =
        2 * gossip->members.count < gossip->admitted_count || !gossip_was_equal(gossip, GOSSIP_TABLE);
    bool keeps_inviter = own < count
                             ? number == BOOTSTRAP_COUNT - 1
                             : fleet_count(gossip) <= BOOTSTRAP_INVITER_MAX || !members_is_trusted(nearest);
    if (inviter && members_is_trusted(inviter) && (is_early || keeps_inviter))
        return inviter;
    if (own == count && members_is_trusted(nearest))
        return nearest;
    return find_live(gossip, (place + number) % count);
}

bool bootstrap_is_introducer(const struct gossip *gossip, const struct members_node *node)
{
    for (size_t i = 0; i < BOOTSTRAP_COUNT; i++)
        if (bootstrap_introducer(gossip, i) == node)
            return true;
    return false;
}

void bootstrap_listed(struct gossip *gossip, const struct node_id *sender)
{
    if (gossip->listed_ms)
        return;
    gossip->listed_ms = gossip->now_ms;
    if (gossip->members.count < BOOTSTRAP_FLEET_MIN)
        gossip->inviter = *sender;
}

// Requests the member list from `node`, one of the nodes that hand it out at startup, and pings it if needed.
// The request does not wait for the ack to that ping, because a busy node drops datagrams.
static void query_introducer(struct gossip *gossip, struct members_node *node)
{
    bool is_fresh = node->answered && gossip->now_ms < node->contact_ms + 2 * (uint64_t)GOSSIP_RETRY_MS;
    if (!is_fresh || !gossip_was_equal(gossip, GOSSIP_TABLE))
        detector_check(gossip, node, NULL);
    if (members_is_trusted(node) && !members_is_self(&gossip->members, node))
        outputs_add(&gossip->outbox, &(struct gossip_output){
                                         .kind = GOSSIP_DIFFERS, .node = node->id, .what = GOSSIP_MEMBERS});
}

void bootstrap_tick(struct gossip *gossip)
{
    if (gossip->now_ms < gossip->introducer_ms || !bootstrap_left_ms(gossip))
        return;
    gossip->introducer_ms =
        gossip->now_ms + scaled_ms(gossip, BOOTSTRAP_RETRY_MS) + overload_backoff_ms(gossip) / 8;
    if (is_mass_start(gossip))
        probe_lag(&gossip->probe, scaled_ms(gossip, BOOTSTRAP_LAG_MS), gossip->now_ms);
    size_t count = ring_count(gossip);
    bool needs_one = ring_place(gossip, count) == count && !bootstrap_introducer(gossip, 0)->unanswered;
    for (size_t i = 0; i < (needs_one ? 1 : BOOTSTRAP_COUNT); i++)
        query_introducer(gossip, bootstrap_introducer(gossip, i));
}

uint64_t bootstrap_deadline_ms(const struct gossip *gossip)
{
    return bootstrap_left_ms(gossip) ? gossip->introducer_ms : UINT64_MAX;
}
