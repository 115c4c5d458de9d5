// fuzz_masker.c - compares the masker with a naive search, however the output is divided into pieces.
//
// Input: three secrets, the sizes of the pieces and the output, separated by form feeds.
#include <string.h>

#include "node/runner/masking/masker.h"
#include "node/runner/masking/secret_forms.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"

struct search {
    struct bytes text;
    bool *is_hidden;
};

// Marks the bytes of `text` that belong to `pattern`, or to a long beginning of it at the end of the text.
static void mark(void *context, struct bytes pattern)
{
    const struct search *search = context;
    const struct bytes text = search->text;
    for (size_t at = 0; at < text.size; at++) {
        const size_t size = MIN_OF(pattern.size, text.size - at);
        if (size >= (size == pattern.size ? MASKER_SIZE_MIN : MASKER_CUT_SIZE_MIN) &&
            memcmp(text.data + at, pattern.data, size) == 0)
            memset(search->is_hidden + at, true, size);
    }
}

static void mask_naively(const struct bytes *values, size_t count, struct bytes text, struct buffer *out)
{
    AUTO_FREE bool *is_hidden = base_alloc(text.size + 1, sizeof *is_hidden);
    for (size_t i = 0; i < count; i++)
        secret_forms_list(values[i], MASKER_SIZE_MIN, mark, &(struct search){text, is_hidden});
    for (size_t at = 0; at < text.size; at++) {
        if (!is_hidden[at])
            buffer_add_u8(out, text.data[at]);
        else if (!at || !is_hidden[at - 1])
            buffer_add_text(out, MASKER_MARK);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(buffer_deinit) struct buffer expected = {0}, masked = {0};
    struct reader reader = reader_of(bytes_of(data, size));
    struct masker_stream stream = {0};
    struct bytes values[3];
    for (size_t i = 0; i < COUNT_OF(values); i++)
        values[i] = scratch_split(&reader, '\f');
    const struct bytes sizes = scratch_split(&reader, '\f');
    struct masker *masker = masker_new(values, COUNT_OF(values));
    mask_naively(values, COUNT_OF(values), reader.rest, &expected);
    for (size_t i = 0; i < sizes.size; i++)
        masker_feed(masker, &stream,
                    reader_bytes(&reader, MIN_OF((size_t)sizes.data[i] % 16, reader.rest.size)), false,
                    &masked);
    masker_feed(masker, &stream, reader.rest, true, &masked);
    assert(bytes_equal(buffer_view(&masked), buffer_view(&expected)));
    masker_free(masker);
    return 0;
}
