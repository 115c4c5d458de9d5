// The part of the command table with the commands that manage nodes, keys and the agent.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"
#include "proto/base/limits.h"
#include "proto/base/version.h"

static const struct command_option INIT[] = {
    {"name", "NAME", .help = "the name of this node", .default_text = "the host name"},
    {"label", "K=V", .help = "give this node a label, which jobs can select with --where",
     .is_repeatable = true},
    {"fleet", "NAME", .help = "the name of the fleet", .default_text = "the node name"},
    {"default-user", "NAME", .help = "the user of jobs and commands that name none",
     .default_text = "whoever adds them, but never root"},
    {"passphrase", NULL, .help = "encrypt your keys with a passphrase"},
    {"min-version", "VERSION",
     .help = "the oldest katydid that may join; `none` admits all, at the price of unranked root keys",
     .default_text = VERSION_DEFAULT_MINIMUM},
    {"ssh-key", "FILE",
     .help = "use an Ed25519 key in ssh-agent as your operator key; FILE is its .pub file"},
    {"from", "FILE",
     .help = "restore a fleet from this backup; this node replaces the one that made the backup, or the "
             "one given with --name"},
    {"passphrase-file", "FILE",
     .help = "with --from: read the backup's passphrase from the first line of this file instead of "
             "prompting"},
    {"service", NULL, .help = "also install and start the agent as a service; without root, a user service"},
    {"profile", "NAME", .help = "with --service: the agent's network profile: lan, wan or metered",
     .default_text = "lan"},
};

static const struct command_option AGENT[] = {
    {"join", "FILE",
     .help = "if no node is set up here, first join with the token in FILE; retries until that succeeds"},
    {"name", "NAME", .help = "with --join: the node's name, in which {serial} is the machine's serial number",
     .default_text = "the host name"},
    {"at", "HOST:PORT", .help = "with --join: a peer to try before the addresses in the token"},
    {"listen", "ADDR:PORT", .help = "the address to listen on", .default_text = "all addresses, port 5289",
     .is_repeatable = true},
    {"advertise", "HOST:PORT", .help = "the address at which other nodes can reach this one",
     .default_text = "the listen addresses", .is_repeatable = true},
    {"seed", "HOST:PORT",
     .help = "a node to contact when the known addresses no longer work; preferably a host name",
     .is_repeatable = true},
    {"no-beacon", NULL, .help = "never search the local network for other nodes when they are unreachable"},
    {"http", "[ADDR:]PORT",
     .help = "serve the web page, the HTTP API and /metrics; on loopback unless an address is given"},
    {"http-name", "NAME", .help = "also accept HTTP requests for this host name", .is_repeatable = true},
    {"profile", "NAME",
     .help =
         "lan, wan or metered: a slower profile saves traffic, but a failure of this node is noticed later",
     .default_text = "lan"},
    {"when", "K=V",
     .help = "take work only while this condition holds, as for `add --when`; otherwise act as after `drain "
             "--hand-back`",
     .is_repeatable = true},
    {"metered", "IFACE",
     .help = "treat this network interface as metered, so that jobs with --when unmetered=yes wait; to "
             "reduce the agent's own traffic, use --profile",
     .is_repeatable = true},
    {"policy", "FILE",
     .help = "a policy file that restricts what jobs may do on this node, in addition to "
             "/etc/katydid/policy"},
    {"group", "NAME",
     .help =
         "let members of this Unix group query this agent and make the changes that their own keys allow"},
    {"slots", "N", .help = "maximum number of concurrent runs on this node",
     .default_text = "4 per CPU core"},
    {"resource", "K=V",
     .help = "a resource that this node offers, like gpu=1; cpu=2 or memory=1G override the detected "
             "amount",
     .is_repeatable = true},
    {"queue", "DISCIPLINE",
     .help = "the order in which this node starts waiting runs; see `katydid help queues`",
     .default_text = "the fleet's"},
    {"store-size", "SIZE",
     .help = "size limit of this node's database; near it, the oldest output and history are deleted",
     .default_text = "about a tenth of the disk, at most 250M"},
    {"files-size", "SIZE", .help = "size limit of the attached and collected files that this node stores",
     .default_text = "a quarter of the disk; half of a small one, up to 8G"},
    {"keep-for", "DUR", .help = "keep no job's history on this node for longer than this",
     .default_text = "each job's keep.for"},
    {"keep-runs", "N", .help = "keep no more than about this many runs of each job on this node",
     .default_text = "each job's keep.runs"},
};

