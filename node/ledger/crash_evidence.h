// crash_evidence.h - decides from the attempt table whether a job seems to crash the nodes that run it.
//
// A job is suspect once two nodes have died while running it, or one node CRASH_REPEAT_COUNT times. Only
// unclean deaths count. The evidence for one is a `lost` result that says that the agent or the machine died,
// or the silence of a node that has not come back. An orderly stop does not count, and neither does a
// partition once it has healed. scheduler/poison_guard.h acts on the answer.
#ifndef NODE_LEDGER_CRASH_EVIDENCE_H
#define NODE_LEDGER_CRASH_EVIDENCE_H

#include "proto/base/ids.h"

struct attempt;
struct attempt_table;
struct attempts_row;

enum { CRASH_REPEAT_COUNT = 3 };

struct crash_evidence {
    // Optional callback that returns true if the fleet's state contradicts the death of the attempt's
    // executor. It is needed because any node can write a record that falsely reports a death.
    bool (*is_refuted)(const void *context, const struct attempt *attempt);
    const void *context;
    struct node_id ids[2]; // output: the two nodes that died, or the same node twice
};

// Returns true if the deaths during this occurrence make the job suspect. `lost` is an unfinished attempt
// that should be treated as lost, or NULL.
bool crash_evidence_of_due(const struct attempt_table *table, const struct attempts_row *due,
                           const struct attempt *lost, struct crash_evidence *evidence);
// Returns true if the deaths during all occurrences that finished since wall time `since_ms`, and after the
// last success, make the job suspect.
bool crash_evidence_of_job(const struct attempt_table *table, int64_t since_ms,
                           struct crash_evidence *evidence);

#endif
