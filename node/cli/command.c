// The table of commands, and the way into them. Order is the order of `katydid help`.
// Help texts hold no quotes of any kind, so that completion scripts can carry them as they are.
#include "node/cli/command.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "node/cli/commands.h"
#include "node/cli/output/print.h"
#include "node/io/daemon.h"
#include "node/io/runner/sandbox/child.h"
#include "node/io/watch/watch.h"
#include "proto/base.h"
#include "proto/definition_options.h"
#include "proto/limits.h"

#define OPTIONS(list) .options = list, .option_count = COUNT_OF(list)

static const struct command_option GLOBAL[] = {
    {"dir", "DIR", false, "the directory of this node (else $KATYDID_DIR)"},
    {"json", NULL, false, "print JSON for scripts"},
    {"keys", "PATH", false, "the directory of your keys (else $KATYDID_KEYS)"},
    {"operator", "FILE", false, "sign with this operator key"},
    {"help", NULL, false, "explain this command"},
};

const struct command command_global = {OPTIONS(GLOBAL)};

static const struct command_option INIT[] = {
    {"name", "NAME", false, "what this node is called (default: the name of the machine)"},
    {"label", "K=V", true, "a label of this node, for --where"},
    {"fleet", "NAME", false, "what the fleet is called (default: like the node)"},
    {"passphrase", NULL, false, "seal your keys with a passphrase"},
};

static const struct command_option AGENT[] = {
    {"listen", "ADDR:PORT", true, "where to listen (default every address, port 5289)"},
    {"advertise", "HOST:PORT", true, "where others reach this node (default: the addresses it listens on)"},
    {"seed", "HOST:PORT", true, "where another node is, for when the others have moved; a name is best"},
    {"no-beacon", NULL, false, "never call out to the local network when the others are lost"},
    {"metered", "IFACE", true, "traffic over this interface costs: jobs with --when unmetered=yes wait"},
    {"policy", "FILE", false, "what jobs may do here, beside /etc/katydid/policy"},
    {"slots", "N", false, "how many runs may go on here at once (default 4 for each core)"},
    {"resource", "K=V", true,
     "what it has for runs, like gpu=1; cpu=2 or memory=1G instead of what is found"},
    {"queue", "DISCIPLINE", false,
     "the order of waiting runs here, instead of that of the fleet; see help queue"},
};

static const struct command_option INVITE[] = {
    {"label", "K=V", true, "a label the new machine gets, like site=berlin"},
    {"uses", "N", false, "how many machines it lets in (default 1)"},
    {"expires", "DUR", false, "how long it can be used (default 24h)"},
    {"replace", "NODE", false, "the new machine takes the place of this one: name, labels and pinned jobs"},
    {"list", NULL, false, "make none; show the tokens that still let somebody in"},
    {"revoke", NULL, false, "make none; take all of those back"},
};

static const struct command_option JOIN[] = {
    {"at", "HOST:PORT", true, "where the inviting node is, if it is no longer where the token says"},
    {"name", "NAME", false, "what this machine is called (default: its host name)"},
    {"anew", NULL, false, "give up the node that lived here, its keys and history, and start as a new one"},
};

static const struct command_option EXPEL[] = {
    {"purge", NULL, false, "it may have lied: drop all it ever told of runs, true or not, with their logs"},
};

static const struct command_option DRAIN[] = {
    {"undo", NULL, false, "take work again"},
    {"now", NULL, false, "do not wait until nothing is owned and nothing runs here"},
};

static const struct command_option CLOCK[] = {
    {"undo", NULL, false, "trust: vouch no longer"},
};

static const struct command_option LEAVE[] = {
    {"erase", NULL, false, "also delete the directory of this node, keys and history included"},
};

#define OPTION(name, argument, is_repeatable, help) {name, argument, is_repeatable, help},
#define FIELD(number, kind, member, most, key, place, name, argument, help, ...)                             \
    {name, argument, false, help},

static const struct command_option ADD[] = {DEFINITION_OPTIONS(OPTION, FIELD)};

static const struct command_option EMIT[] = {
    {"data", "TEXT", false, "what the job finds in KATYDID_EVENT_DATA, at most 4 KiB"},
    {"data-file", "FILE", false, "the same, from a file; - behind the name: from standard input"},
    {"namespace", "NAME", false, "the namespace of the event (default main)"},
    {"expires", "DUR", false, "how long it may still start a job (default 1h, at most 24h)"},
    {"as-node", NULL, false, "signed by this node instead of you, for jobs that listen to nodes"},
};

