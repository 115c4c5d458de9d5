// evidence.h - from what time on the absence of a record proves that a job did not run (rule 13).
//
// Definitions, events and run requests reach every node, but outcomes reach only the job's replicas. A node
// that finds no record of an occurrence therefore learns nothing, unless it would have received one. The
// job's horizon is the time before which another node may have run the job unnoticed. The owner starts no
// occurrence from before the horizon and writes no outcome for it (job/open_occurrences.h).
//
// Each node that may have run the job contributes a time, and the horizon is the latest of them:
//
//   the node answered our takeover                        none: the reply had its records
//   it was in contact for EVIDENCE_SYNC_MS while we       none: anti-entropy has delivered its records
//     were a replica, its links worked, and no
//     catch-up was still in progress
//   it was in contact for a shorter time while we         the start of that time: later records were
//     were a replica                                        sent to us when they were written
//   otherwise                                             the last contact: each side of a partition runs
//                                                           what falls due after it began
//
// Every takeover reply carries the sender's horizon, and the new owner adopts the earliest, because the reply
// also has the records. One replica that was online all along thus removes the horizon, whereas any number
// of nodes without knowledge do not. While a node owns the job, the horizon only moves back.
//
// A returning peer brings along events and run requests that its side of a partition has already handled.
// Those wait until the peer has answered the owner (ownership/takeover_wait.c), although the horizon stays.
//
// A node that is alone after damage has cost it records treats its own past like that of an expelled node.
// So does any such node for a per-node job, which has no takeover.
//
// Nothing here is stored. After a restart, the horizon is the time of that restart until peers answer
// (membership/contact_history.h). A malicious member can report no horizon, which allows a duplicate run, or
// a late one, which at worst postpones occurrences from before the takeover.
#ifndef NODE_CORE_JOBS_JOB_EVIDENCE_H
#define NODE_CORE_JOBS_JOB_EVIDENCE_H

#include "proto/base/ids.h"
#include "proto/peer/message.h"
#include "proto/reason/reason.h"

struct job;
struct jobs;

#define EVIDENCE_COMPLETE INT64_MIN // a horizon before all times

enum {
    // Time that anti-entropy is given to bring a new replica up to date, plus the time to notice a failure
    EVIDENCE_SYNC_MS = 30 * 1000,
    EVIDENCE_QUIET_MS = 5000,  // a catch-up must have ended this long before the last contact with a peer
    EVIDENCE_RETURN_MS = 2000, // time for a peer that sends messages again to be recognized as online
    EVIDENCE_NEW_JOB_MS = 10 * 1000, // a node that becomes a replica of a job this young has missed nothing
    // Nodes whose last contacts with offline peers differ by more than this were in different partitions
    EVIDENCE_PARTITION_MS = 15 * 1000,
    EVIDENCE_HOLD_MS = 3 * 60 * 1000,    // how long an offline node holds up a job's later causes
    EVIDENCE_WAIT_MS = 24 * 3600 * 1000, // after this, occurrences before the horizon are closed as unknown
};

struct evidence_claim { // what one node, or several together, know about a job; monotonic times
    int64_t horizon_ms;
    int64_t lost_ms; // latest contact with a node that is now offline, or EVIDENCE_COMPLETE
};

struct evidence {
    uint64_t replica_ms;  // monotonic time since which this node has been a replica, or 0 if it is none
    uint64_t takeover_ms; // monotonic time at which this node last completed a takeover, or 0
    struct evidence_claim known;   // the result of that takeover, or better
    struct evidence_claim replies; // the replies to the takeover in progress, combined
};

enum evidence_state {
    EVIDENCE_KNOWN,     // if there is no record, the occurrence did not run
    EVIDENCE_AWAITED,   // a node that may know has not answered
    EVIDENCE_ABANDONED, // those nodes were expelled, or have been offline for EVIDENCE_WAIT_MS
};

void evidence_reset(struct job *job); // for a new incarnation of the job
// Notes whether this node is one of the job's replicas. Call whenever the job is ranked.
void evidence_on_ranked(struct jobs *jobs, struct job *job);

// Returns what this node reports about the job in its reply to a takeover by `candidate`.
struct message_evidence evidence_report(const struct jobs *jobs, const struct job *job,
                                        const struct node_id *candidate);
void evidence_begin_takeover(struct jobs *jobs, struct job *job);
void evidence_on_reply(const struct jobs *jobs, struct job *job, const struct message_evidence *report);
// Sets the horizon. Call before the list of queried peers is cleared.
void evidence_complete_takeover(const struct jobs *jobs, struct job *job);
// Returns true if this node owns the job and lacks records that another node may have.
bool evidence_may_improve(const struct job *job);
// Moves the horizon of an owned job back if peers have delivered their records. Returns true if it moved.
bool evidence_refresh(const struct jobs *jobs, struct job *job);

// Returns the horizon as a Unix time, or EVIDENCE_COMPLETE.
int64_t evidence_horizon_ms(const struct jobs *jobs, const struct job *job);
// Returns the horizon for events and run requests, which is later while a returning peer has yet to answer.
int64_t evidence_cause_horizon_ms(const struct jobs *jobs, const struct job *job);
// Returns the horizon for the result of a history query that all online nodes have answered.
int64_t evidence_query_horizon_ms(const struct jobs *jobs, const struct job *job);
// Returns what the lack of a record means for something that could first have run at Unix time `at_ms`, given
// one of the horizons above.
enum evidence_state evidence_judge(const struct jobs *jobs, const struct job *job, int64_t horizon_ms,
                                   int64_t at_ms);
// Like evidence_judge() with evidence_horizon_ms().
enum evidence_state evidence_at(const struct jobs *jobs, const struct job *job, int64_t at_ms);
// Returns true if a cause from the Unix time `at_ms` is in doubt, and its horizon is younger than
// EVIDENCE_HOLD_MS.
bool evidence_is_expected(const struct jobs *jobs, const struct job *job, int64_t at_ms);
// Returns true if `node` is online, but may still hold records that the replicas of some job lack.
bool evidence_is_delivering(const struct jobs *jobs, const struct node_id *node);
// Returns true if this replica has the records of the job that the online `node` holds: anti-entropy has had
// time to deliver them, or the job is younger than the contact. A takeover does not count, as it brings only
// recent records.
bool evidence_has_records(const struct jobs *jobs, const struct job *job, const struct node_id *node);
// Returns the Unix time since which `node` has sent this node all its records of the job. That is now unless
// this node is a replica.
int64_t evidence_receiving_since_ms(const struct jobs *jobs, const struct job *job,
                                    const struct node_id *node);
// Returns true if `node` came into contact so recently that the job's replicas may not have noticed it yet.
bool evidence_has_returned(const struct jobs *jobs, const struct job *job, const struct node_id *node);
// Returns the reason with which to close an occurrence in the state EVIDENCE_ABANDONED.
struct reason evidence_why_unknown(const struct jobs *jobs, const struct job *job);
// Returns the name of a node that may know more about the job, or "" if there is none.
const char *evidence_awaited_name(const struct jobs *jobs, const struct job *job);

#endif
