// number_list.h - parses lists of small numbers such as "0-1,3", used for CPUs and exit codes.
//
// A list has decimal numbers and ascending ranges, separated by commas with an optional space after each.
#ifndef PROTO_BASE_NUMBER_LIST_H
#define PROTO_BASE_NUMBER_LIST_H

#include <stdint.h>

enum { NUMBER_LIST_MAX = 1023 };

struct number_list {
    uint8_t bits[(NUMBER_LIST_MAX + 1) / 8];
};

// Parses a list. Returns false if it is malformed or has a number above `max`, which must not exceed
// NUMBER_LIST_MAX.
bool number_list_parse(const char *text, unsigned max, struct number_list *ret_list);
bool number_list_has(const struct number_list *list, unsigned number);

#endif
