// journal.h - the runner's write-ahead journal of run starts and results: DIR/runner/journal.
//
// A run has up to three entries: STARTED (written before exec), ENDED (with the result) and ACKNOWLEDGED (the
// network process has stored the result). At startup, a run without ENDED was lost with the previous runner,
// and a run without ACKNOWLEDGED is reported again. The journal also persists the replay guard
// (replay_guard.h). journal_sync makes entries durable within a second; the start of a manual run is synced
// at once, because a run request must execute only once. Functions return 0 or -errno. After an error no run
// may start (append_log.h).
#ifndef NODE_RUNNER_EXEC_JOURNAL_H
#define NODE_RUNNER_EXEC_JOURNAL_H

#include "node/runner/disk/append_log.h"
#include "node/runner/exec/replay_guard.h"
#include "proto/local/runner_frame.h"

enum {
    JOURNAL_FULL = 1, // from journal_start: the replay guard is full of run requests
};

struct journal {
    struct append_log log;
    struct replay_guard guard;
    struct journal_open_run **open; // owned; unacknowledged runs, sorted by id
    size_t open_count, open_capacity;
    uint64_t compact_at_bytes;
};

// A run that was not acknowledged when the journal was opened.
struct journal_leftover {
    struct frame frame; // the ENDED frame, or else a STARTED frame with run, start and started_ms
    uint8_t boot[16];   // boot id at the time the run started
};
typedef void journal_leftover_fn(void *context, const struct journal_leftover *leftover);

// Loads the journal, expires old entries, and calls `report` for each unacknowledged run.
int journal_open(struct journal *journal, int directory, int64_t wall_ms, journal_leftover_fn *report,
                 void *context) WARN_UNUSED;
void journal_close(struct journal *journal); // safe after a failed open

// Records the start of a run; call it before exec. Returns 0, JOURNAL_FULL or -errno.
int journal_start(struct journal *journal, const struct journal_leftover *start,
                  const struct replay_guard_key *key) WARN_UNUSED;
// Records a result. `ended` is the FRAME_ENDED that is sent to the network process.
int journal_end(struct journal *journal, const struct frame *ended) WARN_UNUSED;
// Records that the result was stored. The write is deferred to the next entry, because reporting a result
// twice is harmless.
void journal_acknowledge(struct journal *journal, const struct run_id *run);

// Forgets starts with due times after `wall_ms`, so that they can run after a clock that was ahead is
// corrected. This cannot be abused, because a run that is not due by our clock never starts.
int journal_forget_ahead(struct journal *journal, int64_t wall_ms) WARN_UNUSED;

// Syncs all entries to disk, and compacts the file when it has grown too large.
int journal_sync(struct journal *journal, int64_t wall_ms) WARN_UNUSED;

#endif
