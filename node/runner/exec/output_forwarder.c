#include "node/runner/exec/output_forwarder.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/sandbox/confine_process.h"

enum { READ_SIZE = 16 * 1024, STREAM_COUNT = 2 };

struct ending {
    int signals;        // signalfd for OUTPUT_FORWARDER_END_SIGNAL, or -1 once that has arrived
    uint64_t cut_at_ms; // monotonic time at which the streams end although they have writers, or UINT64_MAX
};

// Closes all descriptors but the forwarder's pipes, above all the supervisor's socket.
static void close_others(const struct output_forwarder *forwarder)
{
    const struct output_forwarder_stream *a = &forwarder->streams[0], *b = &forwarder->streams[1];
    const int kept[] = {a->source, a->source_writer, a->sink, b->source, b->source_writer, b->sink};
    for (int first = 0, next;; first = next + 1) {
        next = INT_MAX;
        for (size_t i = 0; i < COUNT_OF(kept); i++)
            if (kept[i] >= first && kept[i] < next)
                next = kept[i];
        file_close_range(first, next == INT_MAX ? INT_MAX : next - 1);
        if (next == INT_MAX)
            return;
    }
}

// A container may not allow the change of user. Root then keeps its id, but no capabilities.
static bool drop_privileges(void)
{
    const uid_t id = OUTPUT_FORWARDER_USER;
    if (geteuid() == 0 && setgroups(0, NULL) == 0 && setresgid(id, id, id) == 0)
        (void)!setresuid(id, id, id);
    return confine_clear_capabilities() && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0;
}

static void read_source(const struct output_forwarder *forwarder, struct output_forwarder_stream *stream)
{
    uint8_t memory[READ_SIZE];
    const bool is_cut = stream->unread_size != UINT64_MAX;
    const uint64_t wanted = forwarder->options.message_size ? forwarder->options.message_size : sizeof memory;
    const ssize_t result = read(stream->source, memory, (size_t)MIN_OF(stream->unread_size, wanted));
    const size_t size = result > 0 ? (size_t)result : 0;
    if (result < 0 && errno == EAGAIN && !is_cut)
        return;
    if (!size)
        stream->unread_size = 0;
    else if (is_cut)
        stream->unread_size -= size;
    if (!forwarder->masker || (forwarder->options.masks_only_errors && stream == &forwarder->streams[0]))
        buffer_add(&stream->unwritten, memory, size);
    else
        masker_feed(forwarder->masker, &stream->masking, bytes_of(memory, size), !stream->unread_size,
                    &stream->unwritten);
}

static void copy(const struct output_forwarder *forwarder, struct output_forwarder_stream *stream)
{
    struct buffer *unwritten = &stream->unwritten;
    if (!unwritten->size)
        read_source(forwarder, stream);
    const ssize_t size = unwritten->size ? write(stream->sink, unwritten->data, unwritten->size) : 0;
    if (size > 0)
        buffer_drop_front(unwritten, (size_t)size);
    if (!stream->unread_size && !stream->masking.held.size && !unwritten->size)
        file_close_fd(&stream->sink);
}

static void begin_linger(struct output_forwarder *forwarder, struct ending *ending)
{
    file_close_fd(&ending->signals);
    for (size_t i = 0; i < STREAM_COUNT; i++)
        file_close_fd(&forwarder->streams[i].source_writer);
    ending->cut_at_ms = clock_now_ms() + OUTPUT_FORWARDER_LINGER_MS;
}

// Ends the streams with what their sources hold now.
static void cut_streams(struct output_forwarder *forwarder)
{
    for (size_t i = 0; i < STREAM_COUNT; i++) {
        struct output_forwarder_stream *stream = &forwarder->streams[i];
        int size = 0;
        if (stream->unread_size == UINT64_MAX)
            stream->unread_size = ioctl(stream->source, FIONREAD, &size) == 0 ? (uint64_t)size : 0;
    }
}

