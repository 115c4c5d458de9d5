// watchers_supervisor.h - file triggers: supervises one watcher process per trigger, and offers the changes
// that they report to the network process until a run has handled them.
//
// A watcher runs as the job's user (watch_process.h); the runner never touches a watched path. Reported
// changes go into the trigger's durable state (watch_state.h). From there they leave in batches, each with an
// unguessable token that a START must name. A trigger has at most one batch that has not started, so the
// changes that arrive while the job is busy or paused share the next run. Every batch is offered again and
// again (FRAME_FILE_CHANGED) until the network process says how its run ended (FRAME_SETTLED).
//
// A trigger's status is reported when it changes and whenever the definition is received again. A watcher
// runs while its job may run here, and is restarted with exponential backoff if it dies.
#ifndef NODE_RUNNER_WATCH_WATCHERS_SUPERVISOR_H
#define NODE_RUNNER_WATCH_WATCHERS_SUPERVISOR_H

#include <sys/types.h>

#include "crdt/fair_share.h"
#include "node/runner/disk/background_sync.h"
#include "node/runner/exec/children.h"
#include "node/runner/exec/user_account_lookup.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "node/runner/trust/verified_records.h"
#include "node/runner/watch/watch_gaps.h"
#include "node/runner/watch/watch_process.h"
#include "node/runner/watch/watch_state.h"
#include "proto/base/rate_limiter.h"
#include "proto/reason/reason.h"

enum {
    WATCHERS_BATCH_COUNT_MAX = 128, // batches of one trigger whose runs are in progress or await a retry
    WATCHERS_KEPT_COUNT_MAX = 32,   // batches of one trigger that are kept for `katydid retry`
    WATCHERS_RETRY_MS_MIN = 1000,
    WATCHERS_RETRY_MS_MAX = 300 * 1000,
    WATCHERS_STABLE_MS = 60 * 1000, // if a watcher ran this long before it died, its restart delay is reset
    WATCHERS_RETURN_MS_MAX = 3600 * 1000, // longest delay before the files of a refused run are offered again
    WATCHERS_WRITE_RETRY_MS = 5000,       // delay before a batch that could not be written is made again
    WATCHERS_LAST_SCAN_MS = 10 * 1000,    // time allowed for the last scan of a dropped trigger's path
    WATCHERS_START_MS = 10 * 1000,        // a watcher that has not reached exec after this long is killed
    WATCHERS_THROTTLED_TICK_COUNT = 10,   // after so many, the status says that reading is slowed down
    WATCHERS_NAME_SIZE = 81,              // buffer for a file name in messages
};

struct watchers_item { // one file trigger of one job
    struct watch_state state;
    struct hash definition; // the job's current definition, or zero if it has not been received yet
    // The current definition if it no longer has this trigger on this node, otherwise zero. `definition` is
    // then zero.
    struct hash dropped_by;
    uint64_t last_scan_until_ms; // nonzero while the path of a dropped trigger awaits its last scan
    bool is_unchecked; // the last scan failed or timed out, so more files may have changed than are pending
    struct share_owner owner;  // the key of the job; set by the caller of watchers_enable()
    uint64_t schedule_version; // of the trigger; 0 until a definition has the trigger
    uint16_t trigger;
    uint32_t wanted; // bits of enum definition_file_change
    uint64_t throttle_ms;
    bool is_enabled;   // the job may run here
    bool is_elsewhere; // the job is placed on other nodes; set by the caller of watchers_leave()
    bool is_paused;    // changes are collected, but not handed out

    struct children_entry *watcher; // borrowed; NULL if none is running
    int output;                     // read end of the watcher's pipe, or -1
    struct hash arguments;          // hash of the arguments and user of the watcher
    uint64_t started_ms, retry_ms;
    unsigned deaths;
    bool is_receiving; // the watcher is in the middle of a list of changes

    bool is_share_full; // at the last tick; the trigger then holds one unfinished batch and one that is kept
    bool lacks_share;   // new files were left out, or no state was made, as the key's share was full
    struct rate_limiter time; // the key's share of the runner's time; each of its items has a copy
    bool is_throttled;        // `output` is out of the epoll set until the key has time again
    unsigned throttled_ticks; // in a row that have found it so

    int64_t
        vain_since_ms; // the state's first since_ms, until the path is found or the runner restarts; then 0
    bool may_fill_gap; // an edit has brought the path, and no file there has changed yet

    uint64_t batched_ms;  // when the latest batch was made, or 0
    uint64_t returned_ms; // no batch is made before this time, after returned batches or a write error
    unsigned returns;     // batches returned since one started

    int write_error;                 // -errno if the latest write of the state failed, otherwise 0
    char problem[FRAME_REASON_SIZE]; // why watching fails, as a packed reason, or ""
    char status[FRAME_REASON_SIZE];  // the status last sent to the network process
    bool is_reported;                // `status` is valid
};

struct watchers {
    struct verified_records *verified; // borrowed; the source of definitions
    struct child *child; // borrowed; the network process, which receives file changes and watcher status
    int directory;       // borrowed; DIR/runner
    struct children *children;    // borrowed; set by the caller before the first watcher starts
    struct watchers_item **items; // owned, as is each item
    size_t count, capacity;
    struct watch_gaps gaps;
    struct background_sync *sync; // owned; NULL until the first batch
    bool is_syncing;
    int ready; // epoll descriptor for all watcher pipes and for `sync`, or -1
};

