// attacker_link.c - opens a peer link with a node's real keys and the real handshake. The caller chooses what
// to send.
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "proto/base/address.h"
#include "proto/peer/link_hello.h"
#include "proto/peer/message.h"
#include "tests/real/attacker/attacker.h"

enum { TIMEOUT_S = 60 };

static void load_keys(struct attacker_link *link, const char *directory)
{
    char net[4096];
    snprintf(net, sizeof net, "%s/net", directory);
    int folder = open(net, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0 || agent_keys_load(folder, &link->keys) != 0)
        attacker_fail("cannot load node keys from %s", directory);
    close(folder);
}

static void init_stream(struct attacker_link *link)
{
    struct stream_options options = {.initiator = true, .purpose = STREAM_PEER, .fleet = link->keys.fleet};
    memcpy(options.identity.b, link->keys.datagram_secret, sizeof options.identity.b);
    clock_entropy(options.ephemeral.b, sizeof options.ephemeral.b);
    stream_init(&link->stream, &options);
}

static int connect_to(const char *text)
{
    struct address address;
    struct timeval timeout = {.tv_sec = TIMEOUT_S};
    if (!address_parse(text, 0, &address) || address.ip_size != 4)
        attacker_fail("%s: expected A.B.C.D:PORT", text);
    struct sockaddr_in place = {.sin_family = AF_INET, .sin_port = htons(address.port)};
    memcpy(&place.sin_addr, address.ip, sizeof place.sin_addr);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
        connect(fd, (const struct sockaddr *)&place, sizeof place) != 0)
        attacker_fail("cannot connect to %s", text);
    return fd;
}

bool attacker_link_flush(struct attacker_link *link)
{
    struct buffer *output = stream_output(&link->stream);
    size_t done = 0;
    while (done < output->size) {
        ssize_t size = send(link->fd, output->data + done, output->size - done, MSG_NOSIGNAL);
        if (size <= 0)
            return false;
        done += (size_t)size;
    }
    buffer_clear(output);
    return true;
}

bool attacker_link_receive(struct attacker_link *link)
{
    uint8_t chunk[65536];
    ssize_t size = recv(link->fd, chunk, sizeof chunk, 0);
    if (size > 0)
        stream_receive(&link->stream, bytes_of(chunk, (size_t)size));
    return size > 0;
}

static void confirm(struct attacker_link *link)
{
    struct buffer records = {0}, payload = {0};
    struct envelope_signer signer = agent_keys_signer(&link->keys);
    message_list_encode(NULL, 0, &records);
    struct link_hello caller = {.id = node_id_of(&signer.key), .records = buffer_view(&records)};
    link_hello_sign(&caller, stream_hash(&link->stream), &signer.secret);
    link_hello_encode(&caller, &payload);
    if (stream_confirm(&link->stream, buffer_view(&payload)) != 0 || !attacker_link_flush(link))
        attacker_fail("cannot complete the handshake");
    buffer_deinit(&records);
    buffer_deinit(&payload);
}

void attacker_link_open(struct attacker_link *link, const char *directory, const char *address)
{
    struct stream_event event = {0};
    *link = (struct attacker_link){.fd = connect_to(address)};
    load_keys(link, directory);
    init_stream(link);
    while (event.kind != STREAM_EVENT_ANSWERED) {
        if (!attacker_link_flush(link) || !attacker_link_receive(link))
            attacker_fail("no response from the node: %s", strerror(errno));
        while (event.kind != STREAM_EVENT_ANSWERED && stream_next(&link->stream, &event))
            if (event.kind == STREAM_EVENT_BROKEN)
                attacker_fail("stream error: %s", stream_outcome_text(event.outcome));
    }
    confirm(link);
}

void attacker_link_close(struct attacker_link *link)
{
    stream_deinit(&link->stream);
    close(link->fd);
}
