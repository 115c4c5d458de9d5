// `doctor`: late? did not fire? failed? log incomplete? The cause, and what to type.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/job_view.h"
#include "node/cli/agent/option.h"
#include "node/cli/agent/place.h"
#include "node/cli/commands.h"
#include "node/cli/doctor/host_check.h"
#include "node/cli/doctor/job_check.h"
#include "node/cli/doctor/member_check.h"
#include "node/cli/job/wording.h"
#include "node/io/clock.h"

enum { DAY_MS = 24 * 3600 * 1000 };

// ---- what `status` says ----

// The agent's problems are sentences (node/core/api/problems.c), known here by their words. What they advise
// beyond a look, like expelling, stays in the sentence with its condition.
static const struct {
    const char *words;
    const char *kind;    // NULL: another check tells it, with its cause
    const char *command; // NULL: that of its kind, on this machine
} PROBLEMS[] = {
    {" has not answered for ", NULL, NULL},
    {"is unknown on this machine", NULL, NULL},
    {"its clock is not trusted", NULL, NULL},
    {" cannot see to all jobs", "node", "katydid status"},
    {"the disk ", "disk", NULL},
    {"time zone data ", "zone", NULL},
    {"the clock is not trusted", "clock", "katydid clock"},
    {" is not confined", "confinement", "katydid status --node"},
    {"no other node answers", "port", "ip address"},
    {" operator ", "key", "katydid key list"},
    {"the root key ", "key", "katydid key list"},
    {"", "node", "katydid members"},
};

static bool is_of_job(const char *problem)
{
    return wording_begins(problem, "job ") || wording_begins(problem, "channel ");
}

// Is it to be mended on another node? Of two sets of zone data the older one is.
static bool find_place(const char *problem, char ret_node[NAME_ROOM])
{
    char here[MEMBER_ZONE_DATA_ROOM], there[MEMBER_ZONE_DATA_ROOM];
    if (sscanf(problem, "time zone data differs from that of node %63[^:]: %15s here, %15s", ret_node, here,
               there) == 3)
        return strcmp(there, here) < 0;
    return strstr(problem, " cannot see to all jobs") && sscanf(problem, "node %63s", ret_node) == 1;
}

static void tell_problem(struct checkup *checkup, const char *problem)
{
    char node[NAME_ROOM];
    size_t i = 0;
    while (!strstr(problem, PROBLEMS[i].words))
        i++;
    if (!PROBLEMS[i].kind)
        return;
    const struct report_finding finding = {
        .kind = PROBLEMS[i].kind, .needs_person = true, .on = find_place(problem, node) ? node : NULL};
    report_add(&checkup->report, &finding, "%s", problem);
    if (PROBLEMS[i].command || finding.on)
        report_command(&checkup->report, "%s", PROBLEMS[i].command ? PROBLEMS[i].command : "katydid doctor");
    else if (strcmp(finding.kind, "disk") == 0)
        host_check_advise_disk(checkup);
    else
        host_check_advise_zones(checkup);
}

// Those of jobs come last, so where the last one is of none, more of the fleet may have had no place.
static void tell_problems(struct checkup *checkup)
{
    const size_t listed = MIN_OF(checkup->problem_count, (size_t)PROBLEMS_COUNT_MAX - 1);
    for (size_t i = 0; i < listed; i++)
        if (!is_of_job(checkup->problems[i]))
            tell_problem(checkup, checkup->problems[i]);
    if (checkup->problem_count > listed && !is_of_job(checkup->problems[listed - 1]))
        report_unseen(&checkup->report, "problems that `katydid status` has no room for");
}

