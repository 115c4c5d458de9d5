// report.h - what `doctor` has found, what it found well and what it did not look at; for people and scripts.
//
// A finding is a sentence and the next command. Commands are put together here from checked names, never
// taken from a sentence: another node may have written that, and people paste what they are shown.
#ifndef NODE_CLI_DOCTOR_REPORT_H
#define NODE_CLI_DOCTOR_REPORT_H

#include "node/cli/output/print.h"
#include "proto/arena.h"

struct report_finding {
    const char *kind;  // a literal, for scripts: "late", "not_fired", "failed", "log", "clock", ...
    bool needs_person; // else it is over, or was asked for
    const char *job;   // "namespace/name"; NULL: it is about a machine
    const char *on;    // the node where the command is to be typed; NULL: here
    const char *quote; // the last line of a run; NULL or "": none
};

struct report_texts {
    const char **items; // owned
    size_t count, capacity;
};

struct report_entry;

struct report {
    const char *directory;        // the --dir that was typed, which commands need too; NULL: none
    struct arena arena;           // of all texts; it must have no ceiling
    struct report_entry *entries; // owned
    size_t count, capacity;
    struct report_texts well, unseen;
};

// Copies all but `kind`. report_command has to follow.
void report_add(struct report *report, const struct report_finding *finding, const char *format, ...)
    PRINTF_LIKE(3, 4);
// Of the finding that was added last. Where its sentence ends with this very command, that is cut off.
void report_command(struct report *report, const char *format, ...) PRINTF_LIKE(2, 3);
// A few words each; the same words count once.
void report_well(struct report *report, const char *format, ...) PRINTF_LIKE(2, 3);
void report_unseen(struct report *report, const char *format, ...) PRINTF_LIKE(2, 3);

bool report_has_kind(const struct report *report, const char *kind);
size_t report_count_needs(const struct report *report, const char *job); // NULL: all that need a person

// `subject`: the fleet or the job that was looked at.
void report_print(const struct report *report, const char *subject, const char *since);
void report_print_document(const struct report *report, int64_t since_ms);
void report_deinit(struct report *report);

#endif