static void poll_once(struct output_forwarder *forwarder, struct ending *ending)
{
    struct pollfd ready[2 * STREAM_COUNT + 1] = {{.fd = ending->signals, .events = POLLIN}};
    struct pollfd *sources = ready + 1, *sinks = sources + STREAM_COUNT;
    const uint64_t now_ms = clock_now_ms();
    if (now_ms >= ending->cut_at_ms) {
        ending->cut_at_ms = UINT64_MAX;
        cut_streams(forwarder);
    }
    for (size_t i = 0; i < STREAM_COUNT; i++) {
        const struct output_forwarder_stream *stream = &forwarder->streams[i];
        const bool needs_input =
            stream->sink >= 0 && !stream->unwritten.size && stream->unread_size == UINT64_MAX;
        sources[i] = (struct pollfd){.fd = needs_input ? stream->source : -1, .events = POLLIN};
        sinks[i] = (struct pollfd){.fd = stream->sink, .events = needs_input ? 0 : POLLOUT};
    }
    const int timeout_ms = ending->cut_at_ms == UINT64_MAX ? -1 : (int)(ending->cut_at_ms - now_ms);
    if (poll(ready, COUNT_OF(ready), timeout_ms) <= 0)
        return;
    if (ready[0].revents)
        begin_linger(forwarder, ending);
    for (size_t i = 0; i < STREAM_COUNT; i++)
        if (sinks[i].revents & POLLERR) // the sink has no reader
            file_close_fd(&forwarder->streams[i].sink);
        else if (sources[i].revents || sinks[i].revents)
            copy(forwarder, &forwarder->streams[i]);
}

// If a source still has a writer, leaves a process behind that discards its output.
static void drain(const struct output_forwarder *forwarder)
{
    struct pollfd fds[] = {{.fd = forwarder->streams[0].source, .events = POLLIN},
                           {.fd = forwarder->streams[1].source, .events = POLLIN}};
    char dropped[READ_SIZE];
    (void)poll(fds, COUNT_OF(fds), 0);
    if ((fds[0].revents & fds[1].revents & POLLHUP) || fork() != 0)
        return;
    prctl(PR_SET_NAME, "katydid-drain", 0, 0, 0);
    while ((fds[0].fd >= 0 || fds[1].fd >= 0) && poll(fds, COUNT_OF(fds), -1) > 0)
        for (size_t i = 0; i < COUNT_OF(fds); i++) {
            ssize_t size = fds[i].revents ? read(fds[i].fd, dropped, sizeof dropped) : 1;
            if (size == 0 || (size < 0 && errno != EAGAIN))
                fds[i].fd = -1;
        }
}

static int forward(struct output_forwarder *forwarder, pid_t parent)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, OUTPUT_FORWARDER_END_SIGNAL);
    close_others(forwarder);
    struct ending ending = {.signals = signalfd(-1, &set, 0), .cut_at_ms = UINT64_MAX};
    if (ending.signals < 0 || !drop_privileges())
        return 1;
    prctl(PR_SET_NAME, "katydid-output", 0, 0, 0);
    prctl(PR_SET_PDEATHSIG, OUTPUT_FORWARDER_END_SIGNAL, 0, 0, 0);
    if (getppid() != parent)
        begin_linger(forwarder, &ending);
    if (forwarder->secrets)
        forwarder->masker = opened_secrets_new_masker(forwarder->secrets);
    for (size_t i = 0; i < STREAM_COUNT; i++)
        fcntl(forwarder->streams[i].sink, F_SETFL, O_NONBLOCK);
    while (forwarder->streams[0].sink >= 0 || forwarder->streams[1].sink >= 0)
        poll_once(forwarder, &ending);
    begin_linger(forwarder, &ending);
    if (forwarder->options.keeps_background)
        drain(forwarder);
    return 0;
}

pid_t output_forwarder_fork(struct output_forwarder *forwarder)
{
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    const pid_t parent = getpid(), pid = fork();
    if (pid == 0)
        _exit(forward(forwarder, parent));
    sigprocmask(SIG_SETMASK, &before, NULL);
    return pid;
}
