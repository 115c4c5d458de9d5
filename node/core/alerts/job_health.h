// job_health.h - job health for alerts: each job's latest failure and success, observed locally or reported
// by peers.
//
// A failure is an outcome of failed, timed out, lost, denied, missed or blocked with no retry to follow.
// Skipped and cancelled runs count as neither. Outcomes are ordered by due time (or start time if there is
// none), so their order of arrival does not matter. A job that stays blocked keeps its first failure time.
//
// The node responsible for a job reports its health to the owners of alert channels (alerts/health_report.h).
// Reports are soft state: they expire unless repeated.
#ifndef NODE_CORE_ALERTS_JOB_HEALTH_H
#define NODE_CORE_ALERTS_JOB_HEALTH_H

#include "proto/peer/message.h"

struct trigger_sources;
struct event_row;

enum {
    HEALTH_REPEAT_MS = 60 * 1000,
    HEALTH_KEEP_MS = 150 * 1000,
    HEALTH_REPORT_COUNT_MAX = 16 * 1024,
    HEALTH_QUERY_COUNT_MAX = 128,
};

struct health_report {
    struct node_id subject; // id of the job, from alert_subject(); must be the first field
    // The node that sent this report, if the job runs on every node and each node's report is kept
    // separately. For other jobs it is zero, so that a new report replaces the last one, whichever node sent
    // it.
    struct node_id from;
    struct message_health message;
    uint64_t received_ms; // monotonic time of receipt
};

struct health_query { // a disk query in progress
    uint64_t query;
    bool is_recall; // true if the query looks for the job's last success and failure, however old
    char job[NAME_JOB_SIZE];
};

struct health {
    struct job **channels; // owned array of the jobs that are alert channels
    size_t channel_count, channel_capacity;
    struct health_report *reports; // owned, sorted by subject, then by `from`
    size_t report_count, report_capacity;

    // The remaining fields are used by alerts/health_report.h.
    struct health_query *queries; // owned
    size_t query_count, query_capacity;
    struct node_id *recipients; // owned; the nodes that own alert channels
    size_t recipient_count, recipient_capacity;
    // Hash of the nodes that receive health reports; changes when one is added, removed or restarted
    struct hash recipients_digest;
    struct message_health *unsent; // owned
    size_t unsent_count, unsent_capacity;
    uint64_t repeat_ms; // monotonic time at which recent failures are reported again
    bool is_repeating;  // recent failures are being reported again in this tick
};

void health_deinit(struct health *health);
void health_set_channel(struct trigger_sources *sources, struct job *job,
                        bool is_channel); // adds the job to the list of alert channels, or removes it
// Forgets the job's past failures and successes. Called when a job is deleted and created again under the
// same name.
void health_reset_job(struct job *job);

// Updates a job's health from the record of a finished or skipped run
void health_apply(struct trigger_sources *sources, const struct event_row *row);
// Marks the job as having failed with `status` at `due_ms`, even if its run history does not show that
// failure yet.
void health_set_failed(struct job *job, enum ledger_status status, int64_t due_ms);
struct message_health health_of(const struct job *job);

// Stores a peer's health report. Ignores reports about unknown jobs and reports with future timestamps.
void health_receive(struct trigger_sources *sources, const struct node_id *from,
                    const struct message_health *message);
void health_expire(struct trigger_sources *sources); // drops expired reports; call once per second

#endif
