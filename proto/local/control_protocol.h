// control_protocol.h - the control protocol: requests from the command line and the agent's replies. This is
// the agent's only API.
//
// Messages go over the Unix socket DIR/control as a u32 length and a body of at most
// LIMIT_CONTROL_FRAME_SIZE_MAX. A request is answered by a sequence of replies; the final one has `last` set
// and carries the exit status. The agent never signs for an operator: changes arrive as signed records
// (CONTROL_PUT). Decoding follows proto/record/authority_records.h. Times are Unix milliseconds, with 0 for
// none; absent texts are "", never NULL.
#ifndef PROTO_LOCAL_CONTROL_PROTOCOL_H
#define PROTO_LOCAL_CONTROL_PROTOCOL_H

#include "proto/record/authority_records.h"
#include "proto/record/health_summary.h"
#include "proto/record/ledger_records.h"
#include "proto/record/member_records.h"

enum {
    CONTROL_MALFORMED = 1,
    // Maximum records in one CONTROL_PUT; limited because the agent does nothing else while it verifies them
    CONTROL_RECORD_COUNT_MAX = 512,
    CONTROL_NAME_COUNT_MAX = 512,
    CONTROL_NEXT_TIME_COUNT = 5,
};

enum control_request_kind {
    CONTROL_STATUS = 1,
    CONTROL_MEMBERS,
    // Returns the genesis record, the authority log from entry from_number on, and the node records.
    CONTROL_AUTHORITY,
    // Stores signed records and sends one reply.put for each. With `follow` set, the agent replies before
    // they are on disk. The reply to a later CONTROL_PUT without `follow` confirms that all earlier records
    // are on disk too.
    CONTROL_PUT,
    // Lists jobs in name order, one reply.job each, filtered by `search`, `failed`, `paused`, `conflicts`,
    // `graph`, `node` and `after`. If at_ms is set, lists the jobs due by then, soonest first. If `limit` is
    // set, also reports how many jobs match in total (reply.tally). If `names` is set, returns only the
    // signed records of those jobs, in that order.
    CONTROL_JOBS,
    // Returns one job. For a deleted job, returns only the counter that tells jobs of that name apart
    // (`incarnation`).
    CONTROL_JOB,
    // Lists runs, newest first, one reply.run each. If until_ms is set, the list is paged: it covers the due
    // times after the final reply's next_ms, up to until_ms. To get the next page, pass next_ms as until_ms.
    // A row that covers several due times is split between pages if necessary, and `limit` is only an
    // approximate page size.
    CONTROL_RUNS,
    // Returns the output of `run`, or of the last run of `job`. For a run with several tasks, returns one
    // reply.run per task.
    CONTROL_LOGS,
    // Explains what happened at a due time. Sends reply.why, then the run's tasks and event-log entries.
    CONTROL_WHY,
    // Returns the node that would schedule `job` (reply.owner) if the nodes in `names` were dead. If `job` is
    // empty, answers this for every job that those nodes schedule now, and then sends the number of such jobs
    // (reply.tally). `limit` and `after` page through that list, and `failed` restricts it to the jobs that
    // no other node could take over.
    CONTROL_OWNER,
    CONTROL_DRAIN,
    CONTROL_LEAVE,
    // Waits for a manual run to end, then returns the run and its tasks. `run` is the record id of the run
    // request.
    CONTROL_WAIT,
    CONTROL_CLOCK_TRUST, // marks this node's clock as trusted; `undo` reverts that
    // Emits an event signed by this node. `job` holds the event's name, at_ms its expiry time, and records[0]
    // its data.
    CONTROL_EMIT,
    // Lists the records that one key signed and that are still in effect; `run` holds the key's id. Each
    // reply.record contains a record id followed by the envelope.
    CONTROL_SIGNED,
    CONTROL_INVITES, // lists the invites that are still usable, one reply.record each
    CONTROL_SECRETS, // lists the secret records and their deletions that are in effect, one reply.record each
    CONTROL_REJOIN,  // contacts the fleet at the addresses in `names`
    // Lists the run queue of every node, or of the nodes in `names`. For each node, sends reply.queue and
    // then one reply.queue_entry for each of its first `limit` runs. If `job` is set, only that job's runs
    // are listed. Runs in progress come first, and the rest follow in queue order.
    CONTROL_QUEUE,
    // Exports records for a backup, one reply.record each. By default, exports the job table without run
    // requests. With `job`, exports that job's history for `limit` due times up to until_ms, if set. With
    // `job` and `run`, exports `limit` segments of the run's output, starting at from_number.
    CONTROL_BACKUP,
    // Asks the other nodes that may run `job` whether it could start there. Sends one reply.log_entry per
    // problem.
    CONTROL_PREFLIGHT,
    // Lists up to `limit` event-log entries from since_ms to until_ms as reply.log_entry, oldest first. The
    // final reply's next_ms is the since_ms of the next page.
    CONTROL_EVENT_LOG,
    // Subscribes to changes anywhere in the fleet: sends reply.watch immediately, then reply.run,
    // reply.member and reply.job until the client disconnects.
    CONTROL_WATCH,
    // Returns one reply.metrics per node, then one reply.health per job unless `without_jobs` is set.
    CONTROL_METRICS,
    // Counts the runs since since_ms by outcome. Sends any number of reply.tally, which the client adds up.
    // With `failed`, they also name the jobs that had a run that did not go as planned.
    CONTROL_COUNTS,
    // Sends one reply.batch for each batch, or for the one named in `job`. Before it comes a reply.batch_task
    // for each task that `tasks`, `failed` or `task` selects. With `chunks`, sends only a reply.job with the
    // signed definition of each chunk.
    CONTROL_BATCHES,
    // Returns the data of the event or run request of a run of `job`, in pieces (reply.log). `run` is the
    // run's cause.
    CONTROL_DATA,
    CONTROL_CONTENT, // does `action` with the `content` of `job`; ends with an enum control_content_status
    // With an audit_key in `records`: a page of the audit log before it, about `job` or everything,
    // as RECORD. Without: updates the log from other peers, and sends each audit_gap as LOG and the table's
    // versions of `job`.
    CONTROL_AUDIT,
};

