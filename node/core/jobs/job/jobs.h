// jobs.h - this node's in-memory state of each job, and the collection of all jobs.
//
// A struct job exists while its name is in the job table; a deleted job is freed once none of its runs is
// left on this node. The struct is updated in place when the definition changes (ingest/job_compile.h). Due
// times that are already claimed are kept, so an edit that does not change the schedule does not shift or
// drop any run. There may be 100,000 jobs, so rarely used data is decoded on demand, and state that is
// usually empty is allocated separately.
//
// Any module may read a job, but each part is written by one module only. The compiler enforces that
// (proto/base/member_access.h).
#ifndef NODE_CORE_JOBS_JOB_JOBS_H
#define NODE_CORE_JOBS_JOB_JOBS_H

#include "crdt/permission_check.h"
#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/quarantine.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/job/attempt_state.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/expiry_witness.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/outliers.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/owner_state.h"
#include "node/core/jobs/job/schedule_cursor.h"
#include "node/core/jobs/queue/run_queue.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/base.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/base/member_access.h"
#include "proto/base/name_validation.h"
#include "proto/base/timer_heap.h"
#include "proto/local/runner_frame.h"
#include "proto/local/stream_activity.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

struct directory_node;
struct features;
struct zone;

// State of a trigger that waits for several jobs.
struct trigger_join {
    struct trigger *window; // owned; NULL if the results are matched by root
    uint64_t id;            // caches joins_id() (causes/open_joins.h), or 0
};

// Run-time state of one trigger of a job.
struct trigger_state {
    WRITTEN_BY(jobs, uint16_t, trigger);          // its number (proto/record/trigger_id.h)
    WRITTEN_BY(jobs, uint64_t, schedule_version); // 0 if no trigger has this number
    WRITTEN_BY(jobs, uint64_t, signed_since);     // see jobs_since()
    // Interval between due times if one claim covers several of them, or 0 if each is claimed on its own
    WRITTEN_BY(job_compile, uint32_t, block_step_ms);
    // Delay from a run's end to the next due time (fixed_delay.h), or 0 if unused
    WRITTEN_BY(jobs, int64_t, end_period_ms);
    // Owned; the compiled calendar, or NULL if there is none or it is invalid
    WRITTEN_BY(jobs, struct due *, compiled);
    WRITTEN_BY(jobs, struct due *, blackout); // owned; blackouts of a non-calendar trigger, or NULL
    // Owned; NULL for other triggers, and while the job's zone is missing
    WRITTEN_BY(jobs, struct trigger_join *, join);
    WRITTEN_BY(schedule_cursor, struct cursor, cursor);
    // The latest due time that was late because the job was catching up, or 0
    WRITTEN_BY(concurrency_policy, int64_t, behind_ms);
    // Owned; opaque (triggers/dropped_causes.h); NULL if there are none
    WRITTEN_BY(dropped_causes, struct trigger_drops *, drops);
    WRITTEN_BY(interval_fill_in, uint64_t, fill_in_ms); // monotonic time of the next fill-in run, or 0
    WRITTEN_BY(jobs, char *, warning); // owned; non-fatal problem with the trigger's event source, or NULL
    WRITTEN_BY(stream_trigger, struct trigger_stream *, stream); // owned; NULL until the runner reports
};

struct trigger_stream { // the runner's last report on a stream command
    struct stream_activity activity;
    char problem[FRAME_REASON_SIZE];
};

// An attempt that has been claimed but not started yet.
struct jobs_pending {
    struct attempts_key key;
    uint32_t attempt;
    uint8_t cause; // enum frame_cause
    // This node was already chosen as the executor when the attempt was claimed (scheduler/remote_dispatch.h)
    bool is_placed;
    // Why the owner gives the attempt to no node (enum reason_code), or 0; and when it looks again
    // (monotonic)
    uint16_t parked_for;
    uint64_t parked_until_ms;
    struct attempt_progress progress;
    int64_t start_ms;          // wall time to start at: the due time, or later for a retry
    uint64_t step_ms;          // interval to the next due time if the job runs every few seconds, otherwise 0
    struct queue_entry *entry; // entry in jobs.queue while the state is ATTEMPT_QUEUED, otherwise NULL
};

