// definition_options.h - all that is said of an option of a job, once.
//
// A FIELD is one value. Its row makes the member of struct definition (proto/definition.h) and says what it
// may hold on the wire (proto/definition.c), under which key and where it stands in a job file
// (node/cli/job/job_plain.h), and what `katydid help add` says of it. So a new one takes a field in
// proto/definition.proto, a row here, and whoever acts on it. An OPTION is read by a room of its own
// (node/cli/job/add_options.c). The order is that of the help.
//
//   FIELD(number, kind, member, most, key, place, option, argument, help, words)
//   number   as in definition.proto
//   kind     SPAN (ms), SIZE (bytes), NAME, USER, TEXT, PATH (a text from / on), WORD (enum
//   definition_<member>),
//            COUNT (1 and more), LEVEL (0 and more; the member holds one more, so that 0 is the default),
//            MILLI (0.01 and more, held in thousandths), LIST (a text for proto/number_list.h)
//   most     of a span, size, count or level, or in a list; of a word the last enumerator
//   place    where it is printed: FIRST, WHEN, WHO, HOW
//   words    in the order in which they are offered; the one for 0 is the default, and not printed.
//            A span may have one word, which stands for its most
#ifndef PROTO_DEFINITION_OPTIONS_H
#define PROTO_DEFINITION_OPTIONS_H

enum definition_gap { DEFINITION_GAP_RUN_AFTER, DEFINITION_GAP_SKIP };
enum definition_overlap { DEFINITION_OVERLAP_ONCE, DEFINITION_OVERLAP_TWICE };
enum definition_spread { DEFINITION_SPREAD_ONE, DEFINITION_SPREAD_ALL };
enum definition_busy {
    DEFINITION_BUSY_DEFAULT, // a due time is skipped, for it comes again; what happened waits
    DEFINITION_BUSY_QUEUE,
    DEFINITION_BUSY_REPLACE,
    DEFINITION_BUSY_ALLOW,
    DEFINITION_BUSY_SKIP,
};
enum definition_on_lost { DEFINITION_ON_LOST_RERUN, DEFINITION_ON_LOST_REPORT };
enum definition_retry_on { DEFINITION_RETRY_ON_ANY, DEFINITION_RETRY_ON_OTHER };
enum definition_ionice { DEFINITION_IONICE_NORMAL, DEFINITION_IONICE_LOW, DEFINITION_IONICE_IDLE };
enum definition_background { DEFINITION_BACKGROUND_KILL, DEFINITION_BACKGROUND_KEEP };
enum definition_privileges { DEFINITION_PRIVILEGES_FIXED, DEFINITION_PRIVILEGES_GAIN };
enum definition_preemptible {
    DEFINITION_PREEMPTIBLE_DEFAULT, // as the discipline of the queue has it
    DEFINITION_PREEMPTIBLE_YES,
    DEFINITION_PREEMPTIBLE_NO,
};

