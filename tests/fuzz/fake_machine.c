#include "tests/fuzz/fake_machine.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/process_log.h"
#include "node/runner/exec/children.h"
#include "node/runner/exec/run_limits.h"
#include "tests/fuzz/script.h"
#include "tests/unit/support/support_records.h"

// Declares a replacement and begins its definition.
#define REPLACE(signature)                                                                                   \
    signature;                                                                                               \
    signature

enum { UPTIME_MS = 1000 };

struct fake_supervisor {
    int socket;
    uint64_t end_ms; // of its command
    enum supervisor_phase phase;
};

static _Atomic uint32_t elapsed_ms;                         // sensor threads read the clocks too
static struct fake_supervisor items[SCRIPT_STEP_COUNT_MAX]; // a step causes at most one spawn
static int item_count;

void fake_machine_reset(void)
{
    for (int i = 0; i < item_count; i++)
        close(items[i].socket);
    item_count = 0;
    elapsed_ms = 0;
}

// --- clocks and the log ---

void fake_machine_advance(uint64_t by_ms)
{
    elapsed_ms += (uint32_t)MIN_OF(by_ms, (uint64_t)UINT32_MAX / SCRIPT_STEP_COUNT_MAX);
}

REPLACE(uint64_t __wrap_clock_now_ms(void))
{
    return UPTIME_MS + (uint64_t)elapsed_ms;
}

REPLACE(uint64_t __wrap_clock_boottime_ns(void))
{
    return __wrap_clock_now_ms() * 1000000;
}

REPLACE(int64_t __wrap_clock_wall_ms(void))
{
    return SUPPORT_WALL_MS + elapsed_ms;
}

REPLACE(void __wrap_process_log(enum effect_level level, const char *format, ...))
{
    (void)format;
    assert(level != EFFECT_ERROR); // only a fault of the machine is an error
}

// --- system calls ---

REPLACE(int __wrap_kill(pid_t pid, int signal))
{
    (void)signal;
    assert(pid >= FAKE_MACHINE_NETWORK_PID && pid <= FAKE_MACHINE_NETWORK_PID + item_count);
    return 0;
}

REPLACE(pid_t __wrap_fork(void))
{
    errno = EAGAIN;
    return -1;
}

REPLACE(int __wrap_clone(void))
{
    abort();
}

REPLACE(int __wrap_execve(void))
{
    abort();
}

// The real one searches /proc for the run's processes.
REPLACE(void __wrap_run_limits_freeze(struct run_limits *limits, struct run_limits_shared *shared,
                                      const struct process_set *set))
{
    (void)limits;
    (void)shared;
    __wrap_kill(set->supervisor, 0);
}

REPLACE(void __wrap_process_set_signal(const struct process_set *set, int signal))
{
    __wrap_kill(set->supervisor, signal);
}

// --- supervisors ---

REPLACE(bool __wrap_supervisor_launch(pid_t *ret_pid, int *ret_socket))
{
    int ends[2];
    if (item_count == SCRIPT_STEP_COUNT_MAX || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends))
        abort();
    items[item_count++] = (struct fake_supervisor){.socket = ends[0], .phase = SUPERVISOR_DONE};
    *ret_pid = FAKE_MACHINE_NETWORK_PID + item_count;
    *ret_socket = ends[1];
    return true;
}

static void send_report(struct fake_supervisor *item, enum supervisor_phase phase)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    struct wire wire = wire_writing(&message);
    item->phase = phase;
    supervisor_wire_report(&wire, &(struct supervisor_report){.phase = phase,
                                                              .pid = FAKE_MACHINE_NETWORK_PID,
                                                              .is_idle = phase == SUPERVISOR_DONE});
    (void)!send(item->socket, message.data, message.size, MSG_NOSIGNAL);
}

static void start(struct fake_supervisor *item, const int *files, uint64_t command_ms)
{
    CLEANUP(buffer_deinit) struct buffer memory = {0};
    const struct spawn_request *request = supervisor_read_request(files[SUPERVISOR_REQUEST], &memory);
    assert(item->phase == SUPERVISOR_DONE && (request->is_dry_run || request->argv[0]));
    (void)!write(files[SUPERVISOR_OUTPUT], "output\n", 7);
    for (int i = 0; i < SUPERVISOR_FILE_COUNT && files[i]; i++)
        close(files[i]);
    item->end_ms = elapsed_ms + command_ms;
    send_report(item, request->is_dry_run ? SUPERVISOR_DONE : SUPERVISOR_RUNNING);
}

void fake_machine_supervise(uint64_t command_ms)
{
    for (struct fake_supervisor *item = items; item < items + item_count; item++) {
        int files[SUPERVISOR_FILE_COUNT];
        for (int command; (command = supervisor_receive(item->socket, files));)
            if (command == SUPERVISOR_START)
                start(item, files, command_ms);
        if (item->phase == SUPERVISOR_RUNNING && elapsed_ms >= item->end_ms)
            send_report(item, SUPERVISOR_DONE);
    }
}
