#include "node/io/http/webhook_thread.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/io/http/webhook_request.h"
#include "node/os/clock.h"
#include "node/os/held_ports.h"
#include "node/os/process_log.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "proto/base/rate_limiter.h"
#include "proto/base/sorted_array.h"

enum {
    NICE = 10,
    LISTENER_COUNT_MAX = WEBHOOK_PORT_COUNT_MAX,
    CLIENT_COUNT_MAX = 256,                // connections, divided among the open ports
    BODIES_SIZE_MAX = 8 * 1024 * 1024,     // divided likewise
    CALL_COUNT_MAX = 2 * CLIENT_COUNT_MAX, // a call outlives its connection if the port is closed
    RETRY_MS = 2000,                       // interval between attempts to open a port
    DRAIN_POLL_MS = 5,
    // A share must leave the thread alone for the processor time that it took; that of a restricted key, for
    // 3 times that.
    KEY_REST_FACTOR = 3,
    TURN_MS = 10,          // interval at which postponed requests are looked at
    BURST_US = 250 * 1000, // a share may take this much at once

    // The peers' ports use the pair in the other direction.
    HELD_READ_FD = CHILD_PORTS_WRITE_FD,
    HELD_WRITE_FD = CHILD_PORTS_READ_FD,
};
static_assert((int)LISTENER_COUNT_MAX <= (int)HELD_PORTS_COUNT_MAX, "all ports must be held");

#define FIRST_CLIENT (UINT64_C(1) << 62) // above the control server's ids, and below those within the core

struct listener {
    struct http http;
    struct webhook_thread *thread;
    enum { LISTENER_FREE, LISTENER_OPEN, LISTENER_CLOSING } state;
    uint16_t port;
    bool is_loopback;
    int error; // why the port could not be opened, or 0
};

struct call { // a delivery that waits for the core; its client id is FIRST_CLIENT plus its index
    enum { CALL_FREE, CALL_WAITING, CALL_ANSWERED } state;
    enum webhook_outcome outcome;
    struct http_client *client; // NULL after a disconnect; used by the listener thread only
};

struct endpoints {
    struct webhook_endpoint *items; // owned; sorted by job
    size_t count;
};

struct time_share {
    struct node_id id; // see share_of()
    struct rate_limiter limiter;
    uint64_t reading_ms; // spent on its requests; the limiter's clock stands still meanwhile
};

struct webhook_thread {
    // Main thread:
    struct feed *feed;
    uv_async_t wake_main;
    uv_thread_t id;
    bool is_started;
    uint64_t generation;
    // Listener thread:
    uv_loop_t loop;
    uv_async_t wake;
    uv_timer_t timer, turn;
    struct address host;
    struct endpoints endpoints;
    struct listener listeners[LISTENER_COUNT_MAX];
    struct http_watcher watcher;
    struct time_share *shares; // owned; one for each share that has had a request
    size_t share_count, share_capacity;
    // Both, under `mutex`:
    pthread_mutex_t mutex;
    struct endpoints update;        // replaces `endpoints` unless its items are NULL
    struct webhook_report *reports; // owned
    size_t report_count, report_capacity;
    struct call calls[CALL_COUNT_MAX];
    enum thread_state { THREAD_SERVING, THREAD_DRAINING, THREAD_DRAINED, THREAD_STOPPING } state;
    bool was_quiet; // no request was arriving when webhook_thread_is_receiving() asked
    bool is_asked;
};

// Queues a report for the core, and takes over its data. Equal refusals are merged, which bounds the queue.
static void send_report(struct webhook_thread *thread, const struct webhook_report *report)
{
    struct webhook_report *same = NULL;
    pthread_mutex_lock(&thread->mutex);
    for (size_t i = 0; report->kind == WEBHOOK_REFUSALS && !same && i < thread->report_count; i++)
        if (thread->reports[i].outcome == report->outcome && strcmp(thread->reports[i].job, report->job) == 0)
            same = &thread->reports[i];
    if (same)
        same->count += report->count;
    else
        *APPEND(thread->reports, thread->report_count, thread->report_capacity) = *report;
    pthread_mutex_unlock(&thread->mutex);
    uv_async_send(&thread->wake_main);
}

// ---- requests ----

static bool serves(const struct listener *listener, const struct webhook_endpoint *endpoint)
{
    return listener->port == endpoint->port && listener->is_loopback == endpoint->is_loopback;
}

