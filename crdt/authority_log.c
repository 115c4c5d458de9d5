#include "crdt/authority_log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/root_keys.h"
#include "proto/base/sorted_array.h"

// --- sorted arrays -----------------------------------------------------------

struct entry_place {
    uint64_t number;
    const struct hash *id;
};

static int compare_entries(const void *element, const void *key)
{
    const struct authority_log_entry *entry = *(struct authority_log_entry *const *)element;
    const struct entry_place *place = key;
    if (entry->number != place->number)
        return entry->number < place->number ? -1 : 1;
    return memcmp(&entry->id.hash, place->id, sizeof *place->id);
}

// Binary search for (number, id). Returns true if found; *ret_at is the entry's index or its insertion point.
static bool find_entry(const struct authority_log *log, uint64_t number, const struct hash *id,
                       size_t *ret_at)
{
    const struct entry_place place = {number, id};
    return sorted_find(SORTED(log->entries, log->entry_count, compare_entries), &place, ret_at);
}

static bool find_operator(const struct authority_log *log, const struct node_id *id, size_t *ret_at)
{
    return sorted_find(SORTED(log->operators, log->operator_count, sorted_by_node), id, ret_at);
}

bool authority_log_revocation_index(const struct authority_log *log, const struct node_id *id, size_t *ret_at)
{
    return sorted_find(SORTED(log->revocations, log->revocation_count, sorted_by_node), id, ret_at);
}

// Finds an entry by record id alone, which avoids decoding an unverified entry to get its number.
static const struct authority_log_entry *entry_find_id(const struct authority_log *log, const struct hash *id)
{
    for (size_t i = log->entry_count; i-- > 0;)
        if (hash_equal(&log->entries[i]->id.hash, id))
            return log->entries[i];
    return NULL;
}

// --- derived state -----------------------------------------------------------

static void key_add(struct authority_log *log, const struct public_key *key)
{
    const struct authority_log_key added = {node_id_of(key), *key};
    size_t at;
    if (!sorted_find(SORTED(log->keys, log->key_count, sorted_by_node), &added.id, &at))
        *SORTED_INSERT(log->keys, log->key_count, log->key_capacity, at) = added;
}

static void revocations_clear(struct authority_log *log)
{
    for (size_t i = 0; i < log->revocation_count; i++)
        free(log->revocations[i].kept.items);
    log->revocation_count = 0;
}

// Applies what an entry says whether or not it is on the active chain.
static void entry_index(struct authority_log *log, const struct authority_log_entry *entry)
{
    if (entry->entry.change == AUTHORITY_CHECKPOINT) {
        key_add(log, &entry->entry.checkpoint.keys.root);
        key_add(log, &entry->entry.checkpoint.keys.recovery);
    } else if (entry->entry.change == AUTHORITY_OPERATOR) {
        key_add(log, &entry->entry.operator_.key);
    } else if (!entry->is_void && authority_log_entry_revokes(entry)) {
        const struct node_id id = node_id_of(&entry->entry.revoke.key);
        size_t at;
        authority_log_apply_revocation(log, entry);
        if (find_operator(log, &id, &at))
            log->operators[at].is_revoked = true;
    }
}

static void operators_clear(struct authority_log *log)
{
    for (size_t i = 0; i < log->operator_count; i++) {
        for (size_t k = 0; k < log->operators[i].grant_count; k++)
            free(log->operators[i].grants[k].kept.items);
        free(log->operators[i].grants);
    }
    log->operator_count = 0;
}

static void operator_apply(struct authority_log *log, const struct authority_log_entry *entry)
{
    struct node_id id = node_id_of(&entry->entry.operator_.key);
    size_t index;
    if (!find_operator(log, &id, &index)) {
        struct authority_log_operator *added =
            SORTED_INSERT(log->operators, log->operator_count, log->operator_capacity, index);
        added->id = id;
        added->key = entry->entry.operator_.key;
        added->is_revoked = authority_log_find_revocation(log, &id) != NULL;
    }
    struct authority_log_operator *operator_ = &log->operators[index];
    operator_->name = entry->entry.operator_.name;
    operator_->grants = base_resize(operator_->grants, operator_->grant_count + 1, sizeof *operator_->grants);
    operator_->grants[operator_->grant_count++] = (struct authority_log_grant){
        .number = entry->number,
        .scope = entry->entry.operator_.scope,
        .not_after_ms = entry->entry.operator_.not_after_ms,
        .granted_ms = entry->entry.operator_.granted_ms,
    };
    authority_log_collect_kept(entry, &operator_->grants[operator_->grant_count - 1]);
}

