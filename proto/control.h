// control.h - the only API: requests of the command line, replies of the agent.
//
// Both travel over DIR/control (a Unix socket) as u32 length + message, at most
// LIMIT_CONTROL_FRAME_SIZE_MAX. A request is answered by a row of replies; the one with `last` set
// ends it and carries the exit status. The agent signs nothing for anyone: changes arrive as records
// that are already signed (CONTROL_PUT). Decoded into an arena like proto/authority.h. Times are unix
// milliseconds and 0 means none; texts that may be absent are "" and never NULL.
#ifndef PROTO_CONTROL_H
#define PROTO_CONTROL_H

#include "proto/authority.h"
#include "proto/ledger.h"
#include "proto/member.h"

enum {
    CONTROL_MALFORMED = 1,
    CONTROL_RECORD_COUNT_MAX = 512, // in one put: the agent does nothing else while it verifies them
    CONTROL_NAME_COUNT_MAX = 512,
    CONTROL_NEXT_TIME_COUNT = 5,
};

enum control_request_kind {
    CONTROL_STATUS = 1,
    CONTROL_MEMBERS,
    CONTROL_AUTHORITY, // genesis and authority entries from from_number on, then node records: reply.record
    CONTROL_PUT, // take these signed records: one reply.put each; with `follow` at once, as more are to come:
                 // who hears the answer to a later one without it knows that all are durable
    // reply.job each, by name: those that pass `search`, `failed`, `paused`, `conflicts`, `node` and `after`;
    // with at_ms those due until then, the soonest first; with `limit` so many, then reply.tally. With
    // `names` instead what is signed of those alone, in this order
    CONTROL_JOBS,
    CONTROL_JOB, // one; of a deleted name its life alone
    // reply.run each, the newest first. With until_ms a page of that window: all its due times that are later
    // than the end's next_ms, which is the until_ms of the next page. Stretches are cut to fit, and `limit`
    // only says how large a page is to be, roughly.
    CONTROL_RUNS,
    CONTROL_LOGS, // of `run`, or of the last run of `job`; of a whole reply.run for each part instead
    CONTROL_WHY,  // reply.why, reply.run for each part, reply.story each
    // reply.owner of `job`, as if `names` were dead. Without a job: of each that one of them owns now
    // (`limit`, `after`; with `failed` those that nobody would inherit), then reply.tally
    CONTROL_OWNER,
    CONTROL_DRAIN,
    CONTROL_LEAVE,
    CONTROL_WAIT, // until the run that order `run` (its record id) asked for has ended: reply.run, its parts
                  // too
    CONTROL_CLOCK_TRUST, // a person vouches for this node's clock; undo: no longer
    CONTROL_EMIT, // an event `job`, signed by this node, until at_ms, with the data of records[0]: reply.put
    CONTROL_SIGNED, // what counts of the signer with the id `run`: reply.record, its id and then its envelope
    CONTROL_INVITES, // those that still let somebody in: reply.record each
    CONTROL_REJOIN,  // some node of the fleet is at one of the addresses `names`
    CONTROL_QUEUE, // of each node, or of `names`: reply.queue, then reply.turn for each of its first `limit`
                   // runs (of `job`): those that run, then the others as they will have their turn
    // reply.record each: the table without orders; with `job` its history, `limit` due times of it; with
    // `run` too, `limit` segments of that output from from_number on
    CONTROL_BACKUP,
    CONTROL_LOOK, // what would keep `job` from starting on the other nodes that it names: reply.story each
    // reply.story each: what the nodes wrote from since_ms to until_ms, the oldest first, `limit` lines at
    // most; the end's next_ms is the since_ms of the next page
    CONTROL_STORY,
    // Never ends: reply.watch at once, then reply.run, reply.member and reply.job as things happen anywhere
    CONTROL_WATCH,
    CONTROL_METRICS, // reply.meter for each node; then, unless `without_jobs`, reply.standing for each job
};

