// test_masker.c - tests the masker with examples, and against a naive model on random streams.
#include "node/runner/masking/masker.h"
#include "node/runner/masking/secret_forms.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum {
    ROUND_COUNT = 20000,
    VALUE_COUNT_MAX = 4,
    VALUE_SIZE_MAX = 12,
    TEXT_SIZE_MAX = 80,
    FORM_COUNT_MAX = 64
};

static void check(const char *first, const char *second, const char *text, const char *expected)
{
    const struct bytes values[] = {bytes_of_text(first), bytes_of_text(second)};
    struct masker *masker = masker_new(values, COUNT_OF(values));
    AUTO_FREE char *copy = base_copy_text(text);
    copy[masker_apply(masker, copy, strlen(copy))] = '\0';
    assert_string_equal(copy, expected);
    masker_free(masker);
}

static void overlapping_values_leave_no_part(void **state)
{
    (void)state;
    check("hunter2", "", "a hunter2 b hunter2", "a *** b ***");
    check("abcdef", "defghi", "<abcdefghi>", "<***>");
    check("abcd", "abcdefgh", "<abcdefgh> <abcdefg>", "<***> <***efg>");
    check("cdef", "abcdefgh", "<abcdefgX>", "<ab***gX>");
    check("abab", "", "<abababa>", "<***a>");
}

static void white_space_around_a_value_does_not_matter(void **state)
{
    (void)state;
    check("hunter2\n", "", "[hunter2] hunter2\n", "[***] ***\n");
    check(" hunter2\r\n", "", "[hunter2]", "[***]");
}

static void each_line_of_a_value_is_masked(void **state)
{
    (void)state;
    const char *value = "{\r\n  first line\r\n  second\r\n}\r\n";
    check(value, "", "<{\r\n  first line\r\n  second\r\n}>", "<***>");
    check(value, "", "2: second\n1: first line\n{}\n", "2: ***\n1: ***\n{}\n");
}

static void short_values_are_not_masked(void **state)
{
    (void)state;
    check("abc\n", "1234", "abc\n 1234", "abc\n ***");
    check("", "\n\n\n\n\n", "\n\n\n\n\n\n", "\n\n\n\n\n\n");
}

static void value_cut_off_by_the_end_is_masked(void **state)
{
    (void)state;
    check("0123456789", "", "<01234567", "<***");
    check("0123456789", "", "<0123456", "<0123456");
}

