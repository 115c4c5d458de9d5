#include "node/cli/doctor/job_check.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/client/queues.h"
#include "node/cli/doctor/fail_check.h"
#include "node/cli/doctor/late_check.h"
#include "node/cli/doctor/log_check.h"
#include "node/cli/doctor/not_run_check.h"

enum {
    RUN_COUNT_MAX = 2000, // row limit of a fleet-wide history query
    TURN_COUNT_MAX = 100, // queue entries fetched per node
};

struct survey {
    struct doctor_context *checkup;
    struct trust trust;
    struct queues queues;
    struct job_facts *charts; // owned; sorted by job name
    size_t count, capacity;
};

static int add_job(void *context, const struct job_view *view)
{
    struct survey *survey = context;
    if (view->row)
        facts_init(APPEND(survey->charts, survey->count, survey->capacity), survey->checkup, view);
    return COMMAND_DONE;
}

static int compare_charts(const void *left, const void *right)
{
    return strcmp(((const struct job_facts *)left)->job, ((const struct job_facts *)right)->job);
}

static struct job_facts *find(const struct survey *survey, const char *job)
{
    const struct job_facts key = {.job = job};
    return survey->count ? bsearch(&key, survey->charts, survey->count, sizeof key, compare_charts) : NULL;
}

// ---- screening ----

static void find_absent_upstreams(const struct survey *survey, struct job_facts *chart)
{
    for (size_t i = 0; i < chart->upstream_count; i++) {
        const struct job_facts *upstream = find(survey, chart->upstreams[i]);
        if (!upstream)
            chart->missing = name_short_job(chart->upstreams[i]);
        else if (upstream->is_paused)
            chart->paused_upstream = upstream;
    }
}

// Sets chart->blocker to an upstream job that failed or is stuck. Returns true if this call set it.
static bool find_blocker(const struct survey *survey, struct job_facts *chart)
{
    for (size_t i = 0; !chart->blocker && i < chart->upstream_count; i++) {
        const struct job_facts *upstream = find(survey, chart->upstreams[i]);
        if (upstream && (upstream->has_failed || not_run_check_is_stuck(upstream))) {
            chart->blocker = upstream;
            return true;
        }
    }
    return false;
}

static void find_blockers(const struct survey *survey)
{
    const int depth_max = 16; // longest dependency chain that is followed
    bool has_more = true;
    for (size_t i = 0; i < survey->count; i++)
        find_absent_upstreams(survey, &survey->charts[i]);
    for (int depth = 0; has_more && depth < depth_max; depth++) {
        has_more = false;
        for (size_t i = 0; i < survey->count; i++)
            has_more |= find_blocker(survey, &survey->charts[i]);
    }
}

static void screen_queues(struct survey *survey)
{
    const struct control_request request = {
        .kind = CONTROL_QUEUE, .job = survey->checkup->job, .limit = TURN_COUNT_MAX};
    if (!doctor_has_time(survey->checkup) ||
        !queues_fetch(&survey->checkup->client, &request, &survey->queues))
        report_skipped(&survey->checkup->report, "the queues");
    for (size_t i = 0; i < survey->queues.turn_count; i++) {
        const struct control_queue_entry *turn = &survey->queues.turns[i];
        struct job_facts *chart = turn->state == CONTROL_WAITING && turn->waited_ms >= FACTS_LATE_MS
                                      ? find(survey, turn->job)
                                      : NULL;
        if (chart && (!chart->turn || turn->waited_ms > chart->turn->waited_ms))
            chart->turn = turn;
    }
}

