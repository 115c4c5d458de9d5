// sim_runner.h - the runner process of a simulated machine: its life cycle, and its link to the network
// process.
//
// It outlives the network process. The real runner's code verifies records, authorizes starts and keeps the
// journal (sim_authorize.h). Only the outside world is simulated: files (sim_files.h), accounts, zones and
// watched paths (sim_host.h), and the jobs' processes (sim_processes.c).
//
// A job's argv describes its behavior: {"work", "for=5000", "exit=1" ...}. See struct sim_work.
#ifndef TESTS_SIM_WORLD_SIM_RUNNER_H
#define TESTS_SIM_WORLD_SIM_RUNNER_H

#include "node/ledger/occurrence_id.h"
#include "proto/local/runner_frame.h"
#include "proto/record/definition.h"

struct authority_log;
struct check;
struct effect_write;
struct sim;
struct sim_node;

struct sim_work {
    uint64_t for_ms;       // for=: duration
    uint64_t spread_ms;    // spread=: maximum random extra duration
    uint64_t output_bytes; // say=: bytes of output, spread over the duration
    uint64_t mark_bytes;   // mark=: output offset at which "MARK" is printed
    int32_t exit_code;     // exit=
    uint32_t fails;        // fails=: number of initial attempts that exit with 1
    size_t failing_node;   // failing-node=: number, from 1, of the node on which every attempt exits with 1
    size_t slow_node;      // slow-node=: number of the only node on which the duration applies
    size_t bad_gpu_node;  // bad-gpu-node=: number of the node on which every run but the oldest fails at once
    int32_t signal;       // signal=: it dies of this signal
    bool is_oom;          // oom: it is killed at its memory limit
    bool ignores_term;    // deaf: ignores TERM
    bool crashes_machine; // deadly: the machine loses power when the run ends
};

enum sim_run_state { SIM_RUN_LIVE, SIM_RUN_OVER, SIM_RUN_ENDED, SIM_RUN_ACKNOWLEDGED };

struct sim_run { // a job's process
    struct run_id id;
    struct hash occurrence;
    struct hash command; // digest of a service
    struct frame_start start;
    enum sim_run_state state;
    struct sim_work work;
    uint64_t grace_ms, time_limit_ms;
    bool is_judged; // the job's success rules may override the runner's status
    int32_t pid;
    int64_t started_wall_ms;
    uint64_t started_ms, ended_ms, acknowledged_ms; // true times, or 0 if not yet reached
    uint64_t end_number;                            // incremented to cancel the scheduled end
    enum ledger_status end_status;
    const char *end_reason; // packed reason of a lost run, or NULL
    int32_t end_exit, end_signal;
    uint64_t written_bytes;              // bytes of output written by the job
    uint64_t kept_bytes;                 // bytes of that output stored on the node's disk
    bool is_closed;                      // the job has closed its output
    bool has_no_pipe;                    // started by an earlier runner, or ended without output
    bool is_silent;                      // no network process has the output pipe
    bool is_stopping;                    // has been signalled to stop
    uint64_t end_ms;                     // true time of the end, unless the run is frozen again
    uint64_t frozen_since_ms, frozen_ms; // start of the current freeze, or 0; total of earlier freezes
    uint64_t forks;                      // the runner's fork count when the run started
    uint64_t boot;                       // the boot of the machine in which it started
    struct hash job;                     // hash of the job's name and incarnation
    uint64_t slots, gpus;                // resource demand
    bool is_pinned;                      // the job is not preemptible
    struct hash group;                   // hash of the concurrency group's name and scope, or zero for none
    struct hash receipt;                 // of an at-most-once run, or zero
    struct frame ended;
};

struct definition;

struct sim_witness { // observes the runners of all nodes
    // A frame from the network process arrives.
    void (*on_frame)(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame);
    // A command starts. The callback may change run->work.
    void (*on_start)(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                     const struct ledger_occurrence *occurrence);
    // Optional: a runner has drawn a ballot, given in encoded form.
    void (*on_ballot)(struct sim_witness *witness, struct sim_node *node,
                      const struct ledger_occurrence *occurrence, struct bytes encoded);
    // Optional: a network process queues a disk write.
    void (*on_write)(struct sim_witness *witness, const struct sim_node *node,
                     const struct effect_write *write);
    // Optional: a command starts with the environment in this definition.
    void (*on_environment)(struct sim_witness *witness, const struct definition *definition);
};

