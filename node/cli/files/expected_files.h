// expected_files.h - the paths that an honest node can send for some `collect` patterns.
//
// This mirrors how archive.h names the matches of a glob. Only the node knows whether "[id]" is a name or a
// wildcard, so it matches both, at the same place. A $KATYDID_ variable counts as a star.
#ifndef NODE_CLI_FILES_EXPECTED_FILES_H
#define NODE_CLI_FILES_EXPECTED_FILES_H

#include "proto/base/arena.h"

struct expected_files {                      // zeroed, it expects nothing
    const struct expected_reading *readings; // a list in the arena
    const char *excludes; // in the arena; the patterns of --exclude, one in each line, or NULL
};

enum expected_match { // each allows more than the one before
    EXPECTED_NOT,
    EXPECTED_PARENT, // must be a folder
    EXPECTED_NAMED,  // may also be a file
    EXPECTED_FOUND,  // by a wildcard or in a folder that matches, and so may also be a link
};

bool expected_has_variable(const char *pattern);
// `arena` must have no ceiling.
void expected_add(struct expected_files *expected, const char *pattern, struct arena *arena);
void expected_exclude(struct expected_files *expected, const char *pattern, struct arena *arena); // likewise
// `path` is relative to the archive's root.
enum expected_match expected_match(const struct expected_files *expected, const char *path);
// Returns true if an honest node leaves out the last component of `path`, because of the excludes.
bool expected_is_excluded(const struct expected_files *expected, const char *path, bool is_folder);

#endif
