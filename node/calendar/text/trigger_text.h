// trigger_text.h - a short label for a trigger as it was written, such as "cron */5 * * * *" or "event
// deploy".
//
// The label identifies the trigger in `runs`, `why` and KATYDID_TRIGGER. For a full description, see
// explain.h.
#ifndef NODE_CALENDAR_TEXT_TRIGGER_TEXT_H
#define NODE_CALENDAR_TEXT_TRIGGER_TEXT_H

#include "proto/record/definition.h"

enum { TRIGGER_TEXT_SIZE = LIMIT_TEXT_SIZE_MAX };

// Prints the label into `out` (TRIGGER_TEXT_SIZE bytes), truncating if needed. Instants are in UTC.
void trigger_text_print(const struct definition_trigger *trigger, char *out);

#endif