// Does it only read, or change nothing but by records that somebody has signed? All else is done in the name
// of the node, and is for its owner.
bool control_is_for_guests(enum control_request_kind kind);

struct control_request {
    enum control_request_kind kind;
    const char *job; // "namespace/name", or ""
    const char *run; // hexadecimal id or prefix, or ""
    const struct bytes *records;
    size_t record_count;
    int64_t since_ms, until_ms;
    int64_t at_ms;
    uint32_t limit; // 0: the default
    bool failed, duplicates, follow, undo, now, erase, local;
    const char *const *names;
    size_t name_count;
    uint64_t from_number;
    const char *search, *node, *after; // may be NULL
    bool conflicts, paused, keepers;
    bool without_jobs;
};

enum control_state { CONTROL_ALIVE, CONTROL_SUSPECT, CONTROL_DEAD, CONTROL_LEFT, CONTROL_UNHEARD };

enum control_matter { // what a finding is about
    CONTROL_OF_FLEET,
    CONTROL_OF_NODE,
    CONTROL_OF_CLONE,
    CONTROL_OF_JOB,
    CONTROL_OF_CHANNEL,
    CONTROL_OF_OPERATOR,
    CONTROL_OF_MORE,
};

struct control_problem {
    enum control_matter matter;
    const char *subject;
    const char *text; // a packed reason: REASON_FINDING_*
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
    bool takes_work, drained, clock_trusted;
    bool isolated;            // no other node answers this one
    bool is_copy;             // of a node that lives elsewhere
    const char *clock_reason; // packed: why the clock is not trusted
    uint32_t clock_error_ms;  // 0: nobody can tell
    uint32_t clock_peers;     // clocks it was compared with
    int64_t clock_offset_ms;  // from the middle of those
    enum member_confined confined;
    enum member_storage storage;
    uint64_t generation;
    uint64_t up_ms;
    const char *const *listen; // addresses
    size_t listen_count;
    const char *const *problems; // packed reasons: what needs attention
    size_t problem_count;
    const struct control_problem *findings; // the same, with what each is about
    size_t finding_count;
    struct hash table_digest;
    uint64_t repair_bytes; // table bytes sent by repair since start
    uint64_t rejected;     // records and packets refused since start
    uint32_t records;
};

struct control_member {
    struct node_id node;
    const char *name;
    enum control_state state;
    const char *address;
    struct labels labels;
    bool self, takes_work, clock_trusted, clock_known;
    bool isolated;     // only of oneself
    bool only_streams; // it answers pings by TCP, and those by UDP no more
    bool lacks_zones;  // all time zones, or one that a job goes by
    int64_t clock_offset_ms;
    enum member_confined confined;
    const char *version;
    uint64_t generation;
    uint64_t silent_ms;        // since it was last heard
    struct resources capacity; // none: it has not told any
    const char *copy_address;  // where a clone of it stands aside; "": none is known
};

struct control_job {
    const char *job;
    uint64_t life, version;
    bool paused, running;
    struct bytes definition; // envelope, whole: verify it before believing it
    const char *owner;       // a node name, "" unknown
    const char *const *keepers;
    size_t keeper_count;
    int64_t next_ms;
    int64_t last_due_ms;
    enum ledger_status last_status;
    const struct bytes *conflicts; // envelopes
    size_t conflict_count;
    const struct bytes *pauses; // envelopes
    size_t pause_count;
    const char *problem;          // why it cannot run; "" nothing
    const char *when, *where;     // in words; not where `names` were asked for
    uint32_t conflict_total;      // also where none is shown
    const int64_t *next_times_ms; // of CONTROL_JOB
    size_t next_time_count;
    bool needs_person; // it went wrong last or has a problem, other than a blackout
};

