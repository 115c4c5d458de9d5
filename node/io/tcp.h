// tcp.h - raw TCP streams between nodes. The core does the handshake and encryption.
//
// Outgoing streams have odd ids chosen by the core, and accepted streams have even ids. A failed or broken
// stream is reported once with EVENT_STREAM_CLOSED; a stream that the core closes produces no more events.
// There are at most `stream_count_max` streams, of which LIMIT_DIALED_STREAM_COUNT cannot be incoming;
// further ones are refused. The core decides which incoming streams to keep.
#ifndef NODE_IO_TCP_H
#define NODE_IO_TCP_H

#include <uv.h>

#include "crdt/avl_tree.h"
#include "node/io/event_feed.h"
#include "node/os/held_ports.h"

enum {
    // Maximum number of listeners. Closed ones count too, because their array entries are not reused.
    TCP_LISTENER_COUNT_MAX = 4 * LIMIT_ADDRESS_COUNT_MAX,
    TCP_QUEUE_SIZE_MAX = 4 * 1024 * 1024, // a write behind more unsent data closes the stream
    TCP_QUEUE_COUNT_MAX =
        32 * 1024, // so does one behind more writes, which take 200 bytes each beyond their data
    // Only a backstop, because the core pings or closes an idle link sooner (transport/link_monitor.h)
    TCP_KEEP_ALIVE_S = 240,
    TCP_UNANSWERED_MS = 10000, // TCP_USER_TIMEOUT: data unacknowledged this long breaks the stream
    TCP_CONNECT_MS = 10000,
    // TCP segment size that fits every network path; some paths silently drop larger segments
    TCP_SEGMENT_SIZE_MAX = 536,
    TCP_CLOSE_MS = 10000, // time allowed to flush a closing stream
};

struct tcp_listener {
    uv_tcp_t handle;
    struct tcp *tcp;
    struct address address; // the bound address
    bool is_closed;         // closed by tcp_unbind_last
    bool is_waiting;        // a connection arrived before tcp_start
};

struct tcp {
    uv_loop_t *loop;
    struct feed *feed;
    struct tcp_listener listeners[TCP_LISTENER_COUNT_MAX];
    size_t listener_count;
    struct held_ports inherited; // owned; set by the caller, and used by tcp_bind instead of new sockets
    bool is_started;
    struct tree streams;     // owned; by id
    struct tree timed;       // those that have a deadline
    size_t stream_count_max; // LIMIT_STREAM_COUNT_MIN unless the caller sets it
    size_t accepted_count;
    uint64_t last_accepted; // id of the last accepted stream; always even
    uint64_t refused;
    uint8_t *read_buffer; // owned; read buffer shared by all streams
};

// Returns how many streams the descriptor limit allows, which the runner has raised as far as it may.
size_t tcp_stream_budget(void);
void tcp_open(struct tcp *tcp, uv_loop_t *loop, struct feed *feed);
// Starts listening; port 0 picks a free port. Returns 0 or a libuv error, and the bound address in
// `*ret_bound`. Connections wait until tcp_start.
int tcp_bind(struct tcp *tcp, const struct address *address, struct address *ret_bound) WARN_UNUSED;
void tcp_unbind_last(struct tcp *tcp);
// Leaves the listeners for the next network process (held_ports.h). Returns 0 or a negative errno.
int tcp_hold_ports(struct tcp *tcp, int to) WARN_UNUSED;
void tcp_start(struct tcp *tcp);
void tcp_connect(struct tcp *tcp, uint64_t stream, const struct address *to);
void tcp_send(struct tcp *tcp, uint64_t stream, struct bytes data);
void tcp_pause(struct tcp *tcp, uint64_t stream, bool is_paused); // stops or resumes reading
void tcp_finish(struct tcp *tcp, uint64_t stream);                // closes the stream after flushing it
void tcp_tick(struct tcp *tcp, uint64_t now_ms);                  // enforces timeouts; call on each heartbeat
void tcp_close(struct tcp *tcp);

#endif
