// the `doctor` command: diagnoses late, missed and failed runs and incomplete logs, and suggests a command to
// fix each problem.
#include <string.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/one_off_work.h"
#include "node/cli/commands.h"
#include "node/cli/doctor/host_check.h"
#include "node/cli/doctor/job_check.h"
#include "node/cli/doctor/member_check.h"
#include "node/cli/options/option.h"
#include "node/os/clock.h"
#include "proto/base/time_units.h"

// ---- findings from the agent's status ----

// The `kind` of each problem that the agent reports, or NULL if another check reports it.
static const struct category {
    enum reason_code code;
    const char *kind;
} CATEGORIES[] = {
    {REASON_FINDING_NODE_OFFLINE, NULL},
    {REASON_FINDING_NODE_LONG_OFFLINE, NULL},
    {REASON_FINDING_NODE_CLOCK_UNTRUSTED, NULL},
    {REASON_FINDING_ZONE_UNKNOWN, NULL},
    {REASON_FINDING_DISK_FULL, "disk"},
    {REASON_FINDING_STORE_EXCEEDED, "disk"},
    {REASON_FINDING_DISK_FAILED, "disk"},
    {REASON_FINDING_STORAGE_LOST_HISTORY, "disk"},
    {REASON_FINDING_STORAGE_LOST_JOBS, "disk"},
    {REASON_FINDING_RUNNER_FAILED, "disk"},
    {REASON_FINDING_ZONE_DATA_DIFFERS, "zone"},
    {REASON_FINDING_CLOCK_UNTRUSTED, "clock"},
    {REASON_FINDING_CLOCK_WENT_BACK, "clock"},
    {REASON_FINDING_UNCONFINED, "confinement"},
    {REASON_FINDING_ISOLATED, "port"},
    {REASON_FINDING_KEY_EXPIRING, "key"},
    {REASON_FINDING_KEY_EXPIRED, "key"},
    {REASON_FINDING_KEY_POSTDATED, "key"},
    {REASON_FINDING_AUTHORITY_FORK, "key"},
    {REASON_FINDING_AUTHORITY_VOID, "key"},
    {REASON_FINDING_AUTHORITY_RIVAL, "key"},
    {REASON_FINDING_VOTERS_AT_RISK, "voters"},
    {REASON_FINDING_VOTERS_NO_MAJORITY, "voters"},
    {REASON_FINDING_VOTERS_PENDING, "voters"},
    {REASON_FINDING_VOTER_REMOVED, "voters"},
    {REASON_NONE, "node"}, // default for all other reason codes
};

static bool is_of_job(const struct control_problem *problem)
{
    return problem->topic == CONTROL_OF_JOB || problem->topic == CONTROL_OF_CHANNEL;
}

static bool has_older_zone_data(const char *problem)
{
    return reason_code(problem) == REASON_FINDING_ZONE_DATA_DIFFERS &&
           strcmp(reason_string(problem, "here").text, "unknown") != 0 &&
           (strcmp(reason_string(problem, "there").text, "unknown") == 0 ||
            strcmp(reason_string(problem, "there").text, reason_string(problem, "here").text) < 0);
}

static void report_problem(struct doctor_context *doctor, const struct control_problem *problem)
{
    const struct category *category = CATEGORIES;
    while (category->code && category->code != reason_code(problem->text))
        category++;
    if (!category->kind)
        return;
    const bool is_remote = reason_command(problem->text, "").is_remote || has_older_zone_data(problem->text);
    const struct report_finding finding = {
        .kind = category->kind, .needs_action = true, .on = is_remote ? problem->subject : NULL};
    report_add(&doctor->report, &finding, "%s", doctor_problem_text(doctor, problem->text, "").text);
    if (strcmp(finding.kind, "disk") == 0)
        host_check_advise_disk(doctor);
    else if (strcmp(finding.kind, "zone") == 0 && !is_remote)
        host_check_advise_zones(doctor);
    else if (!report_take_command(&doctor->report, problem->text, ""))
        report_add_advice(&doctor->report,
                          is_remote ? REASON_CONST(ADVICE_EXAMINE) : REASON_CONST(ADVICE_SEE_MEMBERS));
}

