// The table of commands: those that define, change and start jobs.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"
#include "node/cli/job/crontab_dialect.h"
#include "proto/definition_options.h"

#define OPTION(name, argument, is_repeatable, help) {name, argument, is_repeatable, help},
#define FIELD(number, kind, member, most, key, place, name, argument, help, ...)                             \
    {name, argument, false, help},

#define PRINT_RECORDS                                                                                        \
    {                                                                                                        \
        "print-records", NULL, false, "sign, but only print what POST /v1/records takes"                     \
    }

static const struct command_option ADD[] = {DEFINITION_OPTIONS(OPTION, FIELD)};

static const struct command_option APPLY[] = {
    {"dry-run", NULL, false, "only show what would change"},
    {"prune", NULL, false, "also delete jobs of these namespaces that no file has"},
    {"yes", NULL, false, "with --prune: delete without asking"},
    {"user", "NAME", false, "with whose rights jobs run that name no user"},
    {"replaces", "RECORDS", false, "one job, if its record,conflict,... (show --json) are these, or none"},
    PRINT_RECORDS,
};

static const struct command_option CHECK[] = {
    {"clash", "N", false, "say where more than N jobs are due at one instant (default 5)"},
};

static const struct command_option IMPORT[] = {
    {"user", "NAME", false, "the crontab or timers of this user, or whose FILE is"},
    {"system", NULL, false, "/etc/crontab and what lies in /etc/cron.d"},
    {"user-field", NULL, false, "the lines of FILE name the user in front of the command"},
    {"node", "NAME", false, "pin the jobs to this node (default: this machine)"},
    {"anywhere", NULL, false, "pin them to no node"},
    {"zone", "ZONE", false, "by which time the lines go (default: that of this machine)"},
    {"dialect", CRONTAB_DIALECT_WORDS, false, "which cron reads them (default: that of this machine)"},
    {"direct", NULL, false,
     "systemd: jobs run the commands themselves, also where a sandbox is lost by that"},
    {"diff", NULL, false, "show instead what became of each line"},
    {"disable-old", NULL, false, "after apply: comment out the lines whose jobs the fleet has"},
    {"enable-old", NULL, false, "the way back: cron runs those lines again"},
};

static const struct command_option PAUSE[] = {
    {"until", "TIME", false, "resume by itself then"},
    {"for", "DUR", false, "resume by itself after this long"},
    {"note", "TEXT", false, "why"},
    PRINT_RECORDS,
};

static const struct command_option RESUME[] = {PRINT_RECORDS};

static const struct command_option RUN[] = {
    {"wait", NULL, false, "wait for the end; exit 0 only if it was ok"},
    {"on", "NODE", false, "on this node alone, which must match the job"},
    {"env", "NAME=VALUE", true, "set a variable for this run; needs the right to define the job"},
    {"within", "DUR", false, "give up when it cannot start within this time (default 10m)"},
    {"from", "TIME", false, "not now but for each past due time since then, one after another"},
    {"until", "TIME", false, "with --from: up to then"},
    {"missing", NULL, false, "with --from: only those that did not end well"},
    PRINT_RECORDS,
};

static const struct command_option SET[] = {
    {"unset", "OPTION", true, "take it away, like time-limit or cron; one variable: env.NAME"},
    DEFINITION_OPTIONS(OPTION, FIELD)};

static const char SET_DETAILS[] =
    "What is not named stays. --cron, --daily, --weekly, --every and --at stand in\n"
    "place of all the times it had; --env, --where, --when and --demand add to what\n"
    "there is. What has changed is shown.\n";

static const char APPLY_DETAILS[] =
    "A job file:\n"
    "\n"
    "  katydid: 1\n"
    "  defaults: {zone: Europe/Berlin, user: ops}    # for each job below\n"
    "  jobs:\n"
    "    backup:\n"
    "      daily: \"02:30\"                            # or cron: \"30 2 * * *\"\n"
    "      node: nas\n"
    "      run: [/usr/local/bin/backup, /srv]        # a program and its words\n"
    "      time_limit: 2h\n"
    "      retry: {times: 3, delay: 10m}\n"
    "    sensor:\n"
    "      every: 5m\n"
    "      where: {role: sensor}\n"
    "      spread: all\n"
    "      shell: read-sensor >> ~/readings          # or a line for /bin/sh\n"
    "\n"
    "A job needs one of run and shell, and at least one of cron, daily, weekly,\n"
    "every, at, event, file, after, boot and member. Its other keys are the options\n"
    "of `katydid help add`, with _ for -. Options that go together are one map:\n"
    "\n"
    "  every: {period, anchor, from}\n"
    "  event: {name, from, quiet_for, throttle}\n"
    "  file: {path, match, on, quiet_for, throttle}\n"
    "  after: {jobs, outcome, wait, match}\n"
    "  retry: {times, delay, growth, jitter}\n"
    "  catch_up: {run, within, spread}\n"
    "  group: {name, limit, per}\n"
    "  rolling: {batch, canary, wait, max_failures}\n"
    "\n"
    "--dst-gap and --dst-overlap are gap and overlap, --shards 4 is spread: shards 4.\n"
    "Without a zone UTC is meant. `katydid check FILE` says what a file means, and\n"
    "`katydid export` prints the jobs there are in this form.\n";

