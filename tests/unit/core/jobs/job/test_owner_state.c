// test_owner_state.c - tests the ownership state of a job: epochs only increase, and a promise binds every
// later owner.
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_state.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const struct node_id self = {{5}}, other = {{7}};

static void takeover_epoch_exceeds_all_promises(void **state)
{
    (void)state;
    struct job job = {0};
    owner_state_init(&job, &(struct ledger_epoch){4, other});
    owner_state_acquire(&job, &self);
    assert_int_equal(job.ownership.role, OWNER_STATE_TAKING);
    assert_int_equal(job.ownership.epoch.number, 5);
    assert_int_equal(ledger_epoch_compare(&job.ownership.epoch, &job.ownership.promised), 0);
    owner_state_complete(&job);
    owner_state_end(&job);
    owner_state_promise(&job, &(struct ledger_epoch){9, other});
    assert_int_equal(job.ownership.role, OWNER_STATE_NONE);
    owner_state_acquire(&job, &self);
    assert_int_equal(job.ownership.epoch.number, 10);
}

static void lower_epoch_is_ignored(void **state)
{
    (void)state;
    struct job job = {0};
    owner_state_init(&job, &(struct ledger_epoch){4, other});
    owner_state_observe(&job, &(struct ledger_epoch){3, other});
    owner_state_observe(&job,
                        &(struct ledger_epoch){4, self}); // for equal epoch numbers the higher node id wins
    assert_memory_equal(&job.ownership.promised.node, &other, sizeof other);
    assert_int_equal(job.ownership.promised.number, 4);
    owner_state_observe(&job, &(struct ledger_epoch){5, self});
    assert_int_equal(job.ownership.promised.number, 5);
}

static void epoch_of_expelled_node_is_never_reused(void **state)
{
    (void)state;
    struct job job = {0};
    owner_state_init(&job, &(struct ledger_epoch){4, other});
    owner_state_revoke(&job);
    assert_true(node_id_is_zero(&job.ownership.promised.node));
    owner_state_acquire(&job, &self);
    assert_int_equal(job.ownership.epoch.number, 6);
}

static void maximum_epoch_does_not_wrap(void **state)
{
    (void)state;
    struct job job = {0};
    owner_state_init(&job, &(struct ledger_epoch){UINT64_MAX, self});
    owner_state_acquire(&job, &self);
    assert_true(job.ownership.epoch.number == UINT64_MAX);
}

static void per_node_epoch_is_at_least_the_generation(void **state)
{
    (void)state;
    struct job job = {0};
    owner_state_init(&job, &(struct ledger_epoch){4, self});
    owner_state_own_local(&job, &self, 40);
    assert_int_equal(job.ownership.epoch.number, 40);
    assert_int_equal(job.ownership.role, OWNER_STATE_OWNER);
    owner_state_end(&job);
    owner_state_own_local(&job, &self, 40);
    assert_int_equal(job.ownership.epoch.number, 41);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(takeover_epoch_exceeds_all_promises),
        cmocka_unit_test(lower_epoch_is_ignored),
        cmocka_unit_test(epoch_of_expelled_node_is_never_reused),
        cmocka_unit_test(maximum_epoch_does_not_wrap),
        cmocka_unit_test(per_node_epoch_is_at_least_the_generation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
