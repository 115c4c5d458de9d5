#include "node/cli/doctor/job_check.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/queues.h"
#include "node/cli/doctor/fail_check.h"
#include "node/cli/doctor/fire_check.h"
#include "node/cli/doctor/late_check.h"
#include "node/cli/doctor/log_check.h"

enum {
    RUN_COUNT_MAX = 2000, // in one question about the whole fleet
    TURN_COUNT_MAX = 100, // of each node
};

struct ward {
    struct checkup *checkup;
    struct trust trust;
    struct queues queues;
    struct chart *charts; // owned, by name
    size_t count, capacity;
};

static int admit(void *context, const struct job_view *view)
{
    struct ward *ward = context;
    if (view->row)
        chart_init(APPEND(ward->charts, ward->count, ward->capacity), ward->checkup, view);
    return COMMAND_DONE;
}

static int compare_charts(const void *left, const void *right)
{
    return strcmp(((const struct chart *)left)->job, ((const struct chart *)right)->job);
}

static struct chart *find(const struct ward *ward, const char *job)
{
    const struct chart key = {.job = job};
    return ward->count ? bsearch(&key, ward->charts, ward->count, sizeof key, compare_charts) : NULL;
}

// ---- screening ----

static void find_absent_upstreams(const struct ward *ward, struct chart *chart)
{
    for (size_t i = 0; i < chart->upstream_count; i++) {
        const struct chart *upstream = find(ward, chart->upstreams[i]);
        if (!upstream)
            chart->missing = name_short_job(chart->upstreams[i]);
        else if (upstream->is_paused)
            chart->resting = upstream;
    }
}

// True: it has one now, and had none.
static bool find_blocker(const struct ward *ward, struct chart *chart)
{
    for (size_t i = 0; !chart->blocker && i < chart->upstream_count; i++) {
        const struct chart *upstream = find(ward, chart->upstreams[i]);
        if (upstream && (upstream->is_wrong || fire_check_is_stuck(upstream))) {
            chart->blocker = upstream;
            return true;
        }
    }
    return false;
}

static void find_blockers(const struct ward *ward)
{
    const int depth_max = 16; // of a chain of jobs
    bool has_more = true;
    for (size_t i = 0; i < ward->count; i++)
        find_absent_upstreams(ward, &ward->charts[i]);
    for (int depth = 0; has_more && depth < depth_max; depth++) {
        has_more = false;
        for (size_t i = 0; i < ward->count; i++)
            has_more |= find_blocker(ward, &ward->charts[i]);
    }
}

static void screen_queues(struct ward *ward)
{
    const struct control_request request = {
        .kind = CONTROL_QUEUE, .job = ward->checkup->job, .limit = TURN_COUNT_MAX};
    if (!checkup_has_time(ward->checkup) || !queues_ask(&ward->checkup->client, &request, &ward->queues))
        report_unseen(&ward->checkup->report, "the queues");
    for (size_t i = 0; i < ward->queues.turn_count; i++) {
        const struct control_turn *turn = &ward->queues.turns[i];
        struct chart *chart =
            turn->state == CONTROL_WAITING && turn->waited_ms >= CHART_LATE_MS ? find(ward, turn->job) : NULL;
        if (chart && (!chart->turn || turn->waited_ms > chart->turn->waited_ms))
            chart->turn = turn;
    }
}

