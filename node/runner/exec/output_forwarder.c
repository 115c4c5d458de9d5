#include "node/runner/exec/output_forwarder.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/exec/background_processes.h"

enum {
    END_SIGNAL = SIGUSR2,
    BUFFER_SIZE = 64 * 1024,
    STREAM_COUNT = 2,
};

struct stream {
    int source;         // non-blocking read end of the command's pipe
    int source_writer;  // its write end, or -1 once the command has ended
    int sink;           // non-blocking write end, or -1 once the stream is finished
    size_t unread_size; // bytes still to read from the source; SIZE_MAX while that is open-ended
    uint8_t *buffer;
    size_t begin, end; // the part of `buffer` that is not yet written
};

struct forwarder {
    struct stream streams[STREAM_COUNT];
    int signals; // signalfd for END_SIGNAL, or -1 once that has arrived
    size_t read_size;
    bool keeps_background;
    uint64_t cut_at_ms; // monotonic time at which the streams end although they have writers, or UINT64_MAX
};

// --- in the forwarder ---
// This is a fork of the multithreaded runner, so it must not allocate (see cleanup_process.c).

// Closes all descriptors but the forwarder's own, so that it keeps no other pipe open and does not hold the
// lock on the agent's directory.
static void close_others(const struct forwarder *forwarder)
{
    const struct stream *a = &forwarder->streams[0], *b = &forwarder->streams[1];
    const int kept[] = {a->source, a->source_writer, a->sink,           b->source,
                        b->sink,   b->source_writer, forwarder->signals};
    int first = 0;
    for (size_t round = 0; round < COUNT_OF(kept); round++) {
        int next = INT_MAX;
        for (size_t i = 0; i < COUNT_OF(kept); i++)
            if (kept[i] >= first && kept[i] < next)
                next = kept[i];
        file_close_range(first, next - 1);
        first = next + 1;
    }
    file_close_range(first, INT_MAX);
}

static void finish_stream(const struct forwarder *forwarder, struct stream *stream)
{
    file_close_fd(&stream->sink);
    file_close_fd(&stream->source_writer);
    if (!forwarder->keeps_background)
        file_close_fd(&stream->source);
}

static void read_source(struct stream *stream, size_t read_size)
{
    const bool is_cut = stream->unread_size != SIZE_MAX;
    const ssize_t size = read(stream->source, stream->buffer, MIN_OF(stream->unread_size, read_size));
    stream->begin = 0;
    stream->end = size > 0 ? (size_t)size : 0;
    if (size > 0 && is_cut)
        stream->unread_size -= (size_t)size;
    else if (size == 0 || (size < 0 && (is_cut || errno != EAGAIN)))
        stream->unread_size = 0;
}

static void copy(const struct forwarder *forwarder, struct stream *stream)
{
    if (stream->begin == stream->end)
        read_source(stream, forwarder->read_size);
    const ssize_t size = write(stream->sink, stream->buffer + stream->begin, stream->end - stream->begin);
    if (size > 0)
        stream->begin += (size_t)size;
    if (stream->begin == stream->end && !stream->unread_size)
        finish_stream(forwarder, stream);
}

static void begin_linger(struct forwarder *forwarder)
{
    file_close_fd(&forwarder->signals);
    for (size_t i = 0; i < STREAM_COUNT; i++)
        file_close_fd(&forwarder->streams[i].source_writer);
    forwarder->cut_at_ms = clock_now_ms() + OUTPUT_FORWARDER_LINGER_MS;
}

// Ends the streams with what their sources hold now.
static void cut_streams(struct forwarder *forwarder)
{
    forwarder->cut_at_ms = UINT64_MAX;
    for (size_t i = 0; i < STREAM_COUNT; i++) {
        struct stream *stream = &forwarder->streams[i];
        int size = 0;
        if (stream->sink >= 0 && stream->unread_size)
            stream->unread_size = ioctl(stream->source, FIONREAD, &size) == 0 ? (size_t)size : 0;
    }
}

