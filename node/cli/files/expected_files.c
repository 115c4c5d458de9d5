#include "node/cli/files/expected_files.h"

#include <fnmatch.h>
#include <string.h>

#include "node/cli/files/archive.h"
#include "node/runner/exec/environment.h"

struct expected_reading {
    const char *const *globs; // one for each component, and then NULL
    bool has_wildcard;
    const struct expected_reading *next;
};

static void add_reading(struct expected_files *expected, const char *const *globs, bool has_wildcard,
                        struct arena *arena)
{
    struct expected_reading *reading = arena_alloc(arena, 1, sizeof *reading);
    *reading = (struct expected_reading){globs, has_wildcard, expected->readings};
    expected->readings = reading;
}

static const char *replace_variables(const char *text, struct arena *arena)
{
    char *glob = arena_alloc(arena, strlen(text) + 1, 1), name[NAME_SIZE];
    for (char *end = glob; *text; end++) {
        const size_t size = environment_read_reference(text, name);
        *end = *(size ? "*" : text);
        text += size ? size : 1;
    }
    return glob;
}

void expected_add(struct expected_files *expected, const char *pattern, struct arena *arena)
{
    const char **globs = arena_alloc(arena, strlen(pattern) + 1, sizeof *globs), **end = globs;
    assert(globs);
    if (archive_names_contents(pattern)) {
        add_reading(expected, globs, true, arena);
        return;
    }
    // Where the stored path begins. A variable at the start may make the pattern absolute or not.
    const char **kept = *pattern == '/' ? NULL : globs;
    bool begins_at_wildcard = *pattern == '/' || *pattern == '$', is_decided = false;
    AUTO_FREE char *copy = base_copy_text(pattern);
    char *rest = NULL;
    for (const char *next = strtok_r(copy, "/", &rest), *name; (name = next);) {
        next = strtok_r(NULL, "/", &rest);
        if (strcmp(name, ".") == 0) {
            kept = end;
            begins_at_wildcard = false;
            continue;
        }
        const bool has_wildcard = strpbrk(name, ARCHIVE_WILDCARDS),
                   decides = !is_decided && (has_wildcard || !next);
        if (decides && kept)
            add_reading(expected, kept, has_wildcard, arena);
        if (decides && begins_at_wildcard)
            add_reading(expected, end, has_wildcard, arena);
        is_decided |= decides;
        *end++ = replace_variables(name, arena);
    }
}

static enum expected_match match_reading(const struct expected_reading *reading, const char *path)
{
    AUTO_FREE char *copy = base_copy_text(path);
    const char *const *glob = reading->globs;
    char *rest = NULL;
    for (const char *name = strtok_r(copy, "/", &rest); name; name = strtok_r(NULL, "/", &rest)) {
        if (!*glob)
            return EXPECTED_FOUND;
        if (strcmp(*glob, name) != 0 && fnmatch(*glob, name, FNM_PERIOD) != 0)
            return EXPECTED_NOT;
        glob++;
    }
    return *glob ? EXPECTED_PARENT : reading->has_wildcard ? EXPECTED_FOUND : EXPECTED_NAMED;
}

enum expected_match expected_match(const struct expected_files *expected, const char *path)
{
    enum expected_match best = EXPECTED_NOT;
    for (const struct expected_reading *at = expected->readings; at; at = at->next) {
        const enum expected_match match = match_reading(at, path);
        best = MAX_OF(best, match);
    }
    return best;
}
