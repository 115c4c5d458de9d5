#include "node/core/routing/handlers/peer_input.h"

#include "crdt/directory_node.h"
#include "crdt/directory_record.h"
#include "crdt/node_directory.h"
#include "crdt/record_queue.h"
#include "crdt/root_keys.h"
#include "gossip/gossip.h"
#include "gossip/random.h"
#include "node/core/core_state.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/transport/connection_limit.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/link_monitor.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/relayed_links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/fleet/workers/roster_sync.h"
#include "node/core/jobs/content/chunk_lookup.h"
#include "node/core/jobs/content/chunk_server.h"
#include "node/core/jobs/content/swarm.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/api/peer_reply.h"
#include "node/core/requests/api/run_counter.h"
#include "node/core/requests/api/watch_tree.h"
#include "node/core/requests/ingest/ledger_receive.h"
#include "node/core/requests/ingest/withdrawals.h"
#include "node/core/requests/join/join_server.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/routing/clone/clone_detection.h"
#include "node/core/routing/handlers/address_change.h"
#include "node/core/routing/handlers/expulsion.h"
#include "node/core/routing/handlers/link_loss.h"
#include "node/core/routing/handlers/stall_detection.h"
#include "node/core/scheduling/alerts/health_report.h"
#include "node/core/scheduling/ownership/remote_executor.h"
#include "node/core/scheduling/rollouts/rollouts.h"
#include "node/core/scheduling/scheduler/live_run_reports.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "proto/peer/link_hello.h"

#include <string.h>

// --- datagrams ---

// Records that a peer has decrypted a message from this node, which proves that the fleet knows this node's
// keys.
static void note_contact(struct core *core, const struct node_id *node)
{
    if (fleet_is_attached(&core->fleet, node))
        return;
    if (!core->net.peers.is_introduced)
        sync_on_first_peer(&core->net, node);
    core->net.peers.is_introduced = true;
}

// Returns false for a type of gossip packet that the sender may not send, because it is a worker.
static bool may_gossip(struct core *core, const struct node_id *from, struct bytes bytes)
{
    struct packet packet;
    return !fleet_is_worker(&core->fleet, from) || packet_decode(bytes, &packet) ||
           worker_may_send(&core->fleet, from, WORKER_PACKET, (uint8_t)packet.type);
}

// Handles a gossip packet that arrived over a link instead of by datagram.
static void handle_probe(struct core *core, const struct node_id *from, struct bytes packet)
{
    if (!core->fleet.gossip || packet.size > LIMIT_DATAGRAM_SIZE_MAX || !may_gossip(core, from, packet))
        return;
    note_contact(core, from);
    gossip_receive_stream(core->fleet.gossip, from, packet);
}

void peer_input_datagram(struct core *core, const struct address *from, struct bytes packet)
{
    struct datagram_received received;
    struct datagram_nonce nonce;
    CLEANUP(buffer_deinit) struct buffer out = {0};
    if (fleet_is_out(&core->fleet))
        return;
    core->self.metrics.received_bytes[METRICS_MEMBERSHIP] += packet.size;
    if (packet.size && packet.data[0] == BEACON_KIND) {
        discovery_on_beacon(core, from, packet);
        return;
    }
    if (!connection_limit_admits_datagram(&core->net, packet))
        return;
    random_fill(&core->self.random, &nonce, sizeof nonce);
    if (datagram_receive(&core->net.peers.local, packet, &nonce, &out, &received)) {
        core->self.rejected++;
    } else if (received.kind == DATAGRAM_QUESTION) {
        peers_send_packet(&core->net, from, &out);
    } else if (worker_may_send(&core->fleet, &received.peer->id, WORKER_DATAGRAM, (uint8_t)received.kind)) {
        struct peer_state *peer = CONTAINER_OF(received.peer, struct peer_state, datagram);
        if (received.kind == DATAGRAM_ANSWER)
            gossip_add_contact(core->fleet.gossip, &peer->datagram.id, from);
        else if (out.size == 1 && out.data[0] == MESSAGE_DIAL_BACK_DATAGRAM)
            paths_on_dial_back(&core->net, &peer->datagram.id);
        else if (may_gossip(core, &peer->datagram.id, buffer_view(&out)))
            gossip_receive(core->fleet.gossip, &peer->datagram.id, from, buffer_view(&out));
        paths_get(&core->net, &peer->datagram.id)->heard_ms = core->self.now_ms;
        peers_flush_waiting(&core->net, peer, from);
        note_contact(core, &peer->datagram.id);
    }
}

