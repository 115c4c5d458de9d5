#include "node/io/http/router.h"

#include <string.h>

#include "node/io/http/assets.h"
#include "node/io/http/openapi.h"
#include "node/io/http/operator_endpoint.h"
#include "proto/base/text.h"

#define NO_KEY "the agent has no operator key; run `katydid web` to open a page that signs with your key"

static bool is_signing_path(const struct http_request *request)
{
    return text_starts_with(request->path, ROUTER_SIGNING_PATH);
}

static bool is_operator_path(const struct router *router, const struct http_request *request)
{
    return router->operators && strcmp(request->path, OPERATOR_PATH) == 0;
}

static bool admit(struct http *http, struct http_client *client, const struct http_request *request)
{
    struct router *router = CONTAINER_OF(http, struct router, http);
    if (is_operator_path(router, request)) // no browser can sign, so Host and Origin do not matter
        return operator_admit(router->operators, client, request);
    const struct route *route = route_find(request->path);
    bool needs_token = is_signing_path(request) || (route && !route_is_public(route));
    if (!auth_admit(&router->auth, client, request, needs_token))
        return false;
    if (needs_token)
        router->used_ms = uv_now(http->listener.loop);
    return true;
}

static void serve_openapi(struct router *router, struct http_client *client)
{
    if (!router->openapi.size)
        openapi_write(&router->openapi);
    http_respond(client, &(struct http_head){200, "application/json", NULL}, buffer_view(&router->openapi));
}

// Handles signing requests when there is no operator key. The `me` endpoint still returns 200, with the
// reason in the body.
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
    struct router *router = CONTAINER_OF(http, struct router, http);
    const struct route *route = route_find(request->path);
    const char *method = route ? route_method(route) : "GET";
    struct route_call call;
    if (is_operator_path(router, request)) {
        if (operator_read(router->operators, client, request, &call))
            gateway_call(&router->gateway, client, &call);
        return;
    }
    if (is_signing_path(request) && router->serve_signing)
        router->serve_signing(router, client, request);
    else if (is_signing_path(request))
        serve_no_key(client, request);
    else if (strcmp(request->method, method) != 0)
        http_refuse(client, 405, "method not allowed; use %s", method);
    else if (route && route_read(route, client, request, &call))
        gateway_call(&router->gateway, client, &call);
    else if (!route && strcmp(request->path, "/openapi.json") == 0)
        serve_openapi(router, client);
    else if (!route && !assets_serve(client, request))
        http_refuse(client, 404, "no such path; see /openapi.json for the available paths");
}

int router_open(struct router *router, uv_loop_t *loop, const struct address *address)
{
    router->http.admit = admit;
    router->http.serve = serve;
    router->used_ms = uv_now(loop);
    gateway_open(&router->gateway, loop);
    return http_open(&router->http, loop, address);
}

void router_close(struct router *router)
{
    gateway_close(&router->gateway);
    http_close(&router->http);
    buffer_deinit(&router->openapi);
}
