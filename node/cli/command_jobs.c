// The part of the command table with the commands that define, change and start jobs.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"
#include "node/cli/import/cron/crontab_dialect.h"
#include "node/cli/jobfile/job_keys.h"

#define PRINT_RECORDS                                                                                        \
    {                                                                                                        \
        "print-records", NULL,                                                                               \
            .help = "print the signed records for POST /v1/records instead of sending them"                  \
    }

#define OF_BATCH                                                                                             \
    {                                                                                                        \
        "batch", NULL, .help = "the name is that of a batch, even if a job has it too"                       \
    }
#define OF_TASK                                                                                              \
    {                                                                                                        \
        "task", "N", .help = "only this task of the batch; the same as BATCH:N"                              \
    }

#define FORCE                                                                                                \
    {                                                                                                        \
        "force", NULL,                                                                                       \
            .help = "go ahead even if a chain run that is under way then cannot clean up properly, or if "   \
                    "`apply` would prune a job that may have moved"                                          \
    }

#define WAIT_HELP                                                                                            \
    "wait for the rollout of a service or of a job with `ensure`; exit with 1 unless it succeeds"
// With a value, `--wait` is the job option for several upstream jobs.
#define WAIT_ROLLOUT                                                                                         \
    {                                                                                                        \
        "wait-rollout", NULL, .help = WAIT_HELP "; short: --wait"                                            \
    }

static const struct command_option ADD[] = {WAIT_ROLLOUT};

static const struct command_option APPLY[] = {
    {"wait", NULL, .help = WAIT_HELP},
    {"dry-run", NULL, .help = "show what would change without changing anything"},
    {"exit-code", NULL, .help = "with --dry-run: exit with 6 if anything would change"},
    FORCE,

    {"prune", NULL,
     .help = "also delete the jobs of this folder or --source that no file defines any more; with only "
             "files, the jobs in their namespaces that have no source"},
    {"source", "NAME",
     .help = "mark the jobs for a later --prune; use one name for all checkouts of a folder",
     .default_text = "a folder's host and path"},
    {"take-over", NULL, .help = "also replace jobs that came from another folder or --source"},
    {"yes", NULL, .help = "with --prune: delete without asking"},
    {"user", "NAME", .help = "the user to run jobs as if they do not specify one"},
    {"replaces", "RECORDS",
     .help =
         "apply a single job only if nobody else has changed it: give the comma-separated ids of its current "
         "record and any conflicting records (see `show --json`), or `none` if the job must not exist yet"},
    PRINT_RECORDS,
    COMMAND_ACCEPT,
};

static const struct command_option HISTORY[] = {
    {"diff", NULL, .help = "show the lines that each version has changed"},
    {"since", "TIME", .help = "all changes from this time on, like 7d"},
    {"by", "NAME", .help = "only the changes of this operator or key id"},
    {"limit", "N", .help = "show at most N changes", .default_text = "50"},
    {"brief", NULL, .help = "with --json: cut long details and diffs, as the web page does"},
};

static const struct command_option REVERT[] = {
    {"wait", NULL, .help = WAIT_HELP},
    {"dry-run", NULL, .help = "show what would change without changing anything"},
    {"print", NULL, .help = "only print that version as a job file"},
    FORCE,
    {"replaces", "RECORDS", .help = "only if nobody else has changed the job; see `katydid help apply`"},
    COMMAND_ACCEPT,
};

static const struct command_option CHECK[] = {
    {"clash", "N", .help = "warn when more than N jobs are due at the same instant", .default_text = "5"},
};

static const struct command_option IMPORT[] = {
    {"user", "NAME",
     .help = "import this user's crontab or timers; with FILE: the user that the jobs run as"},
    {"system", NULL, .help = "import /etc/crontab and the files in /etc/cron.d"},
    {"user-field", NULL, .help = "each line of FILE has a user name before the command"},
    {"node", "NAME", .help = "pin the jobs to this node", .default_text = "this machine"},
    {"anywhere", NULL, .help = "do not pin the jobs to a node"},
    {"zone", "ZONE", .help = "the time zone of the imported schedules",
     .default_text = "this machine's zone; UTC for kubernetes", .alias = "timezone"},
    {"dialect", CRONTAB_DIALECT_WORDS, .help = "the cron implementation whose rules apply",
     .default_text = "the one installed here"},
    {"direct", NULL,
     .help = "systemd: run the commands directly instead of through systemctl, even if they then run without "
             "the unit's sandbox"},
    {"diff", NULL, .help = "print how each line was converted instead of a job file"},
    {"disable-old", NULL, .help = "after `apply`: comment out the crontab lines that now run as jobs"},
    {"enable-old", NULL, .help = "undo --disable-old, so that cron runs those lines again"},
};

