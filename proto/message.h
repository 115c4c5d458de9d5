// message.h - the messages that two nodes exchange over a link.
//
// The type is the type byte of the stream frame (proto/stream.h). Bodies are little endian; texts and blobs
// are prefixed with their length, lists with their count. Every count and size is checked against the body
// (at most LIMIT_STREAM_FRAME_SIZE_MAX) before memory is allocated. Views point into the body. Decoders
// return 0 or MESSAGE_MALFORMED; a malformed message closes the link.
//
// The protocol can be extended in two ways:
//  - A new field is appended to the body. Decoders ignore trailing bytes. (PROBE, RECONCILE, DETOUR, TWIN,
//    MEMBERS and TELL end with a payload of another format, which is extended by that format's rules.)
//  - A new request gets a new type. A node that does not know the type replies with MESSAGE_UNSUPPORTED and
//    keeps the link open.
#ifndef PROTO_MESSAGE_H
#define PROTO_MESSAGE_H

#include "proto/arena.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/limits.h"
#include "proto/name.h"

enum message_type {
    MESSAGE_RECORDS = 1, // envelopes of kinds 02-23, news or asked for
    MESSAGE_WANT,        // record ids: send me these
    MESSAGE_AUTHORITY,   // send me your authority log from this number on
    MESSAGE_RECONCILE,   // one step of range reconciliation: topic, bytes
    MESSAGE_KEEP,        // ledger envelopes (kinds 40-45) for you to keep
    MESSAGE_KEPT,        // their ids: durable here
    MESSAGE_OFFER,       // ids of ledger records you should have: answer with MESSAGE_LACK
    MESSAGE_LACK,        // those of them that are not here; none: all are
    MESSAGE_TAKE,        // I take these jobs under these epochs
    MESSAGE_TAKEN,       // what I know of some of them; or: a higher epoch is known
    MESSAGE_UNSUPPORTED, // reply to a message of an unknown type; never answered itself
    MESSAGE_TOLD,        // reply to any MESSAGE_QUERY_*
    MESSAGE_PROBE,       // a packet of membership that did not get through as a datagram
    MESSAGE_PROVISIONAL, // ledger envelopes that one record will replace soon: remember them
    MESSAGE_COMPARE,     // digests of what the ledger here says of jobs you keep
    MESSAGE_COMPARED,    // those that are others here
    MESSAGE_DETOUR,      // bytes of a link between two others, or of one to you by way of another
    MESSAGE_TWIN,        // between two processes with one key: u8 1 question, 0 answer | own alive envelope
    MESSAGE_MEMBERS,   // who is there, each: u16 size | u16 ms since it was heard, or 0xffff | alive envelope
    MESSAGE_TELL,      // between the owner of a job and the executor of one attempt at it
    MESSAGE_PERMITS,   // all that I hold and want of a group (proto/permit_list.h)
    MESSAGE_PERMITTED, // what the owner of the group says to that
    MESSAGE_HEALTH,    // how jobs fare that I see to, for the channels that you own
    MESSAGE_HEALTH_WANT,  // the same layout, of which the names count: tell me that of these
    MESSAGE_WATCH,        // starts, renews or ends a subscription to the receiver's runs
    MESSAGE_WATCH_EVENTS, // list of encoded control replies (proto/control.h) for a subscriber
    MESSAGE_MEMBERS_WANT, // requests MESSAGE_MEMBERS: u8 is_return_request | u16 count | u64 marks to omit
    // Queries (struct message_query). The first six read the database: see enum effect_query_kind.
    MESSAGE_QUERY_RUNS,
    MESSAGE_QUERY_RUN,
    MESSAGE_QUERY_DUE,
    MESSAGE_QUERY_OUTPUT,
    MESSAGE_QUERY_EVENT_LOG,
    MESSAGE_QUERY_CAUSE,
    MESSAGE_QUERY_STATUS,    // last outcome of the jobs that the receiver owns
    MESSAGE_QUERY_QUEUE,     // running and waiting runs on the receiver
    MESSAGE_QUERY_PREFLIGHT, // what would prevent a definition from starting on the receiver
    MESSAGE_QUERY_METRICS,   // one page of metrics
    MESSAGE_TYPE_COUNT,
};

bool message_is_known(uint8_t type);
bool message_is_query(uint8_t type);

enum {
    MESSAGE_MALFORMED = 1,
    MESSAGE_LIST_MAX = 1024,
    MESSAGE_AWAY_MAX = 16,
    MESSAGE_STRETCH_MAX = 16,
};

struct message_list { // ids or envelopes
    struct bytes *items;
    size_t count;
};

