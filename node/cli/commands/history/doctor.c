// the `doctor` command: diagnoses late, missed and failed runs and incomplete logs, and suggests a command to
// fix each problem.
#include <string.h>

#include "node/cli/client/job_view.h"
#include "node/cli/client/location.h"
#include "node/cli/commands.h"
#include "node/cli/doctor/host_check.h"
#include "node/cli/doctor/job_check.h"
#include "node/cli/doctor/member_check.h"
#include "node/cli/options/option.h"
#include "node/os/clock.h"

enum { DAY_MS = 24 * 3600 * 1000 };

// ---- findings from the agent's status ----

// How to report each finding of the agent. Advice that is not safe to paste, such as expelling a node, stays
// in the finding's text together with its condition.
static const struct advice {
    enum reason_code code;
    const char *kind;    // finding kind, or NULL if another check reports the problem
    const char *command; // suggested command, or NULL if the check for this kind picks one
    bool is_remote;      // the command must be run on the node that the finding is about
} ADVICE[] = {
    {REASON_FINDING_NODE_OFFLINE, NULL, NULL, false},
    {REASON_FINDING_NODE_CLOCK_UNTRUSTED, NULL, NULL, false},
    {REASON_FINDING_ZONE_UNKNOWN, NULL, NULL, false},
    {REASON_FINDING_NODE_DISK_FULL, "node", "katydid status", true},
    {REASON_FINDING_NODE_DISK_FAILED, "node", "katydid status", true},
    {REASON_FINDING_NODE_RUNNER_FAILED, "node", "katydid status", true},
    {REASON_FINDING_DISK_FULL, "disk", NULL, false},
    {REASON_FINDING_DISK_FAILED, "disk", NULL, false},
    {REASON_FINDING_RUNNER_FAILED, "disk", NULL, false},
    {REASON_FINDING_ZONE_DATA_DIFFERS, "zone", NULL, false},
    {REASON_FINDING_CLOCK_UNTRUSTED, "clock", "katydid clock", false},
    {REASON_FINDING_UNCONFINED, "confinement", "katydid status --node", false},
    {REASON_FINDING_ISOLATED, "port", "ip address", false},
    {REASON_FINDING_KEY_EXPIRING, "key", "katydid key list", false},
    {REASON_FINDING_KEY_EXPIRED, "key", "katydid key list", false},
    {REASON_FINDING_KEY_POSTDATED, "key", "katydid key list", false},
    {REASON_FINDING_AUTHORITY_FORK, "key", "katydid key list", false},
    {REASON_NONE, "node", "katydid members", false}, // all other codes
};

static bool is_of_job(const struct control_problem *problem)
{
    return problem->matter == CONTROL_OF_JOB || problem->matter == CONTROL_OF_CHANNEL;
}

static bool has_older_zone_data(const char *problem)
{
    return reason_code(problem) == REASON_FINDING_ZONE_DATA_DIFFERS &&
           strcmp(reason_string(problem, "there").text, reason_string(problem, "here").text) < 0;
}

static void report_problem(struct doctor_context *checkup, const struct control_problem *problem)
{
    const struct advice *advice = ADVICE;
    while (advice->code && advice->code != reason_code(problem->text))
        advice++;
    if (!advice->kind)
        return;
    const bool is_remote = advice->is_remote || has_older_zone_data(problem->text);
    const struct report_finding finding = {
        .kind = advice->kind, .needs_action = true, .on = is_remote ? problem->subject : NULL};
    report_add(&checkup->report, &finding, "%s", doctor_text(checkup, problem->text).text);
    if (advice->command || is_remote)
        report_command(&checkup->report, "%s", advice->command ? advice->command : "katydid doctor");
    else if (strcmp(finding.kind, "disk") == 0)
        host_check_advise_disk(checkup);
    else
        host_check_advise_zones(checkup);
}

// Reports the agent's findings that are not about jobs. Job findings come last in its list, so if the list
// was truncated before them, some node findings may be missing.
static void report_problems(struct doctor_context *checkup)
{
    const size_t listed = MIN_OF(checkup->problem_count, (size_t)PROBLEMS_COUNT_MAX - 1);
    for (size_t i = 0; i < listed; i++)
        if (!is_of_job(&checkup->problems[i]))
            report_problem(checkup, &checkup->problems[i]);
    if (checkup->problem_count > listed && !is_of_job(&checkup->problems[listed - 1]))
        report_skipped(&checkup->report, "further problems that `katydid status` does not list");
}