struct control_run { // one row per due time (or a stretch of them), or per run
    const char *job;
    struct run_id run;
    bool has_run;
    int64_t due_ms;
    uint64_t jitter_ms;  // it is to start so much later than due; 0: on time, or nobody knows any more
    int64_t last_due_ms; // of a stretch
    uint64_t count;      // due times in it
    uint64_t step_ms;
    uint32_t attempt;
    const char *owner;
    const char *node;
    enum ledger_status status;
    const char *reason;
    int64_t claimed_ms, started_ms, ended_ms;
    int32_t exit_code, signal;
    uint32_t copies;
    uint32_t duplicate_count; // so many times more than once it ran
    bool is_duplicate;
    struct run_id duplicate_of;
    uint64_t output_bytes;
    uint16_t trigger;         // its index in the definition; 0xffff: an order
    const char *trigger_text; // in words; "": an order, or of a schedule that is over
    struct hash cause;
    struct ledger_usage usage;
    // Where a due time has parts (proto/parts.h):
    uint32_t part_count;   // of the whole, for which no command ran: how many are known. 0: it is no whole
    bool is_part;          // of the whole that was told before it
    uint32_t part_number;  // from 1; 0: it has none
    const char *part_text; // "shard 3/8", also where its whole is not known; "": it is no part
};

struct control_log {
    struct run_id run;
    uint64_t offset;
    uint8_t stream; // 1 stdout, 2 stderr, 0 a note of ours
    int64_t at_ms;
    struct bytes data;
};

enum control_story_kind {
    CONTROL_STORY_OTHER,
    CONTROL_STORY_TAKEOVER, // `node` took `job`, which has had an owner before
    CONTROL_STORY_STARTED,  // the agent of `node`
    CONTROL_STORY_LOST,     // `node` takes `about` for dead: it is, or the network is cut between them
    CONTROL_STORY_LEFT,     // `node` heard that `about` has left
    CONTROL_STORY_BACK,     // `node` hears `about` again
};

struct control_story {
    int64_t at_ms;
    uint64_t stamp;
    const char *node;
    const char *what; // a packed reason
    const char *job;
    enum control_story_kind kind;
    const char *about; // another node
    bool is_internal;  // routine; `why` shows it only with --all
};

struct control_why {
    const char *job;
    bool is_due; // false: not a due time; before_ms and after_ms are the nearest
    int64_t due_ms, before_ms, after_ms;
    enum ledger_status status;
    const char *reason;
    const char *owner;
    const char *node;
    struct run_id run;
    bool has_run;
    uint16_t trigger; // as in a run
    const char *trigger_text;
};

enum control_put_outcome {
    CONTROL_PUT_ADDED = 1,
    CONTROL_PUT_KNOWN,
    CONTROL_PUT_REFUSED, // text says why and what to do
};

struct control_put {
    struct hash record;
    enum control_put_outcome outcome;
    const char *text;
};

struct control_owner {
    const char *job;
    const char *owner;
    const char *const *keepers;
    size_t keeper_count;
    bool is_each; // every node that it names runs it for itself: nobody inherits
};

struct control_tally {
    uint32_t job_count;    // all that there are
    uint32_t match_count;  // whatever `limit` and `after` say
    uint32_t orphan_count; // of CONTROL_OWNER: jobs that no other node may run
};

struct control_watch {
    int64_t wall_ms;
    uint64_t left_out_count; // of events, since the last of these
};

struct control_queue { // of one node
    const char *node;
    const char *discipline; // as people name it: "round-robin:1s"
    bool is_own;            // the node was started with it; else it is the fleet's
    struct resources capacity, used;
    uint32_t running, frozen, waiting;
    uint32_t jobs_owned;
};

enum control_turn_state { CONTROL_WAITING, CONTROL_RUNNING, CONTROL_FROZEN };
enum control_length { CONTROL_LENGTH_UNKNOWN, CONTROL_LENGTH_STATED, CONTROL_LENGTH_LEARNT };

