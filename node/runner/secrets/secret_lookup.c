#include "node/runner/secrets/secret_lookup.h"

#include <sodium.h>

#include "crdt/scope_match.h"
#include "node/runner/disk/runner_key.h"
#include "proto/record/incarnation.h"

static bool decrypt(const struct verified_records *verified, const struct secret *secret,
                    struct secret_value *ret_value)
{
    struct dh_secret key;
    bool is_open = runner_key_load(verified->rollback.log.directory, &key) == 0 &&
                   secret_open(secret, &verified->pin.fleet, &verified->self, &key, ret_value);
    sodium_memzero(&key, sizeof key);
    return is_open;
}

// Returns true if a restricted key has signed a value that another operator has set, and so could read one
// that was replaced or deleted. That operator is a recipient, and the encryption authenticates the
// recipients. The values of a revoked key are exempt, because `key revoke --adopt` signs them in the same
// way.
static bool is_copied(const struct authority_log *log, const struct secret *secret,
                      const struct node_id *signer)
{
    if (secret_find_recipient(secret, signer) || scope_is_unrestricted(permission_find_scope(log, signer)))
        return false;
    for (size_t i = 0; i < log->operator_count; i++)
        if (!log->operators[i].is_revoked && secret_find_recipient(secret, &log->operators[i].id))
            return true;
    return false;
}

enum secret_lookup_outcome secret_lookup(struct verified_records *verified, struct secret_lookup *lookup,
                                         struct secret_value *ret_value)
{
    const struct rollback_entry *entry =
        rollback_find_secret(&verified->rollback, lookup->namespace_name, lookup->name);
    if (!entry || !incarnation_exists(rollback_incarnation(entry)))
        return SECRET_LOOKUP_UNKNOWN;
    lookup->needed = entry->definition.by.id;
    const struct definition_cache_entry *cached = definition_cache_find(&verified->secrets, &lookup->needed);
    if (!cached)
        return SECRET_LOOKUP_NEED;

    CLEANUP(arena_deinit) struct arena arena = {0};
    struct secret secret;
    int outcome = secret_decode(bytes_of(cached->body, cached->size), &arena, &secret);
    assert(outcome == 0); // only valid records are cached
    struct permission_request request = permission_for_secret(&secret);
    request.record = &cached->id;
    lookup->permission =
        permission_check_at(&verified->authority, &cached->signer, &request, lookup->wall_ms);
    if (lookup->permission == PERMISSION_GRANTED && is_copied(&verified->authority, &secret, &cached->signer))
        lookup->permission = PERMISSION_OUT_OF_SCOPE;
    if (lookup->permission != PERMISSION_GRANTED)
        return SECRET_LOOKUP_SIGNER_DENIED;
    if (!secret_find_recipient(&secret, &verified->self))
        return SECRET_LOOKUP_NOT_SEALED;
    return !ret_value || decrypt(verified, &secret, ret_value) ? SECRET_LOOKUP_FOUND
                                                               : SECRET_LOOKUP_UNREADABLE;
}
