// jobs.h - this node's in-memory state of each job, and the collection of all jobs.
//
// A struct job exists while its name is in the job table; a deleted job is freed once none of its runs is
// left on this node. It is updated in place when its definition changes (intake/jobs_follow.h). Claimed due
// times are kept, so an edit that leaves the schedule alone moves nothing. There may be 100,000 jobs: rarely
// used data is decoded on demand, and state that is usually empty is allocated separately.
//
// Any module may read a job, but each part is written by one module only. tests/check/check_writers.py lists
// the writers and enforces this.
#ifndef NODE_CORE_JOB_JOBS_H
#define NODE_CORE_JOB_JOBS_H

#include "crdt/permission.h"
#include "node/core/job/cursor.h"
#include "node/core/job/owner.h"
#include "node/core/job/tenure.h"
#include "node/core/ledger/known.h"
#include "node/core/queue/estimate.h"
#include "node/core/queue/queue.h"
#include "proto/base.h"
#include "proto/heap.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/limits.h"
#include "proto/name.h"

struct directory_node;

// Events that a trigger dropped because of a throttle or rate limit. Written by the trigger modules.
struct trigger_drops {
    uint64_t reported_ms; // monotonic: when drops were last reported, to rate-limit the reports; 0: never
    int64_t first_ms;     // wall: first event of the current range of dropped events (cause/emissions.h)
    int64_t last_ms;      // wall: its last event; if after the cursor, the skip record is not written yet
    uint64_t count;       // events in the range
};

// Run-time state of one trigger of a job.
struct trigger_state {
    uint16_t trigger;        // index in the definition
    uint32_t block_step_ms;  // spacing of due times that are claimed in blocks; 0: claimed one by one
    int64_t end_period_ms;   // delay from the end of a run to the next due time (fixed_delay.h); 0: none
    struct due *compiled;    // owned; NULL: not a calendar trigger, or it could not be compiled
    struct blackout *barred; // owned; blackouts of a trigger without a calendar; NULL: none
    struct cursor cursor;
    struct trigger_drops drops;
    char *trouble; // owned; what is amiss with what it waits for, the job goes on; NULL: nothing
};

// A due time that is claimed and has not been started: an attempt in waiting.
struct jobs_pending {
    struct known_key key;
    uint32_t attempt;
    uint8_t cause;             // enum frame_cause
    bool is_held;              // by a condition of its job (schedule/condition.h)
    bool is_placed;            // on this node, when it was claimed (schedule/handover.h)
    int64_t ready_ms;          // wall, if it is held: when it could first have started
    int64_t start_ms;          // wall: due time, or later for a retry
    uint64_t step_ms;          // to the next due time where these come every few seconds; 0: they do not
    struct queue_entry *entry; // it waits for nothing but its turn in jobs.queue; NULL: it is not so far
};

struct jobs_stall {            // see schedule/stall.h
    enum ledger_status status; // what its due times get
    char reason[256];
    int64_t from_ms;                             // wall: a person stopped it; 0: nobody did
    int64_t since_ms;                            // wall: this node saw it stand still
    int64_t write_ms;                            // wall: what passed by is written then
    int64_t stretch_ms[LIMIT_TRIGGER_COUNT_MAX]; // first due time of the verdict written; 0: none yet
    uint64_t counted[LIMIT_TRIGGER_COUNT_MAX];   // due times of it that the meter has
};

enum { JOBS_ASKED_MAX = 16 };

struct job_takeover_peer { // a node that is asked during a takeover
    struct node_id id;
    bool sent;
    bool answered;
    uint8_t tries;    // requests that got no answer
    uint64_t step;    // intermediate epoch number in the last request; 0: the takeover's own epoch
    bool is_executor; // asked only because it executes a run; does not count towards JOBS_ASKED_MAX
};

enum { JOBS_EARLY_MAX = 8 };

struct job_early_takeover { // a node that took the job over out of turn (ownership/takeover.h)
    struct node_id id;
    uint64_t since_ms; // monotonic: the first time
    uint8_t count;     // how often since then
};

