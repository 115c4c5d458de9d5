// sim_firewall.h - a stateful firewall or a NAT router in front of one simulated machine.
//
// Both let the machine dial out and refuse inbound connections. An inbound datagram passes only if it comes
// from an address to which the machine has sent one, and that flow has not been idle for `udp_idle_ms`.
// Inbound broadcasts never pass. A TCP connection that is idle for `tcp_idle_ms` is forgotten, and its
// segments are then dropped silently. The kernel's keepalives (every 4 minutes) count as traffic.
//
// Behind a NAT, the address that the node advertises is private and nobody can reach it. Peers see
// 203.0.113.N and a translated port, which changes when the mapping has expired. Terms: RFC 4787.
#ifndef TESTS_SIM_WORLD_SIM_FIREWALL_H
#define TESTS_SIM_WORLD_SIM_FIREWALL_H

#include "proto/base/address.h"
#include "proto/base/bytes.h"

struct sim;
struct sim_node;

enum sim_firewall_kind {
    SIM_FIREWALL_NONE,
    SIM_FIREWALL_DROP,          // an inbound connection times out after 10 s
    SIM_FIREWALL_REJECT,        // an inbound connection is refused at once
    SIM_FIREWALL_NAT,           // one public port for all peers (endpoint-independent mapping)
    SIM_FIREWALL_SYMMETRIC_NAT, // another public port for each peer (endpoint-dependent mapping)
};

enum {
    SIM_FIREWALL_UDP_IDLE_MS = 30 * 1000,     // as in Linux and most home routers
    SIM_FIREWALL_TCP_IDLE_MS = 5 * 60 * 1000, // as in mobile networks
};

struct sim_flow { // the state for datagrams to and from one remote address
    struct address remote;
    uint16_t port; // translated source port
    uint64_t used_ms;
};

struct sim_firewall {
    enum sim_firewall_kind kind;
    uint64_t udp_idle_ms, tcp_idle_ms; // a scenario may change these after sim_firewall_set()
    struct sim_flow *flows;            // owned
    size_t flow_count, flow_capacity;
    uint16_t last_port;
    bool is_resetting; // with any kind: no datagram comes in, and every inbound segment gets a reset
};

// Installs a firewall with the default idle times and no flows, or removes it (SIM_FIREWALL_NONE). Open
// connections survive, unless a NAT is added or removed.
void sim_firewall_set(struct sim_node *node, enum sim_firewall_kind kind);
// Forgets all flows and breaks all connections silently, as a router does when it restarts.
void sim_firewall_flush(struct sim_node *node);
bool sim_firewall_is_nat(const struct sim_node *node);

// For sim_net.c.
// Returns the address under which other machines reach the node or its router. The port is the node's own.
struct address sim_firewall_public_address(const struct sim_node *node);
// Records an outbound datagram and returns the source address that the receiver sees.
struct address sim_firewall_send(struct sim_node *node, const struct address *to);
// Returns whether an inbound datagram passes, and refreshes its flow if so.
bool sim_firewall_receive(struct sim_node *node, const struct address *from, const struct address *to);
// Returns the source address that the receiver sees for a new outbound connection.
struct address sim_firewall_connect(struct sim_node *node);

#endif
