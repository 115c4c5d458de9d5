// local_runs.h - the runs executing on this node, from the START frame until their result is durable.
//
// The runner repeats ENDED until it is acknowledged, which happens once the result is on disk. Until then
// only a small run_end remains of the run, since thousands may be waiting (see coalesce_results.h). This
// module only holds state: scheduler/schedule.h decides what runs, and scheduler/run_events.h drives the
// transitions (job/attempt_state.h).
#ifndef NODE_CORE_JOBS_RUN_LOCAL_RUNS_H
#define NODE_CORE_JOBS_RUN_LOCAL_RUNS_H

#include "node/core/fleet/state/disk_read.h"
#include "node/core/jobs/job/attempt_state.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/output_log.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/local/runner_frame.h"

struct job;
struct jobs_pending;

enum {
    // Output stays in a run's pipes until it is on disk. It is then removed from the pipes once this many
    // bytes have accumulated, or else periodically.
    RUNS_RELEASE_BYTES = 4096,
    RUNS_UNSAVED_SHARE_BYTES =
        4096, // one result may wait for the disk per this much of the database's size limit
};

struct run_name { // identifies a run in messages about waiting in the queue
    char job[NAME_JOB_SIZE];
    uint8_t priority;
};

struct run_payload { // see scheduler/payload_wait.h
    bool is_list;    // it is the upstream lists of a job with `each`
    enum {
        RUN_PAYLOAD_NONE,
        RUN_PAYLOAD_LOADING,
        RUN_PAYLOAD_LOADED,
        RUN_PAYLOAD_SENT,
        RUN_PAYLOAD_MISSING,
        RUN_PAYLOAD_UNREACHABLE,
    } state;
    uint64_t transfer;
    struct buffer data; // until the command has started
};

struct run {
    struct run_id id;
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    struct attempts_key key;
    uint32_t attempt;
    struct frame_start start;
    struct attempt_progress progress;
    struct timeout timer; // runs while the run waits for anything but the runner (scheduler/run_events.c)
    int64_t started_ms;
    uint64_t confirm_ms; // monotonic time at which its start is next confirmed (scheduler/confirmed_starts.h)
    bool is_announced;   // its start was confirmed in advance
    uint32_t confirm_wait_ms; // the latest delay between confirmations, or 0
    uint64_t sent_ms;         // monotonic time at which the runner was asked to start the run
    bool is_reported;         // a node that took the job over was told that the run is in progress here
    int64_t share_wait_ms;    // wall time since which its condition command has had no room, or 0
    bool output_ended;
    bool is_cancelled;
    uint64_t cancel_stamp;   // of the newest request that has cancelled the run, or 0
    bool is_service;         // started under a definition with `restart: always` (job/services.h)
    const char *stop_reason; // static; why the service was told to stop, or NULL
    bool is_checked;         // see FRAME_CHECKED
    struct hash command;     // this and the next: the values of services.h at the start of a service
    uint64_t secrets_stamp;
    uint64_t ensured_version; // with `ensure`: the job's version that the node is on once this starts, or 0

    bool is_frozen;       // the runner was told to freeze the run (scheduler/queue_dispatch.h)
    int64_t limit_ms;     // wall time at which the run is stopped (scheduler/exit_policy.h), or 0 for never
    bool is_overdue;      // limit_ms has passed and the runner was told to stop the run
    struct frame ended;   // the ENDED or DENIED frame
    struct buffer values; // owned; the data of the ENDED frame
    struct buffer cause_record; // owned; the event or run request, which may expire before the run ends
    struct ledger_root root; // at the start; for the result, if the job is deleted and added again meanwhile
    struct run_payload payload;
    struct log log;
    struct vote_round *round;  // owned; NULL unless the runner has asked for votes (scheduler/vote_wait.h)
    struct queue_entry *entry; // owned run queue entry, or NULL if there is none yet
    // The run whose slot this run was given after waiting in the queue. The job name is "" if this run did
    // not wait.
    struct run_name waited_for;
    bool waited_for_disk; // most of its wait was for the disk (runs_await_disk())
};

struct run_end {
    struct run_id id;
    // Sequence number of the disk write that stores the result. Until that write is queued, the value is
    // RUNS_HELD or RUNS_WRITTEN.
    uint64_t ticket;
};

