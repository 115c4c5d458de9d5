// typo.h - "did you mean": of the words that are offered, the one closest to a mistyped one.
//
// Source: the optimal string alignment distance (Damerau 1964, without moves of a moved letter):
// insert, delete, replace or swap two neighbours costs one each. Capitals count as small letters.
#ifndef PROTO_TYPO_H
#define PROTO_TYPO_H

#include <stddef.h>

enum {
    TYPO_WORD_SIZE_MAX = 40, // longer words have no neighbour
    TYPO_HINT_ROOM = 96,
};

struct typo {                           // zeroes, but for `typed`
    const char *typed;                  // borrowed
    char meant[TYPO_WORD_SIZE_MAX + 1]; // "": none is near
    size_t distance;                    // of that
};

struct typo_hint {
    char text[TYPO_HINT_ROOM];
};

// How many single changes lie between two words; SIZE_MAX when one is too long to compare.
size_t typo_distance(const char *a, const char *b);
// Near is what lies at most a third of the typed word away. Of equals the first stays.
void typo_offer(struct typo *typo, const char *word);
// "did you mean backup?", or `otherwise` where none is near.
struct typo_hint typo_hint(const struct typo *typo, const char *otherwise);

#endif
