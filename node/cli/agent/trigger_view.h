// trigger_view.h - describes triggers in plain English.
#ifndef NODE_CLI_AGENT_TRIGGER_VIEW_H
#define NODE_CLI_AGENT_TRIGGER_VIEW_H

#include "node/cli/job/zone_file.h"
#include "node/core/calendar/text/explain.h"
#include "proto/definition.h"

// What it means. `out` holds EXPLAIN_TEXT_SIZE. `zone` is the definition's.
void trigger_view_explain(const struct definition *definition, size_t trigger, const struct zone *zone,
                          char *out);
// Bounds, jitter, blackouts: "only the first 12 due times; up to 30s later". "" where there is none.
void trigger_view_modifiers(const struct definition *definition, char *out);

#endif
