#include "node/os/capacity.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/os/file.h"
#include "proto/base/limits.h"

static uint64_t count_cores(void)
{
    cpu_set_t set;
    long count =
        sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : sysconf(_SC_NPROCESSORS_ONLN);
    return count > 0 ? (uint64_t)count : 1;
}

// Returns the size of physical memory, rounded down to a whole MiB for display.
static uint64_t memory_bytes(void)
{
    long pages = sysconf(_SC_PHYS_PAGES), size = sysconf(_SC_PAGESIZE);
    uint64_t bytes = pages > 0 && size > 0 ? (uint64_t)pages * (uint64_t)size : 0;
    return MAX_OF(bytes >> 20, UINT64_C(1)) << 20;
}

void capacity_fill(struct resources_item *items, size_t *count)
{
    uint64_t cores = count_cores();
    const struct resources_item found[] = {
        {RESOURCES_SLOTS, MIN_OF(CAPACITY_SLOTS_PER_CORE * cores, (uint64_t)LIMIT_RUNNING_COUNT_MAX)},
        {RESOURCES_CPU, MIN_OF(1000 * cores, (uint64_t)RESOURCES_AMOUNT_MAX)},
        {RESOURCES_MEMORY, MIN_OF(memory_bytes(), RESOURCES_MEMORY_BYTES_MAX)}};
    for (size_t i = 0; i < COUNT_OF(found); i++)
        if (!resources_amount(&(struct resources){items, *count}, found[i].name))
            items[(*count)++] = found[i];
}

static uint64_t meminfo_bytes(const char *meminfo, const char *key, uint64_t default_bytes)
{
    const char *line = strstr(meminfo, key);
    return line ? strtoull(line + strlen(key), NULL, 10) * 1024 : default_bytes;
}

uint64_t capacity_available_memory_bytes(void)
{
    // The kernel counts its reclaimable slabs as available, but on a small device most of them are in use.
    const uint64_t pinned_max_bytes = UINT64_C(16) << 20;
    char text[2048];
    file_read_text(AT_FDCWD, "/proc/meminfo", 0, text, sizeof text);
    const uint64_t available = meminfo_bytes(text, "MemAvailable:", UINT64_MAX);
    const uint64_t slab = meminfo_bytes(text, "SReclaimable:", 0);
    const uint64_t pinned = MIN_OF(slab / 4 * 3, pinned_max_bytes);
    return available - MIN_OF(available, pinned);
}
