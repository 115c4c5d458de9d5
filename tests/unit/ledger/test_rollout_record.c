// test_rollout_record.c - copies of a rollout record merge in any order.
#include "node/ledger/rollout_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ENTRY_COUNT = 13, NODE_COUNT = 3 };

static void any_order_and_repetition_gives_the_same_record(void **state)
{
    (void)state;
    for (unsigned round = 0, seed = 1; round < 500; round++) {
        struct rollout_member entries[ENTRY_COUNT];
        struct rollout_record copies[2] = {0};
        for (size_t i = 0; i < ENTRY_COUNT; i++) {
            const unsigned bits = (unsigned)rand_r(&seed);
            entries[i] = (struct rollout_member){{{(uint8_t)(i % NODE_COUNT)}},
                                                 bits % 3,
                                                 (bits >> 4) % ROLLOUT_PHASE_COUNT,
                                                 bits >> 12 & 1,
                                                 .reason = bits >> 13 & 1 ? "a" : "b"};
            rollout_record_merge(&copies[0], &entries[i]);
        }
        for (size_t i = 0; i < (size_t)2 * ENTRY_COUNT; i++) // the count is prime, so each step visits all
            rollout_record_merge(&copies[1],
                                 &entries[(round + i * (1 + round % (ENTRY_COUNT - 1))) % ENTRY_COUNT]);
        const uint64_t serial = copies[0].serial;
        for (size_t i = 0; i < NODE_COUNT; i++) {
            assert_int_equal(copies[0].members[i].sequence, copies[1].members[i].sequence);
            assert_int_equal(copies[0].members[i].phase, copies[1].members[i].phase);
            rollout_record_merge(&copies[0], &copies[1].members[i]);
        }
        assert_int_equal(copies[0].serial, serial);
        rollout_record_deinit(&copies[0]);
        rollout_record_deinit(&copies[1]);
    }
}

static void a_new_secret_keeps_the_proof_and_a_new_release_the_versions(void **state)
{
    (void)state;
    struct rollout_record record = {.id = {1, 1, 0}};
    rollout_record_merge(&record,
                         &(struct rollout_member){.sequence = 9, .phase = ROLLOUT_COMMITTED, .version = 3});
    rollout_record_raise(&record, ROLLOUT_SUCCEEDED, false);
    rollout_record_begin(&record, (struct rollout_id){1, 1, 5});
    assert_true(record.is_proven && record.outcome == ROLLOUT_OPEN);
    rollout_record_begin(&record, (struct rollout_id){1, 2, 5});
    assert_true(!record.is_proven && record.members->version == 3 &&
                record.members->phase == ROLLOUT_UNKNOWN);
    rollout_record_raise(&record, ROLLOUT_REJECTED, false);
    rollout_record_raise(&record, ROLLOUT_SUCCEEDED, false);
    assert_int_equal(record.outcome, ROLLOUT_REJECTED);
    rollout_record_deinit(&record);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_order_and_repetition_gives_the_same_record),
        cmocka_unit_test(a_new_secret_keeps_the_proof_and_a_new_release_the_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
