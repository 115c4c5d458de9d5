// checkup.h - one visit of `doctor`: the talk with the agent, its time, and what all checks share.
//
// A question about history goes to the whole fleet and waits for nodes that hang. So jobs are looked at one
// by one only while there is time, and an agent that stays silent once is asked nothing more.
#ifndef NODE_CLI_DOCTOR_CHECKUP_H
#define NODE_CLI_DOCTOR_CHECKUP_H

#include "node/cli/agent/client.h"
#include "node/cli/doctor/report.h"
#include "node/cli/job/zone_file.h"
#include "node/core/api/problems.h"

enum {
    CHECKUP_PATIENCE_MS = 20000, // then no further job is begun
    CHECKUP_SILENCE_MS = 10000,  // of the agent, which itself waits two seconds for others
    CHECKUP_NAMED_MAX = 3,       // nodes with one kind of trouble; the others are counted
};

struct checkup {
    struct client client;
    struct report report;
    const char *job;       // "namespace/name" of the one that was asked about; NULL: all
    struct zone_file zone; // in which times are shown: this machine's
    int64_t since_ms, now_ms;
    uint64_t until_ms;                                   // by clock_now_ms()
    bool is_mute;                                        // the agent has let CHECKUP_SILENCE_MS pass
    struct arena arena;                                  // texts that are kept until the end
    const char *fleet;                                   // its name
    struct control_problem problems[PROBLEMS_COUNT_MAX]; // the findings of `status`
    size_t problem_count;
    struct control_member *members; // owned; of what they point to name, address and version are kept
    size_t member_count, member_capacity;
    const char **unreachable; // owned; names of the nodes that could not be asked
    size_t unreachable_count, unreachable_capacity;
};

// Begins the time, and connects. False: nobody listens at `directory`.
bool checkup_open(struct checkup *checkup, const char *directory);
void checkup_close(struct checkup *checkup);

// As client_send and client_next, but nothing is sent to a mute agent, and who could not be asked is noted.
void checkup_send(struct checkup *checkup, const struct control_request *request);
bool checkup_next(struct checkup *checkup, enum control_reply_kind kind, struct control_reply *ret_reply);
bool checkup_has_time(const struct checkup *checkup);

void checkup_ask_members(struct checkup *checkup);
bool checkup_is_away(const struct checkup *checkup, const char *node); // dead, left, or no member any more
void checkup_tell_unreachable(struct checkup *checkup);                // in the report

const char *checkup_keep(struct checkup *checkup, const char *text);
struct reason_text checkup_text(const struct checkup *checkup,
                                const char *reason);                          // renders it in local time
struct print_text checkup_time(const struct checkup *checkup, int64_t at_ms); // "Sun 02:30"

#endif
