// pending_answer.h - client requests whose replies are still pending.
//
// A request that cannot be answered from memory (api/api.h) is kept here until its rows arrive, the awaited
// event happens, or the client disconnects. Lower modules call in when a run ends, a log grows or an
// occurrence is decided. The node's own queries (history_query.h) use the
// same mechanism.
#ifndef NODE_CORE_JOBS_ANSWERS_PENDING_ANSWER_H
#define NODE_CORE_JOBS_ANSWERS_PENDING_ANSWER_H

#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/answers/subscriptions.h"
#include "node/core/jobs/answers/topics.h"
#include "node/ledger/history_end.h"
#include "node/ledger/history_rows.h"
#include "node/ledger/history_seek.h"
#include "node/ledger/output_chain.h"
#include "proto/base/base.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/base/timer_heap.h"
#include "proto/local/control_protocol.h"
#include "proto/local/stream_activity.h"
#include "proto/peer/message.h"
#include "proto/peer/run_filter.h"
#include "proto/reason/reason.h"
#include "proto/record/health_summary.h"

struct event_row;
struct history_page;
struct net;

enum answer_stage {
    ANSWER_GATHERING,     // receiving rows
    ANSWER_FINDING_RUN,   // asking one node after another for the records of one run
    ANSWER_SEGMENTS,      // receiving a page of run output
    ANSWER_SENDING,       // sending a page of run output to a slow client
    ANSWER_FOLLOWING,     // streaming the output of a local run in progress
    ANSWER_WAITING,       // waiting for a change (answers/topics.h)
    ANSWER_POLLING,       // about to read the output of a remote run again
    ANSWER_LISTING,       // sending the job list, one batch per event loop step
    ANSWER_FOLDING,       // looking up the last run of a per-node job, or the failed batches
    ANSWER_PAGING,        // sorting and sending a page of runs, in batches
    ANSWER_DEFERRED,      // not begun: waiting for the payer's share of time (state/time_share.h)
    ANSWER_ADMITTING,     // waiting for the share of a record's signer
    ANSWER_STORING,       // waiting for records to be safely on disk
    ANSWER_DRAINING,      // waiting until this node neither owns nor runs any job
    ANSWER_REJOINING,     // waiting for a reply from the address that the user gave
    ANSWER_FINDING_PEER,  // looking for a peer to notify that this node is leaving
    ANSWER_REPLICATING,   // waiting until peers have copies of this node's records
    ANSWER_LEAVING,       // waiting for the leave announcement to spread
    ANSWER_METRICS_QUERY, // querying the nodes for metrics, in batches
    ANSWER_METRICS_SEND,  // sending the collected metrics, in batches
    ANSWER_SETTLING,      // waiting to hear from nodes that have just started
    ANSWER_COUNTING,      // about to count the next runs, or to report the counts
    ANSWER_STAGE_COUNT,
};

struct answer_list {            // filter and progress of a job listing (api/api_list.c)
    char search[NAME_JOB_SIZE]; // search text, in upper case
    char after[NAME_JOB_SIZE];
    char last[NAME_JOB_SIZE]; // name of the last job examined
    bool failed, conflicts, paused, graph;
    struct node_id *owners; // owned; owners to filter by, or empty for any owner
    size_t owner_count;
    // Indexes of the matching jobs that have not been sent to the client yet. Used only if the request's
    // at_ms is set.
    struct heap soonest;
    int64_t next_ms[CONTROL_OVERVIEW_NEXT_COUNT]; // for an overview: the earliest due times sent, ascending
    struct control_tally tally;
    uint32_t sent_count;
};

enum { ANSWER_OUTPUT_SOURCE_MAX = 8 };

