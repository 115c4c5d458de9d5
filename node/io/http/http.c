#include "node/io/http/http.h"

#include <llhttp.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/resource.h>

#include "node/io/http/http_status.h"
#include "node/io/socket.h"

enum { READ_SIZE = 16 * 1024, BACKLOG = 1024, SWEEP_MS = 1000, PARTING_MS = 2000 };

// libuv before 1.45 accepts for as long as connections come, and meanwhile hears none of them.
enum { ACCEPT_COUNT_MAX = 16 }; // in one turn of the loop

// Left alone, the kernel keeps megabytes for each who does not read, out of what the fleet's links need too.
enum { KERNEL_STRANGER_SIZE = 32 * 1024, KERNEL_TRUSTED_SIZE = 192 * 1024 };

// A page may load what this server has and nothing else; nobody may frame it, or read it from elsewhere.
static const char COMMON_LINES[] =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"
    "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\nCache-Control: no-store\r\n";

enum state { READING, ANSWERING, PARTING };

struct http_client {
    struct http_client *next;
    struct http *http;
    struct http_watcher *watcher;
    uv_tcp_t tcp;
    uv_write_t write;
    uv_shutdown_t shutdown;
    llhttp_t parser;
    enum state state;
    bool is_trusted, is_being_parsed, has_begun, is_in_value, is_whole, stays, is_chunked;
    uint64_t deadline_ms; // READING and PARTING
    uint64_t moved_ms;    // when it last took something, or had nothing to take
    size_t queued_size;   // what libuv had left to write then
    struct buffer input;  // not parsed yet
    struct buffer head;   // the target, then names and values; a zero behind each
    struct buffer body;
    size_t head_room, body_room; // its parts of `heads_size` and `bodies_size`
    struct buffer writing;       // with libuv
    struct buffer output;        // said meanwhile
};

static uint64_t now_ms(const struct http_client *client)
{
    return uv_now(client->tcp.loop);
}

static uv_stream_t *stream_of(struct http_client *client)
{
    return (uv_stream_t *)&client->tcp;
}

static bool is_dropped(const struct http_client *client)
{
    return uv_is_closing((const uv_handle_t *)&client->tcp);
}

size_t http_unsent_size(const struct http_client *client)
{
    return client->writing.size + client->output.size;
}

static void forget_body(struct http_client *client)
{
    client->http->bodies_size -= client->body_room;
    client->body_room = 0;
    buffer_deinit(&client->body);
}

// Counts what is kept of its requests: nothing, where none will be answered.
static void weigh(struct http_client *client)
{
    if (client->state == PARTING || is_dropped(client)) {
        buffer_deinit(&client->input);
        buffer_deinit(&client->head);
        forget_body(client);
    }
    client->http->heads_size -= client->head_room;
    client->head_room = client->input.capacity + client->head.capacity;
    client->http->heads_size += client->head_room;
}

static void client_free(uv_handle_t *handle)
{
    struct http_client *client = handle->data;
    if (client->watcher)
        client->watcher->gone(client->watcher, client);
    free(client);
}

// What it holds goes at once: a thousand may be dropped in one turn of the loop.
void http_drop(struct http_client *client)
{
    struct http_client **link = &client->http->clients;
    if (is_dropped(client))
        return;
    while (*link != client)
        link = &(*link)->next;
    *link = client->next;
    client->http->client_count--;
    client->http->unsent_size -= http_unsent_size(client);
    uv_close((uv_handle_t *)&client->tcp, client_free);
    buffer_deinit(&client->writing);
    buffer_deinit(&client->output);
    if (!client->is_being_parsed)
        weigh(client);
}

void http_watch(struct http_client *client, struct http_watcher *watcher)
{
    client->watcher = watcher;
}

void http_trust(struct http_client *client)
{
    if (!client->is_trusted)
        uv_send_buffer_size((uv_handle_t *)&client->tcp, &(int){KERNEL_TRUSTED_SIZE});
    client->is_trusted = true;
}

// ---- writing ----

static void take_turns(uv_idle_t *idle);
static void written(uv_write_t *request, int status);