static const struct command_option UPGRADE[] = {
    {"node", "PATTERN", .help = "upgrade the nodes whose name matches; * and ? are wildcards",
     .is_repeatable = true},
    {"not-node", "PATTERN", .help = "leave out the nodes whose name matches", .is_repeatable = true},
    {"where", "K=V", .help = "upgrade only nodes that have this label; K!=V leaves those out",
     .is_repeatable = true},
    {"dry-run", NULL, .help = "list the nodes, but change nothing"},
    {"allow-downgrade", NULL, .help = "also install the binaries on nodes that run a newer version"},
    {"within", "DUR",
     .help = "let the rollout itself wait this long for offline nodes; at most 7d, which is the default with "
             "--node"},
    {"check", "COMMAND",
     .help = "a shell command that must succeed under the new version, or the node goes back"},
    {"check-within", "DUR", .help = "repeat the check for this long; at most 5m", .default_text = "30s"},
    {"rollback", NULL, .help = "beyond --max-failures, also take back the nodes that have passed"},
    {"canary", "N", .help = "upgrade this many nodes first", .default_text = "1"},
    {"rolling", "N|P%", .help = "then upgrade this many at a time", .default_text = "25%"},
    {"rolling-wait", "DUR", .help = "wait this long between batches"},
    {"max-failures", "P%", .help = "after the canaries, go on until more than this share has failed",
     .default_text = "0%"},
    {"time-limit", "DUR", .help = "give up on a node after this long, including its download",
     .default_text = "1h"},
};

static const struct command_option INVITE[] = {
    {"label", "K=V", .help = "give the new node this label, like site=berlin", .is_repeatable = true},
    {"worker", NULL,
     .help = "make the new node a worker: it runs only jobs with --workers and has no say on others"},
    {"view-only", NULL, .help = "obsolete: the same as --worker in a fleet with a minimum version"},
    {"uses", "N",
     .help = "how many nodes may join with the token; with more than 1, other peers accept it too",
     .default_text = "1"},
    {"expires", "DUR", .help = "how long the token is valid", .default_text = "24h"},
    {"replace", "NODE",
     .help = "make the new node replace NODE and inherit its name, labels, role and pinned jobs"},
    {"list", NULL, .help = "list the tokens that are still valid instead of creating one"},
    {"revoke", NULL, .help = "revoke the token ID, or else all tokens (with a restricted key: your own)"},
};

static const struct command_option JOIN[] = {
    {"at", "HOST:PORT",
     .help = "the address of a peer that accepts the token, if those in the token are out of date",
     .is_repeatable = true},
    {"name", "NAME", .help = "the name of this node", .default_text = "the host name"},
    {"new-identity", NULL,
     .help = "discard the node that is set up here, with its keys and history, and join as a new node"},
    {"service", NULL, .help = "also install and start the agent as a service; without root, a user service"},
    {"profile", "NAME", .help = "with --service: the agent's network profile: lan, wan or metered",
     .default_text = "lan"},
};

static const struct command_option SERVICE[] = {
    {"join", "FILE",
     .help = "for an image: store the token from FILE or -, and join with it at the next boot"},
    {"name", "NAME", .help = "with --join: the node's name, in which {serial} is the machine's serial number",
     .default_text = "the host name"},
    {"at", "HOST:PORT", .help = "with --join: a peer to try before the addresses in the token"},
    {"profile", "NAME", .help = "with --join: the agent's network profile: lan, wan or metered",
     .default_text = "lan"},
};

static const struct command_option DRAIN[] = {
    {"undo", NULL, .help = "let the node accept work again"},
    {"hand-back", NULL,
     .help = "also stop the batch tasks and shards that run here; other nodes start them again, at no cost "
             "in attempts. Only on the node itself"},
    {"now", NULL,
     .help = "return immediately instead of waiting until the node has handed over its jobs and finished its "
             "runs"},
};

static const struct command_option CLOCK[] = {
    {"undo", NULL, .help = "with `clock trust`: stop trusting the clock"},
};

static const struct command_option LEAVE[] = {
    {"erase", NULL, .help = "also delete the node's data directory, including its keys and history"},
    {"force", NULL, .help = "leave and erase even if this node may have the only copy of files or records"},
};

static const struct command_option STATUS[] = {
    {"node", NULL, .help = "also show details of this node: version, addresses, clock and disk"},
};