struct answer_output_sources { // the nodes that may have a run's output (query/output_sources.h)
    char job[NAME_JOB_SIZE];
    struct node_id nodes[ANSWER_OUTPUT_SOURCE_MAX]; // in the order of asking; the first is the local node
    size_t count, next;
    bool is_second_pass;
    bool has_asked_cut;            // the source of `asked` has also been asked for the latest cut
    struct output_chain_gap asked; // the range of the latest query
    size_t unreachable_count;      // length of the request's unreachable list before that query
    size_t doubt_count; // the first so many nodes of that list may know a later run than the chosen one
};

struct answer_source { // a node that is queried for metrics
    struct node_id node;
    uint64_t query_ms;         // monotonic time of the next query, or UINT64_MAX if none is planned
    char after[NAME_JOB_SIZE]; // name of the last job that the node has reported
    bool is_unasked;           // one of many online workers
    bool has_answered;         // the node's reply is complete
};

struct answer_job_status { // a job's status, merged from the nodes' metrics replies
    struct health_summary summary;
    int64_t good_ms; // the latest success; for a job that runs on every node, the oldest of the nodes' latest
    uint32_t tag;    // hash of the job name, or 0 if the entry is unused
    uint32_t failing_count, healthy_count;
    uint16_t failing_worker_count; // among the workers that were not asked
    int64_t workers_good_ms;       // like `good_ms`, for those workers
    bool is_owed;                  // the job runs on every node, and is overdue on one that is offline
};

struct answer_metrics {
    struct answer_source *sources; // owned
    size_t source_count, source_capacity;
    size_t next_source;                 // index of the next node to query for metrics
    struct answer_job_status *statuses; // owned, indexed by job index
    size_t status_count;
    uint64_t end_ms; // monotonic deadline for collecting metrics
    bool has_jobs;
    bool spares_workers; // peers answer for the attached workers
};

struct answer_last_run {     // the last run of a per-node job as a whole, for a JOB or JOBS request
    char job[NAME_JOB_SIZE]; // the job whose reply waits for the lookup, or ""
    uint64_t began_ms;       // monotonic time of the request's first lookup, or 0
    struct control_run row;  // its texts are not valid; its status is LEDGER_OPEN if no run has ended
    struct reason reason;
};

struct answer_targets {         // the nodes to which the current query has gone (query/query_targets.h)
    struct message_query query; // for further nodes
    struct node_id *nodes;      // owned, sorted
    size_t count, capacity;
    bool may_grow;           // referrals are followed
    bool wants_all;          // a replica has referred to all nodes
    size_t informed_count;   // replicas that have not
    bool spares_workers;     // the peers answer for the attached workers, mostly because those are many
    bool seeks_workers;      // once the peers have answered, some workers may be asked
    struct node_id *workers; // owned; those that any query of the request has chosen from many
    size_t worker_count, worker_capacity;
    size_t unasked_count; // the most workers that a query has left out although they may know more
};

struct answer_counter { // progress of counting the runs of some jobs (api/run_counter.h)
    struct node_id requester;
    uint64_t number;      // the requester's query id
    struct buffer jobs;   // owned; names, each followed by a NUL
    size_t offset;        // where the current job's name starts
    struct buffer active; // owned; the jobs after the current one that have local history in the period
    bool has_screened;    // the disk has been asked for `active`
    bool is_active;       // the current job has such history
    bool names_troubled;
    bool is_troubled, is_incomplete; // about the current job
    uint64_t progress_ms; // monotonic time at which the requester was last told to keep waiting, or 0
    bool may_seek;        // the store counts the current job's regular runs
    struct history_page_end *ends; // owned, newest first; where the runs and ranges of the current page end
    size_t end_count, end_capacity;
    struct control_tally tally;
    struct control_chunk *chunks; // owned; `tally` has their number
    size_t chunk_capacity;
    uint64_t run_counts[LEDGER_OK + 1];
    const char *troubled[CONTROL_NAME_COUNT_MAX]; // point into `jobs`
};

