#include "node/runner/watch/watch_process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/watch/change_tracker.h"
#include "node/runner/watch/watch_report_format.h"
#include "proto/base/limits.h"
#include "proto/base/name_validation.h"
#include "proto/record/definition.h"

enum {
    CHANGE_EVENTS = IN_CREATE | IN_MODIFY | IN_ATTRIB | IN_CLOSE_WRITE | IN_DELETE | IN_MOVE |
                    IN_DELETE_SELF | IN_MOVE_SELF,
    EVENT_SCAN_MS = 50, // minimum interval between scans that inotify events cause
};

struct watch {
    const char *path, *pattern; // a NULL pattern matches all names
    uint64_t quiet_ms;          // 0 for the default
    int64_t since_ms;           // 0 once the files that existed before have been reported
    int inotify;                // -1 if inotify is unavailable; the watcher then only polls
    int inotify_watch;
    struct snapshot latest; // without its files
    struct tracker tracker;
    struct tracker_file moved;         // the flags of the file that is being renamed
    uint64_t scanned_ms, scan_cost_ms; // when the last scan ended, and how long it took
    uint64_t scan_at_ms;
    bool is_state_sent;
    int sent_problem; // the problem last reported to the runner, or 0
    // Time at which the watched path's error status began to differ from the one last reported, or 0 if they
    // agree
    uint64_t differs_since_ms;
};

static bool matches(const struct watch *watch, const char *name)
{
    return !watch->pattern || name_glob(watch->pattern, name);
}

// --- open files ---

// Asks the kernel, which grants a read lease only on a file that nobody has open for writing. Only root and
// the file's owner may ask, and remote file systems refuse for other reasons. In those cases goes by inotify,
// which does not know of writers on other machines or of those that have been idle since the watcher started.
static bool is_open_for_writing(void *context, const struct tracker_file *file)
{
    const struct watch *watch = context;
    char path[PATH_MAX];
    struct stat status;
    snprintf(path, sizeof path, "%s%s%s", watch->path, file->name[0] ? "/" : "", file->name);
    if (watch->quiet_ms == WATCH_QUIET_NONE)
        return false;
    if (watch->latest.file_system == SNAPSHOT_KERNEL || (file->name[0] ? lstat : stat)(path, &status) != 0 ||
        !S_ISREG(status.st_mode))
        return false;
    if (watch->latest.file_system == SNAPSHOT_REMOTE)
        return file->is_written;
    bool may_ask = geteuid() == 0 || geteuid() == status.st_uid;
    int fd = may_ask ? snapshot_open_file(AT_FDCWD, path, file->name[0] ? O_NOFOLLOW : 0) : -1;
    int error = fd < 0 ? EACCES : fcntl(fd, F_SETLEASE, F_RDLCK) == 0 ? 0 : errno;
    file_close_fd(&fd); // also ends the lease
    return error == EAGAIN || (error && (file->is_written || (file->is_opened && !status.st_size)));
}

static void note_event(struct watch *watch, const struct inotify_event *event, const char *name)
{
    struct tracker *tracker = &watch->tracker;
    for (size_t i = 0; event->mask & IN_Q_OVERFLOW && i < tracker->count; i++)
        tracker->files[i].is_opened = tracker->files[i].is_written = false; // their closing may be lost
    bool is_relevant = event->mask & IN_Q_OVERFLOW || !name[0] || matches(watch, name);
    if (is_relevant && event->mask & (CHANGE_EVENTS | IN_Q_OVERFLOW))
        watch->scan_at_ms =
            MIN_OF(watch->scan_at_ms, watch->scanned_ms + EVENT_SCAN_MS + 10 * watch->scan_cost_ms);
    if (!is_relevant || event->mask & IN_ISDIR || event->wd != watch->inotify_watch ||
        tracker->count > 2 * (size_t)LIMIT_WATCHED_FILE_COUNT_MAX) {
        watch->moved = (struct tracker_file){0};
        return;
    }
    struct tracker_file *file = tracker_get(tracker, name);
    if (event->mask & IN_MOVED_TO) {
        file->is_opened = watch->moved.is_opened;
        file->is_written = watch->moved.is_written;
    }
    watch->moved = event->mask & IN_MOVED_FROM ? *file : (struct tracker_file){0};
    file->was_absent |= (event->mask & (IN_DELETE | IN_MOVED_FROM)) != 0;
    file->is_opened |= (event->mask & IN_OPEN) != 0;
    file->is_written |= (event->mask & IN_MODIFY) != 0;
    if (event->mask & (IN_CLOSE | IN_DELETE | IN_MOVED_FROM))
        file->is_opened = false;
    if (event->mask & (IN_CLOSE_WRITE | IN_DELETE | IN_MOVED_FROM | IN_DELETE_SELF))
        file->is_written = false;
}