static const struct command_option APPLY[] = {
    {"dry-run", NULL, false, "only show what would change"},
    {"prune", NULL, false, "also delete jobs of these namespaces that no file has"},
    {"yes", NULL, false, "with --prune: delete without asking"},
    {"user", "NAME", false, "with whose rights jobs run that name no user"},
};

static const struct command_option CHECK[] = {
    {"clash", "N", false, "say where more than N jobs are due at one instant (default 5)"},
};

static const struct command_option IMPORT[] = {
    {"user", "NAME", false, "the crontab of this user, or whose crontab FILE is"},
    {"system", NULL, false, "/etc/crontab and what lies in /etc/cron.d"},
    {"user-field", NULL, false, "the lines of FILE name the user in front of the command"},
    {"node", "NAME", false, "pin the jobs to this node (default: the host name of this machine)"},
    {"anywhere", NULL, false, "pin them to no node"},
    {"diff", NULL, false, "show instead what became of each line"},
};

static const struct command_option KEY[] = {
    {"out", "FILE", false, "request: where the new key is written (default among your keys)"},
    {"passphrase", NULL, false, "request: seal the new key with a passphrase"},
    {"namespace", "NAME", true, "grant: may touch jobs of this namespace (default all)"},
    {"action", "ACTION", true, "grant: may define, pause, trigger or invite (default all)"},
    {"user", "NAME", true, "grant: may let jobs run as this user (default all)"},
    {"label", "K=V", true, "grant: only for nodes with this label (default all)"},
    {"expires", "TIME", false, "grant: until then, or never (the default)"},
    {"adopt", NULL, false, "revoke: sign their jobs as yours, so that they go on"},
    {"root", "FILE", false, "grant, revoke: the root key (default root.key among your keys)"},
};

static const struct command_option PAUSE[] = {
    {"until", "TIME", false, "resume by itself then"},
    {"for", "DUR", false, "resume by itself after this long"},
    {"note", "TEXT", false, "why"},
};

static const struct command_option RUN[] = {
    {"wait", NULL, false, "wait for the end; exit 0 only if it was ok"},
    {"on", "NODE", false, "on this node alone, which must match the job"},
    {"env", "NAME=VALUE", true, "set a variable for this run; needs the right to define the job"},
    {"within", "DUR", false, "give up when it cannot start within this time (default 10m)"},
    {"from", "TIME", false, "not now but for each past due time since then, one after another"},
    {"until", "TIME", false, "with --from: up to then"},
    {"missing", NULL, false, "with --from: only those that did not end well"},
};

