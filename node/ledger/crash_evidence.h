// crash_evidence.h - decides from the attempt table whether a job seems to crash the nodes that run it.
//
// A job is suspect after CRASH_REPEAT_COUNT deaths in a row, or after two while both nodes are still down. A
// death is an unclean end of a node that has confirmed the command's start. Runs that went down side by side
// count once, since one power cut explains them all. scheduler/poison_guard.h acts on the answer.
#ifndef NODE_LEDGER_CRASH_EVIDENCE_H
#define NODE_LEDGER_CRASH_EVIDENCE_H

#include "proto/base/ids.h"

struct attempt;
struct attempts_row;

enum { CRASH_REPEAT_COUNT = 3 };

struct crash_evidence {
    // Returns the wall time by which the executor of a started attempt had died, or 0 if the fleet's state
    // contradicts that. Any node can write a record that falsely reports a death.
    int64_t (*died_ms)(const void *context, const struct attempt *attempt);
    const void *context;
    int64_t since_ms;      // earlier deaths do not count
    bool is_serial;        // the job's runs cannot overlap
    struct node_id ids[2]; // output: two nodes that died, or the only one twice
    int64_t last_ms;       // output: wall time of the latest death
};

// Returns true if the deaths during these occurrences, after their last success, make the job suspect.
bool crash_evidence_find(const struct attempts_row *rows, size_t count, struct crash_evidence *evidence);

#endif
