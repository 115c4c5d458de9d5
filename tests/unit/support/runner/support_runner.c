#include "tests/unit/support/runner/support_runner.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "crdt/hlc_stamp.h"
#include "node/os/clock.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/disk/runner_key.h"
#include "node/runner/exec/supervisor.h"
#include "node/runner/loop/runner.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "node/runner/trust/verified_records.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_nodes.h"

enum { TIMEOUT_MS = 60000 };

static void must(bool condition, const char *what)
{
    if (condition)
        return;
    perror(what);
    abort();
}

// --- relay that stands in for the network process ---

static struct sockaddr_un address_of(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    assert(strlen(path) < sizeof address.sun_path);
    memcpy(address.sun_path, path, strlen(path) + 1);
    return address;
}

bool support_runner_relay(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], SUPERVISOR_ARGUMENT) == 0)
        supervisor_main();
    if (argc < 2 || strcmp(argv[1], CHILD_ARGUMENT) != 0)
        return false;
    if (argc < 3) // a runner that was expected to fail has started; this process must not run the tests again
        _exit(CHILD_STATUS_REFUSED);
    char control[CMSG_SPACE(sizeof(int))] = {0}, byte = 'x';
    struct iovec vector = {&byte, 1};
    struct msghdr message = {
        .msg_iov = &vector, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof(int));
    const int fd = CHILD_RUNNER_FD;
    memcpy(CMSG_DATA(header), &fd, sizeof fd);
    struct sockaddr_un address = address_of(argv[2]);
    int socket_fd = socket(AF_UNIX, SOCK_STREAM, 0);
    signal(SIGTERM, SIG_IGN); // the test decides how this process ends
    if (connect(socket_fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
        sendmsg(socket_fd, &message, 0) == 1)
        if (read(socket_fd, &byte, 1) == 1) // blocks until the test closes the socket or sends an exit status
            _exit((uint8_t)byte);
    return true;
}

