// watch_report_format.h - the message from a file watcher to the runner: changed files, or an access error.
//
// A report has a fixed size of at most PIPE_BUF, so it is written and read atomically. The writer runs as the
// job's user and is untrusted, so the reader must call watch_report_is_valid.
#ifndef NODE_RUNNER_WATCH_WATCH_REPORT_FORMAT_H
#define NODE_RUNNER_WATCH_WATCH_REPORT_FORMAT_H

#include <limits.h>

#include "proto/base/base.h"
#include "proto/base/limits.h"

struct watch_report {
    int32_t problem; // errno if the path cannot be read, otherwise 0
    uint32_t count;  // number of files changed since the last report; 0 if the report only updates `problem`
    uint32_t named;  // how many of the changed files are listed in `names`
    uint32_t size;   // bytes of `names` that are in use
    // Each entry is one byte (a bit of enum definition_file_change) and a NUL-terminated name. "" means the
    // watched path itself.
    char names[LIMIT_CHANGED_NAMES_SIZE_MAX];
};

_Static_assert(sizeof(struct watch_report) <= PIPE_BUF, "a report must fit in one atomic pipe write");

// Appends an entry. Returns false if it does not fit.
bool watch_report_add(struct watch_report *report, uint32_t kind, const char *name) WARN_UNUSED;
bool watch_report_is_valid(const struct watch_report *report);
// Iterates over a valid report. Returns the name after `name` (the first if NULL), or NULL at the end.
const char *watch_report_next(const struct watch_report *report, const char *name, uint32_t *ret_kind);

#endif
