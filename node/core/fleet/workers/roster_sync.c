#include "node/core/fleet/workers/roster_sync.h"

#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"

enum { PAGE_COUNT = BOUND(ROSTER_ENTRY_COUNT_MAX, 2) };

static void send_message(struct net *net, const struct node_id *to, const struct roster_message *message)
{
    if (!links_is_congested(net, to)) // otherwise the digests will differ, and the peer asks for the list
        LINKS_SEND(net, to, MESSAGE_ROSTER, roster_message_encode, message);
}

void roster_sync_report(struct net *net)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    struct roster_message batch = {.kind = ROSTER_CHANGES};
    do {
        batch.count = 0;
        while (batch.count < PAGE_COUNT &&
               roster_next_change(net->fleet->gossip, &batch.entries[batch.count]))
            batch.count++;
        for (size_t i = 0; batch.count && i < members->count; i++) {
            const struct members_node *peer = members->nodes[i];
            if (members_is_counted(peer) && !peer->is_worker && !members_is_self(members, peer))
                send_message(net, &peer->id, &batch);
        }
    } while (batch.count);
}

void roster_sync_request(struct net *net, const struct node_id *peer, const struct node_id *after)
{
    send_message(net, peer, &(struct roster_message){.kind = ROSTER_WANT, .after = *after});
}

static void send_page(struct net *net, const struct node_id *to, const struct node_id *after)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    struct roster_message page = {.after = *after};
    size_t at = members_index_after(members, after);
    for (; at < members->all_count && page.count < PAGE_COUNT; at++)
        page.count += roster_describe(net->fleet->gossip, members->all[at], &page.entries[page.count]);
    page.kind = at < members->all_count ? ROSTER_PAGE : ROSTER_LAST_PAGE;
    send_message(net, to, &page);
}

bool roster_sync_receive(struct net *net, const struct node_id *from, struct bytes body)
{
    struct roster_message message;
    if (!roster_message_decode(body, &message))
        return false;
    if (fleet_is_worker(net->fleet, &net->self->id))
        return true;
    if (message.kind == ROSTER_WANT) {
        send_page(net, from, &message.after);
        return true;
    }
    for (size_t i = 0; i < message.count; i++)
        if (message.entries[i].record.size)
            sync_member_record(net, message.entries[i].record, from, GOSSIP_NOT_VOUCHED);
    roster_apply(net->fleet->gossip, from, &message);
    if (message.kind == ROSTER_PAGE)
        roster_sync_request(net, from, &message.entries[message.count - 1].id);
    return true;
}
