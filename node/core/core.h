// core.h - one node as a deterministic state machine that consumes events and produces effects.
//
//     core_step(core, &event);
//     while (core_next_effect(core, &effect)) perform(&effect);
//     core_deadline(core, &now_ms, &wall_ms);   // send EVENT_DEADLINE at that time
//
// The core performs no I/O, reads no clock and draws no entropy. The same events always produce the same
// effects.
#ifndef NODE_CORE_CORE_H
#define NODE_CORE_CORE_H

#include "node/core/effect.h"

struct core;

struct core *core_new(void) WARN_UNUSED;
void core_free(struct core *core);

void core_step(struct core *core, const struct event *event);
// Pops the next pending effect. Returns false if there is none.
bool core_next_effect(struct core *core, struct effect *ret_effect);
// Returns when the core next needs EVENT_DEADLINE, on the monotonic and the wall clock. UINT64_MAX and
// INT64_MAX mean never.
void core_deadline(const struct core *core, uint64_t *ret_now_ms, int64_t *ret_wall_ms);
// Returns true while this node saves wake-ups (handlers/housekeeping.h). The caller may then slow down its
// own periodic work.
bool core_is_idle(const struct core *core);

// These return the state by which the HTTP threads authenticate requests. It is valid until the next
// core_step().
const struct webhooks *core_webhooks(const struct core *core);
const struct authority_log *core_authority(const struct core *core);
// Returns the node's quarantine, which lives as long as the core. The caller adds earlier crashes to it
// before the first core_step(), and saves its current mark if the process dies.
struct quarantine *core_quarantine(struct core *core);

#endif
