#include "node/cli/doctor/fail_check.h"

#include <string.h>

#include "node/cli/client/last_run.h"
#include "node/cli/output/local_time.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum { READ_MS = 5000 }; // time limit for fetching the last line of a log

struct failures {
    const struct control_run *newest;
    const struct control_run *first; // oldest of the consecutive failures that end with `newest`
    const struct control_run *good;  // last successful run before `first`, or NULL if none is recorded
    uint64_t row_count; // number of scheduled runs in a row that failed, from `first` to `newest`
    uint64_t count;     // number of scheduled runs that failed in the examined period
};

// Returns true if the history row is a command that ran and failed for good. The summary row of a run with
// several tasks never counts, because only the tasks execute commands.
static bool is_failure(const struct control_run *row)
{
    return ledger_status_is(run_status_of_reply(row), LEDGER_IS_FAILURE) && !row->task_count;
}

// Returns the job's newest failed run that should be reported, or NULL. If that run consists of several tasks
// and one of them failed, returns the first failed task instead.
static const struct control_run *find_newest(const struct doctor_context *doctor,
                                             const struct job_facts *facts)
{
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++) {
        if (!ledger_status_is(run_status_of_reply(row), LEDGER_IS_FAILURE) ||
            !facts_is_of_interest(facts, doctor, row))
            continue;
        for (const struct control_run *task = row + 1; task < facts->rows + facts->row_count && task->is_task;
             task++)
            if (row->task_count && is_failure(task))
                return task;
        return row;
    }
    return NULL;
}

// Counts the failures up to `newest`. For a job that runs on several nodes, a success on another node does
// not end the series of consecutive failures.
static struct failures count_failures(const struct doctor_context *doctor, const struct job_facts *facts,
                                      const struct control_run *newest)
{
    struct failures failures = {.newest = newest, .first = newest, .row_count = 1, .count = 1};
    int64_t counted_ms = newest->due_ms;
    for (const struct control_run *row = newest + 1; row < facts->rows + facts->row_count; row++) {
        bool is_alike =
            !facts->is_spread || (row->due_ms != newest->due_ms && strcmp(row->node, newest->node) == 0);
        if (!failures.good && row->status == LEDGER_OK && is_alike)
            failures.good = row;
        if (!is_failure(row) || (facts->is_spread && row->due_ms == counted_ms))
            continue;
        counted_ms = row->due_ms;
        failures.count += row->due_ms >= doctor->since_ms;
        failures.row_count += !failures.good;
        failures.first = failures.good ? failures.first : row;
    }
    return failures;
}

// Describes on which nodes the job fails, like " only on pi1 (ok on nas)" or " on pi1".
static struct print_text describe_where(const struct job_facts *facts, const struct failures *failures)
{
    const char *node = failures->newest->node, *other_node = NULL, *ok_node = NULL;
    // For a sharded job, name only the failed shard and its node. Each shard does different work, so the
    // success of other shards does not show that the job works on their nodes.
    if (facts->has_shards && failures->newest->is_task)
        return print_format(" in %s%s%s", failures->newest->task_text, node[0] ? " on " : "", node);
    for (const struct control_run *row = facts->rows; node[0] && row < facts->rows + facts->row_count;
         row++) {
        if (!row->node[0] || strcmp(row->node, node) == 0)
            continue;
        if (!other_node && is_failure(row) && row->due_ms >= failures->first->due_ms)
            other_node = row->node;
        // Mention a success on another node only if it is a fair comparison: it happened after the failures
        // began, or it was the last success before them and the job has not been edited since.
        if (!ok_node && row->status == LEDGER_OK &&
            (row->due_ms >= failures->first->due_ms ||
             (row == failures->good && row->started_ms >= facts->changed_ms)))
            ok_node = row->node;
    }
    if (other_node && ok_node)
        return print_format(" on %s and %s, not on %s", node, other_node, ok_node);
    if (other_node)
        return print_format(" on every node it ran on (%s, %s)", node, other_node);
    if (ok_node)
        return print_format(" only on %s (ok on %s)", node, ok_node);
    return print_format("%s%s", node[0] ? " on " : "", node);
}

static struct print_text describe_change(const struct doctor_context *doctor, const struct job_facts *facts,
                                         const struct failures *failures)
{
    const struct control_run *good = failures->good;
    const int64_t first_ms = MAX_OF(failures->first->started_ms, failures->first->due_ms);
    const struct print_text changed = doctor_time(doctor, facts->changed_ms);
    if (facts->changed_ms > MAX_OF(failures->newest->started_ms, failures->newest->due_ms))
        return print_format("; the job has been changed and has not run since");
    if (good && good->started_ms < facts->changed_ms && facts->changed_ms <= first_ms)
        return print_format("; the failures began with version %llu, saved %s",
                            (unsigned long long)facts->version, changed.text);
    return print_format("%s", good || failures->row_count == 1 ? "" : "; no recorded run succeeded");
}

