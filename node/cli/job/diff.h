// diff.h - which lines two texts do not share.
//
// Source: the longest common subsequence by dynamic programming (Wagner & Fischer 1974); its cost is
// square, so long texts are compared DIFF_LINE_COUNT_MAX lines at a time. Then more may be shown than has
// changed, never less.
#ifndef NODE_CLI_JOB_DIFF_H
#define NODE_CLI_JOB_DIFF_H

#include <stdio.h>

#include "proto/bytes.h"

enum {
    DIFF_LINE_COUNT_MAX = 1000,
};

// Prints "- old" and "+ new" lines, made harmless, in the order of the texts; unchanged lines are left out.
void diff_print(struct bytes before, struct bytes after, FILE *out);

#endif
