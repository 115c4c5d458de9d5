#include "proto/base/unicode.h"

#include "proto/base/name_validation.h"

// Characters that are invisible or reorder the text around them, and so could mislead the reader.
static const struct unicode_range DECEPTIVE[] = {
    {0x00ad, 0x00ad}, {0x061c, 0x061c}, {0x115f, 0x1160},   {0x180e, 0x180e},    {0x200b, 0x200f},
    {0x2028, 0x202e}, {0x2060, 0x206f}, {0x3164, 0x3164},   {0xfeff, 0xfeff},    {0xffa0, 0xffa0},
    {0xfff9, 0xfffb}, {0xe000, 0xf8ff}, {0xe0000, 0xe007f}, {0xf0000, 0x10ffff},
};

bool unicode_is_within(uint32_t character, const struct unicode_range *ranges, size_t count)
{
    for (size_t i = 0; i < count && character >= ranges[i].first; i++)
        if (character <= ranges[i].last)
            return true;
    return false;
}

size_t unicode_decode(struct bytes text, uint32_t *ret_character)
{
    size_t size = text.size == 0 ? 0 : text.data[0] == 0 ? 1 : name_character_size(text);
    if (size == 0)
        return 0;
    *ret_character = size == 1 ? text.data[0] : text.data[0] & (0x7fu >> size);
    for (size_t i = 1; i < size; i++)
        *ret_character = *ret_character << 6 | (text.data[i] & 0x3fu);
    return size;
}

bool unicode_is_deceptive(uint32_t character)
{
    return unicode_is_within(character, DECEPTIVE, COUNT_OF(DECEPTIVE));
}
