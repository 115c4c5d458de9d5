// collection_failure.h - finds out from a result whether the run has failed to collect some or all of its
// files.
#ifndef NODE_LEDGER_COLLECTION_FAILURE_H
#define NODE_LEDGER_COLLECTION_FAILURE_H

// Returns the clause of the packed `reason` that says so, or NULL.
const char *collection_failure_find(const char *reason);
// Like that, but also finds a clause that says that there was nothing to collect or to receive.
const char *collection_find_note(const char *reason);

#endif
