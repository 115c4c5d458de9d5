// planted_votes.c - the planted bugs of voters, executors and the runner's check of votes.
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/voting/voter.h"
#include "node/runner/trust/ballot_box.h"
#include "tests/sim/random/planted_bugs.h"

WRAP(void, voter_tick, struct voter *voter);

void __wrap_voter_tick(struct voter *voter)
{
    const uint64_t settled = voter->self->settled_ticket;
    if (plants_is_chosen(VOTES_ARE_NOT_SYNCED))
        voter->self->settled_ticket = voter->self->outbox.ticket;
    __real_voter_tick(voter);
    voter->self->settled_ticket = settled;
}

WRAP(bool, vote_recovery_is_done, const struct vote_recovery *recovery);

bool __wrap_vote_recovery_is_done(const struct vote_recovery *recovery)
{
    return plants_is_chosen(VOTERS_NEVER_ABSTAIN) || __real_vote_recovery_is_done(recovery);
}

WRAP(bool, seals_find_floor, struct seals *seals, const struct authority_log *log, int64_t *ret_floor_ms);

bool __wrap_seals_find_floor(struct seals *seals, const struct authority_log *log, int64_t *ret_floor_ms)
{
    if (!plants_is_chosen(LISTS_ARE_NOT_SEALED))
        return __real_seals_find_floor(seals, log, ret_floor_ms);
    *ret_floor_ms = 0;
    return true;
}

WRAP(struct vote_store_job *, vote_store_get, struct vote_store *store, const struct hash *id);

struct vote_store_job *__wrap_vote_store_get(struct vote_store *store, const struct hash *id)
{
    struct vote_store_job *job = __real_vote_store_get(store, id);
    if (plants_is_chosen(MARKS_ARE_IGNORED))
        job->mark_ms = 0;
    if (plants_is_chosen(VOTES_ARE_FORGOTTEN)) {
        store->count -= job->count;
        job->count = 0;
    }
    return job;
}

WRAP(void, vote_store_load, struct vote_store *store, const char *key, struct bytes value);

void __wrap_vote_store_load(struct vote_store *store, const char *key, struct bytes value)
{
    if (!plants_is_chosen(VOTES_ARE_NOT_LOADED))
        __real_vote_store_load(store, key, value);
}

static bool is_in_runner;

WRAP(void, ballot_box_add_votes, struct ballot_box *box, const struct authority_log *log,
     struct bytes payload);

void __wrap_ballot_box_add_votes(struct ballot_box *box, const struct authority_log *log,
                                 struct bytes payload)
{
    is_in_runner = true;
    __real_ballot_box_add_votes(box, log, payload);
    is_in_runner = false;
}

WRAP(size_t, voter_list_majority, const struct voter_list *list);

size_t __wrap_voter_list_majority(const struct voter_list *list)
{
    if (plants_is_chosen(ALL_VOTES_ARE_NEEDED) && list->count)
        return list->count;
    return __real_voter_list_majority(list) - (is_in_runner && plants_is_chosen(MINORITIES_SUFFICE));
}
