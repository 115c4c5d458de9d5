#include "node/cli/client/sign.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crdt/fair_share.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "crdt/table_record.h"
#include "node/cli/client/content_stream.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/own_entries.h"
#include "node/cli/client/remote_agent.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/client/shown_versions.h"
#include "node/cli/client/ssh_tunnel.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/ledger/audit_entry.h"
#include "node/os/clock.h"
#include "proto/record/incarnation.h"
#include "proto/record/job_outline.h"
#include "proto/record/secret_record.h"
#include "proto/record/transient_job.h"

enum {
    // Maximum record bytes per request, which leaves space for framing.
    BATCH_SIZE_MAX = LIMIT_CONTROL_FRAME_SIZE_MAX - 8 * CONTROL_RECORD_COUNT_MAX - 1024,
    // Every Nth request, and the last one, waits until the agent has written the records to disk. The other
    // requests return as soon as the agent has them in memory. N requests must fit into a link to a peer.
    BATCH_DURABLE_COUNT = 4,
};

static int load_key(const struct command_line *line, const struct trust *trust, struct keystore_key *ret_key)
{
    struct keystore_text file;
    const char *chosen = command_line_find(line, "operator");
    AUTO_FREE char *path = location_operator_key(line, trust->keys);
    int status;
    if (!chosen && access(path, F_OK))
        status = print_failure(
            "no operator key in %s: request one with `katydid key request NAME`, or pass --operator FILE",
            trust->keys);
    else if (command_line_has(line, "dry-run"))
        status = keystore_read(path, &file, ret_key);
    else
        status = keystore_load(path, ret_key);
    sodium_memzero(&file, sizeof file);
    return status;
}

static int check_key(const struct trust *trust, const struct keystore_key *key)
{
    if (key->role != KEYSTORE_OPERATOR)
        return print_failure("that is a root key; jobs are signed with an operator key");
    if (!hash_equal(&key->fleet.hash, &trust->log.fleet.hash))
        return print_failure("the key of %s belongs to a different fleet than this agent; choose another key "
                             "with --operator or --keys",
                             key->name);
    return COMMAND_DONE;
}

static int check_operator(struct signer *signer)
{
    struct node_id id = node_id_of(&signer->key.key);
    const struct authority_log_operator *operator_ = authority_log_find_operator(&signer->trust->log, &id);
    if (!operator_)
        return print_failure("this key is not registered as an operator key on this node yet; the holder of "
                             "the root key can authorize it with `katydid key grant`");
    if (operator_->is_revoked)
        return print_failure("the key of operator %s was revoked and can no longer sign", operator_->name);
    signer->operator_ = operator_;
    signer->authority_number = authority_log_get_head(&signer->trust->log).number;
    return COMMAND_DONE;
}

// Checks the agent's clock against ours and advances the signer's hybrid logical clock to the agent's. A
// stamp far in the future comes from a wrong clock and is ignored (crdt/hlc_stamp.h).
static int sync_clock(struct client *client, struct signer *signer)
{
    struct control_reply reply;
    int64_t own_ms = clock_wall_ms();
    const struct control_request request = {.kind = CONTROL_STATUS, .local = true, .without_jobs = true};
    RETURN_IF_ERROR(client_query(client, &request, CONTROL_REPLY_STATUS, &reply));
    int64_t ahead_ms = reply.is.status.wall_ms - own_ms;
    if (llabs(ahead_ms) > LIMIT_STAMP_AHEAD_MS)
        return print_failure(
            "the agent's clock is %s %s this command's clock, so nothing was signed; correct the clock first",
            print_duration(llabs(ahead_ms)).text, ahead_ms > 0 ? "ahead of" : "behind");
    signer->store_size_bytes = reply.is.status.storage_max_bytes;
    stamp_seen(&signer->stamps, reply.is.status.stamp);
    // An edit must be dated after the runs that the agent has seen, even if this command's clock is behind.
    stamp_seen(&signer->stamps, stamp_of_wall_ms(reply.is.status.wall_ms));
    return COMMAND_DONE;
}

int sign_open_with(const struct keystore_key *key, const struct trust *trust, struct signer *ret_signer)
{
    int status = check_key(trust, key);
    *ret_signer = (struct signer){.trust = trust, .key = keystore_signer(key), .is_sealed = key->is_sealed};
    // Copy the public key explicitly, because a dry run does not load the secret key that it is normally
    // derived from.
    ret_signer->key.key = key->public_key;
    return status == COMMAND_DONE ? check_operator(ret_signer) : status;
}

