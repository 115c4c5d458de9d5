// takeover.h - the takeover protocol, the only way to become a job's owner (rules 6 to 8). Epochs fence off
// the previous owner.
//
//                 ranked first, peers probed              all queried nodes replied, are dead or overdue
//   NOT_MINE ------------------------------> TAKING --------------------------------------> OWNER
//      ^                                       |  refused: a higher epoch is known             |
//      '---------------------------------------+-----------------------------------------------'
//                     promised to another node; was suspended; job deleted; has no links
//
// The candidate (the node that wants the job) sends TAKEOVER, with an epoch above all known ones, to the
// replicas in its view, the previous owner, and the nodes that run attempts for that owner. Before replying,
// a node writes that epoch to disk (its "promise") and abandons every attempt that it is not running; from
// then on it refuses epochs that are not higher. The candidate waits until each node replies, is
// declared dead or is overdue. A refused candidate retries within 1 s if it still ranks first. A node with a
// failed disk still replies, including all records that it could not store, and owns nothing until restarted.
//
// TAKEOVER states up to what time the candidate knows the due times to be handled, and which of them are
// "open": claimed, but without a final outcome. The reply carries all records of the due times that either
// node considers open, of unexpired run requests, and of recent events that the candidate does not list. The
// previous owner (or every node, if that owner is dead) adds the last minute of finished runs that the
// candidate lacks. Older history follows through replication/anti_entropy.h, so the size of a reply does not
// depend on it. One message covers many jobs, so a membership change costs few messages, and a record
// covering many jobs is sent once.
//
// A reply may reveal an open due time whose result is known only to another node, which was offline at the
// time or was not asked about it. In that case the takeover is repeated with all open due times listed. Open
// due times discovered later, during anti-entropy, are left alone until the owner has repeated the takeover
// in the same way.
//
// A node that answers probes but not the request is "overdue" after TAKEOVER_WAIT_MS. The takeover then
// completes as if that node were dead, so its unfinished attempts may run twice. The event log and `status`
// name it, and the new owner keeps asking it. A node that cannot work gives up its own jobs by announcing a
// stall (membership/stall.h); no node demotes another.
//
// A node that comes back online may have owned a job or promised it to another owner. It is sent the request
// of the completed takeover, with the same epoch, while the owner carries on. Like a late reply from an
// overdue node, its reply adds to what the owner knows. The owner starts again with a new epoch only if that
// node refuses, has started a due time that is waiting here, or was executing an attempt for the owner.
//
// A candidate may be malicious, so its requests are bounded:
// - Only a job and incarnation in the table can be taken over, and per-node jobs never. A request that
//   arrives before the definition is answered if the definition follows soon.
// - While the previous owner is alive, the candidate must also rank first in the receiver's view. Views
//   differ briefly, so other eligible nodes are tolerated for TAKEOVER_EARLY_MS, and then not again for
//   TAKEOVER_EARLY_AGAIN_MS. The owner replies with its own, lower epoch, which tells them to keep waiting.
//   Other nodes do not reply.
// - An epoch may exceed the highest known by at most TAKEOVER_LEAP_MAX. That equals 194 days at one takeover
//   per second, and a node offline for longer is forgotten (gossip/members.h), so an honest node never needs
//   more. If a malicious node has inflated the epoch, the candidate is told the receiver's epoch and raises
//   it in steps.
//
// Model-checked: shared rules 6-8, with three nodes, crashes, partitions and lost messages.
#ifndef NODE_CORE_SCHEDULING_OWNERSHIP_TAKEOVER_H
#define NODE_CORE_SCHEDULING_OWNERSHIP_TAKEOVER_H

#include "crdt/avl_tree.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/peer/message.h"
#include "proto/record/ledger_records.h"

struct job;
struct job_takeover_peer;
struct attempts_row;

