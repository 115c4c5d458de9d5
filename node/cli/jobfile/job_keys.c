#include "node/cli/jobfile/job_keys.h"

#include <stddef.h>
#include <string.h>

#include "node/cli/jobfile/job_files_syntax.h"
#include "node/cli/jobfile/job_input_syntax.h"
#include "node/cli/jobfile/job_params_syntax.h"
#include "node/cli/jobfile/job_script_syntax.h"
#include "node/cli/jobfile/job_spread_syntax.h"
#include "node/cli/jobfile/job_trigger_syntax.h"
#include "node/cli/jobfile/yaml_writer.h"

enum { KEEP_RUNS_MAX = 100000, GROWTH_MILLI_MIN = 1000, GROWTH_MILLI_MAX = 100000 };

// ---- keys that need custom parsing or checks ----

static bool check_zone(struct job_reading *reading, const struct job_file_node *node)
{
    char why[ZONE_FILE_WHY_SIZE];
    reading->job->has_zone = true;
    return strcmp(node->text, "local") == 0 || zone_file_open(node->text, &reading->zone, why) ||
           job_reading_fail(reading, node, "`%.60s`: %s", node->text, why);
}

static bool read_signed_by(struct job_reading *reading, const struct job_file_node *node)
{
    return job_value_text(&reading->value, node, NAME_SIZE, &reading->job->signed_by);
}

static bool check_not_after(struct job_reading *reading, const struct job_file_node *node)
{
    return reading->definition->not_after_ms >= reading->definition->not_before_ms ||
           job_reading_fail(reading, node, "this time is before `not_before`, so the job would never run");
}

static bool check_output_pattern(struct job_reading *reading, const struct job_file_node *node)
{
    return !strchr(node->text, '\n') ||
           job_reading_fail(reading, node, "output is searched line by line; use text with no line break");
}

static bool check_has_check(struct job_reading *reading, const struct job_file_node *node)
{
    return reading->definition->check || job_reading_fail(reading, node, "this needs `check`");
}

static bool check_has_finally(struct job_reading *reading, const struct job_file_node *node)
{
    return reading->definition->finally || job_reading_fail(reading, node, "this needs `finally`");
}

static void print_finally(struct buffer *out, const void *record)
{
    yaml_writer_lines(out, ((const struct definition *)record)->finally);
}

static void print_shell(struct buffer *out, const void *record)
{
    yaml_writer_lines(out, ((const struct definition *)record)->shell);
}

static bool read_ensure(struct job_reading *reading, const struct job_file_node *node)
{
    reading->definition->spread = DEFINITION_SPREAD_ALL;
    return (node->text && strcmp(node->text, "true") == 0) ||
           job_reading_fail(reading, node, "expected `true`");
}

static bool read_restart(struct job_reading *reading, const struct job_file_node *node)
{
    reading->trigger->restarts = reading->trigger->from_end = true;
    reading->trigger->period_ms = LIMIT_PERIOD_MS_MIN;
    if (!node->text || strcmp(node->text, "always") != 0)
        return job_reading_fail(reading, node, "expected always; to repeat only failed runs, use `retry`");
    return !reading->definition->trigger_count || // `restart` is the last trigger in the table
           job_reading_fail(reading, node, "a job that is always running cannot have another trigger");
}

static void print_restart(struct buffer *out, const void *record)
{
    if (((const struct definition_trigger *)record)->restarts)
        buffer_add_text(out, "always");
}

static bool read_stdin(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    definition->event_input = node->text && strcmp(node->text, "event") == 0;
    return definition->event_input ||
           job_value_text(&reading->value, node, LIMIT_DEFINITION_SIZE_MAX, &definition->standard_input);
}

static void print_stdin(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    if (definition->standard_input && strcmp(definition->standard_input, "event") == 0)
        buffer_add_text(out, "{text: event}");
    else
        yaml_writer_text(out, definition->event_input ? "event" : definition->standard_input);
}

static bool read_growth(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    definition->retry_is_linear = node->text && strcmp(node->text, "linear") == 0;
    return definition->retry_is_linear ||
           job_value_milli(&reading->value, node, GROWTH_MILLI_MIN, GROWTH_MILLI_MAX,
                           &definition->retry_growth_milli) ||
           job_reading_fail(reading, node, "expected linear, or a factor from 1 to 100 like 2 or 1.5");
}

static void print_growth(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    if (definition->retry_is_linear)
        buffer_add_text(out, "linear");
    else if (definition->retry_growth_milli)
        buffer_add_format(out, "%.10g", definition->retry_growth_milli / 1000.0);
}

static bool read_workers(struct job_reading *reading, const struct job_file_node *node)
{
    const char *text = node->text ? node->text : "";
    const bool is_yes = strcmp(text, "yes") == 0 || strcmp(text, "true") == 0;
    reading->definition->workers = is_yes ? DEFINITION_WORKERS_YES : DEFINITION_WORKERS_NO;
    return is_yes || strcmp(text, "no") == 0 || strcmp(text, "false") == 0 ||
           job_reading_fail(reading, node, "expected yes or no");
}

static void print_workers(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    if (definition->workers) // a pin to a worker sets it unasked
        buffer_add_text(out, definition->node[0] ? "yes # without `node`, this opens the job to all workers"
                                                 : "yes");
}

static bool read_rollback(struct job_reading *reading, const struct job_file_node *node)
{
    return job_reading_flag(reading, node, &reading->definition->rolls_back);
}

