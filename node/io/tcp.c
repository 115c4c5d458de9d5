#include "node/io/tcp.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "node/io/tcp_pacing.h"
#include "node/os/clock.h"
#include "node/os/socket_address.h"

// libuv does up to 32 reads in a row. Verifying the signatures in that much data must not block the loop for
// long, so a stream yields after READ_COUNT_MAX.
enum { READ_SIZE = 64 * 1024, READ_COUNT_MAX = 3, BACKLOG = 1024 };
enum { PACED_SIZE_MIN = 4096 }; // a smaller write does not start pacing, so that an idle node sleeps

// States: CONNECTING -> OPEN -> FINISHING. A stream can fail in any state and is then removed.
enum stream_state { CONNECTING, OPEN, FINISHING };

struct tcp_stream {
    struct tree_node by_id, timed; // `by_id` must be the first member
    struct tcp *tcp;
    uint64_t id;
    uv_tcp_t handle;
    uv_idle_t idle; // defers reporting a failure to the event loop
    uv_timer_t pacing_timer;
    struct tcp_pacing pacing;
    uv_connect_t connect;
    uv_shutdown_t shutdown;
    struct address peer;
    enum stream_state state;
    enum event_stream_end end;
    bool is_accepted;
    uint64_t deadline_ms; // timeout in the states CONNECTING and FINISHING
    unsigned read_count;  // full reads in a row
    size_t unread_size;   // bytes sent since the last EVENT_STREAM_DRAINED
    size_t queued_count;  // writes that have had to wait, and are not complete
};

struct stream_write {
    uv_write_t request;
    bool is_queued;
    uint8_t data[];
};

static int compare_id(const struct tree_node *node, const void *id)
{
    return ORDER_OF(((const struct tcp_stream *)(const void *)node)->id, *(const uint64_t *)id);
}

static int compare_timed(const struct tree_node *node, const void *id)
{
    return compare_id(node - 1, id);
}

// Sets the stream's deadline, or removes it if that is 0.
static void set_deadline(struct tcp_stream *stream, uint64_t deadline_ms)
{
    (void)tree_remove(&stream->tcp->timed, &stream->id);
    stream->deadline_ms = deadline_ms;
    if (deadline_ms)
        tree_add(&stream->tcp->timed, &stream->timed, &stream->id);
}

static void stream_free(uv_handle_t *idle)
{
    free(idle->data);
}

// Closes the idle handle once the socket is closed. The idle handle's close callback then frees the stream.
static void handle_closed(uv_handle_t *handle)
{
    struct tcp_stream *stream = handle->data;
    uv_close((uv_handle_t *)&stream->idle, stream_free);
}

static bool is_dropped(const struct tcp_stream *stream)
{
    return uv_is_closing((const uv_handle_t *)&stream->handle);
}

// Unlinks the stream and starts closing it, without notifying the core.
static void drop(struct tcp_stream *stream)
{
    if (is_dropped(stream))
        return;
    struct tcp *tcp = stream->tcp;
    (void)tree_remove(&tcp->streams, &stream->id);
    set_deadline(stream, 0);
    tcp->accepted_count -= stream->is_accepted;
    uv_idle_stop(&stream->idle);
    uv_close((uv_handle_t *)&stream->pacing_timer, NULL);
    uv_close((uv_handle_t *)&stream->handle, handle_closed);
}

static struct event event_of(const struct tcp_stream *stream, enum event_kind kind)
{
    return (struct event){
        .kind = kind,
        .is.stream = {.stream = stream->id,
                      .peer = stream->peer,
                      .accepted = stream->is_accepted,
                      .end = stream->end},
    };
}

// Drops the stream and notifies the core, unless the core closed it. Call only from event loop callbacks.
static void fail_stream(struct tcp_stream *stream)
{
    struct feed *feed = stream->tcp->feed;
    struct event event = event_of(stream, EVENT_STREAM_CLOSED);
    bool closed_by_core = stream->state == FINISHING;
    if (is_dropped(stream))
        return;
    drop(stream);
    if (!closed_by_core)
        feed_event(feed, &event);
}