enum control_content_action {
    CONTROL_CONTENT_RESERVE, // reserves space, and lets this connection write
    CONTROL_CONTENT_WRITE,   // stores the chunks in `records`; a manifest must follow all that it lists
    // Completes this node's copy, asking the node named `node` first. Reports the bytes that it has as
    // reply.log.offset.
    CONTROL_CONTENT_FETCH,
    CONTROL_CONTENT_REPLICATE, // like a fetch, and then waits for the online replicas, of which it reports
                               // the slowest
    // Returns `part` (reply.log): its manifest if it has one, and then the bytes of a piece. The client
    // verifies them; with `failed` the agent does too, and repairs its copy.
    CONTROL_CONTENT_READ,
};

enum control_content_status {
    CONTROL_CONTENT_OK,
    CONTROL_CONTENT_INTERRUPTED, // the agent has restarted; begin again
    CONTROL_CONTENT_INVALID,
    CONTROL_CONTENT_MISSING, // no node has an intact copy
    CONTROL_CONTENT_NO_SPACE,
    CONTROL_CONTENT_UNREACHABLE,
};

// Returns true if users in the Unix group given by the agent's --group option may make this request. They may
// read, and may submit records that are already signed. All other requests use the node's own authority, so
// only the agent's user may make them.
bool control_is_unprivileged(enum control_request_kind kind);

enum { CONTROL_OVERVIEW_NEXT_COUNT = 2 };

