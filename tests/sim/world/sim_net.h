// sim_net.h - the simulated network: delayed and lost datagrams, streams that can stall, and partitions.
//
// A cut is a one-way partition: nothing from `from` reaches `to`. A stream is reliable and ordered, like TCP.
// Data sent during a cut is retransmitted after it heals, or the sender's end times out. When a process is
// killed, its peers see their streams close. After a power cut they see nothing. A process has as
// many sockets as a real one (node/io/tcp.h): beyond that a dial fails, and an incoming connection is closed.
//
// A bad mobile link without UDP is sim_net_block_udp() and `segment_loss = 300`. For nodes that can only dial
// out, see sim_firewall.h.
#ifndef TESTS_SIM_WORLD_SIM_NET_H
#define TESTS_SIM_WORLD_SIM_NET_H

#include "proto/base/address.h"
#include "proto/base/bytes.h"
#include "proto/base/hash_index.h"

struct sim;
struct sim_node;
struct sim_stream;

struct sim_streams {
    struct sim_stream **items;
    size_t count, capacity;
    struct hash_index numbers; // of a node: its own number for a stream -> the index in `sim_net.streams`
};

struct sim_net {
    size_t node_count;
    uint64_t min_ms, max_ms;    // range of one-way latency
    unsigned loss, duplication; // datagram loss and duplication rates, per mille
    // TCP loss rate per mille. A lost segment is resent after 200 ms and a lost SYN after 1 s, doubling each
    // time, and later data waits behind it.
    unsigned segment_loss;
    bool *tcp_blocks;            // owned; [node]
    bool *cuts;                  // owned; [from * node_count + to]
    bool *blocks;                // owned; like `cuts`, for datagrams only
    size_t datagram_max;         // larger datagrams are silently dropped
    struct sim_streams streams;  // owned; [stream number / 2], NULL once closed
    struct sim_streams *of_node; // owned; [node]: the streams that have an end there, oldest first
    size_t stream_count_max;     // sockets of each node; set it before they boot
    uint64_t refused_count;      // connections that failed because one end had no free socket
    uint64_t accepted;           // last number given to an accepted stream; always even
    uint64_t broadcast_count;    // number of broadcast datagrams
    uint64_t datagram_count, datagram_bytes, stream_count, stream_bytes;
};

struct sim_net *sim_net_new(size_t node_count) WARN_UNUSED;
void sim_net_free(struct sim_net *net);

void sim_net_cut(struct sim *sim, size_t from, size_t to); // one direction only
// Drops datagrams between two machines in both directions. Streams keep working.
void sim_net_block(struct sim *sim, size_t one, size_t other);
void sim_net_cut_wire(struct sim *sim, size_t one, size_t other); // both directions
void sim_net_star(struct sim *sim, size_t hub);       // cuts every wire that does not end at the hub
void sim_net_isolate(struct sim *sim, size_t node);   // cuts all of the machine's wires
void sim_net_block_udp(struct sim *sim, size_t node); // drops all datagrams to and from the machine
// Silently drops all TCP segments to and from the machine. Datagrams keep working.
void sim_net_block_tcp(struct sim *sim, size_t node);
void sim_net_heal(struct sim *sim, size_t from, size_t to);
void sim_net_heal_all(struct sim *sim); // removes cuts and blocks, but not firewalls or loss
bool sim_net_reaches(const struct sim *sim, size_t from, size_t to);
// Returns whether `from` could open a TCP connection to the address that `to` advertises.
bool sim_net_can_dial(const struct sim *sim, size_t from, size_t to);

// Network operations of a node's process.
void sim_net_datagram(struct sim_node *from, const struct address *to, struct bytes data);
void sim_net_open(struct sim_node *from, uint64_t stream, const struct address *to);
void sim_net_send(struct sim_node *from, uint64_t stream, struct bytes data);
void sim_net_close(struct sim_node *from, uint64_t stream);
void sim_net_end_process(struct sim_node *node, bool host_stays_up);

#endif