// The body of RECORDS, KEEP, PROVISIONAL and WATCH_EVENTS.
int message_list_decode(struct bytes body, struct arena *arena, struct message_list *ret) WARN_UNUSED;
// Writes as many as one message takes, at least one; returns how many.
size_t message_list_encode(const struct bytes *items, size_t count, struct buffer *out);
// The body of WANT and KEPT: at most MESSAGE_LIST_MAX record ids. *ret_ids is a view into the body.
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

// The body of MESSAGE_WATCH: how long the subscription lasts. 0 ends it.
int message_watch_decode(struct bytes body, uint32_t *ret_lease_ms) WARN_UNUSED;
void message_watch_encode(uint32_t lease_ms, struct buffer *out);

enum {
    MESSAGE_DIGEST_SIZE = 8, // sets that are made to look alike do so until windows have moved on
    MESSAGE_WINDOW_COUNT = 8,
    MESSAGE_WINDOW_MS = 16 * 1024, // the end of the first; each ends four times as far back, the last nowhere
};

// The records about a job, by age: what two nodes have not in common is mostly new.
struct message_windows {
    int64_t from_ms;                                            // of due times before it none counts
    uint8_t digests[MESSAGE_WINDOW_COUNT][MESSAGE_DIGEST_SIZE]; // of the ids in order; zero: none
};

// The window of what is dated `at_ms`, counted back from `moment_ms`.
unsigned message_window(int64_t moment_ms, int64_t at_ms);
void message_digest(struct bytes ids, uint8_t out[MESSAGE_DIGEST_SIZE]);

struct message_compare_job {
    char job[NAME_JOB_ROOM];
    int64_t from_ms;
    uint8_t digest[MESSAGE_DIGEST_SIZE]; // of those of all windows
    uint16_t index;                      // as the asker counts them
};

struct message_compare {
    uint64_t number;                  // the asker's
    int64_t moment_ms;                // windows are counted back from here, whatever the time is
    struct message_compare_job *jobs; // in the arena; at most LIMIT_COMPARED_JOB_COUNT_MAX
    size_t count;
};
int message_compare_decode(struct bytes body, struct arena *arena, struct message_compare *ret) WARN_UNUSED;
void message_compare_encode(const struct message_compare *compare, struct buffer *out);

struct message_compared_job {
    uint16_t index;
    struct message_windows windows; // here; from_ms is later than asked where older ones were dropped
};

struct message_compared {
    uint64_t number; // of the question
    struct message_compared_job differing[LIMIT_COMPARED_JOB_COUNT_MAX];
    size_t count;
};
int message_compared_decode(struct bytes body, struct message_compared *ret) WARN_UNUSED;
void message_compared_encode(const struct message_compared *compared, struct buffer *out);

enum { MESSAGE_DETOUR_SIZE_MAX = LIMIT_STREAM_FRAME_SIZE_MAX - 2 * NODE_ID_SIZE - 9 };

struct message_detour {
    struct node_id to, from;
    uint64_t channel;   // as the caller counts them
    bool is_caller;     // `from` is
    struct bytes bytes; // view into the body; at most MESSAGE_DETOUR_SIZE_MAX
};
int message_detour_decode(struct bytes body, struct message_detour *ret) WARN_UNUSED;
void message_detour_encode(const struct message_detour *detour, struct buffer *out);

struct message_offer {      // OFFER LACK
    uint64_t number;        // the offerer's
    const struct hash *ids; // views into the body; at most MESSAGE_LIST_MAX
    size_t count;
};
int message_offer_decode(struct bytes body, struct message_offer *ret) WARN_UNUSED;
void message_offer_encode(const struct message_offer *offer, struct buffer *out);

struct message_stretch { // due times, both ends in it
    int64_t first_ms, last_ms;
};

struct message_take_job {
    char job[NAME_JOB_ROOM];
    uint64_t life;
    uint64_t epoch_number; // the taker is the sender
    int64_t decided_ms;    // the taker knows of every due time up to here, but for the open ones
    size_t open_count;
    struct message_stretch open[MESSAGE_STRETCH_MAX]; // due times of which it knows no end
};

struct message_take {
    struct message_take_job *jobs; // in the arena
    size_t count;
};
int message_take_decode(struct bytes body, struct arena *arena, struct message_take *ret) WARN_UNUSED;
// Writes as many as one message takes, at least one; returns how many.
size_t message_take_encode(const struct message_take_job *jobs, size_t count, struct buffer *out);

struct message_cursor {
    uint64_t schedule_version;
    uint16_t trigger;
    int64_t decided_ms;
};

struct message_taken_job {
    char job[NAME_JOB_ROOM];
    uint64_t life;
    uint64_t asked_number; // the epoch this answers
    uint64_t epoch_number; // the highest epoch promised here; above asked: refused
    struct node_id epoch_node;
    struct node_id previous_owner;  // of the highest epoch it had seen before; zero: none
    struct message_cursor *cursors; // in the arena; those beyond what the taker said it knows
    size_t cursor_count;
    const struct run_id *running; // attempts this node is running now; views are copies in the arena
    size_t running_count;
};

