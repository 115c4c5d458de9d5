// ignore_rules.h - decides which entries of a folder are left out, by the rules of gitignore(5).
//
// Git's index is not read, and of its settings only the user's core.excludesFile.
#ifndef NODE_CLI_FILES_IGNORE_RULES_H
#define NODE_CLI_FILES_IGNORE_RULES_H

#include "proto/base/arena.h"

enum ignore_origin { // the first one with a matching pattern decides
    IGNORE_OPTION,   // --exclude
    IGNORE_OWN,      // .katydidignore
    IGNORE_GIT,      // .gitignore, .git/info/exclude, and .git itself
    IGNORE_ORIGIN_COUNT,
};

struct ignore_rules { // of one folder; copy them for a subfolder
    // The caller sets these two and zeroes the rest.
    struct arena *arena;      // without a ceiling
    enum ignore_origin last;  // later origins do not apply
    bool is_private_checkout; // only the owner can read .git, as with umask 077
    bool only_excludes;       // another user may have added the ignore files that are being read
    bool is_forced; // ignore_read_parents() has dropped rules, because they exclude the folder itself
    struct ignore_list {
        struct bytes folder; // its path, with a slash after each name
        const struct ignore_rule *newest;
    } lists[IGNORE_ORIGIN_COUNT];
};

// Adds patterns, one in each line, that are relative to the current folder. Accepts NULL.
void ignore_add(struct ignore_rules *rules, enum ignore_origin origin, const char *lines);
void ignore_enter(struct ignore_rules *rules, const char *name); // makes a subfolder the current one
// These add the ignore files of the current folder, or of those above `path` in its checkout. The latter are
// dropped if they exclude `path` itself. They return 0 or -errno.
int ignore_read(struct ignore_rules *rules, int folder) WARN_UNUSED;
int ignore_read_parents(struct ignore_rules *rules, const char *path) WARN_UNUSED;
// Returns what excludes this entry of the current folder, or IGNORE_ORIGIN_COUNT.
enum ignore_origin ignore_match(const struct ignore_rules *rules, const char *name, bool is_folder);

#endif
