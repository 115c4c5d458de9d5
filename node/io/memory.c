#include "node/io/memory.h"

#include <link.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    MAPPED_SIZE = 64 * 1024, // blocks from this size on are mappings
    KEPT_SIZE = 64 * 1024,   // free at the end of the heap
    CODE_FIRST_BEATS = 20,   // the start is over
    CODE_AGAIN_BEATS = 60,
    STACK_KEPT_SIZE = 4 * 1024, // for the calls that let go of the rest
    STACK_LEFT_SIZE = 64 * 1024,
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

// The first object is the program. Only pages of a file come back: one that was unpacked into memory, as on
// routers, is known by the advice that the kernel takes for no file.
static int let_code_go(struct dl_phdr_info *program, size_t size, void *context)
{
    (void)size, (void)context;
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    for (size_t i = program->dlpi_phnum; i-- > 0;) { // the first holds this table
        const ElfW(Phdr) *segment = &program->dlpi_phdr[i];
        uintptr_t at = program->dlpi_addr + segment->p_vaddr, start = (at + page - 1) & ~(page - 1),
                  end = (at + segment->p_filesz) & ~(page - 1);
        if (segment->p_type != PT_LOAD || segment->p_flags & PF_W || start >= end)
            continue;
        bool is_of_file = madvise((void *)start, end - start, MADV_WIPEONFORK) != 0;
        (void)madvise((void *)start, end - start, is_of_file ? MADV_DONTNEED : MADV_KEEPONFORK);
    }
    return 1;
}

// What deeper calls have left. The kernel keeps far more than that free below a stack.
static void let_stack_go(void)
{
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    uintptr_t end = ((uintptr_t)__builtin_frame_address(0) - STACK_KEPT_SIZE) & ~(page - 1);
    (void)madvise((void *)(end - STACK_LEFT_SIZE), STACK_LEFT_SIZE, MADV_DONTNEED);
}

void memory_beat(void)
{
    static unsigned beat_count;
    if (++beat_count % CODE_AGAIN_BEATS != CODE_FIRST_BEATS)
        return;
    let_stack_go();
    (void)dl_iterate_phdr(let_code_go, NULL);
}
