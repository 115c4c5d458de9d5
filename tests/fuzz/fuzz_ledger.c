// fuzz_ledger.c - round-trips claims, results, skip records, cursors and log segments. The first byte selects
// the kind.
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/round_trip.h"

ROUND_TRIP_LIST(ledger_claim, ledger_claims)
ROUND_TRIP_LIST(ledger_result, ledger_results)
ROUND_TRIP_LIST(ledger_skip, ledger_skips)
ROUND_TRIP_LIST(ledger_cursor, ledger_cursors)
ROUND_TRIP_LIST(ledger_segment, ledger_segments)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes body = bytes_of(data + (size > 0), size - (size > 0));
    switch (size ? data[0] : 0) {
    case ENVELOPE_CLAIM:
        round_ledger_claims(body);
        break;
    case ENVELOPE_RESULT:
        round_ledger_results(body);
        break;
    case ENVELOPE_SKIP:
        round_ledger_skips(body);
        break;
    case ENVELOPE_CURSOR:
        round_ledger_cursors(body);
        break;
    default:
        round_ledger_segments(body);
    }
    return 0;
}
