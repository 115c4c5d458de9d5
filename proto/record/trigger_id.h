// trigger_id.h - the identity that a trigger keeps through edits of its job.
//
// Runs, cursors, backlogs and the runner's replay guard name a trigger by its schedule version and number. An
// edit passes both on to each trigger that still listens to the same thing, so its waiting work goes on.
// Every field named `trigger` holds such a number. It equals the position in `definition.triggers` only if
// the definition lists no ids, like all from before 1.2.
#ifndef PROTO_RECORD_TRIGGER_ID_H
#define PROTO_RECORD_TRIGGER_ID_H

#include "proto/base/limits.h"

#include <stddef.h>
#include <stdint.h>

struct definition;
struct definition_trigger;

struct trigger_id {
    uint64_t schedule_version; // of the definition that created the trigger
    uint64_t since;            // stamp of that definition; only later due times and causes fire the trigger
    uint16_t number;           // unique in a definition, and below LIMIT_TRIGGER_COUNT_MAX
};

// Returns the identity of `definition->triggers[position]`. Its `since` is never later than the definition's.
struct trigger_id trigger_id_at(const struct definition *definition, size_t position);
// The following look a trigger up by any `number`. If there is none, they return `trigger_count`, an id with
// version 0, and a static trigger of kind DEFINITION_NONE.
size_t trigger_position(const struct definition *definition, size_t number);
struct trigger_id trigger_id_of(const struct definition *definition, size_t number);
const struct definition_trigger *trigger_by_number(const struct definition *definition, size_t number);
size_t trigger_number_end(const struct definition *definition); // the highest number plus one, or 0
// Returns false unless the definition lists no ids, or one for each trigger with distinct numbers.
bool trigger_ids_are_valid(const struct definition *definition);

// Sets `schedule_version`, `since`, `relaxed_since`, `webhook_position` and `trigger_ids` of an edit of
// `before`, whose `stamp` is set. `definition` may then point to `ids`.
void trigger_ids_inherit(struct definition *definition, const struct definition *before,
                         struct trigger_id ids[LIMIT_TRIGGER_COUNT_MAX]);
// Sets the same fields so that all triggers are new, which nodes before 1.2 understand.
void trigger_ids_renew(struct definition *definition, const struct definition *before);

#endif
