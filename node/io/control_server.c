#include "node/io/control_server.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/background_close.h"
#include "node/os/process_log.h"
#include "proto/base/sorted_array.h"

enum { FRAME_HEADER_SIZE = 4, READ_SIZE = 4096 };

// Limit on unsent events per subscriber. Event streams are endless, so a client that falls this far behind is
// disconnected and must subscribe again.
enum { WATCHER_QUEUE_SIZE_MAX = 2 * 1024 * 1024 };
// A client with more unread bytes is behind, and its next request waits. Only a guest whose other connections
// together have at most GUEST_QUEUE_SIZE_MAX unread may fall behind.
enum { BEHIND_SIZE = 1024 * 1024, GUEST_QUEUE_SIZE_MAX = 32 * 1024 * 1024 };

struct control_client {
    struct control_client *next;
    struct control_server *server;
    uint64_t id;
    uv_pipe_t pipe;
    uv_idle_t idle;      // dispatches input that arrived while the previous request was being handled
    struct buffer input; // unparsed input; at most one frame plus one read
    uv_write_t write;
    struct buffer writing; // frames passed to uv_write
    // Frames queued while a write is in progress; they are sent together in the next write
    struct buffer output;
    struct buffer grants; // of a helper of the runner, otherwise empty
    bool is_guest, is_watching;
    bool is_command;       // a job's command has the grants
    uid_t user;            // of a guest on the socket
    bool is_over_share;    // the guest is being dropped because of GUEST_QUEUE_SIZE_MAX
    bool is_busy;          // the core is processing a request from this client
    bool is_submitting;    // the core has not yet returned from the event of that request
    bool has_request;      // the core has received at least one request from this client
    size_t undrained_size; // bytes sent since the last EVENT_CONTROL_DRAINED
};

static void client_free(uv_handle_t *idle)
{
    struct control_client *client = idle->data;
    buffer_deinit(&client->input);
    buffer_deinit(&client->grants);
    buffer_deinit(&client->writing);
    buffer_deinit(&client->output);
    free(client);
}

// Closes the idle handle once the pipe is closed. The idle handle's close callback then frees the client.
static void pipe_closed(uv_handle_t *handle)
{
    struct control_client *client = handle->data;
    uv_close((uv_handle_t *)&client->idle, client_free);
}

static bool is_dropped(const struct control_client *client)
{
    return uv_is_closing((const uv_handle_t *)&client->pipe);
}

static size_t unread_size(const struct control_client *client)
{
    return client->writing.size + client->output.size;
}

static int descriptor_of(const struct control_client *client)
{
    int descriptor = -1;
    (void)uv_fileno((const uv_handle_t *)&client->pipe, &descriptor);
    return descriptor;
}

// Reads like read(2), but fails with EPERM if descriptors come with the data. Reading would close those, and
// their sender can make that take any time.
static ssize_t read_data_only(int descriptor, void *memory, size_t size)
{
    struct msghdr message = {.msg_iov = &(struct iovec){memory, size}, .msg_iovlen = 1};
    const ssize_t found = recvmsg(descriptor, &message, MSG_PEEK | MSG_DONTWAIT);
    if (found <= 0)
        return found;
    errno = EPERM;
    return message.msg_flags & MSG_CTRUNC ? -1 : read(descriptor, memory, (size_t)found);
}

// Closing a socket also closes the descriptors in its unread data, so that is left to a thread.
static void close_pipe(struct control_client *client)
{
    const int descriptor = descriptor_of(client);
    (void)shutdown(descriptor, SHUT_RD);
    const bool has_unread = recv(descriptor, &(char){0}, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
    const int last_reference = has_unread ? fcntl(descriptor, F_DUPFD_CLOEXEC, 0) : -1;
    uv_close((uv_handle_t *)&client->pipe, pipe_closed);
    background_close(last_reference);
}

// Keeps a read from skipping an out-of-band byte, which would close the descriptors that came with it.
static void read_in_order(const struct control_client *client)
{
    (void)!setsockopt(descriptor_of(client), SOL_SOCKET, SO_OOBINLINE, &(int){1}, sizeof(int));
}

// Unlinks the client and starts closing it, without notifying the core.
static void drop(struct control_client *client)
{
    if (is_dropped(client))
        return;
    struct control_client **link = &client->server->clients;
    while (*link != client)
        link = &(*link)->next;
    *link = client->next;
    client->server->client_count -= !client->grants.size;
    uv_idle_stop(&client->idle);
    close_pipe(client);
}

// Drops the client and notifies the core. Call only from event loop callbacks.
static void disconnect(struct control_client *client)
{
    struct feed *feed = client->server->feed;
    struct event event = {.kind = EVENT_CONTROL_CLOSED, .is.control.client = client->id};
    event.is.control.dropped_guest = client->is_over_share ? client->user : 0;
    bool has_request = client->has_request;
    drop(client);
    if (has_request)
        feed_event(feed, &event);
}

static void disconnect_later(uv_idle_t *idle)
{
    disconnect(idle->data);
}

static void refuse_guest(struct control_client *client)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    const struct control_reply reply = {.kind = CONTROL_REPLY_END,
                                        .last = true,
                                        .exit_status = 1,
                                        .text =
                                            "permission denied: no operator key signs this request, so it "
                                            "needs the node's key; run it as root or as the agent's user"};
    control_reply_encode(&reply, &encoded);
    client->is_busy = true;
    control_server_reply(client->server, client->id, buffer_view(&encoded), true);
}

