// The table of commands: what ran, what runs and what will.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"

static const struct command_option RUNS[] = {
    {"zone", "ZONE", false, "the clock of the times (default: the zone of JOB, else of this machine)"},
    {"since", "TIME", false, "only what was due since then, like 2h or yesterday 12:00"},
    {"limit", "N", false, "at most so many (default 20)"},
    {"failed", NULL, false, "only what did not end well"},
    {"duplicates", NULL, false,
     "only what ran more than once, with every run, of the last 2000 due times or --limit"},
    {"long", NULL, false, "also what each waited and used, and by how much its prediction was off"},
};

static const struct command_option QUEUE[] = {
    {"node", "NODE", true, "only the queue of this node"},
    {"limit", "N", false, "at most so many runs of a node (default 20)"},
    {"set", "DISCIPLINE", false,
     "for the fleet: fifo, priority, sjf, srtf, round-robin or weighted; priority:1m ages by that step, "
     "round-robin:2s has that slice"},
    {"root", "FILE", false, "with --set: the root key (default root.key among your keys)"},
};

static const struct command_option TOP[] = {
    {"span", "DUR", false, "how far the timeline looks back (default 1m)"},
};

static const struct command_option TIMELINE[] = {
    {"since", "TIME", false, "from then on, like 10m or 02:00 (default: what ran in the last hour)"},
};

static const struct command_option LOGS[] = {
    {"follow", NULL, false, "go on until the run ends"},
    {"raw", NULL, false, "the bytes as they are, also those that move the cursor"},
};

static const struct command_option WHY[] = {
    {"zone", "ZONE", false, "the clock of TIME, and of the times shown (default: the zone of the job)"},
    {"all", NULL, false, "also the bookkeeping: owners, claims, copies"},
};

static const struct command_option NEXT[] = {
    {"zone", "ZONE", false, "EXPR: its time zone (default: of this machine); JOB: show times of this zone"},
    {"from", "TIME", false, "start here instead of now; a time of the zone, unless it has an offset"},
    {"count", "N", false, "how many (default 10)"},
};

static const struct command_option OWNER[] = {
    {"without", "NODE", true, "as if this node were not there"},
};

static const struct command_option NOTIFY[] = {
    {"about", "jobs|machines", false, "only of these (default both)"},
    {"job", "JOB", true, "of jobs only this one; * and ? stand for any, as in night/*"},
    {"after", "DUR", false, "how long a machine is away, or a job blocked, until it is told (default 10m)"},
    {"every", "DUR", false, "how often heartbeat:URL beats (default 5m)"},
    {"where", "K=V", true, "only machines with this label send (default any)"},
    {"node", "NAME", false, "only this machine sends"},
    {"no-test", NULL, false, "send no test"},
};

static const struct command_option WEB[] = {
    {"port", "N", false, "on this port of 127.0.0.1 (default: a free one)"},
    {"no-browser", NULL, false, "only print the link"},
    {"token", NULL, false, "serve nothing; print the token of agent --http"},
};

static const struct command COMMANDS[] = {
    {
        .name = "runs",
        .arguments = {"[JOB]", 0, 1},
        .help = "history, one row per due time",
        .example = "runs backup --failed --since 7d",
        COMMAND_OPTIONS(RUNS),
        .run = commands_runs,
    },
    {
        .name = "queue",
        .arguments = {"", 0, 0},
        .help = "what runs and what waits on each node, and when it is to start and end",
        .example = "queue --node nas",
        COMMAND_OPTIONS(QUEUE),
        .run = commands_queue,
    },
    {
        .name = "top",
        .arguments = {"", 0, 0},
        .help = "nodes, queues and runs, live; q quits",
        .example = "top --span 10m",
        COMMAND_OPTIONS(TOP),
        .run = commands_top,
    },
    {
        .name = "web",
        .arguments = {"", 0, 0},
        .help = "the fleet in your browser, until Ctrl-C; it signs with your key",
        .example = "web",
        COMMAND_OPTIONS(WEB),
        .run = commands_web,
    },
    {
        .name = "timeline",
        .arguments = {"", 0, 0},
        .help = "what ran and waited on which node, as bars over time",
        .example = "timeline --since 10m",
        COMMAND_OPTIONS(TIMELINE),
        .run = commands_timeline,
    },
    {
        .name = "logs",
        .arguments = {"RUN|JOB", 1, 1},
        .help = "what a run wrote; of a job: its last run",
        .example = "logs backup --follow",
        COMMAND_OPTIONS(LOGS),
        .run = commands_logs,
    },
    {
        .name = "why",
        .arguments = {"JOB [TIME]", 1, 2},
        .help = "what happened to a due time, and why; without a time: the last",
        .example = "why backup \"sun 02:30\"",
        COMMAND_OPTIONS(WHY),
        .run = commands_why,
    },
    {
        .name = "notify",
        .arguments = {"[add NAME TO|test NAME|rm NAME]", 0, 3},
        .help = "be told when a job fails or a machine is away; TO is a URL, mailto:, smtp://, slack:, "
                "heartbeat:, exec: or file:",
        .example = "notify add phone https://ntfy.sh/our-house-x7",
        COMMAND_OPTIONS(NOTIFY),
        .run = commands_notify,
    },
    {
        .name = "next",
        .arguments = {"EXPR|JOB", 1, 1},
        .help = "the next due times of a cron expression or a job",
        .example = "next \"30 2 * * sun\" --zone Europe/Berlin --count 3",
        COMMAND_OPTIONS(NEXT),
        .run = commands_next,
    },
    {
        .name = "owner",
        .arguments = {"JOB", 1, 1},
        .help = "which node decides about a job, and who keeps its records",
        .example = "owner backup --without nas",
        COMMAND_OPTIONS(OWNER),
        .run = commands_owner,
    },
};

const struct command_group command_history = {"What ran, what will", COMMANDS, COUNT_OF(COMMANDS)};
