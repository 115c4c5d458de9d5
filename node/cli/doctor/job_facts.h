// job_facts.h - the facts that `doctor` collects about one job: its definition, status and recent history.
//
// Strings are allocated in the arena of struct doctor_context.
#ifndef NODE_CLI_DOCTOR_JOB_FACTS_H
#define NODE_CLI_DOCTOR_JOB_FACTS_H

#include "node/cli/client/job_view.h"
#include "node/cli/doctor/doctor_context.h"

enum {
    FACTS_ROW_COUNT_MAX = 500, // at most this many scheduled runs are examined per job
};

struct job_facts {
    const char *job, *name; // "namespace/name", and the short form that users type
    const char *problem;    // encoded reason (proto/reason/reason.h) why the job cannot run, or "" if it can
    const char *when;       // description of the job's schedule
    enum health_state health; // as decided by the agent
    bool is_paused;
    bool has_stream;
    bool has_failed;   // true if the job's last run failed and the job is not paused
    bool is_each;      // true if every node schedules and runs the job itself
    bool is_spread;    // true if each run of the job is spread over several nodes
    bool has_shards;   // true if the job is sharded, so that its tasks do different work
    bool has_rollouts; // true if its nodes take turns, in each run or after an edit
    bool replaces;     // true if a run that is still in progress is stopped when the job is due again
    bool has_conflict; // true if another version was saved concurrently
    enum ledger_status last_status;
    int64_t last_due_ms, next_ms;
    uint64_t version, output_limit_bytes;
    bool has_outline;
    bool is_tainted;    // gate_is_tainted()
    bool is_restricted; // the key that has signed it
    int64_t changed_ms; // when the job's current definition was signed
    uint32_t keep_runs;
    const char **upstreams; // owned; names of the jobs that must all succeed before this job runs
    size_t upstream_count, upstream_capacity;

    const struct job_facts *blocker;          // an upstream job that failed or cannot run, or NULL
    const struct job_facts *paused_upstream;  // an upstream job that is paused, or NULL
    const struct control_queue_entry *queued; // queue entry of a waiting run of this job, or NULL
    size_t alike_count;       // number of other jobs with the same problem, reported with this one
    bool is_reported;         // true if the problem is reported together with another job's
    bool is_suspect;          // true if the job's recent runs show a possible problem, such as a failure
    struct control_run *rows; // owned; history, newest first; may go back beyond --since
    size_t row_count, row_capacity;
};

void facts_init(struct job_facts *facts, struct doctor_context *doctor, const struct job_view *view);
void facts_deinit(struct job_facts *facts);
void facts_fetch_rows(struct job_facts *facts, struct doctor_context *doctor);

// Returns true if the row is within the examined period, or is the job's latest failure, however old.
bool facts_is_of_interest(const struct job_facts *facts, const struct doctor_context *doctor,
                          const struct control_run *row);

// These add a suggested `katydid why` or `katydid logs` command for the row to the most recent finding.
void facts_advise_why(const struct job_facts *facts, struct doctor_context *doctor,
                      const struct control_run *row);
void facts_advise_logs(struct doctor_context *doctor, const struct control_run *row);

#endif
