// unit_value.h - parses values in systemd units: booleans, time spans and quoted words.
//
// Source: systemd.syntax(7), systemd.time(7).
#ifndef NODE_CLI_IMPORT_SYSTEMD_UNIT_VALUE_H
#define NODE_CLI_IMPORT_SYSTEMD_UNIT_VALUE_H

#include "proto/base/arena.h"

bool unit_value_is_on(const char *value);
bool unit_value_is_off(const char *value);

// Parses a time span such as "90", "1h 30min" or "1.5d". Large values and "infinity" are capped at
// LIMIT_PERIOD_MS_MAX.
bool unit_value_span(const char *value, uint64_t *ret_ms) WARN_UNUSED;

enum unit_value_outcome {
    UNIT_VALUE_END = 1,
    UNIT_VALUE_OPEN, // a quote is not closed
};

// Reads the next word, removes quotes, resolves escapes such as \n and \x41, and advances *text. Returns 0 or
// a unit_value_outcome.
int unit_value_word(struct arena *arena, const char **text, const char **ret_word) WARN_UNUSED;

#endif
