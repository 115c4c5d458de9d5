#include "proto/record/profile.h"

#include <string.h>

static const struct {
    const char *name;
    uint32_t interval_ms, timeout_ms;
} PROFILES[PROFILE_COUNT] = {
    [PROFILE_LAN] = {"lan", 1000, 1000},
    [PROFILE_WAN] = {"wan", 5000, 3000},
    [PROFILE_METERED] = {"metered", 60000, 6000},
};

const char *profile_name(enum profile profile)
{
    return PROFILES[profile].name;
}

bool profile_parse(const char *name, enum profile *ret_profile)
{
    for (enum profile profile = 0; profile < PROFILE_COUNT; profile++) {
        if (strcmp(name, PROFILES[profile].name) != 0)
            continue;
        *ret_profile = profile;
        return true;
    }
    return false;
}

uint64_t profile_interval_ms(enum profile profile)
{
    return PROFILES[profile].interval_ms;
}

uint64_t profile_timeout_ms(enum profile profile)
{
    return PROFILES[profile].timeout_ms;
}
