#include "proto/record/admission_proof.h"

#include <sodium.h>
#include <string.h>

static struct buffer signed_bytes(const struct admission *admission)
{
    struct buffer bytes = {0};
    buffer_add(&bytes, "katydid-admission-1", sizeof "katydid-admission-1");
    buffer_add(&bytes, admission->invite.b, sizeof admission->invite.b);
    buffer_add(&bytes, admission->node_key.b, sizeof admission->node_key.b);
    buffer_add(&bytes, admission->runner_key.b, sizeof admission->runner_key.b);
    buffer_add_u32(&bytes, admission->use);
    buffer_add_u64(&bytes, (uint64_t)admission->at_ms);
    buffer_add_text(&bytes, admission->requested_name[0] ? admission->requested_name : admission->name);
    return bytes;
}

void admission_proof_sign(struct admission *admission, const struct secret_key *token,
                          const struct secret_key *node)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(admission);
    crypto_sign_detached(admission->consent.b, NULL, bytes.data, bytes.size, node->b);
    buffer_add(&bytes, admission->consent.b, sizeof admission->consent.b);
    crypto_sign_detached(admission->proof.b, NULL, bytes.data, bytes.size, token->b);
}

bool admission_proof_verify(const struct admission *admission, const struct invite *invite)
{
    if (admission->requested_name[0] && strcmp(admission->name, invite->name_pattern) != 0)
        return false;
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(admission);
    if (crypto_sign_verify_detached(admission->consent.b, bytes.data, bytes.size, admission->node_key.b) != 0)
        return false;
    buffer_add(&bytes, admission->consent.b, sizeof admission->consent.b);
    return crypto_sign_verify_detached(admission->proof.b, bytes.data, bytes.size, invite->token_key.b) == 0;
}