static void poll_once(struct forwarder *forwarder)
{
    struct pollfd ready[2 * STREAM_COUNT + 1] = {{.fd = forwarder->signals, .events = POLLIN}};
    struct pollfd *sources = ready + 1, *sinks = sources + STREAM_COUNT;
    const uint64_t now_ms = clock_now_ms();
    if (now_ms >= forwarder->cut_at_ms)
        cut_streams(forwarder);
    for (size_t i = 0; i < STREAM_COUNT; i++) {
        const struct stream *stream = &forwarder->streams[i];
        const bool needs_input =
            stream->sink >= 0 && stream->begin == stream->end && stream->unread_size == SIZE_MAX;
        sources[i] = (struct pollfd){.fd = needs_input ? stream->source : -1, .events = POLLIN};
        sinks[i] = (struct pollfd){.fd = stream->sink, .events = needs_input ? 0 : POLLOUT};
    }
    const int timeout_ms = forwarder->cut_at_ms == UINT64_MAX ? -1 : (int)(forwarder->cut_at_ms - now_ms);
    if (poll(ready, COUNT_OF(ready), timeout_ms) <= 0)
        return;
    if (ready[0].revents)
        begin_linger(forwarder);
    for (size_t i = 0; i < STREAM_COUNT; i++)
        if (sinks[i].revents & POLLERR) // the sink has no reader
            finish_stream(forwarder, &forwarder->streams[i]);
        else if (sources[i].revents || sinks[i].revents)
            copy(forwarder, &forwarder->streams[i]);
}

static _Noreturn void forwarder_main(struct forwarder forwarder)
{
    uint8_t buffers[STREAM_COUNT][BUFFER_SIZE];
    prctl(PR_SET_NAME, "katydid-output", 0, 0, 0);
    close_others(&forwarder);
    for (size_t i = 0; i < STREAM_COUNT; i++)
        forwarder.streams[i].buffer = buffers[i];
    while (forwarder.streams[0].sink >= 0 || forwarder.streams[1].sink >= 0)
        poll_once(&forwarder);
    if (forwarder.keeps_background)
        background_drain(forwarder.streams[0].source, forwarder.streams[1].source);
    _exit(0);
}

// --- in the runner ---

// Returns the pid of the forwarder, or -1 with errno set. All signals are blocked in it from the start.
static pid_t fork_forwarder(struct forwarder *forwarder)
{
    sigset_t set, before;
    sigemptyset(&set);
    sigaddset(&set, END_SIGNAL);
    forwarder->signals = signalfd(-1, &set, SFD_CLOEXEC);
    if (forwarder->signals < 0)
        return -1;
    sigfillset(&set);
    pthread_sigmask(SIG_SETMASK, &set, &before);
    const pid_t pid = fork();
    if (pid == 0)
        forwarder_main(*forwarder);
    const int error = errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(forwarder->signals);
    errno = error;
    return pid;
}

static struct stream new_stream(const int source[2], int sink)
{
    return (struct stream){
        .source = source[0], .source_writer = source[1], .sink = sink, .unread_size = SIZE_MAX};
}

bool output_forwarder_open_pipes(const struct output_forwarder_options *options,
                                 struct spawn_pipes *ret_pipes, pid_t *ret_pid)
{
    int sinks[STREAM_COUNT][2] = {{-1, -1}, {-1, -1}};
    pid_t pid = -1;
    *ret_pid = 0;
    if (!spawn_open_pipes(ret_pipes))
        return false;
    if (options->user == 0 || options->user == geteuid())
        return true;
    if (pipe2(sinks[0], O_CLOEXEC | O_NONBLOCK) == 0 && pipe2(sinks[1], O_CLOEXEC | O_NONBLOCK) == 0)
        pid = fork_forwarder(
            &(struct forwarder){.streams = {new_stream(ret_pipes->output, sinks[0][1]),
                                            new_stream(ret_pipes->errors, sinks[1][1])},
                                .read_size = options->message_size ? options->message_size : BUFFER_SIZE,
                                .keeps_background = options->keeps_background,
                                .cut_at_ms = UINT64_MAX});
    const int error = errno;
    close(ret_pipes->output[0]);
    close(ret_pipes->errors[0]);
    for (size_t i = 0; i < STREAM_COUNT; i++) {
        file_close_fd(&sinks[i][1]);
        if (pid < 0)
            file_close_fd(&sinks[i][0]);
    }
    ret_pipes->output[0] = sinks[0][0];
    ret_pipes->errors[0] = sinks[1][0];
    if (pid < 0)
        spawn_close_writers(ret_pipes);
    else
        *ret_pid = pid;
    errno = error;
    return pid > 0;
}

void output_forwarder_end(pid_t pid)
{
    if (pid)
        kill(pid, END_SIGNAL);
}

bool output_forwarder_is_sink_full(int reader)
{
    char path[32];
    if (reader < 0)
        return false;
    // Only a write end can tell, because the capacity of a pipe is counted in pages, not bytes.
    snprintf(path, sizeof path, "/proc/self/fd/%d", reader);
    CLEANUP(file_close_fd) int writer = open(path, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
    return poll(&(struct pollfd){.fd = writer, .events = POLLOUT}, 1, 0) != 1;
}

bool output_forwarder_shares_session(pid_t pid)
{
    return getsid(pid) == getsid(0);
}
