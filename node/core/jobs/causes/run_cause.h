// run_cause.h - identifies and describes occurrences of non-calendar triggers.
//
// Such an occurrence has due time 0 and a `cause`: a hash that every node computes identically from a custom
// event, a membership change, a boot, upstream results or a file's state. trigger_sources.h lists the
// sources; triggers/triggers.h turns them into runs.
#ifndef NODE_CORE_JOBS_CAUSES_RUN_CAUSE_H
#define NODE_CORE_JOBS_CAUSES_RUN_CAUSE_H

#include "node/ledger/attempt_table.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

struct trigger_sources;
struct job;
struct jobs;

enum {
    // Period over which the hourly limit on starts is counted. The runner counts over exactly one hour; the
    // extra minute ensures that it never has to deny a start.
    CAUSE_HOUR_MS = 3660 * 1000,
    // How late a run that was triggered by an event, other than a boot, may still be started
    CAUSE_LATE_MS = 600 * 1000,
    CAUSE_PROMPT_MS = 2000, // a run that is recorded this soon after its cause is shown as due at that moment
    CAUSE_BOOT_MS = 3600 * 1000, // how long a job that is due after a boot may wait until it can run
};

// Returns the kind of a trigger, or DEFINITION_CRON if the job no longer has that trigger.
enum definition_trigger_kind cause_trigger_kind(const struct trigger_sources *sources, const struct job *job,
                                                uint16_t trigger);
// Returns the kind of event (boot, file change, ...) to report to the runner for this occurrence.
enum frame_cause cause_kind(const struct trigger_sources *sources, const struct job *job,
                            const struct attempts_key *key);
struct attempts_key cause_key(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                              const struct hash *cause);

// Returns the wall time before which no event, upstream result or run request starts the job on this node.
// For a job on every node, that is when this node joined or got the job's labels. Returns 0 for other jobs.
int64_t cause_earliest_ms(const struct jobs *jobs, const struct job *job);
// Returns true if an event or run request from wall time `at_ms` can start the job on this node. A node that
// a later edit has added takes it only in place of nodes that never got it.
bool cause_reaches_node(const struct jobs *jobs, const struct job *job, int64_t at_ms);
// Returns true if the job's attempt table already contains this occurrence of the trigger.
bool cause_is_known(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                    const struct hash *cause);
// Returns true if the same cause was claimed under the previous schedule, by a node that had not yet received
// the edit. That run finishes, so the cause must not fire again.
bool cause_ran_before_edit(const struct job *job, const struct attempts_key *key);
// Returns how many runs the trigger may start in each part of an hour (definition_rate_parts()), or
// DEFINITION_RATE_NONE. The default rate applies while a runner of 1.0 could deny further starts.
uint32_t cause_rate(const struct jobs *jobs, const struct job *job, uint16_t trigger);
// Returns how many occurrences of the trigger were first claimed after wall time `since_ms`.
size_t cause_count_since(const struct job *job, uint16_t trigger, int64_t since_ms);

// Returns the due time to report for an event-triggered run: the boot time plus the delay for a boot trigger,
// otherwise the current time.
int64_t cause_due_ms(const struct trigger_sources *sources, const struct job *job,
                     const struct attempts_key *key);
// Returns the wall time at which the occurrence became due: its due time, or the time of its run request,
// event, member change or last upstream result. Returns 0 if that is unknown, and for other triggers.
int64_t cause_triggered_ms(const struct trigger_sources *sources, const struct job *job,
                           const struct attempts_key *key);
// Returns the value of `triggered_ms` in a claim or skip record that is written now for the occurrence.
int64_t cause_recorded_ms(const struct trigger_sources *sources, const struct attempts_key *key,
                          int64_t triggered_ms);
// Returns the root to store in the occurrence's records (proto/record/ledger_records.h). It is derived from
// the trigger event for the first claim, and copied from that claim afterwards, when the event may have
// expired.
struct ledger_root cause_root(const struct trigger_sources *sources, const struct job *job,
                              const struct attempts_key *key);
// Returns the signed event or run request, or the encoded member change, that caused a run without a due
// time. Returns nothing if there is none, or if it is too large for a ledger record.
struct bytes cause_find_record(const struct trigger_sources *sources, const struct attempts_key *key);
// Adds the details of the trigger event to a START frame. Returns false if the event is no longer known.
bool cause_describe(const struct trigger_sources *sources, const struct job *job,
                    const struct attempts_key *key, struct frame_start *start);
// Returns the reason if a blackout forbids starting the occurrence now, or NULL. Always returns NULL for
// custom events and upstream results, whose own timestamps were checked against the blackouts earlier.
// The blackouts of a replaced schedule are left to the runner.
const char *cause_blackout_reason(const struct trigger_sources *sources, const struct job *job,
                                  const struct attempts_key *key);
// Returns what triggered the occurrence: "boot", "event main/deploy from anna".
struct reason cause_explain(const struct trigger_sources *sources, const struct job *job,
                            const struct attempts_key *key);

// Returns the wall time by which a claimed run is ordered: that of cause_triggered_ms(), or else of its first
// claim.
int64_t cause_order_ms(const struct trigger_sources *sources, const struct job *job,
                       const struct attempts_row *due);
// Returns the latest such time among the trigger's runs, or INT64_MIN if there is none.
int64_t cause_last_started_ms(const struct trigger_sources *sources, const struct job *job, uint16_t trigger);
// Condenses the job's finished runs (ledger/finished_causes.h). Notes in the others until when their event or
// run request is valid, so that they stay in memory for as long.
void cause_keep_runs(const struct trigger_sources *sources, struct job *job);

// Returns true if a successful result must keep `record`, its event or request: `why` shows its data, or
// `retry --again` may repeat this step of a chain. `job` may be NULL.
bool cause_outlasts_success(struct trigger_sources *sources, const struct job *job, struct bytes record);

// If `key` is that of a retry, returns another retry of the same task that makes it a duplicate: one that is
// under way, or has succeeded and is not to be repeated. Otherwise returns NULL. The result is valid until
// the job's attempts change.
const struct attempts_row *cause_find_other_retry(const struct jobs *jobs, const struct job *job,
                                                  const struct attempts_key *key);

#endif
