#include "node/cli/client/trust_verification.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crdt/root_keys.h"
#include "crdt/table_record.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/remote_agent.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/record/incarnation.h"

static int read_pin_in(const char *path, struct pin *ret_pin)
{
    int dir_fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int error = dir_fd < 0 ? -errno : pin_load(dir_fd, ret_pin);
    if (dir_fd >= 0)
        close(dir_fd);
    return error;
}

int trust_read_pin(const char *directory, struct pin *ret_pin)
{
    AUTO_FREE char *path = keystore_path(directory, "runner");
    int error = read_pin_in(path, ret_pin);
    // If the user may not read the pin file (the fleet and node ids) in runner/, read its copy at the top of
    // the data directory.
    return error == -EACCES && read_pin_in(directory, ret_pin) == 0 ? 0 : error;
}

int trust_load_pin(const char *directory, struct pin *ret_pin)
{
    int error = trust_read_pin(directory, ret_pin);
    if (error)
        return print_failure("%s/runner/pin: %s; the agent's responses cannot be verified without this file",
                             directory, strerror(-error));
    return COMMAND_DONE;
}

static int add_record(struct trust *trust, const struct pin *pin, struct bytes record)
{
    struct envelope envelope;
    int outcome = envelope_parse(record, &envelope);
    if (outcome)
        return print_failure("the agent sent a record that cannot be read: %s",
                             envelope_outcome_text(outcome));
    if (envelope.kind == ENVELOPE_GENESIS && !trust->log.genesis_envelope.size) {
        outcome = authority_log_init(&trust->log, record, &pin->fleet);
        if (outcome)
            return print_failure("the agent belongs to a different fleet than the one in DIR/runner/pin or, "
                                 "with --url, in the key file (%s); do not trust it",
                                 authority_log_outcome_text(outcome));
    } else if (envelope.kind == ENVELOPE_AUTHORITY && trust->log.genesis_envelope.size) {
        outcome = authority_log_replay(&trust->log, record);
        if (outcome)
            return print_failure(
                "the agent sent an authority log that the root key did not sign (%s); do not trust it",
                authority_log_outcome_text(outcome));
    }
    return COMMAND_DONE;
}

static int fetch_log(struct client *client, const struct pin *pin, struct trust *trust)
{
    struct control_reply reply;
    int status = COMMAND_DONE;
    client_send(client, &(struct control_request){.kind = CONTROL_AUTHORITY, .without_nodes = true});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply))
        if (status == COMMAND_DONE)
            status = add_record(trust, pin, reply.is.record);
    int end = client_end(client);
    if (status == COMMAND_DONE && end == COMMAND_DONE && !trust->log.genesis_envelope.size)
        return print_failure(
            "the agent did not send the first entry of the fleet's authority log; do not trust it");
    return status != COMMAND_DONE ? status : end;
}

int trust_remember_head(const struct trust *trust)
{
    const struct authority_log_head head = authority_log_get_head(&trust->log);
    struct keystore_seen seen = {.fleet = trust->log.fleet, .number = head.number, .id = head.id.hash};
    if (root_keys_in_force(&trust->log))
        seen.term = trust->log.checkpoint ? trust->log.checkpoint->id.hash : trust->log.fleet.hash;
    return keystore_exists(trust->keys) ? keystore_save_seen(trust->keys, &seen) : COMMAND_DONE;
}

const struct authority_log_operator *trust_find_lost_revocation(const struct trust *trust,
                                                                const struct authority_log_operator *last)
{
    for (size_t i = last ? (size_t)(last - trust->log.operators) + 1 : 0; i < trust->log.operator_count;
         i++) {
        const struct authority_log_operator *operator_ = &trust->log.operators[i];
        if (!operator_->is_revoked && seen_get(trust->seen, seen_key_of_id(SEEN_REVOCATION, &operator_->id)))
            return operator_;
    }
    return NULL;
}

bool trust_lacks_grant(const struct trust *trust, const struct authority_log_operator *operator_)
{
    const uint64_t own = seen_get(trust->seen, seen_key_of_id(SEEN_GRANT, &operator_->id));
    // A rotation settles which earlier entries count, and asks if one of the user's is missing.
    const bool is_settled = trust->log.checkpoint && trust->log.checkpoint->number > own;
    return !operator_->is_revoked && !is_settled &&
           operator_->grants[operator_->grant_count - 1].number < own;
}

