// crossing_history.h - what a crossing run did, as a witness outside katydid saw it: the jobs, the operator's
// actions, the outage, the commands that ran, and the answers of `status`. The reference model sees only
// this.
//
// Time is divided into rounds of one minute. In each round a job fires at most once, so a round names a run.
// Times are the simulator's true time.
#ifndef TESTS_SIM_CROSSINGS_CROSSING_HISTORY_H
#define TESTS_SIM_CROSSINGS_CROSSING_HISTORY_H

#include "proto/base/ids.h"
#include "tests/sim/crossings/crossing_case.h"

enum {
    CROSSING_NODE_COUNT = 4, // one more than a job has replicas
    CROSSING_JOB_COUNT_MAX = 5,
    CROSSING_ROUND_COUNT = 5,
    CROSSING_ROUND_MS = 60000,
    CROSSING_SHARD_COUNT = 3,
    CROSSING_RETRY_COUNT = 2,
    CROSSING_GRACE_MS = 120000, // every job's --expect-within, unless the run has the default grace
    CROSSING_BRIEF_MS = 10000,  // lifetime of an event that expires during the outage
    CROSSING_POLL_MS = 10000,   // interval at which `status` is asked
};

#define CROSSING_NEVER (INT64_MAX / 2)

struct crossing_span {
    int64_t from_ms, until_ms; // both CROSSING_NEVER for none
};

struct crossing_job {
    const char *name;
    enum crossing_trigger trigger;
    enum crossing_placement placement; // a rollout takes one node at a time and allows no failure
    enum crossing_busy busy;
    enum crossing_retry retry;
    enum crossing_catch_up catch_up;
    unsigned nodes;                         // bit set of the nodes that match
    unsigned parents;                       // bit set of the upstream jobs
    bool has_window;                        // joins its parents by the round, not by their common root
    int64_t fired_ms[CROSSING_ROUND_COUNT]; // for a job without parents; CROSSING_NEVER in rounds without one
    size_t changed_node[CROSSING_ROUND_COUNT]; // for a file trigger: where the file changed
    unsigned merged_rounds;                    // bit set of the changes that share the run of a later one
    unsigned brief_rounds;                     // bit set of the events that expire after CROSSING_BRIEF_MS
    struct crossing_span pause;
    int64_t edited_ms;
};

enum crossing_end { END_RUNNING, END_OK, END_FAILED, END_STOPPED, END_LOST };

struct crossing_attempt {
    size_t job, round, node;
    size_t task; // the node for a job on all nodes or a rollout, the shard from 0, otherwise 0
    int64_t started_ms, ended_ms;
    enum crossing_end end;
    bool is_edited; // ran the definition from after the edit
};

struct crossing_poll {
    int64_t at_ms;
    unsigned named;     // bit set of the jobs that `status` reported a problem of
    unsigned unhealthy; // those with a problem other than dropped requests
};

struct crossing_history {
    struct crossing_job jobs[CROSSING_JOB_COUNT_MAX]; // upstream jobs come first
    size_t job_count;
    bool has_default_grace;
    size_t down_node;
    struct crossing_span outage;       // of down_node
    struct crossing_attempt *attempts; // owned; in start order
    size_t attempt_count, attempt_capacity;
    struct crossing_poll *polls; // owned
    size_t poll_count, poll_capacity;
};

#endif
