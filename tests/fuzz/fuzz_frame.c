// fuzz_frame.c - checks that any runner frame is either rejected or encodes back to the same bytes.
#include "proto/local/runner_frame.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct frame frame;
    if (frame_decode(bytes_of(data, size), &frame) != 0)
        return 0;
    struct buffer out = {0};
    frame_encode(&frame, &out);
    assert(bytes_equal(buffer_view(&out), bytes_of(data, size)));
    buffer_deinit(&out);
    return 0;
}
