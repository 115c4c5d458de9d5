// emissions.h - events that operators and nodes emitted, and the jobs they make due.
//
// An event is a signed record (kind 50) that every node has until it expires (crdt/event_set.h). It is told
// on like any news and repaired like the table. The owner of a job with an event trigger looks through the
// events that fit its pattern and its `from`; which of them start a run is a function of what is there
// (event_fate.h), so a new owner comes to the same answer. Those that a throttle holds back are one
// range in the ledger, `skipped: throttled`, and those that expire before there is room in the hour `missed`;
// while some wait for that it is a trouble of the job. One that expires while no node can run the job has
// the outcome that its due times would have (schedule/stall.h).
//
// A storm costs bounded memory and work: the set is bounded, what comes on top of it is refused before its
// signature is looked at, and jobs are looked at at most every EMISSIONS_LOOK_MS.
#ifndef NODE_CORE_CAUSE_EMISSIONS_H
#define NODE_CORE_CAUSE_EMISSIONS_H

#include "node/core/cause/cause.h"
#include "node/core/self/intake_outcome.h"
#include "proto/bytes.h"
#include "proto/reason.h"

struct causes;

enum {
    EMISSIONS_LOOK_MS = 50,
    EMISSIONS_TELL_MS = 60000, // a stretch that was throttled is written anew so often while it grows
    EMISSIONS_LAST_MS = 2000,  // who has not started so long before its end never will
    EMISSIONS_STRETCH_MS = 3600 * 1000, // and no stretch begins earlier than so long before its last
};

struct emissions {
    uint64_t looked_ms;    // monotonic
    uint64_t full_told_ms; // monotonic: said that there are too many; 0: not yet
};

// For intake_record. 0 or an intake_outcome; the note says why.
int emissions_take(struct causes *causes, struct bytes envelope, enum intake_origin origin,
                   struct intake_note *note);
void emissions_recheck(struct causes *causes);    // authority or directory changed
void emissions_keep_house(struct causes *causes); // each second: those that have expired go
struct reason emissions_explain(const struct causes *causes, const struct hash *cause); // see cause_explain

#endif
