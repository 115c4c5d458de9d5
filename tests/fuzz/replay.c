// replay.c - runs a fuzz target without libFuzzer, on every file of a corpus: complete, truncated, and
// randomly mutated. Usage: `fuzz_x CORPUS [SEED [COUNT]]`. The same seed gives the same inputs.
#include "tests/fuzz/fuzz.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#pragma weak LLVMFuzzerCustomMutator

enum {
    INPUT_SIZE_MAX = 1 << 20,
    MUTATION_COUNT = 2000, // per file, and at most as many truncations
    EDIT_COUNT_MAX = 4,
    SPAN_SIZE_MAX = 16,
};

struct replay {
    uint64_t random;
    long mutation_count;
    long input_count;
    uint8_t *original; // both buffers hold INPUT_SIZE_MAX bytes
    uint8_t *changed;
};

static size_t random_below(struct replay *replay, size_t bound)
{
    replay->random ^= replay->random << 13;
    replay->random ^= replay->random >> 7;
    replay->random ^= replay->random << 17;
    return bound ? (size_t)(replay->random >> 16) % bound : 0;
}

// Runs the target on a copy of exactly `size` bytes, so that the sanitizer catches reads past the end.
static void run_copy(struct replay *replay, const uint8_t *data, size_t size)
{
    uint8_t *copy = malloc(size ? size : 1);
    if (!copy)
        abort();
    if (size)
        memcpy(copy, data, size);
    LLVMFuzzerTestOneInput(copy, size);
    replay->input_count++;
    free(copy);
}

// Applies one random mutation to replay->changed. Returns the new size.
static size_t edit(struct replay *replay, size_t size)
{
    uint8_t *data = replay->changed;
    size_t where = random_below(replay, size), from = random_below(replay, size);
    size_t span = 1 + random_below(replay, SPAN_SIZE_MAX);
    span = span > size - where ? size - where : span;
    span = span > size - from ? size - from : span;
    switch (random_below(replay, 5)) {
    case 0:
        data[where] = (uint8_t)random_below(replay, 256);
        return size;
    case 1:
        data[where] ^= (uint8_t)(1u << random_below(replay, 8));
        return size;
    case 2: // delete a span
        memmove(data + where, data + where + span, size - where - span);
        return size - span;
    case 3: // duplicate a span
        if (size + span > INPUT_SIZE_MAX)
            return size;
        memmove(data + where + span, data + where, size - where);
        return size + span;
    default: // copy a span over another
        memmove(data + where, data + from, span);
        return size;
    }
}

static void run_mutations(struct replay *replay, size_t original_size)
{
    for (long i = 0; original_size && i < replay->mutation_count; i++) {
        size_t size = original_size;
        memcpy(replay->changed, replay->original, size);
        for (size_t edits = 1 + random_below(replay, EDIT_COUNT_MAX); edits && size; edits--)
            size = LLVMFuzzerCustomMutator ? LLVMFuzzerCustomMutator(replay->changed, size, INPUT_SIZE_MAX,
                                                                     (unsigned)random_below(replay, UINT_MAX))
                                           : edit(replay, size);
        run_copy(replay, replay->changed, size);
    }
}

static int run_file(struct replay *replay, const char *path)
{
    FILE *file = fopen(path, "rb");
    if (!file) {
        perror(path);
        return 1;
    }
    size_t size = fread(replay->original, 1, INPUT_SIZE_MAX, file);
    fclose(file);
    run_copy(replay, replay->original, size);
    const size_t cut_count = size < (size_t)replay->mutation_count ? size : (size_t)replay->mutation_count;
    for (size_t i = 0; i < cut_count; i++)
        run_copy(replay, replay->original, (size_t)((uint64_t)size * i / cut_count));
    run_mutations(replay, size);
    return 0;
}

int main(int argc, char **argv)
{
    struct dirent **names = NULL;
    uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 0) : 1;
    struct replay replay = {.random = seed + 0x9e3779b97f4a7c15u, .mutation_count = MUTATION_COUNT};
    int count = argc >= 2 ? scandir(argv[1], &names, NULL, alphasort) : -1;
    int failures = 0, files = 0;
    if (argc > 3)
        replay.mutation_count = strtol(argv[3], NULL, 0);
    printf("seed %llu\n", (unsigned long long)seed);
    fflush(stdout); // print the seed before an input can crash the program
    replay.original = malloc(INPUT_SIZE_MAX);
    replay.changed = malloc(INPUT_SIZE_MAX);
    for (int i = 0; i < count; i++) {
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/%s", argv[1], names[i]->d_name);
        if (names[i]->d_name[0] != '.' && replay.original && replay.changed) {
            failures += run_file(&replay, path);
            files++;
        }
        free(names[i]);
    }
    free(names);
    free(replay.original);
    free(replay.changed);
    printf("%d files, %ld inputs\n", files, replay.input_count);
    return files == 0 || failures;
}
