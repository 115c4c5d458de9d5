// ledger.h - what this node writes about due times, and how it comes to the other nodes that keep it.
//
//   ledger_writer  gathers what is to be written in this step
//   replication    offers each new record to the keepers of its jobs until they have it
//   provisional    remembers what other nodes hold back to write it in one piece
//   anti_entropy   finds out what a keeper lacks of what is old, and sends that
//   retention      drops what is too old
//
// What is known from the ledger, be it written here or told, is in ledger/known.h.
#ifndef NODE_CORE_REPLICATION_LEDGER_H
#define NODE_CORE_REPLICATION_LEDGER_H

#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/replication/provisional.h"
#include "node/core/replication/replication.h"
#include "node/core/replication/retention.h"

struct ledger {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger_writer writer;
    struct replication replication;
    struct anti_entropy anti_entropy;
    struct provisional provisional;
    struct retention retention;
};

#endif
