#include "node/cli/help_topics.h"

#include <string.h>

#include "node/cli/jobfile/job_keys.h"

static const struct command_option TRIGGERS[] = {
    {"--cron EXPR",
     .help = "a cron schedule. Also accepts names (Monday), L, W, #, and H or 0~59 for a value derived "
             "from the job name. As in cron, 0 6 13 * FRI means every 13th and every Friday; write +FRI to "
             "require both",
     .heading = "Triggers"},
    {"--daily, --weekly", .help = "simpler ways to write common cron schedules"},
    {"--every DUR",
     .help = "a fixed interval; with --every-from end, it is measured from the end of the previous run"},
    {"--at TIME", .help = "once"},
    {"--event NAME", .help = "`katydid emit NAME` was run"},
    {"--file PATH", .help = "a file changed; requires --node or --spread all"},
    {"--boot", .help = "the machine booted; requires --node or --spread all"},
    {"--member CHANGE", .help = "a node joined, left or was declared dead"},
    {"--after JOB", .help = "another job finished; see `katydid help dependencies`"},
    {0},
};

static const struct command_option DISCIPLINES[] = {
    {"priority",
     .help = "the default: highest --priority first. Every 30s of waiting adds one point; priority:1m "
             "changes that step. Preempts only jobs with --preemptible yes",
     .heading = "Queue disciplines"},
    {"fifo", .help = "earliest due time first"},
    {"sjf", .help = "shortest job first, by --length or by past runs. Every 5m of waiting halves the length "
                    "that counts; sjf:1m changes that step"},
    {"srtf",
     .help =
         "shortest remaining time first, with the same ageing; preempts unless a job has --preemptible no"},
    {"round-robin",
     .help = "runs take turns in slices of 1s; round-robin:2s changes the slice. Preempts like srtf"},
    {"weighted", .help = "the next run is the one with the lowest value of (its share of the node's "
                         "resources) / (its priority)"},
    {0},
};

static const struct command_option DESTINATIONS[] = {
    {"https://...", .help = "POST plain text with a Title header, as ntfy expects; URLs need curl",
     .heading = "Destinations"},
    {"slack:URL", .help = "POST JSON to a Slack-compatible webhook"},
    {"mailto:ADDRESS", .help = "send mail with the local sendmail"},
    {"smtp://[USER:PASSWORD@]HOST[:PORT]/ADDRESS",
     .help = "send mail through this server; also smtps://. A password is sent only over TLS"},
    {"heartbeat:URL",
     .help = "GET this URL every 5 minutes (--every), for a dead man's switch such as Healthchecks"},
    {"exec:/PATH",
     .help = "run a program with the title as its argument and the text on standard input; it also gets "
             "KATYDID_NEWS_KIND and KATYDID_NEWS_SUBJECT"},
    {"file:/PATH", .help = "read the destination from this file on the sending node, to keep it secret"},
    {"secret:NAME",
     .help = "use the URL stored with `katydid secret set notify/NAME`; also after slack: and heartbeat:"},
    {0},
};

