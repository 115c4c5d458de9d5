#include "node/core/jobs/job/owner_view_cache.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/base/sorted_array.h"
#include "proto/record/member_records.h"

#include <string.h>

// Returns when this node itself came back: its start, or the end of its isolation. It was isolated if even
// the two peers that it has known to be online for the longest time appeared together. Otherwise, after a
// switch or a hub has failed, every node would take all others for returning and compete for every job.
static uint64_t own_return_ms(const struct jobs *jobs)
{
    const struct members *members = gossip_members(jobs->fleet->gossip);
    uint64_t first_ms = UINT64_MAX, second_ms = UINT64_MAX;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_node *member = members->nodes[i];
        if (members_is_self(members, member) || !members_is_counted(member) || member->is_worker)
            continue;
        second_ms = MIN_OF(second_ms, MAX_OF(first_ms, member->online_ms));
        first_ms = MIN_OF(first_ms, member->online_ms);
    }
    const bool was_isolated = second_ms != UINT64_MAX && second_ms - first_ms <= OWNER_SETTLE_MS;
    return MAX_OF(jobs->fleet->returned_ms, was_isolated ? first_ms : 0);
}

// Returns the time from which a member that came back online may own jobs again, or 0 if it may now. There is
// no delay for a peer first seen right after `returned_ms`, our own return. There is none for this node
// itself either: if its jobs moved while it was offline, peers refuse its takeover, and it waits after that
// refusal (ownership/takeover.c).
static uint64_t returning_until_ms(const struct jobs *jobs, const struct members_node *member,
                                   uint64_t returned_ms)
{
    if (!member || member->online_ms <= returned_ms + OWNER_SETTLE_MS)
        return 0;
    uint64_t until_ms = member->online_ms + fleet_returning_ms(jobs->fleet);
    if (member->is_attached) // a crowd that returns causes one ranking per second
        until_ms = timer_next_second_ms(until_ms);
    return until_ms > jobs->self->now_ms ? until_ms : 0;
}

// Returns false if the node takes no part in the ranking. Lowers `until_ms` of the view to the end of its
// return.
static bool describe(struct jobs *jobs, struct owner_view *view, const struct directory_node *entry,
                     struct owner_view_node *node)
{
    bool is_self = node_id_equal(&entry->id, &jobs->self->id);
    const struct members_node *member = is_self ? NULL : gossip_find(jobs->fleet->gossip, &entry->id);
    if (entry->is_revoked || (!is_self && (!member || !members_is_counted(member))))
        return false;
    uint64_t until_ms = returning_until_ms(jobs, member, view->returned_ms);
    *node = (struct owner_view_node){
        .entry = entry,
        .rank = {.id = entry->id, .weight = entry->weight},
        .zones = member ? &member->zones : &jobs->self->zones.announced,
        .is_drained_peer = !entry->is_worker && fleet_is_drained(jobs->fleet, entry) &&
                           !fleet_lacks_feature(jobs->fleet, &entry->id, FEATURES_PROBES),
        .features = member ? &member->features : &jobs->self->features,
        .clock_error_ms = member ? member->clock_error_ms : clock_error_ms(jobs->self),
        .trusts_clock = member ? member->clock_trusted : clock_is_trusted(jobs->self),
        .profile = member ? member->profile : jobs->self->profile,
        .stall = member ? member->stall : jobs->fleet->stall.state,
        .takes_work = member ? member->accepts_work : fleet_takes_work(jobs->fleet),
        .can_store =
            member ? member->storage != MEMBER_STORAGE_FAILED : fleet_can_store(jobs->fleet, &entry->id),
        .is_returning = until_ms > 0};
    memcpy(node->rank.salt, entry->salt, sizeof node->rank.salt);
    if (until_ms)
        view->until_ms = MIN_OF(view->until_ms, until_ms);
    jobs->fleet->recheck_ms = MIN_OF(jobs->fleet->recheck_ms, view->until_ms);
    return true;
}

static void hash_member(const struct jobs *jobs, const struct members_node *member, struct hasher *hasher)
{
    bool is_counted = members_is_counted(member);
    hasher_add(hasher, member->id.b, sizeof member->id.b);
    bool can_store = member->storage != MEMBER_STORAGE_FAILED;
    hasher_add_u64(hasher, (uint64_t)member->clock_error_ms << 5 | (uint64_t)can_store << 4 |
                               (uint64_t)member->clock_trusted << 3 | (uint64_t)member->accepts_work << 2 |
                               (uint64_t)is_counted << 1 |
                               (uint64_t)(!is_counted && fleet_is_offline(jobs->fleet, &member->id)));
    // This time changes whenever the member comes back, so even a very short absence changes the hash
    hasher_add_u64(hasher, member->confirmed_ms);
    hasher_add_u64(hasher, (uint64_t)member->profile << 8 | member->stall);
    for (size_t i = 0; i < COUNT_OF(member->features.tags) && member->features.tags[i]; i++)
        hasher_add_u64(hasher, member->features.tags[i]);
    hasher_add_u64(hasher, member->zones.knows_none);
    hasher_add(hasher, (const uint8_t *)member->zones.unknown, sizeof member->zones.unknown);
    for (size_t i = 0; jobs->self->zones.differing_count && i < COUNT_OF(member->zones.rules); i++)
        hasher_add_u64(hasher, member->zones.rules[i]);
    for (size_t i = 0; i < member->capacity.count; i++) {
        hasher_add_text(hasher, member->capacity.items[i].name);
        hasher_add_u64(hasher, member->capacity.items[i].amount);
    }
}