struct control_request {
    enum control_request_kind kind;
    const char *job; // "namespace/name", or ""
    const char *run; // a run id or a prefix of one, in hexadecimal, or ""
    const struct bytes *records;
    size_t record_count;
    int64_t since_ms, until_ms;
    int64_t at_ms;
    uint32_t limit; // 0 selects the default
    bool failed, duplicates, follow, undo, now, erase, local;
    const char *const *names;
    size_t name_count;
    uint64_t from_number;
    const char *search, *node, *after; // may be NULL
    bool conflicts, paused, graph, replicas;
    bool without_jobs;
    // CONTROL_STATUS omits the table digest. CONTROL_JOBS may omit all jobs but the unhealthy, the retrying
    // and the CONTROL_OVERVIEW_NEXT_COUNT that are due next.
    bool overview;
    enum control_content_action action;
    struct content_ref content, part;
    bool tasks, chunks;
    uint32_t task;
    uint32_t submission, first_task, last_task; // for CONTROL_BATCHES: count and list only these; 0 for any
    bool owner_only;   // for CONTROL_JOB: ask no other node, although the health may then be too good
    bool with_spent;   // for CONTROL_INVITES: list every invite that has no final revocation, even a used one
    bool folds_last;   // for CONTROL_JOB(S): look up the last run of each per-node job as a whole
    bool unfinished;   // for CONTROL_RUNS: only the newest run and those that have not ended
    struct hash cause; // for CONTROL_RUNS and CONTROL_BACKUP: only the runs with this cause, or zero for all
    // The next three make CONTROL_RUNS search all history from `since_ms` up to `at_ms`, or up to now if that
    // is 0. Only the runs whose root has the time `root_ms`, or a time from then to before `root_end_ms`. A
    // run whose root has no time is found by 0 and by the time of its end, and may be listed for other times
    // too.
    int64_t root_ms, root_end_ms;
    int64_t active_ms; // at least the runs that were due or have ended at this time or later
};

enum control_state { CONTROL_ALIVE, CONTROL_SUSPECT, CONTROL_DEAD, CONTROL_LEFT, CONTROL_UNCONFIRMED };

enum control_topic { // what a problem reported by `katydid status` is about
    CONTROL_OF_FLEET,
    CONTROL_OF_NODE,
    CONTROL_OF_CLONE,
    CONTROL_OF_JOB,
    CONTROL_OF_CHANNEL,
    CONTROL_OF_OPERATOR,
    CONTROL_OF_MORE,
};

struct control_problem {
    enum control_topic topic;
    const char *subject;
    const char *text; // the problem, as an encoded REASON_FINDING_* reason (proto/reason/reason.h)
};

enum control_voter_state {
    CONTROL_VOTER_READY,
    CONTROL_VOTER_RECOVERING, // votes only on runs that are newer than its last start
    // A voter in one of the following states gives no votes.
    CONTROL_VOTER_PENDING, // lacks the newest voter list, or the seals of the previous one
    CONTROL_VOTER_CLOCK_UNTRUSTED,
    CONTROL_VOTER_CANNOT_STORE,
    CONTROL_VOTER_OFFLINE,
    // The following states do not end without an operator.
    CONTROL_VOTER_WORKER,
    CONTROL_VOTER_LEFT,
    CONTROL_VOTER_EXPELLED,
};

struct control_voter {
    struct node_id node;
    const char *name;
    enum control_voter_state state;
    const char *const *awaited; // names of the unavailable nodes that a recovering or pending voter waits for
    size_t awaited_count;
};

struct control_voters { // the newest voter list, as one node sees it; zeroed if the fleet has none
    const struct control_voter *items;
    size_t count;
    uint32_t needed;    // size of a majority
    uint32_t available; // voters that would vote on a new run
    bool is_pending;    // some online voter cannot use this list yet
};

