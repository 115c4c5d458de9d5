// http.h - a server of HTTP/1.1 on a libuv loop: connections, one request at a time on each, and what it
// answers.
//
//   accepted --> READING --head--> admit --body--> serve --> ANSWERING --end--> READING, or PARTING -->
//   closed
//
// Nobody can hold much, or for long: a request has HTTP_REQUEST_MS as a whole, however it trickles; a body is
// read only of who was admitted, and only with a Content-Length, so there is one way to tell where a request
// ends; who takes nothing for HTTP_STALL_MS goes. When all places are taken, the oldest client that nobody
// trusts makes room; when too much waits to be parsed or sent, such clients go first too, and then who has
// taken nothing for longest. Parsed by llhttp. RFC 9110 and 9112.
#ifndef NODE_IO_HTTP_HTTP_H
#define NODE_IO_HTTP_HTTP_H

#include <uv.h>

#include "proto/address.h"
#include "proto/bytes.h"

enum {
    HTTP_CLIENT_COUNT_MAX = 1000, // and a quarter of the descriptors that the process may have
    HTTP_HEAD_SIZE_MAX = 8 * 1024,
    HTTP_HEADS_SIZE_MAX = 1024 * 1024, // that are being read, and what is not parsed yet, of all together
    HTTP_BODY_SIZE_MAX = 256 * 1024,
    HTTP_BODIES_SIZE_MAX = 2 * 1024 * 1024, // that are being read, of all clients together
    HTTP_UNSENT_SIZE_MAX = 2 * 1024 * 1024, // of all clients together
    HTTP_REQUEST_MS = 10000,
    HTTP_KEEP_ALIVE_MS = 30000,
    HTTP_STALL_MS = 30000,
};

struct http;
struct http_client;

struct http_request { // valid during the call; a header that is not there is ""
    const char *method, *path, *query;
    const char *host, *origin, *authorization, *accept, *accept_encoding;
    struct bytes body; // empty for `admit`
};

struct http_head {
    unsigned status;
    const char *type;
    const char *lines; // more headers, each with its CRLF; may be NULL
};

// Whoever answers later. Both are called from the loop alone, never from a function of this room.
struct http_watcher {
    void (*drained)(struct http_watcher *watcher);                          // all that was sent has gone out
    void (*gone)(struct http_watcher *watcher, struct http_client *client); // which is freed afterwards
};

struct http {
    // False: it was answered, and the connection ends.
    bool (*admit)(struct http *http, struct http_client *client, const struct http_request *request);
    void (*serve)(struct http *http, struct http_client *client, const struct http_request *request);
    uv_tcp_t listener;
    uv_timer_t sweep;
    uv_idle_t again;             // for connections, and requests, that had to wait for their turn
    struct http_client *clients; // owned, the newest first
    size_t client_count, client_count_max, unsent_size, heads_size, bodies_size;
    size_t knock_count;     // connections that came in this turn of the loop
    struct address address; // as bound
    char *memory;           // owned: what is read goes here first
};

// `admit` and `serve` are set by the caller. 0 or an error of libuv; http_close is needed either way.
int http_open(struct http *http, uv_loop_t *loop, const struct address *address) WARN_UNUSED;
void http_close(struct http *http); // memory goes when the loop has closed the handles

// An answer is one http_respond, or http_begin, any http_send and http_end. A client that has gone takes all
// of them. With the end of the answer its watcher is forgotten.
void http_respond(struct http_client *client, const struct http_head *head, struct bytes body);
void http_begin(struct http_client *client, const struct http_head *head);
void http_send(struct http_client *client, struct bytes data);
void http_end(struct http_client *client);
// An error, in the shape that all answers of the API have.
void http_refuse(struct http_client *client, unsigned status, const char *format, ...) PRINTF_LIKE(3, 4);

void http_watch(struct http_client *client, struct http_watcher *watcher);
void http_trust(struct http_client *client); // it has shown the token
size_t http_unsent_size(const struct http_client *client);
void http_drop(struct http_client *client);

#endif