// --- triggers and their watchers (watchers_supervisor.c) ---

void watchers_init(struct watchers *watchers, struct verified_records *verified, struct child *child);
// Loads the states in `directory`. Logs those that are damaged. Returns 0 or -errno.
int watchers_open(struct watchers *watchers, int directory) WARN_UNUSED;
void watchers_deinit(struct watchers *watchers); // kills all watchers
// Registers the file triggers of a definition that was just accepted. Each continues the job's state for the
// same path, if there is one. The job's other states are deleted, once the changes that wait in them have a
// record. Returns false if it has no file trigger.
bool watchers_register(struct watchers *watchers, const struct hash *definition);
void watchers_read(struct watchers *watchers); // call when `ready` is readable
// Deletes the states of deleted jobs. Ends the watchers of replaced definitions; all of them if
// `is_stopping`.
void watchers_prune(struct watchers *watchers, bool is_stopping);
// Starts the item's watcher as `user`, unless it is running or a restart is not yet due. Call only if the job
// may run on this node.
void watchers_enable(struct watchers *watchers, struct watchers_item *item,
                     const struct definition *definition, const struct account *user, uint64_t now_ms);
// Stops the watcher of a job that may not run on this node. `user_error` says why the job's user could not be
// looked up, or is REASON_NONE.
void watchers_disable(struct watchers_item *item, enum reason_code user_error, const char *user);
// Ends a trigger whose job does not select this node. Its state is deleted once the changes that wait in it
// have a record.
void watchers_leave(struct watchers *watchers, struct watchers_item *item);
// Returns true if the trigger was dropped and scanned, and its changes need a record.
bool watchers_has_dropped_changes(const struct watchers_item *item);
// Returns the id of the latest definition of the item's job, or NULL if none is known.
const struct hash *watchers_latest_definition(const struct watchers *watchers,
                                              const struct watchers_item *item);
// Starts the last scan of a dropped trigger's path as `user`, to count the changes that no watcher has
// reported. A NULL `user` means that the scan is not allowed or has timed out, and ends it.
void watchers_scan_dropped(struct watchers *watchers, struct watchers_item *item, const struct account *user,
                           uint64_t now_ms);
// Deletes the state whose dropped changes were reported under `token`, if there is one.
void watchers_settle_dropped(struct watchers *watchers, const struct hash *token);
// The owner of a watcher (children.h). `context` is its item.
void watchers_on_change(void *context, const struct children_entry *watcher);
// Kills the watchers that have been starting for WATCHERS_START_MS. Call once a second.
void watchers_cancel_overdue(struct watchers *watchers, uint64_t now_ms);

// --- shares (watchers_shares.c) ---

// Returns true if the item's key is restricted, and the states of its triggers fill SHARE_WATCHED.
bool watchers_share_is_full(const struct watchers *watchers, const struct watchers_item *item);
// Charges the time since `began_ns`, from clock_boottime_ns(), to the item's key. A key gets a tenth of the
// runner's time, in bursts of 100 ms.
void watchers_charge_time(struct watchers *watchers, const struct watchers_item *item, uint64_t began_ns);
// Stops or resumes reading the item's `output`, which must be open. Returns true if its key is out of time.
bool watchers_throttle(struct watchers *watchers, struct watchers_item *item);

// --- batches (watchers_batches.c) ---

// Makes the batches that are due and collects their sync. A batch is first offered when it is durable.
// Call on every turn of the loop.
void watchers_advance(struct watchers *watchers, uint64_t now_ms);
// Offers all batches again, and reports changes of status. Call once a second.
void watchers_tick(struct watchers *watchers);
// Returns the batch with this token if it was made for the given job and path, otherwise NULL. It is valid
// until watchers_advance or watchers_settle.
const struct watch_batch *watchers_find(const struct watchers *watchers, const struct hash *token,
                                        const struct definition *definition, const char *path);
// Records that the run of a batch has started or ended. Ignores tokens of other causes.
void watchers_set_progress(struct watchers *watchers, const struct hash *token, enum frame_batch progress);
// Removes a batch. Unless `is_handled`, its files are offered again, in a batch with a new token.
void watchers_settle(struct watchers *watchers, const struct hash *token, bool is_handled, uint64_t now_ms);
// Cancels the job's changes that were seen by the Unix time `until_ms`. They are offered
// as FRAME_BATCH_CANCELLED, also during a pause, and cannot start.
void watchers_cancel(struct watchers *watchers, struct bytes job, int64_t until_ms);
// Settles a batch as handled, but keeps its files for watchers_find_kept. Removes the oldest such batch.
void watchers_keep(struct watchers *watchers, const struct hash *token);
// Like watchers_find, for a run that is to be repeated. The files must not be due for another run anyway.
const struct watch_batch *watchers_find_kept(const struct watchers *watchers, const struct hash *token,
                                             const struct definition *definition, const char *path);
// Copies a file name for display, replacing unprintable bytes with '?'.
void watchers_print_name(const char *name, char out[WATCHERS_NAME_SIZE]);

#endif
