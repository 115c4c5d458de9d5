#include "node/ledger/run_kind.h"

#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/spread_settings.h"

static enum run_kind decode(uint16_t trigger, int64_t due_ms, const struct hash *cause)
{
    if (hash_is_zero(cause))
        return RUN_CALENDAR;
    if (due_ms)
        return RUN_BACKFILL;
    return trigger == OCCURRENCE_RUN_REQUEST ? RUN_MANUAL : RUN_EVENT;
}

enum run_kind run_kind_of(const struct ledger_occurrence *occurrence)
{
    return decode(occurrence->trigger, occurrence->due_ms, &occurrence->cause);
}

enum run_kind run_kind_of_key(const struct attempts_key *key)
{
    return decode(key->trigger, key->due_ms, &key->cause);
}

enum run_target run_target_of(const struct node_id *target)
{
    if (node_id_is_zero(target))
        return RUN_ANY_NODE;
    return spread_task_of(target).number ? RUN_NUMBERED : RUN_ONE_NODE;
}
