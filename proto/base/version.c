#include "proto/base/version.h"

uint64_t version_rank(const char *version)
{
    uint64_t rank = 0;
    for (int shift = 32; version && shift >= 0; shift -= 16) {
        const char *start = version;
        uint64_t part = 0;
        while (*version >= '0' && *version <= '9' && part <= UINT16_MAX)
            part = 10 * part + (uint64_t)(*version++ - '0');
        if (version == start || part > UINT16_MAX)
            return 0;
        rank |= part << shift;
        if (*version != '.')
            return *version || shift == 32 ? 0 : rank;
        version++;
    }
    return 0;
}
