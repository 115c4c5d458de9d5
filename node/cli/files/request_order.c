#include "node/cli/files/request_order.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#include "node/cli/files/safe_path.h"
#include "node/os/clock.h"

enum { AHEAD_MS_MAX = 3600 * 1000 };

static const char *own_time;

void request_order_set_own(const char *time)
{

    own_time = time;
}

const char *request_order_own(void)
{
    const char *time = own_time ? own_time : getenv("KATYDID_ROOT_DUE");
    return time ? time : "";
}

// The texts of instant_print() sort like their times.
bool request_order_is_later(const char *other)
{
    char limit[INSTANT_TEXT_SIZE];
    if (strcmp(other, request_order_own()) <= 0)
        return false;
    instant_print(clock_wall_ms() + AHEAD_MS_MAX, limit);
    return strcmp(other, limit) < 0;
}

int request_order_mark(int fd)
{
    const char *own = request_order_own();
    if (!safe_path_is_private(fd)) // on ext4, a second attribute takes a block
        (void)fsetxattr(fd, REQUEST_ORDER_ROOT_ATTRIBUTE, own, strlen(own), 0);
    return fsetxattr(fd, REQUEST_ORDER_ATTRIBUTE, own, strlen(own), 0) == 0 ? 0 : -errno;
}

bool request_order_has_later_mark(int fd)
{
    char other[INSTANT_TEXT_SIZE] = "";
    const char *name = safe_path_is_private(fd) ? REQUEST_ORDER_ATTRIBUTE : REQUEST_ORDER_ROOT_ATTRIBUTE;
    return fgetxattr(fd, name, other, sizeof other - 1) > 0 && request_order_is_later(other);
}
