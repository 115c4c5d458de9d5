// tcp_client.h - a blocking TCP client with timeouts, for commands that contact another machine.
//
// Functions return 0 or -errno, in particular -ETIMEDOUT if the peer does not respond in time.
#ifndef NODE_CLI_SETUP_TCP_CLIENT_H
#define NODE_CLI_SETUP_TCP_CLIENT_H

#include "proto/base/address.h"
#include "proto/base/bytes.h"

enum {
    TCP_CLIENT_CONNECT_MS = 4000,
    TCP_CLIENT_SEND_MS = 10000,
    // Maximum parallel connection tests; half of the usual limit of 1024 open files
    TCP_CLIENT_TRY_COUNT_MAX = 512,
    TCP_CLIENT_SIZE = 16 * 1024,
};

struct tcp_client_data {
    uint8_t bytes[TCP_CLIENT_SIZE];
    size_t size;
};

// Connects to `to` within TCP_CLIENT_CONNECT_MS. The caller closes *ret_socket.
int tcp_client_open(const struct address *to, int *ret_socket) WARN_UNUSED;

struct tcp_client_try {
    struct address to;
    int outcome; // 0 or -errno, as returned by tcp_client_open()
};
// Tests reachability: connects to all addresses in parallel and closes the connections. Takes at most
// TCP_CLIENT_CONNECT_MS.
void tcp_client_try_all(struct tcp_client_try *tries, size_t count);

// Sends the whole buffer and then clears it.
int tcp_client_send(int socket, struct buffer *data) WARN_UNUSED;
// Waits up to `timeout_ms` for data and receives at least one byte. A size of 0 means that the peer closed
// the connection.
int tcp_client_receive(int socket, uint64_t timeout_ms, struct tcp_client_data *ret_data) WARN_UNUSED;
// Shuts down the sending side and waits up to 2 s for the peer to read everything and close the connection.
void tcp_client_finish(int socket);

#endif
