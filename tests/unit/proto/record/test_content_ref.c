// test_content_ref.c - tests of chunking and of the names of content.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "proto/record/content_ref.h"

static uint8_t data[1024 * 1024];

static struct bytes noise(void)
{
    uint32_t state = 1;
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)((state = state * 1664525 + 1013904223) >> 24);
    return bytes_of(data, sizeof data);
}

static void keep_last(void *out, struct bytes chunk)
{
    buffer_clear(out);
    buffer_add(out, chunk.data, chunk.size);
}

static void build_manifest(struct bytes input, struct buffer *out)
{
    struct content_builder builder = {.on_chunk = keep_last, .context = out};
    content_builder_add(&builder, input);
    (void)content_builder_finish(&builder);
}

static void names_never_change(void **state)
{
    (void)state;
    char text[2 * HASH_SIZE + 1];
    const struct content_ref ref = content_ref_of(noise());
    hex_encode(&ref.hash, HASH_SIZE, text);
    assert_string_equal(text, "1dc03e7e141464ea5d307f22472544327511fc18336d73e4478563db42a711a4");
}

static void a_shift_changes_only_the_first_chunk(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer whole = {0}, shifted = {0};
    const size_t entry_size = HASH_SIZE + 8;
    build_manifest(noise(), &whole);
    build_manifest(bytes_of(data + 7, sizeof data - 7), &shifted);
    assert_in_range(whole.size / entry_size, 24, 34);
    assert_int_equal(whole.size, shifted.size);
    assert_memory_equal(whole.data + entry_size, shifted.data + entry_size, whole.size - entry_size);
}

static void a_manifest_cannot_pass_for_its_content(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer manifest = {0};
    const struct content_ref ref = content_ref_of(noise());
    build_manifest(noise(), &manifest);
    assert_false(content_ref_matches(&ref, buffer_view(&manifest)));
    assert_true(content_manifest_is_valid(buffer_view(&manifest), sizeof data));
    assert_false(content_manifest_is_valid(buffer_view(&manifest), sizeof data - 1));
    assert_false(content_manifest_is_valid(bytes_of(manifest.data, manifest.size - 1), sizeof data));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_never_change),
        cmocka_unit_test(a_shift_changes_only_the_first_chunk),
        cmocka_unit_test(a_manifest_cannot_pass_for_its_content),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
