// job_completions.h - job completions: recent upstream results, kept for the jobs that depend on them.
//
// A job with an `after` trigger is fired by the signed results and skip records of other jobs
// (upstream_fan_in.h). This module keeps those that a downstream job waits for, whether written locally, read
// from disk or received. The downstream job's owner starts an occurrence for each new one that the ledger
// does not have yet:
//
//   record --> completions_add --> dependency_trigger_scan --> backlog_add
//                 |
//                 +--> offered to the owners and replicas of downstream jobs (completion_delivery.h)
//
// Each run is one completion, even if its result is part of a coalesced range. A run with several tasks
// counts when its own result or its summary arrives (job/run_record.h). The exception is a job on every
// node that depends on another such job: on a node that runs both, it follows that node's task.
//
// If the owner dies before starting the downstream run, the next owner finds the result here: delivery is at
// least once, under one occurrence id. A failure that will be retried does not count as a completion.
//
// Only the newest COMPLETIONS_COUNT_MAX completions are kept, and those that a claimed run needs. A node that
// returns gets older ones from the disk (reconcile/missed_upstream.c).
#ifndef NODE_CORE_JOBS_CAUSES_JOB_COMPLETIONS_H
#define NODE_CORE_JOBS_CAUSES_JOB_COMPLETIONS_H

#include "node/core/jobs/causes/upstream_fan_in.h"
#include "proto/base/bytes.h"
#include "proto/base/hash_index.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/base/name_index.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

struct trigger_sources;
struct attempts_key;
struct event_row;
struct job;
struct jobs;

enum {
    COMPLETIONS_COUNT_MAX = BOUND(4096, 8),
    // Limit on the total size of the kept records, in bytes
    COMPLETIONS_SIZE_MAX = BOUND(4 * 1024 * 1024, 8192),
    // Maximum age of a result that is offered again from memory
    COMPLETIONS_WINDOW_MS = 3600 * 1000,
};

struct completions_item {
    struct ledger_occurrence occurrence;
    struct upstream_result result; // the outcome; its job name points into `occurrence`
    uint32_t attempt;              // attempt number, or 0 for a skip record
    uint32_t waived_count;         // as in the result
    struct hash definition;        // the version that the run executed, or zero for a skip record
    struct hash record;
    uint32_t index;    // position of the item within its record
    uint32_t position; // which of the item's runs this is, if it covers several
    struct node_id signer;
    struct buffer envelope; // owned
    int64_t arrived_ms;     // wall time of arrival, or 0 if the item was loaded from disk
    uint64_t origin;        // completions_origin_of() its job
    uint64_t serial;        // sequence number in order of arrival
    uint64_t offered;       // fingerprint of the processes that this node last offered the record to
    bool is_summary;        // the result of a whole run of a per-node job
    bool had_own_task;      // this node was among that job's nodes
    bool is_first_upload;   // see completions_is_first_upload()
    bool is_recalled; // an old result that was read for a join; it can complete a key, but triggers nothing
};

struct completions_downstream { // one `after` trigger of a downstream job
    struct job *job;            // borrowed
    uint64_t schedule_version;
    enum definition_outcome outcome;
    uint16_t trigger; // index in the job's definition
    bool allows_workers;
    bool is_step;           // upstream_is_step()
    bool has_rates;         // several upstream jobs each have their own rate limit
    struct buffer patterns; // owned; concatenated NUL-terminated job name patterns
};

