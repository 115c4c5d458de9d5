#include "proto/base/number_list.h"

#include <assert.h>

static bool read_number(const char **text, unsigned max, unsigned *ret_number)
{
    const char *begin = *text;
    unsigned number = 0;
    for (; **text >= '0' && **text <= '9' && number <= max; ++*text)
        number = number * 10 + (unsigned)(**text - '0');
    if (*text == begin || number > max)
        return false;
    *ret_number = number;
    return true;
}

static bool read_range(const char **text, unsigned max, struct number_list *list)
{
    unsigned first, last;
    if (!read_number(text, max, &first))
        return false;
    last = first;
    if (**text == '-') {
        ++*text;
        if (!read_number(text, max, &last) || last < first)
            return false;
    }
    for (unsigned number = first; number <= last; number++)
        list->bits[number / 8] |= (uint8_t)(1u << number % 8);
    return true;
}

bool number_list_parse(const char *text, unsigned max, struct number_list *ret_list)
{
    struct number_list list = {0};
    assert(max <= NUMBER_LIST_MAX);
    while (read_range(&text, max, &list)) {
        if (!*text) {
            *ret_list = list;
            return true;
        }
        if (*text != ',')
            break;
        text += text[1] == ' ' ? 2 : 1;
    }
    return false;
}

bool number_list_has(const struct number_list *list, unsigned number)
{
    return number <= NUMBER_LIST_MAX && list->bits[number / 8] >> number % 8 & 1;
}