struct control_status {
    struct node_id node;
    const char *node_name;
    struct fleet_id fleet;
    const char *fleet_name;
    const char *version;
    uint64_t stamp;
    int64_t wall_ms;
    uint64_t authority_number;
    struct hash authority_head;
    uint32_t members_alive, members_suspect, members_dead;
    uint32_t jobs, jobs_paused, jobs_owned, running, queued;
    bool accepts_work, drained, clock_trusted;
    bool isolated;            // no other node responds to this one
    bool is_clone;            // this node is a clone of one that runs elsewhere
    const char *clock_reason; // why the clock is not trusted, as an encoded reason (proto/reason/reason.h)
    uint32_t clock_error_ms;  // estimated clock error, or 0 if unknown
    uint32_t clock_peers;     // number of peer clocks compared with ours
    int64_t clock_offset_ms;  // offset from the median of the peer clocks
    enum member_confined confined;
    const char *confinement_missing; // the protections that the sandbox lacks, as text for people, or ""
    enum member_storage storage;
    uint64_t storage_max_bytes;                   // size limit of the database
    int64_t history_dropped_ms;                   // when history was last deleted for lack of space, or 0
    int64_t storage_repaired_ms, storage_lost_ms; // these four are as in struct event_store_space
    bool is_storage_unprotected, has_audit_gaps;
    uint64_t keep_ms;   // `agent --keep-for`, or 0
    uint32_t keep_runs; // `agent --keep-runs`, or 0
    uint64_t generation;
    uint64_t up_ms;
    const char *const *listen; // addresses
    size_t listen_count;
    const char *const *drained_nodes; // the first CONTROL_NAME_COUNT_MAX names
    size_t drained_count;
    // Everything that needs attention, as encoded reasons (proto/reason/reason.h)
    const char *const *problems;
    size_t problem_count;
    // The same entries as `problems`, each with the topic that it concerns
    const struct control_problem *findings;
    size_t finding_count;
    struct hash table_digest;
    uint64_t repair_bytes; // bytes of the job table sent by anti-entropy since the agent started
    uint64_t rejected;     // number of records and packets rejected since the agent started
    uint32_t records;
    struct control_voters voters;
};

enum control_path {       // how this node reaches another; for this node itself, how others reach it
    CONTROL_PATH_UNKNOWN, // the node is not online
    CONTROL_PATH_DIRECT,
    CONTROL_PATH_OUTBOUND_ONLY, // also for a dead node that last announced this
    CONTROL_PATH_RELAYED,
    CONTROL_PATH_UNREACHABLE, // the node answers probes, but no link to it can be opened
};

struct control_member {
    struct node_id node;
    const char *name;
    enum control_state state;
    const char *address;
    struct labels labels;
    bool self, accepts_work, clock_trusted, clock_known;
    bool is_worker;
    bool isolated;    // no other node responds to this node; set only for the local node
    bool is_tcp_only; // the node answers pings over TCP but no longer over UDP
    bool lacks_zones; // the node lacks all zone data, or a zone that a job uses
    int64_t clock_offset_ms;
    enum member_confined confined;
    const char *version;
    uint64_t generation;
    uint64_t silent_ms;        // time since the node was last heard from
    struct resources capacity; // resources that the node offers; empty if it has announced none
    const char *clone_address; // address of a second machine that has this node's key and runs no jobs, or ""
    enum control_path path;
    const char *via; // name of the relay for CONTROL_PATH_RELAYED, otherwise ""
    enum profile profile;
    uint64_t idle_bytes_per_day; // expected traffic while no job runs; set only for the local node
    struct features features;
    bool is_attached;          // a worker that gets only its view
    bool has_unknown_features; // no alive record of the node has arrived
};

enum { CONTROL_STREAM_COUNT_MAX = 256 };

struct control_stream { // a job's stream on one node; see struct stream_activity
    const char *node;
    uint64_t line_count;
    int64_t since_ms, last_line_ms, last_error_ms;
    const char *last_error;
};

