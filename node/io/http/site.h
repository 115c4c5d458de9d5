// site.h - all that a node serves over HTTP, on one loop: the API, its description and the page.
//
//   http --> gate --> route --> gateway --> the agent's control socket
//                 '-> assets, openapi
//
// The page and the description hold nothing of the fleet, and need no token. The agent runs a site on a
// thread of its own (annex.h); `katydid web` runs one too, and adds what needs a person's key.
#ifndef NODE_IO_HTTP_SITE_H
#define NODE_IO_HTTP_SITE_H

#include "node/io/http/gate.h"
#include "node/io/http/gateway.h"

#define SITE_PERSON_PATH "/person/"

struct site {
    struct http http;
    struct gate gate;       // set by the caller
    struct gateway gateway; // as to `connect` and `context`, set by the caller
    // Answers what lies below SITE_PERSON_PATH, which has shown the token; NULL: nobody signs here.
    void (*serve_person)(struct site *site, struct http_client *client, const struct http_request *request);
    struct buffer openapi; // written when it is first asked for: anybody may ask, as often as they like
    uint64_t used_ms;      // by the loop's clock: when the token was last shown
};

// 0 or an error of libuv; site_close is needed either way.
int site_open(struct site *site, uv_loop_t *loop, const struct address *address) WARN_UNUSED;
void site_close(struct site *site); // memory goes when the loop has closed the handles

#endif
