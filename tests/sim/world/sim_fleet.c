#include "tests/sim/world/sim_fleet.h"

#include "proto/record/admission_proof.h"
#include "proto/record/authority_records.h"
#include "tests/unit/support/support_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TRUST_RECORDS = 2, PORT = 5289 };
enum { SUBNETS = 4 }; // values of the second address byte that each block of 256 machines uses

static struct record_id sign(struct sim_fleet *fleet, const struct envelope_signer *signer,
                             enum envelope_kind kind, struct buffer *body)
{
    struct sim_record *record = &fleet->records[fleet->record_count++];
    record->id = envelope_sign(signer, kind, buffer_view(body), &record->envelope);
    buffer_deinit(body);
    return record->id;
}

static void sign_authority(struct sim_fleet *fleet)
{
    struct support_fleet made;
    support_fleet_init(&made);
    fleet->id = made.id;
    fleet->root = made.root;
    fleet->operator_ = made.operator_;
    const struct buffer *records[] = {&made.genesis, &made.entry};
    const struct record_id ids[] = {{made.id.hash}, made.entry_id};
    for (size_t i = 0; i < COUNT_OF(records); i++) {
        struct sim_record *record = &fleet->records[fleet->record_count++];
        buffer_add(&record->envelope, records[i]->data, records[i]->size);
        record->id = ids[i];
    }
    support_fleet_deinit(&made);
}

// Returns the keys of node `number`. The first 246 are those of support_signer().
static struct envelope_signer signer_of(const struct sim_fleet *fleet, size_t number)
{
    struct envelope_signer signer = {.fleet = fleet->id};
    uint8_t seed[32];
    memset(seed, (uint8_t)(SIM_FLEET_FIRST_SEED + number), sizeof seed);
    seed[0] ^= (uint8_t)((SIM_FLEET_FIRST_SEED + number) >> 8);
    envelope_keypair(seed, &signer.key, &signer.secret);
    return signer;
}

struct address sim_fleet_address(size_t machine, uint64_t moves)
{
    const uint64_t subnet = (machine + 1) / 256 * SUBNETS + (moves ? 1 + moves / 256 : 0);
    return (struct address){
        .ip = {10, (uint8_t)subnet, (uint8_t)moves, (uint8_t)(machine + 1)}, .ip_size = 4, .port = PORT};
}

size_t sim_fleet_index_at(const struct address *address)
{
    return MAX_OF((size_t)address->ip[1] / SUBNETS * 256 + address->ip[3], (size_t)1) - 1;
}

void sim_fleet_identify(struct sim_fleet *fleet, size_t machine, size_t number)
{
    struct sim_identity *identity = &fleet->identities[machine];
    struct hasher hasher;
    identity->number = number;
    snprintf(identity->name, sizeof identity->name, "n%zu", number + 1);
    identity->signer = signer_of(fleet, number);
    identity->id = node_id_of(&identity->signer.key);
    hasher_start(&hasher, "sim datagram secret");
    hasher_add_u64(&hasher, number);
    struct hash secret = hasher_finish(&hasher);
    memcpy(identity->datagram_secret.b, secret.b, sizeof identity->datagram_secret.b);
}

static void make_identity(struct sim_fleet *fleet, size_t index)
{
    struct sim_identity *identity = &fleet->identities[index];
    sim_fleet_identify(fleet, index, index);
    identity->address = sim_fleet_address(index, 0);
    identity->first_address = identity->address;
}

static void sign_node(struct sim_fleet *fleet, size_t index)
{
    const struct sim_identity *identity = &fleet->identities[index];
    struct label labels[] = {{"all", "yes"}, {"number", ""}};
    snprintf(labels[1].value, sizeof labels[1].value, "%zu", index + 1);
    struct node_record record = {.node_key = identity->signer.key,
                                 .labels = {labels, COUNT_OF(labels)},
                                 .weight = 100,
                                 .is_worker = identity->is_worker,
                                 .serial = 1,
                                 .authority_number = 1};
    memcpy(record.name, identity->name, sizeof record.name);
    memset(record.salt, (int)(index + 1), sizeof record.salt);
    struct buffer body = {0};
    node_record_encode(&record, &body);
    struct record_id admission = sign(fleet, &fleet->operator_, ENVELOPE_NODE, &body);
    struct node_keys keys = {.datagram_key = dh_public_of(&identity->datagram_secret),
                             .serial = NODE_KEYS_VIEWS_SERIAL,
                             .admission = admission.hash,
                             .version = "0.1.0"};
    node_keys_encode(&keys, &body);
    sign(fleet, &identity->signer, ENVELOPE_KEYS, &body);
}

