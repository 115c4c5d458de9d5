// audit_entry.h - the entries of the audit log, which `katydid history` shows, and their messages.
//
// An entry is a record that an operator has signed. A secret's value and the input of one-off work must not
// outlive their use, so the entries of those records are redacted. The signer signs that form too, in a
// trailer of the body, which other readers skip as an unknown field:
//
//   record:  body          | tag | salt             | signature of the entry
//   entry:   redacted body | tag | hash(salt, body) | signature of the entry
//
// The salt goes with the record, so the hash confirms no guess. A record without a trailer, as 1.1.0 signs
// them, is salted with its own signature, and its entry is unsigned. Entries that 1.1.0 made have no trailer.
#ifndef NODE_LEDGER_AUDIT_ENTRY_H
#define NODE_LEDGER_AUDIT_ENTRY_H

#include "crdt/authority_log.h"
#include "proto/base/name_validation.h"
#include "proto/record/signed_envelope.h"

#define AUDIT_META "audit" // while this metadata key is set, the store keeps the log
// The metadata key of the Unix time in ms, in decimal, up to which an erasure or a restore has left a gap
#define AUDIT_GAP_META       "audit-erased"
#define AUDIT_KEEP_MS        (366LL * 24 * 3600 * 1000)
#define AUDIT_KEEP_EVENTS_MS (31LL * 24 * 3600 * 1000)

struct audit_key { // names an entry, and sorts by time: stamp, big endian | hash
    uint8_t b[8 + 16];
};

// A gap names the class of the entries that are missing.
enum audit_class {
    AUDIT_CHANGES,
    AUDIT_COMMANDS,
    AUDIT_RUNS,
    // The next two are redacted.
    AUDIT_REDACTED,    // this node has verified the whole record
    AUDIT_SECOND_HAND, // from a backup or another peer, which may have invented an unsigned one
    AUDIT_EVENTS,      // a script may emit thousands a day, so these have their own share, and expire sooner
    AUDIT_CLASS_COUNT
};
// The class of a gap that a full disk has left. No entry has it, so other peers still offer the missing ones.
enum { AUDIT_UNSTORED = AUDIT_CLASS_COUNT };
// A version stays for AUDIT_KEEP_MS after the next version or the removal of its subject.
enum audit_role { AUDIT_NOTE, AUDIT_REMOVAL, AUDIT_VERSION };

// As a key's share fills up, work is refused first, then what stops work, and a revocation never.
enum audit_urgency { AUDIT_WORK, AUDIT_STOP, AUDIT_REVOCATION };

struct audit_entry {
    struct envelope envelope;
    struct audit_key key;
    uint64_t stamp;
    char subject[NAME_JOB_SIZE]; // a job without a transient suffix, a node, or "" for the rest
    enum audit_class class;
    enum audit_role role;
    enum audit_urgency urgency;
    char name[NAME_SIZE]; // of the job, with its transient suffix and without its namespace
    // An event, or the cancellation with which each `exec` ends. Only ingest/audit_gate.h logs some of these.
    bool is_routine;
    struct hash private_hash;  // from the trailer, or zero
    struct audit_key bare_key; // without the trailer, as 1.1.0 knows the entry; only if it is redacted
};

// Returns false if the record does not belong in the log. Verifies no signature. The result points into
// `record`, or into the empty buffer `scratch` if it is redacted. A record so full that its entry would not
// fit stays whole.
bool audit_entry_read(struct bytes record, struct buffer *scratch, struct audit_entry *ret) WARN_UNUSED;
// Reads the envelope, stamp and key of an entry that audit_entry_read() refuses. Another version may have
// accepted and run it, because decoders skip the fields that they do not know.
bool audit_entry_read_opaque(struct bytes record, struct audit_entry *ret) WARN_UNUSED;
// Turns the redacted entry that audit_entry_read() has left in `scratch` into one of AUDIT_SECOND_HAND.
void audit_entry_mark_second_hand(struct audit_entry *entry, struct buffer *scratch);
bool audit_entry_is_redacted(const struct audit_entry *entry);
// Appends the trailer to a `body` that is about to be signed, if it has a private part. `salt` is random.
void audit_entry_add_trailer(const struct envelope_signer *signer, enum envelope_kind kind,
                             const struct hash *salt, struct buffer *body);
// Returns true if `key` has signed the entry. Then sets `*ret_id`, unless that is NULL or the entry is
// redacted.
bool audit_entry_is_signed(const struct audit_entry *entry, const struct fleet_id *fleet,
                           const struct public_key *key, struct record_id *ret_id);
// Returns true if the signer is known and, unless the entry is redacted, has signed it.
bool audit_entry_verify(const struct audit_entry *entry, const struct authority_log *log) WARN_UNUSED;
// Returns true if all peers can read entries of AUDIT_EVENTS. One of 1.1 would fetch them again and again.
// Ranked root keys keep such peers out too, and their thief cannot unset them.
bool audit_has_event_entries(const struct authority_log *log);
struct audit_key audit_key_at(uint64_t stamp); // the lowest with this stamp
uint64_t audit_key_stamp(const struct audit_key *key);

// The keys in (after, until]. In MESSAGE_AUDIT_WANT, `items` are count u8 | the sender's gaps | its keys,
// sorted. In MESSAGE_AUDIT they are the other entries as size u32 | record, and `until` may be lower than was
// asked for.
struct audit_range {
    struct audit_key after, until;
    struct bytes items;
    struct bytes arrivals; // of MESSAGE_AUDIT: the Unix time in ms of each entry, as u64; empty from 1.1.0
};

bool audit_range_decode(struct bytes body, struct audit_range *ret) WARN_UNUSED;
void audit_range_encode(const struct audit_range *range, struct buffer *out);

// Entries of a class that were dropped for lack of space. With a zero `signer`: a repair or an undone upgrade
// may have lost any entry up to `last`.
struct audit_gap {
    struct node_id signer;
    uint8_t class;
    struct audit_key last;
};

#endif