// To close at once would answer what it still sends with a reset, which may overtake our last words.
static void go_on(struct http_client *client)
{
    if (is_dropped(client) || http_unsent_size(client))
        return;
    client->deadline_ms = now_ms(client) + (client->state == PARTING ? PARTING_MS : HTTP_KEEP_ALIVE_MS);
    if (client->state == PARTING && uv_shutdown(&client->shutdown, stream_of(client), NULL))
        http_drop(client);
    else if (client->state == READING && client->input.size)
        uv_idle_start(&client->http->again, take_turns);
}

static bool goes_before(const struct http_client *a, const struct http_client *b)
{
    return a->is_trusted != b->is_trusted ? b->is_trusted : a->moved_ms <= b->moved_ms;
}

// Not the one that holds most: many who each leave a little unread would cost a good reader its answer.
static void drop_holder(struct http *http, size_t (*held_size)(const struct http_client *client))
{
    struct http_client *first = NULL;
    for (struct http_client *client = http->clients; client; client = client->next)
        if (held_size(client) && (!first || goes_before(client, first)))
            first = client;
    assert(first);
    http_drop(first);
}

// Mostly the kernel takes it at once, and nothing is kept.
static void flush(struct http_client *client)
{
    if (client->writing.size || !client->output.size || is_dropped(client))
        return;
    uv_buf_t part = uv_buf_init((char *)client->output.data, (unsigned)client->output.size);
    int taken = uv_try_write(stream_of(client), &part, 1);
    if (taken == (int)part.len) {
        client->http->unsent_size -= part.len;
        buffer_deinit(&client->output);
        return;
    }
    part.base += MAX_OF(taken, 0);
    part.len -= (size_t)MAX_OF(taken, 0);
    client->writing = client->output;
    client->output = (struct buffer){0};
    client->moved_ms = now_ms(client);
    if ((taken < 0 && taken != UV_EAGAIN) || uv_write(&client->write, stream_of(client), &part, 1, written))
        http_drop(client);
}

static void written(uv_write_t *request, int status)
{
    struct http_client *client = request->handle->data;
    if (status < 0)
        http_drop(client);
    if (is_dropped(client))
        return;
    client->http->unsent_size -= client->writing.size;
    buffer_deinit(&client->writing);
    flush(client);
    go_on(client);
    if (client->watcher && !http_unsent_size(client))
        client->watcher->drained(client->watcher);
}

// Of `output`, what lies behind `size_before` is new.
static void send_output(struct http_client *client, size_t size_before)
{
    struct http *http = client->http;
    if (is_dropped(client)) {
        buffer_deinit(&client->output);
        return;
    }
    http->unsent_size += client->output.size - size_before;
    flush(client);
    while (http->unsent_size > HTTP_UNSENT_SIZE_MAX)
        drop_holder(http, http_unsent_size);
}

static void add_head(struct http_client *client, const struct http_head *head)
{
    struct buffer *out = &client->output;
    assert(client->state != PARTING);
    client->state = ANSWERING;
    buffer_add_format(out, "HTTP/1.1 %u %s\r\nContent-Type: %s\r\n", head->status,
                      http_status_phrase(head->status), head->type);
    buffer_add_text(out, COMMON_LINES);
    buffer_add_text(out, head->lines ? head->lines : "");
    buffer_add_text(out, client->stays ? "" : "Connection: close\r\n");
}

static void finish(struct http_client *client)
{
    client->watcher = NULL;
    client->state = client->stays ? READING : PARTING;
    client->has_begun = client->is_whole = client->stays = false;
    go_on(client);
}

void http_respond(struct http_client *client, const struct http_head *head, struct bytes body)
{
    size_t size = client->output.size;
    add_head(client, head);
    buffer_add_format(&client->output, "Content-Length: %zu\r\n\r\n", body.size);
    buffer_add(&client->output, body.data, client->parser.method == HTTP_HEAD ? 0 : body.size);
    send_output(client, size);
    finish(client);
}

void http_begin(struct http_client *client, const struct http_head *head)
{
    size_t size = client->output.size;
    add_head(client, head);
    buffer_add_text(&client->output, client->is_chunked ? "Transfer-Encoding: chunked\r\n\r\n" : "\r\n");
    send_output(client, size);
}

static void send_chunk(struct http_client *client, struct bytes data)
{
    size_t size = client->output.size;
    if (client->is_chunked)
        buffer_add_format(&client->output, "%zx\r\n", data.size);
    buffer_add(&client->output, data.data, data.size);
    buffer_add_text(&client->output, client->is_chunked ? "\r\n" : "");
    send_output(client, size);
}

