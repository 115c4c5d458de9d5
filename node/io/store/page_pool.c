#include "node/io/store/page_pool.h"

#include "node/io/store/database.h"

#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    SLOT_SIZE = DATABASE_PAGE_SIZE + 320, // with SQLite's headers
    SLOT_COUNT = 1024,                    // the cache size that database_configure() sets
};

static alignas(16) uint8_t slots[SLOT_COUNT][SLOT_SIZE];
static bool is_used[SLOT_COUNT];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; // guards `is_used`
static sqlite3_mem_methods heap;

// Returns SLOT_COUNT or more for a block on the heap.
static size_t slot_of(const void *block)
{
    return ((uintptr_t)block - (uintptr_t)slots) / SLOT_SIZE;
}

// Takes the lowest free slot, so that a small cache touches little memory.
static void *allocate(int size)
{
    if (size <= DATABASE_PAGE_SIZE || size > SLOT_SIZE)
        return heap.xMalloc(size);
    pthread_mutex_lock(&lock);
    bool *found = memchr(is_used, false, sizeof is_used);
    if (found)
        *found = true;
    pthread_mutex_unlock(&lock);
    return found ? slots[found - is_used] : heap.xMalloc(size);
}

static void release(void *block)
{
    if (slot_of(block) >= SLOT_COUNT) {
        heap.xFree(block);
        return;
    }
    pthread_mutex_lock(&lock);
    is_used[slot_of(block)] = false;
    pthread_mutex_unlock(&lock);
}

static void *resize(void *block, int size)
{
    if (slot_of(block) >= SLOT_COUNT)
        return heap.xRealloc(block, size);
    void *moved = heap.xMalloc(size);
    if (!moved)
        return NULL;
    memcpy(moved, block, (size_t)MIN_OF(size, SLOT_SIZE));
    release(block);
    return moved;
}

static int size_of(void *block)
{
    return slot_of(block) < SLOT_COUNT ? SLOT_SIZE : heap.xSize(block);
}

static void install(void)
{
    if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &heap) != SQLITE_OK)
        return;
    sqlite3_mem_methods methods = heap;
    methods.xMalloc = allocate;
    methods.xFree = release;
    methods.xRealloc = resize;
    methods.xSize = size_of;
    (void)sqlite3_config(SQLITE_CONFIG_MALLOC, &methods);
}

void page_pool_install(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install);
}

void page_pool_trim(void)
{
    const uintptr_t mask = (uintptr_t)sysconf(_SC_PAGESIZE) - 1;
    pthread_mutex_lock(&lock);
    for (size_t first = 0, end = 0; first < SLOT_COUNT; first = ++end) {
        while (end < SLOT_COUNT && !is_used[end])
            end++;
        const uintptr_t from = ((uintptr_t)(slots + first) + mask) & ~mask,
                        to = (uintptr_t)(slots + end) & ~mask;
        if (from < to)
            (void)madvise((void *)from, to - from, MADV_DONTNEED);
    }
    pthread_mutex_unlock(&lock);
}
