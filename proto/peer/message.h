// message.h - the messages that two nodes exchange over a link.
//
// The type is the type byte of the stream frame (proto/transport/encrypted_stream.h). Bodies are little
// endian; texts and blobs are prefixed with their length, lists with their count. Every count and size is
// checked against the body (at most LIMIT_STREAM_FRAME_SIZE_MAX) before memory is allocated. Views point into
// the body. Decoders return 0 or MESSAGE_MALFORMED; a malformed message closes the link.
//
// The protocol can be extended in two ways:
//  - A new field is appended to the body. Decoders ignore trailing bytes. (PROBE, RECONCILE, RELAY, CLONE,
//    MEMBERS and DISPATCH end with a payload of another format, which is extended by that format's rules.)
//  - A new request gets a new type. A node that does not know the type replies with MESSAGE_UNSUPPORTED and
//    keeps the link open.
#ifndef PROTO_PEER_MESSAGE_H
#define PROTO_PEER_MESSAGE_H

#include "proto/base/arena.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/base/name_validation.h"
#include "proto/peer/run_filter.h"
#include "proto/record/health_summary.h"
#include "proto/record/ledger_records.h"

enum message_type {
    // Signed records of the authority log, node directory or job table, sent unasked or in reply to a request
    MESSAGE_RECORDS = 1,
    MESSAGE_WANT,      // requests records by id
    MESSAGE_AUTHORITY, // requests the authority log from an entry number on
    // One step of finding the differences between two nodes' record sets: a topic byte, then the step's data
    MESSAGE_RECONCILE,
    MESSAGE_STORE,    // signed run history records (kinds 0x40-0x45) for the receiver to store
    MESSAGE_STORED,   // ids of the run history records that the sender has now stored on disk
    MESSAGE_OFFER,    // ids of ledger records that the receiver should have; answered by MESSAGE_MISSING
    MESSAGE_MISSING,  // reply to MESSAGE_OFFER: the offered ids that the replying node lacks, possibly none
    MESSAGE_TAKEOVER, // announces that the sender is taking over jobs, each with a higher ownership epoch
    // Reply to MESSAGE_TAKEOVER: what the sender knows about each job, or a refusal that names a higher epoch
    MESSAGE_TAKEOVER_REPLY,
    MESSAGE_UNSUPPORTED, // reply to a message of an unknown type; never answered itself
    MESSAGE_REPLY,       // reply to any MESSAGE_QUERY_*
    MESSAGE_PROBE,       // a gossip packet, sent over the link because UDP failed
    // Results of single runs. The receiver keeps them in memory only, until a record arrives that combines
    // several of them.
    MESSAGE_PROVISIONAL,
    MESSAGE_COMPARE,  // digests of the run history of jobs that the receiver also stores
    MESSAGE_COMPARED, // reply to MESSAGE_COMPARE: the jobs whose run history differs between the two nodes
    MESSAGE_RELAY,    // data of a link that is relayed through a third node
    // Lets two machines that have the same node key detect each other. Body: u8 (1 for a query, 0 for a
    // reply) | the sender's signed alive record.
    MESSAGE_CLONE,
    // List of members; each entry is: u16 record size | u16 ms since last contact, or 0xffff if never | alive
    // record
    MESSAGE_MEMBERS,
    MESSAGE_DISPATCH, // sent between a job's owner and another node that is to run one attempt of the job
    // All permits (rights to run a job) of a concurrency group that the sender holds or wants
    // (proto/peer/permit_list_message.h)
    MESSAGE_PERMITS,
    MESSAGE_PERMITTED, // reply to MESSAGE_PERMITS from the node that grants the group's permits
    MESSAGE_HEALTH,    // health of the sender's jobs, from which the receiver decides on alerts
    // Requests MESSAGE_HEALTH for the jobs that it lists; has the same layout as MESSAGE_HEALTH
    MESSAGE_HEALTH_WANT,
    MESSAGE_WATCH,        // starts, renews or ends a subscription to the receiver's runs
    MESSAGE_WATCH_EVENTS, // list of encoded control replies (proto/local/control_protocol.h) for a subscriber
    // Requests MESSAGE_MEMBERS. Body: u8 (1 if sent in response to the peer's own request) | u16 count | u64
    // fingerprint of each member record that the sender already has.
    MESSAGE_MEMBERS_WANT,
    MESSAGE_PATH, // checks a link, or whether a node can be dialled. Body: u8 (enum message_path_kind)
    MESSAGE_ECHO, // tests whether links work at all. Body: u8 (1 for a request, 0 for a reply).
    // The records that MESSAGE_MISSING asked for, in the layout of MESSAGE_STORE. An empty list ends the
    // batch.
    MESSAGE_CATCH_UP,
    // The types named MESSAGE_QUERY_* are queries (struct message_query). The receiver answers the first six
    // from its database (enum effect_query_kind).
    MESSAGE_QUERY_RUNS,
    MESSAGE_QUERY_RUN,
    MESSAGE_QUERY_DUE,
    MESSAGE_QUERY_OUTPUT,
    MESSAGE_QUERY_EVENT_LOG,
    // With a zero cause, this is a barrier: the reply confirms that the records sent before it are stored.
    MESSAGE_QUERY_CAUSE,
    MESSAGE_QUERY_STATUS,    // asks for the last outcome of each job that the receiver owns
    MESSAGE_QUERY_QUEUE,     // asks for the receiver's running and waiting runs
    MESSAGE_QUERY_PREFLIGHT, // asks what would prevent a job from starting on the receiver
    MESSAGE_QUERY_METRICS,   // requests one page of the receiver's metrics
    MESSAGE_QUERY_COUNTS,    // asks how many runs of the listed jobs had each outcome
    MESSAGE_CAUSE_CHANGED,   // the answer to a query that subscribes has changed. Body: its topic.
    // A third node's updates for a subscriber. Body: that node's id | the body of its MESSAGE_WATCH_EVENTS.
    MESSAGE_WATCH_FORWARDED,
    // Votes for at-most-once jobs (proto/peer/vote_messages.h): three requests, each followed by its reply
    MESSAGE_VOTE_WANT,
    MESSAGE_VOTE,
    MESSAGE_SEAL_WANT,
    MESSAGE_SEAL,
    MESSAGE_VOTE_COPY_WANT,
    MESSAGE_VOTE_COPY,
    MESSAGE_LIVE_RUN, // since 1.1 (proto/peer/live_run_message.h)
    MESSAGE_VIEW,     // since 1.1 (proto/peer/view_message.h)
    MESSAGE_ROSTER,   // since 1.1 (proto/peer/roster_message.h)
    // Since 1.1. Body: the id of an attached worker | the body of its MESSAGE_HEALTH.
    MESSAGE_HEALTH_FORWARDED,
    MESSAGE_INBOX,      // since 1.1 (proto/peer/inbox_message.h)
    MESSAGE_CHUNK_WANT, // since 1.1, like its reply (proto/peer/chunk_message.h)
    MESSAGE_CHUNK,
    MESSAGE_CHUNK_MAP,
    MESSAGE_AUDIT_WANT, // this and the next: node/ledger/audit_entry.h
    MESSAGE_AUDIT,
    MESSAGE_MEMBER_CHANGE, // since 1.1 (proto/peer/member_change_message.h)
    MESSAGE_ROLLOUT,       // since 1.2 (proto/peer/rollout_message.h)
    MESSAGE_AUDIT_UPLOAD,  // since 1.2, like its reply (proto/peer/audit_message.h)
    MESSAGE_AUDIT_RECEIPT,
    MESSAGE_TYPE_COUNT,
};

