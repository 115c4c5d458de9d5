// trigger_view.h - describes triggers in plain English.
#ifndef NODE_CLI_CLIENT_TRIGGER_VIEW_H
#define NODE_CLI_CLIENT_TRIGGER_VIEW_H

#include "node/calendar/text/explain.h"
#include "node/cli/jobfile/zone_file.h"
#include "proto/record/definition.h"

// Describes the trigger with the given index. `out` must hold EXPLAIN_TEXT_SIZE bytes, and `zone` is the
// job's time zone.
void trigger_view_explain(const struct definition *definition, size_t trigger, const struct zone *zone,
                          char *out);
// Describes the job's time bounds, jitter and blackouts, like "only the first 12 due times". Writes "" if the
// job has none.
void trigger_view_modifiers(const struct definition *definition, char *out);
// Describes which missed runs are caught up, and the catch-up window. `period_ms` is the result of
// preview_period_ms(); if it is 0, the text is empty. `out` has EXPLAIN_TEXT_SIZE bytes.
void trigger_view_catch_up(const struct definition *definition, int64_t period_ms, char *out);

#endif