#define RUNS_HELD    UINT64_MAX       // the result is buffered, to be merged with others
#define RUNS_WRITTEN (UINT64_MAX - 1) // the result will be signed at the end of this step

struct runs {
    struct self *self;
    struct jobs *jobs;
    struct ledger *ledger;
    struct answers *answers;
    struct trigger_sources *sources;
    struct run **items; // owned, sorted by id
    size_t count, capacity;
    struct run_end **finished; // owned, sorted by id
    size_t finished_count, finished_capacity;
    struct timeout resume_timer; // see run_events_resume()
    // Monotonic time until which results are collected for one group commit (ledger_flush.h), or 0 if none
    // are.
    uint64_t batch_ms;
    struct timeout batch_timer; // ends a step at that time if results are waiting
    struct coalesce held;
    struct buffer lists;        // owned; what FRAME_LISTS has brought for the next FRAME_ENDED
    struct run_name last_freed; // the last run that freed a slot by ending or being frozen
    struct disk_read log_read;  // leads to log_resume_row() and log_resume_done()
};

void runs_deinit(struct runs *runs);
// Keeps the ENDED or DENIED frame, and moves the run to ATTEMPT_ENDED.
void runs_record_end(struct run *run, const struct frame *frame);
// Terminates a service, unless that is under way. `reason` is static, and goes into its result.
void runs_stop_service(struct runs *runs, struct run *run, const char *reason);
uint64_t runs_uptime_ms(const struct runs *runs, const struct run *run); // of a run that has started
// Returns the run, or NULL if it is not active on this node
struct run *runs_find(const struct runs *runs, const struct run_id *id);
// True if the run is active on this node, or has ended but its result is not on disk yet
bool runs_has(const struct runs *runs, const struct run_id *id);
// Returns a refused run as an attempt that waits again, until the Unix time `until_ms`. The caller adds that
// to the job, and discards the run. With ATTEMPT_HOLD_NONE it can become too late, like any claim.
struct jobs_pending runs_hold(const struct runs *runs, const struct job *job, const struct run *run,
                              enum attempt_hold hold, int64_t until_ms);
// Returns the run whose output log is waiting for the disk query with this id.
struct run *runs_find_query(const struct runs *runs, uint64_t query);
// Adds a run with a new id and counts it in job.run_count. Call runs_uncount() once its end is handled.
struct run *runs_add(struct runs *runs, const struct run_id *id, struct job *job);
void runs_uncount(struct job *job);
// Recomputes job.run_count after the job was deleted or recreated. Only runs of the job's current incarnation
// count. The count cannot simply be reset, because a deletion is undone if the operator who signed it is
// revoked.
void runs_recount(const struct runs *runs, struct job *job);
void runs_remove(struct runs *runs, struct run *run);
// Makes the run's timer expire in this step if it is running, as that of a refused run always is.
void runs_check_now(struct runs *runs, struct run *run);
struct run_name runs_name_of(const struct run *run);
void runs_signal(struct runs *runs, const struct run *run, enum frame_signal action);

// Returns true if the occurrence's due time is far in the future. This means that the run was started while
// the clock was wrongly set ahead.
bool runs_is_future(const struct runs *runs, const struct attempts_key *key);
// Asks the runner to stop the run `only`, or all runs of `job` if `only` is NULL. `stamp` is that of an
// operator's request, or 0. A second request also ends the collection of files.
void runs_cancel(struct runs *runs, const char *job, const struct run_id *only, uint64_t stamp);

// Frees a finished run. A small struct run_end is kept in its place until the run's result is on disk.
void runs_end(struct runs *runs, struct run *run);
// Notes that the run's result was passed to the ledger writer.
void runs_result_queued(struct runs *runs, const struct run_id *id);
// Records that the results collected for the current event are stored by the disk write with sequence number
// `ticket`.
void runs_results_written(struct runs *runs, uint64_t ticket);
// Acknowledges to the runner the results that are now on disk; call when disk writes complete
void runs_settled(struct runs *runs);
// Returns true if so many results wait for the disk that no further run should start. The runner's journal
// holds them meanwhile, and would otherwise take the space that the database needs to store them.
bool runs_await_disk(const struct runs *runs);
// Acknowledges ENDED frames, so that the runner stops repeating them.
void runs_acknowledge(struct runs *runs, const struct run_id *ids, size_t count);

#endif