struct control_job {
    const char *job;
    uint64_t incarnation, version;
    bool paused, running;
    struct bytes definition; // the signed envelope; clients must verify it
    const char *owner;       // node name, or "" if unknown
    const char *const *replicas;
    size_t replica_count;
    int64_t next_ms;
    int64_t last_due_ms;
    enum ledger_status last_status;
    const struct bytes *conflicts; // envelopes
    size_t conflict_count;
    const struct bytes *pauses; // envelopes
    size_t pause_count;
    const char *problem; // why the job cannot run or is overdue, or ""
    // When and on which nodes the job runs, as text; empty if the request listed jobs in `names`
    const char *when, *where;
    // Number of conflicting edits of the job; set even if the `conflicts` list is omitted
    uint32_t conflict_total;
    const int64_t *next_times_ms; // the job's next due times; set only in a reply to CONTROL_JOB
    size_t next_time_count;
    enum health_state health;
    int64_t retry_ms; // start time of the next retry, or 0 if none is pending
    bool is_unknown;  // a node that runs the job did not answer, so its state may be out of date
    // The job runs on every node, and `last_status` is the result of one node instead of the whole run
    bool is_last_incomplete;
    // Set if the request had `folds_last`, and the last run of a per-node job that ended did not succeed
    const char *last_reason;
    uint32_t last_task_count, last_ok_count, last_failed_count, last_offline_count;
    const struct control_stream
        *streams; // of the nodes that answered, by name; set only in a reply to CONTROL_JOB
    size_t stream_count;
};

// One row of a job's history: a run, a due time without a run, or several consecutive due times.
struct control_run {
    struct content_ref files;      // what the run has collected
    struct content_ref task_index; // lists what its tasks have collected

    const char *job;
    struct run_id run;
    bool has_run;
    int64_t due_ms;       // the due time; a run without one is listed under the time of its first record
    int64_t triggered_ms; // when the run became due: `due_ms`, or earlier if it was recorded late
    uint64_t jitter_ms;   // planned delay after the due time, or 0 if none or unknown
    int64_t last_due_ms;  // last due time, if this row covers several
    uint64_t count;       // number of due times that this row covers
    uint64_t step_ms;
    uint32_t attempt;
    const char *owner;
    const char *node;
    enum ledger_status status;
    const char *reason;
    int64_t claimed_ms, started_ms, ended_ms;
    int32_t exit_code, signal;
    uint32_t copies;
    uint32_t duplicate_count; // number of extra times that the due time ran
    bool is_retrying;         // `status` is not final, because another attempt waits or runs
    bool is_duplicate;
    struct run_id duplicate_of;
    uint64_t output_bytes;
    uint16_t trigger; // index of the trigger in the job's definition, or 0xffff for a manual run
    // The trigger as text; "" for a manual run, or if the job's schedule has since been replaced
    const char *trigger_text;
    struct hash cause;
    struct node_id target;   // of a task, or zero
    struct ledger_root root; // of the first run, if this row covers several
    struct ledger_usage usage;
    // For fan-out runs (proto/record/spread_settings.h):
    uint32_t task_count; // number of known tasks if the run is split into shards or over nodes, otherwise 0
    uint32_t ok_count, failed_count, offline_count; // of those tasks (node/ledger/run_outcome.h)
    bool is_task;          // this row is one task (a shard, or one node's part) of the run listed before it
    bool is_per_node;      // the run or task is of a job on every node, so each task was scheduled on its own
    uint32_t task_number;  // task number from 1, or 0 if not numbered
    const char *task_text; // label of a task, such as "shard 3/8", or "" if not a task
};

struct control_log {
    struct run_id run;
    uint64_t offset;
    uint8_t stream; // 1 stdout, 2 stderr, 0 a note from the agent
    bool is_gap;    // the note says that output before `offset` is missing or cannot be verified
    int64_t at_ms;
    struct bytes data;
};

