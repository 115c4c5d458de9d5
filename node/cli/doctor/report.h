// report.h - the result of `doctor`: findings, passed checks and skipped checks, printed as text or JSON.
//
// A finding is one sentence and a suggested command. Commands come from the reason table, with validated
// names. None is copied from a sentence, because another node may have written that sentence and users paste
// the commands into a shell.
#ifndef NODE_CLI_DOCTOR_REPORT_H
#define NODE_CLI_DOCTOR_REPORT_H

#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "proto/base/arena.h"
#include "proto/reason/reason.h"

struct report_finding {
    const char *kind;  // string literal for scripts: "late", "not_fired", "failed", "log", ...
    bool needs_action; // false if the condition is resolved or intentional
    const char *job;   // "namespace/name", or NULL if the finding is about a node
    const char *on;    // node on which to run the suggested command, or NULL for this one
    const char *quote; // the run's last line of output; NULL or "" if none
};

struct report_texts {
    const char **items; // owned
    size_t count, capacity;
};

struct report_entry;

struct report {
    const char *directory;        // the --dir argument to repeat in suggested commands, or NULL
    struct arena arena;           // holds all strings; must have no size limit
    struct report_entry *entries; // owned
    size_t count, capacity;
    struct report_texts passed, skipped;
};

// Adds a finding and copies all its strings except `kind`. Its command is `katydid status` until it is set.
void report_add(struct report *report, const struct report_finding *finding, const char *format, ...)
    PRINTF_LIKE(3, 4);
// Gives the most recent finding the words and the command of a row of reason_table_advice.h, as in
// report_advise(report, REASON_ADVICE_RESUME, job).
#define report_advise(report, ...) report_add_advice(report, reason_make(__VA_ARGS__).packed)
void report_add_advice(struct report *report, const char *advice);
// Gives it the command of a reason that a node has reported. Returns false if that has none.
bool report_take_command(struct report *report, const char *reason, const char *job);
// report_ok() records a check that passed, and report_skipped() one that was skipped. Duplicate texts are
// ignored.
void report_ok(struct report *report, const char *format, ...) PRINTF_LIKE(2, 3);
void report_skipped(struct report *report, const char *format, ...) PRINTF_LIKE(2, 3);

bool report_has_kind(const struct report *report, const char *kind);
// Counts the findings that need attention for `job`, or for all jobs and nodes if it is NULL.
size_t report_count_urgent(const struct report *report, const char *job);

// Prints the report as text. `subject` names the fleet or job that was examined.
void report_print(const struct report *report, const char *subject, const char *since);
json_t *report_document(const struct report *report, int64_t since_ms);
void report_deinit(struct report *report);

#endif
