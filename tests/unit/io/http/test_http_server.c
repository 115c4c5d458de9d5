// Tests over real sockets that one HTTP client cannot exhaust the server's resources.
#include <arpa/inet.h>
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/io/http/router.h"

enum { LARGE_SIZE = HTTP_UNSENT_SIZE_MAX / 2 - 4096, SOCKET_COUNT_MAX = 200 };

static uv_loop_t loop;
static struct http server;
static size_t admitted_count, socket_count, served_body_size;
static int sockets[SOCKET_COUNT_MAX];

static bool admit(struct http *http, struct http_client *client, const struct http_request *request)
{
    (void)http;
    if (request->authorization[0])
        http_trust(client);
    admitted_count++;
    return true;
}

// Responds with the number of bytes given in the path.
static void serve(struct http *http, struct http_client *client, const struct http_request *request)
{
    size_t size = strtoul(request->path + 1, NULL, 10);
    uint8_t *body = base_alloc(size + 1, 1);
    (void)http;
    served_body_size += request->body.size;
    http_respond(client, &(struct http_head){200, "text/plain", NULL}, bytes_of(body, size));
    free(body);
}

static int set_up(void **state)
{
    struct address address;
    (void)state;
    server = (struct http){.admit = admit, .serve = serve};
    return uv_loop_init(&loop) || !auth_parse_address("0", &address) || http_open(&server, &loop, &address);
}

static int tear_down(void **state)
{
    (void)state;
    while (socket_count)
        close(sockets[--socket_count]);
    http_close(&server);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop) || server.unsent_size;
}

// Connects a client with small socket buffers.
static int connect_to(const struct http *http)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(http->address.port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int client = sockets[socket_count++] = socket(AF_INET, SOCK_STREAM, 0), buffer_size = 16 * 1024;
    assert_int_equal(setsockopt(client, SOL_SOCKET, SO_RCVBUF, &buffer_size, sizeof buffer_size), 0);
    assert_int_equal(setsockopt(client, SOL_SOCKET, SO_SNDBUF, &buffer_size, sizeof buffer_size), 0);
    assert_int_equal(connect(client, (const struct sockaddr *)&to, sizeof to), 0);
    return client;
}

// Sends request headers and waits until they are admitted. For an oversized body, also sends its first part.
static int send_headers(size_t answer_size, bool has_token, size_t body_size)
{
    const size_t count = admitted_count;
    int client = connect_to(&server);
    dprintf(client, "POST /%zu HTTP/1.0\r\n%sContent-Length: %zu\r\n\r\n", answer_size,
            has_token ? "Authorization: yes\r\n" : "", body_size);
    if (body_size > HTTP_BODY_SIZE_MAX)
        dprintf(client, "%*s", HTTP_HEAD_SIZE_MAX + 1000, "");
    while (admitted_count == count)
        uv_run(&loop, UV_RUN_ONCE);
    return client;
}

static void send_body(int client, size_t size)
{
    static const char zeroes[64 * 1024];
    for (; size; uv_run(&loop, UV_RUN_NOWAIT)) {
        ssize_t sent = send(client, zeroes, MIN_OF(size, sizeof zeroes), MSG_DONTWAIT);
        assert_true(sent > 0 || errno == EAGAIN);
        size -= (size_t)MAX_OF(sent, 0);
    }
}

// Reads until the connection closes, checks the status, and returns the number of bytes.
static size_t read_answer(int client, const char *status)
{
    char text[16 * 1024];
    size_t size = 0;
    for (ssize_t got; (got = recv(client, text, sizeof text, MSG_DONTWAIT)); uv_run(&loop, UV_RUN_NOWAIT)) {
        assert_true(got > 0 || errno == EAGAIN);
        if (got > 0 && !size)
            assert_memory_equal(text + strlen("HTTP/1.1 "), status, 3);
        size += (size_t)MAX_OF(got, 0);
    }
    assert_true(size);
    return size;
}

static void unauthenticated_client_gets_small_send_buffer(void **state)
{
    (void)state;
    (void)send_headers(256 * 1024, false, 0);
    assert_true(server.unsent_size); // the rest is in the server's own bounded buffer
}