static const struct command_option RUNS[] = {
    {"zone", "ZONE", false, "the clock of the times (default: the zone of JOB, else of this machine)"},
    {"since", "TIME", false, "only what was due since then, like 2h or yesterday 12:00"},
    {"limit", "N", false, "at most so many (default 20)"},
    {"failed", NULL, false, "only what did not end well"},
    {"duplicates", NULL, false, "only what ran more than once, with every run"},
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

static const struct command_option OWNER[] = {
    {"without", "NODE", true, "as if this node were not there"},
};

static const struct command_option WHY[] = {
    {"zone", "ZONE", false, "the clock of TIME, and of the times shown (default: the zone of the job)"},
};

static const struct command_option NEXT[] = {
    {"zone", "ZONE", false, "EXPR: its time zone (default: of this machine); JOB: show times of this zone"},
    {"from", "TIME", false, "start here instead of now; a time of the zone, unless it has an offset"},
    {"count", "N", false, "how many (default 10)"},
};

static const struct command COMMANDS[] = {
    {
        .heading = "Fleet",
        .name = "init",
        .arguments = {"", 0, 0},
        .help = "make a fleet, with this machine as its first node",
        .example = "init --name nas --label role=storage",
        OPTIONS(INIT),
        .run = commands_init,
    },
    {
        .name = "agent",
        .arguments = {"", 0, 0},
        .help = "run the node in the foreground; it logs to stderr",
        .example = "agent --listen 192.0.2.7:5289",
        OPTIONS(AGENT),
        .run = commands_agent,
    },
    {
        .name = "invite",
        .arguments = {"", 0, 0},
        .help = "print a token that lets a machine into the fleet",
        .example = "invite --label site=berlin | ssh gw-1 katydid join -",
        OPTIONS(INVITE),
        .run = commands_invite,
    },
    {
        .name = "join",
        .arguments = {"-|FILE", 1, 1},
        .help = "become a member with a token from stdin or a file, before the agent runs",
        .example = "join - --name gw-1",
        OPTIONS(JOIN),
        .run = commands_join,
    },
    {
        .name = "status",
        .arguments = {"", 0, 0},
        .help = "this node and its fleet on one screen; exit 1 if something needs a person",
        .example = "status",
        .run = commands_status,
    },
    {
        .name = "members",
        .arguments = {"", 0, 0},
        .help = "who is there",
        .example = "members --json",
        .run = commands_members,
    },
    {
        .name = "rejoin",
        .arguments = {"ADDRESS", 1, 1},
        .help = "find the lost fleet again: where any of its nodes is now",
        .example = "rejoin 192.0.2.7",
        .run = commands_rejoin,
    },
    {
        .name = "drain",
        .arguments = {"", 0, 0},
        .help = "hand over what this node owns and take no new work; waits until it is done",
        .example = "drain",
        OPTIONS(DRAIN),
        .run = commands_drain,
    },
    {
        .name = "clock",
        .arguments = {"[trust]", 0, 1},
        .help = "how right the clock of this node is; trust: vouch for it, where no time source is to be had",
        .example = "clock trust",
        OPTIONS(CLOCK),
        .run = commands_clock,
    },
    {
        .name = "leave",
        .arguments = {"", 0, 0},
        .help = "take this node out of the fleet for good; its agent ends",
        .example = "leave --erase",
        OPTIONS(LEAVE),
        .run = commands_leave,
    },
    {
        .name = "expel",
        .arguments = {"NODE", 1, 1},
        .help = "take a machine that is lost or stolen out of the fleet for good",
        .example = "expel gw-1",
        OPTIONS(EXPEL),
        .run = commands_expel,
    },
    {
        .name = "label",
        .arguments = {"NODE K=V|K-...", 2, LIMIT_LABEL_COUNT_MAX},
        .help = "give a node labels, or take them away",
        .example = "label gw-1 site=berlin spare-",
        .run = commands_label,
    },
    {
        .name = "key",
        .arguments = {"list|request NAME|grant FILE|revoke NAME", 1, 2},
        .help = "who may sign what: ask for a key, let somebody in, take it back",
        .example = "key grant anna.request --namespace lab --action pause --action trigger",
        OPTIONS(KEY),
        .run = commands_key,
    },
    {
        .heading = "Jobs",
        .name = "add",
        .arguments = {"NAME TRIGGER [OPTION]... -- COMMAND ARG...", 1, 1},
        .takes_rest = true,
        .help = "define a job",
        .example =
            "add backup --cron \"30 2 * * *\" --node nas --time-limit 2h -- /usr/local/bin/backup /srv",
        OPTIONS(ADD),
        .run = commands_add,
    },
    {
        .name = "apply",
        .arguments = {"FILE...|-", 1, 256},
        .help = "make the table match YAML job files",
        .example = "apply jobs.yaml --dry-run",
        OPTIONS(APPLY),
        .run = commands_apply,
    },
    {
        .name = "check",
        .arguments = {"FILE...|-", 1, 256},
        .help = "explain job files: when jobs run, in words and times; needs no agent, changes nothing",
        .example = "check jobs.yaml",
        OPTIONS(CHECK),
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
        .arguments = {"crontab [FILE|DIRECTORY]", 1, 2},
        .help = "print a job file made of crontabs, for apply; nothing is changed",
        .example = "import crontab --system > cron.yaml",
        OPTIONS(IMPORT),
        .run = commands_import,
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
        .help = "all jobs",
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
        OPTIONS(PAUSE),
        .run = commands_pause,
    },
    {
        .name = "resume",
        .arguments = {"JOB", 1, 1},
        .help = "lift the pauses of a job",
        .example = "resume backup",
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
        OPTIONS(RUN),
        .run = commands_run,
    },
    {
        .name = "emit",
        .arguments = {"NAME [-]", 1, 2},
        .help = "tell the fleet that something happened; jobs with --event NAME run, each 60 times an hour "
                "at most",
        .example = "emit deploy --data v42",
        OPTIONS(EMIT),
        .run = commands_emit,
    },
    {
        .name = "cancel",
        .arguments = {"RUN|JOB", 1, 1},
        .help = "end a run, or every run of a job",
        .example = "cancel 41aa",
        .run = commands_cancel,
    },
    {
        .heading = "What ran, what will",
        .name = "runs",
        .arguments = {"[JOB]", 0, 1},
        .help = "history, one row per due time",
        .example = "runs backup --failed --since 7d",
        OPTIONS(RUNS),
        .run = commands_runs,
    },
    {
        .name = "queue",
        .arguments = {"", 0, 0},
        .help = "what runs and what waits on each node, and when it is to start and end",
        .example = "queue --node nas",
        OPTIONS(QUEUE),
        .run = commands_queue,
    },
    {
        .name = "top",
        .arguments = {"", 0, 0},
        .help = "nodes, queues and runs, live; q quits",
        .example = "top --span 10m",
        OPTIONS(TOP),
        .run = commands_top,
    },
    {
        .name = "timeline",
        .arguments = {"", 0, 0},
        .help = "what ran and waited on which node, as bars over time",
        .example = "timeline --since 10m",
        OPTIONS(TIMELINE),
        .run = commands_timeline,
    },
    {
        .name = "logs",
        .arguments = {"RUN|JOB", 1, 1},
        .help = "what a run wrote; of a job: its last run",
        .example = "logs backup --follow",
        OPTIONS(LOGS),
        .run = commands_logs,
    },
    {
        .name = "why",
        .arguments = {"JOB [TIME]", 1, 2},
        .help = "what happened to a due time, and why; without a time: the last",
        .example = "why backup \"sun 02:30\"",
        OPTIONS(WHY),
        .run = commands_why,
    },
    {
        .name = "next",
        .arguments = {"EXPR|JOB", 1, 1},
        .help = "the next due times of a cron expression or a job",
        .example = "next \"30 2 * * sun\" --zone Europe/Berlin --count 3",
        OPTIONS(NEXT),
        .run = commands_next,
    },
    {
        .name = "owner",
        .arguments = {"JOB", 1, 1},
        .help = "which node decides about a job, and who keeps its records",
        .example = "owner backup --without nas",
        OPTIONS(OWNER),
        .run = commands_owner,
    },
    {
        .heading = "This program",
        .name = "version",
        .arguments = {"", 0, 0},
        .help = "what this program is",
        .example = "version",
        .run = commands_version,
    },
    {
        .name = "help",
        .arguments = {"[COMMAND]", 0, 1},
        .help = "all commands, or one with its options",
        .example = "help add",
        .run = commands_help,
    },
    {
        .name = "completion",
        .arguments = {"bash|zsh|fish", 1, 1},
        .help = "a script that lets the shell complete katydid commands",
        .example = "completion bash > ~/.local/share/bash-completion/completions/katydid",
        .run = commands_completion,
    },
};

size_t command_count(void)
{
    return COUNT_OF(COMMANDS);
}

const struct command *command_get(size_t index)
{
    assert(index < COUNT_OF(COMMANDS));
    return &COMMANDS[index];
}

const struct command *command_find(const char *name)
{
    for (size_t i = 0; i < COUNT_OF(COMMANDS); i++) {
        if (strcmp(COMMANDS[i].name, name) == 0)
            return &COMMANDS[i];
    }
    return NULL;
}

// A full disk or a closed pipe behind stdout must not look like success.
static int flush_output(int status)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    return status ? status : print_failure("the output could not be written: is the disk full?");
}

int command_main(int argc, char **argv)
{
    struct command_line line;
    if (argc > 1 && strcmp(argv[1], CHILD_ARGUMENT) == 0)
        return daemon_main(argc, argv);
    if (argc == 2 + WATCH_ARGUMENT_COUNT && strcmp(argv[1], WATCH_ARGUMENT) == 0)
        return watch_main((const char *const *)&argv[2]);
    if (sodium_init() < 0)
        return print_failure("the cryptographic library does not start: is there a source of entropy?");
    int status = command_line_parse(argc, argv, &line);
    if (status == 0 && line.wants_help)
        status = commands_help(&line);
    else if (status == 0)
        status = line.command->run(&line);
    command_line_deinit(&line);
    return flush_output(status);
}
