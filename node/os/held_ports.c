#include "node/os/held_ports.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/socket_address.h"

union rights {
    struct cmsghdr header;
    char space[CMSG_SPACE(sizeof(int) * HELD_PORTS_COUNT_MAX)];
};

struct held_ports held_ports_receive(int from)
{
    struct held_ports ports = {0};
    for (;;) { // only a faulty process leaves more than one message
        union rights rights = {0};
        struct msghdr message = {.msg_iov = &(struct iovec){&(char){0}, 1},
                                 .msg_iovlen = 1,
                                 .msg_control = &rights,
                                 .msg_controllen = sizeof rights};
        if (recvmsg(from, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) <= 0)
            return ports;
        held_ports_close(&ports);
        if (rights.header.cmsg_type == SCM_RIGHTS)
            ports.count =
                MIN_OF((rights.header.cmsg_len - CMSG_LEN(0)) / sizeof(int), COUNT_OF(ports.sockets));
        memcpy(ports.sockets, rights.space + CMSG_LEN(0), ports.count * sizeof(int));
    }
}

int held_ports_take(struct held_ports *ports, const struct address *address)
{
    for (size_t i = 0; i < ports->count; i++) {
        const int socket = ports->sockets[i];
        struct sockaddr_storage system = {0};
        struct address bound;
        if (getsockname(socket, (struct sockaddr *)&system, &(socklen_t){sizeof system}) == 0 &&
            socket_to_address((const struct sockaddr *)&system, &bound) && address_equal(&bound, address)) {
            ports->sockets[i] = ports->sockets[--ports->count];
            return socket;
        }
    }
    return -1;
}

void held_ports_close(struct held_ports *ports)
{
    while (ports->count)
        close(ports->sockets[--ports->count]);
}

int held_ports_send(const struct held_ports *ports, int to)
{
    const size_t size = ports->count * sizeof(int);
    union rights rights = {.space = {0}};
    rights.header = (struct cmsghdr){
        .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS, .cmsg_len = (socklen_t)CMSG_LEN(size)};
    memcpy(rights.space + CMSG_LEN(0), ports->sockets, size);
    const struct msghdr message = {.msg_iov = &(struct iovec){&(char){0}, 1},
                                   .msg_iovlen = 1,
                                   .msg_control = &rights,
                                   .msg_controllen = (socklen_t)CMSG_SPACE(size)};
    return sendmsg(to, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}
