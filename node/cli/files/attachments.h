// attachments.h - gets attached files into the fleet, for every command that signs jobs.
//
// The steps are: hash, upload, put the definitions, replicate. So no job is accepted before this node has its
// files, and none is acknowledged before its replicas have them. Functions return a command_status and print
// errors to stderr.
#ifndef NODE_CLI_FILES_ATTACHMENTS_H
#define NODE_CLI_FILES_ATTACHMENTS_H

#include "node/cli/client/content_stream.h"
#include "node/cli/client/session.h"
#include "node/cli/jobfile/job_schema_parser.h"

struct attachments { // what one command has uploaded; starts zeroed
    struct attachment {
        char job[NAME_JOB_SIZE];
        struct content_ref ref;
    } * items;
    size_t count, capacity;
    struct client background;
};

void attachments_deinit(struct attachments *attachments);

// Sets `files.attached` from the paths, if those are to be read, and the job's manifest in `arena`.
int attachments_hash(struct job_schema_job *job, struct arena *arena) WARN_UNUSED;
// Fails if the job names new paths or excludes, but keeps the content of its present version `base`, which
// may be NULL.
int attachments_check_kept(const struct job_schema_job *job, const struct definition *base) WARN_UNUSED;

struct attachments_origin {
    const char *prefix; // the job's attach_prefix
    struct content_seal seal;
    bool has_draft;             // see attachments_draft()
    struct bytes content;       // if not empty, this is attached instead of an archive
    struct content_ref present; // what the job's present version has attached
    // Without a prefix: another job that has the files, or NULL, and whether another key has signed that
    const char *job;
    bool is_foreign;
};

// Like attachments_hash(), with the prefix and seal of `origin`.
int attachments_hash_from(struct definition_files *files, struct attachments_origin origin) WARN_UNUSED;
// The same, and sends the files in that one pass. Pass `origin` on to attachments_upload().
int attachments_draft(struct session *session, struct definition_files *files,
                      struct attachments_origin *origin) WARN_UNUSED;
// Stores the definition's files, if any, on this node. Unchanged paths are stored too, which replaces lost
// copies.
int attachments_upload(struct attachments *attachments, struct session *session,
                       const struct definition *definition, struct attachments_origin origin) WARN_UNUSED;
// Waits for the online replicas. Returns COMMAND_PARTIAL if one has failed.
int attachments_replicate(struct attachments *attachments, struct client *client) WARN_UNUSED;
// Replicates the first job's files without waiting, until attachments_deinit(). Call it every few seconds.
void attachments_replicate_in_background(struct attachments *attachments, const struct client *client);

#endif
