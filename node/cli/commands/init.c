// `init`: a fleet of one. The keys of its person go to the keystore, those of the node into DIR; nothing
// secret of the one is ever written beside the other.
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/birth.h"
#include "node/cli/agent/keystore.h"
#include "node/cli/agent/option.h"
#include "node/cli/agent/passphrase.h"
#include "node/cli/agent/place.h"
#include "node/cli/commands.h"
#include "node/cli/commands/restore.h"
#include "node/cli/commands/service.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/cli/output/wrap.h"
#include "node/io/clock.h"

struct making {
    char node_name[NAME_ROOM];
    char fleet_name[NAME_ROOM];
    struct labels labels;
    struct arena arena; // of the labels
    char *passphrase;   // NULL: keys are not sealed
    struct keystore_key root, spare, operator_;
    struct agent_keys node;
    struct fleet_id fleet;
    struct buffer genesis, authority, node_record, node_keys; // envelopes
    struct birth_records records;                             // all of them, for the network process
    char *keys;                                               // the person's directory
};

static void forget(struct making *making)
{
    passphrase_wipe(making->passphrase);
    keystore_wipe(&making->root);
    keystore_wipe(&making->spare);
    keystore_wipe(&making->operator_);
    agent_keys_wipe(&making->node);
    arena_deinit(&making->arena);
    buffer_deinit(&making->genesis);
    buffer_deinit(&making->authority);
    buffer_deinit(&making->node_record);
    buffer_deinit(&making->node_keys);
    birth_records_deinit(&making->records);
    free(making->keys);
}

// ---- what was asked for ----

static int read_options(const struct command_line *line, struct making *making)
{
    option_host_name(making->node_name);
    RETURN_IF_ERROR(option_name(line, "name", making->node_name));
    memcpy(making->fleet_name, making->node_name, NAME_ROOM);
    RETURN_IF_ERROR(option_name(line, "fleet", making->fleet_name));
    RETURN_IF_ERROR(option_labels(line, &making->arena, &making->labels));
    if (command_line_has(line, "passphrase"))
        RETURN_IF_ERROR(passphrase_ask("the key", true, &making->passphrase));
    return COMMAND_DONE;
}

// ---- keys and records ----

static struct record_id sign(struct making *making, const struct keystore_key *key, enum envelope_kind kind,
                             struct buffer *body, struct buffer *out)
{
    struct envelope_signer signer = keystore_signer(key);
    struct record_id id = envelope_sign(&signer, kind, buffer_view(body), out);
    birth_add_record(&making->records, &id.hash, buffer_view(out));
    sodium_memzero(&signer, sizeof signer);
    buffer_deinit(body);
    return id;
}

static void make_genesis(struct making *making)
{
    const struct public_key roots[] = {making->root.public_key, making->spare.public_key};
    struct genesis genesis = {.root_keys = roots, .root_key_count = COUNT_OF(roots), .threshold = 1};
    struct buffer body = {0};
    clock_entropy(genesis.random, sizeof genesis.random);
    memcpy(genesis.name, making->fleet_name, NAME_ROOM);
    genesis_encode(&genesis, &body);
    making->fleet.hash = sign(making, &making->root, ENVELOPE_GENESIS, &body, &making->genesis).hash;
    making->root.fleet = making->spare.fleet = making->operator_.fleet = making->node.fleet = making->fleet;
}

// Entry 1: the first operator, who may do everything.
static void make_authority(struct making *making)
{
    static const char *const ALL[] = {"*"};
    struct authority_entry entry = {
        .number = 1,
        .previous = making->fleet.hash,
        .change = AUTHORITY_OPERATOR,
        .operator_ = {.key = making->operator_.public_key,
                      .scope = {.namespaces = ALL,
                                .namespace_count = 1,
                                .actions = ALL,
                                .action_count = 1,
                                .users = ALL,
                                .user_count = 1}},
    };
    struct buffer body = {0};
    memcpy(entry.operator_.name, making->operator_.name, NAME_ROOM);
    authority_entry_encode(&entry, &body);
    sign(making, &making->root, ENVELOPE_AUTHORITY, &body, &making->authority);
}

static struct record_id make_node_record(struct making *making)
{
    struct node_record record = {
        .node_key = agent_keys_node_key(&making->node),
        .labels = making->labels,
        .weight = BIRTH_WEIGHT,
        .serial = 1,
        .authority_number = 1,
    };
    struct buffer body = {0};
    clock_entropy(record.salt, sizeof record.salt);
    memcpy(record.name, making->node_name, NAME_ROOM);
    node_record_encode(&record, &body);
    return sign(making, &making->operator_, ENVELOPE_NODE, &body, &making->node_record);
}

