#include "crdt/node_directory.h"

#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "proto/base/sorted_array.h"
#include "proto/record/admission_proof.h"

#include <stdlib.h>
#include <string.h>

enum {
    RECORDS_PER_NODE = 8,
    RESERVED_NODE_COUNT = 1024, // of LIMIT_MEMBER_COUNT_MAX, for keys without restrictions
    CEILING_BYTES = 128 * 1024 * 1024,
    REVOCATION_BYTES_MIN = 2048, // charged for that of a token; the revocation of its key must list them all
};

enum origin { FROM_PEER, FROM_CLIENT, FROM_DISK };

static int compare_peer(const struct tree_node *link, const void *id)
{
    return directory_node_compare(&CONTAINER_OF((uintptr_t)link, struct directory_node, in_peers)->by_id, id);
}

static int compare_named(const struct tree_node *link, const void *key)
{
    const struct directory_node *node = CONTAINER_OF((uintptr_t)link, struct directory_node, by_name),
                                *other = key;
    const int order = strcmp(node->name, other->name);
    return order ? order : directory_node_compare(&node->by_id, &other->id);
}

static void clear_nodes(struct directory *directory)
{
    while (directory->nodes.count)
        free(tree_pop_any(&directory->nodes));
    tree_init(&directory->names, compare_named);
    tree_init(&directory->peers, compare_peer);
    directory->last = NULL;
    invite_tokens_deinit(&directory->tokens);
    invite_tokens_init(&directory->tokens);
}

void directory_init(struct directory *directory)
{
    *directory = (struct directory){0};
    tree_init(&directory->nodes, directory_node_compare);
    clear_nodes(directory);
    tree_init(&directory->records, directory_record_compare);
    tree_init(&directory->inactive, directory_record_compare);
}

void directory_deinit(struct directory *directory)
{
    while (directory->records.count)
        directory_record_free(tree_pop_any(&directory->records));
    while (directory->inactive.count)
        directory_record_free(tree_pop_any(&directory->inactive));
    clear_nodes(directory);
    record_queue_deinit(&directory->dropped);
    share_deinit(&directory->shares);
    free(directory->listed);
    *directory = (struct directory){0};
}

// --- validation --------------------------------------------------------------

static int outcome_of(enum permission permission)
{
    switch (permission) {
    case PERMISSION_VOID:
        return DIRECTORY_VOID;
    case PERMISSION_UNKNOWN:
        return DIRECTORY_SIGNER_UNKNOWN;
    case PERMISSION_BEHIND:
        return DIRECTORY_LOG_BEHIND;
    case PERMISSION_OUT_OF_SCOPE:
        return DIRECTORY_OUT_OF_SCOPE;
    default:
        return 0;
    }
}

// Returns true if one of the signer's grants allows invites and names every label of `invite`. Any other
// label would attract jobs and secrets that are not the signer's.
static bool has_own_labels(const struct authority_log *log, const struct directory_record *invite)
{
    const struct labels *labels = &invite->body.invite.labels;
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, &invite->signer);
    for (size_t i = 0; operator_ && i < operator_->grant_count; i++)
        if (scope_may_invite(&operator_->grants[i].scope, labels))
            return true;
    return false;
}

// Checks that the operator may sign `invite`. `id` is the record that a revocation or a narrowing grant must
// list: the invite itself, or an admission that is based on it.
static int check_invite(const struct authority_log *log, const struct directory_record *invite,
                        const struct record_id *id)
{
    const struct permission_request request = {
        .record = &id->hash,
        .action = SCOPE_INVITE,
        .labels = &invite->body.invite.labels,
        .needs_unrestricted = invite->body.invite.is_final || !has_own_labels(log, invite),
        .authority_number = invite->body.invite.authority_number,
    };
    return outcome_of(permission_check(log, &invite->signer, &request));
}

static int check_node_record(const struct authority_log *log, const struct directory_record *record)
{
    const struct permission_request request = {
        .record = &record->id.hash,
        .action = SCOPE_INVITE,
        .needs_unrestricted = true,
        .authority_number = record->body.node.authority_number,
    };
    return outcome_of(permission_check(log, &record->signer, &request));
}

