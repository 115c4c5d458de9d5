// the `status` command: summarizes the fleet's health, with a suggested command for each problem.
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/client/chain_text.h"
#include "node/cli/client/client.h"
#include "node/cli/client/last_run.h"
#include "node/cli/client/one_off_work.h"
#include "node/cli/client/run_counts.h"
#include "node/cli/commands.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/cli/output/wrap.h"
#include "node/io/json/reply_json.h"
#include "node/os/clock.h"
#include "proto/base/time_units.h"
#include "proto/reason/reason.h"

enum {
    NEXT_COUNT = CONTROL_OVERVIEW_NEXT_COUNT,
    DAY_TIMEOUT_MS = 3000, // for counting the runs of the last 24 hours
};

// ---- this node ----

static uint64_t size_of_files(int directory, const char *name)
{
    struct dirent *entry;
    struct stat status;
    uint64_t size_bytes = 0;
    int folder = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *list = folder < 0 ? NULL : fdopendir(folder);
    while (list && (entry = readdir(list))) {
        if (!fstatat(folder, entry->d_name, &status, AT_SYMLINK_NOFOLLOW) && S_ISREG(status.st_mode))
            size_bytes += (uint64_t)status.st_blocks * 512;
    }
    if (list)
        closedir(list);
    return size_bytes;
}

