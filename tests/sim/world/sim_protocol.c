#include "tests/sim/world/sim_protocol.h"

#include "node/core/core_state.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/relayed_links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/deliveries/inbox_sync.h"
#include "node/core/routing/handlers/link_loss.h"

struct sim_protocol_hop sim_protocol_hop(const struct net *net, const struct node_id *to)
{
    return (struct sim_protocol_hop){.from = net->self->id,
                                     .now_ms = net->self->now_ms,
                                     .is_from_worker = fleet_is_worker(net->fleet, &net->self->id),
                                     .is_to_worker = fleet_is_worker(net->fleet, to)};
}

bool sim_protocol_send(struct sim_node *node, const struct sim_node *to, enum message_type type,
                       struct bytes body)
{
    return links_send(&node->core->net, &to->identity->id, type, body);
}

void sim_protocol_dial(struct sim_node *node, const struct sim_node *to)
{
    (void)!links_dial(&node->core->net, &to->identity->id);
}

void sim_protocol_recall(struct sim_node *node, const struct sim_node *to)
{
    links_recall(&node->core->net, &to->identity->id);
}

uint64_t sim_protocol_open_relayed(struct sim_node *node, const struct sim_node *to,
                                   const struct sim_node *via)
{
    return relay_open(&node->core->net, &to->identity->id, &via->identity->id)->id;
}

uint64_t sim_protocol_link(const struct sim_node *node, const struct sim_node *to)
{
    return links_find_node(&node->core->net, &to->identity->id)->id;
}

bool sim_protocol_is_open(const struct sim_node *node, uint64_t link)
{
    const struct link *found = links_find(&node->core->net, link);
    return found && found->is_open;
}

void sim_protocol_send_on(struct sim_node *node, uint64_t link, enum message_type type, struct bytes body)
{
    links_send_on(&node->core->net, links_find(&node->core->net, link), type, body);
}

void sim_protocol_force_on(struct sim_node *node, uint64_t link, enum message_type type, struct bytes body)
{
    struct link *found = links_find(&node->core->net, link);
    const int outcome = stream_send(&found->stream, (uint8_t)type, body);
    assert(outcome == 0);
    links_write(&node->core->net, found);
}

void sim_protocol_lose_links(struct sim_node *node, const struct sim_node *to)
{
    struct net *net = &node->core->net;
    for (size_t i = net->links.count; i-- > 0;)
        if (links_is_relayed(net->links.items[i]))
            links_forget(net, net->links.items[i]);
    links_drop(node->core, &to->identity->id);
}

struct buffer sim_protocol_seal(struct sim_node *node, const struct sim_node *to, struct bytes text)
{
    struct peers *peers = &node->core->net.peers;
    struct buffer packet = {0};
    const int outcome =
        datagram_seal(&peers->local, &peers_find(peers, &to->identity->id)->datagram, text, &packet);
    assert(outcome == 0);
    return packet;
}

bool sim_protocol_unseal(struct sim_node *node, struct bytes packet)
{
    CLEANUP(buffer_deinit) struct buffer opened = {0};
    const struct datagram_nonce nonce = {0};
    struct datagram_received received;
    return datagram_receive(&node->core->net.peers.local, packet, &nonce, &opened, &received) == 0;
}

struct bytes sim_protocol_alive_record(const struct sim_node *node, const struct sim_node *of)
{
    return buffer_view(&gossip_find(node->core->fleet.gossip, &of->identity->id)->record);
}

uint64_t sim_protocol_deliver_alive(struct sim_node *node, const struct sim_node *from, struct bytes record)
{
    const uint64_t before = node->core->self.effort.signatures;
    sync_member_record(&node->core->net, record, &from->identity->id, GOSSIP_NOT_VOUCHED);
    return node->core->self.effort.signatures - before;
}

struct node_keys sim_protocol_keys(const struct sim_node *node)
{
    return directory_find(&node->core->self.directory, &node->identity->id)->keys->body.keys;
}

void sim_protocol_want_all(struct sim_node *node, const struct sim_node *peer)
{
    struct self *self = &peer->core->self;
    const struct reconcile_view sets[] = {table_live(&self->table), event_set_live(&self->events),
                                          directory_live(&self->directory)};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    for (size_t i = 0; i < COUNT_OF(sets); i++)
        for (size_t k = 0; k < sets[i].count; k++, buffer_clear(&body)) {
            message_ids_encode(&sets[i].items[k].id, 1, &body);
            (void)sim_protocol_send(node, peer, MESSAGE_WANT, buffer_view(&body));
        }
}

bool sim_protocol_deliver_takeover(struct sim_node *node, const struct node_id *from, struct bytes body)
{
    return takeover_on_request(&node->core->takeovers, from, body);
}

void sim_protocol_deliver_health(struct sim_node *node, const struct node_id *from,
                                 const struct message_health *report)
{
    health_receive(&node->core->sources, from, report);
}

struct event_record sim_protocol_webhook_event(struct sim_node *gateway, const struct webhook_report *report)
{
    struct event_record event;
    const enum webhook_outcome outcome = webhooks_admit(&gateway->core->sources, report, &event);
    assert(outcome == WEBHOOK_ACCEPTED);
    return event;
}

void sim_protocol_claim_settled(struct sim_node *node, const struct sim_node *to,
                                const struct sim_node *gateway)
{
    const struct inbox *inbox = gateway->core->sources.deliveries.items[0];
    struct inbox_message offer = {.kind = INBOX_OFFER, .settled = {{inbox->held.items[0]}, 1}};
    inbox_sync_send(&(struct inbox){.id = inbox->id, .deliveries = &node->core->sources.deliveries},
                    &to->identity->id, &offer);
}

struct permit_list sim_protocol_permits(struct sim_node *node, const char *group, uint64_t challenge)
{
    return permits_list(&node->core->groups.permits, group, challenge);
}

void sim_protocol_deliver_grants(struct sim_node *node, const struct permit_list *list)
{
    permits_receive(&node->core->groups.permits, list);
}

uint64_t sim_protocol_permit_scope(const struct sim_node *node)
{
    const struct permit *permit = tree_find_first(&node->core->groups.permits.groups[0]->permits);
    return permit->scope;
}

struct hash sim_protocol_voter_list(const struct sim_node *node)
{
    return node->core->voter.list.id;
}

struct ballot sim_protocol_ballot(const struct sim_node *node, const struct ballot_box_start *start)
{
    return ballot_box_describe(start, &node->core->self.authority);
}

bool sim_protocol_request_vote(struct sim_node *voter, const struct node_id *from,
                               const struct vote_request *request)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    vote_message_encode(MESSAGE_VOTE_WANT, request, &body);
    return voter_receive(&voter->core->voter, from, MESSAGE_VOTE_WANT, buffer_view(&body));
}

enum vote_answer sim_protocol_ask_voter(struct sim_node *voter, const struct node_id *from,
                                        const struct vote_request *request)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    union vote_message message;
    voter_ask(&voter->core->voter, from, request);
    if (!voter_pop_own_reply(&voter->core->voter, &body))
        return VOTE_NO_ANSWER;
    const int outcome = vote_message_decode(MESSAGE_VOTE, buffer_view(&body), &message);
    assert(outcome == 0 && message.reply.answer != VOTE_NO_ANSWER);
    return message.reply.answer;
}