int64_t trust_last_rotation_ms(const struct trust *trust)
{
    return (int64_t)seen_get(trust->seen, seen_key(SEEN_ROTATION, "", ""));
}

bool trust_lacks_rotation(const struct trust *trust)
{
    int64_t latest_ms = 0;
    for (size_t i = 0; i < trust->log.entry_count; i++)
        latest_ms = MAX_OF(latest_ms, trust->log.entries[i]->entry.checkpoint.at_ms);
    return latest_ms < trust_last_rotation_ms(trust);
}

bool trust_has_signed(const struct trust *trust, const struct authority_log_entry *entry)
{
    return seen_get(trust->seen, seen_key_of_own_entry(buffer_view(&entry->envelope))) != 0;
}

uint64_t trust_count_missing(const struct trust *trust, const struct authority_log_entry *parent)
{
    const struct authority_log *log = &trust->log;
    uint64_t count = seen_get(trust->seen, seen_key_of_successor(&parent->id.hash));
    for (size_t i = authority_log_index_of(log, parent->number + 1); count && i < log->entry_count; i++)
        count -= log->entries[i]->previous == parent && trust_has_signed(trust, log->entries[i]);
    return count;
}

bool trust_lacks_rival(const struct trust *trust)
{
    const struct authority_log *log = &trust->log;
    for (size_t i = log->chain_count; i-- > 1 && log->chain[i] != log->checkpoint;) {
        const struct authority_log_entry *child = log->chain[i], *parent = child->previous;
        const uint64_t own_count = seen_get(trust->seen, seen_key_of_successor(&parent->id.hash));
        // The last of the user's entries has superseded all others.
        if (own_count > child->entry.superseded_count + (uint64_t)trust_has_signed(trust, child) &&
            trust_count_missing(trust, parent))
            return true;
    }
    return false;
}

bool trust_log_covers(const struct authority_log *log, const struct keystore_seen *seen)
{
    const uint64_t term = seen->number - seen->number % LIMIT_AUTHORITY_TERM_SPAN;
    return authority_log_has(log, seen->number, &seen->id) ||
           (log->checkpoint && log->checkpoint->number > seen->number &&
            authority_log_has(log, term, &seen->term));
}

// Checks that the authority log contains the newest entry that this user has seen before, so that an agent
// cannot roll it back. Then saves the log's last entry for the next check.
static int compare_seen(const struct trust *trust)
{
    struct keystore_seen seen;
    if (!keystore_exists(trust->keys)) {
        if (access(trust->keys, R_OK) == 0)
            print_notice("warning: another user can change %s, so an agent that shows old records goes "
                         "unnoticed",
                         trust->keys);
        return COMMAND_DONE;
    }
    RETURN_IF_ERROR(keystore_load_seen(trust->keys, &seen));
    bool is_new = hash_is_zero(&seen.fleet.hash);
    if (!is_new && !hash_equal(&seen.fleet.hash, &trust->log.fleet.hash))
        return print_failure("the keys in %s belong to another fleet; choose the right ones with --keys",
                             trust->keys);
    if (!is_new && !trust_log_covers(&trust->log, &seen))
        return print_failure(
            "the agent's authority log lacks entry %llu, which was seen before; do not "
            "trust it, unless a thief signed that entry or the fleet was restored; then remove %s/seen",
            (unsigned long long)seen.number, trust->keys);
    return is_new || authority_log_get_head(&trust->log).number > seen.number ? trust_remember_head(trust)
                                                                              : COMMAND_DONE;
}

int trust_open(const struct command_line *line, struct client *client, struct trust *ret_trust)
{
    struct pin pin = {0};
    *ret_trust = (struct trust){0};
    if (client->remote)
        pin.fleet = client->remote->key.fleet;
    else
        RETURN_IF_ERROR(trust_load_pin(client->directory, &pin));
    ret_trust->node = node_id_of(&pin.node_key);
    ret_trust->keys = location_keys(line, &pin.fleet);
    ret_trust->cache = signature_cache_open(ret_trust->keys);
    ret_trust->seen = seen_open(ret_trust->keys);
    RETURN_IF_ERROR(fetch_log(client, &pin, ret_trust));
    if (ret_trust->log.has_fork)
        print_notice("the root key signed two different authority log entries with the same number; the key "
                     "may be compromised; see `katydid key log`");
    return compare_seen(ret_trust);
}