// Chooses the fleet's default user, or else the login. A key that may not use that one, and has exactly one
// user, gets its own. Root is chosen only as the fleet's default.
static void choose_default_user(const struct client *client, struct signer *signer)
{
    const struct scope *scope = &signer->operator_->grants[signer->operator_->grant_count - 1].scope;
    const char *user = trust_default_user(signer->trust);
    struct tunnel_host host;
    if (!user && !client->is_elsewhere)
        user = location_user();
    else if (!user && !client->remote && tunnel_find(client->directory, &host) &&
             strcmp(host.user, "root") != 0 && name_is_user(bytes_of_text(host.user)) && host.user[0] != '-')
        user = host.user; // as ssh would choose
    if (scope->user_count == 1 && !scope_has_user(scope, "root"))
        user = scope->users[0];
    snprintf(signer->default_user, NAME_SIZE, "%s", user ? user : "");
}

int sign_open(const struct command_line *line, struct client *client, const struct trust *trust,
              struct signer *ret_signer)
{
    struct keystore_key key = {0};
    *ret_signer = (struct signer){.trust = trust};
    RETURN_IF_ERROR(keystore_check_owner(trust->keys));
    int status = client->remote ? COMMAND_DONE : load_key(line, trust, &key);
    if (status == COMMAND_DONE)
        status = sign_open_with(client->remote ? &client->remote->key : &key, trust, ret_signer);
    keystore_wipe(&key);
    if (status == COMMAND_DONE)
        status = sync_clock(client, ret_signer);
    if (status != COMMAND_DONE)
        sign_close(ret_signer);
    else
        choose_default_user(client, ret_signer);
    ret_signer->line = line;
    ret_signer->client = client;
    return status;
}

void sign_close(struct signer *signer)
{
    sodium_memzero(signer, sizeof *signer);
}

int sign_check(const struct signer *signer, const char *action, const char *namespace_name, const char *user)
{
    const struct authority_log_grant *grant = &signer->operator_->grants[signer->operator_->grant_count - 1];
    const char *name = signer->operator_->name;
    if (grant->not_after_ms && grant->not_after_ms < clock_wall_ms())
        return print_failure("the grant of operator %s has expired; the holder of the root key can renew it "
                             "with `katydid key grant %s --expires TIME`",
                             name, name);
    if (permission_term_is_postdated(grant->granted_ms, grant->not_after_ms, clock_wall_ms()))
        return print_failure(
            "the grant of operator %s is dated far in the future; if this machine's clock is right, the "
            "holder of the root key must run `katydid key grant %s --expires TIME`",
            name, name);
    if (!scope_has_action(&grant->scope, action))
        return print_failure("operator %s may not do that: its scope does not include the action `%s`", name,
                             action);
    if (namespace_name && !scope_has_namespace(&grant->scope, namespace_name))
        return print_failure("operator %s has no permission for namespace %s; use a name like %s/NAME", name,
                             namespace_name,
                             grant->scope.namespace_count ? grant->scope.namespaces[0] : "NAMESPACE");
    if (user && !scope_has_user(&grant->scope, user))
        return print_failure("operator %s may not run jobs as user %s", name, user);
    return COMMAND_DONE;
}

static int compare_labels(const void *a, const void *b)
{
    return strcmp(((const struct label *)a)->key, ((const struct label *)b)->key);
}

// Narrows the selector `where` to the nodes that also have the labels `required`.
static int require_labels(const char *job, const struct labels *required, struct arena *arena,
                          struct labels *where)
{
    if (labels_cover(where, required))
        return COMMAND_DONE;
    arena->ceiling = SIZE_MAX;
    struct label *items = arena_alloc(arena, where->count + required->count, sizeof *items);
    size_t count = required->count;
    memcpy(items, required->items, count * sizeof *items);
    for (size_t i = 0; i < where->count; i++) {
        const struct label *own = &where->items[i];
        size_t at = 0;
        while (at < count && strcmp(items[at].key, own->key) != 0)
            at++;
        if (at == count || name_matches(items[at].value, own->value))
            items[at] = *own;
        else if (!name_matches(own->value, items[at].value))
            return print_failure(
                "%s selects nodes with %s=%s, but your key is limited to %s=%s; change its `where`", job,
                own->key, own->value, own->key, items[at].value);
        count += at == count;
    }
    if (count > LIMIT_LABEL_COUNT_MAX)
        return print_failure(
            "%s would select by more than %d labels, with those of your key; shorten its `where`", job,
            LIMIT_LABEL_COUNT_MAX);
    qsort(items, count, sizeof *items, compare_labels);
    *where = (struct labels){items, count};
    return COMMAND_DONE;
}

