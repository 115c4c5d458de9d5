// sim_authorize.h - passes records and START frames to the real runner's checks (node/runner/authorize and
// trust). No rule is decided here.
#ifndef TESTS_SIM_WORLD_SIM_AUTHORIZE_H
#define TESTS_SIM_WORLD_SIM_AUTHORIZE_H

#include "crdt/hlc_stamp.h"
#include "node/runner/authorize/start_gate.h"
#include "node/runner/exec/start_journal.h"
#include "node/runner/watch/line_window.h"
#include "node/runner/watch/watchers_supervisor.h"
#include "proto/base/rate_limiter.h"
#include "tests/sim/world/sim_fleet.h"
#include "tests/sim/world/sim_runner.h"

struct sim_real_runner { // the parts of struct runner (loop/runner_state.h) that the checks use
    struct zone_files zones;

    struct watchers watchers;
    struct policy no_policy;
    struct reason refusal; // this and `boot` are what the latest check_context points to
    uint8_t boot[16];

    // Valid while the runner is running.
    struct verified_records verified;
    struct journal journal;
    struct rate_limit rate_limit;
    struct ballot_box ballots;
    struct processes processes;
    struct gate_parked parked;
    struct rate_limiter start_limiter;
    struct line_window lines; // a simulated node has at most one stream
    struct stamp_clock line_stamps;
};

// Writes the runner's files of a node into an empty directory, as `katydid join` does.
void sim_authorize_create_files(const struct sim_fleet *fleet, const struct sim_identity *identity,
                                int directory);
// Loads the runner's files. On a new machine, first creates them.
void sim_authorize_open(struct sim_runner *runner);
void sim_authorize_close(struct sim_runner *runner); // drops all that the runner holds in memory

void sim_authorize_record(struct sim_runner *runner,
                          const struct frame *frame); // FRAME_RECORD or FRAME_PROOF
void sim_authorize_start(struct sim_runner *runner, const struct frame_start *start);
void sim_authorize_prepare(struct sim_runner *runner, const struct frame *frame);
// Checks the parked STARTs that are stale or waited for `answer`, which may be NULL.
void sim_authorize_parked(struct sim_runner *runner, const struct verified_answer *answer);

#endif