// Returns true if the active chain should follow `a` instead of `b`, where both entries have the same parent
// (a fork). A host that has refused an entry can deliver it at any time, so its replacement must win.
static bool entry_beats(const struct authority_log_entry *a, const struct authority_log_entry *b)
{
    if (a->entry.superseded_count != b->entry.superseded_count)
        return a->entry.superseded_count > b->entry.superseded_count;
    bool a_revokes = authority_log_entry_revokes(a), b_revokes = authority_log_entry_revokes(b);
    if (a_revokes != b_revokes)
        return a_revokes;
    return memcmp(&a->id, &b->id, sizeof a->id) < 0;
}

static bool sets_min_version(const struct authority_log_entry *entry)
{
    return entry->entry.change == AUTHORITY_SETTING &&
           strcmp(entry->entry.setting.key, AUTHORITY_MIN_VERSION) == 0;
}

static void chain_add(struct authority_log *log, struct authority_log_entry *entry)
{
    *APPEND(log->chain, log->chain_count, log->chain_capacity) = entry;
    if (entry->entry.change == AUTHORITY_OPERATOR)
        operator_apply(log, entry);
    if (sets_min_version(entry))
        log->min_version = entry->entry.setting.value;
}

// Returns how many entries of the active chain have a lower number.
static size_t chain_count_below(const struct authority_log *log, uint64_t number)
{
    static const struct hash lowest;
    size_t count;
    (void)sorted_find(SORTED(log->chain, log->chain_count, compare_entries),
                      &(struct entry_place){number, &lowest}, &count);
    return count;
}

// Takes back the latest grant of an operator, which `entry` has made.
static void operator_undo(struct authority_log *log, const struct authority_log_entry *entry)
{
    const struct node_id id = node_id_of(&entry->entry.operator_.key);
    size_t index;
    const bool exists = find_operator(log, &id, &index);
    assert(exists);
    struct authority_log_operator *operator_ = &log->operators[index];
    free(operator_->grants[--operator_->grant_count].kept.items);
    if (operator_->grant_count) {
        const uint64_t number = operator_->grants[operator_->grant_count - 1].number;
        operator_->name = log->chain[chain_count_below(log, number)]->entry.operator_.name;
    } else {
        free(operator_->grants);
        SORTED_REMOVE(log->operators, log->operator_count, index);
    }
}

// Takes back all but the first `count` entries of the active chain.
static void chain_truncate(struct authority_log *log, size_t count)
{
    while (log->chain_count > count) {
        const struct authority_log_entry *last = log->chain[--log->chain_count];
        if (last->entry.change == AUTHORITY_OPERATOR)
            operator_undo(log, last);
        if (sets_min_version(last))
            log->min_version = NULL;
    }
    for (size_t i = count; !log->min_version && i-- > 0;)
        if (sets_min_version(log->chain[i]))
            log->min_version = log->chain[i]->entry.setting.value;
}

// Puts a new entry on the active chain if its parent is there and it beats that parent's present child. It
// has no descendants yet, and a branch that has lost never wins again. So each entry is taken back at most
// once.
static void chain_offer(struct authority_log *log, struct authority_log_entry *entry)
{
    const size_t at = chain_count_below(log, entry->number);
    if (entry->previous != (at ? log->chain[at - 1] : NULL))
        return;
    if (at < log->chain_count && !entry_beats(entry, log->chain[at]))
        return;
    if (at < log->chain_count)
        chain_truncate(log, at);
    chain_add(log, entry);
}

// --- adding ------------------------------------------------------------------