int trust_open_log(struct client *client, struct trust *ret_trust)
{
    struct pin pin = {0};
    *ret_trust = (struct trust){0};
    RETURN_IF_ERROR(trust_load_pin(client->directory, &pin));
    return fetch_log(client, &pin, ret_trust);
}

void trust_close(struct trust *trust)
{
    authority_log_deinit(&trust->log);
    free(trust->keys);
    signature_cache_close(trust->cache);
    seen_close(trust->seen);
    *trust = (struct trust){0};
}

const char *trust_default_user(const struct trust *trust)
{
    for (size_t i = trust->log.chain_count; i-- > 0;) {
        const struct authority_entry *entry = &trust->log.chain[i]->entry;
        if (entry->change == AUTHORITY_SETTING && strcmp(entry->setting.key, TRUST_DEFAULT_USER) == 0)
            return name_is_user(bytes_of_text(entry->setting.value)) ? entry->setting.value : NULL;
    }
    return NULL;
}

struct verified { // a record with a valid signature
    struct envelope envelope;
    struct record_id id;
    const char *job; // the job for which the agent returned the record
};

static int verify_once(const struct trust *trust, const struct envelope *envelope,
                       const struct public_key *key, struct record_id *ret_id)
{
    *ret_id = envelope_id(envelope, &trust->log.fleet, key);
    if (signature_cache_has(trust->cache, ret_id))
        return 0;
    int outcome = envelope_verify(envelope, &trust->log.fleet, key, ret_id);
    if (!outcome)
        signature_cache_add(trust->cache, ret_id);
    return outcome;
}

// Checks the kind, signer and signature of a record that the agent returned for `job`.
static int verify(const struct trust *trust, const char *job, struct bytes bytes, enum envelope_kind kind,
                  struct verified *ret)
{
    ret->job = job;
    int outcome = envelope_parse(bytes, &ret->envelope);
    if (!outcome && ret->envelope.kind != kind)
        return print_failure("the agent returned the wrong kind of record for %s; do not trust it", job);
    const struct public_key *key =
        outcome ? NULL : authority_log_find_key(&trust->log, &ret->envelope.signer);
    if (!outcome && !key)
        return print_failure(
            "the agent's record for %s is not signed by an operator of this fleet; do not trust it", job);
    if (!outcome)
        outcome = verify_once(trust, &ret->envelope, key, &ret->id);
    if (outcome)
        return print_failure("the agent's record for %s fails signature verification (%s); do not trust it",
                             job, envelope_outcome_text(outcome));
    return COMMAND_DONE;
}

// Checks that the record is about the requested job and that its signer had permission to sign it.
static int check_permission(const struct trust *trust, const struct verified *record, const char *name,
                            const struct permission_request *request, enum permission *ret_permission)
{
    char signed_job[NAME_JOB_SIZE];
    name_join_job(request->namespace_name, name, signed_job);
    if (strcmp(record->job, signed_job) != 0)
        return print_failure("the agent returned job %s instead of %s; do not trust it", signed_job,
                             record->job);
    *ret_permission = permission_check_at(&trust->log, &record->envelope.signer, request, clock_wall_ms());
    // The history of runs keeps a request after its key has lost the permission, so the caller judges that.
    if (!permission_is_accepted(*ret_permission) && record->envelope.kind != ENVELOPE_RUN_REQUEST)
        return print_failure("the agent's record for %s was signed without permission (%s); do not trust it",
                             record->job, permission_text(*ret_permission));
    return COMMAND_DONE;
}

static const char *signer_name(const struct trust *trust, const struct node_id *signer)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(&trust->log, signer);
    return operator_ ? operator_->name : "root";
}

