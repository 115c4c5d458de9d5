// signer_check.h - applies the rule of ledger/record_signer.h with the versions of a job that this node
// knows.
#ifndef NODE_CORE_JOBS_JOB_SIGNER_CHECK_H
#define NODE_CORE_JOBS_JOB_SIGNER_CHECK_H

#include "node/ledger/record_signer.h"

struct jobs;
struct node_id;

// Returns what a row is worth, given its signer. This node's own rows count, and so do a peer's rows other
// than claims, results and skip records. A worker's row is SIGNER_NOT_YET if only a version of the job that
// this node lacks could select it.
enum signer_verdict signer_check(const struct jobs *jobs, const struct event_row *row);
// Returns true if the row is a ledger item that a worker other than this node signed. A former peer's rows
// are judged as a peer's until it must have heard of its new role (ledger/record_signer.h).
bool signer_is_limited(const struct jobs *jobs, const struct event_row *row);
// Returns true if an honest `node` can have signed `row` although it does not count: the job may once have
// selected the node, and the run began before the node was back in contact and could learn of the change.
// If `row` is NULL, judges a message about the job that the node sends now.
bool signer_was_unaware(const struct jobs *jobs, const char *job, const struct node_id *node,
                        const struct event_row *row);
// Returns what the result of an attempt would be worth if `node` signed it now.
enum signer_verdict signer_check_executor(const struct jobs *jobs, const char *job,
                                          const struct node_id *node);

#endif