static void fail_later(uv_idle_t *idle)
{
    fail_stream(idle->data);
}

static struct tcp_stream *add_stream(struct tcp *tcp, uint64_t id)
{
    struct tcp_stream *stream = base_alloc(1, sizeof *stream);
    stream->tcp = tcp;
    stream->id = id;
    tree_add(&tcp->streams, &stream->by_id, &id);
    uv_tcp_init(tcp->loop, &stream->handle);
    uv_idle_init(tcp->loop, &stream->idle);
    uv_timer_init(tcp->loop, &stream->pacing_timer);
    stream->handle.data = stream->idle.data = stream->connect.data = stream->shutdown.data = stream;
    return stream;
}

static void on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *ret_memory)
{
    struct tcp_stream *stream = handle->data;
    (void)wanted;
    *ret_memory =
        uv_buf_init((char *)stream->tcp->read_buffer, stream->read_count < READ_COUNT_MAX ? READ_SIZE : 0);
}

// Returns and clears the socket's errno, or 0.
static int pending_error(const struct tcp_stream *stream)
{
    int descriptor, error = 0;
    if (uv_fileno((const uv_handle_t *)&stream->handle, &descriptor) == 0)
        (void)getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    return error;
}

static void on_read(uv_stream_t *handle, ssize_t size, const uv_buf_t *memory)
{
    struct tcp_stream *stream = handle->data;
    stream->read_count = size == READ_SIZE ? stream->read_count + 1 : 0;
    if (size == UV_ENOBUFS) // from on_alloc(); the loop's next turn reads on
        return;
    // libuv also reports EOF for a reset that it has not read, or that a write has met. The callback of such
    // a write comes before fail_later().
    if (size == UV_EOF && pending_error(stream) != ECONNRESET) {
        stream->end = EVENT_END_HUNG_UP;
        uv_idle_start(&stream->idle, fail_later);
        return;
    }
    if (size < 0) {
        fail_stream(stream);
        return;
    }
    if (size == 0 || stream->state != OPEN)
        return;
    struct event event = event_of(stream, EVENT_STREAM_BYTES);
    event.is.stream.data = bytes_of(memory->base, (size_t)size);
    feed_event(stream->tcp->feed, &event);
}

static void set_option(const uv_tcp_t *handle, int name, int value)
{
    int descriptor;
    if (uv_fileno((const uv_handle_t *)handle, &descriptor) == 0)
        (void)setsockopt(descriptor, IPPROTO_TCP, name, &value, sizeof value);
}

static void start_stream(struct tcp_stream *stream)
{
    struct event event = event_of(stream, EVENT_STREAM_OPENED);
    stream->state = OPEN;
    set_deadline(stream, 0);
    uv_tcp_nodelay(&stream->handle, 1);
    uv_tcp_keepalive(&stream->handle, 1, TCP_KEEP_ALIVE_S);
    // Give up early on unacknowledged data. By default the kernel retransmits for 15 minutes, at intervals of
    // up to two minutes, so a new connection recovers faster after a network partition.
    set_option(&stream->handle, TCP_USER_TIMEOUT, TCP_UNANSWERED_MS);
    if (uv_read_start((uv_stream_t *)&stream->handle, on_alloc, on_read)) {
        fail_stream(stream);
        return;
    }
    feed_event(stream->tcp->feed, &event);
}

