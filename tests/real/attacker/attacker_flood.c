// attacker_flood.c - a malicious node that floods a peer with queries, garbage and forged records for a given
// time.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "proto/peer/message.h"
#include "proto/record/authority_records.h"
#include "tests/real/attacker/attacker.h"

enum { LINK_TIMEOUT_S = 2, FLOOD_COUNT = 3000, GARBAGE_COUNT = 200, GARBAGE_SIZE_MAX = 300 };

// Sends one message. Returns false if the peer has closed the link or stopped reading.
static bool send_message(struct attacker_link *link, uint8_t type, const struct buffer *body)
{
    return stream_send(&link->stream, type, buffer_view(body)) == 0 && attacker_link_flush(link);
}

static void flood(struct attacker_link *link, uint8_t type, const struct buffer *query)
{
    for (int i = 0; i < FLOOD_COUNT && send_message(link, type, query); i++)
        ;
}

// Floods the peer with small anti-entropy requests, each of which asks for the entire table.
static void flood_reconcile(struct attacker_link *link)
{
    static const uint8_t query[] = {1, 1, 7, 0, 0, 0, 0, 0, 0, 0, 2 | 63 << 2, 0};
    struct buffer body = {0};
    buffer_add(&body, query, sizeof query);
    flood(link, MESSAGE_RECONCILE, &body);
    buffer_deinit(&body);
}

static void flood_authority(struct attacker_link *link)
{
    struct buffer body = {0};
    buffer_add_u64(&body, 1);
    flood(link, MESSAGE_AUTHORITY, &body);
    buffer_deinit(&body);
}

static void flood_history(struct attacker_link *link)
{
    const struct message_query ask = {.number = 1,
                                      .type = MESSAGE_QUERY_RUN,
                                      .since_ms = INT64_MIN,
                                      .until_ms = INT64_MAX,
                                      .limit = UINT32_MAX};
    struct buffer body = {0};
    message_query_encode(&ask, &body);
    flood(link, (uint8_t)ask.type, &body);
    buffer_deinit(&body);
}

// Sends one random message. One per link is enough, because the peer disconnects on malformed input.
static void send_garbage(struct attacker_link *link)
{
    uint8_t bytes[GARBAGE_SIZE_MAX], head[3];
    struct buffer body = {0};
    clock_entropy(bytes, sizeof bytes);
    clock_entropy(head, sizeof head);
    buffer_add(&body, bytes, (size_t)(head[1] | head[2] << 8) % sizeof bytes);
    (void)!send_message(link, head[0] % (MESSAGE_TYPE_COUNT + 1), &body);
    buffer_deinit(&body);
}

static void send_bogus_relays(struct attacker_link *link)
{
    struct envelope_signer signer = agent_keys_signer(&link->keys);
    struct message_relay relay = {
        .from = node_id_of(&signer.key), .is_caller = true, .kind = MESSAGE_RELAY_OPEN};
    struct buffer body = {0};
    for (int i = 0; i < GARBAGE_COUNT; i++) {
        buffer_clear(&body);
        clock_entropy(&relay.to, sizeof relay.to);
        clock_entropy(&relay.channel, sizeof relay.channel);
        message_relay_encode(&relay, &body);
        if (!send_message(link, MESSAGE_RELAY, &body))
            break;
    }
    buffer_deinit(&body);
}

static void (*const ATTACKS[])(struct attacker_link *link) = {
    flood_reconcile, flood_history, send_garbage, flood_authority, send_garbage, send_bogus_relays,
};

[[noreturn]] static void pester_once(char **argv, size_t attack)
{
    struct attacker_link link;
    struct timeval timeout = {.tv_sec = LINK_TIMEOUT_S};
    attacker_link_open(&link, argv[0], argv[1]);
    setsockopt(link.fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    if (attack < COUNT_OF(ATTACKS))
        ATTACKS[attack](&link);
    else
        attacker_forge_history(&link, argv[3]);
    _exit(0);
}

int attacker_pester(int argc, char **argv)
{
    uint64_t end_ms = clock_now_ms() + strtoull(argv[2], NULL, 10) * 1000;
    size_t opened = 0, refused = 0;
    (void)argc;
    for (size_t i = 0; clock_now_ms() < end_ms; i++) {
        int status = 1;
        pid_t pid = fork();
        if (pid == 0)
            pester_once(argv, i % (COUNT_OF(ATTACKS) + 1));
        if (pid < 0 || waitpid(pid, &status, 0) != pid)
            attacker_fail("cannot run a child process");
        opened += status == 0;
        refused += status != 0;
    }
    printf("%zu links, %zu more refused\n", opened, refused);
    return opened ? 0 : 1;
}
