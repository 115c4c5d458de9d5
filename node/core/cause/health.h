// health.h - how jobs fare: when each last went wrong and last went well, as seen here and as others report.
//
// Wrong is failed, timed out, lost, denied, missed or blocked, with no other attempt to follow. What was
// skipped or cancelled is neither wrong nor well. An end counts by its due time, or by its start where it has
// none, so the order in which ends are heard of does not matter; a job that stays blocked keeps the first
// time.
//
// Whoever sees to a job reports this to the owners of channels (trigger/bulletin.h). A report is soft state:
// it is repeated, and forgotten when it is not.
#ifndef NODE_CORE_CAUSE_HEALTH_H
#define NODE_CORE_CAUSE_HEALTH_H

#include "proto/message.h"

struct causes;
struct event_row;

enum {
    HEALTH_REPEAT_MS = 60 * 1000,
    HEALTH_KEEP_MS = 150 * 1000,
    HEALTH_REPORT_COUNT_MAX = 16 * 1024,
    HEALTH_READING_COUNT_MAX = 128,
};

struct health_report {
    struct node_id subject; // news_subject; first
    struct node_id from;    // of a job that each node runs; else zero: the last word counts
    struct message_health said;
    uint64_t heard_ms; // monotonic
};

struct health_reading { // of the disk, under way
    uint64_t query;
    bool is_recall;
    char job[NAME_JOB_ROOM];
};

struct health {
    struct job **channels; // owned array
    size_t channel_count, channel_capacity;
    struct health_report *reports; // owned, by subject, then from
    size_t report_count, report_capacity;

    // For trigger/bulletin.h.
    struct health_reading *readings; // owned
    size_t reading_count, reading_capacity;
    struct node_id *hearers; // owned: the owners of channels
    size_t hearer_count, hearer_capacity;
    struct hash hearers_digest;    // of who they are, and which of their processes
    struct message_health *unsent; // owned
    size_t unsent_count, unsent_capacity;
    uint64_t repeat_ms; // monotonic: all is said again then
    bool is_repeating;  // in this second
};

void health_deinit(struct health *health);
void health_follow(struct causes *causes, struct job *job, bool is_channel); // its definition came or went
void health_reset_job(struct job *job); // for a new incarnation: forgets past failures and successes

void health_note(struct causes *causes, const struct event_row *row); // a result or verdict
// What was due then went wrong so, though no record says it yet.
void health_note_bad(struct job *job, enum ledger_status status, int64_t due_ms);
struct message_health health_of(const struct job *job);

// Of jobs that are not known here, and of times to come, nothing is kept.
void health_hear(struct causes *causes, const struct node_id *from, const struct message_health *said);
void health_forget(struct causes *causes); // each second

#endif
