// number_list.h - small numbers as people list them: "0-1,3", of processors or exit codes.
//
// Decimal numbers and ranges from the lower to the higher, with commas between them; a space may follow a
// comma.
#ifndef PROTO_NUMBER_LIST_H
#define PROTO_NUMBER_LIST_H

#include <stdbool.h>
#include <stdint.h>

enum { NUMBER_LIST_MOST = 1023 };

struct number_list {
    uint8_t bits[(NUMBER_LIST_MOST + 1) / 8];
};

// False: it is no such list, or has a number above `most`, which is NUMBER_LIST_MOST or less.
bool number_list_parse(const char *text, unsigned most, struct number_list *ret_list);
bool number_list_has(const struct number_list *list, unsigned number);

#endif
