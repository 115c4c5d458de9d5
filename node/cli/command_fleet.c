// The table of commands: machines, keys and the agent.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"
#include "proto/limits.h"

static const struct command_option INIT[] = {
    {"name", "NAME", false, "what this node is called (default: the name of the machine)"},
    {"label", "K=V", true, "a label of this node, for --where"},
    {"fleet", "NAME", false, "what the fleet is called (default: like the node)"},
    {"passphrase", NULL, false, "seal your keys with a passphrase"},
    {"from", "FILE", false,
     "bring back the fleet of a backup, in the place of the node that made it, or of --name"},
    {"passphrase-file", "FILE", false, "with --from: its first line opens the backup (else it is asked for)"},
    {"service", NULL, false, "and run the agent as a service, which starts with the machine"},
};

static const struct command_option AGENT[] = {
    {"listen", "ADDR:PORT", true, "where to listen (default every address, port 5289)"},
    {"advertise", "HOST:PORT", true, "where others reach this node (default: the addresses it listens on)"},
    {"seed", "HOST:PORT", true, "where another node is, for when the others have moved; a name is best"},
    {"no-beacon", NULL, false, "never call out to the local network when the others are lost"},
    {"http", "[ADDR:]PORT", false, "serve the page, the API and /metrics; without an address on loopback"},
    {"http-name", "NAME", true, "a host name under which they are asked for"},
    {"metered", "IFACE", true, "traffic over this interface costs: jobs with --when unmetered=yes wait"},
    {"policy", "FILE", false, "what jobs may do here, beside /etc/katydid/policy"},
    {"group", "NAME", false, "users of this group may read here, and change what their own keys allow"},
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
    {"service", NULL, false, "and run the agent as a service, which starts with the machine"},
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

static const struct command_option STATUS[] = {
    {"node", NULL, false, "also all about this node: version, addresses, clock, disk"},
};

static const struct command_option DOCTOR[] = {
    {"since", "TIME", false, "what was due since then, like 7d or yesterday 12:00 (default 24h)"},
};

static const struct command_option MEMBERS[] = {
    {"all", NULL, false, "also those that left"},
};

static const struct command_option EXPEL[] = {
    {"purge", NULL, false, "it may have lied: drop all it ever told of runs, true or not, with their logs"},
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

static const struct command_option BACKUP[] = {
    {"history", NULL, false, "also what became of each due time, and the output of runs"},
    {"no-key", NULL, false, "without your operator key; init --from will need one"},
    {"passphrase-file", "FILE", false, "its first line seals the backup (else it is asked for)"},
};

static const struct command COMMANDS[] = {
    {
        .name = "init",
        .arguments = {"", 0, 0},
        .help = "make a fleet, with this machine as its first node",
        .example = "init --name nas --label role=storage",
        COMMAND_OPTIONS(INIT),
        .run = commands_init,
    },
    {
        .name = "agent",
        .arguments = {"", 0, 0},
        .help = "run the node in the foreground; it logs to stderr",
        .example = "agent --listen 192.0.2.7:5289",
        COMMAND_OPTIONS(AGENT),
        .run = commands_agent,
    },
    {
        .name = "service",
        .arguments = {"install|remove|show [MANAGER]", 1, 2},
        .help = "let systemd, openrc or procd start the agent with the machine",
        .example = "service install",
        .run = commands_service,
    },
    {
        .name = "restart",
        .arguments = {"[-- AGENT-OPTION...]", 0, 0},
        .takes_rest = true,
        .help = "let this program take the place of the agent; running jobs go on",
        .example = "restart",
        .run = commands_restart,
    },
    {
        .name = "invite",
        .arguments = {"", 0, 0},
        .help = "print a token that lets a machine into the fleet",
        .example = "invite --label site=berlin | ssh gw-1 katydid join -",
        COMMAND_OPTIONS(INVITE),
        .run = commands_invite,
    },
    {
        .name = "join",
        .arguments = {"-|FILE", 1, 1},
        .help = "become a member with a token from stdin or a file, before the agent runs",
        .example = "join - --name gw-1",
        COMMAND_OPTIONS(JOIN),
        .run = commands_join,
    },
    {
        .name = "status",
        .arguments = {"", 0, 0},
        .help = "is all well? exit 1 if something needs a person",
        .example = "status",
        COMMAND_OPTIONS(STATUS),
        .run = commands_status,
    },
    {
        .name = "doctor",
        .arguments = {"[JOB]", 0, 1},
        .help = "late? did not fire? failed? log incomplete? the cause, and what to type",
        .example = "doctor backup --since 7d",
        COMMAND_OPTIONS(DOCTOR),
        .run = commands_doctor,
        .details = "It looks at the agent, disk, clocks, ports, versions and time zones too, and\n"
                   "changes nothing. What is marked ! needs a person, and makes it exit with 1;\n"
                   "what is marked - is over, or was asked for. Ports are tried from this machine.\n",
    },
    {
        .name = "members",
        .arguments = {"", 0, 0},
        .help = "who is there",
        .example = "members --json",
        COMMAND_OPTIONS(MEMBERS),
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
        COMMAND_OPTIONS(DRAIN),
        .run = commands_drain,
    },
    {
        .name = "clock",
        .arguments = {"[trust]", 0, 1},
        .help = "how right the clock of this node is; trust: vouch for it, where no time source is to be had",
        .example = "clock trust",
        COMMAND_OPTIONS(CLOCK),
        .run = commands_clock,
    },
    {
        .name = "leave",
        .arguments = {"", 0, 0},
        .help = "take this node out of the fleet for good; its agent ends",
        .example = "leave --erase",
        COMMAND_OPTIONS(LEAVE),
        .run = commands_leave,
    },
    {
        .name = "expel",
        .arguments = {"NODE", 1, 1},
        .help = "take a machine that is lost or stolen out of the fleet for good",
        .example = "expel gw-1",
        COMMAND_OPTIONS(EXPEL),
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
        COMMAND_OPTIONS(KEY),
        .run = commands_key,
    },
    {
        .name = "backup",
        .arguments = {"[FILE]", 0, 1},
        .help = "seal jobs, pauses, labels and people in a file, for init --from",
        .example = "backup home.katydid --history",
        COMMAND_OPTIONS(BACKUP),
        .run = commands_backup,
    },
};

const struct command_group command_fleet = {"Fleet", COMMANDS, COUNT_OF(COMMANDS)};