struct job_suspension {        // state of a suspended job (scheduler/suspension_skips.h)
    enum ledger_status status; // outcome recorded for due times that pass while the job is suspended
    char reason[256];
    int64_t from_ms;  // wall time at which an operator stopped the job, or 0 for other suspensions
    int64_t since_ms; // wall time at which this node noticed the suspension
    int64_t until_ms; // wall time at which its pauses expire, or INT64_MAX
    int64_t write_ms; // wall time at which the next skip record is written
    bool is_awaited;  // instead, each due time gets a skip record of its own at once
    struct skip_range ranges[LIMIT_TRIGGER_COUNT_MAX]; // by trigger
};

enum { JOBS_QUERIED_MAX = BOUND(16, 4) };

struct job_takeover_peer { // a node that is queried during a takeover
    struct node_id id;
    bool sent;
    bool answered;
    bool is_overdue;   // has been silent for too long, so the takeover does not wait for it
    uint8_t tries;     // requests that got no answer
    uint64_t asked_ms; // monotonic time of the first request, or of the latest one if the peer is overdue
    // Intermediate epoch number requested from this peer, or 0 if none is needed. A peer accepts only a
    // limited increase, so one that is far behind is raised in steps.
    uint64_t step;
};

enum { JOBS_EARLY_MAX = BOUND(8, 2) };

// Counts the takeovers of a job by one node that did not rank first for it in our view. Only a few are
// tolerated (ownership/takeover.h).
struct job_early_takeover {
    struct node_id id;
    uint64_t since_ms; // monotonic time of the node's first takeover while it did not rank first
    uint8_t count;     // number of its takeovers since since_ms
};

enum {
    JOBS_SETTLED_KEEP_COUNT =
        64, // number of newest occurrences per job that stay in memory regardless of age
    JOBS_AWAKE_COUNT = 3,
    JOBS_ZONE_MS = 1000,   // upper bound on the time needed to load a time zone
    JOBS_QUEUED_MS = 1000, // shorter waits in the queue are not reported
};

// Values compiled from the active definition; jobs_definition() decodes the rest on demand.
struct job_spec {
    struct hash definition_id;
    struct node_id signer;
    uint64_t schedule_version;
    uint64_t schedule_tag; // see struct table_record
    // Stamp of the last change of the schedule, which kept triggers predate (see jobs_on_time_jump())
    uint64_t since;
    // The schedule's start as written in the definition. Differs from `since` if the signer's clock was far
    // ahead.
    uint64_t signed_since;
    uint64_t max_clock_error_ms; // maximum tolerated clock error, or 0 for no limit
    uint64_t expect_within_ms;   // grace before a run is overdue (alerts/overdue.h), or 0 for the default
    // Wall time at which this running worker got the job, or 0. It may have had the job before, and forgotten
    // its runs.
    int64_t received_ms;
    // Monotonic time at which the job began waiting for its time zone to load, or 0
    uint64_t zone_requested_ms;
    uint32_t zone_tag; // tag of the time zone that an owner must know (proto/record/member_records.h), or 0
    uint32_t zone_name_tag;   // the same, also if the schedule does not need that zone
    uint32_t group_tag;       // see jobs_set_group()
    bool ignores_drain;       // a rollout of `exec` (admission_is_exempt)
    uint32_t user_tag;        // see features_user_tag()
    uint8_t fanout_kind;      // enum spread_kind
    bool is_paused;           // paused by an operator
    bool is_per_node;         // `spread: all`: every matching node schedules its own occurrences
    bool runs_anywhere;       // no node selector, resource demand, secret or required feature
    bool needs_clock;         // only a node with a trusted clock may own the job
    bool has_circuit_breaker; // pauses itself after consecutive failures (scheduler/self_pause.h)
    bool has_releases;        // definition_has_releases()
    bool has_event_trigger;   // at least one trigger is not a calendar trigger
    bool has_cron;            // a trigger, window or blackout has a cron expression
    bool awaits_compile;      // left for jobs_compile_deferred()
    bool has_webhook;
    bool has_alert_trigger;
    bool has_dependencies; // at least one trigger depends on other jobs (causes/job_completions.h)
    bool is_serial_chain;
    bool had_dependencies; // a schedule that was recently replaced had such a trigger
    // A trigger fires on the results of any job, not of specific ones (causes/upstream_fan_in.h)
    bool is_hook;
    bool is_at_most_once;
    bool is_service; // `restart: always` (services.h)
    bool takes_upstream_files;
    bool has_each;
    bool is_denied;  // must not run: the signer lacks permission, or a feature is unsupported
    bool is_invalid; // denied and not compiled (ledger/definition_validator.h)
    enum quarantine_cause quarantine; // if there is one, the job is not compiled or scheduled on this node
    bool is_signer_expired;           // the signer's key is outside its validity period
    bool is_over_share;               // too much of its history cannot be pruned (causes/pinned_share.h)
};

