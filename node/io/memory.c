#include "node/io/memory.h"

#include <malloc.h>

enum {
    MAPPED_SIZE = 64 * 1024, // blocks from this size on are mappings
    KEPT_SIZE = 64 * 1024,   // free at the end of the heap
};

void memory_prepare(void)
{
#ifdef __GLIBC__ // others give memory back by themselves
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_MMAP_THRESHOLD, MAPPED_SIZE);
    mallopt(M_TRIM_THRESHOLD, KEPT_SIZE);
#endif
}

void memory_give_back(void)
{
#ifdef __GLIBC__
    malloc_trim(KEPT_SIZE);
#endif
}
