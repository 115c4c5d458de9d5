// supervised_processes.h - table of the runs that this runner started and whose results are not yet stored.
//
//                TERM, or time limit reached             grace period over, or KILL
//     RUNNING ------------------------------> STOPPING ------------------------------> KILLED
//        |                                       |                                        |
//        +------------------ the command ends ---+----------------------------------------+
//                                                v
//                                              ENDED ----- acknowledged ----> (removed)
//
// A run is RUNNING as soon as it is queued for a spawn thread (spawn_pool.h). Until its command has started,
// TERM is not delivered and KILL aborts the spawn.
//
// Only a RUNNING run can be frozen (resource_limits_and_freeze.h): from STOP, or from when it has a process,
// until CONTINUE, TERM or KILL. Its time limit is paused meanwhile.
//
// The read ends of the output pipes stay open until the result is acknowledged, so that a restarted network
// process can read the output that is not yet on disk. Pipes of a command without output are closed when it
// exits, because every open descriptor slows down the next spawn. Durations use the monotonic clock;
// timestamps are wall times.
//
// For a run with secrets, those pipes carry the output of a filter (output_filter.h), and the result is not
// reported until the filter has passed on everything that the command wrote. The same holds for the
// forwarder (output_forwarder.h) of a run of another user, which comes before the filter.
#ifndef NODE_RUNNER_EXEC_SUPERVISED_PROCESSES_H
#define NODE_RUNNER_EXEC_SUPERVISED_PROCESSES_H

#include <sys/resource.h>
#include <sys/types.h>

#include "node/runner/exec/resource_limits_and_freeze.h"
#include "node/runner/exec/spawn_pool.h"
#include "node/runner/masking/output_filter.h"
#include "proto/base/number_list.h"
#include "proto/local/runner_frame.h"

