#include "node/io/http/router.h"

#include <string.h>

#include "node/io/http/assets.h"
#include "node/io/http/openapi.h"
#include "proto/base/text.h"

#define NO_KEY "the agent has no operator key; run `katydid web` to open a page that signs with your key"

static bool is_signing_path(const struct http_request *request)
{
    return text_starts_with(request->path, ROUTER_SIGNING_PATH);
}

static bool admit(struct http *http, struct http_client *client, const struct http_request *request)
{
    struct router *site = CONTAINER_OF(http, struct router, http);
    bool needs_token = is_signing_path(request) || route_find(request->path);
    if (!auth_admit(&site->gate, client, request, needs_token))
        return false;
    if (needs_token)
        site->used_ms = uv_now(http->listener.loop);
    return true;
}

static void serve_openapi(struct router *site, struct http_client *client)
{
    if (!site->openapi.size)
        openapi_write(&site->openapi);
    http_respond(client, &(struct http_head){200, "application/json", NULL}, buffer_view(&site->openapi));
}

// Handles signing requests on a site without a key. "me" still returns 200, with the reason in the body.
static void serve_no_key(struct http_client *client, const struct http_request *request)
{
    if (strcmp(request->path, ROUTER_SIGNING_PATH "me") == 0)
        http_respond(client, &(struct http_head){200, "application/json", NULL},
                     bytes_of_text("{\"is_agent\":true,\"problem\":\"" NO_KEY "\"}\n"));
    else
        http_refuse(client, 404, NO_KEY);
}

static void serve(struct http *http, struct http_client *client, const struct http_request *request)
{
    struct router *site = CONTAINER_OF(http, struct router, http);
    const struct route *route = route_find(request->path);
    const char *method = route ? route_method(route) : "GET";
    struct route_call call;
    if (is_signing_path(request) && site->serve_signing)
        site->serve_signing(site, client, request);
    else if (is_signing_path(request))
        serve_no_key(client, request);
    else if (strcmp(request->method, method) != 0)
        http_refuse(client, 405, "method not allowed; use %s", method);
    else if (route && route_read(route, client, request, &call))
        gateway_call(&site->gateway, client, &call);
    else if (!route && strcmp(request->path, "/openapi.json") == 0)
        serve_openapi(site, client);
    else if (!route && !assets_serve(client, request))
        http_refuse(client, 404, "no such path; see /openapi.json for the available paths");
}

int router_open(struct router *site, uv_loop_t *loop, const struct address *address)
{
    site->http.admit = admit;
    site->http.serve = serve;
    site->used_ms = uv_now(loop);
    gateway_open(&site->gateway, loop);
    return http_open(&site->http, loop, address);
}

void router_close(struct router *site)
{
    gateway_close(&site->gateway);
    http_close(&site->http);
    buffer_deinit(&site->openapi);
}
