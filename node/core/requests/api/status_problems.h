// status_problems.h - health check behind `katydid status`: finds problems that need an operator.
//
// The list is recomputed on every request, so a problem never has to be cleared explicitly. It covers this
// node and what this node knows about its peers. `status` exits with 1 if and only if the list is not empty.
#ifndef NODE_CORE_REQUESTS_API_STATUS_PROBLEMS_H
#define NODE_CORE_REQUESTS_API_STATUS_PROBLEMS_H

#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"

struct answer;
struct api;

enum {
    PROBLEMS_COUNT_MAX = 16, // maximum problems listed; if there are more, the last entry says how many
};

struct problems {
    struct reason reasons[PROBLEMS_COUNT_MAX]; // packed reasons with REASON_FINDING_* codes
    const char *list[PROBLEMS_COUNT_MAX];      // points into `reasons`
    // The problems as sent to the client. Their texts point into `reasons`, and their subjects are valid only
    // while the current event is being handled.
    struct control_problem findings[PROBLEMS_COUNT_MAX];
    size_t count;
};

// Collects all current problems. Reports and silence of other nodes count only from the query of the request
// `status` on.
void problems_find(const struct api *api, const struct answer *status, struct problems *ret);

#endif
