// run_counter.h - counts the runs of some jobs by outcome, on a replica that stores them.
//
// The runs are read one job and one page at a time, newest first, and are folded into the rows that `katydid
// runs` would show. Retries, tasks, ranges and reruns therefore count as they do there. Other nodes are asked
// only while they may hold records that this replica lacks (query/query_targets.h). A single disk query first
// finds the jobs that have history in the period, so that idle jobs need none of their own.
//
// Between the pages, the store counts plain successes without reading their records
// (proto/peer/run_filter.h).
//
// A job that is a chunk of a batch gets a tally of its tasks instead (chunk_tally.h).
#ifndef NODE_CORE_REQUESTS_API_RUN_COUNTER_H
#define NODE_CORE_REQUESTS_API_RUN_COUNTER_H

#include "proto/peer/message.h"

struct answer;
struct api;
struct event_row;

enum {
    RUN_COUNTER_JOB_COUNT_MAX = BOUND(256, 2), // jobs in one query; their names fit in one message
    RUN_COUNTER_MS = 30000,                    // after this, the remaining jobs are reported as not counted
    RUN_COUNTER_INCOMPLETE_MS = 5000,          // the same while some node does not answer
    RUN_COUNTER_OF_NODE_MAX = 4, // concurrent queries per peer; a further one has none of its jobs counted
};

// Starts counting for `requester`, which may be this node. Returns the pending request that does the work.
struct answer *run_counter_start(struct api *api, const struct node_id *requester,
                                 const struct message_query *query);
bool run_counter_has_time(const struct api *api, const struct answer *answer); // within the limits above
// Handles MESSAGE_QUERY_COUNTS. Returns false if it is malformed.
bool run_counter_on_query(struct api *api, const struct node_id *from, struct bytes body);
// Queries the next page. After the last, frees `answer` and replies to the requester; if that is this node,
// appends the encoded CONTROL_REPLY_TALLY to `own` instead.
void run_counter_continue(struct api *api, struct answer *answer, struct buffer *own);
// Takes a list row if it names the jobs that have history. Returns false for any other.
bool run_counter_on_list(struct answer *answer, struct bytes list);
void run_counter_on_record(struct answer *answer, const struct event_row *row); // call for each row of a page
void run_counter_on_rows(struct api *api, struct answer *answer); // counts a page that has arrived

#endif
