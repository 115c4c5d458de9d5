// guarantee.h - which jobs can be at-most-once. The CLI, the core and the runner all decide by this module.
#ifndef NODE_LEDGER_GUARANTEE_H
#define NODE_LEDGER_GUARANTEE_H

#include "proto/reason/reason.h"
#include "proto/record/definition.h"

// Returns why the definition cannot have the guarantee that it asks for, or the empty reason if it can.
struct reason guarantee_find_obstacle(const struct definition *definition);
// Returns the name of the trigger's kind, such as "boot", if its runs have no date, otherwise NULL. The
// runs that depend on them have none either.
const char *guarantee_undated_kind(const struct definition_trigger *trigger);

#endif
