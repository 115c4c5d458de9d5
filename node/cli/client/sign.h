// sign.h - signs records with the operator's key and submits them to the agent, which never holds that key.
//
// The key is --operator FILE, or else operator.key in the key directory. Each new stamp is later than all
// stamps that the agent has seen, and not earlier than this machine's clock. Nothing is signed if this clock
// and the agent's differ by more than a minute, because stamps decide which of two conflicting changes wins.
#ifndef NODE_CLI_CLIENT_SIGN_H
#define NODE_CLI_CLIENT_SIGN_H

#include "crdt/hlc_stamp.h"
#include "node/cli/client/sign_gate.h"

struct keystore_key;
struct secret;

struct signer {
    const struct trust *trust;       // borrowed
    const struct command_line *line; // borrowed; NULL after sign_open_with()
    const struct client *client;     // likewise
    struct envelope_signer key;      // wiped by sign_close
    struct stamp_clock stamps;
    uint64_t authority_number;
    uint64_t store_size_bytes; // the agent's --store-size; 0 after sign_open_with()
    const struct authority_log_operator *operator_;
    bool is_sealed;
    char default_user[NAME_SIZE]; // for jobs that name no user; may be empty
};

// Loads the operator key and checks it against the authority log. Returns a command_status and prints errors
// to stderr. With --dry-run, no passphrase is requested and the signer must not be used to sign.
int sign_open(const struct command_line *line, struct client *client, const struct trust *trust,
              struct signer *ret_signer) WARN_UNUSED;
// Creates a signer from `key` without contacting an agent. The signer's clock is not synchronized with the
// fleet's, so it must not sign records that carry a timestamp. Call sign_close() even after a failure.
int sign_open_with(const struct keystore_key *key, const struct trust *trust,
                   struct signer *ret_signer) WARN_UNUSED;
void sign_close(struct signer *signer);

// Checks that the operator has permission for the action, and otherwise prints which permission is missing. A
// NULL namespace or user is not checked.
int sign_check(const struct signer *signer, const char *action, const char *namespace_name,
               const char *user) WARN_UNUSED;

// Gives a job without a user the default one. Prints an error and returns COMMAND_USAGE if there is none.
int sign_fill_user(const struct signer *signer, struct definition *definition) WARN_UNUSED;
// Checks that the operator may define this job, and writes the key's limits into it: the key's labels join
// the job's selector, and a default priority is lowered to the key's highest. The selector may then point
// into `arena`.
int sign_fit_definition(const struct signer *signer, struct definition *definition,
                        struct arena *arena) WARN_UNUSED;

uint64_t sign_stamp(struct signer *signer);

// Each function stores in the record the number of the newest authority log entry, signs the record and
// appends the result to `out`. The caller sets the timestamp and the names.
struct record_id sign_pause(const struct signer *signer, struct pause *pause, struct buffer *out);
struct record_id sign_run_request(const struct signer *signer, struct run_request *request,
                                  struct buffer *out);
struct record_id sign_event(const struct signer *signer, struct event_record *event, struct buffer *out);
// Returns how many nodes one run request can name. In test builds, KATYDID_FEW_TARGETS lowers that to 2.
size_t sign_target_count_max(void);

// The same for a definition, which must first pass the gate (sign_gate.h) with the `origin` of its content.
// Returns a command_status. `out` must be empty, and `ret_id` may be NULL.
int sign_definition(const struct signer *signer, struct definition *definition,
                    const struct gate_origin *origin, struct buffer *out,
                    struct record_id *ret_id) WARN_UNUSED;

// Returns true if the user has signed a higher version than `present`, the agent's. A host could still submit
// that, so even an unchanged job must be signed. Signing raises the version of a job or secret accordingly.
bool sign_has_higher_version(const struct signer *signer, const struct definition *present);
// Returns the stamp of the user's last version in the incarnation of `job`, or 0.
uint64_t sign_last_own_stamp(const struct trust *trust, const struct definition *job);
// Returns true if the user has removed and added the job since `present`, and has not declared that lost.
bool sign_has_later_add(const struct signer *signer, const struct definition *present);

// These return a command_status too, because no definition, secret or deletion may follow a crafted
// incarnation (crdt/table_record.h).
int sign_secret(const struct signer *signer, struct secret *secret, struct buffer *out) WARN_UNUSED;
// Returns the deletion of the job whose present version is `version`, and remembers that version for
// `revert`.
struct removal sign_draft_job_removal(struct signer *signer, const struct trust_definition *version);
// Raises the deletion's incarnation above all that the user has signed for the name, which a host may have
// withheld.
int sign_removal(const struct signer *signer, struct removal *removal, struct buffer *out,
                 struct record_id *ret_id) WARN_UNUSED;

// Records that are signed together, which is faster. The type is opaque, so that no definition gets in
// without passing the gate.
struct sign_batch;
struct sign_batch *sign_batch_new(const struct signer *signer); // borrows `signer`
void sign_batch_free(struct sign_batch *batch);                 // accepts NULL
int sign_batch_add_definition(struct sign_batch *batch, struct definition *definition,
                              const struct gate_origin *origin) WARN_UNUSED;
int sign_batch_add_removal(struct sign_batch *batch, struct removal *removal) WARN_UNUSED;
// Signs the records; call it once. The caller frees the returned array, whose items point into `batch`.
struct bytes *sign_batch_finish(struct sign_batch *batch, size_t *ret_count);

// Submits the records to the agent and waits until they are durable. Prints one line to stderr for each
// rejected record, and remembers the others as seen, even without a reply.
int sign_put(struct client *client, const struct trust *trust, const struct bytes *records,
             size_t count) WARN_UNUSED;
// Prints the records to stdout as {"records":[BASE64,...]}, the request body of POST /v1/records.
// A later edit asks if the agent lacks them (gate_origin_of_base()).
void sign_print(const struct trust *trust, const struct bytes *records, size_t count);

#endif
