#include "node/core/cause/causes.h"

#include <string.h>

void causes_load(struct causes *causes, struct bytes boot_done)
{
    struct happenings *happenings = &causes->happenings;
    if (boot_done.size == sizeof happenings->boot_done)
        memcpy(happenings->boot_done, boot_done.data, boot_done.size);
}

void causes_look_at(struct causes *causes, uint64_t now_ms)
{
    uint64_t *look_ms = &causes->happenings.look_ms;
    *look_ms = *look_ms ? MIN_OF(*look_ms, now_ms) : now_ms;
}

uint64_t causes_deadline_ms(const struct causes *causes)
{
    return causes->happenings.look_ms ? causes->happenings.look_ms : UINT64_MAX;
}
