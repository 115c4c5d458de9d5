#include "node/ledger/guarantee.h"

#include <string.h>

const char *guarantee_undated_kind(const struct definition_trigger *trigger)
{
    static const char *const NAMES[] = {
        [DEFINITION_BOOT] = "boot", [DEFINITION_ENSURE] = "ensure", [DEFINITION_MEMBER] = "member",
        [DEFINITION_FILE] = "file", [DEFINITION_STREAM] = "stream", [DEFINITION_ALERT] = "alert"};
    if (trigger->restarts)
        return "restart";
    return (size_t)trigger->kind < COUNT_OF(NAMES) ? NAMES[trigger->kind] : NULL;
}

struct reason guarantee_find_obstacle(const struct definition *definition)
{
    if (definition->guarantee != DEFINITION_AT_MOST_ONCE)
        return (struct reason){0};
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (guarantee_undated_kind(trigger))
            return reason_make(REASON_GUARANTEE_TRIGGER, guarantee_undated_kind(trigger));
        if (trigger->kind == DEFINITION_EVERY && trigger->from_end)
            return reason_make(REASON_GUARANTEE_FIXED_DELAY);
    }
    if (definition->webhook.gateways && strchr(definition->webhook.gateways, ','))
        return reason_make(REASON_GUARANTEE_GATEWAYS);
    return definition->spread == DEFINITION_SPREAD_ALL ? reason_make(REASON_GUARANTEE_PER_NODE)
                                                       : (struct reason){0};
}