// --- paths (transport/paths.h) ---

// Handles data of a link that is relayed through a third node. If this node is the destination, the data goes
// to the local end of the link; otherwise it is forwarded to the destination, which must be a live member.
// Returns false if the message is malformed, or is for this node and names the relay or this node as its
// source.
static bool handle_relay(struct core *core, const struct node_id *from, struct bytes body)
{
    struct message_relay message;
    if (message_relay_decode(body, &message))
        return false;
    if (!node_id_equal(&message.to, &core->self.id)) {
        relay_forward(&core->net, from, &message, body);
        return true;
    }
    if (node_id_equal(&message.from, from) || node_id_equal(&message.from, &core->self.id))
        return false; // the source of a relayed link cannot be its relay or its destination
    if (worker_rule_from(&core->fleet, from, WORKER_MESSAGE, MESSAGE_RELAY) != WORKER_ALLOWED) {
        worker_refuse(&core->fleet, from, WORKER_MESSAGE, MESSAGE_RELAY);
        return true;
    }
    const struct link *link = relay_accept(&core->net, from, &message);
    if (link && message.kind == MESSAGE_RELAY_CLOSE)
        links_closed(core, link->id);
    else if (link)
        peer_input_bytes(core, link->id, message.bytes);
    return true;
}

static bool handle_path(struct core *core, struct link *link, struct bytes body)
{
    if (!body.size || node_id_equal(&link->node, &core->self.id))
        return body.size > 0;
    const uint8_t kind = body.data[0];
    if (kind == MESSAGE_PATH_PING) {
        link_monitor_on_ping(&core->net, link);
    } else if (kind == MESSAGE_PATH_PONG) {
        const bool was_full = links_is_full(&core->net, link);
        link_monitor_on_pong(&core->net, link);
        if (was_full && links_is_relayed(link))
            replication_drained(&core->ledger);
    } else if (kind == MESSAGE_PATH_TEST) {
        reachability_on_request(&core->net, &link->node);
    } else if (kind == MESSAGE_PATH_PASSED || kind == MESSAGE_PATH_FAILED) {
        reachability_on_result(&core->net, &link->node, kind == MESSAGE_PATH_PASSED);
    }
    return true;
}

// --- messages ---

// Returns true for the message types used to sync data between this node and its clone (clone_detection.h).
static bool is_for_clone(uint8_t type)
{
    static const uint8_t types[] = {MESSAGE_STORE,       MESSAGE_RECORDS,      MESSAGE_RECONCILE,
                                    MESSAGE_AUTHORITY,   MESSAGE_WANT,         MESSAGE_COMPARE,
                                    MESSAGE_COMPARED,    MESSAGE_OFFER,        MESSAGE_MISSING,
                                    MESSAGE_UNSUPPORTED, MESSAGE_MEMBERS_WANT, MESSAGE_CATCH_UP};
    return memchr(types, type, sizeof types) != NULL;
}

static bool reply_unsupported(struct core *core, const struct node_id *to, uint8_t type,
                              struct bytes rejected)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_unsupported_encode(type, rejected, &body);
    (void)links_send(&core->net, to, MESSAGE_UNSUPPORTED, buffer_view(&body));
    return true;
}

