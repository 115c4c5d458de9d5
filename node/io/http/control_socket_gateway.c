#include "node/io/http/control_socket_gateway.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FRAME_HEADER_SIZE = 4, READ_SIZE = 32 * 1024, TICK_MS = 1000 };

struct gateway_exchange {
    struct gateway_exchange *next;
    struct gateway *gateway;
    struct http_watcher watcher;
    struct route_call call;
    struct http_client **clients; // owned array of borrowed pointers
    size_t client_count, client_capacity;
    uv_pipe_t pipe;
    uv_write_t write;
    uint8_t header[FRAME_HEADER_SIZE];
    struct buffer input;
    struct format_body body;
    bool is_sent, has_started;
    bool has_last_reply; // the agent's last reply has arrived, but the response body is not fully written yet
    bool is_private;     // other clients that make the same request may not share this response
    uint64_t sent_ms;    // time of the last send to the clients; initially the time of the query
    uint64_t stuck_ms;   // time at which reading paused for a slow client, or 0 if not paused
};

static void on_tick(uv_timer_t *timer);

static uint64_t now_ms(const struct gateway *gateway)
{
    return uv_now(gateway->timer.loop);
}

static enum route_mode mode_of(const struct gateway_exchange *exchange)
{
    return exchange->call.route->mode;
}

static bool is_closed(const struct gateway_exchange *exchange)
{
    return uv_is_closing((const uv_handle_t *)&exchange->pipe);
}

static void schedule_tick(struct gateway *gateway)
{
    if (!uv_is_closing((uv_handle_t *)&gateway->timer))
        uv_timer_start(&gateway->timer, on_tick, 0, 0);
}

static void exchange_free(uv_handle_t *handle)
{
    struct gateway_exchange *exchange = handle->data;
    route_call_deinit(&exchange->call);
    buffer_deinit(&exchange->input);
    buffer_deinit(&exchange->body.text);
    if (exchange->body.state)
        exchange->call.route->format->free_state(exchange->body.state);
    free(exchange->clients);
    free(exchange);
}

// Removes a finished request from the gateway's list and closes it. Its `next` pointer stays valid until the
// event loop frees it.
static void end(struct gateway_exchange *exchange)
{
    struct gateway_exchange **link = &exchange->gateway->exchanges;
    while (*link != exchange)
        link = &(*link)->next;
    *link = exchange->next;
    uv_close((uv_handle_t *)&exchange->pipe, exchange_free);
    schedule_tick(exchange->gateway);
}

// Answers the request with HTTP 503. If the response has already started, closes the connection instead,
// which is the only way left to signal truncation.
static void fail_exchange(struct gateway_exchange *exchange)
{
    for (size_t i = 0; i < exchange->client_count; i++) {
        http_watch(exchange->clients[i], NULL);
        if (exchange->has_started)
            http_drop(exchange->clients[i]);
        else
            http_refuse(exchange->clients[i], 503, "the agent is not responding; it may be restarting");
    }
    end(exchange);
}

// ---- clients ----

static void resume_reading(struct gateway_exchange *exchange);
static void resume_writing(struct gateway_exchange *exchange);

static void drained(struct http_watcher *watcher)
{
    struct gateway_exchange *exchange = CONTAINER_OF(watcher, struct gateway_exchange, watcher);
    if (exchange->stuck_ms)
        (exchange->has_last_reply ? resume_writing : resume_reading)(exchange);
}

static void on_client_closed(struct http_watcher *watcher, struct http_client *client)
{
    struct gateway_exchange *exchange = CONTAINER_OF(watcher, struct gateway_exchange, watcher);
    size_t at = 0;
    while (exchange->clients[at] != client)
        at++;
    exchange->clients[at] = exchange->clients[--exchange->client_count];
    if (!exchange->client_count && (!exchange->is_sent || exchange->has_started))
        end(exchange);
}

static struct http_head head_of(const struct gateway_exchange *exchange, unsigned status)
{
    return (struct http_head){status, exchange->call.route->format->type, NULL};
}

static void add_client(struct gateway_exchange *exchange, struct http_client *client)
{
    const struct http_head head = head_of(exchange, 200);
    *APPEND(exchange->clients, exchange->client_count, exchange->client_capacity) = client;
    http_watch(client, &exchange->watcher);
    if (exchange->has_started)
        http_begin(client, &head);
}

static struct gateway_exchange *exchange_new(struct gateway *gateway, const struct route_call *call)
{
    struct gateway_exchange *exchange = base_alloc(1, sizeof *exchange), **link = &gateway->exchanges;
    *exchange = (struct gateway_exchange){
        .gateway = gateway, .watcher = {drained, on_client_closed}, .call = *call, .body.only = call->only};
    uv_pipe_init(gateway->timer.loop, &exchange->pipe, 0);
    exchange->pipe.data = exchange;
    while (*link)
        link = &(*link)->next;
    *link = exchange;
    schedule_tick(gateway);
    return exchange;
}

