// doctor_context.h - state shared by all checks of one `doctor` run: the agent connection, the deadline and the
// report.
//
// A history query goes to the whole fleet and can block on unresponsive nodes. Jobs are therefore examined
// one by one only until the deadline, and after one timeout the agent gets no further requests.
#ifndef NODE_CLI_DOCTOR_DOCTOR_CONTEXT_H
#define NODE_CLI_DOCTOR_DOCTOR_CONTEXT_H

#include "node/cli/client/client.h"
#include "node/cli/doctor/report.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/core/api/problems.h"

enum {
    CHECKUP_BUDGET_MS = 20000,  // no further job is examined after this time
    CHECKUP_TIMEOUT_MS = 10000, // reply timeout; the agent itself waits 2 s for other nodes
    CHECKUP_NAMED_MAX = 3,      // nodes named per kind of problem; the rest are only counted
};

struct checkup {
    struct client client;
    struct report report;
    const char *job;       // "namespace/name" of the job to examine, or NULL for all jobs
    struct zone_file zone; // this machine's time zone, used to display times
    int64_t since_ms, now_ms;
    uint64_t until_ms;  // deadline on clock_now_ms()
    bool timed_out;     // true once the agent has failed to reply within CHECKUP_TIMEOUT_MS
    struct arena arena; // holds strings until checkup_close()
    const char *fleet;  // name of the fleet
    struct control_problem problems[PROBLEMS_COUNT_MAX]; // the findings of `status`
    size_t problem_count;
    struct control_member *members; // owned; the only valid pointers in each are name, address and version
    size_t member_count, member_capacity;
    const char **unreachable; // owned; names of the nodes that did not reply
    size_t unreachable_count, unreachable_capacity;
};

// Sets the deadline and connects to the agent. Returns false if no agent listens in `directory`.
bool checkup_open(struct checkup *checkup, const char *directory);
void checkup_close(struct checkup *checkup);

// Like client_send() and client_next(), but they do nothing once the agent has timed out, and they record
// unreachable nodes.
void checkup_send(struct checkup *checkup, const struct control_request *request);
bool checkup_next(struct checkup *checkup, enum control_reply_kind kind, struct control_reply *ret_reply);
bool checkup_has_time(const struct checkup *checkup);

void checkup_fetch_members(struct checkup *checkup);
// Returns true if the node is dead, has left or is not in the fleet.
bool checkup_is_offline(const struct checkup *checkup, const char *node);
void checkup_add_unreachable(struct checkup *checkup); // Adds the list of unreachable nodes to the report.

const char *checkup_copy(struct checkup *checkup, const char *text);
struct reason_text checkup_text(const struct checkup *checkup,
                                const char *reason); // Formats a packed reason, with times in the local zone.
// Formats a local time, like "Sun 02:30".
struct print_text checkup_time(const struct checkup *checkup, int64_t at_ms);

#endif
