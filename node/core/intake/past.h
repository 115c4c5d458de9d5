// past.h - schedules that are over: every due time they had gets its outcome, whoever was dead meanwhile.
//
// A due time belongs to the schedule version with the latest stamp before it. When a job gets another
// schedule, or is deleted, the due times of the old one end at that stamp. An owner that is there has claimed
// them in time. Where it was not, the first node of the order that is there (as for the present schedule, by
// what the old definition says) asks its disk, then all nodes, up to where the old schedule was decided; what
// lies between there and its end was missed, and claims that nobody carries out any more are closed. A cursor
// at the very end of the schedule says that all this was done.
//
// Who was away while a job was deleted or edited twice hears of the last time only (crdt/table_job.h). The
// schedule it knew was in force for as long as others tell of its due times.
//
// Definitions that were replaced are told to nobody. A node that finds one missing was away, or its disk was
// put back: it asks the others once whether it had claimed something by a schedule that it knows nothing of.
//
// Nothing of a schedule that is over is ever started: the runner would refuse it.
#ifndef NODE_CORE_INTAKE_PAST_H
#define NODE_CORE_INTAKE_PAST_H

#include "proto/ids.h"
#include "proto/limits.h"
#include "proto/name.h"

struct answer;
struct event_row;
struct intake;
struct job;
struct known_key;
struct table_job;

enum {
    PAST_DAYS = 35,         // schedules that ended before that are left alone
    PAST_FIRST_MS = 10000,  // news of the end travels, and an owner that is there sees to it itself
    PAST_AGAIN_MS = 15000,  // somebody else is the first, or a run still goes on
    PAST_NEXT_MS = 60000,   // the next in the order sees to it when the one before has not
    PAST_LOOK_COUNT = 20,   // schedules looked at in one second
    PAST_OPEN_MS = 7200000, // claims of so long before the end may be open
    PAST_GRACE_MS = 180000, // a claim of a living node that does not run, nor is held, by then was given up
    PAST_UNHEARD = 0,       // as the life of an item: all schedules of the job that this node never heard of
};

struct past_item { // one schedule version of one life of a job
    char job[NAME_JOB_ROOM];
    uint64_t life, schedule_version;
    struct record_id definition; // in the table
    int64_t since_ms, until_ms;  // its due times lie in (since, until]
    bool is_deleted;             // it ended with the life of the job
    bool is_end_unheard;         // at until_ms it was over; when it ended only others know
    bool is_each;                // each node has due times of its own
    bool has_claims;             // some are to be closed yet
    size_t trigger_count;
    int64_t decided_ms[LIMIT_TRIGGER_COUNT_MAX];
    bool is_closed[LIMIT_TRIGGER_COUNT_MAX]; // a cursor says so
    uint64_t noted_ms, look_ms;              // monotonic: known since then; not looked at before
};

struct past {
    struct past_item *items; // owned; by job, life, schedule version
    size_t count, capacity;
    size_t next;          // looked at next
    struct past_item ask; // the one that is asked about
    uint64_t client;      // stands for that question among the answers; 0: none is under way
};

void past_deinit(struct past *past);

// The row changed. To be called while the job (NULL: none) still has its old schedule.
void past_follow(struct intake *intake, struct table_job *row, const struct job *job);
// Something became known about a due time, or a cursor.
void past_learn(struct intake *intake, const struct event_row *row);
void past_tick(struct intake *intake); // each second
// All have said what they know.
void past_answered(struct intake *intake, struct answer *answer);

// For past.c and past_note.c.
struct past_item *past_find(struct past *past, const char *job, uint64_t life, uint64_t version);
void past_remove(struct past *past, struct past_item *item);
// Does the table have the definition that this was due by?
bool past_is_heard(const struct intake *intake, const char *job, uint64_t life, const struct known_key *key);
// Are due times of this target for any node, or for this one?
bool past_concerns(const struct intake *intake, const struct node_id *target);
// The same, and are they of the kind that the schedule had: one for each node, or for any?
bool past_is_mine(const struct intake *intake, const struct past_item *item, const struct node_id *target);

#endif