bool message_is_known(uint8_t type);
bool message_is_query(uint8_t type);

enum {
    MESSAGE_MALFORMED = 1,
    MESSAGE_LIST_MAX = 1024,
    MESSAGE_OFFLINE_MAX = 16,
    MESSAGE_REFERRAL_MAX = 64,
    MESSAGE_WATCHED_MAX = 64,
    MESSAGE_RANGE_MAX = 16,
    MESSAGE_OPEN_CAUSE_MAX = 256,
    MESSAGE_FINISHED_MAX = 2048,
};

struct message_list { // ids or envelopes
    struct bytes *items;
    size_t count;
};

// Decodes a list of byte strings, the body of MESSAGE_RECORDS, MESSAGE_STORE, MESSAGE_PROVISIONAL and
// MESSAGE_WATCH_EVENTS.
int message_list_decode(struct bytes body, struct arena *arena, struct message_list *ret) WARN_UNUSED;
// Encodes as many items as fit in one message, at least one, and returns their number.
size_t message_list_encode(const struct bytes *items, size_t count, struct buffer *out);
// These add an item to the encoded list in `list`, which starts as an empty buffer. They return false and
// change nothing if the list would exceed `size_max` bytes or MESSAGE_LIST_MAX items.
bool message_list_append(struct buffer *list, struct bytes item, size_t size_max);
bool message_list_prepend(struct buffer *list, struct bytes item, size_t size_max);
// Decodes a list of at most MESSAGE_LIST_MAX record ids, the body of MESSAGE_WANT and MESSAGE_STORED.
// *ret_ids points into the body.
int message_ids_decode(struct bytes body, const struct hash **ret_ids, size_t *ret_count) WARN_UNUSED;
void message_ids_encode(const struct hash *ids, size_t count, struct buffer *out);

