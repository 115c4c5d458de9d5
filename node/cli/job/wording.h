// wording.h - texts for those who read the files of other schedulers and word jobs of them.
//
// What is returned lives in the arena, which must have no ceiling: a person's own files bound it.
#ifndef NODE_CLI_JOB_WORDING_H
#define NODE_CLI_JOB_WORDING_H

#include "proto/arena.h"

const char *wording_format(struct arena *arena, const char *format, ...) PRINTF_LIKE(2, 3);
// The first `size` bytes without the spaces around them.
const char *wording_trim(struct arena *arena, const char *text, size_t size);
// What the buffer holds; it is given back.
const char *wording_of(struct arena *arena, struct buffer *buffer);
// As one word for /bin/sh, in quotes where it needs them.
const char *wording_quote(struct arena *arena, const char *word);
// As a part of the name of a job: what a name cannot hold becomes `-`, and so do dots unless they may stay. A
// user whose name had one could else be taken for another, with the beginning of a program.
const char *wording_name(struct arena *arena, const char *text, bool keeps_dots);

// A whole text file; "-" is stdin. NULL, or why not.
const char *wording_read_file(struct arena *arena, const char *path, const char **ret_text);
// For files of the machine that need not be there: "" where it cannot be read. `text` is the caller's to
// deinit.
char *wording_load(const char *path, struct buffer *text);
// The next line without its end, LF or CRLF; *text moves behind it.
const char *wording_take_line(struct arena *arena, const char **text);
// Returns the text up to the next space or tab, and advances *text to the word after it.
const char *wording_take_word(struct arena *arena, const char **text);
// Returns the next line including its newline, if it has one, and advances *text past it.
struct bytes wording_take_raw_line(struct bytes *text);

bool wording_ends(const char *text, const char *ending);
bool wording_is_among(const char *word, const char *words); // `words` are cut by single blanks
// Digits and nothing else, at most `most`.
bool wording_number(const char *text, uint64_t most, uint64_t *ret_number) WARN_UNUSED;

#endif
