// copy_key.h - the command line's key for one `cp` (proto/record/sealed_files.h).
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_FILES_COPY_KEY_H
#define NODE_CLI_FILES_COPY_KEY_H

#include "node/cli/client/session.h"
#include "proto/record/sealed_files.h"

struct copy_key {
    struct dh_secret secret;
    struct node_id signer; // of the job, as is `user`
    char user[NAME_SIZE];
};

// Derives the pair key with a node from its verified records, which must give it this name.
int copy_key_pair(const struct copy_key *key, struct session *session, const struct node_id *node,
                  const char *name, struct hash *ret_pair_key) WARN_UNUSED;
// Returns the content key for a copy to `recipients`, which are their ids and runner keys. It is the same
// each time, so that unchanged data is not sent again. It is random if the key folder cannot be written.
struct hash copy_key_for_content(const struct copy_key *key, const struct session *session,
                                 struct bytes recipients);
// Stores the key beside the operator's, for a later `fetch` of `job`, and deletes those of expired jobs.
int copy_key_save(const struct copy_key *key, const struct session *session, const char *job) WARN_UNUSED;
int copy_key_load(const struct session *session, const char *job, struct copy_key *ret_key) WARN_UNUSED;

#endif