// The body of MESSAGE_UNSUPPORTED is the rejected message's type and the first 8 bytes of its body, padded
// with zeroes. In a query those bytes are its number, so the requester can stop waiting for the reply.
struct message_unsupported {
    uint8_t type;
    uint64_t number;
};
int message_unsupported_decode(struct bytes body, struct message_unsupported *ret) WARN_UNUSED;
void message_unsupported_encode(uint8_t type, struct bytes rejected_body, struct buffer *out);

struct message_watch {
    uint32_t lease_ms; // how long the subscription lasts; 0 ends it
    // Further nodes whose updates the receiver is to forward; a view into the body
    const struct node_id *nodes;
    size_t node_count; // at most MESSAGE_WATCHED_MAX
};
int message_watch_decode(struct bytes body, struct message_watch *ret) WARN_UNUSED;
void message_watch_encode(const struct message_watch *watch, struct buffer *out);

enum {
    // Size of the digests with which two nodes compare run history. Eight bytes suffice: records are hashed
    // in groups by age, so a forged collision hides a difference only until the records grow older and change
    // groups.
    MESSAGE_DIGEST_SIZE = 8,
    MESSAGE_WINDOW_COUNT = 8,
    // Two nodes compare a job's run history in groups of records by age, called windows. This is the age
    // limit of the first window; each later limit is four times larger, and the last window has none.
    MESSAGE_WINDOW_MS = 16 * 1024,
};

// Digests of a job's ledger records, bucketed by age, because most differences between nodes are recent.
struct message_windows {
    int64_t from_ms;    // records with earlier due times are ignored
    int64_t omitted_ms; // as in message_compare_job; not sent in MESSAGE_COMPARED
    // For each age group, the digest of its sorted record ids, or zero if it has no records
    uint8_t digests[MESSAGE_WINDOW_COUNT][MESSAGE_DIGEST_SIZE];
};

// Returns the index of the age group (window) to which a run history record for time `at_ms` belongs. Ages
// are measured back from `moment_ms`.
unsigned message_window(int64_t moment_ms, int64_t at_ms);
void message_digest(struct bytes ids, uint8_t out[MESSAGE_DIGEST_SIZE]);

struct message_compare_job {
    char job[NAME_JOB_SIZE];
    int64_t from_ms;
    // The newest due time that had records which the requester will never offer, or 0 if there is none
    int64_t omitted_ms;
    uint8_t digest[MESSAGE_DIGEST_SIZE]; // one digest over the job's ledger records of all ages
    uint16_t index;                      // the requester's index for this job
};

struct message_compare {
    uint64_t number; // request number, chosen by the requester
    // Time from which the ages of records are measured, so that both nodes group them alike even if their
    // clocks differ
    int64_t moment_ms;
    struct message_compare_job *jobs; // in the arena; at most LIMIT_COMPARED_JOB_COUNT_MAX
    size_t count;
};
int message_compare_decode(struct bytes body, struct arena *arena, struct message_compare *ret) WARN_UNUSED;
void message_compare_encode(const struct message_compare *compare, struct buffer *out);

struct message_compared_job {
    uint16_t index;
    // The replying node's digests. Their from_ms is later than requested if that node has pruned older
    // records.
    struct message_windows windows;
};

struct message_compared {
    uint64_t number; // number of the request
    struct message_compared_job differing[LIMIT_COMPARED_JOB_COUNT_MAX];
    size_t count;
};
int message_compared_decode(struct bytes body, struct message_compared *ret) WARN_UNUSED;
void message_compared_encode(const struct message_compared *compared, struct buffer *out);

