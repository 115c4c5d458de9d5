// tcp_client.h - a blocking TCP client with timeouts, for commands that contact another machine.
//
// Functions return 0 or -errno, in particular -ETIMEDOUT if the peer does not respond in time.
#ifndef NODE_CLI_SETUP_TCP_CLIENT_H
#define NODE_CLI_SETUP_TCP_CLIENT_H

#include "proto/base/address.h"
#include "proto/base/bytes.h"

enum {
    CALL_CONNECT_MS = 4000,
    CALL_SEND_MS = 10000,
    CALL_TRY_COUNT_MAX = 512, // half of the usual limit of 1024 open files
    CALL_ROOM = 16 * 1024,
};

struct call_data {
    uint8_t bytes[CALL_ROOM];
    size_t size;
};

// Connects to `to` within CALL_CONNECT_MS. The caller closes *ret_socket.
int call_open(const struct address *to, int *ret_socket) WARN_UNUSED;

struct call_try {
    struct address to;
    int outcome; // 0 or -errno, as returned by call_open()
};
// Tests reachability: connects to all addresses in parallel and closes the connections. Takes at most
// CALL_CONNECT_MS.
void call_try_all(struct call_try *tries, size_t count);

// Sends the whole buffer and then clears it.
int call_send(int socket, struct buffer *data) WARN_UNUSED;
// Waits up to `timeout_ms` for data and receives at least one byte. A size of 0 means that the peer closed
// the connection.
int call_receive(int socket, uint64_t timeout_ms, struct call_data *ret_data) WARN_UNUSED;
// Shuts down the sending side and waits up to 2 s for the peer to read everything and close the connection.
void call_finish(int socket);

#endif
