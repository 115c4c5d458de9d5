#include "node/cli/client/signature_cache.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/keys/keystore.h"
#include "node/cli/keys/sudo_caller.h"

enum {
    SLOT_COUNT_MIN = 64,
    SCAN_COUNT_MAX = 8, // so many lookups read the file, which is cheaper than building the table
    // A cache file with more entries is emptied, because most of them must be obsolete
    FILE_COUNT_MAX = 4 * LIMIT_JOB_COUNT_MAX,
};

static struct record_prefix prefix_of(const struct record_id *id)
{
    struct record_prefix prefix;
    memcpy(prefix.b, id->hash.b, sizeof prefix.b);
    return prefix;
}

// Returns the slot that holds `prefix`, or the free slot where it belongs (linear probing).
static struct record_prefix *find_slot(const struct signature_cache *cache,
                                       const struct record_prefix *prefix)
{
    static const struct record_prefix free_slot;
    // The prefix is already part of a hash, so its first bytes serve as the index into the table.
    for (uint64_t at = bytes_load(prefix->b, sizeof at);; at++) {
        struct record_prefix *slot = &cache->slots[at & (cache->slot_count - 1)];
        if (memcmp(slot, prefix, sizeof *slot) == 0 || memcmp(slot, &free_slot, sizeof *slot) == 0)
            return slot;
    }
}

static void reserve(struct signature_cache *cache, size_t count)
{
    struct signature_cache larger = {.slot_count = MAX_OF(cache->slot_count, (size_t)SLOT_COUNT_MIN)};
    while (larger.slot_count < 2 * count)
        larger.slot_count *= 2;
    if (larger.slot_count == cache->slot_count)
        return;
    larger.slots = base_alloc(larger.slot_count, sizeof *larger.slots);
    for (size_t i = 0; i < cache->slot_count; i++)
        *find_slot(&larger, &cache->slots[i]) = cache->slots[i];
    free(cache->slots);
    cache->slots = larger.slots;
    cache->slot_count = larger.slot_count;
}

static void insert(struct signature_cache *cache, const struct record_prefix *prefix)
{
    reserve(cache, ++cache->count);
    *find_slot(cache, prefix) = *prefix;
}

static bool is_usable(int file, size_t *ret_count)
{
    struct stat status;
    if (fstat(file, &status) || !S_ISREG(status.st_mode) || status.st_uid != geteuid() ||
        status.st_mode & 077)
        return false;
    *ret_count = (size_t)status.st_size / sizeof(struct record_prefix);
    bool is_aligned = (size_t)status.st_size % sizeof(struct record_prefix) == 0;
    if (is_aligned && *ret_count <= FILE_COUNT_MAX)
        return true;
    *ret_count = 0;
    return ftruncate(file, 0) == 0;
}

// Returns true if the file has `prefix`. Loads the table on the way once there have been many lookups.
static bool scan(struct signature_cache *cache, const struct record_prefix *prefix)
{
    struct record_prefix chunk[1024];
    const bool loads = ++cache->scan_count > SCAN_COUNT_MAX;
    bool is_found = false;
    ssize_t size;
    if (loads) {
        reserve(cache, cache->unloaded_count);
        cache->unloaded_count = 0;
    }
    for (off_t at = 0; (size = pread(cache->file, chunk, sizeof chunk, at)) > 0; at += size)
        for (size_t i = 0; i < (size_t)size / sizeof *chunk; i++) {
            is_found |= chunk[i].b[0] == prefix->b[0] && memcmp(&chunk[i], prefix, sizeof *prefix) == 0;
            if (loads)
                insert(cache, &chunk[i]);
        }
    return is_found;
}

struct signature_cache *signature_cache_open(const char *directory)
{
    struct signature_cache *cache = base_alloc(1, sizeof *cache);
    AUTO_FREE char *path = keystore_path(directory, "proven");
    SUDO_ENTER_KEYS(path);
    reserve(cache, 0);
    cache->file = !keystore_exists(directory)
                      ? -1
                      : open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
    if (cache->file >= 0 && !is_usable(cache->file, &cache->unloaded_count)) {
        close(cache->file);
        cache->file = -1;
    }
    return cache;
}

void signature_cache_close(struct signature_cache *cache)
{
    if (!cache)
        return;
    if (cache->file >= 0) {
        // If this write fails, the signatures are simply verified again next time.
        (void)!write(cache->file, cache->unsaved.data, cache->unsaved.size);
        close(cache->file);
    }
    buffer_deinit(&cache->unsaved);
    free(cache->slots);
    free(cache);
}

bool signature_cache_has(struct signature_cache *cache, const struct record_id *id)
{
    struct record_prefix prefix = prefix_of(id);
    return memcmp(find_slot(cache, &prefix), &prefix, sizeof prefix) == 0 ||
           (cache->unloaded_count && scan(cache, &prefix));
}

void signature_cache_add(struct signature_cache *cache, const struct record_id *id)
{
    struct record_prefix prefix = prefix_of(id);
    if (signature_cache_has(cache, id))
        return;
    insert(cache, &prefix);
    buffer_add(&cache->unsaved, &prefix, sizeof prefix);
}