static void stalled_anonymous_clients_do_not_evict_trusted_one(void **state)
{
    int trusted = send_headers(LARGE_SIZE, true, 0);
    (void)state;
    for (size_t i = 0; i < 8; i++)
        (void)send_headers(LARGE_SIZE / 4, false, 0);
    assert_true(read_answer(trusted, "200") > LARGE_SIZE);
}

static void longest_stalled_client_is_evicted(void **state)
{
    int stalled = send_headers(LARGE_SIZE - 1000, true, 0);
    (void)state;
    (void)send_headers(LARGE_SIZE - 1000, true, 0);
    assert_true(read_answer(send_headers(LARGE_SIZE, true, 0), "200") > LARGE_SIZE);
    assert_true(read_answer(stalled, "200") < LARGE_SIZE - 1000);
}

static void client_rejected_during_upload_gets_the_error(void **state)
{
    int client = send_headers(0, true, HTTP_BODY_SIZE_MAX + 1);
    (void)state;
    send_body(client, HTTP_BODY_SIZE_MAX + 1);
    (void)read_answer(client, "413");
}

static void total_body_size_is_limited(void **state)
{
    (void)state;
    for (size_t i = 0; i < HTTP_BODIES_SIZE_MAX / HTTP_BODY_SIZE_MAX; i++)
        (void)send_headers(0, true, HTTP_BODY_SIZE_MAX);
    int late = send_headers(0, true, 1);
    send_body(late, 1);
    (void)read_answer(late, "429");
    (void)read_answer(send_headers(0, true, 0), "200");
    send_body(sockets[0], HTTP_BODY_SIZE_MAX);
    (void)read_answer(sockets[0], "200");
    late = send_headers(0, true, 1);
    send_body(late, 1);
    (void)read_answer(late, "200");
}

static void total_header_size_is_limited(void **state)
{
    int trusted = send_headers(0, true, 1);
    (void)state;
    while (socket_count < SOCKET_COUNT_MAX)
        dprintf(connect_to(&server), "GET /%0*d", HTTP_HEAD_SIZE_MAX - 1, 0);
    (void)close(sockets[--socket_count]);
    (void)read_answer(send_headers(0, true, 0), "200");
    assert_true(server.client_count < SOCKET_COUNT_MAX - 20);
    send_body(trusted, 1);
    (void)read_answer(trusted, "200");
}

static void connection_flood_does_not_evict_unread_request(void **state)
{
    int client = connect_to(&server);
    (void)state;
    server.client_count_max = 64;
    dprintf(client, "GET /0 HTTP/1.0\r\nAuthorization: yes\r\n\r\n");
    while (socket_count < 100)
        (void)connect_to(&server);
    (void)read_answer(client, "200");
}

static const char RESET[] = "the server has reset the connection";

// Sends `requests` in pieces of `piece_size` bytes and returns everything received until the server closes.
static const char *exchange_with(const struct http *http, const char *requests, size_t piece_size)
{
    static char text[8 * 1024];
    const int client = connect_to(http);
    size_t size = 0;
    for (const char *rest = requests; *rest; uv_run(&loop, UV_RUN_NOWAIT)) {
        const ssize_t sent = send(client, rest, MIN_OF(strlen(rest), piece_size), 0);
        assert_true(sent > 0);
        rest += sent;
    }
    for (ssize_t got; (got = recv(client, text + size, sizeof text - 1 - size, MSG_DONTWAIT));) {
        if (got < 0 && errno == ECONNRESET)
            return RESET;
        assert_true(got > 0 || errno == EAGAIN);
        size += (size_t)MAX_OF(got, 0);
        uv_run(&loop, UV_RUN_NOWAIT);
    }
    text[size] = 0;
    return text;
}

static const char *exchange(const char *requests, size_t piece_size)
{
    return exchange_with(&server, requests, piece_size);
}

static size_t count_occurrences(const char *text, const char *part)
{
    size_t count = 0;
    for (; (text = strstr(text, part)); text++)
        count++;
    return count;
}

#define H2C "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n"