static void print_rollback(struct buffer *out, const void *record)
{
    if (((const struct definition *)record)->rolls_back)
        buffer_add_text(out, "yes");
}

static bool read_serial_chain(struct job_reading *reading, const struct job_file_node *node)
{
    return job_reading_flag(reading, node, &reading->definition->is_serial_chain);
}

static void print_serial_chain(struct buffer *out, const void *record)
{
    if (((const struct definition *)record)->is_serial_chain)
        buffer_add_text(out, "yes");
}

// ---- the table ----

#define MEMBER(type, member) offsetof(struct type, member), sizeof(((struct type *)0)->member)
// Defines a struct job_field for a single-value member of struct definition. The type and the limit come from
// the wire format's table, DEFINITION_OPTIONS.
#define PLAIN_FIELD(number, kind, member, max)                                                               \
    static const struct job_field FIELD_##member = {JOB_FIELD_##kind, max, MEMBER(definition, member)};
DEFINITION_OPTIONS(PLAIN_FIELD)

#define PLAIN(member) &FIELD_##member
#define JOB(kind, member, max)                                                                               \
    &(const struct job_field)                                                                                \
    {                                                                                                        \
        JOB_FIELD_##kind, max, MEMBER(definition, member)                                                    \
    }
#define TRIGGER(kind, member, max)                                                                           \
    &(const struct job_field)                                                                                \
    {                                                                                                        \
        JOB_FIELD_##kind, max, MEMBER(definition_trigger, member)                                            \
    }
#define TYPE(kind, max)                                                                                      \
    &(const struct job_field)                                                                                \
    {                                                                                                        \
        JOB_FIELD_##kind, max, 0, 0                                                                          \
    }