// Explains the shell's special exit codes 126 and 127. Returns "" for any other result.
static const char *explain_exit_code(const struct control_run *row)
{
    if (row->status == LEDGER_FAILED && row->exit_code == 126)
        return " (a command is not executable)";
    return row->status == LEDGER_FAILED && row->exit_code == 127 ? " (a command was not found)" : "";
}

static struct print_text describe_how(const struct doctor_context *doctor, const struct control_run *row)
{
    const enum reason_code code = reason_code(row->reason);
    if (row->status == LEDGER_TIMEOUT && (code == REASON_TIME_LIMIT || code == REASON_TIME_LIMIT_KILLED))
        return print_format("it hit its time limit after %s",
                            print_duration(MAX_OF(row->ended_ms - row->started_ms, 0)).text);
    const char *status = row->status == LEDGER_FAILED && code ? "" : ledger_status_text(row->status);
    struct print_text how = print_format(
        "%s%s%s%s", status, status[0] && code ? ", " : "",
        local_time_reason_brief(doctor->zone.zone, row->reason, doctor->now_ms).text, explain_exit_code(row));
    name_trim(how.text);
    return how;
}

static void advise(struct doctor_context *doctor, const struct job_facts *facts,
                   const struct control_run *row)
{
    const char *channel = definition_channel_name(facts->job);
    if (channel)
        report_advise(&doctor->report, REASON_ADVICE_TEST_CHANNEL, channel);
    else if (row->output_bytes && !row->task_count)
        facts_advise_logs(doctor, row);
    else
        facts_advise_why(facts, doctor, row);
}

static void add_cancelled(struct doctor_context *doctor, const struct job_facts *facts)
{
    const struct control_run *newest = NULL;
    size_t count = 0;
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++)
        if (row->status == LEDGER_CANCELLED && !row->is_task &&
            reason_code(row->reason) != REASON_JOB_DELETED && row->due_ms >= doctor->since_ms && !count++)
            newest = row;
    if (!newest)
        return;
    report_add(&doctor->report, &(struct report_finding){.kind = "failed", .job = facts->job},
               "%s was cancelled %sat %s%s", facts->name,
               count > 1 ? print_format("%zu times, last ", count).text : "",
               doctor_time(doctor, newest->due_ms).text,
               facts->replaces ? ": with `--busy replace` each new run cancels the previous one" : "");
    facts_advise_why(facts, doctor, newest);
}

// Reports the newest failed attempt that another one follows. It needs no action, because the run may still
// succeed.
static void add_retrying(struct doctor_context *doctor, const struct job_facts *facts)
{
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++) {
        if (!run_reply_is_retrying(row))
            continue;
        const bool has_ended = row->status != LEDGER_OPEN; // a task's row shows the retry itself
        report_add(&doctor->report, &(struct report_finding){.kind = "retrying", .job = facts->job},
                   "%s is being retried: attempt %u of the run due %s %s on %s%s%s", facts->name,
                   row->attempt, doctor_time(doctor, row->due_ms).text, has_ended ? "ended" : "is pending",
                   row->node, has_ended ? ": " : "", has_ended ? describe_how(doctor, row).text : "");
        advise(doctor, facts, row);
        return;
    }
}

void fail_check_job(struct doctor_context *doctor, const struct job_facts *facts)
{
    const struct control_run *row = find_newest(doctor, facts);
    add_cancelled(doctor, facts);
    add_retrying(doctor, facts);
    if (!row)
        return;
    const struct failures failures = count_failures(doctor, facts, row);
    const bool still_fails = (facts->has_failed && ledger_status_is(facts->last_status, LEDGER_IS_FAILURE)) ||
                             reason_code(facts->problem) == REASON_SELF_PAUSED;
    const uint64_t count = still_fails ? failures.row_count : failures.count;
    const struct print_text line =
        row->output_bytes && !row->task_count && doctor_has_time(doctor)
            ? last_run_fetch_line(&doctor->client, facts->job, &row->run, clock_now_ms() + READ_MS)
            : print_format("%s", "");
    const struct print_text at = doctor_time(doctor, still_fails ? failures.first->due_ms : row->due_ms);
    const struct print_text when = count == 1
                                       ? print_format("at %s", at.text)
                                       : print_format("%llu times%s %s", (unsigned long long)count,
                                                      still_fails ? " in a row since" : ", last at", at.text);
    const struct report_finding finding = {
        .kind = "failed", .needs_action = still_fails, .job = facts->job, .quote = line.text};
    const struct print_text where = describe_where(facts, &failures);
    report_add(&doctor->report, &finding, "%s failed %s%s%s: %s%s", facts->name, when.text,
               where.text[0] ? "," : "", where.text, describe_how(doctor, row).text,
               still_fails                       ? describe_change(doctor, facts, &failures).text
               : facts->last_status == LEDGER_OK ? "; it has since recovered"
                                                 : "");
    advise(doctor, facts, row);
}