// Reads the queued inotify events, but not so many that a flood of them could hold up the scans.
static void read_events(struct watch *watch)
{
    char events[16384];
    ssize_t size = 0;
    for (int i = 0; i < 64 && (size = read(watch->inotify, events, sizeof events)) > 0; i++) {
        struct inotify_event event;
        for (size_t at = 0; at + sizeof event <= (size_t)size; at += sizeof event + event.len) {
            memcpy(&event, &events[at], sizeof event);
            note_event(watch, &event, event.len ? &events[at + sizeof event] : "");
        }
    }
}

// Moves the inotify watch to the inode that the path refers to now. On failure, periodic scans still work.
static void update_inotify(struct watch *watch)
{
    int added = inotify_add_watch(watch->inotify, watch->path, CHANGE_EVENTS | IN_OPEN | IN_CLOSE_NOWRITE);
    if (added == watch->inotify_watch)
        return;
    (void)inotify_rm_watch(watch->inotify, watch->inotify_watch);
    watch->inotify_watch = added;
    for (size_t i = 0; i < watch->tracker.count; i++)
        watch->tracker.files[i].is_opened = watch->tracker.files[i].is_written = false;
}

// --- reports ---

// Writes a report and clears `entries`. A closed output is noticed by wait_for_scan.
static void write_report(enum watch_report_type type, int problem, struct buffer *entries)
{
    struct watch_report report = {.type = type, .problem = problem, .size = (uint32_t)entries->size};
    if (entries->size)
        memcpy(report.entries, entries->data, entries->size);
    buffer_clear(entries);
    (void)!write(STDOUT_FILENO, &report, sizeof report);
}

static void report_files(const struct file_list *files)
{
    CLEANUP(buffer_deinit) struct buffer entries = {0};
    for (size_t i = 0; i < files->count; i++) {
        const struct file_entry *file = &files->items[i];
        bool is_new_name = file->kind == DEFINITION_FILE_MOVE && file->fingerprint; // stays with the old name
        if (!is_new_name && entries.size + 2 * (size_t)FILE_LIST_ENTRY_SIZE_MAX > WATCH_REPORT_ENTRIES_SIZE)
            write_report(WATCH_REPORT_FILES_PART, 0, &entries);
        file_list_encode_entry(file, &entries);
    }
    write_report(WATCH_REPORT_FILES, 0, &entries);
}

// Reports the files that are older than the trigger as unchanged.
static void report_baseline(struct watch *watch, const struct file_list *found)
{
    CLEANUP(file_list_deinit) struct file_list old = {0};
    for (size_t i = 0; i < found->count; i++) {
        struct tracker_file *file = tracker_get(&watch->tracker, found->items[i].name);
        if (found->items[i].kind || file->known)
            continue;
        *file = (struct tracker_file){.name = file->name, .known = file->current, .current = file->current};
        file_list_append(&old, file->name, file->known, 0);
    }
    report_files(&old);
    watch->since_ms = 0;
}

// Returns the problem to report. A missing file is none if the trigger only waits for it to appear.
static int problem_of(const struct watch *watch, const struct tracker_file *oldest, uint64_t now_ms)
{
    const uint32_t of_content = DEFINITION_FILE_CHANGE | DEFINITION_FILE_WRITE,
                   wanted = watch->tracker.wanted;
    if (watch->latest.problem == ENOENT && !watch->pattern &&
        !(wanted & (of_content | DEFINITION_FILE_REMOVE)))
        return 0;
    if (watch->latest.problem)
        return watch->latest.problem;
    if (watch->latest.is_special && wanted & of_content)
        return WATCH_SPECIAL_FILE;
    return oldest && now_ms - oldest->waiting_ms > watch->tracker.quiet_ms + WATCH_WAIT_MS ? WATCH_NEVER_READY
                                                                                           : 0;
}

// Tells the runner that a problem has begun or ended, once this has lasted WATCH_STATE_MS.
static void report_state(struct watch *watch, const struct tracker_file *oldest, uint64_t now_ms)
{
    CLEANUP(buffer_deinit) struct buffer entries = {0};
    int problem = problem_of(watch, oldest, now_ms);
    if (watch->is_state_sent && problem == watch->sent_problem) {
        watch->differs_since_ms = 0;
        return;
    }
    if (!watch->differs_since_ms)
        watch->differs_since_ms = now_ms;
    if (watch->is_state_sent && now_ms - watch->differs_since_ms < WATCH_STATE_MS)
        return;
    watch->is_state_sent = true;
    watch->sent_problem = problem;
    watch->differs_since_ms = 0;
    if (oldest && problem == WATCH_NEVER_READY)
        file_list_encode_entry(&(struct file_entry){.name = oldest->name}, &entries);
    write_report(WATCH_REPORT_STATUS, problem, &entries);
}