// Claimed attempts that have not started.
struct job_pending_list {
    struct jobs_pending *items; // owned, sorted by start_ms
    size_t count, capacity;
    uint32_t queued_count; // items that have an entry in the run queue
};

// This node's evaluation of which node should own the job.
struct job_ranking {
    // Monotonic time at which to check if a new owner has given the job up, or 0
    WRITTEN_BY(owner_ranking, uint64_t, recheck_ms);
    WRITTEN_BY(owner_ranking, bool, is_queued); // waiting in jobs.owners to be ranked again
    // True if this node writes the job's skip records without having taken the job over. If no node may own
    // the job, its first replica does so. If the job runs on every node, each matching node does so.
    WRITTEN_BY(owner_update, bool, records_skips);
    // 0 unless it records the per-node runs that no node owes; then it changes with task_nodes_tag()
    WRITTEN_BY(owner_update, uint64_t, unowed_tag);
    // Monotonic time since which the per-node job is known not to select this node, or 0
    WRITTEN_BY(owner_update, uint64_t, removed_ms);
};

// Progress of this node's takeover of the job.
struct job_takeover {
    struct job_takeover_peer *peers; // owned; NULL unless some node has yet to reply
    size_t peer_count, peer_capacity;
    struct job_early_takeover *early; // owned array of JOBS_EARLY_MAX entries, or NULL
    uint64_t retry_ms;                // monotonic time at which to retry a refused takeover, or 0
    // If another node has owned the job since this node last did, the Unix time up to which this node may
    // have missed its records; otherwise 0
    int64_t unseen_ms;
    bool has_inherited_gap; // that node has reported its own gap (low_water_mark.h)
    // Number of times that this takeover was repeated because the replies revealed claims that this node did
    // not know
    uint8_t round;
    uint8_t repeat_reason; // enum takeover_repeat: why the owner repeats its takeover
    bool has_unsent;       // a takeover request has yet to be sent to some peer
    bool has_new_ranges;   // a reply has listed open due times that the request did not ask about
};

// Progress of the triggers that are not calendar triggers.
struct job_events {
    // Serial number of the last processed result of the jobs that this job depends on
    // (causes/job_completions.h)
    uint64_t upstream_serial;
    uint64_t copied_serial; // the same for this node as a replica
    uint64_t unowed_tag;    // of the ranking for which it has counted that
    uint64_t missed_ms;     // monotonic time at which a result from this node's absence last arrived, or 0
    bool awaits_boot;       // a boot trigger has not fired yet for this boot of the machine
    uint8_t request_pass_count;    // passes over the job's run requests that have not ended: 0 to 2
    struct record_id last_request; // where the first of these passes goes on, or zero
};

// State of the reports to alert channels.
struct job_health {
    int64_t bad_ms;        // due time of the latest failure when the job was last checked
    int64_t open_ms;       // `since_ms` of the reported trouble until a later run has ended, otherwise 0
    int64_t problem_ms;    // wall time at which this node noticed the job's current problem, or 0
    uint64_t recall_ms;    // monotonic time at which the outcomes of offline nodes were last requested
    uint64_t changed_ms;   // monotonic time at which a change was last reported, or 0
    uint32_t detail;       // on an attached worker: stands for what `status` shows of the job; 0 if nothing
    uint8_t state, status; // enum health_state and enum ledger_status in the last report
    uint8_t wait_s;        // seconds to wait for further results before reporting
    bool is_unreported;    // changed since it was last reported
    // Whether the disk query for the job's recent runs has been sent, and whether it has completed
    bool is_queried, is_read;
    bool has_run_record; // the latest one has been requested from disk
    // Whether the disk query for the job's latest results has been sent, and whether it has completed. The
    // metrics need these results.
    bool metrics_queried, metrics_read;
};