int sign_fill_user(const struct signer *signer, struct definition *definition)
{
    if (!definition->user[0])
        memcpy(definition->user, signer->default_user, NAME_SIZE);
    if (definition->user[0])
        return COMMAND_DONE;
    return print_usage("%s needs a user: pass --user NAME or --user root, or set one for the fleet with "
                       "`katydid default-user NAME`",
                       definition->name);
}

int sign_fit_definition(const struct signer *signer, struct definition *definition, struct arena *arena)
{
    const struct scope *scope = permission_find_scope(&signer->trust->log, &signer->operator_->id);
    char full[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, full);
    const char *job = name_short_job(full);
    if (definition->is_upgrade && !scope_is_unrestricted(scope))
        return print_failure(
            "the key of %s is restricted, and only a key without restrictions may upgrade nodes; "
            "choose one from `katydid key list` with --operator FILE",
            signer->operator_->name);
    RETURN_IF_ERROR(sign_check(signer, SCOPE_DEFINE, definition->namespace_name, definition->user));
    const char *foreign = permission_find_foreign_source(scope, definition);
    if (foreign && definition_allows_workers(definition))
        return print_failure("%s would bring the records of %s to workers, but your key is limited to other "
                             "namespaces; let a job on a peer follow that, and this job follow that job",
                             job, foreign);
    if (!definition->priority && !scope_has_priority(scope, DEFINITION_PRIORITY_DEFAULT))
        definition->priority = scope->max_priority;
    if (!scope_has_priority(scope, definition_priority(definition)))
        return print_failure("%s has priority %u, but your key allows at most %u; lower its `priority`", job,
                             definition_priority(definition), scope->max_priority - 1);
    if (scope->slots && resources_amount(&definition->demand, RESOURCES_SLOTS) > scope->slots)
        return print_failure(
            "%s demands more slots than the %u per node that your key allows; lower its `demand`", job,
            scope->slots);
    for (size_t i = 0; i < scope->resources.count; i++) {
        const struct resources_item *limit = &scope->resources.items[i];
        char amount[RESOURCES_TEXT_SIZE];
        resources_print(limit, false, amount);
        if (resources_amount(&definition->demand, limit->name) > limit->amount)
            return print_failure(
                "%s demands more %s than the %s per node that your key allows; lower its `demand`", job,
                limit->name, amount);
    }
    return require_labels(job, &scope->labels, arena, &definition->where);
}

static struct hash key_of_waiver(struct hash key)
{
    return seen_key(SEEN_WAIVED, "", print_hex(&key, sizeof key).text);
}

static struct hash key_in_incarnation(enum seen_kind kind, struct hash key, uint64_t incarnation)
{
    return seen_key(kind, print_hex(&key, sizeof key).text,
                    print_format("%llu", (unsigned long long)incarnation).text);
}

static bool is_dry_run(const struct signer *signer)
{
    return signer->line && command_line_has(signer->line, "dry-run");
}

bool sign_has_later_add(const struct signer *signer, const struct definition *present)
{
    const struct seen_versions *seen = signer->trust->seen;
    const struct hash key = seen_key(SEEN_OWN_JOB, present->namespace_name, present->name);
    return seen_get(seen, key) > MAX_OF(present->incarnation + 1, seen_get(seen, key_of_waiver(key)));
}

bool sign_has_higher_version(const struct signer *signer, const struct definition *present)
{
    const struct hash key = seen_key(SEEN_OWN_JOB, present->namespace_name, present->name);
    return sign_has_later_add(signer, present) ||
           seen_get(signer->trust->seen, key_in_incarnation(SEEN_OWN_VERSION, key, present->incarnation)) >
               present->version;
}