struct completions {
    struct completions_item **items; // owned, in order of arrival
    size_t count, capacity, size;
    size_t hand;                                // the next item to examine for early eviction
    struct completions_downstream *downstreams; // owned
    size_t downstream_count, downstream_capacity;
    // Owned. The triggers of recently replaced schedules. They start nothing, but their unfinished runs still
    // need the upstream results as proof (job/run_version.h).
    struct completions_downstream *replaced;
    size_t replaced_count, replaced_capacity;
    struct name_index index, replaced_index; // positions in those two lists, by upstream job
    struct hash_index cycles;                // 1 + completions_is_in_cycle(), by job and origin
    struct hash_index hooked; // chain_graph_find_webhook() by the index of the job, if `knows_hooked`
    bool knows_hooked;
    // Lets the joins copy what they need of an upstream job's items
    void (*before_eviction)(struct trigger_sources *sources, const char *upstream);
    bool is_stale;                // the job table changed, so the downstream list must be rebuilt
    char (*woken)[NAME_JOB_SIZE]; // owned, sorted; see completions_wake()
    size_t woken_count, woken_capacity;
    char next_woken[NAME_JOB_SIZE]; // where the next step continues in `woken`, or ""
    uint64_t serial;                // sequence number of the newest item
    int64_t rewired_ms;             // wall time at which this node last saw a dependency removed, or 0
    int64_t unchained_ms;           // Unix time of the last record that this node got under version 1.1, or 0
};

struct completions_view {            // the completions relevant to one downstream job, in order of arrival
    struct upstream_result *results; // owned
    const struct completions_item **items; // owned
    size_t count;
    const struct jobs *jobs; // borrowed
    bool is_per_node;        // the downstream job runs on every node
};

struct completions_found { // a run that upstream results have triggered, and the results that triggered it
    struct hash cause;
    struct ledger_root root; // not set by completions_find()
    size_t chosen[LIMIT_UPSTREAM_COUNT_MAX];
    size_t count;
};

void completions_deinit(struct completions *store);
// Returns true if the item is a task or the summary of a per-node job.
bool completions_is_per_node(const struct completions_item *item);

// Returns the occurrence, outcome and attempt of a result or skip record as an item that owns nothing.
struct completions_item completions_item_of(const struct event_row *row);
// Returns the catch-up window of a downstream job: for how long an upstream result can trigger it.
int64_t completions_window_ms(const struct jobs *jobs, const struct job *job);

// Stores a result or skip record if a downstream job waits for it.
void completions_add(struct trigger_sources *sources, const struct event_row *row);
// Returns true if some job waits for a run of `job` that ends with `status`.
bool completions_is_awaited(struct trigger_sources *sources, const char *job, enum ledger_status status);
// Returns true if some job depends on `job`. With `is_by_name`, a pattern for a whole namespace does not
// count. Adds its work to the effort of the current step.
bool completions_is_upstream(struct trigger_sources *sources, const char *job, bool is_by_name);
// Returns true if a job that may run on workers depends on `job`.
bool completions_may_reach_worker(struct trigger_sources *sources, const char *job);
// Returns true if the trigger fires on some outcome of the job.
bool completions_follows(const struct completions_downstream *downstream, const char *job, bool is_of_hook);
// Steps are defined in chain_graph.h.
bool completions_is_step_after(const struct completions_downstream *downstream, const char *job);
bool completions_has_next_step(struct trigger_sources *sources, const char *job);
// For the next three, the downstream list must be fresh.
// Returns false for a last step that waits only for failures. It would get a skip record after each success.
bool completions_records_unreached(const struct trigger_sources *sources, const struct job *job);
// Returns true if the trigger needs every outcome of `job`: to run, or to record that its step was not
// reached, or that an edit has ended a window which `job` will not complete. Workers get no outcome for that.
bool completions_takes_all(const struct trigger_sources *sources,
                           const struct completions_downstream *downstream, const char *job);
// Returns true if some trigger needs this result or skip record in that way.
bool completions_ends_step(const struct trigger_sources *sources, const struct event_row *row);
#define COMPLETIONS_REWIRED_META "rewired"
void completions_note_rewired(struct trigger_sources *sources); // sets and stores `rewired_ms`
// Has the chain run of this outcome searched for steps that are cut off, if it began before `rewired_ms`.
void completions_check_rewired(struct trigger_sources *sources, const struct event_row *row);
// Returns true if the job's joins run again in a later pass of their chain.
bool completions_joins_again(const struct job *job);
// Returns true if the trigger waits for this result.
bool completions_is_wanted(const struct trigger_sources *sources,
                           const struct completions_downstream *downstream,
                           const struct completions_item *item);
