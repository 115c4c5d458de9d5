#include "node/os/idle_memory.h"

#include <link.h>
#include <malloc.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    MMAP_THRESHOLD_SIZE = 64 * 1024, // blocks of this size or larger use mmap
    HEAP_KEPT_SIZE = 64 * 1024,      // free space retained at the top of the heap
    BULK_SIZE = 4 * 1024 * 1024,     // in place of these two, while bulk data flows
    FIRST_RELEASE_MS = 20 * 1000,    // time until code pages are first released; startup is over by then
    RELEASE_PERIOD_MS = 60 * 1000,
    TRIM_PERIOD_MS = 5 * 1000,
    STACK_KEPT_SIZE = 4 * 1024, // stack retained for the madvise call itself
    STACK_RELEASE_SIZE = 64 * 1024,
};

static enum { BULK_NONE, BULK_EBBING, BULK_FLOWING } bulk;

void memory_prepare(void)
{
#ifdef __GLIBC__ // only glibc needs tuning; other C libraries release memory by default
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_SIZE);
    mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_SIZE);
#endif
}

void memory_expect_bulk(void)
{
#ifdef __GLIBC__
    if (bulk == BULK_NONE) {
        mallopt(M_MMAP_THRESHOLD, BULK_SIZE);
        mallopt(M_TRIM_THRESHOLD, BULK_SIZE);
    }
#endif
    bulk = BULK_FLOWING;
}

void memory_trim(void)
{
#ifdef __GLIBC__
    malloc_trim(HEAP_KEPT_SIZE);
#endif
}

// Releases the read-only pages of the executable, which is the first object that dl_iterate_phdr lists.
// Anonymous memory (an executable unpacked into RAM, as on routers) is skipped, because it could not be
// reloaded. It is detected with MADV_WIPEONFORK, which fails on file mappings.
static int release_code(struct dl_phdr_info *program, size_t size, void *context)
{
    (void)size, (void)context;
    if (madvise(NULL, 0, MADV_WIPEONFORK) != 0) // Linux before 4.14 cannot tell the two kinds of memory apart
        return 1;
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    // Go through the segments backwards, because the first one contains the program headers being read.
    for (size_t i = program->dlpi_phnum; i-- > 0;) {
        const ElfW(Phdr) *segment = &program->dlpi_phdr[i];
        uintptr_t at = program->dlpi_addr + segment->p_vaddr, start = (at + page - 1) & ~(page - 1),
                  end = (at + segment->p_filesz) & ~(page - 1);
        if (segment->p_type != PT_LOAD || segment->p_flags & PF_W || start >= end)
            continue;
        bool is_file_backed = madvise((void *)start, end - start, MADV_WIPEONFORK) != 0;
        (void)madvise((void *)start, end - start, is_file_backed ? MADV_DONTNEED : MADV_KEEPONFORK);
    }
    return 1;
}

// Releases the stack pages that deeper calls have dirtied. The range is always within the area that the
// kernel reserves for the stack.
static void release_stack(void)
{
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    uintptr_t end = ((uintptr_t)__builtin_frame_address(0) - STACK_KEPT_SIZE) & ~(page - 1);
    (void)madvise((void *)(end - STACK_RELEASE_SIZE), STACK_RELEASE_SIZE, MADV_DONTNEED);
}

void memory_tick(uint64_t now_ms)
{
    static uint64_t release_ms, trim_ms;
    if (now_ms >= trim_ms) {
        trim_ms = now_ms + TRIM_PERIOD_MS;
        if (bulk != BULK_NONE && --bulk == BULK_NONE)
            memory_prepare();
        memory_trim();
    }
    if (!release_ms)
        release_ms = now_ms + FIRST_RELEASE_MS;
    if (now_ms < release_ms)
        return;
    release_ms = now_ms + RELEASE_PERIOD_MS;
    release_stack();
    (void)dl_iterate_phdr(release_code, NULL);
}
