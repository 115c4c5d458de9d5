#include "node/cli/doctor/job_check.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/fair_share.h"
#include "node/cli/client/queues.h"
#include "node/cli/client/run_counts.h"
#include "node/cli/client/sign_gate.h"
#include "node/cli/doctor/fail_check.h"
#include "node/cli/doctor/key_check.h"
#include "node/cli/doctor/late_check.h"
#include "node/cli/doctor/log_check.h"
#include "node/cli/doctor/not_run_check.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/record/job_outline.h"

enum {
    FAILURE_COUNT_MAX = 2000, // unsuccessful runs fetched from the whole fleet
    QUEUE_ENTRY_MAX = 100,    // queue entries fetched per node
};

struct survey {
    struct doctor_context *doctor;
    const struct command_line *line;
    struct trust trust;
    struct queues queues;
    struct job_facts *jobs; // owned; sorted by job name
    size_t count, capacity;
    struct buffer worker_upstreams; // the patterns that jobs for workers depend on, each ending with a NUL
};

static bool has_outline(const struct trust *trust, const struct job_view *view)
{
    CLEANUP(buffer_deinit) struct buffer unused = {0};
    struct envelope envelope;
    return !envelope_parse(view->row->definition, &envelope) &&
           outline_derive(&envelope, &trust->log.fleet, authority_log_find_key(&trust->log, &envelope.signer),
                          &unused);
}

static int add_job(void *context, const struct job_view *view)
{
    struct survey *survey = context;
    const struct definition *definition = &view->signed_.definition;
    if (!view->row)
        return COMMAND_DONE;
    struct job_facts *facts = APPEND(survey->jobs, survey->count, survey->capacity);
    facts_init(facts, survey->doctor, view);
    facts->is_restricted = share_key_is_restricted(&survey->trust.log, &view->signed_.signer_id);
    facts->is_tainted = gate_is_tainted(&survey->trust.log, definition);
    facts->has_outline = has_outline(&survey->trust, view);
    for (size_t i = 0; definition_allows_workers(definition) && i < definition->trigger_count; i++)
        for (size_t k = 0; k < definition->triggers[i].job_count; k++)
            buffer_add(&survey->worker_upstreams, definition->triggers[i].jobs[k],
                       strlen(definition->triggers[i].jobs[k]) + 1);
    return COMMAND_DONE;
}

static int compare_jobs(const void *left, const void *right)
{
    return strcmp(((const struct job_facts *)left)->job, ((const struct job_facts *)right)->job);
}

static struct job_facts *find(const struct survey *survey, const char *job)
{
    const struct job_facts key = {.job = job};
    return survey->count ? bsearch(&key, survey->jobs, survey->count, sizeof key, compare_jobs) : NULL;
}

// ---- screening ----

static void find_paused_upstream(const struct survey *survey, struct job_facts *facts)
{
    for (size_t i = 0; i < facts->upstream_count; i++) {
        const struct job_facts *upstream = find(survey, facts->upstreams[i]);
        if (upstream && upstream->is_paused)
            facts->paused_upstream = upstream;
    }
}