enum {
    JOBS_ZONE_MS = 1000,   // reading a time zone takes less
    JOBS_QUEUED_MS = 1000, // to have waited for less is not worth a word
};

struct jobs_last {  // how it went last
    int64_t due_ms; // 0: not known
    enum ledger_status status;
};

// Values compiled from the active definition; jobs_definition() decodes the rest on demand.
// Written by intake/jobs_follow.c.
struct job_spec {
    struct hash definition_id;
    struct node_id signer;
    uint64_t schedule_version;
    uint64_t since;              // stamp: only occurrences after it run; see jobs_follow_time()
    uint64_t signed_since;       // stamp: `since` as signed; differs if the signer's clock was far ahead
    uint64_t max_clock_error_ms; // 0: no bound
    uint64_t zone_requested_ms;  // monotonic: when the job began to wait for its time zone; 0: not waiting
    uint32_t zone_tag;           // the time zone that an owner must know (proto/member.h); 0: none
    uint8_t fanout_kind;         // enum parts_kind
    bool is_paused;              // by an operator
    bool is_per_node;            // `spread: all`: every matching node schedules its own occurrences
    bool runs_anywhere;          // no node selector and no resource demand
    bool needs_clock;            // only a node with a trusted clock may own the job
    bool has_circuit_breaker;    // pauses itself after consecutive failures (schedule/self_pause.h)
    bool has_event_trigger;      // at least one trigger is not a calendar trigger
    bool has_dependencies;       // at least one trigger depends on other jobs (cause/ends.h)
    bool is_hook;                // a trigger depends on all jobs (cause/upstream.h)
    bool is_denied;              // must not run: the signer lacks permission, or a feature is unsupported
    bool is_signer_expired;      // the signer's key is outside its validity period
};

// Claimed attempts that have not started. Written by jobs.c and the scheduler.
struct job_pending_list {
    struct jobs_pending *items; // owned, sorted by start_ms
    size_t count, capacity;
    uint32_t queued_count; // items that have an entry in the run queue
};

// This node's evaluation of which node should own the job. Written by owner.c and ownership/owner_follow.c.
struct job_ranking {
    uint64_t recheck_ms; // monotonic: when to check whether a new owner has given the job up; 0: never
    bool is_queued;      // waiting in jobs.owners to be ranked again
    bool records_skips;  // writes skip records even if not the owner: first replica of a job that no node
                         // may own, or a matching node of a per-node job
};

// Progress of this node's takeover of the job. Written by the files behind ownership/takeover.h.
struct job_takeover {
    struct job_takeover_peer *peers; // owned; NULL unless a takeover is in progress
    size_t peer_count, peer_capacity;
    struct job_early_takeover *early; // owned, JOBS_EARLY_MAX entries; NULL: none recently
    uint64_t retry_ms;                // monotonic: when to retry a refused takeover; 0: no retry is planned
    uint8_t round;                    // extra rounds of requests, needed when replies reveal unknown claims
    uint8_t repeat_reason;            // enum takeover_anew: why the owner repeats its takeover
    bool has_unsent;                  // some peer's request has not been sent yet
    bool was_owned_elsewhere;         // another node has owned the job since this node last did
};

// Progress of the triggers that are not calendar triggers. Written by the trigger modules.
struct job_events {
    uint64_t upstream_serial; // upstream results up to this serial number are processed (cause/ends.h)
    bool awaits_boot;         // a boot trigger has not fired yet for this boot of the machine
};

// Summary of the results and skip records that this node has seen. Written by replication/ledger_writer.c.
struct job_outcomes {
    struct jobs_last last;
    struct estimate estimate; // of the duration of a run
};

// The job's status as other nodes reported it in reply to the latest status query. Written by api/api.c.
struct job_reported {
    struct jobs_last last;
    char *trouble;        // owned; NULL: none
    uint64_t received_ms; // monotonic
};

