#include "node/cli/doctor/fire_check.h"

#include <stdlib.h>

#include "crdt/stamp.h"
#include "node/cli/doctor/host_check.h"
#include "proto/reason.h"

// ---- what holds it now ----

bool fire_check_is_stuck(const struct chart *chart)
{
    if (chart->is_paused)
        return reason_code(chart->problem) == REASON_SELF_PAUSED;
    return chart->blocker || chart->missing ||
           (chart->problem[0] && reason_class(chart->problem) != REASON_CLASS_BLACKOUT);
}

// A job that hit a rate limit still runs for the triggers below the limit.
static bool is_rate_limited(const char *problem)
{
    return reason_find(problem, REASON_EVENTS_QUEUED) || reason_find(problem, REASON_UPSTREAM_TOO_FREQUENT);
}

static bool has_any(const char *problem, const enum reason_code *codes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (reason_find(problem, codes[i]))
            return true;
    return false;
}

// Offline and degraded nodes have findings of their own. Any other problem lies in the job's definition.
static void advise_problem(struct checkup *checkup, const struct chart *chart)
{
    static const enum reason_code OF_KEYS[] = {REASON_SIGNER_INVALID, REASON_SIGNER_REVOKED,
                                               REASON_SIGNER_EXPIRED, REASON_SIGNER_POSTDATED};
    static const enum reason_code OF_NODES[] = {REASON_NODE_OFFLINE,         REASON_NODE_DRAINED,
                                                REASON_NODE_DISK_FULL,       REASON_NODE_UNAVAILABLE,
                                                REASON_NODE_NOT_SEEN,        REASON_NODE_LACKS_ZONE,
                                                REASON_NODE_CLOCK_UNTRUSTED, REASON_NODE_CLOCK_ERROR_UNKNOWN,
                                                REASON_NODE_CLOCK_FAR_OFF,   REASON_NODE_CLOCK_IMPRECISE,
                                                REASON_FEATURE_UNSUPPORTED,  REASON_ZONE_LOADING,
                                                REASON_ZONE_INVALID};
    const char *problem = chart->problem;
    if (reason_code(problem) == REASON_SELF_PAUSED)
        report_command(&checkup->report, "katydid resume %s", chart->name);
    else if (reason_class(problem) == REASON_CLASS_BLACKOUT)
        report_command(&checkup->report, "katydid next %s", chart->name);
    else if (is_rate_limited(problem))
        report_command(&checkup->report, "katydid runs %s", chart->name);
    else if (reason_find(problem, REASON_ZONE_UNKNOWN) || reason_find(problem, REASON_NO_NODE_KNOWS_ZONE))
        host_check_advise_zones(checkup);
    else if (has_any(problem, OF_KEYS, COUNT_OF(OF_KEYS)))
        report_command(&checkup->report, "katydid key list");
    else if (has_any(problem, OF_NODES, COUNT_OF(OF_NODES)))
        report_command(&checkup->report, "katydid members");
    else
        report_command(&checkup->report, "katydid edit %s", chart->name);
}

// "by ann since Sun 02:30: the disk is being replaced", of the first pause that holds.
static struct print_text describe_pause(struct checkup *checkup, const struct trust *trust,
                                        const struct job_view *view)
{
    struct print_text text = {""};
    for (size_t i = 0; view->row && i < view->row->pause_count && !text.text[0]; i++) {
        struct trust_pause opened = {0};
        const struct pause *pause = &opened.pause;
        if (trust_open_pause(trust, view->job, view->row->pauses[i], &opened) == COMMAND_DONE &&
            (!pause->until_ms || pause->until_ms > checkup->now_ms))
            text = print_format(
                " by %s %s %s%s%s", opened.signer, pause->until_ms ? "until" : "since",
                checkup_time(checkup, pause->until_ms ? pause->until_ms : stamp_wall_ms(pause->stamp)).text,
                pause->note ? ": " : "", pause->note ? pause->note : "");
        trust_close_pause(&opened);
    }
    name_trim(text.text);
    return text;
}

static void tell_pause(struct checkup *checkup, const struct trust *trust, const struct chart *chart)
{
    CLEANUP(job_view_close) struct job_view view = {0};
    bool is_open = !checkup->is_mute &&
                   job_view_open_or_none(&checkup->client, trust, chart->job, &view) == COMMAND_DONE;
    report_add(&checkup->report, &(struct report_finding){.kind = "not_fired", .job = chart->job},
               "%s will not run: it is paused%s", chart->name,
               is_open ? describe_pause(checkup, trust, &view).text : "");
    report_command(&checkup->report, "katydid resume %s", chart->name);
}

static void tell_standing(struct checkup *checkup, const struct trust *trust, const struct chart *chart)
{
    const struct report_finding finding = {
        .kind = "not_fired", .job = chart->job, .needs_person = fire_check_is_stuck(chart)};
    const struct chart *blocker = chart->blocker;
    if (chart->is_paused && !finding.needs_person) {
        tell_pause(checkup, trust, chart);
    } else if (chart->problem[0]) {
        report_add(&checkup->report, &finding, "%s%s %s: %s", chart->name,
                   chart->alike_count
                       ? print_format(" and %s", print_count(chart->alike_count, "more job").text).text
                       : "",
                   is_rate_limited(chart->problem) ? "hit a rate limit" : "will not run",
                   checkup_text(checkup, chart->problem).text);
        advise_problem(checkup, chart);
    } else if (chart->missing) {
        report_add(&checkup->report, &finding, "%s will not run: it depends on %s, which does not exist",
                   chart->name, chart->missing);
        report_command(&checkup->report, "katydid edit %s", chart->name);
    } else if (blocker) {
        report_add(&checkup->report, &finding, "%s did not run: it depends on %s, which %s", chart->name,
                   blocker->name,
                   blocker->is_wrong ? print_format("%s at %s", print_outcome(blocker->last_status),
                                                    checkup_time(checkup, blocker->last_due_ms).text)
                                           .text
                                     : "is not running either");
        report_command(&checkup->report, "katydid doctor %s", blocker->name);
    } else if (chart->resting) {
        report_add(&checkup->report, &finding, "%s will not run: it depends on %s, which is paused",
                   chart->name, chart->resting->name);
        report_command(&checkup->report, "katydid doctor %s", chart->resting->name);
    }
}

