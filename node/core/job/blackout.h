// blackout.h - at what times a job may not run, whatever makes it due.
//
// Blackouts and bounds (`not_before`, `not_after`) are part of the definition. Due times of the calendar that
// lie in them are known beforehand (calendar/due.h, schedule/misfire.h). What a trigger without a calendar
// waits for may happen at any time, so each has limits of its own here; what becomes of it then is in
// schedule/barred.h.
#ifndef NODE_CORE_JOB_BLACKOUT_H
#define NODE_CORE_JOB_BLACKOUT_H

#include "proto/base.h"
#include "proto/reason.h"

struct definition;
struct job;
struct trigger_state;
struct trigger_error;
struct zone;

struct blackout {       // of one trigger without a calendar
    struct due *limits; // owned
    // For schedule/barred.c: the stretch of what was barred for one reason.
    const char *reason;
    int64_t first_ms, last_ms, write_ms;
    uint64_t count, written; // how many there were; of those, written
};

// 0, DUE_REFUSED with the error, or DUE_NO_CALENDAR: the job says nothing of that kind. As due_open.
int blackout_open(const struct definition *definition, const struct zone *zone, struct blackout **ret,
                  struct trigger_error *ret_error) WARN_UNUSED;
void blackout_free(struct blackout *barred); // NULL is fine

// Why the trigger starts nothing at this time; NULL: it does.
const char *blackout_reason(const struct job *job, uint16_t trigger, int64_t at_ms);
// The end of the blackout this instant lies in, and of those it runs into; 0: it lies in none.
int64_t blackout_end_ms(const struct due *due, int64_t at_ms);
// The same of a trigger without a calendar.
int64_t blackout_slot_end_ms(const struct trigger_state *slot, int64_t at_ms);
// Returns when the blackout that covers `at_ms` ends; the empty reason if there is none.
struct reason blackout_explain(const struct job *job, int64_t at_ms);

#endif
