// spawn.h - starts the command of a job: user, folder, environment, pipes, and then exec.
//
// The child shares our memory until exec (clone with VM and VFORK), so a start costs the same however
// much memory the runner has, and why an exec failed comes back through that memory. Between clone and
// exec it makes system calls only. Order: session, cgroup, user and groups, death signal,
// no_new_privs; only then, with the job's own rights, files; then every other descriptor is
// closed, most of them without ever having been copied, so that a child that hangs holds nothing of ours;
// then the folder, and at last the limits. Signals are blocked meanwhile, and default and unblocked in the
// command.
//
// The calling thread waits for exec, which takes as long as folder and program take to answer. Where that
// may be a stranger's file system, threads that may wait do it (starters.h).
//
// The command leads its own session and process group, dies with the runner (lifeline.h), gains no
// rights by setuid programs unless its job says so, dumps no core and has the usual 1,024 descriptors (soft).
#ifndef NODE_IO_RUNNER_EXEC_SPAWN_H
#define NODE_IO_RUNNER_EXEC_SPAWN_H

#include "node/io/runner/exec/account.h"
#include "node/io/runner/exec/cgroup.h"
#include "node/io/runner/exec/flaw.h"
#include "node/io/runner/exec/lifeline.h"
#include "proto/definition_options.h"
#include "proto/frame.h"
#include "proto/reason.h"

#define SPAWN_OWN_PROGRAM "/proc/self/fd/3"

struct spawn_limits {     // zeroes: none
    struct cgroup cgroup; // it begins there
    uint64_t data_bytes;  // RLIMIT_DATA
    uint64_t task_count;  // RLIMIT_NPROC
    uint32_t nice;        // at least
    enum definition_ionice ionice;
    bool may_gain;         // privileges: no no_new_privs
    bool keeps_background; // background.h
    const char *cpus;      // for proto/number_list.h; those of them that this machine has
};

struct spawn_request {
    char *const *argv;             // ends with NULL; argv[0] without a slash is looked for in `path`
    char *const *environment;      // ends with NULL
    const char *path;              // folders divided by ':'
    const struct account *account; // switched to when we are root; must be ourselves otherwise
    const char *directory;         // NULL: the account's home; a relative one starts there
    struct bytes standard_input;   // no data: /dev/null
    int input;                     // for spawn_start: a descriptor in place of that, borrowed; 0: none
    bool gets_own_program;         // ours is open in it, as SPAWN_OWN_PROGRAM
    struct spawn_limits limits;
    struct flaw_subject subject; // the child looks at it last of all; zeroes: at nothing
    bool is_rehearsal;           // and then ends: nothing is executed
};

struct spawn_words {
    // A sentence part, "exec: not found: X", where nothing runs; "" of a rehearsal that came to its end. Else
    // what the process waited for, should it have been killed before exec.
    struct reason reason;
    struct reason
        flaw; // of the subject: what keeps it from starting, or why a shell may fail at it; "": none
};

struct spawn_pipes { // close-on-exec: read end, non-blocking, and write end
    int output[2];
    int errors[2];
    struct lifeline lifeline; // borrowed; none: the command dies with the thread that starts it
};

struct spawn_process {
    pid_t pid;
    int output; // read ends, non-blocking, close-on-exec; the caller's to close
    int errors;
};

bool spawn_open_pipes(struct spawn_pipes *ret_pipes) WARN_UNUSED; // false: errno says why
bool spawn_open_silence(struct spawn_pipes *ret_pipes)
    WARN_UNUSED; // the same, with write ends that nobody reads
void spawn_close_writers(const struct spawn_pipes *pipes);

// Starts the command with the write ends as its output. `ret_pid` is set as soon as there is a process, which
// another thread may read, and kill it where it hangs. False: nothing runs.
bool spawn_exec(const struct spawn_request *request, const struct spawn_pipes *pipes, pid_t *ret_pid,
                struct spawn_words *ret_words) WARN_UNUSED;

// Both, for who may wait. False: nothing is left open either.
bool spawn_start(const struct spawn_request *request, struct spawn_process *ret_process,
                 struct reason *ret_reason) WARN_UNUSED;

// Once at start: descriptors 0-2 exist, signals are at their defaults, SIGPIPE is ignored, and as many
// descriptors as the system allows.
void spawn_prepare(void);

#endif
