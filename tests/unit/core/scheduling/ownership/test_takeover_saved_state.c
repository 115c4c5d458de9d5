// test_takeover_saved_state.c - tests that takeover promises survive a restart, and which nodes may be
// promised a job.
#include "node/core/scheduling/ownership/takeover.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, INCARNATIONS = 32 };

static struct support_core *const core = &support_core_fixture;

static struct job *any_job(void)
{
    const struct definition definition = support_definition("backup");
    return support_core_job(core, &definition);
}

// Writes the job's promise for the given incarnation and loads it back, as a restarted process would.
static void write_and_load(struct job *job, uint64_t incarnation)
{
    const uint64_t saved = job->incarnation;
    support_core_drain(core);
    FORCE(job->incarnation) = incarnation;
    takeover_write_promise(&core->takeovers, job);
    FORCE(job->incarnation) = saved;
    const struct effect_write *write = &support_core_next(core, EFFECT_STORE)->is.write;
    assert_string_equal(write->key, "epoch/main/backup");
    takeover_load(&core->takeovers, write->key, write->value);
}

static void promise_survives_a_restart(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct job *job = any_job();
    const struct ledger_epoch promised = FORCE(job->ownership.promised) = (struct ledger_epoch){9, other};
    support_core_drain(core);
    takeover_write_promise(&core->takeovers, job);
    const struct effect_write *write = &support_core_next(core, EFFECT_STORE)->is.write;
    FORCE(job->ownership.promised) =
        (struct ledger_epoch){8, other}; // a lower epoch, as learned from a claim
    takeover_load(&core->takeovers, write->key, write->value);
    assert_int_equal(ledger_epoch_compare(&job->ownership.promised, &promised), 0);
    FORCE(job->ownership.promised.number) = 10;
    takeover_load(&core->takeovers, write->key, write->value);
    assert_int_equal(job->ownership.promised.number, 10);
    takeover_load(&core->takeovers, write->key, bytes_of(write->value.data, write->value.size - 1));
}

static void promise_loaded_before_its_job_is_kept(void **state)
{
    (void)state;
    struct job *job = any_job();
    FORCE(job->ownership.promised.number) = 9;
    write_and_load(job, 3); // incarnation 3 has not been loaded into the table yet
    assert_int_equal(core->takeovers.promise_count, 1);
    takeover_restore(&core->takeovers, job);
    assert_int_equal(job->ownership.promised.number, 0);
    FORCE(job->incarnation) = 3;
    takeover_restore(&core->takeovers, job);
    assert_int_equal(job->ownership.promised.number, 9);
    assert_int_equal(core->takeovers.promise_count, 0);
}

static void promise_for_old_incarnation_is_deleted(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_core_add_record(core, support_delete(&core->keys, &core->keys.alice, "backup", 2, 1000));
    write_and_load(job, 1);
    const struct effect_write *write = &support_core_next(core, EFFECT_STORE)->is.write;
    assert_string_equal(write->key, "epoch/main/backup");
    assert_int_equal(write->value.size, 0);
    assert_int_equal(core->takeovers.promise_count, 0);
}

// Sets the job to an incarnation for which node `first` ranks first.
static void find_incarnation(struct job *job, const struct node_id *first)
{
    struct owner_rank rank;
    for (FORCE(job->incarnation) = 1; job->incarnation < 2 * INCARNATIONS; FORCE(job->incarnation) += 2) {
        owner_rank(&core->jobs, job, NULL, 0, &rank);
        if (node_id_equal(&rank.nodes[0], first))
            return;
    }
    fail_msg("the node never ranks first");
}

static void first_ranked_node_has_priority_while_the_owner_is_up(void **state)
{
    (void)state;
    const struct node_id first = support_core_add_peer(core, OTHER, NULL);
    const struct node_id second = support_core_add_peer(core, OTHER + 1, NULL);
    struct job *job = any_job();
    find_incarnation(job, &first);
    assert_true(takeover_is_allowed(&core->takeovers, job, &first));
    assert_null(jobs_takeover(job)->early);
    // Tolerated briefly, because the requester's view of the fleet may differ
    assert_true(takeover_is_allowed(&core->takeovers, job, &second));
    assert_int_equal(job->ownership.promised.number, 1);
    support_core_advance(core, TAKEOVER_EARLY_MS);
    assert_false(takeover_is_allowed(&core->takeovers, job, &second));
    assert_true(takeover_is_allowed(&core->takeovers, job, &first));
    support_core_advance(core, TAKEOVER_EARLY_AGAIN_MS - TAKEOVER_EARLY_MS - 1);
    assert_false(takeover_is_allowed(&core->takeovers, job, &second));
    support_core_advance(core, 1);
    assert_true(takeover_is_allowed(&core->takeovers, job, &second));
}

