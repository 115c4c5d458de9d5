#include "node/runner/exec/parent_death.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

static bool arm(int end)
{
    return fcntl(end, F_SETSIG, SIGKILL) == 0 && fcntl(end, F_SETFL, O_ASYNC) == 0;
}

bool parent_death_open(struct parent_death *ret_lifeline)
{
    struct parent_death lifeline;
    if (pipe2(lifeline.ends, O_CLOEXEC) != 0)
        return false;
    // Otherwise the pipe counts 64 KiB against the user's limit
    (void)fcntl(lifeline.ends[0], F_SETPIPE_SZ, 1);
    if (!arm(lifeline.ends[0]) || !arm(lifeline.ends[1]))
        parent_death_close(&lifeline);
    *ret_lifeline = lifeline;
    return true;
}

void parent_death_close(struct parent_death *lifeline)
{
    for (size_t i = 0; lifeline->ends[0] && i < COUNT_OF(lifeline->ends); i++)
        close(lifeline->ends[i]);
    *lifeline = (struct parent_death){0};
}
