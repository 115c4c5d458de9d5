// support_gossip.h - an in-memory fleet of gossip instances, with a virtual clock and a faulty network.
//
// Node i has the address 127.0.0.1:1000+i. Records are signed but not verified, and encryption is only
// counted as overhead. Anti-entropy is modelled as a copy of all records in both directions after two round
// trips. All randomness comes from the seed.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_GOSSIP_H
#define TESTS_UNIT_SUPPORT_SUPPORT_GOSSIP_H

#include "gossip/gossip.h"
#include "proto/record/signed_envelope.h"

enum { SUPPORT_NODE_COUNT_MAX = 320, SUPPORT_NOBODY = -1, SUPPORT_MAPPING_MS = 30000 };

struct support_datagram {
    size_t from, to;
    bool over_stream;
    struct buffer data; // owned
};

struct support_node {
    struct gossip *gossip; // owned; NULL if the node is not running
    struct envelope_signer signer;
    struct node_id id;
    struct address address;
    uint64_t generation;
    uint8_t instance[16];
    int64_t wall_offset_ms;
    bool takes_work;
    bool is_stopped;                // suspended, as by SIGSTOP
    uint64_t settled_ms;            // time of GOSSIP_SETTLED, or 0 if not yet emitted
    struct support_datagram *inbox; // owned; datagrams that arrived while the node was stopped
    size_t inbox_count, inbox_capacity;
    struct buffer *memory; // owned; membership records saved by the previous process
    size_t memory_count;
    size_t rumor_count;               // application rumors delivered
    uint64_t rumor_ms;                // time at which the last application rumor arrived
    size_t clone_count;               // clone notifications received
    size_t suspicions_signed;         // total suspicions signed by this node
    struct gossip_output differs[64]; // GOSSIP_DIFFERS outputs, oldest first
    size_t differs_count;
    size_t sent_bytes, sent_packets; // including headers and encryption overhead
    // Datagrams arrive only from nodes to which this one has sent within SUPPORT_MAPPING_MS.
    bool has_firewall;
    uint64_t sent_ms[SUPPORT_NODE_COUNT_MAX];     // when a datagram was last sent to each node
    uint64_t streamed_ms[SUPPORT_NODE_COUNT_MAX]; // when the stream data last sent to each node arrives
};

struct support_event;

struct support_fleet {
    struct support_node nodes[SUPPORT_NODE_COUNT_MAX];
    size_t count;
    uint64_t now_ms;
    struct random random;
    uint64_t delay_ms_min, delay_ms_max; // one-way network delay
    uint64_t loss_permille;
    bool is_cut[SUPPORT_NODE_COUNT_MAX][SUPPORT_NODE_COUNT_MAX];     // [from][to]: all traffic is dropped
    bool is_blocked[SUPPORT_NODE_COUNT_MAX][SUPPORT_NODE_COUNT_MAX]; // [from][to]: only datagrams are dropped
    bool has_streams;             // stream messages are delivered; if false they are all lost
    bool repairs;                 // member list mismatches trigger anti-entropy
    bool forwards;                // delivered application rumors are forwarded
    size_t false_deaths;          // how often a node has declared a running process dead
    struct hasher trace;          // hash of the time, endpoints and contents of every datagram
    struct support_event *events; // owned; min-heap by time
    size_t event_count, event_capacity;
    uint64_t event_serial;
};

struct support_fleet *support_fleet_new(size_t count, uint64_t seed);
void support_fleet_free(struct support_fleet *fleet);

// Starts node i with the next generation and its saved records. `seed` is a node to contact, or
// SUPPORT_NOBODY.
void support_fleet_start(struct support_fleet *fleet, size_t i, int seed);
// Starts all nodes with node 0 as their seed, and runs until membership has converged.
void support_fleet_form(struct support_fleet *fleet);
// Gives node i the key of node `of`, as if its disk had been cloned.
void support_fleet_clone(struct support_fleet *fleet, size_t i, size_t of);
void support_fleet_forget(struct support_fleet *fleet, size_t i); // discards the node's saved records
void support_fleet_kill(struct support_fleet *fleet, size_t i);
void support_fleet_stop(struct support_fleet *fleet, size_t i);
void support_fleet_continue(struct support_fleet *fleet, size_t i);
// Creates or heals a partition between nodes [0, border) and [border, count).
void support_fleet_partition(struct support_fleet *fleet, size_t border, bool is_cut);

void support_fleet_run(struct support_fleet *fleet, uint64_t ms);
typedef bool support_condition(const struct support_fleet *fleet, size_t subject);
// Runs until the condition holds. Returns the elapsed time, or UINT64_MAX if it exceeds limit_ms.
uint64_t support_fleet_run_until(struct support_fleet *fleet, support_condition *condition, size_t subject,
                                 uint64_t limit_ms);

const struct members_node *support_fleet_view(const struct support_fleet *fleet, size_t observer,
                                              size_t subject);
bool support_fleet_counts(const struct support_fleet *fleet, size_t observer, size_t subject);
// Conditions for support_fleet_run_until().
bool support_converged(const struct support_fleet *fleet,
                       size_t unused); // every node counts exactly the running nodes
bool support_all_know_dead(const struct support_fleet *fleet, size_t subject);
bool support_all_count(const struct support_fleet *fleet, size_t subject);

// These sign arbitrary records with a node's key, as a malicious member could.
void support_fleet_sign_suspicion(struct support_fleet *fleet, size_t accuser, size_t target,
                                  struct buffer *out);
void support_fleet_sign_alive(struct support_fleet *fleet, size_t i, uint64_t incarnation,
                              struct buffer *out);
void support_fleet_sign_leave(struct support_fleet *fleet, size_t i, struct buffer *out);
// Delivers a verified record to node `to` as if `from` had sent it.
void support_fleet_inject(struct support_fleet *fleet, int from, size_t to, struct bytes envelope);
void support_fleet_send(struct support_fleet *fleet, size_t from, size_t to, struct bytes packet);
// Performs a node's pending outputs. Call after using a gossip_*() function on it directly.
void support_fleet_flush(struct support_fleet *fleet, size_t i);

#endif
