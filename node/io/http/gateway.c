#include "node/io/http/gateway.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FRAME_HEADER_SIZE = 4, READ_SIZE = 32 * 1024, LOOK_MS = 1000 };

struct gateway_exchange {
    struct gateway_exchange *next;
    struct gateway *gateway;
    struct http_watcher watcher;
    struct route_call call;
    struct http_client **clients; // owned, but not they
    size_t client_count, client_capacity;
    uv_pipe_t pipe;
    uv_write_t write;
    uint8_t header[FRAME_HEADER_SIZE];
    struct buffer input;
    struct format_body body;
    bool is_asked, has_begun;
    bool is_told;      // the agent has said all, and the format has more
    bool is_private;   // nobody else may share it
    uint64_t sent_ms;  // when its clients last got something; before that, when it was asked
    uint64_t stuck_ms; // since then nothing is read, for its client does not; 0: it does
};

static void look(uv_timer_t *timer);

static uint64_t now_ms(const struct gateway *gateway)
{
    return uv_now(gateway->timer.loop);
}

static enum route_life life_of(const struct gateway_exchange *exchange)
{
    return exchange->call.route->life;
}

static bool is_over(const struct gateway_exchange *exchange)
{
    return uv_is_closing((const uv_handle_t *)&exchange->pipe);
}

