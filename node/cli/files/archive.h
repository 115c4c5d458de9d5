// archive.h - packs files into one stream and unpacks them, without holding their contents in memory.
//
// Equal trees give equal bytes, as with Nix's NAR (Dolstra, "The Purely Functional Software Deployment
// Model", 2006): names are sorted, and times and owners are left out. The format is protocol:
//
//   archive = version u8 (1) | entries
//   entries = entry ... | 12 zero bytes
//   entry   = type u8 | mode u16 | name size u8 | data size u64 | name | data
//   extent  = hole size u64 | size u64 | bytes
//
// The data of a file ('f') is its contents, and that of a link ('l') its target. A folder ('d') has none, and
// its entries follow. A sparse file ('s') has its length as the data size, and as data the extents that add
// up to that length, none of them empty. The sparse files that a node sends are at most CONTENT_SIZE_MAX long
// in all, because a program that reads them gets every byte.
//
// A link is inner if its target is relative, has ".." only at its start, and stays in the tree, so that no
// chain of such links leads out. Other links have mode 1, and like sparse files need FEATURES_TREES.
#ifndef NODE_CLI_FILES_ARCHIVE_H
#define NODE_CLI_FILES_ARCHIVE_H

#include "node/cli/client/content_stream.h"
#include "node/cli/files/expected_files.h"
#include "node/cli/files/file_install.h"
#include "node/cli/files/ignore_rules.h"

// For the stored path, these count as wildcards even in a name that exists, so that the node has no choice.
#define ARCHIVE_WILDCARDS "*?[\\"

enum { ARCHIVE_DEPTH_MAX = 64, ARCHIVE_ERROR_SIZE = 512 };

// A path is stored under its last component; if that is "." or "..", the folder's contents are stored. A
// match of a glob keeps its path, except for what precedes the last "/./" before its first wildcard (as with
// rsync --relative) or, in an absolute glob, the component with that wildcard. Links that are named are
// followed if safe_path.h allows; links that are found are stored, but with globs only inner ones. A
// component "**" stands for any number of folders that are neither hidden nor links.
struct archive_source {
    const char *const *paths; // relative to the working directory
    size_t path_count;
    bool is_globs;            // a pattern without matches is not an error
    bool marks_foreign_links; // an inner link that another user may have made gets mode 1 too
    bool may_omit;            // for files in use: leaves out the entries that cannot be opened or stored
    // NULL, or where the first pass notes the sizes of files. Later passes stop there, so that a log may
    // grow. The caller must then compare the passes to notice other changes.
    struct buffer *sizes;
    // NULL, or the file to which the consumer appends everything. A file that changes while it is read is
    // then compared with its entry, and left out unless it has only grown.
    const int *snapshot;
    // NULL, or lines of gitignore(5), relative both to the archive's top and to each folder that is named.
    const char *excludes;
    enum ignore_origin ignores; // the last one that applies
    bool refuses_keys;          // a private key of an operator or node is an error, unless `paths` names it
    bool undoes_umask;          // stores the modes that umask 022 would have given
    bool keeps_private; // the contents of "DIR/." and the matches of a glob lose the rights that their
                        // folders deny
    // Results
    bool has_withheld;                // by `keeps_private`
    bool needs_trees;                 // FEATURES_TREES
    bool has_excluded;                // by `excludes`; it is an error if they leave nothing
    size_t ignored_count;             // by IGNORE_GIT
    char ignored[ARCHIVE_ERROR_SIZE]; // the first paths of those
    char forced[ARCHIVE_ERROR_SIZE];  // a named folder that is itself ignored, or ""
    size_t omitted_count;             // after a success, `error` describes the first and names others
    uint64_t sparse_bytes;            // the lengths of all sparse files
    size_t entry_count;               // 0 if nothing has matched
    char error[ARCHIVE_ERROR_SIZE];   // "PATH: cause"; empty if the consumer has failed
};

bool archive_names_contents(const char *path); // true if only the contents of this folder are stored
bool archive_has_match(const char *pattern);   // false if a folder cannot be read; true if a link is refused
content_stream_producer archive_pack;          // the context is a struct archive_source

enum archive_policy {
    ARCHIVE_CREATE, // for a folder that is discarded after a failure: writes in place, and an existing file
                    // is an error
    // With these, each file appears atomically and durably, and an equal one is left alone (file_install.h).
    ARCHIVE_KEEP,    // an existing file is an error unless it is equal
    ARCHIVE_REPLACE, // an existing file passes on its permissions
};

// Existing folders are merged, links are never followed, and the umask applies. An entry that another user
// has planted (safe_path.h) is an error.
struct archive_target {
    // The caller sets these and zeroes the rest.
    int directory; // borrowed; in a dry run, -1 if it does not exist
    uid_t renamer; // see safe_path.h
    enum archive_policy policy;
    const char *rename; // NULL, or the name for the archive's top entry, which must be the only one
    // NULL for all. If set, the sender is not trusted: any other entry is an error, and links are made last,
    // only if they lead to a file that this archive has delivered or to a folder that it has created.
    const struct expected_files *expected;
    bool is_signed;                 // by an operator; allows any link, and sparse files of any length
    struct install_options options; // not for ARCHIVE_CREATE
    struct rename_batch *batch; // borrowed, and the caller commits it; with NULL, archive_finish() commits
    // Results
    size_t file_count, omitted_link_count;
    size_t part_count; // entries, and extents of sparse files; each can take a block beyond its bytes
    char omitted_links[ARCHIVE_ERROR_SIZE]; // their paths, as far as they fit
    bool has_outdated_link;                 // something else still has the name of one
    bool has_unexpected;                    // that is the error
    char error[ARCHIVE_ERROR_SIZE];         // "PATH: cause"
    struct archive_unpacker *unpacker;
};

enum { ARCHIVE_START_SIZE = 1 + 12 + UINT8_MAX }; // enough for the name of the first entry
// Returns true if the first entry of the archive that begins with `start` is called `name`.
bool archive_starts_with(struct bytes start, const char *name);

content_stream_consumer archive_unpack; // the context is a struct archive_target
// Releases the target; call it also after a failure. Returns true if a whole archive was unpacked, and
// otherwise sets `error`.
bool archive_finish(struct archive_target *target);

#endif
