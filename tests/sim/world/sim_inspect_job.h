// sim_inspect_job.h - a node's view of one job: its records, its owner, and the runs that are in memory.
//
// Like those of sim_inspect.h, these queries take no time. Names include the namespace, as in "main/backup".
// Unless a comment says otherwise, the node must be running and have the job.
#ifndef TESTS_SIM_WORLD_SIM_INSPECT_JOB_H
#define TESTS_SIM_WORLD_SIM_INSPECT_JOB_H

#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/health_summary.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/sim_node.h"

enum { SIM_INSPECT_RECORD_COUNT = 8, SIM_INSPECT_REPLICA_COUNT = 3 };

// --- signed records ---

struct sim_inspect_records { // all zero if the job table has no row for the job
    bool is_known, has_records;
    bool is_withdrawn;    // from the view of this worker
    uint64_t incarnation; // odd while the job exists
    bool is_defined, has_pause;
    struct hash definition, pause; // ids of the definition in force and of the first pause
    bool is_paused;                // a pause is in force now
    size_t count;
    struct record_id ids[SIM_INSPECT_RECORD_COUNT]; // the first of the `count` records
};

struct sim_inspect_records sim_inspect_records(const struct sim_node *node, const char *name);
// Decodes the definition in force into the arena.
void sim_inspect_definition(const struct sim_node *node, const char *name, struct arena *arena,
                            struct definition *ret_definition);
// Returns whether the node holds a request for a manual run of the job.
bool sim_inspect_has_request(const struct sim_node *node, const char *name);

// --- state ---

struct sim_inspect_job {
    bool is_deleted; // but still in memory, for its last runs
    bool is_quarantined, is_at_most_once;
    bool has_problem, has_warning; // it cannot run; or it can, but something needs attention
    size_t trigger_count;
    bool is_owner, is_taking_over;
    bool is_executor;                    // it has accepted a run from the owner
    bool has_replica_role;               // as of its last ranking; sim_inspect_is_replica() ranks anew
    struct ledger_epoch epoch, promised; // its own, and the highest that it has promised
    size_t asked_count;                  // nodes that its takeover asks
    size_t claimed_count, queued_count;  // attempts that have yet to start, and those of them in the queue
    size_t running_count;
    size_t occurrence_count; // in memory
    int64_t newest_due_ms;   // of those, or 0
    int64_t failure_due_ms;  // of the latest failure, or 0
    uint64_t mean_run_ms;    // the estimate that the queue uses
};

struct sim_inspect_health { // as reported to alert channels
    enum health_state state;
    struct reason problem;
};

struct sim_inspect_join { // the upstream job that a join has awaited longest
    bool is_waiting;      // otherwise all is zero
    char upstream[NAME_JOB_SIZE];
    bool is_missing;          // there is no such job
    int64_t since_ms, due_ms; // Unix times: the start of the wait, and the end of the window
};

// Returns whether the node is running and has the job in memory.
bool sim_inspect_has_job(const struct sim_node *node, const char *name);
struct sim_inspect_job sim_inspect_job(const struct sim_node *node, const char *name);
struct sim_inspect_health sim_inspect_health(const struct sim_node *node, const char *name);
struct sim_inspect_join sim_inspect_join(const struct sim_node *node, const char *name);
// Returns whether the node holds a health report about the job from `from`. It need not have the job.
bool sim_inspect_has_report(const struct sim_node *node, const char *name, const struct sim_node *from);
// Returns whether the job's failure policy has read the earlier failures from disk.
bool sim_inspect_has_read_failures(const struct sim_node *node, const char *name);
// Returns the monotonic time from which a maintenance round must visit the job.
uint64_t sim_inspect_visit_ms(const struct sim_node *node, const char *name);
// Returns the number of runs beyond which the node has its store prune the history.
uint32_t sim_inspect_history_limit(const struct sim_node *node, const char *name);

// --- placement ---

struct sim_inspect_rank {
    struct sim_node *nodes[SIM_INSPECT_REPLICA_COUNT]; // the owner first; NULL if there are fewer
};

enum sim_dispatch {
    SIM_DISPATCH_NONE,
    SIM_DISPATCH_OFFERED,
    SIM_DISPATCH_DECLINED,
    SIM_DISPATCH_CLAIMED,
    SIM_DISPATCH_SENT
};

// Returns the replicas as `node` ranks them. The job may be deleted.
struct sim_inspect_rank sim_inspect_replicas(const struct sim_node *node, const char *name);
// Returns the replicas that the job would have without `node`.
struct sim_inspect_rank sim_inspect_successors(const struct sim_node *node, const char *name);
bool sim_inspect_rank_has(struct sim_inspect_rank rank, const struct sim_node *node);
// Returns whether the node takes itself for a replica.
bool sim_inspect_is_replica(const struct sim_node *node, const char *name);
bool sim_inspect_selects_a_node(const struct sim_node *node, const char *name);
// Returns how far the node's latest dispatch of a run to another node has come, for any job.
enum sim_dispatch sim_inspect_dispatch(const struct sim_node *node);

// --- runs in memory ---

struct sim_inspect_run {
    struct run_id id;
    struct ledger_occurrence occurrence;
    struct hash definition;
    uint64_t generation;
    int64_t started_ms;    // Unix time
    uint64_t output_bytes; // read from the command so far
};

// Returns the only run that the node executes, which must be of this job.
struct sim_inspect_run sim_inspect_run(const struct sim_node *node, const char *name);
// Returns the outcome of a due time, or LEDGER_OPEN if it has none or is not in memory.
enum ledger_status sim_inspect_outcome(const struct sim_node *node, const char *name, int64_t due_ms);
// Returns the Unix time at which the run with this cause got its outcome. The run must be in memory.
int64_t sim_inspect_settled_ms(const struct sim_node *node, const char *name, const struct hash *cause);
// Returns how many entries in memory count against the quota of `signer`.
size_t sim_inspect_signed_count(const struct sim_node *node, const char *name, const struct sim_node *signer);
// Returns how many runs count against the rate limit of the first trigger, whatever their age.
size_t sim_inspect_triggered_count(const struct sim_node *node, const char *name);

// --- all jobs of a node ---

// Counts the due times, older than `age_ms`, that are in memory without an outcome.
size_t sim_inspect_open_count(const struct sim_node *node, uint64_t age_ms);
// Returns whether any job has occurrences of which the node cannot tell whether they ran.
bool sim_inspect_has_doubts(const struct sim_node *node);
// Returns the latest evidence horizon of the jobs that the node owns, as Unix time, or INT64_MIN.
int64_t sim_inspect_horizon_ms(const struct sim_node *node);

#endif
