// udp.h - sends and receives raw UDP datagrams. The core encrypts and decrypts them.
//
// Loss in transit is not an error. A local send failure (no route, refused) is reported from the event loop
// as EVENT_UNSENT. Incoming datagrams larger than LIMIT_DATAGRAM_SIZE_MAX are dropped.
#ifndef NODE_IO_UDP_H
#define NODE_IO_UDP_H

#include <uv.h>

#include "node/io/event_feed.h"

enum {
    // Maximum number of sockets; closed ones count too, because their array entries are not reused
    UDP_SOCKET_COUNT_MAX = 4 * LIMIT_ADDRESS_COUNT_MAX,
    UDP_UNSENT_COUNT_MAX = 16,
    UDP_QUEUE_SIZE_MAX = 1024 * 1024, // send queue limit; further datagrams are dropped
};

struct udp_socket {
    uv_udp_t handle;
    struct udp *udp;
    struct address address; // the bound address
    bool is_closed;         // closed after a failed bind
};

struct udp {
    uv_loop_t *loop;
    struct feed *feed;
    struct udp_socket sockets[UDP_SOCKET_COUNT_MAX];
    size_t count;
    uint64_t lost; // datagrams that could not be sent
    // Destinations of failed sends that are not yet reported. When the array is full, failures are only
    // counted.
    struct address unsent[UDP_UNSENT_COUNT_MAX];
    size_t unsent_count;
    uv_async_t wake; // triggers the report of `unsent` from the event loop
    char memory[2048];
};

void udp_open(struct udp *udp, uv_loop_t *loop, struct feed *feed);
// Binds a socket. Returns 0, or a libuv error after closing the socket. Nothing is received until udp_start.
int udp_bind(struct udp *udp, const struct address *address) WARN_UNUSED;
int udp_start(struct udp *udp) WARN_UNUSED;
void udp_send(struct udp *udp, const struct address *to, struct bytes data);
// Multicasts a datagram on every local link that has an address peers can reply to. Errors are ignored. It
// uses the all-hosts groups 224.0.0.1 and ff02::1, which need no group membership and are not routed. Every
// socket bound to a wildcard address receives it.
void udp_multicast(struct udp *udp, uint16_t port, struct bytes data);
void udp_close(struct udp *udp);

#endif
