// sign_gate.h - asks before the user signs content that was taken from a doubtful record.
//
// Many commands copy a record that the agent supplies into a new one. The user's signature would give that
// content a new life, so the record is doubted if its signer is no longer authorized, or if it may not be the
// one that the user means. The gate then shows the content and its author, and needs `--accept RECORD` or an
// answer at the terminal.
#ifndef NODE_CLI_CLIENT_SIGN_GATE_H
#define NODE_CLI_CLIENT_SIGN_GATE_H

#include "node/cli/client/trust_verification.h"

struct signer;

// Hex digits of an id that name a record. Its author can search for two records that share a prefix, which
// takes 2^(2n) tries for n digits, show one and then supply the other.
enum { GATE_DIGIT_COUNT_MIN = 32 };

struct gate_origin {                  // the verified record that the content was taken from
    char subject[NAME_JOB_SIZE + 48]; // for messages, like "version 3 of backup"
    const char *author;               // borrowed from the authority log
    struct node_id key;               // the author's; zero for GATE_TYPED
    struct record_id id;
    struct content_ref attached; // of a job; zero if the command reads those files anyway
    char job[NAME_JOB_SIZE];     // that can read them
    struct content_ref unseen;   // those files, if gate_judge_job() doubts them
    bool is_denied;              // the author's key is revoked, unknown, expired or narrowed
    bool is_outdated;            // the user has seen a later record (seen_versions.h)
    bool is_unproven;            // only the agent says that this is the record that the user asked for
    const char *claim;           // what only the agent says about content without a record, or NULL
    bool has_namesake;  // the user's words fit another record too; that is a doubt unless the user is the
                        // author
    bool is_restricted; // an export or edit may be taking the job out of its author's limits
    bool is_tainted;    // see gate_is_tainted(); such a version also counts as denied
    bool is_named;      // an argument of the command is the record's id, so doubts are only printed
};

// The origin of content that the user has typed, or supplied in a file.
#define GATE_TYPED (&(const struct gate_origin){.author = ""})

// Returns the origin for a record of `signer`. The caller adds the subject and further doubts.
struct gate_origin gate_origin_of(const struct trust *trust, const struct node_id *signer,
                                  const struct record_id *id, enum permission permission);
bool gate_is_edit(const struct definition *job); // false if the version can have copied no other
// Returns true if the version is an edit that was signed while a root key's thief had entries in force. It
// outlasts the rotation, with whatever the thief had changed before.
bool gate_is_tainted(const struct authority_log *log, const struct definition *job);
// Returns the origin for a definition that the agent presents as the current version of its job.
struct gate_origin gate_origin_of_job(const struct trust *trust, const struct trust_definition *version);
// The same for a version whose command an edit copies. That is also outdated if the user has printed a later
// one, which may or may not have been submitted.
struct gate_origin gate_origin_of_base(const struct trust *trust, const struct trust_definition *version);
void gate_remember_printed(const struct trust *trust, struct bytes record);

// Returns true if the user has typed this `collect` pattern for the job and its signer. Neither a signature
// nor a job file shows who chose it, because edits and exports copy patterns.
bool gate_knows_pattern(const struct trust *trust, const struct trust_definition *version,
                        const char *pattern);
// Remembers in the key directory that the user has chosen `pattern`, if it is one that `job` collects.
void gate_remember_pattern(const struct trust *trust, const struct node_id *signer,
                           const struct definition *job, const char *pattern);

// Adds the doubts that gate_pass_job() would: `definition` leaves the scope of the author, or keeps attached
// files of another key that the user has never signed. Those can be the command, and are too large to show.
// The files of a key without limits are trusted, unless `is_revoking` it.
void gate_judge_job(const struct signer *signer, struct gate_origin *origin,
                    const struct definition *definition, bool is_revoking);
// Remembers in the key directory that the user has signed the job's attached files.
void gate_remember_files(const struct trust *trust, const struct definition *job);

// Returns true if `origin` is by another key than the signer's, if that is loaded. The gate shows such
// content.
bool gate_is_adopted(const struct signer *signer, const struct gate_origin *origin);
// Returns true if signing content from `origin` needs a confirmation.
bool gate_has_doubt(const struct gate_origin *origin);
// Returns true if the command line confirms `origin`.
bool gate_is_accepted(const struct command_line *line, const struct gate_origin *origin);
// Prints the doubts about `origin` to stderr. Returns false if there are none.
bool gate_warn(const struct gate_origin *origin);
// Returns COMMAND_DONE if content from `origin` may be signed, or with --dry-run. Otherwise prints an error
// and returns COMMAND_FAILED. `content` is lines of text, which are escaped and shown if there is a doubt.
int gate_pass(const struct signer *signer, const struct gate_origin *origin,
              struct bytes content) WARN_UNUSED;
// Like gate_pass(), with the job that would be signed as the content. It also asks if the job leaves the
// scope of the author of `base`.
int gate_pass_job(const struct signer *signer, const struct gate_origin *base,
                  const struct definition *definition) WARN_UNUSED;

// Returns true if the user answers `question` with yes. Returns false unless stderr, where the subject of the
// question was shown, is a terminal.
bool gate_ask(const char *question);

#endif