static void out_of_turn_requests_are_limited(void **state)
{
    (void)state;
    const struct node_id first = support_core_add_peer(core, OTHER, NULL);
    const struct node_id second = support_core_add_peer(core, OTHER + 1, NULL);
    struct job *job = any_job();
    find_incarnation(job, &first);
    for (int i = 0; i < TAKEOVER_EARLY_COUNT_MAX; i++)
        assert_true(takeover_is_allowed(&core->takeovers, job, &second));
    assert_false(takeover_is_allowed(&core->takeovers, job, &second));
}

static void any_live_node_may_take_over_from_a_departed_owner(void **state)
{
    (void)state;
    const struct node_id owner = support_core_add_peer(core, OTHER, NULL);
    const struct node_id requester = support_core_add_peer(core, OTHER + 1, NULL);
    const struct member_alive drained = {.incarnation = 2, .slots = 4, .clock_trusted = true};
    struct job *job = any_job();
    FORCE(job->ownership.promised.node) = owner;
    (void)support_core_alive(core, OTHER + 1, drained);
    assert_false(takeover_is_allowed(&core->takeovers, job, &requester));
    support_core_lose(core, &owner);
    assert_true(takeover_is_allowed(&core->takeovers, job, &requester));
    support_core_wait(core, &requester);
    assert_false(takeover_is_allowed(&core->takeovers, job, &requester));
}

static void claim_raises_the_known_epoch_by_a_bounded_amount(void **state)
{
    (void)state;
    const struct node_id owner = support_core_add_peer(core, OTHER, NULL);
    const struct node_id forger = support_core_add_peer(core, OTHER + 1, NULL);
    struct job *job = any_job();
    find_incarnation(job, &owner);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    FORCE(job->ownership.promised) = (struct ledger_epoch){5, owner};
    takeover_note_epoch(&core->takeovers, job, &(struct ledger_epoch){6, forger});
    // ignored: the owner is alive and the other node does not rank first
    assert_int_equal(job->ownership.promised.number, 5);
    takeover_note_epoch(&core->takeovers, job,
                        &(struct ledger_epoch){5 + TAKEOVER_CLAIM_LEAP_MAX + 1, owner});
    assert_int_equal(job->ownership.promised.number, 5);
    takeover_note_epoch(&core->takeovers, job, &(struct ledger_epoch){5 + TAKEOVER_CLAIM_LEAP_MAX, owner});
    assert_int_equal(job->ownership.promised.number, 5 + TAKEOVER_CLAIM_LEAP_MAX);
    FORCE(job->ownership.role) =
        OWNER_STATE_OWNER; // an owner accepts a higher epoch only from a takeover request
    takeover_note_epoch(&core->takeovers, job, &(struct ledger_epoch){6 + TAKEOVER_CLAIM_LEAP_MAX, owner});
    assert_int_equal(job->ownership.promised.number, 5 + TAKEOVER_CLAIM_LEAP_MAX);
}

// The new owner's takeover request then has no higher epoch any more, and would leave the attempts alone.
static void executor_abandons_its_attempts_on_a_claim_of_a_higher_epoch(void **state)
{
    (void)state;
    const struct node_id owner = support_core_add_peer(core, OTHER, NULL);
    struct job *job = any_job();
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    FORCE(job->ownership.promised) = (struct ledger_epoch){5, owner};
    owner_state_dispatched(job);
    takeover_note_epoch(&core->takeovers, job, &(struct ledger_epoch){5, owner});
    assert_true(owner_state_may_start(job));
    takeover_note_epoch(&core->takeovers, job, &(struct ledger_epoch){6, owner});
    assert_false(owner_state_may_start(job));
}

static void expelled_owner_is_cleared_and_its_epoch_not_reused(void **state)
{
    (void)state;
    const struct node_id owner = support_core_add_peer(core, OTHER, NULL);
    struct job *job = any_job();
    FORCE(job->ownership.promised) = (struct ledger_epoch){5, owner};
    takeover_recheck(&core->takeovers);
    assert_memory_equal(&job->ownership.promised.node, &owner, sizeof owner);
    support_core_expel(core, OTHER);
    takeover_recheck(&core->takeovers);
    assert_true(node_id_is_zero(&job->ownership.promised.node));
    assert_int_equal(job->ownership.promised.number,
                     6); // higher than any epoch promised to the expelled node
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(promise_survives_a_restart),
        SUPPORT_CORE_TEST(promise_loaded_before_its_job_is_kept),
        SUPPORT_CORE_TEST(promise_for_old_incarnation_is_deleted),
        SUPPORT_CORE_TEST(first_ranked_node_has_priority_while_the_owner_is_up),
        SUPPORT_CORE_TEST(out_of_turn_requests_are_limited),
        SUPPORT_CORE_TEST(any_live_node_may_take_over_from_a_departed_owner),
        SUPPORT_CORE_TEST(claim_raises_the_known_epoch_by_a_bounded_amount),
        SUPPORT_CORE_TEST(executor_abandons_its_attempts_on_a_claim_of_a_higher_epoch),
        SUPPORT_CORE_TEST(expelled_owner_is_cleared_and_its_epoch_not_reused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
