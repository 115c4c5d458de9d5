// watch_and_debounce.h - the process that watches a file or directory for one trigger, running as the job's
// user.
//
// The runner starts it as `katydid watch-process PATH PATTERN CHANGES QUIET_MS THROTTLE_MS`. It scans after
// each inotify event and at least every WATCH_SCAN_MS, which covers directories that are replaced, appear
// later or lack inotify support. After QUIET_MS without changes, it writes one report (watch_report_format.h)
// to standard output. Reports are at least THROTTLE_MS apart, and changes in between are batched. The first
// report says whether the path is readable; another follows when that state has differed for WATCH_STATE_MS.
// The process exits when its output is closed or the runner dies.
//
// For a hot upgrade, WATCH_RETIRE_SIGNAL makes it write a report with a negative `problem`, then its state,
// and exit. The new watcher reads that pipe as its input, forwards the unread reports, and resumes from that
// state.
#ifndef NODE_RUNNER_WATCH_WATCH_AND_DEBOUNCE_H
#define NODE_RUNNER_WATCH_WATCH_AND_DEBOUNCE_H

enum {
    WATCH_SCAN_MS = 2000,
    // How long the path must stay unreadable (or readable again) before this is reported. The delay hides the
    // moment in which a directory is replaced.
    WATCH_STATE_MS = 2000,
    WATCH_QUIET_MS_DEFAULT = 1000,
    WATCH_ARGUMENT_COUNT = 5,
};

#define WATCH_RETIRE_SIGNAL SIGUSR1
#define WATCH_ARGUMENT      "watch-process" // argv[1] of a watcher process

// Runs the watcher until its output is closed. Returns the exit status.
int watch_main(const char *const arguments[WATCH_ARGUMENT_COUNT]);

#endif
