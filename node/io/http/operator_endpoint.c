#include "node/io/http/operator_endpoint.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/permission_check.h"
#include "node/os/clock.h"
#include "proto/base/text.h"

#define SCHEME "Katydid "

struct operator_key {
    struct public_key key;
    int64_t granted_ms, not_after_ms;
};

struct credential { // consists of bytes only, so it has no padding
    struct public_key key;
    uint8_t wall_ms[8];
    struct hash body;
    struct signature signature;
};

void operator_keys_update(struct operator_keys *keys, const struct authority_log *log)
{
    if (keys->entry_count == log->entry_count)
        return;
    keys->entry_count = log->entry_count;
    pthread_mutex_lock(&keys->mutex);
    free(keys->items);
    keys->fleet = log->fleet;
    keys->items = base_alloc(log->operator_count + 1, sizeof *keys->items);
    keys->count = 0;
    for (size_t i = 0; i < log->operator_count; i++) {
        const struct authority_log_operator *each = &log->operators[i];
        const struct authority_log_grant *grant = &each->grants[each->grant_count - 1];
        if (!each->is_revoked)
            keys->items[keys->count++] =
                (struct operator_key){each->key, grant->granted_ms, grant->not_after_ms};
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
    crypto_sign_detached(credential.signature.b, NULL, hash.b, sizeof hash.b, signer->secret.b);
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
    http_trust(client);
    return true;
}

static void add_frame(struct format_body *body, const struct control_reply *reply)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    struct control_reply copy = *reply;
    copy.last = reply->kind == CONTROL_REPLY_END; // the gateway always ends with such a reply
    control_reply_encode(&copy, &message);
    buffer_add_u32(&body->text, (uint32_t)message.size);
    buffer_add(&body->text, message.data, message.size);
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

bool operator_read(struct http_client *client, const struct http_request *request,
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
    *ret_call = (struct route_call){.route = &ROUTE};
    buffer_add(&ret_call->request, request->body.data, request->body.size);
    return true;
}
