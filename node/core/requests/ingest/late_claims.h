// late_claims.h - keeps claims that arrive late from looking open when their due times are long finished.
//
// The attempt table (ledger/attempt_table.h) holds only recent history. A late claim may find its
// result already evicted, its skip record already applied to a table without that due time, or, during a
// catch-up, its result still to come. Every claim that looks open makes the owner repeat its takeover and is
// listed in all later takeovers. So the disk, which has the whole history, decides what is open:
//
// - A claim from a catch-up, for past due times that are not in the table, is stored but "deferred". After
//   the catch-up, one query returns the job's claims that have no outcome on disk, and only those enter the
//   table. So is a claim of this process that a takeover brings back.
// - After any other late claim, the outcomes of the table's unfinished due times are read from disk.
// - A node that is not a replica receives a job's claims, in records shared with other jobs, but not its
//   results. It defers such claims too, until it becomes a replica or the owner.
// - A shared record outlives the history of some of its jobs. Their claims are neither entered nor indexed.
//
// Deferring loses nothing: a restart loads all claims without a result, and a node that takes the job over
// meanwhile is told of open claims by the nodes that it queries.
#ifndef NODE_CORE_REQUESTS_INGEST_LATE_CLAIMS_H
#define NODE_CORE_REQUESTS_INGEST_LATE_CLAIMS_H

#include <stdint.h>

struct event_row;
struct ingest;
struct job;

enum {
    LATE_CLAIMS_LATE_MS = 2000,          // a claim that arrives this long after it was signed is late
    LATE_CLAIMS_FOREIGN_MS = 120 * 1000, // how long a node that is not a replica keeps a claim open
    LATE_CLAIMS_RANK_MS = 10 * 1000,     // interval for checking whether this node is a replica
};

enum late_claims_source {
    LATE_CLAIMS_LIVE,     // replication, a takeover reply, or the load at startup
    LATE_CLAIMS_CATCH_UP, // anti-entropy
    LATE_CLAIMS_DISK,     // the query for deferred claims
};

// Decides on a valid claim of `job`. Returns true if it is deferred and must not enter the attempt table.
bool late_claims_defer(struct ingest *ingest, struct job *job, const struct event_row *row,
                       enum late_claims_source source);
// Notes that a stored claim for the due times from `due_ms` on is not in the attempt table, so that it is
// read again.
void late_claims_note_deferred(struct job *job, int64_t due_ms);
// Starts the disk queries that late claims have made necessary. Returns the monotonic time of the next call,
// which may have passed, or UINT64_MAX for none.
uint64_t late_claims_maintain(struct ingest *ingest, struct job *job);

#endif
