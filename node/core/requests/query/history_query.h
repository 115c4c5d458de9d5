// history_query.h - lets a module of the core ask the fleet about a job's runs, and calls it back with the
// answer.
#ifndef NODE_CORE_REQUESTS_QUERY_HISTORY_QUERY_H
#define NODE_CORE_REQUESTS_QUERY_HISTORY_QUERY_H

#include "node/core/effect.h"
#include "node/core/jobs/answers/pending_answer.h"

struct ingest;

enum query_reach {
    QUERY_LOCAL,     // this node's disk only
    QUERY_REPLICAS,  // also the job's replicas
    QUERY_FLEET,     // every node that may know more
    QUERY_OWN_TASKS, // like QUERY_FLEET, about this node's own tasks, for which even a worker may ask
};

// Starts a query for the records that `filter` selects; its job name is copied. `on_done` is called once, in
// a later event, when every node has answered or timed out. The answer is freed when it returns. Returns the
// answer, whose `on_row` may be set.
struct answer *query_start(struct ingest *ingest, struct effect_query filter, enum query_reach reach,
                           answer_callback *on_done, void *context);

// Returns true if every node that is online has answered.
bool query_is_complete(const struct ingest *ingest, const struct answer *answer);

#endif
