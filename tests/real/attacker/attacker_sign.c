// attacker_sign.c - uses real keys to sign records that the keys are not authorized to sign.
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crdt/hlc_stamp.h"
#include "node/cli/keys/keystore.h"
#include "node/os/clock.h"
#include "node/runner/disk/agent_keys.h"
#include "proto/peer/invite_token.h"
#include "proto/record/admission_proof.h"
#include "proto/record/definition.h"
#include "proto/record/secret_record.h"
#include "tests/real/attacker/attacker.h"

enum { SINCE_MS = 3600 * 1000, WEEK_MS = 7 * 24 * 3600 * 1000 };

static struct envelope_signer signer_of(const char *path)
{
    struct stat status;
    struct agent_keys keys;
    struct keystore_key key;
    char net[4096];
    if (stat(path, &status) == 0 && S_ISDIR(status.st_mode)) {
        snprintf(net, sizeof net, "%s/net", path);
        int folder = open(net, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (folder < 0 || agent_keys_load(folder, &keys) != 0)
            attacker_fail("cannot load node keys from %s", path);
        close(folder);
        return agent_keys_signer(&keys);
    }
    if (keystore_load(path, &key) != 0)
        attacker_fail("cannot load key file %s", path);
    return keystore_signer(&key);
}

static struct definition definition_of(char **words)
{
    static const struct definition_trigger every_second = {.kind = DEFINITION_EVERY, .period_ms = 1000};
    int64_t now_ms = clock_wall_ms();
    struct definition definition = {.incarnation = 1,
                                    .version = 1,
                                    .stamp = stamp_of_wall_ms(now_ms),
                                    .schedule_version = 1,
                                    .since = stamp_of_wall_ms(now_ms - SINCE_MS),
                                    .authority_number = strtoull(words[0], NULL, 10),
                                    .triggers = &every_second,
                                    .trigger_count = 1,
                                    .zone = "UTC"};
    const char *slash = strchr(words[1], '/');
    if (!slash)
        attacker_fail("%s: expected NAMESPACE/NAME[,LABEL=VALUE]", words[1]);
    snprintf(definition.namespace_name, sizeof definition.namespace_name, "%.*s", (int)(slash - words[1]),
             words[1]);
    static struct label where;
    if (sscanf(slash + 1, "%63[^,],%63[^=]=%63s", definition.name, where.key, where.value) == 3)
        definition.where = (struct labels){&where, 1};
    if (getenv("ATTACKER_LAST_INCARNATION"))
        definition.incarnation = INT64_MAX;
    definition.is_upgrade = getenv("ATTACKER_UPGRADE_FLAG") != NULL;
    if (getenv("ATTACKER_EDIT_WITH_INPUT")) { // claims to be an edit, but names no base
        definition.version = 2;
        definition.standard_input = "marker";
        definition.trigger_count = 0;
        definition.time_limit_ms = 60000;
    }
    static const struct definition_pair UNSORTED[] = {{"B", "1"}, {"A", "1"}};
    if (getenv("ATTACKER_UNSORTED_VARIABLES")) {
        definition.environment = UNSORTED;
        definition.environment_count = COUNT_OF(UNSORTED);
    }
    static const char *const LABELS[] = {"marker"};
    if (getenv("ATTACKER_PATH_WITHOUT_CONTENT")) // no job file can say this
        definition.files = (struct definition_files){.sources = LABELS, .source_count = 1};
    const char *hash = getenv("ATTACKER_CONTENT_HASH"), *size = getenv("ATTACKER_CONTENT_SIZE");
    if (hash && size && hex_decode(hash, definition.files.attached.hash.b, HASH_SIZE))
        definition.files.attached.size_bytes = strtoull(size, NULL, 10);
    snprintf(definition.user, sizeof definition.user, "%s", words[2]);
    return definition;
}

static struct record_id sign(const struct envelope_signer *signer, const struct definition *definition,
                             struct buffer *out)
{
    struct buffer body = {0};
    definition_encode(definition, &body);
    struct record_id id = envelope_sign(signer, ENVELOPE_DEFINITION, buffer_view(&body), out);
    buffer_deinit(&body);
    return id;
}

static void write_record(const char *path, const struct buffer *record)
{
    FILE *file = fopen(path, "wb");
    if (!file || fwrite(record->data, 1, record->size, file) != record->size || fclose(file) != 0)
        attacker_fail("cannot write %s", path);
}

int attacker_sign_node(int argc, char **argv)
{
    const struct envelope_signer signer = signer_of(argv[1]);
    struct label site = {.key = "site"};
    struct node_record record = {.node_key = signer_of(argv[3]).key,
                                 .runner_key = signer.key,
                                 .labels = {&site, 1},
                                 .weight = 100,
                                 .serial =
                                     (uint64_t)(strcmp(argv[5], "last") == 0 ? INT64_MAX : clock_wall_ms()) &
                                     ~(1ULL << NODE_RECORD_DRAIN_SHIFT),
                                 .authority_number = strtoull(argv[2], NULL, 10),
                                 .is_expelled = argc > 6};
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    snprintf(record.name, sizeof record.name, "%s", argv[4]);
    snprintf(site.value, sizeof site.value, "%s", argv[5]);
    node_record_encode(&record, &body);
    envelope_sign(&signer, ENVELOPE_NODE, buffer_view(&body), &envelope);
    write_record(argv[0], &envelope);
    return 0;
}

int attacker_sign_part(int argc, char **argv)
{
    (void)argc;
    const struct envelope_signer root = signer_of(argv[1]), author = signer_of(argv[4]);
    CLEANUP(buffer_deinit) struct buffer body = {0}, out = {0};
    struct record_prefix kept;
    struct authority_entry entry = {
        .number = strtoull(argv[2], NULL, 10),
        .change = AUTHORITY_REVOKE,
        .revoke = {.key = author.key, .stamp = 1, .keep = &kept, .keep_count = 1, .more = true}};
    struct envelope envelope;
    uint8_t record[4096];
    FILE *file = fopen(argv[0], "r");
    if (!file || envelope_parse(bytes_of(record, fread(record, 1, sizeof record, file)), &envelope) ||
        fclose(file) || !hex_decode(argv[3], entry.previous.b, HASH_SIZE))
        attacker_fail("invalid record or parent");
    const struct record_id id = envelope_id(&envelope, &root.fleet, &author.key);
    memcpy(&kept, &id, sizeof kept);
    authority_entry_encode(&entry, &body);
    envelope_sign(&root, ENVELOPE_AUTHORITY, buffer_view(&body), &out);
    write_record(argv[0], &out);
    return 0;
}

int attacker_sign_admission(int argc, char **argv)
{
    (void)argc;
    const struct envelope_signer inviter = signer_of(argv[1]);
    struct envelope_signer holder, planted;
    struct token token;
    size_t position;
    uint8_t seed[TOKEN_SEED_SIZE];
    if (token_decode(bytes_of_text(argv[2]), &token, &position) != 0)
        attacker_fail("invalid token");
    clock_entropy(seed, sizeof seed);
    envelope_keypair(seed, &planted.key, &planted.secret);
    envelope_keypair(token.seed, &holder.key, &holder.secret);
    struct admission admission = {
        .invite = token.invite, .node_key = planted.key, .runner_key = {{9}}, .at_ms = clock_wall_ms()};
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    snprintf(admission.name, sizeof admission.name, "%s", argv[3]);
    admission_proof_sign(&admission, strcmp(argv[4], "token") == 0 ? &holder.secret : &inviter.secret,
                         &planted.secret);
    admission_encode(&admission, &body);
    envelope_sign(&inviter, ENVELOPE_ADMISSION, buffer_view(&body), &envelope);
    write_record(argv[0], &envelope);
    return 0;
}

int attacker_sign_secret(int argc, char **argv)
{
    (void)argc;
    const struct envelope_signer signer = signer_of(argv[1]), reader = signer_of(argv[3]),
                                 node = signer_of(argv[4]);
    struct secret_reader readers[] = {{.id = node_id_of(&reader.key)}, {node_id_of(&node.key), {{9}}}};
    const struct secret_sealing sealing = {.fleet = &signer.fleet,
                                           .readers = readers,
                                           .reader_count = COUNT_OF(readers),
                                           .ephemeral_key = {{1}}};
    struct secret secret = {.namespace_name = "lab",
                            .name = "TOKEN",
                            .incarnation = getenv("ATTACKER_LAST_INCARNATION") ? INT64_MAX : 1,
                            .version = 1,
                            .stamp = stamp_of_wall_ms(clock_wall_ms()),
                            .authority_number = strtoull(argv[2], NULL, 10),
                            .selection.has_workers = true};
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    if (crypto_sign_ed25519_pk_to_curve25519(readers[0].key.b, reader.key.b) != 0 ||
        !secret_seal(&secret, &(struct secret_value){1, "x"}, &sealing, &arena))
        attacker_fail("cannot seal to the key in %s", argv[3]);
    secret_encode(&secret, &body);
    envelope_sign(&signer, ENVELOPE_SECRET, buffer_view(&body), &envelope);
    write_record(argv[0], &envelope);
    return 0;
}

int attacker_sign_needs(int argc, char **argv)
{
    (void)argc;
    const struct envelope_signer signer = signer_of(argv[1]);
    const char *feature = argv[5], *node = argv[6];
    struct definition definition = definition_of(argv + 2);
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    definition.triggers = &(struct definition_trigger){
        .kind = DEFINITION_EVERY, .period_ms = WEEK_MS, .anchor_ms = clock_wall_ms() - 2 * SINCE_MS};
    definition.shell = "true";
    definition.needs = &feature;
    definition.need_count = 1;
    definition.not_nodes = &node;
    definition.not_node_count = 1;
    (void)sign(&signer, &definition, &envelope);
    write_record(argv[0], &envelope);
    return 0;
}

int attacker_sign(int argc, char **argv)
{
    struct envelope_signer signer = signer_of(argv[1]);
    struct definition definition = definition_of(argv + 3);
    struct buffer envelope = {0}, other = {0};
    char text[2 * HASH_SIZE + 1];
    if (strcmp(argv[2], "own") != 0 && !hex_decode(argv[2], signer.fleet.hash.b, HASH_SIZE))
        attacker_fail("invalid fleet id: %s", argv[2]);
    definition.shell = argv[6];
    struct record_id id = sign(&signer, &definition, &envelope);
    if (argc > 7) {
        definition.shell = argv[7];
        id = sign(&signer, &definition, &other);
        memcpy(other.data + 2 + NODE_ID_SIZE, envelope.data + 2 + NODE_ID_SIZE, SIGNATURE_SIZE);
    }
    write_record(argv[0], argc > 7 ? &other : &envelope);
    hex_encode(id.hash.b, HASH_SIZE, text);
    puts(text);
    buffer_deinit(&envelope);
    buffer_deinit(&other);
    return 0;
}