#define OPTION(name, argument, ...) .option = {name, argument, .help = __VA_ARGS__}
#define NO_OPTION(...)              OPTION(NULL, NULL, __VA_ARGS__)
#define CONDITION(subkey, kind, argument, help)                                                              \
    {                                                                                                        \
        "when", subkey, TYPE(CONDITION, CONDITIONS_##kind), OPTION(NULL, argument, help)                     \
    }
#define ANY_SPAN   LIMIT_PERIOD_MS_MAX
#define REPEATABLE .is_repeatable = true

// clang-format off
const struct job_key job_keys[] = {
    {"note", NULL, PLAIN(note), OPTION("note", "TEXT", "a description of the job", .heading = "General"),
     JOB_KEY_PER_JOB},
    {"signed_by", NULL, TYPE(TEXT, 0),
     NO_OPTION("set by `export` and `show` to the id of a restricted or revoked author; `apply` asks before another key signs the job"),
     JOB_KEY_PER_JOB | JOB_KEY_INPUT_ONLY, .read = read_signed_by},

    {"cron", NULL, TRIGGER(TEXT, expression, LIMIT_CRON_SIZE_MAX),
     OPTION("cron", "EXPR", "run on a cron schedule: minute hour day month weekday, optionally with seconds "
            "first; or a shorthand like @daily or @every 5m", REPEATABLE, .heading = "Time triggers"),
     JOB_KEY_REPEATS, DEFINITION_CRON, .read = job_trigger_read_cron},
    {"daily", NULL, TYPE(TEXT, 0), OPTION("daily", "HH:MM", "run every day at this time", REPEATABLE),
     JOB_KEY_REPEATS | JOB_KEY_INPUT_ONLY, DEFINITION_CRON, .read = job_trigger_read_daily},
    {"weekly", NULL, TYPE(TEXT, 0),
     OPTION("weekly", "WHEN", "run on these days at this time, like sun 02:30, mon,thu 18:00 or mon-fri "
            "07:00", REPEATABLE),
     JOB_KEY_REPEATS | JOB_KEY_INPUT_ONLY, DEFINITION_CRON, .read = job_trigger_read_weekly},
    {"every", "period", TRIGGER(SPAN, period_ms, ANY_SPAN),
     OPTION("every", "DUR", "run at this interval, like 90s, 5m or 1d; at least 1s"),
     JOB_KEY_REPEATS | JOB_KEY_REQUIRED | JOB_KEY_SHORT, DEFINITION_EVERY, .check = job_trigger_check_every},
    {"every", "anchor", TRIGGER(INSTANT, anchor_ms, 0),
     NO_OPTION("the time from which intervals are counted", .default_text = "roughly the time the job was added"),
     .print = job_trigger_print_anchor},
    {"every", "from", TRIGGER(WORD, from_end, true),
     OPTION("every-from", "anchor|end", "count the interval from a fixed time or from the end of "
            "the previous "
            "run", .default_text = "anchor")},
    {"at", NULL, TYPE(INSTANTS, LIMIT_INSTANT_COUNT_MAX),
     OPTION("at", "TIME", "run once at this time, like 2027-03-28T01:30; the command line also accepts "
            "now, tomorrow 02:30 or in 1h", REPEATABLE), .trigger = DEFINITION_AT},
    {"expires", NULL, TYPE(SPAN, ANY_SPAN),
     OPTION("expires", "DUR", "how late a one-time run may still start",
            .default_text = "the catch-up window"),
     JOB_KEY_PER_JOB, .read = job_trigger_read_expires, .print = job_trigger_print_expires},

    {"event", "name", TRIGGER(PATTERN, name, 0),
     OPTION("event", "NAME", "run when this event is emitted, like deploy or usb/*",
            .heading = "Event and file triggers"), JOB_KEY_REPEATS | JOB_KEY_REQUIRED, DEFINITION_EVENT},
    {"event", "from", TRIGGER(WORD, from, DEFINITION_FROM_ANY),
     OPTION("event-from", JOB_TRIGGER_SOURCES,
            "which senders may trigger the job; in a job file, a map of labels selects the sending nodes",
            .default_text = "operators"),
     .read = job_trigger_read_source, .print = job_trigger_print_source},
#define RATE_LIMITS(key) \
    {key, "quiet_for", TRIGGER(SPAN, quiet_ms, ANY_SPAN), \
     OPTION("quiet-for", "DUR", "debounce events, lines or file changes: run after this long without a new one", \
            .default_text = "1s for files, otherwise none")}, \
    {key, "throttle", TRIGGER(SPAN, throttle_ms, ANY_SPAN), \
     OPTION("throttle", "DUR", "start at most one run in this period for events, lines or file changes")}
    RATE_LIMITS("event"),
    {"file", "path", TRIGGER(PATH, path, 0),
     OPTION("file", "PATH", "run when this file, or a file in this directory, changes"),
     JOB_KEY_REPEATS | JOB_KEY_REQUIRED, DEFINITION_FILE, .check = job_trigger_check_file},
    {"file", "match", TRIGGER(TEXT, name, LIMIT_TEXT_SIZE_MAX),
     OPTION("file-match", "PATTERN", "watch only file names that match this pattern, like *.csv")},
    {"file", "on", TRIGGER(WORDS, changes, DEFINITION_FILE_DEFAULT),
     OPTION("file-on", "create|change|remove|move|write",
            "the kinds of change to watch for; write does not wait until the writer closes the file",
            REPEATABLE, .default_text = "create, change, move")},
    RATE_LIMITS("file"),

    {"after", "jobs", TYPE(PATTERNS, LIMIT_UPSTREAM_COUNT_MAX),
     OPTION("after", "JOB", "run when this job has finished; * and ? are wildcards", REPEATABLE,
            .alias = "depends-on", .heading = "Dependencies"),
     JOB_KEY_REPEATS, DEFINITION_AFTER, .check = job_trigger_check_after},
    {"after", "job", TYPE(PATTERNS, LIMIT_UPSTREAM_COUNT_MAX),
     NO_OPTION("the same as `jobs`; use one of the two"),
     JOB_KEY_INPUT_ONLY},
    {"after", "outcome", TRIGGER(WORD, outcome, DEFINITION_OUTCOME_ANY),
     OPTION("outcome", "ok|not-ok|any", "the outcome that the upstream job must have", .default_text = "ok"),
     JOB_KEY_PRINTS_DEFAULT},
    {"after", "wait", TRIGGER(WORD, all, true),
     OPTION("wait", "any|all", "with several upstream jobs: run after each one, or once all have finished",
            .default_text = "all"), .print = job_trigger_print_wait},
    {"after", "window", TYPE(TEXT, LIMIT_TEXT_SIZE_MAX),
     OPTION("window", "WHEN", "when waiting for all: pair the runs that are due in the same window, and run "
            "once per window; a time of day like 02:00, a cron expression, or a length like 1h",
            .default_text = "pair runs of the same chain, else use the least frequent upstream schedule"),
     .read = job_trigger_read_window, .print = job_trigger_print_window},
    {"input", NULL, TYPE(ENVIRONMENT, LIMIT_INPUT_COUNT_MAX),
     OPTION("input", "VAR=JOB.KEY", "set VAR to the value that the upstream job wrote to $KATYDID_OUTPUT as "
            "KEY=value; with the suffix :raw, the value may contain any characters", REPEATABLE),
     JOB_KEY_PER_JOB, .read = job_input_read, .print = job_input_print},

    {"boot", NULL, TYPE(TEXT, 0),
     OPTION("boot", NULL, "run when the machine has booted", .heading = "Node triggers"),
     .trigger = DEFINITION_BOOT, .read = job_trigger_read_boot, .print = job_trigger_print_boot},
    {"boot", "delay", TRIGGER(SPAN, delay_ms, ANY_SPAN), NO_OPTION("wait this long after booting")},
    {"ensure", NULL, TYPE(TEXT, 0),
     OPTION("ensure", NULL, "run once per version of the job on every matching node, also on nodes that join or "
            "return later"),
     .trigger = DEFINITION_ENSURE, .read = read_ensure, .print = job_trigger_print_boot},
    {"member", "on", TRIGGER(WORDS, changes, DEFINITION_MEMBER_ALL),
     OPTION("member", "join|leave|dead", "run when a node joins, leaves or is declared dead", REPEATABLE),
     JOB_KEY_REPLACES, DEFINITION_MEMBER},
    {"member", "where", TRIGGER(LABELS, where, 0), NO_OPTION("watch only nodes that have these labels")},
    {"member", "node", TRIGGER(NAME, node, 0), NO_OPTION("watch only this node")},
    {"alert", "on", TRIGGER(WORDS, changes, DEFINITION_OF_ALL),
     OPTION(NULL, "jobs|nodes", "run for alerts about jobs or nodes; `katydid notify add` writes this "
            "trigger", .default_text = "both"), .trigger = DEFINITION_ALERT},
    {"alert", "jobs", TYPE(PATTERNS, LIMIT_UPSTREAM_COUNT_MAX),
     NO_OPTION("alert only about these jobs", .default_text = "all jobs")},
    {"alert", "after", TRIGGER(SPAN, delay_ms, ANY_SPAN),
     NO_OPTION("how long a node must be offline, or a job blocked, before an alert", .default_text = "10m"),
     JOB_KEY_STORES_DEFAULT},

    {"stream", "command", TRIGGER(TEXT, command, LIMIT_TEXT_SIZE_MAX),
     OPTION("stream", "COMMAND", "keep this /bin/sh command line running, and run the job for each line that it "
            "prints, with the line in KATYDID_EVENT_DATA", .heading = "Streams and services"),
     JOB_KEY_REQUIRED | JOB_KEY_SHORT, DEFINITION_STREAM},
    RATE_LIMITS("stream"),
    {"restart", NULL, TYPE(TEXT, 0),
     OPTION("restart", "always", "keep the job running: start it now and whenever it ends, with backoff and "
            "without a default time limit"),
     .trigger = DEFINITION_EVERY, .read = read_restart, .print = print_restart},

    {"zone", NULL, JOB(TEXT, zone, ZONE_FILE_NAME_SIZE - 1),
     OPTION("zone", "ZONE", "time zone of the schedule, like Europe/Berlin; local means the zone of "
            "each node",
            .default_text = "this machine's zone; UTC in a job file", .alias = "timezone",
            .heading = "Time zone and schedule rules"), .check = check_zone},
    {"gap", NULL, PLAIN(gap),
     OPTION("gap", "run-after|skip", "what to do with a due time that is skipped when daylight saving "
            "time starts", .default_text = "run-after", .alias = "dst-gap")},
    {"overlap", NULL, PLAIN(overlap),
     OPTION("overlap", "once|twice", "how often to run a due time that repeats when daylight saving time "
            "ends", .default_text = "once", .alias = "dst-overlap")},
    {"jitter", NULL, PLAIN(jitter_ms),
     OPTION("jitter", "DUR", "delay each start by up to this long; the delay is fixed for a job and node")},
    {"max_clock_error", NULL, PLAIN(max_clock_error_ms),
     OPTION("max-clock-error", "DUR", "run only on nodes whose clock error is known to be at most this")},
    {"catch_up", "run", JOB(WORD, catch_up, DEFINITION_CATCH_UP_ALL),
     OPTION("catch-up", "last|none|all[:DUR]", "which missed due times to run after an outage: the last one, "
            "none or all (up to 256); a suffix like :12h sets the catch-up window, by default 30d for all and "
            "otherwise the interval of the schedule, at most 1h", .default_text = "last"),
     JOB_KEY_SHORT | JOB_KEY_REPLACES},
    {"catch_up", "within", JOB(SPAN, catch_up_within_ms, ANY_SPAN),
     NO_OPTION("the catch-up window: older due times are not run but recorded as missed",
               .default_text = "30d for `all`, otherwise the interval of the schedule, at most 1h"),
     .separator = ":"},
    {"catch_up", "spread", JOB(SPAN, catch_up_spread_ms, ANY_SPAN),
     OPTION("catch-up-spread", "DUR",
            "delay catch-up runs by up to this long, so that they do not all start at the same time")},
    {"not_before", NULL, JOB(INSTANT, not_before_ms, 0),
     OPTION("not-before", "TIME", "do not run before this time")},
    {"not_after", NULL, JOB(INSTANT, not_after_ms, 0), OPTION("not-after", "TIME",
            "do not run after this time"),
     .check = check_not_after},
    {"count", NULL, JOB(COUNT, due_count, INT64_MAX),
     OPTION("count", "N", "run only the first N due times of each time trigger")},
    {"blackout", NULL, TYPE(TEXT, 0),
     OPTION("blackout", "WHEN", "skip runs in this period: EXPR for DUR, like 0 8 * * MON-FRI for "
            "10h, or TIME "
            "until TIME; the command line also accepts TIME for DUR", REPEATABLE),
     JOB_KEY_REPEATS | JOB_KEY_CHECK_READS, .print = job_trigger_print_blackouts,
     .check = job_trigger_check_blackout},
    {"blackout", "cron", TYPE(TEXT, LIMIT_CRON_SIZE_MAX),
     NO_OPTION("cron expression for the start of a recurring blackout"), JOB_KEY_CHECK_READS},
    {"blackout", "for", TYPE(SPAN, ANY_SPAN), NO_OPTION("length of a recurring blackout"),
     JOB_KEY_CHECK_READS,
     .separator = " for "},
    {"blackout", "from", TYPE(INSTANT, 0), NO_OPTION("start of a one-time blackout"), JOB_KEY_CHECK_READS},
    {"blackout", "until", TYPE(INSTANT, 0), NO_OPTION("end of a one-time blackout"), JOB_KEY_CHECK_READS,
     .separator = " until "},

    {"shell", NULL, JOB(TEXT, shell, LIMIT_DEFINITION_SIZE_MAX),
     OPTION("shell", "LINE", "a command line to run with /bin/sh, instead of a program and its arguments",
            .heading = "Command"), JOB_KEY_PER_JOB, .print = print_shell},
    {"run", NULL, TYPE(ARGUMENTS, LIMIT_ARGUMENT_COUNT_MAX),
     NO_OPTION("the program and its arguments, run without a shell; on the command line, the words "
            "after `--`"),
     JOB_KEY_PER_JOB},
    {"script", NULL, JOB(TEXT, script, JOB_SCRIPT_SIZE_MAX),
     OPTION("script", "FILE", "store this script in the job and run it by its #! line; a job file takes a path "
            "relative to itself, or the script's text"),
     JOB_KEY_PER_JOB, .read = job_script_read, .print = job_script_print},
    {"args", NULL, TYPE(ARGUMENTS, LIMIT_ARGUMENT_COUNT_MAX),
     NO_OPTION("the arguments of the script; on the command line, the words after `--`"),
     JOB_KEY_PER_JOB, .read = job_script_read_arguments, .print = job_script_print_arguments},
    {"user", NULL, PLAIN(user),
     OPTION("user", "NAME", "the user to run the command as",
            .default_text = "see `default-user`; else your login, unless that is root")},
    {"directory", NULL, PLAIN(directory),
     OPTION("directory", "PATH", "the working directory",
            .default_text = "$KATYDID_FILES if files are attached, otherwise the user's home directory")},
    {"env", NULL, TYPE(ENVIRONMENT, LIMIT_ENVIRONMENT_COUNT_MAX),
     OPTION("env", "K=V", "set an environment variable; every node can read its value", REPEATABLE)},
    {"env_file", NULL, PLAIN(env_file),
     OPTION("env-file", "PATH", "read variables from this file on the node at each start, as lines of "
            "K=V; their values never leave the node")},
    {"secrets", NULL, TYPE(SECRETS, false),
     OPTION("secret", "[VAR=]NAME", "set the variable VAR, by default NAME, to the value of this secret; see "
            "`katydid secret set`", REPEATABLE)},
    {"secret_files", NULL, TYPE(SECRETS, true),
     OPTION("secret-file", "[VAR=]NAME", "set the variable VAR, by default NAME_FILE, to the path of a file "
            "in memory that holds this secret", REPEATABLE)},
    {"params", NULL, TYPE(PARAMETERS, LIMIT_PARAMETER_COUNT_MAX),
     OPTION("param", "NAME=DEFAULT", "declare a variable that `run --param`, an event or a webhook may set for a "
            "whole chain", REPEATABLE), .read = job_params_read, .print = job_params_print},
    {"params", NULL, TYPE(PARAMETERS, LIMIT_PARAMETER_COUNT_MAX),
     OPTION("param-values", "NAME=A,B", "the allowed values of a parameter; the word any allows all text",
            REPEATABLE, .default_text = "text without special characters")},
    {"params", NULL, TYPE(PARAMETERS, LIMIT_PARAMETER_COUNT_MAX),
     OPTION("param-description", "NAME=TEXT", "what a parameter means, for the web page's form", REPEATABLE)},
    {"stdin", NULL, TYPE(TEXT, LIMIT_DEFINITION_SIZE_MAX),
     OPTION("stdin", "TEXT|event", "text for standard input, which `--stdin -` reads from a pipe or file; "
            "the word event passes the data of the "
            "triggering event", .default_text = "empty"),
     JOB_KEY_PER_JOB, .read = read_stdin, .print = print_stdin},
    {"stdin", "text", JOB(TEXT, standard_input, LIMIT_DEFINITION_SIZE_MAX),
     NO_OPTION("literal text for standard input, even if it is the word event"),
     JOB_KEY_REQUIRED | JOB_KEY_INPUT_ONLY},

    {"where", NULL, JOB(LABELS, where, 0),
     OPTION("where", "K=V", "run only on nodes that have this label", REPEATABLE, .heading = "Placement")},
    {"not_node", NULL, TYPE(NODES, LIMIT_NOT_NODE_COUNT_MAX),
     OPTION("not-node", "NAME", "never run on this node", REPEATABLE), JOB_KEY_REPEATS},
    {"node", NULL, PLAIN(node), OPTION("node", "NAME", "run only on this node")},
    {"prefer", NULL, PLAIN(prefer),
     OPTION("prefer", "NAME", "run on this node, and on another only while this one is offline")},
    {"workers", NULL, PLAIN(workers),
     OPTION("workers", NULL, "let the job run on workers too",
            .default_text = "only if the job is pinned to a worker"),
     .read = read_workers, .print = print_workers},
    {"when", NULL, TYPE(MAP, 0),
     OPTION("when", "K=V", "skip a run unless the node meets a condition within --wait-limit: mains=yes, "
            "battery=30, load_below=2, temperature_below=70, memory_pressure_below=10, io_pressure_below=10, "
            "link=eth0, unmetered=yes or command=LINE", REPEATABLE)},
    CONDITION("mains", MAINS, "yes", "the machine is on mains power"),
    CONDITION("battery", BATTERY, "PERCENT", "the machine is on mains power or has at least this charge"),
    CONDITION("load_below", LOAD, "NUMBER", "the load average is below this"),
    CONDITION("temperature_below", TEMPERATURE, "CELSIUS", "the temperature is below this many degrees Celsius (up to 200)"),
    CONDITION("memory_pressure_below", MEMORY_PRESSURE, "PERCENT", "memory pressure (PSI) is below this"),
    CONDITION("io_pressure_below", IO_PRESSURE, "PERCENT", "I/O pressure (PSI) is below this"),
    CONDITION("link", LINK, "INTERFACE|any", "this network interface, or any with a default route, is up"),
    CONDITION("unmetered", UNMETERED, "yes", "the network is not metered; see `katydid agent --metered`"),
    CONDITION("command", COMMAND, "LINE", "this /bin/sh command line exits with status 0"),

    {"spread", NULL, TYPE(TEXT, 0),
     OPTION("spread", "one|all|N", "run on one matching node, on all of them or on N of them (up to 256); a "
            "job file also accepts shards N", .default_text = "one", .heading = "Running on several nodes"),
     .read = job_spread_read, .print = job_spread_print},
    {"spread", NULL, TYPE(TEXT, 0),
     OPTION("shards", "N", "split each run into N shards across the matching nodes; each gets its number, "
            "from 0, in KATYDID_SHARD")},
    {"rolling", "batch", TYPE(TEXT, 0),
     OPTION("rolling", "N|N%", "run on all matching nodes, this many at a time; a service or a job with "
            "--ensure gets each new version at this pace"),
     .read = job_spread_read_batch, .print = job_spread_print_batch, .check = job_spread_check_rolling},
    {"rolling", "canary", JOB(NUMBER, fanout.canary_count, SPREAD_COUNT_MAX),
     OPTION("canary", "N", "run on this many nodes first, and stop the rollout if one of them fails")},
    {"rolling", "wait", JOB(SPAN, fanout.wait_ms, DEFINITION_WAIT_LIMIT_MS_MAX),
     OPTION("rolling-wait", "DUR", "pause between the batches of a rollout; less than 23h")},
    {"rolling", "max_failures", JOB(PERCENT, fanout.failed_percent, 100),
     OPTION("max-failures", "N%", "stop the rollout when more than this share of the nodes has failed; "
            "`katydid resume` continues a rolling run", .default_text = "0%")},
    {"rollback", NULL, TYPE(TEXT, 0),
     OPTION("rollback", NULL, "with --ensure: run the last good version again where a new one has failed"),
     JOB_KEY_PER_JOB, .read = read_rollback, .print = print_rollback},
    {"each", "list", TYPE(TEXT, 0),
     OPTION("each", "JOB.KEY", "run one task for each item of a list that the upstream job wrote, with the "
            "item in KATYDID_ITEM; with the suffix :raw, items may contain any characters"),
     JOB_KEY_PER_JOB | JOB_KEY_SHORT | JOB_KEY_REQUIRED, .read = job_input_read_each,
     .print = job_input_print_each},
    {"each", "max", JOB(COUNT, each.count_max, LIMIT_ITEM_COUNT_MAX),
     OPTION("each-max", "N", "fail the run if the list has more items", .default_text = "10000")},

    {"time_limit", NULL, PLAIN(time_limit_ms),
     OPTION("time-limit", "DUR|none", "stop a run after this long", .default_text = "24h", .alias = "timeout",
            .heading = "Limits and privileges")},
    {"grace", NULL, PLAIN(grace_ms),
     OPTION("grace", "DUR", "time between SIGTERM and SIGKILL when a run is stopped", .default_text = "10s")},
    {"kill_mode", NULL, PLAIN(kill_mode),
     OPTION("kill-mode", "auto|mixed|control-group", "which processes get SIGTERM first: the main process "
            "(`mixed`), also the commands of a shell (`auto`), or all", .default_text = "auto")},
    {"kill_signal", NULL, PLAIN(kill_signal),
     OPTION("kill-signal", "TERM|INT|QUIT|HUP|USR1|USR2|WINCH|KILL", "the signal that asks a run to stop",
            .default_text = "TERM")},
    {"background", NULL, PLAIN(background),
     OPTION("background", "kill|keep", "what to do with processes, such as daemons, that remain when the "
            "command exits", .default_text = "kill")},
    {"privileges", NULL, PLAIN(privileges),
     OPTION("privileges", "fixed|gain",
            "whether the command may gain privileges; setuid programs such as sudo, mail and ping need "
            "`gain`",
            .default_text = "fixed")},
    {"memory_limit", NULL, PLAIN(memory_limit_bytes),
     OPTION("memory-limit", "SIZE", "maximum memory for a run, like 512M")},
    {"cpu_limit", NULL, PLAIN(cpu_limit_milli),
     OPTION("cpu-limit", "CORES", "throttle a run to this many CPU cores, like 0.5")},
    {"process_limit", NULL, PLAIN(process_limit),
     OPTION("process-limit", "N", "maximum number of processes and threads in a run")},
    {"nice", NULL, PLAIN(nice), OPTION("nice", "1-19",
            "CPU niceness; a higher value means a lower priority")},
    {"ionice", NULL, PLAIN(ionice),
     OPTION("ionice", "normal|low|idle", "disk I/O priority", .default_text = "normal")},
    {"cpus", NULL, PLAIN(cpus), OPTION("cpus", "LIST", "run only on these CPUs, like 0-1,3")},

    {"attach", "paths", TYPE(PATHS, 0),
     OPTION("attach", "PATH", "send this file or folder with the job; each run finds a copy in $KATYDID_FILES",
            REPEATABLE, .heading = "Files"),
     JOB_KEY_REQUIRED | JOB_KEY_SHORT | JOB_KEY_REPLACES, .read = job_files_read_paths,
     .print = job_files_print_paths, .check = job_files_check_attach},
    {"attach", "content", TYPE(TEXT, 0),
     NO_OPTION("the hash and size of files that the job already has; the paths are then not read"),
     .read = job_files_read_content, .print = job_files_print_content},
    {"exclude", NULL, TYPE(PATHS, 0),
     OPTION("exclude", "PATTERN", "do not send the files and folders that match this line of a .gitignore",
            REPEATABLE),
     JOB_KEY_PER_JOB, .read = job_files_read_exclude, .print = job_files_print_exclude,
     .check = job_files_check_attached},
    {"attach_ignored", NULL, TYPE(TEXT, 0),
     OPTION("attach-ignored", NULL, "also attach .git and what git ignores"),
     .read = job_files_read_ignored, .print = job_files_print_ignored},
    {"collect", NULL, TYPE(PATHS, 0),
     OPTION("collect", "GLOB", "after each run, keep the matching files and folders for `katydid fetch`",
            REPEATABLE),
     .read = job_files_read_collect, .print = job_files_print_collect},
    {"upstream_files", NULL, TYPE(TEXT, 0),
     OPTION("upstream-files", NULL, "put what each upstream run has collected in $KATYDID_UPSTREAM_FILES/JOB"),
     JOB_KEY_PER_JOB, .read = job_files_read_upstream, .print = job_files_print_upstream},

    {"busy", NULL, PLAIN(busy),
     OPTION("busy", "queue|replace|allow|skip", "what to do with a new run while the previous one is still "
            "running", .default_text = "skip scheduled runs, queue all others",
            .heading = "Concurrency and queueing")},
    {"max_parallel", NULL, PLAIN(max_parallel),
     OPTION("max-parallel", "N", "maximum number of concurrent runs before the busy policy applies",
            .default_text = "1, or 64 if busy is allow", .alias = "concurrency")},
    {"serial_chain", NULL, TYPE(TEXT, 0),
     OPTION("serial-chain", NULL, "one chain run at a time: the job counts as busy until all steps after it "
            "have ended"),
     JOB_KEY_PER_JOB, .read = read_serial_chain, .print = print_serial_chain},
    {"rate", NULL, PLAIN(rate),
     OPTION("rate", "N|none", "start at most N runs an hour for each event, stream or member trigger and for each upstream job; "
            "further runs wait", .default_text = "none; for member changes and the events of nodes 60, or what --throttle allows")},
    {"group", "name", JOB(NAME, group.name, 0),
     OPTION("group", "NAME", "share a fleet-wide concurrency limit with the jobs of this group in the same namespace"),
     JOB_KEY_REQUIRED | JOB_KEY_SHORT},
    {"group", "limit", JOB(COUNT, group.limit, LIMIT_GROUP_COUNT_MAX),
     OPTION("group-limit", "N", "maximum number of concurrent runs in the group", .default_text = "1"),
     JOB_KEY_STORES_DEFAULT},
    {"group", "per", JOB(NAME, group.per, 0),
     OPTION("group-per", "LABEL", "apply the group limit separately to each value of this label, like site")},
    {"priority", NULL, PLAIN(priority),
     OPTION("priority", "0-100", "queued runs with a higher priority start first", .default_text = "50")},
    {"length", NULL, PLAIN(length_ms),
     OPTION("length", "DUR", "expected run time, used to order the queue and predict starts",
            .default_text = "estimated from past runs")},
    {"preemptible", NULL, PLAIN(preemptible),
     OPTION("preemptible", "yes|no", "whether a run may be frozen to let another run go first",
            .default_text = "yes under srtf and round-robin, otherwise no")},
    {"demand", NULL, JOB(RESOURCES, demand, RESOURCES_COUNT_MAX),
     OPTION("demand", "K=V", "resources to reserve on the node, like gpu=1, cpu=0.5, memory=64M or slots=2",
            REPEATABLE, .default_text = "one slot")},
    {"wait_limit", NULL, PLAIN(wait_limit_ms),
     OPTION("wait-limit", "DUR", "give up on a run that has waited this long to start",
            .default_text = "23h")},
    {"expect_within", NULL, PLAIN(expect_within_ms),
     OPTION("expect-within", "DUR|none", "report the job as overdue if a run has not ended this long after it "
            "was due", .default_text = "see `katydid help alerts`")},

    {"retry", "times", JOB(NUMBER, retry_times, LIMIT_RETRY_COUNT_MAX),
     OPTION("retry", "N", "retry a failed or timed-out run up to N times", .default_text = "0",
            .alias = "retries", .heading = "Failures and retries"), JOB_KEY_REQUIRED},
    {"retry", "delay", JOB(SPAN, retry_delay_ms, ANY_SPAN),
     OPTION("retry-delay", "DUR", "wait this long before a retry; no wait exceeds 24h")},
    {"retry", "growth", TYPE(TEXT, 0),
     OPTION("retry-growth", "linear|FACTOR",
            "backoff: increase the wait by the retry delay each time, or multiply it by a factor from 1 "
            "to 100", .default_text = "1"), .read = read_growth, .print = print_growth},
    {"retry", "jitter", JOB(SPAN, retry_jitter_ms, ANY_SPAN),
     OPTION("retry-jitter", "DUR", "add up to this much jitter to each wait")},
    {"retry_on", NULL, PLAIN(retry_on),
     OPTION("retry-on", "any|other",
            "where to retry: `any` takes another node if one has room; `other` also waits for one, and "
            "leaves a preferred node",
            .default_text = "any")},
    {"on_lost", NULL, PLAIN(on_lost),
     OPTION("on-lost", "rerun|report", "if a node dies during a run: run it again, or only record it as lost",
            .default_text = "rerun")},
    {"guarantee", NULL, JOB(WORD, guarantee, DEFINITION_AT_MOST_ONCE),
     OPTION("guarantee", "at-least-once|at-most-once", "with at-most-once, a run starts only if a majority of "
            "the voters agrees, and a lost run is never repeated; see `katydid help voters`",
            .default_text = "at-least-once")},
    {"guarantee", NULL, TYPE(TEXT, 0), OPTION("at-most-once", NULL, "short for --guarantee at-most-once")},
    {"total_limit", NULL, PLAIN(total_limit_ms),
     OPTION("total-limit", "DUR", "deadline counted from the due time, including all waiting and retries")},
    {"pause_after", NULL, PLAIN(pause_after),
     OPTION("pause-after", "N",
            "pause the job after it fails N scheduled runs in a row, until `katydid resume`")},
    {"success_codes", NULL, PLAIN(success_codes),
     OPTION("success-codes", "LIST", "exit codes that count as success, like 0,3", .default_text = "0")},
    {"success_pattern", NULL, PLAIN(success_pattern),
     OPTION("success-pattern", "TEXT", "succeed only if an output line contains this text, whatever the exit "
            "code"), .check = check_output_pattern},
    {"failure_pattern", NULL, PLAIN(failure_pattern),
     OPTION("failure-pattern", "TEXT", "fail if an output line contains this text, even if the run would "
            "otherwise succeed"), .check = check_output_pattern},
    {"check", NULL, PLAIN(check),
     OPTION("check", "LINE", "fail unless this /bin/sh command line succeeds; it is tried every second after "
            "the command has succeeded, or beside a new version of a service")},
    {"check_within", NULL, PLAIN(check_limit_ms),
     OPTION("check-within", "DUR", "how long to keep trying --check", .default_text = "30s"),
     .check = check_has_check},
    {"finally", NULL, PLAIN(finally),
     OPTION("finally", "LINE", "run this /bin/sh command line on the same node after every attempt, however it "
            "ended"), .print = print_finally},
    {"finally_within", NULL, PLAIN(finally_limit_ms),
     OPTION("finally-within", "DUR", "the time limit of --finally", .default_text = "1m"),
     .check = check_has_finally},

    {"output_limit", NULL, PLAIN(output_limit_bytes),
     OPTION("output-limit", "SIZE", "how much output to keep per run; the middle of longer output is dropped",
            .default_text = "1M", .heading = "Output and history")},
    {"keep", NULL, TYPE(MAP, 0),
     NO_OPTION("history retention: a finished run and its output are deleted when either limit is exceeded")},
    {"keep", "for", JOB(SPAN, keep_ms, ANY_SPAN), OPTION("keep-for", "DUR", "how long to keep history",
            .default_text = "30d")},
    {"keep", "runs", JOB(NUMBER, keep_runs, KEEP_RUNS_MAX),
     OPTION("keep-runs", "N", "how many of the most recent due times to keep; 0 selects the default",
            .default_text = "10000")},
    {0},
};
// clang-format on

const struct command_option job_keys_top_level[] = {
    {"katydid", .help = "the format version; required, and must be 1", .heading = "Top-level keys"},
    {"namespace", .help = "the namespace of jobs and events named without one", .default_text = "main"},
    {"defaults", .help = "default settings for the jobs in the file; a job can override them"},
    {"jobs", .help = "a map from job names to jobs; required"},
};

const struct job_key *job_keys_next(const struct job_key *key)
{
    const struct job_key *row = key + 1;
    while (row->name && strcmp(row->name, key->name) == 0)
        row++;
    return row;
}

const struct job_key *job_keys_find(const char *name)
{
    for (const struct job_key *row = job_keys; row->name; row++)
        if (strcmp(row->name, name) == 0)
            return row;
    return NULL;
}

bool job_keys_alias(const struct job_key *key, char ret_alias[NAME_SIZE])
{
    const char *option = key->option.alias ? key->option.alias : key->option.name;
    if (!option)
        return false;
    assert(strlen(option) < NAME_SIZE);
    memcpy(ret_alias, option, strlen(option) + 1);
    for (char *dash = ret_alias; (dash = strchr(dash, '-'));)
        *dash = '_';
    return strcmp(ret_alias, key->name) != 0;
}

const struct command_option *job_keys_option(size_t index)
{
    static const struct command_option *options[COUNT_OF(job_keys)];
    static size_t count;
    for (const struct job_key *row = count ? NULL : job_keys; row && row->name; row++) {
        bool is_new = row->option.name != NULL;
        for (size_t i = 0; is_new && i < count; i++)
            is_new = strcmp(options[i]->name, row->option.name) != 0;
        if (is_new)
            options[count++] = &row->option;
    }
    return index < count ? options[index] : NULL;
}

const struct command_option *job_keys_subset_option(struct job_keys_subset *subset, size_t index)
{
    const struct command_option *option;
    const char *heading = NULL; // moves to the first option of its group that is taken
    for (size_t i = subset->count ? SIZE_MAX : 0; (option = job_keys_option(i)); i++) {
        heading = option->heading ? option->heading : heading;
        if (!name_is_listed(option->name, subset->names))
            continue;
        assert(subset->count < COUNT_OF(subset->options));
        subset->options[subset->count] = *option;
        subset->options[subset->count++].heading = heading;
        heading = NULL;
    }
    return index < subset->count ? &subset->options[index] : NULL;
}
