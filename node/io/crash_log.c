#include "node/io/crash_log.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "node/core/fleet/state/quarantine.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/base/text.h"

enum {
    ENTRY_COUNT_MAX = 1024,      // older crashes are forgotten
    TICK_NS = 100 * 1000 * 1000, // two must fit into the watchdog's 5 s, even with 5% of a CPU
    STACK_SIZE = 64 * 1024,
};

static const int FAULTS[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT};

struct entry {
    struct quarantine_mark mark;
    uint64_t authority_number;
    int64_t wall_ms;
    uint64_t checksum; // of all that precedes it
};

static struct {
    const struct quarantine *volatile quarantine; // NULL while the log is closed
    int file;
    off_t offset; // of this process's entry
    struct hash key;
    pthread_t thread;
    timer_t timer;
    uint32_t tick_serial;               // the mark's serial number at the last tick
    volatile sig_atomic_t has_progress; // a step has ended since the last tick
    volatile sig_atomic_t is_written;
    struct sigaction previous[COUNT_OF(FAULTS)];
} state = {.file = -1};

static uint64_t checksum_of(const struct entry *entry)
{
    return short_hash(state.key.b, bytes_of(entry, offsetof(struct entry, checksum)));
}

// Writes the current mark. It is not synced, because the page cache outlives the process.
static void write_entry(bool blames_record)
{
    struct entry entry = {state.quarantine->current, state.quarantine->authority_number, clock_wall_ms(), 0};
    if (!blames_record)
        entry.mark.record = (struct hash){0};
    entry.checksum = checksum_of(&entry);
    (void)!pwrite(state.file, &entry, sizeof entry, state.offset);
    state.is_written = true;
}

static bool is_watched_thread(void)
{
    return state.quarantine && pthread_equal(pthread_self(), state.thread);
}

static void on_tick(int number)
{
    const int error = errno;
    (void)number;
    if (is_watched_thread()) {
        if (!state.has_progress)
            write_entry(state.quarantine->current.serial == state.tick_serial);
        state.tick_serial = state.quarantine->current.serial;
        state.has_progress = false;
    }
    errno = error;
}

// Saves the mark, and passes the signal on to the previous action: the default one, or a sanitizer's.
static void on_fault(int number, siginfo_t *info, void *context)
{
    const bool is_sent = info->si_code <= 0, lacks_memory = number == SIGABRT && errno == ENOMEM;
    (void)context;
    if (is_watched_thread() && !lacks_memory && (!is_sent || info->si_pid == getpid()))
        write_entry(true);
    state.quarantine = NULL;
    for (size_t i = 0; i < COUNT_OF(FAULTS); i++)
        sigaction(FAULTS[i], &state.previous[i], NULL);
    if (is_sent) // a real fault repeats by itself
        raise(number);
}

// Reads the valid entries among the newest, moves them to the front of the file and adds the empty entry.
static int load(struct quarantine *quarantine)
{
    struct entry entry;
    const off_t step = sizeof entry, size = lseek(state.file, 0, SEEK_END);
    const int64_t now_ms = clock_wall_ms();
    int result = 0;
    state.offset = 0;
    for (off_t at = MAX_OF(size / step - ENTRY_COUNT_MAX, 0) * step; at < size; at += step) {
        if (pread(state.file, &entry, sizeof entry, at) != step || entry.checksum != checksum_of(&entry))
            continue;
        entry.mark.job[sizeof entry.mark.job - 1] = 0;
        const uint64_t age_ms =
            now_ms >= entry.wall_ms ? (uint64_t)now_ms - (uint64_t)entry.wall_ms : UINT64_MAX;
        quarantine_add_crash(quarantine,
                             &(struct quarantine_crash){entry.mark, entry.authority_number, age_ms});
        if (at != state.offset && !result)
            result = file_write_at(state.file, &entry, sizeof entry, (uint64_t)state.offset);
        state.offset += step;
    }
    if (result || ftruncate(state.file, state.offset + step) < 0)
        return result ? result : -errno;
    return file_write_zeroes(state.file, (uint64_t)state.offset, (uint64_t)(state.offset + step));
}

static void install_handlers(void)
{
    static char memory[STACK_SIZE]; // lets the handler run after a stack overflow
    struct sigaction fault = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    stack_t stack;
    if (sigaltstack(NULL, &stack) == 0 && stack.ss_flags & SS_DISABLE)
        sigaltstack(&(stack_t){.ss_sp = memory, .ss_size = sizeof memory}, NULL);
    sigfillset(&fault.sa_mask);
    for (size_t i = 0; i < COUNT_OF(FAULTS); i++)
        sigaction(FAULTS[i], &fault, &state.previous[i]);
    sigaction(SIGVTALRM, &(struct sigaction){.sa_handler = on_tick, .sa_flags = SA_RESTART}, NULL);
}

#ifdef KATYDID_TESTING
// Fails as the file DIR/net/crash-point says: "PLACE JOB fault|abort|spin|stop", where JOB is `*` or begins a
// job's name.
static void fail_on_request(const char *place, const struct quarantine_mark *mark)
{
    char text[256], wanted[16], job[128], how[16];
    if (!file_read_text(AT_FDCWD, "crash-point", 0, text, sizeof text) ||
        sscanf(text, "%15s %127s %15s", wanted, job, how) != 3 || strcmp(wanted, place) != 0 ||
        (strcmp(job, "*") != 0 && !text_starts_with(mark->job, job)))
        return;
    if (strcmp(how, "fault") == 0)
        __builtin_trap();
    if (strcmp(how, "abort") == 0)
        abort();
    if (strcmp(how, "stop") == 0)
        raise(SIGSTOP);
    for (;;)
        ;
}
#endif

int crash_log_open(int directory, struct quarantine *quarantine)
{
#ifdef KATYDID_TESTING
    quarantine_test_hook = file_exists(directory, "crash-point") ? fail_on_request : NULL;
#endif
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGVTALRM};
    state.key = hash_tagged("katydid-crashes-1", bytes_of_text(KATYDID_VERSION));
    state.file = openat(directory, "crashes", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (state.file < 0)
        return -errno;
    const int result = load(quarantine);
    if (timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &state.timer) < 0)
        return -errno;
    state.thread = pthread_self();
    state.quarantine = quarantine;
    state.has_progress = true;
    install_handlers();
    const struct timespec tick = {.tv_nsec = TICK_NS};
    return timer_settime(state.timer, 0, &(struct itimerspec){tick, tick}, NULL) < 0 ? -errno : result;
}

void crash_log_on_progress(void)
{
    state.has_progress = true;
    if (state.quarantine && state.is_written)
        (void)!pwrite(state.file, &(struct entry){0}, sizeof(struct entry), state.offset);
    state.is_written = false;
}

void crash_log_close(void)
{
    if (state.quarantine)
        timer_delete(state.timer);
    crash_log_on_progress();
    state.quarantine = NULL;
    file_close_fd(&state.file);
}
