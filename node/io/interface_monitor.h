// interface_monitor.h - reports possible changes of the machine's IP addresses (DHCP, VPN, cable), using
// rtnetlink(7).
//
// An address change takes several steps, so notifications are debounced: the first is delayed briefly, and
// later ones come at most once per second. That limits the cost of a flapping interface. The callback must
// read the addresses itself (node/io/listen_addresses.h).
#ifndef NODE_IO_INTERFACE_MONITOR_H
#define NODE_IO_INTERFACE_MONITOR_H

#include <uv.h>

#include "proto/base/base.h"

enum {
    INTERFACES_SETTLE_MS = 50,
    INTERFACES_AGAIN_MS = 1000,
};

struct interfaces {
    uv_poll_t poll;
    uv_timer_t timer;
    int socket; // netlink socket, or -1 if unavailable
    uint64_t notified_ms;
    void (*changed)(struct interfaces *interfaces); // called from the event loop
};

// Starts monitoring. The caller sets `changed` first. It is called once shortly after the loop starts and
// then, if netlink is available, after each change.
void interfaces_open(struct interfaces *interfaces, uv_loop_t *loop);
void interfaces_close(struct interfaces *interfaces);

#endif
