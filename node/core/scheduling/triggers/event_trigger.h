// event_trigger.h - lists the custom events and webhook deliveries that match a job's triggers in its
// backlog.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_EVENT_TRIGGER_H
#define NODE_CORE_SCHEDULING_TRIGGERS_EVENT_TRIGGER_H

#include "node/core/fleet/state/ingest_outcome.h"
#include <stdint.h>

struct definition;
struct definition_trigger;
struct event_set_item;
struct envelope;
struct job;
struct jobs;
struct name_index;
struct schedule;
struct self;

// Returns true if the trigger accepts the event's name and sender.
bool event_trigger_matches(const struct self *self, const struct definition *definition,
                           const struct definition_trigger *trigger, const struct event_set_item *event);
// Returns true if another event follows within the trigger's quiet period, and so runs in place of this one.
// Only events that expire after the Unix time `valid_ms` count.
bool event_trigger_is_debounced(const struct jobs *jobs, const struct job *job, uint16_t index,
                                const struct event_set_item *event, int64_t valid_ms);
// Returns the positions in jobs.by_index of the jobs with an event trigger, by event name. Some of the jobs
// may have been deleted since.
const struct name_index *event_trigger_listeners(struct schedule *schedule);
// Like custom_events_add(), but a client's event counts towards its key's pace (crdt/table_shares.h).
int event_trigger_add(struct schedule *schedule, const struct envelope *envelope, enum ingest_origin origin,
                      struct ingest_result *result);
// Returns the bit set of the positions of the event triggers that `job` adds to its present version, and that
// begin before the newest stored event. Looks at no other event, so `job` need not be verified.
uint32_t event_trigger_find_backdated(const struct self *self, const struct definition *job);
// Returns at most how many runs those triggers get for stored events. A pattern counts for all names with its
// literal start.
uint64_t event_trigger_count_backdated(const struct self *self, const struct definition *job,
                                       uint32_t positions);
// Lists all unexpired events for one job.
void event_trigger_list(struct schedule *schedule, struct job *job);
// Lists the events that have arrived since the last call, for the jobs that wait for them.
void event_trigger_list_arrived(struct schedule *schedule);

extern const struct backlog_source EVENT_TRIGGER_SOURCE;

#endif
