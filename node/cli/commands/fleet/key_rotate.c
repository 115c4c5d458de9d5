// key_rotate.c - `key rotate` replaces a root key by signing a checkpoint (crdt/root_keys.h).
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crdt/root_keys.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/client/sign_gate.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/commands/fleet/key_log.h"
#include "node/cli/commands/fleet/min_version.h"
#include "node/cli/keys/passphrase.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/clock.h"
#include "proto/base/text.h"
#include "proto/base/version.h"

// ---- the keys ----

struct key_rights {
    struct node_id id;
    struct hash digest; // of the scope and the expiry
};

struct rotation {
    struct session session;
    bool is_recovery; // the recovery key is replaced, not the root key
    struct key_root signer;
    struct keystore_key successor;
    char *signer_path, *path;
    char *pending_path; // holds the successor until the fleet has accepted it
    const struct authority_log_entry *accepted;
    uint64_t term;          // the number of the new checkpoint
    uint64_t review_number; // the first entry that the user has to review
    bool has_other_branch;  // before the checkpoint: the log has a fork, or `accepted` is void
    bool drops_root;        // the root key in force is revoked without a successor
    bool voids_own_key;     // the key that signs now has signed an entry of others that becomes void
    bool lacks_own;         // the agent does not show an entry that the user has signed
    // Owned: the ids of the operators whose rights were changed by an entry of others that becomes void.
    // Their records may have been void meanwhile, and then a list of them that was made at that time is
    // empty.
    struct buffer disturbed;
    // Owned: the ids of the operators that are revoked before the checkpoint, and of those that expire with
    // it. A key cannot be revoked anew until its records are valid again, because only then does the agent
    // list them.
    struct buffer revoked, expiring;
    // Owned: has the id and the name that an operator had when the user revoked it, or changed its scope or
    // expiry, after `accepted`. The value is true unless --keep names that change.
    json_t *changed;
    struct key_rights *rights; // owned; of each operator before the checkpoint
    size_t rights_count;
};

static void rotation_deinit(struct rotation *rotation)
{
    session_close(&rotation->session);
    key_root_close(&rotation->signer);
    keystore_wipe(&rotation->successor);
    free(rotation->signer_path);
    free(rotation->path);
    free(rotation->pending_path);
    buffer_deinit(&rotation->disturbed);
    buffer_deinit(&rotation->revoked);
    buffer_deinit(&rotation->expiring);
    json_decref(rotation->changed);
    free(rotation->rights);
}

static int open_signer(const struct command_line *line, struct rotation *rotation)
{
    const struct trust *trust = &rotation->session.trust;
    const struct root_keys *keys = root_keys_in_force(&trust->log);
    const char *chosen = command_line_find(line, "root");
    if (!keys && rotation->is_recovery)
        return print_failure("this fleet has no recovery key yet; `katydid key rotate root` makes one of its "
                             "two root keys the recovery key");
    rotation->signer_path = chosen ? base_copy_text(chosen) : keystore_path(trust->keys, KEYSTORE_SPARE_FILE);
    if (!chosen && access(rotation->signer_path, F_OK))
        return print_failure("this needs the recovery key, which `init` wrote to " KEYSTORE_SPARE_FILE
                             "; pass it with --root FILE");
    RETURN_IF_ERROR(key_root_load(rotation->signer_path, trust, &rotation->signer));
    if (keys && !public_key_equal(&keys->recovery, &rotation->signer.key.public_key))
        return print_failure(
            "%s is the root key, which can replace no key; pass the recovery key (" KEYSTORE_SPARE_FILE
            ") with --root FILE",
            rotation->signer_path);
    return keys ? COMMAND_DONE : min_version_check_nodes(&rotation->session, VERSION_DEFAULT_MINIMUM);
}

// Checks that the file at `path`, if any, holds a root key of this fleet that is of no use afterwards.
static int check_replaceable(const struct rotation *rotation, const char *path)
{
    const struct authority_log *log = &rotation->session.trust.log;
    const struct public_key *staying =
        rotation->is_recovery ? &root_keys_in_force(log)->root : &rotation->signer.key.public_key;
    struct keystore_key old;
    if (access(path, F_OK))
        return COMMAND_DONE;
    RETURN_IF_ERROR(keystore_read_public(path, &old));
    if (old.role != KEYSTORE_ROOT || !hash_equal(&old.fleet.hash, &log->fleet.hash) ||
        public_key_equal(&old.public_key, staying))
        return print_failure("%s holds a key that is still needed; choose another file with --out FILE",
                             path);
    return COMMAND_DONE;
}