struct job {
    WRITTEN_BY(jobs, const char *, name); // "namespace/name"; stored directly after this struct
    // Distinguishes jobs that were created under the same name
    WRITTEN_BY(job_compile, uint64_t, incarnation);
    // Borrowed from the job table; NULL while the job is deleted
    WRITTEN_BY(job_compile, struct table_job *, row);
    // Borrowed. Set only in a temporary job that represents a replaced or deleted definition.
    const struct definition *const former;
    WRITTEN_BY(jobs, int64_t, quiet_until_ms); // see jobs_is_quiet()
    WRITTEN_BY(jobs, uint32_t, index);         // position in jobs.by_index and id in the timer heap
    // Number of this job incarnation's runs on this node (run/local_runs.h)
    WRITTEN_BY(local_runs, uint32_t, run_count);
    WRITTEN_BY(jobs, uint32_t, excess_attempts); // its part of jobs.excess_attempts
    WRITTEN_BY(jobs, uint8_t, awake_count);      // rounds of housekeeping that it gets before it may rest
    // A run made of several tasks may be in progress (scheduler/fanout.h)
    WRITTEN_BY(fanout, bool, has_open_fanout);
    // The job's conditions forbade a download when the runner was last asked
    WRITTEN_BY(file_keeper, bool, defers_download);
    // The runner has been sent a definition of this job (scheduler/launch_request.h)
    WRITTEN_BY(launch_request, bool, is_sent_to_runner);
    // At the latest takeover, fewer nodes were eligible than the job has replicas, so any node may be a
    // replica
    WRITTEN_BY(takeover, bool, has_few_eligible);
    WRITTEN_BY(path_warning, char *, path_warning); // owned; see scheduler/path_warning.h, or NULL
    // Owned; why a due run has no majority (scheduler/vote_wait.h), or NULL
    WRITTEN_BY(vote_wait, char *, vote_problem);
    WRITTEN_BY(obstacle_wait, struct job_obstacle *, obstacle); // owned; the latest one, or NULL
    WRITTEN_BY(condition_probe, struct job_probes *, probes);   // owned; the answers of this round, or NULL
    WRITTEN_BY(probe_requests, int64_t, probe_held_ms); // Unix time of this node's last yes to a probe
    WRITTEN_BY(run_version, struct hash *,
               obstructed_version);    // owned; see run_version_blame()
    WRITTEN_BY(jobs, char *, problem); // owned; why the job cannot be scheduled on this node, or NULL

    // Owned; suspension state, or NULL if the job is not suspended
    TARGET_WRITTEN_BY(suspension_skips, struct job_suspension, suspension);
    // Owned; circuit breaker state, or NULL if the job has none
    WRITTEN_BY(self_pause, struct breaker *, breaker);

    WRITTEN_BY(job_compile, struct job_spec, spec);
    WRITTEN_BY(jobs, struct trigger_state *, triggers); // owned; indexed by number
    WRITTEN_BY(jobs, uint32_t, trigger_count);
    WRITTEN_BY(expiry_witness, enum witness_state, witness);
    struct timeout fill_in_timer; // see triggers/interval_fill_in.h
    WRITTEN_BY(triggers, struct job_events, events);
    // Owned by causes/backlog.h; NULL if no run waits for its claim
    WRITTEN_BY(backlog, struct backlog *, backlog);
    WRITTEN_BY(jobs, struct job_pending_list, pending);
    struct attempt_table attempts;                           // recent occurrences and their attempts
    WRITTEN_BY(live_runs, struct live_runs *, live);         // owned; NULL if no node reports a run
    WRITTEN_BY(job_rollout, struct job_rollout *, rollout);  // owned; of a service or a job with `ensure`
    WRITTEN_BY(late_claims, struct job_late_claims *, late); // owned; opaque; NULL if no claim was late

    WRITTEN_BY(owner_state, struct owner_state, ownership);
    struct job_ranking ranking;
    TARGET_WRITTEN_BY(takeover, struct job_takeover, takeover); // owned; see jobs_takeover()
    WRITTEN_BY(evidence, struct evidence, evidence);
    // Unix time up to which history may have been deleted (low_water_mark.h), or 0
    WRITTEN_BY(low_water_mark, int64_t, low_water_ms);
    WRITTEN_BY(low_water_mark, int64_t, gap_ms); // Unix time up to which this node may lack outcomes, or 0
    // Owned; what may have run on other nodes, or NULL if nothing is in doubt
    WRITTEN_BY(open_occurrences, struct open_occurrences *, open);

    WRITTEN_BY(job_outcomes, struct outcomes_seen *, outcomes); // owned; opaque, see outcomes_of()
    WRITTEN_BY(lost_requests, struct lost_requests *, lost);    // owned; opaque; usually NULL
    // Owned; what is cached about a chunk of a batch, or NULL
    WRITTEN_BY(chunk_tally, struct chunk_cache *, chunk);
    // Owned; opaque; NULL unless the job has had cancellations
    WRITTEN_BY(cancellations, struct cancellation_index *, cancellations);
    // Owned; one for each of the SPREAD_COUNT_MAX places of a chunk, or NULL if no task has been changed
    WRITTEN_BY(task_changes, struct jobs_task_state *, task_states);
    WRITTEN_BY(task_changes, int64_t, task_states_until_ms);    // Unix time at which they are derived again
    WRITTEN_BY(task_changes, uint64_t, task_states_generation); // of the job table, when they last were
    WRITTEN_BY(task_changes, uint64_t,
               task_states_rest_ms); // monotonic; until then, requests wait for housekeeping
    WRITTEN_BY(job_outcomes, struct outcomes_heard *, reported); // owned; opaque, see outcomes_reported()
    TARGET_WRITTEN_BY(job_health, struct job_health, health);    // owned; see jobs_health()
};

