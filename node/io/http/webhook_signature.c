#include "node/io/http/webhook_signature.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/http/route_table.h"
#include "proto/base/text.h"

enum { MAC_SIZE = crypto_auth_hmacsha256_BYTES, MAC_BYTE_STEPS = 2 };

static const struct scheme {
    const char *header, *prefix;
    const char *id_header, *time_header; // NULL if only the body is signed
} SCHEMES[] = {
    {"webhook-signature", "v1,", "webhook-id", "webhook-timestamp"},
    {"svix-signature", "v1,", "svix-id", "svix-timestamp"},
    {"X-Hub-Signature-256", "sha256=", NULL, NULL},
    {"X-Hub-Signature", "sha256=", NULL, NULL},
    {"X-Gitea-Signature", "", NULL, NULL},
};

// Returns "" if the header is missing or repeated.
static const char *header_of(const struct webhook_request *request, const char *name)
{
    const char *value = name ? http_find_header(request->client, name) : NULL;
    return value ? value : "";
}

// Decodes base64 with an optional "whsec_" and optional padding into `out`. Returns nothing if it is invalid.
static struct bytes decode_key(struct bytes text, uint8_t out[WEBHOOK_SECRET_SIZE_MAX])
{
    static const char PREFIX[] = "whsec_";
    const size_t at =
        text.size >= strlen(PREFIX) && memcmp(text.data, PREFIX, strlen(PREFIX)) == 0 ? strlen(PREFIX) : 0;
    size_t size = 0;
    const int error =
        sodium_base642bin(out, WEBHOOK_SECRET_SIZE_MAX, (const char *)text.data + at, text.size - at, "=",
                          &size, NULL, sodium_base64_VARIANT_ORIGINAL_NO_PADDING);
    return bytes_of(out, error ? 0 : size);
}

// Returns true if one of the space-separated `signatures` is `prefix` and `expected`.
static bool is_listed(const char *signatures, const char *prefix, const char *expected)
{
    for (const char *at = signatures; *at; at += strspn(at, " ")) {
        const size_t size = strcspn(at, " "), skipped = strlen(prefix);
        if (size == skipped + strlen(expected) && memcmp(at, prefix, skipped) == 0 &&
            sodium_memcmp(at + skipped, expected, size - skipped) == 0)
            return true;
        at += size;
    }
    return false;
}

static bool is_signed(const struct webhook_request *request, const struct scheme *scheme, struct bytes key,
                      struct hash *ret_hash)
{
    CLEANUP(buffer_deinit) struct buffer head = {0};
    const char *signatures = header_of(request, scheme->header);
    uint8_t decoded[WEBHOOK_SECRET_SIZE_MAX], mac[MAC_SIZE];
    char expected[2 * MAC_SIZE + 1];
    crypto_auth_hmacsha256_state state;
    if (scheme->id_header) {
        key = decode_key(key, decoded);
        buffer_add_format(&head, "%s.%s.", header_of(request, scheme->id_header),
                          header_of(request, scheme->time_header));
    }
    if (!key.size || !signatures[0] ||
        !work_budget_spend(request->budget, MAC_BYTE_STEPS * (head.size + request->body.size)))
        return false;
    crypto_auth_hmacsha256_init(&state, key.data, key.size);
    crypto_auth_hmacsha256_update(&state, head.data, head.size);
    crypto_auth_hmacsha256_update(&state, request->body.data, request->body.size);
    crypto_auth_hmacsha256_final(&state, mac);
    if (scheme->id_header)
        sodium_bin2base64(expected, sizeof expected, mac, sizeof mac, sodium_base64_VARIANT_ORIGINAL);
    else
        sodium_bin2hex(expected, sizeof expected, mac, sizeof mac);
    if (!is_listed(signatures, scheme->prefix, expected))
        return false;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-signed-request-1");
    hasher_add(&hasher, head.data, head.size);
    hasher_add(&hasher, request->body.data, request->body.size);
    *ret_hash = hasher_finish(&hasher);
    return true;
}

static bool is_recent(const char *time, int64_t now_s)
{
    char *end;
    const long long time_s = strtoll(time, &end, 10);
    return !*end && time_s >= now_s - WEBHOOK_TOLERANCE_S && time_s <= now_s + WEBHOOK_TOLERANCE_S;
}

// Returns the line of `secret` that begins at *at, and advances *at past it.
static struct bytes next_key(struct bytes secret, size_t *at)
{
    const size_t start = *at;
    while (*at < secret.size && secret.data[*at] != '\n' && secret.data[*at] != '\r')
        ++*at;
    return bytes_of(secret.data + start, (*at)++ - start);
}

static bool is_key(const char *token, struct bytes secret)
{
    for (size_t at = 0; token[0] && at < secret.size;) {
        const struct bytes key = next_key(secret, &at);
        if (key.size == strlen(token) && sodium_memcmp(key.data, token, key.size) == 0)
            return true;
    }
    return false;
}

static enum webhook_outcome verify(const struct webhook_request *request, struct bytes secret,
                                   struct webhook_signed *ret_signed)
{
    const bool has_token = is_key(header_of(request, WEBHOOK_TOKEN_HEADER), secret);
    for (size_t at = 0; at < secret.size;) {
        const struct bytes key = next_key(secret, &at);
        for (const struct scheme *scheme = SCHEMES; scheme < SCHEMES + COUNT_OF(SCHEMES); scheme++) {
            struct hash hash;
            if (!is_signed(request, scheme, key, &hash))
                continue;
            if (scheme->time_header &&
                !is_recent(header_of(request, scheme->time_header), request->wall_ms / 1000))
                return WEBHOOK_STALE_SIGNATURE;
            *ret_signed = (struct webhook_signed){header_of(request, scheme->id_header), hash, has_token};
            return WEBHOOK_ACCEPTED;
        }
    }
    if (has_token) { // without a hash: whoever could replay the request has the secret
        *ret_signed = (struct webhook_signed){.id = "", .has_token = true};
        return WEBHOOK_ACCEPTED;
    }
    return secret.size ? WEBHOOK_WRONG_SIGNATURE : WEBHOOK_NO_SECRET;
}

enum webhook_outcome webhook_signature_verify(const struct webhook_request *request, struct bytes secret,
                                              struct webhook_signed *ret_signed)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const enum webhook_outcome outcome = verify(request, secret, ret_signed);
    if (outcome != WEBHOOK_WRONG_SIGNATURE || !header_of(request, "X-Gitea-Signature")[0])
        return outcome;
    // Gitea signs its JSON before it wraps that in a form. Any other field would be unsigned.
    const char *form = arena_text(&arena, request->body), *value = text_after(form, "payload=");
    if (!value || strcspn(form, "&") != request->body.size)
        return outcome;
    struct webhook_request unwrapped = *request;
    unwrapped.body = route_unescape(&value, "&", &arena);
    return verify(&unwrapped, secret, ret_signed);
}