enum message_path_kind { // unknown kinds are ignored
    MESSAGE_PATH_NOTHING,
    MESSAGE_PATH_PING,
    MESSAGE_PATH_PONG, // sent on the same link as the ping
    MESSAGE_PATH_TEST, // asks the receiver to dial the sender and to report one of the next two
    MESSAGE_PATH_PASSED,
    MESSAGE_PATH_FAILED,
};

// An encrypted datagram that consists of this byte asks the receiver to dial the sender. No gossip packet is
// that short or starts with it.
enum { MESSAGE_DIAL_BACK_DATAGRAM = 0xff };

enum { MESSAGE_RELAY_SIZE_MAX = LIMIT_STREAM_FRAME_SIZE_MAX - 2 * NODE_ID_SIZE - 10 };

enum message_relay_kind { MESSAGE_RELAY_DATA, MESSAGE_RELAY_OPEN, MESSAGE_RELAY_CLOSE };

struct message_relay {
    struct node_id to, from;
    uint64_t channel; // id of the relayed link, chosen by its initiator
    bool is_caller;   // `from` is the node that opened the link
    enum message_relay_kind kind;
    struct bytes bytes; // view into the body; at most MESSAGE_RELAY_SIZE_MAX
};
int message_relay_decode(struct bytes body, struct message_relay *ret) WARN_UNUSED;
void message_relay_encode(const struct message_relay *relay, struct buffer *out);

struct message_offer {      // body of MESSAGE_OFFER and MESSAGE_MISSING
    uint64_t number;        // offer number, chosen by the offering node
    const struct hash *ids; // views into the body; at most MESSAGE_LIST_MAX
    size_t count;
};
int message_offer_decode(struct bytes body, struct message_offer *ret) WARN_UNUSED;
void message_offer_encode(const struct message_offer *offer, struct buffer *out);

struct message_range { // an inclusive range of due times
    int64_t first_ms, last_ms;
};

struct message_takeover_job {
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    uint64_t epoch_number; // the new ownership epoch: a number that increases with each takeover of the job
    // The sender knows the outcome of every due time up to this one, except those in the `open` ranges
    int64_t decided_ms;
    size_t open_count;
    struct message_range open[MESSAGE_RANGE_MAX]; // due times whose outcome the sender does not know
    // Runs that were started by an event or a request have no due time. `open_causes` has the causes
    // (HASH_SIZE bytes each) of those whose outcome the sender does not know, and `finished` has a tag (8
    // bytes) for each recent one whose outcome it knows (node/core/scheduling/ownership/takeover_events.c).
    // Views into the body.
    struct bytes open_causes, finished;
};

struct message_takeover {
    struct message_takeover_job *jobs; // in the arena
    size_t count;
};
int message_takeover_decode(struct bytes body, struct arena *arena, struct message_takeover *ret) WARN_UNUSED;
// Encodes as many jobs as fit in one message, at least one, and returns their number.
size_t message_takeover_encode(const struct message_takeover_job *jobs, size_t count, struct buffer *out);

struct message_cursor {
    uint64_t schedule_version;
    uint16_t trigger;
    int64_t decided_ms;
    int64_t claimed_ms, local_ms; // as in struct ledger_cursor
};

#define MESSAGE_AGE_NONE UINT64_MAX

struct message_evidence {    // how complete the sender's records of a job are (node/core/jobs/job/evidence.h)
    uint64_t horizon_age_ms; // runs longer ago than this may be unknown to the sender; or MESSAGE_AGE_NONE
    uint64_t lost_age_ms;    // time since its last contact with a node that is offline; or MESSAGE_AGE_NONE
};

enum { MESSAGE_OPEN_MAX = 2 * LIMIT_TRIGGER_COUNT_MAX };

struct message_open { // due times that the sender passed over because they may have run on another node
    uint64_t schedule_version;
    uint16_t trigger;
    struct message_range due;
};

