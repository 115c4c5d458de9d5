#include "node/core/jobs/queue/discipline_setting.h"

#include "node/calendar/duration.h"

#include <stdio.h>
#include <string.h>

static const struct discipline *const ALL[] = {&fifo_discipline,        &priority_discipline,
                                               &sjf_discipline,         &srtf_discipline,
                                               &round_robin_discipline, &weighted_discipline};

struct discipline_choice discipline_default(void)
{
    return (struct discipline_choice){&priority_discipline, priority_discipline.span_ms};
}

static const struct discipline *find(const char *name, size_t size)
{
    for (size_t i = 0; i < COUNT_OF(ALL); i++)
        if (strlen(ALL[i]->name) == size && memcmp(ALL[i]->name, name, size) == 0)
            return ALL[i];
    return NULL;
}

const char *discipline_parse(const char *text, struct discipline_choice *ret_choice)
{
    const char *colon = strchr(text, ':');
    const struct discipline *discipline = find(text, colon ? (size_t)(colon - text) : strlen(text));
    struct trigger_error error;
    if (!discipline)
        return "unknown discipline; use fifo, priority, sjf, srtf, round-robin or weighted";
    uint64_t span_ms = discipline->span_ms;
    if (colon && !span_ms)
        return "only round-robin (time slice) and priority, sjf and srtf (ageing step) take a duration";
    if (colon && (!duration_parse(colon + 1, &span_ms, &error) || span_ms < DISCIPLINE_SPAN_MS_MIN ||
                  span_ms > DISCIPLINE_SPAN_MS_MAX))
        return "expected a duration from 10ms to 1h after the colon, like 500ms";
    *ret_choice = (struct discipline_choice){discipline, span_ms};
    return NULL;
}

void discipline_print(const struct discipline_choice *choice, char out[DISCIPLINE_TEXT_SIZE])
{
    char span[DURATION_TEXT_SIZE] = "";
    if (choice->span_ms)
        duration_print(choice->span_ms, span);
    snprintf(out, DISCIPLINE_TEXT_SIZE, "%.20s%s%s", choice->discipline->name, span[0] ? ":" : "", span);
}