static void unshare_exchange(struct gateway_exchange *exchange)
{
    while (exchange->client_count > 1) {
        const char *only = exchange->call.only;
        struct route_call call = {.route = exchange->call.route,
                                  .only = only ? base_copy_text(only) : NULL,
                                  .share = exchange->call.share};
        buffer_add(&call.request, exchange->call.request.data, exchange->call.request.size);
        struct gateway_exchange *own = exchange_new(exchange->gateway, &call);
        own->is_private = true;
        add_client(own, exchange->clients[--exchange->client_count]);
    }
}

// ---- responses ----

static void begin(struct gateway_exchange *exchange)
{
    const struct http_head head = head_of(exchange, 200);
    if (mode_of(exchange) != ROUTE_BROADCAST)
        unshare_exchange(exchange);
    exchange->has_started = true;
    for (size_t i = 0; i < exchange->client_count; i++)
        http_begin(exchange->clients[i], &head);
}

static void send_body(struct gateway_exchange *exchange)
{
    if (!exchange->client_count) {
        end(exchange);
        return;
    }
    if (!exchange->has_started)
        begin(exchange);
    for (size_t i = 0; i < exchange->client_count; i++) {
        http_send(exchange->clients[i], buffer_view(&exchange->body.text));
        if (mode_of(exchange) == ROUTE_BROADCAST &&
            http_unsent_size(exchange->clients[i]) > GATEWAY_BEHIND_SIZE_MAX)
            http_drop(exchange->clients[i]);
    }
    buffer_deinit(&exchange->body.text);
    exchange->sent_ms = now_ms(exchange->gateway);
    if (mode_of(exchange) != ROUTE_BROADCAST && http_unsent_size(exchange->clients[0]) > GATEWAY_SMALL_SIZE) {
        exchange->stuck_ms = now_ms(exchange->gateway);
        uv_read_stop((uv_stream_t *)&exchange->pipe);
    }
}

enum { FAILED = 1, USAGE = 2, NOT_FOUND = 4, PARTIAL = 5 }; // exit statuses (node/cli/command.h)

// Returns true if the query has failed in a way that the body cannot express. The partial output of a node
// that is offline is no such failure: it is all there is to get, and the text says what is missing.
static bool is_cut_off(const struct gateway_exchange *exchange, const struct control_reply *last)
{
    const bool is_all_there_is = last->exit_status == PARTIAL && exchange->body.reply_count;
    return exchange->call.route->format->is_bare && last->exit_status && !is_all_there_is;
}

// Maps an exit status to an HTTP status. A response that merely reports problems in the fleet gets 200.
static unsigned status_of(const struct gateway_exchange *exchange, const struct control_reply *last)
{
    const bool is_empty = !exchange->body.reply_count,
               has_failed = is_empty || exchange->call.route->kind == CONTROL_PUT;
    return last->exit_status == NOT_FOUND              ? 404
           : last->exit_status == USAGE                ? 400
           : last->exit_status == FAILED && has_failed ? 409
           : is_empty && is_cut_off(exchange, last)    ? 503
                                                       : 200;
}

static void send_rest(struct gateway_exchange *exchange, const struct http_head *head)
{
    if (exchange->body.is_cut_off && !exchange->has_started)
        begin(exchange);
    for (size_t i = 0; i < exchange->client_count; i++) {
        if (!exchange->has_started) {
            http_respond(exchange->clients[i], head, buffer_view(&exchange->body.text));
            continue;
        }
        http_send(exchange->clients[i], buffer_view(&exchange->body.text));
        (exchange->body.is_cut_off ? http_abort : http_end)(exchange->clients[i]);
    }
    end(exchange);
}

static void resume_writing(struct gateway_exchange *exchange)
{
    const struct http_head head = head_of(exchange, 200);
    exchange->stuck_ms = 0;
    while (exchange->call.route->format->more(&exchange->body)) {
        if (exchange->body.text.size >= GATEWAY_SMALL_SIZE)
            send_body(exchange);
        if (exchange->stuck_ms || is_closed(exchange))
            return;
    }
    send_rest(exchange, &head);
}

static void finish(struct gateway_exchange *exchange, struct control_reply *last)
{
    const struct format *format = exchange->call.route->format;
    struct http_head head =
        head_of(exchange, exchange->has_started || format->is_tunnel ? 200 : status_of(exchange, last));
    if (head.status != 200 && format != &format_json) {
        format = &format_json;
        head.type = format->type;
        exchange->body.text.size = exchange->body.reply_count = 0;
    }
    exchange->body.is_cut_off =
        head.status == 200 && (exchange->body.is_cut_off || is_cut_off(exchange, last));
    if (exchange->body.status)
        head.status = exchange->body.status;
    if (format->more) {
        exchange->has_last_reply = true;
        uv_read_stop((uv_stream_t *)&exchange->pipe);
        resume_writing(exchange);
        return;
    }
    last->kind = CONTROL_REPLY_END;
    format->end(&exchange->body, last);
    send_rest(exchange, &head);
}

