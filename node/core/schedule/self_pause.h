// self_pause.h - a job that failed too often in a row stands still until a person resumes or redefines it.
//
// No node can sign a pause, so it is no record: the owner finds it in the ledger (ledger/streak.h), and the
// job stands still as a paused one does (stall.h). Memory may know nothing of failures that are days old. So
// an owner starts nothing of such a job before it has read the newest due times from its disk, and those whom
// it takes the job from hand over theirs (ownership/takeover.h). Who is not the owner judges nothing: it may
// have missed a run that ended well.
#ifndef NODE_CORE_SCHEDULE_SELF_PAUSE_H
#define NODE_CORE_SCHEDULE_SELF_PAUSE_H

#include "proto/name.h"

#include <stdbool.h>
#include <stdint.h>

struct event_row;
struct job;
struct schedule;

struct self_pause_reading { // of the disk, under way
    uint64_t query;
    char job[NAME_JOB_ROOM];
};

// The job's records or its owner may have changed. Gives it a streak exactly when it can pause itself.
void self_pause_follow(struct schedule *schedule, struct job *job);
// Wall time of the failure for which it stands still; 0: it does not, or that is for another node to say.
int64_t self_pause_ms(const struct schedule *schedule, const struct job *job);
// False: the query is another room's.
bool self_pause_row(struct schedule *schedule, uint64_t query, const struct event_row *row);
bool self_pause_rows_done(struct schedule *schedule, uint64_t query);

#endif