// Returns the disk space used by the data directory, or 0 if it is not readable.
static uint64_t stored_bytes(const struct client *client)
{
    int directory = client->is_elsewhere ? -1 : open(client->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return 0;
    uint64_t size_bytes = size_of_files(directory, "net") + size_of_files(directory, "runner");
    close(directory);
    return size_bytes;
}

static void print_node(const struct control_status *status, uint64_t size_bytes)
{
    static const char *const STORAGE[] = {[MEMBER_STORAGE_OK] = "ok",
                                          [MEMBER_STORAGE_FULL] = "disk full",
                                          [MEMBER_STORAGE_FAILED] = "disk failed"};
    putchar('\n');
    print_line("fleet     %s (%s), authority entry %llu", status->fleet_name,
               print_hex(&status->fleet, 8).text, (unsigned long long)status->authority_number);
    print_line("node      %s, katydid %s, up %s, %s%s", status->node_name, status->version,
               print_duration((int64_t)status->up_ms / 1000 * 1000).text,
               status->accepts_work ? "accepts work" : "accepts no work",
               status->drained ? " (drained)" : "");
    for (size_t i = 0; i < status->listen_count; i++)
        print_line("%s  %s", i ? "        " : "address ", status->listen[i]);
    print_line("members   %u alive, %u suspect, %u dead%s", status->members_alive, status->members_suspect,
               status->members_dead, status->isolated ? "; isolated: no other node is reachable" : "");
    print_line("jobs      %u, %u paused, %u owned here; %u running, %u queued here", status->jobs,
               status->jobs_paused, status->jobs_owned, status->running, status->queued);
    print_line("clock     %s%s",
               status->clock_trusted ? "trusted" : "not trusted, so this node schedules no time-based jobs: ",
               reason_text(status->clock_reason).text);
    print_line("storage   %s%s%s; the database is limited to %s", STORAGE[status->storage],
               size_bytes ? ", " : "", size_bytes ? print_size(size_bytes).text : "",
               print_size(status->storage_max_bytes).text);
    if (status->keep_ms)
        print_line("          keeps history for at most %s", print_duration((int64_t)status->keep_ms).text);
    if (status->keep_runs)
        print_line("          keeps at most %u runs of a job", status->keep_runs);
    print_line("confined  %s%s%s", print_confined(status->confined),
               status->confinement_missing[0] ? "; missing: " : "", status->confinement_missing);
}

static void print_drained(const struct control_status *status)
{
    if (status->aside[0])
        wrap_field("stepped aside: ", "%s", reason_text(status->aside).text);
    if (status->aside[0] && status->drained_count == 1)
        return;
    AUTO_FREE char *names = print_commas(status->drained_nodes, status->drained_count);
    if (status->may_be_aside)
        wrap_field("drained: ", "%s; %s", names, reason_advice(REASON_ADVICE_SEE_ASIDE));
    else if (names[0])
        wrap_field("drained: ", "%s; %s", names,
                   reason_advice(REASON_ADVICE_UNDRAIN,
                                 status->drained_count == 1 ? status->drained_nodes[0] : "NODE"));
}

// Mentions history that was deleted for lack of space in the last week. That is not a problem that needs
// attention, because it is the normal state of a node on a small disk.
static void print_dropped(const struct control_status *status)
{
    const int64_t week_ms = INT64_C(7) * 24 * 3600 * 1000;
    if (status->has_audit_gaps) {
        putchar('\n');
        wrap_field("", "This node had no space to keep a year of changes; %s.",
                   reason_advice(REASON_ADVICE_SEE_AUDIT_GAPS));
    }
    if (!status->history_dropped_ms || status->history_dropped_ms < status->wall_ms - week_ms)
        return;
    putchar('\n');
    print_line("This node deletes its oldest output and history to stay within %s; %s.",
               print_size(status->storage_max_bytes).text, reason_advice(REASON_ADVICE_SEE_STORE_SIZE));
}

// Mentions a repair in the last week, and storage in which damage could go unnoticed or cost jobs.
static void print_damage(const struct control_status *status)
{
    const int64_t week_ms = INT64_C(7) * 24 * 3600 * 1000,
                  age_ms = status->wall_ms - status->storage_repaired_ms;
    if (status->storage_repaired_ms && age_ms < week_ms) {
        putchar('\n');
        print_line("This node repaired damaged storage %s ago%s. Its disk may be failing.",
                   print_duration(MAX_OF(age_ms / 1000, 1) * 1000).text,
                   status->storage_lost_ms >= status->storage_repaired_ms ? "" : " and lost nothing");
    }
    if (status->is_storage_unprotected) {
        putchar('\n');
        print_line("This node lacks the disk space to guard its database against damage; %s.",
                   reason_advice(REASON_ADVICE_GUARD_STORAGE));
    }
}

// ---- the fleet ----

struct job_entry { // a failed job with its last status, or an upcoming one with its due time
    char name[NAME_JOB_SIZE];
    int64_t at_ms;
    enum ledger_status status;
    bool has_next_step;
};

struct overview {
    // Second connection to the agent; reusing the first would overwrite the strings of the status reply
    struct client client;
    uint64_t until_ms;        // after this deadline, no more optional details are fetched
    struct job_entry *failed; // owned: failed jobs
    size_t failed_count, failed_capacity;
    struct reason *covered; // owned; findings that would repeat the line about a failed run
    size_t covered_count, covered_capacity;
    struct job_entry next[NEXT_COUNT]; // upcoming jobs, soonest first
    struct job_entry retry;            // the earliest pending retry
    size_t retry_count;                // number of jobs with a pending retry
};

static void insert_next(struct overview *overview, struct job_entry job)
{
    for (struct job_entry *place = overview->next; job.at_ms && place < overview->next + NEXT_COUNT;
         place++) {
        if (place->at_ms && place->at_ms <= job.at_ms)
            continue;
        const struct job_entry later = *place;
        *place = job;
        job = later;
    }
}

// Collects the failed and upcoming jobs. Signatures are not verified, because `katydid status` shows only
// names and times and trusts the agent for those.
static void fetch_jobs(struct overview *overview)
{
    struct control_reply reply;
    client_send(&overview->client, &(struct control_request){.kind = CONTROL_JOBS,
                                                             .overview = true,
                                                             .local = clock_now_ms() > overview->until_ms});
    while (client_next(&overview->client, CONTROL_REPLY_JOB, &reply)) {
        const struct control_job *row = &reply.is.job;
        struct job_entry job = {.status = row->last_status, .has_next_step = row->has_next_step};
        snprintf(job.name, sizeof job.name, "%s", row->job);
        if (last_run_failed(row))
            *APPEND(overview->failed, overview->failed_count, overview->failed_capacity) = job;
        job.at_ms = row->retry_ms;
        if (job.at_ms && (!overview->retry_count++ || job.at_ms < overview->retry.at_ms))
            overview->retry = job;
        job.at_ms = row->paused || !row->owner[0] ? 0 : row->next_ms;
        insert_next(overview, job);
    }
}

static void print_head(const struct control_status *status, const struct one_off_work *work)
{
    unsigned offline = status->members_dead, all = status->members_alive + status->members_suspect + offline;
    AUTO_FREE char *text =
        print_new("%s  %s%s%s; %s%s; %s", status->fleet_name, print_count(all, "node").text,
                  offline ? print_format(", %u offline", offline).text : "",
                  status->drained ? ", this one drained" : "", print_count(status->jobs, "job").text,
                  status->jobs_paused ? print_format(", %u paused", status->jobs_paused).text : "",
                  status->problem_count      ? "needs attention:"
                  : one_off_needs_look(work) ? "check the one-off work below"
                                             : "no problems");
    wrap_line("", text, 2);
}

static void print_marked(const char *text)
{
    enum terminal_colour colour = terminal_has_colour(stdout) ? TERMINAL_RED : TERMINAL_PLAIN;
    printf("%s!%s ", terminal_start(colour), terminal_reset(colour));
    wrap_print(text, (struct wrap){2, 4, terminal_columns(stdout)}, stdout);
    putchar('\n');
}

static void print_chain(struct overview *overview, const char *job, const struct ledger_root *root)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    if (clock_now_ms() > overview->until_ms || !chain_view_load(&view, &overview->client, job, root, false) ||
        !chain_view_has_steps(&view))
        return;
    AUTO_FREE char *summary = chain_text_summary(&view);
    wrap_line("    ", summary, 6);
}

