// spawn.h - spawns a job's command: sets up user, working directory, environment and pipes, then calls exec.
//
// The child shares our memory until exec (clone with CLONE_VM and CLONE_VFORK), and returns errors through
// that memory. Between clone and exec it makes only system calls, in this order: session, cgroup, user and
// groups, no_new_privs; then, with the job's permissions, the standard files; then closing all other
// descriptors, so that a hung child holds none of ours; then the working directory, and finally the limits.
// The command starts with all signals unblocked and at their defaults.
//
// The caller blocks until exec, which can hang on a slow file system, or because the job's user has stopped
// the child with a signal. Only a supervisor (supervisor.h) therefore spawns commands.
//
// A job's env file is read first, by a child of its own that has the job's permissions and can be killed like
// the command. The caller parses the text.
//
// If a secret file cannot be put in a folder (secret_files.h), the child creates it as a sealed memfd. Its
// path is /proc/PID/fd/N with the command's process id, because /proc/self would fail in descendants that do
// not inherit descriptors.
//
// The command leads its own session and process group, dies with its parent, gains no
// privileges from setuid programs unless the job allows it, dumps no core, and has a soft limit of 1,024
// descriptors.
#ifndef NODE_RUNNER_EXEC_SPAWN_H
#define NODE_RUNNER_EXEC_SPAWN_H

#include "node/runner/exec/cgroup.h"
#include "node/runner/exec/env_file.h"
#include "node/runner/exec/exec_check.h"
#include "node/runner/exec/opened_secrets.h"
#include "node/runner/exec/output_forwarder.h"
#include "node/runner/exec/secret_files.h"
#include "node/runner/exec/user_account_lookup.h"
#include "proto/base/number_list.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition_options.h"

#define SPAWN_OWN_PROGRAM "/proc/self/fd/3"
#define SPAWN_SCRIPT_FD   99
#define SPAWN_SCRIPT_PATH "/proc/self/fd/99"
// The descriptor of $KATYDID_OUTPUT, and its path without /dev/shm. The number is above those that scripts
// and shells choose.
#define SPAWN_VALUES_FD   100
#define SPAWN_VALUES_PATH "/proc/self/fd/100"
#define SPAWN_SECRET_FD   101 // the descriptor of the job's first secret, if that is a file; the others follow

struct spawn_limits {     // a zero field means no limit
    struct cgroup cgroup; // cgroup to start in
    bool needs_cgroup;    // it enforces limits, so the start fails without it
    uint64_t data_bytes;  // RLIMIT_DATA
    uint64_t task_count;  // RLIMIT_NPROC, on top of the processes and threads that the user has already
    uint32_t nice;        // minimum nice value
    enum definition_ionice ionice;
    bool may_gain;    // the command may gain privileges through setuid programs (no_new_privs is not set)
    const char *cpus; // CPU affinity as a list (proto/base/number_list.h); absent CPUs are ignored
};

struct spawn_check {
    const char *line; // NULL for none
    uint64_t limit_ms;
    // Counted from the first try: a success passes only from `trial_ms` on, and tries go on until `watch_ms`
    uint64_t trial_ms, watch_ms;
    bool is_beside; // it runs beside the command; otherwise after it, and the other members apply
    struct number_list after_codes; // the exit codes that may be a success; also for a sync
    uint64_t grace_ms;              // for the processes that the command leaves, unless they are kept
};

// A new pointer in this struct needs a line in supervisor_protocol.c.
struct spawn_request {
    char *const *argv;             // NULL-terminated; argv[0] without a slash is searched in `path`
    char *const *environment;      // NULL-terminated
    const char *path;              // directories separated by ':'
    const struct account *account; // user to switch to; must be our own unless we are root
    const char *directory;         // working directory, relative to the home; NULL for the home itself
    struct bytes standard_input;   // data for stdin; if empty, stdin is /dev/null
    bool has_event_file;           // sets KATYDID_EVENT_FILE, which is protected like one more secret file
    struct bytes event_data;       // the contents of that file
    // Text of the script at the path argv[script_index], or NULL. If the user cannot read that file, the path
    // is overwritten with SPAWN_SCRIPT_PATH, a sealed copy in memory, so it must be at least as long.
    const char *script;
    size_t script_index;
    // Its user cannot trace the command, because it starts with an effective group that the user lacks. The
    // command must drop that group first, and set no_new_privs. If the agent has that flag, older kernels
    // drop the group at exec.
    bool is_untraceable;
    bool gets_own_program;         // pass our own executable to the command as SPAWN_OWN_PROGRAM
    struct env_file env_file;      // adds to `environment`, and may change `path`
    struct opened_secrets secrets; // borrowed; overrides `environment` and `env_file`
    struct spawn_limits limits;
    struct output_forwarder_options forwarding; // for the supervisor
    enum definition_kill_mode kill_mode;        // likewise
    enum definition_kill_signal kill_signal;    // likewise
    bool has_output_file;                       // likewise: the command gets $KATYDID_OUTPUT
    uint32_t sync_limit_ms;                     // likewise: the wait for sync(2) after a success, or 0
    struct spawn_check check;                   // likewise
    struct exec_check_subject subject; // program that the child checks just before exec; zeroed for none
    bool reports_set_id;               // look for set-id programs that no_new_privs disables (set_id_check.h)
    bool is_dry_run; // the child only checks that the program could start, and exits instead of calling exec
};

struct spawn_diagnosis {
    // Why the start failed, such as "exec: not found: X"; empty after a successful dry run. If the start
    // reported no error, this instead names the last step that the child reached, which explains a child that
    // was killed before exec.
    struct reason reason;
    struct reason exec_problem;           // problem found by the executable check, or empty
    char set_id_program[EXEC_CHECK_SIZE]; // path found for `reports_set_id`, or ""
};

struct spawn_pipes { // each pipe is {non-blocking read end, write end}, close-on-exec
    int output[2];
    int errors[2];
    int values;              // borrowed; the file that the command gets as SPAWN_VALUES_FD, or 0 for none
    const char *values_path; // borrowed; the value of KATYDID_OUTPUT, or NULL for none
    struct secret_files *secret_files; // borrowed; receives the secret files, if the request has any
};

// Creates the output pipes. Returns false and sets errno on failure.
bool spawn_open_pipes(struct spawn_pipes *ret_pipes) WARN_UNUSED;
// Like spawn_open_pipes, but the output goes to /dev/null.
bool spawn_open_null(struct spawn_pipes *ret_pipes) WARN_UNUSED;
void spawn_close_writers(const struct spawn_pipes *pipes);

// Starts the command with the pipes' write ends as its output. Returns false if the command did not start.
// The caller must have no signal handlers.
bool spawn_exec(const struct spawn_request *request, const struct spawn_pipes *pipes, pid_t *ret_pid,
                struct spawn_diagnosis *ret_result) WARN_UNUSED;

// Call once at startup. Ensures that descriptors 0-2 are open, resets signals to their defaults, ignores
// SIGPIPE, disables core dumps, which would contain secrets, and raises the descriptor limit to its maximum.
void spawn_prepare(void);

#endif
