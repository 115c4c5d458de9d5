#include "node/runner/watch/watch_and_debounce.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/watch/file_name_batch.h"
#include "proto/codec/wire.h"
#include "proto/record/definition.h"

enum {
    EVENTS = IN_CREATE | IN_MODIFY | IN_ATTRIB | IN_CLOSE_WRITE | IN_DELETE | IN_MOVE | IN_DELETE_SELF |
             IN_MOVE_SELF
};

struct watch {
    const char *path, *pattern; // a NULL pattern matches all names
    uint32_t wanted;
    uint64_t quiet_ms, throttle_ms;
    int inotify;    // -1 if inotify is unavailable; the watcher then only polls
    int retirement; // signalfd for WATCH_RETIRE_SIGNAL
    dev_t device;
    ino_t inode; // device and inode that inotify currently watches
    struct snapshot seen;
    struct batch pending;
    uint64_t changed_ms;  // when the last change was seen
    uint64_t reported_ms; // time of the last change report, or 0 if none
    bool is_state_sent;
    int sent_problem; // the errno last reported to the runner, or 0 if the path was readable
    // Time at which the watched path's error status began to differ from the one last reported, or 0 if they
    // agree
    uint64_t differs_since_ms;
};

// Adds a new inotify watch if the path now refers to a different inode.
static void update_inotify(struct watch *watch, const struct snapshot *now)
{
    if (watch->inotify < 0 || (now->device == watch->device && now->inode == watch->inode))
        return;
    watch->device = now->device;
    watch->inode = now->inode;
    if (now->inode)
        (void)inotify_add_watch(watch->inotify, watch->path, EVENTS); // on failure, periodic scans still work
}

static void scan(struct watch *watch, uint64_t now_ms)
{
    struct snapshot now;
    snapshot_take(watch->path, watch->pattern, &now);
    update_inotify(watch, &now);
    struct snapshot_changes changes = snapshot_compare(&watch->seen, &now, watch->wanted);
    for (size_t i = 0; i < changes.count; i++)
        batch_add(&watch->pending, &changes.items[i]);
    if (changes.count)
        watch->changed_ms = now_ms;
    free(changes.items);
    snapshot_deinit(&watch->seen);
    watch->seen = now;
}

// Returns the earliest time at which the pending report may be written.
static uint64_t ready_ms(const struct watch *watch)
{
    uint64_t quiet_ms = watch->changed_ms + watch->quiet_ms;
    return watch->reported_ms ? MAX_OF(quiet_ms, watch->reported_ms + watch->throttle_ms) : quiet_ms;
}

// Writes the pending changes if they are due. Returns false if the output is closed.
static bool report_changes(struct watch *watch, uint64_t now_ms)
{
    struct watch_report report = {0};
    if (!watch->pending.count || now_ms < ready_ms(watch))
        return true;
    batch_report(&watch->pending, &report);
    batch_deinit(&watch->pending);
    watch->reported_ms = now_ms;
    return write(STDOUT_FILENO, &report, sizeof report) == (ssize_t)sizeof report;
}

// Returns the errno to report. A missing file is no error if the trigger only waits for it to appear.
static int problem_of(const struct watch *watch)
{
    const uint32_t others = DEFINITION_FILE_CHANGE | DEFINITION_FILE_REMOVE;
    bool awaits_creation = !watch->pattern && !(watch->wanted & others);
    return awaits_creation && watch->seen.problem == ENOENT ? 0 : watch->seen.problem;
}

// Tells the runner that the watched path has become unreadable or readable again, once this has lasted
// WATCH_STATE_MS. Returns false if the output is closed.
static bool report_state(struct watch *watch, uint64_t now_ms)
{
    const struct watch_report report = {.problem = problem_of(watch)};
    if (watch->is_state_sent && report.problem == watch->sent_problem) {
        watch->differs_since_ms = 0;
        return true;
    }
    if (!watch->differs_since_ms)
        watch->differs_since_ms = now_ms;
    if (watch->is_state_sent && now_ms - watch->differs_since_ms < WATCH_STATE_MS)
        return true;
    watch->is_state_sent = true;
    watch->sent_problem = report.problem;
    watch->differs_since_ms = 0;
    return write(STDOUT_FILENO, &report, sizeof report) == (ssize_t)sizeof report;
}

// --- state transfer for hot upgrades ---

static void code_name(struct wire *wire, char name[NAME_MAX + 1])
{
    uint8_t size = wire->out ? (uint8_t)strlen(name) : 0;
    WIRE_NUMBER(wire, size, 1);
    wire_bytes(wire, name, size);
    name[size] = 0;
}

static void code_entry(struct wire *wire, struct snapshot_entry *entry)
{
    code_name(wire, entry->name);
    WIRE_NUMBER(wire, entry->device, 8);
    WIRE_NUMBER(wire, entry->inode, 8);
    WIRE_NUMBER(wire, entry->size, 8);
    WIRE_NUMBER(wire, entry->changed.tv_sec, 8);
    WIRE_NUMBER(wire, entry->changed.tv_nsec, 8);
}

