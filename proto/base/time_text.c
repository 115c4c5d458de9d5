#include "proto/base/time_text.h"
#include "proto/base/time_units.h"

void duration_print(uint64_t duration_ms, char *out)
{
    static const uint32_t UNITS_MS[] = {7 * DAY_MS, DAY_MS, 3600 * 1000, 60 * 1000, 1000, 1};
    static const char NAMES[][3] = {"w", "d", "h", "m", "s", "ms"};
    size_t size = 0;
    (void)snprintf(out, DURATION_TEXT_SIZE, "0s");
    for (size_t i = duration_ms % UNITS_MS[0] ? 1 : 0; duration_ms; duration_ms %= UNITS_MS[i++])
        if (duration_ms >= UNITS_MS[i])
            size += (size_t)snprintf(out + size, DURATION_TEXT_SIZE - size, "%llu%s",
                                     (unsigned long long)(duration_ms / UNITS_MS[i]), NAMES[i]);
}

int64_t instant_printable_ms(int64_t ms)
{
    static const int64_t MAX_MS = 253402128000000; // 9999-12-30
    return MAX_OF(MIN_OF(ms, MAX_MS), 0);
}

// Formats a date and time, using civil_from_days from Hinnant, "chrono-Compatible Low-Level Date Algorithms".
// That algorithm counts years from March.
size_t instant_print_wall(int64_t wall_ms, char *out)
{
    int64_t ms = wall_ms + 719468LL * DAY_MS; // since 0000-03-01
    int days = (int)(ms / DAY_MS), rest_ms = (int)(ms % DAY_MS), of_era = days % 146097;
    int year = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    int of_year = of_era - (365 * year + year / 4 - year / 100), month = (5 * of_year + 2) / 153;
    return (size_t)snprintf(out, INSTANT_TEXT_SIZE, "%04d-%02d-%02dT%02d:%02d:%02d.%03d",
                            days / 146097 * 400 + year + (month >= 10), (month + 2) % 12 + 1,
                            of_year - (153 * month + 2) / 5 + 1, rest_ms / 3600000, rest_ms / 60000 % 60,
                            rest_ms / 1000 % 60, rest_ms % 1000);
}

void instant_print(int64_t ms, char *out)
{
    size_t size = instant_print_wall(instant_printable_ms(ms), out);
    (void)snprintf(out + size, INSTANT_TEXT_SIZE - size, "Z");
}
