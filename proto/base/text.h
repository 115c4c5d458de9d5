// text.h - prefix tests on zero-terminated strings. They are case-sensitive.
#ifndef PROTO_BASE_TEXT_H
#define PROTO_BASE_TEXT_H

#include <string.h>

static inline bool text_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

// Returns the part of `text` that follows `prefix`, or NULL if `text` does not start with it.
static inline const char *text_after(const char *text, const char *prefix)
{
    return text_starts_with(text, prefix) ? text + strlen(prefix) : NULL;
}

#endif
