// fuzz_secret.c - round-trips secret records, and decrypts them as their first recipient.
#include "proto/record/secret_record.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/round_trip.h"

ROUND_TRIP(secret, secret)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct fleet_id fleet;
    static const struct dh_secret key = {{1}}; // the corpus is sealed to this key
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct secret secret;
    struct secret_value value;
    if (round_secret(bytes_of(data, size)) && secret_decode(bytes_of(data, size), &arena, &secret) == 0 &&
        secret_open(&secret, &fleet, &secret.recipients[0].id, &key, &value))
        assert(value.size > 0 && value.size <= SECRET_VALUE_SIZE_MAX && value.data[value.size] == 0);
    return 0;
}
