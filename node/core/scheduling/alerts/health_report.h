// health_report.h - health reports: nodes send the result of alerts/health_check.h to the owners of alert
// channels.
//
// A job's owner sends a failure within a second, and other changes within a few seconds. A replica checks
// once a minute. A job that is unhealthy, or failed within ALERT_FRESH_MS, is reported again every minute and
// whenever a channel changes owner, so reports need no acknowledgement. Healthy jobs are reported only on
// request, and nothing is sent in a fleet without channels. While there is no link to a channel's owner,
// reports also go by datagram, so that a node without TCP cannot fail unnoticed.
//
// An attached worker knows no channels, and always reports to the replicas of its jobs (worker_health.h).
//
// Memory holds little history from before this process started. A job's newest due times are therefore read
// from disk before its first report, as are a channel's deliveries of the last day.
#ifndef NODE_CORE_SCHEDULING_ALERTS_HEALTH_REPORT_H
#define NODE_CORE_SCHEDULING_ALERTS_HEALTH_REPORT_H

#include "proto/peer/message.h"

struct job;
struct schedule;

// These three functions are called once per second, in this order. health_report_tick() updates the list of
// nodes that receive health reports. health_report_tick_job() queues a report about one job if needed.
// health_report_send() sends the queued reports, after each batch of jobs.
void health_report_tick(struct schedule *schedule);
void health_report_tick_job(struct schedule *schedule, struct job *job);
void health_report_send(struct schedule *schedule);

// Returns true if the job's last success and last failure, however old, have been loaded from disk into
// job->outcomes. Otherwise starts loading them and returns false.
bool health_report_load(struct schedule *schedule, struct job *job);

void health_report_request(struct schedule *schedule,
                           const struct job *job); // asks the job's owner for a report on its health
// Handles MESSAGE_HEALTH, MESSAGE_HEALTH_FORWARDED and MESSAGE_HEALTH_WANT. Returns false if the message is
// malformed.
bool health_report_received(struct schedule *schedule, const struct node_id *from, enum message_type type,
                            struct bytes body);

// Returns true if the alert channels are owed nothing about the job for as long as it is quiet
// (quiet_jobs.h).
bool health_report_is_settled(const struct schedule *schedule, const struct job *job);
// Returns for how long the job needs no health_report_tick_job(), unless it changes or the reports are
// repeated.
uint64_t health_report_rest_ms(const struct schedule *schedule, const struct job *job);

#endif