static void handle_reply(struct gateway_exchange *exchange, struct bytes message)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply reply = {.kind = CONTROL_REPLY_END};
    if (control_reply_decode(message, &arena, &reply)) {
        fail_exchange(exchange);
        return;
    }
    if (reply.kind != CONTROL_REPLY_END) {
        exchange->call.route->format->add(&exchange->body, &reply);
        exchange->body.reply_count++;
    }
    if (reply.last)
        finish(exchange, &reply);
}

static void parse_replies(struct gateway_exchange *exchange)
{
    struct reader reader = {.rest = buffer_view(&exchange->input)};
    while (!is_closed(exchange) && reader.rest.size >= FRAME_HEADER_SIZE) {
        size_t size = (size_t)bytes_load(reader.rest.data, FRAME_HEADER_SIZE);
        if (size > LIMIT_CONTROL_FRAME_SIZE_MAX)
            fail_exchange(exchange);
        if (is_closed(exchange) || reader.rest.size - FRAME_HEADER_SIZE < size)
            break;
        (void)reader_u32(&reader);
        handle_reply(exchange, reader_bytes(&reader, size));
    }
    buffer_drop_front(&exchange->input, exchange->input.size - reader.rest.size);
}

static void on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *ret_memory)
{
    struct buffer *input = &((struct gateway_exchange *)handle->data)->input;
    (void)wanted;
    GROW(input->data, input->size + READ_SIZE, input->capacity);
    *ret_memory = uv_buf_init((char *)input->data + input->size, READ_SIZE);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *memory)
{
    struct gateway_exchange *exchange = stream->data;
    (void)memory;
    if (size < 0) {
        fail_exchange(exchange);
        return;
    }
    exchange->input.size += (size_t)size;
    parse_replies(exchange);
    size_t enough_size = mode_of(exchange) == ROUTE_FINITE ? GATEWAY_SMALL_SIZE : 1;
    if (!is_closed(exchange) && !exchange->has_last_reply && exchange->body.text.size >= enough_size)
        send_body(exchange);
}

static void resume_reading(struct gateway_exchange *exchange)
{
    exchange->stuck_ms = 0;
    uv_read_start((uv_stream_t *)&exchange->pipe, on_alloc, on_read);
}

// ---- scheduling ----

static void send_query(struct gateway_exchange *exchange)
{
    struct gateway *gateway = exchange->gateway;
    const struct buffer *request = &exchange->call.request;
    const uv_buf_t parts[] = {uv_buf_init((char *)exchange->header, sizeof exchange->header),
                              uv_buf_init((char *)request->data, (unsigned)request->size)};
    int socket = gateway->connect(gateway->context);
    bytes_store(request->size, exchange->header, sizeof exchange->header);
    exchange->is_sent = true;
    exchange->sent_ms = now_ms(gateway);
    rate_limiter_charge(&gateway->limiter, now_ms(gateway), GATEWAY_PACE_MS * 1000ULL);
    if (socket >= 0 && uv_pipe_open(&exchange->pipe, socket))
        close(socket);
    if (uv_write(&exchange->write, (uv_stream_t *)&exchange->pipe, parts, COUNT_OF(parts), NULL))
        fail_exchange(exchange);
    else
        resume_reading(exchange);
}

struct tally {
    size_t queued_count, queued_size, active_count, stream_count;
    // The request that has been stalled longest by a client that reads slowly; streaming requests are not
    // considered
    struct gateway_exchange *stuck;
};

static struct tally count_exchanges(const struct gateway *gateway)
{
    struct tally tally = {0};
    for (struct gateway_exchange *one = gateway->exchanges; one; one = one->next) {
        bool is_finite = mode_of(one) == ROUTE_FINITE;
        ++*(!is_finite ? &tally.stream_count : one->is_sent ? &tally.active_count : &tally.queued_count);
        tally.queued_size += one->is_sent ? 0 : one->call.request.size;
        if (is_finite && one->stuck_ms && (!tally.stuck || one->stuck_ms < tally.stuck->stuck_ms))
            tally.stuck = one;
    }
    return tally;
}

// Returns true if an identical query has already been sent to the agent. The caller then keeps this one
// queued, so that more clients can share its response.
static bool is_in_flight(const struct gateway_exchange *exchange)
{
    for (const struct gateway_exchange *one = exchange->gateway->exchanges; one; one = one->next)
        if (one->is_sent && !one->has_started && mode_of(one) == ROUTE_FINITE &&
            route_call_equal(&one->call, &exchange->call))
            return true;
    return false;
}

