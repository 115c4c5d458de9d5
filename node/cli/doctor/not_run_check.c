#include "node/cli/doctor/not_run_check.h"

#include "crdt/hlc_stamp.h"
#include "node/cli/doctor/host_check.h"
#include "proto/reason/reason.h"

// ---- what blocks the job now ----

bool not_run_check_is_stuck(const struct job_facts *facts)
{
    if (facts->is_paused)
        return reason_code(facts->problem) == REASON_SELF_PAUSED;
    return (facts->blocker || facts->problem[0]) && health_is_bad(facts->health);
}

// Returns true if `problem` only says that the job is triggered more often than its rate limit allows. Such a
// job still runs, up to that limit.
static bool is_rate_limited(const char *problem)
{
    return reason_find(problem, REASON_EVENTS_QUEUED) || reason_find(problem, REASON_RATE_WAITING);
}

// Returns what the problem means for the job, such as "will not run".
static const char *effect_of(const char *problem, bool is_plural)
{
    if (reason_code(problem) >= REASON_RELEASE_REJECTED && reason_code(problem) <= REASON_RELEASE_NODE_SILENT)
        return is_plural ? "are not rolled out" : "is not rolled out";
    if (reason_code(problem) == REASON_OVERDUE || reason_code(problem) == REASON_LOST_FINALLY_FAILED ||
        (reason_code(problem) >= REASON_SUMMARY_DROPPED &&
         reason_code(problem) <= REASON_SUMMARY_NODE_REMOVED))
        return is_plural ? "need attention" : "needs attention";
    if (reason_find(problem, REASON_EARLIER_RUNS_UNKNOWN))
        return is_plural ? "have open runs" : "has open runs";
    if (reason_find(problem, REASON_NO_MAJORITY))
        return is_plural ? "are waiting for votes" : "is waiting for votes";
    return is_rate_limited(problem) ? "hit a rate limit" : "will not run";
}

static void advise_problem(struct doctor_context *doctor, const struct job_facts *facts)
{
    const char *problem = facts->problem;
    if (reason_find(problem, REASON_ZONE_UNKNOWN) || reason_find(problem, REASON_NO_NODE_KNOWS_ZONE))
        host_check_advise_zones(doctor);
    else if (report_take_command(&doctor->report, problem, facts->name))
        return;
    else if (reason_has_advice(problem))
        report_advise(&doctor->report, REASON_ADVICE_SEE_WHY, facts->name, "");
    else
        report_advise(&doctor->report, REASON_ADVICE_EDIT, facts->name);
}

// Describes the first active pause, like " by ann since Sun 02:30: the disk is being replaced".
static struct print_text describe_pause(struct doctor_context *doctor, const struct trust *trust,
                                        const struct job_view *view)
{
    struct print_text text = {""};
    for (size_t i = 0; view->row && i < view->row->pause_count && !text.text[0]; i++) {
        struct trust_pause opened = {0};
        const struct pause *pause = &opened.pause;
        if (trust_open_pause(trust, view->job, view->row->pauses[i], &opened) == COMMAND_DONE &&
            (!pause->until_ms || pause->until_ms > doctor->now_ms))
            text = print_format(
                " by %s %s %s%s%s", opened.signer, pause->until_ms ? "until" : "since",
                doctor_time(doctor, pause->until_ms ? pause->until_ms : stamp_wall_ms(pause->stamp)).text,
                pause->note ? ": " : "", pause->note ? pause->note : "");
        trust_close_pause(&opened);
    }
    name_trim(text.text);
    return text;
}

static void add_pause(struct doctor_context *doctor, const struct trust *trust, const struct job_facts *facts)
{
    CLEANUP(job_view_close) struct job_view view = {0};
    bool is_open = !doctor->timed_out &&
                   job_view_open_or_none(&doctor->client, trust, facts->job, &view) == COMMAND_DONE;
    report_add(&doctor->report, &(struct report_finding){.kind = "not_fired", .job = facts->job},
               "%s will not run: it is paused%s", facts->name,
               is_open ? describe_pause(doctor, trust, &view).text : "");
    report_advise(&doctor->report, REASON_ADVICE_RESUME, facts->name);
}

static void add_current_state(struct doctor_context *doctor, const struct trust *trust,
                              const struct job_facts *facts)
{
    const struct report_finding finding = {
        .kind = "not_fired", .job = facts->job, .needs_action = not_run_check_is_stuck(facts)};
    const struct job_facts *blocker = facts->blocker;
    if (facts->is_paused && !finding.needs_action) {
        add_pause(doctor, trust, facts);
    } else if (facts->problem[0]) {
        report_add(&doctor->report, &finding, "%s%s %s: %s", facts->name,
                   facts->alike_count
                       ? print_format(" and %s", print_count(facts->alike_count, "more job").text).text
                       : "",
                   effect_of(facts->problem, facts->alike_count > 0),
                   doctor_problem_text(doctor, facts->problem, facts->name).text);
        advise_problem(doctor, facts);
    } else if (facts->health == HEALTH_ASLEEP) {
        report_add(&doctor->report, &finding, "%s waits for its node, which is allowed to sleep",
                   facts->name);
        report_advise(&doctor->report, REASON_ADVICE_SEE_MEMBERS);
    } else if (blocker) {
        report_add(&doctor->report, &finding, "%s did not run%s: it depends on %s, which %s", facts->name,
                   facts->is_each && blocker->is_each ? " on the affected nodes" : "", blocker->name,
                   blocker->has_failed ? print_format("%s at %s", print_outcome(blocker->last_status),
                                                      doctor_time(doctor, blocker->last_due_ms).text)
                                             .text
                                       : "is not running either");
        report_advise(&doctor->report, REASON_ADVICE_EXAMINE, blocker->name);
    } else if (facts->paused_upstream) {
        report_add(&doctor->report, &finding, "%s will not run: it depends on %s, which is paused",
                   facts->name, facts->paused_upstream->name);
        report_advise(&doctor->report, REASON_ADVICE_EXAMINE, facts->paused_upstream->name);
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
        return class == REASON_CLASS_NO_NODE && reason_code(row->reason) != REASON_NO_ELIGIBLE_NODE ? ALL_OFF
                                                                                                    : MISSED;
    if (class == REASON_CLASS_PAUSED || class == REASON_CLASS_SELF_PAUSED)
        return PAUSED;
    return class == REASON_CLASS_BUSY ? BUSY : class == REASON_CLASS_BLACKOUT ? BLACKOUT : SKIPPED;
}

struct tally { // how many scheduled runs did not happen for one kind of reason, and the newest one
    const struct control_run *newest;
    uint64_t count;
};

// Returns the run that was in progress at `at_ms`, or NULL if the fetched history has none.
static const struct control_run *find_running(const struct job_facts *facts, int64_t at_ms)
{
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++)
        if (row->started_ms && row->started_ms <= at_ms &&
            (row->status == LEDGER_OPEN || row->ended_ms >= at_ms))
            return row;
    return NULL;
}

