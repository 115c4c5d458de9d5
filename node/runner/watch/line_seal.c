#include "node/runner/watch/line_seal.h"

#include <sodium.h>
#include <string.h>

#include "node/runner/disk/runner_key.h"

enum { HALF_SIZE = HASH_SIZE / 2 };

int line_seal_load_key(int runner_directory, struct hash *ret_key)
{
    struct dh_secret secret;
    const int r = runner_key_load(runner_directory, &secret);
    if (r == 0)
        *ret_key = hash_tagged("katydid-line-key", bytes_of(&secret, sizeof secret));
    sodium_memzero(&secret, sizeof secret);
    return r;
}

struct hash line_seal_hash_settings(const struct definition *definition)
{
    struct definition settings = {.shell = definition_find_stream(definition)->command,
                                  .directory = definition->directory,
                                  .environment = definition->environment,
                                  .environment_count = definition->environment_count,
                                  .env_file = definition->env_file,
                                  .secrets = definition->secrets,
                                  .secret_count = definition->secret_count,
                                  .privileges = definition->privileges};
    memcpy(settings.user, definition->user, sizeof settings.user);
    return definition_content(&settings);
}

static struct hash mac_of(const struct hash *key, const struct event_record *line, struct bytes fact)
{
    const uint64_t numbers[] = {line->incarnation, line->position.series,      line->position.offset,
                                line->stamp,       (uint64_t)line->expires_ms, line->is_webhook,
                                line->repeat,      line->payload.size_bytes,   line->data.size};
    struct hasher hasher;
    hasher_start(&hasher, "katydid-line-seal");
    hasher_add(&hasher, key, sizeof *key);
    hasher_add_text(&hasher, line->namespace_name);
    hasher_add_text(&hasher, line->name);
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        hasher_add_u64(&hasher, numbers[i]);
    hasher_add(&hasher, &line->delivery, sizeof line->delivery);
    hasher_add(&hasher, &line->payload.hash, sizeof line->payload.hash);
    hasher_add(&hasher, line->data.data, line->data.size);
    hasher_add(&hasher, fact.data, fact.size);
    return hasher_finish(&hasher);
}

struct hash line_seal_make(const struct hash *key, const struct event_record *line,
                           const struct line_seal_origin *origin)
{
    struct hash seal = mac_of(key, line, bytes_of(&origin->settings, sizeof origin->settings));
    const struct hash second = mac_of(key, line, bytes_of(&origin->signer, sizeof origin->signer));
    memcpy(seal.b + HALF_SIZE, second.b + HALF_SIZE, HALF_SIZE);
    return seal;
}

bool line_seal_is_of(const struct hash *key, const struct event_record *line,
                     const struct definition *definition)
{
    const struct hash settings = line_seal_hash_settings(definition);
    const struct hash mac = mac_of(key, line, bytes_of(&settings, sizeof settings));
    return sodium_memcmp(mac.b, line->seal.b, HALF_SIZE) == 0;
}

const struct authority_log_operator *line_seal_find_signer(const struct hash *key,
                                                           const struct event_record *line,
                                                           const struct authority_log *authority)
{
    for (size_t i = 0; i < authority->operator_count; i++) {
        const struct hash mac = mac_of(key, line, bytes_of(&authority->operators[i].id, NODE_ID_SIZE));
        if (sodium_memcmp(mac.b + HALF_SIZE, line->seal.b + HALF_SIZE, HALF_SIZE) == 0)
            return &authority->operators[i];
    }
    return NULL;
}
