// definition_validator.h - decides whether a job definition that decodes also makes sense.
//
// The command line signs no invalid definition, and a node refuses one from a client. One that comes from a
// peer or from the disk is merged, so that the job tables converge, but its job is denied and not compiled.
// The functions are pure and need no time zone, so all nodes agree. A new rule must not reject a definition
// that the command line of a released version has signed.
#ifndef NODE_LEDGER_DEFINITION_VALIDATOR_H
#define NODE_LEDGER_DEFINITION_VALIDATOR_H

#include "node/calendar/trigger_error.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

// Returns why the definition is invalid, or an empty reason. A definition that needs a feature which this
// version lacks is not judged.
struct reason validator_check(const struct definition *definition);

// These are parts of validator_check(), for a parser that reports errors by position. The first returns false
// and fills *ret_error if trigger `index` is invalid. The second returns which settings contradict each
// other, or an empty reason.
bool validator_check_trigger(const struct definition *definition, size_t index,
                             struct trigger_error *ret_error);
struct reason validator_find_conflict(const struct definition *definition);

// Returns a constant message about a setting that has no effect, or NULL. Such a job is valid and runs, but
// the parser refuses it as a likely mistake.
const char *validator_find_unused(const struct definition *definition);

struct values_list;
// Returns why a job with `each` cannot run for this list, or an empty reason.
struct reason validator_check_list(const struct definition *definition, const struct values_list *list);

#endif