static int receive_descriptor(int relay)
{
    char control[CMSG_SPACE(sizeof(int))], byte;
    struct iovec vector = {&byte, 1};
    struct msghdr message = {
        .msg_iov = &vector, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    must(recvmsg(relay, &message, MSG_CMSG_CLOEXEC) == 1, "relay");
    int fd;
    memcpy(&fd, CMSG_DATA(CMSG_FIRSTHDR(&message)), sizeof fd);
    return fd;
}

static void close_got(struct support_runner *runner)
{
    for (size_t i = 0; i < runner->got.descriptor_count; i++)
        if (runner->got.descriptors[i] >= 0)
            close(runner->got.descriptors[i]);
    runner->got = (struct link_delivery){0};
}

void support_runner_connect(struct support_runner *runner)
{
    struct pollfd ready = {.fd = runner->listener, .events = POLLIN};
    must(poll(&ready, 1, TIMEOUT_MS) == 1, "timed out waiting for a network process");
    runner->relay = accept4(runner->listener, NULL, NULL, SOCK_CLOEXEC);
    link_init(&runner->link, receive_descriptor(runner->relay));
    struct frame heartbeat = {.kind = FRAME_HEARTBEAT};
    support_runner_send(runner, &heartbeat);
}

void support_runner_disconnect(struct support_runner *runner)
{
    close_got(runner);
    link_deinit(&runner->link);
    if (runner->relay >= 0)
        close(runner->relay);
    runner->relay = -1;
}

void support_runner_exit(struct support_runner *runner, uint8_t status)
{
    must(write(runner->relay, &status, 1) == 1, "relay");
    support_runner_disconnect(runner);
}

// --- the runner --------------------------------------------------------------

static void make_directory(struct support_runner *runner)
{
    static const struct label storage[] = {{"role", "storage"}};
    const struct labels labels = {storage, 1};
    struct agent_dir dir;
    struct support_envelope node = support_sign_node(&runner->alice, SUPPORT_RUNNER_NODE, &labels, 1, 1);
    struct bytes entries[8], node_record = buffer_view(&node.bytes);
    size_t count = runner->trust.log.entry_count;
    for (size_t i = 0; i < count; i++)
        entries[i] = buffer_view(&runner->trust.log.entries[i]->envelope);
    struct verified_initial first = {.pin = {.fleet = runner->trust.fleet, .node_key = runner->node.key},
                                     .genesis = buffer_view(&runner->trust.genesis),
                                     .authority = entries,
                                     .authority_count = count,
                                     .node = &node_record,
                                     .node_count = 1};
    strcpy(first.pin.node_name, "nas");
    must(agent_dir_create(&dir, runner->directory) == 0, "agent_dir_create");
    must(verified_create(dir.runner, &first) == 0, "verified_create");
    must(runner_key_save(dir.runner, &(struct dh_secret){{1}}) == 0, "runner_key_save");
    agent_dir_close(&dir);
    support_envelope_deinit(&node);
}

static void become_runner(const struct support_runner *runner, const char *relay_path)
{
    char log[SUPPORT_DIR_SIZE + 32];
    const char *const arguments[] = {relay_path};
    struct runner_options options = {
        .directory = runner->directory, .build = "test", .arguments = arguments, .argument_count = 1};
    if (access(runner->policy, F_OK) == 0)
        options.policy_file = runner->policy;
    snprintf(log, sizeof log, "%s/log", runner->top);
    int fd = open(log, O_WRONLY | O_CREAT | O_APPEND, 0600);
    dup2(fd, STDERR_FILENO);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    _exit(runner_main(&options));
}

void support_runner_start(struct support_runner *runner)
{
    char relay_path[SUPPORT_DIR_SIZE + 16];
    snprintf(relay_path, sizeof relay_path, "%s/relay", runner->top);
    runner->pid = fork();
    if (runner->pid == 0)
        become_runner(runner, relay_path);
    support_runner_connect(runner);
}

void support_runner_init(struct support_runner *runner)
{
    *runner = (struct support_runner){.relay = -1, .link.fd = -1, .generation = 1};
    support_dir_make(runner->top);
    snprintf(runner->directory, sizeof runner->directory, "%s/node", runner->top);
    snprintf(runner->policy, sizeof runner->policy, "%s/policy", runner->top);
    support_trust_init(&runner->trust);
    support_trust_operators(&runner->trust, 2);
    runner->alice = support_signer(&runner->trust.fleet, SUPPORT_ALICE);
    runner->bob = support_signer(&runner->trust.fleet, SUPPORT_BOB);
    runner->node = support_signer(&runner->trust.fleet, SUPPORT_RUNNER_NODE);
    runner->self = node_id_of(&runner->node.key);
    snprintf(runner->user, sizeof runner->user, "%s", getpwuid(geteuid())->pw_name);
    make_directory(runner);
    char relay_path[SUPPORT_DIR_SIZE + 16];
    snprintf(relay_path, sizeof relay_path, "%s/relay", runner->top);
    struct sockaddr_un address = address_of(relay_path);
    runner->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    must(bind(runner->listener, (const struct sockaddr *)&address, sizeof address) == 0, "bind");
    must(listen(runner->listener, 8) == 0, "listen");
    support_runner_start(runner);
}

int support_runner_stop(struct support_runner *runner, int signal)
{
    int status = 0;
    kill(runner->pid, signal);
    must(waitpid(runner->pid, &status, 0) == runner->pid, "waitpid");
    runner->pid = 0;
    support_runner_disconnect(runner);
    return status;
}

void support_runner_deinit(struct support_runner *runner)
{
    if (runner->pid)
        support_runner_stop(runner, SIGKILL);
    close(runner->listener);
    support_trust_deinit(&runner->trust);
    support_dir_remove(runner->top);
}

int support_runner_set_up(void **state)
{
    struct support_runner *runner = base_alloc(1, sizeof *runner);
    support_runner_init(runner);
    *state = runner;
    return 0;
}

int support_runner_tear_down(void **state)
{
    support_runner_deinit(*state);
    free(*state);
    return 0;
}

// --- exchanging frames ---

void support_runner_send(struct support_runner *runner, const struct frame *frame)
{
    must(link_send(&runner->link, frame, NULL, 0) == 0, "link_send");
}

static bool receive(struct support_runner *runner, int timeout_ms)
{
    const struct frame heartbeat = {.kind = FRAME_HEARTBEAT};
    uint64_t until_ms = clock_now_ms() + (uint64_t)timeout_ms;
    close_got(runner);
    for (;;) {
        struct pollfd ready = {.fd = runner->link.fd, .events = POLLIN};
        int outcome = link_receive(&runner->link, &runner->got);
        if (outcome == 0)
            return true;
        if (outcome != LINK_EMPTY || clock_now_ms() >= until_ms)
            return false;
        if (poll(&ready, 1, 500) == 0)
            support_runner_send(runner, &heartbeat);
    }
}

const struct frame *support_runner_wait(struct support_runner *runner, unsigned kinds)
{
    uint64_t until_ms = clock_now_ms() + TIMEOUT_MS;
    bool is_unread = runner->is_unread;
    runner->is_unread = false;
    if (is_unread && kinds & 1u << runner->got.frame.kind)
        return &runner->got.frame;
    while (clock_now_ms() < until_ms && receive(runner, TIMEOUT_MS))
        if (kinds & 1u << runner->got.frame.kind)
            return &runner->got.frame;
    must(false, "timed out waiting for a frame from the runner");
    return NULL;
}

bool support_runner_saw(struct support_runner *runner, unsigned kinds)
{
    const struct frame request = {.kind = FRAME_ZONE_REQUEST, .zone = "local"};
    bool seen = false;
    support_runner_send(runner, &request);
    while (receive(runner, TIMEOUT_MS) && runner->got.frame.kind != FRAME_ZONE)
        seen |= (kinds & 1u << runner->got.frame.kind) != 0;
    return seen;
}

bool support_runner_feed(struct support_runner *runner, struct bytes envelope)
{
    const struct frame frame = {.kind = FRAME_RECORD, .data = envelope};
    support_runner_send(runner, &frame);
    return support_runner_wait(runner, 1u << FRAME_RECORD_ACK)->ok;
}

struct hash support_runner_define(struct support_runner *runner, const struct envelope_signer *signer,
                                  const struct definition *definition)
{
    struct buffer envelope = {0};
    struct record_id id = support_sign_definition(signer, definition, &envelope);
    support_runner_feed(runner, buffer_view(&envelope));
    buffer_deinit(&envelope);
    return id.hash;
}

// --- jobs --------------------------------------------------------------------

struct definition support_runner_definition(const struct support_runner *runner, const char *name,
                                            const char *text)
{
    static const struct definition_trigger every_second = {.kind = DEFINITION_EVERY, .period_ms = 1000};
    struct definition definition = support_definition(name);
    uint64_t stamp = stamp_of_wall_ms(clock_wall_ms() - 3600 * 1000);
    definition.stamp = definition.since = stamp;
    definition.triggers = &every_second;
    definition.argv = NULL;
    definition.argument_count = 0;
    definition.shell = text;
    snprintf(definition.user, sizeof definition.user, "%s", runner->user);
    return definition;
}

int64_t support_runner_due(void)
{
    return clock_wall_ms() / 1000 * 1000;
}

struct frame_start support_runner_due_start(const struct support_runner *runner,
                                            const struct hash *definition)
{
    return (struct frame_start){.definition = *definition,
                                .due_ms = support_runner_due(),
                                .cause = FRAME_SCHEDULED,
                                .attempt = 1,
                                .generation = runner->generation};
}

const struct frame *support_runner_try(struct support_runner *runner, const struct frame_start *start)
{
    struct frame frame = {.kind = FRAME_START, .start = *start};
    if (!frame.start.sent_boottime_ns)
        frame.start.sent_boottime_ns = clock_boottime_ns();
    support_runner_send(runner, &frame);
    return support_runner_wait(runner, 1u << FRAME_STARTED | 1u << FRAME_DENIED | 1u << FRAME_NEED |
                                           1u << FRAME_ENDED);
}

struct run_id support_runner_run(struct support_runner *runner, const struct frame_start *start)
{
    const struct frame *frame = support_runner_try(runner, start);
    runner->is_unread = frame->kind == FRAME_ENDED && (frame->result.exit_code >= 0 || frame->result.signal);
    if (frame->kind != FRAME_STARTED && !runner->is_unread)
        fprintf(stderr, "expected STARTED, got frame %d: rule %d: %s\n", (int)frame->kind, frame->denied.rule,
                reason_text(frame->reason).text);
    must(frame->kind == FRAME_STARTED || runner->is_unread, "the run did not start");
    return frame->run;
}

struct buffer support_runner_output(struct support_runner *runner)
{
    struct buffer output = {0};
    uint8_t chunk[4096];
    int fd = runner->got.descriptors[0];
    must(runner->got.descriptor_count == 2, "the frame carried no output pipes");
    for (;;) {
        struct pollfd ready = {.fd = fd, .events = POLLIN};
        must(poll(&ready, 1, TIMEOUT_MS) == 1, "timed out reading the output pipe");
        ssize_t size = read(fd, chunk, sizeof chunk);
        if (size <= 0)
            break;
        buffer_add(&output, chunk, (size_t)size);
    }
    buffer_add_u8(&output, 0);
    output.size--;
    return output;
}

void support_runner_acknowledge(struct support_runner *runner, const struct run_id *run)
{
    const struct frame frame = {.kind = FRAME_ENDED_ACK, .data = bytes_of(run->b, sizeof *run)};
    support_runner_send(runner, &frame);
}