static void screen_runs(struct ward *ward, bool failed)
{
    struct checkup *checkup = ward->checkup;
    struct control_reply reply;
    size_t count = 0;
    checkup_send(checkup, &(struct control_request){.kind = CONTROL_RUNS,
                                                    .since_ms = checkup->since_ms,
                                                    .limit = RUN_COUNT_MAX,
                                                    .failed = failed});
    while (checkup_next(checkup, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *row = &reply.is.run;
        struct chart *chart = find(ward, row->job);
        if (chart)
            chart->is_suspect |= (row->status != LEDGER_OK && row->status != LEDGER_OPEN) ||
                                 row->duplicate_count ||
                                 chart_late_ms(row, checkup->now_ms) >= CHART_LATE_MS ||
                                 (!row->part_count && row->output_bytes > chart->output_limit_bytes);
        if (!row->is_part && ++count == RUN_COUNT_MAX)
            report_unseen(&checkup->report,
                          "%s before %s (too many runs; `katydid doctor JOB` looks further back)",
                          failed ? "failures" : "late starts", checkup_time(checkup, row->due_ms).text);
    }
}

// ---- one by one ----

enum urgency { NEEDS_PERSON, FOLLOWS_ANOTHER, HAD_TROUBLE, RESTS, WELL };

static enum urgency urgency_of(const struct chart *chart)
{
    if (chart->is_wrong || fire_check_is_stuck(chart))
        return chart->blocker ? FOLLOWS_ANOTHER : NEEDS_PERSON;
    if (chart->is_paused || chart->problem[0] || chart->resting)
        return RESTS;
    return chart->is_suspect || chart->turn || chart->has_conflict ? HAD_TROUBLE : WELL;
}

// Its owner may know more than those who keep its runs.
static void tell_wrong(struct checkup *checkup, const struct chart *chart)
{
    const char *kind = ledger_status_is(chart->last_status, LEDGER_IS_FAILURE) ? "failed" : "not_fired";
    report_add(&checkup->report,
               &(struct report_finding){.kind = kind, .needs_person = true, .job = chart->job},
               "the last run of %s, due %s, %s", chart->name, checkup_time(checkup, chart->last_due_ms).text,
               print_outcome(chart->last_status));
    report_command(&checkup->report, "katydid why %s", chart->name);
}

// What a split leaves behind.
static void tell_doubles(struct checkup *checkup, const struct chart *chart)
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
                   checkup_time(checkup, newest->due_ms).text);
        report_command(&checkup->report, "katydid runs %s --duplicates", chart->name);
    }
    if (chart->has_conflict) {
        report_add(&checkup->report, &finding,
                   "%s was changed on two nodes concurrently; only one of the changes is in effect",
                   chart->name);
        report_command(&checkup->report, "katydid show %s", chart->name);
    }
}

// False: nothing was found.
static bool look_into(struct ward *ward, struct chart *chart)
{
    struct checkup *checkup = ward->checkup;
    const size_t before = checkup->report.count;
    chart_ask_rows(chart, checkup);
    fail_check_job(checkup, chart);
    fire_check_job(checkup, &ward->trust, chart);
    if (chart->is_wrong && !report_count_needs(&checkup->report, chart->job))
        tell_wrong(checkup, chart);
    late_check_job(checkup, chart);
    log_check_job(checkup, chart);
    tell_doubles(checkup, chart);
    return checkup->report.count > before;
}

// One machine that is away may hold thousands, which are to leave room for the others.
static void gather_alike(const struct ward *ward, struct chart *chart)
{
    for (struct chart *other = chart + 1;
         chart->problem[0] && !chart->is_paused && other < ward->charts + ward->count; other++) {
        if (urgency_of(other) != urgency_of(chart) || other->is_paused ||
            strcmp(other->problem, chart->problem) != 0)
            continue;
        other->is_told = true;
        chart->alike_count++;
    }
}

struct rest { // jobs with trouble that were not looked into
    size_t count, needy_count;
    const struct chart *first;
};

static void tell_rest(struct checkup *checkup, const struct rest *rest)
{
    if (!rest->count)
        return;
    const struct report_finding finding = {.kind = "more", .needs_person = rest->needy_count > 0};
    if (rest->needy_count) {
        report_add(&checkup->report, &finding, "and %s failed or cannot run, such as %s",
                   print_count(rest->needy_count, "more job").text, rest->first->name);
        report_command(&checkup->report, "katydid jobs");
    } else {
        report_add(&checkup->report, &finding, "and %s with a past problem or a pause",
                   print_count(rest->count, "more job").text);
        report_command(&checkup->report, "katydid doctor %s", rest->first->name);
    }
    report_unseen(&checkup->report, "the causes for %s", print_count(rest->count, "job").text);
}