// Sets facts->blocker to a job that this job depends on and that has failed or cannot run until a user
// intervenes. Returns true if this call set it.
static bool find_blocker(const struct survey *survey, struct job_facts *facts)
{
    for (size_t i = 0; !facts->blocker && i < facts->upstream_count; i++) {
        const struct job_facts *upstream = find(survey, facts->upstreams[i]);
        if (upstream && (upstream->has_failed || not_run_check_is_stuck(upstream) ||
                         (upstream->blocker && !upstream->is_paused))) {
            facts->blocker = upstream;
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
        find_paused_upstream(survey, &survey->jobs[i]);
    for (int depth = 0; has_more && depth < depth_max; depth++) {
        has_more = false;
        for (size_t i = 0; i < survey->count; i++)
            has_more |= find_blocker(survey, &survey->jobs[i]);
    }
}

static void screen_queues(struct survey *survey)
{
    const struct control_request request = {
        .kind = CONTROL_QUEUE, .job = survey->doctor->job, .limit = QUEUE_ENTRY_MAX};
    if (!doctor_has_time(survey->doctor) || !queues_fetch(&survey->doctor->client, &request, &survey->queues))
        report_skipped(&survey->doctor->report, "the queues");
    for (size_t i = 0; i < survey->queues.entry_count; i++) {
        const struct control_queue_entry *entry = &survey->queues.entries[i];
        struct job_facts *facts = entry->state == CONTROL_WAITING && entry->waited_ms >= RUN_LATE_MS
                                      ? find(survey, entry->job)
                                      : NULL;
        if (facts && (!facts->queued || entry->waited_ms > facts->queued->waited_ms))
            facts->queued = entry;
    }
}

static void mark_suspect(void *survey, const char *job)
{
    struct job_facts *facts = find(survey, job);
    if (facts)
        facts->is_suspect = true;
}

// Finds the jobs whose runs need a closer look. Failures are fetched as signed records from all nodes. The
// far more numerous other runs are searched by the nodes that store them.
static void screen_runs(struct survey *survey)
{
    struct doctor_context *doctor = survey->doctor;
    struct control_reply reply;
    doctor_send(doctor, &(struct control_request){.kind = CONTROL_RUNS,
                                                  .since_ms = doctor->since_ms,
                                                  .limit = FAILURE_COUNT_MAX,
                                                  .failed = true});
    while (doctor_next(doctor, CONTROL_REPLY_RUN, &reply))
        mark_suspect(survey, reply.is.run.job);
    // Counting a long history is no sign of a stuck agent, and leaves the other checks their time.
    const uint64_t began_ms = clock_now_ms();
    doctor->extra_wait_ms = CLIENT_TIMEOUT_MS - DOCTOR_TIMEOUT_MS;
    const bool is_complete =
        !doctor->timed_out &&
        run_counts_fetch(&doctor->client, doctor->since_ms, mark_suspect, survey).is_complete;
    doctor->extra_wait_ms = 0;
    doctor->until_ms += clock_now_ms() - began_ms;
    if (!is_complete && !doctor->unreachable_count)
        report_skipped(&doctor->report, "the recent runs of some jobs (%s)",
                       reason_advice(REASON_ADVICE_EXAMINE_JOB));
}

// ---- examining single jobs ----

enum urgency { NEEDS_ACTION, BLOCKED_UPSTREAM, HAD_PROBLEM, PAUSED, HEALTHY };

static enum urgency urgency_of(const struct job_facts *facts)
{
    if (health_is_bad(facts->health))
        return facts->blocker ? BLOCKED_UPSTREAM : NEEDS_ACTION;
    if (facts->is_paused || facts->problem[0] || facts->blocker || facts->paused_upstream ||
        facts->health == HEALTH_ASLEEP)
        return PAUSED;
    return facts->is_suspect || facts->queued || facts->has_conflict ? HAD_PROBLEM : HEALTHY;
}

// Reports that the job's last run did not succeed. Used when the job's owner says so but the fetched history
// does not show that run yet.
static void add_last_failure(struct doctor_context *doctor, const struct job_facts *facts)
{
    const char *kind = ledger_status_is(facts->last_status, LEDGER_IS_FAILURE) ? "failed" : "not_fired";
    report_add(&doctor->report,
               &(struct report_finding){.kind = kind, .needs_action = true, .job = facts->job},
               "the last run of %s, due %s, %s", facts->name, doctor_time(doctor, facts->last_due_ms).text,
               print_outcome(facts->last_status));
    report_advise(&doctor->report, REASON_ADVICE_SEE_WHY, facts->name, "");
}

// Reports duplicate runs and conflicting edits, both of which a network partition can cause.
static void add_duplicates(struct doctor_context *doctor, const struct job_facts *facts)
{
    const struct report_finding finding = {.kind = "double", .job = facts->job};
    const struct control_run *newest = NULL;
    size_t count = 0;
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++)
        if (row->duplicate_count && row->due_ms >= doctor->since_ms && !count++)
            newest = row;
    if (newest) {
        report_add(&doctor->report, &finding,
                   "%s ran more than once for %s, most recently for %s: during a network partition each side "
                   "runs the job, and a lost run is started again",
                   facts->name, print_count(count, "due time").text,
                   doctor_time(doctor, newest->due_ms).text);
        report_advise(&doctor->report, REASON_ADVICE_PREVENT_DUPLICATES, facts->name);
    }
    if (facts->has_conflict) {
        report_add(&doctor->report, &finding,
                   "%s was changed on two nodes concurrently; only one of the changes is in effect",
                   facts->name);
        report_advise(&doctor->report, REASON_ADVICE_SEE_JOB, facts->name);
    }
}

// Runs all checks on one job. Returns true if they added a finding.
static bool examine_job(struct survey *survey, struct job_facts *facts)
{
    struct doctor_context *doctor = survey->doctor;
    const size_t before = doctor->report.count;
    facts_fetch_rows(facts, doctor);
    fail_check_job(doctor, facts);
    not_run_check_job(doctor, &survey->trust, facts);
    if (facts->has_failed && !report_count_urgent(&doctor->report, facts->job))
        add_last_failure(doctor, facts);
    late_check_job(doctor, facts);
    log_check_job(doctor, facts);
    add_duplicates(doctor, facts);
    return doctor->report.count > before;
}

// Finds other jobs with the same problem as `facts` and marks them to be reported together with it. One
// offline node may block thousands of jobs, and separate findings for them would crowd out everything else.
static void group_alike(const struct survey *survey, struct job_facts *facts)
{
    for (struct job_facts *other = facts + 1;
         facts->problem[0] && !facts->is_paused && other < survey->jobs + survey->count; other++) {
        if (urgency_of(other) != urgency_of(facts) || other->is_paused ||
            strcmp(other->problem, facts->problem) != 0)
            continue;
        other->is_reported = true;
        facts->alike_count++;
    }
}

struct rest { // summary of the jobs that have problems but were not examined in detail
    size_t count, urgent_count;
    const struct job_facts *first;
};

static void add_remainder(struct doctor_context *doctor, const struct rest *rest)
{
    if (!rest->count)
        return;
    const struct report_finding finding = {.kind = "more", .needs_action = rest->urgent_count > 0};
    if (rest->urgent_count) {
        report_add(&doctor->report, &finding, "and %s failed or cannot run, such as %s",
                   print_count(rest->urgent_count, "more job").text, rest->first->name);
        report_advise(&doctor->report, REASON_ADVICE_SEE_JOBS);
    } else {
        report_add(&doctor->report, &finding, "and %s with a past problem or a pause",
                   print_count(rest->count, "more job").text);
        report_advise(&doctor->report, REASON_ADVICE_EXAMINE, rest->first->name);
    }
    report_skipped(&doctor->report, "the causes for %s", print_count(rest->count, "job").text);
}

static void examine_fleet(struct survey *survey)
{
    struct doctor_context *doctor = survey->doctor;
    struct rest rest = {0};
    size_t seen = 0, unhealthy = 0;
    screen_runs(survey);
    for (size_t pass = 0; pass < 2 * HEALTHY;
         pass++) // at each urgency, the jobs of restricted keys come last
        for (struct job_facts *facts = survey->jobs; facts < survey->jobs + survey->count; facts++) {
            const enum urgency urgency = urgency_of(facts);
            if (2 * (size_t)urgency + facts->is_restricted != pass || facts->is_reported)
                continue;
            if (seen++ < JOB_CHECK_COUNT_MAX && doctor_has_time(doctor)) {
                group_alike(survey, facts);
                unhealthy += examine_job(survey, facts) + facts->alike_count;
                continue;
            }
            rest.first = rest.count++ ? rest.first : facts;
            rest.urgent_count += urgency < HAD_PROBLEM;
        }
    add_remainder(doctor, &rest);
    if (unhealthy + rest.count < survey->count)
        report_ok(&doctor->report, "%zu of %s", survey->count - unhealthy - rest.count,
                  print_count(survey->count, "job").text);
}

static void add_not_due(struct doctor_context *doctor, const struct job_facts *facts)
{
    struct print_text last = {""}, next = {""};
    if (facts->row_count)
        last = print_format("; last due %s", doctor_time(doctor, facts->rows[0].last_due_ms).text);
    if (facts->next_ms)
        next = print_format("; next due %s", doctor_time(doctor, facts->next_ms).text);
    report_add(&doctor->report, &(struct report_finding){.kind = "not_fired", .job = facts->job},
               "%s did not run because it was not due in that period (schedule: %s)%s%s", facts->name,
               facts->when, last.text, next.text);
    report_advise(&doctor->report, REASON_ADVICE_SEE_JOB, facts->name);
}

static void add_summary(struct doctor_context *doctor, const struct job_facts *facts)
{
    size_t count = 0, due_count = 0;
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++) {
        bool counts = !row->is_task && row->last_due_ms >= doctor->since_ms;
        due_count += counts;
        count += counts && row->status == LEDGER_OK && run_reply_late_ms(row, doctor->now_ms) < RUN_LATE_MS;
    }
    if (count)
        report_ok(&doctor->report, "%s ok and on time", print_count(count, "run").text);
    if (!due_count && (urgency_of(facts) == HAD_PROBLEM || urgency_of(facts) == HEALTHY))
        add_not_due(doctor, facts);
}