// The part of route_message() for queries, subscriptions and their replies.
static bool route_query(struct core *core, const struct node_id *from, uint8_t type, struct bytes body)
{
    switch (type) {
    case MESSAGE_UNSUPPORTED:
        return peer_reply_unsupported(&core->api, from, body);
    case MESSAGE_WATCH:
        api_watch_start_timer(&core->api);
        return watch_tree_subscribe(&core->api, from, body);
    case MESSAGE_WATCH_EVENTS:
        return api_watch_receive(&core->api, from, body);
    case MESSAGE_WATCH_FORWARDED:
        return api_watch_receive_forwarded(&core->api, from, body);
    case MESSAGE_REPLY:
        return peer_reply_received(&core->api, from, body);
    case MESSAGE_CAUSE_CHANGED:
        return api_wait_on_change(&core->api, body);
    case MESSAGE_CHUNK_WANT:
        return chunk_server_on_want(&core->ledger.contents, from, body);
    case MESSAGE_CHUNK:
        return chunk_lookup_on_reply(&core->ledger.contents, from, body);
    case MESSAGE_AUDIT_WANT:
        return audit_log_on_want(&core->ledger.audit, from, body);
    case MESSAGE_AUDIT:
        return audit_log_on_entries(&core->ledger.audit, from, body);
    case MESSAGE_AUDIT_UPLOAD:
        return audit_queue_on_upload(&core->ingest.audit_queue, from, body);
    case MESSAGE_AUDIT_RECEIPT:
        return audit_queue_on_receipt(&core->ingest.audit_queue, body);
    case MESSAGE_CHUNK_MAP:
        return swarm_on_map(&core->ledger.contents, from, body);
    case MESSAGE_ECHO:
        return stall_detection_on_echo(core, from, body);
    case MESSAGE_QUERY_COUNTS:
        return run_counter_on_query(&core->api, from, body);
    default:
        return message_is_query(type) &&
               peer_query_received(&core->ingest, from, (enum message_type)type, body);
    }
}

static bool route_vote(struct core *core, const struct node_id *from, uint8_t type, struct bytes body)
{
    return type == MESSAGE_VOTE ? vote_wait_on_reply(&core->schedule, from, body)
                                : voter_receive(&core->voter, from, (enum message_type)type, body);
}

// Passes a message to its handler. Returns false if it is malformed, in which case the link is closed.
static bool route_message(struct core *core, const struct node_id *from, uint8_t type, struct bytes body)
{
    if (!message_is_known(type))
        return reply_unsupported(core, from, type, body);
    if (node_id_equal(from, &core->self.id) && !is_for_clone(type))
        return type == MESSAGE_STORED || (type == MESSAGE_CLONE && clone_received(core, body));
    switch ((enum message_type)type) {
    case MESSAGE_RECORDS:
        return ingest_peer_list(&core->ingest, from, body);
    case MESSAGE_VIEW:
        return withdrawals_receive(&core->ingest, from, body);
    case MESSAGE_ROSTER:
        return roster_sync_receive(&core->net, from, body);
    case MESSAGE_WANT:
        return sync_on_want(&core->net, from, body);
    case MESSAGE_AUTHORITY:
        return sync_on_authority(&core->net, from, body);
    case MESSAGE_RECONCILE:
        return sync_reconcile(&core->net, from, body);
    case MESSAGE_STORE:
        return ledger_receive(&core->ingest, from, body);
    case MESSAGE_CATCH_UP:
        return ledger_receive_catch_up(&core->ingest, from, body);
    case MESSAGE_STORED:
        return replication_acknowledged(&core->ledger, from, body);
    case MESSAGE_OFFER:
        return catch_up_on_offer(&core->ledger, from, body);
    case MESSAGE_MISSING:
        return anti_entropy_on_missing(&core->ledger, from, body);
    case MESSAGE_TAKEOVER:
        return takeover_on_request(&core->takeovers, from, body);
    case MESSAGE_TAKEOVER_REPLY:
        return takeover_on_reply(&core->takeovers, from, body);
    case MESSAGE_PROBE:
        handle_probe(core, from, body);
        return true;
    case MESSAGE_PROVISIONAL:
        return ledger_receive_provisional(&core->ingest, from, body);
    case MESSAGE_COMPARE:
        return anti_entropy_on_compare(&core->ledger, from, body);
    case MESSAGE_COMPARED:
        return anti_entropy_on_compared(&core->ledger, from, body);
    case MESSAGE_RELAY:
        return handle_relay(core, from, body);
    case MESSAGE_MEMBERS:
        return sync_members(&core->net, from, body);
    case MESSAGE_MEMBERS_WANT:
        return sync_on_members_want(&core->net, from, body);
    case MESSAGE_DISPATCH:
        return executor_receive(&core->takeovers, from, body);
    case MESSAGE_INBOX:
        return inbox_upkeep_receive(&core->sources.deliveries, from, body);
    case MESSAGE_MEMBER_CHANGE:
        return triggers_receive_member(&core->schedule, from, body);
    case MESSAGE_ROLLOUT:
        return rollouts_receive(&core->schedule, from, body);
    case MESSAGE_LIVE_RUN:
        return live_reports_receive(&core->schedule, from, body);
    case MESSAGE_PERMITS:
    case MESSAGE_PERMITTED:
        return groups_received(&core->groups, from, (enum message_type)type, body);
    case MESSAGE_HEALTH:
    case MESSAGE_HEALTH_FORWARDED:
    case MESSAGE_HEALTH_WANT:
        return health_report_received(&core->schedule, from, (enum message_type)type, body);
    default:
        return (vote_message_is(type) ? route_vote : route_query)(core, from, type, body);
    }
}