// The texts are what Python, bash and base64 print.
static void encoded_values_are_masked(void **state)
{
    (void)state;
    const char *value = "q7V~~~ +9K/t'B\"\\<$é😀4z";
    check(value, "", "q7V~~~%20%2B9K%2Ft%27B%22%5C%3C%24%C3%A9%F0%9F%98%804z\n", "***\n");
    check(value, "", "q7V~~~%20%2B9K/t%27B%22%5C%3C%24%C3%A9%F0%9F%98%804z\n", "***\n");
    check(value, "", "q7V~~~ +9K/t&#x27;B&quot;\\&lt;$\u00e9\U0001f6004z\n", "***\n");
    check(value, "", "q7V~~~ +9K/t\\'B\"\\\\<$\\xc3\\xa9\\xf0\\x9f\\x98\\x804z\n", "***\n");
    check(value, "", "q7V~~~+%2B9K%2Ft%27B%22%5C%3C%24%C3%A9%F0%9F%98%804z\n", "***\n");
    check(value, "", "\"q7V~~~ +9K/t'B\\\"\\\\<$\\u00e9\\ud83d\\ude004z\"\n", "\"***\"\n");
    check(value, "", "\"q7V~~~ +9K/t'B\\\"\\\\<$é😀4z\"\n", "\"***\"\n");
    check(value, "", "'q7V~~~ +9K/t'\"'\"'B\"\\<$é😀4z'\n", "'***'\n");
    check(value, "", "+ : 'q7V~~~ +9K/t'\\''B\"\\<$é😀4z'\n", "+ : '***'\n");
    check("é è é", "", "\\u00e9 \\u00e8 \\u00e9\n", "***\n");
    check("passéword", "", "+ : $'pass\\303\\251word'\n", "+ : $'***'\n");
    check(value, "", "q7V~~~\\ +9K/t\\'B\\\"\\\\\\<\\$é😀4z\n", "***\n");
    check(value, "", "declare -x V=\"q7V~~~ +9K/t'B\\\"\\\\<\\$é😀4z\"\n", "declare -x V=\"***\"\n");
    check(value, "", "7137567e7e7e202b394b2f742742225c3c24c3a9f09f9880347a\n", "***\n");
    check(value, "", "cTdWfn5+ICs5Sy90J0IiXDwkw6nwn5iANHoK\n", "***oK\n");
    check(value, "", "cTdWfn5-ICs5Sy90J0IiXDwkw6nwn5iANHoK\n", "***oK\n");
    check(value, "", "dXE3Vn5+fiArOUsvdCdCIlw8JMOp8J+YgDR6Cg==\n", "dX***Cg==\n");
    check(value, "", "dXE3Vn5-fiArOUsvdCdCIlw8JMOp8J-YgDR6Cg==\n", "dX***Cg==\n");
    check(value, "", "dTpxN1Z+fn4gKzlLL3QnQiJcPCTDqfCfmIA0ego=\n", "dTp***go=\n");
    check(value, "", "dTpxN1Z-fn4gKzlLL3QnQiJcPCTDqfCfmIA0ego=\n", "dTp***go=\n");
    check("012345678901234567890123456789012345678901234567890123456789", "",
          "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2\nNzg5\n", "***\n");
}

static void trimming_within_a_match_changes_nothing(void **state)
{
    (void)state;
    const size_t size = MASKER_KEPT_SIZE_MAX / 16; // a state takes more bytes than that
    AUTO_FREE char *text = memset(base_alloc(1, size), 'a', size);
    const struct bytes value = bytes_of(text, size);
    CLEANUP(buffer_deinit) struct buffer masked = {0};
    struct masker *masker = masker_new(&value, 1);
    struct masker_stream stream = {0};
    masker_feed(masker, &stream, bytes_of(text, size - 1), false, &masked);
    masker_trim(masker);
    masker_feed(masker, &stream, bytes_of_text("a."), true, &masked);
    assert_true(bytes_equal(buffer_view(&masked), bytes_of_text("***.")));
    masker_free(masker);
}

// --- the model ---

struct model {
    uint8_t memory[VALUE_COUNT_MAX][VALUE_SIZE_MAX];
    struct bytes values[VALUE_COUNT_MAX];
    size_t value_count;
    uint8_t forms[VALUE_COUNT_MAX * FORM_COUNT_MAX][6 * VALUE_SIZE_MAX];
    struct bytes patterns[VALUE_COUNT_MAX * FORM_COUNT_MAX];
    size_t pattern_count;
    uint64_t random;
};

static size_t draw(struct model *model, size_t count)
{
    model->random = model->random * UINT64_C(6364136223846793005) + 1;
    return (size_t)(model->random >> 33) % count;
}

// Draws from few bytes, so that matches, near misses and overlaps are all frequent.
static uint8_t draw_byte(struct model *model)
{
    return (uint8_t) "aaaabbbb\n\0\377"[draw(model, 11)];
}

static void add_pattern(void *context, struct bytes form)
{
    struct model *model = context;
    // A text can begin no other form than one that starts with a byte from draw_byte().
    if (!strchr("ab\377", form.data[0]))
        return;
    for (size_t i = 0; i < model->pattern_count; i++)
        if (bytes_equal(model->patterns[i], form))
            return;
    uint8_t *copy = memcpy(model->forms[model->pattern_count], form.data, form.size);
    model->patterns[model->pattern_count++] = bytes_of(copy, form.size);
}

