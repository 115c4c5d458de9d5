// burst_model.h - the reference model of the backlog: what users are promised when causes arrive faster than
// their job runs.
//
// The model follows "The backlog" in docs/guides/queues.md, and docs/guides/jobs.md, streams.md and
// webhooks.md. It uses no code of the scheduler, and sees only what a witness outside katydid saw. Times are
// the simulator's true time.
#ifndef TESTS_SIM_CROSSINGS_BURST_MODEL_H
#define TESTS_SIM_CROSSINGS_BURST_MODEL_H

#include "tests/sim/crossings/reference_model.h"

struct sim;

enum burst_trigger {
    BY_EVENT,
    BY_WEBHOOK,
    BY_REQUEST,
    BY_UPSTREAM,
    BY_MEMBER,
    BY_BOOT,
    BY_FILE,
    BY_STREAM,
    BURST_TRIGGER_COUNT
};

enum burst_fault {
    BURST_CALM,
    BURST_EDIT,
    BURST_PAUSE,
    BURST_PARTITION, // this and the following are outages of `down_nodes`
    BURST_NETWORK_CRASH,
    BURST_AGENT_CRASH, // this and the following also end the commands
    BURST_SHUTDOWN,
    BURST_POWER_CUT,
    BURST_FLEET_OFF, // all nodes that can run the job lose power
    BURST_FAULT_COUNT
};

enum { BURST_CAUSE_COUNT_MAX = 16 };

struct burst_cause { // something that katydid has accepted, or must notice
    enum burst_trigger trigger;
    int64_t at_ms;
    unsigned tasks; // bit set, numbered as in struct crossing_attempt
};

struct burst_history { // of one job that runs one at a time, and whose retries succeed
    enum crossing_placement placement;
    int64_t boot_delay_ms;
    enum burst_fault fault;
    struct crossing_span span;                        // of the fault
    unsigned down_nodes;                              // bit set
    int64_t cancelled_ms;                             // when `cancel JOB` was given, or CROSSING_NEVER
    struct burst_cause causes[BURST_CAUSE_COUNT_MAX]; // in order
    size_t cause_count;
    struct crossing_attempt *attempts; // owned; in start order. `round` is the index of the cause
    size_t attempt_count, attempt_capacity;
};

// Returns how many runs the history must list at least, whatever their outcome.
size_t burst_model_count_outcomes(const struct burst_history *history);
// Returns true if a run that must happen has not succeeded yet.
bool burst_model_is_waiting(const struct burst_history *history);
// Fails the simulation at the first promise that the finished history breaks.
void burst_model_check(const struct burst_history *history, struct sim *sim);

#endif