uint64_t sign_last_own_stamp(const struct trust *trust, const struct definition *job)
{
    const struct hash key = seen_key(SEEN_OWN_JOB, job->namespace_name, job->name);
    return seen_get(trust->seen, key_in_incarnation(SEEN_OWN_STAMP, key, job->incarnation));
}

// Returns and remembers the lowest version from `version` on that outranks all that the user has signed. A
// later stamp wins a tie. The agent refuses a tie with its own version, so it still detects concurrent edits.
static uint64_t outrank_own(const struct signer *signer, struct hash key, uint64_t incarnation,
                            uint64_t version, uint64_t stamp)
{
    struct seen_versions *seen = signer->trust->seen;
    const struct hash of_version = key_in_incarnation(SEEN_OWN_VERSION, key, incarnation),
                      of_stamp = key_in_incarnation(SEEN_OWN_STAMP, key, incarnation);
    const uint64_t needed = seen_get(seen, of_version) + (stamp <= seen_get(seen, of_stamp));
    version = MAX_OF(version, MIN_OF(needed, (uint64_t)INT64_MAX - 1));
    if (!is_dry_run(signer)) {
        seen_raise_number(seen, of_version, version);
        seen_raise(seen, of_stamp, stamp);
    }
    return version;
}

// Refuses a version that a later incarnation, which the user has signed, would replace if a host submitted
// it. Never asks, because `key revoke --adopt` must not wait.
static int check_withheld(const struct signer *signer, struct hash key, const char *name, const char *remover)
{
    struct seen_versions *seen = signer->trust->seen;
    const uint64_t own = seen_get(seen, key);
    const struct hash waiver = key_of_waiver(key);
    struct gate_origin origin = {.id.hash = key_in_incarnation(SEEN_WAIVED, key, own)};
    print_notice(
        "warning: you have removed and added %s, but the agent lacks those records, which would outrank "
        "this change; `katydid %s %s` outranks them",
        name, remover, name);
    if (own <= seen_get(seen, waiver) || !signer->line || command_line_has(signer->line, "dry-run"))
        return COMMAND_DONE;
    if (!gate_is_accepted(signer->line, &origin))
        return print_failure(
            "%s was not signed; use another node, or remove it first. If those records are lost, as "
            "after a restore, pass --accept %s once to `set`, `apply` or `secret set`",
            name, print_hex(&origin.id, GATE_DIGIT_COUNT_MIN / 2).text);
    seen_raise(seen, waiver, own);
    return COMMAND_DONE;
}

// Checks and remembers the incarnation of a record that is about to be signed, and raises that of a deletion.
static int pass_incarnation(const struct signer *signer, enum seen_kind kind, const char *namespace_name,
                            const char *name, uint64_t *incarnation)
{
    const struct hash key = seen_key(kind, namespace_name, name);
    const uint64_t own = seen_get(signer->trust->seen, key);
    char full[NAME_JOB_SIZE];
    name_join_job(namespace_name, name, full);
    if (table_record_is_crafted(*incarnation, clock_wall_ms()))
        return print_failure(
            "the last record of %s was crafted to use up that name; `katydid history` names its "
            "key, and `katydid key revoke` frees the name",
            name_short_job(full));
    if (!incarnation_exists(*incarnation))
        *incarnation = MAX_OF(*incarnation, own + incarnation_exists(own));
    else if (own > *incarnation + 1) // a failed `rm` alone hides no other content
        RETURN_IF_ERROR(
            check_withheld(signer, key, name_short_job(full), kind == SEEN_OWN_JOB ? "rm" : "secret rm"));
    if (!transient_is_job(name) && !is_dry_run(signer))
        seen_raise(signer->trust->seen, key, *incarnation);
    return COMMAND_DONE;
}

uint64_t sign_stamp(struct signer *signer)
{
    return stamp_next(&signer->stamps, clock_wall_ms());
}

static void add_trailer(const struct signer *signer, enum envelope_kind kind, struct buffer *body)
{
    struct hash salt;
    clock_entropy(&salt, sizeof salt);
    audit_entry_add_trailer(&signer->key, kind, &salt, body);
}