static bool is_sealed(const char *path)
{
    struct keystore_key key;
    return access(path, F_OK) == 0 && keystore_read_public(path, &key) == 0 && key.is_sealed;
}

// Writes the new key before anything is signed, so that the fleet never trusts a key that nobody has.
static int save_successor(const struct command_line *line, struct rotation *rotation)
{
    const struct trust *trust = &rotation->session.trust;
    const char *out = command_line_find(line, "out");
    char *passphrase = NULL;
    if (!out && !rotation->is_recovery)
        RETURN_IF_ERROR(keystore_prepare(trust->keys));
    rotation->path = out || rotation->is_recovery ? base_copy_text(out ? out : rotation->signer_path)
                                                  : keystore_path(trust->keys, KEYSTORE_ROOT_FILE);
    RETURN_IF_ERROR(check_replaceable(rotation, rotation->path));
    AUTO_FREE char *root = keystore_path(trust->keys, KEYSTORE_ROOT_FILE);
    if (command_line_has(line, "passphrase") || rotation->signer.key.is_sealed || is_sealed(rotation->path) ||
        (!rotation->is_recovery && is_sealed(root)))
        RETURN_IF_ERROR(passphrase_ask("the new key", true, &passphrase));
    const struct node_id id = node_id_of(&rotation->successor.public_key);
    rotation->pending_path = print_new("%s.%s", rotation->path, print_hex(&id, 4).text);
    const int status = keystore_save(rotation->pending_path, &rotation->successor, passphrase);
    passphrase_wipe(passphrase);
    return status;
}

static int install_successor(const struct rotation *rotation)
{
    SUDO_ENTER_KEYS(rotation->path);
    // The agent may lose or drop the checkpoint, and nothing could then make up for the old recovery key.
    const struct node_id id = node_id_of(&rotation->signer.key.public_key);
    AUTO_FREE char *old = print_new("%s.old-%s", rotation->path, print_hex(&id, 4).text);
    const bool keeps_old = rotation->is_recovery && access(rotation->path, F_OK) == 0;
    if (keeps_old)
        print_notice("keep the old key, %s, until `katydid key log` on another node shows this change", old);
    return (keeps_old && rename(rotation->path, old)) || rename(rotation->pending_path, rotation->path)
               ? print_failure("the fleet has accepted the new key in %s, but it cannot be moved to %s: %s",
                               rotation->pending_path, rotation->path, strerror(errno))
               : COMMAND_DONE;
}

// ---- the checkpoint ----

static int select_accepted(const struct command_line *line, struct rotation *rotation)
{
    const struct authority_log *log = &rotation->session.trust.log;
    const char *text = command_line_find(line, "head");
    if (text)
        RETURN_IF_ERROR(key_log_find_entry(log, "head", text, &rotation->accepted));
    else if (log->has_fork || !log->chain_count)
        return print_failure(
            "the authority log has no single last entry; find the last of yours with `katydid "
            "key log`, and name it with --head ENTRY");
    else
        rotation->accepted = log->chain[log->chain_count - 1];
    const struct authority_log_entry *kept;
    for (size_t i = 0; (text = command_line_find_nth(line, "keep", i)); i++)
        RETURN_IF_ERROR(key_log_find_entry(log, "keep", text, &kept));
    rotation->has_other_branch = log->has_fork || rotation->accepted->is_void;
    rotation->signer.number = rotation->accepted->number;
    rotation->signer.previous = rotation->accepted->id.hash;
    rotation->review_number =
        key_log_find_reviewed(&rotation->session.trust, rotation->accepted, rotation->is_recovery) + 1;
    rotation->drops_root = rotation->is_recovery && rotation->accepted->checkpoint != log->checkpoint;
    rotation->lacks_own = key_log_warn_of_missing(&rotation->session.trust);
    return COMMAND_DONE;
}

