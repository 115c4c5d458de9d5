// run_cause.h - identifies and describes occurrences of non-calendar triggers.
//
// Such an occurrence has due time 0 and a `cause`: a hash that every node computes identically from a custom
// event, a membership change, a boot, upstream results or a file's state. trigger_sources.h lists the
// sources; triggers/triggers.h turns them into runs.
#ifndef NODE_CORE_TRIGGERS_SOURCES_RUN_CAUSE_H
#define NODE_CORE_TRIGGERS_SOURCES_RUN_CAUSE_H

#include "node/ledger/attempts.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

struct trigger_sources;
struct job;

enum {
    // window of the hourly start limit; a minute longer than the runner's, so that the runner never has to
    // deny a start
    CAUSE_HOUR_MS = 3660 * 1000,
    CAUSE_LATE_MS = 600 * 1000,  // how late a claimed occurrence may still be started
    CAUSE_BOOT_MS = 3600 * 1000, // how long past its due time a boot job waits to become runnable
};

// Returns the kind of a trigger, or DEFINITION_CRON if the job no longer has that trigger.
enum definition_trigger_kind cause_trigger_kind(const struct trigger_sources *sources, const struct job *job,
                                                uint16_t trigger);
// Returns the cause type to put in the START frame for this trigger.
enum frame_cause cause_kind(const struct trigger_sources *sources, const struct job *job, uint16_t trigger);
struct attempts_key cause_key(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                              const struct hash *cause);

// Returns true if the job's attempt table already contains this occurrence of the trigger.
bool cause_is_known(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                    const struct hash *cause);
// Returns true if `due` is a claimed occurrence of this trigger in the current schedule version.
bool cause_is_of(const struct job *job, const struct attempts_row *due, uint16_t trigger);
// Returns the number of occurrences of the trigger claimed within the last CAUSE_HOUR_MS.
size_t cause_count_recent(const struct trigger_sources *sources, const struct job *job, uint16_t trigger);

// Returns the due time to report: boot time plus delay for a boot trigger, otherwise the current time.
int64_t cause_due_ms(const struct trigger_sources *sources, const struct job *job,
                     const struct attempts_key *key);
// Adds the details of the trigger event to a START frame. Returns false if the event is no longer known.
bool cause_describe(const struct trigger_sources *sources, const struct job *job,
                    const struct attempts_key *key, struct frame_start *start);
// Returns the reason if a blackout forbids starting the occurrence now, or NULL. Always returns NULL for
// custom events and upstream results, whose own timestamps were checked against the blackouts earlier.
const char *cause_blackout_reason(const struct trigger_sources *sources, const struct job *job,
                                  const struct attempts_key *key);
// Returns what triggered the occurrence: "boot", "event main/deploy from anna".
struct reason cause_explain(const struct trigger_sources *sources, const struct job *job,
                            const struct attempts_key *key);

#endif
