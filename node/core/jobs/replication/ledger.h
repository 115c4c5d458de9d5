// ledger.h - the ledger (signed run history): groups the modules that write and replicate it.
//
// These modules are:
//
//   ledger_writer  collects the items to write while one event is handled
//   replication    sends each new record to its jobs' replicas until they acknowledge it
//   provisional    keeps copies of results that other nodes have not written to disk yet
//   anti_entropy   finds and sends older records that a replica is missing
//   catch_up       receives those records, from one peer at a time
//   retention      prunes old history
//   contents       stores and fetches the data that records name by its hash
//
// The in-memory view of local and received records is in ledger/attempt_table.h.
#ifndef NODE_CORE_JOBS_REPLICATION_LEDGER_H
#define NODE_CORE_JOBS_REPLICATION_LEDGER_H

#include "node/core/jobs/content/content.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/audit_log.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/replication/provisional_results.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/replication/retention_timer.h"

struct ledger {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger_writer writer;
    struct replication replication;
    struct anti_entropy anti_entropy;
    struct catch_up catch_up;
    struct provisional provisional;
    struct retention retention;
    struct audit_log audit;
    struct contents contents;
};

#endif
