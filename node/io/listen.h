// listen.h - the addresses a node listens on, and those it tells others.
//
// Each address is bound for datagrams and streams alike, on one port. Without any it is 0.0.0.0 and [::],
// the latter only where the machine has IPv6. Port 0 is the one this node had before, else a free one: a new
// process after a crash is reached where the others know it. Where others reach a node that listens on all
// addresses changes with the machine's; node/io/interfaces.h says when to look.
#ifndef NODE_IO_LISTEN_H
#define NODE_IO_LISTEN_H

#include "node/io/tcp.h"
#include "node/io/udp.h"

struct listen_wish {
    struct address listen[LIMIT_ADDRESS_COUNT_MAX];
    size_t listen_count;
    struct address advertise[LIMIT_ADDRESS_COUNT_MAX]; // port 0: the one listened on
    size_t advertise_count;
    struct address before[LIMIT_ADDRESS_COUNT_MAX]; // what was bound last time, in the same order
    size_t before_count;
};

struct listen_result {
    struct address bound[LIMIT_ADDRESS_COUNT_MAX];
    size_t bound_count;
    struct address reached[LIMIT_ADDRESS_COUNT_MAX]; // what others are told
    size_t reached_count;
    char why[256]; // one line for people when it failed
};

// False with `why` when an address cannot be had.
bool listen_bind(const struct listen_wish *wish, struct tcp *tcp, struct udp *udp,
                 struct listen_result *ret_result) WARN_UNUSED;
void listen_say(const struct listen_result *result); // in the log: what is bound
// Reads the addresses of this machine anew, for what is bound to all of them. True when others have to be
// told of a change. A machine without a network keeps the addresses it had: it may get them back.
bool listen_follow(const struct listen_wish *wish, struct listen_result *result) WARN_UNUSED;

// DIR/net/ports holds what was bound, one address a line, in the order of --listen. It is a hint and no more:
// a file that is missing, damaged or of another order costs a new port.
void listen_load_ports(int directory, struct listen_wish *wish);
// Only where the wish leaves a port to the kernel.
void listen_save_ports(int directory, const struct listen_wish *wish, const struct listen_result *result);
// Where its inviter was reached: DIR/net/seeds, a numeric address a line. At most `room`; returns how many.
size_t listen_load_seeds(int directory, struct address *ret_seeds, size_t room);

#endif
