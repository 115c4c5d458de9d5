#include "proto/record/signed_envelope.h"

#include <sodium.h>
#include <string.h>

static const char envelope_tag[] = "katydid-signed-1"; // the terminating NUL is signed too
static const char group_tag[] = "katydid-group-1";

// Returns the maximum body size for a kind. Kinds stored on every node have tighter limits, to bound memory
// use.
static size_t envelope_body_max(uint8_t kind)
{
    switch (kind) {
    case ENVELOPE_GENESIS:
    case ENVELOPE_AUTHORITY:
    case ENVELOPE_INVITE:
    case ENVELOPE_ADMISSION:
    case ENVELOPE_KEYS:
    case ENVELOPE_NODE:
        return LIMIT_AUTHORITY_SIZE_MAX;
    case ENVELOPE_DEFINITION:
        return LIMIT_DEFINITION_SIZE_MAX;
    case ENVELOPE_ALIVE: // Membership records are kept small enough to fit in a gossip packet.
    case ENVELOPE_LEAVE:
    case ENVELOPE_SUSPICION:
        return LIMIT_RUMOR_RECORD_SIZE_MAX - ENVELOPE_HEADER_SIZE;
    default:
        return LIMIT_RECORD_SIZE_MAX - ENVELOPE_HEADER_SIZE;
    }
}

int envelope_parse(struct bytes input, struct envelope *ret_envelope)
{
    struct envelope envelope = {.raw = input};
    struct reader reader = reader_of(input);
    envelope.kind = reader_u8(&reader);
    envelope.version = reader_u8(&reader);
    if (reader.failed)
        return ENVELOPE_SHORT;
    if (input.size > LIMIT_RECORD_SIZE_MAX)
        return ENVELOPE_TOO_LARGE;
    bool is_grouped = envelope.version == ENVELOPE_VERSION_GROUP && envelope.kind >= ENVELOPE_DEFINITION &&
                      envelope.kind <= ENVELOPE_RUN_REQUEST;
    if (envelope.version != ENVELOPE_VERSION && !is_grouped)
        // Stop here, because the rest of the envelope may have a different layout in an unknown version.
        return ENVELOPE_VERSION_NEW;
    reader_copy(&reader, envelope.signer.b, sizeof envelope.signer.b);
    reader_copy(&reader, envelope.signature.b, sizeof envelope.signature.b);
    uint32_t body_size = reader_u32(&reader);
    if (reader.failed)
        return ENVELOPE_SHORT;
    if (body_size > envelope_body_max(envelope.kind))
        return ENVELOPE_TOO_LARGE;
    envelope.body = reader_bytes(&reader, body_size);
    envelope.proof = reader_bytes(&reader, is_grouped ? ENVELOPE_PROOF_SIZE : 0);
    if (!reader_is_done(&reader))
        return ENVELOPE_SHORT;
    *ret_envelope = envelope;
    return 0;
}

static void envelope_signed_bytes(const struct envelope *envelope, const struct fleet_id *fleet,
                                  const struct public_key *key, struct buffer *out)
{
    static const struct fleet_id none;
    buffer_add(out, envelope_tag, sizeof envelope_tag);
    buffer_add_u8(out, envelope->kind);
    buffer_add_u8(out, envelope->version);
    buffer_add(out, envelope->kind == ENVELOPE_GENESIS ? &none : fleet, sizeof *fleet);
    buffer_add(out, key->b, sizeof key->b);
    buffer_add(out, envelope->body.data, envelope->body.size);
}

static struct record_id envelope_hash(struct bytes signed_bytes)
{
    struct bytes untagged = {signed_bytes.data + sizeof envelope_tag,
                             signed_bytes.size - sizeof envelope_tag};
    return (struct record_id){hash_tagged(envelope_tag, untagged)};
}

static struct hash hash_pair(const struct hash *left, const struct hash *right)
{
    const struct hash both[] = {*left, *right};
    return hash_tagged("katydid-join-1", bytes_of(both, sizeof both));
}

static struct hash root_of(const struct hash *id, struct bytes proof)
{
    struct hash node = *id, other;
    for (unsigned place = proof.data[0], level = 0; level < 3; place /= 2, level++) {
        memcpy(&other, proof.data + 1 + level * sizeof other, sizeof other);
        node = place % 2 ? hash_pair(&other, &node) : hash_pair(&node, &other);
    }
    return node;
}

static void group_signed_bytes(const struct hash *root, struct buffer *out)
{
    buffer_clear(out);
    buffer_add(out, group_tag, sizeof group_tag);
    buffer_add(out, root, sizeof *root);
}

int envelope_verify_next(const struct envelope *envelope, const struct fleet_id *fleet,
                         const struct public_key *key, struct envelope_group *last, struct record_id *ret_id)
{
    struct node_id signer = node_id_of(key);
    if (!node_id_equal(&signer, &envelope->signer))
        return ENVELOPE_WRONG_SIGNER;
    CLEANUP(buffer_deinit) struct buffer message = {0};
    struct envelope_group group = {.key = *key, .signature = envelope->signature};
    envelope_signed_bytes(envelope, fleet, key, &message);
    bool is_grouped = envelope->proof.size > 0;
    struct record_id id = is_grouped || ret_id ? envelope_hash(buffer_view(&message)) : (struct record_id){0};
    if (is_grouped) {
        group.root = root_of(&id.hash, envelope->proof);
        group_signed_bytes(&group.root, &message);
    }
    bool is_valid = !is_grouped || envelope->proof.data[0] < ENVELOPE_GROUP_COUNT;
    if (!is_grouped || memcmp(&group, last, sizeof group) != 0)
        is_valid = is_valid &&
                   crypto_sign_verify_detached(group.signature.b, message.data, message.size, key->b) == 0;
    if (!is_valid)
        return ENVELOPE_FORGED;
    if (is_grouped)
        *last = group;
    if (ret_id)
        *ret_id = id;
    return 0;
}