static const struct public_key *subject_of(const struct authority_log_entry *entry)
{
    return entry->entry.change == AUTHORITY_REVOKE ? &entry->entry.revoke.key : &entry->entry.operator_.key;
}

static bool is_kept(const struct command_line *line, const struct authority_log_entry *entry)
{
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, "keep", i)); i++)
        if (text_starts_with(print_hex(&entry->id, HASH_SIZE).text, text))
            return true;
    return false;
}

// Returns true if the entry revokes a key or changes its scope, and so ends a list of that key's records.
static bool has_list(const struct authority_log_entry *entry)
{
    return entry->entry.change == AUTHORITY_REVOKE ? !entry->entry.revoke.more
                                                   : entry->previous && entry->previous->entry.revoke.more;
}

// Returns the last grant of the entry's subject on its branch, from `from` back, or NULL.
static const struct authority_log_entry *find_grant(const struct authority_log_entry *entry,
                                                    const struct authority_log_entry *from)
{
    while (from && !(from->entry.change == AUTHORITY_OPERATOR &&
                     public_key_equal(subject_of(from), subject_of(entry))))
        from = from->previous;
    return from;
}

static struct key_rights rights_of(const struct authority_log_operator *key)
{
    const struct authority_log_grant *grant = &key->grants[key->grant_count - 1];
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct hasher hasher;
    authority_entry_encode(
        &(struct authority_entry){.change = AUTHORITY_OPERATOR,
                                  .operator_ = {.scope = grant->scope, .not_after_ms = grant->not_after_ms}},
        &body);
    hasher_start(&hasher, "katydid-rights-1");
    hasher_add(&hasher, body.data, body.size);
    return (struct key_rights){key->id, hasher_finish(&hasher)};
}

// Notes a change by the user, unless a later one of that key or name is noted. The thief can rename keys.
static void note_change(struct rotation *rotation, const struct authority_log_entry *grant, bool is_kept)
{
    const struct node_id id = node_id_of(subject_of(grant));
    json_auto_t *change = json_object();
    json_object_set_new(change, grant->entry.operator_.name, json_boolean(!is_kept));
    json_object_set_new(change, print_hex(&id, sizeof id).text, json_boolean(!is_kept));
    json_object_update_missing(rotation->changed, change);
}

// Returns what note_change() has stored for the key's id or name, or NULL.
static const json_t *find_change(const struct rotation *rotation, const struct authority_log_operator *key)
{
    const json_t *by_id = json_object_get(rotation->changed, print_hex(&key->id, sizeof key->id).text);
    return by_id ? by_id : json_object_get(rotation->changed, key->name);
}

static void survey_operators(const struct command_line *line, struct rotation *rotation)
{
    const struct trust *trust = &rotation->session.trust;
    const struct authority_log_entry *ancestor = rotation->accepted;
    rotation->changed = json_object();
    rotation->rights = base_alloc(trust->log.operator_count, sizeof *rotation->rights);
    for (; rotation->rights_count < trust->log.operator_count; rotation->rights_count++)
        rotation->rights[rotation->rights_count] = rights_of(&trust->log.operators[rotation->rights_count]);
    for (size_t i = trust->log.entry_count; i-- > 0;) {
        const struct authority_log_entry *entry = trust->log.entries[i];
        const struct node_id id = node_id_of(subject_of(entry));
        if (!entry->is_void && entry->entry.change == AUTHORITY_REVOKE && !entry->entry.revoke.more)
            buffer_add(&rotation->revoked, &id, sizeof id);
        if (entry == ancestor) {
            ancestor = ancestor->previous;
            if (!entry->is_void && entry->entry.change == AUTHORITY_OPERATOR &&
                !authority_log_is_active(&trust->log, entry))
                buffer_add(&rotation->disturbed, &id, sizeof id); // by a fork
        } else if (is_kept(line, entry) || (!entry->is_void && trust_has_signed(trust, entry))) {
            const bool is_expiry = entry->entry.change == AUTHORITY_OPERATOR && !is_kept(line, entry) &&
                                   entry->entry.operator_.not_after_ms && find_grant(entry, entry->previous);
            const struct authority_log_entry *grant =
                has_list(entry) || is_expiry ? find_grant(entry, entry) : NULL;
            if (grant)
                note_change(rotation, grant, is_kept(line, entry));
        } else if (!entry->is_void) {
            rotation->voids_own_key |= public_key_equal(&entry->signer, &rotation->signer.key.public_key);
            if (!entry->entry.revoke.more && authority_log_find_operator(&trust->log, &id))
                buffer_add(&rotation->disturbed, &id, sizeof id);
        }
    }
}

