#include "node/core/jobs/causes/trigger_sources.h"

#include <string.h>

void sources_load(struct trigger_sources *sources, struct bytes boot_done)
{
    struct trigger_check *check = &sources->check;
    if (boot_done.size == sizeof check->boot_done)
        memcpy(check->boot_done, boot_done.data, boot_done.size);
}
