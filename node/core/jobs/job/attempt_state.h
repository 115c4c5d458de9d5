// attempt_state.h - the state machine of an attempt on the node that holds it, from its claim to its end.
//
// An attempt is a struct jobs_pending until it leaves the run queue, and a struct run from then on. Both
// carry the same struct attempt_progress. ARCHITECTURE.md lists the transitions, and check.states compares
// the two.
#ifndef NODE_CORE_JOBS_JOB_ATTEMPT_STATE_H
#define NODE_CORE_JOBS_JOB_ATTEMPT_STATE_H

#include <stdint.h>

enum attempt_state {
    ATTEMPT_WAITING,  // for its start time, and for its turn among the job's runs
    ATTEMPT_DEFERRED, // for the owner's next START (scheduler/vote_deferral.h)
    ATTEMPT_QUEUED,   // for a slot, resources or a group's permit
    ATTEMPT_STARTING, // the runner has not answered START, so the command may be executing already
    ATTEMPT_REFUSED,  // the runner has refused the latest START, but not for good
    ATTEMPT_RUNNING,
    ATTEMPT_ENDED, // its result is written once its output has ended
};

// What an attempt lacked when it was last sent back to wait.
enum attempt_hold {
    ATTEMPT_HOLD_NONE,
    ATTEMPT_HOLD_CONDITION, // a start condition is false (scheduler/condition_wait.h)
    ATTEMPT_HOLD_PAYLOAD,   // no reachable node has its payload (scheduler/payload_wait.h)
    ATTEMPT_HOLD_OBSTACLE,  // its node lacks a secret, space, a file or a user (scheduler/obstacle_wait.h)
    ATTEMPT_HOLD_FILES,     // its files are not unpacked yet (scheduler/files_wait.h)
                            // The others are for at-most-once jobs (scheduler/vote_wait.h).
    ATTEMPT_HOLD_CAUSE,     // its event or run request has not arrived
    ATTEMPT_HOLD_VOTES,     // a majority has answered, but has not voted for it
    ATTEMPT_HOLD_VOTERS,    // later runs do not try: too few voters have answered, or it keeps its place
    ATTEMPT_HOLD_RESULT,    // another node has the votes, and its result is awaited
};

struct attempt_progress { // all zero for a new claim
    enum attempt_state state;
    enum attempt_hold hold;
    bool is_delivery;  // its cause is a webhook request or a line, which outlasts any suspension
    int64_t ready_ms;  // earliest Unix time at which it could have started; set once it is held or starting
    int64_t caused_ms; // Unix time of its cause, which orders the job's runs, or 0
    uint64_t held_ms;  // monotonic time since which `hold` has had its value
    // Monotonic time at which its last failed round of votes began, and since which it has had a majority in
    // the pre-vote; each 0 if none
    uint64_t refused_ms, approved_ms;
};

// Changes the state. Asserts that the transition is allowed.
void attempt_move(struct attempt_progress *progress, enum attempt_state to);
// Moves the attempt to ATTEMPT_WAITING and notes what it lacks, if anything. `now_ms` is the monotonic time.
void attempt_hold(struct attempt_progress *progress, enum attempt_hold hold, uint64_t now_ms);
// Returns true from the first START until the runner reports the command's start or end.
bool attempt_is_starting(const struct attempt_progress *progress);
// Returns true if the attempt's last round of votes found no majority for any node.
bool attempt_awaits_votes(const struct attempt_progress *progress);
// Returns true if its last round of votes has failed, whether or not another node has won.
bool attempt_has_failed_round(const struct attempt_progress *progress);

#endif