struct answer_search {        // progress of a search of the whole history (api/api_search.c)
    int64_t until_ms;         // Unix time from which it goes back
    struct run_filter filter; // its kind is RUN_FILTER_NONE if the request is no search
    struct hash_index seen;   // the runs that have been sent, or counted (api/run_counter.h)
    uint32_t page_limit;      // of the latest page
    int64_t page_ms;          // the period that it covered
    uint64_t reported_ms;     // monotonic time of the last report of progress to the client, or 0
};

#define ANSWER_NO_CLIENT UINT64_MAX

struct answer;
typedef void answer_callback(void *context, struct answer *answer);

struct answer {
    uint64_t client;          // the connection that gets the replies, or ANSWER_NO_CLIENT
    answer_callback *on_done; // set for a query of this node itself (history_query.h)
    void (*on_row)(void *context, const struct event_row *row); // optional; sees each record of such a query
    void *context;
    // Owned; the summaries of per-node runs that such a query has found
    struct answer_summary *summaries;
    size_t summary_count, summary_capacity;
    uint64_t query; // id of the query in progress, or 0 if none
    enum control_request_kind kind;
    enum answer_stage stage;
    char job[NAME_JOB_SIZE];
    char run_prefix[2 * RUN_ID_SIZE + 1];
    char node[NAME_SIZE]; // for RUNS and LOGS: only the runs on the node of this name, or "" for all
    struct run_id run;
    // The id that the request refers to: of a run request for WAIT, of an occurrence for WHY, or of the last
    // record sent for BACKUP.
    struct hash cause;
    int64_t at_ms;
    uint32_t limit;
    bool omits_later_rounds;
    bool failed, duplicates, follow, local, replicas, owner_only, folds_last;
    bool skips_workers; // their records reach the peers anyway
    bool only_replicas; // like `replicas`, but also for a job that runs on every node
    bool without_jobs;  // for a STATUS request
    bool is_overview;   // see control_request.overview
    // For a COUNTS request: the jobs are taken from the disk's list, and that list may go on
    bool lists_disk, has_more_jobs;
    bool is_unsynced; // for a LEAVE, PUT or EMIT request: other nodes have not confirmed their copies
    bool has_run;     // for a LOGS request: true once the run has been chosen
    bool has_result;  // for a LOGS request: the run's result is known
    // For a LOGS request that follows a run in progress: how many more times to look for its result
    uint8_t result_polls;
    struct node_id executor; // for a LOGS request: the only node that may sign the output
    size_t unread_bytes;     // output bytes sent since the client last caught up
    bool is_behind;          // in state FOLLOWING: the disk has output not yet sent
    size_t waiting;          // number of sources (local disk, peers) that have not finished replying
    uint64_t health_query;   // id of the status query; replies to earlier ones are out of date
    uint64_t began_ms;       // monotonic time at which the request arrived
    uint64_t asked_ms;       // monotonic time at which the latest query began
    uint64_t deadline_ms;    // monotonic time at which the current stage ends, if it has a time limit
    struct answer_targets targets;
    struct answer_search search;
    bool is_seeking; // the latest query has a filter, and `seek` collects the replies
    struct history_seek seek;
    // For a large query: what the peers are asked once the disk has answered, and the tags of the records
    // that need no signature check any more (state/verified_records.h)
    struct effect_query *deferred; // owned
    struct hash_index verified;
    struct hash topic;              // what the latest query has subscribed to, or zero
    bool has_full_page;             // of output, since the last pause
    uint64_t rest_ms;               // in state WAITING: the earliest monotonic time of the next query
    struct answer_counter *counter; // owned; set if the request counts runs
    struct timeout timer;           // see answer_continue_at()
    char (*unreachable)[NAME_SIZE]; // owned
    size_t unreachable_count;
    struct answer_live_run *live; // owned; runs in progress on other nodes
    size_t live_count;
    struct output_chain output;
    bool lacks_output; // the result says that some output may not have reached the agent
    struct answer_output_sources sources;
    struct history history;
    struct history_end history_end; // the latest that any node has reported
    bool has_live_copy;             // see api_query_live_copy()
    bool has_later_runs;            // for a WHY request: the runs after `at_ms` were queried too
    int64_t since_ms;               // for a RUNS request: the start of the requested period, or 0
    // For a RUNS request for failures: the last job whose runs were searched for offline nodes. For CHAIN:
    // its job.
    char searched[NAME_JOB_SIZE];
    struct hash chain_steps; // for a CHAIN request: the filter of its first query, then zero
    bool reaches_end;        // the answer would have gone on past history_end
    // Owned. Collects the runs instead of `history` if the client asked for the runs in a time window. The
    // current page holds the runs after at_ms.
    struct history_page *page;
    int64_t next_ms;           // position of the next page, or 0 if this is the last
    bool is_truncated;         // a millisecond had more rows than fit on a page, or `why` has too many lines
    bool is_own_only;          // this node is a worker and did not query other nodes
    bool is_about_own_tasks;   // a worker may ask its peers for those
    struct answer_line *lines; // owned; event-log entries for `why`
    size_t line_count, line_capacity;
    uint64_t ticket;          // In state STORING: the sequence number of the last disk write to wait for.
    struct control_put *puts; // owned; texts are owned copies
    size_t put_count;
    struct node_id payer;  // see control_request.payer
    struct buffer request; // in state DEFERRED: the encoded request
    struct bytes *records; // in state ADMITTING: those of the request, of which `put_count` are done; owned
    size_t record_count;
    struct buffer cause_record; // for a DATA request; `executor` has signed the outcome that holds it
    struct answer_metrics metrics;
    struct answer_list *list;      // owned; used by JOBS requests, and by OWNER requests without a job
    struct batch_listing *batches; // owned; used by BATCHES requests
    struct buffer batch_findings;  // owned; for a STATUS request: name | NUL | reason | NUL of each
    struct answer_last_run last_run;
    struct answer_stream *streams; // owned; for a JOB request, sorted by node
    size_t stream_count, stream_capacity;
    // The request for which this one makes a lookup, or NULL. Both have the same client, so a disconnect
    // ends both.
    struct answer *parent;
};