static size_t count_served(const struct listener *listener, const struct endpoints *all)
{
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++)
        count += serves(listener, &all->items[i]);
    return count;
}

static struct listener *listener_of(struct http *http)
{
    return CONTAINER_OF(http, struct listener, http);
}

static void refuse(struct http *http, struct http_client *client, const struct webhook_endpoint *endpoint,
                   enum webhook_outcome outcome)
{
    struct webhook_report report = {.kind = WEBHOOK_REFUSALS, .outcome = outcome, .count = 1};
    memcpy(report.job, endpoint->job, sizeof report.job);
    send_report(listener_of(http)->thread, &report);
    webhook_respond(client, outcome);
}

static int by_job(const void *element, const void *job)
{
    return strcmp(((const struct webhook_endpoint *)element)->job, job);
}

// Returns the endpoint that the request may use, or responds and returns NULL. Only hashes are compared, so
// the time taken reveals nothing about the token.
static const struct webhook_endpoint *authenticate(struct http *http, struct http_client *client,
                                                   const struct http_request *request)
{
    const struct endpoints *all = &listener_of(http)->thread->endpoints;
    char job[NAME_JOB_SIZE];
    struct hash token;
    size_t at;
    if (!webhook_parse_path(request->path, job, &token) ||
        !sorted_find(SORTED(all->items, all->count, by_job), job, &at) ||
        !serves(listener_of(http), &all->items[at]))
        webhook_respond(client, WEBHOOK_WRONG_TOKEN);
    else if (!hash_equal(&token, &all->items[at].token))
        refuse(http, client, &all->items[at], WEBHOOK_WRONG_TOKEN);
    else if (strcmp(request->method, "POST") != 0 &&
             !(all->items[at].allows_get && strcmp(request->method, "GET") == 0))
        refuse(http, client, &all->items[at], WEBHOOK_WRONG_METHOD);
    else
        return &all->items[at];
    return NULL;
}

// Returns who pays for the connections and the processor time: the job, or its key if that is restricted.
// Such a key is refused beyond its share. Other requests wait instead, because most senders try only once.
static struct node_id share_of(const struct webhook_endpoint *endpoint)
{
    struct node_id share = endpoint->owner.id;
    if (endpoint->owner.class != SHARE_RESTRICTED)
        memcpy(&share, &endpoint->token, sizeof share);
    return share;
}

static bool admit(struct http *http, struct http_client *client, const struct http_request *request)
{
    const struct webhook_endpoint *endpoint = authenticate(http, client, request);
    if (!endpoint)
        return false;
    const struct node_id share = share_of(endpoint);
    if (!http_charge(client, &share, endpoint->owner.class == SHARE_RESTRICTED)) {
        refuse(http, client, endpoint, WEBHOOK_KEY_BUSY);
        return false;
    }
    http_trust(client);
    return true;
}

static void refuse_body(struct http *http, struct http_client *client, const struct http_request *request)
{
    const struct webhook_endpoint *endpoint = authenticate(http, client, request);
    if (endpoint)
        refuse(http, client, endpoint, WEBHOOK_BODY_TOO_LARGE);
}

static void refuse_slow(struct http *http, struct http_client *client, const struct http_request *request)
{
    const struct webhook_endpoint *endpoint = authenticate(http, client, request);
    if (endpoint)
        refuse(http, client, endpoint, WEBHOOK_KEY_BUSY);
}

// Returns the client id of a new call, or 0 if too many are waiting.
static uint64_t begin_call(struct webhook_thread *thread, struct http_client *client)
{
    size_t at = 0;
    pthread_mutex_lock(&thread->mutex);
    while (at < CALL_COUNT_MAX && thread->calls[at].state != CALL_FREE)
        at++;
    if (at < CALL_COUNT_MAX)
        thread->calls[at] = (struct call){CALL_WAITING, WEBHOOK_UNAVAILABLE, client};
    pthread_mutex_unlock(&thread->mutex);
    return at < CALL_COUNT_MAX ? FIRST_CLIENT + at : 0;
}

