// strays.h - runs that the runner tells of and this process did not start.
//
// They are of the network process before this one. Where their claim or their definition is known, they are
// adopted as if they had been started here.
//
// A full disk refuses definitions, which are at the others' too. A network process that begins anew without
// them is told at once what runs here, and would take it for nothing it knows: somebody else would start it
// again, and its result would be thrown away. So it waits until the others have told the definition.
#ifndef NODE_CORE_SCHEDULE_STRAYS_H
#define NODE_CORE_SCHEDULE_STRAYS_H

#include "proto/limits.h"

#include <stdbool.h>
#include <stddef.h>

struct event_output;
struct job;
struct run;
struct schedule;

enum {
    STRAYS_COUNT_MAX = 2 * LIMIT_RUNNING_COUNT_MAX, // that it runs, and that it ended
    STRAYS_WAIT_MS = 60000,                         // after the start of this process
};

struct strays {
    struct frame *items; // owned, in the order they came; without data
    size_t count, capacity;
    struct strays_output *outputs; // owned
    size_t output_count, output_capacity;
};

void strays_deinit(struct strays *strays);
// Takes in a run that RUNNING or ENDED tells of. NULL: its result is written, or nobody here knows what it is
// a run of.
struct run *strays_adopt(struct schedule *schedule, const struct frame *frame);
// RUNNING or ENDED of a run that is unknown here. True: it may become known, and nothing is answered yet.
bool strays_keep(struct schedule *schedule, const struct frame *frame);
// The job has a definition: the runs of it are taken in.
void strays_follow(struct schedule *schedule, const struct job *job);

// What runs say before this node is ready to adopt them. It is told only once, and nothing leaves a pipe
// meanwhile, so there is no more of it than the pipes hold.
void strays_keep_output(struct strays *strays, const struct event_output *output);
void strays_hear_output(struct schedule *schedule); // they are adopted

#endif