static void make_all(struct making *making)
{
    const char *login = place_login();
    keystore_generate(KEYSTORE_ROOT, "root", &making->root);
    keystore_generate(KEYSTORE_ROOT, "spare-root", &making->spare);
    keystore_generate(KEYSTORE_OPERATOR, name_is_valid(bytes_of_text(login)) ? login : "operator",
                      &making->operator_);
    agent_keys_generate(&making->node);
    make_genesis(making);
    make_authority(making);
    struct record_id node_record = make_node_record(making);
    struct record_id keys = birth_sign_keys(&making->node, &node_record, &making->node_keys);
    birth_add_record(&making->records, &keys.hash, buffer_view(&making->node_keys));
}

// ---- to disk ----

static int save_person(const struct making *making)
{
    static const char *const FILES[] = {KEYSTORE_ROOT_FILE, KEYSTORE_SPARE_FILE, KEYSTORE_OPERATOR_FILE};
    const struct keystore_key *keys[] = {&making->root, &making->spare, &making->operator_};
    RETURN_IF_ERROR(keystore_create(making->keys));
    for (size_t i = 0; i < COUNT_OF(FILES); i++) {
        AUTO_FREE char *path = keystore_path(making->keys, FILES[i]);
        RETURN_IF_ERROR(keystore_save(path, keys[i], making->passphrase));
    }
    return COMMAND_DONE;
}

static int save_node(const struct agent_dir *dir, struct making *making)
{
    struct bytes authority = buffer_view(&making->authority), node = buffer_view(&making->node_record);
    struct birth birth = {
        .keys = &making->node,
        .records = &making->records,
        .runner = {.pin = {.fleet = making->fleet, .node_key = agent_keys_node_key(&making->node)},
                   .genesis = buffer_view(&making->genesis),
                   .authority = &authority,
                   .authority_count = 1,
                   .node = &node,
                   .node_count = 1},
    };
    memcpy(birth.runner.pin.node_name, making->node_name, NAME_ROOM);
    return birth_save(dir, &birth);
}

// ---- what was made ----

static void print_made(const struct command_line *line, const struct making *making, const char *directory)
{
    struct print_text fleet = print_hex(&making->fleet, HASH_SIZE);
    if (command_line_has(line, "json")) {
        struct public_key key = agent_keys_node_key(&making->node);
        struct node_id id = node_id_of(&key);
        document_print(json_pack("{s:s, s:s, s:s, s:o, s:o, s:o}", "fleet", fleet.text, "fleet_name",
                                 making->fleet_name, "node", making->node_name, "id",
                                 document_hex(&id, sizeof id), "dir", document_text(directory), "keys",
                                 document_text(making->keys)));
        return;
    }
    print_line("made fleet %s (%.16s) with this machine as node %s", making->fleet_name, fleet.text,
               making->node_name);
    print_line("your keys  %s/%s, %s and %s", making->keys, KEYSTORE_OPERATOR_FILE, KEYSTORE_ROOT_FILE,
               KEYSTORE_SPARE_FILE);
    wrap_field("           ",
               "move the two root keys off this machine, to two places you will find again: they "
               "decide who may sign, and nobody can make new ones");
    AUTO_FREE char *advice = service_advice(line, directory);
    if (advice)
        print_line("next       %s", advice);
}

static int make_and_save(const struct command_line *line, struct making *making, const struct agent_dir *dir)
{
    make_all(making);
    making->keys = place_keys(line, &making->fleet);
    RETURN_IF_ERROR(save_person(making));
    RETURN_IF_ERROR(save_node(dir, making));
    print_made(line, making, dir->path);
    return COMMAND_DONE;
}

static int make_fleet(const struct command_line *line)
{
    CLEANUP(forget) struct making making = {0};
    struct agent_dir dir;
    RETURN_IF_ERROR(read_options(line, &making));
    RETURN_IF_ERROR(service_prepare(line));
    AUTO_FREE char *path = place_dir(line);
    int status =
        agent_dir_create(&dir, path) ? print_failure("%s", dir.why) : make_and_save(line, &making, &dir);
    agent_dir_close(&dir);
    return status;
}

int commands_init(const struct command_line *line)
{
    bool restores = command_line_has(line, "from");
    if (!restores && command_line_has(line, "passphrase-file"))
        return print_usage(
            "--passphrase-file opens a backup: add --from FILE, or for new keys write --passphrase");
    RETURN_IF_ERROR(restores ? restore_fleet(line) : make_fleet(line));
    RETURN_IF_ERROR(service_finish(line));
    if (!restores && !command_line_has(line, "json"))
        print_line("%s       katydid add hello --every 1m%s --shell \"echo hello\"",
                   command_line_has(line, "service") ? "next" : "    ", place_user() ? "" : " --user root");
    return COMMAND_DONE;
}
