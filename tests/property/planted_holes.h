// planted_holes.h - known security holes, which the property test must find.
#ifndef TESTS_PROPERTY_PLANTED_HOLES_H
#define TESTS_PROPERTY_PLANTED_HOLES_H

#include <stddef.h>

struct hole {
    const char *name, *what;
};

extern const struct hole holes[];
extern const size_t hole_count;

void holes_plant(const struct hole *hole); // opens this hole and closes the others; NULL closes all

#endif
