// discipline.h - in which order waiting runs get their turn, and when a running one makes room.
//
//   fifo         first come, first served
//   priority     the highest first. With ageing: who has been due one step longer counts one point more
//   sjf          shortest job first
//   srtf         shortest remaining time first
//   round-robin  a slice each, then to the end of the line
//   weighted     the least demand per priority first
//
// Each has a file of its name. People write one as "srtf", or with its span: "round-robin:500ms" (the slice),
// "priority:1m" (the step of ageing). Source: Silberschatz, Galvin & Gagne, Operating System Concepts, 5.3.
#ifndef NODE_CORE_QUEUE_DISCIPLINE_H
#define NODE_CORE_QUEUE_DISCIPLINE_H

#include "node/core/queue/queue_entry.h"

#define DISCIPLINE_SETTING "queue" // the key of the fleet's default in the authority log

enum {
    DISCIPLINE_TEXT_ROOM = 64,
    DISCIPLINE_SPAN_MS_MIN = 10,
    DISCIPLINE_SPAN_MS_MAX = 3600 * 1000,
};

struct discipline_moment { // all that a discipline knows beside the entries
    uint64_t now_ms;
    uint64_t span_ms;
    uint64_t ticket; // rises whenever an entry gets in line
    double share;    // of the entry: the sum of its shares of the node's slots, cpu, memory and the rest
};

struct discipline {
    const char *name;
    uint64_t span_ms;     // by default; 0: it has none
    bool freezes_unasked; // jobs that do not say whether they are preemptible
    // The lower goes first, of equals the one that came first. Asked when an entry gets in line, and kept
    // while it is there: so finding the next costs the same however many wait.
    int64_t (*rank)(const struct queue_entry *entry, const struct discipline_moment *moment);
    // From when on `running` makes room for `waiting`; 0: at once; UINT64_MAX: not as things are. NULL:
    // never.
    uint64_t (*yield_ms)(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_moment *moment);
};

extern const struct discipline fifo_discipline, priority_discipline, sjf_discipline, srtf_discipline,
    round_robin_discipline, weighted_discipline;

struct discipline_choice {
    const struct discipline *discipline;
    uint64_t span_ms;
};

struct discipline_choice discipline_default(void); // priority: the same as fifo until somebody names one
// NULL, or what is wrong with the text.
const char *discipline_parse(const char *text, struct discipline_choice *ret_choice);
void discipline_print(const struct discipline_choice *choice, char out[DISCIPLINE_TEXT_ROOM]);

#endif
