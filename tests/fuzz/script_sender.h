// script_sender.h - plays the network process for a runner: turns the steps of a script (script.h) into
// frames.
#ifndef TESTS_FUZZ_SCRIPT_SENDER_H
#define TESTS_FUZZ_SCRIPT_SENDER_H

#include "node/runner/loop/runner_state.h"
#include "tests/fuzz/script.h"

struct script_sender {
    struct script *script;       // borrowed
    const struct runner *runner; // borrowed
    struct table table;          // the records that the runner has accepted, as any node would merge them
    // Passes a RECORD or PROOF frame to the runner. Returns whether the runner accepted it.
    bool (*deliver)(void *context, const struct frame *frame);
    void *context;
};

void script_sender_feed(struct script_sender *sender, const struct sim_record *record);
// Builds the START of the current step, and shows the runner the records that it names. `now_ms` is the time
// since boot.
struct frame_start script_sender_prepare_start(struct script_sender *sender, uint64_t now_ms);

#endif