void http_send(struct http_client *client, struct bytes data)
{
    if (data.size && !is_dropped(client))
        send_chunk(client, data);
}

void http_end(struct http_client *client)
{
    send_chunk(client, (struct bytes){0});
    finish(client);
}

void http_refuse(struct http_client *client, unsigned status, const char *format, ...)
{
    char text[512];
    CLEANUP(buffer_deinit) struct buffer body = {0};
    FORMAT_TEXT(text, format);
    buffer_add_text(&body, "{\"replies\":[],\"end\":{\"exit_status\":1,\"text\":");
    buffer_add_quoted(&body, text);
    buffer_add_text(&body, "}}\n");
    const char *lines = status == 401   ? "WWW-Authenticate: Bearer\r\n"
                        : status == 429 ? "Retry-After: 1\r\n"
                        : status == 405
                            ? (client->parser.method == HTTP_GET ? "Allow: POST\r\n" : "Allow: GET\r\n")
                            : NULL;
    http_respond(client, &(struct http_head){status, "application/json", lines}, buffer_view(&body));
}

// ---- reading ----

static int add_to_head(llhttp_t *parser, const char *data, size_t size, bool is_value)
{
    struct http_client *client = parser->data;
    if (client->is_in_value != is_value)
        buffer_add_u8(&client->head, 0);
    client->is_in_value = is_value;
    if (client->head.size + size > HTTP_HEAD_SIZE_MAX || memchr(data, 0, size)) {
        http_refuse(client, 431, "the head of a request may have %d bytes", HTTP_HEAD_SIZE_MAX);
        return -1;
    }
    buffer_add(&client->head, data, size);
    return 0;
}

static int on_name(llhttp_t *parser, const char *data, size_t size)
{
    return add_to_head(parser, data, size, false);
}

static int on_value(llhttp_t *parser, const char *data, size_t size)
{
    return add_to_head(parser, data, size, true);
}

static int on_begin(llhttp_t *parser)
{
    struct http_client *client = parser->data;
    client->is_in_value = true; // the target is kept as one
    buffer_clear(&client->head);
    return 0;
}

static const char *behind(const char *text)
{
    return text + strlen(text) + 1;
}

// "": there is none; NULL: there are several.
static const char *find_header(const struct http_client *client, const char *wanted)
{
    const char *start = (const char *)client->head.data, *end = start + client->head.size, *found = "";
    size_t count = 0;
    for (const char *name = behind(start); name < end && behind(name) < end; name = behind(behind(name))) {
        bool is_it = strcasecmp(name, wanted) == 0;
        found = is_it ? behind(name) : found;
        count += is_it;
    }
    return count > 1 ? NULL : found;
}

// `path` has room for the head.
static struct http_request request_of(const struct http_client *client, char *path)
{
    const char *target = (const char *)client->head.data, *encodings = find_header(client, "Accept-Encoding");
    const char *types = find_header(client, "Accept");
    size_t size = strcspn(target, "?");
    memcpy(path, target, size);
    path[size] = 0;
    return (struct http_request){.method = llhttp_method_name((llhttp_method_t)client->parser.method),
                                 .path = path,
                                 .query = target + size + (target[size] == '?'),
                                 .host = find_header(client, "Host"),
                                 .origin = find_header(client, "Origin"),
                                 .authorization = find_header(client, "Authorization"),
                                 .accept = types ? types : "",
                                 .accept_encoding = encodings ? encodings : "",
                                 .body = buffer_view(&client->body)};
}

static void expect_body(struct http_client *client, uint64_t size)
{
    if (size > (client->is_trusted ? HTTP_BODY_SIZE_MAX : 0)) {
        http_refuse(client, 413, "a body may have %d bytes; send fewer records at once", HTTP_BODY_SIZE_MAX);
    } else if (client->http->bodies_size + size > HTTP_BODIES_SIZE_MAX) {
        http_refuse(client, 429, "too much is being sent to this node at once; try again in a moment");
    } else {
        client->body_room = (size_t)size;
        client->http->bodies_size += client->body_room;
    }
}

