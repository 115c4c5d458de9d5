// event_trigger.h - triggers jobs on custom events.
//
// sources/event_throttle.h applies debouncing (`quiet`), throttling and the hourly limit. This module acts on
// the outcome: it starts runs, records dropped events as one range in the ledger, and reports a job problem
// while events wait for the hourly limit.
#ifndef NODE_CORE_TRIGGERS_EVENT_TRIGGER_H
#define NODE_CORE_TRIGGERS_EVENT_TRIGGER_H

#include <stdbool.h>
#include <stdint.h>

struct definition;
struct definition_trigger;
struct event_set_item;
struct job;
struct schedule;
struct self;

// Returns true if the trigger accepts the event's name and sender.
bool event_trigger_matches(const struct self *self, const struct definition *definition,
                           const struct definition_trigger *trigger, const struct event_set_item *event);
// Starts a run for each matching event that has none yet. Only the job's owner starts runs.
void event_trigger_scan(struct schedule *schedule, struct job *job, uint16_t trigger);

#endif