static const struct command_option PAUSE[] = {
    {"until", "TIME", .help = "resume automatically at this time"},
    {"for", "DUR", .help = "resume automatically after this long"},
    {"note", "TEXT", .help = "the reason for the pause"},
    OF_BATCH,
    OF_TASK,
    PRINT_RECORDS,
};

static const struct command_option RESUME[] = {OF_BATCH, OF_TASK, PRINT_RECORDS};

static const struct command_option GRAPH[] = {
    {"dot", NULL, .help = "print the graph in the language of Graphviz"}};

static const struct command_option CANCEL[] = {
    OF_BATCH,
    OF_TASK,
    {"chain", NULL, .help = "stop the whole chain run that the run is a step of"},
    {"job", "JOB",
     .help = "refuse a run of any other job; with --url, a chain run's id needs this or a confirmation"},
    {"dropped", NULL, .help = "stop nothing; dismiss the job's dropped requests from `status`"},
};

static const struct command_option RETRY[] = {
    OF_TASK,
    {"failed", NULL,
     .help =
         "the name is that of a batch: repeat its tasks that ended without success, by default within 3d"},
    {"wait", NULL, .help = "wait for the run to finish; exit with 0 only if it succeeded"},
    {"chain", NULL, .help = "also wait for the jobs that the run triggers, as `run --chain` does"},
    {"again", NULL, .help = "repeat a run even if it succeeded, and then the steps after it"},
    {"on", "NODE", .help = "for a job with --spread all: repeat only the task of this node"},
    {"job", "JOB",
     .help = "refuse a run of any other job; with --url, a run id needs this or a confirmation"},
    {"within", "DUR", .help = "give up if the run cannot start within this time", .default_text = "10m"},
    COMMAND_ACCEPT,
};

static const struct command_option RUN[] = {
    {"wait", NULL, .help = "wait for the run to finish; exit with 0 only if it succeeded"},
    {"chain", NULL,
     .help = "also wait for the jobs that the run triggers, and for theirs; exit with 0 only if all "
             "succeeded; implies --wait"},
    {"on", "NODE", .help = "run only on this node; the job must be allowed to run there"},
    {"param", "NAME=VALUE", .help = "set a declared parameter for this run and all later steps",
     .is_repeatable = true},
    {"env", "NAME=VALUE",
     .help = "like --param, for any variable; one that is not declared requires permission to define the job",
     .is_repeatable = true},
    {"data", "TEXT",
     .help = "pass this to a job with an event trigger as if it were the event's data; requires "
             "permission to define the job"},
    {"within", "DUR", .help = "give up if the run cannot start within this time", .default_text = "10m"},
    {"from", "TIME",
     .help = "backfill: instead of running now, run once for each past due time since TIME, in order"},
    {"until", "TIME", .help = "with --from: stop at this time", .default_text = "now"},
    {"missing", NULL,
     .help = "with --from: run only due times that have not succeeded, and continue their failed chain runs"},
    COMMAND_ACCEPT,
    PRINT_RECORDS,
};

static const struct command_option EXEC[] = {
    {"node", "PATTERN", .help = "run on the nodes, even workers, whose name matches; * and ? are wildcards",
     .is_repeatable = true},
    {"not-node", "PATTERN", .help = "leave out the nodes whose name matches", .is_repeatable = true},
    {"where", "K=V", .help = "run only on nodes that have this label; K!=V leaves those out",
     .is_repeatable = true},
    {"any", NULL, .help = "run once, on any matching node that has a free slot, like a local command"},
    {"dry-run", NULL, .help = "check the command and list its nodes, but run nothing"},
    {"no-stdin", NULL, .help = "do not read standard input", .letter = 'n'},
    {"stdin", "TEXT|-",
     .help = "pass this text instead; - reads standard input however long it takes, even from a terminal"},
    {"within", "DUR", .help = "also run on offline nodes that return within this time; at most 7d"},
    {"time-limit", "DUR", .help = "stop the command after this long; at most 7d", .default_text = "1h",
     .alias = "timeout"},
    {"wait-limit", "DUR", .help = "give up on a node where the command has waited this long in the queue",
     .default_text = "1h"},
    {"namespace", "NAME", .help = "the namespace whose permissions and secrets apply",
     .default_text = "main"},
};