static void accepted(uv_stream_t *handle, int status)
{
    struct tcp_listener *listener = handle->data;
    struct tcp *tcp = listener->tcp;
    struct sockaddr_storage peer;
    int size = sizeof peer;
    if (status < 0)
        return;
    // Before tcp_start, leave the connection unaccepted. libuv reports no further ones until uv_accept is
    // called.
    listener->is_waiting = !tcp->is_started;
    if (listener->is_waiting)
        return;
    struct tcp_stream *stream = add_stream(tcp, tcp->last_accepted += 2);
    stream->is_accepted = true;
    tcp->accepted_count++;
    bool is_good = uv_accept(handle, (uv_stream_t *)&stream->handle) == 0 &&
                   tcp->streams.count <= tcp->stream_count_max &&
                   tcp->accepted_count <= tcp->stream_count_max - LIMIT_DIALED_STREAM_COUNT &&
                   uv_tcp_getpeername(&stream->handle, (struct sockaddr *)&peer, &size) == 0 &&
                   socket_to_address((const struct sockaddr *)&peer, &stream->peer);
    if (is_good) {
        start_stream(stream);
        return;
    }
    tcp->refused++;
    drop(stream);
}

size_t tcp_stream_budget(void)
{
    enum { OTHER_COUNT = 2 * LIMIT_RUNNING_COUNT_MAX + 1024 }; // output pipes; clients, webhooks and files
    struct rlimit limit = {0};
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    const rlim_t count = limit.rlim_cur - MIN_OF(limit.rlim_cur / 2, (rlim_t)OTHER_COUNT);
    return (size_t)MIN_OF(MAX_OF(count, (rlim_t)LIMIT_STREAM_COUNT_MIN), (rlim_t)LIMIT_STREAM_COUNT_MAX);
}

void tcp_open(struct tcp *tcp, uv_loop_t *loop, struct feed *feed)
{
    *tcp = (struct tcp){.loop = loop, .feed = feed, .read_buffer = base_alloc(READ_SIZE, 1)};
    tcp->stream_count_max = LIMIT_STREAM_COUNT_MIN;
    tree_init(&tcp->streams, compare_id);
    tree_init(&tcp->timed, compare_timed);
}

int tcp_bind(struct tcp *tcp, const struct address *address, struct address *ret_bound)
{
    struct sockaddr_storage system;
    int size = sizeof system;
    assert(tcp->listener_count < TCP_LISTENER_COUNT_MAX);
    struct tcp_listener *listener = &tcp->listeners[tcp->listener_count];
    *listener = (struct tcp_listener){.tcp = tcp};
    int result = uv_tcp_init(tcp->loop, &listener->handle);
    if (result)
        return result;
    listener->handle.data = listener;
    tcp->listener_count++; // count the listener now, so that its handle is closed later even if binding fails
    socket_from_address(address, &system);
    const unsigned flags = address->ip_size == 16 ? UV_TCP_IPV6ONLY : 0;
    int descriptor = held_ports_take(&tcp->inherited, address);
    if (descriptor < 0) // the configuration has changed, and the others could be in the way
        held_ports_close(&tcp->inherited);
    result = descriptor >= 0 ? uv_tcp_open(&listener->handle, descriptor)
                             : uv_tcp_bind(&listener->handle, (const struct sockaddr *)&system, flags);
    if (result == UV_EADDRNOTAVAIL && uv_fileno((uv_handle_t *)&listener->handle, &descriptor) == 0 &&
        socket_allow_missing(descriptor))
        result = uv_tcp_bind(&listener->handle, (const struct sockaddr *)&system, flags);
    if (!result) // limit the segment size; it is announced to the peer, so it applies in both directions
        set_option(&listener->handle, TCP_MAXSEG, TCP_SEGMENT_SIZE_MAX);
    if (!result)
        result = uv_listen((uv_stream_t *)&listener->handle, BACKLOG, accepted);
    if (!result)
        result = uv_tcp_getsockname(&listener->handle, (struct sockaddr *)&system, &size);
    if (!result && !socket_to_address((const struct sockaddr *)&system, &listener->address))
        result = UV_EINVAL;
    if (!result)
        *ret_bound = listener->address;
    return result;
}

