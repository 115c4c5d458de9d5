// bulletin.h - who sees to a job tells the owners of channels how it fares (cause/health.h).
//
// A change goes out within a second. What is wrong, or was within NEWS_FRESH_MS, is said again each minute
// and whenever a channel has another owner; so nothing is acknowledged, and nothing is lost for long. Of jobs
// that are well nothing is said unless somebody asks, and in a fleet without a channel nothing at all.
//
// Memory knows little of what was before this process. So of each job the newest due times are read from the
// disk before anything is said of it, and of a channel what it has delivered within a day.
#ifndef NODE_CORE_TRIGGER_BULLETIN_H
#define NODE_CORE_TRIGGER_BULLETIN_H

#include "proto/message.h"

struct event_row;
struct job;
struct schedule;

// Each second, in this order; the last two for some of the jobs at a time.
void bulletin_keep_house(struct schedule *schedule);
void bulletin_keep_job(struct schedule *schedule, struct job *job);
void bulletin_send(struct schedule *schedule);

// Does job->health have the last success and failure that the disk has, however long ago? Else it is read.
bool bulletin_recall(struct schedule *schedule, struct job *job);

void bulletin_ask(struct schedule *schedule, const struct job *job); // whoever sees to it is to report
// MESSAGE_HEALTH or MESSAGE_HEALTH_WANT. False: malformed.
bool bulletin_received(struct schedule *schedule, const struct node_id *from, enum message_type type,
                       struct bytes body);

// What this disk says. False: the query is another room's.
bool bulletin_row(struct schedule *schedule, uint64_t query, const struct event_row *row);
bool bulletin_rows_done(struct schedule *schedule, uint64_t query);

#endif
