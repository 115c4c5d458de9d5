// destination.h - puts files where the user of `cp` or `fetch` wants them.
//
// Functions return a command_status and print errors to stderr.
#ifndef NODE_CLI_FILES_DESTINATION_H
#define NODE_CLI_FILES_DESTINATION_H

#include <limits.h>

#include "node/cli/files/archive.h"
#include "node/cli/files/copy_key.h"

struct destination {
    // A folder if it is one or ends with a slash, and then created if necessary. Otherwise the new name of
    // the only source.
    const char *path;
    // NULL, or the stored path of an only source that may have a wildcard, such as "[id].js". Unless that is
    // the first name that the node has sent, `path` is a folder.
    const char *literal;
    bool is_private;                // `path` is one name; see safe_path.begins_private
    const char *subfolder;          // of the folder, or NULL; not trusted
    struct archive_target target;   // with the policy and options set
    struct rename_batch batch;      // shared by all downloads; the caller may set its first fields
    struct expected_files expected; // a download writes nothing else
    const struct copy_key *key;     // NULL unless the files are sealed
    struct bytes preloaded;         // for the next download (content_stream.h)
    uint64_t file_count;            // so far
    char created[PATH_MAX]; // the real path of the folder `path` if a download has made it, otherwise ""
    bool has_unexpected;    // a download has failed for that reason
};

// Returns the key of a mark (seen_versions.h) for `name` in a folder. A later folder at that path has
// another.
struct hash destination_mark_key(enum seen_kind kind, const char *real_path, const char *name);

// Downloads the files that a run has collected. Neither their node nor the agent is trusted.
int destination_download(struct destination *destination, struct session *session,
                         const struct control_run *run) WARN_UNUSED;

// Writes the archive that `stream` names or, if that is NULL, the contents of `folder`.
int destination_install(struct destination *destination, const struct content_stream *stream,
                        const char *folder) WARN_UNUSED;
// Puts the complete files in place. Call it after the functions above, even if they have failed. Zeroes
// `batch`.
int destination_commit(struct destination *destination) WARN_UNUSED;

#endif
