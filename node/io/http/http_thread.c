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
    int handover[2];  // pipe that passes descriptor numbers to the control server
    uv_poll_t handed; // polls that pipe on the control server's loop
};

static int connect_to_server(void *context)
{
    struct http_thread *annex = context;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return -errno;
    if (write(annex->handover[1], &ends[1], sizeof ends[1]) != sizeof ends[1])
        close(ends[1]); // the caller sees end of file on its end
    return ends[0];
}

static void handed(uv_poll_t *poll, int status, int events)
{
    struct http_thread *annex = poll->data;
    int socket;
    (void)status, (void)events;
    if (read(annex->handover[0], &socket, sizeof socket) == sizeof socket)
        control_server_adopt(annex->server, socket);
}

static void close_site(uv_async_t *stop)
{
    struct http_thread *annex = stop->data;
    router_close(&annex->site);
    uv_close((uv_handle_t *)stop, NULL);
    uv_close((uv_handle_t *)&annex->turn, NULL);
}

// Sleeps up to 10 ms when a job is about to start, so that HTTP load does not delay it. Low priority is not
// enough, because clients and the store thread also occupy CPUs. Sleeps once per loop iteration, so a busy
// node still answers.
static void pause_before_due(uv_prepare_t *turn)
{
    struct http_thread *annex = turn->data;
    unsigned left_ms = atomic_load(&annex->due_ms) + PAUSE_AFTER_MS - (unsigned)clock_wall_ms();
    if (left_ms <= PAUSE_BEFORE_MS + PAUSE_AFTER_MS)
        uv_sleep(left_ms);
}

void http_thread_set_next_due(struct http_thread *annex, int64_t wall_ms)
{
    if (annex)
        atomic_store(&annex->due_ms, (unsigned)wall_ms);
}

static void serve(void *context)
{
    struct http_thread *annex = context;
    (void)setpriority(PRIO_PROCESS, 0, NICE); // on Linux this affects only the calling thread
    uv_run(&annex->loop, UV_RUN_DEFAULT);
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
    struct http_thread *annex = base_alloc(1, sizeof *annex);
    char text[ADDRESS_TEXT_SIZE];
    *annex = (struct http_thread){
        .site = {.gate = *gate, .gateway = {.connect = connect_to_server, .context = annex}},
        .server = server};
    int result = auth_ensure_token(net_directory, annex->site.gate.token);
    if (result || pipe2(annex->handover, O_CLOEXEC | O_NONBLOCK) || uv_loop_init(&annex->loop)) {
        process_log_log(EFFECT_ERROR, "cannot serve HTTP: DIR/net/" AUTH_TOKEN_FILE ": %s",
                        strerror(result ? -result : errno));
        free(annex);
        return NULL;
    }
    uv_async_init(&annex->loop, &annex->stop, close_site);
    uv_poll_init(server->loop, &annex->handed, annex->handover[0]);
    uv_prepare_init(&annex->loop, &annex->turn);
    annex->stop.data = annex->handed.data = annex->turn.data = annex;
    uv_prepare_start(&annex->turn, pause_before_due);
    result = router_open(&annex->site, &annex->loop, address);
    if (!result) {
        log_address(&annex->site.http.address);
        return annex;
    }
    address_print(address, text);
    process_log_log(EFFECT_ERROR, "cannot serve HTTP on %s: %s; choose another address with --http", text,
                    uv_strerror(result));
    http_thread_close(annex);
    return NULL;
}

// Starts the HTTP thread with all signals blocked.
void http_thread_start(struct http_thread *annex)
{
    sigset_t all, before;
    if (!annex)
        return;
    uv_poll_start(&annex->handed, UV_READABLE, handed);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    annex->is_started = uv_thread_create(&annex->thread, serve, annex) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!annex->is_started)
        process_log_log(EFFECT_ERROR, "cannot serve HTTP: failed to create a thread");
}

static void annex_free(uv_handle_t *handle)
{
    struct http_thread *annex = handle->data;
    for (int socket; read(annex->handover[0], &socket, sizeof socket) == sizeof socket;)
        close(socket);
    close(annex->handover[0]);
    close(annex->handover[1]);
    free(annex);
}

void http_thread_close(struct http_thread *annex)
{
    if (!annex)
        return;
    uv_async_send(&annex->stop);
    if (annex->is_started)
        uv_thread_join(&annex->thread);
    else
        uv_run(&annex->loop, UV_RUN_DEFAULT);
    int result = uv_loop_close(&annex->loop);
    assert(result == 0);
    uv_close((uv_handle_t *)&annex->handed, annex_free);
}
