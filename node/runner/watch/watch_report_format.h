// watch_report_format.h - the message from a file watcher to the runner: changed files and the watch's
// status.
//
// A report has a fixed size of at most PIPE_BUF, so it is written and read atomically. The writer runs as the
// job's user and is untrusted.
#ifndef NODE_RUNNER_WATCH_WATCH_REPORT_FORMAT_H
#define NODE_RUNNER_WATCH_WATCH_REPORT_FORMAT_H

#include <limits.h>

#include "proto/base/base.h"

enum { WATCH_REPORT_ENTRIES_SIZE = 4080 };

enum watch_problem { // a positive problem is the errno with which the path cannot be read
    WATCH_TOO_MANY_FILES = -1,
    WATCH_SPECIAL_FILE = -2, // the path is a device, FIFO or socket, whose content cannot be watched
    WATCH_NEVER_READY = -3,  // a file has been open or changing for WATCH_WAIT_MS; `entries` holds that file
};

enum watch_report_type {
    WATCH_REPORT_STATUS,     // only `problem` has changed
    WATCH_REPORT_FILES_PART, // changed files; another report of files follows at once
    WATCH_REPORT_FILES,
};

struct watch_report {
    uint32_t type;   // enum watch_report_type
    int32_t problem; // in a status report: enum watch_problem, an errno, or 0 if all is well
    uint32_t size;   // bytes of `entries` that are in use
    // An encoded file_list. A renamed file has two consecutive entries of the kind `move`: the old name,
    // which is absent now, and the new name.
    uint8_t entries[WATCH_REPORT_ENTRIES_SIZE];
};

static_assert(sizeof(struct watch_report) <= PIPE_BUF, "a report must fit in one atomic pipe write");

#endif
