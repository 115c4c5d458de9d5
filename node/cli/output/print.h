// print.h - CLI output helpers: error messages and formatting of durations, sizes and counts.
//
// An error is one line on stderr that says what failed, why, and what to do. All printed text is escaped
// first (terminal_escaping.h), so callers may pass untrusted names and reasons from other nodes.
#ifndef NODE_CLI_OUTPUT_PRINT_H
#define NODE_CLI_OUTPUT_PRINT_H

#include "node/cli/command.h"
#include "proto/base/bytes.h"
#include "proto/record/ledger_records.h"
#include "proto/record/member_records.h"

enum { PRINT_SIZE = 128 };

// A short string returned by value, as in print_line("%s", print_size(n).text). Unless it is stored in a
// variable, the text is valid until the end of the statement.
struct print_text {
    char text[PRINT_SIZE];
};

// These print "katydid: ..." to stderr and return COMMAND_USAGE, COMMAND_FAILED or `status`, respectively.
int print_usage(const char *format, ...) PRINTF_LIKE(1, 2);
int print_failure(const char *format, ...) PRINTF_LIKE(1, 2);
int print_status(enum command_status status, const char *format, ...) PRINTF_LIKE(2, 3);
// Prints a warning or note to stderr, for conditions that are not errors.
void print_notice(const char *format, ...) PRINTF_LIKE(1, 2);

// Prints one formatted, escaped line to stdout.
void print_line(const char *format, ...) PRINTF_LIKE(1, 2);
// Prints escaped text to stdout, preserving newlines and tabs. Adds no final newline.
void print_lines(struct bytes text);
// From now on, both write to stderr instead, because stdout carries a document.
void print_lines_to_stderr(void);

// print_format() and print_new() format into memory like sprintf(). They do not escape the text.
struct print_text print_format(const char *format, ...) PRINTF_LIKE(1, 2); // truncates to fit
char *print_new(const char *format, ...) PRINTF_LIKE(1, 2);                // the caller frees the result

// Formats a duration, like "2 ms", "8.1s", "3m40s", "2h05m" or "3d4h".
struct print_text print_duration(int64_t ms);
// Formats a time relative to now, like "in 90s", "26h ago" or "now". Rounds to the largest unit that gives a
// count of at least 2.
struct print_text print_relative(int64_t at_ms, int64_t now_ms);
struct print_text print_size(uint64_t size_bytes); // Formats a size, like "512 B" or "1.4 MiB".
// Formats a count with its noun, like "1 job" or "2 jobs".
struct print_text print_count(uint64_t count, const char *noun);
char *print_commas(const char *const *texts, size_t count); // Returns "a, b, c", which the caller frees.
struct print_text print_hex(const void *id, size_t size);
// Names a job in a table: without "main/", and without the suffix of a transient job.
struct print_text print_job_name(const char *job);
// Removes ".tmpHOUR" from each name of a transient job in `text`. All messages and tables pass through this,
// and short_name_expand() accepts the result.
void print_shorten_names(char *text);
// Returns the outcome as a verb phrase: "failed", "timed out", "was skipped".
const char *print_outcome(enum ledger_status status);
const char *print_confined(enum member_confined confined);

#endif
