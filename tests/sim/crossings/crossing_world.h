// crossing_world.h - internals of a crossing run: its jobs, and the witness that writes its history.
#ifndef TESTS_SIM_CROSSINGS_CROSSING_WORLD_H
#define TESTS_SIM_CROSSINGS_CROSSING_WORLD_H

#include "tests/sim/crossings/crossing_history.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_node.h"

enum {
    CROSSING_WORK_MS = 2000,
    CROSSING_OVERRUN_MS = 75000,
    CROSSING_HANG_MS = 200000,
    CROSSING_LONG_HANG_MS = 14 * 60000, // outlasts the default grace of a scheduled run that waits for it
};

struct crossing_definition { // a job as the operator signs it, with the storage that it points into
    struct sim_job job;
    struct definition_trigger trigger;
    const char *parents[CROSSING_JOB_COUNT_MAX];
    int64_t due_ms[CROSSING_ROUND_COUNT];
    char cron[24], node[NAME_SIZE];
    struct hash edited_id; // the definition from after the edit, or zero
};

struct crossing_cause { // the round that a cause belongs to
    struct hash id;
    size_t round;
};

struct crossing_batch { // changed files that are offered for a run
    struct hash token;
    size_t node;
    unsigned rounds; // bit set of the changes; 0 once the batch is settled
};

struct crossing_world {
    struct sim *sim;
    struct sim_witness witness;
    struct crossing_case crossing;
    struct crossing_history history;
    struct crossing_definition definitions[CROSSING_JOB_COUNT_MAX];
    size_t odd_round, odd_task;    // where the first job's command does what the case says
    struct crossing_cause *causes; // owned
    size_t cause_count, cause_capacity;
    unsigned changed_rounds[CROSSING_NODE_COUNT]; // bit sets of the file changes that are in no batch
    struct crossing_batch *batches;               // owned
    size_t batch_count, batch_capacity;
    int64_t next_poll_ms;
    bool has_brief_events; // the events that are emitted during the outage expire soon
};

// crossing_jobs.c: draws the jobs of the case. `focus` is the round of a one-time job.
void crossing_draw_jobs(struct crossing_world *world, size_t focus);
void crossing_label_nodes(struct crossing_world *world);

// crossing_files.c
void crossing_change_file(struct crossing_world *world, size_t round, size_t node);
void crossing_settle_files(struct crossing_world *world, const struct frame *settled);

// crossing_witness.c
void crossing_witness_init(struct crossing_world *world);
void crossing_add_cause(struct crossing_world *world, const struct hash *id, size_t round);
size_t crossing_find_job(const struct crossing_world *world, const char *full_name); // SIZE_MAX if none
// Returns the round of the run with this due time or cause, or SIZE_MAX if there is none.
size_t crossing_find_round(const struct crossing_world *world, int64_t due_ms, const struct hash *cause);
void crossing_poll_status(struct crossing_world *world, struct sim_node *node);
void crossing_update_attempts(struct crossing_world *world); // records how the commands have ended so far

#endif
