#include "node/core/jobs/voting/vote_round.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/membership/voter_view.h"
#include "node/core/fleet/state/self.h"

static bool is_reachable(const struct voter *voter, const struct node_id *node)
{
    return node_id_equal(node, &voter->self->id) ||
           (!fleet_is_offline(voter->fleet, node) && !fleet_is_worker(voter->fleet, node));
}

static size_t count_of(const struct vote_round *round, enum vote_answer answer)
{
    size_t count = 0;
    for (size_t i = 0; i < round->list.count; i++)
        count += round->answers[i] == answer;
    return count;
}

static size_t count_in_favour(const struct vote_round *round)
{
    return count_of(round, round->request.is_pre_vote ? VOTE_WILLING : VOTE_GRANTED);
}

bool vote_round_has_majority(const struct vote_round *round)
{
    return count_in_favour(round) >= voter_list_majority(&round->list);
}

static void ask(struct vote_round *round, struct voter *voter)
{
    round->resend_ms = voter->self->now_ms + VOTE_ROUND_RESEND_MS;
    for (size_t i = 0; i < round->list.count; i++)
        if ((round->answers[i] == VOTE_NO_ANSWER || round->answers[i] == VOTE_ABSTAINED) &&
            is_reachable(voter, &round->list.nodes[i]))
            voter_ask(voter, &round->list.nodes[i], &round->request);
}

struct vote_round *vote_round_new(struct voter *voter, const struct vote_request *request, uint64_t within_ms)
{
    struct vote_round *round = base_alloc(1, sizeof *round);
    *round = (struct vote_round){.request = *request,
                                 .list = voter_list_current(&voter->self->authority),
                                 .begun_ms = voter->self->now_ms,
                                 .until_ms = voter->self->now_ms +
                                             MIN_OF(within_ms, (uint64_t)VOTE_ROUND_PRE_VOTE_MS)};
    round->request.is_pre_vote = true;
    memcpy(round->votes.challenge, request->ballot.challenge, sizeof round->votes.challenge);
    ask(round, voter);
    return round;
}

// Verifies the vote, so that one faulty voter cannot make the runner refuse a majority.
static bool add_vote(struct vote_round *round, const struct self *self, const struct node_id *from,
                     const struct signature *signature)
{
    const struct directory_node *node = directory_find(&self->directory, from);
    if (!node || node->is_revoked)
        return false;
    const struct ballot_vote vote = {node->key, *signature};
    if (!node_id_equal(from, &self->id) && !ballot_verify(&round->request.ballot, &self->fleet, &vote))
        return false;
    round->votes.items[round->votes.count++] = vote;
    return true;
}

bool vote_round_on_reply(struct vote_round *round, const struct voter *voter, const struct node_id *from,
                         const struct vote_reply *reply)
{
    const int at = voter_list_find(&round->list, from);
    if (at < 0 || memcmp(reply->challenge, round->votes.challenge, sizeof reply->challenge) != 0)
        return false;
    const bool is_of_other_phase =
        reply->answer == (round->request.is_pre_vote ? VOTE_GRANTED : VOTE_WILLING);
    if (round->state != VOTE_ROUND_OPEN || round->answers[at] == VOTE_GRANTED || is_of_other_phase ||
        (reply->answer == VOTE_GRANTED && !add_vote(round, voter->self, from, &reply->signature)))
        return true;
    round->answers[at] = reply->answer;
    if (reply->answer == VOTE_TAKEN)
        round->taken = reply->taken;
    return true;
}

static bool awaits_answer(const struct vote_round *round, const struct voter *voter)
{
    for (size_t i = 0; i < round->list.count; i++)
        if (round->answers[i] == VOTE_NO_ANSWER && is_reachable(voter, &round->list.nodes[i]))
            return true;
    return false;
}

static void send_votes(struct vote_round *round, struct self *self)
{
    CLEANUP(buffer_deinit) struct buffer payload = {0};
    struct wire wire = wire_writing(&payload);
    ballot_wire_votes(&wire, &round->votes);
    outbox_frame(&self->outbox, &(struct frame){.kind = FRAME_VOTES, .data = buffer_view(&payload)});
}

void vote_round_advance(struct vote_round *round, struct voter *voter)
{
    const uint64_t now_ms = voter->self->now_ms;
    const bool has_majority = vote_round_has_majority(round);
    if (round->state != VOTE_ROUND_OPEN)
        return;
    if (has_majority && round->request.is_pre_vote) {
        round->request.is_pre_vote = false;
        round->until_ms = now_ms + VOTE_ROUND_VOTE_MS;
        memset(round->answers, 0, sizeof round->answers);
        ask(round, voter);
    } else if (has_majority) {
        round->state = VOTE_ROUND_WON;
        send_votes(round, voter->self);
    } else if (now_ms >= round->until_ms || !awaits_answer(round, voter)) {
        round->state = VOTE_ROUND_FAILED;
    } else if (now_ms >= round->resend_ms) {
        ask(round, voter);
    }
}

bool vote_round_lacks_voters(const struct vote_round *round)
{
    return round->list.count - count_of(round, VOTE_NO_ANSWER) < voter_list_majority(&round->list);
}

// Lists the voters whose answer is in the bit set `answers`.
static struct reason_text names_of(const struct vote_round *round, const struct voter *voter,
                                   unsigned answers)
{
    const char *names[LIMIT_VOTER_COUNT_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < round->list.count; i++)
        if (answers >> round->answers[i] & 1)
            names[count++] = fleet_node_name(voter->fleet, &round->list.nodes[i]);
    return voter_view_join(names, count);
}

struct reason vote_round_explain(const struct vote_round *round, const struct voter *voter)
{
    const struct ballot_value *value = &round->request.ballot.value, *taken = &round->taken;
    const char *holder = fleet_node_name(voter->fleet, &taken->node);
    const size_t majority = voter_list_majority(&round->list);
    if (!round->list.count)
        return reason_make(REASON_NO_VOTERS);
    if (round->state == VOTE_ROUND_WON)
        return reason_make(REASON_VOTED, names_of(round, voter, 1U << VOTE_GRANTED).text,
                           ballot_fence(value));
    if (count_of(round, VOTE_TAKEN))
        return reason_make(REASON_VOTES_TAKEN, names_of(round, voter, 1U << VOTE_TAKEN).text, holder,
                           ballot_fence(taken), value->attempt);
    if (count_of(round, VOTE_TOO_OLD) >= majority)
        return reason_make(REASON_VOTES_TOO_OLD, names_of(round, voter, 1U << VOTE_TOO_OLD).text);
    return reason_make(REASON_NO_MAJORITY, count_in_favour(round), majority,
                       names_of(round, voter, 1U << VOTE_NO_ANSWER).text,
                       names_of(round, voter, 1U << VOTE_ABSTAINED | 1U << VOTE_TOO_OLD).text,
                       value->attempt);
}
