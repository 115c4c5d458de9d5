// liar_pester.c - a member that says anything it likes, for as long as it is told to.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/io/clock.h"
#include "proto/authority.h"
#include "proto/message.h"
#include "tests/real/liar.h"

enum { LINK_PATIENCE_S = 2, FLOOD_COUNT = 3000, GARBAGE_COUNT = 200, GARBAGE_SIZE_MAX = 300 };

// False: the node has closed the link, or takes nothing any more.
static bool say(struct liar_link *link, uint8_t type, const struct buffer *body)
{
    return stream_send(&link->stream, type, buffer_view(body)) == 0 && liar_link_flush(link);
}

static void flood(struct liar_link *link, uint8_t type, const struct buffer *question)
{
    for (int i = 0; i < FLOOD_COUNT && say(link, type, question); i++)
        ;
}

// What is missing here of the table? Everything: a few bytes that ask for all.
static void ask_for_the_table(struct liar_link *link)
{
    static const uint8_t question[] = {1, 1, 7, 0, 0, 0, 0, 0, 0, 0, 2 | 63 << 2, 0};
    struct buffer body = {0};
    buffer_add(&body, question, sizeof question);
    flood(link, MESSAGE_RECONCILE, &body);
    buffer_deinit(&body);
}

static void ask_for_the_authority_log(struct liar_link *link)
{
    struct buffer body = {0};
    buffer_add_u64(&body, 1);
    flood(link, MESSAGE_AUTHORITY, &body);
    buffer_deinit(&body);
}

static void ask_for_history(struct liar_link *link)
{
    const struct message_query ask = {.number = 1,
                                      .type = MESSAGE_QUERY_RUN,
                                      .since_ms = INT64_MIN,
                                      .until_ms = INT64_MAX,
                                      .limit = UINT32_MAX};
    struct buffer body = {0};
    message_query_encode(&ask, &body);
    flood(link, ask.type, &body);
    buffer_deinit(&body);
}

// One message each link: whoever speaks like that is cut off.
static void say_garbage(struct liar_link *link)
{
    uint8_t bytes[GARBAGE_SIZE_MAX], head[3];
    struct buffer body = {0};
    clock_entropy(bytes, sizeof bytes);
    clock_entropy(head, sizeof head);
    buffer_add(&body, bytes, (size_t)(head[1] | head[2] << 8) % sizeof bytes);
    (void)!say(link, head[0] % (MESSAGE_TYPE_COUNT + 1), &body);
    buffer_deinit(&body);
}

static void go_by_way_of_itself(struct liar_link *link)
{
    struct envelope_signer signer = agent_keys_signer(&link->keys);
    struct message_detour detour = {.from = node_id_of(&signer.key), .is_caller = true};
    struct buffer body = {0};
    for (int i = 0; i < GARBAGE_COUNT; i++) {
        buffer_clear(&body);
        clock_entropy(&detour.to, sizeof detour.to);
        clock_entropy(&detour.channel, sizeof detour.channel);
        message_detour_encode(&detour, &body);
        if (!say(link, MESSAGE_DETOUR, &body))
            break;
    }
    buffer_deinit(&body);
}

static void (*const WAYS[])(struct liar_link *link) = {
    ask_for_the_table,         ask_for_history, say_garbage,
    ask_for_the_authority_log, say_garbage,     go_by_way_of_itself,
};

static _Noreturn void pester_once(char **argv, size_t way)
{
    struct liar_link link;
    struct timeval patience = {.tv_sec = LINK_PATIENCE_S};
    liar_link_open(&link, argv[0], argv[1]);
    setsockopt(link.fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    if (way < COUNT_OF(WAYS))
        WAYS[way](&link);
    else
        liar_lie(&link, argv[3]);
    _exit(0);
}

int liar_pester(int argc, char **argv)
{
    uint64_t end_ms = clock_now_ms() + strtoull(argv[2], NULL, 10) * 1000;
    size_t said = 0, refused = 0;
    (void)argc;
    for (size_t i = 0; clock_now_ms() < end_ms; i++) {
        int status = 1;
        pid_t pid = fork();
        if (pid == 0)
            pester_once(argv, i % (COUNT_OF(WAYS) + 1));
        if (pid < 0 || waitpid(pid, &status, 0) != pid)
            liar_fail("no process can be made");
        said += status == 0;
        refused += status != 0;
    }
    printf("%zu links, %zu more refused\n", said, refused);
    return said ? 0 : 1;
}