static void draw_values(struct model *model)
{
    model->value_count = 1 + draw(model, VALUE_COUNT_MAX);
    for (size_t i = 0; i < model->value_count; i++) {
        uint8_t *value = model->memory[i];
        const size_t size = draw(model, VALUE_SIZE_MAX + 1);
        for (size_t k = 0; k < size; k++)
            value[k] = draw_byte(model);
        model->values[i] = bytes_of(value, size);
        secret_forms_list(model->values[i], MASKER_SIZE_MIN, add_pattern, model);
    }
}

static void draw_text(struct model *model, struct buffer *text)
{
    for (const size_t size = 1 + draw(model, TEXT_SIZE_MAX - VALUE_SIZE_MAX); text->size < size;) {
        const struct bytes value = model->values[draw(model, model->value_count)];
        if (draw(model, 3))
            buffer_add_u8(text, draw_byte(model));
        else
            buffer_add(text, value.data, draw(model, 2) ? value.size : draw(model, value.size + 1));
    }
}

// Returns the size of the longest ending of `text` that is the start of a longer pattern.
static size_t model_open_size(const struct model *model, struct bytes text)
{
    for (size_t size = text.size; size; size--)
        for (size_t i = 0; i < model->pattern_count; i++)
            if (size < model->patterns[i].size &&
                memcmp(model->patterns[i].data, text.data + text.size - size, size) == 0)
                return size;
    return 0;
}

static void model_mask(const struct model *model, struct bytes text, struct buffer *out)
{
    bool is_hidden[TEXT_SIZE_MAX] = {false};
    const size_t open_size = model_open_size(model, text);
    for (size_t i = 0; i < model->pattern_count; i++)
        for (size_t at = 0; at + model->patterns[i].size <= text.size; at++)
            if (bytes_equal(bytes_of(text.data + at, model->patterns[i].size), model->patterns[i]))
                memset(is_hidden + at, true, model->patterns[i].size);
    if (open_size >= MASKER_CUT_SIZE_MIN)
        memset(is_hidden + text.size - open_size, true, open_size);
    for (size_t at = 0; at < text.size; at++)
        if (!is_hidden[at])
            buffer_add_u8(out, text.data[at]);
        else if (!at || !is_hidden[at - 1])
            buffer_add_text(out, MASKER_MARK);
}

static void any_division_of_a_stream_matches_the_model(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= ROUND_COUNT; seed++) {
        CLEANUP(buffer_deinit) struct buffer text = {0}, expected = {0}, masked = {0};
        struct model model = {.random = seed};
        struct masker_stream stream = {0};
        draw_values(&model);
        draw_text(&model, &text);
        model_mask(&model, buffer_view(&text), &expected);
        struct masker *masker = masker_new(model.values, model.value_count);
        const size_t piece_max = 1 + draw(&model, 20);
        for (size_t at = 0; at < text.size;) {
            const size_t wanted = draw(&model, piece_max + 1), size = MIN_OF(wanted, text.size - at);
            masker_feed(masker, &stream, bytes_of(text.data + at, size), false, &masked);
            at += size;
            assert_int_equal(stream.held.size, model_open_size(&model, bytes_of(text.data, at)));
        }
        masker_feed(masker, &stream, (struct bytes){0}, true, &masked);
        if (!bytes_equal(buffer_view(&masked), buffer_view(&expected)))
            fail_msg("seed %llu differs from the model", (unsigned long long)seed);
        masker_free(masker);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(overlapping_values_leave_no_part),
        cmocka_unit_test(white_space_around_a_value_does_not_matter),
        cmocka_unit_test(each_line_of_a_value_is_masked),
        cmocka_unit_test(short_values_are_not_masked),
        cmocka_unit_test(value_cut_off_by_the_end_is_masked),
        cmocka_unit_test(encoded_values_are_masked),
        cmocka_unit_test(trimming_within_a_match_changes_nothing),
        cmocka_unit_test(any_division_of_a_stream_matches_the_model),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
