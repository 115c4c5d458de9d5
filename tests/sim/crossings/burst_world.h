// burst_world.h - internals of a burst run: the sources of its causes, and the witness that writes its
// history.
#ifndef TESTS_SIM_CROSSINGS_BURST_WORLD_H
#define TESTS_SIM_CROSSINGS_BURST_WORLD_H

#include "tests/sim/crossings/burst_model.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_node.h"

enum {
    // This node never runs the job. It is the gateway, runs the upstream job, or comes and goes.
    BURST_SOURCE_NODE = CROSSING_NODE_COUNT - 1,
    BURST_WORK_MS = 22000,
};

struct burst_source {    // what the witness knows about a cause
    struct hash id;      // zero for a member change
    uint64_t generation; // for a member change: of the agent that came or went
    bool is_join;
    unsigned failing_tasks;    // bit set of those whose next attempt fails
    enum frame_batch progress; // of a file; FRAME_BATCH_KEPT once it is settled
};

struct burst_world {
    struct sim *sim;
    struct sim_witness witness;
    enum burst_trigger trigger;
    struct sim_job job;
    struct definition_trigger waits;
    struct hash edited_id;
    struct sim_node *victim;  // goes down in an outage, and has the files and the stream
    struct sim_node *console; // the operator's node
    struct burst_history history;
    struct burst_source sources[BURST_CAUSE_COUNT_MAX];
};

void burst_witness_init(struct burst_world *world);
void burst_update_attempts(struct burst_world *world); // records how the commands have ended so far
void burst_submit(struct burst_world *world, struct sim_record record);
// Makes one cause arise, unless its source is stopped or refuses. Boots come from burst_switch_on().
void burst_fire(struct burst_world *world, enum burst_trigger trigger);
void burst_switch_on(struct burst_world *world, struct sim_node *node);

#endif