static void look_soon(struct gateway *gateway)
{
    if (!uv_is_closing((uv_handle_t *)&gateway->timer))
        uv_timer_start(&gateway->timer, look, 0, 0);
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

// Its clients have been answered, or have gone. It still knows the next, until the loop frees it.
static void end(struct gateway_exchange *exchange)
{
    struct gateway_exchange **link = &exchange->gateway->exchanges;
    while (*link != exchange)
        link = &(*link)->next;
    *link = exchange->next;
    uv_close((uv_handle_t *)&exchange->pipe, exchange_free);
    look_soon(exchange->gateway);
}

// Of an answer that has begun, only its being cut short can tell that something is missing.
static void give_up(struct gateway_exchange *exchange)
{
    for (size_t i = 0; i < exchange->client_count; i++) {
        http_watch(exchange->clients[i], NULL);
        if (exchange->has_begun)
            http_drop(exchange->clients[i]);
        else
            http_refuse(exchange->clients[i], 503, "the agent does not answer; it may be starting again");
    }
    end(exchange);
}

// ---- clients ----

static void read_on(struct gateway_exchange *exchange);
static void write_on(struct gateway_exchange *exchange);

static void drained(struct http_watcher *watcher)
{
    struct gateway_exchange *exchange = CONTAINER_OF(watcher, struct gateway_exchange, watcher);
    if (exchange->stuck_ms)
        (exchange->is_told ? write_on : read_on)(exchange);
}

static void gone(struct http_watcher *watcher, struct http_client *client)
{
    struct gateway_exchange *exchange = CONTAINER_OF(watcher, struct gateway_exchange, watcher);
    size_t at = 0;
    while (exchange->clients[at] != client)
        at++;
    exchange->clients[at] = exchange->clients[--exchange->client_count];
    if (!exchange->client_count && (!exchange->is_asked || exchange->has_begun))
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
    if (exchange->has_begun)
        http_begin(client, &head);
}

static struct gateway_exchange *exchange_new(struct gateway *gateway, const struct route_call *call)
{
    struct gateway_exchange *exchange = base_alloc(1, sizeof *exchange), **link = &gateway->exchanges;
    *exchange = (struct gateway_exchange){
        .gateway = gateway, .watcher = {drained, gone}, .call = *call, .body.only = call->only};
    uv_pipe_init(gateway->timer.loop, &exchange->pipe, 0);
    exchange->pipe.data = exchange;
    while (*link)
        link = &(*link)->next;
    *link = exchange;
    look_soon(gateway);
    return exchange;
}

static void ask_again_for_others(struct gateway_exchange *exchange)
{
    while (exchange->client_count > 1) {
        const char *only = exchange->call.only;
        struct route_call call = {.route = exchange->call.route, .only = only ? base_copy_text(only) : NULL};
        buffer_add(&call.request, exchange->call.request.data, exchange->call.request.size);
        struct gateway_exchange *own = exchange_new(exchange->gateway, &call);
        own->is_private = true;
        add_client(own, exchange->clients[--exchange->client_count]);
    }
}

// ---- the answer ----

static void begin(struct gateway_exchange *exchange)
{
    const struct http_head head = head_of(exchange, 200);
    if (life_of(exchange) != ROUTE_BROADCAST)
        ask_again_for_others(exchange);
    exchange->has_begun = true;
    for (size_t i = 0; i < exchange->client_count; i++)
        http_begin(exchange->clients[i], &head);
}

static void pass_on(struct gateway_exchange *exchange)
{
    if (!exchange->client_count) {
        end(exchange);
        return;
    }
    if (!exchange->has_begun)
        begin(exchange);
    for (size_t i = 0; i < exchange->client_count; i++) {
        http_send(exchange->clients[i], buffer_view(&exchange->body.text));
        if (life_of(exchange) == ROUTE_BROADCAST &&
            http_unsent_size(exchange->clients[i]) > GATEWAY_BEHIND_SIZE_MAX)
            http_drop(exchange->clients[i]);
    }
    buffer_deinit(&exchange->body.text);
    exchange->sent_ms = now_ms(exchange->gateway);
    if (life_of(exchange) != ROUTE_BROADCAST && http_unsent_size(exchange->clients[0]) > GATEWAY_SMALL_SIZE) {
        exchange->stuck_ms = now_ms(exchange->gateway);
        uv_read_stop((uv_stream_t *)&exchange->pipe);
    }
}

// By the exit statuses of node/cli/command.h. A status that tells of problems is a good answer.
static unsigned status_of(const struct gateway_exchange *exchange, const struct control_reply *last)
{
    enum { FAILED = 1, USAGE = 2, NOT_FOUND = 4 };
    bool has_failed = !exchange->body.reply_count || exchange->call.route->kind == CONTROL_PUT;
    return last->exit_status == NOT_FOUND              ? 404
           : last->exit_status == USAGE                ? 400
           : last->exit_status == FAILED && has_failed ? 409
                                                       : 200;
}

static void send_rest(struct gateway_exchange *exchange, const struct http_head *head)
{
    for (size_t i = 0; i < exchange->client_count; i++) {
        if (!exchange->has_begun) {
            http_respond(exchange->clients[i], head, buffer_view(&exchange->body.text));
            continue;
        }
        http_send(exchange->clients[i], buffer_view(&exchange->body.text));
        http_end(exchange->clients[i]);
    }
    end(exchange);
}

static void write_on(struct gateway_exchange *exchange)
{
    const struct http_head head = head_of(exchange, 200);
    exchange->stuck_ms = 0;
    while (exchange->call.route->format->more(&exchange->body)) {
        if (exchange->body.text.size >= GATEWAY_SMALL_SIZE)
            pass_on(exchange);
        if (exchange->stuck_ms || is_over(exchange))
            return;
    }
    send_rest(exchange, &head);
}

static void finish(struct gateway_exchange *exchange, struct control_reply *last)
{
    const struct format *format = exchange->call.route->format;
    struct http_head head = head_of(exchange, exchange->has_begun ? 200 : status_of(exchange, last));
    if (head.status != 200 && format != &format_json) {
        format = &format_json;
        head.type = format->type;
        exchange->body.text.size = exchange->body.reply_count = 0;
    }
    if (format->more) {
        exchange->is_told = true;
        uv_read_stop((uv_stream_t *)&exchange->pipe);
        write_on(exchange);
        return;
    }
    last->kind = CONTROL_REPLY_END;
    format->end(&exchange->body, last);
    send_rest(exchange, &head);
}

static void take_reply(struct gateway_exchange *exchange, struct bytes message)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply reply = {.kind = CONTROL_REPLY_END};
    if (control_reply_decode(message, &arena, &reply))
        give_up(exchange);
    if (reply.kind != CONTROL_REPLY_END) {
        exchange->call.route->format->add(&exchange->body, &reply);
        exchange->body.reply_count++;
    }
    if (reply.last)
        finish(exchange, &reply);
}

