#include "crdt/root_keys.h"

#include <string.h>

#include "proto/base/sorted_array.h"

// Returns the keys that a checkpoint names or, for NULL, those of a ranked genesis record.
static const struct root_keys *keys_of(const struct authority_log *log,
                                       const struct authority_log_entry *checkpoint)
{
    if (checkpoint)
        return &checkpoint->entry.checkpoint.keys;
    return log->genesis.is_ranked ? &log->founding_keys : NULL;
}

const struct root_keys *root_keys_in_force(const struct authority_log *log)
{
    return keys_of(log, log->checkpoint);
}

static bool is_among(const struct authority_log *log, const struct root_keys *keys,
                     const struct public_key *key)
{
    if (keys)
        return public_key_equal(key, &keys->root) || public_key_equal(key, &keys->recovery);
    for (size_t i = 0; i < log->genesis.root_key_count; i++)
        if (public_key_equal(key, &log->genesis.root_keys[i]))
            return true;
    return false;
}

bool root_keys_may_sign(const struct authority_log *log, const struct public_key *key)
{
    const struct root_keys *keys = root_keys_in_force(log);
    const struct node_id id = node_id_of(key);
    return is_among(log, keys, key) && (keys || !authority_log_find_revocation(log, &id));
}

static uint64_t term_of(uint64_t number)
{
    return number - number % LIMIT_AUTHORITY_TERM_SPAN;
}

uint64_t root_keys_next_term(const struct authority_log *log)
{
    return term_of(authority_log_get_head(log).number) + LIMIT_AUTHORITY_TERM_SPAN;
}

// --- admitting an entry ---

static bool is_by_recovery_key(const struct authority_log *log, const struct authority_log_entry *entry)
{
    const struct root_keys *keys = root_keys_in_force(log);
    return keys && public_key_equal(&entry->signer, &keys->recovery);
}

static const struct authority_log_entry *checkpoint_before(const struct authority_log_entry *entry)
{
    return entry->previous ? entry->previous->checkpoint : NULL;
}

// A void entry from before the ranking is in effect for a moment when the log is replayed, and could then bar
// the key that has ranked. So it is stored only if that key has signed it.
static bool could_bar_ranking(const struct authority_log *log, const struct authority_log_entry *entry)
{
    if (!entry->is_void || keys_of(log, checkpoint_before(entry)))
        return false;
    const struct authority_log_entry *ranking = log->checkpoint;
    while (checkpoint_before(ranking))
        ranking = checkpoint_before(ranking);
    return !is_by_recovery_key(log, entry) || !public_key_equal(&entry->signer, &ranking->signer);
}

bool root_keys_is_rival(const struct authority_log *log, const struct authority_log_entry *entry)
{
    if (entry->entry.change != AUTHORITY_CHECKPOINT || root_keys_may_sign(log, &entry->signer))
        return false;
    for (const struct authority_log_entry *at = log->checkpoint; at; at = checkpoint_before(at))
        if (public_key_equal(&at->signer, &entry->signer))
            return true;
    return !log->genesis.is_ranked && is_among(log, NULL, &entry->signer);
}

// A host can withhold a checkpoint until the owner has signed another with the same number.
static bool loses_to(const struct authority_log_entry *entry, const struct authority_log_entry *rival)
{
    if (entry->number != rival->number)
        return entry->number < rival->number;
    if (entry->entry.checkpoint.at_ms != rival->entry.checkpoint.at_ms)
        return entry->entry.checkpoint.at_ms < rival->entry.checkpoint.at_ms;
    return memcmp(&entry->id, &rival->id, HASH_SIZE) < 0;
}

