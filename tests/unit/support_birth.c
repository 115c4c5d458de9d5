#include "tests/unit/support_birth.h"

#include "node/io/store/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void add(struct support_birth *newborn, const struct public_key *signer, struct bytes record)
{
    struct envelope envelope;
    arena_allow(&newborn->records.arena, record.size);
    if (envelope_parse(bytes_of(arena_text(&newborn->records.arena, record), record.size), &envelope))
        abort();
    const struct record_id id = envelope_id(&envelope, &newborn->trust.fleet, signer);
    if (envelope.kind == ENVELOPE_ALIVE)
        birth_add_member(&newborn->records, envelope.whole);
    else
        birth_add_record(&newborn->records, &id.hash, envelope.whole);
}

static struct record_id sign(struct support_birth *newborn, const struct envelope_signer *signer,
                             enum envelope_kind kind, struct buffer *body)
{
    struct buffer envelope = {0};
    struct record_id id = envelope_sign(signer, kind, buffer_view(body), &envelope);
    add(newborn, &signer->key, buffer_view(&envelope));
    buffer_deinit(&envelope);
    buffer_deinit(body);
    return id;
}

static void add_node(struct support_birth *newborn)
{
    struct buffer body = {0};
    struct node_record record = {.node_key = newborn->node.key, .name = "here", .weight = 100, .serial = 1};
    record.authority_number = 1;
    node_record_encode(&record, &body);
    struct record_id id = sign(newborn, &newborn->alice, ENVELOPE_NODE, &body);
    struct node_keys keys = {.datagram_key = agent_keys_datagram_key(&newborn->keys), .serial = 1};
    keys.admission = id.hash;
    snprintf(keys.version, sizeof keys.version, "test");
    node_keys_encode(&keys, &body);
    sign(newborn, &newborn->node, ENVELOPE_KEYS, &body);
}

void support_birth_init(struct support_birth *newborn)
{
    struct buffer entry = {0};
    struct scope scope = support_scope_all();
    *newborn = (struct support_birth){0};
    support_trust_init(&newborn->trust);
    add(newborn, newborn->trust.log.genesis.root_keys, buffer_view(&newborn->trust.genesis));
    support_trust_entry(&newborn->trust, support_operator(SUPPORT_ALICE, &scope), &entry);
    add(newborn, newborn->trust.log.genesis.root_keys, buffer_view(&entry));
    buffer_deinit(&entry);
    memset(newborn->keys.signing_seed, 5, sizeof newborn->keys.signing_seed);
    memset(newborn->keys.datagram_secret, 6, sizeof newborn->keys.datagram_secret);
    newborn->keys.fleet = newborn->trust.fleet;
    newborn->node = agent_keys_signer(&newborn->keys);
    newborn->alice = support_signer(&newborn->trust.fleet, SUPPORT_ALICE);
    add_node(newborn);
}

void support_birth_deinit(struct support_birth *newborn)
{
    support_trust_deinit(&newborn->trust);
    birth_records_deinit(&newborn->records);
}

void support_birth_add_alive(struct support_birth *newborn, const char *address)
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
    sign(newborn, &newborn->node, ENVELOPE_ALIVE, &body);
}

void support_birth_add_definition(struct support_birth *newborn, const char *name)
{
    struct buffer envelope = {0};
    struct definition definition = support_definition(name);
    support_sign_definition(&newborn->alice, &definition, &envelope);
    add(newborn, &newborn->alice.key, buffer_view(&envelope));
    buffer_deinit(&envelope);
}

void support_birth_save(const struct support_birth *newborn, const char *directory)
{
    char path[512];
    struct store *store;
    snprintf(path, sizeof path, "%s/" STORE_FILE, directory);
    if (store_open(path, &(struct store_options){0}, &store) ||
        store_write_now(store, newborn->records.writes, newborn->records.count))
        abort();
    store_close(store);
}