struct jobs {
    struct self *self;
    struct fleet *fleet;
    struct job **items; // owned, sorted by name
    size_t count, capacity;
    struct job **by_index; // borrowed; NULL where an index is free
    size_t index_count, index_capacity;
    size_t free_index; // lowest index that may be free
    struct heap due;   // timer heap: wall time of each job's next schedule_wake()
    struct heap
        upkeep; // timer heap: monotonic time of each job's next housekeeping (handlers/housekeeping.h)
    size_t
        excess_attempts; // approximate number of occurrences in memory beyond JOBS_SETTLED_KEEP_COUNT per job
    uint32_t *deferred;  // owned; indexes of the jobs that wait to be compiled (ingest/job_compile.h)
    size_t deferred_count, deferred_capacity;
    uint64_t *grouped; // owned, sorted; `group_tag << 32 | index` of the jobs that are in a group
    size_t grouped_count, grouped_capacity;
    size_t low_water_reads;          // disk queries for marks in progress; takeovers wait for them
    struct disk_read low_water_read; // their callbacks
    int64_t unpinned_ms; // Unix time up to which 1.0.0 has pruned even the runs of valid events and requests
    struct owners owners;
    struct outliers outliers;
    // Queue of attempts that wait to start. An entry is owned by its job while it waits, and by its struct
    // run afterwards.
    struct queue queue;
};

// A job's precomputed constraints on where it may run, for testing many nodes quickly. The struct points into
// the job table and the authority log, so it is valid only until they change.
struct jobs_reach {
    bool is_nowhere;
    // This node's id if it is expelled or an inactive clone and so may run nothing, otherwise NULL
    const struct node_id *excluded;
    // The job's signing key is revoked, so `scope` is not checked. The job still needs an owner to report
    // that it may not run.
    bool is_beyond_scope;
    struct permission_reach scope;       // the nodes on which the signer may run jobs
    const struct definition *definition; // NULL if the job runs anywhere (struct job_spec)
    // The table with the job's secrets if nodes that lack one are passed over, otherwise NULL
    const struct table *secrets;
    const struct fleet *fleet;
    uint64_t zone_rules; // the rules that count for the job's time zone if nodes disagree on it, otherwise 0
};

// These never return NULL. A part is allocated when it is first written, and reads as all zeros until then.
const struct job_takeover *jobs_takeover(const struct job *job);
const struct job_health *jobs_health(const struct job *job);

void jobs_deinit(struct jobs *jobs);
struct job *jobs_find(const struct jobs *jobs, const char *name); // NULL if not found
struct job *jobs_get(struct jobs *jobs, const char *name);        // creates an empty job if not found
// Returns NULL also if the name now belongs to another incarnation. The job may be deleted.
struct job *jobs_find_incarnation(const struct jobs *jobs, const char *name, uint64_t incarnation);
// Returns NULL also if the job is deleted, or withdrawn from this worker.
const struct job *jobs_find_present(const struct jobs *jobs, const char *name);
// Returns the run request that is a run's `cause`, or NULL if it is none or has expired.
const struct table_run_request *jobs_find_request(const struct jobs *jobs, const struct hash *cause);
// Returns the job's latest run request, or NULL if the whole job has been cancelled since.
const struct table_run_request *jobs_find_uncancelled(const struct jobs *jobs, const struct job *job);
// Returns true unless `key` is restricted, and `count` further runs would take its open manual and backfill
// runs of the job beyond SHARE_REQUESTED. Only the job's owner and replicas know those.
bool jobs_admit_requested(const struct jobs *jobs, const struct job *job, const struct node_id *key,
                          uint64_t count);
// Returns the number of jobs whose name sorts at or before `name`
size_t jobs_count_up_to(const struct jobs *jobs, const char *name);
// Frees the job if it is deleted and has no local runs. The caller must not use `job` afterwards.
void jobs_free_if_deleted(struct jobs *jobs, struct job *job);

