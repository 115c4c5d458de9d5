#include "node/cli/setup/tcp_client.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/socket_address.h"

enum { FINISH_MS = 2000 };

// Waits until the socket is ready for the poll() `events`. Returns -ETIMEDOUT at `until_ms`.
static int wait_for(int socket, short events, uint64_t until_ms)
{
    for (;;) {
        uint64_t now_ms = clock_now_ms();
        struct pollfd waiting = {.fd = socket, .events = events};
        int ready = poll(&waiting, 1, now_ms < until_ms ? (int)(until_ms - now_ms) : 0);
        if (ready == 0)
            return -ETIMEDOUT;
        if (ready > 0)
            return 0;
        if (errno != EINTR)
            return -errno;
    }
}

// Starts a non-blocking connect. Returns the socket, which becomes writable when the attempt completes, or
// -errno.
static int start_connect(const struct address *to)
{
    struct sockaddr_storage address;
    socklen_t size = to->ip_size == 4 ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    int connection =
        socket(to->ip_size == 4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (connection < 0)
        return -errno;
    socket_from_address(to, &address);
    if (connect(connection, (const struct sockaddr *)&address, size) == 0 || errno == EINPROGRESS)
        return connection;
    int error = errno;
    close(connection);
    return -error;
}

static int connect_result(int socket)
{
    int error = 0;
    socklen_t size = sizeof error;
    return getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size) ? -errno : -error;
}

int tcp_client_open(const struct address *to, int *ret_socket)
{
    int connection = start_connect(to);
    if (connection < 0)
        return connection;
    int outcome = wait_for(connection, POLLOUT, clock_now_ms() + TCP_CLIENT_CONNECT_MS);
    if (outcome || (outcome = connect_result(connection))) {
        close(connection);
        return outcome;
    }
    *ret_socket = connection;
    return 0;
}

void tcp_client_try_all(struct tcp_client_try *tries, size_t count)
{
    int sockets[TCP_CLIENT_TRY_COUNT_MAX];
    assert(count <= COUNT_OF(sockets));
    for (size_t i = 0; i < count; i++)
        tries[i].outcome = sockets[i] = start_connect(&tries[i].to);
    const uint64_t until_ms = clock_now_ms() + TCP_CLIENT_CONNECT_MS;
    for (size_t i = 0; i < count; i++) {
        if (sockets[i] < 0)
            continue;
        // The connects run in parallel, so one deadline gives each of them the full timeout.
        int outcome = wait_for(sockets[i], POLLOUT, until_ms);
        tries[i].outcome = outcome ? outcome : connect_result(sockets[i]);
        close(sockets[i]);
    }
}

int tcp_client_send(int socket, struct buffer *data)
{
    uint64_t until_ms = clock_now_ms() + TCP_CLIENT_SEND_MS;
    size_t sent = 0;
    while (sent < data->size) {
        ssize_t size = send(socket, data->data + sent, data->size - sent, MSG_NOSIGNAL);
        if (size >= 0) {
            sent += (size_t)size;
            continue;
        }
        if (errno != EAGAIN && errno != EINTR)
            return -errno;
        int outcome = wait_for(socket, POLLOUT, until_ms);
        if (outcome)
            return outcome;
    }
    buffer_clear(data);
    return 0;
}

int tcp_client_receive(int socket, uint64_t timeout_ms, struct tcp_client_data *ret_data)
{
    uint64_t until_ms = clock_now_ms() + timeout_ms;
    for (;;) {
        int outcome = wait_for(socket, POLLIN, until_ms);
        if (outcome)
            return outcome;
        ssize_t size = recv(socket, ret_data->bytes, sizeof ret_data->bytes, 0);
        if (size >= 0) {
            ret_data->size = (size_t)size;
            return 0;
        }
        if (errno != EAGAIN && errno != EINTR)
            return -errno;
    }
}

void tcp_client_finish(int socket)
{
    uint64_t until_ms = clock_now_ms() + FINISH_MS;
    char discard[512];
    ssize_t size = 1;
    shutdown(socket, SHUT_WR);
    while (size > 0 && clock_now_ms() < until_ms && wait_for(socket, POLLIN, until_ms) == 0)
        size = recv(socket, discard, sizeof discard, 0);
}
