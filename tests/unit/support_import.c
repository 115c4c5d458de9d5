#include "tests/unit/support_import.h"

#include "node/io/store/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void add(struct support_import *import, const struct public_key *signer, struct bytes record)
{
    struct envelope envelope;
    arena_allow(&import->records.arena, record.size);
    if (envelope_parse(bytes_of(arena_text(&import->records.arena, record), record.size), &envelope))
        abort();
    const struct record_id id = envelope_id(&envelope, &import->trust.fleet, signer);
    if (envelope.kind == ENVELOPE_ALIVE)
        birth_add_member(&import->records, envelope.whole);
    else
        birth_add_record(&import->records, &id.hash, envelope.whole);
}

static struct record_id sign(struct support_import *import, const struct envelope_signer *signer,
                             enum envelope_kind kind, struct buffer *body)
{
    struct buffer envelope = {0};
    struct record_id id = envelope_sign(signer, kind, buffer_view(body), &envelope);
    add(import, &signer->key, buffer_view(&envelope));
    buffer_deinit(&envelope);
    buffer_deinit(body);
    return id;
}

static void add_node(struct support_import *import)
{
    struct buffer body = {0};
    struct node_record record = {.node_key = import->node.key, .name = "here", .weight = 100, .serial = 1};
    record.authority_number = 1;
    node_record_encode(&record, &body);
    struct record_id id = sign(import, &import->alice, ENVELOPE_NODE, &body);
    struct node_keys keys = {.datagram_key = agent_keys_datagram_key(&import->keys), .serial = 1};
    keys.admission = id.hash;
    snprintf(keys.version, sizeof keys.version, "test");
    node_keys_encode(&keys, &body);
    sign(import, &import->node, ENVELOPE_KEYS, &body);
}

void support_import_init(struct support_import *import)
{
    struct buffer entry = {0};
    struct scope scope = support_scope_all();
    *import = (struct support_import){0};
    support_trust_init(&import->trust);
    add(import, import->trust.log.genesis.root_keys, buffer_view(&import->trust.genesis));
    support_trust_entry(&import->trust, support_operator(SUPPORT_ALICE, &scope), &entry);
    add(import, import->trust.log.genesis.root_keys, buffer_view(&entry));
    buffer_deinit(&entry);
    memset(import->keys.signing_seed, 5, sizeof import->keys.signing_seed);
    memset(import->keys.datagram_secret, 6, sizeof import->keys.datagram_secret);
    import->keys.fleet = import->trust.fleet;
    import->node = agent_keys_signer(&import->keys);
    import->alice = support_signer(&import->trust.fleet, SUPPORT_ALICE);
    add_node(import);
}

void support_import_deinit(struct support_import *import)
{
    support_trust_deinit(&import->trust);
    birth_records_deinit(&import->records);
}

void support_import_add_alive(struct support_import *import, const char *address)
{
    struct buffer body = {0};
    struct address reached;
    if (!address_parse(address, 0, &reached))
        abort();
    struct member_alive alive = {
        .generation = 1,
        .incarnation = 1,
        .addresses = &reached,
        .address_count = 1,
        .probe_interval_ms = 1000,
        .version = "test",
    };
    member_alive_encode(&alive, &body);
    sign(import, &import->node, ENVELOPE_ALIVE, &body);
}

void support_import_add_definition(struct support_import *import, const char *name)
{
    struct buffer envelope = {0};
    struct definition definition = support_definition(name);
    support_sign_definition(&import->alice, &definition, &envelope);
    add(import, &import->alice.key, buffer_view(&envelope));
    buffer_deinit(&envelope);
}

void support_import_save(const struct support_import *import, const char *directory)
{
    char path[512];
    struct store *store;
    snprintf(path, sizeof path, "%s/" STORE_FILE, directory);
    if (store_open(path, &(struct store_options){0}, &store) ||
        store_write_now(store, import->records.writes, import->records.count))
        abort();
    store_close(store);
}
