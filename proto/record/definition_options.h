// definition_options.h - the job settings that are a single value.
//
// Each row declares a member of struct definition (proto/record/definition.h), its limit on the wire
// (proto/record/definition.c) and its type in a job file (node/cli/jobfile/job_keys.c, which has the key and
// its help).
//
//   FIELD(number, kind, member, max)
//   number  the field number in definition.proto
//   kind    SPAN (ms), SIZE (bytes), NAME, USER, TEXT, PATH (absolute), WORD (enum definition_<member>),
//           COUNT (from 1), LEVEL (from 0; stored plus one, so that 0 means the default),
//           MILLI (from 0.01, stored in thousandths), LIST (a string for proto/base/number_list.h)
//   max     the largest value or list item, the longest text, or the last enumerator
#ifndef PROTO_RECORD_DEFINITION_OPTIONS_H
#define PROTO_RECORD_DEFINITION_OPTIONS_H

enum definition_gap { DEFINITION_GAP_RUN_AFTER, DEFINITION_GAP_SKIP };
enum definition_overlap { DEFINITION_OVERLAP_ONCE, DEFINITION_OVERLAP_TWICE };
enum definition_spread { DEFINITION_SPREAD_ONE, DEFINITION_SPREAD_ALL };
enum definition_busy {
    // If the job is still running, skip a scheduled run (another will follow) but queue an event-triggered
    // one
    DEFINITION_BUSY_DEFAULT,
    DEFINITION_BUSY_QUEUE,
    DEFINITION_BUSY_REPLACE,
    DEFINITION_BUSY_ALLOW,
    DEFINITION_BUSY_SKIP,
};
enum definition_on_lost { DEFINITION_ON_LOST_RERUN, DEFINITION_ON_LOST_REPORT };
enum definition_retry_on { DEFINITION_RETRY_ON_ANY, DEFINITION_RETRY_ON_OTHER };
enum definition_ionice { DEFINITION_IONICE_NORMAL, DEFINITION_IONICE_LOW, DEFINITION_IONICE_IDLE };
enum definition_background { DEFINITION_BACKGROUND_KILL, DEFINITION_BACKGROUND_KEEP };
enum definition_kill_mode { // see node/runner/exec/stop_signal.h
    DEFINITION_KILL_MODE_AUTO,
    DEFINITION_KILL_MODE_MIXED,
    DEFINITION_KILL_MODE_CONTROL_GROUP,
};
enum definition_kill_signal { // not the system's numbers, which depend on the architecture
    DEFINITION_KILL_SIGNAL_TERM,
    DEFINITION_KILL_SIGNAL_INT,
    DEFINITION_KILL_SIGNAL_QUIT,
    DEFINITION_KILL_SIGNAL_HUP,
    DEFINITION_KILL_SIGNAL_USR1,
    DEFINITION_KILL_SIGNAL_USR2,
    DEFINITION_KILL_SIGNAL_WINCH,
    DEFINITION_KILL_SIGNAL_KILL,
};
enum definition_privileges { DEFINITION_PRIVILEGES_FIXED, DEFINITION_PRIVILEGES_GAIN };
enum definition_workers { DEFINITION_WORKERS_NO, DEFINITION_WORKERS_YES };
enum definition_preemptible {
    DEFINITION_PREEMPTIBLE_DEFAULT, // the node's queue discipline decides whether the run can be preempted
    DEFINITION_PREEMPTIBLE_YES,
    DEFINITION_PREEMPTIBLE_NO,
};

