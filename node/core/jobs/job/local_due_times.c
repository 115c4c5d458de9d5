#include "node/core/jobs/job/local_due_times.h"

#include "node/calendar/due_times.h"
#include "node/core/jobs/job/jobs.h"

static bool is_scheduled(const struct job *job, const struct attempts_key *key)
{
    return job->spec.zone_tag && key->trigger < job->trigger_count && run_kind_of_key(key) == RUN_CALENDAR &&
           jobs_find_trigger(job, key->schedule_version, key->trigger);
}

// Returns the calendar trigger that the occurrence is a due time of, or NULL.
static const struct trigger *find_trigger(const struct job *job, const struct attempts_key *key)
{
    const struct due *due = is_scheduled(job, key) ? job->triggers[key->trigger].compiled : NULL;
    return due ? due_trigger(due) : NULL;
}

static int64_t claimed_local_ms(const struct job *job, const struct attempts_key *key)
{
    const struct attempts_key parent = attempts_parent_of(key);
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    if ((!due || !due->local_ms) && jobs_is_task(job, &key->target))
        due = attempts_find(&job->attempts, &parent);
    return due ? due->local_ms : 0;
}

int64_t local_due_time_ms(const struct job *job, const struct attempts_key *key)
{
    const struct trigger *trigger = find_trigger(job, key);
    int64_t local_ms = claimed_local_ms(job, key);
    return local_ms || !trigger ? local_ms : MAX_OF(trigger_local_ms(trigger, key->due_ms), 0);
}

int64_t local_due_shift_ms(const struct job *job, const struct attempts_key *key)
{
    const struct trigger *trigger = find_trigger(job, key);
    return trigger ? trigger_shift_ms(trigger, key->due_ms, claimed_local_ms(job, key)) +
                         trigger_advance_ms(trigger)
                   : 0;
}

int64_t local_due_claim_shift_ms(const struct job *job, const struct ledger_claim *claim)
{
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const struct trigger *trigger = find_trigger(job, &key);
    return trigger ? trigger_shift_ms(trigger, key.due_ms, claim->local_ms) : 0;
}

void local_due_note(struct trigger_state *state, int64_t due_ms, int64_t local_ms)
{
    cursor_note_claim(state, due_ms, local_ms);
    if (state->compiled && state->cursor.local_ms)
        due_set_claimed(state->compiled, state->cursor.claimed_ms, state->cursor.local_ms);
}

void local_due_note_claim(struct job *job, const struct ledger_claim *claim)
{
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    if (claim->local_ms && is_scheduled(job, &key))
        local_due_note(&job->triggers[key.trigger], key.due_ms, claim->local_ms);
}

int64_t local_due_repeated_ms(const struct trigger_state *state)
{
    int64_t shift_ms = state->compiled ? due_claimed_shift_ms(state->compiled) : 0;
    bool follows = shift_ms > 0 && state->cursor.decided_ms >= state->cursor.claimed_ms;
    return follows ? state->cursor.claimed_ms + shift_ms : 0;
}

void local_due_rewind(struct trigger_state *state)
{
    const struct cursor *cursor = &state->cursor;
    int64_t shift_ms = state->compiled ? due_claimed_shift_ms(state->compiled) : 0, due_ms;
    if (shift_ms >= 0 || cursor->is_rewound || cursor->decided_ms != cursor->claimed_ms)
        return;
    // If the claimed instant is due by our rules too, earlier ones may be as well, and their ids are taken.
    if (!due_is(state->compiled, cursor->claimed_ms) &&
        due_next(state->compiled, cursor->claimed_ms + shift_ms, &due_ms) && due_ms < cursor->claimed_ms)
        cursor_rewind(state, cursor->claimed_ms + shift_ms);
}
