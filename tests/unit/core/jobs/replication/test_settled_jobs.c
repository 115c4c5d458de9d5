// test_settled_jobs.c - tests the set of jobs whose replicas are known to be in sync, and what
// invalidates an entry.
#include "node/core/jobs/replication/settled_jobs.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const struct node_id anna = {{1}}, bert = {{2}}, carl = {{3}}, dora = {{4}};

static struct settled_replicas replicas(const struct node_id *first, const struct node_id *second,
                                        bool is_each)
{
    const struct owner_rank rank = {.nodes = {*first, *second}, .count = 2};
    return settled_replicas_of(&rank, is_each);
}

static void replica_sets_are_compared_ignoring_order(void **state)
{
    (void)state;
    struct settled_jobs settled = {0};
    const struct settled_replicas one = replicas(&anna, &bert, false),
                                  swapped = replicas(&bert, &anna, false),
                                  other = replicas(&anna, &carl, false);
    settled_jobs_add(&settled, "main/a", &one);
    assert_true(settled_jobs_has(&settled, "main/a", &swapped));
    assert_false(settled_jobs_has(&settled, "main/a", &other));
    assert_false(settled_jobs_has(&settled, "main/b", &one));
    assert_false(settled_jobs_mark_moved(&settled, "main/a", &swapped, 1000));
    assert_true(settled_jobs_mark_moved(&settled, "main/a", &other, 1000));
    assert_false(settled_jobs_has(&settled, "main/a", &one));
    assert_false(settled_jobs_has(&settled, "main/a", &other));
    settled_jobs_add_recent(&settled, "main/a", &other); // stand-ins do not replace the earlier replicas
    assert_true(settled_jobs_has(&settled, "main/a", &other));
    assert_false(settled_jobs_has(&settled, "main/a", &one));
    settled_jobs_add_recent(&settled, "main/a", &one);
    assert_true(settled_jobs_has(&settled, "main/a", &one));
    assert_false(settled_jobs_has(&settled, "main/a", &other));
    settled_jobs_deinit(&settled);
}

static void settling_again_replaces_the_replica_set(void **state)
{
    (void)state;
    struct settled_jobs settled = {0};
    const struct settled_replicas before = replicas(&anna, &bert, false),
                                  after = replicas(&carl, &bert, false);
    settled_jobs_add(&settled, "main/a", &before);
    settled_jobs_add(&settled, "main/a", &after);
    assert_int_equal(settled.count, 1);
    assert_false(settled_jobs_has(&settled, "main/a", &before));
    assert_true(settled_jobs_has(&settled, "main/a", &after));
    settled_jobs_deinit(&settled);
}

static void record_from_non_replica_invalidates_the_job(void **state)
{
    (void)state;
    struct settled_jobs settled = {0};
    const struct settled_replicas two = replicas(&anna, &bert, false), all = replicas(&anna, &bert, true);
    settled_jobs_add(&settled, "main/a", &two);
    settled_jobs_add(&settled, "main/each", &all);
    assert_false(settled_jobs_mark_foreign(&settled, "main/a", &bert, 1000));
    // Every node is a replica of a per-node job
    assert_false(settled_jobs_mark_foreign(&settled, "main/each", &dora, 1000));
    assert_true(settled_jobs_mark_foreign(&settled, "main/a", &dora, 1000));
    assert_false(settled_jobs_has(&settled, "main/a", &two));
    assert_true(settled_jobs_mark_foreign(&settled, "main/a", &dora, 2000));
    assert_int_equal(settled_jobs_find(&settled, "main/a")->stale_ms, 1000);
    settled_jobs_deinit(&settled);
}

static void membership_change_invalidates_the_nodes_jobs(void **state)
{
    (void)state;
    struct settled_jobs settled = {0};
    const struct settled_replicas of_dora = replicas(&anna, &dora, false),
                                  of_others = replicas(&anna, &bert, false),
                                  each_here = replicas(&anna, &bert, true),
                                  each_there = replicas(&carl, &bert, true);
    settled_jobs_add(&settled, "main/a", &of_dora);
    settled_jobs_add(&settled, "main/b", &of_others);
    // This node may hold the only copy of dora's records
    settled_jobs_add(&settled, "main/c", &each_here);
    settled_jobs_add(&settled, "main/d", &each_there);
    settled_jobs_drop_node(&settled, &anna, &dora);
    assert_false(settled_jobs_has(&settled, "main/a", &of_dora));
    assert_true(settled_jobs_has(&settled, "main/b", &of_others));
    assert_false(settled_jobs_has(&settled, "main/c", &each_here));
    assert_true(settled_jobs_has(&settled, "main/d", &each_there));
    settled_jobs_deinit(&settled);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replica_sets_are_compared_ignoring_order),
        cmocka_unit_test(settling_again_replaces_the_replica_set),
        cmocka_unit_test(record_from_non_replica_invalidates_the_job),
        cmocka_unit_test(membership_change_invalidates_the_nodes_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
