// streak.h - how many due times of a job have failed in a row, and whether it has paused itself for that.
//
// Results and verdicts come in any order and any number of times; the same set gives the same answer. A due
// time has failed when an attempt of it failed or timed out and none is to follow. A run that ends well
// clears all that began before it; what was skipped, missed, lost or cancelled neither counts nor clears.
// Only runs count that began after a person last spoke: by the definition, or by a resume.
//
// The failures leave the disk after a while. By then the verdicts on the due times that were skipped for them
// say the same, and when the last began: such a verdict pauses the job as the failures did.
#ifndef NODE_CORE_LEDGER_STREAK_H
#define NODE_CORE_LEDGER_STREAK_H

#include "node/core/ledger/known.h"

struct definition;

enum {
    STREAK_COUNT_MAX =
        128, // failures that are remembered, and due times that are read or handed over for them
};

struct streak_failure {
    struct known_key key;
    int64_t at_ms; // wall: its last attempt began
};

struct streak {                      // zeroed: nothing has failed
    int64_t since_ms;                // wall: a person spoke
    int64_t cleared_ms;              // wall: the last run that ended well began
    int64_t said_ms;                 // wall: the last failure began, as a verdict has it
    struct streak_failure *failures; // owned; the newest, oldest first
    size_t count, capacity;
    // For schedule/self_pause.h.
    uint64_t query; // the disk is being read; 0: it is not
    bool is_read;
};

void streak_free(struct streak *streak); // NULL is fine
void streak_result(struct streak *streak, const struct ledger_result *result);
void streak_verdict(struct streak *streak, const struct ledger_verdict *verdict);
// Forgets what lies after this time: a wrong clock said it, and no resume would be later.
void streak_correct(struct streak *streak, int64_t until_ms);

// When the last of the failures began for which it is paused; 0: it is not. `known` tells which due times go
// on.
int64_t streak_paused_ms(const struct streak *streak, const struct definition *definition,
                         const struct known *known);

#endif
