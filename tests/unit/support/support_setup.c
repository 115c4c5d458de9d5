#include "tests/unit/support/support_setup.h"

#include "node/io/store/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void add(struct support_setup *setup, const struct public_key *signer, struct bytes record)
{
    struct envelope envelope;
    arena_allow(&setup->records.arena, record.size);
    if (envelope_parse(bytes_of(arena_text(&setup->records.arena, record), record.size), &envelope))
        abort();
    const struct record_id id = envelope_id(&envelope, &setup->trust.fleet, signer);
    if (envelope.kind == ENVELOPE_ALIVE)
        node_setup_add_member(&setup->records, envelope.raw);
    else
        node_setup_add_record(&setup->records, &id.hash, envelope.raw);
}

static struct record_id sign(struct support_setup *setup, const struct envelope_signer *signer,
                             enum envelope_kind kind, struct buffer *body)
{
    struct buffer envelope = {0};
    struct record_id id = envelope_sign(signer, kind, buffer_view(body), &envelope);
    add(setup, &signer->key, buffer_view(&envelope));
    buffer_deinit(&envelope);
    buffer_deinit(body);
    return id;
}

static void add_node(struct support_setup *setup)
{
    struct buffer body = {0};
    struct node_record record = {.node_key = setup->node.key, .name = "here", .weight = 100, .serial = 1};
    record.authority_number = 1;
    node_record_encode(&record, &body);
    struct record_id id = sign(setup, &setup->alice, ENVELOPE_NODE, &body);
    struct node_keys keys = {.datagram_key = agent_keys_datagram_key(&setup->keys), .serial = 1};
    keys.admission = id.hash;
    snprintf(keys.version, sizeof keys.version, "test");
    node_keys_encode(&keys, &body);
    sign(setup, &setup->node, ENVELOPE_KEYS, &body);
}

void support_setup_init(struct support_setup *setup)
{
    struct buffer entry = {0};
    struct scope scope = support_scope_all();
    *setup = (struct support_setup){0};
    support_trust_init(&setup->trust);
    add(setup, setup->trust.log.genesis.root_keys, buffer_view(&setup->trust.genesis));
    support_trust_entry(&setup->trust, support_operator(SUPPORT_ALICE, &scope), &entry);
    add(setup, setup->trust.log.genesis.root_keys, buffer_view(&entry));
    buffer_deinit(&entry);
    memset(setup->keys.signing_seed, 5, sizeof setup->keys.signing_seed);
    memset(setup->keys.datagram_secret, 6, sizeof setup->keys.datagram_secret);
    setup->keys.fleet = setup->trust.fleet;
    setup->node = agent_keys_signer(&setup->keys);
    setup->alice = support_signer(&setup->trust.fleet, SUPPORT_ALICE);
    add_node(setup);
}

void support_setup_deinit(struct support_setup *setup)
{
    support_trust_deinit(&setup->trust);
    node_setup_records_deinit(&setup->records);
}

void support_setup_add_alive(struct support_setup *setup, const char *address)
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
        .version = "test",
    };
    member_alive_encode(&alive, &body);
    sign(setup, &setup->node, ENVELOPE_ALIVE, &body);
}

void support_setup_add_definition(struct support_setup *setup, const char *name)
{
    struct buffer envelope = {0};
    struct definition definition = support_definition(name);
    support_sign_definition(&setup->alice, &definition, &envelope);
    add(setup, &setup->alice.key, buffer_view(&envelope));
    buffer_deinit(&envelope);
}

void support_setup_save(const struct support_setup *setup, const char *directory)
{
    char path[512];
    struct store *store;
    snprintf(path, sizeof path, "%s/" STORE_FILE, directory);
    if (store_open(path, &(struct store_options){0}, &store) ||
        store_write_now(store, setup->records.writes, setup->records.count))
        abort();
    store_close(store);
}