// The budget bounds one request. The share keeps many of them from delaying other webhooks.
static enum webhook_outcome read_within_share(struct webhook_thread *thread,
                                              const struct webhook_endpoint *endpoint,
                                              const struct http_client *client,
                                              const struct http_request *request,
                                              struct webhook_report *report)
{
    const struct node_id id = share_of(endpoint);
    const uint64_t factor = endpoint->owner.class == SHARE_RESTRICTED ? KEY_REST_FACTOR : 1;
    struct time_share *share = FIND_BY(thread->shares, thread->share_count, id, &id);
    if (!share) {
        share = APPEND(thread->shares, thread->share_count, thread->share_capacity);
        *share = (struct time_share){.id = id};
    }
    const uint64_t began_ms = clock_now_ms(), rested_ms = began_ms - share->reading_ms;
    if (!rate_limiter_allows(&share->limiter, rested_ms, (struct rate){.burst_us = factor * BURST_US}))
        return WEBHOOK_KEY_BUSY;
    struct work_budget budget = {.step_count = WEBHOOK_STEP_COUNT_MAX};
    const bool is_get = strcmp(request->method, "GET") == 0;
    const struct webhook_request input = {client,  is_get ? bytes_of_text(request->query) : request->body,
                                          is_get,  clock_wall_ms(),
                                          &budget, bytes_of_text(is_get ? "" : request->query)};
    const uint64_t began_ns = clock_cpu_ns();
    const enum webhook_outcome outcome = webhook_read(endpoint, &input, report);
    share->reading_ms += clock_now_ms() - began_ms;
    rate_limiter_charge(&share->limiter, rested_ms, factor * (clock_cpu_ns() - began_ns) / 1000);
    return outcome;
}

static void on_turn(uv_timer_t *timer)
{
    struct webhook_thread *thread = timer->data;
    for (size_t i = 0; i < LISTENER_COUNT_MAX; i++)
        if (thread->listeners[i].state == LISTENER_OPEN)
            http_serve_postponed(&thread->listeners[i].http);
}

static void serve(struct http *http, struct http_client *client, const struct http_request *request)
{
    struct webhook_thread *thread = listener_of(http)->thread;
    // The webhook may have changed while the body arrived.
    const struct webhook_endpoint *endpoint = authenticate(http, client, request);
    if (!endpoint)
        return;
    struct webhook_report report = {.kind = WEBHOOK_DELIVERY, .token = endpoint->token};
    memcpy(report.job, endpoint->job, sizeof report.job);
    const enum webhook_outcome outcome = read_within_share(thread, endpoint, client, request, &report);
    if (outcome == WEBHOOK_KEY_BUSY && endpoint->owner.class != SHARE_RESTRICTED) {
        http_postpone(client);
        if (!uv_is_active((uv_handle_t *)&thread->turn))
            uv_timer_start(&thread->turn, on_turn, TURN_MS, 0);
        return;
    }
    report.client = outcome == WEBHOOK_ACCEPTED ? begin_call(thread, client) : 0;
    if (!report.client) {
        webhook_report_deinit(&report);
        refuse(http, client, endpoint, outcome == WEBHOOK_ACCEPTED ? WEBHOOK_BUSY : outcome);
        return;
    }
    http_watch(client, &thread->watcher);
    send_report(thread, &report);
}

static void on_drained(struct http_watcher *watcher)
{
    (void)watcher;
}

static void on_closed(struct http_watcher *watcher, struct http_client *client)
{
    struct webhook_thread *thread = CONTAINER_OF(watcher, struct webhook_thread, watcher);
    for (size_t i = 0; i < CALL_COUNT_MAX; i++)
        if (thread->calls[i].client == client)
            thread->calls[i].client = NULL;
}

// ---- ports ----

static void close_listener(struct listener *listener)
{
    if (listener->state != LISTENER_OPEN)
        return;
    http_close(&listener->http);
    listener->state = LISTENER_CLOSING;
}

// Opens the endpoint's port unless it is open. With `held`, it only takes a socket from there. Returns "" or
// the error.
static const char *ensure_listener(struct webhook_thread *thread, const struct webhook_endpoint *endpoint,
                                   struct held_ports *held)
{
    struct listener *spare = NULL;
    for (struct listener *each = thread->listeners; each < thread->listeners + LISTENER_COUNT_MAX; each++) {
        if (each->state == LISTENER_FREE)
            spare = each;
        else if (serves(each, endpoint))
            return each->error ? uv_strerror(each->error) : "";
    }
    if (!spare)
        return "webhooks use too many ports";
    struct address address = endpoint->is_loopback ? (struct address){{127, 0, 0, 1}, 4, 0} : thread->host;
    address.port = endpoint->port;
    const int socket = held ? held_ports_take(held, &address) : -1;
    if (held && socket < 0)
        return "";
    *spare = (struct listener){
        .http = {.admit = admit, .serve = serve, .refuse_body = refuse_body, .refuse_slow = refuse_slow},
        .thread = thread,
        .state = LISTENER_OPEN,
        .port = endpoint->port,
        .is_loopback = endpoint->is_loopback};
    spare->error = http_adopt(&spare->http, &thread->loop, &address, socket);
    if (!spare->error)
        return "";
    close_listener(spare);
    return uv_strerror(spare->error);
}

