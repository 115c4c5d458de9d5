// signer_check.h - applies the rule of ledger/record_signer.h with the versions of a job that this node
// knows.
#ifndef NODE_CORE_JOB_SIGNER_CHECK_H
#define NODE_CORE_JOB_SIGNER_CHECK_H

#include "node/ledger/record_signer.h"

struct jobs;

// Returns what a row is worth, given its signer. This node's own rows count, and so do rows other than
// claims, results and skip records. May evict a definition from the cache (jobs_definition()).
enum signer_verdict signer_check(const struct jobs *jobs, const struct event_row *row);

#endif