enum control_event_log_kind {
    CONTROL_EVENT_LOG_OTHER,
    CONTROL_EVENT_LOG_TAKEOVER, // `node` took over `job` from an earlier owner
    CONTROL_EVENT_LOG_STARTED,  // the agent on `node` started
    CONTROL_EVENT_LOG_LOST, // `node` declared the node named in `about` dead, after a failure or a partition
    CONTROL_EVENT_LOG_LEFT, // `node` learned that the node named in `about` has left the fleet
    CONTROL_EVENT_LOG_BACK, // `node` can reach `about` again
};

struct control_log_entry {
    int64_t at_ms;
    uint64_t stamp;
    const char *node;
    const char *what; // a packed reason
    const char *job;
    enum control_event_log_kind kind;
    const char *about; // name of the other node that the entry is about
    bool is_internal;  // the entry is routine, so `katydid why` shows it only with --all
};

struct control_why {
    const char *job;
    // False if the job was not due at due_ms; before_ms and after_ms are then the nearest due times
    bool is_due;
    int64_t due_ms, before_ms, after_ms;
    int64_t triggered_ms; // as in struct control_run
    enum ledger_status status;
    bool is_retrying;     // see run_reply_is_retrying(); `status` is then that of one attempt
    bool is_manual_retry; // the run was started by `katydid retry`
    struct hash cause;    // as in struct control_run
    const char *reason;
    const char *owner;
    const char *node;
    struct run_id run;
    bool has_run;
    uint16_t trigger; // index of the trigger in the job's definition, or 0xffff for a manual run
    const char *trigger_text;
    // For an at-most-once job: who voted for the last attempt, and its fencing token, or 0 if unknown
    const char *const *voters;
    size_t voter_count;
    uint64_t fence;
};

enum control_put_outcome {
    CONTROL_PUT_ADDED = 1,
    CONTROL_PUT_KNOWN,
    CONTROL_PUT_REFUSED, // the record was refused; `text` says why and what to do next
};

struct control_put {
    struct hash record;
    enum control_put_outcome outcome;
    const char *text;
};

struct control_owner {
    const char *job;
    const char *owner;
    const char *const *replicas;
    size_t replica_count;
    bool is_per_node; // each matching node runs the job itself, so there is no takeover
};

struct control_tally {
    uint32_t job_count;    // total number of jobs
    uint32_t match_count;  // jobs that match the filters, ignoring `limit` and `after`
    uint32_t orphan_count; // CONTROL_OWNER only: number of jobs that no other node could take over
    // The rest is for CONTROL_COUNTS, where `match_count` is the number of jobs that were counted completely.
    uint32_t pruned_count;      // jobs that no longer keep all their runs of the period
    uint64_t duplicate_count;   // due times and tasks that ran more than once
    const uint64_t *run_counts; // indexed by enum ledger_status
    size_t status_count;
    const char *const *troubled; // job names
    size_t troubled_count;
};

struct control_watch {
    int64_t wall_ms;
    uint64_t dropped_count; // events dropped since the previous reply.watch
};

struct control_queue { // the run queue of one node
    const char *node;
    const char *discipline; // the queue's scheduling policy as text, such as "round-robin:1s"
    bool is_own;            // the scheduling policy was set for this node, not for the whole fleet
    struct resources capacity, used;
    uint32_t running, frozen, waiting;
    uint32_t jobs_owned;
    bool is_offline; // listed only if the request has `tasks`; the entries are what awaits the node's return
};

enum control_queue_state { CONTROL_WAITING, CONTROL_RUNNING, CONTROL_FROZEN };
enum control_length { CONTROL_LENGTH_UNKNOWN, CONTROL_LENGTH_STATED, CONTROL_LENGTH_LEARNT };