static bool serves_unrestricted(const struct listener *listener, const struct endpoints *all)
{
    for (size_t i = 0; listener->state == LISTENER_OPEN && i < all->count; i++)
        if (all->items[i].owner.class == SHARE_UNRESTRICTED && serves(listener, &all->items[i]))
            return true;
    return false;
}

// Leaves most descriptors to the rest of the process, however many ports are open. The ports of restricted
// keys take nothing from the others.
static void share_connections(struct webhook_thread *thread)
{
    struct rlimit files = {0};
    size_t open_count = 0, unrestricted_count = 0;
    (void)getrlimit(RLIMIT_NOFILE, &files);
    for (size_t i = 0; i < LISTENER_COUNT_MAX; i++) {
        open_count += thread->listeners[i].state == LISTENER_OPEN;
        unrestricted_count += serves_unrestricted(&thread->listeners[i], &thread->endpoints);
    }
    for (size_t i = 0; open_count && i < LISTENER_COUNT_MAX; i++) {
        struct http *http = &thread->listeners[i].http;
        const size_t divisor =
            unrestricted_count && serves_unrestricted(&thread->listeners[i], &thread->endpoints)
                ? unrestricted_count
                : open_count;
        http->client_count_max =
            (size_t)MIN_OF(files.rlim_cur / 8, (rlim_t)CLIENT_COUNT_MAX - 1) / divisor + 1;
        http->bodies_size_max = BODIES_SIZE_MAX / divisor;
        http->body_size_max = LIMIT_PAYLOAD_SIZE_MAX;
        http->is_shared = count_served(&thread->listeners[i], &thread->endpoints) > 1;
    }
}

static void hold_ports(struct webhook_thread *thread)
{
    struct held_ports ports = {0};
    for (struct listener *each = thread->listeners; each < thread->listeners + LISTENER_COUNT_MAX; each++)
        if (each->state == LISTENER_OPEN &&
            uv_fileno((uv_handle_t *)&each->http.listener, &ports.sockets[ports.count]) == 0)
            ports.count++;
    const int error = ports.count ? held_ports_send(&ports, HELD_WRITE_FD) : 0;
    if (error)
        process_log(
            EFFECT_WARNING,
            "cannot leave the ports of webhooks with the runner, so a restart may refuse requests: %s",
            uv_strerror(error));
}

void webhook_release_ports(void)
{
    struct held_ports held = held_ports_receive(HELD_READ_FD);
    held_ports_close(&held);
}

// Closes a listener that only restricted keys use if an unrestricted key lacks one with that port number.
static void yield_port(struct webhook_thread *thread, struct listener *listener)
{
    bool is_wanted = false;
    for (const struct listener *each = thread->listeners; each < thread->listeners + LISTENER_COUNT_MAX;
         each++)
        if (each != listener && each->state == LISTENER_OPEN && each->port == listener->port)
            return;
    for (size_t i = 0; i < thread->endpoints.count; i++) {
        const struct webhook_endpoint *endpoint = &thread->endpoints.items[i];
        if (endpoint->owner.class != SHARE_UNRESTRICTED)
            continue;
        if (serves(listener, endpoint))
            return;
        is_wanted |= endpoint->port == listener->port;
    }
    if (is_wanted) {
        listener->error = UV_EADDRINUSE;
        close_listener(listener);
    }
}