// Files the job under the concurrency group of `definition`, which may be NULL, in place of its former one.
// Returns the job's new `group_tag`, which is 0 without a group.
uint32_t jobs_set_group(struct jobs *jobs, const struct job *job, const struct definition *definition);
// Returns the next job after `last`, or the first for NULL, that may be in `group` ("namespace/name"); or
// NULL. It goes by a hash, and decodes no definition.
struct job *jobs_next_in_group(const struct jobs *jobs, const char *group, const struct job *last);

// Has the next rounds of housekeeping look at the job. Call when its state changes; schedule_job() does.
void jobs_wake(struct jobs *jobs, struct job *job);
// Ends a round for the job, and plans the next one `rest_ms` later, or at once if the job was woken recently.
// Once it rests, the job is quiet up to the wall time `quiet_until_ms`, which may be 0.
void jobs_rest(struct jobs *jobs, struct job *job, uint64_t rest_ms, int64_t quiet_until_ms);
// Returns true if the job is known to be healthy and idle (alerts/quiet_jobs.h).
bool jobs_is_quiet(const struct jobs *jobs, const struct job *job);
// Returns the first position in jobs->items from `at` on whose job is not quiet, or jobs->count.
size_t jobs_skip_quiet(const struct jobs *jobs, size_t at);
void jobs_count_attempts(struct jobs *jobs, struct job *job); // updates jobs->excess_attempts
// Blames the job's definition for a crash until the end of the enclosing block. `job` may be NULL or deleted.
#define JOBS_WORK_ON(jobs, job)                                                                              \
    CLEANUP(quarantine_leave)                                                                                \
    __attribute__((unused)) struct quarantine_scope job_scope = jobs_enter(jobs, job)
struct quarantine_scope jobs_enter(const struct jobs *jobs, const struct job *job);

struct table_job *jobs_row(const struct jobs *jobs, const char *name); // job table row, or NULL
// Returns the job's definition, or NULL if the job is deleted. The pointer is valid until the job's records
// change or core_step() returns. One that is obtained within JOBS_FOR_EACH is valid for that iteration.
const struct definition *jobs_definition(const struct jobs *jobs, const struct job *job);

