// print.h - how the command line speaks to people: one-line errors, durations, amounts.
//
// An error is one line on stderr: what failed, why, what to do. Every text that is printed here is
// made harmless first (terminal.h), so names and reasons of other machines may be passed as they are.
#ifndef NODE_CLI_OUTPUT_PRINT_H
#define NODE_CLI_OUTPUT_PRINT_H

#include "node/cli/command.h"
#include "proto/bytes.h"
#include "proto/ledger.h"
#include "proto/member.h"

enum { PRINT_ROOM = 128 };

// A few words, handed around by value: print_line("%s", print_size(n).text). The text of a result that is not
// kept lives until the end of the statement.
struct print_text {
    char text[PRINT_ROOM];
};

// Each writes "katydid: ..." to stderr and returns the exit status it is named for.
int print_usage(const char *format, ...) PRINTF_LIKE(1, 2);
int print_failure(const char *format, ...) PRINTF_LIKE(1, 2);
int print_status(enum command_status status, const char *format, ...) PRINTF_LIKE(2, 3);
// Something the person should know though nothing failed.
void print_notice(const char *format, ...) PRINTF_LIKE(1, 2);

// printf to stdout, made harmless.
void print_line(const char *format, ...) PRINTF_LIKE(1, 2);
// The same of a text whose newlines and tabs stay; none is added.
void print_lines(struct bytes text);

// printf into memory; nothing is made harmless here.
struct print_text print_format(const char *format, ...) PRINTF_LIKE(1, 2); // cut to size
char *print_new(const char *format, ...) PRINTF_LIKE(1, 2);                // free() it

struct print_text print_duration(int64_t ms); // "2 ms", "8.1s", "3m40s", "2h05m", "3d4h"
// "in 90s", "26h ago", "in 2d", "now": rounded, in the largest unit of which there are two.
struct print_text print_relative(int64_t at_ms, int64_t now_ms);
struct print_text print_size(uint64_t size_bytes);               // "512 B", "1.4 MiB"
struct print_text print_count(uint64_t count, const char *noun); // "1 job", "2 jobs"
struct print_text print_hex(const void *id, size_t size);
// Returns the outcome as a verb phrase: "failed", "timed out", "was skipped".
const char *print_outcome(enum ledger_status status);
const char *print_confined(enum member_confined confined);

#endif