struct message_taken {
    struct message_taken_job *jobs; // in the arena
    size_t count;
};
int message_taken_decode(struct bytes body, struct arena *arena, struct message_taken *ret) WARN_UNUSED;
size_t message_taken_encode(const struct message_taken_job *jobs, size_t count, struct buffer *out);

enum message_tell_word {
    MESSAGE_TELL_OFFER = 1, // the owner: could you start this at once? Nothing is claimed yet
    MESSAGE_TELL_WELCOME,
    MESSAGE_TELL_NO_ROOM,
    MESSAGE_TELL_START,   // the owner: it is claimed for you, and the keepers know. Said until it has ended
    MESSAGE_TELL_CANCEL,  // the same, and you are to end it
    MESSAGE_TELL_REFUSED, // its epoch or generation is not the present one here
};

struct message_tell {
    enum message_tell_word word;
    bool is_overdue;           // it was said several times before: what is not at hand by now will not come
    int64_t since_ms;          // wall: it could have started since then
    struct ledger_claim claim; // of one due time
};
int message_tell_decode(struct bytes body, struct message_tell *ret) WARN_UNUSED;
void message_tell_encode(const struct message_tell *tell, struct buffer *out);

// Each type of query carries only the fields that name it; "history" stands for the six database queries.
struct message_query {
    enum message_type type;  // MESSAGE_QUERY_*; sent as the frame's type, not in the body
    uint64_t number;         // chosen by the requester and repeated in each reply
    char job[NAME_JOB_ROOM]; // all but METRICS; "": any job
    uint32_t limit;          // history, QUEUE: maximum number of rows
    bool failed;             // history, STATUS: failures only
    // History; the meanings are those of struct effect_query.
    char run_prefix[2 * RUN_ID_SIZE + 1];
    struct run_id run;
    struct hash cause;
    uint32_t first_segment;
    int64_t since_ms, until_ms;
    struct hash definition;        // PREFLIGHT: record id of the definition to check
    bool wants_jobs;               // METRICS: false requests the node's own metrics only
    char after_job[NAME_JOB_ROOM]; // METRICS: the page starts after this job; "": first page
};
// `type` must be a query type.
int message_query_decode(enum message_type type, struct bytes body, struct message_query *ret) WARN_UNUSED;
void message_query_encode(const struct message_query *query, struct buffer *out);

struct message_story {
    char job[NAME_JOB_ROOM];
    struct hash occurrence;
    uint64_t stamp;
    struct node_id node;
    const char *what;
};

struct message_latest { // how a job went last
    char job[NAME_JOB_ROOM];
    int64_t due_ms;
    enum ledger_status status;
    const char *trouble; // that only who sees to it knows of; in the arena; "": none
};

struct message_health { // of one job; times as in node/core/cause/health.h
    char job[NAME_JOB_ROOM];
    uint64_t life;
    int64_t bad_ms, good_ms;
    enum ledger_status status; // of what went wrong last
};
struct message_healths {
    struct message_health *items; // in the arena
    size_t count;
};
int message_healths_decode(struct bytes body, struct arena *arena, struct message_healths *ret) WARN_UNUSED;
// Writes as many as one message takes, at least one; returns how many.
size_t message_healths_encode(const struct message_health *items, size_t count, struct buffer *out);

// One page of a node's metrics. A page with neither `meter` nor `last_job` means "not ready, retry later".
struct message_metrics {
    struct message_healths jobs;
    char last_job[NAME_JOB_ROOM]; // the next page starts after this job
    struct bytes meter;           // on the last page only: an encoded CONTROL_REPLY_METER (proto/control.h)
};

// A reply to a query. The sections that do not belong to the query's type are empty.
struct message_told {
    uint64_t number;
    bool done;                     // no more rows for this question
    struct message_list envelopes; // signed ledger records
    struct message_story *stories; // in the arena
    size_t story_count;
    const struct run_id *live; // runs that live on the teller now (with done)
    const int64_t *live_started_ms;
    size_t live_count;
    struct message_latest *latest; // in the arena
    size_t latest_count;
    const struct node_id *away; // may know more and do not answer the teller (with done)
    size_t away_count;
    struct message_list queue;      // QUEUE: encoded control replies, the node first and then its entries
    const char *preflight_problem;  // PREFLIGHT: in the arena; "" (or NULL when encoding): none
    struct message_metrics metrics; // METRICS
};
int message_told_decode(struct bytes body, struct arena *arena, struct message_told *ret) WARN_UNUSED;
void message_told_encode(const struct message_told *told, struct buffer *out);

#endif
