#include "node/io/http/http_thread.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/io/http/router.h"
#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/os/socket.h"

enum { NICE = 10 }; // at nice 19, a machine busy with jobs would barely answer HTTP

// Pause window around a due time. A disk query and starting a command each take a few milliseconds.
enum { PAUSE_BEFORE_MS = 8, PAUSE_AFTER_MS = 2 };

struct http_thread {
    struct router site; // `site`, `loop` and `stop` belong to the HTTP thread while it runs
    uv_loop_t loop;
    uv_async_t stop;
    uv_prepare_t turn;
    atomic_uint due_ms; // low bits of the wall time at which the next job is due
    uv_thread_t thread;
    bool is_started;
    struct control_server *server;
    int remote[2];    // pipe that passes descriptor numbers to the control server
    uv_poll_t handed; // polls that pipe on the control server's loop
};

static int connect_to_server(void *context)
{
    struct http_thread *http_thread = context;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return -errno;
    if (write(http_thread->remote[1], &ends[1], sizeof ends[1]) != sizeof ends[1])
        close(ends[1]); // the caller sees end of file on its end
    return ends[0];
}

static void handed(uv_poll_t *poll, int status, int events)
{
    struct http_thread *http_thread = poll->data;
    int socket;
    (void)status, (void)events;
    if (read(http_thread->remote[0], &socket, sizeof socket) == sizeof socket)
        control_server_adopt(http_thread->server, socket);
}

static void close_site(uv_async_t *stop)
{
    struct http_thread *http_thread = stop->data;
    router_close(&http_thread->site);
    uv_close((uv_handle_t *)stop, NULL);
    uv_close((uv_handle_t *)&http_thread->turn, NULL);
}

// Sleeps up to 10 ms when a job is about to start, so that HTTP load does not delay it. Low priority is not
// enough, because clients and the store thread also occupy CPUs. Sleeps once per loop iteration, so a busy
// node still answers.
static void pause_before_due(uv_prepare_t *turn)
{
    struct http_thread *http_thread = turn->data;
    unsigned left_ms = atomic_load(&http_thread->due_ms) + PAUSE_AFTER_MS - (unsigned)clock_wall_ms();
    if (left_ms <= PAUSE_BEFORE_MS + PAUSE_AFTER_MS)
        uv_sleep(left_ms);
}

void http_thread_set_next_due(struct http_thread *http_thread, int64_t wall_ms)
{
    if (http_thread)
        atomic_store(&http_thread->due_ms, (unsigned)wall_ms);
}

static void serve(void *context)
{
    struct http_thread *http_thread = context;
    (void)setpriority(PRIO_PROCESS, 0, NICE); // on Linux this affects only the calling thread
    uv_run(&http_thread->loop, UV_RUN_DEFAULT);
}

static void log_address(const struct address *address)
{
    char text[ADDRESS_TEXT_SIZE];
    address_print(address, text);
    process_log_log(EFFECT_INFO, "serving http://%s; `katydid web --token` prints its token", text);
    if (!socket_is_local(address))
        process_log_log(
            EFFECT_WARNING,
            "HTTP is not encrypted: anyone who can intercept traffic to %s can steal the token and "
            "read all jobs and their output",
            text);
}

struct http_thread *http_thread_open(struct control_server *server, const struct address *address,
                                     const struct auth *gate, int net_directory)
{
    struct http_thread *http_thread = base_alloc(1, sizeof *http_thread);
    char text[ADDRESS_TEXT_SIZE];
    *http_thread = (struct http_thread){
        .site = {.gate = *gate, .gateway = {.connect = connect_to_server, .context = http_thread}},
        .server = server};
    int result = auth_ensure_token(net_directory, http_thread->site.gate.token);
    if (result || pipe2(http_thread->remote, O_CLOEXEC | O_NONBLOCK) || uv_loop_init(&http_thread->loop)) {
        process_log_log(EFFECT_ERROR, "cannot serve HTTP: DIR/net/" AUTH_TOKEN_FILE ": %s",
                        strerror(result ? -result : errno));
        free(http_thread);
        return NULL;
    }
    uv_async_init(&http_thread->loop, &http_thread->stop, close_site);
    uv_poll_init(server->loop, &http_thread->handed, http_thread->remote[0]);
    uv_prepare_init(&http_thread->loop, &http_thread->turn);
    http_thread->stop.data = http_thread->handed.data = http_thread->turn.data = http_thread;
    uv_prepare_start(&http_thread->turn, pause_before_due);
    result = router_open(&http_thread->site, &http_thread->loop, address);
    if (!result) {
        log_address(&http_thread->site.http.address);
        return http_thread;
    }
    address_print(address, text);
    process_log_log(EFFECT_ERROR, "cannot serve HTTP on %s: %s; choose another address with --http", text,
                    uv_strerror(result));
    http_thread_close(http_thread);
    return NULL;
}

// Starts the HTTP thread with all signals blocked.
void http_thread_start(struct http_thread *http_thread)
{
    sigset_t all, before;
    if (!http_thread)
        return;
    uv_poll_start(&http_thread->handed, UV_READABLE, handed);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    http_thread->is_started = uv_thread_create(&http_thread->thread, serve, http_thread) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!http_thread->is_started)
        process_log_log(EFFECT_ERROR, "cannot serve HTTP: failed to create a thread");
}

static void annex_free(uv_handle_t *handle)
{
    struct http_thread *http_thread = handle->data;
    for (int socket; read(http_thread->remote[0], &socket, sizeof socket) == sizeof socket;)
        close(socket);
    close(http_thread->remote[0]);
    close(http_thread->remote[1]);
    free(http_thread);
}

void http_thread_close(struct http_thread *http_thread)
{
    if (!http_thread)
        return;
    uv_async_send(&http_thread->stop);
    if (http_thread->is_started)
        uv_thread_join(&http_thread->thread);
    else
        uv_run(&http_thread->loop, UV_RUN_DEFAULT);
    int result = uv_loop_close(&http_thread->loop);
    assert(result == 0);
    uv_close((uv_handle_t *)&http_thread->handed, annex_free);
}
