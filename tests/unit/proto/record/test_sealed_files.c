// test_sealed_files.c - tests that only a recipient reads sealed files, and only unchanged.
#include "proto/record/sealed_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct dh_secret COPY = {{0, 1}}, NODES[] = {{{0, 2}}, {{0, 3}}, {{0, 4}}};
static const struct hash CONTENT_KEY = {{5}};
static const uint8_t PLAIN[1000] = "marker";

static struct hash pair(const struct dh_secret *ours, const struct dh_secret *theirs, uint8_t signer,
                        const char *user)
{
    const struct public_key public = dh_public_of(theirs);
    struct hash key;
    assert_true(sealed_pair_key(ours, &public, &(struct node_id){{signer}}, user, &key));
    return key;
}

// The second block is compressed, and belongs at offset 10.
static struct buffer seal(size_t node_count, uint64_t offset)
{
    struct buffer sealed = {0};
    for (size_t i = 0; i < node_count; i++) {
        const struct hash key = pair(&COPY, &NODES[i], 1, "root");
        sealed_add_slot(&key, &CONTENT_KEY, false, &sealed);
    }
    sealed_add_block(&CONTENT_KEY, 0, bytes_of(PLAIN, 10), &sealed);
    sealed_add_block(&CONTENT_KEY, offset, bytes_of(PLAIN + 10, sizeof PLAIN - 10), &sealed);
    return sealed;
}

static bool opens(const struct buffer *sealed, struct hash key)
{
    CLEANUP(sealed_reader_deinit) struct sealed_reader reader = {.key = key};
    struct bytes block;
    for (size_t i = 0; i < sealed->size; i++) {
        if (sealed_read(&reader, &(struct reader){.rest = bytes_of(sealed->data + i, 1)}, &block))
            return false;
        assert_true(bytes_equal(block, bytes_of(PLAIN + reader.offset - block.size, block.size)));
    }
    return reader.offset == sizeof PLAIN;
}

static void only_the_recipients_read_it_for_that_signer_and_user(void **state)
{
    CLEANUP(buffer_deinit) struct buffer sealed = seal(2, 10);
    (void)state;
    assert_true(sealed.size < sizeof PLAIN);
    for (size_t i = 0; i < COUNT_OF(NODES); i++)
        assert_true(opens(&sealed, pair(&NODES[i], &COPY, 1, "root")) == (i < 2));
    assert_false(opens(&sealed, pair(NODES, &COPY, 2, "root")));
    assert_false(opens(&sealed, pair(NODES, &COPY, 1, "nobody")));
}

static void each_change_is_noticed(void **state)
{
    CLEANUP(buffer_deinit) struct buffer sealed = seal(1, 10), moved = seal(1, 0);
    const struct hash key = pair(NODES, &COPY, 1, "root");
    (void)state;
    assert_false(opens(&moved, key));
    for (size_t bit = 0; bit < 8 * sealed.size; bit++) {
        sealed.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_false(opens(&sealed, key));
        sealed.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

static void a_changed_block_gets_another_nonce(void **state)
{
    CLEANUP(buffer_deinit) struct buffer one = {0}, other = {0};
    (void)state;
    sealed_add_block(&CONTENT_KEY, 0, bytes_of_text("a"), &one);
    sealed_add_block(&CONTENT_KEY, 0, bytes_of_text("b"), &other);
    assert_memory_not_equal(one.data + 5, other.data + 5, 24);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_recipients_read_it_for_that_signer_and_user),
        cmocka_unit_test(each_change_is_noticed),
        cmocka_unit_test(a_changed_block_gets_another_nonce),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
