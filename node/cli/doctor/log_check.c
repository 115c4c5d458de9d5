#include "node/cli/doctor/log_check.h"

#include <stdio.h>
#include <string.h>

enum {
    MEBIBYTE = 1024 * 1024,
    // A larger log is not downloaded; its size is only compared with the job's output limit
    READ_BYTES_MAX = 8 * MEBIBYTE,
    LIMIT_MEBIBYTES_MAX = 256, // the largest output limit that a job may set
    REPLICATED_MS = 10000,     // time after which a finished run should be on all replicas
};

static const struct control_run *choose_run(const struct doctor_context *doctor,
                                            const struct job_facts *facts)
{
    const struct control_run *newest = NULL;
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++) {
        if (row->task_count || !row->has_run || row->status == LEDGER_OPEN || row->due_ms < doctor->since_ms)
            continue;
        if (row->status == LEDGER_LOST || row->output_bytes > facts->output_limit_bytes)
            return row;
        newest = newest || !row->output_bytes ? newest : row;
    }
    return newest;
}

struct log_size {
    uint64_t kept_bytes;
    // Name of a node that did not reply, preferably the one that ran the job, or ""
    char unreachable[NAME_SIZE];
};

static struct log_size read_log(struct doctor_context *doctor, const char *job, const struct control_run *row)
{
    const struct print_text id = print_hex(&row->run, sizeof row->run);
    const struct control_reply *end = &doctor->client.end;
    struct log_size log_size = {0};
    struct control_reply reply;
    doctor_send(doctor, &(struct control_request){.kind = CONTROL_LOGS, .job = job, .run = id.text});
    while (doctor_next(doctor, CONTROL_REPLY_LOG, &reply))
        log_size.kept_bytes += reply.is.log.stream ? reply.is.log.data.size : 0;
    for (size_t i = 0; i < end->unreachable_count; i++)
        if (i == 0 || strcmp(end->unreachable[i], row->node) == 0)
            snprintf(log_size.unreachable, sizeof log_size.unreachable, "%s", end->unreachable[i]);
    return log_size;
}

static void add_truncated(struct doctor_context *doctor, const struct job_facts *facts,
                          const struct control_run *row)
{
    uint64_t mebibytes = 1;
    while (mebibytes * MEBIBYTE < row->output_bytes && mebibytes < LIMIT_MEBIBYTES_MAX)
        mebibytes *= 2;
    report_add(
        &doctor->report, &(struct report_finding){.kind = "log", .job = facts->job},
        "the log of %s at %s was truncated in the middle: the run wrote %s, and the output limit is %s",
        facts->name, doctor_time(doctor, row->due_ms).text, print_size(row->output_bytes).text,
        print_size(facts->output_limit_bytes).text);
    report_advise(&doctor->report, REASON_ADVICE_RAISE_OUTPUT_LIMIT, facts->name, mebibytes);
}

static void add_gap(struct doctor_context *doctor, const struct job_facts *facts,
                    const struct control_run *row, const char *why)
{
    report_add(&doctor->report, &(struct report_finding){.kind = "log", .job = facts->job},
               "the log of %s at %s %s", facts->name, doctor_time(doctor, row->due_ms).text, why);
    facts_advise_logs(doctor, row);
}

static void check_bytes(struct doctor_context *doctor, const struct job_facts *facts,
                        const struct control_run *row)
{
    const struct log_size log_size = read_log(doctor, facts->job, row);
    const struct print_text has = print_format("has %s of %s", print_size(log_size.kept_bytes).text,
                                               print_size(row->output_bytes).text);
    if (log_size.kept_bytes >= row->output_bytes || doctor->timed_out)
        return;
    AUTO_FREE char *why =
        log_size.unreachable[0]
            ? print_new("%s: the rest may be on %s, which is unreachable", has.text, log_size.unreachable)
        : !log_size.kept_bytes ? print_new("was deleted to free space for newer output")
        : row->started_ms < facts->changed_ms
            ? print_new("%s: the output limit was lower then, or part of it was deleted to free space",
                        has.text)
            : print_new(
                  "%s: part of it was deleted to free space, or the agent on %s restarted during the run",
                  has.text, row->node);
    add_gap(doctor, facts, row, why);
}

// Warns if only one node stores the run's records. The warning is skipped in a single-node fleet, where this
// is obvious.
static void check_copies(struct doctor_context *doctor, const struct job_facts *facts,
                         const struct control_run *row)
{
    if (!doctor->job || row->copies != 1 || doctor->member_count < 2 ||
        doctor->now_ms - row->ended_ms < REPLICATED_MS)
        return;
    report_add(
        &doctor->report, &(struct report_finding){.kind = "log", .job = facts->job},
        "only one reachable node stores the run of %s at %s and its log; both are lost if its disk fails",
        facts->name, doctor_time(doctor, row->due_ms).text);
    report_advise(&doctor->report, REASON_ADVICE_SEE_OWNER, facts->name);
}

// Mentions that the log is incomplete because the run is still in progress. Only `doctor JOB` shows this.
static void add_running(struct doctor_context *doctor, const struct job_facts *facts)
{
    const struct control_run *row = facts->rows;
    if (doctor->job && facts->row_count && row->status == LEDGER_OPEN && row->started_ms && !row->task_count)
        add_gap(doctor, facts, row,
                print_format("is not complete yet: the job has been running for %s on %s",
                             print_duration(MAX_OF(doctor->now_ms - row->started_ms, 0)).text, row->node)
                    .text);
}

void log_check_job(struct doctor_context *doctor, const struct job_facts *facts)
{
    const struct control_run *row = choose_run(doctor, facts);
    add_running(doctor, facts);
    if (!row)
        return;
    if (row->status == LEDGER_LOST)
        add_gap(doctor, facts, row,
                print_format("may be incomplete: %s went down during the run", row->node).text);
    else if (row->output_bytes > facts->output_limit_bytes && row->started_ms >= facts->changed_ms)
        add_truncated(doctor, facts, row);
    else if (row->output_bytes <= READ_BYTES_MAX && doctor_has_time(doctor))
        check_bytes(doctor, facts, row);
    else
        report_skipped(&doctor->report, "whether the log of %s is complete", facts->name);
    check_copies(doctor, facts, row);
}
