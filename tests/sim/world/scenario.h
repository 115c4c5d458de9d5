// scenario.h - helper functions for scenarios, the hand-written simulator tests.
#ifndef TESTS_SIM_WORLD_SCENARIO_H
#define TESTS_SIM_WORLD_SCENARIO_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/invariants/sim_outcome.h"
#include "tests/sim/world/sim.h"
#include "tests/sim/world/sim_client.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_net.h"
#include "tests/sim/world/sim_node.h"

#define SECONDS(n) ((n)*UINT64_C(1000))
#define MINUTES(n) SECONDS((n)*UINT64_C(60))
#define HOURS(n)   MINUTES((n)*UINT64_C(60))

// Parses a UTC time such as "2026-10-25 01:00:00" into Unix milliseconds.
int64_t scenario_time(const char *text);

// Starts a fleet at time `text` and runs it for a few seconds until it has settled.
struct sim *scenario_begin(uint64_t seed, size_t node_count, const char *text);
// Like scenario_begin. The nodes after the first `peer_count` are workers.
struct sim *scenario_begin_with_workers(uint64_t seed, size_t peer_count, size_t worker_count,
                                        const char *text);
// Like scenario_begin, but faster for hundreds of nodes. Their clocks are synchronized, as by NTP.
struct sim *scenario_begin_large(uint64_t seed, size_t node_count, const char *text);
// Asserts that no invariant failed, and frees the simulation.
void scenario_end(struct sim *sim);

// Operator actions. Each asserts that the node accepted the record and stored it durably.
void scenario_define(struct sim_node *node, const struct sim_job *job);
void scenario_define_many(struct sim_node *node, size_t count); // defines daily jobs named job-0, job-1 ...
void scenario_admit(struct sim_node *node, size_t number);      // admits a late node (sim_fleet_make_late)
struct hash scenario_pause(struct sim_node *node, const char *name);
void scenario_resume(struct sim_node *node, const char *name);
void scenario_delete(struct sim_node *node, const char *name);
void scenario_expel(struct sim_node *at, const struct sim_node *node); // once per fleet
void scenario_allow_sleep(struct sim_node *node);                      // labels the node `may-sleep`
// Gives the node a role, and `label` beside all=yes.
void scenario_relabel(struct sim_node *at, const struct sim_node *node, bool is_worker, struct label label);
void scenario_run_now(struct sim_node *node, const char *name);
void scenario_cancel(struct sim_node *node, const char *name);

// scenario_request sends a request and calls `visit` for each reply. It fails the test if the answer is
// incomplete.
typedef void scenario_visit(const struct control_reply *reply, void *context);
void scenario_request(struct sim_node *node, const struct control_request *request, scenario_visit *visit,
                      void *context);

// Runs the simulation until the given UTC time.
void scenario_until(struct sim *sim, const char *text);
// Returns how often the job has started, on all nodes together.
size_t scenario_starts(const struct sim *sim, const char *name);

// Checks that the node reports an outcome for every due time so far. Returns how many have `status`.
size_t scenario_count(struct sim_node *node, const char *name, enum ledger_status status);
// Returns the number of due times so far, according to the oracle.
size_t scenario_due_count(struct sim_node *node, const char *name);
// Asserts that there were due times and that all of them have `status`.
void scenario_all(struct sim_node *node, const char *name, enum ledger_status status);

// --- several nodes ---

// Returns the node that considers itself the job's owner, or NULL if there is none or more than one.
struct sim_node *scenario_owner(struct sim *sim, const char *name);
size_t scenario_owner_count(struct sim *sim, const char *name);
struct sim_node *scenario_other(struct sim *sim,
                                const struct sim_node *node); // returns another node that is up
// Partitions two sets of nodes from each other in both directions. Bit i stands for node i.
void scenario_partition(struct sim *sim, unsigned one, unsigned other);
// Makes a peer send the node a record signed with the node's own key. Frees `body`.
void scenario_echo_record(struct sim_node *node, enum envelope_kind kind, struct buffer *body);
bool scenario_tables_equal(struct sim *sim); // compares all nodes that are up
// Returns whether all nodes that are up report the same outcome for every due time.
bool scenario_outcomes_equal(struct sim *sim, const char *name);
// Runs until the predicate holds and returns the time taken. Fails the test after `within_ms`.
uint64_t scenario_wait(struct sim *sim, bool (*predicate)(struct sim *sim, void *context), void *context,
                       uint64_t within_ms);
// Predicate: every running node has `count` (a size_t) jobs, and there is one owner per job.
bool scenario_all_owned(struct sim *sim, void *count);
bool scenario_all_connected(struct sim *sim,
                            void *context); // predicate: all powered-on nodes see each other as alive

// Returns the root with which `katydid retry` would request a further round of the job's run in the chain of
// `root_ms`.
struct ledger_root scenario_retry_root(struct sim_node *node, const char *job, int64_t root_ms);

#endif