static void an_upgrade_request_is_answered_and_the_connection_is_kept(void **state)
{
    static const char requests[] =
        "GET /0 HTTP/1.1\r\n" H2C "\r\n"
        "POST /0 HTTP/1.1\r\nAuthorization: yes\r\n" H2C "Content-Length: 5\r\n\r\nhello"
        "GET /0 HTTP/1.1\r\nEmpty:\r\nConnection: close\r\n\r\n";
    static const size_t piece_sizes[] = {sizeof requests, 7, 1};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(piece_sizes); i++) {
        served_body_size = 0;
        assert_int_equal(count_occurrences(exchange(requests, piece_sizes[i]), "HTTP/1.1 200 OK\r\n"), 3);
        assert_int_equal(served_body_size, 5);
    }
}

// Lists only requests that both llhttp 8.1 and 9 reject.
static void a_malformed_request_gets_one_400_response(void **state)
{
    static const char *const requests[] = {
        "GET /0 HTTP/1.1\nHost: localhost\n\n",
        "GET /\xc3\xa4 HTTP/1.1\r\n\r\n",
        "GET /0 HTTP/1.2\r\n\r\n",
        "GET /0 HTTP/1.1\r\nA Name: x\r\n\r\n",
        "GET /0 HTTP/1.1\r\nHost : x\r\n\r\n",
        "GET /0 HTTP/1.1\r\nContent-Length : 0\r\n\r\n",
        "GET /0 HTTP/1.1\r\nA: b\rXHost: x\r\n\r\n",
        "POST /0 HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        const char *response = exchange(requests[i], SIZE_MAX);
        if (strstr(response, "HTTP/1.1 400 Bad Request\r\n") != response ||
            count_occurrences(response, "\r\n\r\n") != 1)
            fail_msg("request %zu was answered with: %s", i, response);
    }
}

// Connects to a fake agent that never replies.
static int connect_to_mute_agent(void *count)
{
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    sockets[socket_count++] = ends[1];
    ++*(size_t *)count;
    return ends[0];
}

static void abandoned_queries_keep_their_slots(void **state)
{
    static struct router site; // static, because the loop closes it after the test returns
    size_t query_count = 0;
    const uint64_t begun_ms = uv_now(&loop);
    struct address address;
    (void)state;
    site.gateway = (struct gateway){.connect = connect_to_mute_agent, .context = &query_count};
    auth_make_token(site.auth.token);
    assert_true(auth_parse_address("0", &address) && router_open(&site, &loop, &address) == 0);
    for (int i = 0; i < 3 * GATEWAY_ACTIVE_COUNT_MAX; i++) {
        int client = connect_to(&site.http);
        dprintf(client,
                "GET /v1/runs?limit=%d HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n\r\n", i,
                site.auth.token);
        for (int turn = 0; turn < 8; turn++) {
            if (turn == 4)
                shutdown(client, SHUT_RDWR);
            uv_run(&loop, UV_RUN_NOWAIT);
        }
    }
    router_close(&site);
    assert_in_range(query_count, 1,
                    GATEWAY_ACTIVE_COUNT_MAX * (1 + (uv_now(&loop) - begun_ms) / GATEWAY_ABANDONED_MS));
}

// Connects to a fake agent that sends `replies`, up to the last one.
static int connect_to_scripted_agent(void *replies)
{
    const int connection = connect_to_mute_agent(&(size_t){0});
    for (const struct control_reply *reply = replies;; reply++) {
        CLEANUP(buffer_deinit) struct buffer message = {0}, frame = {0};
        control_reply_encode(reply, &message);
        buffer_add_u32(&frame, (uint32_t)message.size);
        buffer_add(&frame, message.data, message.size);
        assert_int_equal(write(sockets[socket_count - 1], frame.data, frame.size), frame.size);
        if (reply->last)
            return connection;
    }
}

