// attacker_runner.c - runs a compromised network process under the real runner, in a node's real directory.
//
// The runner starts /proc/self/exe as its network process, so this program plays both roles.
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/runner/exec/supervisor.h"
#include "node/runner/loop/runner.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "proto/reason/reason.h"
#include "tests/real/attacker/attacker.h"

enum {
    TIMEOUT_MS = 20000,
};

static void send_frame(struct link *link, const struct frame *frame)
{
    if (link_send(link, frame, NULL, 0) != 0)
        attacker_fail("cannot send to the runner");
}

// Waits for the next frame whose kind is in the bit mask `kinds`. Returns false on timeout.
static bool await_frame(struct link *link, unsigned kinds, uint64_t timeout_ms, struct frame *ret_frame)
{
    const struct frame heartbeat = {.kind = FRAME_HEARTBEAT};
    uint64_t until_ms = clock_now_ms() + timeout_ms;
    while (clock_now_ms() < until_ms) {
        struct link_delivery delivery;
        struct pollfd ready = {.fd = link->fd, .events = POLLIN};
        if (link_receive(link, &delivery) == 0) {
            for (size_t i = 0; i < delivery.descriptor_count; i++)
                close(delivery.descriptors[i]);
            *ret_frame = delivery.frame;
            if (kinds & 1u << delivery.frame.kind)
                return true;
        } else if (poll(&ready, 1, 500) == 0) {
            send_frame(link, &heartbeat);
        }
    }
    return false;
}

static void submit_record(struct link *link, const char *path)
{
    struct buffer envelope = {0};
    struct frame answer;
    attacker_read(path, &envelope);
    send_frame(link, &(struct frame){.kind = FRAME_RECORD, .data = buffer_view(&envelope)});
    if (!await_frame(link, 1u << FRAME_RECORD_ACK, TIMEOUT_MS, &answer))
        attacker_fail("no reply from the runner for %s", path);
    printf("record: %s%s\n", answer.ok ? "accepted" : "refused: ", reason_text(answer.reason).text);
    buffer_deinit(&envelope);
}

// Waits for the reply to `start`, skipping results of older runs, which the runner resends until
// acknowledged.
static bool await_reply(struct link *link, const struct frame *start, uint64_t within_ms, struct frame *ret)
{
    const unsigned kinds = 1u << FRAME_STARTED | 1u << FRAME_DENIED | 1u << FRAME_ENDED | 1u << FRAME_NEED;
    uint64_t until_ms = clock_now_ms() + within_ms;
    while (clock_now_ms() < until_ms && await_frame(link, kinds, within_ms, ret))
        if (ret->kind == FRAME_NEED || hash_equal(&ret->start.definition, &start->start.definition))
            return true;
    return false;
}

static void request_start(struct link *link, const char *id)
{
    struct frame start = {.kind = FRAME_START, .start = {.cause = FRAME_SCHEDULED, .attempt = 1}}, answer;
    if (!hex_decode(id, start.start.definition.b, HASH_SIZE))
        attacker_fail("invalid record id: %s", id);
    start.start.due_ms = clock_wall_ms() / 1000 * 1000;
    start.start.generation = UINT32_MAX; // a generation that this node never had
    start.start.sent_boottime_ns = clock_boottime_ns();
    send_frame(link, &start);
    if (!await_reply(link, &start, TIMEOUT_MS, &answer))
        attacker_fail("the runner does not answer a START");
    bool is_needed = answer.kind == FRAME_NEED;
    if (is_needed && !await_reply(link, &start, TIMEOUT_MS, &answer))
        attacker_fail("the runner does not refuse a START whose definition never arrives");
    if (is_needed && answer.kind == FRAME_DENIED && reason_code(answer.reason) == REASON_START_STALE)
        puts("start: not started, no such definition");
    else if (answer.kind == FRAME_DENIED)
        printf("start: denied by rule %d: %s\n", answer.denied.rule, reason_text(answer.reason).text);
    else
        puts("start: started");
}

bool attacker_is_network_process(int argc, char **argv)
{
    struct link link;
    if (argc == 2 && strcmp(argv[1], SUPERVISOR_ARGUMENT) == 0)
        supervisor_main();
    if (argc < 2 || strcmp(argv[1], CHILD_ARGUMENT) != 0)
        return false;
    link_init(&link, CHILD_RUNNER_FD);
    send_frame(&link, &(struct frame){.kind = FRAME_HEARTBEAT});
    send_frame(&link, &(struct frame){.kind = FRAME_RESUME, .resume.boottime_ns = clock_boottime_ns()});
    for (int i = 2; i < argc; i++) {
        char *equal = strrchr(argv[i], '=');
        *equal = '\0';
        submit_record(&link, argv[i]);
        request_start(&link, equal + 1);
    }
    fflush(stdout);
    for (struct frame ignored;;) // loop until the runner stops
        (void)await_frame(&link, 0, TIMEOUT_MS, &ignored);
}

int attacker_runner(int argc, char **argv)
{
    const struct runner_options options = {.directory = argv[0],
                                           .build = "attacker",
                                           .arguments = (const char *const *)(argv + 1),
                                           .argument_count = (size_t)argc - 1};
    for (int i = 1; i < argc; i++)
        if (!strrchr(argv[i], '='))
            attacker_fail("%s: expected FILE=ID", argv[i]);
    return runner_main(&options);
}