enum {
    TAKEOVER_RESEND_MS = 1000,    // interval for resending an unanswered request
    TAKEOVER_WAIT_MS = 15 * 1000, // a peer that sends no reply for this long is overdue
    // Used instead if the peer is stalled or already overdue for another job, or if this node has no links
    TAKEOVER_WAIT_SHORT_MS = 5000,
    // The same for a peer that announces that it has no links: long enough to find a path if it has them
    // again
    TAKEOVER_WAIT_NO_LINKS_MS = 2000,
    TAKEOVER_SILENT_TRIES =
        60, // unanswered requests after which even a peer that is busy replying is overdue
    TAKEOVER_OVERDUE_RESEND_MS = 3000, // interval for resending a request to an overdue peer
    TAKEOVER_BATCH_MS = 100,           // how long requests wait to be batched with others
    // Maximum number of jobs for which one peer may have unanswered takeover requests
    TAKEOVER_UNANSWERED_MAX = BOUND(4096, 4),
    // Maximum repeats of a takeover because the replies revealed claimed due times without an outcome
    TAKEOVER_ROUND_MAX = 4,
    // Maximum age of the finished runs whose records are sent in a takeover reply
    TAKEOVER_HISTORY_MS = 15 * 60 * 1000,
    TAKEOVER_HISTORY_SIZE_MAX = BOUND(1024 * 1024, 4096),
    // Max bytes of records per reply; jobs that do not fit are requested again, except for the first
    TAKEOVER_ANSWER_SIZE_MAX = BOUND(2 * 1024 * 1024, 8192),
    TAKEOVER_TASK_SIZE = 4096, // further bytes per page and node of the fleet, for the tasks of a rollout
    // A reply is taken to be under way for as long as its records need at this rate, but no longer than the
    // maximum. A repeated request is not answered again in that time.
    TAKEOVER_TRANSIT_BYTES_PER_MS = 16,
    TAKEOVER_TRANSIT_MS_MAX = 10 * 1000,
    TAKEOVER_LEAP_MAX = 1 << 24,
    TAKEOVER_CLAIM_LEAP_MAX = 1 << 10, // how far a claim may raise the highest known epoch
    TAKEOVER_EARLY_MS = 10 * 1000,
    TAKEOVER_EARLY_AGAIN_MS = 5 * 60 * 1000,
    TAKEOVER_EARLY_COUNT_MAX = BOUND(16, 2),
    TAKEOVER_WAITING_COUNT_MAX = BOUND(1024, 4), // maximum deferred requests in total
    TAKEOVER_WAITING_PEER_MAX = BOUND(256, 2),   // maximum deferred requests per peer
    // A takeover request is deferred if this node cannot accept it yet. Up to this many deferred requests are
    // rechecked on each membership change. If there are more, they are rechecked only once per second.
    TAKEOVER_WAITING_FEW = BOUND(64, 1),
};

enum takeover_repeat { TAKEOVER_REPEAT_NONE, TAKEOVER_REPEAT_RETURN, TAKEOVER_REPEAT_RECORDS };

struct takeover_item { // one job in a reply
    struct message_takeover_job request;
    struct node_id previous_owner;
    bool is_omitted; // The job did not fit into the takeover reply; the requesting node will ask again
};

struct takeover_query { // a disk query that fetches records for this node's reply to a takeover request
    size_t item;
    enum effect_query_kind kind; // this and the next four as in struct effect_query
    struct hash cause;
    int64_t since_ms, until_ms;
    uint32_t limit;
    bool is_history;  // the query reads finished runs, which may be left out of the reply
    bool skips_tasks; // the result of a fan-out run stands for its tasks
};

// The order in which records are sent, as bytes. Claims go first, because a skip record closes only the due
// times that the candidate has heard of.
struct takeover_key {
    uint8_t is_outcome;
    struct hash id;
};

struct takeover_record {   // a record to include in a reply
    struct tree_node node; // must be the first member
    struct takeover_key key;
    struct buffer envelope; // owned
};

// This node's reply to one TAKEOVER message, kept until it has had time to arrive
struct takeover_answer {
    struct node_id to;
    struct takeover_item *items; // owned
    size_t item_count;
    struct takeover_query *queries; // owned
    size_t query_count, query_capacity;
    size_t unfinished; // number of queries still running
    // The first job's records are read in pages if they are too many to hold at once. `records` has those
    // from `page_start` on, and before `page_end` if another page follows.
    struct tree records; // owned; in descending order
    struct takeover_key page_start, page_end;
    bool has_next_page;
    size_t history_size;            // of the finished runs that were read for this page
    size_t records_size, sent_size; // over all pages so far
    size_t sent_count;              // of `records`, which a large reply sends in parts
    // Id of the disk write that stores the epochs acknowledged in this reply. The reply is sent only after
    // that write.
    uint64_t ticket;
    // The id of the link that carries the reply or its parts, and once all is sent, the monotonic time by
    // which it should have arrived. Both are 0 before.
    uint64_t link, arrival_ms;
};

// The highest epoch that this node acknowledged for a job, read from disk and kept here until the job appears
// in the job table
struct takeover_promise {
    char job[NAME_JOB_SIZE]; // must be the first member
    uint64_t incarnation;
    struct ledger_epoch epoch;
};

// A peer's takeover request that this node defers until the job's definition or a membership update arrives
struct takeover_waiting {
    struct node_id from;
    struct message_takeover_job request;
    // Monotonic time at which the request is dropped, because its sender will have repeated it
    uint64_t until_ms;
    bool has_job; // the definition of the requested job incarnation has arrived
};

