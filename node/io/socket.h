// socket.h - between our addresses and the system's, and those that its resolver knows behind a name.
#ifndef NODE_IO_SOCKET_H
#define NODE_IO_SOCKET_H

#include <sys/socket.h>

#include "proto/member.h"

enum { SOCKET_PORT_DEFAULT = 5289 }; // for peers, UDP and TCP

void socket_from_address(const struct address *address, struct sockaddr_storage *ret_system);
// False for anything but IPv4 and IPv6. An IPv4 address mapped into IPv6 becomes IPv4.
bool socket_to_address(const struct sockaddr *system, struct address *ret_address) WARN_UNUSED;
bool socket_is_wildcard(const struct address *address); // 0.0.0.0 or ::
bool socket_is_local(const struct address *address);    // loopback or link-local: no use to other machines

struct socket_lookup {
    struct address addresses[LIMIT_ADDRESS_COUNT_MAX];
    size_t count;
    const char *why; // there are none
};

// "192.0.2.7", "[2001:db8::7]:5289", "nas.lan:5289"; without a port it is `port`. Could somebody mean that?
bool socket_is_place(const char *text, uint16_t port) WARN_UNUSED;
// Waits for name servers, for as long as they take. False: see ret->why.
bool socket_look_up(const char *text, uint16_t port, struct socket_lookup *ret) WARN_UNUSED;

#endif