static int check_expiry(const struct authority_log *log, const struct directory_record *invite,
                        const struct directory_record *record)
{
    int64_t at_ms = record->body.admission.at_ms;
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, &invite->signer);
    const struct authority_log_grant *grant =
        operator_ ? authority_log_find_grant(operator_, invite->body.invite.authority_number) : NULL;
    if (!grant)
        return DIRECTORY_INVITE_UNKNOWN;
    if (at_ms > invite->body.invite.expires_ms || (grant->not_after_ms && at_ms > grant->not_after_ms))
        return DIRECTORY_TOO_LATE;
    return 0;
}

// Returns true if the invite's token has final revocations and none of them lists the admission `id`.
static bool is_token_closed(const struct directory *directory, const struct directory_record *invite,
                            const struct record_id *id)
{
    bool is_closed = false;
    for (const struct directory_record *record = directory->final_revocations; record;
         record = record->next) {
        if (!directory_record_has_token(record, &invite->body.invite))
            continue;
        if (directory_record_is_listed(record->body.invite.kept, id))
            return false;
        is_closed = true;
    }
    return is_closed;
}

static int check_admission(const struct directory *directory, const struct authority_log *log,
                           const struct directory_record *record)
{
    const struct admission *admission = &record->body.admission;
    const struct directory_record *invite = tree_find(&directory->records, &admission->invite);
    if (!invite || invite->kind != ENVELOPE_INVITE)
        return DIRECTORY_INVITE_UNKNOWN;
    if (!node_id_equal(&invite->body.invite.inviter, &record->signer))
        return DIRECTORY_NOT_INVITER;
    const struct directory_node *inviter = directory_find(directory, &record->signer);
    if (!inviter)
        return DIRECTORY_NODE_UNKNOWN;
    if (inviter->is_expelled && !directory_node_keeps(inviter, &record->id))
        return DIRECTORY_VOID;
    if (!directory_node_may_admit(inviter))
        return DIRECTORY_BY_WORKER;
    if (is_token_closed(directory, invite, &record->id))
        return DIRECTORY_TOKEN_REVOKED;
    if (admission->use >= invite->body.invite.uses)
        return DIRECTORY_NO_SUCH_USE;
    if (!directory_record_allows_name(&invite->body.invite, admission->name))
        return DIRECTORY_NAME_REFUSED;
    int outcome = check_expiry(log, invite, record);
    if (outcome)
        return outcome;
    if (permission_is_void(log, &record->signer, &record->id.hash))
        return DIRECTORY_VOID;
    return check_invite(log, invite, &record->id);
}

static int check_keys(const struct directory *directory, const struct directory_record *record)
{
    const struct directory_node *node = directory_find(directory, &record->signer);
    if (!node)
        return DIRECTORY_NODE_UNKNOWN;
    if (!tree_find(&directory->records, &record->body.keys.admission))
        return DIRECTORY_ADMISSION_UNKNOWN;
    if (!directory_node_find_record(node, &record->body.keys.admission))
        return DIRECTORY_WRONG_NODE;
    if (node->keys && directory_record_order(record, node->keys) < 0)
        return DIRECTORY_OUTDATED;
    return 0;
}

static int check_record(const struct directory *directory, const struct authority_log *log,
                        const struct directory_record *record)
{
    switch (record->kind) {
    case ENVELOPE_INVITE:
        return check_invite(log, record, &record->id);
    case ENVELOPE_ADMISSION:
        return check_admission(directory, log, record);
    case ENVELOPE_KEYS:
        return check_keys(directory, record);
    default:
        return check_node_record(log, record);
    }
}

// --- applying records --------------------------------------------------------

static struct directory_node *node_of(struct directory *directory, const struct directory_record *record)
{
    struct directory_node *node = tree_find(&directory->nodes, &record->subject);
    if (!node) {
        node = base_alloc(1, sizeof *node);
        node->id = record->subject;
        node->key =
            record->kind == ENVELOPE_ADMISSION ? record->body.admission.node_key : record->body.node.node_key;
        tree_add(&directory->nodes, &node->by_id, &node->id);
        node->next = tree_find_after(&directory->nodes, &node->id);
        struct directory_node **back = node->next ? &node->next->previous : &directory->last;
        node->previous = *back;
        *back = node;
        if (node->previous)
            node->previous->next = node;
    }
    return node;
}

