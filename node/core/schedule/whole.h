// whole.h - a due time that is carried out in parts (proto/parts.h): shards, N nodes, rolling.
//
// The whole is claimed, waits and is judged like any due time. Where another would enter the queue, its parts
// are claimed instead: all at once, or batch after batch (ledger/rollout.h), each for the node where it
// belongs (handover.h). A part is retried and recovered like any attempt. When none is left the owner writes
// the result of the whole, which is ok if all of them are; that is what alerts, `after` and `pause_after` go
// by.
//
// Whoever takes the job and finds parts claims the whole again and goes on, however late it is.
#ifndef NODE_CORE_SCHEDULE_WHOLE_H
#define NODE_CORE_SCHEDULE_WHOLE_H

#include <stdbool.h>
#include <stdint.h>

struct job;
struct known_due;
struct known_key;
struct schedule;

void whole_begin(struct job *job, const struct known_key *key); // this node has claimed it, and it is let in
// Nobody carries out this attempt of a due time. False: it is no whole that had begun.
bool whole_take_up(struct schedule *schedule, struct job *job, const struct known_due *due, uint32_t attempt);
// Claims the parts whose turn it is, and ends the wholes that have none left. When one ended, and each
// second.
void whole_advance(struct schedule *schedule, struct job *job);
void whole_abandon(struct schedule *schedule, struct job *job, const char *reason); // all that have begun

#endif