struct sim_transit; // a frame in transit from the network process

struct sim_runner {
    struct sim_node *node;
    bool is_running;
    uint64_t number; // incremented when the runner starts or stops
    uint64_t forks;  // incremented for each network process
    uint64_t back_off_ms;
    uint64_t frame_ms;   // arrival time of the last frame sent; keeps frames in order
    uint64_t receive_ms; // the same for frames from the network process
    bool needs_resume;
    bool is_stopping;   // sim_runner_stop was called
    bool lacks_account; // it declines every start that it may
    bool is_broken;     // cannot write its journal, and so starts no runs
    bool is_hung;       // paused, while the network process runs on; clear it before sim_runner_thaw()
    uint64_t gap_ms, gap_end_ns; // length and end of the last long pause
    uint64_t synced_ms;          // true time up to which the journal is durable
    bool is_dirty;
    struct content_ref collected; // by the runs that end from now on
    int32_t pid;
    struct sim_transit *held_first, *held_last; // owned; frames that arrived while stopped
    struct sim_run **runs;                      // owned; all runs since the simulation started
    size_t run_count, run_capacity;
    size_t open;                             // runs before this index are acknowledged
    unsigned denied[FRAME_RULE_PENDING + 1]; // number of denials per rule
    uint8_t when_rule;            // rule under which jobs with conditions are denied, or 0 if conditions hold
    const char *when_reading;     // reason given in that denial
    const char *zone_version;     // tzdata version, or NULL for the default
    const char *zone_file;        // file served for every zone; NULL for the real one, "" for none
    uint64_t zones_set_ms;        // true time at which zone_file last changed
    int directory;                // DIR/runner (sim_files.h)
    struct sim_real_runner *real; // owned (sim_authorize.h)
};

void sim_runner_init(struct sim_runner *runner, struct sim_node *node);
void sim_runner_deinit(struct sim_runner *runner);

void sim_runner_start(struct sim_runner *runner);
void sim_runner_stop(struct sim_runner *runner);  // begins an orderly stop, which sim_runner_kill completes
void sim_runner_kill(struct sim_runner *runner);  // also kills its jobs
void sim_runner_break(struct sim_runner *runner); // permanently
void sim_runner_power_cut(struct sim_runner *runner); // also drops unsynced journal entries
void sim_runner_network_died(struct sim_runner *runner);
// Discards runs that are due in the future after a clock correction
void sim_runner_forget_ahead(struct sim_runner *runner);
void sim_runner_thaw(struct sim_runner *runner, uint64_t gap_ms);

// Copy the runner's files from another machine, which may be running, and erase them.
void sim_runner_copy(struct sim_runner *runner, const struct sim_runner *from);
void sim_runner_erase(struct sim_runner *runner);

// Takes a frame from the network process
void sim_runner_receive(struct sim_runner *runner, const struct frame *frame);

// Sets zone_file and resends the zones, as after a package update.
void sim_runner_set_zones(struct sim_runner *runner, const char *zone_file);

// Returns the id of the definition that the runner takes for the job's current one, or NULL.
const struct hash *sim_runner_find_definition(const struct sim_runner *runner, const char *name);
const struct authority_log *sim_runner_authority(const struct sim_runner *runner); // of a running runner
size_t sim_runner_live_count(const struct sim_runner *runner);

// Internal functions in sim_processes.c, used by sim_runner.c.
void sim_processes_spawn(struct sim_runner *runner, const struct check *check);
void sim_processes_synced(struct sim_runner *runner); // notes that the whole journal is durable
void sim_processes_signal(struct sim_runner *runner, const struct run_id *id, enum frame_signal action);
void sim_processes_unfreeze_all(struct sim_runner *runner);
void sim_processes_acknowledged(struct sim_runner *runner, const struct run_id *id);
void sim_processes_kept(struct sim_runner *runner, const struct run_id *id, uint64_t bytes);
void sim_processes_report_runs(struct sim_runner *runner); // reports all runs to a new network process
void sim_processes_reap(struct sim_runner *runner);        // reaps runs that have exited
void sim_processes_lose_runs(struct sim_runner *runner);   // marks all live runs as lost
// Ends all live runs as lost because the agent is stopping, and syncs the journal.
void sim_processes_terminate_runs(struct sim_runner *runner);
void sim_processes_forget_unsynced(struct sim_runner *runner);
void sim_runner_send(struct sim_runner *runner, const struct frame *frame);

#endif