// Prints a failed job with details of its last run. Returns false, printing nothing, if no details are
// available.
static bool print_failed(struct overview *overview, const struct job_entry *job)
{
    const struct last_run last =
        last_run_fetch(&overview->client, job->name, job->status, overview->until_ms);
    const char *name = name_short_job(job->name);
    if (!last.count)
        return false;
    const struct print_text repeats = print_format(", %llu times%s in a row", (unsigned long long)last.count,
                                                   last.has_more ? " or more" : "");
    const struct print_text run = last.has_later ? print_hex(&last.run, 4) : print_format("%s", name);
    const struct reason advice = last.output_bytes ? reason_make(REASON_ADVICE_SEE_LOGS, run.text)
                                                   : reason_make(REASON_ADVICE_SEE_WHY, run.text, "");
    AUTO_FREE char *text = print_new(
        "job %s: %s %s%s%s%s%s%s; %s", name, ledger_status_text(last.status),
        print_relative(MIN_OF(last.at_ms, clock_wall_ms()), clock_wall_ms()).text, last.node[0] ? " on " : "",
        last.node, last.count > 1 ? repeats.text : "", last.reason.packed[0] ? ": " : "",
        reason_text(last.reason.packed).text, reason_text(advice.packed).text);
    print_marked(text);
    *APPEND(overview->covered, overview->covered_count, overview->covered_capacity) =
        reason_make(REASON_FINDING_JOB_PROBLEM, job->name, last.reason.packed);
    if (last.output_bytes) {
        const struct print_text line =
            last_run_fetch_line(&overview->client, job->name, &last.run, overview->until_ms);
        if (line.text[0])
            wrap_line("    > ", line.text, 6);
    }
    if (job->has_next_step || !last.is_first)
        print_chain(overview, job->name, &last.root);
    return true;
}

// Prints one problem that the agent reported. For a failed job, adds the details of its last run.
static void print_problem(struct overview *overview, const struct control_problem *finding)
{
    for (size_t i = 0; i < overview->covered_count; i++)
        if (strcmp(overview->covered[i].packed, finding->text) == 0)
            return;
    const bool is_failure = reason_code(finding->text) == REASON_FINDING_JOB_FAILED;
    for (size_t i = 0; is_failure && i < overview->failed_count; i++)
        if (strcmp(overview->failed[i].name, finding->subject) == 0 &&
            print_failed(overview, &overview->failed[i]))
            return;
    print_marked(reason_text(finding->text).text);
}

