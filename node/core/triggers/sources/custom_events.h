// custom_events.h - custom events emitted by operators and nodes, for jobs with an event trigger.
//
// An event is a signed record (kind 0x50) that every node stores until it expires (crdt/event_set.h). Events
// spread by gossip and are repaired by anti-entropy, like the job table. A job's owner scans the events that
// match the trigger's pattern and `from`. Which of them start a run is a pure function of the event set
// (event_throttle.h), so a new owner reaches the same decision.
//
// Throttled events are recorded as one range, `skipped: throttled`. Events that wait for the hourly limit
// raise a warning on the job, and are recorded as `missed` if they expire. An event that expires while no
// node can run the job gets the outcome that a due time would get (scheduler/suspension_skips.h).
//
// An event storm costs bounded memory and CPU: the set is bounded, excess events are rejected before
// signature verification, and triggers are evaluated at most once per CUSTOM_EVENTS_CHECK_MS.
#ifndef NODE_CORE_TRIGGERS_SOURCES_CUSTOM_EVENTS_H
#define NODE_CORE_TRIGGERS_SOURCES_CUSTOM_EVENTS_H

#include "node/core/state/ingest_outcome.h"
#include "node/core/triggers/sources/run_cause.h"
#include "proto/base/bytes.h"
#include "proto/reason/reason.h"

struct trigger_sources;

enum {
    CUSTOM_EVENTS_CHECK_MS = 50,
    CUSTOM_EVENTS_REPORT_MS = 60000, // minimum interval between "too many events" warnings
    // An event that is still unable to start a run this close to its expiry is given up
    CUSTOM_EVENTS_LAST_MS = 2000,
};

struct custom_events {
    uint64_t checked_ms; // monotonic time of the last trigger evaluation
    uint64_t warned_ms;  // monotonic time of the last "too many events" warning, or 0 if none
};

// Stores a custom event's record; called by ingest_record(). Returns 0, or an ingest_outcome whose
// explanation is written to `result`.
int custom_events_add(struct trigger_sources *sources, struct bytes envelope, enum ingest_origin origin,
                      struct ingest_result *result);
// Checks the signers of all events again. Call after the authority log or the directory changes.
void custom_events_recheck(struct trigger_sources *sources);
void custom_events_tick(struct trigger_sources *sources); // drops expired events; call once per second
// Returns a description, for users, of the custom event that the hash `cause` identifies and of its sender.
struct reason custom_events_explain(const struct trigger_sources *sources, const struct hash *cause);

#endif
