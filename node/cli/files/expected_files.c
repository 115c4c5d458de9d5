#include "node/cli/files/expected_files.h"

#include <fnmatch.h>
#include <string.h>

#include "node/cli/files/archive.h"
#include "node/cli/files/ignore_rules.h"
#include "node/cli/output/arena_text.h"
#include "node/runner/exec/environment.h"

static const char ANY_DEPTH[] = "**"; // known by its address, because two variables also give two stars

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

bool expected_has_variable(const char *pattern)
{
    char name[NAME_SIZE];
    while (*pattern && !environment_read_reference(pattern, name))
        pattern++;
    return *pattern != 0;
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
        *end++ = next && strcmp(name, ANY_DEPTH) == 0 ? ANY_DEPTH : replace_variables(name, arena);
    }
}

// Follows all ways to match at once: `is_due[i]` says that glob i may take the next name.
static enum expected_match match_reading(const struct expected_reading *reading, const char *path)
{
    AUTO_FREE char *copy = base_copy_text(path);
    const char *const *globs = reading->globs;
    char *rest = NULL;
    size_t count = 0;
    while (globs[count])
        count++;
    AUTO_FREE bool *is_due = base_alloc(count + 1, sizeof *is_due);
    is_due[0] = true;
    for (const char *name = strtok_r(copy, "/", &rest); name; name = strtok_r(NULL, "/", &rest)) {
        if (is_due[count])
            return EXPECTED_FOUND;
        for (size_t i = 0; i + 1 < count; i++)
            is_due[i + 1] |= is_due[i] && globs[i] == ANY_DEPTH;
        for (size_t i = count; i-- > 0;) {
            const bool matches =
                is_due[i] && (strcmp(globs[i], name) == 0 || fnmatch(globs[i], name, FNM_PERIOD) == 0);
            is_due[i + 1] |= matches;
            is_due[i] = matches && globs[i] == ANY_DEPTH;
        }
    }
    if (is_due[count])
        return reading->has_wildcard ? EXPECTED_FOUND : EXPECTED_NAMED;
    return memchr(is_due, true, count) ? EXPECTED_PARENT : EXPECTED_NOT;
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

void expected_exclude(struct expected_files *expected, const char *pattern, struct arena *arena)
{
    expected->excludes =
        arena_text_format(arena, "%s%s\n", expected->excludes ? expected->excludes : "", pattern);
}

static bool is_named(const struct expected_files *expected, const char *name)
{
    for (const struct expected_reading *at = expected->readings; at; at = at->next)
        if (at->globs[0] && !at->globs[1] && strcmp(at->globs[0], name) == 0)
            return true;
    return false;
}

bool expected_is_excluded(const struct expected_files *expected, const char *path, bool is_folder)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct ignore_rules rules = {.arena = &arena};
    if (!expected->excludes)
        return false;
    AUTO_FREE char *copy = base_copy_text(path);
    char *rest = NULL;
    const char *name = strtok_r(copy, "/", &rest);
    ignore_add(&rules, IGNORE_OPTION, expected->excludes);
    for (const char *next; (next = strtok_r(NULL, "/", &rest)); name = next) {
        ignore_enter(&rules, name);
        if (name == copy && is_named(expected, name)) // patterns also start in a named folder
            ignore_add(&rules, IGNORE_OPTION, expected->excludes);
    }
    return name && ignore_match(&rules, name, is_folder) != IGNORE_ORIGIN_COUNT;
}
