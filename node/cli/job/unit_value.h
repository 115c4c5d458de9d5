// unit_value.h - the values of settings in units of systemd: truths, time spans, words with quotes.
//
// Source: systemd.syntax(7), systemd.time(7).
#ifndef NODE_CLI_JOB_UNIT_VALUE_H
#define NODE_CLI_JOB_UNIT_VALUE_H

#include "proto/arena.h"

bool unit_value_is_on(const char *value);
bool unit_value_is_off(const char *value);

// "90", "1h 30min", "1.5d"; "infinity" and all above it is LIMIT_PERIOD_MS_MAX.
bool unit_value_span(const char *value, uint64_t *ret_ms) WARN_UNUSED;

enum unit_value_outcome {
    UNIT_VALUE_END = 1,
    UNIT_VALUE_OPEN, // a quote is not closed
};

// The next word, without its quotes and with \n, \x41 and their like put in; *text moves behind it. 0 or an
// outcome.
int unit_value_word(struct arena *arena, const char **text, const char **ret_word) WARN_UNUSED;

#endif