#define DEFINITION_OPTIONS(FIELD)                                                                            \
    FIELD(22, WORD, gap, DEFINITION_GAP_SKIP)                                                                \
    FIELD(23, WORD, overlap, DEFINITION_OVERLAP_TWICE)                                                       \
    FIELD(32, USER, user, 0)                                                                                 \
    FIELD(33, PATH, directory, 0)                                                                            \
    FIELD(451, PATH, env_file, 0)                                                                            \
    FIELD(36, SPAN, time_limit_ms, LIMIT_PERIOD_MS_MAX)                                                      \
    FIELD(37, SPAN, grace_ms, LIMIT_PERIOD_MS_MAX)                                                           \
    FIELD(1060, WORD, kill_mode, DEFINITION_KILL_MODE_CONTROL_GROUP)                                         \
    FIELD(1061, WORD, kill_signal, DEFINITION_KILL_SIGNAL_KILL)                                              \
    FIELD(38, SIZE, output_limit_bytes, 256 * 1024 * 1024)                                                   \
    FIELD(41, SPAN, jitter_ms, LIMIT_JITTER_MS_MAX)                                                          \
    FIELD(42, SPAN, max_clock_error_ms, LIMIT_PERIOD_MS_MAX)                                                 \
    FIELD(52, NAME, node, 0)                                                                                 \
    FIELD(430, WORD, workers, DEFINITION_WORKERS_YES)                                                        \
    FIELD(53, WORD, busy, DEFINITION_BUSY_SKIP)                                                              \
    FIELD(54, WORD, on_lost, DEFINITION_ON_LOST_REPORT)                                                      \
    FIELD(61, TEXT, note, LIMIT_TEXT_SIZE_MAX)                                                               \
    FIELD(62, LEVEL, priority, 100)                                                                          \
    FIELD(63, SPAN, length_ms, LIMIT_PERIOD_MS_MAX)                                                          \
    FIELD(64, WORD, preemptible, DEFINITION_PREEMPTIBLE_NO)                                                  \
    FIELD(66, SPAN, wait_limit_ms, DEFINITION_WAIT_LIMIT_MS_MAX)                                             \
    FIELD(230, SPAN, expect_within_ms, LIMIT_PERIOD_MS_MAX)                                                  \
    FIELD(67, COUNT, max_parallel, LIMIT_PARALLEL_COUNT_MAX)                                                 \
    FIELD(70, SIZE, memory_limit_bytes, UINT64_C(1) << 44)                                                   \
    FIELD(71, MILLI, cpu_limit_milli, 1024000)                                                               \
    FIELD(72, COUNT, process_limit, 1000000)                                                                 \
    FIELD(73, COUNT, nice, 19)                                                                               \
    FIELD(74, WORD, ionice, DEFINITION_IONICE_IDLE)                                                          \
    FIELD(75, LIST, cpus, 1023)                                                                              \
    FIELD(76, LIST, success_codes, 255)                                                                      \
    FIELD(82, SPAN, total_limit_ms, LIMIT_PERIOD_MS_MAX)                                                     \
    FIELD(83, COUNT, pause_after, 50)                                                                        \
    FIELD(84, TEXT, success_pattern, LIMIT_TEXT_SIZE_MAX)                                                    \
    FIELD(85, TEXT, failure_pattern, LIMIT_TEXT_SIZE_MAX)                                                    \
    FIELD(92, WORD, retry_on, DEFINITION_RETRY_ON_OTHER)                                                     \
    FIELD(120, WORD, background, DEFINITION_BACKGROUND_KEEP)                                                 \
    FIELD(121, WORD, privileges, DEFINITION_PRIVILEGES_GAIN)                                                 \
    FIELD(220, COUNT, rate, DEFINITION_RATE_NONE)                                                            \
    FIELD(1501, TEXT, check, LIMIT_TEXT_SIZE_MAX)                                                            \
    FIELD(1502, SPAN, check_limit_ms, DEFINITION_WAIT_LIMIT_MS_MAX)                                          \
    FIELD(1510, TEXT, finally, LIMIT_DEFINITION_SIZE_MAX)                                                    \
    FIELD(1511, SPAN, finally_limit_ms, 10 * 60 * 1000)                                                      \
    FIELD(151, NAME, prefer, 0)

#endif
