// test_owner_ranking.c - tests how one node ranks the owner and the replicas of a job.
#include "gossip/gossip.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, INCARNATIONS = 32 };

static struct support_core *const core = &support_core_fixture;
static const struct label storage[] = {{"role", "storage"}};
static const struct member_alive willing = {
    .incarnation = 2, .slots = 4, .accepts_work = true, .clock_trusted = true};

static struct job *job_of(const struct definition *definition)
{
    return support_core_job(core, definition);
}

static struct job *any_job(void)
{
    const struct definition definition = support_definition("backup");
    return job_of(&definition);
}

static struct owner_rank rank_of(const struct job *job)
{
    struct owner_rank rank;
    owner_rank(&core->jobs, job, NULL, 0, &rank);
    return rank;
}

// Returns how many of INCARNATIONS incarnations of the job the node would own. Each incarnation is ranked
// independently.
static size_t count_owned(struct job *job, const struct node_id *id)
{
    size_t count = 0;
    const uint64_t incarnation = job->incarnation;
    for (FORCE(job->incarnation) = 1; job->incarnation < 2 * INCARNATIONS; FORCE(job->incarnation) += 2) {
        struct owner_rank rank = rank_of(job);
        count += node_id_equal(&rank.nodes[0], id);
    }
    FORCE(job->incarnation) = incarnation;
    return count;
}

// Covers three cases: this node is eligible, only other nodes are eligible, and no node is eligible.
static void fast_owner_check_agrees_with_full_ranking(void **state)
{
    (void)state;
    static const struct label unmatched[] = {{"role", "none"}};
    const struct labels selectors[] = {{0}, {storage, 1}, {unmatched, 1}};
    for (uint8_t i = 0; i < 12; i++)
        (void)support_core_add_peer(core, (uint8_t)(OTHER + i), i % 2 ? &selectors[1] : NULL);
    for (size_t i = 0; i < COUNT_OF(selectors); i++) {
        struct definition definition = support_definition((const char *[]){"any", "some", "none"}[i]);
        definition.where = selectors[i];
        struct job *job = job_of(&definition);
        size_t others = 0;
        for (FORCE(job->incarnation) = 1; job->incarnation < 400; FORCE(job->incarnation) += 2) {
            const struct owner_rank rank = rank_of(job);
            bool is_another = !rank.none_eligible && !node_id_equal(&rank.nodes[0], &core->self.id);
            assert_int_equal(owner_is_another(&core->jobs, job), is_another);
            others += is_another;
        }
        assert_in_range(others, ((size_t[]){150, 200, 0})[i], ((size_t[]){199, 200, 0})[i]);
    }
}

static void single_node_owns_and_stores_everything(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct owner_rank rank = rank_of(job);
    assert_int_equal(rank.count, 1);
    assert_false(rank.none_eligible);
    assert_int_equal(count_owned(job, &core->self.id), INCARNATIONS);
}

static void jobs_are_distributed_with_three_replicas_each(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct node_id ids[5] = {core->self.id};
    size_t sum = 0;
    for (uint8_t i = 1; i < COUNT_OF(ids); i++)
        ids[i] = support_core_add_peer(core, (uint8_t)(SUPPORT_NODE + i), NULL);
    assert_int_equal(rank_of(job).count, OWNER_REPLICA_COUNT);
    for (size_t i = 0; i < COUNT_OF(ids); i++) {
        size_t count = count_owned(job, &ids[i]);
        assert_in_range(count, 1, INCARNATIONS / 2);
        sum += count;
    }
    assert_int_equal(sum, INCARNATIONS);
}

static void removing_a_node_promotes_only_its_successors(void **state)
{
    (void)state;
    struct job *job = any_job();
    for (uint8_t i = 1; i < 5; i++)
        (void)support_core_add_peer(core, (uint8_t)(SUPPORT_NODE + i), NULL);
    for (FORCE(job->incarnation) = 1; job->incarnation < 2 * INCARNATIONS; FORCE(job->incarnation) += 2) {
        struct owner_rank before = rank_of(job), after;
        owner_rank(&core->jobs, job, &before.nodes[0], 1, &after);
        assert_memory_equal(&after.nodes[0], &before.nodes[1], sizeof after.nodes[0]);
        assert_memory_equal(&after.nodes[1], &before.nodes[2], sizeof after.nodes[0]);
        owner_rank(&core->jobs, job, &before.nodes[2], 1, &after);
        assert_memory_equal(after.nodes, before.nodes, 2 * sizeof after.nodes[0]);
    }
}

static void ineligible_node_can_only_be_a_replica(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){storage, 1};
    struct job *job = job_of(&definition);
    assert_true(rank_of(job).none_eligible);
    assert_int_equal(rank_of(job).count, 1); // one node must still record that the job is suspended
    const struct node_id nas = support_core_add_peer(core, OTHER, &(struct labels){storage, 1});
    assert_int_equal(count_owned(job, &nas), INCARNATIONS);
    assert_false(rank_of(job).none_eligible);
    assert_int_equal(rank_of(job).count, 2);
}

static void node_with_wrong_clock_is_last_resort_and_owns_no_cron_job(void **state)
{
    (void)state;
    static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};
    struct definition definition = support_definition("report");
    struct job *interval = any_job();
    definition.triggers = &daily;
    struct job *calendar = job_of(&definition);
    core->self.clock.is_distrusted = true;
    assert_false(rank_of(interval).none_eligible);
    assert_true(rank_of(calendar).none_eligible);
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    assert_int_equal(count_owned(interval, &other), INCARNATIONS);
    assert_int_equal(count_owned(calendar, &other), INCARNATIONS);
}