// --- queued requests ---

// Returns true for a request whose reply may be larger than the request. Such requests wait while the peer is
// not reading.
static bool is_request(uint8_t type)
{
    return type == MESSAGE_WANT || type == MESSAGE_AUTHORITY || type == MESSAGE_RECONCILE ||
           type == MESSAGE_MEMBERS_WANT || type == MESSAGE_VOTE_COPY_WANT || type == MESSAGE_CHUNK_WANT ||
           type == MESSAGE_AUDIT_UPLOAD || message_is_query(type) || !message_is_known(type);
}

static bool is_from_worker(const struct core *core, const struct link *link)
{
    return link->is_open && !link->is_joining && fleet_is_worker(&core->fleet, &link->node);
}

static bool is_out_of_time(struct core *core, const struct link *link)
{
    return time_share_defer(&core->self, is_from_worker(core, link) ? &link->node : &link->payer);
}

// Like route_message(), but a worker pays for the reply to a request, in the step that makes it.
static bool route_charged(struct core *core, const struct link *link, uint8_t type, struct bytes body)
{
    if (is_from_worker(core, link) && is_request(type))
        time_share_add(&core->self, &link->node, TIME_SHARE_REQUEST_UNITS);
    return route_message(core, &link->node, type, body);
}

static bool has_to_wait(const struct core *core, const struct link *link, uint8_t type)
{
    return links_is_full(&core->net, link) || link->replies.size ||
           (message_is_query(type) && peer_query_is_busy(&core->ingest, &link->node));
}

static void read_frames(struct core *core, struct link *link);

static void serve_link(struct core *core, struct link *link)
{
    size_t served = 0;
    links_flush_replies(&core->net, link);
    struct reader reader = reader_of(buffer_view(&link->requests));
    while (reader_has_more(&reader) && !has_to_wait(core, link, reader.rest.data[0]) &&
           !is_out_of_time(core, link)) {
        uint8_t type = reader_u8(&reader);
        struct bytes body = reader_bytes(&reader, reader_u32(&reader));
        if (!route_charged(core, link, type, body)) {
            core->self.rejected++;
            links_close(&core->net, link);
            return;
        }
        served = link->requests.size - reader.rest.size;
    }
    buffer_drop_front(&link->requests, served);
    if (link->is_paused) {
        read_frames(core, link); // which may close it
    } else if (!link->requests.size && !link->replies.size) {
        buffer_deinit(&link->requests);
        link_table_unindex(&core->net.links, link, LINK_DEFERRING);
    }
}

void peer_input_serve(struct core *core)
{
    LINKS_FOR_NODE (link, &core->net.links, LINK_DEFERRING, (struct node_id){{0}})
        serve_link(core, link);
}

// --- links ---

enum { REFUSED_COUNT_MAX = 64 }; // bounds the signatures that an expelled caller can have checked in vain

void peer_input_opened(struct core *core, uint64_t id, const struct address *peer, bool accepted)
{
    struct link *link = accepted ? links_add(&core->net, id, false) : links_find(&core->net, id);
    if (!link)
        return;
    link->is_connected = true;
    link->peer = *peer;
    if (accepted)
        connection_limit_accepted(&core->net, link);
    links_write(&core->net, link);
}

