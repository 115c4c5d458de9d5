// learn.h - what claims, results, verdicts and cursors teach a node about its jobs.
//
// One way in for what is on the own disk and for what other nodes send: the same items give the same
// knowledge whatever their order. Rule 7: what cannot be true now teaches nothing, though it is stored as
// history: what an expelled node said of what is to come; due times too far ahead of this clock, judged by
// the last one of a range; claims of what is not due, for others, or without an epoch; more of one signer
// than a job can have. So a member that lies costs itself its records. What is to come only who holds the job
// decides: it claims that, and nobody tells how it ended. What others claimed of what was, the owner sees to
// (schedule/schedule.c). What an expelled node said of the past keeps that from running again, unless it is
// purged; but it gives no epoch, and no job comes after it.
#ifndef NODE_CORE_INTAKE_LEARN_H
#define NODE_CORE_INTAKE_LEARN_H

#include <stdbool.h>

struct event_row;
struct intake;

enum {
    LEARN_UNMEASURED_MS = 2000,        // by which a clock may be ahead that was not compared yet
    LEARN_OLD_CURSOR_MS = 3600 * 1000, // from then on its epoch does not matter
    LEARN_OF_ONE_MAX = 2048,      // attempts at one job by one node: a queue and ten minutes of each second
    LEARN_OF_ONE_FEW = 64,        // the same when there are
    LEARN_MANY_COUNT = 64 * 1024, // of all jobs together
};

// A claim, result, verdict or cursor whose signature holds; other rows are ignored.
void learn_row(struct intake *intake, const struct event_row *row);
// It tells of due times that cannot have come yet: whoever wrote it had a wrong clock, and will undo it
// (self/clock.h). It teaches nothing and is kept by nobody.
bool learn_is_false(const struct intake *intake, const struct event_row *row);

#endif
