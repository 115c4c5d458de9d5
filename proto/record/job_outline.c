#include "proto/record/job_outline.h"

#include <string.h>

#include "proto/record/transient_job.h"

// Encodes the outline of a definition's body into the empty `out`, and returns its record id. Returns zero if
// the job has none.
static struct hash encode(struct bytes body, const struct fleet_id *fleet, const struct public_key *key,
                          struct buffer *out)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition definition;
    if (definition_decode(body, &arena, &definition) || transient_is_job(definition.name))
        return (struct hash){0};
    if (!definition_allows_workers(&definition)) // that also depends on the triggers
        definition.workers = DEFINITION_WORKERS_NO;
    outline_encode(&definition, out);
    const struct envelope outline = {
        .kind = ENVELOPE_OUTLINE, .version = ENVELOPE_VERSION_GROUP, .body = buffer_view(out)};
    return envelope_id(&outline, fleet, key).hash;
}

void outline_sign_all(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        if (drafts[i].kind == ENVELOPE_DEFINITION)
            drafts[i].neighbour = encode(buffer_view(drafts[i].record), &signer->fleet, &signer->key, &body);
    }
    envelope_sign_all(signer, drafts, count);
}

bool outline_derive(const struct envelope *definition, const struct fleet_id *fleet,
                    const struct public_key *key, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    const struct hash id = encode(definition->body, fleet, key, &body),
                      signed_id = envelope_neighbour(definition);
    if (!body.size || !hash_equal(&id, &signed_id))
        return false;
    const struct record_id neighbour = envelope_id(definition, fleet, key);
    uint8_t proof[ENVELOPE_PROOF_SIZE];
    memcpy(proof, definition->proof.data, sizeof proof);
    proof[0] ^= 1;
    memcpy(proof + 1, &neighbour, sizeof neighbour);
    struct envelope outline = *definition;
    outline.kind = ENVELOPE_OUTLINE;
    outline.body = buffer_view(&body);
    outline.proof = bytes_of(proof, sizeof proof);
    envelope_write(&outline, out);
    return true;
}