static void finish_open(struct core *core, struct link *link, const struct node_id *node)
{
    links_set_open(&core->net, link, node);
    paths_on_open(&core->net, link);
    links_write(&core->net, link);
    if (!node_id_equal(&link->node, &core->self.id))
        replication_connected(&core->ledger, &link->node);
}

// Builds the payload of the third handshake message: this node's id and the chain of records that proves its
// membership (who invited whom), oldest first. If the chain is too long, its oldest records are left out, as
// every node has them. The recovery key's latest entries come before it, for a node that a stolen root key
// has cut off from the fleet.
static struct buffer build_hello(struct core *core, const struct link *link)
{
    CLEANUP(record_queue_deinit) struct record_queue proof = {0};
    const size_t room = STREAM_CONFIRM_PAYLOAD_MAX - LINK_HELLO_HEAD_SIZE;
    struct buffer records = {0}, payload = {0};
    message_list_encode(NULL, 0, &records);
    directory_prove(&core->self.directory, &core->self.id, &proof);
    for (size_t i = proof.count; i-- > 0;)
        if (!message_list_prepend(
                &records, directory_record_bytes(directory_find_record(&core->self.directory, &proof.ids[i])),
                room))
            break;
    const struct authority_log_entry *checkpoint = core->self.authority.checkpoint, *entry = checkpoint;
    while (entry && public_key_equal(&entry->signer, &checkpoint->signer) &&
           message_list_prepend(&records, buffer_view(&entry->envelope), room))
        entry = entry->previous;
    struct link_hello caller = {.id = core->self.id, .records = buffer_view(&records)};
    link_hello_sign(&caller, stream_hash(&link->stream), &core->self.signer.secret);
    link_hello_encode(&caller, &payload);
    buffer_deinit(&records);
    return payload;
}

// Looks up a node by id, and returns it only if `key` is the datagram key that it registered; otherwise
// returns NULL. Looking up by key instead would let a node impersonate another by registering a copy of its
// key.
static const struct directory_node *find_with_key(const struct core *core, const struct node_id *id,
                                                  const struct public_key *key)
{
    const struct directory_node *node = directory_find(&core->self.directory, id);
    bool has_key = node && node->has_keys && memcmp(&node->datagram_key, key, sizeof *key) == 0;
    return has_key ? node : NULL;
}

static bool send_hello(struct core *core, struct link *link)
{
    CLEANUP(buffer_deinit) struct buffer payload = build_hello(core, link);
    return stream_confirm(&link->stream, buffer_view(&payload)) == 0;
}

static void send_proof_record(void *context, struct bytes record)
{
    struct link *link = context;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_list_encode(&record, 1, &body);
    (void)!stream_send(&link->stream, MESSAGE_RECORDS, buffer_view(&body)); // the caller reports a bad proof
}

// Sends the records that prove this node's membership to a caller that does not know it. The authority log
// comes first, because the caller may not know the operators who signed them either.
static void send_proof(struct core *core, struct link *link)
{
    CLEANUP(record_queue_deinit) struct record_queue proof = {0};
    const struct authority_log *log = &core->self.authority;
    for (size_t i = 0; i < log->entry_count; i++)
        if (!log->entries[i]->is_void)
            send_proof_record(link, buffer_view(&log->entries[i]->envelope));
    directory_prove(&core->self.directory, &core->self.id, &proof);
    for (size_t i = 0; i < proof.count; i++)
        send_proof_record(
            link, directory_record_bytes(directory_find_record(&core->self.directory, &proof.ids[i])));
}

// Handles a frame from a listener that was asked for its proof, or of a recall. Returns false to close the
// link.
static bool receive_proof(struct core *core, struct link *link, const struct stream_event *event)
{
    link->proof_size += 1 + event->payload.size;
    const size_t size_max =
        link->errand == LINK_RECALL
            ? (size_t)2 * LIMIT_AUTHORITY_COUNT_MAX * LIMIT_AUTHORITY_SIZE_MAX
            : DISCOVERY_PROOF_SIZE_MAX + core->self.authority.entry_count * LIMIT_AUTHORITY_SIZE_MAX;
    if (event->type != MESSAGE_RECORDS || link->proof_size > size_max)
        return false;
    if (link->errand == LINK_RECALL)
        link->refused_count +=
            ingest_peer_authority(&core->ingest, event->payload, REFUSED_COUNT_MAX - link->refused_count);
    else
        ingest_peer_introduction(&core->ingest, event->payload);
    return link->refused_count < REFUSED_COUNT_MAX;
}