// Returns true if the trigger waits for results like the last one of `job`.
bool completions_awaits(const struct completions_downstream *downstream, const struct job *job);
// Has the downstream job of this name scanned by the next dependency_trigger_tick().
void completions_wake(struct trigger_sources *sources, const char *job);
// Returns true if some downstream job awaits that scan.
bool completions_has_pending(const struct trigger_sources *sources);
void completions_refresh(struct trigger_sources *sources); // rebuilds the downstream list if it is stale

// Returns true if the job with this name exists and is a hook (upstream_fan_in.h).
bool completions_is_hook(const struct trigger_sources *sources, const char *name);
// Returns true if the upstream result is final, and false if it is a failure that will be retried.
bool completions_is_final(const struct trigger_sources *sources, const struct completions_item *item);
// Returns true if `downstream`, as it runs on this node, goes by this record of the upstream run: by this
// node's task if both jobs run on every node and this one is among them, and otherwise by the result of the
// whole run.
bool completions_is_followed(const struct job *downstream, const struct completions_item *item);

// Collects the completions that `job` depends on, in its earlier version `replaced` unless that is NULL. The
// view is valid only until the next completions_add().
void completions_view_init(struct completions_view *view, const struct trigger_sources *sources,
                           const struct job *job, const struct definition *replaced);
// These two collect only the items after `serial`, or those that can bear on the run for `cause`.
void completions_view_init_since(struct completions_view *view, const struct trigger_sources *sources,
                                 const struct job *job, uint64_t serial);
void completions_view_init_cause(struct completions_view *view, const struct trigger_sources *sources,
                                 const struct job *job, const struct hash *cause);
void completions_view_deinit(struct completions_view *view);
// Describes a trigger of `job`. The result is valid until another job's definition is looked up.
struct upstream_trigger completions_trigger(const struct trigger_sources *sources, const struct job *job,
                                            uint16_t trigger);
// Finds the run of the downstream job that is triggered by the upstream result at index `newest` of the view,
// combined with other results if the trigger waits for several jobs. Returns false if no run is triggered.
bool completions_find(const struct upstream_trigger *of, const struct completions_view *view, size_t newest,
                      struct completions_found *ret);
// Returns the root of the run that follows the results at the indexes `chosen` of the view.
struct ledger_root completions_derive_root(const struct upstream_trigger *of,
                                           const struct completions_view *view, const size_t *chosen,
                                           size_t count);

// Appends the item's signed record to the proof of a row of the backlog.
void completions_save(const struct completions_item *item, struct buffer *out);
// Reads one such item into the `record`, `index` and `envelope` of a row, and returns its `position`.
uint32_t completions_read_proof(struct reader *reader, struct event_row *ret_row);
// Adds a row from the disk. An old one can complete a join's key, but triggers
// nothing itself.
void completions_recall(struct trigger_sources *sources, const struct event_row *row);
// Adds the items of such a proof again if they have been evicted. They trigger nothing.
void completions_restore(struct trigger_sources *sources, struct bytes proof);
// Returns true if the run is claimed, and may still need its upstream results for a start.
bool completions_is_needed_by(const struct trigger_sources *sources, const struct job *job,
                              const struct attempts_key *run);
// Appends the ids of the records of `job` that such runs need.
void completions_list_needed(struct trigger_sources *sources, const char *job, struct buffer *out);
// Returns how many results of `job` the runs of one trigger need in that way.
size_t completions_count_needed(const struct trigger_sources *sources,
                                const struct completions_downstream *downstream, const char *job);
// Returns true if the job depends on itself, through the upstream job with this origin, or through any if
// that is 0.
bool completions_is_in_cycle(struct trigger_sources *sources, const struct job *job, uint64_t origin);
// Decodes the first result of a proof, into `arena`. Returns false if it is malformed.
bool completions_read_first(struct bytes proof, struct arena *arena, struct event_row *ret_result);
uint64_t completions_origin_of(const char *upstream); // names the job's lane in a backlog; never 0
// Returns how many triggers of the job's own signer name or match it.
size_t completions_count_own_downstream(struct trigger_sources *sources, const struct job *job);

#endif
