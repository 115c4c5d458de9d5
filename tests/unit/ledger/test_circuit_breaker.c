// test_circuit_breaker.c - tests the circuit breaker: consecutive failures pause a job, whatever order the
// records arrive in.
#include "node/ledger/circuit_breaker.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define AT_MS(number) (1700000000000LL + 1000 * (int64_t)(number))

static const struct node_id anna = {{1}};

static struct ledger_result result_of(size_t number, uint32_t attempt, enum ledger_status status)
{
    return (struct ledger_result){
        .occurrence = {.job = "main/backup", .incarnation = 1, .due_ms = AT_MS(number)},
        .run = {{(uint8_t)number, (uint8_t)attempt}},
        .attempt = attempt,
        .status = status,
        .started_ms = AT_MS(number) + attempt - 1,
        .ended_ms = AT_MS(number) + attempt,
        .count = 1};
}

// Feeds one result per letter (f = failed, t = timed out, c = cancelled, o = ok), twice over, forwards or
// backwards. Returns the time at which the job paused itself, or 0.
static int64_t paused_ms(const char *letters, int64_t since_ms, bool is_backwards)
{
    struct definition definition = support_definition("backup");
    struct breaker *breaker = base_alloc(1, sizeof *breaker);
    size_t count = strlen(letters);
    definition.pause_after = 3;
    breaker->since_ms = since_ms;
    for (size_t i = 0; i < 2 * count; i++) {
        size_t at = is_backwards ? count - 1 - i % count : i % count;
        const struct ledger_result result = result_of(
            at, 1, (enum ledger_status)(LEDGER_CANCELLED + strcspn("ctfo", (char[]){letters[at], 0})));
        breaker_result(breaker, &result);
    }
    int64_t ms = breaker_paused_ms(breaker, &definition, &(struct attempt_table){0});
    breaker_free(breaker);
    return ms;
}

static void only_consecutive_failures_count_in_any_arrival_order(void **state)
{
    (void)state;
    for (int is_backwards = 0; is_backwards < 2; is_backwards++) {
        assert_int_equal(paused_ms("ff", 0, is_backwards), 0);
        assert_int_equal(paused_ms("ffoff", 0, is_backwards), 0);
        assert_int_equal(paused_ms("fcf", 0, is_backwards), 0);
        assert_int_equal(paused_ms("foftcf", 0, is_backwards), AT_MS(5));
        assert_int_equal(paused_ms("ffff", AT_MS(1), is_backwards), 0);
        assert_int_equal(paused_ms("fffff", AT_MS(1), is_backwards), AT_MS(4));
    }
}

static void due_time_fails_when_its_last_attempt_fails(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    struct breaker *breaker = base_alloc(1, sizeof *breaker);
    struct attempt_table known = {0};
    definition.pause_after = definition.retry_times = 1;
    for (uint32_t attempt = 1; attempt <= 2; attempt++) {
        assert_int_equal(breaker_paused_ms(breaker, &definition, &known), 0);
        const struct ledger_result result = result_of(0, attempt, LEDGER_FAILED);
        attempts_result(&known, &result, &anna);
        breaker_result(breaker, &result);
    }
    assert_int_equal(breaker_paused_ms(breaker, &definition, &known), AT_MS(0) + 1);
    breaker_correct(breaker, AT_MS(0));
    assert_int_equal(breaker_paused_ms(breaker, &definition, &known), 0);
    attempts_deinit(&known);
    breaker_free(breaker);
}

static void self_pause_lasts_until_an_operator_acts_even_if_recorded_late(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    struct breaker breaker = {0};
    const struct reason reason = reason_make(REASON_SELF_PAUSED, AT_MS(5) + 7, 3, "main/backup");
    definition.pause_after = 3;
    breaker_skip(&breaker,
                 &(struct ledger_skip){.status = LEDGER_SKIPPED, .reason = reason.packed, .at_ms = AT_MS(9)});
    assert_int_equal(breaker_paused_ms(&breaker, &definition, &(struct attempt_table){0}), AT_MS(5) + 7);
    breaker.since_ms = AT_MS(6);
    assert_int_equal(breaker_paused_ms(&breaker, &definition, &(struct attempt_table){0}), 0);
}

static void only_the_reason_code_pauses_a_job(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    struct breaker breaker = {0};
    const char *text = "paused itself after the run of 2027-03-28T01:30:00.000Z failed (3 in a row)";
    definition.pause_after = 3;
    breaker_skip(&breaker, &(struct ledger_skip){.status = LEDGER_SKIPPED, .reason = text});
    assert_int_equal(breaker_paused_ms(&breaker, &definition, &(struct attempt_table){0}), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_reason_code_pauses_a_job),
        cmocka_unit_test(only_consecutive_failures_count_in_any_arrival_order),
        cmocka_unit_test(due_time_fails_when_its_last_attempt_fails),
        cmocka_unit_test(self_pause_lasts_until_an_operator_acts_even_if_recorded_late),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
