// doctor_context.h - state shared by all checks of one `doctor` run: the agent connection, the deadline and
// the report.
//
// A history query goes to the whole fleet and can block on unresponsive nodes. Jobs are therefore examined
// one by one only until the deadline, and after one timeout the agent gets no further requests.
#ifndef NODE_CLI_DOCTOR_DOCTOR_CONTEXT_H
#define NODE_CLI_DOCTOR_DOCTOR_CONTEXT_H

#include "node/cli/client/client.h"
#include "node/cli/doctor/report.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/core/requests/api/status_problems.h"

enum {
    DOCTOR_BUDGET_MS = 20000, // total time for `doctor`; after it, no more jobs are examined
    // How long to wait for the agent's reply; the agent itself waits 2 s for other nodes
    DOCTOR_TIMEOUT_MS = 10000,
    DOCTOR_NAMED_MAX = 3, // at most this many nodes are listed by name for each kind of problem
};

struct doctor_context {
    struct client client;
    struct report report;
    const char *job;       // "namespace/name" of the job to examine, or NULL for all jobs
    struct zone_file zone; // this machine's time zone, used to display times
    int64_t since_ms, now_ms;
    uint64_t until_ms;  // deadline on clock_now_ms()
    bool timed_out;     // true once the agent has failed to reply within DOCTOR_TIMEOUT_MS
    int extra_wait_ms;  // added to DOCTOR_TIMEOUT_MS for the current request
    struct arena arena; // holds strings until doctor_close()
    const char *fleet;  // name of the fleet
    struct control_problem problems[PROBLEMS_COUNT_MAX]; // the problems that `katydid status` reports
    size_t problem_count;
    // Owned array of the fleet's nodes; of their strings, only name, address and version are valid
    struct control_member *members;
    size_t member_count, member_capacity;
    const char **unreachable; // owned; names of the nodes that did not reply
    size_t unreachable_count, unreachable_capacity;
};

// Sets the deadline and connects to the agent. Returns false if no agent listens in `directory`.
bool doctor_open(struct doctor_context *doctor, const char *directory);
void doctor_close(struct doctor_context *doctor);

// Like client_send() and client_next(), but they do nothing once the agent has timed out, and they record
// unreachable nodes and failed queries.
void doctor_send(struct doctor_context *doctor, const struct control_request *request);
bool doctor_next(struct doctor_context *doctor, enum control_reply_kind kind,
                 struct control_reply *ret_reply);
bool doctor_has_time(const struct doctor_context *doctor);

void doctor_fetch_members(struct doctor_context *doctor);
// Returns true if the node is dead, has left or is not in the fleet.
bool doctor_is_offline(const struct doctor_context *doctor, const char *node);
// Adds the list of unreachable nodes to the report.
void doctor_add_unreachable(struct doctor_context *doctor);

const char *doctor_copy(struct doctor_context *doctor, const char *text);
// Converts an encoded reason code (proto/reason/reason.h) to English text, with times in the local zone.
struct reason_text doctor_text(const struct doctor_context *doctor, const char *reason);
// Like doctor_text(), but without advice that would only repeat the suggested command.
struct reason_text doctor_problem_text(const struct doctor_context *doctor, const char *reason,
                                       const char *job);
// Formats a local time, like "Sun 02:30".
struct print_text doctor_time(const struct doctor_context *doctor, int64_t at_ms);

#endif