static bool ask_status(struct checkup *checkup)
{
    struct control_reply reply;
    if (!client_find(&checkup->client, &(struct control_request){.kind = CONTROL_STATUS},
                     CONTROL_REPLY_STATUS, &reply))
        return false;
    checkup->fleet = checkup_keep(checkup, reply.is.status.fleet_name);
    checkup->problem_count = MIN_OF(reply.is.status.problem_count, COUNT_OF(checkup->problems));
    for (size_t i = 0; i < checkup->problem_count; i++)
        checkup->problems[i] = checkup_keep(checkup, reply.is.status.problems[i]);
    if (reply.is.status.drained) {
        report_add(&checkup->report, &(struct report_finding){.kind = "node"},
                   "this node was drained, and takes no work until it is told to");
        report_command(&checkup->report, "katydid drain --undo");
    }
    return true;
}

// ---- the visit ----

// Machines first: their trouble is often the cause of that of jobs.
static int ask_agent(struct checkup *checkup, const struct command_line *line)
{
    report_well(&checkup->report, "the agent");
    tell_problems(checkup);
    checkup_ask_members(checkup);
    member_check_all(checkup);
    int status = job_check_all(checkup, line);
    checkup_tell_unreachable(checkup);
    if (!checkup->is_mute)
        return status;
    host_check_mute(checkup);
    report_unseen(&checkup->report, "whatever was left when the agent fell silent");
    return COMMAND_DONE;
}

// Where no node lives, or one of somebody else, the usual line says all.
static int refuse(const struct command_line *line)
{
    struct client client;
    int status = client_open(line, &client);
    client_close(&client);
    return status == COMMAND_DONE ? print_failure("the agent started a moment ago; try again") : status;
}

static int visit(struct checkup *checkup, const struct command_line *line)
{
    struct pin pin;
    char *directory = place_agent(line);
    bool is_open = checkup_open(checkup, directory), answers = false;
    free(directory);
    if (!is_open && trust_read_pin(checkup->client.directory, &pin))
        return refuse(line);
    if (!is_open)
        host_check_absent(checkup);
    else if (!host_check_stopped(checkup) && !(answers = ask_status(checkup)))
        host_check_mute(checkup);
    int status = answers ? ask_agent(checkup, line) : COMMAND_DONE;
    if (!answers)
        report_unseen(&checkup->report,
                      "jobs and the other nodes (`katydid doctor` on one of them does that)");
    if (!report_has_kind(&checkup->report, "disk"))
        host_check_disk(checkup);
    host_check_boot(checkup);
    return status;
}

static int read_options(const struct command_line *line, struct checkup *checkup, char job[NAME_JOB_ROOM])
{
    const struct typed_time_context context = {checkup->zone.zone, checkup->now_ms, TYPED_TIME_PAST};
    const char *typed = command_line_argument(line, 0);
    checkup->since_ms = checkup->now_ms - DAY_MS;
    checkup->job = typed ? job : NULL;
    int status = option_time(line, "since", &context, &checkup->since_ms);
    if (status == COMMAND_DONE && checkup->since_ms > checkup->now_ms)
        return print_usage("--since lies ahead; write a time that has passed, like 2h or yesterday 12:00");
    return status == COMMAND_DONE && typed ? job_view_name(typed, job) : status;
}

int commands_doctor(const struct command_line *line)
{
    struct checkup checkup = {.report.directory = command_line_find(line, "dir"),
                              .fleet = "this machine",
                              .zone = zone_file_local(),
                              .now_ms = clock_wall_ms()};
    char job[NAME_JOB_ROOM];
    int status = read_options(line, &checkup, job);
    if (status == COMMAND_DONE)
        status = visit(&checkup, line);
    if (status == COMMAND_DONE && command_line_has(line, "json"))
        report_print_document(&checkup.report, checkup.since_ms);
    else if (status == COMMAND_DONE)
        report_print(&checkup.report, checkup.job ? name_short_job(job) : checkup.fleet,
                     checkup_time(&checkup, checkup.since_ms / 60000 * 60000).text);
    if (status == COMMAND_DONE && report_count_needs(&checkup.report, NULL))
        status = COMMAND_FAILED;
    checkup_close(&checkup);
    return status;
}
