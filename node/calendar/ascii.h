// ascii.h - locale-independent character classes for the calendar parsers, used instead of <ctype.h>.
#ifndef NODE_CALENDAR_ASCII_H
#define NODE_CALENDAR_ASCII_H

#include "proto/base/base.h"

static inline char ascii_upper(char c)
{
    return c >= 'a' && c <= 'z' ? (char)(c - 'a' + 'A') : c;
}

static inline bool ascii_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static inline bool ascii_is_letter(char c)
{
    return ascii_upper(c) >= 'A' && ascii_upper(c) <= 'Z';
}

static inline bool ascii_is_blank(char c)
{
    return c == ' ' || c == '\t';
}

// Returns true for a space, tab, newline or carriage return.
static inline bool ascii_is_space(char c)
{
    return ascii_is_blank(c) || c == '\n' || c == '\r';
}

// Returns the length of `text` without trailing whitespace.
static inline size_t ascii_trimmed_size(const char *text)
{
    size_t size = 0;
    for (size_t i = 0; text[i]; i++)
        if (!ascii_is_space(text[i]))
            size = i + 1;
    return size;
}

// Returns true if `text` starts with `word`, ignoring case. `word` must be upper case.
static inline bool ascii_begins_with(const char *text, const char *word)
{
    size_t i = 0;
    while (word[i] && ascii_upper(text[i]) == word[i])
        i++;
    return !word[i];
}

#endif