static void report_work(struct doctor_context *doctor, const char *kind, const char *reason, const char *name)
{
    report_add(&doctor->report, &(struct report_finding){.kind = kind, .needs_action = true}, "%s",
               doctor_text(doctor, reason).text);
    // The command for the cause of blocked work might not accept the name of a batch
    const bool is_blocked = reason_code(reason) == REASON_FINDING_WORK_BLOCKED;
    report_take_command(&doctor->report, is_blocked ? REASON_CONST(FINDING_WORK_BLOCKED) : reason, name);
}

// Reports what a job's health does not show: dropped requests, blocked one-off work, and a secret that no run
// has needed yet.
static void report_job_problem(struct doctor_context *doctor, const struct control_problem *problem)
{
    const char *text = problem->text;
    if (doctor->job && strcmp(name_short_job(doctor->job), name_short_job(problem->subject)) != 0)
        return;
    if (reason_code(text) == REASON_FINDING_REQUESTS_DROPPED)
        report_work(doctor, "dropped", text, problem->subject);
    if (reason_code(text) == REASON_FINDING_WORK_BLOCKED || reason_code(text) == REASON_FINDING_BATCH_FAILED)
        report_work(doctor, "one_off", text, problem->subject);
    if (reason_code(text) == REASON_FINDING_JOB_PROBLEM &&
        (reason_find(text, REASON_SECRET_UNKNOWN) || reason_find(text, REASON_SECRET_NOT_SEALED) ||
         reason_find(text, REASON_SECRET_SIGNER_DENIED)))
        report_work(doctor, "secret", text, problem->subject);
}

// Reports the agent's problems that the job checks do not find. The agent sends a list of limited length,
// with job problems last. If that list is truncated and contains no job problem, some node problems may be
// missing too.
static void report_problems(struct doctor_context *doctor)
{
    const size_t listed = MIN_OF(doctor->problem_count, (size_t)PROBLEMS_COUNT_MAX - 1);
    for (size_t i = 0; i < listed; i++)
        if (!is_of_job(&doctor->problems[i]))
            report_problem(doctor, &doctor->problems[i]);
        else
            report_job_problem(doctor, &doctor->problems[i]);
    if (doctor->problem_count > listed && !is_of_job(&doctor->problems[listed - 1]))
        report_skipped(&doctor->report, "further problems, beyond the most that the agent lists");
}

static bool fetch_status(struct doctor_context *doctor)
{
    struct control_reply reply;
    if (!client_find(&doctor->client, &(struct control_request){.kind = CONTROL_STATUS}, CONTROL_REPLY_STATUS,
                     &reply))
        return false;
    doctor->fleet = doctor_copy(doctor, reply.is.status.fleet_name);
    doctor->problem_count = MIN_OF(reply.is.status.finding_count, COUNT_OF(doctor->problems));
    for (size_t i = 0; i < doctor->problem_count; i++) {
        const struct control_problem *found = &reply.is.status.findings[i];
        doctor->problems[i] = (struct control_problem){found->topic, doctor_copy(doctor, found->subject),
                                                       doctor_copy(doctor, found->text)};
    }
    if (reply.is.status.aside[0]) {
        report_add(&doctor->report, &(struct report_finding){.kind = "node"},
                   "this node has stepped aside: %s", reason_text(reply.is.status.aside).text);
    } else if (reply.is.status.drained) {
        report_add(&doctor->report, &(struct report_finding){.kind = "node"},
                   "this node is drained and accepts no work");
        report_advise(&doctor->report, REASON_ADVICE_UNDRAIN, "");
    }
    return true;
}

// ---- running the checks ----

// Reports the commands and upgrades that have failed or stopped.
static void check_one_off_work(struct doctor_context *doctor)
{
    CLEANUP(one_off_deinit) struct one_off_work work = {0};
    one_off_fetch(&doctor->client, &work);
    for (size_t i = 0; i < work.count; i++)
        if (work.items[i].finding.packed[0])
            report_work(doctor, "one_off", work.items[i].finding.packed, work.items[i].name);
    if (work.unchecked_count || !work.is_listed)
        report_skipped(&doctor->report, "some batches and commands (no answer in time)");
}