static bool is_in(const struct buffer *ids, const struct node_id *id)
{
    return node_id_is_among(id, (const void *)ids->data, ids->size / sizeof *id);
}

// Asks if the entry is not the user's own, because a thief can sign one that differs only in its list.
static int pass_kept(const struct command_line *line, struct rotation *rotation,
                     const struct authority_log_entry *entry)
{
    struct gate_origin origin = {.author = "a root key",
                                 .id = entry->id,
                                 .is_unproven = !trust_has_signed(&rotation->session.trust, entry)};
    snprintf(origin.subject, sizeof origin.subject, "entry %s", print_hex(&entry->id, KEY_LOG_ID_SIZE).text);
    return gate_pass(
        &(struct signer){.line = line}, &origin,
        bytes_of_text("It was not signed with this key directory. A thief can imitate an entry of yours.\n"));
}

// A grant copies the key and the scope of the one before it. Returns true if that leads to a grant of others
// that becomes void.
static bool copies_foreign_grant(const struct command_line *line, const struct rotation *rotation,
                                 const struct authority_log_entry *entry)
{
    const struct authority_log_entry *valid = rotation->accepted;
    for (const struct authority_log_entry *grant = entry; (grant = find_grant(entry, grant->previous));) {
        while (valid && valid->number > grant->number)
            valid = valid->previous;
        if (grant == valid)
            break;
        if (!trust_has_signed(&rotation->session.trust, grant) && !is_kept(line, grant))
            return true;
    }
    return false;
}

// Signs a copy of the entry, and before it of the parts of its list of records.
static void sign_again(struct rotation *rotation, const struct authority_log_entry *entry)
{
    AUTO_FREE struct authority_entry *copies = NULL;
    size_t count = 0, capacity = 0;
    const struct public_key *key = subject_of(entry);
    do {
        *APPEND(copies, count, capacity) = entry->entry;
        entry = entry->previous;
    } while (entry && entry != rotation->accepted && entry->entry.revoke.more &&
             public_key_equal(&entry->entry.revoke.key, key));
    while (count)
        key_root_sign(&rotation->signer, &copies[--count], session_add(&rotation->session));
}

static int keep_entry(const struct command_line *line, struct rotation *rotation,
                      const struct authority_log_entry *entry)
{
    const struct print_text text = print_hex(&entry->id, KEY_LOG_ID_SIZE);
    if (entry->entry.change == AUTHORITY_CHECKPOINT || entry->entry.revoke.more)
        return print_usage("--keep %s: only a grant, a revocation, voters or a setting can be kept",
                           text.text);
    RETURN_IF_ERROR(pass_kept(line, rotation, entry));
    const struct node_id id = node_id_of(subject_of(entry));
    if (has_list(entry) && (entry->is_void || is_in(&rotation->disturbed, &id))) // the list may be incomplete
        buffer_add(&rotation->expiring, &id, sizeof id);
    else if (entry->entry.change == AUTHORITY_OPERATOR && copies_foreign_grant(line, rotation, entry))
        return print_failure("--keep %s: that grant copies the key or the scope of %s from an earlier one "
                             "that is not yours; leave it out, and repeat the change afterwards",
                             text.text, entry->entry.operator_.name);
    else
        sign_again(rotation, entry);
    return COMMAND_DONE;
}

// The copies precede the checkpoint, so that a grant is not newer than the records signed under it. They have
// the order of the log, so that no grant overrides a later one.
static int sign_kept(const struct command_line *line, struct rotation *rotation)
{
    const struct authority_log *log = &rotation->session.trust.log;
    for (size_t i = 0; i < log->entry_count; i++)
        if (is_kept(line, log->entries[i]))
            RETURN_IF_ERROR(keep_entry(line, rotation, log->entries[i]));
    return COMMAND_DONE;
}