// Returns the options of `add` that `exec` takes too.
static const struct command_option *exec_option(size_t index)
{
    static const char NAMES[] =
        "shell,script,user,directory,env,env-file,secret,secret-file,workers,when,"
        "rolling,canary,rolling-wait,max-failures,grace,background,privileges,memory-limit,cpu-limit,"
        "process-limit,nice,ionice,cpus,priority,demand,retry,retry-delay,success-codes,output-limit,"
        "attach,exclude,attach-ignored,collect,kill-mode,kill-signal,check,check-within,finally,finally-"
        "within";
    static struct job_keys_subset subset = {.names = NAMES};
    return job_keys_subset_option(&subset, index);
}

static const struct command_option CP[] = {
    {"recursive", NULL, .help = "accepted as by scp; folders are always copied", .letter = 'r'},
    {"mode", "OCTAL|source", .help = "give all files this mode, or that of their source"},
    {"owner", "USER[:GROUP]", .help = "give all files, and new folders, this owner"},
    {"dry-run", NULL, .help = "transfer and compare the files, and only list what would change"},
};

// Returns the options of `exec` that `cp` takes too.
static const struct command_option *cp_option(size_t index)
{
    static struct job_keys_subset subset = {
        .names = "user,workers,rolling,canary,rolling-wait,max-failures,priority,exclude"};
    for (size_t i = 0; i < COUNT_OF(EXEC); i++)
        if (!name_is_listed(EXEC[i].name, "stdin,no-stdin,dry-run,any") && !index--)
            return &EXEC[i];
    return job_keys_subset_option(&subset, index);
}

static const struct command_option SET[] = {
    WAIT_ROLLOUT,
    {"again", NULL, .help = "roll the job out again although it is the same, as after a rejection"},
    OF_TASK,
    FORCE,
    {"unset", "OPTION", .help = "remove an option, like time-limit or cron, or one entry, like env.NAME",
     .is_repeatable = true},
    COMMAND_ACCEPT,
};

static const struct command_option EDIT[] = {FORCE, COMMAND_ACCEPT};
static const struct command_option RM[] = {FORCE};

static const struct command_option EMIT[] = {
    {"data", "TEXT", .help = "data for the job, passed in KATYDID_EVENT_DATA; at most 4 KiB"},
    {"param", "NAME=VALUE", .help = "set a declared parameter for the event's jobs and all later steps",
     .is_repeatable = true},
    {"data-file", "FILE",
     .help = "read the data from this file; to read standard input, put - after the event name"},
    {"wait", NULL,
     .help =
         "wait for the jobs that listen for the event; exit with 0 only if there is one and all succeeded"},
    {"namespace", "NAME", .help = "the namespace of the event", .default_text = "main"},
    {"expires", "DUR", .help = "how long the event can still start a job; at most 30d", .default_text = "1h"},
    {"as-node", NULL,
     .help = "sign with this node's key instead of yours; this starts only jobs whose --event-from is "
             "`nodes` or `any`"},
};

static const struct command_option HOOK[] = {
    {"gateway", "NODE", .help = "a node that accepts the requests; required with --url",
     .default_text = "this node", .is_repeatable = true},
    {"port", "N", .help = "the port that the gateways open, from 1024; webhooks can share one",
     .default_text = "5281"},
    {"listen", "network|loopback",
     .help = "listen where the agent does, or only on 127.0.0.1 for a reverse proxy",
     .default_text = "network"},
    {"field", "PATH",
     .help = "pass only this part of a JSON body or form, like repository.name or commits.*.id, a header, "
             "like header:X-GitHub-Event, or a field of the URL, like query:service",
     .is_repeatable = true},
    {"no-body", NULL, .help = "pass no data to the job"},
    {"whole-body", NULL, .help = "pass the body as it is, up to 1 MiB; this is the default"},
    {"secret", "NAME",
     .help = "require a signature of GitHub, Gitea or Standard Webhooks, made with this secret"},
    {"filter", "PATH=GLOB",
     .help = "start a run only if this field or header matches, like ref=refs/heads/main; != negates",
     .is_repeatable = true},
    {"id", "PATH", .help = "the field or header by which a repeated delivery is recognized",
     .default_text = "that of well-known senders", .is_repeatable = true},
    {"allow-get", NULL, .help = "also accept GET, with the query as the body"},
    {"unset", "OPTION", .help = "remove secret, filter, id or allow-get", .is_repeatable = true},
    COMMAND_ACCEPT,
};

#define COMMON_JOB_OPTIONS                                                                                   \
    "cron,daily,every,at,event,after,catch-up,shell,user,env,where,node,spread,time-limit,retry"

