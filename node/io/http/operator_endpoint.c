#include "node/io/http/operator_endpoint.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "crdt/table_record.h"
#include "node/os/clock.h"
#include "proto/base/text.h"

#define SCHEME "Katydid "

struct operator_key {
    struct public_key key;
    int64_t granted_ms, not_after_ms;
    bool is_restricted;
    char *namespaces; // owned; comma-separated, or NULL for all
};

struct credential { // consists of bytes only, so it has no padding
    struct public_key key;
    uint8_t wall_ms[8];
    struct hash body;
    struct signature signature;
};

void operator_keys_clear(struct operator_keys *keys)
{
    while (keys->count)
        free(keys->items[--keys->count].namespaces);
    free(keys->items);
    keys->items = NULL;
}

static char *list_namespaces(const struct scope *scope)
{
    struct buffer list = {0};
    if (scope_has_namespace(scope, "*"))
        return NULL;
    for (size_t i = 0; i < scope->namespace_count; i++)
        buffer_add_format(&list, "%s,", scope->namespaces[i]);
    buffer_add_u8(&list, 0);
    return (char *)list.data;
}

void operator_keys_update(struct operator_keys *keys, const struct authority_log *log)
{
    if (keys->generation == log->generation)
        return;
    keys->generation = log->generation;
    pthread_mutex_lock(&keys->mutex);
    operator_keys_clear(keys);
    keys->fleet = log->fleet;
    keys->items = base_alloc(log->operator_count + 1, sizeof *keys->items);
    for (size_t i = 0; i < log->operator_count; i++) {
        const struct authority_log_operator *each = &log->operators[i];
        const struct authority_log_grant *grant = &each->grants[each->grant_count - 1];
        if (!each->is_revoked)
            keys->items[keys->count++] =
                (struct operator_key){each->key, grant->granted_ms, grant->not_after_ms,
                                      !scope_is_unrestricted(&grant->scope), list_namespaces(&grant->scope)};
    }
    pthread_mutex_unlock(&keys->mutex);
}

static struct hash hash_body(struct bytes body)
{
    return hash_tagged("katydid-request-body-1", body);
}

static struct hash hash_signed(const struct fleet_id *fleet, const struct credential *credential)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-request-1");
    hasher_add(&hasher, fleet, sizeof *fleet);
    hasher_add(&hasher, credential, offsetof(struct credential, signature));
    return hasher_finish(&hasher);
}

void operator_sign(const struct envelope_signer *signer, struct bytes body, struct buffer *out)
{
    struct credential credential = {.key = signer->key, .body = hash_body(body)};
    char text[2 * sizeof credential + 1];
    bytes_store((uint64_t)clock_wall_ms(), credential.wall_ms, sizeof credential.wall_ms);
    const struct hash hash = hash_signed(&signer->fleet, &credential);
    envelope_sign_bytes(signer, bytes_of(hash.b, sizeof hash.b), &credential.signature);
    hex_encode(&credential, sizeof credential, text);
    buffer_add_format(out, SCHEME "%s", text);
}

static bool parse_credential(const struct http_request *request, struct credential *ret)
{
    const char *text = text_after(request->authorization, SCHEME);
    return text && strlen(text) == 2 * sizeof *ret && hex_decode(text, ret, sizeof *ret);
}

static bool is_authentic(struct operator_keys *keys, const struct credential *credential, int64_t wall_ms)
{
    bool is_valid = false;
    pthread_mutex_lock(&keys->mutex);
    const struct fleet_id fleet = keys->fleet;
    for (size_t i = 0; i < keys->count; i++) {
        const struct operator_key *each = &keys->items[i];
        if (memcmp(&each->key, &credential->key, sizeof each->key) == 0)
            is_valid = (!each->not_after_ms || wall_ms <= each->not_after_ms) &&
                       !permission_term_is_postdated(each->granted_ms, each->not_after_ms, wall_ms);
    }
    pthread_mutex_unlock(&keys->mutex);
    const struct hash hash = hash_signed(&fleet, credential);
    return is_valid && crypto_sign_verify_detached(credential->signature.b, hash.b, sizeof hash.b,
                                                   credential->key.b) == 0;
}

static bool is_restricted_key(struct operator_keys *keys, const struct public_key *key)
{
    pthread_mutex_lock(&keys->mutex);
    const struct operator_key *found = FIND_BY(keys->items, keys->count, key, key);
    const bool is_restricted = !found || found->is_restricted;
    pthread_mutex_unlock(&keys->mutex);
    return is_restricted;
}

bool operator_admit(struct operator_keys *keys, struct http_client *client,
                    const struct http_request *request)
{
    struct credential credential;
    const int64_t wall_ms = clock_wall_ms();
    if (strcmp(request->method, "POST") != 0 || !parse_credential(request, &credential)) {
        http_refuse(client, 403,
                    "this path is for `katydid apply --url`; a proxy must pass on its Authorization header");
        return false;
    }
    if (!is_authentic(keys, &credential, wall_ms)) {
        http_refuse(
            client, 403,
            "the key is not granted, revoked, expired or of another fleet; see `katydid key list` on a node");
        return false;
    }
    const int64_t signed_ms = (int64_t)bytes_load(credential.wall_ms, sizeof credential.wall_ms);
    if (signed_ms < wall_ms - LIMIT_STAMP_AHEAD_MS || signed_ms > wall_ms + LIMIT_STAMP_AHEAD_MS) {
        http_refuse(client, 403,
                    "your clock and the node's differ by more than a minute; correct the clock first");
        return false;
    }
    const struct node_id id = node_id_of(&credential.key);
    if (!http_charge(client, &id, is_restricted_key(keys, &credential.key))) {
        http_refuse(client, 429, "this key has too many requests in progress; try again in a moment");
        return false;
    }
    http_trust(client);
    return true;
}

