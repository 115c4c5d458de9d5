// custom_events.h - custom events emitted by operators and nodes, for jobs with an event trigger.
//
// An event is a signed record (kind 0x50) that every node stores until it expires (crdt/event_set.h). Events
// spread by gossip and are repaired by anti-entropy, like the job table. triggers/event_trigger.h turns them
// into runs.
//
// An event storm costs bounded memory and CPU: the set is bounded, excess events are rejected before
// signature verification, and an event touches only the jobs that wait for its name.
#ifndef NODE_CORE_JOBS_CAUSES_CUSTOM_EVENTS_H
#define NODE_CORE_JOBS_CAUSES_CUSTOM_EVENTS_H

#include "node/core/fleet/state/ingest_outcome.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/causes/run_cause.h"
#include "proto/base/bytes.h"
#include "proto/base/name_index.h"
#include "proto/reason/reason.h"

struct trigger_sources;

enum {
    CUSTOM_EVENTS_REPORT_MS = 60000, // minimum interval between "too many events" warnings
};

struct custom_events {
    struct hash *arrived; // owned; ids of the events that the triggers have not seen yet
    size_t arrived_count, arrived_capacity;
    struct name_index index; // see event_trigger_listeners()
    bool is_index_stale;
    struct timeout timer; // drops expired events
    uint64_t warned_ms;   // monotonic time of the last "too many events" warning, or 0 if none
};

// Stores a custom event's record; called by ingest_record(). Returns 0, or an ingest_outcome whose
// explanation is written to `result`.
int custom_events_add(struct trigger_sources *sources, struct bytes envelope, enum ingest_origin origin,
                      struct ingest_result *result);
// Checks the signers of all events again. Call after the authority log or the directory changes.
void custom_events_recheck(struct trigger_sources *sources);
// Has expired events dropped from now on. Call at the start, and again after a clock jump.
void custom_events_start_pruning(struct trigger_sources *sources);
// Returns a description, for users, of the custom event that the hash `cause` identifies and of its sender.
struct reason custom_events_explain(const struct trigger_sources *sources, const struct hash *cause);

void custom_events_deinit(struct custom_events *events);

#endif
