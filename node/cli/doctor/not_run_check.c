#include "node/cli/doctor/not_run_check.h"

#include "crdt/hlc_stamp.h"
#include "node/cli/doctor/host_check.h"
#include "proto/reason/reason.h"

// ---- what blocks the job now ----

bool not_run_check_is_stuck(const struct job_facts *chart)
{
    if (chart->is_paused)
        return reason_code(chart->problem) == REASON_SELF_PAUSED;
    return chart->blocker || chart->missing ||
           (chart->problem[0] && reason_class(chart->problem) != REASON_CLASS_BLACKOUT);
}

// Returns true if the problem is a rate limit. Such a job still runs for the triggers below the limit.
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

// Suggests the command that helps with the job's problem. Key and node problems point to `key list` and
// `members`. Any other problem is assumed to be in the job's definition.
static void advise_problem(struct doctor_context *checkup, const struct job_facts *chart)
{
    static const enum reason_code KEY_REASONS[] = {REASON_SIGNER_INVALID, REASON_SIGNER_REVOKED,
                                                   REASON_SIGNER_EXPIRED, REASON_SIGNER_POSTDATED};
    static const enum reason_code NODE_REASONS[] = {
        REASON_NODE_OFFLINE,         REASON_NODE_DRAINED,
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
    else if (has_any(problem, KEY_REASONS, COUNT_OF(KEY_REASONS)))
        report_command(&checkup->report, "katydid key list");
    else if (has_any(problem, NODE_REASONS, COUNT_OF(NODE_REASONS)))
        report_command(&checkup->report, "katydid members");
    else
        report_command(&checkup->report, "katydid edit %s", chart->name);
}

// Describes the first active pause, like " by ann since Sun 02:30: the disk is being replaced".
static struct print_text describe_pause(struct doctor_context *checkup, const struct trust *trust,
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
                doctor_time(checkup, pause->until_ms ? pause->until_ms : stamp_wall_ms(pause->stamp)).text,
                pause->note ? ": " : "", pause->note ? pause->note : "");
        trust_close_pause(&opened);
    }
    name_trim(text.text);
    return text;
}

static void add_pause(struct doctor_context *checkup, const struct trust *trust,
                      const struct job_facts *chart)
{
    CLEANUP(job_view_close) struct job_view view = {0};
    bool is_open = !checkup->timed_out &&
                   job_view_open_or_none(&checkup->client, trust, chart->job, &view) == COMMAND_DONE;
    report_add(&checkup->report, &(struct report_finding){.kind = "not_fired", .job = chart->job},
               "%s will not run: it is paused%s", chart->name,
               is_open ? describe_pause(checkup, trust, &view).text : "");
    report_command(&checkup->report, "katydid resume %s", chart->name);
}

static void add_current_state(struct doctor_context *checkup, const struct trust *trust,
                              const struct job_facts *chart)
{
    const struct report_finding finding = {
        .kind = "not_fired", .job = chart->job, .needs_action = not_run_check_is_stuck(chart)};
    const struct job_facts *blocker = chart->blocker;
    if (chart->is_paused && !finding.needs_action) {
        add_pause(checkup, trust, chart);
    } else if (chart->problem[0]) {
        report_add(&checkup->report, &finding, "%s%s %s: %s", chart->name,
                   chart->alike_count
                       ? print_format(" and %s", print_count(chart->alike_count, "more job").text).text
                       : "",
                   is_rate_limited(chart->problem) ? "hit a rate limit" : "will not run",
                   doctor_text(checkup, chart->problem).text);
        advise_problem(checkup, chart);
    } else if (chart->missing) {
        report_add(&checkup->report, &finding, "%s will not run: it depends on %s, which does not exist",
                   chart->name, chart->missing);
        report_command(&checkup->report, "katydid edit %s", chart->name);
    } else if (blocker) {
        report_add(&checkup->report, &finding, "%s did not run: it depends on %s, which %s", chart->name,
                   blocker->name,
                   blocker->has_failed ? print_format("%s at %s", print_outcome(blocker->last_status),
                                                      doctor_time(checkup, blocker->last_due_ms).text)
                                             .text
                                       : "is not running either");
        report_command(&checkup->report, "katydid doctor %s", blocker->name);
    } else if (chart->paused_upstream) {
        report_add(&checkup->report, &finding, "%s will not run: it depends on %s, which is paused",
                   chart->name, chart->paused_upstream->name);
        report_command(&checkup->report, "katydid doctor %s", chart->paused_upstream->name);
    }
}

// ---- past due times without a run ----

