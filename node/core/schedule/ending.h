// ending.h - what its job makes of the end of a run, beyond what the runner can tell.
//
// The runner knows one attempt and its exit code. The total limit spans waiting and all attempts
// (job/start_time.h): a run that lives at its end is told to go as if cancelled, and is a timeout however it
// exits. That follows from when it ended, so a new network process says the same.
//
// A run that exits by itself is judged by its output (run/log.h): with the failure pattern in it, it has
// failed; else the success pattern, where there is one, decides in place of the exit code.
#ifndef NODE_CORE_SCHEDULE_ENDING_H
#define NODE_CORE_SCHEDULE_ENDING_H

#include <stdbool.h>

struct run;
struct schedule;

// Before START is sent, and when a run is adopted: notes what it will be judged by.
void ending_prepare(struct schedule *schedule, struct run *run);
// Ends it when its total limit has come.
void ending_tick(struct schedule *schedule, struct run *run);
// It has ended and all its output is heard: corrects status and reason in run->ended.
void ending_judge(struct run *run);

#endif