#define DEFINITION_OPTIONS(OPTION, FIELD)                                                                    \
    OPTION("cron", "EXPR", true,                                                                             \
           "minute hour day month weekday, or with seconds first; or @daily, @every 5m")                     \
    OPTION("daily", "HH:MM", true, "each day at this time")                                                  \
    OPTION("weekly", "WHEN", true, "days and a time, like sun 02:30, mon,thu 18:00 or mon-fri 07:00")        \
    OPTION("every", "DUR", false, "a period like 90s, 5m or 1d")                                             \
    OPTION("at", "TIME", true, "once, at a time like 2027-03-28T01:30, tomorrow 02:30 or in 1h")             \
    OPTION("expires", "DUR", false, "how long after --at a start still makes sense")                         \
    OPTION("every-from", "anchor|end", false, "--every counts from fixed times or from the end of a run")    \
    OPTION("event", "NAME", false, "when this event is told, like deploy or usb/*")                          \
    OPTION("event-from", "operators|nodes|any", false, "whose events count (default operators)")             \
    OPTION("file", "PATH", false, "when this file, or one in this directory, changes")                       \
    OPTION("file-match", "PATTERN", false, "only files in --file with such names, like *.csv")               \
    OPTION("quiet-for", "DUR", false, "with --event, --file: once nothing more came for so long")            \
    OPTION("throttle", "DUR", false, "with --event, --file: at most once in so long")                        \
    OPTION("after", "JOB", true,                                                                             \
           "when another job has ended; several: when all have; a pattern like * for any")                   \
    OPTION("outcome", "ok|not-ok|any", false, "with --after: only when it ended so (default ok)")            \
    OPTION("wait", "all|any", false, "with several --after: for all or each time for any (default all)")     \
    OPTION("match", "due|latest", false,                                                                     \
           "with several --after: of the same due time or the latest (default due)")                         \
    OPTION("boot", NULL, false, "when a machine it may run on has booted")                                   \
    OPTION("member", "join|leave|dead", true, "when a node comes, goes or dies")                             \
    OPTION("shell", "LINE", false, "a line for /bin/sh, instead of a command behind --")                     \
    FIELD(32, USER, user, 0, "user", WHO, "user", "NAME", "with whose rights it runs (default: your login)", \
          NO_WORDS)                                                                                          \
    OPTION("zone", "ZONE", false,                                                                            \
           "time zone of --cron and --at, or local (default: the one of this machine)")                      \
    FIELD(22, WORD, gap, DEFINITION_GAP_SKIP, "gap", WHEN, "dst-gap", "skip|run-after",                      \
          "due times the clock jumps over (default run-after)", {"run-after", DEFINITION_GAP_RUN_AFTER},     \
          {"skip", DEFINITION_GAP_SKIP})                                                                     \
    FIELD(23, WORD, overlap, DEFINITION_OVERLAP_TWICE, "overlap", WHEN, "dst-overlap", "once|twice",         \
          "due times the clock shows twice (default once)", {"once", DEFINITION_OVERLAP_ONCE},               \
          {"twice", DEFINITION_OVERLAP_TWICE})                                                               \
    FIELD(41, SPAN, jitter_ms, LIMIT_JITTER_MS_MAX, "jitter", WHEN, "jitter", "DUR",                         \
          "start up to so much later, always the same for a job and a node", NO_WORDS)                       \
    OPTION("not-before", "TIME", false, "not due before; a time like those of --at, or a day")               \
    OPTION("not-after", "TIME", false, "not due after; the same")                                            \
    OPTION("count", "N", false, "only the first N due times")                                                \
    OPTION("blackout", "WHEN", true,                                                                         \
           "not carried out then: 0 8 * * MON-FRI for 10h, TIME for DUR, TIME until TIME")                   \
    FIELD(42, SPAN, max_clock_error_ms, LIMIT_PERIOD_MS_MAX, "max_clock_error", WHEN, "max-clock-error",     \
          "DUR", "only where the clock is known to be that right", NO_WORDS)                                 \
    OPTION("when", "K=V", true,                                                                              \
           "only if: mains=yes, battery=30, load_below=2, temperature_below=70, memory_pressure_below=10, "  \
           "io_pressure_below=10, link=eth0, unmetered=yes, command=LINE; waits up to --wait-limit")         \
    OPTION("where", "K=V", true, "only on nodes with this label")                                            \
    FIELD(52, NAME, node, 0, "node", HOW, "node", "NAME", "only on this node", NO_WORDS)                     \
    OPTION("not-node", "NAME", true, "never on this node")                                                   \
    FIELD(151, NAME, prefer, 0, "prefer", HOW, "prefer", "NAME",                                             \
          "on this node, and on another only while it is away", NO_WORDS)                                    \
    OPTION("spread", "one|all|N", false, "on one matching node, on each, or on so many (default one)")       \
    OPTION("shards", "N", false, "in so many runs on the best nodes, each told its KATYDID_SHARD from 0")    \
    OPTION("rolling", "N|N%", false, "on each matching node, so many at a time")                             \
    OPTION("canary", "N", false, "with --rolling: so many go first, and it stops when one of them fails")    \
    OPTION("rolling-wait", "DUR", false, "with --rolling: from the end of a batch to the next")              \
    OPTION("max-failures", "N%", false,                                                                      \
           "with --rolling: it stops when more nodes fail, until resume (default 0%)")                       \
    FIELD(36, SPAN, time_limit_ms, LIMIT_PERIOD_MS_MAX, "time_limit", HOW, "time-limit", "DUR|none",         \
          "end it after this long (default 24h)", {"none", 0})                                               \
    FIELD(120, WORD, background, DEFINITION_BACKGROUND_KEEP, "background", HOW, "background", "kill|keep",   \
          "what becomes of processes it leaves behind, like daemons (default kill)",                         \
          {"kill", DEFINITION_BACKGROUND_KILL}, {"keep", DEFINITION_BACKGROUND_KEEP})                        \
    FIELD(121, WORD, privileges, DEFINITION_PRIVILEGES_GAIN, "privileges", HOW, "privileges", "fixed|gain",  \
          "gain: set-user-id programs work, like sudo, mail, ping (default fixed)",                          \
          {"fixed", DEFINITION_PRIVILEGES_FIXED}, {"gain", DEFINITION_PRIVILEGES_GAIN})                      \
    FIELD(37, SPAN, grace_ms, LIMIT_PERIOD_MS_MAX, "grace", HOW, "grace", "DUR",                             \
          "from the polite signal to the last one (default 10s)", NO_WORDS)                                  \
    FIELD(38, SIZE, output_limit_bytes, 256 * 1024 * 1024, "output_limit", HOW, "output-limit", "SIZE",      \
          "how much output is kept (default 1M)", NO_WORDS)                                                  \
    FIELD(70, SIZE, memory_limit_bytes, UINT64_C(1) << 44, "memory_limit", HOW, "memory-limit", "SIZE",      \
          "the most memory a run gets", NO_WORDS)                                                            \
    FIELD(71, MILLI, cpu_limit_milli, 1024000, "cpu_limit", HOW, "cpu-limit", "CORES",                       \
          "slow a run down to so many cores, like 0.5", NO_WORDS)                                            \
    FIELD(72, COUNT, process_limit, 1000000, "process_limit", HOW, "process-limit", "N",                     \
          "the most processes and threads a run has at once", NO_WORDS)                                      \
    FIELD(73, COUNT, nice, 19, "nice", HOW, "nice", "1-19",                                                  \
          "the higher, the more it leaves the processor to others", NO_WORDS)                                \
    FIELD(74, WORD, ionice, DEFINITION_IONICE_IDLE, "ionice", HOW, "ionice", "normal|low|idle",              \
          "how far it leaves the disk to others (default normal)", {"normal", DEFINITION_IONICE_NORMAL},     \
          {"low", DEFINITION_IONICE_LOW}, {"idle", DEFINITION_IONICE_IDLE})                                  \
    FIELD(75, LIST, cpus, 1023, "cpus", HOW, "cpus", "LIST", "only on these processors, like 0-1,3",         \
          NO_WORDS)                                                                                          \
    FIELD(76, LIST, success_codes, 255, "success_codes", HOW, "success-codes", "LIST",                       \
          "exit codes that count as ok, like 0,3 (default 0)", NO_WORDS)                                     \
    OPTION("catch-up", "none|last|all[:DUR]", false,                                                         \
           "missed due times that run late, and how late (default last)")                                    \
    OPTION("catch-up-spread", "DUR", false, "what runs late starts within so long, not all at once")         \
    FIELD(53, WORD, busy, DEFINITION_BUSY_SKIP, "busy", HOW, "busy", "skip|queue|replace|allow",             \
          "when the run before goes on (default: skip; queue what happens)", {"skip", DEFINITION_BUSY_SKIP}, \
          {"queue", DEFINITION_BUSY_QUEUE}, {"replace", DEFINITION_BUSY_REPLACE},                            \
          {"allow", DEFINITION_BUSY_ALLOW})                                                                  \
    FIELD(67, COUNT, max_parallel, LIMIT_PARALLEL_COUNT_MAX, "max_parallel", HOW, "max-parallel", "N",       \
          "so many runs of it may go on at once before it is busy (default 1)", NO_WORDS)                    \
    OPTION("group", "NAME", false, "the jobs of a group run one after the other, on whichever nodes")        \
    OPTION("group-limit", "N", false, "with --group: so many at a time (default 1)")                         \
    OPTION("group-per", "LABEL", false, "with --group: so many for each value of this label, like site")     \
    FIELD(62, LEVEL, priority, 100, "priority", HOW, "priority", "0-100",                                    \
          "the higher goes first where runs wait for their turn (default 50)", NO_WORDS)                     \
    FIELD(63, SPAN, length_ms, LIMIT_PERIOD_MS_MAX, "length", HOW, "length", "DUR",                          \
          "how long a run takes (default: learnt from its runs)", NO_WORDS)                                  \
    FIELD(64, WORD, preemptible, DEFINITION_PREEMPTIBLE_NO, "preemptible", HOW, "preemptible", "yes|no",     \
          "may it be frozen for another run (default: under srtf and round-robin)",                          \
          {"yes", DEFINITION_PREEMPTIBLE_YES}, {"no", DEFINITION_PREEMPTIBLE_NO})                            \
    OPTION("demand", "K=V", true,                                                                            \
           "what a run takes of its node, like gpu=1, cpu=0.5, memory=64M or slots=2")                       \
    FIELD(66, SPAN, wait_limit_ms, DEFINITION_WAIT_LIMIT_MS_MAX, "wait_limit", HOW, "wait-limit", "DUR",     \
          "give it up when it could not start for so long (default and at most 23h)", NO_WORDS)              \
    FIELD(54, WORD, on_lost, DEFINITION_ON_LOST_REPORT, "on_lost", HOW, "on-lost", "rerun|report",           \
          "when a node dies during a run (default rerun)", {"rerun", DEFINITION_ON_LOST_RERUN},              \
          {"report", DEFINITION_ON_LOST_REPORT})                                                             \
    OPTION("retry", "N", false, "try again so often when it fails")                                          \
    OPTION("retry-delay", "DUR", false, "wait so long before trying again")                                  \
    OPTION("retry-growth", "linear|FACTOR", false,                                                           \
           "each wait is one delay longer, or so many times as long")                                        \
    OPTION("retry-jitter", "DUR", false, "each wait is up to so much longer, alike on every node")           \
    FIELD(92, WORD, retry_on, DEFINITION_RETRY_ON_OTHER, "retry_on", HOW, "retry-on", "any|other",           \
          "other: on a node where it has not failed yet, if there is one (default any)",                     \
          {"any", DEFINITION_RETRY_ON_ANY}, {"other", DEFINITION_RETRY_ON_OTHER})                            \
    FIELD(82, SPAN, total_limit_ms, LIMIT_PERIOD_MS_MAX, "total_limit", HOW, "total-limit", "DUR",           \
          "end it so long after it was due, with all waiting and all attempts", NO_WORDS)                    \
    FIELD(83, COUNT, pause_after, 50, "pause_after", HOW, "pause-after", "N",                                \
          "it pauses itself when so many due times failed in a row, until resume", NO_WORDS)                 \
    FIELD(84, TEXT, success_pattern, 0, "success_pattern", HOW, "success-pattern", "TEXT",                   \
          "ok only when a line of its output holds this, whatever the exit code", NO_WORDS)                  \
    FIELD(85, TEXT, failure_pattern, 0, "failure_pattern", HOW, "failure-pattern", "TEXT",                   \
          "failed when a line of its output holds this, whatever else it says", NO_WORDS)                    \
    OPTION("env", "K=V", true, "a variable of its environment")                                              \
    FIELD(33, PATH, directory, 0, "directory", WHO, "directory", "PATH",                                     \
          "where it starts (default: the home of the user)", NO_WORDS)                                       \
    OPTION("stdin", "TEXT|event", false, "what it reads; event: the data of the event")                      \
    FIELD(61, TEXT, note, 0, "note", FIRST, "note", "TEXT", "what it is for", NO_WORDS)

#endif
