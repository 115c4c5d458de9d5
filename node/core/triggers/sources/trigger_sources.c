#include "node/core/triggers/sources/trigger_sources.h"

#include <string.h>

void causes_load(struct causes *causes, struct bytes boot_done)
{
    struct trigger_check *check = &causes->check;
    if (boot_done.size == sizeof check->boot_done)
        memcpy(check->boot_done, boot_done.data, boot_done.size);
}

void causes_check_at(struct causes *causes, uint64_t now_ms)
{
    uint64_t *look_ms = &causes->check.check_ms;
    *look_ms = *look_ms ? MIN_OF(*look_ms, now_ms) : now_ms;
}

uint64_t causes_deadline_ms(const struct causes *causes)
{
    return causes->check.check_ms ? causes->check.check_ms : UINT64_MAX;
}
