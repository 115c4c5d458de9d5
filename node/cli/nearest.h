// nearest.h - "did you mean" for our own words: commands, options, keys of a job file.
//
// People mistype them (proto/typo.h), and they bring the words of other programs along.
#ifndef NODE_CLI_NEAREST_H
#define NODE_CLI_NEAREST_H

#include "proto/typo.h"

// The known word that means what was typed, else the one that is near it; NULL: none.
const char *nearest_find(const char *typed, const char *const *known, size_t count);

#endif