static const struct command_option DOCTOR[] = {
    {"since", "TIME", .help = "examine runs that were due since this time, like 7d or yesterday 12:00",
     .default_text = "24h"},
};

static const struct command_option MEMBERS[] = {
    {"all", NULL, .help = "include nodes that have left"},
    {"where", "K=V", .help = "only nodes that have this label; K!=V leaves those out", .is_repeatable = true},
};

static const struct command_option EXPEL[] = {
    {"purge", NULL,
     .help = "also delete all run history and logs that the node reported; use this if it may have been "
             "compromised"},
};

static const struct command_option VOTERS[] = {
    {"force", NULL,
     .help = "set: do without the previous voters, whose majority is lost for good; if they still run "
             "somewhere, a job can run twice"},
    {"root", "FILE", .help = "set: the root key", .default_text = "root.key in your key directory"},
};

static const struct command_option ROLE[] = {
    {"erase", NULL,
     .help = "on a former peer: erase its history of changes, and the jobs that are not its own"},
};

static const struct command_option DEFAULT_USER[] = {
    {"unset", NULL, .help = "go back to the login of whoever adds a job"},
    {"root", "FILE", .help = "the root key, for a change", .default_text = "root.key in your key directory"},
};

static const struct command_option MIN_VERSION[] = {
    {"root", "FILE", .help = "the root key, for a change", .default_text = "root.key in your key directory"},
};

static const struct command_option KEY[] = {
    {"out", "FILE", .help = "request, rotate: where to write the new key",
     .default_text = "your key directory"},
    {"passphrase", NULL, .help = "request, rotate: encrypt the new key with a passphrase"},
    {"ssh-key", "FILE", .help = "request: use an Ed25519 key in ssh-agent; FILE is its .pub file"},
    {"remove", NULL, .help = "passwd: store the key without a passphrase"},
    {"namespace", "NAME", .help = "grant: allow only jobs in this namespace", .default_text = "all",
     .is_repeatable = true},
    {"action", "ACTION", .help = "grant: allow only this action: define, pause, trigger or invite",
     .default_text = "all; without invite if the key has limits", .is_repeatable = true},
    {"user", "NAME", .help = "grant: allow jobs to run only as this user; needs --namespace",
     .default_text = "all", .is_repeatable = true},
    {"label", "K=V", .help = "grant: start commands only on nodes with this label; needs --namespace",
     .default_text = "all", .is_repeatable = true},
    {"slots", "N", .help = "grant: most slots that the key's jobs may hold on one node",
     .default_text = "all"},
    {"resource", "K=V", .help = "grant: the same for cpu, memory or a named resource, like gpu=1",
     .default_text = "all", .is_repeatable = true},
    {"max-priority", "N", .help = "grant: highest priority of the key's jobs", .default_text = "100"},
    {"triggers", "N", .help = "grant: most triggers, and runs per second, of a key with other limits",
     .default_text = "1000"},
    {"expires", "TIME", .help = "grant: when the permission expires", .default_text = "never"},
    {"adopt", NULL, .help = "revoke: re-sign the operator's jobs with your key so that they keep running"},
    {"restore", "NODE", .help = "revoke: undo the key's expulsion of this node", .is_repeatable = true},
    {"restore-peer", "NODE", .help = "revoke: the same, and undo its change of this peer to a worker",
     .is_repeatable = true},
    {"force", NULL,
     .help =
         "revoke: do it on a worker, although the key's jobs and nodes that it does not know become void"},
    {"head", "ENTRY",
     .help = "rotate: the last entry of `key log` that is yours; later ones and other branches become void",
     .default_text = "the last"},
    {"keep", "ENTRY", .help = "rotate: sign this entry again, which --head would void",
     .is_repeatable = true},
    {"root", "FILE", .help = "grant, revoke: the root key; rotate: the recovery key",
     .default_text = "root.key or spare-root.key in your key directory"},
    COMMAND_ACCEPT,
};

static const struct command_option SECRET[] = {
    {"node", "NODE", .help = "set, sync: seal the value to this node, which may be a worker",
     .is_repeatable = true},
    {"where", "K=V", .help = "set, sync: seal the value to the peers with this label", .is_repeatable = true},
    {"all", NULL, .help = "set, sync: seal the value to all peers; the default for a new secret"},
    {"workers", NULL, .help = "set, sync: with --where or --all, include workers"},
    {"from-file", "FILE", .help = "set: read the value from this file",
     .default_text = "standard input, or a prompt"},
    {"yes", NULL, .help = "add the listed new nodes without asking; rm: delete a secret that jobs use"},
    COMMAND_ACCEPT,
};

