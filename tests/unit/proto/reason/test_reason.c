// test_reason.c - tests packing, reading and rendering of reasons, including malformed ones from peers.
#include "proto/reason/reason.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void arguments_are_read_back_by_name(void **state)
{
    (void)state;
    const struct reason reason = reason_make(REASON_PAUSED, "ann", INT64_C(1806197400000), "new disk", 2);
    assert_int_equal(reason_code(reason.packed), REASON_PAUSED);
    assert_int_equal(reason_class(reason.packed), REASON_CLASS_PAUSED);
    assert_string_equal(reason_name(reason.packed).text, "paused");
    assert_string_equal(reason_string(reason.packed, "note").text, "new disk");
    assert_int_equal(reason_number(reason.packed, "until"), 1806197400000);
    assert_int_equal(reason_number(reason.packed, "other"), 0);
    assert_string_equal(reason_text(reason.packed).text,
                        "paused by ann until 2027-03-28T01:30:00.000Z: new disk (the first of 2 pauses)");
}

static void optional_parts_are_omitted(void **state)
{
    (void)state;
    assert_string_equal(reason_text(reason_make(REASON_PAUSED, "", 0, "", 0).packed).text, "paused");
    assert_string_equal(reason_text(REASON_CONST(PAUSED)).text, "paused");
    assert_string_equal(reason_text("").text, "");
    assert_int_equal(reason_code(NULL), REASON_NONE);
}

static void clauses_are_joined_and_found(void **state)
{
    (void)state;
    struct reason reason = reason_make(REASON_DRAINED);
    struct buffer json = {0};
    reason_append(&reason, reason_make(REASON_WAIT_LIMIT_GROUP, 90000, "db").packed);
    assert_string_equal(reason_text(reason.packed).text,
                        "the node is drained; wait limit: waited 1m30s for group db");
    assert_int_equal(reason_number(reason_find(reason.packed, REASON_WAIT_LIMIT_GROUP), "limit"), 90000);
    assert_null(reason_find(reason.packed, REASON_PAUSED));
    reason_add_json(reason.packed, &json);
    buffer_add_u8(&json, 0);
    assert_string_equal(
        (char *)json.data,
        "[{\"code\":\"drained\"},{\"code\":\"wait_limit_group\",\"limit\":90000,\"group\":\"db\"}]");
    buffer_deinit(&json);
}

static void a_text_argument_cannot_forge_a_clause(void **state)
{
    (void)state;
    const struct reason reason = reason_make(REASON_PAUSED, "a\xff", 0, "\3\2DRAINED\3\37", 0);
    assert_null(reason_find(reason.packed, REASON_DRAINED));
    assert_string_equal(reason_text(reason.packed).text, "paused by a?: ??DRAINED??");
}

static void an_argument_cannot_extend_an_advised_command(void **state)
{
    (void)state;
    assert_non_null(strstr(reason_text(reason_make(REASON_SIGNER_REVOKED, "ci-2").packed).text,
                           "`katydid key revoke ci-2 --adopt`"));
    const char *const forged[] = {"ci; echo hello", "$(echo)", "--restore"};
    for (size_t i = 0; i < sizeof forged / sizeof *forged; i++)
        assert_non_null(strstr(reason_text(reason_make(REASON_SIGNER_REVOKED, forged[i]).packed).text,
                               "`katydid key revoke NAME --adopt`"));
}

static void long_arguments_are_cut_between_characters(void **state)
{
    (void)state;
    char text[1001] = "";
    for (size_t i = 0; i < 500; i++)
        strcat(text, "ä");
    const struct reason reason = reason_make(REASON_PAUSED, text, 0, text, 0);
    assert_true(name_is_text(bytes_of_text(reason.packed), REASON_SIZE - 1));
    assert_int_equal(strlen(reason_string(reason.packed, "user").text), REASON_ARGUMENT_SIZE - 2);
    assert_true(name_is_text(bytes_of_text(reason_text(reason.packed).text), LIMIT_TEXT_SIZE_MAX));
}

static void a_long_argument_does_not_displace_the_rest(void **state)
{
    (void)state;
    char path[301] = "", copy[160];
    memset(path, 'x', sizeof path - 1);
    const struct reason cause = reason_make(REASON_USER_UNKNOWN, "ann");
    reason_copy(copy, sizeof copy, reason_make(REASON_WATCH_FAILED, path, cause.packed).packed);
    assert_string_equal(reason_string(copy, "cause").text, cause.packed);
    assert_string_equal(strrchr(reason_string(copy, "path").text, 'x'), "x...");
    assert_int_equal(reason_number(reason_make(REASON_PAUSED, path, 0, path, 12).packed, "count"), 12);
}

static void print_ms(const void *context, int64_t wall_ms, struct buffer *out)
{
    (void)context;
    buffer_add_format(out, "%lld", (long long)wall_ms);
}

