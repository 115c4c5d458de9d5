// discipline_setting.h - queue disciplines: the order in which waiting runs start, and when a running one is
// preempted.
//
// The available disciplines, and the run that each starts first, are:
//
//   fifo         first come, first served
//   priority     highest priority first; with ageing, each step of waiting adds one point
//   sjf          shortest job first; with ageing, each step of waiting halves the length that counts
//   srtf         shortest remaining time first, with the same ageing
//   round-robin  one time slice each, then to the back of the queue
//   weighted     lowest ratio of resource demand to priority first
//
// Each is implemented in its own file. Users select one by name, as in "srtf", and may add a duration:
// "round-robin:500ms" sets the time slice and "priority:1m" the ageing step. Source: Silberschatz, Galvin &
// Gagne, Operating System Concepts, 5.3.
#ifndef NODE_CORE_JOBS_QUEUE_DISCIPLINE_SETTING_H
#define NODE_CORE_JOBS_QUEUE_DISCIPLINE_SETTING_H

#include "node/core/jobs/queue/queue_entry.h"

#define DISCIPLINE_SETTING "queue" // key of the fleet's default discipline in the authority log

enum {
    DISCIPLINE_TEXT_SIZE = 64,
    DISCIPLINE_HALVING_MS = 5 * 60 * 1000, // default ageing step of sjf and srtf
    DISCIPLINE_SPAN_MS_MIN = 10,
    DISCIPLINE_SPAN_MS_MAX = 3600 * 1000,
};

struct discipline_context { // context passed to a discipline's callbacks
    uint64_t now_ms;
    uint64_t span_ms;
    uint64_t ticket; // counter incremented whenever an entry is enqueued
    double share;    // sum of the entry's fractions of the node's slots, cpu, memory and other resources
};

struct discipline {
    const char *name;
    uint64_t span_ms;      // default time slice or ageing step, or 0 if not applicable
    bool preempts_default; // true if jobs that do not set `preemptible` may be preempted
    bool rotates;          // span_ms is a time slice, after which frozen runs get their turn
    // Returns an entry's sort key: lower ranks go first, and ties in arrival order. It is computed once, on
    // enqueueing, so that finding the next entry stays cheap.
    int64_t (*rank)(const struct queue_entry *entry, const struct discipline_context *context);
    // Returns the time from which `waiting` may preempt `running`: 0 if it may now, or UINT64_MAX if it may
    // not until something changes. This pointer is NULL if the discipline never preempts.
    uint64_t (*yield_ms)(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_context *context);
    // Orders the runs that may be preempted: the highest value is frozen first. NULL stands for `rank`.
    int64_t (*victim_rank)(const struct queue_entry *running, const struct discipline_context *context);
};

extern const struct discipline fifo_discipline, priority_discipline, sjf_discipline, srtf_discipline,
    round_robin_discipline, weighted_discipline;

struct discipline_choice {
    const struct discipline *discipline;
    uint64_t span_ms;
};

// Returns the default discipline, `priority`, which acts like fifo as long as no job sets a priority.
struct discipline_choice discipline_default(void);
// Parses a discipline such as "round-robin:500ms". Returns NULL on success, else an error message.
const char *discipline_parse(const char *text, struct discipline_choice *ret_choice);
void discipline_print(const struct discipline_choice *choice, char out[DISCIPLINE_TEXT_SIZE]);

#endif
