#include "node/core/jobs/job/schedule_cursor.h"

#include "node/calendar/time_zone_tzif.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/base.h"
#include "proto/base/limits.h"

#define MODULE schedule_cursor

void cursor_advance(struct trigger_state *state, int64_t to_ms)
{
    assert(to_ms >= state->cursor.decided_ms);
    OWN(state, cursor).decided_ms = to_ms;
}

void cursor_merge(struct trigger_state *state, int64_t to_ms)
{
    cursor_advance(state, MAX_OF(state->cursor.decided_ms, to_ms));
}

void cursor_reset(struct trigger_state *state, int64_t to_ms)
{
    OWN(state, cursor).decided_ms = to_ms;
}

void cursor_note_claim(struct trigger_state *state, int64_t due_ms, int64_t local_ms)
{
    const int64_t offset_max_ms = ZONE_OFFSET_S_MAX * 1000LL;
    if (local_ms <= state->cursor.local_ms || due_ms <= 0 || due_ms > LIMIT_WALL_MS_MAX ||
        local_ms > due_ms + offset_max_ms || local_ms < due_ms - offset_max_ms)
        return;
    OWN(state, cursor).claimed_ms = due_ms;
    OWN(state, cursor).local_ms = local_ms;
    OWN(state, cursor).is_rewound = false;
    OWN(state, cursor).is_claim_unwritten = true;
}

void cursor_rewind(struct trigger_state *state, int64_t to_ms)
{
    assert(to_ms < state->cursor.decided_ms && !state->cursor.is_rewound);
    OWN(state, cursor).decided_ms = to_ms;
    OWN(state, cursor).is_rewound = true;
}

void cursor_mark_written(struct trigger_state *state)
{
    OWN(state, cursor).written_ms = state->cursor.decided_ms;
    OWN(state, cursor).is_claim_unwritten &= state->cursor.claimed_ms > state->cursor.decided_ms;
}

void cursor_mark_loaded(struct trigger_state *state)
{
    OWN(state, cursor).loaded_ms = state->cursor.decided_ms;
}

void cursor_note_loaded_skip(struct trigger_state *state, int64_t start_ms)
{
    OWN(state, cursor).first_skip_ms =
        state->cursor.first_skip_ms ? MIN_OF(state->cursor.first_skip_ms, start_ms) : start_ms;
}
