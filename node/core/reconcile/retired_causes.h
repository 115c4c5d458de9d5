// retired_causes.h - finds the events, member changes and upstream results that fired a trigger of a retired
// schedule (retired_schedules.h) and may have no record.
//
// The next schedule takes only causes that arise after it. The job's owner counts those that it saw waiting
// (triggers/dropped_causes.h). That leaves the ones that arose while the job had no owner, or that reached
// the owner after the edit. Each gets a skip record under its own occurrence id, so a result from a node that
// did run it outranks the record. The same holds for the open keys of a join that the next schedule lacks.
#ifndef NODE_CORE_INGEST_RETIRED_CAUSES_H
#define NODE_CORE_INGEST_RETIRED_CAUSES_H

#include "node/ledger/attempts_and_outcomes.h"

struct history;
struct ingest;
struct job;
struct retired_item;
struct zone;

struct retired_cause {
    struct attempts_key key;
    struct ledger_root root;
    int64_t at_ms;     // wall time at which the cause arose
    int64_t opened_ms; // for an open key of a join: wall time since which it may have a record; otherwise 0
    int64_t forget_ms; // wall time at which it is removed from the list
    bool is_throttled; // the trigger's throttle would have dropped it
    bool is_settled;   // it has a record, or needs none
};

struct retired_causes {
    struct retired_cause *items; // owned; sorted by key
    size_t count, capacity;
};

// Adds the causes that this node knows of to item->causes, where they outlive their source. `former` is the
// stand-in for the job under the retired definition.
void retired_causes_collect(struct ingest *ingest, struct retired_item *item, const struct job *former,
                            const struct zone *zone);
// Returns true if the causes may still wait for their turn in a backlog: in ours, or in that of a node that
// went offline during a run of the schedule.
bool retired_causes_may_be_waiting(const struct ingest *ingest, const struct retired_item *item);
// Adds one cause, unless its key is listed already.
void retired_causes_add(struct ingest *ingest, struct retired_item *item, struct retired_cause cause);
// Returns true if the job's present schedule has the same join as this trigger, and so takes over its open
// keys.
bool retired_causes_is_join_continued(const struct ingest *ingest, const struct job *former,
                                      uint16_t trigger);
// Returns the wall time before which `history`, the answer to a query for at most `limit` runs of `job`, may
// lack records because of that limit or because they were deleted. A `limit` of 0 means none.
int64_t retired_causes_known_since_ms(const struct ingest *ingest, const char *job,
                                      const struct history *history, size_t limit);
// Adds the upstream results for which other nodes ran their task of a per-node job, according to `history`. A
// node that was offline until after the edit is no longer sent those results, and one whose own upstream task
// ends after the edit may no longer follow it.
void retired_causes_collect_missed(struct ingest *ingest, struct retired_item *item, const struct job *former,
                                   const struct history *history);
// Marks the causes as settled for which `history` has a record, or may have had one that is deleted by now.
// `is_complete` says that the peers were queried too.
void retired_causes_match(struct ingest *ingest, struct retired_item *item, const struct history *history,
                          bool is_complete);
// Returns the wall time of the oldest unsettled cause, or INT64_MAX if there is none.
int64_t retired_causes_first_ms(const struct retired_causes *causes);
// Returns the wall time until which further causes of the schedule may arrive, or 0 if it has no such
// trigger.
int64_t retired_causes_until_ms(const struct retired_item *item, const struct job *former);

#endif
