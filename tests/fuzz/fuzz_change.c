// fuzz_change.c - round-trips pauses, deletions, run requests and events. The first byte selects the record
// kind.
#include "proto/record/change_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/round_trip.h"

ROUND_TRIP(pause, pause)
ROUND_TRIP(removal, removal)
ROUND_TRIP(run_request, run_request)
ROUND_TRIP(event_record, event_record)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes body = bytes_of(data + (size > 0), size - (size > 0));
    switch (size ? data[0] : 0) {
    case ENVELOPE_PAUSE:
        round_pause(body);
        break;
    case ENVELOPE_DELETE:
        round_removal(body);
        break;
    case ENVELOPE_RUN_REQUEST:
        round_run_request(body);
        break;
    default:
        round_event_record(body);
    }
    return 0;
}