// `before` holds the keys as of the checkpoint's parent, or is NULL.
static int admit_checkpoint(const struct authority_log *log, const struct root_keys *before,
                            struct authority_log_entry *entry)
{
    const struct authority_log_entry *rival = log->checkpoint;
    if (before && !public_key_equal(&entry->signer, &before->recovery))
        return AUTHORITY_LOG_NOT_ROOT;
    if (root_keys_in_force(log) && !is_by_recovery_key(log, entry))
        return AUTHORITY_LOG_VOID;
    entry->checkpoint = entry;
    entry->is_void = rival && loses_to(entry, rival);
    // The log is replayed in ascending order, in which a loser that replaces its signer would bar the winner.
    const bool bars =
        entry->is_void && !public_key_equal(&entry->signer, &entry->entry.checkpoint.keys.recovery);
    return bars || could_bar_ranking(log, entry) ? AUTHORITY_LOG_VOID : 0;
}

enum term_share { SHARE_OF_VOID, SHARE_OF_REVOCATIONS, SHARE_OF_OTHERS };

static enum term_share share_of(const struct authority_log_entry *entry)
{
    if (entry->is_void)
        return SHARE_OF_VOID;
    return entry->entry.change == AUTHORITY_REVOKE ? SHARE_OF_REVOCATIONS : SHARE_OF_OTHERS;
}

// Counts the entries with the same term and share. The shares are separate, so that a log fits in any order.
static size_t count_alike(const struct authority_log *log, const struct authority_log_entry *entry)
{
    const size_t end = authority_log_index_of(log, term_of(entry->number) + LIMIT_AUTHORITY_TERM_SPAN);
    size_t count = 0;
    for (size_t i = authority_log_index_of(log, term_of(entry->number)); i < end; i++)
        count += share_of(log->entries[i]) == share_of(entry);
    return count;
}

static bool is_vouched(const struct authority_log *log, const struct authority_log_entry *entry)
{
    return is_by_recovery_key(log, entry) ||
           sorted_lookup(SORTED(log->vouched, log->vouched_count, sorted_by_hash), &entry->id.hash);
}

void root_keys_note_gap(struct authority_log *log, const struct authority_log_entry *entry)
{
    size_t at;
    if (is_vouched(log, entry) &&
        !sorted_find(SORTED(log->vouched, log->vouched_count, sorted_by_hash), &entry->entry.previous, &at))
        *SORTED_INSERT(log->vouched, log->vouched_count, log->vouched_capacity, at) = entry->entry.previous;
}

enum { RESTORED_SHARE_COUNT = 3 }; // the thief's, the owner's, and one for late void entries

int root_keys_admit(const struct authority_log *log, struct authority_log_entry *entry, bool is_restored)
{
    entry->checkpoint = checkpoint_before(entry);
    entry->is_void = entry->checkpoint != log->checkpoint;
    const struct root_keys *before = keys_of(log, entry->checkpoint);
    if (!is_among(log, before, &entry->signer))
        return AUTHORITY_LOG_NOT_ROOT;
    if (entry->entry.change == AUTHORITY_CHECKPOINT)
        return admit_checkpoint(log, before, entry);
    if (could_bar_ranking(log, entry))
        return AUTHORITY_LOG_VOID;
    if (is_vouched(log, entry))
        return 0;
    const size_t count = count_alike(log, entry) / (is_restored ? RESTORED_SHARE_COUNT : 1);
    if (entry->is_void)
        return count < LIMIT_AUTHORITY_VOID_COUNT_MAX ? 0 : AUTHORITY_LOG_VOID;
    const bool revokes = entry->entry.change == AUTHORITY_REVOKE;
    return count < (revokes ? LIMIT_AUTHORITY_REVOKE_COUNT_MAX : LIMIT_AUTHORITY_COUNT_MAX)
               ? 0
               : AUTHORITY_LOG_FULL;
}

// --- applying a checkpoint ---

// More than are admitted, so that late entries cannot displace a branch that a later checkpoint accepts again
enum { VOID_KEPT_COUNT = 4 * LIMIT_AUTHORITY_VOID_COUNT_MAX };