// Takes ownership of `body`.
static struct record_id sign_body(const struct signer *signer, enum envelope_kind kind, struct buffer body,
                                  struct buffer *out)
{
    add_trailer(signer, kind, &body);
    const struct record_id id = envelope_sign(&signer->key, kind, buffer_view(&body), out);
    signature_cache_add(signer->trust->cache, &id);
    buffer_deinit(&body);
    return id;
}

#define SIGN(name, type, kind)                                                                               \
    struct record_id name(const struct signer *signer, struct type *record, struct buffer *out)              \
    {                                                                                                        \
        struct buffer body = {0};                                                                            \
        record->authority_number = signer->authority_number;                                                 \
        type##_encode(record, &body);                                                                        \
        return sign_body(signer, kind, body, out);                                                           \
    }
SIGN(sign_pause, pause, ENVELOPE_PAUSE)
SIGN(sign_run_request, run_request, ENVELOPE_RUN_REQUEST)
SIGN(sign_event, event_record, ENVELOPE_EVENT)

// Fails, and empties `body`, if it cannot be signed. A record that another key has padded to the limit grows
// past it when it is signed again.
static int check_size(enum envelope_kind kind, const char *namespace_name, const char *name,
                      struct buffer *body)
{
    const size_t size = body->size, size_max = envelope_body_max((uint8_t)kind);
    if (size <= size_max)
        return COMMAND_DONE;
    buffer_deinit(body);
    return print_failure("%s/%s was not signed: its record would have %zu bytes, and the maximum is %zu; "
                         "shorten it, or remove it and add it again",
                         namespace_name, name, size, size_max);
}

int sign_secret(const struct signer *signer, struct secret *secret, struct buffer *out)
{
    struct buffer body = {0};
    RETURN_IF_ERROR(pass_incarnation(signer, SEEN_OWN_SECRET, secret->namespace_name, secret->name,
                                     &secret->incarnation));
    secret->version = outrank_own(signer, seen_key(SEEN_OWN_SECRET, secret->namespace_name, secret->name),
                                  secret->incarnation, secret->version, secret->stamp);
    secret->authority_number = signer->authority_number;
    secret_encode(secret, &body);
    RETURN_IF_ERROR(check_size(ENVELOPE_SECRET, secret->namespace_name, secret->name, &body));
    sign_body(signer, ENVELOPE_SECRET, body, out);
    return COMMAND_DONE;
}

struct removal sign_draft_job_removal(struct signer *signer, const struct trust_definition *version)
{
    const struct definition *job = &version->definition;
    struct removal removal = {.incarnation = job->incarnation + 1,
                              .schedule_version = job->schedule_version,
                              .stamp = sign_stamp(signer)};
    memcpy(removal.namespace_name, job->namespace_name, NAME_SIZE);
    memcpy(removal.name, job->name, NAME_SIZE);
    seen_raise(signer->trust->seen, seen_key_of_removed(&version->id), 1);
    return removal;
}

static int draft_removal(const struct signer *signer, struct removal *removal, struct buffer *out)
{
    RETURN_IF_ERROR(pass_incarnation(signer, removal->is_secret ? SEEN_OWN_SECRET : SEEN_OWN_JOB,
                                     removal->namespace_name, removal->name, &removal->incarnation));
    removal->authority_number = signer->authority_number;
    removal_encode(removal, out);
    return COMMAND_DONE;
}

int sign_removal(const struct signer *signer, struct removal *removal, struct buffer *out,
                 struct record_id *ret_id)
{
    struct buffer body = {0};
    RETURN_IF_ERROR(draft_removal(signer, removal, &body));
    const struct record_id id = sign_body(signer, ENVELOPE_DELETE, body, out);
    if (ret_id)
        *ret_id = id;
    return COMMAND_DONE;
}

static void sign_all(const struct signer *signer, struct envelope_draft *drafts, size_t count)
{
    outline_sign_all(&signer->key, drafts, count);
    for (size_t i = 0; i < count; i++)
        signature_cache_add(signer->trust->cache, &drafts[i].id);
}

static bool discard(void *context, struct bytes data)
{
    (void)context;
    (void)data;
    return true;
}