// ---- what was ----

enum hindrance { DENIED, BLOCKED, ALL_OFF, MISSED, BUSY, PAUSED, BLACKOUT, SKIPPED, HINDRANCE_COUNT };

static enum hindrance hindrance_of(const struct control_run *row)
{
    if (row->status == LEDGER_DENIED || row->status == LEDGER_BLOCKED)
        return row->status == LEDGER_DENIED ? DENIED : BLOCKED;
    const enum reason_class class = reason_class(row->reason);
    if (row->status == LEDGER_MISSED)
        return class == REASON_CLASS_NO_NODE ? ALL_OFF : MISSED;
    if (class == REASON_CLASS_PAUSED || class == REASON_CLASS_SELF_PAUSED)
        return PAUSED;
    return class == REASON_CLASS_BUSY ? BUSY : class == REASON_CLASS_BLACKOUT ? BLACKOUT : SKIPPED;
}

struct tally { // of due times with one hindrance
    const struct control_run *newest;
    uint64_t count;
};

// The run that was going on at that due time; NULL: it is not among the rows.
static const struct control_run *find_running(const struct chart *chart, int64_t at_ms)
{
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++)
        if (row->started_ms && row->started_ms <= at_ms &&
            (row->status == LEDGER_OPEN || row->ended_ms >= at_ms))
            return row;
    return NULL;
}

static char *explain_busy(const struct checkup *checkup, const struct control_run *running)
{
    const bool goes_on = running->status == LEDGER_OPEN;
    const int64_t span_ms = (goes_on ? checkup->now_ms : running->ended_ms) - running->started_ms;
    return print_new("the previous run (due %s) %s %s", checkup_time(checkup, running->due_ms).text,
                     goes_on ? "has been running for" : "took", print_duration(MAX_OF(span_ms, 0)).text);
}

// Returns why the occurrence did not run, in a new string.
static char *explain(const struct checkup *checkup, const struct chart *chart, const struct control_run *row,
                     enum hindrance hindrance)
{
    const char *node = hindrance == DENIED                      ? row->node
                       : hindrance == SKIPPED && chart->is_each ? row->owner
                                                                : "";
    if (hindrance == ALL_OFF)
        return print_new("all eligible nodes were offline until it was too late to catch up");
    if (reason_code(row->reason) == REASON_CLAIM_ABANDONED)
        return print_new("the agent of %s was down or suspended until it was too late",
                         reason_string(row->reason, "node").text);
    return print_new("%s%s%s%s", node[0] ? "on " : "", node, node[0] ? ", " : "",
                     checkup_text(checkup, row->reason).text);
}

static void tell_tally(struct checkup *checkup, const struct chart *chart, enum hindrance hindrance,
                       struct tally tally)
{
    const struct control_run *row = tally.newest;
    const struct control_run *running = hindrance == BUSY ? find_running(chart, row->last_due_ms) : NULL;
    const struct report_finding finding = {.kind = "not_fired",
                                           .job = chart->job,
                                           .needs_person = chart->is_wrong &&
                                                           chart->last_status == row->status &&
                                                           row->last_due_ms >= chart->last_due_ms};
    AUTO_FREE char *cause =
        running ? explain_busy(checkup, running) : explain(checkup, chart, row, hindrance);
    report_add(&checkup->report, &finding, "%s did not run %sat %s: %s", chart->name,
               tally.count > 1 ? print_format("%llu times, last ", (unsigned long long)tally.count).text : "",
               checkup_time(checkup, row->last_due_ms).text, cause);
    if (running && running->status == LEDGER_OPEN && !running->part_count)
        chart_advise_logs(checkup, running);
    else if (hindrance == ALL_OFF && finding.needs_person)
        report_command(&checkup->report, "katydid run %s", chart->name);
    else
        chart_advise_why(chart, checkup, row);
}

// What still holds it has been told, and is not told again for each due time.
static bool is_told(const struct chart *chart, enum hindrance hindrance)
{
    if (hindrance == PAUSED)
        return chart->is_paused;
    if (hindrance == BLACKOUT)
        return reason_class(chart->problem) == REASON_CLASS_BLACKOUT;
    return (hindrance == DENIED || hindrance == BLOCKED) && chart->problem[0] && fire_check_is_stuck(chart);
}

void fire_check_job(struct checkup *checkup, const struct trust *trust, const struct chart *chart)
{
    struct tally tallies[HINDRANCE_COUNT] = {0};
    tell_standing(checkup, trust, chart);
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++) {
        if (row->is_part || !ledger_status_is(row->status, LEDGER_IS_NOT_RUN) ||
            !chart_is_of_interest(chart, checkup, row))
            continue;
        struct tally *tally = &tallies[hindrance_of(row)];
        tally->newest = tally->newest ? tally->newest : row;
        tally->count += MAX_OF(row->count, (uint64_t)1);
    }
    for (enum hindrance hindrance = 0; hindrance < HINDRANCE_COUNT; hindrance++)
        if (tallies[hindrance].newest && !is_told(chart, hindrance))
            tell_tally(checkup, chart, hindrance, tallies[hindrance]);
}