static bool has_grant(const struct control_client *client, const char *job, const struct content_ref *content)
{
    const struct hash grant = frame_grant(job, content);
    return memmem(client->grants.data, client->grants.size, &grant, HASH_SIZE);
}

static bool is_granted(const struct control_client *client, const struct control_request *request)
{
    if (request->kind != CONTROL_CONTENT || request->action == CONTROL_CONTENT_REPLICATE ||
        request->action > CONTROL_CONTENT_READ)
        return false;
    const bool may_read = has_grant(client, request->job, &request->content) ||
                          has_grant(client, request->job, &(struct content_ref){0});
    const bool may_add = has_grant(client, request->job, NULL);
    if (request->action == CONTROL_CONTENT_FETCH)
        return may_read || may_add;
    return request->action == CONTROL_CONTENT_READ ? may_read : may_add;
}

// A guest may also read a job's signed history, with which `retry` checks what it signs.
static bool is_open_to_guests(const struct control_request *request)
{
    return control_is_unprivileged(request->kind) ||
           (request->kind == CONTROL_BACKUP && request->job[0] && !request->run[0]);
}

static void submit_request(struct control_client *client, struct bytes message)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct event event = {.kind = EVENT_CONTROL, .is.control.client = client->id};
    if (control_request_decode(message, &arena, &event.is.control.request) ||
        (client->grants.size && !is_granted(client, &event.is.control.request))) {
        disconnect(client);
    } else if (client->is_guest && !is_open_to_guests(&event.is.control.request)) {
        refuse_guest(client);
    } else {
        client->is_busy = client->has_request = true;
        client->is_watching = event.is.control.request.kind == CONTROL_WATCH;
        client->undrained_size = 0;
        event.is.control.request.guest = client->is_guest ? client->user : 0;
        event.is.control.request.is_of_command = client->is_command;
        if (event.is.control.request.guest || client->grants.size) // it could use up the share of any key
            event.is.control.request.payer = (struct node_id){{0}};
        client->is_submitting = true;
        feed_event(client->server->feed, &event);
        client->is_submitting = false;
    }
}

// Dispatches the next complete request, unless one is still in flight or the client is behind.
static void dispatch_next(struct control_client *client)
{
    if (client->is_busy || uv_is_active((uv_handle_t *)&client->idle) || is_dropped(client) ||
        client->input.size < FRAME_HEADER_SIZE || unread_size(client) > BEHIND_SIZE)
        return;
    size_t size = reader_u32(&(struct reader){.rest = buffer_view(&client->input)});
    if (size > LIMIT_CONTROL_FRAME_SIZE_MAX) {
        disconnect(client);
        return;
    }
    if (client->input.size - FRAME_HEADER_SIZE < size)
        return;
    // Take the buffer away first: the client may be dropped while the core replies.
    CLEANUP(buffer_deinit) struct buffer frames = client->input;
    client->input = (struct buffer){0};
    buffer_add(&client->input, frames.data + FRAME_HEADER_SIZE + size,
               frames.size - FRAME_HEADER_SIZE - size);
    submit_request(client, bytes_of(frames.data + FRAME_HEADER_SIZE, size));
}

// Offers libuv no memory, so that it leaves the reading to on_readable().
static void on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *ret_memory)
{
    (void)handle;
    (void)wanted;
    *ret_memory = uv_buf_init(NULL, 0);
}

