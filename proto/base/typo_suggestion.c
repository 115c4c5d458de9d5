#include "proto/base/typo_suggestion.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/base.h"

static bool is_same(char a, char b)
{
    return a == b || ((a ^ b) == 0x20 && (a | 0x20) >= 'a' && (a | 0x20) <= 'z');
}

size_t typo_distance(const char *a, const char *b)
{
    size_t rows = strlen(a), columns = strlen(b);
    if (rows > TYPO_WORD_SIZE_MAX || columns > TYPO_WORD_SIZE_MAX)
        return SIZE_MAX;
    size_t cost[TYPO_WORD_SIZE_MAX + 1][TYPO_WORD_SIZE_MAX + 1];
    for (size_t i = 0; i <= rows; i++)
        cost[i][0] = i;
    for (size_t j = 0; j <= columns; j++)
        cost[0][j] = j;
    for (size_t i = 1; i <= rows; i++) {
        for (size_t j = 1; j <= columns; j++) {
            size_t change = cost[i - 1][j - 1] + !is_same(a[i - 1], b[j - 1]);
            size_t min = MIN_OF(change, MIN_OF(cost[i - 1][j], cost[i][j - 1]) + 1);
            if (i > 1 && j > 1 && is_same(a[i - 1], b[j - 2]) && is_same(a[i - 2], b[j - 1]))
                min = MIN_OF(min, cost[i - 2][j - 2] + 1);
            cost[i][j] = min;
        }
    }
    return cost[rows][columns];
}

void typo_offer(struct typo *typo, const char *word)
{
    size_t max = MAX_OF(strlen(typo->typed) / 3, (size_t)1), distance = typo_distance(typo->typed, word);
    if (distance > max || (typo->meant[0] && distance >= typo->distance))
        return;
    typo->distance = distance;
    snprintf(typo->meant, sizeof typo->meant, "%s", word);
}

struct typo_hint typo_hint(const struct typo *typo, const char *otherwise)
{
    struct typo_hint hint;
    if (typo->meant[0])
        snprintf(hint.text, sizeof hint.text, "did you mean %s?", typo->meant);
    else
        snprintf(hint.text, sizeof hint.text, "%s", otherwise);
    return hint;
}