// A node's answer about one job in MESSAGE_TAKEOVER_REPLY: it either accepts the requester as the job's new
// owner or refuses.
struct message_promise_job {
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    uint64_t request_epoch; // epoch number of the request being answered
    // Highest ownership epoch that the sender has accepted; if it is above request_epoch, the takeover is
    // refused
    uint64_t epoch_number;
    struct node_id epoch_node;
    // The job's latest earlier owner that the replying node knows of, or zero if none
    struct node_id previous_owner;
    // For each trigger on which the replying node is ahead of the requester, the time up to which its due
    // times have been handled; in the arena
    struct message_cursor *cursors;
    size_t cursor_count;
    const struct run_id *running; // in the arena; attempts that the sender is running now
    size_t running_count;
    struct message_evidence evidence;
    struct message_open *open; // in the arena
    size_t open_count;
    // The sender's low-water mark (node/core/jobs/job/low_water_mark.h), or 0. The marks follow the list of
    // jobs, where 1.0.0 ignores them, and are left out if all are 0.
    int64_t low_water_ms;
    int64_t gap_ms; // follows each mark: the end of the sender's gap if it was the owner, or 0
};

struct message_promise {
    struct message_promise_job *jobs; // in the arena
    size_t count;
};
int message_promise_decode(struct bytes body, struct arena *arena, struct message_promise *ret) WARN_UNUSED;
size_t message_promise_encode(const struct message_promise_job *jobs, size_t count, struct buffer *out);

enum message_dispatch_kind {
    // The job's owner asks whether the receiver could start the run now; the run is not yet assigned to it.
    MESSAGE_DISPATCH_OFFER = 1,
    MESSAGE_DISPATCH_ACCEPT,
    MESSAGE_DISPATCH_FULL,
    // The job's owner has assigned the run to the receiver and replicated that decision. The owner repeats
    // this message until the run ends.
    MESSAGE_DISPATCH_START,
    MESSAGE_DISPATCH_CANCEL, // like MESSAGE_DISPATCH_START, but tells the executing node to cancel the run
    // The node asked to run the attempt refuses, because the requester no longer owns the job, or because the
    // node has restarted since the run was assigned to it.
    MESSAGE_DISPATCH_REFUSED,
    // The run lacks votes, and will not start until the owner repeats MESSAGE_DISPATCH_START.
    MESSAGE_DISPATCH_DEFERRED,
    // From the executor to the replicas: the command started at `since_ms`.
    MESSAGE_DISPATCH_STARTED,
    // The job's owner asks whether the run's conditions hold on the receiver, which sends one of the next
    // two.
    MESSAGE_DISPATCH_PROBE,
    MESSAGE_DISPATCH_HOLDS,
    MESSAGE_DISPATCH_FAILS,
};

struct message_dispatch {
    enum message_dispatch_kind kind;
    // The job's owner has already sent this message several times, so the receiver must decide now instead of
    // waiting for records that it lacks
    bool is_overdue;
    int64_t since_ms;          // wall time since which the run has been ready to start
    struct ledger_claim claim; // the assignment of the run to a node, for a single due time
    uint32_t number;           // counts the owner's messages about this claim from 0; a reply repeats it
};
int message_dispatch_decode(struct bytes body, struct message_dispatch *ret) WARN_UNUSED;
void message_dispatch_encode(const struct message_dispatch *dispatch, struct buffer *out);

// A query to another node. Each field's comment starts with the query types that use it; "history" means the
// six queries that are answered from the database.
struct message_query {
    enum message_type type;  // MESSAGE_QUERY_*; sent as the frame's type, not in the body
    uint64_t number;         // chosen by the requester and repeated in each reply
    char job[NAME_JOB_SIZE]; // all queries except METRICS: the job to report on, or "" for all jobs
    uint32_t limit;          // history and QUEUE queries: maximum number of rows to return
    bool failed;             // history and STATUS queries: return only failures
    // This and the following fields belong to queries of the run history, and mean the same as in struct
    // effect_query.
    char run_prefix[2 * RUN_ID_SIZE + 1];
    struct run_id run;
    struct hash cause;
    struct node_id target; // since 1.1, for DUE and CAUSE; an older node sends all tasks
    uint32_t first_segment;
    int64_t since_ms, until_ms;
    uint64_t known_digest;         // since 1.1
    struct run_filter filter;      // since 1.1; a node that does not know it sends records instead
    struct chain_filter chain;     // since 1.2, in a CAUSE query whose `cause` is the chain's topic
    bool subscribes;               // since 1.2: the next change is to be reported by MESSAGE_CAUSE_CHANGED
    struct hash definition;        // in a PREFLIGHT query: record id of the job definition to check
    bool wants_jobs;               // in a METRICS query: also return the metrics of each job
    char after_job[NAME_JOB_SIZE]; // in a METRICS query: start after this job; "" for the first page
    struct bytes jobs; // in a COUNTS query: job names, each followed by a NUL; a view into the body
};
// Decodes the body of a query. `type` must be one of MESSAGE_QUERY_*.
int message_query_decode(enum message_type type, struct bytes body, struct message_query *ret) WARN_UNUSED;
void message_query_encode(const struct message_query *query, struct buffer *out);