static int on_head(llhttp_t *parser)
{
    struct http_client *client = parser->data;
    char path[HTTP_HEAD_SIZE_MAX + 1];
    buffer_add_u8(&client->head, 0);
    const struct http_request request = request_of(client, path);
    const char *coding = find_header(client, "Transfer-Encoding");
    if (!request.host || !request.origin || !request.authorization)
        http_refuse(client, 400, "Host, Origin and Authorization may each be said once");
    else if (!coding || coding[0] || parser->flags & F_CHUNKED)
        http_refuse(client, 411, "a body needs a Content-Length, and no Transfer-Encoding");
    else if (!client->http->admit(client->http, client, &request))
        return -1;
    else if (parser->flags & F_CONTENT_LENGTH)
        expect_body(client, parser->content_length);
    return client->state == READING ? 0 : -1;
}

static int on_body(llhttp_t *parser, const char *data, size_t size)
{
    struct http_client *client = parser->data;
    buffer_add(&client->body, data, size);
    return 0;
}

// Pauses the parser at the end of the request. An Upgrade header is ignored (RFC 9110, section 7.8).
static int on_whole(llhttp_t *parser)
{
    struct http_client *client = parser->data;
    client->is_whole = true;
    client->is_chunked = parser->http_major == 1 && parser->http_minor >= 1;
    client->stays = client->is_chunked && llhttp_should_keep_alive(parser) && parser->method != HTTP_CONNECT;
    return HPE_PAUSED;
}

static void serve(struct http_client *client)
{
    char path[HTTP_HEAD_SIZE_MAX + 1];
    const struct http_request request = request_of(client, path);
    client->state = ANSWERING;
    client->http->serve(client->http, client, &request);
    buffer_deinit(&client->head);
    forget_body(client);
}

// Resuming the paused parser instead would fail with HPE_PAUSED_UPGRADE after a request with an Upgrade
// header.
static void begin_request(struct http_client *client)
{
    static const llhttp_settings_t SETTINGS = {.on_message_begin = on_begin,
                                               .on_url = on_value,
                                               .on_header_field = on_name,
                                               .on_header_value = on_value,
                                               .on_headers_complete = on_head,
                                               .on_body = on_body,
                                               .on_message_complete = on_whole};
    llhttp_init(&client->parser, HTTP_REQUEST, &SETTINGS);
    client->parser.data = client;
    client->deadline_ms = MIN_OF(client->deadline_ms, now_ms(client) + HTTP_REQUEST_MS);
    client->has_begun = true;
}

// Parses at most one request, and none until the previous response has been sent.
static void parse(struct http_client *client)
{
    struct buffer *input = &client->input;
    const char *start = (const char *)input->data;
    if (client->state != READING || !input->size || http_unsent_size(client) || is_dropped(client))
        return;
    if (!client->has_begun)
        begin_request(client);
    const llhttp_errno_t error = llhttp_execute(&client->parser, start, input->size);
    buffer_drop_front(input, client->is_whole ? (size_t)(llhttp_get_error_pos(&client->parser) - start)
                                              : input->size);
    if (!input->size)
        buffer_deinit(input);
    if (client->is_whole)
        serve(client);
    else if (client->state == READING && error)
        http_refuse(client, 400,
                    "invalid HTTP/1.1 request: %s (lines must end in CRLF and URLs must be percent-encoded)",
                    llhttp_get_error_reason(&client->parser));
}

static size_t head_room_of(const struct http_client *client)
{
    return client->head_room;
}

static void take_input(struct http_client *client)
{
    client->is_being_parsed = true;
    parse(client);
    client->is_being_parsed = false;
    weigh(client);
    while (client->http->heads_size > HTTP_HEADS_SIZE_MAX)
        drop_holder(client->http, head_room_of);
}

static void accept_client(struct http *http);

static void take_turns(uv_idle_t *idle)
{
    struct http *http = idle->data;
    uv_idle_stop(idle);
    if (http->knock_count > ACCEPT_COUNT_MAX)
        accept_client(http);
    http->knock_count = 0;
    // A client that is dropped meanwhile still knows the next, until the loop frees it.
    for (struct http_client *client = http->clients; client; client = client->next)
        if (client->input.size)
            take_input(client);
}

static void give_memory(uv_handle_t *handle, size_t wanted, uv_buf_t *ret_memory)
{
    struct http_client *client = handle->data;
    (void)wanted;
    *ret_memory = uv_buf_init(client->http->memory, READ_SIZE);
}