static const struct command_option BACKUP[] = {
    {"history", NULL, .help = "include runs, their output, and the history of changes"},
    {"no-key", NULL, .help = "leave out your operator key; `init --from` will then need a separate key file"},
    {"passphrase-file", "FILE",
     .help = "read the passphrase from the first line of this file instead of prompting"},
};

static const struct command COMMANDS[] = {
    COMMAND("init", commands_init, "", 0, 0, "create a fleet with this machine as its first node",
            .reach = COMMAND_LOCAL, .example = "init --name nas --label role=storage", COMMAND_OPTIONS(INIT)),
    COMMAND("agent", commands_agent, "", 0, 0, "run the node in the foreground, logging to standard error",
            .reach = COMMAND_LOCAL, .example = "agent --listen 192.0.2.7:5289", COMMAND_OPTIONS(AGENT)),
    COMMAND("service", commands_service, "install|remove|show [MANAGER]", 1, 2,
            "install, remove or show the system service for the agent", .reach = COMMAND_LOCAL,
            .example = "service install", COMMAND_OPTIONS(SERVICE),
            .details =
                "The service starts the agent at boot. MANAGER is systemd, openrc or procd; by default it is "
                "detected. Options for the agent go into KATYDID_OPTIONS in /etc/default/katydid. Without "
                "root, this is a user service of systemd, with its options in ~/.config/katydid/options."),
    COMMAND(
        "restart", commands_restart, "[-- AGENT-OPTION...]", 0, 0,
        "restart or upgrade the agent without stopping running jobs", .reach = COMMAND_LOCAL,
        .example = "restart", .takes_rest = true,
        .details =
            "The binary that runs this command replaces the running agent. Options after `--` replace all "
            "of the agent's current options."),
    COMMAND("upgrade", commands_upgrade, "DIR", 1, 1, "roll new katydid binaries out to the fleet",
            .example = "upgrade ./release --rolling 10%", COMMAND_OPTIONS(UPGRADE),
            .details = "DIR has the static binaries of a release, like katydid-arm64. Running jobs continue. "
                       "A node whose new version fails goes back by itself, and the rollout stops. Nodes "
                       "that were installed from a package, run 1.0 or have no binary in DIR are named and "
                       "left alone. After a success, the job katydid/upgrade brings the version to nodes "
                       "that return or join. Needs an unrestricted key, and exits like `exec`."),
    COMMAND("invite", commands_invite, "[ID]", 0, 1, "create a token that lets a new node join the fleet",
            .example = "invite --label site=berlin | ssh gw-1 katydid join -", COMMAND_OPTIONS(INVITE),
            .details = "ID is for --revoke: an id that `invite` or `invite --list` has printed, or - to read "
                       "the token itself from standard input."),
    COMMAND("join", commands_join, "-|FILE", 1, 1, "join a fleet with an invite token",
            .reach = COMMAND_LOCAL, .example = "join - --name gw-1", COMMAND_OPTIONS(JOIN),
            .details =
                "Reads the token from FILE, or from standard input for -. Run this before you start the "
                "agent."),
    COMMAND("status", commands_status, "", 0, 0,
            "show fleet health; exit with 1 if something needs attention", .example = "status",
            COMMAND_OPTIONS(STATUS)),
    COMMAND("doctor", commands_doctor, "[JOB]", 0, 1,
            "diagnose late, missed or failed runs and suggest fixes", .example = "doctor backup --since 7d",
            COMMAND_OPTIONS(DOCTOR),
            .details =
                "Also checks for incomplete logs, and checks the agent, disk, clocks, ports, versions and "
                "time zones. It changes nothing. Findings marked ! need attention and make the command exit "
                "with 1; findings marked - are resolved or intentional. Ports are tested from this machine."),
    COMMAND("members", commands_members, "", 0, 0, "list the nodes of the fleet", .example = "members --json",
            COMMAND_OPTIONS(MEMBERS)),
    COMMAND("rejoin", commands_rejoin, "ADDRESS", 1, 1,
            "reconnect to the fleet through the address of any node", .example = "rejoin 192.0.2.7"),
    COMMAND("drain", commands_drain, "[NODE]", 0, 1,
            "move a node's jobs to other nodes and accept no new work", .example = "drain",
            COMMAND_OPTIONS(DRAIN),
            .details = "Drains this node, and waits until it owns no jobs and its runs have finished. With "
                       "NODE it signs a request with your key, and waits for the runs of that node; an "
                       "offline node follows the request when it returns."),
    COMMAND(
        "clock", commands_clock, "[trust]", 0, 1, "show this node's clock accuracy, or mark it as trusted",
        .example = "clock trust", COMMAND_OPTIONS(CLOCK),
        .details = "Use `clock trust` on a machine that has no time source but whose clock you know to be "
                   "correct."),
    COMMAND("leave", commands_leave, "", 0, 0, "remove this node from the fleet for good and stop its agent",
            .reach = COMMAND_LOCAL, .example = "leave --erase", COMMAND_OPTIONS(LEAVE)),
    COMMAND("expel", commands_expel, "NODE", 1, 1, "remove a lost or stolen node from the fleet for good",
            .example = "expel gw-1", COMMAND_OPTIONS(EXPEL)),
    COMMAND("label", commands_label, "NODE K=V|K-...", 2, LIMIT_LABEL_COUNT_MAX,
            "add or remove labels on a node", .example = "label gw-1 site=berlin spare-",
            .details = "K=V sets a label and K- removes it. In NODE, * and ? are wildcards."),
    COMMAND("role", commands_role, "NODE peer|worker", 2, 2, "make a node a peer or a worker",
            .example = "role gw-1 worker", COMMAND_OPTIONS(ROLE),
            .details = "A worker runs only jobs with --workers or pinned to it, and has no say on other "
                       "jobs. Naming the present role accepts the name and labels that a revoked key gave "
                       "the node; NODE may then be a pattern."),
    COMMAND("default-user", commands_default_user, "[NAME]", 0, 1,
            "show or choose the user of jobs and commands that name none", .example = "default-user deploy",
            COMMAND_OPTIONS(DEFAULT_USER)),
    COMMAND("min-version", commands_min_version, "[VERSION]", 0, 1,
            "show or choose the oldest katydid that may be a node of the fleet",
            .example = "min-version " VERSION_DEFAULT_MINIMUM, COMMAND_OPTIONS(MIN_VERSION)),
    COMMAND("voters", commands_voters, "[set NODE...]", 0, SIZE_MAX,
            "show or choose the nodes that vote on at-most-once jobs", .example = "voters set nas pi1 pi2",
            COMMAND_OPTIONS(VOTERS),
            .details =
                "A job with --at-most-once starts only if a majority of the voters agrees. Choose 3, 5 or 7 "
                "peers that are always on. A change needs the root key and a majority of the previous "
                "voters; the command exits with 5 if they have not confirmed it within 20 seconds."),
    COMMAND(
        "key", commands_key, "list|request NAME|grant FILE|revoke NAME|passwd [FILE]|log|rotate KEY", 1, 2,
        "manage operator keys and root keys",
        .example = "key grant anna.request --namespace lab --action pause --action trigger",
        COMMAND_OPTIONS(KEY),
        .details =
            "A new operator runs `key request NAME`, which creates a key and a request. The holder of the "
            "root key approves the request with `key grant`, optionally with restricted permissions. A key "
            "may act on every job in its namespaces, whoever signed it. `key log` lists what the root keys "
            "have signed. `key rotate root` and `key rotate recovery` replace that key, and need the "
            "recovery key. `key passwd` sets or changes the "
            "passphrase of your operator key, or of any key FILE."),
    COMMAND("secret", commands_secret, "set NAME|list|rm NAME|sync [NAME]", 1, SIZE_MAX,
            "store passwords and keys for jobs, encrypted for chosen nodes",
            .example = "secret set RESTIC_PASSWORD --node nas", COMMAND_OPTIONS(SECRET),
            .details = "`secret set` reads a value of up to 8 KiB and encrypts it for the selected nodes; a "
                       "new value keeps the selection. Jobs of the same namespace get it with --secret NAME "
                       "or --secret-file NAME. `secret sync` adds the nodes that joined or were labelled "
                       "later. No command prints a value."),
    COMMAND(
        "backup", commands_backup, "[FILE]", 0, 1, "write an encrypted backup of the fleet",
        .example = "backup home.katydid --history", COMMAND_OPTIONS(BACKUP),
        .details =
            "The backup holds jobs, pauses, alert channels, secrets, labels, operators and, unless you pass "
            "--no-key, your operator key. Restore it with `katydid init --from FILE`."),
};

const struct command_group command_fleet = {"Fleet", COMMANDS, COUNT_OF(COMMANDS)};
