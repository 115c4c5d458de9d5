#include "node/io/interface_monitor.h"

#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/clock.h"

static void notify(uv_timer_t *timer)
{
    struct interfaces *interfaces = timer->data;
    interfaces->notified_ms = clock_now_ms();
    interfaces->changed(interfaces);
}

static void notify_soon(struct interfaces *interfaces)
{
    uint64_t now_ms = clock_now_ms(), next_ms = interfaces->notified_ms + INTERFACES_AGAIN_MS;
    uint64_t wait_ms = interfaces->notified_ms && next_ms > now_ms ? next_ms - now_ms : 0;
    if (!uv_is_active((uv_handle_t *)&interfaces->timer))
        uv_timer_start(&interfaces->timer, notify, MAX_OF(wait_ms, (uint64_t)INTERFACES_SETTLE_MS), 0);
}

// Drains the netlink socket without parsing the messages. A read error caused by dropped messages also counts
// as a change.
static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct interfaces *interfaces = poll->data;
    char message[8192];
    (void)events;
    if (status < 0)
        return;
    while (recv(interfaces->socket, message, sizeof message, MSG_DONTWAIT) > 0)
        continue;
    notify_soon(interfaces);
}

static int open_socket(void)
{
    const struct sockaddr_nl address = {.nl_family = AF_NETLINK,
                                        .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR};
    int descriptor = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
    if (descriptor < 0 || bind(descriptor, (const struct sockaddr *)&address, sizeof address) == 0)
        return descriptor;
    close(descriptor);
    return -1;
}

void interfaces_open(struct interfaces *interfaces, uv_loop_t *loop)
{
    interfaces->notified_ms = 0;
    interfaces->poll.data = interfaces->timer.data = interfaces;
    uv_timer_init(loop, &interfaces->timer);
    interfaces->socket = open_socket();
    if (interfaces->socket >= 0 && (uv_poll_init(loop, &interfaces->poll, interfaces->socket) ||
                                    uv_poll_start(&interfaces->poll, UV_READABLE, on_readable)))
        abort();
    notify_soon(interfaces);
}

static void close_socket(uv_handle_t *poll)
{
    struct interfaces *interfaces = poll->data;
    close(interfaces->socket);
}

void interfaces_close(struct interfaces *interfaces)
{
    uv_close((uv_handle_t *)&interfaces->timer, NULL);
    if (interfaces->socket >= 0)
        uv_close((uv_handle_t *)&interfaces->poll, close_socket);
}
