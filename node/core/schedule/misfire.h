// misfire.h - misfires, due times that passed without anybody: which still run, what becomes of the rest.
//
//   skipped  they lay in a blackout: one verdict for the stretch, written when it is over
//   missed   no node was there, and the job does not catch up on them
//   claimed  by schedule.c, which begins where this room stops: the last one that was missed, or all of
//            them, but none older than the window and no more than may wait
//
// What lies in a blackout is never caught up. A step of the clock and a sleep are no different from an
// outage.
#ifndef NODE_CORE_SCHEDULE_MISFIRE_H
#define NODE_CORE_SCHEDULE_MISFIRE_H

#include <stdbool.h>
#include <stdint.h>

struct definition;
struct job;
struct trigger_state;
struct known_key;
struct schedule;

// How long something that was missed may still run: as the definition says, or the usual time; 0: not at all.
int64_t misfire_catch_up_ms(const struct definition *definition, int64_t usual_ms);
// How far back a missed due time is still caught up.
int64_t misfire_window_ms(const struct definition *definition, const struct trigger_state *slot,
                          int64_t at_ms);
// How late a start may be, caught up or not. `slot`: of the due time; NULL: there is none to catch up.
int64_t misfire_late_ms(const struct definition *definition, const struct trigger_state *slot, int64_t at_ms);
// Wall time after which a first attempt of it does not begin any more, as the runner would not have it;
// INT64_MAX: it is not of the calendar.
int64_t misfire_latest_ms(const struct schedule *schedule, const struct job *job,
                          const struct known_key *key);
// Settles all that passed and does not run any more.
void misfire_slot(struct schedule *schedule, struct job *job, struct trigger_state *slot);
// Due times up to until_ms that nobody claimed are missed, but for those in a blackout. Returns how many
// were.
uint64_t misfire_miss(struct schedule *schedule, struct job *job, struct trigger_state *slot,
                      int64_t until_ms);
// Settles the stretch of due times in a blackout that comes next, if that is over. False: there is none.
bool misfire_blackout(struct schedule *schedule, struct job *job, struct trigger_state *slot);

#endif
