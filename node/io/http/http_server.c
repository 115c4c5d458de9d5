#include "node/io/http/http_server.h"

#include <llhttp.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/io/http/http_client.h"
#include "node/io/http/http_status.h"

enum { LINGER_MS = 2000, BODY_BYTES_PER_MS_MIN = 8 };
enum { FRAMING_FREE_SIZE = 4 * HTTP_HEAD_SIZE_MAX };
enum { SLOW_LAG_MS = 2000, SLOW_BYTES_PER_MS = 64 };

// Security headers: the page may load only resources from this server, and other sites may not frame or read
// it.
static const char COMMON_LINES[] =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"
    "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\nCache-Control: no-store\r\n";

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

// Gives the body's share of the memory to other clients.
static void release_body(struct http_client *client)
{
    struct http *http = client->http;
    http->bodies_size -= client->body_usage;
    client->body_usage = 0;
    if (client->favour)
        *client->favour = NULL;
    client->favour = NULL;
    if (http->refuse_body)
        http_defer(http);
}

// Updates the accounting of the client's request buffers. Frees them if the connection is closing.
static void update_usage(struct http_client *client)
{
    if (client->state == HTTP_CLOSING || is_dropped(client)) {
        buffer_deinit(&client->input);
        buffer_deinit(&client->head);
        buffer_deinit(&client->body);
        release_body(client);
    }
    client->http->heads_size -= client->head_usage;
    client->head_usage = client->input.capacity + client->head.capacity;
    client->http->heads_size += client->head_usage;
}

static void client_free(uv_handle_t *handle)
{
    struct http_client *client = handle->data;
    if (client->watcher)
        client->watcher->closed(client->watcher, client);
    free(client);
}

// Disconnects the client. Its buffers are freed immediately rather than in the close callback, because a
// thousand clients may be dropped in one loop iteration.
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
    // If an orderly close ends the body, only a reset shows that a part is missing.
    const bool is_cut_off =
        client->ends_by_close && (client->state == HTTP_ANSWERING || http_unsent_size(client));
    if (!is_cut_off || uv_tcp_close_reset(&client->tcp, client_free) != 0)
        uv_close((uv_handle_t *)&client->tcp, client_free);
    buffer_deinit(&client->writing);
    buffer_deinit(&client->output);
    if (!client->is_being_parsed)
        update_usage(client);
}

void http_watch(struct http_client *client, struct http_watcher *watcher)
{
    client->watcher = watcher;
}

void http_trust(struct http_client *client)
{
    if (!client->is_trusted)
        uv_send_buffer_size((uv_handle_t *)&client->tcp, &(int){HTTP_KERNEL_TRUSTED_SIZE});
    client->is_trusted = client->is_authenticated = true;
}

// ---- writing ----

static void on_written(uv_write_t *request, int status);

// Once all output is written, moves on to the next request or half-closes the connection. A full close could
// cause a TCP reset that discards the response.
static void advance(struct http_client *client)
{
    if (is_dropped(client) || http_unsent_size(client))
        return;
    client->deadline_ms = now_ms(client) + (client->state == HTTP_CLOSING ? LINGER_MS : HTTP_KEEP_ALIVE_MS);
    if (client->state == HTTP_CLOSING && uv_shutdown(&client->shutdown, stream_of(client), NULL))
        http_drop(client);
    else if (client->state == HTTP_READING && client->input.size)
        http_defer(client->http);
}

// Writes pending output. Tries a direct write first, which usually succeeds and needs no buffering.
static void flush(struct http_client *client)
{
    if (client->writing.size || !client->output.size || is_dropped(client))
        return;
    uv_buf_t part = uv_buf_init((char *)client->output.data, (unsigned)client->output.size);
    int sent = uv_try_write(stream_of(client), &part, 1);
    if (sent == (int)part.len) {
        client->http->unsent_size -= part.len;
        buffer_deinit(&client->output);
        return;
    }
    part.base += MAX_OF(sent, 0);
    part.len -= (size_t)MAX_OF(sent, 0);
    client->writing = client->output;
    client->output = (struct buffer){0};
    client->progress_ms = now_ms(client);
    if ((sent < 0 && sent != UV_EAGAIN) || uv_write(&client->write, stream_of(client), &part, 1, on_written))
        http_drop(client);
}

static void on_written(uv_write_t *request, int status)
{
    struct http_client *client = request->handle->data;
    if (status < 0)
        http_drop(client);
    if (is_dropped(client))
        return;
    client->http->unsent_size -= client->writing.size;
    buffer_deinit(&client->writing);
    flush(client);
    advance(client);
    if (client->watcher && !http_unsent_size(client))
        client->watcher->drained(client->watcher);
}

