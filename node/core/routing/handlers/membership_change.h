// membership_change.h - drives the gossip module and reacts to membership changes.
//
// Gossip output is processed at the start and end of every step of the event loop. When a peer comes back
// online, this node repeats the takeover of every job that it owns, since the peer may have acknowledged a
// newer owner. When a peer joins, leaves or restarts, this node compares records with it
// (replication/anti_entropy.h). Job owners are recomputed whenever they may have changed
// (ownership/owner_update.h).
#ifndef NODE_CORE_ROUTING_HANDLERS_MEMBERSHIP_CHANGE_H
#define NODE_CORE_ROUTING_HANDLERS_MEMBERSHIP_CHANGE_H

#include <stddef.h>
#include <stdint.h>

struct core;
struct event_boot;
struct fleet;

void fleet_boot(struct core *core, const struct event_boot *boot);
void fleet_loaded(struct core *core); // starts gossip once the database is loaded
void fleet_deinit(struct fleet *fleet);
void fleet_advance(struct core *core, uint64_t gap_ms); // advances the clocks; called before each event
void fleet_pump(struct core *core);                     // processes gossip output; called after every event
uint64_t fleet_deadline_ms(const struct core *core);    // monotonic time of the next timer, or UINT64_MAX

#endif