int trust_open_definition(const struct trust *trust, const char *job, struct bytes envelope,
                          struct trust_definition *ret)
{
    struct verified record;
    *ret = (struct trust_definition){0};
    RETURN_IF_ERROR(verify(trust, job, envelope, ENVELOPE_DEFINITION, &record));
    ret->id = record.id;
    ret->body = record.envelope.body;
    ret->body.data = arena_keep(&ret->arena, ret->body.data, ret->body.size);
    if (definition_decode(ret->body, &ret->arena, &ret->definition)) {
        arena_deinit(&ret->arena);
        return print_failure("the definition of %s cannot be read by this version", job);
    }
    const struct definition *definition = &ret->definition;
    struct permission_request request = permission_for_definition(definition);
    request.record = &record.id.hash;
    int status = check_permission(trust, &record, definition->name, &request, &ret->permission);
    ret->signer = signer_name(trust, &record.envelope.signer);
    ret->signer_id = record.envelope.signer;
    if (status != COMMAND_DONE)
        trust_close_definition(ret);
    return status;
}

void trust_close_definition(struct trust_definition *definition)
{
    arena_deinit(&definition->arena);
    *definition = (struct trust_definition){0};
}

int trust_open_run_request(const struct trust *trust, const char *job, struct bytes envelope,
                           struct arena *arena, struct trust_request *ret)
{
    struct run_request *run = &ret->request;
    struct verified record;
    enum permission permission;
    RETURN_IF_ERROR(verify(trust, job, envelope, ENVELOPE_RUN_REQUEST, &record));
    if (run_request_decode(record.envelope.body, arena, run))
        return print_failure("a run request for %s cannot be read by this version", job);
    struct permission_request request = permission_for_request(run);
    request.record = &record.id.hash;
    RETURN_IF_ERROR(check_permission(trust, &record, run->name, &request, &permission));
    ret->id = record.id;
    ret->signer_id = record.envelope.signer;
    return permission == PERMISSION_GRANTED
               ? COMMAND_DONE
               : print_failure("the operator who requested that run of %s is no longer authorized (%s); use "
                               "`katydid run %s`",
                               job, permission_text(permission), name_short_job(job));
}

int trust_open_pause(const struct trust *trust, const char *job, struct bytes envelope,
                     struct trust_pause *ret)
{
    struct verified record;
    enum permission permission;
    *ret = (struct trust_pause){0};
    RETURN_IF_ERROR(verify(trust, job, envelope, ENVELOPE_PAUSE, &record));
    ret->id = record.id;
    if (pause_decode(record.envelope.body, &ret->arena, &ret->pause)) {
        arena_deinit(&ret->arena);
        return print_failure("a pause record for %s cannot be read by this version", job);
    }
    struct permission_request request = permission_for_pause(&ret->pause);
    request.record = &record.id.hash;
    int status = check_permission(trust, &record, ret->pause.name, &request, &permission);
    ret->signer = signer_name(trust, &record.envelope.signer);
    if (status != COMMAND_DONE)
        trust_close_pause(ret);
    return status;
}

void trust_close_pause(struct trust_pause *pause)
{
    arena_deinit(&pause->arena);
    *pause = (struct trust_pause){0};
}

bool trust_proves_incarnation(const struct trust *trust, const char *job, struct bytes envelope,
                              uint64_t incarnation)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const bool exists = incarnation_exists(incarnation);
    struct table_record_fields fields;
    struct verified record;
    char name[NAME_JOB_SIZE];
    if (incarnation <= 1) // the first outranks nothing
        return true;
    if (!exists && !envelope.size)
        return !trust->log.min_version;
    if (verify(trust, job, envelope, exists ? ENVELOPE_DEFINITION : ENVELOPE_DELETE, &record) !=
            COMMAND_DONE ||
        table_record_read(&record.envelope, &arena, &fields))
        return false;
    struct permission_request request = table_record_request(&fields);
    request.record = &record.id.hash;
    name_join_job(fields.namespace_name, fields.name, name);
    // Version 1.1.0 stored some definitions without permission, which must be removable.
    const bool is_valid =
        (exists && !trust->log.min_version) ||
        permission_is_accepted(permission_check(&trust->log, &record.envelope.signer, &request));
    return is_valid && !fields.is_secret && strcmp(name, job) == 0 && fields.incarnation == incarnation;
}