// Handles a listener that is not the node that was dialled. Returns true if its proof is awaited on this
// link.
static bool identify_listener(struct core *core, struct link *link, const struct public_key *remote)
{
    if (links_is_relayed(link) || find_with_key(core, &core->self.id, remote) ||
        !discovery_on_key(&core->net, &link->dialed, remote))
        return false;
    if (link->errand == LINK_IDENTIFY)
        return send_hello(core, link);
    links_identify(&core->net, &link->dialed);
    return false;
}

// Completes an outgoing handshake. Returns false to close the link.
static bool confirm_outgoing(struct core *core, struct link *link, const struct public_key *remote)
{
    const struct directory_node *node = find_with_key(core, &link->node, remote);
    if (!node)
        return identify_listener(core, link, remote);
    if (node->is_revoked)
        return false;
    link->has_passed = true;
    if (link->errand == LINK_RECALL && send_hello(core, link))
        root_keys_send_all(&core->self.authority, send_proof_record, link);
    if (link->is_test || !send_hello(core, link))
        return false;
    finish_open(core, link, &node->id);
    return true;
}

// Completes an incoming handshake by verifying the node id that the caller claims. Returns false to close the
// link.
static bool confirm_incoming(struct core *core, struct link *link, const struct stream_event *event)
{
    struct link_hello caller;
    if (link_hello_decode(event->payload, &caller) ||
        (links_is_relayed(link) && !node_id_equal(&caller.id, &link->far)))
        return false;
    // A checkpoint can make void what this node knows of roles and expulsions, so it comes first.
    (void)ingest_peer_authority(&core->ingest, caller.records, REFUSED_COUNT_MAX);
    if (link->errand == LINK_IDENTIFY && fleet_is_worker(&core->fleet, &core->self.id))
        return false; // workers must not learn of each other
    const struct directory_node *node = find_with_key(core, &caller.id, &event->remote);
    if (!node || node->is_revoked || core->self.is_expelled) {
        ingest_peer_introduction(&core->ingest, caller.records);
        node = find_with_key(core, &caller.id, &event->remote);
    }
    if (!node || !link_hello_verify(&caller, stream_hash(&link->stream), &node->key))
        return false;
    if (link->errand == LINK_RECALL && (node->is_revoked || fleet_is_worker(&core->fleet, &node->id)))
        link->payer = node->id;
    if (link->errand == LINK_RECALL)
        return true; // the link stays within the limits of a handshake
    if (node->is_revoked) {
        expulsion_notify(core, link, &node->id);
        return true;
    }
    if (fleet_is_stranger(&core->fleet, &node->id) ||
        (fleet_is_out(&core->fleet) && !node_id_equal(&node->id, &core->self.id)))
        return false;
    if (link->errand == LINK_IDENTIFY) {
        send_proof(core, link);
        return false;
    }
    finish_open(core, link, &node->id);
    connection_limit_authenticated(&core->net, link);
    return true;
}

// Dispatches a message, or queues it under backpressure. Returns false if the link must be closed.
static bool receive_message(struct core *core, struct link *link, uint8_t type, struct bytes body)
{
    core->self.metrics.received_bytes[metrics_class_of(type)] += body.size;
    if (is_from_worker(core, link) && type != MESSAGE_CHUNK) // content is free if this node has asked for it
        time_share_add(&core->self, &link->node, 1);
    if (expulsion_bars(core, link)) { // by a record that came with the same input
        link->is_closing = true;
        return true;
    }
    if (message_is_known(type) && !node_id_equal(&link->node, &core->self.id) &&
        !worker_may_send(&core->fleet, &link->node, WORKER_MESSAGE, type))
        return true;
    stall_on_received(&core->fleet);
    contact_history_on_message(&core->fleet, &link->node);
    if (core->fleet.gossip)
        gossip_stream_active(core->fleet.gossip, &link->node, &link->via);
    if (type == MESSAGE_PATH)
        return handle_path(core, link, body);
    link->message_ms = core->self.now_ms;
    if (type == MESSAGE_STORE)
        link->record_ms = core->self.now_ms;
    link->is_shared |= type != MESSAGE_REPLY;
    if (is_request(type) && (link->requests.size || has_to_wait(core, link, type))) {
        links_enqueue(&link->requests, type, body);
        link_table_index(&core->net.links, link, LINK_DEFERRING);
        return link->requests.size <= PEER_INPUT_WAITING_SIZE_MAX;
    }
    if (type == MESSAGE_RELAY && links_is_relayed(link))
        // Refuse a relayed link nested inside another: handling it could re-enter the code for a link that is
        // still being processed
        return false;
    return route_charged(core, link, type, body);
}

