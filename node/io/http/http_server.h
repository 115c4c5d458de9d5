// http_server.h - HTTP/1.1 server on a libuv loop. Each connection handles one request at a time.
//
//     accepted --> READING --headers--> admit --body--> serve --> ANSWERING --> READING or CLOSING
//
// Limits against denial of service:
// - A request must arrive completely within HTTP_REQUEST_MS, however slowly it is sent.
// - A body is read only from an authenticated client, and needs a Content-Length unless the server
//   accepts chunks. Beyond 32 KiB, their framing and trailers count as body.
// - A client that reads nothing for HTTP_STALL_MS is disconnected.
// - At the connection limit, the oldest unauthenticated client is evicted.
// - At a buffer limit, unauthenticated clients are evicted first, then those of the share that holds most.
//
// A *patient* server is for senders that never repeat a request. It applies backpressure at its limits:
// - Unauthenticated clients count as one more share of a buffer.
// - New connections wait in the kernel's queue, until a client has finished or has been idle for a while.
// - Bodies count from their arrival until the response. When they fill the memory, only the small ones and
//   the oldest one of each share are read on. The time limit pauses meanwhile, and any body may take 1 s for
//   each 8 kB.
// - For each connection that waits at a shared port, a slow upload of the share with the most connections
//   gives way. An upload is slow if it is 2 s behind 64 kB/s, not counting pauses, or has been postponed for
//   as long.
//
// llhttp does the parsing. Sources: RFC 9110 and 9112.
#ifndef NODE_IO_HTTP_HTTP_SERVER_H
#define NODE_IO_HTTP_HTTP_SERVER_H

#include <uv.h>

#include "proto/base/address.h"
#include "proto/base/bytes.h"

enum {
    // Maximum number of connections; a quarter of RLIMIT_NOFILE if that is lower
    HTTP_CLIENT_COUNT_MAX = 1000,
    HTTP_HEAD_SIZE_MAX = 8 * 1024,
    HTTP_HEADS_SIZE_MAX = 1024 * 1024, // total size of buffered headers and unparsed input, over all clients
    HTTP_BODY_SIZE_MAX = 256 * 1024,
    HTTP_BODIES_SIZE_MAX = 2 * 1024 * 1024, // total size of the bodies being received, over all clients
    HTTP_UNSENT_SIZE_MAX = 2 * 1024 * 1024, // total size of unsent output, over all clients
    HTTP_FAVOURED_COUNT = 8,
    HTTP_CHARGE_BYTES = 32 * 1024, // see http_charge()
    HTTP_CHARGE_COUNT_MAX = 48,
    HTTP_REQUEST_MS = 10000,
    HTTP_KEEP_ALIVE_MS = 30000,
    HTTP_STALL_MS = 30000,
};

struct http;
struct http_client;

struct http_request { // A parsed request. It is valid only during the callback, and a missing header is "".
    const char *method, *path, *query;
    const char *host, *origin, *authorization, *accept, *accept_encoding;
    struct bytes body; // empty in the `admit` callback
};

struct http_head {
    unsigned status;
    const char *type;
    const char *lines; // additional header lines, each ending in CRLF; may be NULL
};

// Callbacks for a handler that responds asynchronously. They run only from the event loop, never from inside
// an http_* function.
struct http_watcher {
    void (*drained)(struct http_watcher *watcher); // all queued output has been written
    // Called when the client has disconnected. The client is freed after this call.
    void (*closed)(struct http_watcher *watcher, struct http_client *client);
};

struct http {
    // Checks the request headers. Returns false after sending an error response; the connection then closes.
    bool (*admit)(struct http *http, struct http_client *client, const struct http_request *request);
    void (*serve)(struct http *http, struct http_client *client, const struct http_request *request);
    // Makes the server patient, and lets it accept chunks. Responds to a request whose body is too large.
    void (*refuse_body)(struct http *http, struct http_client *client, const struct http_request *request);
    // Responds to a slow upload that gives way. Required if `is_shared`.
    void (*refuse_slow)(struct http *http, struct http_client *client, const struct http_request *request);
    bool is_shared;  // the port serves several parties, so shares are enforced; may change at any time
    bool is_flooded; // while room is made: the port is full, and so is half of its listen queue
    uv_tcp_t listener;
    uv_timer_t sweep;
    uv_idle_t idle;              // resumes deferred accepts and pipelined requests
    struct http_client *clients; // owned; newest first
    size_t client_count, client_count_max, unsent_size, heads_size, bodies_size;
    size_t body_size_max, bodies_size_max; // like client_count_max, these may be changed after http_open
    // Clients of different shares that may finish their bodies although the memory is full; or NULL
    struct http_client *favoured[HTTP_FAVOURED_COUNT];
    bool is_draining;
    bool has_connection;    // libuv holds a connection that we have not accepted
    size_t accept_count;    // connections that arrived in this loop iteration
    struct address address; // the bound address
    char *read_buffer;      // owned; read buffer shared by all clients
};

// Starts listening. The caller sets `admit` and `serve` first. Returns 0 or a libuv error; call http_close in
// both cases.
int http_open(struct http *http, uv_loop_t *loop, const struct address *address) WARN_UNUSED;
// Like http_open, but takes over `socket`, which is bound already, unless it is -1.
int http_adopt(struct http *http, uv_loop_t *loop, const struct address *address, int socket) WARN_UNUSED;
bool http_is_receiving(const struct http *http); // true if an authenticated request has arrived in part
// Stops accepting, and closes each connection after its next response or once it is idle. Call it repeatedly,
// until it returns true because none is left.
bool http_drain(struct http *http);
// Closes the server and its connections. Their memory is freed once the event loop has closed the handles.
void http_close(struct http *http);

// A response is either one http_respond, or http_begin, any number of http_send, and http_end. All are safe
// on a disconnected client. Completing the response detaches the watcher.
void http_respond(struct http_client *client, const struct http_head *head, struct bytes body);
void http_begin(struct http_client *client, const struct http_head *head);
void http_send(struct http_client *client, struct bytes data);
void http_end(struct http_client *client);
// Like http_end, but the client sees a failed transfer: the connection closes without the last chunk.
void http_abort(struct http_client *client);
// Sends an error response in the API's JSON format.
void http_refuse(struct http_client *client, unsigned status, const char *format, ...) PRINTF_LIKE(3, 4);

// Returns a header of the current request, "" if it is absent, or NULL if it occurs more than once. Valid
// only during a callback of struct http.
const char *http_find_header(const struct http_client *client, const char *wanted);

// Called by `serve` of a patient server instead of responding. Keeps the request for http_serve_postponed(),
// which passes all such requests to `serve` again, those of the oldest connections first.
void http_postpone(struct http_client *client);
void http_serve_postponed(struct http *http);

void http_watch(struct http_client *client, struct http_watcher *watcher);
void http_trust(struct http_client *client); // the client is authenticated; this request may have a body
struct node_id;
// Charges the connection to `share`. Returns false only if the share `is_limited`, and already holds as many
// connections as the limited shares leave free: half for the first, a quarter for the next. A server that is
// not patient has HTTP_CHARGE_COUNT_MAX for them, and counts each HTTP_CHARGE_BYTES of a body as one more.
bool http_charge(struct http_client *client, const struct node_id *share, bool is_limited) WARN_UNUSED;
size_t http_unsent_size(const struct http_client *client);
void http_drop(struct http_client *client);

#endif
