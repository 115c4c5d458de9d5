#include "node/os/clock.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

static uint64_t read_ns(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

uint64_t clock_now_ms(void)
{
    return read_ns(CLOCK_MONOTONIC) / 1000000u;
}

uint64_t clock_boottime_ns(void)
{
    return read_ns(CLOCK_BOOTTIME);
}

uint64_t clock_cpu_ns(void)
{
    return read_ns(CLOCK_THREAD_CPUTIME_ID);
}

#ifdef KATYDID_TESTING
static volatile const int64_t *shared_offset_ms;

// Maps the offset file at startup, before the sandbox forbids opening it.
__attribute__((constructor)) static void open_offset(void)
{
    const char *path = getenv("KATYDID_CLOCK_OFFSET_MS");
    int descriptor = path && path[0] == '/' ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (descriptor < 0)
        return;
    void *shared = mmap(NULL, sizeof *shared_offset_ms, PROT_READ, MAP_SHARED, descriptor, 0);
    if (shared != MAP_FAILED)
        shared_offset_ms = shared;
    close(descriptor);
}
#endif

int64_t clock_offset_ms(void)
{
#ifdef KATYDID_TESTING
    const char *offset = getenv("KATYDID_CLOCK_OFFSET_MS");
    if (offset)
        return shared_offset_ms ? *shared_offset_ms : atoll(offset);
#endif
    return 0;
}

int64_t clock_wall_ms(void)
{
    return (int64_t)(read_ns(CLOCK_REALTIME) / 1000000u) + clock_offset_ms();
}

bool clock_synchronised(uint32_t *ret_error_ms)
{
    struct timex timex = {0};
    bool is_synced = adjtimex(&timex) >= 0 && !(timex.status & STA_UNSYNC) && clock_offset_ms() == 0;
    *ret_error_ms = is_synced ? (uint32_t)(timex.maxerror / 1000 + 1) : 0;
    return is_synced;
}

void clock_entropy(void *out, size_t size)
{
    randombytes_buf(out, size);
}
