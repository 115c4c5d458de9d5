// history_deletion.h - deletes all that is stored about the runs of a job that no longer exists.
#ifndef NODE_CORE_JOBS_REPLICATION_HISTORY_DELETION_H
#define NODE_CORE_JOBS_REPLICATION_HISTORY_DELETION_H

#include "proto/base/base.h"

struct ledger;

// Deletes the job's records, cursors and low-water mark.
void retention_forget(struct ledger *ledger, const char *name);
// Does so if the job is a transient one that has expired. Returns true in that case.
bool retention_forget_expired(struct ledger *ledger, const char *name);

#endif