// Loops `index` over jobs->items. After each iteration it frees the definitions that were decoded in it and
// that the cache has no space for, so that a pass over 100,000 jobs does not hold them all in memory.
#define JOBS_FOR_EACH(index, jobs)                                                                           \
    for (size_t index = 0, index##_decoded = jobs_decoded_count(jobs); (index) < (jobs)->count;              \
         jobs_rewind_decoded(jobs, index##_decoded), (index)++)
// Like JOBS_FOR_EACH, without the quiet jobs.
#define JOBS_FOR_EACH_ACTIVE(index, jobs)                                                                    \
    for (size_t index = jobs_skip_quiet(jobs, 0), index##_decoded = jobs_decoded_count(jobs);                \
         (index) < (jobs)->count;                                                                            \
         jobs_rewind_decoded(jobs, index##_decoded), (index) = jobs_skip_quiet(jobs, (index) + 1))
// The two halves of JOBS_FOR_EACH, for other long loops. See table_job_cache_rewind().
size_t jobs_decoded_count(const struct jobs *jobs);
void jobs_rewind_decoded(const struct jobs *jobs, size_t count);

// Returns the `target` field for the job's occurrences on this node: this node's id if the job runs on every
// node, otherwise zero, meaning any node.
struct node_id jobs_target(const struct jobs *jobs, const struct job *job);
// Returns true if `target` denotes a task of a fan-out run (proto/record/spread_settings.h). `job` may be
// NULL.
bool jobs_is_task(const struct job *job, const struct node_id *target);
// True if `target` denotes a fan-out run as a whole, not one of its tasks
bool jobs_is_fanout(const struct job *job, const struct node_id *target);
// Returns the wall time since which this node has had the labels that the job selects, if the job runs on
// every matching node. Nothing from before then runs here. Returns 0 for other jobs, and for a time far in
// the future.
int64_t jobs_labelled_ms(const struct jobs *jobs, const struct job *job);
// Returns the ledger occurrence that an attempt table key refers to.
struct ledger_occurrence jobs_occurrence(const struct job *job, const struct attempts_key *key);
struct occurrence_id jobs_occurrence_id(const struct job *job, const struct attempts_key *key);

// Returns a resource that the job demands and the node does not advertise enough of, or NULL if all fit.
const struct resources_item *jobs_find_shortage(const struct fleet *fleet,
                                                const struct definition *definition,
                                                const struct node_id *node);
// Returns a feature that the job needs and the node has not announced, or NULL if there is none.
const char *jobs_find_missing_feature(const struct fleet *fleet, const struct definition *definition,
                                      const struct node_id *node);
// Returns why a node that announces `features`, which may be NULL, has quarantined the job.
enum quarantine_cause jobs_quarantine_on(const struct fleet *fleet, const struct job *job,
                                         const struct features *features);
// Returns true if the requests of `signer` about the job wait for the end of a quarantine on this node.
bool jobs_holds_requests(const struct jobs *jobs, const struct job *job, const struct node_id *signer);
// Returns the reason why `node` has quarantined the job, or an empty one.
struct reason jobs_explain_quarantine(const struct jobs *jobs, const struct job *job,
                                      const struct node_id *node);
// Returns the finding that `node` has quarantined `key`, or all restricted keys if that is zero.
struct reason jobs_explain_key_quarantine(const struct jobs *jobs, const struct node_id *node,
                                          const struct node_id *key);
// Adds to what this node announces as quarantined, if there is room. `id` begins the id of a definition or
// key, and is zero for all restricted keys. It is sent like a feature, which nodes of any version pass on.
void jobs_announce_quarantine(struct jobs *jobs, const uint8_t id[static 4]);
bool jobs_announces_quarantine(const struct features *features, const uint8_t id[static 4]); // accepts NULL
// Returns why the node cannot read one of the job's secrets, or an empty reason if it can read all.
struct reason jobs_explain_secrets(const struct jobs *jobs, const struct definition *definition,
                                   const struct directory_node *node);
// Returns true if the node would be eligible for the job if it had all features and secrets.
bool jobs_selects(const struct jobs_reach *reach, const struct directory_node *node);
// Returns true if the node matches the job's selector, its signer's scope and its resource demand, and has
// the features that the job needs.
bool jobs_runs_on(const struct jobs *jobs, const struct job *job, const struct node_id *id);
// Iterates over the members of the fleet that match the job, online or not. Pass NULL as `last` to start;
// returns NULL at the end.
const struct directory_node *jobs_next_node(const struct jobs *jobs, const struct job *job,
                                            const struct directory_node *last);
struct jobs_reach jobs_reach_of(const struct jobs *jobs, const struct job *job);
bool jobs_reaches(const struct jobs_reach *reach, const struct directory_node *node);
// Returns true if the node's role and the job's constraints let the node own the job. A worker owns only what
// is bound to it. Any peer may own the other jobs of workers, and then hands their attempts over.
bool jobs_admits_owner(const struct jobs_reach *reach, const struct directory_node *node);
bool jobs_may_own(const struct jobs *jobs, const struct job *job, const struct node_id *id); // the same by id
bool jobs_prefers(const struct jobs_reach *reach, const struct directory_node *node);
// Returns the tag (proto/record/member_records.h) of the time zone that the job's schedule uses, or 0 for
// none or UTC.
uint32_t jobs_zone_tag(const struct definition *definition);

// Records why the job cannot be scheduled here. Problems and warnings are packed reasons
// (proto/reason/reason.h).
void jobs_set_problem(struct job *job, const char *reason);
void jobs_clear_problem(struct job *job);
// Sets the trigger's warning, or clears it if `text` is empty. Returns true if the warning changed.
bool jobs_set_warning(struct trigger_state *state, const char *text);
// Returns the warning from the job's circuit breaker or a trigger, or NULL if there is none or the job is
// paused
const char *jobs_warning(const struct job *job);
// Returns the report on the job's stream command on this node, or NULL.
const struct trigger_stream *jobs_find_stream(const struct job *job);
// Returns the job whose current definition has this record id, or NULL.
struct job *jobs_find_by_definition(const struct jobs *jobs, const struct hash *id);
// Returns why this node cannot use the job's time zone, or NULL if it can. The text is the same for all jobs
// in that zone.
const char *jobs_zone_problem(const struct jobs *jobs, const struct job *job);
// Returns the job's problem, or else its warning, for display. A brief wait for a time zone is not reported.
const char *jobs_diagnostic(const struct jobs *jobs, const struct job *job);

// Returns node `id` if it is queried in this node's current takeover of the job, or else NULL.
struct job_takeover_peer *jobs_find_queried(const struct job *job, const struct node_id *id);
// Returns true if this node has asked node `id` about the job in a takeover and has had no reply. The state
// of that node's attempts is then as unknown as if it were dead.
bool jobs_awaits_reply(const struct job *job, const struct node_id *id);

// Returns true if a run for a cause from wall time `caused_ms` was accepted before an operator paused the
// job, or after the end of a timed pause that this node has yet to see. Such a run waits; others are skipped.
bool jobs_pause_holds(const struct job *job, int64_t caused_ms);
// Returns true if the task is a shard of such a run.
bool jobs_pause_holds_shard(const struct job *job, const struct attempts_key *key);
// Returns true if the job's tasks on this node wait for the end of a drain, except those of its calendar.
bool jobs_drain_holds(const struct job *job);
bool jobs_is_held(const struct job *job, const struct jobs_pending *pending); // either, for a claimed run

struct task_list;
struct jobs_task_state { // what operators have changed about a task of a batch (scheduler/task_changes.h)
    bool is_paused, is_cancelled, has_priority;
    uint8_t priority;
};
// `place` counts from 1. Returns zeroes for any other job or place.
struct jobs_task_state jobs_task_state(const struct job *job, size_t place);
// Returns the current priority of the task at `place` of a chunk's `list`.
uint32_t jobs_task_priority(const struct job *job, const struct task_list *list, size_t place);

// Returns the wall time at which an operator last resumed the job, or 0 if never.
int64_t jobs_resumed_ms(const struct job *job);

// Returns the occurrence's attempt that waits to start on this node, or NULL. Valid until job->pending
// changes.
struct jobs_pending *jobs_find_pending(const struct job *job, const struct attempts_key *key);
// Adds a claimed attempt to job->pending, keeping the list sorted. Its start is delayed until its local time
// has come by this node's zone rules (job/local_due_times.h).
void jobs_add_pending(struct job *job, const struct jobs_pending *pending);
// Removes a pending attempt, from the run queue as well, and returns it.
struct jobs_pending jobs_remove_pending(struct jobs *jobs, struct job *job, size_t index);
// Attaches a new run queue entry to a pending attempt that has none. The job then owns the entry.
void jobs_enter_queue(struct job *job, struct jobs_pending *pending, struct queue_entry *entry);
// Returns the reason for starting the attempt, as reported to the runner process. If the attempt waited in
// the run queue this is FRAME_QUEUED, which makes the runner accept a start long after the due time.
uint8_t jobs_pending_cause(const struct jobs *jobs, const struct jobs_pending *pending);
// Removes a pending attempt from the run queue. Must be called before the attempt is removed from `pending`;
// an attempt that stays pending may be queued again.
void jobs_leave_queue(struct jobs *jobs, struct job *job, struct jobs_pending *pending);
void jobs_leave_queue_all(struct jobs *jobs, struct job *job);
// Removes all pending attempts, saving when each was queued in attempts_row.queued_ms
void jobs_clear_pending(struct jobs *jobs, struct job *job);
// Shortens job->pending to its first `count` items, after a caller has moved those that stay to the front.
void jobs_truncate_pending(struct job *job, size_t count);
// Removes a queued attempt from job->pending and returns it. The caller then owns its entry in the run queue.
struct jobs_pending jobs_pop_pending(struct jobs *jobs, struct job *job, size_t at);

// Compiles the calendar, blackouts and window of a cleared trigger. Sets the job's problem if one is invalid.
void jobs_compile_trigger(struct job *job, const struct definition *definition, struct trigger_state *state,
                          const struct zone *zone);
struct trigger_error;
// The part of that which lets a join collect its upstream results. Returns false, and fills `error`, if its
// window is invalid.
bool jobs_compile_join(const struct definition *definition, struct trigger_state *state,
                       const struct zone *zone, struct trigger_error *error);
// Frees what jobs_compile_trigger() has made. The cursor is kept.
void jobs_clear_trigger(struct trigger_state *state);
// Makes the job's trigger states those of `definition`, which may be NULL. The states whose numbers are in
// the bit set `kept` stay as they are, and the others are empty.
void jobs_reset_triggers(struct job *job, const struct definition *definition, uint32_t kept);
// Returns the trigger with this identity, or NULL if the job does not have it, or no longer.
struct trigger_state *jobs_find_trigger(const struct job *job, uint64_t schedule_version, uint16_t trigger);
// Returns the stamp after which due times and causes fire the trigger with this number.
uint64_t jobs_since(const struct job *job, size_t trigger);
uint64_t jobs_first_since(const struct job *job); // the same for the oldest trigger
// Returns the key that this node's runs of the trigger have, without a due time or cause.
struct attempts_key jobs_key(const struct jobs *jobs, const struct job *job, uint16_t trigger);

#endif
