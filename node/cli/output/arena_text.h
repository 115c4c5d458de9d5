// arena_text.h - string helpers that allocate their results in an arena.
//
// Results are allocated in the arena, which must have no size limit. Memory use is bounded by the user's own
// input files.
#ifndef NODE_CLI_OUTPUT_ARENA_TEXT_H
#define NODE_CLI_OUTPUT_ARENA_TEXT_H

#include "proto/base/arena.h"

const char *arena_text_format(struct arena *arena, const char *format, ...) PRINTF_LIKE(2, 3);
// Returns the first `size` bytes of `text` without leading and trailing whitespace.
const char *arena_text_trim(struct arena *arena, const char *text, size_t size);
// Copies the buffer's contents to the arena as a string, and frees the buffer.
const char *arena_text_from_buffer(struct arena *arena, struct buffer *buffer);
// Returns `word` as a single /bin/sh word, quoted if necessary.
const char *arena_text_quote(struct arena *arena, const char *word);
// Returns `text` with every character that is invalid in a job name replaced by `-`. Dots are also replaced
// unless `keeps_dots` is set, so that jobs of user "a.b" cannot be confused with jobs of user "a".
const char *arena_text_name(struct arena *arena, const char *text, bool keeps_dots);

// Reads an entire text file, or stdin for "-". Returns NULL, or an error message.
// Root reads another user's path with that user's permissions (path_owner.h).
const char *arena_text_read_file(struct arena *arena, const char *path, const char **ret_text);
// Loads an optional system file into `text` and returns it as a string, empty if unreadable. The caller must
// deinit `text`.
char *arena_text_load(const char *path, struct buffer *text);
// Returns the next line without its LF or CRLF, and advances *text past it.
const char *arena_text_next_line(struct arena *arena, const char **text);
// Returns the text up to the next space or tab, and advances *text to the word after it.
const char *arena_text_next_word(struct arena *arena, const char **text);
// Returns the next line including its newline, if it has one, and advances *text past it.
struct bytes arena_text_next_raw_line(struct bytes *text);

bool arena_text_ends_with(const char *text, const char *ending);
// True if `word` is in the space-separated list `words`
bool arena_text_is_among(const char *word, const char *words);
// Parses a string of digits only. Returns false if it is invalid or exceeds `max`.
bool arena_text_number(const char *text, uint64_t max, uint64_t *ret_number) WARN_UNUSED;

#endif