struct message_log_entry {
    char job[NAME_JOB_SIZE];
    struct hash occurrence;
    uint64_t stamp;
    struct node_id node;
    const char *what;
};

struct message_health { // one node's view of a job (node/core/scheduling/alerts/health_check.h)
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    struct health_summary summary;
    // In a reply to a status query or from an attached worker, why the job cannot run or is overdue;
    // otherwise "". In the arena.
    const char *problem;
};
struct message_health_list {
    struct message_health *items; // in the arena
    size_t count;
};
int message_health_decode(struct bytes body, struct arena *arena,
                          struct message_health_list *ret) WARN_UNUSED;
// Encodes as many items as fit in one message, at least one, and returns their number.
size_t message_health_encode(const struct message_health *items, size_t count, struct buffer *out);
// The next two are for MESSAGE_HEALTH_FORWARDED.
int message_forwarded_health_decode(struct bytes body, struct arena *arena, struct node_id *ret_worker,
                                    struct message_health_list *ret) WARN_UNUSED;
void message_forwarded_health_encode(const struct node_id *worker, const struct message_health *report,
                                     struct buffer *out);

// One page of a node's metrics. A page with neither `metrics` nor `last_job` means "not ready, retry later".
struct message_metrics {
    struct message_health_list jobs;
    // What the node knows of the jobs on attached workers (node/core/scheduling/alerts/worker_health.h).
    // Since 1.1; sent as the reply's `latest`.
    struct message_health_list workers;
    char last_job[NAME_JOB_SIZE]; // the next page starts after this job
    // The node's own metrics, on the last page only: an encoded CONTROL_REPLY_METRICS
    struct bytes metrics;
};

enum message_overload {     // flags for what a node has lacked lately
    MESSAGE_LACKS_TIME = 1, // to admit its callers
    MESSAGE_LACKS_SOCKETS = 2,
    MESSAGE_LACKS_POLICY = 4, // a valid one, so it starts no job
};

// A reply to a query. The sections that do not belong to the query's type are empty.
struct message_reply {
    uint64_t number;
    bool done;                             // this is the last reply to the query
    struct message_list envelopes;         // signed ledger records
    struct message_log_entry *log_entries; // in the arena
    size_t log_entry_count;
    const struct run_id *live; // runs in progress on the replying node; set only in the last reply
    const int64_t *live_started_ms;
    size_t live_count;
    struct message_health *latest; // in the arena
    size_t latest_count;
    const struct node_id *offline; // unreachable nodes that may hold more records; set only in the last reply
    size_t offline_count;
    // For a QUEUE query: encoded control replies, one for the node's queue and then one per entry
    struct message_list queue;
    const char *preflight_problem;  // for a PREFLIGHT query: why the job could not start, or ""; in the arena
    struct message_metrics metrics; // for a METRICS query: the requested page
    struct bytes history_end;       // where the node's history ends (node/ledger/history_end.h), or empty
    // Online nodes that may know more about the job (node/core/requests/query/query_targets.h); only in the
    // last reply
    const struct node_id *referrals;
    size_t referral_count;
    bool refers_to_all;
    // For a COUNTS query: an encoded CONTROL_REPLY_TALLY. For a seek: its answer. With `envelopes`: the
    // claims that match the query, in order, each as u16 index of the envelope and u16 index within it; if
    // empty, all. For a STATUS query about one job: the struct stream_activity of its stream, or empty.
    struct bytes counts;
    uint8_t overload; // since 1.1, in the last reply to a STATUS query: enum message_overload
};
int message_reply_decode(struct bytes body, struct arena *arena, struct message_reply *ret) WARN_UNUSED;
void message_reply_encode(const struct message_reply *reply, struct buffer *out);

#endif
