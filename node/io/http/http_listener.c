// http_listener.c - the part of the HTTP server that accepts connections and ends overdue ones.
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "node/io/http/http_client.h"
#include "node/os/socket_address.h"

enum { BACKLOG = 1024, SWEEP_MS = 1000 };

// How long a client of a patient server may be idle before it has to give way, without and with
// authentication
enum { UNTRUSTED_IDLE_MS = 100, TRUSTED_IDLE_MS = 1000 };

// Maximum number of connections accepted at a time. Before version 1.45, libuv keeps accepting as long as
// connections arrive, which starves existing clients.
enum { ACCEPT_COUNT_MAX = 16 }; // per loop iteration

static bool is_overdue(struct http_client *client)
{
    size_t queued_size = uv_stream_get_write_queue_size((uv_stream_t *)&client->tcp);
    if (queued_size != client->queued_size)
        client->progress_ms = uv_now(client->tcp.loop);
    client->queued_size = queued_size;
    if (http_unsent_size(client))
        return uv_now(client->tcp.loop) >= client->progress_ms + HTTP_STALL_MS;
    return client->state != HTTP_ANSWERING && !client->is_paused &&
           uv_now(client->tcp.loop) >= client->deadline_ms;
}

static bool has_unread_input(const struct http_client *client)
{
    int socket = -1;
    (void)uv_fileno((const uv_handle_t *)&client->tcp, &socket);
    return recv(socket, &(char){0}, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
}

// Returns true if the client's time to send more has ended at `end_ms`. Each such grace period caps the
// connections that the port accepts in a second, so a flood ends them all, except what an upload has earned.
static bool has_had_time(const struct http_client *client, uint64_t end_ms)
{
    if (client->http->is_flooded && !http_unsent_size(client))
        end_ms = client->has_head ? client->earned_ms : 0;
    return uv_now(client->tcp.loop) >= end_ms;
}

// Returns true if closing the connection would interrupt no valid request. Until its headers are complete, a
// request is charged to no share, and so cannot keep others waiting.
static bool is_idle(const struct http_client *client)
{
    const bool has_request = client->http->is_draining ? client->has_begun : client->has_head;
    if (!has_had_time(client, client->idle_ms + (client->is_trusted ? TRUSTED_IDLE_MS : UNTRUSTED_IDLE_MS)) ||
        (client->is_trusted && has_request))
        return false;
    return client->state == HTTP_CLOSING || !has_unread_input(client);
}

static void drop_idle_clients(struct http *http)
{
    for (struct http_client *client = http->clients; client; client = client->next)
        if (is_idle(client))
            http_drop(client);
}

static void sweep(uv_timer_t *timer)
{
    struct http *http = timer->data;
    for (struct http_client *client = http->clients; client; client = client->next)
        if (is_overdue(client))
            http_drop(client);
    if (http->has_connection) {
        drop_idle_clients(http);
        http_defer(http); // an upload may have become slow
    }
    if (!http->clients)
        uv_timer_stop(timer);
}

static void evict_oldest_untrusted(struct http *http)
{
    // Evict the oldest unauthenticated client. If all older clients are authenticated, that is the one just
    // accepted.
    struct http_client *oldest = http->clients;
    for (struct http_client *client = oldest; client; client = client->next)
        oldest = client->is_trusted ? oldest : client;
    http_drop(oldest);
}

static void accept_client(struct http *http)
{
    uv_stream_t *listener = (uv_stream_t *)&http->listener;
    struct http_client *client = base_alloc(1, sizeof *client);
    *client = (struct http_client){.next = http->clients,
                                   .http = http,
                                   .deadline_ms = uv_now(listener->loop) + HTTP_REQUEST_MS,
                                   .idle_ms = uv_now(listener->loop)};
    http->has_connection = false;
    http->clients = client;
    http->client_count++;
    uv_tcp_init(listener->loop, &client->tcp);
    client->tcp.data = client;
    if (uv_accept(listener, (uv_stream_t *)&client->tcp) || http_start_reading(client))
        http_drop(client);
    else
        uv_tcp_nodelay(&client->tcp, 1);
    if (http->client_count > http->client_count_max && !http->refuse_body)
        evict_oldest_untrusted(http);
    if (!uv_is_active((uv_handle_t *)&http->sweep))
        uv_timer_start(&http->sweep, sweep, SWEEP_MS, SWEEP_MS);
}

bool http_charge(struct http_client *client, const struct node_id *share, bool is_limited)
{
    const struct http *http = client->http;
    size_t charged_count = 0, own_count = 0;
    for (const struct http_client *other = client->http->clients; other; other = other->next) {
        if (other == client || !other->is_trusted || !other->has_limited_share)
            continue;
        charged_count += other->charge_count;
        own_count += node_id_equal(&other->share, share) ? other->charge_count : 0;
    }
    client->share = *share;
    client->has_limited_share = is_limited;
    client->charge_count = 1;
    if (http->refuse_body)
        return !is_limited || !http->is_shared || !own_count ||
               own_count + charged_count < http->client_count_max;
    client->charge_count +=
        (size_t)MIN_OF(client->parser.content_length, (uint64_t)http->body_size_max) / HTTP_CHARGE_BYTES;
    return !is_limited || !own_count || own_count + charged_count < HTTP_CHARGE_COUNT_MAX;
}

struct holder { // a client that holds a part of a full buffer
    struct http_client *client;
    enum { HOLDER_STRANGER, HOLDER_SHARE, HOLDER_TRUSTED } class; // the first ones are evicted first
    struct node_id share;
    size_t size, age; // bytes; and its place among the clients, from the newest
};

// On a patient server all shares are equal. The clients without a complete head form one more there, because
// they may be honest senders.
static struct holder holder_of(struct http_client *client, size_t size, size_t age)
{
    struct holder holder = {client, HOLDER_SHARE, .size = size, .age = age};
    const bool is_patient = client->http->refuse_body;
    if (is_patient ? client->has_head && client->is_trusted : client->is_trusted && client->has_limited_share)
        holder.share = client->share;
    else if (!is_patient)
        holder.class = client->is_trusted ? HOLDER_TRUSTED : HOLDER_STRANGER;
    return holder;
}

// Orders by class and share, and then the longest stalled first.
static int compare_holders(const void *left, const void *right)
{
    const struct holder *a = left, *b = right;
    const int by_share = memcmp(&a->share, &b->share, sizeof a->share);
    if (a->class != b->class || by_share)
        return a->class != b->class ? (int)a->class - (int)b->class : by_share;
    if (a->client->progress_ms != b->client->progress_ms)
        return a->client->progress_ms < b->client->progress_ms ? -1 : 1;
    return (a->age < b->age) - (a->age > b->age);
}

// Takes the share that holds most. Within it, many slow readers could force out a well-behaved client if the
// size decided, so the client that has been stalled longest goes.
void http_evict(struct http *http, size_t (*held_size)(const struct http_client *client))
{
    AUTO_FREE struct holder *holders = base_alloc(http->client_count, sizeof *holders);
    size_t count = 0, chosen = 0, size_max = 0;
    for (struct http_client *client = http->clients; client; client = client->next) {
        holders[count] = holder_of(client, held_size(client), count);
        count += holders[count].size > 0;
    }
    assert(count);
    qsort(holders, count, sizeof *holders, compare_holders);
    for (size_t i = 0, first = 0, size = 0; i < count && holders[i].class == holders[0].class; i++) {
        const bool is_first = !node_id_equal(&holders[i].share, &holders[first].share);
        first = is_first ? i : first;
        size = (is_first ? 0 : size) + holders[i].size;
        chosen = size > size_max ? first : chosen;
        size_max = MAX_OF(size, size_max);
    }
    http_drop(holders[chosen].client);
}

// Connections without a request form a share of their own, so that a stranger's displace no upload.
static bool is_same_share(const struct http_client *a, const struct http_client *b)
{
    return a->has_head == b->has_head && (!a->has_head || node_id_equal(&a->share, &b->share));
}

// Returns the newest client of the share that holds the most connections, or NULL if there are none.
static struct http_client *find_largest_share(const struct http *http)
{
    struct http_client *largest = NULL;
    size_t count_max = 0;
    for (struct http_client *client = http->clients; client; client = client->next) {
        if (largest && is_same_share(client, largest))
            continue;
        size_t count = 0;
        for (const struct http_client *other = client; other; other = other->next)
            count += is_same_share(client, other);
        largest = count > count_max ? client : largest;
        count_max = MAX_OF(count, count_max);
    }
    return largest;
}

static bool is_slow(const struct http_client *client)
{
    if (client->is_postponed)
        return has_had_time(client, client->slow_ms);
    return client->state == HTTP_READING && client->has_head && !client->is_paused &&
           has_had_time(client, client->slow_ms) && !has_unread_input(client);
}

static bool waits_for_memory(const struct http_client *client)
{
    return client->is_paused && client->state == HTTP_READING && client->body_usage;
}

static struct http_client *find_favoured(const struct http *http, const struct node_id *share)
{
    for (size_t i = 0; i < HTTP_FAVOURED_COUNT; i++)
        if (http->favoured[i] && node_id_equal(&http->favoured[i]->share, share))
            return http->favoured[i];
    return NULL;
}

// An upload that waits for memory is as slow as the favoured one of its share. That one goes last, because
// its successor would take seconds to prove slow.
static void drop_one_slow_upload(struct http *http)
{
    struct http_client *largest = find_largest_share(http);
    struct http_client *favoured = largest && largest->has_head ? find_favoured(http, &largest->share) : NULL;
    const bool is_stuck = favoured && is_slow(favoured);
    for (struct http_client *client = largest; client; client = client->next)
        if (client != favoured && is_same_share(client, largest) &&
            (waits_for_memory(client) ? is_stuck : is_slow(client))) {
            http_drop_slow(client);
            return;
        }
    if (is_stuck)
        http_drop_slow(favoured);
}

static void drop_oldest_idle(struct http *http)
{
    const struct http_client *largest = find_largest_share(http);
    struct http_client *oldest = NULL;
    for (struct http_client *client = largest->has_head ? NULL : http->clients; client; client = client->next)
        if (!client->has_head && (!oldest || client->idle_ms <= oldest->idle_ms) && is_idle(client))
            oldest = client;
    if (oldest)
        http_drop(oldest);
}

// For a listening socket, Linux reports the length and the limit of its queue in these two fields.
static bool has_long_queue(const struct http *http)
{
    struct tcp_info info;
    int socket = -1;
    (void)uv_fileno((const uv_handle_t *)&http->listener, &socket);
    return getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) == 0 &&
           info.tcpi_unacked > info.tcpi_sacked / 2;
}