// Links a decoded entry to its parent. Returns 0 or an AUTHORITY_LOG_* error.
static int entry_link(const struct authority_log *log, struct authority_log_entry *entry,
                      uint64_t *ret_needed)
{
    if (entry->number == 1)
        return hash_equal(&entry->entry.previous, &log->fleet.hash) ? 0 : AUTHORITY_LOG_MALFORMED;
    entry->previous = entry_find_id(log, &entry->entry.previous);
    if (!entry->previous) {
        *ret_needed = MIN_OF(authority_log_get_head(log).number + 1, entry->number - 1);
        return AUTHORITY_LOG_GAP;
    }
    const bool follows = entry->entry.change == AUTHORITY_CHECKPOINT
                             ? entry->number > entry->previous->number
                             : entry->number == entry->previous->number + 1;
    return follows ? 0 : AUTHORITY_LOG_MALFORMED;
}

// Decodes a verified entry, links it to its parent and checks its signer.
static int entry_read(struct authority_log *log, struct authority_log_entry *entry, bool is_restored,
                      uint64_t *ret_needed)
{
    struct bytes body = {entry->envelope.data + ENVELOPE_HEADER_SIZE,
                         entry->envelope.size - ENVELOPE_HEADER_SIZE};
    if (authority_entry_decode(body, &entry->arena, &entry->entry) != 0)
        return AUTHORITY_LOG_MALFORMED;
    entry->number = entry->entry.number;
    // Between unranked keys the first revocation stands, whatever parent the revoked key names afterwards.
    const struct node_id signer = node_id_of(&entry->signer);
    if (!root_keys_in_force(log) && authority_log_find_revocation(log, &signer))
        return AUTHORITY_LOG_VOID;
    const int outcome = entry_link(log, entry, ret_needed);
    if (outcome == AUTHORITY_LOG_GAP)
        root_keys_note_gap(log, entry);
    if (outcome)
        return outcome;
    authority_log_index_kept(entry);
    return root_keys_admit(log, entry, is_restored);
}

static bool has_sibling(const struct authority_log *log, const struct authority_log_entry *entry)
{
    for (size_t i = authority_log_index_of(log, entry->number); i < log->entry_count; i++) {
        const struct authority_log_entry *other = log->entries[i];
        if (other->number != entry->number)
            break;
        if (other != entry && other->previous == entry->previous)
            return true;
    }
    return false;
}

void authority_log_entry_free(struct authority_log_entry *entry)
{
    buffer_deinit(&entry->envelope);
    arena_deinit(&entry->arena);
    free(entry);
}

static void checkpoint_apply(struct authority_log *log, struct authority_log_entry *checkpoint)
{
    root_keys_apply(log, checkpoint);
    revocations_clear(log);
    operators_clear(log);
    log->chain_count = 0;
    log->min_version = NULL;
    for (size_t i = 0; i < log->entry_count; i++) {
        entry_index(log, log->entries[i]);
        if (!log->entries[i]->is_void) // only its ancestors are left
            chain_add(log, log->entries[i]);
    }
}

// Updates the active chain, the operators and the revocations after an entry was added.
static int entry_apply(struct authority_log *log, struct authority_log_entry *entry)
{
    log->generation++;
    entry_index(log, entry);
    if (entry->is_void)
        return 0;
    const bool is_fork = entry->checkpoint != entry && has_sibling(log, entry);
    log->has_fork |= is_fork;
    if (entry->checkpoint == entry)
        checkpoint_apply(log, entry);
    else
        chain_offer(log, entry);
    return is_fork ? AUTHORITY_LOG_FORK : 0;
}

