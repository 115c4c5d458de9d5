// health_report.h - health reports: the node responsible for a job reports its state to the owners of alert
// channels (alerts/job_health.h).
//
// A change is sent within a second. A job that is failing, or failed within ALERT_FRESH_MS, is reported again
// every minute and whenever a channel changes owner, so reports need no acknowledgement. Healthy jobs are
// reported only on request, and nothing is sent in a fleet without channels.
//
// Memory holds little history from before this process started. A job's newest due times are therefore read
// from disk before its first report, as are a channel's deliveries of the last day.
#ifndef NODE_CORE_ALERTS_HEALTH_REPORT_H
#define NODE_CORE_ALERTS_HEALTH_REPORT_H

#include "proto/peer/message.h"

struct event_row;
struct job;
struct schedule;

// Called once per second in this order: the first updates the recipients, the second queues a job's report if
// needed, and the third sends the queued reports after each batch of jobs.
void health_report_tick(struct schedule *schedule);
void health_report_tick_job(struct schedule *schedule, struct job *job);
void health_report_send(struct schedule *schedule);

// Returns true if job->health holds the last success and failure on disk, however old. Otherwise starts
// reading them.
bool health_report_load(struct schedule *schedule, struct job *job);

void health_report_request(struct schedule *schedule,
                           const struct job *job); // requests a report from the job's owner
// Handles MESSAGE_HEALTH and MESSAGE_HEALTH_WANT. Returns false if the message is malformed.
bool health_report_received(struct schedule *schedule, const struct node_id *from, enum message_type type,
                            struct bytes body);

// Handle a row, and the end, of a disk query for a job's history.
void health_report_row(struct schedule *schedule, uint64_t query, const struct event_row *row);
void health_report_rows_done(struct schedule *schedule, uint64_t query);

#endif