static struct hash key_of_term(const struct authority_log *log)
{
    return seen_key(SEEN_TERM, "", print_hex(&log->fleet, HASH_SIZE).text);
}

// The checkpoint outranks all that an agent has confirmed to the user, also in a fleet that was restored
// since. One that was refused keeps its number, so that it loses to the next by its time, wherever that is
// signed.
static void sign_checkpoint(struct rotation *rotation)
{
    const struct authority_log *log = &rotation->session.trust.log;
    const struct public_key *fresh = &rotation->successor.public_key;
    struct record_prefix voided[LIMIT_AUTHORITY_VOIDED_COUNT_MAX];
    const int64_t at_ms = MAX_OF(clock_wall_ms(), trust_last_rotation_ms(&rotation->session.trust) + 1);
    struct authority_entry entry = {.change = AUTHORITY_CHECKPOINT,
                                    .checkpoint = {.at_ms = at_ms, .voided = voided}};
    entry.checkpoint.keys = rotation->is_recovery
                                ? (struct root_keys){root_keys_in_force(log)->root, *fresh}
                                : (struct root_keys){*fresh, rotation->signer.key.public_key};
    // The root key in force comes from a checkpoint that becomes void, and that may have replaced a stolen
    // one.
    if (rotation->drops_root) {
        struct keystore_key unkept;
        keystore_generate(KEYSTORE_ROOT, "root", &unkept);
        entry.checkpoint.keys.root = unkept.public_key;
        keystore_wipe(&unkept);
    }
    const struct authority_log_entry *ancestor = rotation->accepted;
    const uint64_t settled_number = ancestor->checkpoint ? ancestor->checkpoint->number : 0;
    entry.checkpoint.undone_from = ancestor->number + 1;
    for (size_t i = log->entry_count; i-- > 0;) {
        if (log->entries[i] == ancestor) {
            ancestor = ancestor->previous;
            continue;
        }
        if (entry.checkpoint.voided_count < COUNT_OF(voided))
            memcpy(&voided[entry.checkpoint.voided_count++], &log->entries[i]->id, sizeof *voided);
        if (log->entries[i]->number > settled_number)
            entry.checkpoint.undone_from = MIN_OF(entry.checkpoint.undone_from, log->entries[i]->number);
    }
    const uint64_t sent = seen_get(rotation->session.trust.seen, key_of_term(log));
    rotation->term = MAX_OF(root_keys_next_term(log), sent + LIMIT_AUTHORITY_TERM_SPAN);
    rotation->signer.number = rotation->term - 1;
    key_root_sign(&rotation->signer, &entry, session_add(&rotation->session));
}

// Adds the session's entries to its own copy of the log, which shows whether the nodes will accept them.
static int try_entries(struct rotation *rotation)
{
    struct session *session = &rotation->session;
    for (size_t i = 0; i < session->record_count; i++) {
        uint64_t needed;
        if (authority_log_add(&session->trust.log, buffer_view(&session->records[i]), &needed) >
            AUTHORITY_LOG_FORK)
            return print_failure(
                "a recovery key cannot void the entries from before it was made; choose as --head a "
                "later entry, and undo the others with `katydid key revoke`");
    }
    for (const struct authority_log_operator *revived = NULL;
         (revived = trust_find_lost_revocation(&session->trust, revived));) {
        if (!is_in(&rotation->revoked, &revived->id))
            print_notice(
                "warning: the agent lacks your revocation of %s, so that key expires with this rotation",
                revived->name);
        else if (!is_in(&rotation->disturbed, &revived->id) && !is_in(&rotation->expiring, &revived->id))
            return print_failure("this would undo your revocation of %s; name that entry with --keep. If a "
                                 "thief signed it on this machine, remove %s/versions",
                                 revived->name, session->trust.keys);
        buffer_add(&rotation->expiring, &revived->id, sizeof revived->id);
    }
    // A thief who has changed a key can have given its name to a decoy, which the user's change then met.
    const struct authority_log *log = &session->trust.log;
    for (const struct authority_log_operator *key = log->operators;
         key < log->operators + log->operator_count; key++)
        if (is_in(&rotation->disturbed, &key->id) && find_change(rotation, key))
            buffer_add(&rotation->expiring, &key->id, sizeof key->id);
    return COMMAND_DONE;
}

