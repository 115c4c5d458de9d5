// problems.h - what needs a person, in words that name the next command: the answer to "is all well?".
//
// It is looked for anew whenever somebody asks, so nothing has to remember to take a problem back. Each node
// tells of itself and of what it hears of the others; `status` ends with 1 exactly when something is found.
#ifndef NODE_CORE_API_PROBLEMS_H
#define NODE_CORE_API_PROBLEMS_H

#include "proto/control.h"
#include "proto/reason.h"

struct api;

enum {
    PROBLEMS_COUNT_MAX = 16,        // of more the last place says how many
    PROBLEMS_WAIT_MS = 3600 * 1000, // a run that has had no turn for so long is one
};

struct problems {
    struct reason reasons[PROBLEMS_COUNT_MAX];           // REASON_FINDING_*
    const char *list[PROBLEMS_COUNT_MAX];                // points into `reasons`
    struct control_problem findings[PROBLEMS_COUNT_MAX]; // likewise; subjects are valid until the step ends
    size_t count;
};

// How jobs of other owners went last counts where it was told at `asked_ms` or later (node/core/api/api.h).
void problems_find(const struct api *api, uint64_t asked_ms, struct problems *ret);

#endif