void tcp_unbind_last(struct tcp *tcp)
{
    struct tcp_listener *listener = &tcp->listeners[tcp->listener_count - 1];
    listener->is_closed = true;
    uv_close((uv_handle_t *)&listener->handle, NULL);
}

int tcp_hold_ports(struct tcp *tcp, int to)
{
    struct held_ports ports = {0};
    held_ports_close(&tcp->inherited);
    for (size_t i = 0; i < tcp->listener_count && ports.count < COUNT_OF(ports.sockets); i++)
        if (uv_fileno((uv_handle_t *)&tcp->listeners[i].handle, &ports.sockets[ports.count]) == 0)
            ports.count++;
    return held_ports_send(&ports, to);
}

void tcp_start(struct tcp *tcp)
{
    tcp->is_started = true;
    for (size_t i = 0; i < tcp->listener_count; i++)
        if (tcp->listeners[i].is_waiting)
            accepted((uv_stream_t *)&tcp->listeners[i].handle, 0);
}

static void connected(uv_connect_t *request, int status)
{
    struct tcp_stream *stream = request->data;
    if (is_dropped(stream))
        return;
    int descriptor;
    if (status == UV_ECONNREFUSED && uv_fileno((uv_handle_t *)&stream->handle, &descriptor) == 0 &&
        socket_was_reset(descriptor))
        stream->end = EVENT_END_REFUSED;
    if (status < 0)
        fail_stream(stream);
    else
        start_stream(stream);
}

// If this node listens on a specific address rather than a wildcard, binds the outgoing stream to it, so that
// peers see a consistent source address.
static int bind_source(const struct tcp *tcp, struct tcp_stream *stream)
{
    for (size_t i = 0; i < tcp->listener_count; i++) {
        struct address source = tcp->listeners[i].address;
        struct sockaddr_storage system;
        if (tcp->listeners[i].is_closed || source.ip_size != stream->peer.ip_size ||
            socket_is_wildcard(&source))
            continue;
        source.port = 0;
        socket_from_address(&source, &system);
        return uv_tcp_bind(&stream->handle, (const struct sockaddr *)&system, 0);
    }
    return 0;
}

void tcp_connect(struct tcp *tcp, uint64_t id, const struct address *to)
{
    struct sockaddr_storage system;
    assert(id % 2 == 1 && !tree_find(&tcp->streams, &id));
    struct tcp_stream *stream = add_stream(tcp, id);
    stream->peer = *to;
    set_deadline(stream, clock_now_ms() + TCP_CONNECT_MS);
    socket_from_address(to, &system);
    bool has_slot = tcp->streams.count <= tcp->stream_count_max;
    if (!has_slot || bind_source(tcp, stream) ||
        uv_tcp_connect(&stream->connect, &stream->handle, (const struct sockaddr *)&system, connected))
        uv_idle_start(&stream->idle, fail_later);
}

// Emits EVENT_STREAM_DRAINED. Call only from event loop callbacks.
static void notify_drained(struct tcp_stream *stream)
{
    struct event event = event_of(stream, EVENT_STREAM_DRAINED);
    stream->unread_size = 0;
    feed_event(stream->tcp->feed, &event);
}

static void on_written(uv_write_t *request, int status)
{
    struct tcp_stream *stream = request->handle->data;
    struct stream_write *write = CONTAINER_OF(request, struct stream_write, request);
    stream->queued_count -= write->is_queued;
    free(write);
    if (is_dropped(stream))
        return;
    if (status < 0) {
        // The first write that fails gets EPIPE only if a FIN came before the reset.
        stream->end = status == UV_EPIPE ? EVENT_END_HUNG_UP : EVENT_END_BROKEN;
        fail_stream(stream);
        return;
    }
    if (stream->state == OPEN && stream->unread_size >= LIMIT_STREAM_BURST_SIZE &&
        !uv_stream_get_write_queue_size((uv_stream_t *)&stream->handle))
        notify_drained(stream);
}