static void screen_runs(struct survey *survey, bool failed)
{
    struct doctor_context *checkup = survey->checkup;
    struct control_reply reply;
    size_t count = 0;
    doctor_send(checkup, &(struct control_request){.kind = CONTROL_RUNS,
                                                   .since_ms = checkup->since_ms,
                                                   .limit = RUN_COUNT_MAX,
                                                   .failed = failed});
    while (doctor_next(checkup, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *row = &reply.is.run;
        struct job_facts *chart = find(survey, row->job);
        if (chart)
            chart->is_suspect |= (row->status != LEDGER_OK && row->status != LEDGER_OPEN) ||
                                 row->duplicate_count ||
                                 facts_late_ms(row, checkup->now_ms) >= FACTS_LATE_MS ||
                                 (!row->part_count && row->output_bytes > chart->output_limit_bytes);
        if (!row->is_part && ++count == RUN_COUNT_MAX)
            report_skipped(&checkup->report,
                           "%s before %s (too many runs; `katydid doctor JOB` looks further back)",
                           failed ? "failures" : "late starts", doctor_time(checkup, row->due_ms).text);
    }
}

// ---- examining single jobs ----

enum urgency { NEEDS_ACTION, BLOCKED_UPSTREAM, HAD_PROBLEM, PAUSED, HEALTHY };

static enum urgency urgency_of(const struct job_facts *chart)
{
    if (chart->has_failed || not_run_check_is_stuck(chart))
        return chart->blocker ? BLOCKED_UPSTREAM : NEEDS_ACTION;
    if (chart->is_paused || chart->problem[0] || chart->paused_upstream)
        return PAUSED;
    return chart->is_suspect || chart->turn || chart->has_conflict ? HAD_PROBLEM : HEALTHY;
}

// Reports a failed last run that the fetched history does not show. The job's owner may have newer
// information than the replicas.
static void add_last_failure(struct doctor_context *checkup, const struct job_facts *chart)
{
    const char *kind = ledger_status_is(chart->last_status, LEDGER_IS_FAILURE) ? "failed" : "not_fired";
    report_add(&checkup->report,
               &(struct report_finding){.kind = kind, .needs_action = true, .job = chart->job},
               "the last run of %s, due %s, %s", chart->name, doctor_time(checkup, chart->last_due_ms).text,
               print_outcome(chart->last_status));
    report_command(&checkup->report, "katydid why %s", chart->name);
}

// Reports duplicate runs and conflicting edits, both of which a network partition can cause.
static void add_duplicates(struct doctor_context *checkup, const struct job_facts *chart)
{
    const struct report_finding finding = {.kind = "double", .job = chart->job};
    const struct control_run *newest = NULL;
    size_t count = 0;
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++)
        if (row->duplicate_count && row->due_ms >= checkup->since_ms && !count++)
            newest = row;
    if (newest) {
        report_add(&checkup->report, &finding,
                   "%s ran more than once for %s, most recently for %s: during a network partition each side "
                   "runs the job",
                   chart->name, print_count(count, "due time").text,
                   doctor_time(checkup, newest->due_ms).text);
        report_command(&checkup->report, "katydid runs %s --duplicates", chart->name);
    }
    if (chart->has_conflict) {
        report_add(&checkup->report, &finding,
                   "%s was changed on two nodes concurrently; only one of the changes is in effect",
                   chart->name);
        report_command(&checkup->report, "katydid show %s", chart->name);
    }
}

// Runs all checks on one job. Returns true if they added a finding.
static bool examine_job(struct survey *survey, struct job_facts *chart)
{
    struct doctor_context *checkup = survey->checkup;
    const size_t before = checkup->report.count;
    facts_fetch_rows(chart, checkup);
    fail_check_job(checkup, chart);
    not_run_check_job(checkup, &survey->trust, chart);
    if (chart->has_failed && !report_count_needs(&checkup->report, chart->job))
        add_last_failure(checkup, chart);
    late_check_job(checkup, chart);
    log_check_job(checkup, chart);
    add_duplicates(checkup, chart);
    return checkup->report.count > before;
}

// Merges other jobs with the same problem into this job's finding. One offline node may block thousands of
// jobs, which would otherwise crowd out all other findings.
static void group_alike(const struct survey *survey, struct job_facts *chart)
{
    for (struct job_facts *other = chart + 1;
         chart->problem[0] && !chart->is_paused && other < survey->charts + survey->count; other++) {
        if (urgency_of(other) != urgency_of(chart) || other->is_paused ||
            strcmp(other->problem, chart->problem) != 0)
            continue;
        other->is_reported = true;
        chart->alike_count++;
    }
}

struct rest { // jobs with problems that were not examined
    size_t count, urgent_count;
    const struct job_facts *first;
};

