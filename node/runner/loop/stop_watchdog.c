#include "node/runner/loop/stop_watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "node/os/file.h"
#include "node/os/process_log.h"
#include "node/os/worker_thread.h"

enum {
    STACK_SIZE = 256 * 1024, // only sanitizer builds need this much; unused pages cost no memory
    LOG_TIMEOUT_S = 2,
};

static struct {
    struct worker worker;
    _Atomic unsigned limit_s;
    int signals; // signalfd that is polled but never read, so that the runner still receives the signal
    int begun;   // eventfd, written by stop_watchdog_step
    _Atomic(const char *) step;
} watchdog = {.signals = -1, .begun = -1, .step = "blocked and has not handled the stop signal"};

static void *watchdog_thread(void *unused)
{
    (void)unused;
    char channel[64];
    struct pollfd fds[] = {{.fd = watchdog.signals, .events = POLLIN},
                           {.fd = watchdog.begun, .events = POLLIN}};
    while (poll(fds, COUNT_OF(fds), -1) <= 0)
        sleep(1);
    // Count single seconds, so that time during which the process was suspended does not use up the limit.
    for (unsigned i = 0; i < watchdog.limit_s; i++)
        sleep(1);
    alarm(LOG_TIMEOUT_S); // SIGALRM ends the process if the log is a file on the hung disk
    file_read_text(AT_FDCWD, "/proc/self/wchan", 0, channel, sizeof channel);
    const char *step = watchdog.step;
    process_log(EFFECT_ERROR,
                "cannot stop within %u s: the agent is still %s (kernel wait channel: %s); exiting now",
                (unsigned)watchdog.limit_s, step, channel[0] ? channel : "unknown");
    _exit(1);
}

int stop_watchdog_open(unsigned limit_s)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    watchdog.limit_s = limit_s;
    watchdog.signals = signalfd(-1, &set, SFD_CLOEXEC);
    if (watchdog.signals < 0)
        return -errno;
    watchdog.begun = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (watchdog.begun < 0)
        return -errno;
    worker_init(&watchdog.worker);
    return -worker_start(&watchdog.worker, watchdog_thread, NULL, STACK_SIZE);
}

void stop_watchdog_step(const char *step)
{
    const uint64_t one = 1;
    watchdog.step = step;
    if (watchdog.begun >= 0)
        (void)!write(watchdog.begun, &one, sizeof one);
}

void stop_watchdog_extend(unsigned by_s)
{
    watchdog.limit_s += by_s;
}
