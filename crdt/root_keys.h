// root_keys.h - ranks the root keys, and decides which entries of the authority log are void.
//
// The root key signs the daily entries. The recovery key may sign those too, and it alone signs checkpoints.
// A checkpoint names both keys anew, and its parent is the last entry that it accepts. Every entry that is
// neither an ancestor nor a descendant of the highest checkpoint is void, whenever it arrives. Of two with
// the same number, the one that was signed later is higher.
//
// Each checkpoint opens a term: its number is a multiple of LIMIT_AUTHORITY_TERM_SPAN. So the head's number
// grows even when a longer branch becomes void, and a thief who fills one term does not fill the next.
//
// A fleet that was founded before 1.1.1 has two equal root keys, until one of them signs a checkpoint.
//
// The order of arrival matters only between keys of equal rank, which no rule can tell apart: a node that has
// seen a recovery key replaced, or an unranked key revoked, accepts no further checkpoint from that key.
// Sources: the ranked rotation keys of did:plc; Ongaro, "Consensus: Bridging Theory and Practice"
// (2014), 3.3.
#ifndef CRDT_ROOT_KEYS_H
#define CRDT_ROOT_KEYS_H

#include "crdt/authority_log.h"

// Returns the keys that are in force, or NULL if the root keys are not ranked.
const struct root_keys *root_keys_in_force(const struct authority_log *log);
// Returns true if `key` may extend the active chain.
bool root_keys_may_sign(const struct authority_log *log, const struct public_key *key);
// Returns the number of the next checkpoint.
uint64_t root_keys_next_term(const struct authority_log *log);
// Returns true if the entry is void, and no checkpoint of the active chain says that its signer knew of it.
bool root_keys_is_unreviewed(const struct authority_log *log, const struct authority_log_entry *entry);
// If an entry that is now void may have been in force when a record with this authority number was signed,
// returns the number of the checkpoint that has voided it, and otherwise 0. The checkpoint says
// that itself, because nodes need not have the void entries.
uint64_t root_keys_find_undoing(const struct authority_log *log, uint64_t number);
// Returns a void entry of the last term that has so many that further ones may have been dropped, or NULL.
const struct authority_log_entry *root_keys_find_gap(const struct authority_log *log);

// Calls `send` for the entries that are not void, parents first. Each checkpoint and its ancestors in the
// term before it also come ahead of that term, newest first, so that a node whose log a thief has filled
// knows which entries to admit. The newest 16 entries also precede all others: a node seldom lacks more, and
// a slow link may not last for a long log.
void root_keys_send_all(const struct authority_log *log, void (*send)(void *context, struct bytes entry),
                        void *context);

// --- for authority_log.c ---

// Judges a new entry that is linked to its parent, and sets its `checkpoint` and `is_void`. Returns 0 if the
// log is to store it, or AUTHORITY_LOG_NOT_ROOT, _VOID or _FULL.
int root_keys_admit(const struct authority_log *log, struct authority_log_entry *entry,
                    bool is_restored) WARN_UNUSED;
// Notes a verified entry whose parent is missing. If the recovery key vouches for the entry, it does for that
// parent.
void root_keys_note_gap(struct authority_log *log, const struct authority_log_entry *entry);
// Returns true if the refused entry is a checkpoint by a key that had the power to sign one, and has lost it
// here. The nodes that got this one first follow its signer.
bool root_keys_is_rival(const struct authority_log *log, const struct authority_log_entry *entry);
// Makes a stored checkpoint the one in force: marks the void entries, and frees those beyond the limit.
void root_keys_apply(struct authority_log *log, struct authority_log_entry *checkpoint);

#endif
