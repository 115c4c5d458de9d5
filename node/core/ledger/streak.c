#include "node/core/ledger/streak.h"

#include "node/core/calendar/instant.h"
#include "node/core/calendar/trigger_error.h"
#include "node/core/calendar/zone.h"
#include "node/core/ledger/retry.h"
#include "proto/definition.h"
#include "proto/sorted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// It stands in signed records, and is read back from them.
static const char BEGINNING[] = "paused itself after the run of ";

void streak_free(struct streak *streak)
{
    if (streak)
        free(streak->failures);
    free(streak);
}

static void add_failure(struct streak *streak, const struct known_key *key, int64_t at_ms)
{
    for (size_t i = streak->count; i-- > 0;) {
        if (known_key_compare(&streak->failures[i].key, key) != 0)
            continue;
        at_ms = MAX_OF(at_ms, streak->failures[i].at_ms);
        SORTED_REMOVE(streak->failures, streak->count, i);
    }
    size_t at = streak->count;
    while (at > 0 && streak->failures[at - 1].at_ms > at_ms)
        at--;
    struct streak_failure *added = SORTED_INSERT(streak->failures, streak->count, streak->capacity, at);
    *added = (struct streak_failure){*key, at_ms};
    if (streak->count > STREAK_COUNT_MAX)
        SORTED_REMOVE(streak->failures, streak->count, 0);
}

void streak_result(struct streak *streak, const struct ledger_result *result)
{
    const struct known_key key = known_key_of(&result->occurrence, result->occurrence.due_ms);
    int64_t at_ms = ledger_result_started_ms(result, MAX_OF(result->count, 1u) - 1);
    if (result->status == LEDGER_OK)
        streak->cleared_ms = MAX_OF(streak->cleared_ms, at_ms);
    else if (result->status == LEDGER_FAILED || result->status == LEDGER_TIMEOUT)
        add_failure(streak, &key, at_ms ? at_ms : result->ended_ms);
}

bool streak_is_told(const char *text)
{
    return strncmp(text, BEGINNING, strlen(BEGINNING)) == 0;
}

void streak_verdict(struct streak *streak, const struct ledger_verdict *verdict)
{
    char text[INSTANT_TEXT_SIZE];
    struct instant instant;
    struct trigger_error error;
    if (verdict->status != LEDGER_SKIPPED || !streak_is_told(verdict->reason))
        return;
    const char *time = verdict->reason + strlen(BEGINNING);
    snprintf(text, sizeof text, "%.*s", (int)strcspn(time, ","), time);
    if (instant_parse(text, zone_utc(), &instant, &error))
        streak->said_ms = MAX_OF(streak->said_ms, instant.ms);
}

void streak_correct(struct streak *streak, int64_t until_ms)
{
    while (streak->count && streak->failures[streak->count - 1].at_ms > until_ms)
        streak->count--;
    if (streak->said_ms > until_ms)
        streak->said_ms = 0;
    if (streak->cleared_ms > until_ms) { // the failures before it must not come back
        streak->cleared_ms = 0;
        streak->count = 0;
    }
}

// What memory has forgotten is over.
static bool has_failed(const struct definition *definition, const struct known_due *due)
{
    struct retry retry;
    return !due || (due->status != LEDGER_OK && !retry_find(definition, due, &retry));
}

int64_t streak_paused_ms(const struct streak *streak, const struct definition *definition,
                         const struct known *known)
{
    int64_t after_ms = MAX_OF(streak->since_ms, streak->cleared_ms);
    uint32_t count = 0;
    if (streak->said_ms > streak->since_ms)
        return streak->said_ms;
    for (size_t i = 0; i < streak->count; i++) {
        const struct streak_failure *failure = &streak->failures[i];
        if (failure->at_ms > after_ms && has_failed(definition, known_find(known, &failure->key)) &&
            ++count == definition->pause_after)
            return failure->at_ms;
    }
    return 0;
}

void streak_tell(const struct definition *definition, int64_t paused_ms, char out[STREAK_TEXT_ROOM])
{
    char time[INSTANT_TEXT_SIZE], job[NAME_JOB_ROOM];
    instant_print(paused_ms, time);
    name_join_job(definition->namespace_name, definition->name, job);
    snprintf(out, STREAK_TEXT_ROOM, "%s%s, failure %u in a row; `katydid resume %s`", BEGINNING, time,
             (unsigned)definition->pause_after, name_short_job(job));
}
