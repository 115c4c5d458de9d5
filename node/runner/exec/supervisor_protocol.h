// supervisor_protocol.h - the messages between the runner and a supervisor (supervisor.h), on a
// SOCK_SEQPACKET socket.
//
// The runner sends commands of one byte. The supervisor sends reports, each of which replaces the previous
// one and may skip phases. A supervisor outlives a hot upgrade, so both encodings may only be extended at the
// end. The request of a START is exempt, because a runner starts commands only through supervisors of its own
// program.
//
// A report is followed by one byte for `sync`. Supervisors of 1.1 send none, which reads as 0.
//
// Masking takes up to 100 ms with the largest secrets, which the runner's loop cannot spare. So from EXITED
// on, the supervisor of a run with secrets masks the names in its report, and then appends the byte 1 and the
// result of supervisor_read_values. Those of 1.1 do neither.
//
// The state of a check is in `diagnosis.reason`: it includes CHECK_UNFINISHED from the first try, and then
// becomes CHECK_FAILED or empty. That of a service can still fail after that. A command whose check follows
// it is reported as RUNNING until then.
#ifndef NODE_RUNNER_EXEC_SUPERVISOR_PROTOCOL_H
#define NODE_RUNNER_EXEC_SUPERVISOR_PROTOCOL_H

#include <sys/resource.h>

#include "node/runner/exec/process_set.h"
#include "node/runner/exec/spawn.h"
#include "proto/codec/wire.h"

enum supervisor_command {
    SUPERVISOR_START = 1, // carries the descriptors of enum supervisor_file
    SUPERVISOR_TERM,      // ask the process set to stop (stop_signal.h); never follows KILL or RELEASE
    SUPERVISOR_KILL,      // send SIGKILL until it is empty
    SUPERVISOR_RELEASE,   // once EXITED: treat it as empty, and let it outlive the runner
};

enum supervisor_file {
    SUPERVISOR_REQUEST, // from supervisor_write_request
    SUPERVISOR_OUTPUT,
    SUPERVISOR_ERRORS,
    SUPERVISOR_VALUES, // 0 for none
    SUPERVISOR_FILE_COUNT,
};

enum supervisor_phase {
    SUPERVISOR_STARTING,
    SUPERVISOR_RUNNING, // the main process has called exec, or was killed before
    SUPERVISOR_EXITED,  // the main process has exited, but others remain
    SUPERVISOR_EMPTY,   // none remains, but the forwarder still has output
    SUPERVISOR_DONE,
};

enum {
    SUPERVISOR_SYNC_MS = 5 * 60 * 1000
}; // the wait for sync(2), which a dead file server can block for good

enum supervisor_sync {       // see `sync_limit_ms` in spawn.h
    SUPERVISOR_SYNC_NONE,    // not begun, or finished
    SUPERVISOR_SYNC_WAITING, // only while EXITED
    SUPERVISOR_SYNC_GIVEN_UP,
};

struct supervisor_report {
    enum supervisor_phase phase;
    pid_t pid;               // the main process; 0 if the command has not started
    int status, last_status; // wait status of the main process, and of the process that exited last
    uint64_t user_us, system_us, memory_bytes, written_bytes; // of the reaped processes
    bool is_output_incomplete;                                // the forwarder was stuck or killed
    bool is_idle;                         // the supervisor has no child left, and accepts another START
    char leftover[PROCESS_SET_NAME_SIZE]; // from EXITED on, a process that outlived the main one
    struct spawn_diagnosis diagnosis;
    enum supervisor_sync sync; // not in supervisor_wire_report(), which lies amid the upgrade state
};

// Reads or writes a string that is shorter than `capacity`. When reading, `member` must be zeroed.
void supervisor_wire_text(struct wire *wire, char *member, size_t capacity);
void supervisor_wire_report(struct wire *wire, struct supervisor_report *report);
// Adds a reaped process of the set to the report.
void supervisor_record_exit(struct supervisor_report *report, pid_t pid, int status,
                            const struct rusage *usage);
// Counts the main process as killed if it has outlasted SIGKILL. It executes no more code of its own, and
// exits as soon as the kernel lets it.
void supervisor_record_survivor(struct supervisor_report *report);

enum { SUPERVISOR_VALUES_SIZE = LIMIT_VALUES_SIZE_MAX + 1 };
// Reads $KATYDID_OUTPUT from `file` (0 for none) into `memory`, and masks it unless `masker` is NULL. A
// result that fills `memory` is zeroed; use supervisor_read_lists() then.
struct bytes supervisor_read_values(int file, struct masker *masker, uint8_t memory[SUPERVISOR_VALUES_SIZE]);
// Reads up to LIMIT_LISTS_SIZE_MAX + 1 bytes from the start of `file` into the empty buffer `out`.
void supervisor_read_lists(int file, struct buffer *out);
// Returns false if a text that is too large for a report will be refused, and so needs no masking.
bool supervisor_may_have_lists(struct bytes text);
// Masks $KATYDID_OUTPUT in place if it is too large for a report.
void supervisor_mask_lists(int file, struct masker *masker);
// Masks the names in the report, unless `masker` is NULL. The command can choose the names of its processes,
// and a secret may be its PATH.
void supervisor_mask_names(struct supervisor_report *report, struct masker *masker);

// Returns a memfd with a copy of the request, or -1 with errno set.
int supervisor_write_request(const struct spawn_request *request) WARN_UNUSED;
// Returns the request in that file, or NULL with errno set. It lies in `memory`, which the caller wipes and
// frees.
struct spawn_request *supervisor_read_request(int file, struct buffer *memory) WARN_UNUSED;

// Sends a command without blocking. `files` is NULL except for START. Returns false and sets errno on
// failure.
bool supervisor_send(int socket, enum supervisor_command command, const int *files);
// Waits for a command, and returns 0 if the runner has closed the socket. The caller closes the files of a
// START.
int supervisor_receive(int socket, int ret_files[SUPERVISOR_FILE_COUNT]) WARN_UNUSED;

#endif
