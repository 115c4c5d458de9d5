// sim.h - deterministic discrete-event simulator: a whole fleet in one process, on one virtual clock.
//
// Nodes, disks, runners and the network schedule events in one queue. sim_run executes them in time order,
// and in insertion order for equal times. Nothing reads a real clock or real entropy, so the seed determines
// everything: a failing seed replays exactly, with the same trace hash.
//
// "True time" is milliseconds since the simulation started. Each node also has its own clocks (sim_node.h).
//
//   sim_node.h    a machine: clocks, network process and core, crashes, stops and sleep
//   sim_disk.h    its disk: commit delays, full and broken disks
//   sim_runner.h  its runner and job processes
//   sim_net.h     the network: datagrams, streams, partitions
//   sim_firewall.h  a stateful firewall or a NAT in front of a machine
//   sim_fleet.h   keys and signed records of an established fleet
//   sim_job.h     signed job records, and the oracle for their due times
//   sim_client.h  clients of a node's control socket
//   sim_report.h  what scenarios may ask a node
//   sim_check.h   the invariant checker
//   sim_rule.h    the list of invariants
#ifndef TESTS_SIM_WORLD_SIM_H
#define TESTS_SIM_WORLD_SIM_H

#include "proto/base/bytes.h"
#include "tests/sim/invariants/sim_rule.h"

struct sim;
struct sim_check;
struct sim_fleet;
struct sim_jobs;
struct sim_net;
struct sim_node;
struct sim_clients;
struct sim_witness;

typedef void sim_event_fn(struct sim *sim, void *context, uint64_t number);

struct sim_event {
    uint64_t at_ms;
    uint64_t sequence;
    sim_event_fn *callback;
    void *context;
    uint64_t number;
    bool is_owned; // `context` is freed after the event has run
};

struct sim {
    uint64_t seed;
    uint64_t random;          // state of the only random generator
    uint64_t now_ms;          // true time
    int64_t start_wall_ms;    // Unix time at the start of the simulation
    uint64_t trace;           // hash of all events and effects of all cores
    uint64_t step_count;      // number of core_step calls
    uint64_t signature_count; // membership signatures verified by all cores
    uint64_t rules[SIM_RULE_COUNT], excused[EXEMPT_COUNT];
    enum sim_rule broken_rule; // the rule behind `failure`, or SIM_RULE_COUNT
    bool ignores_wording;      // the text of notices is left out of the trace
    bool is_loud;              // log events to stderr
    char failure[1024];        // message of the first failure, or "". A failure stops the simulation
    struct sim_event *events;  // owned; a min-heap by time
    size_t event_count, event_capacity;
    uint64_t next_sequence;
    struct sim_node **nodes; // owned
    size_t node_count;
    struct sim_fleet *fleet; // owned, as are the following
    struct sim_net *net;
    struct sim_jobs *jobs;
    struct sim_clients *clients;
    struct sim_check *check;
    // If set, sees every datagram and all stream data that a node receives. With fast_crypto.c, that is plain
    // text.
    void (*wiretap)(const struct sim_node *to, struct bytes data);
    struct sim_witness *witness; // borrowed, or NULL (sim_runner.h)
    bool has_forged_claims;      // only then may a query of the store exceed its work limit
};

// Creates a simulation with `node_count` machines that belong to one fleet and are powered off.
struct sim *sim_new(uint64_t seed, size_t node_count, int64_t start_wall_ms) WARN_UNUSED;
void sim_free(struct sim *sim);

void sim_after(struct sim *sim, uint64_t delay_ms, sim_event_fn *act, void *context, uint64_t number);
void sim_after_owned(struct sim *sim, uint64_t delay_ms, sim_event_fn *act, void *context); // frees `context`

// Executes the next event. Returns false if there is none or the simulation has failed.
bool sim_step(struct sim *sim);
void sim_run(struct sim *sim, uint64_t for_ms);
// Runs until the predicate holds and returns true. Returns false after `within_ms` or on failure.
bool sim_run_until(struct sim *sim, bool (*predicate)(struct sim *sim, void *context), void *context,
                   uint64_t within_ms);

int64_t sim_wall_ms(const struct sim *sim);           // true Unix time
uint64_t sim_random(struct sim *sim, uint64_t below); // 0 to below - 1, or 0 if below is 0
uint64_t sim_between(struct sim *sim, uint64_t from, uint64_t to);
bool sim_chance(struct sim *sim, unsigned per_mille);

void sim_trace(struct sim *sim, const void *data, size_t size);
void sim_trace_u64(struct sim *sim, uint64_t value);

void sim_fail(struct sim *sim, const char *format, ...) PRINTF_LIKE(2, 3); // only the first failure is kept
void sim_log(struct sim *sim, const char *format, ...) PRINTF_LIKE(2, 3);  // prints only with --loud
// Formats a Unix time as "2026-10-25 01:00:03.250". `out` must hold 32 bytes.
void sim_time_text(int64_t wall_ms, char *out);

#endif