// Frees the void entries beyond the first VOID_KEPT_COUNT of each term, with their descendants.
static void drop_surplus(struct authority_log *log)
{
    size_t void_count = 0, kept_count = 0;
    for (size_t i = 0; i < log->entry_count; i++) {
        struct authority_log_entry *entry = log->entries[i];
        if (i && term_of(entry->number) != term_of(log->entries[i - 1]->number))
            void_count = 0;
        entry->is_surplus = (entry->previous && entry->previous->is_surplus) ||
                            (entry->is_void && ++void_count > VOID_KEPT_COUNT);
    }
    for (size_t i = 0; i < log->entry_count; i++) {
        if (log->entries[i]->is_surplus)
            authority_log_entry_free(log->entries[i]);
        else
            log->entries[kept_count++] = log->entries[i];
    }
    log->entry_count = kept_count;
}

void root_keys_apply(struct authority_log *log, struct authority_log_entry *checkpoint)
{
    const struct authority_log_entry *ancestor = checkpoint;
    bool has_changed = false;
    for (size_t i = log->entry_count; i-- > 0;) {
        struct authority_log_entry *entry = log->entries[i];
        has_changed |= entry->is_void != (entry != ancestor);
        entry->is_void = entry != ancestor;
        if (!entry->is_void)
            ancestor = entry->previous;
    }
    assert(!ancestor);
    log->checkpoint = checkpoint;
    log->has_fork = log->has_rival = false;
    log->vouched_count = 0;
    log->rewind_count += has_changed;
    drop_surplus(log);
}

static void send_from(const struct authority_log *log, size_t first,
                      void (*send)(void *context, struct bytes entry), void *context)
{
    for (size_t end = first; first < log->entry_count; first = end) {
        const struct authority_log_entry *last;
        do
            last = log->entries[end++];
        while (end < log->entry_count && (last->is_void || last != last->checkpoint));
        for (size_t i = end; last == last->checkpoint && i-- > first;)
            if (!log->entries[i]->is_void)
                send(context, buffer_view(&log->entries[i]->envelope));
        for (size_t i = first; i < end; i++)
            if (!log->entries[i]->is_void)
                send(context, buffer_view(&log->entries[i]->envelope));
    }
}

enum { NEWEST_COUNT = 16 };

void root_keys_send_all(const struct authority_log *log, void (*send)(void *context, struct bytes entry),
                        void *context)
{
    if (log->entry_count > NEWEST_COUNT)
        send_from(log, log->entry_count - NEWEST_COUNT, send, context);
    send_from(log, 0, send, context);
}

// --- void entries that nobody has reviewed ---

static bool is_listed(const struct authority_log *log, const struct authority_log_entry *entry)
{
    for (const struct authority_log_entry *at = log->checkpoint; at; at = checkpoint_before(at)) {
        const size_t count = at->entry.checkpoint.voided_count;
        if (count == LIMIT_AUTHORITY_VOIDED_COUNT_MAX && entry->number < at->number)
            return true;
        for (size_t i = 0; i < count; i++)
            if (memcmp(&at->entry.checkpoint.voided[i], &entry->id, sizeof(struct record_prefix)) == 0)
                return true;
    }
    return false;
}

bool root_keys_is_unreviewed(const struct authority_log *log, const struct authority_log_entry *entry)
{
    return entry->is_void && !is_listed(log, entry);
}

uint64_t root_keys_find_undoing(const struct authority_log *log, uint64_t number)
{
    for (const struct authority_log_entry *at = log->checkpoint; at && at->number > number;
         at = checkpoint_before(at))
        if (at->entry.checkpoint.undone_from && number >= at->entry.checkpoint.undone_from)
            return at->number;
    return 0;
}

const struct authority_log_entry *root_keys_find_gap(const struct authority_log *log)
{
    for (size_t i = log->entry_count; i-- > 0;)
        if (log->entries[i]->is_void && count_alike(log, log->entries[i]) >= LIMIT_AUTHORITY_VOID_COUNT_MAX)
            return log->entries[i];
    return NULL;
}