static void on_readable(uv_stream_t *stream, ssize_t status, const uv_buf_t *memory)
{
    struct control_client *client = stream->data;
    struct buffer *input = &client->input;
    const size_t end = FRAME_HEADER_SIZE + MIN_OF(reader_u32(&(struct reader){.rest = buffer_view(input)}),
                                                  (uint32_t)LIMIT_CONTROL_FRAME_SIZE_MAX);
    const size_t wanted =
        end > input->size + READ_SIZE ? end - input->size : READ_SIZE; // a large frame is read at once
    (void)memory;
    GROW(input->data, input->size + wanted, input->capacity);
    const ssize_t size =
        status == UV_ENOBUFS ? read_data_only(descriptor_of(client), input->data + input->size, wanted) : 0;
    if (size < 0 && errno == EAGAIN)
        return;
    if (size <= 0) {
        client->server->refused += size < 0 && errno == EPERM;
        disconnect(client);
        return;
    }
    input->size += (size_t)size;
    dispatch_next(client);
    if (!is_dropped(client) && client->input.size > FRAME_HEADER_SIZE + LIMIT_CONTROL_FRAME_SIZE_MAX)
        uv_read_stop(stream);
}

// Starts reading from the client. Reading continues while a request is being handled, so that a disconnect is
// detected.
static void start_reading(struct control_client *client)
{
    uv_read_start((uv_stream_t *)&client->pipe, on_alloc, on_readable);
}

static void dispatch_later(uv_idle_t *idle)
{
    struct control_client *client = idle->data;
    uv_idle_stop(idle);
    dispatch_next(client);
    if (!is_dropped(client) && client->input.size <= FRAME_HEADER_SIZE + LIMIT_CONTROL_FRAME_SIZE_MAX)
        start_reading(client);
}

// Guests share half of the connections. A further quarter serves users that hold only a few, so that one
// member of the group cannot lock the others out.
static bool has_room_for_guest(const struct control_client *guest)
{
    enum { FEW_COUNT = 4 };
    size_t count = 0, own_count = 0;
    for (const struct control_client *client = guest->server->clients; client; client = client->next) {
        count += client->is_guest;
        own_count += client->user == guest->user;
    }
    return count <= LIMIT_CONTROL_CLIENT_COUNT_MAX / 4 * (own_count <= FEW_COUNT ? 3 : 2);
}

static bool authorize(struct control_client *client)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    read_in_order(client);
    if (getsockopt(descriptor_of(client), SOL_SOCKET, SO_PEERCRED, &peer, &size))
        return false;
    client->user = peer.uid;
    client->is_guest = peer.uid != 0 && peer.uid != client->server->owner;
    return !client->is_guest || (client->server->has_guests && has_room_for_guest(client));
}

// Returns true if there are too many clients. Warns only when the limit is first exceeded, so that repeated
// connections cannot flood the log.
static bool is_crowded(struct control_server *server)
{
    bool was_crowded = server->is_crowded;
    server->is_crowded = server->client_count > LIMIT_CONTROL_CLIENT_COUNT_MAX;
    if (server->is_crowded && !was_crowded)
        process_log(EFFECT_WARNING,
                    "more than %d clients are connected to this agent; refusing new connections",
                    LIMIT_CONTROL_CLIENT_COUNT_MAX);
    return server->is_crowded;
}

static struct control_client *client_new(struct control_server *server)
{
    struct control_client *client = base_alloc(1, sizeof *client);
    client->server = server;
    client->id = ++server->last_id;
    client->next = server->clients;
    server->clients = client;
    server->client_count++;
    uv_pipe_init(server->loop, &client->pipe, 0);
    uv_idle_init(server->loop, &client->idle);
    client->pipe.data = client->idle.data = client;
    return client;
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct control_server *server = listener->data;
    if (status < 0)
        return;
    // Until the server is started, leave the connection unaccepted. libuv reports no further connections
    // until uv_accept is called.
    server->is_waiting = !server->is_started;
    if (server->is_waiting)
        return;
    struct control_client *client = client_new(server);
    if (uv_accept(listener, (uv_stream_t *)&client->pipe) || !authorize(client) || is_crowded(server)) {
        server->refused++;
        drop(client);
        return;
    }
    start_reading(client);
}

void control_server_adopt(struct control_server *server, int socket)
{
    struct control_client *client = client_new(server);
    client->is_guest = true;
    bool is_open = uv_pipe_open(&client->pipe, socket) == 0;
    if (!is_open)
        close(socket);
    if (is_open && !is_crowded(server))
        start_reading(client);
    else
        drop(client);
}

void control_server_adopt_helper(struct control_server *server, int socket, struct bytes grants,
                                 bool is_command)
{
    if (!server->is_open) {
        close(socket);
        return;
    }
    assert(grants.size);
    struct control_client *client = client_new(server);
    server->client_count--;
    client->is_command = is_command;
    buffer_add(&client->grants, grants.data, grants.size);
    if (uv_pipe_open(&client->pipe, socket) == 0) {
        read_in_order(client);
        if (server->is_started)
            start_reading(client);
    } else {
        close(socket);
        drop(client);
    }
}

