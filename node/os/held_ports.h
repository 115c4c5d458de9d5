// held_ports.h - keeps the listening TCP sockets open from one network process to the next.
//
// Peers take a closed port for a dead agent (gossip/closed_port.h). The network process therefore leaves
// copies of its listeners in an unread message on a socket pair. The runner holds that pair and never reads
// it, so the ports close when the runner dies. Connections that arrive between two network processes wait for
// the second. The ports of webhooks are held in the same way, in the other direction of the pair.
#ifndef NODE_OS_HELD_PORTS_H
#define NODE_OS_HELD_PORTS_H

#include "proto/base/address.h"
#include "proto/base/limits.h"

enum { HELD_PORTS_COUNT_MAX = 2 * LIMIT_ADDRESS_COUNT_MAX };

struct held_ports { // empty when zeroed
    int sockets[HELD_PORTS_COUNT_MAX];
    size_t count;
};

// Takes the sockets that the previous process has left at the end `from` of the pair. The caller owns them.
struct held_ports held_ports_receive(int from);
// Removes and returns the socket that is bound to `address`, or returns -1.
int held_ports_take(struct held_ports *ports, const struct address *address);
void held_ports_close(struct held_ports *ports);
// Leaves copies of the sockets for the next process. Returns 0 or a negative errno.
int held_ports_send(const struct held_ports *ports, int to) WARN_UNUSED;

#endif
