// fuzz_http.c - sends requests over a socket to the operator endpoint and to a webhook.
//
// Input: a mode (enum mode), then two parts that a form feed separates. The operator endpoint must accept
// nothing but what a valid key has signed, and a body must arrive as it was sent, however it is chunked.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/io/http/operator_endpoint.h"
#include "node/io/http/webhook_request.h"
#include "node/os/file.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"
#include "tests/unit/support/support_trust.h"

enum mode {
    RAW,     // both parts are sent as they are, one after the other
    CHUNKED, // the sizes of the chunks, and a webhook's body
    SIGNED,  // {offset u16, byte}* to overwrite in the request after signing, and a control request
    REVOKED, // like SIGNED, by a revoked key
    MODE_COUNT,
};
enum { INPUT_SIZE_MAX = 4096 };

static uv_loop_t loop;
static struct http server;
static struct support_trust trust;
static struct operator_keys keys = {.mutex = PTHREAD_MUTEX_INITIALIZER};
static struct exchange {
    enum mode mode;
    struct bytes body;
    struct buffer credential;
    bool is_admitted, is_served;
} sent;

static bool is_for_operator(const struct http_request *request)
{
    return strcmp(request->path, OPERATOR_PATH) == 0;
}

static bool admit(struct http *http, struct http_client *client, const struct http_request *request)
{
    (void)http;
    if (!is_for_operator(request)) {
        http_trust(client);
        return true;
    }
    if (!operator_admit(&keys, client, request))
        return false;
    assert(sent.mode == SIGNED &&
           strcasecmp(request->authorization, (const char *)sent.credential.data) == 0);
    sent.is_admitted = true;
    return true;
}

// The agent must get the request that was signed, with its signer as the payer whatever the body names.
static void assert_forwarded(struct bytes forwarded)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(buffer_deinit) struct buffer expected = {0};
    const struct envelope_signer signer = support_signer(&trust.fleet, SUPPORT_ALICE);
    struct control_request request;
    const int outcome = control_request_decode(sent.body, &arena, &request);
    assert(outcome == 0);
    request.payer = node_id_of(&signer.key);
    control_request_encode(&request, &expected);
    assert(bytes_equal(forwarded, buffer_view(&expected)));
}

static void serve(struct http *http, struct http_client *client, const struct http_request *request)
{
    static const struct webhook_endpoint ENDPOINT = {.fields = "header:X-Event,ref"};
    struct webhook_report report = {0};
    struct route_call call = {0};
    (void)http;
    sent.is_served = true;
    if (!is_for_operator(request)) {
        assert(sent.mode != CHUNKED || bytes_equal(request->body, sent.body));
        const struct webhook_request input = {
            .client = client,
            .body = request->body,
            .budget = &(struct work_budget){.step_count = WEBHOOK_STEP_COUNT_MAX}};
        webhook_respond(client, webhook_read(&ENDPOINT, &input, &report));
    } else if (operator_read(&keys, client, request, &call)) {
        assert_forwarded(buffer_view(&call.request));
        http_respond(client, &(struct http_head){200, "text/plain", NULL}, bytes_of_text(""));
    }
    buffer_deinit(&report.data);
    buffer_deinit(&call.request);
}

static void refuse_body(struct http *http, struct http_client *client, const struct http_request *request)
{
    (void)http;
    (void)request;
    webhook_respond(client, WEBHOOK_DATA_TOO_LARGE);
}

static void open_server(void)
{
    signal(SIGPIPE, SIG_IGN);
    support_trust_init(&trust);
    support_trust_operators(&trust, 2);
    support_trust_entry(&trust, support_revoke(SUPPORT_BOB, support_stamp(0)), NULL);
    operator_keys_update(&keys, &trust.log);
    server = (struct http){.admit = admit, .serve = serve, .refuse_body = refuse_body};
    if (uv_loop_init(&loop) ||
        http_open(&server, &loop, &(struct address){.ip = {127, 0, 0, 1}, .ip_size = 4}))
        abort();
    int listener; // send_parts() waits for the accept before it sends anything
    if (uv_fileno((uv_handle_t *)&server.listener, &listener) ||
        setsockopt(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){0}, sizeof(int)))
        abort();
    server.bodies_size_max = 1;
}

// Sends the parts on a new connection, and runs the server until it has dropped that connection.
static void send_parts(struct bytes first, struct bytes second)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(server.address.port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int client = socket(AF_INET, SOCK_STREAM, 0);
    if (client < 0 || connect(client, (const struct sockaddr *)&to, sizeof to))
        abort();
    while (!server.client_count)
        uv_run(&loop, UV_RUN_ONCE);
    (void)!file_write(client, first);
    uv_run(&loop, UV_RUN_NOWAIT);
    (void)!file_write(client, second);
    shutdown(client, SHUT_WR);
    while (server.client_count)
        uv_run(&loop, UV_RUN_ONCE);
    close(client);
    assert(!server.heads_size && !server.bodies_size && !server.unsent_size);
}

static void add_chunked(struct reader sizes, struct buffer *out)
{
    buffer_add_text(out, "POST /hooks/a/token HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n");
    for (struct reader body = reader_of(sent.body); reader_has_more(&body);) {
        const size_t wanted = reader_u8(&sizes),
                     size = wanted ? MIN_OF(wanted, body.rest.size) : body.rest.size;
        buffer_add_format(out, "%zx\r\n", size);
        buffer_add(out, reader_bytes(&body, size).data, size);
        buffer_add_text(out, "\r\n");
    }
    buffer_add_text(out, "0\r\n\r\n");
}

static void add_signed(struct reader changes, struct buffer *out)
{
    const struct envelope_signer signer =
        support_signer(&trust.fleet, sent.mode == SIGNED ? SUPPORT_ALICE : SUPPORT_BOB);
    operator_sign(&signer, sent.body, &sent.credential);
    buffer_add_u8(&sent.credential, 0);
    buffer_add_format(out,
                      "POST " OPERATOR_PATH " HTTP/1.1\r\nAuthorization: %s\r\nContent-Length: %zu\r\n\r\n",
                      (const char *)sent.credential.data, sent.body.size);
    buffer_add(out, sent.body.data, sent.body.size);
    while (changes.rest.size >= 3) {
        const size_t at = reader_u16(&changes) % out->size;
        out->data[at] = reader_u8(&changes);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(buffer_deinit) struct buffer request = {0};
    struct reader reader = reader_of(bytes_of(data, MIN_OF(size, (size_t)INPUT_SIZE_MAX)));
    const enum mode mode = reader_u8(&reader) % MODE_COUNT;
    const struct bytes first = scratch_split(&reader, '\f');
    sent = (struct exchange){.mode = mode, .body = reader.rest};
    if (!server.admit)
        open_server();
    if (mode == RAW) {
        send_parts(first, reader.rest);
        return 0;
    }
    (mode == CHUNKED ? add_chunked : add_signed)(reader_of(first), &request);
    const size_t cut = request.size - sent.body.size / 2;
    send_parts(bytes_of(request.data, cut), bytes_of(request.data + cut, request.size - cut));
    assert(mode != CHUNKED || sent.is_served);
    assert(mode != SIGNED || first.size || sent.is_admitted);
    buffer_deinit(&sent.credential);
    return 0;
}
