#include "node/runner/exec/gpu_assignment.h"

#include <stdlib.h>
#include <string.h>

#include "node/os/process_log.h"
#include "node/runner/exec/environment.h"
#include "node/runner/exec/supervised_processes.h"

#define VISIBLE "CUDA_VISIBLE_DEVICES"
enum { GPU_COUNT_MAX = 64 };

uint64_t gpu_count_visible(void)
{
    const char *device = getenv(VISIBLE);
    uint64_t count = 0;
    if (!device)
        return UINT64_MAX;
    for (; !strchr(",-", *device); count++) { // CUDA ignores all from an empty or negative entry on
        device += strcspn(device, ",");
        device += *device == ',';
    }
    return count;
}

// Appends the name of a GPU to a list. Beyond the agent's own devices that is -1, which selects none.
static void add_name(struct buffer *list, unsigned index)
{
    const char *device = getenv(VISIBLE);
    buffer_add_text(list, list->size ? "," : "");
    if (!device) {
        buffer_add_format(list, "%u", index);
        return;
    }
    for (; index; index--)
        device = strchr(device, ',') ? strchr(device, ',') + 1 : "-1";
    buffer_add(list, device, strcspn(device, ","));
}

uint64_t gpu_assign(const struct processes *processes, const struct resources *demand,
                    struct environment *environment)
{
    CLEANUP(buffer_deinit) struct buffer list = {0};
    uint64_t wanted = resources_amount(demand, GPU_RESOURCE), held = 0, own = 0;
    if (!wanted)
        return 0;
    for (size_t i = 0; i < processes->count; i++)
        if (processes->items[i]->state != PROCESSES_ENDED)
            held |= processes->items[i]->gpus;
    for (unsigned i = 0; wanted && i < GPU_COUNT_MAX; i++) {
        if (held >> i & 1)
            continue;
        own |= UINT64_C(1) << i;
        add_name(&list, i);
        wanted--;
    }
    if (wanted) {
        process_log(
            EFFECT_WARNING,
            "%s gets no " VISIBLE
            ": more than %d GPUs are in use; give the resource another name if it does not count devices",
            environment_find(environment, "KATYDID_JOB"), GPU_COUNT_MAX);
        return 0;
    }
    buffer_add_u8(&list, 0);
    environment_set(environment, "KATYDID_GPUS", (const char *)list.data);
    if (!environment_find(environment, VISIBLE))
        environment_set(environment, VISIBLE, (const char *)list.data);
    return own;
}