// Returns the member's part of the view's hash. That is cached while it depends on the member alone.
static uint64_t digest_of(const struct jobs *jobs, struct members_node *member)
{
    const bool may_cache = members_is_counted(member) && !jobs->self->zones.differing_count;
    if (may_cache && member->app_digest)
        return member->app_digest;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-owner-member-1");
    hash_member(jobs, member, &hasher);
    const struct hash hash = hasher_finish(&hasher);
    const uint64_t digest = bytes_load(hash.b, sizeof digest);
    member->app_digest = may_cache ? digest : 0;
    return digest;
}

struct hash owner_view_hash(const struct jobs *jobs, bool has_workers)
{
    const struct members *members = gossip_members(jobs->fleet->gossip);
    struct hasher hasher;
    hasher_start(&hasher, "katydid-owner-view-1");
    if (has_workers)
        hasher_add_u64(&hasher, jobs->self->directory.generation);
    for (const struct directory_node *node = NULL;
         !has_workers && (node = directory_next_peer(&jobs->self->directory, node));)
        if (!node->is_worker && !node->is_revoked)
            hasher_add(&hasher, &node->record, sizeof node->record);
    hasher_add_u64(&hasher, jobs->self->table.secret_generation);
    hasher_add_u64(&hasher, jobs->self->zones.change_count);
    for (size_t i = 0; jobs->self->zones.differing_count && i < MEMBER_ZONE_RULES_COUNT_MAX; i++)
        hasher_add_u64(&hasher, jobs->self->zones.announced.rules[i]);
    hasher_add_u64(&hasher, (uint64_t)clock_error_ms(jobs->self) << 3 |
                                (uint64_t)(jobs->self->storage != EVENT_STORAGE_FAILED) << 2 |
                                (uint64_t)clock_is_trusted(jobs->self) << 1 |
                                (uint64_t)fleet_takes_work(jobs->fleet));
    uint64_t sum = 0;
    struct members_node **nodes = has_workers ? members->all : members->nodes;
    for (size_t i = 0; i < (has_workers ? members->all_count : members->count); i++)
        if (!members_is_self(members, nodes[i]) && (has_workers || !nodes[i]->is_worker))
            sum += digest_of(jobs, nodes[i]);
    hasher_add_u64(&hasher, sum);
    return hasher_finish(&hasher);
}

const struct owner_view_node *owner_view_find(const struct owner_view *view, const struct node_id *id)
{
    return sorted_lookup(SORTED(view->nodes, view->count, sorted_by_node), id);
}

static void add(struct jobs *jobs, struct owner_view *view, const struct directory_node *entry)
{
    struct owner_view_node node;
    size_t at = view->count;
    if (!describe(jobs, view, entry, &node))
        return;
    while (at && sorted_by_node(&view->nodes[at - 1], &entry->id) > 0)
        at--;
    *SORTED_INSERT(view->nodes, view->count, view->capacity, at) = node;
}

static const struct owner_view *refresh(struct jobs *jobs, struct owner_view *view, bool has_workers)
{
    const struct directory *directory = &jobs->self->directory;
    const struct owner_view_key key = {.members = gossip_members(jobs->fleet->gossip)->change_count,
                                       .directory = jobs->self->directory.generation,
                                       .returned_ms = jobs->fleet->returned_ms,
                                       .clock_error_ms = clock_error_ms(jobs->self),
                                       .stall = jobs->fleet->stall.state,
                                       .takes_work = fleet_takes_work(jobs->fleet),
                                       .trusts_clock = clock_is_trusted(jobs->self),
                                       .can_store = fleet_can_store(jobs->fleet, &jobs->self->id)};
    if (view->count && jobs->self->now_ms < view->until_ms && memcmp(&key, &view->key, sizeof key) == 0)
        return view;
    view->key = key;
    view->count = 0;
    view->until_ms = UINT64_MAX;
    view->returned_ms = own_return_ms(jobs);
    const struct directory_node *own = directory_find(directory, &jobs->self->id), *entry = NULL;
    while ((entry = has_workers ? directory_next(directory, entry) : directory_next_peer(directory, entry)))
        if (entry != own && (has_workers || !entry->is_worker))
            add(jobs, view, entry);
    if (own)
        add(jobs, view, own);
    view->own = owner_view_find(view, &jobs->self->id);
    return view;
}

const struct owner_view *owner_view_get(struct jobs *jobs)
{
    return refresh(jobs, &jobs->owners.view, true);
}

const struct owner_view *owner_view_peers(struct jobs *jobs)
{
    return refresh(jobs, &jobs->owners.peers, false);
}

bool owner_view_describe(struct jobs *jobs, const struct directory_node *entry,
                         struct owner_view_node *ret_node)
{
    (void)owner_view_peers(jobs);
    return entry && describe(jobs, &jobs->owners.peers, entry, ret_node);
}