struct takeovers {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger *ledger;
    struct runs *runs;
    struct schedule *schedule;
    struct takeover_promise *promises; // owned; sorted by job
    size_t promise_count, promise_capacity;
    struct takeover_waiting *waiting; // owned; in order of arrival
    size_t waiting_count, waiting_capacity;
    bool has_arrivals; // the job definition that some deferred request was waiting for has arrived
    // Value of the membership change counter when all deferred requests were last checked
    uint64_t checked_changes;
    struct takeover_answer **answers; // owned
    size_t count, capacity;
    uint32_t *unsent; // owned; indexes of the jobs with unsent requests
    size_t unsent_count, unsent_capacity;
    bool is_urgent; // some job in `unsent` has had an owner before
    // Monotonic time by which the batched takeover requests are sent, even if more jobs might still be added
    uint64_t flush_ms;
    // Monotonic time until which no more takeover requests are sent because too many are unanswered, or 0
    uint64_t resume_ms;
    struct timeout resume_timer;
    struct timeout waiting_timer; // runs while requests of peers are deferred
};

void takeovers_deinit(struct takeovers *takeovers);

// --- candidate side (takeover.c) ---

// Starts a takeover of a job for which this node ranks first, querying all nodes that may know more about the
// job.
void takeover_start(struct takeovers *takeovers, struct job *job);
void takeover_flush(struct takeovers *takeovers); // sends queued requests; called after every step
// Completes the takeover if every queried node has replied, is dead or is overdue. Call when the membership
// view changes.
void takeover_check(struct takeovers *takeovers, struct job *job);
disk_row_callback takeover_on_mark; // this and the next are for `jobs.low_water_read`
disk_done_callback takeover_on_mark_read;
// Gives up ownership of the job, or stops taking it over. The job's attempts that have not started on this
// node are abandoned permanently.
void takeover_drop(struct takeovers *takeovers, struct job *job);
// Gives up ownership of the job and takes it over again
void takeover_repeat(struct takeovers *takeovers, struct job *job);
// Clears the stored reason for repeating this node's takeover of the job. Called when this node has
// recomputed the job's owner and does not take the job over again.
void takeover_cancel_repeat(struct job *job);
// Gives up ownership of all jobs. This node owns none until it has taken them over again.
void takeover_drop_all(struct takeovers *takeovers);
// Calls takeover_reacquire() for every job that this node owns or is taking over.
void takeover_repeat_all(struct takeovers *takeovers);
// Gives up ownership of the job, and takes it over again if this node should still own it.
void takeover_reacquire(struct takeovers *takeovers, struct job *job);
// Sends the request of this node's current or completed takeover to one more node. An owner remains the owner
// unless that node refuses.
void takeover_ask(struct takeovers *takeovers, struct job *job, const struct node_id *id);
// Resends unanswered requests, retries after a refusal and rechecks ownership. Call at most once per second.
// Returns the monotonic time of the next call, which may have passed, or UINT64_MAX for none.
uint64_t takeover_maintain(struct takeovers *takeovers, struct job *job);
// Handles MESSAGE_TAKEOVER_REPLY. Returns false if it is malformed.
bool takeover_on_reply(struct takeovers *takeovers, const struct node_id *from, struct bytes body);

// --- silent, returning and stalled peers (takeover_wait.c) ---

// Counts one second without a reply from a queried peer, which may make it overdue. Returns true if the
// request should be sent again.
bool takeover_wait_on_silence(struct takeovers *takeovers, struct job *job, struct job_takeover_peer *peer);
void takeover_wait_on_reply(struct takeovers *takeovers, const struct node_id *from); // for any job
// Returns true if another node has started a due time for which an attempt is waiting here. A reply that
// arrives after the takeover has completed can reveal this.
bool takeover_is_overtaken(const struct takeovers *takeovers, const struct job *job);
// Asks a node that came back online or restarted about the jobs that it can have touched (rule 6).
void takeover_on_return(struct takeovers *takeovers, const struct node_id *id);
// Repeats the takeover of the jobs that wait for an attempt on a node that has announced a stall.
void takeover_on_stall(struct takeovers *takeovers, const struct node_id *id);

// --- responder side: requests (takeover_promise.c) ---

// Handles MESSAGE_TAKEOVER. Returns false if it is malformed.
bool takeover_on_request(struct takeovers *takeovers, const struct node_id *from, struct bytes body);
// Answers the deferred takeover requests that have become valid. Checks all of them if `all` is true,
// otherwise only those whose job definition has arrived.
void takeover_answer_waiting(struct takeovers *takeovers, bool all);

// --- responder side: replies (takeover_answer.c) ---