static void a_body_without_a_status_fails_with_its_query(void **state)
{
    static const char *const offline[] = {"pi"};
    static struct router site; // static, because the loop closes it after the test returns
    const struct control_reply output = {.kind = CONTROL_REPLY_LOG,
                                         .is.log = {.stream = 1, .data = bytes_of_text("half")}},
                               node = {.kind = CONTROL_REPLY_METRICS,
                                       .is.metrics = {.node = "a", .version = ""}},
                               done = {.kind = CONTROL_REPLY_END, .last = true};
    struct control_reply failed = done, partial = done, cut = done;
    failed.exit_status = 1;
    partial.exit_status = cut.exit_status = 5;
    partial.text = "some is missing";
    cut.unreachable = offline;
    cut.unreachable_count = 1;
    struct {
        const char *request;
        struct control_reply replies[2];
        const char *part;
        bool is_whole;
    } cases[] = {
        {"/v1/logs/text?job=a HTTP/1.1", {output, done}, "Content-Length: 4\r\n", true},
        {"/v1/logs/text?job=a HTTP/1.1", {output, failed}, "half", false},
        {"/v1/logs/text?job=a HTTP/1.1", {output, cut}, "half\n[katydid: ", true},
        {"/v1/logs/text?job=a HTTP/1.0", {output, failed}, RESET, false},
        {"/v1/logs/text?job=a HTTP/1.1", {output, partial}, "half\n[katydid: some is missing]", true},
        {"/v1/data?job=a&cause=00 HTTP/1.1", {partial}, "HTTP/1.1 503", true},
        {"/v1/logs?job=a HTTP/1.1", {output, cut}, "\"exit_status\":5", true},
        {"/metrics HTTP/1.1", {node, done}, "# EOF", true},
        {"/metrics HTTP/1.1", {node, failed}, "HTTP/1.1 200", false},
    };
    struct address address;
    (void)state;
    site.gateway = (struct gateway){.connect = connect_to_scripted_agent};
    auth_make_token(site.auth.token);
    assert_true(auth_parse_address("0", &address) && router_open(&site, &loop, &address) == 0);
    size_t wrong_count = 0;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char request[256];
        snprintf(request, sizeof request,
                 "GET %s\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nConnection: close\r\n\r\n",
                 cases[i].request, site.auth.token);
        site.gateway.context = cases[i].replies;
        const char *response = exchange_with(&site.http, request, SIZE_MAX);
        const bool is_whole = strstr(response, "Content-Length") || strstr(response, "\r\n0\r\n\r\n");
        if (!strstr(response, cases[i].part) || is_whole != cases[i].is_whole) {
            print_error("case %zu was answered with: %.40s\n", i, response);
            wrong_count++;
        }
    }
    router_close(&site);
    assert_int_equal(wrong_count, 0);
}

static void metrics_leave_nothing_out_unless_they_fail(void **state)
{
    const struct control_reply node = {.kind = CONTROL_REPLY_METRICS,
                                       .is.metrics = {.node = "a", .version = ""}};
    struct format_body body = {0};
    size_t count = 0;
    (void)state;
    for (size_t i = 0; i <= LIMIT_MEMBER_COUNT_MAX; i++)
        format_prometheus.add(&body, &node);
    for (; format_prometheus.more(&body) && !memmem(body.text.data, body.text.size, "answered", 8); count++)
        body.text.size = 0;
    assert_int_equal(count, LIMIT_MEMBER_COUNT_MAX + 1);
    for (; !body.is_cut_off; count++)
        format_prometheus.add(&body, &node);
    assert_in_range(count, 4 * LIMIT_MEMBER_COUNT_MAX, 32 * LIMIT_MEMBER_COUNT_MAX);
    format_prometheus.free_state(body.state);
    buffer_deinit(&body.text);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(unauthenticated_client_gets_small_send_buffer),
        TEST(stalled_anonymous_clients_do_not_evict_trusted_one),
        TEST(longest_stalled_client_is_evicted),
        TEST(client_rejected_during_upload_gets_the_error),
        TEST(total_body_size_is_limited),
        TEST(total_header_size_is_limited),
        TEST(connection_flood_does_not_evict_unread_request),
        TEST(an_upgrade_request_is_answered_and_the_connection_is_kept),
        TEST(a_malformed_request_gets_one_400_response),
        TEST(abandoned_queries_keep_their_slots),
        TEST(a_body_without_a_status_fails_with_its_query),
        cmocka_unit_test(metrics_leave_nothing_out_unless_they_fail),
    };
    signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
