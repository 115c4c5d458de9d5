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
    buffer_add_text(&bytes, admission->requested_name[0] ? admission->requested_name : admission->name);
    return bytes;
}

struct signature admission_proof_sign(const struct admission *admission, const struct secret_key *token)
{
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(admission);
    struct signature proof;
    crypto_sign_detached(proof.b, NULL, bytes.data, bytes.size, token->b);
    return proof;
}

bool admission_proof_verify(const struct admission *admission, const struct invite *invite)
{
    if (admission->requested_name[0] && strcmp(admission->name, invite->name_pattern) != 0)
        return false;
    CLEANUP(buffer_deinit) struct buffer bytes = signed_bytes(admission);
    return crypto_sign_verify_detached(admission->proof.b, bytes.data, bytes.size, invite->token_key.b) == 0;
}
