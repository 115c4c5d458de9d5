// watchers_supervisor.h - file triggers: supervises one watcher process per trigger and holds the changes
// that they report.
//
// A watcher runs as the job's user (node/runner/watch/watch_and_debounce.h). Each change that it reports gets
// an unguessable token and is resent to the network process until a START names the token, for at most
// WATCHERS_CHANGE_MS. A file-triggered start is therefore accepted only for a change seen on this node, and
// only once. A watcher's status is reported when it changes and whenever the definition is received again.
// Watching starts when a definition with a file trigger arrives, and stops when the job is replaced, paused
// or not allowed here. A watcher that dies is restarted with exponential backoff.
#ifndef NODE_RUNNER_WATCH_WATCHERS_SUPERVISOR_H
#define NODE_RUNNER_WATCH_WATCHERS_SUPERVISOR_H

#include <sys/types.h>

#include "node/runner/exec/user_account_lookup.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "node/runner/trust/verified_records.h"
#include "node/runner/watch/watch_and_debounce.h"
#include "node/runner/watch/watch_report_format.h"
#include "proto/reason/reason.h"

enum {
    WATCHERS_COUNT_MAX = 64, // watcher processes
    WATCHERS_CHANGE_COUNT_MAX = 256,
    WATCHERS_CHANGE_MS = 600 * 1000,
    WATCHERS_RESEND_MS = 2000,
    WATCHERS_RETRY_MS_MIN = 1000,
    WATCHERS_RETRY_MS_MAX = 300 * 1000,
    WATCHERS_STABLE_MS = 60 * 1000, // if a watcher ran this long before it died, its restart delay is reset
    WATCHERS_NAME_SIZE = 81,        // buffer for a file name in messages
};

struct watchers_item { // one file trigger of one definition
    struct hash definition;
    uint16_t trigger;
    pid_t pid;       // watcher process, or 0 if none is running
    int output;      // read end of the watcher's pipe, or -1
    bool is_adopted; // the watcher was inherited in a hot upgrade
    // Pid of the old watcher process while it passes its state to its replacement after a hot upgrade, or 0
    pid_t former_pid;
    uint64_t started_ms, retry_ms;
    unsigned deaths;
    bool is_reported; // the watcher's status has been reported
    // Why watching fails, as an encoded reason (proto/reason/reason.h); "" if it works or is disabled
    char error[FRAME_REASON_SIZE];
};

struct watchers_change {
    struct hash token;
    struct hash definition;
    uint16_t trigger;
    struct watch_report report;
    int64_t wall_ms;
    uint64_t seen_ms, sent_ms; // monotonic
};

struct watchers {
    struct verified_records *verified; // borrowed; the source of definitions
    struct child *child; // borrowed; the network process, which receives file changes and watcher status
    struct watchers_item *items; // owned
    size_t count, capacity;
    struct watchers_change *changes; // owned; pending file changes, oldest first
    size_t change_count, change_capacity;
    uint64_t lost_count; // number of reports dropped because the list was full
    int ready;           // epoll descriptor for all watcher pipes, or -1
};

void watchers_init(struct watchers *watchers, struct verified_records *verified, struct child *child);
void watchers_deinit(struct watchers *watchers); // kills all watchers
// Takes over a watcher process that was started before a hot upgrade. A new watcher soon replaces it, without
// missing a change (watch_and_debounce.h).
void watchers_adopt(struct watchers *watchers, const struct watchers_item *item);
// Registers the file triggers of a definition that was just accepted.
void watchers_register(struct watchers *watchers, const struct hash *definition);
void watchers_read(struct watchers *watchers); // call when `ready` is readable
// Ends and removes the watches whose definition is no longer current; all of them if `is_stopping`.
void watchers_prune(struct watchers *watchers, bool is_stopping);
// Starts the item's watcher as `user`, unless one is running or a restart is not yet due. Call only if the
// job may run on this node.
void watchers_enable(struct watchers *watchers, struct watchers_item *item,
                     const struct definition *definition, const struct account *user, uint64_t now_ms);
// Stops the watcher of a job that may not run on this node. `user_error` says why the job's user could not be
// looked up, or is REASON_NONE.
void watchers_disable(struct watchers *watchers, struct watchers_item *item, enum reason_code user_error,
                      const char *user);
// Discards expired file changes, and resends to the network process those that have not yet started a run.
// Call once a second.
void watchers_tick(struct watchers *watchers, uint64_t now_ms);
bool watchers_has(const struct watchers *watchers, pid_t pid);
// Call for every reaped child, to detect that a watcher has exited.
void watchers_ended(struct watchers *watchers, pid_t pid, uint64_t now_ms);
// Returns the file change with this token, or NULL.
const struct watchers_change *watchers_find(const struct watchers *watchers, const struct hash *token);
// Stops resending a file change to the network process, because a run has been started for it.
void watchers_consume(struct watchers *watchers, const struct hash *token);

#endif
