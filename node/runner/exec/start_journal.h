// start_journal.h - the runner's write-ahead journal of run starts and results: DIR/runner/journal.
//
// A run has up to three entries: STARTED (written before exec), ENDED (with the result) and ACKNOWLEDGED (the
// network process has stored the result). At startup, a run without ENDED was lost with the previous runner,
// and a run without ACKNOWLEDGED is reported again. The journal also persists the replay guard
// (replay_guard.h). The runner's loop decides when entries are synced (loop/durable_start.c).
// Functions return 0 or -errno. After an error no run
// may start (append_log.h).
#ifndef NODE_RUNNER_EXEC_START_JOURNAL_H
#define NODE_RUNNER_EXEC_START_JOURNAL_H

#include "node/os/disk_budget.h"
#include "node/runner/disk/append_log.h"
#include "node/runner/exec/replay_guard.h"
#include "proto/local/runner_frame.h"

struct journal {
    struct append_log log;
    struct replay_guard guard;
    // Owned; runs whose results the network process has not yet stored, sorted by id
    struct journal_open_run **open;
    size_t open_count, open_capacity;
    struct disk_budget budget;
    uint64_t guard_bytes; // of the replay guard in the last compaction
    int64_t failed_ms;    // wall time of the last compaction if that failed, otherwise 0
    int64_t retry_ms;     // delay before the next attempt
};

// A run of an earlier runner, found when the journal was opened, whose result the network process has not
// confirmed storing.
struct journal_leftover {
    // The run's ENDED frame if it ended; otherwise a STARTED frame with only `run`, `start` and `started_ms`
    // set
    struct frame frame;
    uint8_t boot[16]; // boot id at the time the run started
};
typedef void journal_leftover_fn(void *context, const struct journal_leftover *leftover);

// Loads the journal, expires old entries, and calls `report` for each unacknowledged run.
int journal_open(struct journal *journal, int directory, int64_t wall_ms, journal_leftover_fn *report,
                 void *context) WARN_UNUSED;
void journal_close(struct journal *journal); // Closes the journal. May be called even if journal_open failed.

// Records the start of a run; call it before exec.
int journal_start(struct journal *journal, const struct journal_leftover *start,
                  const struct replay_guard_key *key) WARN_UNUSED;
// Records a result. `ended` is the FRAME_ENDED that is sent to the network process.
int journal_end(struct journal *journal, const struct frame *ended) WARN_UNUSED;
// Records that the network process has stored a run's result. This is written to disk only with the next
// journal entry or sync: if a crash loses it, the result is merely reported again.
void journal_acknowledge(struct journal *journal, const struct run_id *run);

// Keeps the plan of a final command (loop/final_command.c) until `id`, which is no run's, is acknowledged.
int journal_add_plan(struct journal *journal, const struct run_id *id, struct bytes plan) WARN_UNUSED;
struct bytes journal_find_plan(const struct journal *journal,
                               const struct run_id *id);                    // empty if there is none
struct run_id journal_open_id(const struct journal *journal, size_t index); // of a run or plan in `open`

// Forgets the started runs whose due times are after `wall_ms`, so that they can run again after a fast clock
// has been set back. An attacker cannot use this to repeat runs, because the runner never starts a run before
// it is due by the local clock.
int journal_forget_ahead(struct journal *journal, int64_t wall_ms) WARN_UNUSED;

// Returns true if the file is much larger than the entries that are still needed. An acknowledgement can make
// it so.
bool journal_is_large(const struct journal *journal);
// Compacts the file if it is large. Returns true if it was compacted; all entries are then durable.
bool journal_compact_if_large(struct journal *journal, int64_t wall_ms);
// Syncs all entries and waits for the disk. Compacts the file if it has grown too large.
int journal_sync(struct journal *journal, int64_t wall_ms) WARN_UNUSED;

#endif