static void add_remainder(struct doctor_context *checkup, const struct rest *rest)
{
    if (!rest->count)
        return;
    const struct report_finding finding = {.kind = "more", .needs_action = rest->urgent_count > 0};
    if (rest->urgent_count) {
        report_add(&checkup->report, &finding, "and %s failed or cannot run, such as %s",
                   print_count(rest->urgent_count, "more job").text, rest->first->name);
        report_command(&checkup->report, "katydid jobs");
    } else {
        report_add(&checkup->report, &finding, "and %s with a past problem or a pause",
                   print_count(rest->count, "more job").text);
        report_command(&checkup->report, "katydid doctor %s", rest->first->name);
    }
    report_skipped(&checkup->report, "the causes for %s", print_count(rest->count, "job").text);
}

static void examine_fleet(struct survey *survey)
{
    struct doctor_context *checkup = survey->checkup;
    struct rest rest = {0};
    size_t seen = 0, troubled = 0;
    screen_runs(survey, false);
    screen_runs(survey, true);
    for (enum urgency urgency = 0; urgency < HEALTHY; urgency++)
        for (struct job_facts *chart = survey->charts; chart < survey->charts + survey->count; chart++) {
            if (urgency_of(chart) != urgency || chart->is_reported)
                continue;
            if (seen++ < JOB_CHECK_COUNT_MAX && doctor_has_time(checkup)) {
                group_alike(survey, chart);
                troubled += examine_job(survey, chart) + chart->alike_count;
                continue;
            }
            rest.first = rest.count++ ? rest.first : chart;
            rest.urgent_count += urgency < HAD_PROBLEM;
        }
    add_remainder(checkup, &rest);
    if (troubled + rest.count < survey->count)
        report_ok(&checkup->report, "%zu of %s", survey->count - troubled - rest.count,
                  print_count(survey->count, "job").text);
}

static void add_not_due(struct doctor_context *checkup, const struct job_facts *chart)
{
    struct print_text last = {""}, next = {""};
    if (chart->row_count)
        last = print_format("; last due %s", doctor_time(checkup, chart->rows[0].last_due_ms).text);
    if (chart->next_ms)
        next = print_format("; next due %s", doctor_time(checkup, chart->next_ms).text);
    report_add(&checkup->report, &(struct report_finding){.kind = "not_fired", .job = chart->job},
               "%s did not run because it was not due in that period (schedule: %s)%s%s", chart->name,
               chart->when, last.text, next.text);
    report_command(&checkup->report, "katydid show %s", chart->name);
}

static void add_summary(struct doctor_context *checkup, const struct job_facts *chart)
{
    size_t count = 0, due_count = 0;
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++) {
        bool counts = !row->is_part && row->last_due_ms >= checkup->since_ms;
        due_count += counts;
        count += counts && row->status == LEDGER_OK && facts_late_ms(row, checkup->now_ms) < FACTS_LATE_MS;
    }
    if (count)
        report_ok(&checkup->report, "%s ok and on time", print_count(count, "run").text);
    if (!due_count && (urgency_of(chart) == HAD_PROBLEM || urgency_of(chart) == HEALTHY))
        add_not_due(checkup, chart);
}

static int examine_one(struct survey *survey)
{
    struct job_facts *chart = find(survey, survey->checkup->job);
    struct job_view view = {0};
    if (chart) {
        (void)examine_job(survey, chart);
        add_summary(survey->checkup, chart);
        return COMMAND_DONE;
    }
    // The job is not in the list. Request it by name, so that the agent supplies the error message.
    int status = job_view_open(&survey->checkup->client, &survey->trust, survey->checkup->job, &view);
    job_view_close(&view);
    return status == COMMAND_DONE ? print_failure("the job was added a moment ago; try again") : status;
}

static int examine_all(struct survey *survey)
{
    if (survey->count)
        qsort(survey->charts, survey->count, sizeof *survey->charts, compare_charts);
    find_blockers(survey);
    screen_queues(survey);
    if (survey->checkup->job)
        return examine_one(survey);
    if (survey->count)
        examine_fleet(survey);
    return COMMAND_DONE;
}

int job_check_all(struct doctor_context *checkup, const struct command_line *line)
{
    struct survey survey = {.checkup = checkup};
    int status = trust_open(line, &checkup->client, &survey.trust);
    if (status == COMMAND_DONE)
        status = job_view_each(&checkup->client, &survey.trust, add_job, &survey);
    if (status == COMMAND_DONE)
        status = examine_all(&survey);
    while (survey.count)
        facts_deinit(&survey.charts[--survey.count]);
    free(survey.charts);
    queues_deinit(&survey.queues);
    trust_close(&survey.trust);
    return status;
}
