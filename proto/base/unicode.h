// unicode.h - decodes UTF-8, and classifies the characters that output for people must escape.
#ifndef PROTO_BASE_UNICODE_H
#define PROTO_BASE_UNICODE_H

#include "proto/base/bytes.h"

struct unicode_range { // inclusive range of code points
    uint32_t first, last;
};

// Decodes the first character of `text`. Returns its size in bytes, or 0 if `text` is empty or invalid there.
size_t unicode_decode(struct bytes text, uint32_t *ret_character);
// Returns true if the character is in one of the sorted `ranges`.
bool unicode_is_within(uint32_t character, const struct unicode_range *ranges, size_t count);
// Returns true if the character is invisible or reorders the text around it.
bool unicode_is_deceptive(uint32_t character);

#endif