// Discards the record that currently declares the node's public keys, if any, before a newer one is applied.
static void replace_keys(struct directory *directory, struct directory_node *node)
{
    struct directory_record *old = node->keys;
    if (!old)
        return;
    node->keys = NULL;
    tree_remove(&directory->records, &old->id);
    fingerprint_remove(&directory->live, &old->id.hash);
    record_queue_add(&directory->dropped, &old->id);
    directory_record_free(old);
}

static bool is_final_revocation(const struct directory_record *record)
{
    return record->kind == ENVELOPE_INVITE && record->body.invite.is_final;
}

// Returns the key that pays for a valid record. Only invites and admissions can be a restricted key's.
static struct share_owner owner_of(const struct directory *directory, const struct authority_log *log,
                                   const struct directory_record *record)
{
    if (record->kind == ENVELOPE_ADMISSION)
        record = tree_find(&directory->records, &record->body.admission.invite);
    return record->kind == ENVELOPE_INVITE ? share_owner_of_key(log, &record->signer)
                                           : (struct share_owner){.class = SHARE_UNRESTRICTED};
}

static struct share_amount amount_of(const struct directory_record *record)
{
    const bool revokes_token = record->kind == ENVELOPE_INVITE && !record->body.invite.uses;
    return (struct share_amount){record->kind == ENVELOPE_ADMISSION,
                                 MAX_OF(record->size, revokes_token ? REVOCATION_BYTES_MIN : 0U)};
}

static void charge(struct directory *directory, const struct authority_log *log,
                   struct directory_record *record)
{
    const struct share_owner owner = owner_of(directory, log, record);
    record->is_charged = owner.class != SHARE_UNRESTRICTED;
    directory->charged_count += record->is_charged;
    if (record->is_charged)
        share_charge(&directory->shares, &owner, amount_of(record));
}

// Releases the admission of an expelled node, if it has only one. A key could otherwise add any number.
static void release(struct directory *directory, const struct directory_node *node)
{
    struct directory_record *record = node->records;
    if (!record->is_charged || (record->next && record->next->invite))
        return;
    record->is_charged = false;
    directory->charged_count--;
    share_release(&directory->shares, &record->invite->signer, amount_of(record));
}

static void apply(struct directory *directory, const struct authority_log *log,
                  struct directory_record *record)
{
    tree_add(&directory->records, &record->by_id, &record->id);
    fingerprint_add(&directory->live, &record->id.hash);
    record->is_live = true;
    charge(directory, log, record);
    directory->generation++;
    if (is_final_revocation(record)) {
        record->next = directory->final_revocations;
        directory->final_revocations = record;
    }
    if (record->kind == ENVELOPE_INVITE) {
        record->next_use = 0;
        invite_tokens_add_invite(&directory->tokens, log, record);
        return;
    }
    struct directory_node *node = node_of(directory, record);
    if (record->kind == ENVELOPE_KEYS)
        replace_keys(directory, node);
    if (record->kind == ENVELOPE_ADMISSION) {
        struct directory_node *inviter = tree_find(&directory->nodes, &record->signer);
        inviter->has_admitted = true;
        struct directory_record *invite = tree_find(&directory->records, &record->body.admission.invite);
        invite->next_use = MAX_OF(invite->next_use, record->body.admission.use + 1);
        record->invite = invite;
        invite_tokens_add_admission(&directory->tokens, node, record);
    }
    directory_node_add(node, record);
    directory->expelled_count -= node->is_expelled;
    if (node->name)
        tree_remove(&directory->names, node);
    directory_node_update(node, log);
    tree_add(&directory->names, &node->by_name, node);
    if (directory_node_may_admit(node) && !tree_find(&directory->peers, &node->id))
        tree_add(&directory->peers, &node->in_peers, &node->id);
    directory->expelled_count += node->is_expelled;
    if (node->is_expelled)
        release(directory, node);
}

static void deactivate(struct directory *directory, struct directory_record *record)
{
    record->is_live = false;
    record->next = NULL;
    tree_add(&directory->inactive, &record->by_id, &record->id);
}

// Collects the records in `inactive` that are now valid, in record id order. Operator-signed node records
// come first, because they depend only on the authority log and may expel the signers of other records.
static size_t collect_ready(const struct directory *directory, const struct authority_log *log,
                            struct directory_record **ready)
{
    size_t count = 0;
    for (int pass = 0; pass < 2; pass++)
        for (struct directory_record *record = tree_find_first(&directory->inactive); record;
             record = tree_find_after(&directory->inactive, &record->id))
            if ((record->kind == ENVELOPE_NODE) == (pass == 0) && check_record(directory, log, record) == 0)
                ready[count++] = record;
    return count;
}