void sim_fleet_sign_joining(const struct sim_fleet *fleet, size_t node, int64_t at_ms,
                            struct sim_record out[2])
{
    const struct envelope_signer first = signer_of(fleet, 0);
    const struct envelope_signer joiner = signer_of(fleet, node);
    const struct public_key key = joiner.key; // also serves as the token's key
    struct label labels[] = {{"all", "yes"}, {"number", ""}};
    snprintf(labels[1].value, sizeof labels[1].value, "%zu", node + 1);
    const struct invite invite = {.token_key = key,
                                  .inviter = node_id_of(&first.key),
                                  .labels = {labels, COUNT_OF(labels)},
                                  .uses = 1,
                                  .is_worker = node < fleet->node_count && fleet->identities[node].is_worker,
                                  .expires_ms = at_ms + 3600 * 1000,
                                  .name_pattern = "*",
                                  .authority_number = 1};
    struct admission admission = {.node_key = key, .at_ms = at_ms};
    struct buffer body = {0};
    out[0] = out[1] = (struct sim_record){0};
    invite_encode(&invite, &body);
    out[0].id = envelope_sign(&fleet->operator_, ENVELOPE_INVITE, buffer_view(&body), &out[0].envelope);
    admission.invite = out[0].id.hash;
    snprintf(admission.name, sizeof admission.name, "n%zu", node + 1);
    admission_proof_sign(&admission, &joiner.secret, &joiner.secret);
    buffer_clear(&body);
    admission_encode(&admission, &body);
    out[1].id = envelope_sign(&first, ENVELOPE_ADMISSION, buffer_view(&body), &out[1].envelope);
    buffer_deinit(&body);
}

struct sim_fleet *sim_fleet_new(size_t node_count)
{
    assert(node_count >= 1 && node_count < LIMIT_MEMBER_COUNT_MAX);
    struct sim_fleet *fleet = base_alloc(1, sizeof *fleet);
    fleet->node_count = fleet->first_late = node_count;
    fleet->identities = base_alloc(node_count, sizeof *fleet->identities);
    fleet->records = base_alloc(TRUST_RECORDS + SIM_FLEET_NODE_RECORDS * node_count, sizeof *fleet->records);
    sign_authority(fleet);
    for (size_t i = 0; i < node_count; i++)
        make_identity(fleet, i);
    for (size_t i = 0; i < node_count; i++)
        sign_node(fleet, i);
    return fleet;
}

const struct sim_record *sim_fleet_record_of(const struct sim_fleet *fleet, size_t node, size_t which)
{
    return &fleet->records[TRUST_RECORDS + SIM_FLEET_NODE_RECORDS * node + which];
}

void sim_fleet_make_worker(struct sim_fleet *fleet, size_t node)
{
    const size_t count = fleet->record_count;
    fleet->record_count = TRUST_RECORDS + SIM_FLEET_NODE_RECORDS * node;
    for (size_t i = 0; i < SIM_FLEET_NODE_RECORDS; i++)
        buffer_deinit(&fleet->records[fleet->record_count + i].envelope);
    fleet->identities[node].is_worker = true;
    sign_node(fleet, node);
    fleet->record_count = count;
}

void sim_fleet_make_late(struct sim_fleet *fleet, size_t first_late)
{
    fleet->first_late = first_late;
}

bool sim_fleet_is_known(const struct sim_fleet *fleet, size_t record, size_t node)
{
    if (record < TRUST_RECORDS)
        return true;
    size_t of = (record - TRUST_RECORDS) / SIM_FLEET_NODE_RECORDS;
    if (node < fleet->node_count && fleet->identities[node].is_worker && fleet->identities[of].is_worker)
        return of == node;
    return of < fleet->first_late || of <= node;
}

void sim_fleet_free(struct sim_fleet *fleet)
{
    for (size_t i = 0; i < fleet->record_count; i++)
        buffer_deinit(&fleet->records[i].envelope);
    free(fleet->records);
    free(fleet->identities);
    free(fleet);
}