static const struct command_option VARIABLES[] = {
    {"PATH", .help = "/usr/local/sbin, /usr/local/bin, /usr/sbin, /usr/bin, /sbin, /bin",
     .heading = "Set for every run"},
    {"HOME, USER, LOGNAME", .help = "the home directory and name of the job's user"},
    {"SHELL, LANG", .help = "/bin/sh and C.UTF-8"},
    {"KATYDID_JOB", .help = "the job, as NAMESPACE/NAME"},
    {"KATYDID_RUN", .help = "the run id"},
    {"KATYDID_NODE", .help = "the name of the node"},
    {"KATYDID_ATTEMPT", .help = "the attempt number, starting at 1"},
    {"KATYDID_DUE", .help = "the due time, or the time of the event or manual request, in UTC"},
    {"KATYDID_DUE_UNIX", .help = "the same in seconds since 1970, for `date -d @SECONDS`"},
    {"KATYDID_ROOT_DUE",
     .help = "the due time, event or request time that began the chain, the same in every step; "
             "after a join by window, the start of the window"},
    {"KATYDID_ROOT_DUE_UNIX", .help = "the same in seconds since 1970"},
    {"KATYDID_CAUSE", .help = "why the run started: schedule, catch-up, backfill, manual, "
                              "retry (by `katydid retry`), "
                              "event, after, boot, ensure, member, file, stream or alert"},
    {"KATYDID_TRIGGER",
     .help = "the trigger that fired, like cron */5 * * * * or event deploy; manual for a manual run"},
    {"KATYDID_OUTPUT",
     .help = "a file for KEY=value lines, at most 4 KiB, that downstream jobs read with --input, and "
             "for the lists of --each (KEY<<END, one item per line, END); also open as descriptor 100"},
    {"KATYDID_SHARD", .help = "with --shards N or --spread N: the number of this task, starting at 0",
     .heading = "Set for some runs"},
    {"KATYDID_SHARDS", .help = "with --shards N or --spread N: the number of tasks"},
    {"KATYDID_ITEM", .help = "with --each: the item of this task, whose place is in the two variables above"},
    {"KATYDID_GPUS",
     .help = "with --demand gpu=N: the run's own GPUs, like 0,2; also the default of CUDA_VISIBLE_DEVICES"},
    {"KATYDID_BATCH", .help = "with `katydid submit`: the name of the batch"},
    {"KATYDID_TASK", .help = "with `katydid submit`: the number of this task, starting at 1"},
    {"KATYDID_OUTCOME",
     .help = "for --finally: how the command ended: ok, failed, timeout, cancelled or lost"},
    {"KATYDID_FENCE",
     .help = "with --at-most-once: the fencing token, a number that is higher for a later run or attempt"},
    {"KATYDID_EVENT", .help = "the event, as NAMESPACE/NAME"},
    {"KATYDID_EVENT_FROM", .help = "the operator or node that emitted the event"},
    {"KATYDID_EVENT_DATA",
     .help =
         "the data of the event or of `run --data`, or the line of a stream; not set with --stdin event or "
         "if the data contains a zero byte or exceeds 131,052 bytes"},
    {"KATYDID_EVENT_FILE", .help = "a file with the same data, whatever it contains; only the job's user can "
                                   "read it, until the run ends"},
    {"KATYDID_FILE", .help = "the changed files, one path per line, escaped for `printf %b`"},
    {"KATYDID_FILE_CHANGE", .help = "create, change, remove, move or write, one line per file"},
    {"KATYDID_FILE_MORE", .help = "the number of changed files that are left for the next runs"},
    {"KATYDID_MEMBER", .help = "the node that joined, left or died"},
    {"KATYDID_MEMBER_CHANGE", .help = "join, leave or dead"},
    {"KATYDID_BOOT", .help = "with a boot trigger: the kernel's boot id"},
    {"KATYDID_UPSTREAM_JOB", .help = "the upstream jobs that triggered the run, separated by spaces"},
    {"KATYDID_UPSTREAM_OUTCOME", .help = "the outcomes of the upstream jobs, in the same order"},
    {"KATYDID_UPSTREAM_RUNS", .help = "the run ids of the upstream jobs, or - where there is none"},
    {"KATYDID_UPSTREAM_DUE", .help = "the due times of the upstream jobs, or - where there is none"},
    {"KATYDID_FILES", .help = "the folder with the attached files; changes do not reach later runs"},
    {"PYTHONDONTWRITEBYTECODE",
     .help = "with attached files: 1 by default, so that Python does not change them"},
    {"KATYDID_UPSTREAM_FILES",
     .help = "with --upstream-files: has a folder for each upstream job whose run has collected files"},
    {"KATYDID_ALERT, KATYDID_PROGRAM, KATYDID_DIR",
     .help = "for alert channels: the alert, the katydid binary and the data directory"},
    {"KATYDID_DIR", .help = "the default for --dir", .heading = "Read by the katydid command"},
    {"KATYDID_URL", .help = "the default for --url, unless --dir is given"},
    {"KATYDID_KEYS", .help = "the default for --keys"},
    {"KATYDID_PASSPHRASE", .help = "the passphrase for your keys, instead of a prompt"},
    {"KATYDID_NEW_PASSPHRASE", .help = "the new passphrase for `key passwd`, instead of a prompt"},
    {"SSH_AUTH_SOCK", .help = "the socket of ssh-agent, for a key made with --ssh-key"},
    {"TZDIR", .help = "the directory of the time zone files; the agent passes it on to jobs, and `service "
                      "install` to the service"},
    {"VISUAL, EDITOR", .help = "the editor for `katydid edit`"},
    {"NO_COLOR, COLUMNS", .help = "turn off color; set the output width"},
    {0},
};