// Applies records from `inactive` that have become valid, repeating until no more do.
static void revive(struct directory *directory, const struct authority_log *log)
{
    while (directory->inactive.count) {
        struct directory_record **ready =
            base_alloc(directory->inactive.count, sizeof(struct directory_record *));
        size_t count = collect_ready(directory, log, ready), applied = 0;
        for (size_t i = 0; i < count; i++) {
            if (check_record(directory, log, ready[i]) != 0)
                continue; // a record applied earlier in this loop invalidated this one
            tree_remove(&directory->inactive, &ready[i]->id);
            apply(directory, log, ready[i]);
            applied++;
        }
        free(ready);
        if (!applied)
            return;
    }
}

void directory_recheck(struct directory *directory, const struct authority_log *log)
{
    clear_nodes(directory);
    while (directory->records.count)
        deactivate(directory, tree_pop_any(&directory->records));
    directory->final_revocations = NULL;
    directory->expelled_count = directory->charged_count = 0;
    share_deinit(&directory->shares);
    directory->live = (struct fingerprint){0};
    directory->generation++;
    revive(directory, log);
}

void directory_retain(struct directory *directory, const struct authority_log *log, struct record_queue *kept)
{
    const size_t count = directory->records.count;
    qsort(kept->ids, kept->count, sizeof *kept->ids, sorted_by_hash);
    for (struct directory_record *record = tree_find_first(&directory->records), *next; record;
         record = next) {
        next = tree_find_after(&directory->records, &record->id);
        if (is_final_revocation(record) ||
            bsearch(&record->id, kept->ids, kept->count, sizeof *kept->ids, sorted_by_hash))
            continue;
        tree_remove(&directory->records, &record->id);
        record_queue_add(&directory->dropped, &record->id);
        directory_record_free(record);
    }
    if (directory->records.count < count)
        directory_recheck(directory, log);
}

// --- adding ------------------------------------------------------------------

// Finds the key that must have signed the envelope. Returns 0 or a DIRECTORY_* error.
static int signer_find(const struct directory *directory, const struct authority_log *log,
                       const struct envelope *envelope, const struct public_key **ret_key)
{
    if (envelope->kind < ENVELOPE_INVITE || envelope->kind > ENVELOPE_NODE)
        return DIRECTORY_WRONG_KIND;
    if (envelope->kind == ENVELOPE_INVITE || envelope->kind == ENVELOPE_NODE) {
        const struct authority_log_operator *operator_ = authority_log_find_operator(log, &envelope->signer);
        if (!operator_)
            return DIRECTORY_SIGNER_UNKNOWN;
        *ret_key = &operator_->key;
        return 0;
    }
    const struct directory_node *node = directory_find(directory, &envelope->signer);
    if (!node)
        return DIRECTORY_NODE_UNKNOWN;
    *ret_key = &node->key;
    return 0;
}

// Returns 0 if the record is new and its signature is valid.
static int verify(const struct directory *directory, const struct authority_log *log,
                  const struct envelope *envelope, bool is_trusted, struct record_id *ret_id)
{
    const struct public_key *key;
    int outcome = signer_find(directory, log, envelope, &key);
    if (outcome)
        return outcome;
    *ret_id = envelope_id(envelope, &log->fleet, key);
    const struct directory_record *stored = directory_find_record(directory, ret_id);
    if (stored && (is_trusted || bytes_equal(directory_record_bytes(stored), envelope->raw)))
        return DIRECTORY_KNOWN;
    if (!is_trusted && envelope_verify(envelope, &log->fleet, key, NULL) != 0)
        return DIRECTORY_FORGED;
    return stored ? DIRECTORY_KNOWN : 0;
}

// Verifies the joining node's signature in an admission whose invite is known.
static bool has_proof(const struct directory *directory, const struct directory_record *record)
{
    const struct directory_record *invite = tree_find(&directory->records, &record->body.admission.invite);
    return admission_proof_verify(&record->body.admission, &invite->body.invite);
}