// The agent can hide the user's entries. Without --head, it can also have a thief's accepted. So can a fork
// or a void branch, which may be the thief's imitation.
static int pass_accepted(const struct command_line *line, struct rotation *rotation)
{
    const struct authority_log_entry *head = rotation->accepted;
    struct gate_origin origin = {.author = "a root key", .id = head->id, .is_outdated = rotation->lacks_own};
    if (!command_line_has(line, "head") || rotation->has_other_branch)
        for (const struct authority_log_entry *at = head; at && at->number >= rotation->review_number;
             at = at->previous)
            origin.is_unproven |= !trust_has_signed(&rotation->session.trust, at);
    if (!gate_has_doubt(&origin))
        return COMMAND_DONE;
    snprintf(origin.subject, sizeof origin.subject, "the log up to entry %llu",
             (unsigned long long)head->number);
    json_auto_t *rows = key_log_list(&rotation->session, MIN_OF(rotation->review_number, head->number));
    json_array_remove(rows, json_array_size(rows) - 1); // the new checkpoint
    key_log_print(rows, stderr);
    if (rotation->has_other_branch)
        print_notice("the log has a fork; `katydid key log` says which of its entries are yours");
    return gate_pass(&(struct signer){.line = line}, &origin,
                     bytes_of_text("The valid entries above stay, as do those before them; later ones and "
                                   "other branches become void. If one is not yours, use --head.\n"));
}

static void sign_expiries(struct rotation *rotation)
{
    const struct authority_log *log = &rotation->session.trust.log;
    const int64_t now_ms = clock_wall_ms();
    for (const struct authority_log_operator *key = log->operators;
         key < log->operators + log->operator_count; key++) {
        if (key->is_revoked || !is_in(&rotation->expiring, &key->id) ||
            permission_has_expired(log, &key->id, now_ms))
            continue;
        struct authority_entry entry = {.change = AUTHORITY_OPERATOR,
                                        .operator_ = {.key = key->key,
                                                      .scope = *permission_find_scope(log, &key->id),
                                                      .granted_ms = now_ms - 1,
                                                      .not_after_ms = now_ms}};
        snprintf(entry.operator_.name, sizeof entry.operator_.name, "%s", key->name);
        key_root_sign(&rotation->signer, &entry, session_add(&rotation->session));
    }
}

// ---- the command ----

static void print_rotated(const struct rotation *rotation, const json_t *rows, bool has_voided)
{
    const char *what = rotation->is_recovery ? "recovery" : "root";
    key_log_print(rows, stdout);
    putchar('\n');
    print_line("the old %s key is revoked; the new one is in %s", what, rotation->path);
    if (rotation->drops_root)
        print_line("the root key is revoked too; make a new one with `katydid key rotate root`");
    print_line("keep two copies of the recovery key %s, away from the nodes and from the root key",
               rotation->is_recovery ? rotation->path : rotation->signer_path);
    print_line("make a new backup; restoring an older one would bring the old key back");
    if (has_voided)
        print_line(
            "the void entries are undone, even revocations; `katydid history` shows what the keys that "
            "they granted have done");
    else if (!rotation->is_recovery)
        print_line("if a valid entry is not yours, repeat this with --head and the last entry before it");
}

static bool is_change_undone(const struct rotation *rotation, const struct authority_log_operator *key)
{
    const struct key_rights after = rights_of(key),
                            *before = FIND_BY(rotation->rights, rotation->rights_count, id, &key->id);
    return !before || !hash_equal(&before->digest, &after.digest) || json_is_true(find_change(rotation, key));
}

static void warn_of_revived(const struct rotation *rotation)
{
    const struct authority_log *log = &rotation->session.trust.log;
    for (const struct authority_log_operator *key = log->operators;
         key < log->operators + log->operator_count; key++)
        if (!key->is_revoked && is_in(&rotation->expiring, &key->id))
            print_notice(
                "warning: your change of %s could not be kept, so that key has now expired; repeat the "
                "change, such as `katydid key revoke %s`, as soon as `katydid members` shows its nodes again",
                key->name, key->name);
        else if (!key->is_revoked && is_in(&rotation->revoked, &key->id))
            print_notice("warning: %s was revoked, and is valid again; unless the thief did that, run "
                         "`katydid key revoke %s` now",
                         key->name, key->name);
        else if (!key->is_revoked && is_change_undone(rotation, key))
            print_notice("warning: the last change of %s is undone; check `katydid key list`, and repeat it "
                         "if it was yours",
                         key->name);
}

