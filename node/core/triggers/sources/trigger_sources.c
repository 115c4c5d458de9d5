#include "node/core/triggers/sources/trigger_sources.h"

#include <string.h>

void sources_load(struct trigger_sources *sources, struct bytes boot_done)
{
    struct trigger_check *check = &sources->check;
    if (boot_done.size == sizeof check->boot_done)
        memcpy(check->boot_done, boot_done.data, boot_done.size);
}

void sources_check_at(struct trigger_sources *sources, uint64_t now_ms)
{
    uint64_t *check_ms = &sources->check.check_ms;
    *check_ms = *check_ms ? MIN_OF(*check_ms, now_ms) : now_ms;
}

uint64_t sources_deadline_ms(const struct trigger_sources *sources)
{
    return sources->check.check_ms ? sources->check.check_ms : UINT64_MAX;
}
