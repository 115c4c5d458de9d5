// chain_lookup.h - finds the items of one chain run (node/ledger/chain_key.h).
#ifndef NODE_IO_STORE_CHAIN_LOOKUP_H
#define NODE_IO_STORE_CHAIN_LOOKUP_H

#include "node/io/store/result_set.h"
#include "proto/peer/run_filter.h"

// Collects the items of the filter's jobs that have its tag, or are due at that time. Returns 0 or an error
// of database_run.
int chain_lookup_gather(struct result_set *set, const struct chain_filter *filter) WARN_UNUSED;
// Collects the records which say that `job` was not reached in the chain run.
int chain_lookup_unreached(struct result_set *set, const char *job, int64_t tag) WARN_UNUSED;

#endif