// --- main loop ---

static void scan(struct watch *watch)
{
    CLEANUP(file_list_deinit) struct file_list changes = {0};
    struct tracker *tracker = &watch->tracker;
    uint64_t began_ms = clock_now_ms();
    update_inotify(watch);
    read_events(watch);
    snapshot_take(watch->path, watch->pattern, watch->since_ms, &watch->latest);
    // A value of the kernel is complete whenever it is read, and may never be the same twice.
    bool needs_quiet = watch->latest.file_system != SNAPSHOT_KERNEL;
    tracker->quiet_ms = watch->quiet_ms || !needs_quiet ? watch->quiet_ms : (uint64_t)WATCH_QUIET_MS_DEFAULT;
    if (watch->quiet_ms == WATCH_QUIET_NONE)
        tracker->quiet_ms = 0;
    watch->scanned_ms = clock_now_ms();
    watch->scan_cost_ms = watch->scanned_ms - began_ms;
    watch->scan_at_ms = watch->scanned_ms + MAX_OF((uint64_t)WATCH_SCAN_MS, 50 * watch->scan_cost_ms);
    bool is_compared = tracker_update(tracker, &watch->latest, watch->scanned_ms);
    if (is_compared && watch->since_ms)
        report_baseline(watch, &watch->latest.files);
    file_list_deinit(&watch->latest.files);
    if (is_compared) {
        tracker_collect(tracker, watch->scanned_ms, &changes);
        watch->scan_at_ms = MIN_OF(watch->scan_at_ms, MAX_OF(tracker_ready_ms(tracker),
                                                             watch->scanned_ms + 4 * watch->scan_cost_ms));
    }
    if (changes.count)
        report_files(&changes);
    report_state(watch, is_compared ? tracker_find_oldest(tracker) : NULL, watch->scanned_ms);
}

// Reads inotify events until the next scan is due. Returns false if the output is closed.
static bool wait_for_scan(struct watch *watch)
{
    for (;;) {
        struct pollfd ready[2] = {{.fd = STDOUT_FILENO}, {.fd = watch->inotify, .events = POLLIN}};
        uint64_t now_ms = clock_now_ms(),
                 wait_ms = watch->scan_at_ms > now_ms ? watch->scan_at_ms - now_ms : 0;
        poll(ready, COUNT_OF(ready), (int)MIN_OF(wait_ms, (uint64_t)INT_MAX));
        if (ready[0].revents || !wait_ms)
            return !ready[0].revents;
        read_events(watch);
    }
}

// Loads the files that the runner knows. Those that no longer match the pattern stay known to it, so that
// they are not new when the pattern is restored. They are reported as forgotten if they are pending, or too
// many.
static bool load_known(struct watch *watch)
{
    CLEANUP(buffer_deinit) struct buffer input = {0};
    CLEANUP(file_list_deinit) struct file_list known = {0}, forgotten = {0};
    if (file_read(STDIN_FILENO, SIZE_MAX - 1, &input) != 0 || !file_list_decode(buffer_view(&input), &known))
        return false;
    close(STDIN_FILENO);
    for (size_t i = 0; i < known.count; i++) {
        const struct file_entry *entry = &known.items[i];
        if (matches(watch, entry->name) || strcmp(entry->name, SNAPSHOT_DIRECTORY) == 0) {
            struct tracker_file *file = tracker_get(&watch->tracker, entry->name);
            file->known = file->current = entry->fingerprint;
        } else if (!watch->since_ms && (entry->kind || known.count > LIMIT_WATCHED_FILE_COUNT_MAX)) {
            file_list_append(&forgotten, entry->name, 0, 0);
        }
    }
    if (forgotten.count)
        report_files(&forgotten);
    return true;
}

int watch_main(const char *const arguments[WATCH_ARGUMENT_COUNT])
{
    struct watch watch = {.path = arguments[0],
                          .pattern = arguments[1][0] ? arguments[1] : NULL,
                          .tracker = {.wanted = (uint32_t)strtoull(arguments[2], NULL, 10),
                                      .is_open = is_open_for_writing,
                                      .context = &watch},
                          .quiet_ms = strtoull(arguments[3], NULL, 10),
                          .since_ms = strtoll(arguments[4], NULL, 10),
                          .inotify_watch = -1};
    signal(SIGPIPE, SIG_IGN);
    signal(SIGIO, SIG_IGN); // sent if a writer opens a file in the instant in which we hold a lease on it
    bool is_loaded = load_known(&watch);
    watch.inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    while (is_loaded && wait_for_scan(&watch))
        scan(&watch);
    tracker_deinit(&watch.tracker);
    return is_loaded ? 0 : 1;
}
