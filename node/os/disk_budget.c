#include "node/os/disk_budget.h"

#include <sys/statvfs.h>

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)

static uint64_t disk_bytes(int directory)
{
    struct statvfs disk;
    return fstatvfs(directory, &disk) || !disk.f_blocks ? 32 * KIB * MIB
                                                        : (uint64_t)disk.f_blocks * disk.f_frsize;
}

static uint64_t share_bytes(uint64_t size)
{
    const uint64_t max_bytes = 512 * MIB; // no value of the budget grows beyond this share
    const uint64_t quarter = MIN_OF(size / 4, 8 * MIB), tenth = MIN_OF(size / 10, max_bytes);
    const uint64_t share = MAX_OF(quarter, tenth);
    return MAX_OF(share, (uint64_t)DISK_BUDGET_MIN_BYTES);
}

struct disk_budget disk_budget_of(int directory)
{
    const uint64_t size = disk_bytes(directory), share = share_bytes(size);
    const uint64_t half = MIN_OF(size / 2, 8 * KIB * MIB);
    const uint64_t unit = MIN_OF(share / 16, MIB) / (8 * KIB) * (8 * KIB);
    const uint64_t wal_bytes = MIN_OF(share / 16, 16 * MIB);
    const uint64_t other_bytes = 7 * unit + MAX_OF(wal_bytes, 3 * unit);
    return (struct disk_budget){
        .database_bytes = MIN_OF(share - other_bytes, 250 * MIB),
        .store_reserve_bytes = 2 * unit,
        .transaction_bytes = unit,
        .wal_bytes = wal_bytes,
        .content_bytes = share / 4,
        .files_bytes = MAX_OF(half, size / 4),
        .pack_bytes = share / 64,
        .redo_log_bytes = unit / 2,
        .runner_reserve_bytes = unit / 2,
        .log_step_bytes = MAX_OF(unit / (64 * KIB), UINT64_C(1)) * 4 * KIB,
        .journal_bytes = MIN_OF(share / 16, 2 * MIB),
        .journal_growth_bytes = share / 16,
        .remembered_start_count = (size_t)(share / (2 * KIB)),
    };
}

uint64_t disk_budget_free_bytes(int directory)
{
    struct statvfs disk;
    if (fstatvfs(directory, &disk) != 0 || !disk.f_blocks)
        return INT64_MAX;
    return (uint64_t)disk.f_bavail * disk.f_frsize;
}
