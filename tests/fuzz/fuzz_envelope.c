// fuzz_envelope.c - parses arbitrary bytes as a signed record. If parsing succeeds, the header must match the
// bytes and signature verification must fail.
#include "proto/record/signed_envelope.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct fleet_id fleet = {{{1}}};
    static const uint8_t seed[32] = {2};
    struct envelope envelope;
    struct record_id id;
    struct public_key key;
    struct secret_key secret;
    if (envelope_parse(bytes_of(data, size), &envelope) != 0)
        return 0;
    assert(size <= LIMIT_RECORD_SIZE_MAX);
    assert(envelope.raw.data == data && envelope.raw.size == size);
    assert(envelope.kind == data[0] && envelope.version == data[1]);
    assert(envelope.body.size == size - ENVELOPE_HEADER_SIZE - envelope.proof.size);
    assert(envelope.proof.size == (envelope.version == ENVELOPE_VERSION ? 0 : ENVELOPE_PROOF_SIZE));
    envelope_keypair(seed, &key, &secret);
    // The fuzzer can guess the signer's id, but not its key
    assert(envelope_verify(&envelope, &fleet, &key, &id) != 0);
    envelope.signer = node_id_of(&key);
    assert(envelope_verify(&envelope, &fleet, &key, &id) == ENVELOPE_FORGED);
    return 0;
}
