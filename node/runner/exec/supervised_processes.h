// supervised_processes.h - table of the runs that this runner started and whose results are not yet stored.
//
//                TERM, or time limit reached             grace period over, or KILL
//     RUNNING ------------------------------> STOPPING ------------------------------> KILLED
//        |                                       |                                        |
//        +------------------ no process is left -+----------------------------------------+
//                                                v
//                                              ENDED ----- acknowledged ----> (removed)
//
// A run is its whole process set (process_set.h), which TERM asks to stop (stop_signal.h). It is RUNNING as
// soon as it is in the table of children. If the main process exits and leaves others, the run is STOPPING
// too, but keeps that exit status. With `background: keep` it ends at once instead, unless it is a service,
// which lasts as long as its daemon.
//
// Only a RUNNING run can be frozen (run_limits.h): from STOP, or from when it has a process,
// until CONTINUE, TERM or KILL. Its time limit is paused meanwhile. STOP is ignored during a check, whose
// time would run out.
//
// The read ends of the output pipes stay open until the result is acknowledged, so that a restarted network
// process can read the output that is not yet on disk. Pipes of a command without output are closed when it
// exits, to save descriptors. Durations use the monotonic clock;
// timestamps are wall times.
//
// The result is not reported until the forwarder (output_forwarder.h), if there is one, has passed on all
// output.
#ifndef NODE_RUNNER_EXEC_SUPERVISED_PROCESSES_H
#define NODE_RUNNER_EXEC_SUPERVISED_PROCESSES_H

#include <sys/resource.h>
#include <sys/types.h>

#include "node/runner/exec/children.h"
#include "node/runner/exec/files_helper.h"
#include "node/runner/exec/replay_guard.h"
#include "node/runner/exec/run_limits.h"
#include "node/runner/masking/masker.h"
#include "proto/base/number_list.h"
#include "proto/local/runner_frame.h"

enum {
    PROCESSES_RESEND_MS = 10000,
    PROCESSES_ENCLOSE_MS = 3000,
    PROCESSES_ENCLOSE_COUNT = 16, // per call, because starts wait meanwhile
    PROCESSES_SLOT_COUNT = 256,
    // Most bytes discarded from an output pipe at one time; more than a pipe holds
    PROCESSES_DRAIN_MAX = 1024 * 1024,
};

enum processes_state {
    PROCESSES_RUNNING,
    PROCESSES_STOPPING,
    PROCESSES_KILLED,
    PROCESSES_ENDED,
};

enum processes_cause { // why a run is being stopped
    PROCESSES_NOT_STOPPED,
    PROCESSES_TIME_LIMIT,
    PROCESSES_CANCELLED,
    PROCESSES_SHUTDOWN,
};

enum processes_kind {
    PROCESSES_KIND_UNKNOWN, // inherited from 1.0.0, and its definition has not arrived yet
    PROCESSES_FINITE,
    PROCESSES_SERVICE,
};

struct processes_files { // what must follow the command before the run has a result (loop/start_files.c);
                         // then zero
    struct run_id copies[FILES_FOLDER_COUNT]; // that the run uses (staged_files.h), or zero
    char user[NAME_SIZE];
    struct files_task task; // owned; it has a grant if the run collects
    struct files_helper helper;
    uint64_t limit_ms;         // time for the task; 0 for the longest, as after a hot upgrade
    bool lacks_upstream_files; // as in struct check
};

struct processes_run {
    struct run_id id;
    struct hash job; // hash that identifies the job; used to count the job's runs
    struct run_authority authority;
    enum processes_state state;
    enum processes_cause cause;
    struct children_entry *child; // borrowed; NULL once the processes have ended and their output is complete
    bool is_held;                 // the spawn waits until the start is durable in the journal
    bool is_reported;             // the network process was notified that the run is starting
    // Owned; read ends of the stdout and stderr pipes, or -1 for a run of an earlier runner
    int output, errors;
    struct masker *masker; // owned; for what no supervisor masks; NULL without secrets and after the end
    int values_file;       // owned; the memfd behind $KATYDID_OUTPUT or, after the end, with the lists; or 0
    struct buffer values;  // owned; what `frame.data` points to
    uint64_t consumed[2];  // bytes consumed from the stdout and stderr pipes
    uint64_t grace_ms;
    uint64_t deadline_ms; // monotonic end of the time limit (RUNNING) or grace period (STOPPING)
    // Monotonic time at which the result was last sent or, if the run has not ended, at which its start was
    // queued
    uint64_t reported_ms;
    struct frame frame;       // STARTED, then ENDED
    struct run_limits limits; // owned
    bool has_success_codes;   // if false, only exit code 0 is a success
    struct number_list success_codes;
    uint64_t gpus;            // bit set (gpu_assignment.h)
    struct hash receipt;      // of an at-most-once run (proto/record/ballot.h), otherwise zero
    bool has_output_patterns; // the network process decides whether the command has succeeded
    bool keeps_background;    // the job has `background: keep`
    bool has_check;           // the job has one, and the run is not a service past its trial
    enum processes_kind kind;
    bool is_handed_back;
    struct replay_guard_key replay_key; // zero unless the run has begun while the node was not aside
    struct files_supply supply;
    struct processes_files files;
    // See loop/final_command.c:
    bool is_final; // this is the final command of another run, and is never reported
    int final_log; // owned; a write end of `errors` until the run's final command has ended, otherwise 0
    uint64_t final_limit_ms;
    // Private to supervised_processes.c and processes_signals.c:
    bool is_frozen;        // the run is suspended, or will be as soon as its process exists
    uint64_t frozen_at_ms; // monotonic
    struct processes_run *next_by_id, *next_by_job;
    size_t index; // index in `items`
};

