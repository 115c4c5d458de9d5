// sim_job.h - signs job records as an operator would, and predicts their due times (the test oracle).
//
// A struct sim_job holds a job's options. The simulator remembers every signed version, so it can sign edits,
// pauses and deletions as the CLI would. It computes due times independently of node/core: from the anchor
// for intervals, and from a list that the scenario provides for cron.
//
// A due time belongs to the schedule version with the latest stamp before it. A deletion ends the last
// version.
#ifndef TESTS_SIM_WORLD_SIM_JOB_H
#define TESTS_SIM_WORLD_SIM_JOB_H

#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "tests/sim/world/sim_fleet.h"

struct frame_start;
struct sim;
struct sim_node;

enum { SIM_JOB_WORD_MAX = 8 };

struct sim_job {
    const char *name;
    uint64_t every_ms; // set one of every_ms, cron and at_ms
    const char *cron;
    int64_t at_ms;
    uint64_t expires_ms; // deadline for at_ms, or 0 for none
    int64_t anchor_ms;
    const struct definition_trigger *waits; // event trigger, instead of a schedule
    size_t more_wait_count;                 // further triggers in the array `waits`
    bool has_idle_trigger;                  // puts a trigger that never fires in front of the only other
    const int64_t *due_ms;                  // for cron: all due times during the scenario, ascending
    size_t due_count;
    const char *zone;                   // NULL for UTC
    const char *work[SIM_JOB_WORD_MAX]; // arguments parsed into struct sim_work, such as "for=5000"
    enum definition_catch_up catch_up;
    uint64_t catch_up_within_ms, catch_up_spread_ms;
    uint64_t jitter_ms;
    bool from_end;                         // every_ms counts from the end of the previous run
    uint64_t blackout_minute, blackout_ms; // start minute and length of an hourly blackout; length 0 for none
    int64_t not_before_ms, not_after_ms;
    uint64_t max_clock_error_ms;
    enum definition_busy busy;
    enum definition_on_lost on_lost;
    enum definition_guarantee guarantee;
    struct conditions when;
    struct definition_webhook webhook;
    struct definition_files files;
    const struct parameter *parameter; // or NULL
    enum definition_spread spread;
    struct task_list batch;
    struct spread parts;
    enum definition_retry_on retry_on;
    const char *node;              // NULL for any node
    const char *not_node, *prefer; // node names, or NULL
    struct labels where;
    enum definition_workers workers;
    bool lacks_outline; // signed as by version 1.0
    uint64_t release;
    struct hash fallback;
    struct spread stages;
    bool rolls_back;
    const char *needs; // required feature, or NULL
    uint32_t retry_times;
    uint64_t retry_delay_ms;
    uint32_t retry_growth_milli;
    bool retry_is_linear;
    uint64_t retry_jitter_ms;
    uint64_t total_limit_ms;
    uint32_t pause_after;
    const char *success_pattern, *failure_pattern;
    uint64_t time_limit_ms, grace_ms, output_limit_bytes;
    uint64_t keep_ms;
    uint32_t keep_runs; // 0 keeps all runs
    uint32_t priority;  // 1 to 100, or 0 for the default
    uint64_t length_ms, wait_limit_ms;
    uint64_t expect_within_ms;
    enum definition_preemptible preemptible;
    struct resources demand;
    uint32_t max_parallel, rate;
    bool is_serial_chain;
    struct definition_group group;
};

struct sim_version { // the oracle's view of one version of a job's schedule
    char job[NAME_JOB_SIZE];
    uint64_t incarnation, schedule_version;
    int64_t since_ms; // due times are after this time
    int64_t until_ms; // last possible due time: the next version or deletion, else INT64_MAX
    uint64_t every_ms;
    int64_t anchor_ms;
    int64_t at_ms;
    bool from_end; // only the owner knows the due times
    bool waits;    // event-triggered, so without due times
    uint64_t blackout_minute, blackout_ms;
    const int64_t *due_ms; // borrowed from the scenario
    size_t due_count;
};

struct sim_signed { // a signed definition
    struct hash id;
    size_t version;   // index of its schedule version
    size_t name;      // index of its job
    int64_t until_ms; // when an edit replaced it, or 0
};