// Fails unless an adopted job can already read the files that it keeps. The jobs of one key share content, so
// the new signature would give it any of that key's files whose hash its author has named.
static int check_adopted_files(const struct signer *signer, const struct definition *definition,
                               const struct gate_origin *origin)
{
    CLEANUP(client_close) struct client reader = {0}; // the command's connection may be listing jobs
    const bool may_read_all =
        !origin->is_denied && !share_key_is_restricted(&signer->trust->log, &origin->key);
    if (may_read_all || !origin->attached.size_bytes ||
        !content_ref_equal(&origin->attached, &definition->files.attached))
        return COMMAND_DONE;
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    const struct content_stream stream = {.client = &reader, .job = job, .ref = origin->attached};
    if (signer->client->remote || !client_open_again(signer->client, &reader))
        return print_failure("%s was not signed again: the files that %s has attached cannot be checked from "
                             "here; run the command on a peer, or with --url ssh://PEER",
                             origin->subject, origin->author);
    reader.wait = signer->client->wait; // keeps the command's deadline
    reader.wait_context = signer->client->wait_context;
    const int outcome = content_stream_download(&stream, discard, NULL);
    if (!outcome)
        return COMMAND_DONE;
    return print_failure("%s was not signed again: it cannot read the files that %s has attached (%s); try "
                         "again, or replace them with `katydid set %s --attach PATH`",
                         origin->subject, origin->author, content_stream_explain(&reader, outcome),
                         name_short_job(job));
}

static int draft_definition(const struct signer *signer, struct definition *definition,
                            const struct gate_origin *origin, struct buffer *out)
{
    assert(!out->size);
    RETURN_IF_ERROR(pass_incarnation(signer, SEEN_OWN_JOB, definition->namespace_name, definition->name,
                                     &definition->incarnation));
    if (gate_is_adopted(signer, origin)) {
        definition->files.seal_key = (struct public_key){{0}}; // it could open a `cp` of the new signer
        RETURN_IF_ERROR(check_adopted_files(signer, definition, origin));
    }
    RETURN_IF_ERROR(gate_pass_job(signer, origin, definition));
    if (!is_dry_run(signer))
        gate_remember_files(signer->trust, definition);
    const char *typed;
    for (size_t i = 0; !is_dry_run(signer) && (typed = command_line_find_nth(signer->line, "collect", i));
         i++)
        gate_remember_pattern(signer->trust, &signer->operator_->id, definition, typed);
    if (!transient_is_job(definition->name))
        definition->version =
            outrank_own(signer, seen_key(SEEN_OWN_JOB, definition->namespace_name, definition->name),
                        definition->incarnation, definition->version, definition->stamp);
    definition->authority_number = signer->authority_number;
    definition_encode(definition, out);
    while (out->size > envelope_body_max(ENVELOPE_DEFINITION) && definition->selection_count) {
        definition->selection_count--; // the settings matter more than the oldest selections
        buffer_clear(out);
        definition_encode(definition, out);
    }
    return check_size(ENVELOPE_DEFINITION, definition->namespace_name, definition->name, out);
}

int sign_definition(const struct signer *signer, struct definition *definition,
                    const struct gate_origin *origin, struct buffer *out, struct record_id *ret_id)
{
    struct envelope_draft draft = {.kind = ENVELOPE_DEFINITION, .record = out};
    RETURN_IF_ERROR(draft_definition(signer, definition, origin, out));
    add_trailer(signer, draft.kind, out);
    sign_all(signer, &draft, 1);
    if (ret_id)
        *ret_id = draft.id;
    return COMMAND_DONE;
}

struct sign_batch {
    const struct signer *signer;
    struct envelope_draft *drafts; // owned, with their records
    size_t count, capacity;
};

struct sign_batch *sign_batch_new(const struct signer *signer)
{
    return base_copy(&(struct sign_batch){.signer = signer}, sizeof(struct sign_batch));
}

void sign_batch_free(struct sign_batch *batch)
{
    if (!batch)
        return;
    for (size_t i = 0; i < batch->count; i++) {
        buffer_deinit(batch->drafts[i].record);
        free(batch->drafts[i].record);
    }
    free(batch->drafts);
    free(batch);
}

// Takes ownership of `body`.
static void add_draft(struct sign_batch *batch, enum envelope_kind kind, struct buffer body)
{
    *APPEND(batch->drafts, batch->count, batch->capacity) =
        (struct envelope_draft){.kind = kind, .record = base_copy(&body, sizeof body)};
}