static void print_day(struct overview *overview)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    uint64_t end_ms = clock_now_ms() + DAY_TIMEOUT_MS;
    CLEANUP(client_close) struct client client = {0};
    struct run_counts day = {0};
    if (client_open_until(&overview->client, &end_ms, &client))
        day = run_counts_fetch(&client, clock_wall_ms() - DAY_MS, NULL, NULL);
    if (!day.is_complete && clock_now_ms() >= end_ms) {
        wrap_field("  last 24h   ", "not counted within %d s; %s", DAY_TIMEOUT_MS / 1000,
                   reason_advice(REASON_ADVICE_SEE_RUNS));
        return;
    }
    for (int status = LEDGER_OK; status > LEDGER_OPEN; status--)
        if (day.by_status[status])
            buffer_add_format(&text, "%s%llu %s", text.size ? ", " : "",
                              (unsigned long long)day.by_status[status],
                              ledger_status_text((enum ledger_status)status));
    if (!text.size)
        buffer_add_format(&text, "no finished runs");
    if (day.duplicate_count)
        buffer_add_format(&text, "; %llu ran twice", (unsigned long long)day.duplicate_count);
    if (day.pruned_count)
        buffer_add_format(&text, "; older runs of %s are not counted",
                          print_count(day.pruned_count, "job").text);
    if (!day.is_complete)
        buffer_add_format(&text, "; may be incomplete");
    buffer_add_u8(&text, 0);
    wrap_line("  last 24h   ", (const char *)text.data, 13);
}

static void print_next(const struct overview *overview)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (const struct job_entry *job = overview->next; job < overview->next + NEXT_COUNT && job->at_ms; job++)
        buffer_add_format(&text, "%s%s %s", text.size ? ", " : "", name_short_job(job->name),
                          print_relative(MAX_OF(job->at_ms, clock_wall_ms()), clock_wall_ms()).text);
    buffer_add_u8(&text, 0);
    if (text.data[0])
        wrap_line("  next       ", (const char *)text.data, 13);
}

static void print_retries(const struct overview *overview)
{
    const struct job_entry *job = &overview->retry;
    const int64_t now_ms = clock_wall_ms();
    if (!overview->retry_count)
        return;
    AUTO_FREE char *text =
        print_new("%s %s%s", name_short_job(job->name),
                  job->at_ms > now_ms ? print_relative(job->at_ms, now_ms).text : "now",
                  overview->retry_count > 1
                      ? print_format(", and %s", print_count(overview->retry_count - 1, "more job").text).text
                      : "");
    wrap_line("  retrying   ", text, 13);
}

static void print_screen(const struct command_line *line, const struct control_status *status,
                         const struct client *client, const struct one_off_work *work, uint64_t until_ms)
{
    struct overview overview = {.until_ms = until_ms};
    bool has_jobs = status->jobs && client_open_quietly(client->directory, &overview.client);
    if (has_jobs)
        fetch_jobs(&overview);
    print_head(status, work);
    for (size_t i = 0; i < status->finding_count; i++) {
        fputs(i ? "" : "\n", stdout);
        print_problem(&overview, &status->findings[i]);
    }
    if (has_jobs) {
        putchar('\n');
        if (client->end.unreachable_count) // counting would wait for the same nodes again
            wrap_line("  last 24h   ", "not counted, because not all nodes answer", 13);
        else
            print_day(&overview);
        print_retries(&overview);
        print_next(&overview);
    }
    one_off_print(work);
    print_drained(status);
    print_dropped(status);
    print_damage(status);
    if (command_line_has(line, "node"))
        print_node(status, stored_bytes(client));
    client_close(&overview.client);
    free(overview.failed);
    free(overview.covered);
}

// ---- the command ----

static json_t *status_document(const struct control_reply *reply, const struct client *client,
                               const struct one_off_work *work)
{
    json_t *object = reply_json(reply, NULL);
    json_object_set_new(object, "stored_bytes", document_number(stored_bytes(client)));
    json_object_set_new(object, "one_off", one_off_document(work));
    return object;
}

int commands_status(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    struct control_reply reply;
    CLEANUP(one_off_deinit) struct one_off_work work = {0};
    uint64_t until_ms = clock_now_ms() + LAST_RUN_TIMEOUT_MS;
    const struct control_request request = {.kind = CONTROL_STATUS, .overview = !result_is_json()};
    RETURN_IF_ERROR(client_open(line, &client));
    RETURN_IF_ERROR(client_query(&client, &request, CONTROL_REPLY_STATUS, &reply));
    const uint64_t began_ms = clock_now_ms();
    one_off_fetch(&client, &work);
    until_ms += clock_now_ms() - began_ms;
    one_off_add_problems(&work, &reply.is.status);
    RESULT_SHOW(status_document(&reply, &client, &work),
                print_screen(line, &reply.is.status, &client, &work, until_ms));
    return !client.end.exit_status && reply.is.status.problem_count ? COMMAND_FAILED
                                                                    : (int)client.end.exit_status;
}