// Also while it is answered, to notice when it goes. Who asks far ahead of what it has read is sent away.
static void bytes_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *memory)
{
    struct http_client *client = stream->data;
    if (size < 0 || (client->state != PARTING && client->input.size > HTTP_HEAD_SIZE_MAX)) {
        http_drop(client);
    } else if (client->state != PARTING) {
        buffer_add(&client->input, memory->base, (size_t)size);
        take_input(client);
    }
}

// ---- connections ----

static bool is_overdue(struct http_client *client)
{
    size_t queued_size = uv_stream_get_write_queue_size(stream_of(client));
    if (queued_size != client->queued_size)
        client->moved_ms = now_ms(client);
    client->queued_size = queued_size;
    if (http_unsent_size(client))
        return now_ms(client) >= client->moved_ms + HTTP_STALL_MS;
    return client->state != ANSWERING && now_ms(client) >= client->deadline_ms;
}

static void sweep(uv_timer_t *timer)
{
    struct http *http = timer->data;
    for (struct http_client *client = http->clients; client; client = client->next)
        if (is_overdue(client))
            http_drop(client);
    if (!http->clients)
        uv_timer_stop(timer);
}

static void drop_oldest_stranger(struct http *http)
{
    struct http_client *oldest = http->clients; // which is the newcomer
    for (struct http_client *client = oldest; client; client = client->next)
        oldest = client->is_trusted ? oldest : client;
    http_drop(oldest);
}

static void accept_client(struct http *http)
{
    uv_stream_t *listener = (uv_stream_t *)&http->listener;
    struct http_client *client = base_alloc(1, sizeof *client);
    *client = (struct http_client){
        .next = http->clients, .http = http, .deadline_ms = uv_now(listener->loop) + HTTP_REQUEST_MS};
    http->clients = client;
    http->client_count++;
    uv_tcp_init(listener->loop, &client->tcp);
    client->tcp.data = client;
    if (uv_accept(listener, stream_of(client)) || uv_read_start(stream_of(client), give_memory, bytes_read))
        http_drop(client);
    else
        uv_tcp_nodelay(&client->tcp, 1);
    if (http->client_count > http->client_count_max)
        drop_oldest_stranger(http);
    if (!uv_is_active((uv_handle_t *)&http->sweep))
        uv_timer_start(&http->sweep, sweep, SWEEP_MS, SWEEP_MS);
}

// libuv tells of no other until this one is accepted.
static void connected(uv_stream_t *listener, int status)
{
    struct http *http = listener->data;
    if (status < 0)
        return;
    uv_idle_start(&http->again, take_turns);
    if (++http->knock_count <= ACCEPT_COUNT_MAX)
        accept_client(http);
}

int http_open(struct http *http, uv_loop_t *loop, const struct address *address)
{
    struct sockaddr_storage system;
    struct rlimit files = {0};
    int size = sizeof system;
    (void)getrlimit(RLIMIT_NOFILE, &files);
    http->client_count_max = (size_t)MIN_OF(files.rlim_cur / 4, (rlim_t)HTTP_CLIENT_COUNT_MAX);
    http->memory = base_alloc(1, READ_SIZE);
    uv_tcp_init(loop, &http->listener);
    uv_timer_init(loop, &http->sweep);
    uv_idle_init(loop, &http->again);
    http->listener.data = http->sweep.data = http->again.data = http;
    socket_from_address(address, &system);
    int result = uv_tcp_bind(&http->listener, (struct sockaddr *)&system, 0);
    if (!result) // which connections inherit
        result = uv_send_buffer_size((uv_handle_t *)&http->listener, &(int){KERNEL_STRANGER_SIZE});
    if (!result)
        result = uv_listen((uv_stream_t *)&http->listener, BACKLOG, connected);
    if (!result)
        result = uv_tcp_getsockname(&http->listener, (struct sockaddr *)&system, &size);
    return result || socket_to_address((struct sockaddr *)&system, &http->address) ? result : UV_EINVAL;
}

void http_close(struct http *http)
{
    while (http->clients)
        http_drop(http->clients);
    uv_close((uv_handle_t *)&http->listener, NULL);
    uv_close((uv_handle_t *)&http->sweep, NULL);
    uv_close((uv_handle_t *)&http->again, NULL);
    free(http->memory);
    http->memory = NULL;
}
