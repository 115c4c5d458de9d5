// typo_suggestion.h - "did you mean" suggestions: finds the candidate closest to a mistyped word.
//
// Uses the optimal string alignment distance (restricted Damerau-Levenshtein; Damerau 1964): an insertion,
// deletion, substitution or swap of adjacent letters costs one. Case is ignored.
#ifndef PROTO_BASE_TYPO_SUGGESTION_H
#define PROTO_BASE_TYPO_SUGGESTION_H

#include <stddef.h>

enum {
    TYPO_WORD_SIZE_MAX = 40, // longer words get no suggestion
    TYPO_HINT_SIZE = 96,
};

struct typo {          // A search for the closest word. To start one, set `typed` and zero the other fields.
    const char *typed; // borrowed
    char meant[TYPO_WORD_SIZE_MAX + 1]; // best candidate so far, or "" if none is close enough
    size_t distance;                    // edit distance of `meant`
};

struct typo_hint {
    char text[TYPO_HINT_SIZE];
};

// Returns the edit distance between two words, or SIZE_MAX if one is too long.
size_t typo_distance(const char *a, const char *b);
// Keeps `word` as the suggestion if it is the closest so far; on a tie the earlier word stays. Its edit
// distance may be at most a third of the typed word's length, or 1 for short words.
void typo_offer(struct typo *typo, const char *word);
// Returns a hint such as "did you mean backup?", or `otherwise` if no candidate is close.
struct typo_hint typo_hint(const struct typo *typo, const char *otherwise);

#endif