// Reports what the job's stream command has printed on each node. A source that is refused often says so on
// standard error and keeps running.
static void examine_stream(struct doctor_context *doctor, const struct job_facts *facts)
{
    struct control_reply reply;
    doctor_send(doctor, &(struct control_request){.kind = CONTROL_JOB, .job = facts->job});
    while (doctor_next(doctor, CONTROL_REPLY_JOB, &reply))
        for (size_t i = 0; i < reply.is.job.stream_count; i++) {
            const struct control_stream *stream = &reply.is.job.streams[i];
            AUTO_FREE char *text =
                print_new("the stream of %s on %s has printed %s", facts->name, stream->node,
                          job_view_describe_lines(stream, doctor->zone.zone, doctor->now_ms).text);
            if (stream->last_error_ms < MIN_OF(doctor->since_ms, stream->last_line_ms + 1)) {
                report_ok(&doctor->report, "%s", text);
                continue;
            }
            report_add(
                &doctor->report,
                &(struct report_finding){.kind = "stream", .job = facts->job, .quote = stream->last_error},
                "%s; it last wrote to standard error %s", text,
                doctor_time(doctor, stream->last_error_ms).text);
            report_advise(&doctor->report, REASON_ADVICE_SEE_JOB, facts->name);
        }
}

static void examine_streams(const struct survey *survey)
{
    size_t count = 0;
    for (size_t i = 0; i < survey->count; i++) {
        if (!survey->jobs[i].has_stream)
            continue;
        if (count++ < JOB_CHECK_COUNT_MAX && doctor_has_time(survey->doctor))
            examine_stream(survey->doctor, &survey->jobs[i]);
        else
            report_skipped(&survey->doctor->report, "some streams (%s)",
                           reason_advice(REASON_ADVICE_EXAMINE_JOB));
    }
}