struct control_queue_entry { // one entry in a node's run queue
    const char *node;
    const char *job;
    struct run_id run;
    enum control_queue_state state;
    uint32_t priority;
    int64_t due_ms;
    uint64_t waited_ms, ran_ms, frozen_ms; // time that the run has spent waiting, running and frozen so far
    uint64_t length_ms, spread_ms;         // expected duration and its uncertainty
    enum control_length length_from;
    // Predicted start and end, or 0 if too far ahead to predict; once the run has started, start_ms is the
    // actual time
    int64_t start_ms, end_ms;
    bool is_guess; // the predicted times are a guess, because the duration of some run is unknown
    // Job whose run must end before this one can start; "" if there is none or it cannot be predicted
    const char *behind;
    uint32_t behind_priority;
    // Concurrency group whose limit the run is waiting for, or ""; `behind` then names a job that is running
    // in that group
    char group[NAME_SIZE];
    uint32_t group_limit, group_held;
    // Node whose reply the concurrency group's owner needs before it lets any run of the group start, or ""
    char group_awaited[NAME_SIZE];
    uint32_t task;         // its number in a batch, or 0
    const char *waits_for; // packed reason if the run is not in the node's run queue yet, otherwise empty
    uint32_t key_slots;    // slot limit of the signer's key if the run is waiting because of it, otherwise 0
    bool is_slot_reserved; // the run is waiting because the last slot is reserved for keys without limits
    bool awaits_votes;     // the run is at-most-once and is waiting for a majority of the voters
};

struct control_count { // see proto/local/metrics_counters.h
    enum ledger_status outcome;
    const char *reason;
    uint64_t count;
};

struct control_traffic {
    const char *name; // name of the traffic class
    uint64_t sent_bytes, received_bytes;
};

// Metrics of one node. Its counters restart from zero when its network process restarts.
struct control_metrics {
    const char *node;
    enum control_state state; // the node's state, as seen by the node that received the request
    const char *version;
    bool is_unasked; // one of many online workers
    bool answered;   // false if the node is offline, slow or does not support the query
    bool accepts_work, clock_trusted;
    uint64_t up_ms;
    int64_t clock_offset_ms; // offset from the median of the other clocks
    uint32_t members_alive, members_suspect, members_dead;
    uint32_t jobs_owned, running, waiting;
    uint32_t voters_needed, voters_available; // as in struct control_voters
    uint32_t zones_differing; // time zones in use on which the nodes disagree, or which some lack
    enum member_storage storage;
    // Storage used, its limit, and free disk space; all 0 if not yet measured
    uint64_t storage_bytes, storage_max_bytes, disk_free_bytes;
    uint64_t storage_repaired_ms; // Unix time, or 0
    uint64_t takeovers, rejected;
    const struct control_count *outcomes; // number of times that each outcome has occurred
    size_t outcome_count;
    const uint64_t *late_counts; // histogram of start delays; the bucket bounds are in metrics_bounds_ms
    size_t late_bucket_count;
    uint64_t late_sum_ms;
    const struct control_traffic *traffic;
    size_t traffic_count;
};

// Health of one job: whether it is failing, and when it last succeeded and failed.
struct control_job_health {
    const char *job;
    bool paused;
    // True if a node that stores the job's history has replied; the fields below, except for the
    // node counts, are valid only then
    bool is_reported;
    // 1 if the job is failing, else 0; for a job that runs on every node, the number of nodes where it is
    // failing
    uint32_t failing;
    uint32_t healthy_count, failing_count, offline_count; // its nodes, if `is_per_node`
    bool is_per_node;                                     // the job runs on every node
    // Time of the job's last success. For a job that runs on every node, the oldest of the nodes' last
    // successes.
    int64_t last_success_ms;
    int64_t last_failure_ms;
    enum ledger_status last_failure;
};

