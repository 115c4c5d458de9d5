#include "node/cli/client/signature_cache.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/keys/keystore.h"

enum {
    SLOT_COUNT_MIN = 64,
    FILE_COUNT_MAX = 4 * LIMIT_JOB_COUNT_MAX, // a larger file is emptied, as most entries are obsolete
};

static struct record_prefix prefix_of(const struct record_id *id)
{
    struct record_prefix prefix;
    memcpy(prefix.b, id->hash.b, sizeof prefix.b);
    return prefix;
}

// Returns the slot that holds `prefix`, or the free slot where it belongs (linear probing).
static struct record_prefix *find_slot(const struct signature_cache *proven,
                                       const struct record_prefix *prefix)
{
    static const struct record_prefix free_slot;
    for (uint64_t at = bytes_load(prefix->b, sizeof at);; at++) { // the prefix is already a hash
        struct record_prefix *slot = &proven->slots[at & (proven->slot_count - 1)];
        if (memcmp(slot, prefix, sizeof *slot) == 0 || memcmp(slot, &free_slot, sizeof *slot) == 0)
            return slot;
    }
}

static void reserve(struct signature_cache *proven, size_t count)
{
    struct signature_cache larger = {.slot_count = MAX_OF(proven->slot_count, (size_t)SLOT_COUNT_MIN)};
    while (larger.slot_count < 2 * count)
        larger.slot_count *= 2;
    if (larger.slot_count == proven->slot_count)
        return;
    larger.slots = base_alloc(larger.slot_count, sizeof *larger.slots);
    for (size_t i = 0; i < proven->slot_count; i++)
        *find_slot(&larger, &proven->slots[i]) = proven->slots[i];
    free(proven->slots);
    proven->slots = larger.slots;
    proven->slot_count = larger.slot_count;
}

static void insert(struct signature_cache *proven, const struct record_prefix *prefix)
{
    reserve(proven, ++proven->count);
    *find_slot(proven, prefix) = *prefix;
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

static void load(struct signature_cache *proven, size_t count)
{
    struct record_prefix part[1024];
    ssize_t size;
    reserve(proven, count);
    while ((size = read(proven->file, part, sizeof part)) > 0)
        for (size_t i = 0; i < (size_t)size / sizeof *part; i++)
            insert(proven, &part[i]);
}

struct signature_cache *signature_cache_open(const char *directory)
{
    struct signature_cache *proven = base_alloc(1, sizeof *proven);
    AUTO_FREE char *path = keystore_path(directory, "proven");
    size_t count = 0;
    reserve(proven, 0);
    proven->file = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
    if (proven->file >= 0 && is_usable(proven->file, &count)) {
        load(proven, count);
    } else if (proven->file >= 0) {
        close(proven->file);
        proven->file = -1;
    }
    return proven;
}

void signature_cache_close(struct signature_cache *proven)
{
    if (!proven)
        return;
    if (proven->file >= 0) {
        // If this write fails, the signatures are simply verified again next time.
        (void)!write(proven->file, proven->fresh.data, proven->fresh.size);
        close(proven->file);
    }
    buffer_deinit(&proven->fresh);
    free(proven->slots);
    free(proven);
}

bool signature_cache_has(const struct signature_cache *proven, const struct record_id *id)
{
    struct record_prefix prefix = prefix_of(id);
    return memcmp(find_slot(proven, &prefix), &prefix, sizeof prefix) == 0;
}

void signature_cache_add(struct signature_cache *proven, const struct record_id *id)
{
    struct record_prefix prefix = prefix_of(id);
    if (signature_cache_has(proven, id))
        return;
    insert(proven, &prefix);
    buffer_add(&proven->fresh, &prefix, sizeof prefix);
}