static void accept_if_room(struct http *http)
{
    http->is_flooded =
        http->refuse_body && http->client_count >= http->client_count_max && has_long_queue(http);
    if (http->is_flooded)
        drop_oldest_idle(http);
    if (http->is_shared && http->client_count >= http->client_count_max)
        drop_one_slow_upload(http);
    http->is_flooded = false;
    if (!http->refuse_body || http->client_count < http->client_count_max)
        accept_client(http);
    else if (uv_timer_get_due_in(&http->sweep) > UNTRUSTED_IDLE_MS)
        uv_timer_start(&http->sweep, sweep, UNTRUSTED_IDLE_MS, SWEEP_MS);
}

// Returns the oldest client that waits for memory while no body of its share is favoured, or NULL.
static struct http_client *find_oldest_paused(const struct http *http)
{
    struct http_client *oldest = NULL;
    for (struct http_client *client = http->clients; client; client = client->next)
        if (waits_for_memory(client) && !find_favoured(http, &client->share))
            oldest = client;
    return oldest;
}

static void choose_favoured(struct http *http)
{
    for (size_t i = 0; i < HTTP_FAVOURED_COUNT; i++) {
        if (http->favoured[i])
            continue;
        http->favoured[i] = find_oldest_paused(http);
        if (!http->favoured[i])
            return;
        http->favoured[i]->favour = &http->favoured[i];
    }
}