// Makes the open ports match the endpoints. As a timer, it runs after the loop has released the listeners
// that the last call closed.
static void update_listeners(uv_timer_t *timer)
{
    struct webhook_thread *thread = timer->data;
    const struct endpoints *all = &thread->endpoints;
    for (struct listener *each = thread->listeners; each < thread->listeners + LISTENER_COUNT_MAX; each++) {
        if (each->state == LISTENER_CLOSING)
            each->state = LISTENER_FREE;
        if (!count_served(each, all))
            close_listener(each);
        yield_port(thread, each);
    }
    struct held_ports held = held_ports_receive(HELD_READ_FD);
    for (size_t i = 0; i < all->count; i++)
        (void)ensure_listener(thread, &all->items[i], &held);
    held_ports_close(&held); // before any bind, because they could be in the way
    // One port number cannot serve both loopback and all addresses. A restricted key must not win that race.
    for (size_t i = 0; i < all->count; i++)
        if (all->items[i].owner.class == SHARE_UNRESTRICTED)
            (void)ensure_listener(thread, &all->items[i], NULL);
    for (size_t i = 0; i < all->count; i++) {
        struct webhook_report report = {.kind = WEBHOOK_LISTENER, .definition = all->items[i].definition};
        memcpy(report.job, all->items[i].job, sizeof report.job);
        snprintf(report.error, sizeof report.error, "%s", ensure_listener(thread, &all->items[i], NULL));
        send_report(thread, &report);
        if (report.error[0])
            uv_timer_start(timer, update_listeners, RETRY_MS, 0);
    }
    share_connections(thread);
    hold_ports(thread);
}

// ---- the listener thread ----

static void drain(uv_timer_t *timer)
{
    struct webhook_thread *thread = timer->data;
    bool is_drained = true;
    for (size_t i = 0; i < LISTENER_COUNT_MAX; i++)
        if (thread->listeners[i].state == LISTENER_OPEN)
            is_drained &= http_drain(&thread->listeners[i].http);
    pthread_mutex_lock(&thread->mutex);
    if (is_drained && thread->state == THREAD_DRAINING)
        thread->state = THREAD_DRAINED;
    pthread_mutex_unlock(&thread->mutex);
}

static void on_wake(uv_async_t *wake)
{
    struct webhook_thread *thread = wake->data;
    struct call answered[CALL_COUNT_MAX];
    size_t count = 0;
    pthread_mutex_lock(&thread->mutex);
    const enum thread_state state = thread->state;
    const bool is_stopping = state == THREAD_STOPPING;
    thread->was_quiet = thread->is_asked;
    for (size_t i = 0; thread->was_quiet && i < LISTENER_COUNT_MAX; i++)
        thread->was_quiet = !http_is_receiving(&thread->listeners[i].http);
    const struct endpoints update = thread->update;
    thread->update = (struct endpoints){0};
    for (struct call *call = thread->calls; call < thread->calls + CALL_COUNT_MAX; call++)
        if (call->state == CALL_ANSWERED || is_stopping) {
            answered[count++] = *call;
            *call = (struct call){0};
        }
    pthread_mutex_unlock(&thread->mutex);
    for (size_t i = 0; i < count; i++)
        if (answered[i].client)
            webhook_respond(answered[i].client, answered[i].outcome);
    if (update.items) {
        free(thread->endpoints.items);
        thread->endpoints = update;
        uv_timer_start(&thread->timer, update_listeners, 0, 0);
    }
    if (state != THREAD_SERVING)
        uv_timer_start(&thread->timer, drain, 0, DRAIN_POLL_MS);
    if (!is_stopping)
        return;
    for (size_t i = 0; i < LISTENER_COUNT_MAX; i++)
        close_listener(&thread->listeners[i]);
    uv_close((uv_handle_t *)&thread->timer, NULL);
    uv_close((uv_handle_t *)&thread->turn, NULL);
    uv_close((uv_handle_t *)wake, NULL);
}

static void run(void *context)
{
    struct webhook_thread *thread = context;
    (void)setpriority(PRIO_PROCESS, 0, NICE); // on Linux this affects only the calling thread
    uv_run(&thread->loop, UV_RUN_DEFAULT);
}

// ---- the main thread ----

static void on_reports(uv_async_t *wake)
{
    struct webhook_thread *thread = wake->data;
    pthread_mutex_lock(&thread->mutex);
    struct webhook_report *reports = thread->reports;
    const size_t count = thread->report_count;
    thread->reports = NULL;
    thread->report_count = thread->report_capacity = 0;
    pthread_mutex_unlock(&thread->mutex);
    for (size_t i = 0; i < count; i++) {
        feed_event(thread->feed, &(struct event){.kind = EVENT_WEBHOOK, .is.webhook = &reports[i]});
        webhook_report_deinit(&reports[i]);
    }
    free(reports);
}

// Returns ::, which also accepts IPv4, or 0.0.0.0 if the kernel has no IPv6.
static struct address any_address(void)
{
    const int probe = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (probe >= 0)
        close(probe);
    return (struct address){.ip_size = probe >= 0 ? 16 : 4};
}