int sign_batch_add_definition(struct sign_batch *batch, struct definition *definition,
                              const struct gate_origin *origin)
{
    struct buffer body = {0};
    RETURN_IF_ERROR(draft_definition(batch->signer, definition, origin, &body));
    add_draft(batch, ENVELOPE_DEFINITION, body);
    return COMMAND_DONE;
}

int sign_batch_add_removal(struct sign_batch *batch, struct removal *removal)
{
    struct buffer body = {0};
    RETURN_IF_ERROR(draft_removal(batch->signer, removal, &body));
    add_draft(batch, ENVELOPE_DELETE, body);
    return COMMAND_DONE;
}

struct bytes *sign_batch_finish(struct sign_batch *batch, size_t *ret_count)
{
    struct bytes *records = base_alloc(batch->count + 1, sizeof *records);
    sign_all(batch->signer, batch->drafts, batch->count);
    for (size_t i = 0; i < batch->count; i++)
        records[i] = buffer_view(batch->drafts[i].record);
    *ret_count = batch->count;
    return records;
}

static int put_batch(struct client *client, const struct trust *trust, const struct bytes *records,
                     size_t count, bool follow)
{
    struct control_reply reply;
    int status = COMMAND_DONE;
    size_t reply_count = 0;
    struct control_request request = {
        .kind = CONTROL_PUT, .records = records, .record_count = count, .follow = follow, .replicas = true};
    client_send(client, &request);
    while (client_next(client, CONTROL_REPLY_PUT, &reply)) {
        if (reply.is.put.outcome == CONTROL_PUT_REFUSED)
            status = print_failure("refused: %s", reply.is.put.text);
        else if (reply_count < count)
            shown_add(trust, records[reply_count], SHOWN_OWN);
        reply_count++;
    }
    // A record without a reply may take effect too, and the user may rely on that.
    for (size_t i = reply_count; i < count; i++)
        shown_add(trust, records[i], SHOWN_OWN);
    const bool has_notice = client->end.exit_status == COMMAND_DONE && client->end.text[0];
    const int end = has_notice && client->has_put_notice ? COMMAND_DONE : client_end(client);
    client->has_put_notice |= has_notice;
    if (status == COMMAND_DONE && end == COMMAND_DONE && reply_count != count)
        return print_failure("the agent did not confirm every record; check the result with `katydid jobs`");
    return status != COMMAND_DONE ? status : end;
}

// Returns how many of the records fit into one request.
static size_t batch_length(const struct bytes *records, size_t count)
{
    size_t length = 0, size = 0;
    while (length < count && length < CONTROL_RECORD_COUNT_MAX &&
           (!length || size + records[length].size <= BATCH_SIZE_MAX))
        size += records[length++].size;
    return length;
}

int sign_put(struct client *client, const struct trust *trust, const struct bytes *records, size_t count)
{
    int status = COMMAND_DONE;
    own_entries_save(trust, records, count, false);
    seen_save(trust->seen); // a host can keep the records, and stall until the user kills the command
    for (size_t at = 0, batch = 1; at < count && status == COMMAND_DONE; batch++) {
        size_t end = at + batch_length(records + at, count - at);
        // A remote client would not notice a restart of the agent, so each of its batches must be durable.
        status = put_batch(client, trust, records + at, end - at,
                           !client->remote && end < count && batch % BATCH_DURABLE_COUNT);
        // After a reconnect, start again from the first record, because the restarted agent may have lost
        // batches that were not yet durable.
        at = at && client->reconnect_count ? 0 : end;
    }
    if (status == COMMAND_DONE)
        own_entries_save(trust, records, count, true);
    return status;
}

void sign_print(const struct trust *trust, const struct bytes *records, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        size_t size = sodium_base64_ENCODED_LEN(records[i].size, sodium_base64_VARIANT_ORIGINAL);
        AUTO_FREE char *text = base_alloc(size, 1);
        sodium_bin2base64(text, size, records[i].data, records[i].size, sodium_base64_VARIANT_ORIGINAL);
        json_array_append_new(list, json_string(text));
        gate_remember_printed(trust, records[i]);
    }
    result_write(json_pack("{s:o}", "records", list));
}

size_t sign_target_count_max(void)
{
#ifdef KATYDID_TESTING
    if (getenv("KATYDID_FEW_TARGETS"))
        return 2;
#endif
    return LIMIT_TARGET_COUNT_MAX;
}