// Calendar arithmetic is not defined for every time that a peer can send.
static void a_clock_gets_only_printable_times(void **state)
{
    (void)state;
    const struct reason_clock clock = {print_ms, NULL};
    assert_string_equal(
        reason_text_local(reason_make(REASON_PAUSED, "", INT64_MAX, "", 0).packed, &clock).text,
        "paused until 253402128000000");
}

static void brief_text_omits_advice(void **state)
{
    (void)state;
    struct reason reason = reason_make(REASON_FINDING_NODE_DISK_FULL, "pi");
    reason_append(&reason, reason_make(REASON_SEE_RUNS, "main/backup").packed);
    assert_non_null(strstr(reason_text(reason.packed).text, "`katydid status` there; `katydid runs backup`"));
    assert_string_equal(reason_text_brief(reason.packed, NULL).text, "node pi is degraded: its disk is full");
}

static void an_unknown_code_is_rendered_by_name(void **state)
{
    (void)state;
    assert_int_equal(reason_code("\2PAUSED_AGAIN\37x\3"), REASON_UNKNOWN);
    assert_int_equal(reason_class("\2PAUSE\3"), REASON_CLASS_OTHER);
    assert_string_equal(reason_text("\2PAUSED_AGAIN\37x\3\2DRAINED\3").text,
                        "paused_again; the node is drained");
}

// Relies on the sanitizers to detect invalid memory accesses.
static void every_string_of_fragments_is_accepted(void **state)
{
    (void)state;
    static const char *const FRAGMENTS[] = {"\2", "\3", "\37", "\2PAUSED\37", "-99999999999999999999", "ä"};
    for (unsigned choice = 0; choice < 6 * 6 * 6 * 6 * 6; choice++) {
        char packed[REASON_SIZE] = "";
        struct buffer json = {0};
        for (unsigned rest = choice; rest; rest /= 6)
            strcat(packed, FRAGMENTS[rest % 6]);
        assert_true(name_is_text(bytes_of_text(reason_text(packed).text), LIMIT_TEXT_SIZE_MAX));
        reason_add_json(packed, &json);
        assert_true(name_is_text(buffer_view(&json), SIZE_MAX));
        buffer_deinit(&json);
    }
}

static void only_own_advice_has_arguments_in_its_command(void **state)
{
    (void)state;
    const struct reason move = reason_make(REASON_ADVICE_MOVE_RECOVERY_KEY, "'/a b'");
    assert_string_equal(reason_advice_command(move.packed).text, "mv '/a b' /media/STICK/");
    assert_string_equal(reason_command(move.packed, "job").text, ""); // as if another node had sent it
    assert_string_equal(reason_advice_command(REASON_CONST(ADVICE_UNDRAIN)).text, "katydid drain --undo");
    assert_string_equal(reason_advice(REASON_ADVICE_UNDRAIN, "pi"), "to undo: `katydid drain pi --undo`");
}

static void every_template_is_well_formed(void **state)
{
    (void)state;
    static const char *const PACKED[] = {
#define ROW(name, class, template) REASON_CONST(name),
        REASON_TABLE(ROW)
#undef ROW
    };
    for (size_t i = 0; i < COUNT_OF(PACKED); i++) {
        assert_int_equal(reason_code(PACKED[i]), REASON_UNKNOWN + 1 + i);
        assert_null(strpbrk(reason_text(PACKED[i]).text, "{}[]|^@"));
        assert_null(strpbrk(reason_command(PACKED[i], "a").text, "{}[]|^@`J"));
    }
}

#ifdef KATYDID_TESTING
static void scrambling_changes_the_text_only(void **state)
{
    (void)state;
    reason_scramble(true);
    const struct reason reason = reason_make(REASON_PAUSED, "n1", 0, "", 0);
    assert_string_equal(reason_text(reason.packed).text, "cnhfrq ol a6");
    assert_string_equal(reason_name(reason.packed).text, "paused");
    assert_string_equal(reason_string(reason.packed, "user").text, "n1");
    reason_scramble(false);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(arguments_are_read_back_by_name),
        cmocka_unit_test(optional_parts_are_omitted),
        cmocka_unit_test(clauses_are_joined_and_found),
        cmocka_unit_test(a_text_argument_cannot_forge_a_clause),
        cmocka_unit_test(an_argument_cannot_extend_an_advised_command),
        cmocka_unit_test(long_arguments_are_cut_between_characters),
        cmocka_unit_test(a_long_argument_does_not_displace_the_rest),
        cmocka_unit_test(a_clock_gets_only_printable_times),
        cmocka_unit_test(brief_text_omits_advice),
        cmocka_unit_test(only_own_advice_has_arguments_in_its_command),
        cmocka_unit_test(an_unknown_code_is_rendered_by_name),
        cmocka_unit_test(every_string_of_fragments_is_accepted),
        cmocka_unit_test(every_template_is_well_formed),
#ifdef KATYDID_TESTING
        cmocka_unit_test(scrambling_changes_the_text_only),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
