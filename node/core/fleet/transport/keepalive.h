// keepalive.h - finds the longest keepalive interval that this node's NAT or firewall allows.
//
// Links between lan nodes get a keepalive after 15 idle seconds. That would cost a slow node more than all
// its probes, so there the interval grows in steps, to 25, 50, 100 and 130 s. The last step is longer than
// the time between two probes by one monitor (gossip/monitors.h), so that no keepalives are needed at all.
//
// One link tries the next step while the other keeps the node reachable. The step is adopted if data arrives
// after that much silence. If the trial link is lost instead, the trial is repeated with exponential backoff.
// If a link is lost at the adopted step, or the node moves, the search starts again from 15 s.
//
// Source: the binding lifetime discovery of RFC 5780, section 4.6, applied to TCP.
#ifndef NODE_CORE_FLEET_TRANSPORT_KEEPALIVE_H
#define NODE_CORE_FLEET_TRANSPORT_KEEPALIVE_H

#include "proto/base/base.h"

struct link;
struct net;

enum {
    KEEPALIVE_RETRY_MS = 10 * 60 * 1000, // delay before a failed trial is repeated; grows fourfold each time
    KEEPALIVE_RETRY_MS_MAX = 24 * 3600 * 1000,
};

struct keepalive {
    size_t step;                 // index of the adopted interval
    uint64_t trial_link;         // id of the link that tries the next step
    uint64_t trial_ms, delay_ms; // earliest time of the next trial, and the backoff
};

// Returns how long a kept link may be silent before it is pinged.
uint64_t keepalive_interval_ms(const struct net *net, const struct link *link);
void keepalive_on_received(struct net *net, const struct link *link); // call before updating `received_ms`
void keepalive_on_lost(struct net *net, const struct link *link);     // call when a link stalls or closes
// Estimates what this node's probes and keepalives send and receive in a day, with IPv4 headers.
uint64_t keepalive_idle_bytes_per_day(const struct net *net);

#endif