enum obstacle { DENIED, BLOCKED, ALL_OFF, MISSED, BUSY, PAUSED, BLACKOUT, SKIPPED, OBSTACLE_COUNT };

static enum obstacle obstacle_of(const struct control_run *row)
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

struct tally { // the due times that did not run because of one kind of obstacle
    const struct control_run *newest;
    uint64_t count;
};

// Returns the run that was in progress at `at_ms`, or NULL if the fetched history has none.
static const struct control_run *find_running(const struct job_facts *chart, int64_t at_ms)
{
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++)
        if (row->started_ms && row->started_ms <= at_ms &&
            (row->status == LEDGER_OPEN || row->ended_ms >= at_ms))
            return row;
    return NULL;
}

static char *explain_busy(const struct doctor_context *checkup, const struct control_run *running)
{
    const bool is_running = running->status == LEDGER_OPEN;
    const int64_t span_ms = (is_running ? checkup->now_ms : running->ended_ms) - running->started_ms;
    return print_new("the previous run (due %s) %s %s", doctor_time(checkup, running->due_ms).text,
                     is_running ? "has been running for" : "took", print_duration(MAX_OF(span_ms, 0)).text);
}

// Returns why the occurrence did not run, in a new string.
static char *explain(const struct doctor_context *checkup, const struct job_facts *chart,
                     const struct control_run *row, enum obstacle obstacle)
{
    const char *node = obstacle == DENIED                      ? row->node
                       : obstacle == SKIPPED && chart->is_each ? row->owner
                                                               : "";
    if (obstacle == ALL_OFF)
        return print_new("all eligible nodes were offline until it was too late to catch up");
    if (reason_code(row->reason) == REASON_CLAIM_ABANDONED)
        return print_new("the agent of %s was down or suspended until it was too late",
                         reason_string(row->reason, "node").text);
    return print_new("%s%s%s%s", node[0] ? "on " : "", node, node[0] ? ", " : "",
                     doctor_text(checkup, row->reason).text);
}

static void add_tally(struct doctor_context *checkup, const struct job_facts *chart, enum obstacle obstacle,
                      struct tally tally)
{
    const struct control_run *row = tally.newest;
    const struct control_run *running = obstacle == BUSY ? find_running(chart, row->last_due_ms) : NULL;
    const struct report_finding finding = {.kind = "not_fired",
                                           .job = chart->job,
                                           .needs_action = chart->has_failed &&
                                                           chart->last_status == row->status &&
                                                           row->last_due_ms >= chart->last_due_ms};
    AUTO_FREE char *cause = running ? explain_busy(checkup, running) : explain(checkup, chart, row, obstacle);
    report_add(&checkup->report, &finding, "%s did not run %sat %s: %s", chart->name,
               tally.count > 1 ? print_format("%llu times, last ", (unsigned long long)tally.count).text : "",
               doctor_time(checkup, row->last_due_ms).text, cause);
    if (running && running->status == LEDGER_OPEN && !running->part_count)
        facts_advise_logs(checkup, running);
    else if (obstacle == ALL_OFF && finding.needs_action)
        report_command(&checkup->report, "katydid run %s", chart->name);
    else
        facts_advise_why(chart, checkup, row);
}

// Returns true if the finding about the job's current state already covers this obstacle, so that it need not
// be repeated for past due times.
static bool is_covered(const struct job_facts *chart, enum obstacle obstacle)
{
    if (obstacle == PAUSED)
        return chart->is_paused;
    if (obstacle == BLACKOUT)
        return reason_class(chart->problem) == REASON_CLASS_BLACKOUT;
    return (obstacle == DENIED || obstacle == BLOCKED) && chart->problem[0] && not_run_check_is_stuck(chart);
}

void not_run_check_job(struct doctor_context *checkup, const struct trust *trust,
                       const struct job_facts *chart)
{
    struct tally tallies[OBSTACLE_COUNT] = {0};
    add_current_state(checkup, trust, chart);
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++) {
        if (row->is_part || !ledger_status_is(row->status, LEDGER_IS_NOT_RUN) ||
            !facts_is_of_interest(chart, checkup, row))
            continue;
        struct tally *tally = &tallies[obstacle_of(row)];
        tally->newest = tally->newest ? tally->newest : row;
        tally->count += MAX_OF(row->count, (uint64_t)1);
    }
    for (enum obstacle obstacle = 0; obstacle < OBSTACLE_COUNT; obstacle++)
        if (tallies[obstacle].newest && !is_covered(chart, obstacle))
            add_tally(checkup, chart, obstacle, tallies[obstacle]);
}