static bool ask_status(struct doctor_context *checkup)
{
    struct control_reply reply;
    if (!client_find(&checkup->client, &(struct control_request){.kind = CONTROL_STATUS},
                     CONTROL_REPLY_STATUS, &reply))
        return false;
    checkup->fleet = doctor_copy(checkup, reply.is.status.fleet_name);
    checkup->problem_count = MIN_OF(reply.is.status.finding_count, COUNT_OF(checkup->problems));
    for (size_t i = 0; i < checkup->problem_count; i++) {
        const struct control_problem *found = &reply.is.status.findings[i];
        checkup->problems[i] = (struct control_problem){found->matter, doctor_copy(checkup, found->subject),
                                                        doctor_copy(checkup, found->text)};
    }
    if (reply.is.status.drained) {
        report_add(&checkup->report, &(struct report_finding){.kind = "node"},
                   "this node is drained and accepts no work");
        report_command(&checkup->report, "katydid drain --undo");
    }
    return true;
}

// ---- running the checks ----

// Runs the checks that need the agent. Nodes are checked first, because node problems often cause job
// problems.
static int ask_agent(struct doctor_context *checkup, const struct command_line *line)
{
    report_ok(&checkup->report, "the agent");
    report_problems(checkup);
    doctor_fetch_members(checkup);
    member_check_all(checkup);
    int status = job_check_all(checkup, line);
    doctor_add_unreachable(checkup);
    if (!checkup->timed_out)
        return status;
    host_check_hung(checkup);
    report_skipped(&checkup->report, "the remaining checks (the agent stopped responding)");
    return COMMAND_DONE;
}

// Fails with the usual connection error. Used when the directory holds no node, or one that belongs to
// another user.
static int fail_to_connect(const struct command_line *line)
{
    struct client client;
    int status = client_open(line, &client);
    client_close(&client);
    return status == COMMAND_DONE ? print_failure("the agent started a moment ago; try again") : status;
}

static int run_checks(struct doctor_context *checkup, const struct command_line *line)
{
    struct pin pin;
    AUTO_FREE char *directory = location_agent(line);
    bool is_open = doctor_open(checkup, directory), answers = false;
    if (!is_open && trust_read_pin(checkup->client.directory, &pin))
        return fail_to_connect(line);
    if (!is_open)
        host_check_absent(checkup);
    else if (!host_check_stopped(checkup) && !(answers = ask_status(checkup)))
        host_check_hung(checkup);
    int status = answers ? ask_agent(checkup, line) : COMMAND_DONE;
    if (!answers)
        report_skipped(&checkup->report, "jobs and other nodes (run `katydid doctor` on another node)");
    if (!report_has_kind(&checkup->report, "disk"))
        host_check_disk(checkup);
    host_check_boot(checkup);
    return status;
}

static int read_options(const struct command_line *line, struct doctor_context *checkup,
                        char job[NAME_JOB_SIZE])
{
    const struct typed_time_context context = {checkup->zone.zone, checkup->now_ms, TYPED_TIME_PAST};
    const char *typed = command_line_argument(line, 0);
    checkup->since_ms = checkup->now_ms - DAY_MS;
    checkup->job = typed ? job : NULL;
    RETURN_IF_ERROR(option_time(line, "since", &context, &checkup->since_ms));
    if (checkup->since_ms > checkup->now_ms)
        return print_usage("--since must be in the past, such as 2h or \"yesterday 12:00\"");
    return typed ? job_view_name(typed, job) : COMMAND_DONE;
}

int commands_doctor(const struct command_line *line)
{
    CLEANUP(doctor_close)
    struct doctor_context checkup = {.report.directory = command_line_find(line, "dir"),
                                     .fleet = "this machine",
                                     .zone = zone_file_local(),
                                     .now_ms = clock_wall_ms()};
    char job[NAME_JOB_SIZE];
    RETURN_IF_ERROR(read_options(line, &checkup, job));
    RETURN_IF_ERROR(run_checks(&checkup, line));
    if (command_line_has(line, "json"))
        report_print_document(&checkup.report, checkup.since_ms);
    else
        report_print(&checkup.report, checkup.job ? name_short_job(job) : checkup.fleet,
                     doctor_time(&checkup, checkup.since_ms / 60000 * 60000).text);
    return report_count_needs(&checkup.report, NULL) ? COMMAND_FAILED : COMMAND_DONE;
}