// Accounts for the bytes appended to `output` after offset `size_before`, and sends them.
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
        http_evict(http, http_unsent_size);
}

static void add_head(struct http_client *client, const struct http_head *head)
{
    struct buffer *out = &client->output;
    assert(client->state != HTTP_CLOSING);
    if (client->http->is_draining || (client->http->refuse_body && client->http->has_connection))
        client->keep_alive = false; // makes room for the clients that wait
    client->state = HTTP_ANSWERING;
    buffer_add_format(out, "HTTP/1.1 %u %s\r\nContent-Type: %s\r\n", head->status,
                      http_status_phrase(head->status), head->type);
    buffer_add_text(out, COMMON_LINES);
    buffer_add_text(out, head->lines ? head->lines : "");
    buffer_add_text(out, client->keep_alive ? "" : "Connection: close\r\n");
}

static void finish(struct http_client *client)
{
    client->watcher = NULL;
    client->idle_ms = now_ms(client);
    if (!is_dropped(client))
        release_body(client);
    client->state = client->keep_alive ? HTTP_READING : HTTP_CLOSING;
    client->has_begun = client->has_head = client->is_complete = client->keep_alive = false;
    advance(client);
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
    client->ends_by_close = !client->is_chunked;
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

void http_abort(struct http_client *client)
{
    client->keep_alive = false;
    if (client->ends_by_close)
        http_drop(client);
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
    if (client->has_head) // trailers of a chunked body are ignored
        return 0;
    if (client->is_in_value != is_value)
        buffer_add_u8(&client->head, 0);
    client->is_in_value = is_value;
    if (client->head.size + size > HTTP_HEAD_SIZE_MAX || memchr(data, 0, size)) {
        http_refuse(client, 431, "the request headers exceed %d bytes", HTTP_HEAD_SIZE_MAX);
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
    client->is_in_value = true; // the request target is stored like a header value
    buffer_clear(&client->head);
    return 0;
}

static const char *next_string(const char *text)
{
    return text + strlen(text) + 1;
}

const char *http_find_header(const struct http_client *client, const char *wanted)
{
    const char *start = (const char *)client->head.data, *end = start + client->head.size, *found = "";
    size_t count = 0;
    for (const char *name = next_string(start); name < end && next_string(name) < end;
         name = next_string(next_string(name))) {
        bool matches = strcasecmp(name, wanted) == 0;
        found = matches ? next_string(name) : found;
        count += matches;
    }
    return count > 1 ? NULL : found;
}

// Returns the parsed request, which points into the client's buffers. `path` must hold HTTP_HEAD_SIZE_MAX + 1
// bytes.
static struct http_request request_of(const struct http_client *client, char *path)
{
    const char *target = (const char *)client->head.data,
               *encodings = http_find_header(client, "Accept-Encoding");
    const char *types = http_find_header(client, "Accept");
    size_t size = strcspn(target, "?");
    memcpy(path, target, size);
    path[size] = 0;
    return (struct http_request){.method = llhttp_method_name((llhttp_method_t)client->parser.method),
                                 .path = path,
                                 .query = target + size + (target[size] == '?'),
                                 .host = http_find_header(client, "Host"),
                                 .origin = http_find_header(client, "Origin"),
                                 .authorization = http_find_header(client, "Authorization"),
                                 .accept = types ? types : "",
                                 .accept_encoding = encodings ? encodings : "",
                                 .body = buffer_view(&client->body)};
}

void http_drop_slow(struct http_client *client)
{
    char path[HTTP_HEAD_SIZE_MAX + 1];
    const struct http_request request = request_of(client, path);
    client->http->refuse_slow(client->http, client, &request);
    http_drop(client);
}

static void credit_upload(struct http_client *client, uint64_t earned_ms)
{
    client->slow_ms = MIN_OF(client->slow_ms + earned_ms, now_ms(client) + SLOW_LAG_MS);
    client->earned_ms = MIN_OF(client->earned_ms + earned_ms, client->slow_ms);
}

// Returns true if the body may grow by `size` bytes. Otherwise it refuses the request.
static bool allows_body(struct http_client *client, uint64_t size)
{
    struct http *http = client->http;
    const bool is_too_large =
        size > (client->is_authenticated ? http->body_size_max - client->body_usage : 0);
    if (!is_too_large && (http->refuse_body || http->bodies_size + size <= http->bodies_size_max))
        return true;
    if (http->refuse_body) {
        char path[HTTP_HEAD_SIZE_MAX + 1];
        const struct http_request request = request_of(client, path);
        http->refuse_body(http, client, &request);
    } else if (is_too_large) {
        http_refuse(client, 413, "the request body is limited to %zu bytes; send fewer records at once",
                    http->body_size_max);
    } else {
        http_refuse(client, 429, "this node is receiving too many uploads; try again in a moment");
    }
    return false;
}

static void charge_body(struct http_client *client, size_t size)
{
    client->body_usage += size;
    client->http->bodies_size += size;
}

// Asks for the body if the client waits for that (RFC 9110, section 10.1.1).
static void send_continue(struct http_client *client)
{
    const char *expectation = http_find_header(client, "Expect");
    const size_t size = client->output.size;
    if (!expectation || strcasecmp(expectation, "100-continue") != 0 || !client->parser.http_minor)
        return;
    buffer_add_text(&client->output, "HTTP/1.1 100 Continue\r\n\r\n");
    send_output(client, size);
}

static int on_head(llhttp_t *parser)
{
    struct http_client *client = parser->data;
    char path[HTTP_HEAD_SIZE_MAX + 1];
    buffer_add_u8(&client->head, 0);
    const struct http_request request = request_of(client, path);
    const char *coding = http_find_header(client, "Transfer-Encoding");
    const bool takes_chunks = client->http->refuse_body && coding && strcasecmp(coding, "chunked") == 0;
    client->has_head = true;
    client->slow_ms = now_ms(client) + SLOW_LAG_MS;
    client->earned_ms = now_ms(client);
    if (!request.host || !request.origin || !request.authorization)
        http_refuse(client, 400, "duplicate Host, Origin or Authorization header");
    else if (!takes_chunks && (!coding || coding[0] || parser->flags & F_CHUNKED))
        http_refuse(client, 411,
                    "a request body requires Content-Length; Transfer-Encoding is not supported");
    else if (!client->http->admit(client->http, client, &request))
        return -1;
    else if (parser->flags & F_CONTENT_LENGTH && allows_body(client, parser->content_length) &&
             !client->http->refuse_body)
        charge_body(client, (size_t)parser->content_length);
    if (client->state != HTTP_READING)
        return -1;
    send_continue(client);
    return 0;
}

static int on_body(llhttp_t *parser, const char *data, size_t size)
{
    struct http_client *client = parser->data;
    if (client->http->refuse_body) {
        if (!allows_body(client, size))
            return -1;
        charge_body(client, size);
        credit_upload(client, size / SLOW_BYTES_PER_MS);
        client->deadline_ms =
            MIN_OF(client->deadline_ms + size / BODY_BYTES_PER_MS_MIN, now_ms(client) + HTTP_REQUEST_MS);
    }
    buffer_add(&client->body, data, size);
    return 0;
}

// Pauses the parser at the end of the request. An Upgrade header is ignored (RFC 9110, section 7.8).
static int on_complete(llhttp_t *parser)
{
    struct http_client *client = parser->data;
    client->is_complete = true;
    client->is_chunked = parser->http_major == 1 && parser->http_minor >= 1;
    client->keep_alive =
        client->is_chunked && llhttp_should_keep_alive(parser) && parser->method != HTTP_CONNECT;
    return HPE_PAUSED;
}

static void serve(struct http_client *client)
{
    char path[HTTP_HEAD_SIZE_MAX + 1];
    const struct http_request request = request_of(client, path);
    client->state = HTTP_ANSWERING;
    client->is_postponed = false;
    client->http->serve(client->http, client, &request);
    if (client->is_postponed)
        return;
    buffer_deinit(&client->head);
    buffer_deinit(&client->body);
    if (!client->http->refuse_body)
        release_body(client);
}

// Initializes the parser for a new request. Resuming it instead would fail with HPE_PAUSED_UPGRADE after a
// request with an Upgrade header.
static void begin_request(struct http_client *client)
{
    static const llhttp_settings_t SETTINGS = {.on_message_begin = on_begin,
                                               .on_url = on_value,
                                               .on_header_field = on_name,
                                               .on_header_value = on_value,
                                               .on_headers_complete = on_head,
                                               .on_body = on_body,
                                               .on_message_complete = on_complete};
    llhttp_init(&client->parser, HTTP_REQUEST, &SETTINGS);
    client->parser.data = client;
    client->deadline_ms = MIN_OF(client->deadline_ms, now_ms(client) + HTTP_REQUEST_MS);
    client->has_begun = true;
    client->is_authenticated = false;
    client->framing_size = 0;
}

// Counts bytes of an incomplete request that are no body: headers, empty lines, chunk sizes and trailers.
// They cost more to parse than a body, so all beyond FRAMING_FREE_SIZE count towards its limits.
static void charge_framing(struct http_client *client, size_t size)
{
    const size_t free_size = MIN_OF(size, FRAMING_FREE_SIZE - client->framing_size);
    client->framing_size += free_size;
    if (size == free_size)
        return;
    if (!client->has_head)
        http_refuse(client, 431, "the request headers exceed %d bytes", HTTP_HEAD_SIZE_MAX);
    else if (allows_body(client, size - free_size))
        charge_body(client, size - free_size);
}

// Parses at most one request, and none until the previous response has been sent.
static void parse(struct http_client *client)
{
    struct buffer *input = &client->input;
    const char *start = (const char *)input->data;
    if (client->state != HTTP_READING || !input->size || http_unsent_size(client) || is_dropped(client))
        return;
    if (!client->has_begun)
        begin_request(client);
    const size_t held_size = client->body.size + input->size;
    const llhttp_errno_t error = llhttp_execute(&client->parser, start, input->size);
    buffer_drop_front(input, client->is_complete ? (size_t)(llhttp_get_error_pos(&client->parser) - start)
                                                 : input->size);
    if (!input->size)
        buffer_deinit(input);
    if (client->is_complete)
        serve(client);
    else if (client->state == HTTP_READING && error)
        http_refuse(client, 400,
                    "invalid HTTP/1.1 request: %s (lines must end in CRLF and URLs must be percent-encoded)",
                    llhttp_get_error_reason(&client->parser));
    else if (client->state == HTTP_READING)
        charge_framing(client, held_size - client->body.size);
}

static size_t head_usage_of(const struct http_client *client)
{
    return client->head_usage;
}

// Pauses or resumes a client of a patient server. One that awaits its response is not read either, so that it
// keeps its place and its memory even if it disconnects.
static void apply_backpressure(struct http_client *client)
{
    struct http *http = client->http;
    const bool must_wait =
        client->state == HTTP_ANSWERING || (client->body_usage >= HTTP_READ_SIZE &&
                                            http->bodies_size >= http->bodies_size_max && !client->favour);
    if (must_wait == client->is_paused)
        return;
    client->is_paused = must_wait;
    if (must_wait)
        client->paused_ms = now_ms(client);
    else
        credit_upload(client, now_ms(client) - client->paused_ms);
    client->deadline_ms = MAX_OF(client->deadline_ms, now_ms(client) + HTTP_REQUEST_MS);
    if (must_wait ? uv_read_stop(stream_of(client)) : http_start_reading(client))
        http_drop(client);
    http_defer(http);
}

void http_handle_input(struct http_client *client)
{
    client->is_being_parsed = true;
    parse(client);
    client->is_being_parsed = false;
    update_usage(client);
    if (client->http->refuse_body && !is_dropped(client))
        apply_backpressure(client);
    while (client->http->heads_size > HTTP_HEADS_SIZE_MAX)
        http_evict(client->http, head_usage_of);
}

void http_postpone(struct http_client *client)
{
    client->is_postponed = true;
}

void http_serve_postponed(struct http *http)
{
    AUTO_FREE struct http_client **clients = base_alloc(http->client_count + 1, sizeof *clients);
    size_t count = 0;
    for (struct http_client *client = http->clients; client; client = client->next)
        clients[count++] = client;
    while (count--) {
        if (!clients[count]->is_postponed || is_dropped(clients[count]))
            continue;
        clients[count]->is_being_parsed = true;
        serve(clients[count]);
        http_handle_input(clients[count]);
    }
}

static void on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *ret_memory)
{
    struct http_client *client = handle->data;
    (void)wanted;
    *ret_memory = uv_buf_init(client->http->read_buffer, HTTP_READ_SIZE);
}

// Reads input, also during a response, to detect a disconnect. Drops a client that pipelines too much.
static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *memory)
{
    struct http_client *client = stream->data;
    if (size < 0 || (client->state != HTTP_CLOSING && client->input.size > HTTP_HEAD_SIZE_MAX)) {
        http_drop(client);
    } else if (client->state != HTTP_CLOSING) {
        buffer_add(&client->input, memory->base, (size_t)size);
        http_handle_input(client);
    }
}

int http_start_reading(struct http_client *client)
{
    return uv_read_start(stream_of(client), on_alloc, on_read);
}
