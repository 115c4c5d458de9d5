// occurrence_id.h - deterministic ids of occurrences and runs.
//
// An occurrence is one firing of one trigger. Its id depends on the job's name, incarnation and schedule
// version, so other edits neither change the id nor fire it again. A run is one attempt of an occurrence by
// one node in one generation. Two nodes derive the same occurrence id, but never the same run id.
#ifndef NODE_LEDGER_OCCURRENCE_ID_H
#define NODE_LEDGER_OCCURRENCE_ID_H

#include "proto/base/ids.h"

struct ledger_claim;
struct ledger_occurrence;
struct ledger_root;

enum {
    OCCURRENCE_RUN_REQUEST = 0xffff, // the trigger index used for manual runs
};

struct occurrence_id occurrence_id_of(const struct ledger_occurrence *occurrence);
// Returns the id that the occurrence has without its target, which all tasks of a run share.
struct occurrence_id occurrence_id_of_run(const struct ledger_occurrence *occurrence);
// Returns the id by which a run with this root triggers downstream jobs. The tasks of a dependent per-node
// run may differ in schedule version (history_node_runs.h), so it is left out.
struct occurrence_id occurrence_id_as_upstream(const struct ledger_occurrence *occurrence,
                                               const struct ledger_root *root, bool is_per_node);
// Returns the id of the run in which `node`, in `generation`, executes `attempt` (counted from 1).
struct run_id run_id_of(const struct occurrence_id *occurrence, const struct node_id *node,
                        uint64_t generation, uint32_t attempt);
// Returns true if the run id is derived from the claim's own fields. Otherwise a claim could assign another
// node's run to a different executor.
bool run_id_fits_claim(const struct ledger_claim *claim);
// Returns the job's rendezvous hashing key: a hash of its name and incarnation.
struct hash job_hash_of(const char *job, uint64_t incarnation);

#endif