int control_server_open(struct control_server *server, uv_loop_t *loop, struct feed *feed, int descriptor,
                        uid_t owner)
{
    *server = (struct control_server){
        .loop = loop, .feed = feed, .owner = owner, .queue_size_max = CONTROL_SERVER_QUEUE_SIZE_MAX};
    int result = uv_pipe_init(loop, &server->listener, 0);
    if (result)
        return result;
    server->listener.data = server;
    server->is_open = true;
    result = uv_pipe_open(&server->listener, descriptor);
    if (!result)
        result = uv_listen((uv_stream_t *)&server->listener, LIMIT_CONTROL_CLIENT_COUNT_MAX, on_connection);
    if (result)
        control_server_close(server);
    return result;
}

void control_server_start(struct control_server *server)
{
    server->is_started = true;
    for (struct control_client *client = server->clients; client; client = client->next)
        start_reading(client);
    if (server->is_waiting)
        on_connection((uv_stream_t *)&server->listener, 0);
}

static void notify_drained(struct control_client *client)
{
    struct event event = {.kind = EVENT_CONTROL_DRAINED, .is.control.client = client->id};
    if (!client->is_busy || client->undrained_size < CONTROL_SERVER_PIECE_SIZE)
        return;
    client->undrained_size = 0;
    feed_event(client->server->feed, &event);
}

static void write_output(struct control_client *client);

static void on_written(uv_write_t *request, int status)
{
    struct control_client *client = request->handle->data;
    buffer_deinit(&client->writing);
    if (is_dropped(client))
        return;
    if (status < 0) {
        disconnect(client);
        return;
    }
    if (client->output.size)
        write_output(client);
    else
        notify_drained(client);
    if (!client->is_busy && client->input.size && !is_dropped(client))
        uv_idle_start(&client->idle, dispatch_later); // does nothing if a disconnection is pending
}

static void write_output(struct control_client *client)
{
    client->writing = client->output;
    client->output = (struct buffer){0};
    uv_buf_t part = uv_buf_init((char *)client->writing.data, (unsigned)client->writing.size);
    if (uv_write(&client->write, (uv_stream_t *)&client->pipe, &part, 1, on_written))
        uv_idle_start(&client->idle, disconnect_later);
}

static struct control_client *find(const struct control_server *server, uint64_t id)
{
    struct control_client *client = server->clients;
    while (client && client->id != id)
        client = client->next;
    return client;
}

// Returns true if the client may have `size` more bytes unread.
static bool may_queue(struct control_client *client, size_t size)
{
    size_t other_size = 0;
    size += uv_stream_get_write_queue_size((const uv_stream_t *)&client->pipe) + client->output.size;
    if (size <= BEHIND_SIZE)
        return true;
    for (const struct control_client *other = client->server->clients; other; other = other->next)
        if (other != client && other->user == client->user)
            other_size += unread_size(other);
    client->is_over_share = client->is_guest && client->user && other_size > GUEST_QUEUE_SIZE_MAX;
    if (client->is_over_share)
        return false;
    // What the core sends at once is a copy of its state. A limit on that would let a key that has filled the
    // state prevent its own revocation.
    return client->is_watching ? size <= WATCHER_QUEUE_SIZE_MAX
                               : client->is_submitting || size <= client->server->queue_size_max;
}

static void send_frame(struct control_client *client, struct bytes message)
{
    const size_t size = FRAME_HEADER_SIZE + message.size;
    if (!may_queue(client, size)) {
        uv_idle_start(&client->idle, disconnect_later);
        return;
    }
    client->undrained_size += size;
    buffer_add_blob(&client->output, message);
    if (!client->writing.size)
        write_output(client);
}

void control_server_reply(struct control_server *server, uint64_t id, struct bytes message, bool last)
{
    struct control_client *client = find(server, id);
    if (!client || uv_is_active((uv_handle_t *)&client->idle))
        return;
    if (message.size > LIMIT_CONTROL_FRAME_SIZE_MAX) {
        process_log(EFFECT_ERROR,
                    "a reply of %zu bytes exceeds the frame size limit; disconnecting the client",
                    message.size);
        uv_idle_start(&client->idle, disconnect_later);
        return;
    }
    send_frame(client, message);
    if (!last || uv_is_active((uv_handle_t *)&client->idle))
        return;
    client->is_busy = false;
    uv_idle_start(&client->idle, dispatch_later);
}

bool control_server_is_flushed(const struct control_server *server)
{
    for (const struct control_client *client = server->clients; client; client = client->next)
        if (client->writing.size)
            return false;
    return true;
}

void control_server_close(struct control_server *server)
{
    if (!server->is_open)
        return;
    server->is_open = false;
    while (server->clients)
        drop(server->clients);
    uv_close((uv_handle_t *)&server->listener, NULL);
}
