// watch_process.h - the process that watches a file or directory for one trigger, running as the job's
// user.
//
// The runner starts it as `katydid watch-process PATH PATTERN CHANGES QUIET_MS SINCE_MS`, with the files that
// it knows on standard input (file_list.h). The watcher keeps nothing else, so it may be killed at any time.
// It reports how the path differs from that list on standard output (watch_report_format.h). A nonzero
// SINCE_MS means that the list is not complete yet: unlisted files from before that wall time are reported as
// unchanged.
//
// Changes are found by comparing snapshots. inotify serves as a wake-up and tells which files are open. A
// replaced directory, an inotify overflow, a remote file system and a stopped agent are thus all handled
// alike. The process exits when its output is closed or the runner dies.
#ifndef NODE_RUNNER_WATCH_WATCH_PROCESS_H
#define NODE_RUNNER_WATCH_WATCH_PROCESS_H

enum {
    WATCH_SCAN_MS = 2000, // interval between scans without inotify events, unless a scan takes over 2% of it
    // How long the path must stay unreadable (or readable again) before this is reported. The delay hides the
    // moment in which a directory is replaced.
    WATCH_STATE_MS = 2000,
    WATCH_QUIET_MS_DEFAULT = 1000,
    WATCH_WAIT_MS = 3600 * 1000, // a file that is still not ready this long after its quiet time is a problem
    WATCH_ARGUMENT_COUNT = 5,
};

// As QUIET_MS: every difference is reported by the first scan, even of a file that is still being written
#define WATCH_QUIET_NONE UINT64_MAX

#define WATCH_ARGUMENT "watch-process" // argv[1] of a watcher process

// Runs the watcher until its output is closed. Returns the exit status.
int watch_main(const char *const arguments[WATCH_ARGUMENT_COUNT]);

#endif
