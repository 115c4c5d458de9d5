// jobs.h - the jobs of the table as this node works on them: compiled triggers, cursors, what is due next.
//
// A struct job lives as long as its name is in the table (a deleted job goes as soon as nothing of it
// runs here). It is rebuilt in place when its definition changes (intake/jobs_follow.h); due times already
// claimed stay, so an edit that leaves the schedule alone moves nothing. There may be 100,000: what is seldom
// asked for is decoded when it is, and what is mostly empty takes no room.
#ifndef NODE_CORE_JOB_JOBS_H
#define NODE_CORE_JOB_JOBS_H

#include "crdt/permission.h"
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

struct blackout;
struct definition;
struct directory_node;
struct due;
struct fleet;
struct self;
struct streak;
struct table_job;

// One trigger of a job, for one target: up to which due time it is decided.
struct jobs_slot {
    uint16_t trigger;        // index in the definition
    uint32_t block_step_ms;  // its due times are this far apart and claimed in blocks; 0: one by one
    int64_t end_period_ms;   // its period counts from the end of a run (fixed_delay.h); 0: it does not
    struct due *compiled;    // owned; NULL: no calendar, or it cannot be computed
    struct blackout *barred; // owned; of a trigger without one; NULL: whenever something happens is fine
    int64_t decided_ms; // claimed or judged up to here, events as well; never falls within a schedule version
    int64_t written_ms; // the cursor on disk
    int64_t certain_ms; // what the disk said of decided_ms when this process began; 0: nothing
    int64_t judged_ms;  // where the first of the verdicts begins that were read then; 0: there was none
    uint64_t told_ms;   // monotonic: what did not start it was told of; 0: never
    int64_t stretch_ms; // the first of the events that lately were too many (cause/emissions.h)
    int64_t stretch_last_ms; // and the last; behind decided_ms: not written yet
    uint64_t stretch_count;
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

struct jobs_asked { // somebody a `take` asks
    struct node_id id;
    bool sent;
    bool answered;
    uint8_t tries;    // in vain
    uint64_t step;    // the epoch number it was asked about, on the way to that of this take; 0: that itself
    bool is_executor; // asked for that alone, beyond JOBS_ASKED_MAX
};

enum { JOBS_EARLY_MAX = 8 };

struct jobs_early { // somebody took the job although it was not its turn (ownership/takeover.h)
    struct node_id id;
    uint64_t since_ms; // monotonic
    uint8_t count;
};

#define JOBS_WAITING "waiting"  // so begins a problem that time will mend
#define JOBS_DENIED  "denied: " // and one for which its due times are denied

enum {
    JOBS_ZONE_MS = 1000,   // reading a time zone takes less
    JOBS_QUEUED_MS = 1000, // to have waited for less is not worth a word
};

struct jobs_last {  // how it went last
    int64_t due_ms; // 0: not known
    enum ledger_status status;
};

struct jobs_health {                // see cause/health.h
    int64_t bad_ms, good_ms;        // 0: nothing is known to have gone wrong, or well
    uint8_t status;                 // enum ledger_status, of what went wrong last
    uint8_t wait_s;                 // until that is said: more may be on its way
    bool is_unsaid;                 // it has changed since channels were told
    bool is_asked, is_read;         // what the disk knows of it
    bool is_recalling, is_recalled; // the same of its last ends alone, for metrics
};

struct job {          // small fields stand together, in eights of bytes
    const char *name; // "namespace/name"; behind this struct
    uint64_t life;
    struct table_job *row;           // the table's; NULL while the name is deleted
    const struct definition *former; // borrowed: it stands in for a schedule that is over (intake/past.h)

