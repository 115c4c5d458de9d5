// seen_versions.h - rollback protection for the command line: the newest records that this user has seen.
//
// Every old record still has a valid signature, so a dishonest agent or ssh host could present one as
// current. The file `versions` in the key directory therefore holds a high-water mark for each name, in 40
// bytes. Jobs and secrets are compared by stamp, not by version number: the user's next change then always
// reaches the mark, even if the record that set it was lost or became void.
#ifndef NODE_CLI_CLIENT_SEEN_VERSIONS_H
#define NODE_CLI_CLIENT_SEEN_VERSIONS_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

enum seen_kind { // the numbers are part of the file's format
    SEEN_DEFINITION = 1,
    SEEN_DELETION = 2,   // of a job
    SEEN_MANUAL_RUN = 3, // other than a retry
    SEEN_SECRET = 4,     // a value or its deletion
    SEEN_NODE = 5,       // by node and signer; the mark is the serial number of a node record
    SEEN_REVOCATION = 6, // by key id; the mark is 1
    // By node name, the mark counts the name's holders. By node id and name, it is the count when that node
    // last became the holder.
    SEEN_HOLDER = 7,
    SEEN_EXPULSION = 8, // by node and signer; the mark is 1
    SEEN_SUCCESSOR = 9, // by the id of an authority entry; counts its children that the user has signed
    SEEN_FETCH = 10,    // by job and a folder that `fetch` has created for it; the mark is 1
    // By name, the highest incarnation that the user has signed, even if no agent has confirmed the record
    SEEN_OWN_JOB = 11,
    SEEN_OWN_SECRET = 12,
    SEEN_PINNED_RUN = 13, // a manual run that names its nodes, other than a retry
    SEEN_OWN_ENTRY = 14,  // by an authority entry that the user has signed; the mark is 1
    SEEN_WAIVED = 15,     // by the key of a SEEN_OWN_JOB or _SECRET, the mark that the user has declared lost
    // By such a key and an incarnation, the highest version and the latest stamp that the user has signed
    SEEN_OWN_VERSION = 16,
    SEEN_OWN_STAMP = 17,
    SEEN_PATTERN = 18, // by signer, job and a `collect` pattern that the user has chosen; the mark is 1
    // By job, the mark counts the user's changes to what an upload leaves out. By job and those rules, it is
    // the count when they last came into use.
    SEEN_EXCLUDES = 19,
    SEEN_EXPORT = 20, // see exported_jobs.h
    SEEN_NODE_FOLDER =
        21, // by a folder and the node whose subfolder a download has made there; the mark is 1
    SEEN_REMOVED =
        22, // by the record id of a version that was in effect when the user removed its job; the mark is 1
    // By job, incarnation and signer, the highest version; a zero signer stands for the user's own
    // edits. A signer chooses its stamps, so they alone do not show which version is later.
    SEEN_VERSION = 23,
    SEEN_ATTACHED = 24,      // by the hash of attached files that the user has signed; the mark is 1
    SEEN_PATHS = 25,         // like SEEN_EXCLUDES, for the paths of an upload
    SEEN_FOREIGN_PATHS = 26, // by job; odd from an export of others' paths or excludes until a confirmation
    SEEN_SHOWN = 27,         // see shown_versions.h
    SEEN_SHOWN_SECRET = 28,  // likewise
    SEEN_GRANT = 29,         // by key id; the mark is the number of the last grant that the user has signed
    SEEN_PRINTED = 30,       // by job, the stamp of a version or deletion that --print-records has printed
    SEEN_TERM = 31,          // by fleet; the mark is the number of the user's highest confirmed checkpoint
    SEEN_ROTATION = 32,      // the mark is the signing time of the user's last checkpoint, even a refused one
    SEEN_RECIPIENTS = 33,    // by secret, and by secret and set of nodes: the stamp of the user's last value
};

struct definition;
struct seen_versions;

// Loads the marks from the key directory. If that directory does not exist, nothing is remembered.
struct seen_versions *seen_open(const char *directory);
// Saves the raised marks, or prints why it cannot.
void seen_save(struct seen_versions *seen);
// The same, and frees `seen`. Accepts NULL.
void seen_close(struct seen_versions *seen);

// These return the key of a mark.
struct hash seen_key(enum seen_kind kind, const char *namespace_name, const char *name);
struct hash seen_key_of_id(enum seen_kind kind, const struct node_id *id);
struct hash seen_key_of_successor(const struct hash *entry);
struct hash seen_key_of_removed(const struct record_id *version);
struct hash seen_key_of_version(const struct definition *job, const struct node_id *signer);
struct hash seen_key_of_own_entry(struct bytes record);
struct hash seen_key_of_node(enum seen_kind kind, const struct node_id *node, const struct node_id *signer);

// Returns the mark as it was at seen_open(), or 0 if there is none.
uint64_t seen_get(const struct seen_versions *seen, struct hash key);
// Raises a mark. Ignores a stamp from the future, which no later change could reach.
void seen_raise(struct seen_versions *seen, struct hash key, uint64_t mark);
// The same for a mark that is no stamp, and at most INT64_MAX.
void seen_raise_number(struct seen_versions *seen, struct hash key, uint64_t mark);
// Raises the marks for a verified node record. `serial` is at most INT64_MAX.
void seen_add_node(struct seen_versions *seen, const struct node_id *node, const struct node_id *signer,
                   uint64_t serial, bool is_expelled);
// Raises the mark of a signed record that the caller has verified or made, if its kind has one.
void seen_add_record(struct seen_versions *seen, struct bytes record);

#endif
