// job_text.h - when and where a job runs, in the few words that a line of a table has room for.
#ifndef NODE_CORE_CALENDAR_TEXT_JOB_TEXT_H
#define NODE_CORE_CALENDAR_TEXT_JOB_TEXT_H

#include "node/core/calendar/zone.h"
#include "proto/definition.h"

struct job_text_reader {
    const struct zone *zone; // instants are told in it
    const char *zone_name;
    int64_t now_ms;
    bool is_far; // the reader may live in any zone, so it is always named
};

// Both append a text with its zero.
// "02:30 daily (Berlin)", "0 3 1 * *", "every 5m", "at Sun 02:30", "after backup-nas ok; event usb/*".
void job_text_when(const struct definition *definition, const struct job_text_reader *reader,
                   struct buffer *out);
// "nas", "role=gateway, all", "any".
void job_text_where(const struct definition *definition, struct buffer *out);

struct job_text_word {
    char text[24];
};
// Returns the value of the job-file key `spread`: "one", "all", "3" or "shards 8".
struct job_text_word job_text_spread(const struct definition *definition);

#endif