static int add(struct authority_log *log, struct bytes input, bool is_restored, uint64_t *ret_needed)
{
    struct envelope envelope;
    if (envelope_parse(input, &envelope) != 0 || envelope.kind != ENVELOPE_AUTHORITY)
        return AUTHORITY_LOG_MALFORMED;
    if (envelope.body.size > LIMIT_AUTHORITY_SIZE_MAX)
        return AUTHORITY_LOG_MALFORMED;
    const struct public_key *key = authority_log_find_key(log, &envelope.signer);
    if (!key)
        return AUTHORITY_LOG_NOT_ROOT;
    struct record_id id = envelope_id(&envelope, &log->fleet, key);
    const struct authority_log_entry *stored = entry_find_id(log, &id.hash);
    if (stored && bytes_equal(buffer_view(&stored->envelope), input))
        return AUTHORITY_LOG_KNOWN;
    if (envelope_verify(&envelope, &log->fleet, key, &id) != 0)
        return AUTHORITY_LOG_FORGED;
    if (stored)
        return AUTHORITY_LOG_KNOWN;

    struct authority_log_entry *entry = base_alloc(1, sizeof *entry);
    entry->id = id;
    entry->signer = *key;
    buffer_add(&entry->envelope, input.data, input.size);
    int outcome = entry_read(log, entry, is_restored, ret_needed);
    if (outcome) {
        log->has_rival |= root_keys_is_rival(log, entry);
        authority_log_entry_free(entry);
        return outcome;
    }
    size_t index;
    (void)find_entry(log, entry->number, &id.hash, &index);
    *SORTED_INSERT(log->entries, log->entry_count, log->entry_capacity, index) = entry;
    return entry_apply(log, entry);
}

int authority_log_add(struct authority_log *log, struct bytes envelope, uint64_t *ret_needed)
{
    return add(log, envelope, false, ret_needed);
}

int authority_log_restore(struct authority_log *log, struct bytes envelope)
{
    return add(log, envelope, true, &(uint64_t){0});
}

int authority_log_replay(struct authority_log *log, struct bytes envelope)
{
    const int outcome = authority_log_restore(log, envelope);
    // A gap or a full term can follow from a void entry that only one of the two logs has kept.
    return outcome == AUTHORITY_LOG_FULL || outcome <= AUTHORITY_LOG_VOID ||
                   (outcome == AUTHORITY_LOG_GAP && log->checkpoint)
               ? 0
               : outcome;
}

// --- init and deinit ---------------------------------------------------------

// Verifies the genesis record. Its body is decoded before the signature check, because the signing key (the
// first root key) is in the body.
static int genesis_check(struct authority_log *log, const struct fleet_id *pinned)
{
    static const struct fleet_id none;
    struct envelope envelope;
    struct record_id id;
    if (envelope_parse(buffer_view(&log->genesis_envelope), &envelope) != 0 ||
        envelope.kind != ENVELOPE_GENESIS)
        return AUTHORITY_LOG_MALFORMED;
    if (envelope.body.size > LIMIT_AUTHORITY_SIZE_MAX)
        return AUTHORITY_LOG_MALFORMED;
    if (genesis_decode(envelope.body, &log->arena, &log->genesis) != 0 || !log->genesis.root_key_count)
        return AUTHORITY_LOG_MALFORMED;
    if (envelope_verify(&envelope, &none, &log->genesis.root_keys[0], &id) != 0)
        return AUTHORITY_LOG_FORGED;
    if (!hash_equal(&id.hash, &pinned->hash))
        return AUTHORITY_LOG_WRONG_FLEET;
    log->fleet.hash = id.hash;
    for (size_t i = 0; i < log->genesis.root_key_count; i++)
        key_add(log, &log->genesis.root_keys[i]);
    if (log->genesis.is_ranked)
        log->founding_keys = (struct root_keys){log->genesis.root_keys[0], log->genesis.root_keys[1]};
    return 0;
}

int authority_log_init(struct authority_log *log, struct bytes genesis, const struct fleet_id *pinned)
{
    *log = (struct authority_log){0};
    if (genesis.size > LIMIT_RECORD_SIZE_MAX)
        return AUTHORITY_LOG_MALFORMED;
    buffer_add(&log->genesis_envelope, genesis.data, genesis.size);
    int outcome = genesis_check(log, pinned);
    if (outcome)
        authority_log_deinit(log);
    return outcome;
}

void authority_log_deinit(struct authority_log *log)
{
    operators_clear(log);
    for (size_t i = 0; i < log->entry_count; i++)
        authority_log_entry_free(log->entries[i]);
    free(log->entries);
    free(log->chain);
    free(log->operators);
    free(log->keys);
    free(log->vouched);
    revocations_clear(log);
    free(log->revocations);
    buffer_deinit(&log->genesis_envelope);
    arena_deinit(&log->arena);
    *log = (struct authority_log){0};
}

// --- queries -----------------------------------------------------------------

