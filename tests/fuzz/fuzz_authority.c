// fuzz_authority.c - round-trips the bodies of authority and directory records. The first byte selects the
// record kind.
#include "proto/record/authority_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/round_trip.h"

ROUND_TRIP(genesis, genesis)
ROUND_TRIP(authority_entry, authority_entry)
ROUND_TRIP(invite, invite)
ROUND_TRIP(admission, admission)
ROUND_TRIP(node_keys, node_keys)
ROUND_TRIP(node_record, node_record)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes body = bytes_of(data + (size > 0), size - (size > 0));
    switch (size ? data[0] : 0) {
    case ENVELOPE_GENESIS:
        round_genesis(body);
        break;
    case ENVELOPE_AUTHORITY:
        round_authority_entry(body);
        break;
    case ENVELOPE_INVITE:
        round_invite(body);
        break;
    case ENVELOPE_ADMISSION:
        round_admission(body);
        break;
    case ENVELOPE_KEYS:
        round_node_keys(body);
        break;
    default:
        round_node_record(body);
    }
    return 0;
}
