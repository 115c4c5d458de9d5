// test_definition_wide.c - users and zones that older builds do not know, as they stand on the wire.
#include "tests/unit/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

// Appends a field of bytes, whose number takes two bytes on the wire.
static void add_field(struct buffer *body, unsigned number, const char *text)
{
    const uint8_t head[] = {(uint8_t)(number << 3 | 2 | 0x80), (uint8_t)(number >> 4), (uint8_t)strlen(text)};
    buffer_add(body, head, sizeof head);
    buffer_add_text(body, text);
}

static void what_older_builds_would_refuse_travels_beside_a_stand_in(void **state)
{
    (void)state;
    struct definition wide = support_definition("job"), old, decoded;
    struct buffer body = {0}, wanted = {0};
    struct arena arena = {0};
    strcpy(wide.user, "_aide");
    wide.zone = "TZ=<+03>-3";
    definition_note_needs(&wide, false);
    assert_string_equal(wide.needs[0], "wide-names");
    old = wide;
    old.zone = strcpy(old.user, "needs-upgrade");
    definition_encode(&wide, &body);
    definition_encode(&old, &wanted);
    add_field(&wanted, 160, "_aide");
    add_field(&wanted, 161, "TZ=<+03>-3");
    assert_true(bytes_equal(buffer_view(&body), buffer_view(&wanted)));
    assert_int_equal(definition_decode(buffer_view(&body), &arena, &decoded), 0);
    assert_string_equal(decoded.user, "_aide");
    assert_string_equal(decoded.zone, wide.zone);
    const struct definition plain = support_definition("job");
    const struct {
        const struct definition *beside;
        unsigned number;
        const char *text;
    } bad[] = {{&plain, 160, "_aide"}, {&plain, 161, "TZ=JST-9"}, {&old, 160, "root"},   {&old, 160, "_a b"},
               {&old, 161, "../x"},    {&old, 161, "TZ="},        {&old, 161, "TZ=a\nb"}};
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        buffer_clear(&body);
        definition_encode(bad[i].beside, &body);
        add_field(&body, bad[i].number, bad[i].text);
        assert_int_equal(definition_decode(buffer_view(&body), &arena, &decoded), DEFINITION_MALFORMED);
    }
    buffer_deinit(&body);
    buffer_deinit(&wanted);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_older_builds_would_refuse_travels_beside_a_stand_in),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