// The thief of the recovery key can undo this rotation, and keeps the fleet by replacing that key first.
static void warn_of_recovery_key(const struct command_line *line, const struct rotation *rotation)
{
    AUTO_FREE char *beside = keystore_path(rotation->session.trust.keys, KEYSTORE_SPARE_FILE);
    if (rotation->is_recovery || !command_line_has(line, "head"))
        return;
    if (rotation->voids_own_key)
        print_notice("warning: the recovery key has signed an entry that is now void; if a thief did that, "
                     "run `katydid key rotate recovery` at once");
    else if (access(beside, F_OK) == 0)
        print_notice("warning: the recovery key lies beside the root key; if that was stolen from there, run "
                     "`katydid key rotate recovery` at once");
}

int key_replace(const struct command_line *line, bool is_recovery)
{
    CLEANUP(rotation_deinit) struct rotation rotation = {.is_recovery = is_recovery};
    struct session *session = &rotation.session;
    const struct authority_log *log = &session->trust.log;
    RETURN_IF_ERROR(session_open(line, session));
    const uint64_t rewind_count = log->rewind_count;
    RETURN_IF_ERROR(open_signer(line, &rotation));
    RETURN_IF_ERROR(select_accepted(line, &rotation));
    if (command_line_has(line, "head") &&
        nodes_load(session)) // a thief must not be able to stop the rotation this way
        print_notice("going on without the nodes; check `katydid members` afterwards");
    survey_operators(line, &rotation);
    keystore_generate(KEYSTORE_ROOT, is_recovery ? "spare-root" : "root", &rotation.successor);
    rotation.successor.fleet = log->fleet;
    RETURN_IF_ERROR(sign_kept(line, &rotation));
    sign_checkpoint(&rotation);
    RETURN_IF_ERROR(try_entries(&rotation));
    RETURN_IF_ERROR(pass_accepted(line, &rotation));
    RETURN_IF_ERROR(save_successor(line, &rotation));
    rotation.signer.key = rotation.successor;
    if (!log->min_version) // older versions cannot read a checkpoint
        key_root_sign(&rotation.signer,
                      &(struct authority_entry){.change = AUTHORITY_SETTING,
                                                .setting = {AUTHORITY_MIN_VERSION, VERSION_DEFAULT_MINIMUM}},
                      session_add(session));
    sign_expiries(&rotation);
    const int status = session_put(session);
    if (status != COMMAND_DONE) {
        print_notice("the agent can still deliver this change: repeat the command, and until that succeeds, "
                     "keep the new key %s",
                     rotation.pending_path);
        return status;
    }
    seen_raise_number(session->trust.seen, key_of_term(log), rotation.term);
    RETURN_IF_ERROR(install_successor(&rotation));
    json_auto_t *rows = key_log_list(session, rotation.review_number);
    RESULT_SHOW(json_pack("{s:s, s:o, s:O}", "name", is_recovery ? "recovery-key" : KEY_ROOT_NAME, "file",
                          document_text(rotation.path), "entries", rows),
                print_rotated(&rotation, rows, log->rewind_count != rewind_count));
    warn_of_revived(&rotation);
    if (command_line_has(line, "head")) { // after a theft
        key_warn_of_copies(session);
        print_notice(
            "a device that joins with an earlier token obeys the old key until it reaches a peer of yours; "
            "run `katydid invite --revoke`, and replace those tokens and their images");
    }
    warn_of_recovery_key(line, &rotation);
    return trust_remember_head(&session->trust);
}

int key_rotate(const struct command_line *line)
{
    const char *which = command_line_argument(line, 1);
    if (strcmp(which, "root") != 0 && strcmp(which, "recovery") != 0)
        return print_usage("expected `key rotate root` or `key rotate recovery`; an operator gets a new key "
                           "with `key request` and `key grant`");
    return key_replace(line, strcmp(which, "recovery") == 0);
}
