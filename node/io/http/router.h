// router.h - a node's complete HTTP service on one loop: the API, its OpenAPI description and the web page.
//
//     http --> auth --> route --> gateway --> the agent's control socket
//                   '-> assets, openapi
//
// The page and the description contain no fleet data and need no token. The agent runs a router on its own
// thread (http_thread.h). `katydid web` also runs one, and adds the endpoints that sign with an operator key.
#ifndef NODE_IO_HTTP_ROUTER_H
#define NODE_IO_HTTP_ROUTER_H

#include "node/io/http/control_socket_gateway.h"
#include "node/io/http/http_auth.h"

#define ROUTER_SIGNING_PATH "/person/"

struct router {
    struct http http;
    struct auth auth;                // set by the caller
    struct operator_keys *operators; // borrowed; enables operator_endpoint.h unless NULL
    struct gateway gateway;          // the caller sets its `connect` and `context`
    // Handles authenticated requests under ROUTER_SIGNING_PATH, which sign with an operator key. NULL if
    // signing is unavailable.
    void (*serve_signing)(struct router *router, struct http_client *client,
                          const struct http_request *request);
    // The OpenAPI document; cached on first use, because unauthenticated clients can request it repeatedly
    struct buffer openapi;
    uint64_t used_ms; // loop time of the last authenticated request
};

// Starts listening. Returns 0 or a libuv error; call router_close in both cases.
int router_open(struct router *router, uv_loop_t *loop, const struct address *address) WARN_UNUSED;
// Stops the HTTP service. Its memory is freed once the event loop has closed the handles.
void router_close(struct router *router);

#endif