static void take_replies(struct gateway_exchange *exchange)
{
    struct reader reader = {.rest = buffer_view(&exchange->input)};
    while (!is_over(exchange) && reader.rest.size >= FRAME_HEADER_SIZE) {
        size_t size = (size_t)bytes_load(reader.rest.data, FRAME_HEADER_SIZE);
        if (size > LIMIT_CONTROL_FRAME_SIZE_MAX)
            give_up(exchange);
        if (is_over(exchange) || reader.rest.size - FRAME_HEADER_SIZE < size)
            break;
        (void)reader_u32(&reader);
        take_reply(exchange, reader_bytes(&reader, size));
    }
    buffer_drop_front(&exchange->input, exchange->input.size - reader.rest.size);
}

static void give_memory(uv_handle_t *handle, size_t wanted, uv_buf_t *ret_memory)
{
    struct buffer *input = &((struct gateway_exchange *)handle->data)->input;
    (void)wanted;
    GROW(input->data, input->size + READ_SIZE, input->capacity);
    *ret_memory = uv_buf_init((char *)input->data + input->size, READ_SIZE);
}

static void bytes_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *memory)
{
    struct gateway_exchange *exchange = stream->data;
    (void)memory;
    if (size < 0) {
        give_up(exchange);
        return;
    }
    exchange->input.size += (size_t)size;
    take_replies(exchange);
    size_t enough_size = life_of(exchange) == ROUTE_ENDS ? GATEWAY_SMALL_SIZE : 1;
    if (!is_over(exchange) && !exchange->is_told && exchange->body.text.size >= enough_size)
        pass_on(exchange);
}

static void read_on(struct gateway_exchange *exchange)
{
    exchange->stuck_ms = 0;
    uv_read_start((uv_stream_t *)&exchange->pipe, give_memory, bytes_read);
}

// ---- whose turn it is ----

static void ask(struct gateway_exchange *exchange)
{
    struct gateway *gateway = exchange->gateway;
    const struct buffer *request = &exchange->call.request;
    const uv_buf_t parts[] = {uv_buf_init((char *)exchange->header, sizeof exchange->header),
                              uv_buf_init((char *)request->data, (unsigned)request->size)};
    int socket = gateway->connect(gateway->context);
    bytes_store(request->size, exchange->header, sizeof exchange->header);
    exchange->is_asked = true;
    exchange->sent_ms = now_ms(gateway);
    gateway->paced_ms = MAX_OF(gateway->paced_ms, now_ms(gateway)) + GATEWAY_PACE_MS;
    if (socket >= 0 && uv_pipe_open(&exchange->pipe, socket))
        close(socket);
    if (uv_write(&exchange->write, (uv_stream_t *)&exchange->pipe, parts, COUNT_OF(parts), NULL))
        give_up(exchange);
    else
        read_on(exchange);
}

struct tally {
    size_t queued_count, queued_size, asked_count, stream_count;
    struct gateway_exchange *stuck; // the one that has been so for longest, of those that end
};

static struct tally take_tally(const struct gateway *gateway)
{
    struct tally tally = {0};
    for (struct gateway_exchange *one = gateway->exchanges; one; one = one->next) {
        bool ends = life_of(one) == ROUTE_ENDS;
        ++*(!ends ? &tally.stream_count : one->is_asked ? &tally.asked_count : &tally.queued_count);
        tally.queued_size += one->is_asked ? 0 : one->call.request.size;
        if (ends && one->stuck_ms && (!tally.stuck || one->stuck_ms < tally.stuck->stuck_ms))
            tally.stuck = one;
    }
    return tally;
}

