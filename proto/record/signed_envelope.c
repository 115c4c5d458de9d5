#include "proto/record/signed_envelope.h"

#include <sodium.h>
#include <string.h>

static const char envelope_tag[] = "katydid-signed-1"; // the terminating NUL is signed too

// Returns the maximum body size for a kind. Kinds stored on every node have tighter limits, to bound memory
// use.
size_t envelope_body_max(uint8_t kind)
{
    switch (kind) {
    case ENVELOPE_GENESIS:
    case ENVELOPE_AUTHORITY:
    case ENVELOPE_INVITE:
    case ENVELOPE_ADMISSION:
    case ENVELOPE_KEYS:
        return LIMIT_AUTHORITY_SIZE_MAX;
    case ENVELOPE_NODE:
        return LIMIT_NODE_RECORD_SIZE_MAX;
    case ENVELOPE_DEFINITION:
    case ENVELOPE_OUTLINE:
        return LIMIT_DEFINITION_SIZE_MAX;
    case ENVELOPE_PAUSE:
        return LIMIT_PAUSE_SIZE_MAX;
    case ENVELOPE_DELETE:
        return LIMIT_DELETE_SIZE_MAX;
    case ENVELOPE_RUN_REQUEST:
        return LIMIT_RUN_REQUEST_SIZE_MAX;
    case ENVELOPE_EVENT:
        return LIMIT_EVENT_SIZE_MAX;
    case ENVELOPE_SECRET:
        return LIMIT_SECRET_RECORD_SIZE_MAX;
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
    bool is_grouped = envelope.version == ENVELOPE_VERSION_GROUP &&
                      ((envelope.kind >= ENVELOPE_DEFINITION && envelope.kind <= ENVELOPE_RUN_REQUEST) ||
                       envelope.kind == ENVELOPE_OUTLINE || envelope.kind == ENVELOPE_SEGMENT);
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
        group.root = envelope_group_root(&id.hash, envelope->proof);
        envelope_group_signed_bytes(&group.root, &message);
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

void envelope_sign_bytes(const struct envelope_signer *signer, struct bytes message, struct signature *ret)
{
    if (signer->sign) {
        signer->sign(&signer->key, message, ret);
        return;
    }
    int failed = crypto_sign_detached(ret->b, NULL, message.data, message.size, signer->secret.b);
    assert(failed == 0);
}

void envelope_write(const struct envelope *envelope, struct buffer *out)
{
    buffer_add_u8(out, envelope->kind);
    buffer_add_u8(out, envelope->version);
    buffer_add(out, envelope->signer.b, sizeof envelope->signer.b);
    buffer_add(out, envelope->signature.b, sizeof envelope->signature.b);
    buffer_add_blob(out, envelope->body);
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
    envelope_sign_bytes(signer, buffer_view(&message), &envelope.signature);
    struct record_id id = envelope_hash(buffer_view(&message));
    envelope_write(&envelope, out);
    return id;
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