static bool handle_event(struct core *core, struct link *link, const struct stream_event *event)
{
    switch (event->kind) {
    case STREAM_EVENT_CALLED:
        if (links_is_relayed(link))
            return event->purpose == STREAM_PEER && stream_accept(&link->stream) == 0;
        if (event->purpose != STREAM_PEER)
            return join_server_accept(&core->ingest, link, event->tag);
        link->errand = event->tag[1] <= LINK_RECALL ? (enum link_errand)event->tag[1] : LINK_MESSAGES;
        return connection_limit_called(&core->net, link, event->tag[0] == LINKS_WORKER_TAG);
    case STREAM_EVENT_ANSWERED:
        return confirm_outgoing(core, link, &event->remote);
    case STREAM_EVENT_OPEN:
        if (!link->is_joining)
            return confirm_incoming(core, link, event);
        links_set_open(&core->net, link, &link->node);
        links_enforce_budget(&core->net, link);
        join_server_on_hello(&core->ingest, link, event->payload);
        return true;
    case STREAM_EVENT_FRAME:
        links_touch(&core->net, link);
        if (link->is_joining)
            return join_server_frame(&core->ingest, link, event->type, event->payload);
        if (link->errand != LINK_MESSAGES)
            return receive_proof(core, link, event);
        if (receive_message(core, link, event->type, event->payload))
            return true;
        core->self.rejected++;
        return false;
    case STREAM_EVENT_BROKEN:
        core->self.rejected++;
        return false;
    }
    return false;
}

static void set_paused(struct core *core, struct link *link, bool is_paused)
{
    if (is_paused)
        link_table_index(&core->net.links, link, LINK_DEFERRING);
    if (is_paused != link->is_paused && !links_is_relayed(link)) // a relayed one stops by lack of pongs
        outbox_stream(&core->self.outbox, is_paused ? EFFECT_STREAM_PAUSE : EFFECT_STREAM_RESUME, link->id,
                      NULL, NULL);
    link->is_paused = is_paused;
}

static void read_frames(struct core *core, struct link *link)
{
    const uint64_t id = link->id;
    struct stream_event event;
    for (bool is_charged = false;;) {
        set_paused(core, link, stream_input_size(&link->stream) && is_out_of_time(core, link));
        if (link->is_paused || !stream_next(&link->stream, &event))
            return;
        // Once a step, so that an honest recall, which is short, never has to pause
        if (!is_charged && !node_id_is_zero(&link->payer)) {
            time_share_add(&core->self, &link->payer, 1);
            is_charged = true;
        }
        link->is_reading = true;
        bool stays_open = handle_event(core, link, &event);
        link->is_reading = false;
        if (!links_find(&core->net, id)) // the handler may have closed the link
            return;
        links_write(&core->net, link);
        if (!stays_open || link->is_closing) {
            links_close(&core->net, link);
            return;
        }
    }
}

void peer_input_bytes(struct core *core, uint64_t id, struct bytes data)
{
    struct link *link = links_find(&core->net, id);
    if (!link)
        return;
    if (link->is_paused && stream_input_size(&link->stream) > PEER_INPUT_PAUSED_SIZE_MAX) {
        core->self.rejected++;
        links_close(&core->net, link);
        return;
    }
    assert(!link->is_reading);
    link_monitor_on_received(&core->net, link);
    stream_receive(&link->stream, data);
    read_frames(core, link);
}
