// query_targets.h - chooses the nodes that a query goes to.
//
// A query about one job goes to the job's replicas and, if it runs on every node, to the nodes that it
// selects. Each replica refers the requester to the online nodes that may know more, as a name server does:
//
//  - a node that may not have delivered its records yet (job/evidence.h), because it has just returned or the
//  replica is new;
//  - a drained node for which the replica may be standing in without the older history;
//  - the owner, and the executors of unfinished attempts, which alone know whether those have started.
//
// A node that has too many referrals, or does not consider itself a replica, refers to all nodes. That is
// ignored if both other replicas need no such help. All other referrals are followed, so one replica cannot
// hide a node.
//
// Any other query goes to all nodes, and so does every query in a fleet of at most TARGETS_SMALL_FLEET_COUNT,
// where that is cheaper than a second round trip. In both cases a metered node is spared unless it may know
// something that others do not. Offline nodes that may hold records are reported as unreachable.
//
// Attached workers count as such nodes only while few of them can run the job (worker_are_many()). Otherwise
// peers answer first. A history query then goes to the executors of unfinished attempts and to workers that
// have just returned, up to WORKER_ASKED_COUNT_MAX for the whole request, and the client is told how many
// were left out. A worker that the client or a pin names is always asked.
#ifndef NODE_CORE_REQUESTS_QUERY_QUERY_TARGETS_H
#define NODE_CORE_REQUESTS_QUERY_QUERY_TARGETS_H

#include "proto/peer/message.h"

struct answer;
struct ingest;

enum {
    TARGETS_SMALL_FLEET_COUNT = BOUND(8, 2),
    // Jobs times nodes that are ranked in order to spare metered nodes
    TARGETS_SCORE_COUNT_MAX = BOUND(64 * 1024, 8),
};

// Sends the request's new query to the nodes in `only` or, if `only_count` is 0, to those described above.
void targets_query(struct ingest *ingest, struct answer *answer, const struct message_query *message,
                   const struct node_id *only, size_t only_count);
// Sends the request's current query to the nodes that a replica's reply refers to, unless they have it
// already.
void targets_follow(struct ingest *ingest, struct answer *answer, const struct message_reply *reply);
// Sends the query to all nodes if the replicas refer to all, or if its result reaches back to history that
// was not copied to them, and then to the workers that may know more. Call when the last reply has arrived.
void targets_widen(struct ingest *ingest, struct answer *answer);
// Sets the referrals of a reply about the job `name`, which then point to `storage`.
void targets_refer(const struct ingest *ingest, const char *name, bool wants_executors,
                   struct node_id storage[MESSAGE_REFERRAL_MAX], struct message_reply *reply);
// Like targets_refer() for a reply to an attached worker, in constant time and without naming a node.
void targets_refer_worker(const struct ingest *ingest, const char *name, struct message_reply *reply);
// Returns true if the node is one of many online workers, and did not get the request's latest query.
bool targets_is_unasked(const struct ingest *ingest, const struct answer *answer, const struct node_id *id);
// Lists the nodes that this node cannot reach and that may store records of the job. The list is sent to the
// requesting node, which may have joined too late to know these nodes and would otherwise report its answer
// as complete.
size_t targets_find_offline(const struct ingest *ingest, const char *job,
                            struct node_id out[MESSAGE_OFFLINE_MAX]);

#endif
