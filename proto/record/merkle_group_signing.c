// merkle_group_signing.c - signs eight records with one signature over the root of a Merkle tree.
#include "proto/record/signed_envelope.h"

#include <string.h>

static const char group_tag[] = "katydid-group-1";

static struct hash hash_pair(const struct hash *left, const struct hash *right)
{
    const struct hash both[] = {*left, *right};
    return hash_tagged("katydid-join-1", bytes_of(both, sizeof both));
}

struct hash envelope_group_root(const struct hash *id, struct bytes proof)
{
    struct hash node = *id, other;
    for (unsigned place = proof.data[0], level = 0; level < 3; place /= 2, level++) {
        memcpy(&other, proof.data + 1 + level * sizeof other, sizeof other);
        node = place % 2 ? hash_pair(&other, &node) : hash_pair(&node, &other);
    }
    return node;
}

struct hash envelope_neighbour(const struct envelope *envelope)
{
    struct hash id = {0};
    if (envelope->proof.size)
        memcpy(&id, envelope->proof.data + 1, sizeof id);
    return id;
}

void envelope_group_signed_bytes(const struct hash *root, struct buffer *out)
{
    buffer_clear(out);
    buffer_add(out, group_tag, sizeof group_tag);
    buffer_add(out, root, sizeof *root);
}

// The Merkle tree is an array in which node n has children 2n and 2n + 1, and the last eight entries are the
// record ids.
void envelope_sign_group(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count)
{
    const size_t step = count > ENVELOPE_GROUP_COUNT / 2 ? 1 : 2;
    struct hash tree[2 * ENVELOPE_GROUP_COUNT] = {0};
    struct envelope envelope = {.version = ENVELOPE_VERSION_GROUP, .signer = node_id_of(&signer->key)};
    CLEANUP(buffer_deinit) struct buffer message = {0};
    for (size_t i = 0; i < count; i++) {
        envelope.kind = (uint8_t)drafts[i].kind;
        envelope.body = buffer_view(drafts[i].record);
        assert(envelope.body.size <= envelope_body_max(envelope.kind));
        drafts[i].id = envelope_id(&envelope, &signer->fleet, &signer->key);
        tree[ENVELOPE_GROUP_COUNT + i * step] = drafts[i].id.hash;
        if (step == 2)
            tree[ENVELOPE_GROUP_COUNT + i * step + 1] = drafts[i].neighbour;
    }
    for (size_t i = ENVELOPE_GROUP_COUNT; --i > 0;)
        tree[i] = hash_pair(&tree[2 * i], &tree[2 * i + 1]);
    envelope_group_signed_bytes(&tree[1], &message);
    envelope_sign_bytes(signer, buffer_view(&message), &envelope.signature);
    for (size_t i = 0; i < count; i++) {
        CLEANUP(buffer_deinit) struct buffer body = *drafts[i].record;
        uint8_t proof[ENVELOPE_PROOF_SIZE] = {(uint8_t)(i * step)};
        for (size_t level = 0, at = ENVELOPE_GROUP_COUNT + i * step; at > 1; level++, at /= 2)
            memcpy(proof + 1 + level * HASH_SIZE, &tree[at ^ 1], HASH_SIZE);
        envelope.kind = (uint8_t)drafts[i].kind;
        envelope.body = buffer_view(&body);
        envelope.proof = bytes_of(proof, sizeof proof);
        *drafts[i].record = (struct buffer){0};
        envelope_write(&envelope, drafts[i].record);
    }
}

void envelope_sign_all(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count)
{
    bool has_neighbours = false;
    for (size_t i = 0; i < count; i++)
        has_neighbours |= !hash_is_zero(&drafts[i].neighbour);
    while (count >= (has_neighbours ? 1 : ENVELOPE_GROUP_COUNT)) {
        const size_t length =
            has_neighbours ? MIN_OF(count, (size_t)ENVELOPE_GROUP_COUNT / 2) : ENVELOPE_GROUP_COUNT;
        envelope_sign_group(signer, drafts, length);
        drafts += length;
        count -= length;
    }
    for (; count; drafts++, count--) {
        CLEANUP(buffer_deinit) struct buffer body = *drafts->record;
        *drafts->record = (struct buffer){0};
        drafts->id = envelope_sign(signer, drafts->kind, buffer_view(&body), drafts->record);
    }
}
