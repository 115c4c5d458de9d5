#include "node/core/jobs/job/attempt_state.h"

#include <assert.h>

#define TO(state) (1U << ATTEMPT_##state)

static const unsigned TRANSITIONS[] = {
    [ATTEMPT_WAITING] = TO(WAITING) | TO(DEFERRED) | TO(QUEUED),
    [ATTEMPT_DEFERRED] = TO(WAITING) | TO(QUEUED),
    [ATTEMPT_QUEUED] = TO(WAITING) | TO(STARTING),
    [ATTEMPT_STARTING] = TO(REFUSED) | TO(RUNNING) | TO(ENDED),
    [ATTEMPT_REFUSED] = TO(WAITING) | TO(STARTING) | TO(REFUSED) | TO(RUNNING) | TO(ENDED),
    [ATTEMPT_RUNNING] = TO(ENDED),
    [ATTEMPT_ENDED] = 0,
};

void attempt_move(struct attempt_progress *progress, enum attempt_state to)
{
    assert(TRANSITIONS[progress->state] & 1U << to);
    progress->state = to;
}

void attempt_hold(struct attempt_progress *progress, enum attempt_hold hold, uint64_t now_ms)
{
    attempt_move(progress, ATTEMPT_WAITING);
    if (progress->hold != hold)
        progress->held_ms = now_ms;
    progress->hold = hold;
}

bool attempt_is_starting(const struct attempt_progress *progress)
{
    return progress->state == ATTEMPT_STARTING || progress->state == ATTEMPT_REFUSED;
}

bool attempt_awaits_votes(const struct attempt_progress *progress)
{
    return progress->hold == ATTEMPT_HOLD_VOTES || progress->hold == ATTEMPT_HOLD_VOTERS;
}

bool attempt_has_failed_round(const struct attempt_progress *progress)
{
    return attempt_awaits_votes(progress) || progress->hold == ATTEMPT_HOLD_RESULT;
}
