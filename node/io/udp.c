#include "node/io/udp.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "node/os/socket_address.h"

struct udp_write {
    uv_udp_send_t request;
    struct udp *udp;
    struct address to;
    uint8_t data[];
};

static void report_unsent(uv_async_t *wake)
{
    struct udp *udp = wake->data;
    while (udp->unsent_count) {
        struct event event = {.kind = EVENT_UNSENT, .is.unsent = udp->unsent[--udp->unsent_count]};
        feed_event(udp->feed, &event);
    }
}

void udp_open(struct udp *udp, uv_loop_t *loop, struct feed *feed)
{
    *udp = (struct udp){.loop = loop, .feed = feed};
    udp->wake.data = udp;
    if (uv_async_init(loop, &udp->wake, report_unsent))
        abort();
}

// Records a send failure. It is reported later from the event loop, because the core must not receive events
// while one of its requests is being performed.
static void fail(struct udp *udp, const struct address *to)
{
    udp->lost++;
    if (udp->unsent_count == UDP_UNSENT_COUNT_MAX)
        return;
    udp->unsent[udp->unsent_count++] = *to;
    uv_async_send(&udp->wake);
}

// Allows IPv4 fragmentation, because some routers drop oversized datagrams without an ICMP error.
static void allow_fragments(const struct udp_socket *socket)
{
    const int never = IP_PMTUDISC_DONT;
    int descriptor;
    if (socket->address.ip_size == 4 && uv_fileno((const uv_handle_t *)&socket->handle, &descriptor) == 0)
        (void)setsockopt(descriptor, IPPROTO_IP, IP_MTU_DISCOVER, &never, sizeof never);
}

int udp_bind(struct udp *udp, const struct address *address)
{
    struct sockaddr_storage system;
    assert(udp->count < UDP_SOCKET_COUNT_MAX);
    struct udp_socket *socket = &udp->sockets[udp->count];
    *socket = (struct udp_socket){.udp = udp, .address = *address};
    int result = uv_udp_init(udp->loop, &socket->handle);
    if (result)
        return result;
    socket->handle.data = socket;
    udp->count++; // count the socket now, so that its handle stays valid until closed even if binding fails
    socket_from_address(address, &system);
    const unsigned flags = address->ip_size == 16 ? UV_UDP_IPV6ONLY : 0;
    int descriptor;
    result = uv_udp_bind(&socket->handle, (const struct sockaddr *)&system, flags);
    if (result == UV_EADDRNOTAVAIL && uv_fileno((uv_handle_t *)&socket->handle, &descriptor) == 0 &&
        socket_allow_missing(descriptor))
        result = uv_udp_bind(&socket->handle, (const struct sockaddr *)&system, flags);
    socket->is_closed = result != 0;
    if (socket->is_closed) {
        uv_close((uv_handle_t *)&socket->handle, NULL);
        return result;
    }
    // Enlarge the receive buffer: a whole fleet may contact one node at startup, and the default buffer holds
    // only about 250 datagrams.
    (void)uv_recv_buffer_size((uv_handle_t *)&socket->handle, &(int){512 * 1024});
    allow_fragments(socket);
    return 0;
}

static void on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *ret_memory)
{
    struct udp_socket *socket = handle->data;
    (void)wanted;
    *ret_memory = uv_buf_init(socket->udp->memory, sizeof socket->udp->memory);
}

static void received(uv_udp_t *handle, ssize_t size, const uv_buf_t *memory, const struct sockaddr *from,
                     unsigned flags)
{
    struct udp_socket *socket = handle->data;
    struct event event = {.kind = EVENT_DATAGRAM};
    if (size <= 0 || !from || (flags & UV_UDP_PARTIAL) || size > LIMIT_DATAGRAM_SIZE_MAX ||
        !socket_to_address(from, &event.is.datagram.from))
        return;
    event.is.datagram.data = bytes_of(memory->base, (size_t)size);
    feed_event(socket->udp->feed, &event);
}

int udp_start(struct udp *udp)
{
    for (size_t i = 0; i < udp->count; i++) {
        if (udp->sockets[i].is_closed)
            continue;
        int result = uv_udp_recv_start(&udp->sockets[i].handle, on_alloc, received);
        if (result && result != UV_EALREADY)
            return result;
    }
    return 0;
}

static void sent(uv_udp_send_t *request, int status)
{
    struct udp_write *write = CONTAINER_OF(request, struct udp_write, request);
    if (status < 0 && status != UV_ECANCELED) // UV_ECANCELED means that the socket is closing
        fail(write->udp, &write->to);
    free(write);
}

static struct udp_socket *find(struct udp *udp, const struct address *to)
{
    for (size_t i = 0; i < udp->count; i++)
        if (!udp->sockets[i].is_closed && udp->sockets[i].address.ip_size == to->ip_size)
            return &udp->sockets[i];
    return NULL;
}

static void send_later(struct udp *udp, struct udp_socket *socket, const struct address *to,
                       struct bytes data)
{
    struct udp_write *write = base_alloc(1, sizeof *write + data.size);
    struct sockaddr_storage system;
    write->udp = udp;
    write->to = *to;
    socket_from_address(to, &system);
    memcpy(write->data, data.data, data.size);
    uv_buf_t part = uv_buf_init((char *)write->data, (unsigned)data.size);
    if (uv_udp_send(&write->request, &socket->handle, &part, 1, (const struct sockaddr *)&system, sent)) {
        fail(udp, to);
        free(write);
    }
}