static void look_into_fleet(struct ward *ward)
{
    struct checkup *checkup = ward->checkup;
    struct rest rest = {0};
    size_t seen = 0, troubled = 0;
    screen_runs(ward, false);
    screen_runs(ward, true);
    for (enum urgency urgency = 0; urgency < WELL; urgency++)
        for (struct chart *chart = ward->charts; chart < ward->charts + ward->count; chart++) {
            if (urgency_of(chart) != urgency || chart->is_told)
                continue;
            if (seen++ < JOB_CHECK_COUNT_MAX && checkup_has_time(checkup)) {
                gather_alike(ward, chart);
                troubled += look_into(ward, chart) + chart->alike_count;
                continue;
            }
            rest.first = rest.count++ ? rest.first : chart;
            rest.needy_count += urgency < HAD_TROUBLE;
        }
    tell_rest(checkup, &rest);
    if (troubled + rest.count < ward->count)
        report_well(&checkup->report, "%zu of %s", ward->count - troubled - rest.count,
                    print_count(ward->count, "job").text);
}

static void tell_not_due(struct checkup *checkup, const struct chart *chart)
{
    struct print_text last = {""}, next = {""};
    if (chart->row_count)
        last = print_format("; last due %s", checkup_time(checkup, chart->rows[0].last_due_ms).text);
    if (chart->next_ms)
        next = print_format("; next due %s", checkup_time(checkup, chart->next_ms).text);
    report_add(&checkup->report, &(struct report_finding){.kind = "not_fired", .job = chart->job},
               "%s did not run because it was not due in that period (schedule: %s)%s%s", chart->name,
               chart->when, last.text, next.text);
    report_command(&checkup->report, "katydid show %s", chart->name);
}

static void tell_sum(struct checkup *checkup, const struct chart *chart)
{
    size_t count = 0, due_count = 0;
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++) {
        bool counts = !row->is_part && row->last_due_ms >= checkup->since_ms;
        due_count += counts;
        count += counts && row->status == LEDGER_OK && chart_late_ms(row, checkup->now_ms) < CHART_LATE_MS;
    }
    if (count)
        report_well(&checkup->report, "%s ok and on time", print_count(count, "run").text);
    if (!due_count && (urgency_of(chart) == HAD_TROUBLE || urgency_of(chart) == WELL))
        tell_not_due(checkup, chart);
}

static int look_into_one(struct ward *ward)
{
    struct chart *chart = find(ward, ward->checkup->job);
    struct job_view view = {0};
    if (chart) {
        (void)look_into(ward, chart);
        tell_sum(ward->checkup, chart);
        return COMMAND_DONE;
    }
    // The agent says best what is wrong with the name.
    int status = job_view_open(&ward->checkup->client, &ward->trust, ward->checkup->job, &view);
    job_view_close(&view);
    return status == COMMAND_DONE ? print_failure("the job was added a moment ago; try again") : status;
}

static int look_into_all(struct ward *ward)
{
    if (ward->count)
        qsort(ward->charts, ward->count, sizeof *ward->charts, compare_charts);
    find_blockers(ward);
    screen_queues(ward);
    if (ward->checkup->job)
        return look_into_one(ward);
    if (ward->count)
        look_into_fleet(ward);
    return COMMAND_DONE;
}

int job_check_all(struct checkup *checkup, const struct command_line *line)
{
    struct ward ward = {.checkup = checkup};
    int status = trust_open(line, &checkup->client, &ward.trust);
    if (status == COMMAND_DONE)
        status = job_view_each(&checkup->client, &ward.trust, admit, &ward);
    if (status == COMMAND_DONE)
        status = look_into_all(&ward);
    while (ward.count)
        chart_deinit(&ward.charts[--ward.count]);
    free(ward.charts);
    queues_deinit(&ward.queues);
    trust_close(&ward.trust);
    return status;
}