static void run_deferred(uv_idle_t *idle)
{
    struct http *http = idle->data;
    uv_idle_stop(idle);
    choose_favoured(http);
    if (http->has_connection)
        accept_if_room(http);
    http->accept_count = 0;
    // The `next` pointer of a client dropped in this loop stays valid until its close callback.
    for (struct http_client *client = http->clients; client; client = client->next)
        if (client->input.size || client->is_paused)
            http_handle_input(client);
}

void http_defer(struct http *http)
{
    uv_idle_start(&http->idle, run_deferred);
}

// Accepts a connection, or defers it to the next loop iteration. libuv reports no further connection until
// then.
static void on_connection(uv_stream_t *listener, int status)
{
    struct http *http = listener->data;
    if (status < 0)
        return;
    http_defer(http);
    http->has_connection = true;
    if (++http->accept_count <= ACCEPT_COUNT_MAX)
        accept_if_room(http);
}

int http_open(struct http *http, uv_loop_t *loop, const struct address *address)
{
    return http_adopt(http, loop, address, -1);
}

int http_adopt(struct http *http, uv_loop_t *loop, const struct address *address, int socket)
{
    struct sockaddr_storage system;
    struct rlimit files = {0};
    int size = sizeof system;
    (void)getrlimit(RLIMIT_NOFILE, &files);
    http->client_count_max = (size_t)MIN_OF(files.rlim_cur / 4, (rlim_t)HTTP_CLIENT_COUNT_MAX);
    http->body_size_max = HTTP_BODY_SIZE_MAX;
    http->bodies_size_max = HTTP_BODIES_SIZE_MAX;
    http->read_buffer = base_alloc(1, HTTP_READ_SIZE);
    uv_tcp_init(loop, &http->listener);
    uv_timer_init(loop, &http->sweep);
    uv_idle_init(loop, &http->idle);
    http->listener.data = http->sweep.data = http->idle.data = http;
    socket_from_address(address, &system);
    int result = socket >= 0 ? uv_tcp_open(&http->listener, socket)
                             : uv_tcp_bind(&http->listener, (struct sockaddr *)&system, 0);
    if (!result) // accepted sockets inherit this buffer size
        result = uv_send_buffer_size((uv_handle_t *)&http->listener, &(int){HTTP_KERNEL_UNTRUSTED_SIZE});
    // Lets the kernel keep a connection until it has data, so that its client does not look idle.
    if (http->refuse_body && uv_fileno((uv_handle_t *)&http->listener, &socket) == 0)
        (void)setsockopt(socket, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){HTTP_REQUEST_MS / 1000}, sizeof(int));
    if (!result)
        result = uv_listen((uv_stream_t *)&http->listener, BACKLOG, on_connection);
    if (!result)
        result = uv_tcp_getsockname(&http->listener, (struct sockaddr *)&system, &size);
    return result || socket_to_address((struct sockaddr *)&system, &http->address) ? result : UV_EINVAL;
}

bool http_is_receiving(const struct http *http)
{
    for (const struct http_client *client = http->clients; client; client = client->next)
        if (client->state == HTTP_READING && client->is_trusted && client->has_begun)
            return true;
    return false;
}

bool http_drain(struct http *http)
{
    if (http->has_connection)
        accept_client(http);
    if (!http->is_draining)
        uv_close((uv_handle_t *)&http->listener, NULL);
    http->is_draining = true;
    drop_idle_clients(http);
    return !http->clients;
}

void http_close(struct http *http)
{
    while (http->clients)
        http_drop(http->clients);
    if (!http->is_draining)
        uv_close((uv_handle_t *)&http->listener, NULL);
    uv_close((uv_handle_t *)&http->sweep, NULL);
    uv_close((uv_handle_t *)&http->idle, NULL);
    free(http->read_buffer);
    http->read_buffer = NULL;
}