void udp_send(struct udp *udp, const struct address *to, struct bytes data)
{
    struct sockaddr_storage system;
    struct udp_socket *socket = find(udp, to);
    if (!socket || uv_udp_get_send_queue_size(&socket->handle) + data.size > UDP_QUEUE_SIZE_MAX) {
        udp->lost++;
        return;
    }
    socket_from_address(to, &system);
    // The cast drops const because uv_buf_t has no const variant. The data is only read.
    uv_buf_t part = uv_buf_init((char *)(uintptr_t)data.data, (unsigned)data.size);
    int result = uv_udp_try_send(&socket->handle, &part, 1, (const struct sockaddr *)&system);
    if (result == UV_EAGAIN)
        send_later(udp, socket, to, data);
    else if (result < 0)
        fail(udp, to);
}

void udp_close(struct udp *udp)
{
    for (size_t i = 0; i < udp->count; i++)
        if (!udp->sockets[i].is_closed)
            uv_close((uv_handle_t *)&udp->sockets[i].handle, NULL);
    udp->count = 0;
    uv_close((uv_handle_t *)&udp->wake, NULL);
}

// --- link-local multicast ---

union control {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
};

static size_t put_control(union control *control, int level, int type, struct bytes info)
{
    control->header.cmsg_level = level;
    control->header.cmsg_type = type;
    control->header.cmsg_len = CMSG_LEN(info.size);
    memcpy(CMSG_DATA(&control->header), info.data, info.size);
    return CMSG_SPACE(info.size);
}

// Builds the control message that selects the outgoing interface and source address. Returns its size.
static size_t choose_link(union control *control, const struct address *source, unsigned link)
{
    *control = (union control){0};
    if (source->ip_size == 4) {
        struct in_pktinfo info = {.ipi_ifindex = (int)link};
        memcpy(&info.ipi_spec_dst, source->ip, 4);
        return put_control(control, IPPROTO_IP, IP_PKTINFO, bytes_of(&info, sizeof info));
    }
    struct in6_pktinfo info = {.ipi6_ifindex = link};
    memcpy(&info.ipi6_addr, source->ip, 16);
    return put_control(control, IPPROTO_IPV6, IPV6_PKTINFO, bytes_of(&info, sizeof info));
}

static void send_on(int descriptor, const struct address *source, unsigned link, uint16_t port,
                    struct bytes data)
{
    static const struct address all4 = {.ip = {224, 0, 0, 1}, .ip_size = 4},
                                all6 = {.ip = {0xff, 2, [15] = 1}, .ip_size = 16};
    struct address group = source->ip_size == 4 ? all4 : all6;
    struct sockaddr_storage to;
    union control control;
    group.port = port;
    socket_from_address(&group, &to);
    struct iovec part = {(void *)(uintptr_t)data.data, data.size}; // sendmsg only reads the data
    struct msghdr message = {.msg_name = &to,
                             .msg_namelen = group.ip_size == 4 ? sizeof(struct sockaddr_in)
                                                               : sizeof(struct sockaddr_in6),
                             .msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = choose_link(&control, source, link)};
    (void)sendmsg(descriptor, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// Returns the descriptor of a socket that can send from `source`, or -1.
static int find_socket(const struct udp *udp, const struct address *source)
{
    for (size_t i = 0; i < udp->count; i++) {
        struct address bound = udp->sockets[i].address;
        int descriptor;
        bool is_ours = !udp->sockets[i].is_closed && bound.ip_size == source->ip_size &&
                       (socket_is_wildcard(&bound) || memcmp(bound.ip, source->ip, source->ip_size) == 0);
        if (is_ours && uv_fileno((const uv_handle_t *)&udp->sockets[i].handle, &descriptor) == 0)
            return descriptor;
    }
    return -1;
}

// Returns true if `item` is an address of an active, multicast-capable interface and peers can reply to it.
// IPv6 link-local addresses are excluded, because they are meaningless without an interface.
static bool is_answerable(const struct ifaddrs *item, struct address *ret_address)
{
    const unsigned wanted = IFF_UP | IFF_RUNNING | IFF_MULTICAST;
    return item->ifa_addr && (item->ifa_flags & wanted) == wanted && !(item->ifa_flags & IFF_LOOPBACK) &&
           socket_to_address(item->ifa_addr, ret_address) &&
           (ret_address->ip_size == 4 || !socket_is_local(ret_address));
}

// Returns the interface index, or 0 for an alias, whose interface is listed separately. if_nametoindex()
// would open a Unix socket, which the sandbox forbids.
static unsigned find_link(const struct ifaddrs *all, const char *name)
{
    for (; all; all = all->ifa_next) {
        struct sockaddr_ll link;
        if (!all->ifa_addr || all->ifa_addr->sa_family != AF_PACKET || strcmp(all->ifa_name, name) != 0)
            continue;
        memcpy(&link, all->ifa_addr, sizeof link);
        return (unsigned)link.sll_ifindex;
    }
    return 0;
}

void udp_multicast(struct udp *udp, uint16_t port, struct bytes data)
{
    struct ifaddrs *all;
    struct address source;
    if (getifaddrs(&all))
        return;
    for (const struct ifaddrs *item = all; item; item = item->ifa_next) {
        int descriptor = is_answerable(item, &source) ? find_socket(udp, &source) : -1;
        unsigned link = descriptor < 0 ? 0 : find_link(all, item->ifa_name);
        if (link)
            send_on(descriptor, &source, link, port, data);
    }
    freeifaddrs(all);
}
