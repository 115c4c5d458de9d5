// reconciler.h - asks the fleet about what is unsettled (state/inquiries.h), and has the missing records
// written.
//
// A job's owner records a run as missed when it sees the deadline pass: in backlog/backlog_admission.c for a
// cause, and in scheduler/misfire_catch_up.c for a due time. Where no owner saw that, an inquiry decides:
//
//   open_settlement.c     the owner changed, and a node that may have started the run is out of reach
//   departed_claims.c     a node claimed the run and left for good
//   removed_triggers.c    the trigger was removed before its due times had a record
//   unrecorded_causes.c   a cause can no longer run, and has no record. Such causes are found by:
//     open_joins.c          its join has waited for longer than history is kept (in causes)
//     unstarted_runs.c      it expired while all nodes that knew it or could run it were offline
//     record_reader.c       it expired while this node was offline (in runs)
//     backlog_review.c      no owner saw it in time (in backlog)
//   record_closer.c       a run on every node has ended, or only offline nodes remain
//
// missed_upstream.c writes no record, but sends a returning node the upstream results that can still run.
// Where no record can be written, expired_work.c and undelivered_causes.c report the loss in `status`.
//
// Those files hold the rules (inquiry_rule.h). The reconciler decides when to ask, how many queries run at
// once, whether an answer is complete, and when to ask again.
#ifndef NODE_CORE_REQUESTS_RECONCILE_RECONCILER_H
#define NODE_CORE_REQUESTS_RECONCILE_RECONCILER_H

#include <stdint.h>

struct ingest;
struct hash;
struct job;

void reconciler_init(struct ingest *ingest);
// Looks for nodes that have departed or returned, and for causes that have expired. Call once
// per second.
void reconciler_survey(struct ingest *ingest);
// Returns false while work that has expired during an outage is being examined, so that its records must
// stay.
bool reconciler_may_prune(struct ingest *ingest);
// Call before the table is pruned up to the Unix time `until_ms`. A run request with an open inquiry may be
// known nowhere else. It leaves the table, but stays on disk until that inquiry is settled.
void reconciler_set_requests_aside(struct ingest *ingest, int64_t until_ms);
// Notes that this node has accepted the record from a client, and no peer has confirmed a copy.
void reconciler_note_unconfirmed(struct ingest *ingest, const struct hash *record);
// Opens an inquiry for each of the job's doubts (job/open_occurrences.h), if a review is due.
void reconciler_review(struct ingest *ingest, struct job *job);

#endif
