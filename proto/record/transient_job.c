#include "proto/record/transient_job.h"
#include "proto/base/time_units.h"

#include <stdio.h>
#include <string.h>

enum { HOUR_DIGIT_COUNT = 6 };

void transient_name(const char *prefix, uint32_t random, int64_t expires_ms, char ret_name[NAME_SIZE])
{
    snprintf(ret_name, NAME_SIZE, "%.*s.%08x.tmp%06u", TRANSIENT_PREFIX_SIZE_MAX, prefix, (unsigned)random,
             (unsigned)((expires_ms + HOUR_MS - 1) / HOUR_MS) % 1000000);
}

int64_t transient_expires_ms(const char *job)
{
    const size_t size = strlen(job);
    if (size <= TRANSIENT_SUFFIX_SIZE)
        return 0;
    const char *suffix = job + size - TRANSIENT_SUFFIX_SIZE, *digit = job + size - HOUR_DIGIT_COUNT;
    if (suffix[0] != '.' || strspn(suffix + 1, "0123456789abcdef") != TRANSIENT_RANDOM_SIZE ||
        strncmp(suffix + 1 + TRANSIENT_RANDOM_SIZE, ".tmp", 4) != 0 ||
        strspn(digit, "0123456789") != HOUR_DIGIT_COUNT)
        return 0;
    int64_t hours = 0;
    for (; *digit; digit++)
        hours = hours * 10 + (*digit - '0');
    return hours * HOUR_MS;
}

bool transient_is_job(const char *job)
{
    return transient_expires_ms(job) != 0;
}

bool transient_has_expired(const char *job, int64_t wall_ms)
{
    const int64_t expires_ms = transient_expires_ms(job);
    return expires_ms && expires_ms <= wall_ms;
}

bool transient_has_prefix(const char *job, const char *prefix)
{
    const char *slash = strchr(job, '/'), *name = slash ? slash + 1 : job;
    return transient_is_job(name) && strlen(name) == strlen(prefix) + TRANSIENT_SUFFIX_SIZE &&
           strncmp(name, prefix, strlen(prefix)) == 0;
}

void transient_strip(const char *job, char ret_name[NAME_JOB_SIZE])
{
    snprintf(ret_name, NAME_JOB_SIZE, "%.*s",
             (int)strlen(job) - (transient_is_job(job) ? TRANSIENT_SUFFIX_SIZE : 0), job);
}