// Input for alerts and metrics. Written by cause/health.c and trigger/bulletin.c.
struct job_health {
    int64_t bad_ms, good_ms;        // wall: due times of the latest failure and success; 0: none known
    uint8_t status;                 // enum ledger_status of the latest failure
    uint8_t wait_s;                 // delay before it is reported, because more records may arrive
    bool is_channel;                // the job is an alert channel (trigger/news_trigger.h)
    bool is_unsaid;                 // changed since it was last reported to the alert channels
    bool is_asked, is_read;         // the disk query for recent runs was sent; has completed
    bool is_recalling, is_recalled; // the same for the query for the latest results, which metrics use
};

struct job {
    const char *name;                // "namespace/name"; stored directly after this struct
    uint64_t life;                   // incarnation: distinguishes jobs created under the same name
    struct table_job *row;           // borrowed from the job table; NULL while the job is deleted
    const struct definition *former; // borrowed; set only in a stand-in for a retired schedule (past.h)
    uint32_t index;                  // in jobs.by_index and in the timer heap
    uint32_t run_count;              // runs of this incarnation on this node (run/runs.h)
    bool has_open_fanout;            // a fan-out run may be in progress (schedule/whole.h)
    bool is_sent_to_runner;          // the runner has been sent a definition of this job (schedule/launch.h)
    char *problem;                   // owned; why it cannot be scheduled here; NULL: nothing

    struct jobs_stall *stall; // owned; why the job is suspended; NULL: it is not
    struct streak *streak;    // owned; consecutive failures; NULL: no circuit breaker

    struct job_spec spec;
    struct trigger_state *triggers; // owned, in the order of the definition
    size_t trigger_count;
    struct job_events events;
    struct job_pending_list pending;
    struct known known; // attempt table: recent occurrences and their attempts

    struct tenure tenure; // ownership state
    struct job_ranking ranking;
    struct job_takeover takeover;

    struct job_outcomes outcomes;
    struct job_reported reported;
    struct job_health health;
};

struct jobs {
    struct self *self;
    struct fleet *fleet;
    struct job **items; // owned, by name
    size_t count, capacity;
    struct job **by_index; // borrowed; NULL where an index is free
    size_t index_count, index_capacity;
    size_t free_index;  // none below it is free
    struct heap due;    // wall times at which jobs want schedule_wake
    size_t known_count; // due times in memory, of all jobs; about
    struct owners owners;
    struct queue queue; // an entry is owned by its job while it waits, then by its struct run
};

struct jobs_history { // its retention: due times since then are kept, and the newest of these
    int64_t since_ms;
    uint32_t keep_runs; // 0: of a deleted job, any number
    uint32_t drop_runs; // beyond these they go: a few more, so that who missed some compares what others have
};

// Where a job may run, worked out once for many nodes. To be used at once, as it points into the table and
// the authority log.
struct jobs_reach {
    bool is_nowhere;
    const struct node_id *out;           // this node, which is out of the fleet; NULL: it is not
    bool is_beyond_scope;                // its signer is revoked: no scope counts
    struct permission_reach scope;       // of its signer
    const struct definition *definition; // with a selector or a demand; NULL: it has neither
    const struct fleet *fleet;
};

void jobs_deinit(struct jobs *jobs);
struct job *jobs_find(const struct jobs *jobs, const char *name);   // NULL: none
struct job *jobs_get(struct jobs *jobs, const char *name);          // makes an empty one where there is none
size_t jobs_count_up_to(const struct jobs *jobs, const char *name); // items that do not come after the name
// Lets go of a job that is deleted and of which nothing runs here. `job` may be gone afterwards.
void jobs_forget_if_gone(struct jobs *jobs, struct job *job);

struct table_job *jobs_row(const struct jobs *jobs, const char *name); // the table's; NULL: never seen
// The job's definition; NULL while it is deleted. Use it at once: table_job_definition says how long it
// stays.
const struct definition *jobs_definition(const struct jobs *jobs, const struct job *job);
// Of a deleted job all is kept until the deletion is as old as history gets by default.
struct jobs_history jobs_history(const struct jobs *jobs, const char *name);

