// topics.h - who has subscribed to what, and until when.
//
// A query with `follow` subscribes to its topic, on this node and on each node that it asks. The next change
// ends the subscription with one notice, as with ZooKeeper's watches. A notice carries no data, and a
// subscription also ends by itself, so a lost or forged notice changes only the time of the next query.
//
// A feed is the topic of all runs of one node, for /v1/events and the page. Its notices carry the rows, and
// leave the subscription in place, because a query of the whole fleet after each run would cost too much.
#ifndef NODE_CORE_JOBS_ANSWERS_TOPICS_H
#define NODE_CORE_JOBS_ANSWERS_TOPICS_H

#include "proto/peer/message.h"

struct answer;
struct answers;
struct effect_query;
struct event_row;

enum {
    TOPICS_LIFE_MS = 20 * 1000,
    TOPICS_DOUBT_MS = 500,                   // the life of a subscription that may miss a change
    TOPICS_NODES_COUNT_MAX = BOUND(1024, 2), // subscriptions of other nodes; the oldest gives way
    TOPICS_READER_COUNT_MAX = 64,            // nodes that subscribe to feeds here
};

struct topics_subscription {
    struct hash topic;
    uint64_t client;     // the connection of a local subscriber
    struct node_id node; // or the node that has subscribed
    uint64_t until_ms;   // monotonic time of its end
};

struct topics_list {
    struct topics_subscription *items; // owned, oldest first
    size_t count, capacity;
};

// A topic is a cause, a chain run, the output of a run, or a job. The chunks of a batch count as one job.
struct hash topics_of_query(const struct effect_query *query);
void topics_subscribe_node(struct answers *answers, const struct node_id *node, struct hash topic);
// Subscribes the request's client to `answer->topic`. If it has a subscription, the earlier end stands.
void topics_subscribe(struct answers *answers, const struct answer *answer, uint64_t life_ms);
// Shortens the request's subscription, if it has one, because some node will send no notice.
void topics_doubt(struct answers *answers, const struct answer *answer);

// In the next four, a zero topic stands for all topics.

// Returns the monotonic time at which the client's first subscription to `answer->topic` ends, or UINT64_MAX.
uint64_t topics_end_ms(const struct answers *answers, const struct answer *answer);
// Continues the request at that time or `answer->deadline_ms`, but not before `answer->rest_ms`.
void topics_await(struct answers *answers, struct answer *answer);
void topics_unsubscribe(struct answers *answers, uint64_t client, const struct hash *topic);
// Ends the subscriptions of local clients within `delay_ms`.
void topics_wake(struct answers *answers, const struct hash *topic, uint64_t delay_ms);

// These notify all subscribers. Their queries see every write that is queued in the same step.
void topics_job_changed(struct answers *answers, const char *job);
void topics_run_changed(struct answers *answers, const struct event_row *row);
void topics_output_changed(struct answers *answers, const struct run_id *run);

// Replaces the feeds that `node` reads here by this node's own and those that `lease` names. Returns false if
// there are too many readers.
bool topics_subscribe_feeds(struct answers *answers, const struct node_id *node,
                            const struct message_watch *lease);
void topics_expire_feeds(struct answers *answers);
size_t topics_count_readers(const struct answers *answers, const struct node_id *feed);
// Sends a message to the readers of a node's feed. Returns how many of them could not take it.
size_t topics_publish(struct answers *answers, const struct node_id *feed, enum message_type type,
                      struct bytes body);

#endif