// Returns false if the query is a restricted key's, and must leave the free slots to others.
static bool fits_share(const struct gateway_exchange *exchange)
{
    size_t own_count = 0, restricted_count = 0;
    if (node_id_is_zero(&exchange->call.share))
        return true;
    for (const struct gateway_exchange *one = exchange->gateway->exchanges; one; one = one->next) {
        restricted_count += one->is_sent && !node_id_is_zero(&one->call.share);
        own_count += one->is_sent && node_id_equal(&one->call.share, &exchange->call.share);
    }
    return own_count < GATEWAY_KEY_COUNT_MAX && restricted_count < GATEWAY_RESTRICTED_COUNT_MAX;
}

// Sends a queued query if a slot is free. Returns false if the rate limit is reached.
static bool try_send(struct gateway_exchange *exchange, struct tally *tally)
{
    const struct gateway *gateway = exchange->gateway;
    bool is_finite = mode_of(exchange) == ROUTE_FINITE,
         is_full = is_finite && tally->active_count >= GATEWAY_ACTIVE_COUNT_MAX;
    const struct rate rate = {GATEWAY_PACE_MS * 1000ULL,
                              GATEWAY_PACE_MS * 1000ULL * (GATEWAY_BURST_COUNT + 1)};
    if (!rate_limiter_allows(&gateway->limiter, now_ms(gateway), rate))
        return false;
    if (is_full && tally->stuck && now_ms(gateway) >= tally->stuck->stuck_ms + TICK_MS)
        http_drop(tally->stuck->clients[0]);
    if (!is_full && !is_in_flight(exchange) && fits_share(exchange)) {
        tally->active_count += is_finite;
        send_query(exchange);
    }
    return true;
}

// Sends a heartbeat on an idle stream. This also sends the response headers if the agent has not replied yet.
static void keep_alive(struct gateway_exchange *exchange)
{
    const char *heartbeat = exchange->call.route->format->heartbeat;
    uint64_t silent_ms = now_ms(exchange->gateway) - exchange->sent_ms;
    if (!heartbeat || silent_ms < (exchange->has_started ? GATEWAY_HEARTBEAT_MS : 3 * TICK_MS))
        return;
    buffer_add_text(&exchange->body.text, heartbeat);
    send_body(exchange);
}

static void on_tick(uv_timer_t *timer)
{
    struct gateway *gateway = timer->data;
    struct tally tally = count_exchanges(gateway);
    bool is_early = false;
    for (struct gateway_exchange *one = gateway->exchanges; one; one = one->next) {
        if (!one->client_count && now_ms(gateway) >= one->sent_ms + GATEWAY_ABANDONED_MS)
            end(one);
        else if (one->is_sent)
            keep_alive(one);
        else if (!is_early)
            is_early = !try_send(one, &tally);
    }
    // Do not restart a running timer: a query that has just finished may have set it to fire immediately.
    if (gateway->exchanges && !uv_is_active((uv_handle_t *)timer))
        uv_timer_start(timer, on_tick, is_early ? GATEWAY_PACE_MS : TICK_MS, 0);
}

static struct gateway_exchange *find_to_share(const struct gateway *gateway, const struct route_call *call)
{
    enum route_mode mode = call->route->mode;
    for (struct gateway_exchange *one = gateway->exchanges; one && mode != ROUTE_FOLLOW; one = one->next)
        if ((mode == ROUTE_BROADCAST || (!one->is_sent && !one->is_private)) &&
            route_call_equal(&one->call, call))
            return one;
    return NULL;
}

void gateway_call(struct gateway *gateway, struct http_client *client, struct route_call *call)
{
    struct gateway_exchange *shared = find_to_share(gateway, call);
    const struct tally tally = count_exchanges(gateway);
    bool can_wait = tally.queued_count < GATEWAY_QUEUED_COUNT_MAX &&
                    tally.queued_size + call->request.size <= GATEWAY_QUEUED_SIZE_MAX;
    bool has_slot =
        call->route->mode == ROUTE_FINITE ? can_wait : tally.stream_count < GATEWAY_STREAM_COUNT_MAX;
    if (shared || has_slot)
        add_client(shared ? shared : exchange_new(gateway, call), client);
    else
        http_refuse(client, 429, "too many concurrent requests to this node; try again in a moment");
    if (shared || !has_slot)
        route_call_deinit(call);
}

void gateway_open(struct gateway *gateway, uv_loop_t *loop)
{
    uv_timer_init(loop, &gateway->timer);
    gateway->timer.data = gateway;
}

void gateway_close(struct gateway *gateway)
{
    uv_close((uv_handle_t *)&gateway->timer, NULL);
    while (gateway->exchanges)
        fail_exchange(gateway->exchanges);
}
