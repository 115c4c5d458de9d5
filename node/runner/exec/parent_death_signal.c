#include "node/runner/exec/parent_death_signal.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

static bool arm(int end)
{
    return fcntl(end, F_SETSIG, SIGKILL) == 0 && fcntl(end, F_SETFL, O_ASYNC) == 0;
}

bool parent_death_open(struct parent_death *ret_death)
{
    struct parent_death death;
    if (pipe2(death.ends, O_CLOEXEC) != 0)
        return false;
    // Shrink the pipe, which would otherwise count 64 KiB against the user's limit on pipe buffers.
    (void)fcntl(death.ends[0], F_SETPIPE_SZ, 1);
    if (!arm(death.ends[0]) || !arm(death.ends[1]))
        parent_death_close(&death);
    *ret_death = death;
    return true;
}

void parent_death_close(struct parent_death *death)
{
    for (size_t i = 0; death->ends[0] && i < COUNT_OF(death->ends); i++)
        close(death->ends[i]);
    *death = (struct parent_death){0};
}
