// audit_entry.h - the entries of the audit log, which `katydid history` shows, and their messages.
//
// An entry is a record that an operator has signed. A secret's value and the input of one-off work must not
// outlive their use, so those records are redacted: they lose that part, and with it their signature.
#ifndef NODE_LEDGER_AUDIT_ENTRY_H
#define NODE_LEDGER_AUDIT_ENTRY_H

#include "crdt/authority_log.h"
#include "proto/base/name_validation.h"
#include "proto/record/signed_envelope.h"

#define AUDIT_META    "audit" // while this metadata key is set, the store keeps the log
#define AUDIT_KEEP_MS (366LL * 24 * 3600 * 1000)

struct audit_key { // names an entry, and sorts by time: stamp, big endian | hash
    uint8_t b[8 + 16];
};

// Each key has a share of the budget for each class, so that many runs push out no edit.
enum audit_class {
    AUDIT_CHANGES,
    AUDIT_COMMANDS,
    AUDIT_RUNS,
    // The last two have no signature.
    AUDIT_REDACTED,    // this node has verified the whole record
    AUDIT_SECOND_HAND, // a redacted entry from a backup or another peer, which may have invented it
    AUDIT_CLASS_COUNT
};
// A version stays for AUDIT_KEEP_MS after the next version or the removal of its subject.
enum audit_role { AUDIT_NOTE, AUDIT_REMOVAL, AUDIT_VERSION };

struct audit_entry {
    struct envelope envelope;
    struct audit_key key;
    uint64_t stamp;
    uint64_t authority_number;   // the last entry of the authority log that the signer knew
    char subject[NAME_JOB_SIZE]; // a job without a transient suffix, a node, or "" for the rest
    enum audit_class class;
    enum audit_role role;
};

// Returns false if the record does not belong in the log. Verifies no signature. The result points into
// `record`, or into the empty buffer `scratch` if it had to be redacted.
bool audit_entry_read(struct bytes record, struct buffer *scratch, struct audit_entry *ret) WARN_UNUSED;
// Turns the redacted entry that audit_entry_read() has left in `scratch` into one of AUDIT_SECOND_HAND.
void audit_entry_mark_second_hand(struct audit_entry *entry, struct buffer *scratch);
bool audit_entry_is_signed(const struct audit_entry *entry);
// Returns true if the signer is known and, unless the entry is redacted, has signed it.
bool audit_entry_verify(const struct audit_entry *entry, const struct authority_log *log) WARN_UNUSED;
struct audit_key audit_key_at(uint64_t stamp); // the lowest with this stamp
uint64_t audit_key_stamp(const struct audit_key *key);

// The keys in (after, until]. In MESSAGE_AUDIT_WANT, `items` are count u8 | the sender's gaps | its keys,
// sorted. In MESSAGE_AUDIT they are the other entries as size u32 | record, and `until` may be lower than was
// asked for.
struct audit_range {
    struct audit_key after, until;
    struct bytes items;
};

bool audit_range_decode(struct bytes body, struct audit_range *ret) WARN_UNUSED;
void audit_range_encode(const struct audit_range *range, struct buffer *out);

// Entries of a share that were dropped for lack of space. With a zero `signer`: a repair or an undone upgrade
// may have lost any entry up to `last`.
struct audit_gap {
    struct node_id signer;
    uint8_t class;
    struct audit_key last;
};

#endif