// Starts a reply to node `to` for jobs whose epochs this node has just promised. Takes ownership of `items`.
void takeover_start_reply(struct takeovers *takeovers, const struct node_id *to, struct takeover_item *items,
                          size_t count);
// Returns true if a reply to this request from node `to` is being prepared or is under way.
bool takeover_is_being_answered(const struct takeovers *takeovers, const struct node_id *to,
                                const struct message_takeover_job *request);
// Builds a job's entry in a reply. `promised` is the highest epoch that this node has used or acknowledged.
struct message_promise_job takeover_reply_entry(const struct message_takeover_job *request,
                                                const struct ledger_epoch *promised);
// Sends reply entries in as few messages as possible.
void takeover_send_entries(struct takeovers *takeovers, const struct node_id *to,
                           const struct message_promise_job *jobs, size_t count);
// Sends each of this node's takeover replies that is ready: its disk queries have finished and the epochs
// that it acknowledges are on disk. Called when writes complete or the disk fails.
void takeover_settled(struct takeovers *takeovers);

// --- responder side: the records of a reply (takeover_records.c) ---

// Starts the disk queries for the records that the candidate needs.
void takeover_records_query(struct takeovers *takeovers, struct takeover_answer *answer);
// Sends the candidate the next TAKEOVER_ANSWER_SIZE_MAX bytes of the collected records. Returns false if that
// fails.
bool takeover_records_send(struct takeovers *takeovers, struct takeover_answer *answer);
// Starts the queries for the next page. Call when all collected records are sent.
void takeover_records_next_page(struct takeovers *takeovers, struct takeover_answer *answer);
void takeover_records_free(struct takeover_answer *answer); // may be called more than once

// --- runs without a due time (takeover_events.c) ---

// Fills in `open_causes` and `finished` of a request. Free them with takeover_events_free().
void takeover_events_list(const struct takeovers *takeovers, const struct job *job,
                          struct message_takeover_job *request);
void takeover_events_free(struct message_takeover_job *request);
// Fills two empty buffers with the causes (struct hash) whose records the reply to `request` must carry:
// those with a run that either node takes to be unfinished, and the others.
void takeover_events_select(const struct takeovers *takeovers, const struct job *job,
                            const struct message_takeover_job *request, struct buffer *open,
                            struct buffer *finished);

// --- promises (takeover_saved_state.c) ---

// Stores the highest epoch that this node has used or acknowledged for the job. The epoch must be on disk
// before any peer is told of it, so that a restart cannot make this node accept a lower one.
void takeover_write_promise(struct takeovers *takeovers, const struct job *job);
// Loads from disk, at startup, the highest epoch that this node has used or acknowledged for one job.
void takeover_load(struct takeovers *takeovers, const char *key, struct bytes value);
// Gives a job that has just appeared in the job table the highest acknowledged epoch that was loaded from
// disk for it, if any.
void takeover_restore(struct takeovers *takeovers, struct job *job);
// Deletes from disk the highest acknowledged epoch of a job incarnation that has ended.
void takeover_forget(struct takeovers *takeovers, const struct job *job);
// Returns true if `candidate` may take over the job now, in this node's view. A candidate that does not rank
// first is allowed only a limited number of takeovers, which this function counts.
bool takeover_is_allowed(struct takeovers *takeovers, struct job *job, const struct node_id *candidate);
// Raises the highest epoch that this node knows for the job to one seen in a claim, if it is plausible. A
// claim alone cannot displace a live owner in favour of a node that does not rank first.
void takeover_note_epoch(struct takeovers *takeovers, struct job *job, const struct ledger_epoch *epoch);
// Withdraws this node's acknowledgement of takeovers by nodes that have been expelled. Called when the
// authority log or the directory has changed.
void takeover_recheck(struct takeovers *takeovers);

// --- due times without a final outcome (takeover.c) ---

// Lists the job's due times that are claimed but have no final outcome, as time ranges of close, consecutive
// due times. Returns the number of ranges. If they do not all fit, the last range is extended to cover the
// rest.
size_t takeover_find_open(const struct takeovers *takeovers, const struct job *job,
                          struct message_range out[MESSAGE_RANGE_MAX]);
// Returns true if the due time has no final outcome: it is claimed without a result, is running here, or may
// still be retried.
bool takeover_is_unsettled(const struct takeovers *takeovers, const struct job *job,
                           const struct attempts_row *due);
// Returns true if the job has such an occurrence that the current epoch has not asked about.
bool takeover_has_new_open(const struct takeovers *takeovers, const struct job *job);
// Returns true if an executor has declined an attempt (placement_is_declined()).
bool takeover_has_declined(const struct takeovers *takeovers, const struct job *job);
bool takeover_is_running_here(const struct takeovers *takeovers, const struct attempts_row *due);

#endif
