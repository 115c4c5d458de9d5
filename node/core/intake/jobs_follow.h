// jobs_follow.h - jobs follow the table, the time zones and the clock.
//
// Here a definition becomes a job that can be worked on: its triggers are compiled, its problems named, and
// what was due by the schedule before is handed to whoever settles it (past.h, schedule/stall.h).
#ifndef NODE_CORE_INTAKE_JOBS_FOLLOW_H
#define NODE_CORE_INTAKE_JOBS_FOLLOW_H

struct frame;
struct intake;
struct job;
struct table_job;

// Follows what the table says of this name: creates, rebuilds or retires the job. To be called before
// anything else after the table changed.
void jobs_follow(struct intake *intake, struct table_job *row);
// The term of a job's signer may end while nothing else changes: called now and then.
void jobs_tick(struct intake *intake, struct job *job);
// Time has jumped. A schedule that was signed under a clock far ahead begins now, and not in years; where
// that was our own mistake it is taken back.
void jobs_follow_time(struct intake *intake);
// FRAME_ZONE: a zone as it is in its file, or the version of all of them. Jobs that go by it are compiled
// anew, and the others are told where this machine does not know it (self/zones.h).
void jobs_follow_zone(struct intake *intake, const struct frame *frame);

#endif