struct answer_stream {
    char node[NAME_SIZE];
    struct stream_activity activity;
};

struct answer_summary {
    struct ledger_occurrence run;
    struct hash round; // the cause of the round that it ends
    int64_t pass_ms;

    enum ledger_status status;
    struct content_ref files;
};

struct answer_live_run { // a run that has started and has no result yet
    struct run_id run;
    int64_t started_ms;
    struct node_id node; // the node that says so
};

struct answer_line {
    int64_t at_ms;
    uint64_t stamp;
    struct node_id node;
    bool is_node_wide;    // the entry is about the node rather than a job
    char *what;           // owned
    char *job;            // owned; job name, or NULL for the job of the request
    struct node_id about; // the other node that the entry mentions, or zero if none
};

enum {
    ANSWER_LOGS_PAGE = OUTPUT_CHAIN_PAGE_COUNT, // output segments per query
    ANSWER_LOGS_UNREAD_MAX = 256 * 1024,        // sending pauses when the client has this many unread bytes
    QUERY_TIMEOUT_MS = 2000, // peers silent for this long are listed as unreachable (query/peer_query.h)
    // The same for a peer that keeps sending data, or while packets are being lost. It covers five TCP
    // retransmissions.
    QUERY_PATIENCE_MS = 8000,
    QUERY_RESEND_COUNT_MAX = 2, // how often a query is sent again because its link was lost
};

struct answer_peer { // a queried peer whose reply is not complete yet
    uint64_t query;  // query id of the pending request
    struct node_id node;
    uint8_t type;          // enum message_type of the query that was sent
    uint64_t link;         // id of the link that carried the query, or 0 if it still waits for one
    uint64_t check_ms;     // monotonic time at which to check that the link is still in use
    uint64_t sent_ms;      // monotonic time at which the query was first sent
    struct buffer request; // owned; the encoded query
    bool is_queued;        // the query waits for room in the window (query/query_window.h)
    bool is_in_window;
    bool is_replica; // the peer's referrals are followed
    uint8_t resends_left;
    bool is_lost; // the link has closed, so the query must be sent again
};

