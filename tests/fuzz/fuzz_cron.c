// fuzz_cron.c - checks that any cron expression is either rejected with a reason or yields consistent due
// times.
#include <stdlib.h>
#include <string.h>

#include "node/calendar/cron.h"
#include "node/calendar/shorthand.h"
#include "node/calendar/text/dst_note.h"
#include "node/calendar/text/explain.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "proto/base/limits.h"
#include "proto/base/name_validation.h"
#include "tests/calendar/is_due.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/rule_zone.h"

static void check_refusal(const struct trigger_error *error, size_t size)
{
    assert(error->column >= 1 && error->column <= size + 1);
    assert(strlen(error->text) > 0);
    assert(name_is_text(bytes_of_text(error->text), TRIGGER_ERROR_TEXT_SIZE));
    for (const char *c = error->text; *c; c++) { // the text must have no C0 or C1 control characters
        assert((uint8_t)*c >= ' ' && *c != 0x7f);
        assert((uint8_t)c[0] != 0xc2 || (uint8_t)c[1] >= 0xa0);
    }
}

static void check_due_times(const struct cron *cron)
{
    const struct trigger_rules rules = {0};
    const int64_t start_ms = 1806197400000;
    int64_t at_ms = start_ms, due_ms;
    for (uint64_t i = 1; i <= 3; i++) {
        assert(cron_next(cron, zone_utc(), rules, at_ms, &due_ms));
        assert(due_ms > at_ms && cron_is_due(cron, zone_utc(), rules, due_ms));
        assert(cron_count(cron, zone_utc(), rules, start_ms, due_ms) == i);
        at_ms = due_ms;
    }
}

// Checks due times across a DST change: no due time lies between two consecutive ones, and each has a
// printable DST note. There may be no due times at all if they fall into the skipped hour.
static void check_jumps(const struct cron *cron, struct trigger_rules rules)
{
    struct zone *zone;
    char text[EXPLAIN_TEXT_SIZE];
    assert(rule_zone_decode(bytes_of_text("CET-1CEST,M3.5.0,M10.5.0/3"), &zone) == 0);
    int64_t at_ms = 1806105600000, due_ms, local_s; // the day before a DST change
    for (int i = 0; i < 4 && cron_next(cron, zone, rules, at_ms, &due_ms); i++, at_ms = due_ms) {
        assert(cron_count(cron, zone, rules, at_ms, due_ms) == 1);
        struct dst_note note = dst_note_of_instant(zone, due_ms / 1000);
        if (cron_is_moved(cron, zone, rules, due_ms, &local_s))
            note = dst_note_of_moved(zone, due_ms / 1000, local_s);
        dst_note_print(&note, text);
    }
    explain_cron(cron, "Europe/Berlin", text);
    assert(strlen(text) > 0 && strlen(text) < sizeof text);
    zone_free(zone);
}

// Checks the shorthand parser. No text may be both a shorthand and a cron expression.
static void check_shorthand(const char *text, bool is_cron)
{
    uint64_t period_ms = 0;
    struct trigger_error error = {0};
    int outcome = shorthand_read(text, &period_ms, &error);
    assert(!is_cron || outcome == 0);
    if (outcome == SHORTHAND_EVERY)
        assert(period_ms >= LIMIT_PERIOD_MS_MIN && period_ms <= LIMIT_PERIOD_MS_MAX);
    if (outcome == SHORTHAND_REFUSED)
        check_refusal(&error, strlen(text));
}

static void check_all(const struct cron *cron, size_t size)
{
    check_due_times(cron);
    check_jumps(cron, (struct trigger_rules){size & 1, size & 2});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = base_alloc(1, size + 1);
    struct cron cron;
    struct trigger_error error;
    if (size)
        memcpy(text, data, size);
    bool is_cron = cron_parse(text, "main/fuzz", &cron, &error);
    if (is_cron)
        check_all(&cron, size);
    else
        check_refusal(&error, strlen(text));
    check_shorthand(text, is_cron);
    free(text);
    return 0;
}
