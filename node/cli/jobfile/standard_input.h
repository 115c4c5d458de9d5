// standard_input.h - reads what is piped or redirected to katydid, and detects input that would be lost.
//
// Input is signed with the command that gets it, so it must have ended before anything runs. A slow writer
// cannot be told from an inherited pipe that never closes; reading therefore fails instead of guessing.
#ifndef NODE_CLI_JOBFILE_STANDARD_INPUT_H
#define NODE_CLI_JOBFILE_STANDARD_INPUT_H

#include "node/cli/command_line_parser.h"
#include "proto/base/arena.h"
#include "proto/base/limits.h"

enum {
    // For the input and the rest of its definition together. Signing adds less than the remainder.
    STANDARD_INPUT_SIZE_MAX = LIMIT_DEFINITION_SIZE_MAX - 1024,
    STANDARD_INPUT_START_MS = 200, // time for the writer of a pipe to start
};

enum standard_input_state {
    STANDARD_INPUT_NONE,   // no input is meant for this command
    STANDARD_INPUT_UNREAD, // data is waiting
    STANDARD_INPUT_SHARED, // data is waiting in a pipe that may be meant for the calling process
    STANDARD_INPUT_SILENT, // a pipe that has neither data nor an end yet
};

// Returns true if the line has `--stdin -`.
bool standard_input_is_requested(const struct command_line *line);
// Returns true if standard input is readable and no terminal, and no option reads or declines it.
bool standard_input_is_available(const struct command_line *line);

// Reads to the end, into `arena`; a zero byte follows the data. Returns a command_status. Fails above
// STANDARD_INPUT_SIZE_MAX bytes and, without `--stdin -`, after 15 s of silence.
int standard_input_read(const struct command_line *line, struct arena *arena,
                        struct bytes *ret_input) WARN_UNUSED;
// Prints that the input is too large, and returns COMMAND_FAILED.
int standard_input_refuse_size(void);

// Looks at available input without consuming it, waiting up to `wait_ms`. Input that the calling process
// shares, as in a `while read` loop, is not waited for.
enum standard_input_state standard_input_peek(const struct command_line *line, int wait_ms);

#endif
