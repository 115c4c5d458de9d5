// fuzz_vote.c - checks that a voting message or a set of votes is either rejected or encodes back to its
// first bytes.
#include "proto/peer/vote_messages.h"
#include "tests/fuzz/fuzz.h"

static void expect_prefix(struct buffer *out, struct bytes input)
{
    assert(out->size <= input.size && bytes_equal(buffer_view(out), bytes_of(input.data, out->size)));
    buffer_deinit(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = bytes_of(data, size);
    struct buffer out = {0};
    for (uint8_t type = MESSAGE_VOTE_WANT; vote_message_is(type); type++) {
        union vote_message message;
        if (vote_message_decode((enum message_type)type, input, &message))
            continue;
        vote_message_encode((enum message_type)type, &message, &out);
        expect_prefix(&out, input);
    }
    struct ballot_votes votes = {0};
    struct wire reading = wire_reading(input), writing = wire_writing(&out);
    ballot_wire_votes(&reading, &votes);
    if (wire_is_valid(&reading)) {
        ballot_wire_votes(&writing, &votes);
        expect_prefix(&out, input);
    }
    return 0;
}
