// cause.h - how an occurrence that no calendar made is named, described and told.
//
// Its due time is 0 and its `cause` a hash that every node finds alike: of an event, of a change of members,
// of a boot, of the ends of other jobs, or a token for what a file was. Which ones there are is in causes.h,
// what they make due in trigger/triggers.h.
#ifndef NODE_CORE_CAUSE_CAUSE_H
#define NODE_CORE_CAUSE_CAUSE_H

#include "node/core/ledger/known.h"
#include "proto/definition.h"
#include "proto/frame.h"
#include "proto/reason.h"

struct causes;
struct job;

enum {
    CAUSE_HOUR_MS = 3660 * 1000, // a little longer than the runner's, so that it never has to deny
    CAUSE_LATE_MS = 600 * 1000,  // what was claimed and did not start is started so much later still
    CAUSE_BOOT_MS = 3600 * 1000, // a boot job that cannot run for so long after its time waits no longer
};

// The kind of a trigger; of the calendar, where the job has no such trigger any more.
enum definition_trigger_kind cause_trigger_kind(const struct causes *causes, const struct job *job,
                                                uint16_t trigger);
// What a START of it is called; the kind of trigger says it.
enum frame_cause cause_kind(const struct causes *causes, const struct job *job, uint16_t trigger);
struct known_key cause_key(const struct causes *causes, const struct job *job, uint16_t trigger,
                           const struct hash *cause);

// Does the ledger, as this node knows it, have this occurrence of the trigger?
bool cause_is_known(const struct causes *causes, const struct job *job, uint16_t trigger,
                    const struct hash *cause);
// Is this a claimed occurrence of the trigger as it is now?
bool cause_is_of(const struct job *job, const struct known_due *due, uint16_t trigger);
// How many of them were claimed within CAUSE_HOUR_MS.
size_t cause_count_lately(const struct causes *causes, const struct job *job, uint16_t trigger);

// When it is said to have been due: for a boot a while ago, for all else now.
int64_t cause_due_ms(const struct causes *causes, const struct job *job, const struct known_key *key);
// What START says beyond the cause. False: nobody here knows any more what it was.
bool cause_describe(const struct causes *causes, const struct job *job, const struct known_key *key,
                    struct frame_start *start);
// Why it may not start now; NULL: it may. Of what is judged by when it happened, nothing comes so far.
const char *cause_bars(const struct causes *causes, const struct job *job, const struct known_key *key);
// Returns what triggered the occurrence: "boot", "event main/deploy from anna".
struct reason cause_explain(const struct causes *causes, const struct job *job, const struct known_key *key);

#endif
