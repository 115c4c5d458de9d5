// membership_change.h - drives the gossip module and reacts to membership changes.
//
// Gossip output is processed at the start and end of every step. When a node returns, owned jobs are taken
// over again, since that node may hold newer promises. When a node joins, leaves or restarts, anti-entropy
// runs with it (replication/anti_entropy.h). Ownership is recomputed whenever it may have changed
// (ownership/owner_update.h).
#ifndef NODE_CORE_HANDLERS_MEMBERSHIP_CHANGE_H
#define NODE_CORE_HANDLERS_MEMBERSHIP_CHANGE_H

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
