// shorthand.h - recognizes "@every DURATION" and "@reboot", which users write in place of a cron expression.
//
// They become `every` (duration.h) and `boot` triggers. Case and surrounding whitespace are ignored. Convert
// them before signing a definition, because cron_parse rejects both.
#ifndef NODE_CALENDAR_SHORTHAND_H
#define NODE_CALENDAR_SHORTHAND_H

#include "node/calendar/trigger_error.h"

enum shorthand_outcome {
    SHORTHAND_EVERY = 1,
    SHORTHAND_BOOT,
    SHORTHAND_REFUSED, // the text is @every or @reboot with invalid arguments; the error has details
};

// Returns an enum shorthand_outcome, or 0 if `text` is not a shorthand. On SHORTHAND_EVERY, *ret_period_ms is
// set to a valid period.
int shorthand_read(const char *text, uint64_t *ret_period_ms, struct trigger_error *ret_error) WARN_UNUSED;

#endif
