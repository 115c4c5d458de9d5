// fuzz_definition.c - round-trips the bodies of job definitions.
#include "proto/record/definition.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/round_trip.h"

ROUND_TRIP(definition, definition)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    round_definition(bytes_of(data, size));
    return 0;
}
