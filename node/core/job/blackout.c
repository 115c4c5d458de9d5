#include "node/core/job/blackout.h"

#include "node/core/calendar/due.h"
#include "node/core/calendar/instant.h"
#include "node/core/calendar/trigger_error.h"
#include "node/core/job/jobs.h"
#include "proto/definition.h"

#include <stdio.h>
#include <stdlib.h>

enum { JOINED_MAX = 1000 }; // blackouts that run into each other, looked at at once

int64_t blackout_end_ms(const struct due *due, int64_t at_ms)
{
    int64_t end_ms = 0;
    for (int i = 0; i < JOINED_MAX && due_is_blacked_out(due, end_ms ? end_ms : at_ms, &end_ms); i++)
        ;
    return end_ms;
}

void blackout_tell(const struct job *job, int64_t at_ms, char out[BLACKOUT_TEXT_ROOM])
{
    char until[INSTANT_TEXT_SIZE];
    int64_t end_ms = 0, later_ms;
    const struct due *due = NULL;
    for (size_t i = 0; i < job->trigger_count && !end_ms; i++)
        if ((due = job->triggers[i].compiled))
            end_ms = blackout_end_ms(due, at_ms);
    instant_print(end_ms, until);
    out[0] = 0;
    if (end_ms) // it may run into more than are looked at
        snprintf(out, BLACKOUT_TEXT_ROOM, "blackout until %s%s",
                 due_is_blacked_out(due, end_ms, &later_ms) ? "at least " : "", until);
}

int blackout_open(const struct definition *definition, const struct zone *zone, struct blackout **ret,
                  struct trigger_error *ret_error)
{
    struct due *limits;
    int outcome = due_open_limits(definition, zone, &limits, ret_error);
    if (outcome)
        return outcome;
    *ret = base_alloc(1, sizeof **ret);
    (*ret)->limits = limits;
    return 0;
}

void blackout_free(struct blackout *barred)
{
    if (!barred)
        return;
    due_free(barred->limits);
    free(barred);
}

const char *blackout_reason(const struct job *job, uint16_t trigger, int64_t at_ms)
{
    const struct blackout *barred = trigger < job->trigger_count ? job->triggers[trigger].barred : NULL;
    return barred ? due_limit(barred->limits, at_ms) : NULL;
}

int64_t blackout_slot_end_ms(const struct trigger_state *slot, int64_t at_ms)
{
    return slot->barred ? blackout_end_ms(slot->barred->limits, at_ms) : 0;
}
