// The part of the command table with the commands for batches of one-off tasks.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"
#include "node/cli/jobfile/job_keys.h"

static const struct command_option SUBMIT[] = {
    {"batch", "NAME", .help = "add the tasks to this batch, which is created if necessary",
     .default_text = "a new name"},
    {"each-line", "FILE",
     .help = "one task per line, which is appended to the command as one argument; - reads standard input"},
    {"tasks", "FILE",
     .help = "one task per line, as a JSON object with any of args, priority, length and demand; - reads "
             "standard input"},
    {"stdin", "TEXT|-",
     .help = "text for the standard input of every task; - passes on standard input, up to 31 KiB"},
    {"no-stdin", NULL, .help = "ignore standard input; otherwise input that no option reads is an error",
     .letter = 'n'},
    {"within", "DUR", .help = "give up the tasks that have not started after this long; at most 7d",
     .default_text = "3d"},
    {"wait", NULL, .help = "then wait for the submitted tasks, as `katydid wait` does"},
    {"print-id", NULL, .help = "print only the id of the submission, for scripts"},
    {"directory", "PATH", .help = "the working directory on each node; '~' is the user's home",
     .default_text = "the current directory; with --url, ~; with --attach, $KATYDID_FILES"},
};

// Returns the options of `add` that apply to tasks.
static const struct command_option *submit_option(size_t index)
{
    static const char NAMES[] =
        "shell,script,user,env,env-file,secret,time-limit,output-limit,node,where,not-node,workers,"
        "priority,length,demand,preemptible,retry,retry-delay,on-lost,group,group-limit,memory-limit,"
        "cpu-limit,nice,attach,exclude,attach-ignored,collect,finally,finally-within,grace";
    static struct job_keys_subset subset = {.names = NAMES};
    return job_keys_subset_option(&subset, index);
}

static const struct command_option BATCHES[] = {
    {"failed", NULL, .help = "with BATCH: list only the tasks that ended without success"},
};

static const struct command COMMANDS[] = {
    COMMAND(
        "submit", commands_submit, "[OPTION]... -- COMMAND ARG...", 0, 0,
        "queue one-off tasks for the nodes that have room",
        .example = "submit --batch sim --each-line seeds.txt -- /opt/sim --seed", .takes_rest = true,
        COMMAND_OPTIONS(SUBMIT),
        .common_options = "batch,each-line,tasks,wait,shell,script,user,env,where,workers,time-limit,"
                          "attach,collect,demand,retry",
        .more_options = submit_option,
        .details =
            "Without --each-line or --tasks, submits one task. With --shell, a task's arguments "
            "are $1, $2 and so on. "
            "`batches`, `wait`, `logs`, `pause`, `resume`, `cancel`, `retry` and `set --priority` take a "
            "batch (sim), the id of a submission (sim@3fa1c2d4), a task (sim:17) or a range (sim:10-20)."),
    COMMAND("wait", commands_wait, "BATCH", 1, 1, "wait for a batch, then list the tasks that failed",
            .example = "wait sim",
            .details = "Shows a progress bar on a terminal. Exits with 0 only if every task succeeded. "
                       "Ctrl-C leaves the batch running."),
    COMMAND("batches", commands_batches, "[BATCH]", 0, 1, "list batches, or the tasks of one",
            .example = "batches sim --failed", COMMAND_OPTIONS(BATCHES)),
};

const struct command_group command_batches = {"Batches", COMMANDS, COUNT_OF(COMMANDS)};