static bool is_full(const struct directory *directory, const struct directory_record *record)
{
    bool is_new_node = record->kind != ENVELOPE_INVITE && !directory_find(directory, &record->subject);
    if ((record->kind == ENVELOPE_NODE && !is_new_node) || record->kind == ENVELOPE_KEYS ||
        record->is_expelling || is_final_revocation(record))
        return false; // a full directory must not block an expulsion or a revocation
    const size_t node_count_max =
        LIMIT_MEMBER_COUNT_MAX + directory->expelled_count + share_count_outside_reserve(&directory->shares);
    return directory->records.count - directory->charged_count >= RECORDS_PER_NODE * node_count_max ||
           (is_new_node && directory->nodes.count >= node_count_max);
}

static int check_space(const struct directory *directory, const struct authority_log *log,
                       const struct directory_record *record, enum origin origin)
{
    const struct share_owner owner = owner_of(directory, log, record);
    if (owner.class != SHARE_RESTRICTED)
        return is_full(directory, record) ? DIRECTORY_FULL : 0;
    if (share_reaches(share_used(&directory->shares, &owner.id),
                      (struct share_amount){LIMIT_MEMBER_COUNT_MAX, CEILING_BYTES}))
        return DIRECTORY_SHARE_USED_UP;
    const bool revokes_token = record->kind == ENVELOPE_INVITE && !record->body.invite.uses;
    if (origin == FROM_PEER || revokes_token)
        return 0;
    if (share_is_used_up(&directory->shares, &owner.id, SHARE_DIRECTORY.budget))
        return DIRECTORY_SHARE_USED_UP;
    return directory->nodes.count - directory->expelled_count + RESERVED_NODE_COUNT >= LIMIT_MEMBER_COUNT_MAX
               ? DIRECTORY_FULL
               : 0;
}

// Returns true if `record`, which was just applied, may have made valid admissions invalid. A final
// revocation or an expulsion rarely does, and a recheck for each one would slow down the start of a node.
static bool voids_admissions(const struct directory *directory, const struct directory_record *record)
{
    for (const struct directory_node *node = NULL;
         is_final_revocation(record) && (node = directory_next(directory, node));)
        for (const struct directory_record *own = node->records; own && own->invite; own = own->next)
            if (directory_record_has_token(record, &own->invite->body.invite) &&
                is_token_closed(directory, own->invite, &own->id))
                return true;
    return record->is_expelling && directory_find(directory, &record->subject)->has_admitted;
}

static int add(struct directory *directory, const struct authority_log *log, struct bytes input,
               enum origin origin)
{
    const bool is_trusted = origin == FROM_DISK;
    struct envelope envelope;
    struct record_id id;
    if (envelope_parse(input, &envelope) != 0)
        return DIRECTORY_MALFORMED;
    int outcome = verify(directory, log, &envelope, is_trusted, &id);
    if (outcome)
        return outcome;
    struct directory_record *record = directory_record_new(&id, &envelope);
    if (!record)
        return DIRECTORY_MALFORMED;
    outcome = check_record(directory, log, record);
    // The disk returns expulsions last, so a limit would drop the nodes for which they made space.
    if (!outcome && !is_trusted)
        outcome = check_space(directory, log, record, origin);
    if (!outcome && !is_trusted && record->kind == ENVELOPE_ADMISSION && !has_proof(directory, record))
        outcome = DIRECTORY_FORGED;
    if ((outcome == DIRECTORY_VOID || outcome == DIRECTORY_TOKEN_REVOKED) && is_trusted &&
        record->kind == ENVELOPE_ADMISSION) { // as before the restart
        deactivate(directory, record);
        return outcome;
    }
    if (outcome) {
        directory_record_free(record);
        return outcome;
    }
    apply(directory, log, record);
    if (voids_admissions(directory, record))
        directory_recheck(directory, log);
    else
        revive(directory, log);
    return 0;
}

int directory_add(struct directory *directory, const struct authority_log *log, struct bytes envelope)
{
    return add(directory, log, envelope, FROM_PEER);
}

int directory_submit(struct directory *directory, const struct authority_log *log, struct bytes envelope)
{
    return add(directory, log, envelope, FROM_CLIENT);
}

int directory_restore(struct directory *directory, const struct authority_log *log, struct bytes envelope)
{
    return add(directory, log, envelope, FROM_DISK);
}
