// low_water_mark.h - the time up to which a job's history may have been deleted (rule 14 in
// docs/design/protocol.md).
//
// Up to the mark, a missing record does not show that a run never happened, so nothing is due, open or missed
// there. The store raises the mark in the transaction that deletes the records (ledger/history_end.h). The
// core needs it only when it has not seen those records: at startup, as a new replica, and when it takes a
// job over.
//
// The mark does not apply to events and run requests, which may wait for days while later runs come and go.
// The store keeps their runs instead, for as long as they can start one (io/store/prune_storage.h).
//
// A node that does not know of a waiting run, such as a new or former replica or a mere executor, lets its
// mark pass that run. So for runs that are already claimed or in the backlog, an owner applies the mark only
// up to the end of its own gap: what it has pruned itself, or missed while another node owned the job.
#ifndef NODE_CORE_JOBS_JOB_LOW_WATER_MARK_H
#define NODE_CORE_JOBS_JOB_LOW_WATER_MARK_H

#include "proto/base/bytes.h"

struct hash;
struct job;
struct jobs;

// Raises the mark of the job that an encoded struct history_end from this node's disk names.
void low_water_load(struct jobs *jobs, struct bytes encoded);
// Raises the job's mark to the Unix time that a peer has reported, and stores it. Ignores a time in the
// future.
void low_water_adopt(struct jobs *jobs, struct job *job, int64_t mark_ms);
// Stores the Unix time up to which a peer has left history out of anti-entropy. That becomes the mark unless
// this node has those runs.
void low_water_note_omitted(struct jobs *jobs, const char *name, int64_t omitted_ms);

// Returns true if the run for a cause that another node has dated `at_ms` may have been deleted.
bool low_water_covers(const struct jobs *jobs, const struct job *job, int64_t at_ms);

// Returns true if the job's unfinished runs hold back its pruning, so that its gap ends before them.
bool low_water_spares_waiting(const struct job *job);
// Returns true if the cause is an event or run request that this node still has.
bool low_water_spares_cause(const struct jobs *jobs, const struct hash *cause);
// Notes that this node may lack outcomes of the job's runs up to the Unix time `until_ms`.
void low_water_note_gap(struct job *job, int64_t until_ms);
// Like low_water_covers(), for a row that is already in the backlog.
bool low_water_covers_waiting(const struct jobs *jobs, const struct job *job, int64_t at_ms);

#endif