static const struct command COMMANDS[] = {
    COMMAND("add", commands_add, "NAME TRIGGER [OPTION]... -- COMMAND ARG...", 1, 1, "create a job",
            .example = "add backup --daily 02:30 --node nas --time-limit 2h -- /usr/local/bin/backup /srv",
            .takes_rest = true, COMMAND_OPTIONS(ADD), .more_options = job_keys_option,
            .common_options = COMMON_JOB_OPTIONS,
            .details = "Without a trigger, only `katydid run` starts the job. DUR is a duration like 90s, 5m "
                       "or 2h30m. See also `katydid help triggers` and `katydid help dependencies`."),
    COMMAND(
        "apply", commands_apply, "FILE...|FOLDER|-", 1, 256, "create or update jobs from YAML job files",
        .reach = COMMAND_SSH_OR_HTTP, .example = "apply jobs.yaml --dry-run", COMMAND_OPTIONS(APPLY),
        .details =
            "All files are validated before anything changes. See `katydid help job-file` for the format."),
    COMMAND("check", commands_check, "FILE...|FOLDER|-", 1, 256,
            "validate job files and explain when their jobs would run", .reach = COMMAND_SSH_OR_HTTP,
            .example = "check jobs.yaml", COMMAND_OPTIONS(CHECK),
            .details =
                "Reports the errors of all jobs and files at once. Needs no agent and changes nothing."),
    COMMAND("schema", commands_schema, "", 0, 0, "print the JSON Schema of job files, for editors",
            .reach = COMMAND_SSH_OR_HTTP, .example = "schema > katydid.schema.json"),
    COMMAND("export", commands_export, "[JOB]...", 0, SIZE_MAX, "print all or some jobs as a YAML job file",
            .details = COMMAND_PATTERNS, .example = "export > jobs.yaml", .refuses_json = true),
    COMMAND("import", commands_import, "crontab|systemd|anacron|kubernetes [FILE|DIRECTORY|TIMER]", 1, 2,
            "convert crontabs, timers or CronJobs to a job file",
            .example = "import crontab --system > cron.yaml", .refuses_json = true, COMMAND_OPTIONS(IMPORT),
            .details =
                "Prints the job file for `katydid apply`. Exits with 5 if something could not be converted; "
                "--diff shows what and why."),
    COMMAND("set", commands_set, "JOB OPTION... [-- COMMAND ARG...]", 1, 1,
            "change a job; takes the same options as `add`",
            .example = "set backup --daily 04:00 --time-limit 3h --unset node", .takes_rest = true,
            COMMAND_OPTIONS(SET), .more_options = job_keys_option,
            .common_options = "unset," COMMON_JOB_OPTIONS,
            .details =
                "Settings that you do not name stay as they are. Any of --cron, --daily, --weekly, --every "
                "and --at replaces all time triggers of the job; --env, --where, --when and --demand add to "
                "the existing entries. The changes are printed. `set BATCH --priority N` reorders waiting "
                "tasks."),
    COMMAND("edit", commands_edit, "JOB", 1, 1, "edit a job in $VISUAL or $EDITOR", .example = "edit backup",
            COMMAND_OPTIONS(EDIT)),
    COMMAND("jobs", commands_jobs, "[JOB]...", 0, SIZE_MAX, "list jobs, those that need attention first",
            .example = "jobs 'backup-*'", .details = COMMAND_PATTERNS),
    COMMAND("show", commands_show, "JOB", 1, 1, "show a job's definition, owner, pauses and conflicts",
            .example = "show backup"),
    COMMAND("graph", commands_graph, "[JOB]", 0, 1, "draw the dependencies between jobs",
            .example = "graph --dot | dot -Tsvg > jobs.svg", COMMAND_OPTIONS(GRAPH),
            .details = "With JOB, draws only the jobs that are connected to it."),
    COMMAND("pause", commands_pause, "JOB|BATCH...", 1, SIZE_MAX,
            "stop scheduling a job or batch until it is resumed",
            .example = "pause backup --until \"mon 08:00\" --note \"disk is being replaced\"",
            COMMAND_OPTIONS(PAUSE), .details = COMMAND_PATTERNS),
    COMMAND("resume", commands_resume, "JOB|BATCH...", 1, SIZE_MAX,
            "resume a paused job or a stopped rollout", .example = "resume backup", COMMAND_OPTIONS(RESUME),
            .details = COMMAND_PATTERNS),
    COMMAND("rm", commands_rm, "JOB...", 1, SIZE_MAX, "delete a job; its history is kept for 30 days",
            .example = "rm backup", COMMAND_OPTIONS(RM), .details = COMMAND_PATTERNS),
    COMMAND("history", commands_history, "[JOB]", 0, 1, "show who changed what, and when",
            .example = "history backup --diff", COMMAND_OPTIONS(HISTORY),
            .details = "Lists edits, deletions, pauses, manual runs, commands, labels, invites, keys and "
                       "secrets, newest first. `katydid history exec` lists the one-off commands. For the "
                       "results of runs, see `katydid runs`."),
    COMMAND("revert", commands_revert, "JOB [VERSION]", 1, 2,
            "go back to an earlier version of a job, also after `rm`", .example = "revert backup",
            COMMAND_OPTIONS(REVERT),
            .details =
                "Without VERSION, undoes the last edit or the deletion; after a rejected rollout, takes the "
                "last good version. VERSION is a number or a record from "
                "`katydid history JOB --diff`. The result is a new version, signed with your key."),
    COMMAND("run", commands_run, "JOB [OPTION]... [-- ARG...]", 1, 1, "start a manual run of a job",
            .example = "run backup --wait", .takes_rest = true, COMMAND_OPTIONS(RUN),
            .details = "Arguments after `--` replace the job's own arguments for this run."),
    COMMAND(
        "exec", commands_exec, "[OPTION]... -- COMMAND ARG...", 0, 0,
        "run a command once on all matching nodes", .example = "exec --where role=device -- cat /etc/version",
        .takes_rest = true, COMMAND_OPTIONS(EXEC),
        .common_options = "node,where,dry-run,no-stdin,within,time-limit,shell,script,user,env,workers,"
                          "rolling,canary,attach,collect",
        .more_options = exec_option,
        .details =
            "Piped or redirected standard input, up to 31 KiB, is signed with the command and passed to it. "
            "Prints the output as it arrives, once for all nodes on which it is the same. Ctrl-C cancels the "
            "command. Exits with 0 if it succeeded on every node, with 5 if it succeeded on the online nodes "
            "but others are offline or output is missing, with 4 if no node matches, and otherwise with 1. "
            "If only one node matches, exits with the command's own code, and writes its plain output to a "
            "pipe or file."),
    COMMAND("cp", commands_cp, "SOURCE... DEST", 2, DEFINITION_PATH_COUNT_MAX + 1,
            "copy files to or from all matching nodes",
            .example = "cp model.bin :/opt/app/ --where role=device", COMMAND_OPTIONS(CP),
            .more_options = cp_option,
            .details =
                "One side is :PATH for all matching nodes, or NODE:PATH for one. Relative paths there "
                "start at the user's home, and sources may have wildcards. "
                "Files from :PATH go to DEST/NODE. A DEST that ends with a slash is created. Each "
                "file that differs is replaced atomically, and keeps its permissions. Exits as `exec` does."),
    COMMAND("emit", commands_emit, "NAME [-]", 1, 2,
            "emit an event, which starts the jobs that listen for it", .example = "emit deploy --data v42",
            COMMAND_OPTIONS(EMIT),
            .details = "Jobs listen with --event NAME. A job that accepts the events of nodes starts at most "
                       "60 times an hour, unless it sets --rate or --throttle."),
    COMMAND("hook", commands_hook, "add JOB|list|set JOB|rotate JOB|rm JOB", 1, 2,
            "start a job with an HTTP request (webhook)", .example = "hook add deploy --field ref",
            COMMAND_OPTIONS(HOOK),
            .details =
                "`hook add` prints a secret URL, once. A POST to it starts the job with the body in "
                "KATYDID_EVENT_DATA. `hook set` changes the options and keeps the token, `hook rotate` "
                "replaces the token, and `hook list` counts the refused requests of the last day."),
    COMMAND("retry", commands_retry, "RUN|JOB|BATCH", 1, 1, "repeat a failed run and continue its chain",
            .example = "retry 41aa --chain", COMMAND_OPTIONS(RETRY),
            .details = "Runs the job as it is defined now, with the old run's due time, event data, files, "
                       "arguments and "
                       "inputs. Tasks that succeeded are not run again. With JOB, repeats its last run. The "
                       "id of a chain run, its first job or a step that was not reached stands for all steps "
                       "that did not succeed."),
    COMMAND(
        "cancel", commands_cancel, "RUN|JOB|BATCH...", 1, SIZE_MAX,
        "stop a run, or all running and waiting runs of a job", .example = "cancel 41aa",
        COMMAND_OPTIONS(CANCEL),
        .details =
            "The id of a chain run, or its first job, also stops the later steps. Clean-up steps still run."),
};

const struct command_group command_jobs = {"Jobs", COMMANDS, COUNT_OF(COMMANDS)};
