#include "node/core/requests/api/watch_tree.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/requests/api/api.h"

static bool is_spared(const struct api *api, const struct node_id *id)
{
    return fleet_is_attached(api->fleet, id) && worker_are_many(api->jobs, NULL);
}

static bool is_watchable(const struct api *api, const struct node_id *id)
{
    return !node_id_equal(id, &api->self->id) && fleet_is_counted(api->fleet, id) &&
           !fleet_is_worker(api->fleet, &api->self->id) && !is_spared(api, id);
}

static void send_lease(struct api *api, const struct node_id *id, struct message_watch lease)
{
    if (!lease.lease_ms &&
        topics_count_readers(api->answers, id)) // another node still needs the subscription
        lease = (struct message_watch){.lease_ms = SUBSCRIPTIONS_LEASE_MS};
    if (is_watchable(api, id))
        LINKS_SEND(api->net, id, MESSAGE_WATCH, message_watch_encode, &lease);
}

// Subscribes to a node, and asks it to forward the nodes that are assigned to it.
static void subscribe(struct api *api, const struct node_id *id, uint32_t lease_ms)
{
    const struct subscriptions *watch = &api->answers->watch;
    struct node_id nodes[MESSAGE_WATCHED_MAX];
    size_t count = 0;
    for (size_t i = 0; lease_ms && i < watch->member_count && count < COUNT_OF(nodes); i++)
        if (node_id_equal(&watch->members[i].via, id))
            nodes[count++] = watch->members[i].id;
    send_lease(api, id, (struct message_watch){lease_ms, nodes, count});
}

static bool may_forward(const struct api *api, const struct node_id *id)
{
    return is_watchable(api, id) && !fleet_is_worker(api->fleet, id) &&
           !fleet_is_outbound_only(api->fleet, id) && fleet_profile(api->fleet, id) != PROFILE_METERED;
}

void watch_tree_renew(struct api *api, uint32_t lease_ms)
{
    struct subscriptions *watch = &api->answers->watch;
    struct node_id direct[WATCH_TREE_DIRECT_COUNT];
    size_t count = 0, assigned = 0;
    for (size_t i = 0; i < watch->member_count && count < COUNT_OF(direct); i++)
        if (may_forward(api, &watch->members[i].id))
            direct[count++] = watch->members[i].id;
    const size_t forwarder_count = count;
    for (size_t i = 0; i < watch->member_count; i++) {
        struct subscriptions_member *member = &watch->members[i];
        member->via = (struct node_id){0};
        if (!is_watchable(api, &member->id) || node_id_is_among(&member->id, direct, forwarder_count))
            continue;
        if (count < COUNT_OF(direct))
            direct[count++] = member->id;
        else if (forwarder_count && assigned < forwarder_count * MESSAGE_WATCHED_MAX)
            member->via = direct[assigned++ % forwarder_count];
        else
            watch->fleet_drops++;
    }
    for (size_t i = 0; i < count; i++)
        subscribe(api, &direct[i], lease_ms);
    watch->renew_ms = api->self->now_ms + SUBSCRIPTIONS_RENEW_MS;
}

void watch_tree_renew_node(struct api *api, const struct node_id *id)
{
    struct subscriptions *watch = &api->answers->watch;
    if (is_spared(api, id))
        return;
    if (watch->member_count <= WATCH_TREE_DIRECT_COUNT) {
        subscribe(api, id, SUBSCRIPTIONS_LEASE_MS);
        return;
    }
    watch->renew_ms = MIN_OF(watch->renew_ms, api->self->now_ms + WATCH_TREE_REBUILD_MS);
    watch->fleet_drops++; // the node may have been a forwarder
}

bool watch_tree_expects(const struct api *api, const struct node_id *origin, const struct node_id *via)
{
    const struct subscriptions *watch = &api->answers->watch;
    const struct subscriptions_member *member = FIND_BY(watch->members, watch->member_count, id, origin);
    return member && node_id_equal(&member->via, via);
}

bool watch_tree_subscribe(struct api *api, const struct node_id *from, struct bytes body)
{
    struct subscriptions *watch = &api->answers->watch;
    struct message_watch lease;
    if (message_watch_decode(body, &lease))
        return false;
    lease.lease_ms = MIN_OF(lease.lease_ms, (uint32_t)SUBSCRIPTIONS_LEASE_MS);
    const bool is_accepted = topics_subscribe_feeds(api->answers, from, &lease);
    for (size_t i = 0; is_accepted && lease.lease_ms && i < lease.node_count; i++) {
        const struct node_id *id = &lease.nodes[i];
        // A forwarder of this node has a subscription already, which a plain one would replace.
        if (!FIND_BY(watch->members, watch->member_count, via, id))
            send_lease(api, id, (struct message_watch){.lease_ms = SUBSCRIPTIONS_LEASE_MS});
    }
    return true;
}