struct control_turn { // a run in the queue of a node
    const char *node;
    const char *job;
    struct run_id run;
    enum control_turn_state state;
    uint32_t priority;
    int64_t due_ms;
    uint64_t waited_ms, ran_ms, frozen_ms; // so far
    uint64_t length_ms, spread_ms;         // how long it takes, give or take
    enum control_length length_from;
    int64_t start_ms, end_ms; // predicted; of one that has begun: when it did. 0: too far ahead to tell
    bool is_guess;            // the prediction rests on a length that nobody knows
    const char *behind;       // the job whose run makes room for it; "": none, or too far ahead
    uint32_t behind_priority;
    char group[NAME_ROOM]; // it waits for a permit of this one, and `behind` holds one; "": it does not
    uint32_t group_limit, group_held;
    char group_awaited[NAME_ROOM]; // nothing is granted until this node has answered; "": none
};

struct control_count { // see proto/meter.h
    enum ledger_status outcome;
    const char *reason;
    uint64_t count;
};

struct control_traffic {
    const char *name; // of a class
    uint64_t sent_bytes, received_bytes;
};

struct control_meter { // of one node; what is counted, since its network process began
    const char *node;
    enum control_state state; // as the node that was asked sees it
    const char *version;
    bool answered; // false: the node is offline, slow or does not support the query
    bool takes_work, clock_trusted;
    uint64_t up_ms;
    int64_t clock_offset_ms; // from the middle of the others
    uint32_t members_alive, members_suspect, members_dead;
    uint32_t jobs_owned, running, waiting;
    enum member_storage storage;
    uint64_t storage_bytes, storage_max_bytes, disk_free_bytes; // all 0: its disk has not said
    uint64_t takeovers, rejected;
    const struct control_count *outcomes; // those that there were
    size_t outcome_count;
    const uint64_t *late_counts; // by meter_bounds_ms
    size_t late_bucket_count;
    uint64_t late_sum_ms;
    const struct control_traffic *traffic;
    size_t traffic_count;
};

struct control_standing { // how a job fares; times as in node/core/cause/health.h
    const char *job;
    bool paused;
    bool known;              // some node that keeps its records has told the following
    uint32_t failing;        // 0 or 1; of a job that each node sees to, on how many
    int64_t last_success_ms; // of such a job, on the node where that is longest ago
    int64_t last_failure_ms;
    enum ledger_status last_failure;
};

enum control_reply_kind {
    CONTROL_REPLY_END = 1, // only `last`, exit_status, text
    CONTROL_REPLY_STATUS,
    CONTROL_REPLY_MEMBER,
    CONTROL_REPLY_RECORD,
    CONTROL_REPLY_PUT,
    CONTROL_REPLY_JOB,
    CONTROL_REPLY_RUN,
    CONTROL_REPLY_LOG,
    CONTROL_REPLY_WHY,
    CONTROL_REPLY_STORY,
    CONTROL_REPLY_OWNER,
    CONTROL_REPLY_QUEUE,
    CONTROL_REPLY_TURN,
    CONTROL_REPLY_TALLY,
    CONTROL_REPLY_WATCH,
    CONTROL_REPLY_METER,
    CONTROL_REPLY_STANDING,
};
enum { CONTROL_REPLY_KIND_MAX = CONTROL_REPLY_STANDING };

struct control_reply {
    enum control_reply_kind kind;
    bool last;
    uint32_t exit_status; // as in node/cli/command.h
    const char *text;
    bool complete;
    const char *const *unreachable; // node names
    size_t unreachable_count;
    int64_t next_ms; // of a window: where its next page is
    union {          // by kind
        struct control_status status;
        struct control_member member;
        struct bytes record;
        struct control_put put;
        struct control_job job;
        struct control_run run;
        struct control_log log;
        struct control_why why;
        struct control_story story;
        struct control_owner owner;
        struct control_queue queue;
        struct control_turn turn;
        struct control_tally tally;
        struct control_watch watch;
        struct control_meter meter;
        struct control_standing standing;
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

#endif