static char *explain_busy(const struct doctor_context *doctor, const struct control_run *running)
{
    const bool is_running = running->status == LEDGER_OPEN;
    const int64_t span_ms = (is_running ? doctor->now_ms : running->ended_ms) - running->started_ms;
    return print_new("the previous run (due %s) %s %s", doctor_time(doctor, running->due_ms).text,
                     is_running ? "has been running for" : "took", print_duration(MAX_OF(span_ms, 0)).text);
}

// Returns a newly allocated string that explains why a scheduled run did not happen.
static char *explain(const struct doctor_context *doctor, const struct job_facts *facts,
                     const struct control_run *row, enum obstacle obstacle)
{
    const char *node = obstacle == DENIED                      ? row->node
                       : obstacle == SKIPPED && facts->is_each ? row->owner
                                                               : "";
    if (obstacle == ALL_OFF)
        return print_new("its owner or all eligible nodes were offline until it was too late to catch up");
    if (reason_code(row->reason) == REASON_CLAIM_ABANDONED)
        return print_new("the agent on %s was down or suspended until it was too late",
                         reason_string(row->reason, "node").text);
    return print_new("%s%s%s%s", node[0] ? "on " : "", node, node[0] ? ", " : "",
                     doctor_text(doctor, row->reason).text);
}

static void add_tally(struct doctor_context *doctor, const struct job_facts *facts, enum obstacle obstacle,
                      struct tally tally)
{
    const struct control_run *row = tally.newest;
    const struct control_run *running = obstacle == BUSY ? find_running(facts, row->last_due_ms) : NULL;
    const struct report_finding finding = {.kind = "not_fired",
                                           .job = facts->job,
                                           .needs_action = facts->has_failed &&
                                                           facts->last_status == row->status &&
                                                           row->last_due_ms >= facts->last_due_ms};
    AUTO_FREE char *cause = running ? explain_busy(doctor, running) : explain(doctor, facts, row, obstacle);
    report_add(&doctor->report, &finding, "%s did not run %sat %s: %s", facts->name,
               tally.count > 1 ? print_format("%llu times, last ", (unsigned long long)tally.count).text : "",
               doctor_time(doctor, row->last_due_ms).text, cause);
    if (running && running->status == LEDGER_OPEN && !running->task_count)
        facts_advise_logs(doctor, running);
    else if (obstacle == ALL_OFF && finding.needs_action)
        report_advise(&doctor->report, REASON_ADVICE_RUN, facts->name);
    else
        facts_advise_why(facts, doctor, row);
}

// Returns true if `obstacle` (such as a pause or a blackout) still keeps the job from running. In that case
// `doctor` has already reported it as a current problem and need not report it again for the runs that it
// prevented in the past.
static bool is_covered(const struct job_facts *facts, enum obstacle obstacle)
{
    if (obstacle == PAUSED)
        return facts->is_paused;
    if (obstacle == BLACKOUT)
        return reason_class(facts->problem) == REASON_CLASS_BLACKOUT;
    return (obstacle == DENIED || obstacle == BLOCKED) && facts->problem[0] && not_run_check_is_stuck(facts);
}

void not_run_check_job(struct doctor_context *doctor, const struct trust *trust,
                       const struct job_facts *facts)
{
    struct tally tallies[OBSTACLE_COUNT] = {0};
    add_current_state(doctor, trust, facts);
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++) {
        // Of a run on every node, the tasks say why. An offline node is reported as such.
        bool has_reason = row->is_per_node
                              ? row->is_task && reason_code(row->reason) != REASON_TASK_NODE_OFFLINE
                              : !row->is_task;
        // For a step that was not reached, the step that has failed is reported.
        if (!has_reason || reason_code(row->reason) == REASON_UPSTREAM_TASK_NOT_OK ||
            !ledger_status_is(row->status, LEDGER_IS_NOT_RUN) || !facts_is_of_interest(facts, doctor, row))
            continue;
        struct tally *tally = &tallies[obstacle_of(row)];
        tally->newest = tally->newest ? tally->newest : row;
        tally->count += MAX_OF(row->count, (uint64_t)1);
    }
    for (enum obstacle obstacle = 0; obstacle < OBSTACLE_COUNT; obstacle++)
        if (tallies[obstacle].newest && !is_covered(facts, obstacle))
            add_tally(doctor, facts, obstacle, tallies[obstacle]);
}