// Target of this job's occurrences here: this node for each-node jobs, zero else.
struct node_id jobs_target(const struct jobs *jobs, const struct job *job);
// Is what has this target a part of a due time (proto/parts.h)? `job` may be NULL.
bool jobs_is_part(const struct job *job, const struct node_id *target);
bool jobs_is_whole(const struct job *job, const struct node_id *target); // of a due time that has parts
// The occurrence a key of this job stands for.
struct ledger_occurrence jobs_occurrence(const struct job *job, const struct known_key *key);
struct occurrence_id jobs_occurrence_id(const struct job *job, const struct known_key *key);
// That a trigger of the job is decided up to this time, as the ledger keeps it.
struct ledger_cursor jobs_cursor(const struct jobs *jobs, const struct job *job, uint16_t trigger,
                                 int64_t decided_ms);

// What the definition demands and the node has not, as far as it has told; NULL: nothing.
const struct resources_item *jobs_find_lack(const struct fleet *fleet, const struct definition *definition,
                                            const struct node_id *node);
// Do the selector of the definition and the scope of its signer reach this node, and does its demand fit?
bool jobs_runs_on(const struct jobs *jobs, const struct job *job, const struct node_id *node);
struct jobs_reach jobs_reach_of(const struct jobs *jobs, const struct job *job);
bool jobs_reaches(const struct jobs_reach *reach, const struct directory_node *node);
bool jobs_prefers(const struct jobs_reach *reach, const struct directory_node *node);
// The time zone its due times hang on, as members tell of zones (proto/member.h); 0: none, or UTC.
uint32_t jobs_zone_tag(const struct definition *definition);

// Records why the job cannot be scheduled here. Problems and troubles are packed reasons (proto/reason.h).
void jobs_set_problem(struct job *job, const char *reason);
void jobs_clear_problem(struct job *job);
// What is amiss with what a trigger waits for; "": nothing is. False: it was the same before.
bool jobs_set_trouble(struct trigger_state *slot, const char *text);
const char *jobs_trouble(const struct job *job); // its own pause, or that of a trigger; NULL: none, or paused
// Why this machine cannot tell when the job is due, in words that are the same for all jobs of that time
// zone; NULL: it can.
const char *jobs_zone_problem(const struct jobs *jobs, const struct job *job);
// What people are told: its problem, else its trouble. The moment it takes to read a time zone is none.
const char *jobs_complaint(const struct jobs *jobs, const struct job *job);

// Wall time at which a person last resumed it, whatever that lifted; 0: nobody did.
int64_t jobs_resumed_ms(const struct job *job);
// Takes what is later than `last`.
void jobs_note_last(struct jobs_last *last, enum ledger_status status, int64_t due_ms);
// Does the end of its last due time need a person? Not what people themselves stopped.
bool jobs_went_wrong(const struct jobs_last *last);

void jobs_add_pending(struct job *job, const struct jobs_pending *pending); // in its place by start_ms
// Removes a pending attempt, from the run queue as well, and returns it.
struct jobs_pending jobs_remove_pending(struct jobs *jobs, struct job *job, size_t index);
// Attaches a new run queue entry to a pending attempt that has none. The job then owns the entry.
void jobs_enter_queue(struct job *job, struct jobs_pending *pending, struct queue_entry *entry);
// Why it starts now, as the runner is to be told: having waited for its turn, it may be late.
uint8_t jobs_pending_cause(const struct jobs *jobs, const struct jobs_pending *pending);
// To be called for each that is taken out of `pending`; one that stays may come to the queue again.
void jobs_leave_queue(struct jobs *jobs, struct job *job, struct jobs_pending *pending);
void jobs_leave_queue_all(struct jobs *jobs, struct job *job);
void jobs_clear_pending(struct jobs *jobs,
                        struct job *job); // all go, and their memory; see known_due.queued_ms
// Frees the trigger's compiled calendar and blackouts. The cursor is kept.
void jobs_clear_trigger(struct trigger_state *slot);
void jobs_free_triggers(struct job *job);

#endif
