// dependency_trigger.h - jobs that come after other jobs: dependencies, chains and joins.
//
// Which ends there are is known from cause/ends.h, and which of them make a job due from cause/upstream.h.
// Here the owner of the job does that, as long as the ends are new enough and those before them have not
// started it too often within the hour.
#ifndef NODE_CORE_TRIGGER_DEPENDENCY_TRIGGER_H
#define NODE_CORE_TRIGGER_DEPENDENCY_TRIGGER_H

struct job;
struct trigger_state;
struct schedule;

// Makes of the ends that came whatever is not known yet; for an owned job.
void dependency_trigger_look(struct schedule *schedule, struct job *job);
void dependency_trigger_tick(struct schedule *schedule); // after every event: once for all that came
void dependency_trigger_forget_drops(const struct schedule *schedule,
                                     struct trigger_state *slot); // each second

#endif