struct answers {
    struct self *self;
    struct net *net;
    struct answer **items; // owned
    size_t count, capacity;
    struct answer_peer *peers; // owned
    size_t peer_count, peer_capacity;
    struct topics_list client_topics, node_topics, feed_topics;
    struct subscriptions watch;
    struct timeout peers_timer;
    struct disk_read read;                     // passes the local disk's rows to api.h
    timer_callback *on_continue, *check_peers; // api_continue_request() and peer_reply_check()
    void *context;
};

void answers_deinit(struct answers *answers);
struct answer *answer_new(struct answers *answers, uint64_t client, const struct control_request *request);
// Returns the pending request with this query id, or NULL if it has ended
struct answer *answer_find(const struct answers *answers, uint64_t query);
void answer_end(struct answers *answers, struct answer *answer); // removes and frees the request
// Has the request continued, as its stage says, at the monotonic time `at_ms`. Replaces an earlier plan.
void answer_continue_at(struct answers *answers, struct answer *answer, uint64_t at_ms);
// Makes a new request wait until the write `answer->ticket` is durable, or the disk is full or has failed.
void answer_await_disk(struct answers *answers, struct answer *answer);
// Has the queried peers checked (peer_reply_check()) by the monotonic time `at_ms`.
void answer_check_peers_by(struct answers *answers, uint64_t at_ms);
// Ends the pending requests of a client that has disconnected. A request to leave the fleet continues if the
// departure was already announced to peers.
void answer_drop_client(struct answers *answers, uint64_t client);
// Returns true while a client's request that this node leave the fleet is pending. The node should accept no
// new work during that time.
bool answer_is_leaving(const struct answers *answers);
// True if a peer reported the run as in progress
bool answer_is_live(const struct answer *answer, const struct run_id *run);

void answer_unreachable(struct answer *answer, const char *name); // adds a node to the unreachable list
bool answer_is_unreachable(const struct answer *answer, const char *name);
// Gives the request a new query id, and notes the time.
void answer_begin_query(struct answers *answers, struct answer *answer);
void answer_remove_peer(struct answers *answers, size_t at); // keeps the order of the other peers

// Sends one reply to a client.
void answer_reply(struct answers *answers, uint64_t client, struct control_reply *reply);
// Sends the final reply to a client, with an exit status and a message that may be empty.
void answer_last(struct answers *answers, uint64_t client, uint32_t exit_status, const char *format, ...)
    PRINTF_LIKE(4, 5);
// Like answer_last(), but also removes and frees the request.
void answer_close(struct answers *answers, struct answer *answer, uint32_t exit_status, const char *format,
                  ...) PRINTF_LIKE(4, 5);
// Ends the request and lists the nodes that could not be reached. If there are any, exit status 0 becomes 5
// (incomplete result).
void answer_finish(struct answers *answers, struct answer *answer, uint32_t exit_status);
// Like answer_finish(), but exits with status 0 even if some nodes were unreachable.
void answer_finish_anyway(struct answers *answers, struct answer *answer);

// Notifies the pending client requests that follow this run's output that the run has ended.
void answer_run_ended(struct answers *answers, const struct ledger_result *result);
void answer_log_grew(struct answers *answers, const struct ledger_segment *segments, size_t count);

// Adds an output segment from any node to the page being collected.
void answer_logs_row(struct answer *answer, const struct event_row *row);
// Sends the collected output segments to the client, in order.
void answer_reply_page(struct answers *answers, struct answer *answer);
// Verifies the output against the run's result and ends the request, with exit status 5 if any is missing.
void answer_finish_logs(struct answers *answers, struct answer *answer);

#endif
