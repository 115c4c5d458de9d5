// sign.h - the person's pen: signs records here and hands the bytes to the agent, which signs nothing.
//
// The key is --operator FILE, else operator.key of the key directory. Stamps are above everything the
// agent has seen and at or after this machine's clock; when the two are more than a minute apart nothing
// is signed, because a stamp decides which of two changes wins.
#ifndef NODE_CLI_AGENT_SIGN_H
#define NODE_CLI_AGENT_SIGN_H

#include "crdt/stamp.h"
#include "node/cli/agent/trust.h"

struct keystore_key;

struct signer {
    const struct trust *trust;  // borrowed
    struct envelope_signer key; // wiped by sign_close
    struct stamp_clock stamps;
    uint64_t authority_number;
    const struct authority_log_operator *operator_;
    bool is_sealed;
};

// A command_status, said on stderr. With --dry-run no passphrase is asked for, and nothing may be signed.
int sign_open(const struct command_line *line, struct client *client, const struct trust *trust,
              struct signer *ret_signer) WARN_UNUSED;
// Without an agent, so for nothing that has a stamp. sign_close is needed either way.
int sign_open_with(const struct keystore_key *key, const struct trust *trust,
                   struct signer *ret_signer) WARN_UNUSED;
void sign_close(struct signer *signer);

// Whether this operator may do that at all; says what is missing. user NULL: none concerned.
int sign_check(const struct signer *signer, const char *action, const char *namespace_name,
               const char *user) WARN_UNUSED;

uint64_t sign_stamp(struct signer *signer);

// Each fills in the authority number, signs, and appends the envelope. Stamp and names are the caller's.
struct record_id sign_definition(const struct signer *signer, struct definition *definition,
                                 struct buffer *out);
struct record_id sign_pause(const struct signer *signer, struct pause *pause, struct buffer *out);
struct record_id sign_removal(const struct signer *signer, struct removal *removal, struct buffer *out);
struct record_id sign_order(const struct signer *signer, struct order *order, struct buffer *out);
struct record_id sign_event(const struct signer *signer, struct event_record *event, struct buffer *out);

// Many at once: each draft is a body whose authority number is the signer's.
void sign_all(const struct signer *signer, struct envelope_draft *drafts, size_t count);

// Hands the records over and waits until they are durable. Refusals are said on stderr, one line each.
int sign_put(struct client *client, const struct bytes *records, size_t count) WARN_UNUSED;
// Instead of that: {"records":[BASE64,...]} on stdout, as POST /v1/records takes them.
void sign_print(const struct bytes *records, size_t count);

#endif