// Runs the checks that need the agent. Nodes are checked first, because node problems often cause job
// problems.
static int check_fleet(struct doctor_context *doctor, const struct command_line *line)
{
    report_ok(&doctor->report, "the agent");
    report_problems(doctor);
    doctor_fetch_members(doctor);
    member_check_all(doctor);
    int status = job_check_all(doctor, line);
    if (!doctor->job && !doctor->timed_out)
        check_one_off_work(doctor);
    doctor_add_unreachable(doctor);
    if (!doctor->timed_out)
        return status;
    host_check_hung(doctor);
    report_skipped(&doctor->report, "the remaining checks (the agent stopped responding)");
    return COMMAND_DONE;
}

// Prints the same "cannot connect" error as other commands and fails. Used when the data directory holds no
// node, or one that belongs to another user.
static int fail_to_connect(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    RETURN_IF_ERROR(client_open(line, &client));
    return print_failure("the agent started a moment ago; try again");
}

static int run_checks(struct doctor_context *doctor, const struct command_line *line)
{
    struct pin pin;
    AUTO_FREE char *directory = location_agent(line);
    bool is_open = doctor_open(doctor, directory), answers = false;
    if (is_open && doctor->client.is_elsewhere) {
        report_skipped(&doctor->report, "the node's disk and service (%s)",
                       reason_advice(REASON_ADVICE_EXAMINE_THERE));
        return fetch_status(doctor) ? check_fleet(doctor, line) : print_failure("the agent does not answer");
    }
    if (!is_open && trust_read_pin(doctor->client.directory, &pin))
        return fail_to_connect(line);
    if (!is_open)
        host_check_absent(doctor);
    else if (!host_check_stopped(doctor) && !(answers = fetch_status(doctor)))
        host_check_hung(doctor);
    int status = answers ? check_fleet(doctor, line) : COMMAND_DONE;
    if (!answers)
        report_skipped(&doctor->report, "jobs and other nodes (%s)",
                       reason_advice(REASON_ADVICE_EXAMINE_ELSEWHERE));
    if (!report_has_kind(&doctor->report, "disk"))
        host_check_disk(doctor);
    host_check_directory(doctor);
    host_check_boot(doctor);
    return status;
}

static int read_options(const struct command_line *line, struct doctor_context *doctor,
                        char job[NAME_JOB_SIZE])
{
    const struct typed_time_context context = {doctor->zone.zone, doctor->now_ms, TYPED_TIME_PAST};
    const char *typed = command_line_argument(line, 0);
    doctor->since_ms = doctor->now_ms - DAY_MS;
    doctor->job = typed ? job : NULL;
    RETURN_IF_ERROR(option_time(line, "since", &context, &doctor->since_ms));
    if (doctor->since_ms > doctor->now_ms)
        return print_usage("--since must be in the past, such as 2h or \"yesterday 12:00\"");
    return typed ? job_view_name(typed, job) : COMMAND_DONE;
}

int commands_doctor(const struct command_line *line)
{
    CLEANUP(doctor_close)
    struct doctor_context doctor = {.report.directory = command_line_find(line, "dir"),
                                    .fleet = "this machine",
                                    .zone = zone_file_local(),
                                    .now_ms = clock_wall_ms()};
    char job[NAME_JOB_SIZE];
    RETURN_IF_ERROR(read_options(line, &doctor, job));
    RETURN_IF_ERROR(run_checks(&doctor, line));
    RESULT_SHOW(report_document(&doctor.report, doctor.since_ms),
                report_print(&doctor.report, doctor.job ? name_short_job(job) : doctor.fleet,
                             doctor_time(&doctor, doctor.since_ms / 60000 * 60000).text));
    return report_count_urgent(&doctor.report, NULL) ? COMMAND_FAILED : COMMAND_DONE;
}
