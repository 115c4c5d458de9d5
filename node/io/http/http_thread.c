#include "node/io/http/http_thread.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/io/http/operator_endpoint.h"
#include "node/io/http/router.h"
#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/os/socket_address.h"

// Nice value of the HTTP thread; at 19, a machine busy with jobs would barely answer requests
enum { NICE = 10 };

// The HTTP thread sleeps from PAUSE_BEFORE_MS before a job is due until PAUSE_AFTER_MS after. That lets a
// disk query finish and the job's command start, each of which takes a few milliseconds.
enum { PAUSE_BEFORE_MS = 8, PAUSE_AFTER_MS = 2 };

struct http_thread {
    struct router router; // `router`, `loop` and `stop` belong to the HTTP thread while it runs
    uv_loop_t loop;
    uv_async_t stop;
    uv_prepare_t prepare;
    atomic_uint due_ms; // low bits of the wall time at which the next job is due
    struct operator_keys operators;
    uv_thread_t thread;
    bool is_started;
    struct control_server *server;
    int pipe[2];    // pipe that passes descriptor numbers to the control server
    uv_poll_t poll; // watches `pipe` on the control server's event loop
};

static int connect_to_server(void *context)
{
    struct http_thread *thread = context;
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return -errno;
    if (write(thread->pipe[1], &pair[1], sizeof pair[1]) != sizeof pair[1])
        close(pair[1]); // the control server did not get this end, so the caller will read end of file
    return pair[0];
}

static void on_handoff(uv_poll_t *poll, int status, int events)
{
    struct http_thread *thread = poll->data;
    int socket;
    (void)status, (void)events;
    if (read(thread->pipe[0], &socket, sizeof socket) == sizeof socket)
        control_server_adopt(thread->server, socket);
}

static void close_router(uv_async_t *stop)
{
    struct http_thread *thread = stop->data;
    router_close(&thread->router);
    uv_close((uv_handle_t *)stop, NULL);
    uv_close((uv_handle_t *)&thread->prepare, NULL);
}

// Sleeps up to 10 ms when a job is about to start, so that HTTP load does not delay it. Low priority is not
// enough, because clients and the store thread also occupy CPUs. Sleeps once per loop iteration, so a busy
// node still answers.
static void pause_before_due(uv_prepare_t *prepare)
{
    struct http_thread *thread = prepare->data;
    unsigned left_ms = atomic_load(&thread->due_ms) + PAUSE_AFTER_MS - (unsigned)clock_wall_ms();
    if (left_ms <= PAUSE_BEFORE_MS + PAUSE_AFTER_MS)
        uv_sleep(left_ms);
}

void http_thread_set_next_due(struct http_thread *thread, int64_t wall_ms)
{
    if (thread)
        atomic_store(&thread->due_ms, (unsigned)wall_ms);
}

void http_thread_set_operators(struct http_thread *thread, const struct authority_log *log)
{
    if (thread)
        operator_keys_update(&thread->operators, log);
}

static void serve(void *context)
{
    struct http_thread *thread = context;
    (void)setpriority(PRIO_PROCESS, 0, NICE); // on Linux this affects only the calling thread
    uv_run(&thread->loop, UV_RUN_DEFAULT);
}

static void log_address(const struct address *address)
{
    char text[ADDRESS_TEXT_SIZE];
    address_print(address, text);
    process_log(EFFECT_INFO, "serving http://%s; `katydid web --token` prints its token", text);
    if (!socket_is_local(address))
        process_log(EFFECT_WARNING,
                    "HTTP is not encrypted: anyone who can intercept traffic to %s can steal the token and "
                    "read all jobs and their output",
                    text);
}

int http_thread_open(struct control_server *server, const struct address *address, const struct auth *auth,
                     struct http_thread **ret_thread)
{
    struct http_thread *thread = base_alloc(1, sizeof *thread);
    *thread = (struct http_thread){.router = {.auth = *auth,
                                              .operators = &thread->operators,
                                              .gateway = {.connect = connect_to_server, .context = thread}},
                                   .operators.mutex = PTHREAD_MUTEX_INITIALIZER,
                                   .server = server};
    int result = uv_loop_init(&thread->loop);
    if (!result && pipe2(thread->pipe, O_CLOEXEC | O_NONBLOCK) != 0) {
        result = -errno;
        (void)uv_loop_close(&thread->loop);
    }
    if (result) {
        free(thread);
        return result;
    }
    uv_async_init(&thread->loop, &thread->stop, close_router);
    uv_poll_init(server->loop, &thread->poll, thread->pipe[0]);
    uv_prepare_init(&thread->loop, &thread->prepare);
    thread->stop.data = thread->poll.data = thread->prepare.data = thread;
    uv_prepare_start(&thread->prepare, pause_before_due);
    result = router_open(&thread->router, &thread->loop, address);
    if (result) {
        http_thread_close(thread);
        return result;
    }
    log_address(&thread->router.http.address);
    *ret_thread = thread;
    return 0;
}

// Starts the HTTP thread with all signals blocked.
void http_thread_start(struct http_thread *thread)
{
    sigset_t all, before;
    if (!thread)
        return;
    uv_poll_start(&thread->poll, UV_READABLE, on_handoff);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    thread->is_started = uv_thread_create(&thread->thread, serve, thread) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!thread->is_started)
        process_log(EFFECT_ERROR, "cannot serve HTTP: failed to create a thread");
}

static void thread_free(uv_handle_t *handle)
{
    struct http_thread *thread = handle->data;
    for (int socket; read(thread->pipe[0], &socket, sizeof socket) == sizeof socket;)
        close(socket);
    close(thread->pipe[0]);
    close(thread->pipe[1]);
    operator_keys_clear(&thread->operators);
    free(thread);
}

void http_thread_close(struct http_thread *thread)
{
    if (!thread)
        return;
    uv_async_send(&thread->stop);
    if (thread->is_started)
        uv_thread_join(&thread->thread);
    else
        uv_run(&thread->loop, UV_RUN_DEFAULT);
    int result = uv_loop_close(&thread->loop);
    assert(result == 0);
    uv_close((uv_handle_t *)&thread->poll, thread_free);
}