// Serializes or deserializes the watcher state. Different versions exchange it, so add new fields only at the
// end.
static void code_state(struct wire *wire, struct watch *watch)
{
    struct snapshot *seen = &watch->seen;
    struct batch *pending = &watch->pending;
    uint16_t seen_count = (uint16_t)seen->count, pending_count = (uint16_t)pending->count;
    WIRE_NUMBER(wire, seen_count, 2);
    WIRE_NUMBER(wire, pending_count, 2);
    for (size_t i = 0; i < seen_count; i++)
        code_entry(wire, wire->out ? &seen->entries[i] : APPEND(seen->entries, seen->count, seen->capacity));
    for (size_t i = 0; i < pending_count; i++) {
        struct snapshot_change *change =
            wire->out ? &pending->items[i] : APPEND(pending->items, pending->count, pending->capacity);
        WIRE_NUMBER(wire, change->kind, 1);
        code_name(wire, change->name);
    }
    WIRE_NUMBER(wire, pending->unnamed, 4);
    WIRE_NUMBER(wire, watch->changed_ms, 8);
    WIRE_NUMBER(wire, watch->reported_ms, 8);
}

static void retire(struct watch *watch)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    struct wire wire = wire_writing(&out);
    buffer_add(&out, &(struct watch_report){.problem = -1}, sizeof(struct watch_report));
    code_state(&wire, watch);
    fwrite(out.data, 1, out.size, stdout);
    fflush(stdout);
}

// Loads the previous watcher's state from standard input. Returns false if there was none or its state is
// incomplete.
static bool inherit(struct watch *watch)
{
    CLEANUP(buffer_deinit) struct buffer input = {0};
    struct watch_report report;
    // Switch stdin to blocking mode, because the runner left the pipe non-blocking.
    (void)fcntl(STDIN_FILENO, F_SETFL, 0);
    (void)file_read(STDIN_FILENO, SIZE_MAX - 1, &input);
    struct wire wire = wire_reading(buffer_view(&input));
    do
        reader_copy(&wire.reader, &report, sizeof report);
    while (!wire.reader.failed && report.problem >= 0 && write(STDOUT_FILENO, &report, sizeof report) > 0);
    code_state(&wire, watch);
    if (wire.reader.failed) {
        snapshot_deinit(&watch->seen);
        batch_deinit(&watch->pending);
    }
    return !wire.reader.failed;
}

static int open_retirement(void)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, WATCH_RETIRE_SIGNAL);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

// --- main loop ---

// Waits for an inotify event or the next deadline. Returns true if the process should exit, because its
// output is closed or it has handed its state to a new watcher.
static bool wait_for_event(struct watch *watch, uint64_t now_ms)
{
    uint64_t wait_ms = WATCH_SCAN_MS;
    char events[4096];
    struct pollfd ready[3] = {{.fd = STDOUT_FILENO},
                              {.fd = watch->inotify, .events = POLLIN},
                              {.fd = watch->retirement, .events = POLLIN}};
    if (watch->pending.count)
        wait_ms = MIN_OF(wait_ms, ready_ms(watch) > now_ms ? ready_ms(watch) - now_ms : 0);
    poll(ready, COUNT_OF(ready), (int)wait_ms);
    if (ready[2].revents)
        retire(watch);
    if (ready[2].revents || ready[0].revents & (POLLERR | POLLHUP))
        return true;
    while (watch->inotify >= 0 && read(watch->inotify, events, sizeof events) > 0)
        ; // discard the events; the next scan finds the changes
    return false;
}

int watch_main(const char *const arguments[WATCH_ARGUMENT_COUNT])
{
    struct watch watch = {.path = arguments[0],
                          .pattern = arguments[1][0] ? arguments[1] : NULL,
                          .wanted = (uint32_t)strtoull(arguments[2], NULL, 10),
                          .quiet_ms = strtoull(arguments[3], NULL, 10),
                          .throttle_ms = strtoull(arguments[4], NULL, 10),
                          .inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC),
                          .retirement = open_retirement()};
    signal(SIGPIPE, SIG_IGN);
    if (!watch.quiet_ms)
        watch.quiet_ms = WATCH_QUIET_MS_DEFAULT;
    if (inherit(&watch))
        scan(&watch, clock_now_ms());
    else
        snapshot_take(watch.path, watch.pattern, &watch.seen);
    update_inotify(&watch, &watch.seen);
    while (report_state(&watch, clock_now_ms()) && report_changes(&watch, clock_now_ms()) &&
           !wait_for_event(&watch, clock_now_ms()))
        scan(&watch, clock_now_ms());
    batch_deinit(&watch.pending);
    snapshot_deinit(&watch.seen);
    return 0;
}