// Returns a copy of the key's `namespaces`. A key that was revoked while its request arrived has none.
static char *copy_namespaces(struct operator_keys *keys, const struct public_key *key)
{
    pthread_mutex_lock(&keys->mutex);
    const struct operator_key *found = FIND_BY(keys->items, keys->count, key, key);
    const char *namespaces = found ? found->namespaces : "";
    char *copy = namespaces ? base_copy_text(namespaces) : NULL;
    pthread_mutex_unlock(&keys->mutex);
    return copy;
}

static bool has_job(const char *namespaces, const char *job)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    return name_split_job(job, namespace_name, name) && name_is_listed(namespace_name, namespaces);
}

static bool has_record(const char *namespaces, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields fields;
    if (envelope_parse(record, &envelope))
        return false;
    return envelope.kind <= ENVELOPE_NODE || (!table_record_read(&envelope, &arena, &fields) &&
                                              name_is_listed(fields.namespace_name, namespaces));
}

// Removes from a reply what may concern other namespaces. Returns false if nothing is left.
static bool restrict_reply(const char *namespaces, struct control_reply *reply)
{
    enum { NOT_FOUND = 4 };
    if (reply->exit_status == NOT_FOUND) // the agent suggests similar names
        reply->text = "not found";
    switch (reply->kind) {
    case CONTROL_REPLY_STATUS:
        reply->is.status.problem_count = reply->is.status.finding_count = 0;
        return true;
    case CONTROL_REPLY_RECORD:
        return has_record(namespaces, reply->is.record);
    case CONTROL_REPLY_JOB:
        return has_job(namespaces, reply->is.job.job);
    case CONTROL_REPLY_RUN:
        return has_job(namespaces, reply->is.run.job);
    case CONTROL_REPLY_QUEUE_ENTRY:
        reply->is.queue_entry.behind = "";
        return has_job(namespaces, reply->is.queue_entry.job);
    case CONTROL_REPLY_EVENT_LOG: // about the job of the request
    case CONTROL_REPLY_END:
    case CONTROL_REPLY_MEMBER:
    case CONTROL_REPLY_PUT:
    case CONTROL_REPLY_QUEUE:
        return true;
    default:
        return false;
    }
}

// Returns true unless the request names another namespace's job, or searches all jobs or their history.
static bool is_within(const char *namespaces, const struct control_request *request)
{
    if (request->run[0] || (request->search && request->search[0]) || (request->after && request->after[0]))
        return false;
    return request->job[0] ? has_job(namespaces, request->job) : request->kind != CONTROL_RUNS;
}

static void add_frame(struct format_body *body, const struct control_reply *reply)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    struct control_reply copy = *reply;
    if (body->only && !restrict_reply(body->only, &copy))
        return;
    copy.last = reply->kind == CONTROL_REPLY_END; // the gateway always ends with such a reply
    control_reply_encode(&copy, &message);
    buffer_add_blob(&body->text, buffer_view(&message));
}

static bool is_allowed(const struct control_request *request)
{
    static const enum control_request_kind KINDS[] = {
        CONTROL_STATUS, CONTROL_MEMBERS, CONTROL_AUTHORITY, CONTROL_PUT,     CONTROL_JOBS,
        CONTROL_JOB,    CONTROL_RUNS,    CONTROL_QUEUE,     CONTROL_SECRETS, CONTROL_PREFLIGHT};
    for (size_t i = 0; i < COUNT_OF(KINDS); i++)
        if (request->kind == KINDS[i])
            return !request->follow;
    return false;
}

bool operator_read(struct operator_keys *keys, struct http_client *client, const struct http_request *request,
                   struct route_call *ret_call)
{
    static const struct format FRAMES = {
        .type = "application/octet-stream", .add = add_frame, .end = add_frame, .is_tunnel = true};
    static const struct route ROUTE = {.path = OPERATOR_PATH, .format = &FRAMES, .mode = ROUTE_FINITE};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct credential credential;
    struct control_request decoded;
    const struct hash body = hash_body(request->body);
    if (!parse_credential(request, &credential) || !hash_equal(&credential.body, &body)) {
        http_refuse(client, 403, "the body is not the one that was signed");
        return false;
    }
    if (control_request_decode(request->body, &arena, &decoded) || !is_allowed(&decoded)) {
        http_refuse(client, 400,
                    "this request is not available with --url; check that the agent and the command are the "
                    "same version");
        return false;
    }
    char *namespaces = copy_namespaces(keys, &credential.key);
    if (namespaces && !is_within(namespaces, &decoded)) {
        free(namespaces);
        http_refuse(client, 403,
                    "the key may read only its own namespaces, not %.127s; run the command on a node, or see "
                    "`katydid key grant`",
                    decoded.job[0] ? decoded.job : "all jobs");
        return false;
    }
    *ret_call = (struct route_call){.route = &ROUTE, .only = namespaces};
    decoded.payer = node_id_of(&credential.key);
    if (is_restricted_key(keys, &credential.key))
        ret_call->share = decoded.payer;
    control_request_encode(&decoded, &ret_call->request);
    return true;
}
