// test_owner_follow.c - whose a job is by now, and what follows from it.
#include "node/core/ownership/owner_follow.h"
#include "node/core/ownership/takeover.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static int set_up(void **state)
{
    support_room_set_up(state);
    support_room_wait(room, NULL);
    return 0;
}

static struct job *fresh(const struct definition *definition)
{
    struct job *job = support_room_job(room, definition);
    job->tenure.role = TENURE_NOT_MINE;
    job->tenure.epoch = job->tenure.promised = (struct ledger_epoch){0};
    return job;
}

static void follow(void)
{
    owner_all(&room->takeovers);
    while (owner_has_work(&room->jobs)) {
        room->self.effort.scores = 0; // a new step
        owner_work(&room->takeovers);
    }
}

static void who_is_named_first_takes_the_job(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    const struct job *job = fresh(&definition);
    follow();
    assert_int_equal(job->tenure.role, TENURE_OWNER); // there is nobody to ask
    struct heap_entry entry;
    assert_true(heap_first(&room->jobs.due, &entry)); // and will be woken for it
}

static void nobody_owns_before_the_fleet_has_settled(void **state)
{
    (void)state;
    support_room_tear_down(state);
    support_room_set_up(state);
    const struct definition definition = support_definition("backup");
    const struct job *job = fresh(&definition);
    follow();
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE);
    support_room_wait(room, NULL);
    follow();
    assert_int_equal(job->tenure.role, TENURE_OWNER);
}

static void a_job_that_nobody_may_run_is_settled_by_its_first_keeper(void **state)
{
    (void)state;
    static const struct label storage[] = {{"role", "storage"}};
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){storage, 1};
    const struct job *job = fresh(&definition);
    follow();
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE);
    assert_true(job->ranking.records_skips);
    assert_string_equal(reason_text(job->problem).text, "no eligible node: no node has role=storage");
    (void)support_room_meet(room, OTHER, &(struct labels){storage, 1});
    follow();
    assert_false(job->ranking.records_skips);
    assert_null(job->problem);
}

static void each_node_sees_to_its_own_without_asking(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.spread = DEFINITION_SPREAD_ALL;
    struct job *job = fresh(&definition);
    (void)support_room_meet(room, OTHER, NULL);
    job->tenure.promised.number = 41;
    follow();
    assert_int_equal(job->tenure.role, TENURE_OWNER);
    assert_int_equal(job->tenure.epoch.number, 42); // what was claimed before is seen to be given up
    job->spec.needs_clock = true;
    room->self.clock.is_distrusted = true;
    follow();
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE);
}

static void who_has_just_come_waits_while_the_owner_is_there(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = fresh(&definition);
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct owner_rank rank;
    for (job->life = 1;; job->life += 2) { // one that is to be this node's
        owner_rank(&room->jobs, job, NULL, 0, &rank);
        if (node_id_equal(&rank.nodes[0], &room->self.id))
            break;
    }
    job->tenure.promised = (struct ledger_epoch){5, other};
    room->fleet.returned_ms = room->self.now_ms;
    follow();
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE);
    assert_int_equal(room->fleet.recheck_ms, room->self.now_ms + fleet_returning_ms(&room->fleet));
    support_room_pass(room, (int64_t)fleet_returning_ms(&room->fleet));
    follow();
    assert_int_equal(job->tenure.role, TENURE_TAKING);
}

static void only_what_bears_on_jobs_is_a_change(void **state)
{
    (void)state;
    struct member_alive alive = {.incarnation = 2, .slots = 4, .takes_work = true, .clock_trusted = true};
    (void)support_room_meet(room, OTHER, NULL);
    assert_true(owner_has_changed(&room->takeovers));
    (void)support_room_hear(room, OTHER, alive); // the same again
    assert_false(owner_has_changed(&room->takeovers));
    alive.incarnation++;
    alive.takes_work = false;
    (void)support_room_hear(room, OTHER, alive);
    assert_true(owner_has_changed(&room->takeovers));
}

static void no_step_takes_longer_than_others_wait_for_a_word(void **state)
{
    (void)state;
    enum { JOB_COUNT = 600, NODE_COUNT = 30 };
    size_t steps = 0;
    for (uint8_t i = 0; i < NODE_COUNT; i++)
        (void)support_room_meet(room, (uint8_t)(OTHER + i), NULL);
    for (int i = 0; i < JOB_COUNT; i++) {
        char name[NAME_ROOM];
        snprintf(name, sizeof name, "job-%d", i);
        const struct definition definition = support_definition(name);
        (void)fresh(&definition);
    }
    owner_all(&room->takeovers);
    for (; owner_has_work(&room->jobs); steps++) {
        room->self.effort.scores = 0;
        owner_work(&room->takeovers);
        assert_in_range(room->self.effort.scores, 1, OWNER_STEP_SCORES + 100 * NODE_COUNT);
    }
    assert_true(steps > 1);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(who_is_named_first_takes_the_job),
        TEST(nobody_owns_before_the_fleet_has_settled),
        TEST(a_job_that_nobody_may_run_is_settled_by_its_first_keeper),
        TEST(each_node_sees_to_its_own_without_asking),
        TEST(who_has_just_come_waits_while_the_owner_is_there),
        TEST(only_what_bears_on_jobs_is_a_change),
        TEST(no_step_takes_longer_than_others_wait_for_a_word),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
