// sim_protocol.h - single steps of the protocols between nodes, to forge, delay or replay messages.
//
// Arguments and results are messages of proto/. No function runs the simulation: what a node sends leaves
// with its next event. Unlike with sim_malicious.h, the checker makes no allowance for the sender.
#ifndef TESTS_SIM_WORLD_SIM_PROTOCOL_H
#define TESTS_SIM_WORLD_SIM_PROTOCOL_H

#include "node/runner/trust/ballot_box.h"
#include "proto/peer/message.h"
#include "proto/peer/permit_list_message.h"
#include "proto/peer/vote_messages.h"
#include "proto/record/authority_records.h"
#include "tests/sim/world/sim_client.h"
#include "tests/sim/world/sim_node.h"

// --- links ---

struct net;

struct sim_protocol_hop {
    struct node_id from;
    uint64_t now_ms; // on the sender's monotonic clock
    bool is_from_worker, is_to_worker;
};

// Describes the first two arguments of links_send(), for a scenario that wraps that function.
struct sim_protocol_hop sim_protocol_hop(const struct net *net, const struct node_id *to);
// Sends a message over any link, and dials if necessary. Returns false if it was dropped at once.
bool sim_protocol_send(struct sim_node *node, const struct sim_node *to, enum message_type type,
                       struct bytes body);
void sim_protocol_dial(struct sim_node *node, const struct sim_node *to);
void sim_protocol_recall(struct sim_node *node, const struct sim_node *to); // delivers its authority log
// Opens a link through a relay, and returns the node's number for it.
uint64_t sim_protocol_open_relayed(struct sim_node *node, const struct sim_node *to,
                                   const struct sim_node *via);
// Returns the number of the link to `to`, which must exist.
uint64_t sim_protocol_link(const struct sim_node *node, const struct sim_node *to);
bool sim_protocol_is_open(const struct sim_node *node, uint64_t link);
void sim_protocol_send_on(struct sim_node *node, uint64_t link, enum message_type type, struct bytes body);
// Like sim_protocol_send_on, but bypasses the sender's own checks and accounting.
void sim_protocol_force_on(struct sim_node *node, uint64_t link, enum message_type type, struct bytes body);
// Makes the node forget its relayed links without notice, and close its other links to `to`.
void sim_protocol_lose_links(struct sim_node *node, const struct sim_node *to);

// --- membership and records ---

// Encrypts a datagram for `to` without sending it. The caller frees the result.
struct buffer sim_protocol_seal(struct sim_node *node, const struct sim_node *to, struct bytes text);
// Returns whether the node accepts an encrypted datagram. Its content is discarded.
bool sim_protocol_unseal(struct sim_node *node, struct bytes packet);
// Returns the signed alive record that the node holds of a member. It is valid until the node's next event.
struct bytes sim_protocol_alive_record(const struct sim_node *node, const struct sim_node *of);
// Delivers such a record as table sync does. Returns the number of signatures that the node verified.
uint64_t sim_protocol_deliver_alive(struct sim_node *node, const struct sim_node *from, struct bytes record);
// Returns the body of the node's own key record.
struct node_keys sim_protocol_keys(const struct sim_node *node);
// Asks `peer`, by id, for each record of a job, event or node that it has.
void sim_protocol_want_all(struct sim_node *node, const struct sim_node *peer);

// --- jobs ---

// Delivers a MESSAGE_TAKEOVER at once. Returns false if the node finds it invalid.
bool sim_protocol_deliver_takeover(struct sim_node *node, const struct node_id *from, struct bytes body);
// Delivers a health report at once. The sender need not exist.
void sim_protocol_deliver_health(struct sim_node *node, const struct node_id *from,
                                 const struct message_health *report);
// Returns the event that the gateway would sign for a webhook request, which it must accept.
struct event_record sim_protocol_webhook_event(struct sim_node *gateway, const struct webhook_report *report);
// Tells `to` that the deliveries which `gateway` holds in its first inbox have run.
void sim_protocol_claim_settled(struct sim_node *node, const struct sim_node *to,
                                const struct sim_node *gateway);

// --- concurrency groups ---

// Returns the node's next list of permits, which it takes for sent. Free it with permit_list_deinit().
struct permit_list sim_protocol_permits(struct sim_node *node, const char *group, uint64_t challenge);
// Delivers the reply of the group's owner at once.
void sim_protocol_deliver_grants(struct sim_node *node, const struct permit_list *list);
// Returns the scope of the first permit that the node holds or awaits.
uint64_t sim_protocol_permit_scope(const struct sim_node *node);

// --- votes ---

// Returns the id of the voter list that the node follows.
struct hash sim_protocol_voter_list(const struct sim_node *node);
// Returns the ballot that the node would draw for a start.
struct ballot sim_protocol_ballot(const struct sim_node *node, const struct ballot_box_start *start);
// Delivers another node's request for a vote at once. Returns false if the voter finds it invalid.
bool sim_protocol_request_vote(struct sim_node *voter, const struct node_id *from,
                               const struct vote_request *request);
// Asks the voter on behalf of `from`, without a message. Returns the answer that the voter has ready for
// itself, or VOTE_NO_ANSWER if there is none, as while a vote waits for the disk.
enum vote_answer sim_protocol_ask_voter(struct sim_node *voter, const struct node_id *from,
                                        const struct vote_request *request);

#endif
