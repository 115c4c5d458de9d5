// vote_round.h - an executor's collection of the votes on one ballot (rule 9).
//
// A pre-vote comes first, because a vote cannot be taken back: votes are requested only once a majority has
// said that it would grant them. Each phase ends with the first majority, so a dead voter causes no delay.
// Source of the pre-vote: Ongaro, "Consensus: Bridging Theory and Practice" (2014), section 9.6.
#ifndef NODE_CORE_JOBS_VOTING_VOTE_ROUND_H
#define NODE_CORE_JOBS_VOTING_VOTE_ROUND_H

#include "node/core/jobs/voting/voter.h"
#include "proto/reason/reason.h"

enum {
    VOTE_ROUND_PROMPT_MS = 100, // a pre-vote that takes longer may lack its majority
    VOTE_ROUND_RESEND_MS = 1000,
    VOTE_ROUND_PRE_VOTE_MS = 5000, // longest wait for the answers in each phase
    VOTE_ROUND_VOTE_MS = 20000,
};

enum vote_round_state { VOTE_ROUND_OPEN, VOTE_ROUND_WON, VOTE_ROUND_FAILED };

struct vote_round {
    enum vote_round_state state;
    struct vote_request request;
    struct voter_list list;
    enum vote_answer answers[LIMIT_VOTER_COUNT_MAX]; // in the current phase, by position in the list
    struct ballot_votes votes;
    struct ballot_value taken;              // from the latest VOTE_TAKEN
    uint64_t begun_ms, resend_ms, until_ms; // monotonic
};

// Starts the pre-vote, which fails after `within_ms`. Release the round with free().
struct vote_round *vote_round_new(struct voter *voter, const struct vote_request *request,
                                  uint64_t within_ms);
// Notes a reply. Returns false if it belongs to another round.
bool vote_round_on_reply(struct vote_round *round, const struct voter *voter, const struct node_id *from,
                         const struct vote_reply *reply);
// Sends what is due and updates the state. On winning, passes the votes to the runner.
void vote_round_advance(struct vote_round *round, struct voter *voter);
bool vote_round_has_majority(const struct vote_round *round); // in its current phase
bool vote_round_lacks_voters(const struct vote_round *round); // true unless a majority has answered
// Returns the outcome of a round that has ended: REASON_VOTED, _VOTES_TAKEN, _VOTES_TOO_OLD,
// _NO_MAJORITY or _NO_VOTERS.
struct reason vote_round_explain(const struct vote_round *round, const struct voter *voter);

#endif
