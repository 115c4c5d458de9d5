// fuzz_member.c - round-trips alive, leave and suspicion records. The first byte selects the kind; 0 means
// that the rest is an address in text form.
#include <string.h>

#include "proto/record/member_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/round_trip.h"

ROUND_TRIP(member_alive, member_alive)
ROUND_TRIP(member_leave, member_leave)
ROUND_TRIP(member_suspicion, member_suspicion)

static void check_address(struct bytes text)
{
    struct address address, again;
    char printed[ADDRESS_TEXT_SIZE], *copy = base_alloc(1, text.size + 1);
    memcpy(copy, text.data, text.size);
    if (address_parse(copy, 5289, &address)) {
        address_print(&address, printed);
        assert(address_parse(printed, 0, &again) && address_equal(&address, &again));
    }
    free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct bytes body = bytes_of(data + 1, size - 1);
    switch (data[0]) {
    case 0:
        check_address(body);
        break;
    case ENVELOPE_LEAVE:
        round_member_leave(body);
        break;
    case ENVELOPE_SUSPICION:
        round_member_suspicion(body);
        break;
    default:
        round_member_alive(body);
    }
    return 0;
}