// Who asks the same while it is being answered waits for that, and more gather meanwhile.
static bool is_under_way(const struct gateway_exchange *exchange)
{
    for (const struct gateway_exchange *one = exchange->gateway->exchanges; one; one = one->next)
        if (one->is_asked && !one->has_begun && life_of(one) == ROUTE_ENDS &&
            route_call_equal(&one->call, &exchange->call))
            return true;
    return false;
}

// False: it is too early for another question.
static bool take_turn(struct gateway_exchange *exchange, struct tally *tally)
{
    const struct gateway *gateway = exchange->gateway;
    bool ends = life_of(exchange) == ROUTE_ENDS,
         is_full = ends && tally->asked_count >= GATEWAY_ASKED_COUNT_MAX;
    if (gateway->paced_ms > now_ms(gateway) + GATEWAY_BURST_COUNT * GATEWAY_PACE_MS)
        return false;
    if (is_full && tally->stuck && now_ms(gateway) >= tally->stuck->stuck_ms + LOOK_MS)
        http_drop(tally->stuck->clients[0]);
    if (!is_full && !is_under_way(exchange)) {
        tally->asked_count += ends;
        ask(exchange);
    }
    return true;
}

// A stream of which nothing is heard at first is open all the same.
static void keep_alive(struct gateway_exchange *exchange)
{
    const char *heartbeat = exchange->call.route->format->heartbeat;
    uint64_t silent_ms = now_ms(exchange->gateway) - exchange->sent_ms;
    if (!heartbeat || silent_ms < (exchange->has_begun ? GATEWAY_HEARTBEAT_MS : 3 * LOOK_MS))
        return;
    buffer_add_text(&exchange->body.text, heartbeat);
    pass_on(exchange);
}

static void look(uv_timer_t *timer)
{
    struct gateway *gateway = timer->data;
    struct tally tally = take_tally(gateway);
    bool is_early = false;
    for (struct gateway_exchange *one = gateway->exchanges; one; one = one->next) {
        if (!one->client_count && now_ms(gateway) >= one->sent_ms + GATEWAY_ABANDONED_MS)
            end(one);
        else if (one->is_asked)
            keep_alive(one);
        else if (!is_early)
            is_early = !take_turn(one, &tally);
    }
    if (gateway->exchanges && !uv_is_active((uv_handle_t *)timer)) // else one has ended, and left a place
        uv_timer_start(timer, look, is_early ? GATEWAY_PACE_MS : LOOK_MS, 0);
}

static struct gateway_exchange *find_to_share(const struct gateway *gateway, const struct route_call *call)
{
    enum route_life life = call->route->life;
    for (struct gateway_exchange *one = gateway->exchanges; one && life != ROUTE_FOLLOWS; one = one->next)
        if ((life == ROUTE_BROADCAST || (!one->is_asked && !one->is_private)) &&
            route_call_equal(&one->call, call))
            return one;
    return NULL;
}

void gateway_call(struct gateway *gateway, struct http_client *client, struct route_call *call)
{
    struct gateway_exchange *shared = find_to_share(gateway, call);
    const struct tally tally = take_tally(gateway);
    bool can_wait = tally.queued_count < GATEWAY_QUEUED_COUNT_MAX &&
                    tally.queued_size + call->request.size <= GATEWAY_QUEUED_SIZE_MAX;
    bool has_room =
        call->route->life == ROUTE_ENDS ? can_wait : tally.stream_count < GATEWAY_STREAM_COUNT_MAX;
    if (shared || has_room)
        add_client(shared ? shared : exchange_new(gateway, call), client);
    else
        http_refuse(client, 429, "too many ask different things of this node at once; try again in a moment");
    if (shared || !has_room)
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
        give_up(gateway->exchanges);
}