static void job_can_require_a_bounded_clock_error(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.max_clock_error_ms = 100;
    struct job *job = job_of(&definition);
    FORCE(job->spec.needs_clock) = true;
    assert_true(rank_of(job).none_eligible); // the clock error is unknown
    core->self.clock.error_ms = 101;
    assert_true(rank_of(job).none_eligible);
    core->self.clock.error_ms = 100;
    assert_false(rank_of(job).none_eligible);
}

static void node_without_the_time_zone_is_not_the_owner(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct member_alive lacking = willing;
    FORCE(job->spec.zone_tag) = lacking.zones.unknown[0] = 42;
    (void)support_core_add_peer(core, OTHER, NULL);
    (void)support_core_alive(core, OTHER, lacking);
    assert_int_equal(count_owned(job, &core->self.id), INCARNATIONS);
    assert_int_equal(rank_of(job).count, 2);
}

static void node_with_broken_disk_is_the_last_choice_as_replica(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct member_alive broken = willing;
    broken.storage = MEMBER_STORAGE_FAILED;
    for (uint8_t i = 0; i < 3; i++)
        (void)support_core_add_peer(core, (uint8_t)(OTHER + i), NULL);
    const struct node_id forgetful = support_core_alive(core, OTHER, broken);
    for (FORCE(job->incarnation) = 1; job->incarnation < 2 * INCARNATIONS; FORCE(job->incarnation) += 2) {
        struct owner_rank rank = rank_of(job);
        for (size_t i = 0; i < rank.count; i++)
            assert_memory_not_equal(&rank.nodes[i], &forgetful, sizeof forgetful);
    }
}

static void returning_node_is_replica_at_once_and_owner_later(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_core_advance(core, OWNER_SETTLE_MS + 1);
    gossip_advance(core->fleet.gossip, core->self.now_ms, core->self.wall_ms, 0);
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    assert_int_equal(count_owned(job, &other), 0);
    assert_int_equal(rank_of(job).count, 2);
    assert_true(core->fleet.recheck_ms > core->self.now_ms && core->fleet.recheck_ms != UINT64_MAX);
    support_core_advance(core, (int64_t)(core->fleet.recheck_ms - core->self.now_ms));
    assert_in_range(count_owned(job, &other), INCARNATIONS / 4, 3 * INCARNATIONS / 4);
}

static void offline_node_may_hold_records(void **state)
{
    (void)state;
    const struct job *job = any_job();
    const struct node_id away = support_core_add_peer(core, OTHER, NULL), nobody = {{1}};
    assert_true(owner_may_store(&core->jobs, job, &away));
    // With so few known nodes, any node may be a replica
    assert_true(owner_may_store(&core->jobs, job, &nobody));
    (void)support_core_add_peer(core, OTHER + 1, NULL);
    assert_false(owner_may_store(&core->jobs, job, &nobody));
    support_core_lose(core, &away);
    assert_true(owner_may_store(&core->jobs, job, &nobody));
}

static void assert_reason(const struct job *job, const char *expected)
{
    assert_string_equal(reason_text(owner_explain(&core->jobs, job).packed).text, expected);
}

static void reason_is_given_when_no_node_is_eligible(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){storage, 1};
    struct job *job = job_of(&definition);
    const struct node_id nas = support_core_add_peer(core, OTHER, &(struct labels){storage, 1});
    struct member_alive drained = willing;
    drained.accepts_work = false;
    (void)support_core_alive(core, OTHER, drained);
    assert_reason(job, "node-101 is not accepting work; node-100 does not have role=storage");
    support_core_lose(core, &nas);
    assert_reason(job, "no node has role=storage");
    core->self.drained = true;
    definition = support_definition("sync");
    assert_reason(job_of(&definition), "node-100 is drained");
    definition = support_definition("report");
    strcpy(definition.node, "laptop");
    assert_reason(job_of(&definition), "laptop is not in the fleet");
}

static void job_is_queued_for_ranking_once(void **state)
{
    (void)state;
    struct job *job = any_job();
    assert_false(owner_has_work(&core->jobs));
    owner_enqueue(&core->jobs, job);
    owner_enqueue(&core->jobs, job);
    assert_true(owner_has_work(&core->jobs));
    assert_int_equal(core->jobs.owners.end, 1);
    core->self.is_ready = false;
    assert_false(owner_has_work(&core->jobs));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(single_node_owns_and_stores_everything),
        SUPPORT_CORE_TEST(fast_owner_check_agrees_with_full_ranking),
        SUPPORT_CORE_TEST(jobs_are_distributed_with_three_replicas_each),
        SUPPORT_CORE_TEST(removing_a_node_promotes_only_its_successors),
        SUPPORT_CORE_TEST(ineligible_node_can_only_be_a_replica),
        SUPPORT_CORE_TEST(node_with_wrong_clock_is_last_resort_and_owns_no_cron_job),
        SUPPORT_CORE_TEST(job_can_require_a_bounded_clock_error),
        SUPPORT_CORE_TEST(node_without_the_time_zone_is_not_the_owner),
        SUPPORT_CORE_TEST(node_with_broken_disk_is_the_last_choice_as_replica),
        SUPPORT_CORE_TEST(returning_node_is_replica_at_once_and_owner_later),
        SUPPORT_CORE_TEST(offline_node_may_hold_records),
        SUPPORT_CORE_TEST(reason_is_given_when_no_node_is_eligible),
        SUPPORT_CORE_TEST(job_is_queued_for_ranking_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
