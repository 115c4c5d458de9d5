#include "node/cli/doctor/log_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    MEBIBYTE = 1024 * 1024,
    READ_BYTES_MAX = 8 * MEBIBYTE, // of more the limit alone tells
    LIMIT_MEBIBYTES_MAX = 256,     // that a job may ask for
    COPIED_MS = 10000,             // after its end a run is with all its keepers
};

static const struct control_run *choose(const struct checkup *checkup, const struct chart *chart)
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

struct reading {
    uint64_t kept_bytes;
    char unreachable[NAME_ROOM]; // who could not be asked: the run's node, else any; "": nobody
};

static struct reading read_log(struct checkup *checkup, const struct control_run *row)
{
    const struct print_text id = print_hex(&row->run, sizeof row->run);
    const struct control_reply *end = &checkup->client.end;
    struct reading reading = {0};
    struct control_reply reply;
    checkup_send(checkup, &(struct control_request){.kind = CONTROL_LOGS, .run = id.text});
    while (checkup_next(checkup, CONTROL_REPLY_LOG, &reply))
        reading.kept_bytes += reply.is.log.stream ? reply.is.log.data.size : 0;
    for (size_t i = 0; i < end->unreachable_count; i++)
        if (i == 0 || strcmp(end->unreachable[i], row->node) == 0)
            snprintf(reading.unreachable, sizeof reading.unreachable, "%s", end->unreachable[i]);
    return reading;
}

static void tell_limit(struct checkup *checkup, const struct chart *chart, const struct control_run *row)
{
    uint64_t mebibytes = 1;
    while (mebibytes * MEBIBYTE < row->output_bytes && mebibytes < LIMIT_MEBIBYTES_MAX)
        mebibytes *= 2;
    report_add(
        &checkup->report, &(struct report_finding){.kind = "log", .job = chart->job},
        "the log of %s at %s was truncated in the middle: the run wrote %s, and the output limit is %s",
        chart->name, checkup_time(checkup, row->due_ms).text, print_size(row->output_bytes).text,
        print_size(chart->output_limit_bytes).text);
    report_command(&checkup->report, "katydid set %s --output-limit %lluM", chart->name,
                   (unsigned long long)mebibytes);
}

static void tell_gap(struct checkup *checkup, const struct chart *chart, const struct control_run *row,
                     const char *why)
{
    report_add(&checkup->report, &(struct report_finding){.kind = "log", .job = chart->job},
               "the log of %s at %s %s", chart->name, checkup_time(checkup, row->due_ms).text, why);
    chart_advise_logs(checkup, row);
}

static void check_bytes(struct checkup *checkup, const struct chart *chart, const struct control_run *row)
{
    const struct reading reading = read_log(checkup, row);
    const struct print_text has =
        print_format("has %s of %s", print_size(reading.kept_bytes).text, print_size(row->output_bytes).text);
    if (reading.kept_bytes >= row->output_bytes || checkup->is_mute)
        return;
    AUTO_FREE char *why =
        reading.unreachable[0]
            ? print_new("%s: the rest may be on %s, which is unreachable", has.text, reading.unreachable)
        : !reading.kept_bytes ? print_new("was deleted to free space for newer output")
        : row->started_ms < chart->changed_ms
            ? print_new("%s: the output limit was lower then, or part of it was deleted to free space",
                        has.text)
            : print_new(
                  "%s: part of it was deleted to free space, or the agent on %s restarted during the run",
                  has.text, row->node);
    tell_gap(checkup, chart, row, why);
}

// Where the fleet is one machine, people know it.
static void check_copies(struct checkup *checkup, const struct chart *chart, const struct control_run *row)
{
    if (!checkup->job || row->copies != 1 || checkup->member_count < 2 ||
        checkup->now_ms - row->ended_ms < COPIED_MS)
        return;
    report_add(
        &checkup->report, &(struct report_finding){.kind = "log", .job = chart->job},
        "only one reachable node stores the run of %s at %s and its log; both are lost if its disk fails",
        chart->name, checkup_time(checkup, row->due_ms).text);
    report_command(&checkup->report, "katydid owner %s", chart->name);
}

// Only who asks about the job is told: it is no trouble.
static void tell_running(struct checkup *checkup, const struct chart *chart)
{
    const struct control_run *row = chart->rows;
    if (checkup->job && chart->row_count && row->status == LEDGER_OPEN && row->started_ms && !row->part_count)
        tell_gap(checkup, chart, row,
                 print_format("is not complete yet: the job has been running for %s on %s",
                              print_duration(MAX_OF(checkup->now_ms - row->started_ms, 0)).text, row->node)
                     .text);
}

void log_check_job(struct checkup *checkup, const struct chart *chart)
{
    const struct control_run *row = choose(checkup, chart);
    tell_running(checkup, chart);
    if (!row)
        return;
    if (row->status == LEDGER_LOST)
        tell_gap(checkup, chart, row,
                 print_format("may be incomplete: %s went down during the run", row->node).text);
    else if (row->output_bytes > chart->output_limit_bytes && row->started_ms >= chart->changed_ms)
        tell_limit(checkup, chart, row);
    else if (row->output_bytes <= READ_BYTES_MAX && checkup_has_time(checkup))
        check_bytes(checkup, chart, row);
    else
        report_unseen(&checkup->report, "whether the log of %s is complete", chart->name);
    check_copies(checkup, chart, row);
}