static const struct command_option EXIT_CODES[] = {
    {"0", .help = "success", .heading = "Exit codes"},
    {"1", .help =
              "the command failed or was refused. Also: `status` or `doctor` found a problem, or the run of "
              "`run --wait` did not succeed"},
    {"2", .help = "usage error: an unknown command or option, or an invalid value"},
    {"3", .help = "no agent is reachable in the data directory (--dir) or at --url"},
    {"4",
     .help = "not found: there is no such job, run, node, operator or alert channel, or nothing to import"},
    {"5",
     .help = "partial result: the output is valid but may be incomplete, because a node that has part of the "
             "data is offline or did not answer. For `logs`: part of the output is missing. For `import`: "
             "something could not be converted. For `drain` and `leave`: the node may have the only copy of "
             "something"},
    {"6", .help = "drift: `apply --dry-run --exit-code` found jobs that differ from the files"},
    {0},
};

const struct help_topic help_topics[] = {
    {"triggers", "when jobs run: schedules, events and catching up",
     "A job has up to 16 triggers and runs whenever one of them fires. `katydid next JOB` shows its "
     "next due times.\n\n"
     "If no node could start a scheduled run, the last missed due time is run late, but only "
     "within the catch-up window. By default the window is the interval of the schedule, at most "
     "1h. Older due times are recorded as missed. For example, --catch-up last:12h widens the "
     "window, and none turns catching up off. --catch-up all runs every missed due time, at most 256, "
     "and its default window is 30d.\n",
     TRIGGERS},
    {"dependencies", "running jobs after other jobs",
     "A job with --after JOB runs each time that upstream job succeeds. "
     "--outcome not-ok reacts to any other outcome, including skipped and missed runs, and "
     "--outcome any to all of them. A run that will be retried has no outcome yet.\n\n"
     "  katydid add upload --after backup -- /usr/local/bin/upload\n"
     "  katydid add prune --after backup-a --after backup-b -- /usr/local/bin/prune\n"
     "  katydid add report --after \"*\" --outcome not-ok -- /usr/local/bin/report\n\n"
     "With several upstream jobs, the job waits for all of them. If they descend from one job or event, it "
     "runs once per run of that chain. Otherwise it runs once per window, which by default follows the "
     "least frequent upstream schedule: jobs at 02:30 and 02:45 give windows from 02:30 to 02:30. --window "
     "sets another, and `katydid check` shows the choice. --wait any runs after each of them, and is "
     "required to combine a wildcard with other jobs.\n\n"
     "`katydid graph` draws the dependencies, `katydid run JOB --chain` waits for a whole chain, and "
     "`katydid retry RUN` repeats a failed step, after which the chain goes on.\n\n"
     "A job passes values by writing KEY=value lines to $KATYDID_OUTPUT; the downstream job names them with "
     "--input VAR=JOB.KEY.\n\n"
     "With --rate, each upstream job starts a downstream job at most that many times an hour. "
     "Further runs wait. Results older than "
     "the catch-up window (30d; 1h with --rate or --spread all) start nothing. "
     "In a job file, `after: [a, b]` waits "
     "for both, and `after: {jobs: [a, b], wait: any}` runs after each. In a list that contains maps, each "
     "item is a trigger of its own.\n",
     NULL},
    {"queues", "concurrency limits and the order of waiting runs",
     "A node runs up to 4 jobs per CPU core at once (`agent --slots`). Other runs wait in its "
     "queue, as do runs whose --demand for resources cannot be met yet. `katydid queue` shows "
     "them. A run that waits longer than --wait-limit is given up.\n\n"
     "--max-parallel limits the concurrent runs of one job, and --busy decides "
     "what happens to a run over that limit. --group shares a limit among several jobs across the "
     "fleet.\n\n"
     "The queue discipline decides which run goes first. Set it for the fleet with `katydid queue "
     "--set`, or for one node with `agent --queue`. A preempted run is frozen and continues later; "
     "frozen time does not count as run time.\n",
     DISCIPLINES},
    {"alerts", "notifications about failed jobs and offline nodes",
     "An alert channel sends a message when a job starts failing, is overdue or blocked, or when "
     "a node has been offline for 10 minutes (--after). It sends a reminder every day and a "
     "message on recovery.\n\n"
     "  katydid notify add phone https://ntfy.sh/my-alerts-x7\n"
     "  katydid notify add mail mailto:ops@example.org --job \"night/*\"\n\n"
     "A job is overdue if a run has waited, been frozen or been skipped for longer than its grace, "
     "unless a pause or a blackout is the reason. By default the grace is the schedule's period (at "
     "least 10m, at most 1h), plus --wait-limit if set, plus three times the job's usual duration. "
     "A running job gets its time limit on top, or 24h if it has none. With `--expect-within DUR`, "
     "a run must end within DUR; `none` turns the check off.\n\n"
     "Jobs that wait for an offline node are reported in that node's message. After `katydid label "
     "NODE may-sleep=yes`, neither the node nor its jobs are reported while it is offline.\n\n"
     "Any node can send, and failed deliveries are retried. During a network partition, each side "
     "reports the other as offline. A channel is a job named notify/NAME, so `pause`, `runs`, "
     "`logs` and `export` work on it.\n",
     DESTINATIONS},
    {"job-file", "the YAML format for apply, check and export",
     "A job file defines jobs in YAML. `katydid check FILE` validates it, `katydid apply FILE` "
     "applies it, and `katydid export` prints existing jobs in this format.\n\n"
     "  katydid: 1\n"
     "  defaults: {zone: Europe/Berlin, user: ops}    # for every job below\n"
     "  jobs:\n"
     "    backup:\n"
     "      daily: \"02:30\"                            # or cron: \"30 2 * * *\"\n"
     "      node: nas\n"
     "      run: [/usr/local/bin/backup, /srv]        # a program and its arguments\n"
     "      time_limit: 2h\n"
     "      retry: {times: 3, delay: 10m}\n"
     "    sensor:\n"
     "      every: 5m\n"
     "      where: {role: sensor}\n"
     "      spread: all\n"
     "      shell: read-sensor >> ~/readings          # or a line for /bin/sh\n\n"
     "A job needs exactly one of `run`, `shell` and `script`. Without `zone`, times "
     "are in UTC. Unknown keys are errors. Most keys match an option of `katydid help add --all`.\n\n"
     "Below, `retry.delay` means the key `delay` in the map under `retry`. A plain value is short "
     "for the first nested key: `retry: 3` means `retry: {times: 3}`.\n",
     job_keys_top_level},
    {"environment", "the environment variables that a job gets",
     "A job does not inherit the agent's environment. It gets the variables below and those set "
     "with --env, which can override all but the KATYDID_ ones.\n",
     VARIABLES},
    {"exit-codes", "what the exit codes of katydid mean",
     "All commands use the same exit codes. Error messages go to standard error.\n", EXIT_CODES},
    {0},
};

const struct help_topic *help_topics_find(const char *name)
{
    for (const struct help_topic *topic = help_topics; topic->name; topic++)
        if (strcmp(topic->name, name) == 0)
            return topic;
    return NULL;
}
