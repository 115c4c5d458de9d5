// test_idle_memory.c - tests that heartbeats return freed heap memory to the kernel.
#include "node/os/idle_memory.h"
#include "proto/base/bytes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

enum { BLOCK_COUNT = 256, BLOCK_SIZE = 16 * 1024 };

static bool is_resident(uintptr_t address)
{
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    unsigned char flags = 0;
    return mincore((void *)(address & ~(page - 1)), page, &flags) == 0 && (flags & 1);
}

static void freed_memory_below_a_live_block_is_released(void **state)
{
    (void)state;
    void *blocks[BLOCK_COUNT];
    memory_prepare();
    const uintptr_t heap_end = (uintptr_t)sbrk(0);
    for (size_t i = 0; i < BLOCK_COUNT; i++) {
        blocks[i] = base_alloc(1, BLOCK_SIZE);
        memset(blocks[i], 1, BLOCK_SIZE);
    }
    const uintptr_t middle = (uintptr_t)blocks[BLOCK_COUNT / 2];
    const bool is_on_heap = middle > heap_end && middle < (uintptr_t)sbrk(0);
    for (size_t i = 0; i < BLOCK_COUNT - 1; i++)
        free(blocks[i]);
    for (uint64_t now_ms = 0; is_on_heap && now_ms <= 60000; now_ms += 1000)
        memory_tick(now_ms);
    const bool is_kept = is_resident(middle);
    free(blocks[BLOCK_COUNT - 1]);
    if (!is_on_heap) { // as under AddressSanitizer
        print_message("needs glibc's allocator\n");
        skip();
    }
    assert_false(is_kept);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(freed_memory_below_a_live_block_is_released),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