    // From the active definition, which itself is decoded when somebody asks (jobs_definition).
    struct hash definition_id;
    struct node_id signer;
    uint64_t schedule_version;
    uint64_t since, signed_since; // stamps: what it starts for lies after the first; see jobs_follow_time
    uint64_t max_clock_error_ms;  // 0: no bound
    bool is_paused;
    bool can_pause_itself;   // its definition says when (schedule/self_pause.h)
    bool is_each;            // every matching node sees to its own due times
    uint8_t parts_kind;      // enum parts_kind
    bool has_wholes;         // some of its due times may go on in parts (schedule/whole.h)
    bool is_anywhere;        // it chooses no nodes and has no demand
    bool waits;              // some trigger of it waits for something to happen
    bool follows;            // some trigger of it comes after other jobs (cause/ends.h)
    bool is_hook;            // and one after everybody (cause/upstream.h)
    bool is_channel;         // some trigger of it waits for news (trigger/news_trigger.h)
    bool awaits_boot;        // for this boot of the machine (trigger/triggers.h)
    bool needs_clock;        // it goes by the calendar: owned only where the clock is trusted
    uint32_t zone_tag;       // and where its time zone is known (proto/member.h); 0: it needs none
    bool is_denied;          // its signer is revoked, or it needs what this build has not
    bool is_over;            // the term of its signer has ended
    bool is_shown;           // the runner was shown a definition of it
    bool settles;            // no node may own it, and this one is the first keeper
    char *problem;           // owned; why it cannot be scheduled here; NULL: nothing
    uint64_t zone_wanted_ms; // monotonic: since when it waits for its time zone; 0: it does not

    struct jobs_stall *stall; // owned; it stands still; NULL: it goes on
    struct streak *streak;    // owned; its failures in a row; NULL: it cannot pause itself

    struct tenure tenure;
    struct jobs_asked *asked; // owned; while taking
    size_t asked_count, asked_capacity;
    uint32_t index;           // in jobs.by_index and in the heap
    bool is_in_line;          // whose it is has to be worked out anew (owner.h)
    bool has_unsent;          // somebody is to be asked about it (ownership/takeover.h)
    uint8_t round;            // of the present take: what its answers told may have to be asked about
    uint8_t anew;             // enum takeover_anew: why it takes what it had already
    uint64_t retry_ms;        // monotonic: take again then, if still named; 0: no
    struct jobs_early *early; // owned, JOBS_EARLY_MAX; NULL: nobody lately
    uint64_t look_ms;         // monotonic: whoever took it may have given it up again by then; 0: nobody did

    struct jobs_slot *slots; // owned, one a trigger
    size_t slot_count;
    struct jobs_pending *pending; // owned, by start_ms
    size_t pending_count, pending_capacity;
    struct known known;
    uint32_t live;   // runs of it here
    uint32_t queued; // of `pending`, those with an entry
    struct estimate estimate;
    uint64_t ends_seen;    // of ends: up to which serial it looked
    struct jobs_last last; // as this node's ledger has it
    struct jobs_last told; // by whoever sees to it, when somebody here asked
    char *told_trouble;    // owned; with it; NULL: none
    uint64_t told_ms;      // monotonic
    struct jobs_health health;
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

// Why the job cannot be scheduled here. What begins with JOBS_WAITING is nobody's concern yet.
void jobs_set_problem(struct job *job, const char *format, ...) PRINTF_LIKE(2, 3);
void jobs_clear_problem(struct job *job);
// What is amiss with what a trigger waits for; "": nothing is. False: it was the same before.
bool jobs_set_trouble(struct jobs_slot *slot, const char *text);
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
// Why it starts now, as the runner is to be told: having waited for its turn, it may be late.
uint8_t jobs_pending_cause(const struct jobs *jobs, const struct jobs_pending *pending);
// To be called for each that is taken out of `pending`; one that stays may come to the queue again.
void jobs_leave_queue(struct jobs *jobs, struct job *job, struct jobs_pending *pending);
void jobs_leave_queue_all(struct jobs *jobs, struct job *job);
void jobs_clear_pending(struct jobs *jobs,
                        struct job *job);     // all go, and their memory; see known_due.queued_ms
void jobs_clear_slot(struct jobs_slot *slot); // what was compiled of the trigger; what is decided stays
void jobs_free_slots(struct job *job);

#endif
