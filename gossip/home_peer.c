#include "gossip/home_peer.h"

#include <string.h>

#include "gossip/failure_detector.h"
#include "gossip/rendezvous.h"
#include "gossip/state.h"

enum {
    STEADY_MS = 30000, // how long a peer must have been online before workers move back to it
    REVIEW_MS = 60000, // they do so within this much more time
    HURRY_COUNT = 3,
    PATIENCE_MS_MAX = 10000,
};

static bool is_usable(const struct gossip *gossip, const struct members_node *node)
{
    return node && !node->is_worker && members_is_live(node) && !node->unanswered &&
           (!node->record.size || features_has(&node->features, FEATURES_VIEWS)) &&
           routes_kind_of(&gossip->members, node) != ROUTES_RELAY;
}

// Returns how suitable the peer is as a home; lower is better.
static unsigned class_of(const struct members_node *node)
{
    const bool is_impaired = node->stall || node->storage != MEMBER_STORAGE_OK;
    return (2U * is_impaired + node->is_outbound_only) * PROFILE_COUNT + node->profile;
}

static bool comes_before(const struct gossip *gossip, const struct members_node *one,
                         const struct members_node *other)
{
    if (class_of(one) != class_of(other))
        return class_of(one) < class_of(other);
    struct hash key = {0};
    memcpy(key.b, gossip->members.self.b, sizeof gossip->members.self.b);
    const struct rendezvous_node nodes[] = {{.id = one->id, .weight = 1}, {.id = other->id, .weight = 1}};
    const struct rendezvous_place places[] = {rendezvous_draw(&key, &nodes[0]),
                                              rendezvous_draw(&key, &nodes[1])};
    return rendezvous_compare(&places[0], &places[1]) < 0;
}

// Returns the best usable peer, or NULL. Only a steady one replaces `current`, which may be NULL.
static struct members_node *find_best(const struct gossip *gossip, struct members_node *current)
{
    struct members_node *best = current;
    for (size_t i = 0; i < gossip->members.count; i++) {
        struct members_node *node = gossip->members.nodes[i];
        const bool is_steady = members_is_trusted(node) && gossip->now_ms >= node->confirmed_ms + STEADY_MS;
        if (node != current && is_usable(gossip, node) && (!current || is_steady) &&
            (!best || comes_before(gossip, node, best)))
            best = node;
    }
    return best;
}

static void plan_review(struct gossip *gossip)
{
    gossip->home.review_ms = gossip->now_ms + 1 + random_below(&gossip->random, REVIEW_MS);
}

static void move_to(struct gossip *gossip, const struct members_node *node)
{
    struct home_peer *home = &gossip->home;
    home->id = node ? node->id : (struct node_id){0};
    home->hurry_count = HURRY_COUNT;
    home->beat_ms = gossip->now_ms + GOSSIP_RETRY_MS / 2 + random_below(&gossip->random, GOSSIP_RETRY_MS / 2);
    plan_review(gossip);
    mismatch_restart(&gossip->mismatch);
    if (gossip->signed_ms) // otherwise the first record will name the home
        detector_refute(gossip, &home->id);
    if (node)
        outputs_add(&gossip->outbox,
                    &(struct gossip_output){.kind = GOSSIP_DIFFERS, .node = node->id, .what = GOSSIP_TABLE});
}

static void choose(struct gossip *gossip)
{
    struct members_node *current = members_find(&gossip->members, &gossip->home.id);
    const bool works = is_usable(gossip, current) && current->confirmed;
    if (works && gossip->now_ms < gossip->home.review_ms && !current->stall)
        return;
    if (!node_id_is_zero(&gossip->home.id) &&
        !(current && members_is_counted(current) && !current->is_worker))
        move_to(gossip, NULL);
    struct members_node *best = find_best(gossip, works ? current : NULL);
    if (works && best == current)
        plan_review(gossip);
    else if (best && best->answered &&
             gossip->now_ms < best->evidence_ms + 2 * probe_limit_ms(&gossip->probe, best))
        move_to(gossip, best);
    else if (best)
        detector_check(gossip, best, NULL);
}

void home_peer_tick(struct gossip *gossip)
{
    struct home_peer *home = &gossip->home;
    if (!home->is_active || gossip->is_signing)
        return;
    choose(gossip);
    if (gossip->now_ms < home_peer_deadline_ms(home))
        return;
    home->hurry_count -= home->hurry_count > 0;
    home->beat_ms = gossip->now_ms + (home->hurry_count ? GOSSIP_RETRY_MS : gossip->interval_ms);
    detector_check(gossip, members_find(&gossip->members, &home->id), NULL);
}

void home_peer_read_patience(struct gossip *gossip, struct bytes items)
{
    struct bytes item;
    const bool has_item = gossip->home.is_active && packet_find_item(items, PACKET_PATIENCE, &item) &&
                          item.size == sizeof(uint16_t);
    gossip->probe.patience_ms =
        has_item ? MIN_OF(bytes_load(item.data, item.size), (uint64_t)PATIENCE_MS_MAX) : 0;
}

uint64_t home_peer_deadline_ms(const struct home_peer *home)
{
    return node_id_is_zero(&home->id) ? UINT64_MAX : home->beat_ms;
}
