// destination.h - puts files where the user of `cp` or `fetch` wants them.
//
// Functions return a command_status and print errors to stderr.
#ifndef NODE_CLI_FILES_DESTINATION_H
#define NODE_CLI_FILES_DESTINATION_H

#include "node/cli/files/archive.h"
#include "node/cli/files/copy_key.h"

// The first argument of the step that `cp` runs on each node. Signed jobs contain it and the words after it.
#define DESTINATION_ARGUMENT "--copy-step"

struct destination {
    // A folder if it is one or ends with a slash, and then created if necessary. Otherwise the new name of
    // the only source.
    const char *path;
    // NULL, or the stored path of an only source that may have a wildcard, such as "[id].js". Unless that is
    // the first name that the node has sent, `path` is a folder.
    const char *literal;
    const char *subfolder;          // of the folder, or NULL; not trusted
    struct archive_target target;   // with the policy set
    struct expected_files expected; // a download writes nothing else
    const struct copy_key *key;     // NULL unless the files are sealed
    struct bytes preloaded;         // for the next download (content_stream.h)
    uint64_t file_count;            // so far
    bool has_unexpected;            // a download has failed for that reason
};

// Downloads the files that a run has collected. Neither their node nor the agent is trusted.
int destination_download(struct destination *destination, struct session *session,
                         const struct control_run *run) WARN_UNUSED;

// Runs "put DEST", which installs the attached files, or "find GLOB...", which fails unless each has a match.
int destination_main(int argc, char **argv);

#endif
