// vote_recovery.h - makes a voter safe after its disk was restored from a backup (rule 9).
//
// A restore cannot be detected reliably, so every start counts as one. The lost votes are all dated before
// the start, and the voter abstains on those dates. After BALLOT_VALID_MS no runner accepts a lost vote any
// more. If one was part of a majority, another voter has the same vote, so the voter ends its abstention by
// copying the votes of all others.
#ifndef NODE_CORE_JOBS_VOTING_VOTE_RECOVERY_H
#define NODE_CORE_JOBS_VOTING_VOTE_RECOVERY_H

#include "crdt/voter_list.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/voting/vote_store.h"

struct net;

enum {
    // A voter accepts dates this far ahead of its clock, so that a small skew costs no second round
    VOTE_RECOVERY_AHEAD_MS = 250,
    VOTE_RECOVERY_WAIT_MS = BALLOT_VALID_MS + 1000, // allows for clocks that run at different speeds
};

struct vote_recovery_source { // another voter
    struct vote_cursor cursor;
    uint64_t number;   // of the open request, or 0
    uint64_t asked_ms; // monotonic time at which it was last sent
    bool is_late, is_copied;
};

struct vote_recovery {
    struct net *net;
    struct vote_store *store;
    const struct voter_list *list;
    uint64_t started_ns;  // time since boot at which this process started
    int64_t doubt_ms;     // latest date of a vote from before the start; 0 until the clock is trusted
    int64_t until_ms;     // the copy covers the dates up to this one
    struct timeout timer; // for the next requests
    struct vote_recovery_source sources[LIMIT_VOTER_COUNT_MAX];
};

void vote_recovery_restart(struct vote_recovery *recovery);    // call when the list changes
void vote_recovery_note_clock(struct vote_recovery *recovery); // call while the clock is trusted
void vote_recovery_on_page(struct vote_recovery *recovery, const struct node_id *from,
                           const struct vote_page *page);
bool vote_recovery_is_done(const struct vote_recovery *recovery);
uint32_t vote_recovery_awaited(const struct vote_recovery *recovery); // as in struct member_voter

#endif