static void pace(uv_timer_t *timer)
{
    struct tcp_stream *stream = CONTAINER_OF(timer, struct tcp_stream, pacing_timer);
    int descriptor;
    if (uv_fileno((uv_handle_t *)&stream->handle, &descriptor) ||
        !tcp_pacing_step(&stream->pacing, descriptor))
        uv_timer_stop(timer);
}

void tcp_send(struct tcp *tcp, uint64_t id, struct bytes data)
{
    struct tcp_stream *stream = tree_find(&tcp->streams, &id);
    if (!stream || stream->state == FINISHING || uv_is_active((uv_handle_t *)&stream->idle))
        return;
    uv_stream_t *handle = (uv_stream_t *)&stream->handle;
    const size_t queued_size = uv_stream_get_write_queue_size(handle);
    if (queued_size > TCP_QUEUE_SIZE_MAX || stream->queued_count >= TCP_QUEUE_COUNT_MAX) {
        uv_idle_start(&stream->idle, fail_later);
        return;
    }
    if ((data.size >= PACED_SIZE_MIN || stream->pacing.limit) &&
        !uv_is_active((uv_handle_t *)&stream->pacing_timer))
        uv_timer_start(&stream->pacing_timer, pace, TCP_PACING_MS, TCP_PACING_MS);
    stream->unread_size += data.size;
    struct stream_write *write = base_resize(NULL, 1, sizeof *write + data.size);
    write->is_queued = queued_size > 0;
    memcpy(write->data, data.data, data.size);
    uv_buf_t part = uv_buf_init((char *)write->data, (unsigned)data.size);
    if (uv_write(&write->request, handle, &part, 1, on_written)) {
        free(write);
        uv_idle_start(&stream->idle, fail_later);
    } else {
        stream->queued_count += write->is_queued;
    }
}

void tcp_pause(struct tcp *tcp, uint64_t id, bool is_paused)
{
    struct tcp_stream *stream = tree_find(&tcp->streams, &id);
    if (!stream || stream->state != OPEN)
        return;
    if (is_paused)
        uv_read_stop((uv_stream_t *)&stream->handle);
    else // fails only for a stream whose end has been read, which is reported anyway
        (void)uv_read_start((uv_stream_t *)&stream->handle, on_alloc, on_read);
}

static void finished(uv_shutdown_t *request, int status)
{
    (void)status;
    drop(request->data);
}

void tcp_finish(struct tcp *tcp, uint64_t id)
{
    struct tcp_stream *stream = tree_find(&tcp->streams, &id);
    if (!stream || stream->state == FINISHING)
        return;
    bool is_open = stream->state == OPEN && !uv_is_active((uv_handle_t *)&stream->idle);
    stream->state = FINISHING;
    set_deadline(stream, clock_now_ms() + TCP_CLOSE_MS);
    if (!is_open || uv_shutdown(&stream->shutdown, (uv_stream_t *)&stream->handle, finished))
        drop(stream);
}

void tcp_tick(struct tcp *tcp, uint64_t now_ms)
{
    for (struct tree_node *node = tree_find_first(&tcp->timed); node;) {
        struct tcp_stream *stream = CONTAINER_OF(node, struct tcp_stream, timed);
        if (now_ms >= stream->deadline_ms)
            uv_idle_start(&stream->idle, fail_later);
        node = tree_find_after(&tcp->timed, &stream->id);
    }
}

void tcp_close(struct tcp *tcp)
{
    while (tcp->streams.count)
        drop(tree_find_first(&tcp->streams));
    for (size_t i = 0; i < tcp->listener_count; i++)
        if (!tcp->listeners[i].is_closed)
            uv_close((uv_handle_t *)&tcp->listeners[i].handle, NULL);
    tcp->listener_count = 0;
    free(tcp->read_buffer);
    tcp->read_buffer = NULL;
}
