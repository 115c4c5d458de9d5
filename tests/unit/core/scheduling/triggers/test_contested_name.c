// test_contested_name.c - a node that has lost its name to another node does not speak under that name.
#include "crdt/event_set.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/record_signer.h"
#include "proto/record/definition.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct self self;
static struct directory_node node;

static int setup(void **state)
{
    (void)state;
    node = (struct directory_node){.id = {{1}}, .name = "prod", .has_weak_name = true};
    directory_init(&self.directory);
    tree_add(&self.directory.nodes, &node.by_id, &node.id);
    return 0;
}

static void results_count_only_from_the_holder(void **state)
{
    (void)state;
    const struct signer_statement statement = {.began_ms = 1000, .written_ms = 1000};
    const struct definition pinned = {.node = "prod"}, anywhere = {0};
    assert_int_equal(signer_judge(&statement, &node, &pinned, INT64_MAX), SIGNER_SELECTED);
    node.has_lost_name = true;
    assert_int_equal(signer_judge(&statement, &node, &pinned, INT64_MAX), SIGNER_REFUSED);
    assert_int_equal(signer_judge(&statement, &node, &anywhere, INT64_MAX), SIGNER_SELECTED);
    node.has_weak_name = false; // an operator replaced the node, whose history stays valid
    assert_int_equal(signer_judge(&statement, &node, &pinned, INT64_MAX), SIGNER_SELECTED);
}

static void events_and_membership_changes_match_only_the_holder(void **state)
{
    (void)state;
    const struct definition_trigger trigger = {
        .name = "main/built", .node = "prod", .from = DEFINITION_FROM_NODES, .changes = 1};
    const struct definition job = {0};
    const struct event_set_item event = {.name = "main/built", .signer = node.id, .is_from_node = true};
    const struct member_events_change change = {.member = {.node = node.id, .change = 1}, .is_seen = true};
    assert_true(event_trigger_matches(&self, &job, &trigger, &event));
    assert_true(triggers_matches_member(&self, &job, &trigger, &change));
    node.has_lost_name = true;
    assert_false(event_trigger_matches(&self, &job, &trigger, &event));
    assert_false(triggers_matches_member(&self, &job, &trigger, &change));
}

static void a_worker_fires_only_triggers_that_opt_in(void **state)
{
    (void)state;
    const struct definition job = {0}, job_of_workers = {.workers = DEFINITION_WORKERS_YES};
    const struct definition_trigger any = {0}, named = {.node = "prod"};
    node.is_worker = true;
    assert_false(directory_node_fires(&node, &job, &any));
    assert_true(directory_node_fires(&node, &job, &named));
    assert_true(directory_node_fires(&node, &job_of_workers, &any));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(results_count_only_from_the_holder, setup),
        cmocka_unit_test_setup(events_and_membership_changes_match_only_the_holder, setup),
        cmocka_unit_test_setup(a_worker_fires_only_triggers_that_opt_in, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