enum {
    PROCESSES_RESEND_MS = 10000,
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

// The keys on whose authority a run executes (loop/run_revocation.c).
struct processes_authority {
    char job[NAME_JOB_SIZE];
    struct node_id definer;   // signer of the definition, or of a later one with the same `command`
    struct node_id requester; // signer of the run request, or zero if `definer` answers for it
    struct hash command;      // hash of the signed command and the settings that it executes with
    uint64_t stop_at_ms;      // monotonic; set while `definer` is invalid and the job may yet be adopted
};

struct processes_run {
    struct run_id id;
    struct hash job; // hash that identifies the job; used to count the job's runs
    struct processes_authority authority;
    enum processes_state state;
    enum processes_cause cause;
    struct spawn_pool_item *starting; // borrowed; the pending spawn, or NULL once the command runs
    bool is_held;                     // the spawn waits until the start is durable in the journal
    bool is_reported;                 // the network process was notified that the run is starting
    pid_t pid;                        // 0 before the command starts and after it ends
    // Owned; read ends of the stdout and stderr pipes, or -1 for a run of an earlier runner
    int output, errors;
    // Owned; masks the run's secrets, until the run has ended and its output is flushed. Otherwise NULL.
    struct output_filter *filter;
    pid_t forwarder;            // the run's output forwarder until it has exited or is given up, otherwise 0
    bool has_forwarder_failed;  // it was killed or given up, which the result does not say yet
    uint64_t forwarder_idle_ms; // how long the ended run has waited for it while its sinks had space
    int values_file;      // owned; the memfd behind $KATYDID_OUTPUT until the run has ended, otherwise 0
    struct buffer values; // owned; what `frame.data` points to
    struct parent_death parent_death; // owned; closed once the run has ended
    uint64_t consumed[2];             // bytes consumed from the stdout and stderr pipes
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
    bool keeps_background;    // the job has `background: keep` (background_processes.h)
    // Why the script that the job's shell command names cannot be executed, or empty
    struct reason script_error;
    char set_id_program[EXEC_CHECK_SIZE]; // a set-id program that the command uses in vain, or ""
    // Private to supervised_processes.c and time_limit_kill_and_signals.c:
    bool is_frozen;        // the run is suspended, or will be as soon as its process exists
    uint64_t frozen_at_ms; // monotonic
    struct processes_run *next_by_id, *next_by_pid, *next_by_job;
    size_t index; // index in `items`
};

struct processes {
    struct processes_run **items; // owned
    size_t count, capacity;
    size_t live_count;               // number of runs that have not ended
    uint64_t next_check_ms;          // monotonic time before which no time limit or grace period expires
    struct run_limits_shared shared; // cgroup state; the caller opens it to enable cgroups
    struct output_filter_set filters;
    // Hash tables with chaining, keyed by the first byte of the run id, the low bits of the pid, and the
    // first byte of the job hash. `by_pid` and `by_job` hold only runs that have not ended.
    struct processes_run *by_id[PROCESSES_SLOT_COUNT], *by_pid[PROCESSES_SLOT_COUNT],
        *by_job[PROCESSES_SLOT_COUNT];
};

void processes_deinit(struct processes *processes); // closes pipes and cgroups; safe on a zeroed struct

struct processes_run *processes_find(const struct processes *processes, const struct run_id *id);
struct processes_run *processes_find_pid(const struct processes *processes, pid_t pid);
size_t processes_count_live(const struct processes *processes, const struct hash *job);

// Adds a copy of `run` to the table, takes ownership of its descriptors, and returns the copy. The data of
// the frame is copied too.
struct processes_run *processes_add(struct processes *processes, const struct processes_run *run);
// Removes and frees an ended run. Call once its result is acknowledged.
void processes_remove(struct processes *processes, struct processes_run *run);
// Returns true if the run's background processes may outlive it. Always false for a run that was stopped.
bool processes_keeps_background(const struct processes_run *run);
// Masks `values` in everything that the network process learns from the run. Call after setting `output` and
// `errors`, and before the command starts. Returns false and sets errno on failure.
bool processes_mask(struct processes *processes, struct processes_run *run, const struct bytes *values,
                    size_t count) WARN_UNUSED;
// Closes the filter of an ended run if its output is flushed. Returns true if it did.
bool processes_close_flushed(struct processes_run *run);
// Returns the run whose forwarder is `pid`, or NULL.
struct processes_run *processes_find_forwarder(const struct processes *processes, pid_t pid);
// Records that the run's forwarder has exited or was given up. The run may have its result afterwards.
void processes_forwarder_ended(struct processes_run *run, bool has_failed);
// Kills the forwarder of an ended run once it has been stuck for OUTPUT_FORWARDER_STUCK_MS, and returns true.
// Call every `interval_ms`. Counting calls excuses the time for which the whole machine stood still.
bool processes_give_up_forwarder(struct processes_run *run, uint64_t interval_ms);
// Returns true if a run has not ended, or its forwarder has not finished.
bool processes_is_busy(const struct processes *processes);
// Returns true if the run has ended and all of its output is available to the network process.
bool processes_has_result(const struct processes_run *run);
// Closes the run's pipes if it produced no output and no writer remains. Returns true if they were closed.
bool processes_close_silent(struct processes_run *run);
// Discards data from the stdout and stderr pipes up to the stream offsets in `until`, as far as it is
// available.
void processes_consume(struct processes_run *run, const uint64_t until[2]);

// Sends a signal to a run. TERM and KILL record `cause`, unless the run is already being stopped for another
// cause.
void processes_signal(struct processes *processes, struct processes_run *run, enum frame_signal signal,
                      enum processes_cause cause, uint64_t now_ms);
// Resumes all runs that are frozen (suspended). The runner calls this when the network process, which asked
// for them to be frozen, has exited.
void processes_thaw_all(struct processes *processes, uint64_t now_ms);
// Signals the runs whose time limit or grace period has expired.
void processes_tick(struct processes *processes, uint64_t now_ms);
// Returns the time at which processes_tick must run next, or UINT64_MAX.
uint64_t processes_deadline_ms(const struct processes *processes);

// These two functions record the outcome of starting a command. Call processes_started if the command is
// running or was killed before exec. Otherwise call processes_not_started, which ends the run as failed.
void processes_started(struct processes *processes, struct processes_run *run,
                       const struct spawn_pool_result *done, uint64_t now_ms);
void processes_not_started(struct processes *processes, struct processes_run *run,
                           const struct spawn_pool_result *done, int64_t wall_ms);

// Wait status and resource usage of a reaped command. processes_end moves the run to ENDED and fills in its
// frame. Call processes_end_output first.
struct processes_end {
    int status;
    struct rusage usage;
    int64_t wall_ms;
    uint64_t now_ms;
    char
        leftover[DESCENDANTS_NAME_SIZE]; // name of a process that the command left behind to be killed, or ""
};
// Tells the run's forwarder, or else its filter, that the command has exited.
void processes_end_output(struct processes_run *run);
void processes_end(struct processes *processes, struct processes_run *run, const struct processes_end *end);
// Adds the resource usage of a reaped orphan process to its run.
void processes_add_usage(struct processes_run *run, const struct rusage *usage);

// Shared only by supervised_processes.c and time_limit_kill_and_signals.c.
void processes_set_state(struct processes_run *run, enum processes_state state);
void processes_kill_group(const struct processes_run *run, int signal);
void processes_freeze_now(struct processes *processes, struct processes_run *run, uint64_t now_ms);
void processes_end_frozen_time(struct processes_run *run, uint64_t now_ms);
void processes_thaw(struct processes *processes, struct processes_run *run, uint64_t now_ms);

#endif