struct webhook_thread *webhook_thread_open(uv_loop_t *loop, struct feed *feed, const struct address *host)
{
    struct webhook_thread *thread = base_alloc(1, sizeof *thread);
    sigset_t all, before;
    if (uv_loop_init(&thread->loop)) {
        free(thread);
        return NULL;
    }
    thread->feed = feed;
    thread->host = host->ip_size ? *host : any_address();
    thread->watcher = (struct http_watcher){on_drained, on_closed};
    pthread_mutex_init(&thread->mutex, NULL);
    uv_async_init(loop, &thread->wake_main, on_reports);
    uv_async_init(&thread->loop, &thread->wake, on_wake);
    uv_timer_init(&thread->loop, &thread->timer);
    uv_timer_init(&thread->loop, &thread->turn);
    thread->wake_main.data = thread->wake.data = thread->timer.data = thread->turn.data = thread;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    thread->is_started = uv_thread_create(&thread->id, run, thread) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (thread->is_started)
        return thread;
    webhook_thread_close(thread);
    return NULL;
}

void webhook_thread_update(struct webhook_thread *thread, const struct webhooks *webhooks)
{
    if (!thread || thread->generation == webhooks->generation)
        return;
    thread->generation = webhooks->generation;
    struct endpoints update = {base_alloc(webhooks->count + 1, sizeof *update.items), 0};
    for (size_t i = 0; i < webhooks->count; i++)
        if (webhooks->items[i].endpoint.port)
            update.items[update.count++] = webhooks->items[i].endpoint;
    pthread_mutex_lock(&thread->mutex);
    free(thread->update.items);
    thread->update = update;
    pthread_mutex_unlock(&thread->mutex);
    uv_async_send(&thread->wake);
}

bool webhook_thread_reply(struct webhook_thread *thread, uint64_t client, struct bytes message)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply reply;
    if (!thread || client < FIRST_CLIENT || client >= FIRST_CLIENT + CALL_COUNT_MAX ||
        control_reply_decode(message, &arena, &reply))
        return false;
    struct call *call = &thread->calls[client - FIRST_CLIENT];
    pthread_mutex_lock(&thread->mutex);
    if (reply.kind == CONTROL_REPLY_PUT)
        call->outcome = reply.is.put.outcome == CONTROL_PUT_ADDED ? WEBHOOK_ACCEPTED : WEBHOOK_DUPLICATE;
    else if (reply.exit_status >= WEBHOOK_EXIT_BASE)
        call->outcome = (enum webhook_outcome)(reply.exit_status - WEBHOOK_EXIT_BASE);
    call->state = reply.last ? CALL_ANSWERED : CALL_WAITING;
    pthread_mutex_unlock(&thread->mutex);
    if (reply.last)
        uv_async_send(&thread->wake);
    return true;
}

bool webhook_thread_is_receiving(struct webhook_thread *thread)
{
    if (!thread)
        return false;
    pthread_mutex_lock(&thread->mutex);
    const bool was_quiet = thread->was_quiet;
    thread->is_asked = true;
    pthread_mutex_unlock(&thread->mutex);
    uv_async_send(&thread->wake);
    return !was_quiet;
}

bool webhook_thread_drain(struct webhook_thread *thread)
{
    if (!thread)
        return true;
    pthread_mutex_lock(&thread->mutex);
    const bool is_drained = thread->state == THREAD_DRAINED;
    if (!is_drained)
        thread->state = THREAD_DRAINING;
    pthread_mutex_unlock(&thread->mutex);
    uv_async_send(&thread->wake);
    return is_drained;
}

static void thread_free(uv_handle_t *handle)
{
    struct webhook_thread *thread = handle->data;
    for (size_t i = 0; i < thread->report_count; i++)
        webhook_report_deinit(&thread->reports[i]);
    free(thread->reports);
    free(thread->shares);
    free(thread->endpoints.items);
    pthread_mutex_destroy(&thread->mutex);
    free(thread);
}

void webhook_thread_close(struct webhook_thread *thread)
{
    if (!thread)
        return;
    pthread_mutex_lock(&thread->mutex);
    thread->state = THREAD_STOPPING;
    uv_async_send(&thread->wake); // before the thread can see the flag and close the handle
    pthread_mutex_unlock(&thread->mutex);
    if (thread->is_started)
        uv_thread_join(&thread->id);
    else
        uv_run(&thread->loop, UV_RUN_DEFAULT);
    int result = uv_loop_close(&thread->loop);
    assert(result == 0);
    uv_close((uv_handle_t *)&thread->wake_main, thread_free);
}
