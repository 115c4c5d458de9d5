// upstream_proof.h - finds the upstream results that triggered an existing run.
//
// The runner needs them as proof, a remote executor needs a copy, and the run's records name them.
#ifndef NODE_CORE_JOBS_CAUSES_UPSTREAM_PROOF_H
#define NODE_CORE_JOBS_CAUSES_UPSTREAM_PROOF_H

#include "proto/base/ids.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

struct attempts_key;
struct event_row;
struct job;
struct trigger_sources;

// Sends the runner the upstream results that triggered this occurrence, with the records needed to verify
// them. Returns false if the results are unknown.
bool completions_prove(struct trigger_sources *sources, const struct job *job,
                       const struct attempts_key *key);
// Sends the upstream results that triggered this occurrence to `to`, the other node that will execute it. If
// `to` is NULL, only checks that the results are known.
bool completions_send(struct trigger_sources *sources, const struct job *job, const struct attempts_key *key,
                      const struct node_id *to);
// Returns the outcome of `upstream` that triggered the occurrence, ready for row_decode(), or a zeroed row.
// It is valid until the next completions_add().
struct event_row completions_find_row(const struct trigger_sources *sources, const struct job *job,
                                      const struct attempts_key *key, const char *upstream);
// Writes the root that the occurrence inherits from its upstream results, unless they are unknown.
void completions_root(const struct trigger_sources *sources, const struct job *job,
                      const struct attempts_key *key, struct ledger_root *ret_root);
// Returns the wall time at which the last upstream run that triggered the occurrence ended, or 0 if unknown.
int64_t completions_triggered_ms(const struct trigger_sources *sources, const struct job *job,
                                 const struct attempts_key *key);
// Returns a reason that lists the upstream results that triggered the occurrence.
struct reason completions_explain(const struct trigger_sources *sources, const struct job *job,
                                  const struct attempts_key *key);

#endif