struct control_batch {   // the progress of a batch (proto/record/task_list.h)
    const char *batch;   // "namespace/name"
    const char *command; // of its latest submission, as text that may be truncated
    enum ledger_status status;
    uint32_t task_count; // the sum of the next six fields
    uint32_t ok_count, failed_count, unrun_count, running_count, waiting_count;
    uint32_t missing_count;   // submitted, but not received by this node
    uint32_t cancelled_count; // part of `unrun_count`
    uint32_t paused_count;    // part of `waiting_count`
    int64_t submitted_ms, started_ms, ended_ms, predicted_end_ms, expires_ms;
};

struct control_batch_task {
    const char *batch;
    const char *job; // the chunk that holds the task
    uint32_t number, priority, submission;
    bool is_paused;
    bool is_cancelled; // an operator has cancelled it, perhaps after its end
    const char *const *arguments;
    size_t argument_count;
    uint64_t length_ms;
    struct resources demand;
    enum ledger_status status; // LEDGER_OPEN until no retry follows
    const char *reason;
    uint32_t attempt; // 0 if the task was never given to a node; the fields below are then unset
    struct run_id run;
    const char *node;
    int32_t exit_code;
    int64_t started_ms, ended_ms;
};

enum control_reply_kind {
    // A reply without a payload. Unless it is the `last`, it says that a long search has reached `next_ms`.
    CONTROL_REPLY_END = 1,
    CONTROL_REPLY_STATUS,
    CONTROL_REPLY_MEMBER,
    CONTROL_REPLY_RECORD,
    CONTROL_REPLY_PUT,
    CONTROL_REPLY_JOB,
    CONTROL_REPLY_RUN,
    CONTROL_REPLY_LOG,
    CONTROL_REPLY_WHY,
    CONTROL_REPLY_EVENT_LOG,
    CONTROL_REPLY_OWNER,
    CONTROL_REPLY_QUEUE,
    CONTROL_REPLY_QUEUE_ENTRY,
    CONTROL_REPLY_TALLY,
    CONTROL_REPLY_WATCH,
    CONTROL_REPLY_METRICS,
    CONTROL_REPLY_HEALTH,
    CONTROL_REPLY_BATCH,
    CONTROL_REPLY_BATCH_TASK,
};
enum { CONTROL_REPLY_KIND_MAX = CONTROL_REPLY_BATCH_TASK };

struct control_reply {
    enum control_reply_kind kind;
    bool last;
    uint32_t exit_status; // as in node/cli/command.h
    const char *text;
    bool complete;
    bool is_own_only;               // the node is a worker, and the answer covers only its own runs
    uint32_t unasked_count;         // online workers that were not asked, and may know more
    const char *const *unreachable; // node names
    size_t unreachable_count;
    // In the last reply of runs: a reason that says where the history ends if the answer reaches that far, or
    // ""
    const char *history_end;
    int64_t next_ms; // if results are paged by time, the time at which the next page starts
    union {          // selected by `kind`
        struct control_status status;
        struct control_member member;
        struct bytes record;
        struct control_put put;
        struct control_job job;
        struct control_run run;
        struct control_log log;
        struct control_why why;
        struct control_log_entry log_entry;
        struct control_owner owner;
        struct control_queue queue;
        struct control_queue_entry queue_entry;
        struct control_tally tally;
        struct control_watch watch;
        struct control_metrics metrics;
        struct control_job_health health;
        struct control_batch batch;
        struct control_batch_task batch_task;
    } is;
};

int control_request_decode(struct bytes message, struct arena *arena,
                           struct control_request *ret) WARN_UNUSED;
void control_request_encode(const struct control_request *request, struct buffer *out);
int control_reply_decode(struct bytes message, struct arena *arena, struct control_reply *ret) WARN_UNUSED;
void control_reply_encode(const struct control_reply *reply, struct buffer *out);

// Returns how long the command ran, not counting the time it was frozen; -1 if the run has not both started
// and ended, or if the row is a range of due times.
int64_t control_run_took_ms(const struct control_run *run);
// Returns true if `katydid retry` requested the run, which then has the root of another run.
bool control_run_is_retry(const struct control_run *run);

#endif
