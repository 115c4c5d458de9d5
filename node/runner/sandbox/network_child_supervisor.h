// network_child_supervisor.h - the runner's supervisor for the network process: starts it, monitors it, kills
// it if it hangs, and restarts it.
//
//              start             first frame
//     DOWN ------------> STARTING ------------> UP
//      ^                    |                    |   socket closed, protocol error, timeout,
//      |                    v                    v   or stop requested
//      +------ reaped ---- ENDING <--------------+
//
// The child is this program (/proc/self/exe) with CHILD_ARGUMENT as its first argument, then the forwarded
// options, and six open descriptors. It starts in DIR/net and, if the runner is root, as the owner of that
// directory. Restarts back off exponentially from 0.1 s to 30 s; 60 s of uptime resets the delay, as does a
// crash that was blamed on a record. The exit status (CHILD_STATUS_*) indicates whether a restart can help. A
// child that sends nothing for 5 s (20 s at startup, 15 s after an idle heartbeat) is killed, which loses no
// state.
#ifndef NODE_RUNNER_SANDBOX_NETWORK_CHILD_SUPERVISOR_H
#define NODE_RUNNER_SANDBOX_NETWORK_CHILD_SUPERVISOR_H

#include "node/runner/disk/agent_dir.h"
#include "node/runner/sandbox/frame_link.h"

#define CHILD_ARGUMENT "network-process"

enum {
    CHILD_RUNNER_FD = 3,  // SOCK_SEQPACKET socket to the runner (frame_link.h)
    CHILD_CONTROL_FD = 4, // listening stream socket DIR/control
    CHILD_NET_FD = 5,     // the directory DIR/net, which is also the working directory
    // A memory file: the Unix time in ms (u64) at which the runner repaired its files, or 0, and then the
    // records of verified_export_identity()
    CHILD_RECOVERY_FD = 6,
    CHILD_PORTS_READ_FD = 7, // the two ends of a socket pair that outlives the child (os/held_ports.h)
    CHILD_PORTS_WRITE_FD = 8,

    CHILD_RETRY_MS_MIN = 100,
    CHILD_RETRY_MS_MAX = 30000,
    CHILD_RETRY_RESET_MS = 60000,
    CHILD_CRASH_LOOP_MS = 8 * CHILD_RETRY_MS_MIN, // `retry_ms` after three crashes in a row
    CHILD_FIRST_START_COUNT_MAX = 3, // failed starts after which an agent that never worked exits
    CHILD_RESTART_COUNT_MAX = 10,    // the same for an agent that has worked; they take at least 80 s
    CHILD_SILENCE_MS = 5000,
    CHILD_STARTUP_MS = 20000,
    CHILD_STOP_MS = 5000,
    CHILD_UPLOAD_MS = 30000,
    CHILD_EXIT_MS = 2000, // time that the network process has to exit after it closes its socket
};

enum { // exit status of the network process
    CHILD_STATUS_ENDED = 0,
    CHILD_STATUS_FAILED = 1, // a restart may help
    // A restart will not help (port in use, no keys, damaged database); the process has logged the cause
    CHILD_STATUS_REFUSED = 3,
    CHILD_STATUS_LEFT = 4, // the node has left its fleet: the agent must exit
    // The clock was ahead and has been set back: restart the process, and forget the starts that now lie in
    // the future
    CHILD_STATUS_CLOCK_BACK = 5,
};

enum child_state {
    CHILD_DOWN,
    CHILD_STARTING,
    CHILD_UP,
    CHILD_ENDING,
};

struct child {
    const struct agent_dir *dir;     // borrowed
    int control, recovery, ports[2]; // borrowed
    const char *const *arguments;    // borrowed; arguments after CHILD_ARGUMENT for the next start
    size_t argument_count;

    enum child_state state;
    pid_t pid;        // valid in all states except DOWN
    struct link link; // valid in STARTING and UP
    bool is_stopping; // the child will not be restarted
    bool is_idle;     // its last heartbeat announced that the next one may be late
    uint64_t stop_at_ms;
    uint64_t kill_at_ms; // when to send SIGKILL in the ENDING state, or UINT64_MAX if already sent
    int exit_status;     // exit status of the last child, or -1 if there was none or a signal killed it
    uint64_t started_ms;
    uint64_t last_frame_ms;
    uint64_t retry_at_ms;
    uint64_t retry_ms;
    off_t crash_log_bytes; // largest size seen when a child ended
    uint64_t starts;
    unsigned unanswered_starts; // attempts to start a child since the last frame from one
    uint64_t violations;        // number of children killed by the seccomp filter
};

// Initializes the supervisor of the network process. The first child_tick starts the process.
void child_init(struct child *child, const struct agent_dir *dir, int control, int recovery,
                const int ports[2]);

// Returns true if the runner can currently send frames to the network process.
bool child_is_connected(const struct child *child);
// Sends a frame, or drops it if no network process is connected (the next one receives the current state).
// Terminates a process that has closed its socket or stopped reading.
void child_send(struct child *child, const struct frame *frame);
// Like child_send, and also passes a run's stdout and stderr pipes (borrowed), unless `output` is -1.
void child_send_pipes(struct child *child, const struct frame *frame, int output, int errors);
void child_on_frame(struct child *child, uint64_t now_ms); // call for each frame; resets the watchdog
// Resets the watchdog timeout after the runner itself was suspended.
void child_reset_watchdog(struct child *child, uint64_t now_ms);
// Kills a misbehaving network process and logs `why`.
void child_kill(struct child *child, const char *why);
// Called when the network process has closed its socket. The process then has CHILD_EXIT_MS to exit before it
// is killed.
void child_closed(struct child *child, uint64_t now_ms);
// Stops the network process: sends SIGTERM, then SIGKILL after CHILD_STOP_MS. Disables restarts until
// child_resume is called.
void child_stop(struct child *child, uint64_t now_ms);
// The same with SIGUSR1, which lets the process work on for up to CHILD_UPLOAD_MS while a webhook request is
// arriving.
void child_stop_after_uploads(struct child *child, uint64_t now_ms);
void child_resume(struct child *child); // enables restarts again
// Records that the network process has exited with wait status `status`, and schedules its restart.
void child_ended(struct child *child, int status, uint64_t now_ms);

// Starts the network process when a start is due, and kills it if it has timed out. Returns true if the
// process was just started; the caller must then send it the initial frames.
bool child_tick(struct child *child, uint64_t now_ms) WARN_UNUSED;
uint64_t child_deadline_ms(const struct child *child); // time at which child_tick must run next

#endif
