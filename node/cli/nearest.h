// nearest.h - "did you mean" suggestions for commands, options and job file keys.
//
// Handles both typos (proto/base/typo_suggestion.h) and the terms that other programs use for the same thing.
#ifndef NODE_CLI_NEAREST_H
#define NODE_CLI_NEAREST_H

#include "proto/base/typo_suggestion.h"

// Returns the known word that is a synonym of `typed`, or else the closest in spelling, or NULL if none is
// close.
const char *nearest_find(const char *typed, const char *const *names, size_t count);

#endif