struct authority_log_head authority_log_get_head(const struct authority_log *log)
{
    if (!log->chain_count)
        return (struct authority_log_head){0, {log->fleet.hash}};
    const struct authority_log_entry *last = log->chain[log->chain_count - 1];
    return (struct authority_log_head){last->number, last->id};
}

struct hash authority_log_summary(const struct authority_log *log)
{
    struct authority_log_head head = authority_log_get_head(log);
    if (!log->has_fork)
        return head.id.hash;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-fork-1");
    for (size_t i = 0; i < log->entry_count; i++)
        if (!log->entries[i]->is_void)
            hasher_add(&hasher, log->entries[i]->id.hash.b, sizeof log->entries[i]->id.hash.b);
    return hasher_finish(&hasher);
}

bool authority_log_has(const struct authority_log *log, uint64_t number, const struct hash *id)
{
    size_t index;
    return number == 0 ? hash_equal(id, &log->fleet.hash) : find_entry(log, number, id, &index);
}

bool authority_log_extends(const struct authority_log *log, const struct authority_log_head *entry)
{
    const struct entry_place place = {entry->number, &entry->id.hash};
    return !entry->number || sorted_lookup(SORTED(log->chain, log->chain_count, compare_entries), &place);
}

bool authority_log_is_active(const struct authority_log *log, const struct authority_log_entry *entry)
{
    return authority_log_extends(log, &(struct authority_log_head){entry->number, entry->id});
}

struct authority_log_head authority_log_get_grant(const struct authority_log *log, const struct node_id *id)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, id);
    if (!operator_)
        return (struct authority_log_head){0};
    const uint64_t number = operator_->grants[operator_->grant_count - 1].number;
    for (size_t i = authority_log_index_of(log, number);
         i < log->entry_count && log->entries[i]->number == number; i++)
        if (authority_log_is_active(log, log->entries[i]))
            return (struct authority_log_head){number, log->entries[i]->id};
    return (struct authority_log_head){0};
}

size_t authority_log_index_of(const struct authority_log *log, uint64_t number)
{
    static const struct hash lowest;
    size_t index;
    (void)find_entry(log, number, &lowest, &index);
    return index;
}

const struct authority_log_operator *authority_log_find_operator(const struct authority_log *log,
                                                                 const struct node_id *id)
{
    size_t index;
    return find_operator(log, id, &index) ? &log->operators[index] : NULL;
}

const struct authority_log_grant *authority_log_find_grant(const struct authority_log_operator *operator_,
                                                           uint64_t number)
{
    const struct authority_log_grant *found = NULL;
    for (size_t i = 0; i < operator_->grant_count && operator_->grants[i].number <= number; i++)
        found = &operator_->grants[i];
    return found;
}

const struct public_key *authority_log_find_key(const struct authority_log *log, const struct node_id *id)
{
    size_t at;
    return sorted_find(SORTED(log->keys, log->key_count, sorted_by_node), id, &at) ? &log->keys[at].key
                                                                                   : NULL;
}

bool authority_log_has_voided(const struct authority_log *log, const struct node_id *id)
{
    return log->checkpoint && !node_id_is_zero(id) && !authority_log_find_operator(log, id);
}

const struct authority_log_revocation *authority_log_find_revocation(const struct authority_log *log,
                                                                     const struct node_id *id)
{
    size_t index;
    return authority_log_revocation_index(log, id, &index) ? &log->revocations[index] : NULL;
}

const char *authority_log_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [0] = "added",
        [AUTHORITY_LOG_KNOWN] = "already known",
        [AUTHORITY_LOG_FORK] =
            "added, but the log has forked: the root key signed two entries with the same parent",
        [AUTHORITY_LOG_VOID] = "void: the root key that signed it was revoked or replaced",
        [AUTHORITY_LOG_GAP] = "earlier entries are missing",
        [AUTHORITY_LOG_NOT_ROOT] = "not signed by a valid root key",
        [AUTHORITY_LOG_FORGED] = "invalid signature",
        [AUTHORITY_LOG_FULL] = "the authority log is full; `katydid key rotate root` makes room",
        [AUTHORITY_LOG_WRONG_FLEET] = "belongs to another fleet",
    };
    return TEXT_AT(TEXTS, outcome, "not a well-formed authority entry");
}
