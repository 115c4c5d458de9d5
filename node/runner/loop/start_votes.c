// start_votes.c - runner rule 6: holds back an authorized start of an at-most-once job until it has a
// majority.
#include <sodium.h>

#include "node/os/clock.h"
#include "node/runner/loop/runner_state.h"

int start_check_votes(struct runner *runner, struct check *check)
{
    if (check->definition.guarantee != DEFINITION_AT_MOST_ONCE || check->is_user_pending)
        return start_check_conditions(runner, check);
    // The conditions held when the challenge was drawn. A second check could waste the votes.
    if (ballot_box_consume(&runner->ballots, &check->ballot, clock_boottime_ns(), &check->receipt))
        return 0;
    if (start_check_conditions(runner, check))
        return CHECK_DENIED;
    CLEANUP(buffer_deinit) struct buffer ballot = {0};
    uint8_t random[2 * BALLOT_RANDOM_SIZE];
    randombytes_buf(random, sizeof random);
    ballot_box_draw(&runner->ballots, &check->ballot, random, clock_boottime_ns(), &ballot);
    child_send(&runner->child,
               &(struct frame){.kind = FRAME_BALLOT, .run = check->run, .data = buffer_view(&ballot)});
    rate_limiter_refund(
        &runner->start_limiter,
        CHECK_START_COST_US); // only the START that has the votes counts towards the rate limit
    check->rule = FRAME_RULE_PENDING;
    return CHECK_DENIED;
}
