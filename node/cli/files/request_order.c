#include "node/cli/files/request_order.h"

#include <stdlib.h>
#include <string.h>

#include "node/os/clock.h"

enum { AHEAD_MS_MAX = 3600 * 1000 };

const char *request_order_own(void)
{
    const char *time = getenv("KATYDID_ROOT_DUE");
    return time ? time : "";
}

// The texts of instant_print() sort like their times.
bool request_order_is_later(const char *other)
{
    char limit[INSTANT_TEXT_SIZE];
    instant_print(clock_wall_ms() + AHEAD_MS_MAX, limit);
    return strcmp(other, request_order_own()) > 0 && strcmp(other, limit) < 0;
}