struct processes {
    struct processes_run **items; // owned
    size_t count, capacity;
    size_t live_count;               // number of runs that have not ended
    uint64_t next_check_ms;          // monotonic time before which no time limit or grace period expires
    struct run_limits_shared shared; // cgroup state; the caller opens it to enable cgroups
    // Hash tables with chaining, keyed by the first byte of the run id and of the job hash. `by_job` holds
    // only runs that have not ended.
    struct processes_run *by_id[PROCESSES_SLOT_COUNT], *by_job[PROCESSES_SLOT_COUNT];
};

void processes_deinit(struct processes *processes); // closes pipes and cgroups; safe on a zeroed struct

struct processes_run *processes_find(const struct processes *processes, const struct run_id *id);
size_t processes_count_live(const struct processes *processes, const struct hash *job);

// Adds a copy of `run` to the table, takes ownership of its descriptors, and returns the copy. The data of
// the frame is copied too.
struct processes_run *processes_add(struct processes *processes, const struct processes_run *run);
// Removes and frees an ended run. Call once its result is acknowledged.
void processes_remove(struct processes *processes, struct processes_run *run);
// Returns true if a run has not ended, or its forwarder has not finished.
bool processes_is_busy(const struct processes *processes);
// Returns true if the run has ended and all of its output is available to the network process.
bool processes_has_result(const struct processes_run *run);
// Returns true if the command has ended, and its files are still to be checked or collected.
bool processes_is_finishing(const struct processes_run *run);
bool processes_is_checking(const struct processes_run *run); // its check has begun, and has no result
// Returns true if a run with `background: keep` would have ended, but waits for the sync of the file systems.
bool processes_is_syncing(const struct processes_run *run);
// Returns true for a running service that has passed its check, or needs none.
bool processes_is_checked(const struct processes_run *run);
// Closes the run's pipes if it produced no output and no writer remains. Returns true if they were closed.
bool processes_close_silent(struct processes_run *run);
// Discards data from the stdout and stderr pipes up to the stream offsets in `until`, as far as it is
// available.
void processes_consume(struct processes_run *run, const uint64_t until[2]);

// Sends a signal to a run. TERM and KILL record `cause`, unless the run is already being stopped for another
// cause. A run that processes_is_syncing() takes only KILL.
void processes_signal(struct processes *processes, struct processes_run *run, enum frame_signal signal,
                      enum processes_cause cause, uint64_t now_ms);
// Resumes all runs that are frozen (suspended). The runner calls this when the network process, which asked
// for them to be frozen, has exited.
void processes_thaw_all(struct processes *processes, uint64_t now_ms);
// Gives cgroups to some of the runs that have lasted PROCESSES_ENCLOSE_MS or were inherited. Call once a
// second.
void processes_enclose(struct processes *processes, uint64_t now_ms);
// Signals the runs whose time limit or grace period has expired.
void processes_tick(struct processes *processes, uint64_t now_ms);
// Returns the time at which processes_tick must run next, or UINT64_MAX.
uint64_t processes_deadline_ms(const struct processes *processes);

// Acts on a new report of the run's child. Returns true if the run is over now, and processes_end must
// follow.
bool processes_update(struct processes *processes, struct processes_run *run, uint64_t now_ms) WARN_UNUSED;
// Moves the run to ENDED and fills in its frame.
void processes_end(struct processes *processes, struct processes_run *run, int64_t wall_ms, uint64_t now_ms);
// Lets an ended run forget its child if that is DONE.
void processes_end_output(struct processes_run *run);

// Shared only by supervised_processes.c and processes_signals.c.
void processes_set_state(struct processes_run *run, enum processes_state state);
void processes_freeze_now(struct processes *processes, struct processes_run *run, uint64_t now_ms);
void processes_end_frozen_time(struct processes_run *run, uint64_t now_ms);
void processes_thaw(struct processes *processes, struct processes_run *run, uint64_t now_ms);

#endif
