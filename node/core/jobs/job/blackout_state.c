#include "node/core/jobs/job/blackout_state.h"

#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/record/definition.h"

struct reason blackout_explain(const struct job *job, int64_t at_ms)
{
    int64_t end_ms = 0, later_ms;
    const struct due *due = NULL;
    for (size_t i = 0; i < job->trigger_count && !end_ms; i++)
        if ((due = job->triggers[i].compiled))
            end_ms = due_blackout_end_ms(due, at_ms);
    if (!end_ms)
        return (struct reason){0};
    bool is_longer = due_is_blacked_out(due, end_ms, &later_ms); // true if the lookup ran out of budget
    return reason_make(is_longer ? REASON_BLACKOUT_UNTIL_AT_LEAST : REASON_BLACKOUT_UNTIL, end_ms);
}

const char *blackout_reason(const struct job *job, uint16_t trigger, int64_t at_ms)
{
    const struct due *blackout = trigger < job->trigger_count ? job->triggers[trigger].blackout : NULL;
    return blackout ? due_limit(blackout, at_ms) : NULL;
}

const char *blackout_reason_in(struct self *self, const struct definition *definition, int64_t at_ms)
{
    const struct zone *zone =
        due_needs_zone(definition) ? zones_find(self, definition->zone, &(const char *){0}) : zone_utc();
    struct due *limits;
    if (!zone || due_open_limits(definition, zone, &limits, &(struct trigger_error){0}))
        return NULL;
    self->effort.calendar_steps += due_compile_steps(definition);
    const char *reason = due_limit(limits, at_ms);
    due_free(limits);
    return reason;
}

int64_t blackout_event_end_ms(const struct trigger_state *state, int64_t at_ms)
{
    return state->blackout ? due_blackout_end_ms(state->blackout, at_ms) : 0;
}