static const struct command_option EMIT[] = {
    {"data", "TEXT", false, "what the job finds in KATYDID_EVENT_DATA, at most 4 KiB"},
    {"data-file", "FILE", false, "the same, from a file; - behind the name: from standard input"},
    {"namespace", "NAME", false, "the namespace of the event (default main)"},
    {"expires", "DUR", false, "how long it may still start a job (default 1h, at most 24h)"},
    {"as-node", NULL, false, "signed by this node instead of you, for jobs that listen to nodes"},
};

static const struct command COMMANDS[] = {
    {
        .name = "add",
        .arguments = {"NAME TRIGGER [OPTION]... -- COMMAND ARG...", 1, 1},
        .takes_rest = true,
        .help = "define a job",
        .example = "add backup --daily 02:30 --node nas --time-limit 2h -- /usr/local/bin/backup /srv",
        COMMAND_OPTIONS(ADD),
        .run = commands_add,
    },
    {
        .name = "apply",
        .arguments = {"FILE...|-", 1, 256},
        .help = "make the table match YAML job files",
        .example = "apply jobs.yaml --dry-run",
        COMMAND_OPTIONS(APPLY),
        .run = commands_apply,
        .details = APPLY_DETAILS,
    },
    {
        .name = "check",
        .arguments = {"FILE...|-", 1, 256},
        .help = "explain job files: when jobs run, in words and times; needs no agent, changes nothing",
        .example = "check jobs.yaml",
        COMMAND_OPTIONS(CHECK),
        .run = commands_check,
    },
    {
        .name = "export",
        .arguments = {"", 0, 0},
        .help = "print all jobs as YAML",
        .example = "export > jobs.yaml",
        .run = commands_export,
    },
    {
        .name = "import",
        .arguments = {"crontab|systemd|anacron|kubernetes [FILE|DIRECTORY|TIMER]", 1, 2},
        .help = "print a job file made of crontabs or timers, for apply",
        .example = "import crontab --system > cron.yaml",
        COMMAND_OPTIONS(IMPORT),
        .run = commands_import,
    },
    {
        .name = "set",
        .arguments = {"JOB OPTION... [-- COMMAND ARG...]", 1, 1},
        .takes_rest = true,
        .help = "change a job, with the options of add",
        .example = "set backup --daily 04:00 --time-limit 3h --unset node",
        COMMAND_OPTIONS(SET),
        .run = commands_set,
        .details = SET_DETAILS,
    },
    {
        .name = "edit",
        .arguments = {"JOB", 1, 1},
        .help = "change a job in your editor",
        .example = "edit backup",
        .run = commands_edit,
    },
    {
        .name = "jobs",
        .arguments = {"", 0, 0},
        .help = "all jobs, those that need you first",
        .example = "jobs",
        .run = commands_jobs,
    },
    {
        .name = "show",
        .arguments = {"JOB", 1, 1},
        .help = "one job: definition, owner, pauses, conflicts",
        .example = "show backup",
        .run = commands_show,
    },
    {
        .name = "pause",
        .arguments = {"JOB", 1, 1},
        .help = "stop starting a job, until it is resumed",
        .example = "pause backup --until \"mon 08:00\" --note \"disk is being replaced\"",
        COMMAND_OPTIONS(PAUSE),
        .run = commands_pause,
    },
    {
        .name = "resume",
        .arguments = {"JOB", 1, 1},
        .help = "lift the pauses of a job",
        .example = "resume backup",
        COMMAND_OPTIONS(RESUME),
        .run = commands_resume,
    },
    {
        .name = "rm",
        .arguments = {"JOB", 1, 1},
        .help = "delete a job; its history stays for 30 days",
        .example = "rm backup",
        .run = commands_rm,
    },
    {
        .name = "run",
        .arguments = {"JOB [OPTION]... [-- ARG...]", 1, 1},
        .takes_rest = true,
        .help = "run a job now, with other arguments if they follow",
        .example = "run backup --wait",
        COMMAND_OPTIONS(RUN),
        .run = commands_run,
    },
    {
        .name = "emit",
        .arguments = {"NAME [-]", 1, 2},
        .help = "tell the fleet that something happened; jobs with --event NAME run, each 60 times an hour "
                "at most",
        .example = "emit deploy --data v42",
        COMMAND_OPTIONS(EMIT),
        .run = commands_emit,
    },
    {
        .name = "cancel",
        .arguments = {"RUN|JOB", 1, 1},
        .help = "end a run, or every run of a job",
        .example = "cancel 41aa",
        .run = commands_cancel,
    },
};

const struct command_group command_jobs = {"Jobs", COMMANDS, COUNT_OF(COMMANDS)};
