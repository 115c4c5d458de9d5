#include "node/cli/doctor/log_check.h"

#include <stdio.h>
#include <string.h>

enum {
    MEBIBYTE = 1024 * 1024,
    READ_BYTES_MAX = 8 * MEBIBYTE, // larger logs are only compared with the output limit
    LIMIT_MEBIBYTES_MAX = 256,     // the largest output limit that a job may set
    REPLICATED_MS = 10000,         // time after which a finished run should be on all replicas
};

static const struct control_run *choose_run(const struct doctor_context *checkup,
                                            const struct job_facts *chart)
{
    const struct control_run *newest = NULL;
    for (const struct control_run *row = chart->rows; row < chart->rows + chart->row_count; row++) {
        if (row->part_count || !row->has_run || row->status == LEDGER_OPEN || row->due_ms < checkup->since_ms)
            continue;
        if (row->status == LEDGER_LOST || row->output_bytes > chart->output_limit_bytes)
            return row;
        newest = newest || !row->output_bytes ? newest : row;
    }
    return newest;
}

struct log_size {
    uint64_t kept_bytes;
    char unreachable[NAME_SIZE]; // an unreachable node, preferably the run's own, or "" if none
};

static struct log_size read_log(struct doctor_context *checkup, const struct control_run *row)
{
    const struct print_text id = print_hex(&row->run, sizeof row->run);
    const struct control_reply *end = &checkup->client.end;
    struct log_size log_size = {0};
    struct control_reply reply;
    doctor_send(checkup, &(struct control_request){.kind = CONTROL_LOGS, .run = id.text});
    while (doctor_next(checkup, CONTROL_REPLY_LOG, &reply))
        log_size.kept_bytes += reply.is.log.stream ? reply.is.log.data.size : 0;
    for (size_t i = 0; i < end->unreachable_count; i++)
        if (i == 0 || strcmp(end->unreachable[i], row->node) == 0)
            snprintf(log_size.unreachable, sizeof log_size.unreachable, "%s", end->unreachable[i]);
    return log_size;
}

static void add_truncated(struct doctor_context *checkup, const struct job_facts *chart,
                          const struct control_run *row)
{
    uint64_t mebibytes = 1;
    while (mebibytes * MEBIBYTE < row->output_bytes && mebibytes < LIMIT_MEBIBYTES_MAX)
        mebibytes *= 2;
    report_add(
        &checkup->report, &(struct report_finding){.kind = "log", .job = chart->job},
        "the log of %s at %s was truncated in the middle: the run wrote %s, and the output limit is %s",
        chart->name, doctor_time(checkup, row->due_ms).text, print_size(row->output_bytes).text,
        print_size(chart->output_limit_bytes).text);
    report_command(&checkup->report, "katydid set %s --output-limit %lluM", chart->name,
                   (unsigned long long)mebibytes);
}

static void add_gap(struct doctor_context *checkup, const struct job_facts *chart,
                    const struct control_run *row, const char *why)
{
    report_add(&checkup->report, &(struct report_finding){.kind = "log", .job = chart->job},
               "the log of %s at %s %s", chart->name, doctor_time(checkup, row->due_ms).text, why);
    facts_advise_logs(checkup, row);
}

static void check_bytes(struct doctor_context *checkup, const struct job_facts *chart,
                        const struct control_run *row)
{
    const struct log_size log_size = read_log(checkup, row);
    const struct print_text has = print_format("has %s of %s", print_size(log_size.kept_bytes).text,
                                               print_size(row->output_bytes).text);
    if (log_size.kept_bytes >= row->output_bytes || checkup->timed_out)
        return;
    AUTO_FREE char *why =
        log_size.unreachable[0]
            ? print_new("%s: the rest may be on %s, which is unreachable", has.text, log_size.unreachable)
        : !log_size.kept_bytes ? print_new("was deleted to free space for newer output")
        : row->started_ms < chart->changed_ms
            ? print_new("%s: the output limit was lower then, or part of it was deleted to free space",
                        has.text)
            : print_new(
                  "%s: part of it was deleted to free space, or the agent on %s restarted during the run",
                  has.text, row->node);
    add_gap(checkup, chart, row, why);
}

// Warns if only one node stores the run. Skipped in a single-node fleet, where this is obvious.
static void check_copies(struct doctor_context *checkup, const struct job_facts *chart,
                         const struct control_run *row)
{
    if (!checkup->job || row->copies != 1 || checkup->member_count < 2 ||
        checkup->now_ms - row->ended_ms < REPLICATED_MS)
        return;
    report_add(
        &checkup->report, &(struct report_finding){.kind = "log", .job = chart->job},
        "only one reachable node stores the run of %s at %s and its log; both are lost if its disk fails",
        chart->name, doctor_time(checkup, row->due_ms).text);
    report_command(&checkup->report, "katydid owner %s", chart->name);
}

// Mentions that the log is incomplete because the run is still in progress. Only `doctor JOB` shows this.
static void add_running(struct doctor_context *checkup, const struct job_facts *chart)
{
    const struct control_run *row = chart->rows;
    if (checkup->job && chart->row_count && row->status == LEDGER_OPEN && row->started_ms && !row->part_count)
        add_gap(checkup, chart, row,
                print_format("is not complete yet: the job has been running for %s on %s",
                             print_duration(MAX_OF(checkup->now_ms - row->started_ms, 0)).text, row->node)
                    .text);
}

void log_check_job(struct doctor_context *checkup, const struct job_facts *chart)
{
    const struct control_run *row = choose_run(checkup, chart);
    add_running(checkup, chart);
    if (!row)
        return;
    if (row->status == LEDGER_LOST)
        add_gap(checkup, chart, row,
                print_format("may be incomplete: %s went down during the run", row->node).text);
    else if (row->output_bytes > chart->output_limit_bytes && row->started_ms >= chart->changed_ms)
        add_truncated(checkup, chart, row);
    else if (row->output_bytes <= READ_BYTES_MAX && doctor_has_time(checkup))
        check_bytes(checkup, chart, row);
    else
        report_skipped(&checkup->report, "whether the log of %s is complete", chart->name);
    check_copies(checkup, chart, row);
}
