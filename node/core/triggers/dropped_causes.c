#include "node/core/triggers/dropped_causes.h"

#include "node/core/effect.h"
#include "node/core/job/event_log.h"
#include "node/core/job/jobs.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

int64_t dropped_until_ms(const struct trigger_state *state)
{
    return MAX_OF(state->drops.range.last_ms, state->cursor.decided_ms);
}

bool dropped_is_unwritten(const struct trigger_state *state)
{
    return state->drops.range.count && state->drops.range.last_ms > state->cursor.decided_ms;
}

static void write_skip(struct schedule *schedule, struct job *job, const struct attempts_key key,
                       int64_t last_ms, const struct ledger_skip *skip)
{
    // A skip record needs a millisecond for each item that it counts
    schedule_write_skip(schedule, job, &key, MAX_OF(last_ms, key.due_ms + (int64_t)skip->count - 1), skip);
}

static void write_range(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct trigger_state *state = &job->triggers[trigger];
    // While events also wait for the rate limit, either can be the cause, and `missed` is the safer outcome
    const bool is_throttled = state->drops.throttle_ms && !state->warning;
    const struct reason reason = is_throttled ? reason_make(REASON_EVENT_THROTTLED, state->drops.throttle_ms)
                                              : reason_make(REASON_RATE_EXPIRED, state->drops.rate);
    const struct ledger_skip skip = {.status = is_throttled ? LEDGER_SKIPPED : LEDGER_MISSED,
                                     .reason = reason.packed};
    schedule_write_range(schedule, job, state, &state->drops.range, &skip);
    state->drops.reported_ms = schedule->self->now_ms;
}

void dropped_add(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms)
{
    struct trigger_state *state = &job->triggers[trigger];
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const uint64_t throttle_ms = definition->triggers[trigger].throttle_ms;
    const uint32_t rate = definition_rate(definition, &definition->triggers[trigger]);
    const int64_t gap_ms = (int64_t)MAX_OF(throttle_ms, (uint64_t)DROPPED_REWRITE_MS);
    if (at_ms < evidence_cause_horizon_ms(schedule->jobs, job))
        return;
    if (!state->drops.range.count || at_ms - state->drops.range.last_ms > gap_ms ||
        at_ms - state->drops.range.first_ms > DROPPED_RANGE_MS) {
        if (dropped_is_unwritten(state))
            write_range(schedule, job, trigger);
        // `reported_ms` becomes 0, so that the record of the new range is written immediately
        state->drops = (struct trigger_drops){.range.first_ms = at_ms};
    }
    state->drops.range.count++;
    state->drops.range.last_ms = at_ms;
    state->drops.throttle_ms = throttle_ms;
    state->drops.rate = rate;
}

void dropped_take_waiting(struct trigger_state *state, struct trigger_waiting *ret)
{
    *ret = state->waiting;
    state->waiting = (struct trigger_waiting){0};
}

void dropped_clear_waiting(struct trigger_state *state)
{
    free(state->waiting.items);
    state->waiting = (struct trigger_waiting){0};
}

static int compare_with_cause(const void *element, const void *cause)
{
    return memcmp(&((const struct trigger_waiting_cause *)element)->cause, cause, sizeof(struct hash));
}

bool dropped_is_listed(const struct trigger_waiting *waiting, const struct hash *cause)
{
    size_t at;
    return sorted_find(SORTED(waiting->items, waiting->count, compare_with_cause), cause, &at);
}

void dropped_add_waiting(struct trigger_state *state, const struct hash *cause, int64_t at_ms)
{
    struct trigger_waiting *waiting = &state->waiting;
    size_t at;
    if (!sorted_find(SORTED(waiting->items, waiting->count, compare_with_cause), cause, &at))
        *SORTED_INSERT(waiting->items, waiting->count, waiting->capacity, at) =
            (struct trigger_waiting_cause){*cause, at_ms};
}

struct ledger_skip dropped_end_outcome(bool is_deleted, bool is_paused)
{
    if (is_deleted)
        return (struct ledger_skip){.status = LEDGER_CANCELLED, .reason = REASON_CONST(JOB_DELETED)};
    return (struct ledger_skip){.status = is_paused ? LEDGER_SKIPPED : LEDGER_MISSED,
                                .reason = REASON_CONST(TRIGGERS_EDITED)};
}

void dropped_end_schedule(struct schedule *schedule, struct job *job, bool is_deleted)
{
    struct ledger_skip skip = dropped_end_outcome(is_deleted, job->spec.is_paused);
    for (uint16_t i = 0; i < job->trigger_count && job->ownership.role == OWNER_STATE_OWNER; i++) {
        struct trigger_state *state = &job->triggers[i];
        int64_t first_ms = INT64_MAX, last_ms = 0;
        if (dropped_is_unwritten(state))
            write_range(schedule, job, i);
        for (size_t k = 0; k < state->waiting.count; k++) {
            first_ms = MIN_OF(first_ms, state->waiting.items[k].at_ms);
            last_ms = MAX_OF(last_ms, state->waiting.items[k].at_ms);
        }
        skip.count = state->waiting.count;
        if (skip.count)
            write_skip(schedule, job, schedule_key(schedule, job, state, first_ms), last_ms, &skip);
        dropped_clear_waiting(state);
    }
}

void dropped_flush(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct trigger_state *state = &job->triggers[trigger];
    if (dropped_is_unwritten(state) &&
        (!state->drops.reported_ms ||
         schedule->self->now_ms - state->drops.reported_ms >= DROPPED_REWRITE_MS))
        write_range(schedule, job, trigger);
}

void dropped_report_waiting(struct schedule *schedule, struct job *job, uint16_t trigger, const char *reason)
{
    if (!jobs_set_warning(&job->triggers[trigger], reason))
        return;
    event_log_write(schedule->self, job, NULL, reason[0] ? reason : REASON_CONST(LOG_EVENTS_RESUMED));
    if (reason[0])
        outbox_notice(&schedule->self->outbox, EFFECT_WARNING, "job %s: %s", job->name,
                      reason_text(reason).text);
}

bool dropped_leave_to_owner(const struct schedule *schedule, struct job *job, uint16_t trigger)
{
    if (job->ownership.role == OWNER_STATE_OWNER)
        return false;
    if (!node_id_equal(&job->ownership.promised.node, &schedule->self->id)) {
        job->triggers[trigger].drops = (struct trigger_drops){0};
        dropped_clear_waiting(&job->triggers[trigger]);
        (void)jobs_set_warning(&job->triggers[trigger], "");
    }
    return true;
}
