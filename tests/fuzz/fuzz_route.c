// fuzz_route.c - sends arbitrary bytes as an authenticated HTTP request through a real socket, covering the
// header, query and JSON body. The request must be rejected or become a valid control request. An input
// starting with a zero byte is a control reply instead, and must produce valid JSON if it decodes.
#include <jansson.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/io/http/http_auth.h"
#include "node/io/http/route_table.h"
#include "node/os/socket_address.h"
#include "tests/fuzz/fuzz.h"

static bool admit(struct http *http, struct http_client *client, const struct http_request *request)
{
    (void)http, (void)request;
    http_trust(client);
    return true;
}

static void serve(struct http *http, struct http_client *client, const struct http_request *request)
{
    const struct route *route = route_find(request->path);
    struct arena arena = {0};
    struct route_call call;
    struct control_request read;
    (void)http;
    if (route && !route_read(route, client, request, &call))
        return;
    if (route) {
        int outcome = control_request_decode(buffer_view(&call.request), &arena, &read);
        assert(outcome == 0 && read.kind == route->kind && control_is_unprivileged(read.kind));
        route_call_deinit(&call);
    }
    arena_deinit(&arena);
    http_respond(client, &(struct http_head){200, "text/plain", NULL}, (struct bytes){0});
}

static struct http *get_server(void)
{
    static uv_loop_t loop;
    static struct http server = {.admit = admit, .serve = serve};
    struct address address;
    if (!server.read_buffer) {
        bool is_open =
            !uv_loop_init(&loop) && auth_parse_address("0", &address) && !http_open(&server, &loop, &address);
        assert(is_open && signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    }
    return &server;
}

// Sends `input` to the server in pieces. The client closes with a reset, so that no port stays in TIME_WAIT.
static void check_request(struct bytes input)
{
    struct http *server = get_server();
    struct sockaddr_storage to;
    socket_from_address(&server->address, &to);
    int client = socket(AF_INET, SOCK_STREAM, 0);
    bool is_connected =
        !setsockopt(client, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)) &&
        !connect(client, (struct sockaddr *)&to, sizeof(struct sockaddr_in));
    assert(is_connected);
    while (!server->client_count)
        uv_run(server->listener.loop, UV_RUN_ONCE);
    for (size_t size; input.size; input = bytes_of(input.data + size, input.size - size)) {
        size = MIN_OF(input.size, input.size / 2 + 8);
        (void)send(client, input.data, size, MSG_DONTWAIT);
        uv_run(server->listener.loop, UV_RUN_NOWAIT);
    }
    close(client);
    while (server->client_count)
        uv_run(server->listener.loop, UV_RUN_ONCE);
    assert(!server->unsent_size && !server->heads_size && !server->bodies_size);
}

static void check_reply(struct bytes input)
{
    struct arena arena = {0};
    struct format_body body = {0};
    struct control_reply reply;
    if (control_reply_decode(input, &arena, &reply) == 0) {
        if (reply.kind != CONTROL_REPLY_END) {
            format_json.add(&body, &reply);
            body.reply_count++;
        }
        reply.kind = CONTROL_REPLY_END;
        format_json.end(&body, &reply);
        json_t *document = json_loadb((const char *)body.text.data, body.text.size,
                                      JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
        assert(document);
        json_decref(document);
    }
    if (body.state)
        format_json.free_state(body.state);
    buffer_deinit(&body.text);
    arena_deinit(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size && !data[0])
        check_reply(bytes_of(data + 1, size - 1));
    else
        check_request(bytes_of(data, size));
    return 0;
}
