// upstream_fan_in.h - job dependencies: decides which upstream results trigger a downstream job, and computes
// the cause.
//
// A result here is the outcome of one upstream occurrence, or of a range of due times with the same outcome.
// The same results always give the same cause, so a downstream occurrence has the same id on every node. The
// owner selects results with upstream_choose(), and the runner verifies them with upstream_cause().
//
// - any: each matching result triggers one occurrence, whose cause is the id of the upstream occurrence.
// - all (a join): fires once per key, when every upstream job has a matching result with that key. The key is
//   the result's root (proto/record/ledger_records.h) or, if the trigger has a window, the window that
//   contains the root's time. It depends on signed records only, not on which results a node has consumed.
//
// A job never depends on itself. A hook is a job that depends on all jobs (`*`) or on a whole namespace
// (`night/*`). These patterns do not match other hooks, so failing alert jobs cannot trigger each other. To
// depend on a hook, name it explicitly.
#ifndef NODE_CORE_JOBS_CAUSES_UPSTREAM_FAN_IN_H
#define NODE_CORE_JOBS_CAUSES_UPSTREAM_FAN_IN_H

#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

struct event_row;
struct trigger;

enum upstream_end { // what a result means for the steps after it (scheduling/triggers/dead_path.h)
    UPSTREAM_RAN,
    UPSTREAM_BLOCKED,   // the step was not reached, because an earlier one did not succeed
    UPSTREAM_NOT_TAKEN, // the step was not reached, and that is no failure
    UPSTREAM_UNBEGUN,   // a first step did not run: it fires the triggers that fit, and ends no other step
    UPSTREAM_BESIDE,    // the same while its previous run goes on: it is reported, but starts no clean-up
    UPSTREAM_BUSY,      // a first step was skipped because its previous run goes on: it fires only hooks
    UPSTREAM_NO_OUTCOME,
    UPSTREAM_AFTERWARDS, // a join that was not reached has stopped waiting for a retry; no outcome either
};

// For this long after its inputs have ended or arrived, a step is recorded as not reached.
enum { UPSTREAM_UNREACHED_MS = 24 * 3600 * 1000 };

struct upstream_result {
    const char *job;                 // "namespace/name"; borrowed
    struct occurrence_id occurrence; // of the run, in any round
    struct occurrence_id round;      // the same in the first round, and another in each retry
    int64_t due_ms; // due time before jitter (the first, if the result covers several), or 0 if there is none
    struct ledger_root root;
    enum ledger_status status;
    enum upstream_end end;
    int64_t ended_ms;
    bool is_hook; // the upstream job itself depends on `*` or on a whole namespace, as far as this node knows
};

// Describes the first run of a result or skip record, except for `job` and `is_hook`.
struct upstream_result upstream_result_of(const struct event_row *row);
// `is_first` says that the run begins its chain and has not started. `reason` may be NULL.
enum upstream_end upstream_end_of(enum ledger_status status, const char *reason, bool is_first);
bool upstream_has_begun(const struct upstream_result *result); // its chain run has
bool upstream_is_unreached(const struct upstream_result *result);
bool upstream_is_cut_off(const char *reason); // such a record stands for the tasks of all nodes
// Return the end and the reason of a step that `input` does not trigger.
enum upstream_end upstream_end_after(const struct upstream_result *input);
struct reason upstream_explain_unreached(const struct upstream_result *input);
// Returns true for a dependency that continues its upstream job's chain run: any but a join by window.
bool upstream_is_step(const struct definition_trigger *trigger);
// Returns the cause of the run that `result` starts through a trigger that is no join. A run succeeds only
// once, whichever round does it. A trigger that also takes other outcomes fires again in each round.
struct hash upstream_single_cause(enum definition_outcome outcome, const struct upstream_result *result);

// Returns true if the job is a hook: one of its triggers depends on all jobs, or on a whole namespace.
bool upstream_is_hook(const struct definition *definition);
// Returns true if the pattern matches `job`. The caller must exclude the downstream job itself.
bool upstream_matches(const char *pattern, const char *job, bool is_hook);
// Returns true if this trigger makes `downstream` depend on `job`.
bool upstream_is_named(const struct definition_trigger *trigger, const char *downstream, const char *job,
                       bool is_hook);
// Returns true if `status` is an outcome that the trigger waits for.
bool upstream_fits(const struct definition_trigger *trigger, enum ledger_status status);

// Returns a hash of the settings of a join that decide its keys. An edit that changes them ends the join.
struct hash upstream_join_settings(const struct definition *definition, size_t trigger);

struct upstream_trigger { // identifies one trigger of a downstream job
    const char *downstream;
    const struct definition_trigger *trigger;
    uint16_t index;               // position of the trigger in the definition
    const struct trigger *window; // the trigger's compiled window (calendar/join_window.h), or NULL
    // When the trigger was defined. A key that was complete by then needs new results of all upstream jobs.
    int64_t since_ms;
    bool has_alternatives; // another upstream job can start the job by itself; the runner leaves this false
    int64_t pass_ms;       // if not 0, the join runs again, with the latest results up to this pass
};

// Returns true if the result of a job that the trigger names or matches fires it. A step that was not reached
// fires no hook. It fires `not-ok` only after a failure, and not for a job with alternatives, which hears of
// that failure itself.
bool upstream_fires(const struct upstream_trigger *of, const struct upstream_result *result);

struct upstream_key {        // what the results that trigger one run have in common
    struct ledger_root root; // the root of that run: that of the results, or the start of their window
    int64_t end_ms;          // the end of the window, or 0 if the results are matched by root
};

struct upstream_key upstream_key_of(const struct upstream_trigger *of, const struct upstream_result *result);
bool upstream_has_key(const struct upstream_result *result, const struct upstream_key *key);
// Returns the cause of the run that a join starts for this key.
struct hash upstream_join_cause(const struct upstream_trigger *of, const struct upstream_key *key);

// Selects the results that trigger the downstream job once results[newest] has arrived. Writes one index for
// `any`, or one per upstream job (in trigger order) for `all`. Returns their number, or 0 if nothing fires.
// A join gets the results that were the latest when it became complete, whichever result is `newest`.
size_t upstream_choose(const struct upstream_trigger *of, const struct upstream_result *results, size_t count,
                       size_t newest, size_t ret_chosen[LIMIT_UPSTREAM_COUNT_MAX]);
// Computes the hash that identifies the downstream run from the upstream results that upstream_choose()
// selected. Returns false if these results do not satisfy the trigger.
bool upstream_cause(const struct upstream_trigger *of, const struct upstream_result *chosen, size_t count,
                    struct hash *ret_cause) WARN_UNUSED;

// Returns true if a join takes its parameters from `a` rather than `b`. A retry may have signed them again.
bool upstream_has_newer_parameters(const struct upstream_result *a, const struct upstream_result *b);
// Returns true if `downstream` takes the files that `job` collects. Files never leave their namespace.
bool upstream_gives_files(const struct definition *downstream, const char *job);

#endif