struct sim_name { // the latest signed state of a job
    struct sim_job job;
    char full[NAME_JOB_SIZE]; // "main/NAME"
    uint64_t incarnation, version, schedule_version, since;
    struct hash definition;                                        // id of the latest signed definition
    struct definition_replaced replaced[LIMIT_REPLACED_COUNT_MAX]; // as listed in that definition
    size_t replaced_count;
    struct hash schedule;
    struct buffer body;  // of the latest definition
    struct hash *pauses; // owned; pauses that have not been lifted
    size_t pause_count, pause_capacity;
    bool is_deleted;
    bool was_per_node; // some version has had --spread all
};

struct sim_jobs {
    bool lacks_secret; // the operator has signed a job that needs a secret, and has not stored the secret
    struct sim_name *names;       // owned
    struct sim_version *versions; // owned
    struct sim_signed *signed_;   // owned
    size_t name_count, name_capacity;
    size_t version_count, version_capacity;
    size_t signed_count, signed_capacity;
    struct bytes parameters; // borrowed; the signed set that new run requests and events get
    uint64_t stamp;          // the last stamp issued
    int64_t ahead_ms;        // offset of the operator's clock from true time
};

void sim_jobs_deinit(struct sim_jobs *jobs);

// These functions return a signed record; free its envelope with buffer_deinit. Stamps follow true time and
// always increase. sim_job_define creates a job, recreates a deleted one, or edits an existing one.
struct sim_record sim_job_define(struct sim *sim, const struct sim_job *job);
struct sim_record sim_job_pause(struct sim *sim, const char *name);
struct sim_record sim_job_pause_until(struct sim *sim, const char *name, int64_t until_ms);
// NULL lifts all pauses
struct sim_record sim_job_resume(struct sim *sim, const char *name, const struct hash *pause);
struct sim_record sim_job_delete(struct sim *sim, const char *name);
struct sim_record sim_job_run(struct sim *sim, const char *name); // requests a manual run
struct sim_record sim_job_run_within(struct sim *sim, const char *name, uint64_t within_ms);
struct sim_record sim_job_run_on(struct sim *sim, const char *name, const struct node_id *node);
struct sim_record sim_job_backfill(struct sim *sim, const char *name, int64_t from_ms, int64_t until_ms);
struct sim_record sim_job_emit(struct sim *sim, const char *event, uint64_t expires_ms); // in namespace main
// Like sim_job_emit, but signed by `node` unless that is NULL.
struct sim_record sim_job_emit_as(struct sim *sim, const struct sim_node *node, const char *event,
                                  uint64_t expires_ms);
struct sim_record sim_job_change_tasks(struct sim *sim, const char *name, struct task_change tasks,
                                       int64_t until_ms);
struct sim_record sim_job_cancel(struct sim *sim, const char *name);
struct sim_record sim_job_cancel_step(struct sim *sim, const char *name, int64_t root_ms);
struct sim_record sim_job_dismiss(struct sim *sim, const char *name); // as `cancel --dropped`
struct sim_record sim_job_retry(struct sim *sim, const char *name, const struct ledger_root *root);

struct sim_name *sim_jobs_find(const struct sim *sim, const char *name);
// Oracle: returns whether `due_ms` is a due time of the definition's schedule.
bool sim_jobs_is_due(const struct sim *sim, const struct hash *definition, int64_t due_ms);
// Like sim_jobs_is_due, but also accepts times before the schedule was created.
bool sim_jobs_was_due(const struct sim *sim, const struct hash *definition, int64_t due_ms);
// Oracle: returns whether a start may use the definition after an edit, because it was due before the edit.
// The time of a run request or event is not checked.
bool sim_jobs_may_finish(const struct sim *sim, const struct frame_start *start);
// Oracle: returns whether `due_ms` is in a blackout.
bool sim_jobs_is_blacked_out(const struct sim_version *version, int64_t due_ms);
// Returns the version's first due time after `after_ms`, or INT64_MAX if there is none.
int64_t sim_version_next(const struct sim_version *version, int64_t after_ms);
const struct sim_version *sim_jobs_version_of(const struct sim *sim, const struct hash *definition);

#endif