int envelope_verify(const struct envelope *envelope, const struct fleet_id *fleet,
                    const struct public_key *key, struct record_id *ret_id)
{
    struct envelope_group none = {0};
    return envelope_verify_next(envelope, fleet, key, &none, ret_id);
}

struct record_id envelope_id(const struct envelope *envelope, const struct fleet_id *fleet,
                             const struct public_key *key)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    envelope_signed_bytes(envelope, fleet, key, &message);
    return envelope_hash(buffer_view(&message));
}

static void sign(const struct envelope_signer *signer, struct bytes message, struct signature *ret)
{
    int failed = crypto_sign_detached(ret->b, NULL, message.data, message.size, signer->secret.b);
    assert(failed == 0);
}

static void write_envelope(const struct envelope *envelope, struct buffer *out)
{
    buffer_add_u8(out, envelope->kind);
    buffer_add_u8(out, envelope->version);
    buffer_add(out, envelope->signer.b, sizeof envelope->signer.b);
    buffer_add(out, envelope->signature.b, sizeof envelope->signature.b);
    buffer_add_u32(out, (uint32_t)envelope->body.size);
    buffer_add(out, envelope->body.data, envelope->body.size);
    buffer_add(out, envelope->proof.data, envelope->proof.size);
}

struct record_id envelope_sign(const struct envelope_signer *signer, enum envelope_kind kind,
                               struct bytes body, struct buffer *out)
{
    assert(body.size <= envelope_body_max((uint8_t)kind));
    struct envelope envelope = {
        .kind = (uint8_t)kind,
        .version = ENVELOPE_VERSION,
        .signer = node_id_of(&signer->key),
        .body = body,
    };
    CLEANUP(buffer_deinit) struct buffer message = {0};
    envelope_signed_bytes(&envelope, &signer->fleet, &signer->key, &message);
    sign(signer, buffer_view(&message), &envelope.signature);
    struct record_id id = envelope_hash(buffer_view(&message));
    write_envelope(&envelope, out);
    return id;
}

// Signs eight drafts with one signature. The Merkle tree is an array in which node n has children 2n and 2n +
// 1, and the last eight entries are the record ids.
static void sign_group(const struct envelope_signer *signer, struct envelope_draft *drafts)
{
    struct hash tree[2 * ENVELOPE_GROUP_COUNT];
    struct envelope envelope = {.version = ENVELOPE_VERSION_GROUP, .signer = node_id_of(&signer->key)};
    CLEANUP(buffer_deinit) struct buffer message = {0};
    for (size_t i = 0; i < ENVELOPE_GROUP_COUNT; i++) {
        envelope.kind = (uint8_t)drafts[i].kind;
        envelope.body = buffer_view(drafts[i].record);
        assert(envelope.body.size <= envelope_body_max(envelope.kind));
        drafts[i].id = envelope_id(&envelope, &signer->fleet, &signer->key);
        tree[ENVELOPE_GROUP_COUNT + i] = drafts[i].id.hash;
    }
    for (size_t i = ENVELOPE_GROUP_COUNT; --i > 0;)
        tree[i] = hash_pair(&tree[2 * i], &tree[2 * i + 1]);
    group_signed_bytes(&tree[1], &message);
    sign(signer, buffer_view(&message), &envelope.signature);
    for (size_t i = 0; i < ENVELOPE_GROUP_COUNT; i++) {
        CLEANUP(buffer_deinit) struct buffer body = *drafts[i].record;
        uint8_t proof[ENVELOPE_PROOF_SIZE] = {(uint8_t)i};
        for (size_t level = 0, at = ENVELOPE_GROUP_COUNT + i; at > 1; level++, at /= 2)
            memcpy(proof + 1 + level * HASH_SIZE, &tree[at ^ 1], HASH_SIZE);
        envelope.kind = (uint8_t)drafts[i].kind;
        envelope.body = buffer_view(&body);
        envelope.proof = bytes_of(proof, sizeof proof);
        *drafts[i].record = (struct buffer){0};
        write_envelope(&envelope, drafts[i].record);
    }
}

void envelope_sign_all(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count)
{
    for (; count >= ENVELOPE_GROUP_COUNT; drafts += ENVELOPE_GROUP_COUNT, count -= ENVELOPE_GROUP_COUNT)
        sign_group(signer, drafts);
    for (; count; drafts++, count--) {
        CLEANUP(buffer_deinit) struct buffer body = *drafts->record;
        *drafts->record = (struct buffer){0};
        drafts->id = envelope_sign(signer, drafts->kind, buffer_view(&body), drafts->record);
    }
}

void envelope_keypair(const uint8_t seed[32], struct public_key *ret_key, struct secret_key *ret_secret)
{
    int failed = crypto_sign_seed_keypair(ret_key->b, ret_secret->b, seed);
    assert(failed == 0);
}

const char *envelope_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [0] = "ok",
        [ENVELOPE_SHORT] = "truncated, or has trailing bytes",
        [ENVELOPE_TOO_LARGE] = "too large",
        [ENVELOPE_VERSION_NEW] = "unsupported record version",
        [ENVELOPE_WRONG_SIGNER] = "the signer id does not match the key",
        [ENVELOPE_FORGED] = "invalid signature",
    };
    return TEXT_AT(TEXTS, outcome, "refused");
}
