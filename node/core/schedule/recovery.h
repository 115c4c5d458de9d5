// recovery.h - failover of single due times: those that wait for a run and have nobody who sees to it.
//
// A claim whose executor died, slept, was restarted or gave it up by answering a take; a failed attempt that
// is to be followed by another (ledger/retry.h). Their owner, as soon as it is owner, claims them anew for
// itself, or closes them with a verdict: too late, overtaken, cancelled, or too often lost.
#ifndef NODE_CORE_SCHEDULE_RECOVERY_H
#define NODE_CORE_SCHEDULE_RECOVERY_H

#include "proto/name.h"

#include <stdbool.h>
#include <stdint.h>

struct job;
struct known_due;
struct known_key;
struct order;
struct retry_machines;
struct schedule;

// Sees to one due time that this node's ledger knows, where that is called for. The job is owned here.
void recovery_of_due(struct schedule *schedule, struct job *job, const struct known_due *due);
// False: nobody has claimed this due time. Else it is seen to, whoever did.
bool recovery_known(struct schedule *schedule, struct job *job, const struct known_key *key);
// A run of it has ended: another attempt may follow.
void recovery_after_end(struct schedule *schedule, struct job *job, const struct known_key *key);

void recovery_order_job(const struct order *order, char name[NAME_JOB_ROOM]); // "namespace/name"
// Does it name this node, or no nodes at all?
bool recovery_order_is_for_me(const struct schedule *schedule, const struct order *order);

// Who is still the process it was has not gone down, and who was expelled does not count.
struct retry_machines recovery_machines(const struct schedule *schedule);
// Did a person cancel what waits of this due time, since this wall time?
bool recovery_is_cancelled(const struct schedule *schedule, const struct job *job,
                           const struct known_due *due, int64_t since_ms);

#endif