static int examine_one(struct survey *survey)
{
    struct job_facts *facts = find(survey, survey->doctor->job);
    struct job_view view = {0};
    if (facts) {
        (void)examine_job(survey, facts);
        add_summary(survey->doctor, facts);
        if (facts->has_stream)
            examine_stream(survey->doctor, facts);
        return COMMAND_DONE;
    }
    // The job is not in the list. Request it by name, so that the agent supplies the error message.
    int status = job_view_open(&survey->doctor->client, &survey->trust, survey->doctor->job, &view);
    job_view_close(&view);
    return status == COMMAND_DONE ? print_failure("the job was added a moment ago; try again") : status;
}

// Reports the upstream jobs that workers get whole (core/fleet/workers/upstream_outlines.h).
static void check_outlines(const struct survey *survey)
{
    const char *patterns = (const char *)survey->worker_upstreams.data;
    for (size_t i = 0; i < survey->count; i++) {
        const struct job_facts *facts = &survey->jobs[i];
        bool is_exposed = false;
        for (size_t at = 0; !facts->has_outline && at < survey->worker_upstreams.size;
             at += strlen(patterns + at) + 1)
            is_exposed |= name_glob(patterns + at, facts->job);
        if (!is_exposed)
            continue;
        report_add(&survey->doctor->report, &(struct report_finding){.kind = "version"},
                   "%s was signed by version 1.0, so the workers of its downstream jobs can read it",
                   name_short_job(facts->job));
        report_advise(&survey->doctor->report, REASON_ADVICE_SIGN_AGAIN, name_short_job(facts->job));
    }
}

static void check_tainted(const struct survey *survey)
{
    for (const struct job_facts *facts = survey->jobs; facts < survey->jobs + survey->count; facts++) {
        if (!facts->is_tainted)
            continue;
        report_add(&survey->doctor->report, &(struct report_finding){.kind = "key"},
                   "%s was edited under key changes that are now void, so it may keep a thief's command",
                   name_short_job(facts->job));
        report_advise(&survey->doctor->report, REASON_ADVICE_REVIEW_JOB, name_short_job(facts->job));
    }
}

static int examine_all(struct survey *survey)
{
    if (survey->count)
        qsort(survey->jobs, survey->count, sizeof *survey->jobs, compare_jobs);
    find_blockers(survey);
    screen_queues(survey);
    if (survey->doctor->job)
        return examine_one(survey);
    if (survey->count)
        examine_fleet(survey);
    check_outlines(survey);
    check_tainted(survey);
    key_check_all(survey->doctor, survey->line, &survey->trust);
    examine_streams(survey);
    return COMMAND_DONE;
}

int job_check_all(struct doctor_context *doctor, const struct command_line *line)
{
    struct survey survey = {.doctor = doctor, .line = line};
    int status = trust_open(line, &doctor->client, &survey.trust);
    if (status == COMMAND_DONE)
        status = job_view_each(&doctor->client, &survey.trust, add_job, &survey);
    if (status == COMMAND_DONE)
        status = examine_all(&survey);
    while (survey.count)
        facts_deinit(&survey.jobs[--survey.count]);
    free(survey.jobs);
    buffer_deinit(&survey.worker_upstreams);
    queues_deinit(&survey.queues);
    trust_close(&survey.trust);
    return status;
}
