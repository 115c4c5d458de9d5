// scenario_clones.c - disks restored from images, and cloned nodes.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include "node/core/fleet/state/clone_state.h"
#include "node/io/store/schema.h"
#include "proto/base/address.h"
#include "proto/base/bytes.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"

#include <sqlite3.h>

static bool is_recovered(struct sim *sim, void *context)
{
    (void)context;
    return scenario_all_connected(sim, NULL) && scenario_owner_count(sim, "pinned") == 1;
}

static void restored_node_keeps_its_identity(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1];
        const struct sim_job pinned = {.name = "pinned", .every_ms = SECONDS(10), .node = "n2"};
        scenario_define(sim->nodes[0], &pinned);
        sim_disk_save(&node->disk);
        for (int time = 0; time < 3; time++) {
            sim_run(sim, SECONDS(20));
            sim_node_kill_network(node);
        }
        sim_run(sim, SECONDS(30));
        uint64_t before = sim_inspect_node(node).announced_generation;
        sim_check_disturbed(sim);
        sim_node_power_cut(node);
        sim_disk_restore(&node->disk);
        sim_node_switch_on(node);
        scenario_wait(sim, is_recovered, NULL, SECONDS(40));
        assert_true(sim_inspect_node(node).announced_generation > before);
        struct ledger_epoch epoch = sim_inspect_job(node, "main/pinned").epoch;
        sim_run(sim, MINUTES(2));
        assert_false(sim_report_status(node).is_clone);
        assert_int_equal(sim_inspect_job(node, "main/pinned").epoch.number, epoch.number);
        scenario_end(sim);
    }
}

// Waits until the node has claimed and replicated the next due time of "each", then cuts its power and
// restores its disk image.
static void forget_next_claim(struct sim_node *node)
{
    while (!sim_inspect_job(node, "main/each").claimed_count)
        sim_run(node->sim, 100);
    sim_run(node->sim, 500);
    sim_node_power_cut(node);
    sim_disk_restore(&node->disk);
    sim_run(node->sim, SECONDS(5));
}

// Peers send the restored node one of its own forgotten claims, which belongs to a retired schedule.
static void claim_forgotten_by_restore_is_closed(void **state)
{
    struct sim_job each = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    struct sim *sim = scenario_begin(7, 4, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[1];
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, MINUTES(1));
    sim_disk_save(&node->disk);
    forget_next_claim(node);
    each.every_ms = SECONDS(30);
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, SECONDS(20));
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_count(node, "each", LEDGER_OPEN), 0);
    scenario_end(sim);
}

// Replaced definitions are not gossiped, and a node that is not a replica of the job does not get its own
// claims back (seed 1170000493).
static void forgotten_claim_of_unknown_schedule_is_closed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 18; seed++) {
        struct sim_job each = {
            .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
        struct sim *sim = scenario_begin(seed / 3, 6, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1 + seed % 5];
        scenario_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(5));
        if (seed % 3) // otherwise the same incarnation is edited twice
            scenario_delete(sim->nodes[0], "each");
        sim_run(sim, SECONDS(25));
        sim_disk_save(&node->disk);
        each.every_ms = SECONDS(25);
        scenario_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(30));
        forget_next_claim(node);
        each.every_ms = SECONDS(30);
        if (seed % 3 == 2)
            scenario_delete(sim->nodes[0], "each");
        scenario_define(sim->nodes[0], &each);
        // At this boot time, nothing is due under the restored schedule
        scenario_until(sim, "2026-09-22 10:02:05");
        sim_node_switch_on(node);
        sim_run(sim, MINUTES(4));
        assert_int_equal(scenario_count(node, "each", LEDGER_OPEN), 0);
        scenario_end(sim);
    }
}

static void node_offline_for_two_edits_reports_no_false_misses(void **state)
{
    (void)state;
    struct sim_job each = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &each);
    scenario_until(sim, "2026-09-22 10:00:25");
    sim_node_power_cut(sim->nodes[1]);
    scenario_until(sim, "2026-09-22 10:01:05");
    each.every_ms = HOURS(1);
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, MINUTES(5));
    each.every_ms = HOURS(2);
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_count(sim->nodes[1], "each", LEDGER_MISSED), 2);
    scenario_end(sim);
}

// The node learns the time before it learns of the pause, and a per-node job needs no takeover.
static void job_paused_while_node_was_off_is_not_caught_up(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct sim *sim = scenario_begin(seed, 2 + seed % 5, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1];
        scenario_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(10));
        sim_node_power_cut(node);
        (void)scenario_pause(sim->nodes[0], "each");
        scenario_until(sim, "2026-09-22 10:01:20");
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(10));
        assert_int_equal(node->started_count, 0);
        scenario_end(sim);
    }
}

// The restored node would rerun the last due time unless its peers report that run in time.
static void restored_node_repeats_no_run_known_to_peers(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *sim = scenario_begin(seed, 2 + seed % 3, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1];
        scenario_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(20));
        sim_disk_save(&node->disk);
        sim_run(sim, MINUTES(1) + SECONDS(sim_random(sim, 60)));
        sim_node_power_cut(node);
        sim_disk_restore(&node->disk);
        size_t starts = node->started_count;
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(10));
        assert_in_range(node->started_count - starts, 0, 1); // one new run may have come due
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

// Restores the first `old` of four nodes to images from before the others joined. `moves` changes all
// addresses.
static void restore_disks(uint64_t seed, size_t old, bool moves)
{
    struct sim *sim = sim_new(seed, 4, scenario_time("2026-09-22 10:00:00"));
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(10)};
    sim_fleet_make_late(sim->fleet, old);
    for (size_t i = 0; i < old; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(10));
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(5));
    for (size_t i = 0; i < old; i++)
        sim_disk_save(&sim->nodes[i]->disk);
    for (size_t i = old; i < sim->node_count; i++) {
        scenario_admit(sim->nodes[0], i);
        sim_node_switch_on(sim->nodes[i]);
    }
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(20));
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < old; i++) {
        sim_node_power_cut(sim->nodes[i]);
        sim_disk_restore(&sim->nodes[i]->disk);
    }
    sim_run(sim, SECONDS(seed * 7));
    for (size_t i = 0; i < sim->node_count && moves; i++)
        sim_node_move(sim->nodes[i]);
    for (size_t i = 0; i < old; i++)
        sim_node_switch_on(sim->nodes[i]);
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(20));
    scenario_end(sim);
}

static void node_restored_from_before_peers_joined_reconnects(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++)
        for (size_t old = 1; old <= 3; old++) {
            restore_disks(seed, old, false);
            restore_disks(seed, old, true);
        }
}

// Starts `node_count` nodes, plus a spare machine that has not joined.
static struct sim *begin_with_spare(uint64_t seed, size_t node_count)
{
    struct sim *sim = sim_new(seed, node_count + 1, scenario_time("2026-09-22 10:00:00"));
    sim_fleet_make_late(sim->fleet, node_count);
    for (size_t i = 0; i < node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(15));
    return sim;
}

static struct sim_node *clone_of(struct sim *sim, struct sim_node *node)
{
    struct sim_node *clone = sim->nodes[sim->node_count - 1];
    sim_clone_make(clone, node);
    return clone;
}

static bool is_passive(struct sim *sim, void *context)
{
    const struct sim_node *clone = context;
    (void)sim;
    return sim_inspect_has_process(clone) && sim_inspect_node(clone).is_passive;
}

static void older_of_two_clones_stays_active(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = begin_with_spare(seed, 3);
        struct sim_node *node = sim->nodes[1], *clone = clone_of(sim, node);
        const struct sim_job each = {
            .name = "each", .every_ms = SECONDS(10), .spread = DEFINITION_SPREAD_ALL};
        scenario_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(30));
        sim_check_disturbed(sim);
        sim_node_switch_on(clone);
        scenario_wait(sim, is_passive, clone, SECONDS(20));
        uint64_t started = clone->started_count;
        sim_run(sim, MINUTES(2));
        assert_false(sim_report_status(node).is_clone);
        assert_int_equal(clone->started_count, started);
        const struct sim_inspect_member seen = sim_inspect_member(sim->nodes[0], node);
        // Every node knows the clone's address
        assert_true(address_equal(&seen.clone_address, &clone->identity->address));
        sim_node_kill(clone);
        sim_run(sim, MINUTES(1));
        assert_int_equal(sim_inspect_member(sim->nodes[0], node).clone_address.ip_size, 0);
        scenario_end(sim);
    }
}

static int count_results(const struct sim_node *node)
{
    sqlite3_stmt *statement;
    const char *text = "SELECT count(*) FROM item WHERE kind = ?1 AND NOT " SCHEMA_IS_NUMBERED_TASK;
    assert_int_equal(sqlite3_prepare_v2(node->disk.database.connection, text, -1, &statement, NULL),
                     SQLITE_OK);
    sqlite3_bind_int(statement, 1, ENVELOPE_RESULT);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int count = sqlite3_column_int(statement, 0);
    sqlite3_finalize(statement);
    return count;
}

// A run that the clone started before it detected the original ends while the clone is passive.
static void runs_of_clone_are_replicated(void **state)
{
    (void)state;
    uint64_t started = 0; // the clone may detect the original before starting anything
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = begin_with_spare(seed, 3);
        const struct sim_job each = {.name = "each",
                                     .every_ms = HOURS(1),
                                     .anchor_ms = MINUTES(1),
                                     .spread = DEFINITION_SPREAD_ALL,
                                     .work = {"for=4000"}};
        scenario_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(5));
        struct sim_node *clone = clone_of(sim, sim->nodes[1]);
        scenario_until(sim, "2026-09-22 10:01:02");
        sim_check_disturbed(sim);
        sim_node_switch_on(clone);
        scenario_wait(sim, is_passive, clone, SECONDS(20));
        started += clone->started_count;
        sim_run(sim, SECONDS(15));
        sim_node_kill(clone);
        sim_run(sim, MINUTES(5));
        for (size_t i = 0; i < 3; i++) // one result from each node, plus the clone's
            assert_int_equal(count_results(sim->nodes[i]), 3 + clone->started_count);
        scenario_end(sim);
    }
    assert_true(started);
}

static bool either_is_passive(struct sim *sim, void *context)
{
    return is_passive(sim, sim->nodes[1]) || is_passive(sim, context);
}

// The clone answers takeover requests in the node's name, and the original never sees those requests.
static void original_honors_promises_of_clone(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    for (uint64_t seed = 1; seed <= 80; seed++) {
        struct sim *sim = begin_with_spare(seed, 3);
        for (size_t i = 0; i < COUNT_OF(names); i++) {
            const struct sim_job job = {.name = names[i], .every_ms = SECONDS(2), .work = {"for=200"}};
            scenario_define(sim->nodes[0], &job);
        }
        sim_run(sim, SECONDS(5));
        struct sim_node *clone = sim->nodes[1], *node = clone_of(sim, clone);
        sim_node_power_cut(clone);
        sim_run(sim, sim_random(sim, 5000));
        sim_check_disturbed(sim);
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(5) + sim_random(sim, 8000));
        sim_node_switch_on(clone);
        scenario_wait(sim, either_is_passive, node, SECONDS(20));
        sim_run(sim, SECONDS(1));
        for (size_t i = 0; i < COUNT_OF(names); i++)
            assert_in_range(scenario_owner_count(sim, names[i]), 0, 1);
        scenario_end(sim);
    }
}

// Both machines start together, so neither has an older process or a newer membership record.
static void one_of_two_simultaneous_clones_becomes_passive(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 24; seed++) {
        struct sim *sim = begin_with_spare(seed, 3);
        struct sim_node *node = sim->nodes[1];
        sim_check_disturbed(sim);
        sim_node_power_cut(node);
        struct sim_node *clone = clone_of(sim, node);
        sim_run(sim, SECONDS(1) + sim_random(sim, SECONDS(3)));
        sim_node_switch_on(node);
        sim_run(sim, sim_random(sim, SECONDS(1)));
        sim_node_switch_on(clone);
        scenario_wait(sim, either_is_passive, clone, SECONDS(5));
        sim_run(sim, MINUTES(1));
        assert_true(sim_report_status(node).is_clone != sim_report_status(clone).is_clone);
        scenario_end(sim);
    }
}

static void clone_becomes_active_when_original_is_gone(void **state)
{
    (void)state;
    struct sim *sim = begin_with_spare(7, 3);
    struct sim_node *node = sim->nodes[1], *clone = clone_of(sim, node);
    sim_node_switch_on(clone);
    scenario_wait(sim, is_passive, clone, SECONDS(20));
    sim_check_disturbed(sim);
    sim_node_power_cut(node);
    sim_run(sim, CLONE_OFFLINE_MS + MINUTES(1));
    assert_false(sim_report_status(clone).is_clone);
    assert_true(sim_inspect_member(sim->nodes[0], clone).is_counted);
    scenario_end(sim);
}

static void clone_stays_passive_after_restart(void **state)
{
    (void)state;
    for (size_t others = 0; others < 3; others += 2) {
        struct sim *sim = begin_with_spare(40 + others, 1 + others);
        const struct sim_job each = {.name = "each", .every_ms = SECONDS(1), .spread = DEFINITION_SPREAD_ALL};
        struct sim_node *clone = clone_of(sim, sim->nodes[0]);
        sim_node_switch_on(clone);
        scenario_wait(sim, is_passive, clone, SECONDS(20));
        scenario_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(20));
        for (int time = 0; time < 4; time++) {
            size_t starts = clone->runner.run_count;
            sim_node_power_cut(clone);
            sim_run(sim, SECONDS(5));
            sim_node_switch_on(clone);
            sim_run(sim, SECONDS(20));
            assert_true(sim_report_status(clone).is_clone);
            assert_int_equal(clone->runner.run_count, starts);
        }
        scenario_end(sim);
    }
}

// There is no third node that sees both machines.
static void clone_of_single_node_becomes_passive(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = begin_with_spare(seed, 1);
        struct sim_node *clone = clone_of(sim, sim->nodes[0]);
        sim_node_switch_on(clone);
        scenario_wait(sim, is_passive, clone, SECONDS(10));
        sim_run(sim, MINUTES(2));
        assert_false(sim_report_status(sim->nodes[0]).is_clone);
        assert_true(sim_report_status(clone).is_clone);
        scenario_end(sim);
    }
}

// The clone finds the original's run in its journal without a process, and reports it as lost.
static void run_reported_lost_by_clone_continues(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(61, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {
        .name = "job", .every_ms = MINUTES(5), .busy = DEFINITION_BUSY_ALLOW, .work = {"for=60000"}};
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:05:10");
    struct sim_node *owner = scenario_owner(sim, "job"), *other = scenario_other(sim, owner);
    const struct sim_inspect_run run = sim_inspect_run(owner, "main/job");
    const struct ledger_result lost = {.occurrence = run.occurrence,
                                       .run = run.id,
                                       .attempt = 1,
                                       .status = LEDGER_LOST,
                                       .reason = "",
                                       .started_ms = run.started_ms,
                                       .ended_ms = sim_wall_ms(sim),
                                       .count = 1,
                                       .generation = run.generation,
                                       .definition = run.definition};
    struct buffer body = {0};
    ledger_results_encode(&lost, 1, &body);
    scenario_echo_record(owner, ENVELOPE_RESULT, &body);
    size_t started = owner->started_count;
    sim_node_kill_network(other); // the restart triggers a new takeover
    sim_run(sim, SECONDS(30));
    assert_int_equal(owner->started_count, started);
    scenario_end(sim);
}

// No other node has the records of the runs since the disk was cloned.
static void history_of_single_node_survives_switch_to_clone(void **state)
{
    (void)state;
    for (uint64_t seed = 51; seed <= 56; seed++) {
        struct sim *sim = begin_with_spare(seed, 1);
        struct sim_node *node = sim->nodes[0];
        const struct sim_job job = {.name = "job", .every_ms = SECONDS(10), .work = {"for=300"}};
        scenario_define(node, &job);
        sim_run(sim, SECONDS(25));
        struct sim_node *clone = clone_of(sim, node);
        sim_run(sim, SECONDS(60));
        sim_node_sleep(node);
        sim_check_disturbed(sim);
        sim_node_switch_on(clone);
        sim_run(sim, SECONDS(60));
        sim_node_wake(node);
        scenario_wait(sim, either_is_passive, node, SECONDS(30));
        sim_run(sim, SECONDS(30));
        struct sim_node *other = sim_report_status(clone).is_clone ? node : clone;
        assert_int_equal(scenario_count(other, "job", LEDGER_MISSED), 0);
        scenario_end(sim);
    }
}

static bool is_clone_reported(struct sim *sim, void *context)
{
    const struct sim_node *clone = context;
    const struct sim_inspect_member seen = sim_inspect_member(sim->nodes[0], clone);
    return address_equal(&seen.clone_address, &clone->identity->address);
}

static void clone_address_is_reported_after_renumbering(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = begin_with_spare(seed, 3);
        struct sim_node *clone = clone_of(sim, sim->nodes[1]);
        sim_node_switch_on(clone);
        scenario_wait(sim, is_passive, clone, SECONDS(20));
        scenario_wait(sim, is_clone_reported, clone, SECONDS(5));
        for (size_t i = 0; i < sim->node_count; i++)
            if (seed % 3 == 0 || (seed % 3 == 1) == (sim->nodes[i] == clone))
                sim_node_move(sim->nodes[i]);
        sim_run(sim, SECONDS(1));
        scenario_wait(sim, is_clone_reported, clone, MINUTES(1));
        sim_run(sim, MINUTES(1));
        assert_true(is_clone_reported(sim, clone));
        assert_true(sim_report_status(clone).is_clone);
        scenario_end(sim);
    }
}

static bool has_job(struct sim *sim, void *context)
{
    (void)context;
    return sim_inspect_has_job(sim->nodes[0], "main/late") &&
           !sim_inspect_job(sim->nodes[0], "main/late").is_deleted;
}

static void change_submitted_to_clone_reaches_fleet(void **state)
{
    (void)state;
    for (size_t others = 0; others < 3; others += 2) {
        struct sim *sim = begin_with_spare(30 + others, 1 + others);
        struct sim_node *clone = clone_of(sim, sim->nodes[others]);
        const struct sim_job late = {.name = "late", .every_ms = SECONDS(10)};
        sim_node_switch_on(clone);
        scenario_wait(sim, is_passive, clone, SECONDS(20));
        scenario_define(clone, &late);
        scenario_wait(sim, has_job, NULL, SECONDS(15));
        scenario_end(sim);
    }
}

static void new_node_reports_node_that_died_before_it_joined(void **state)
{
    (void)state;
    struct sim *sim = begin_with_spare(1, 2);
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(10), .work = {"for=300"}};
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(30));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(30));
    scenario_admit(sim->nodes[0], 2);
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, SECONDS(20));
    struct sim_outcomes outcomes = sim_outcomes_get(sim, sim->nodes[2], "tick", sim_wall_ms(sim));
    assert_false(outcomes.is_complete);
    sim_outcomes_deinit(&outcomes);
    scenario_end(sim);
}

static void runs_of_clone_pass_through_node_with_broken_disk(void **state)
{
    (void)state;
    struct sim *sim = begin_with_spare(1, 2);
    const struct sim_job each = {.name = "each",
                                 .every_ms = HOURS(1),
                                 .anchor_ms = MINUTES(1),
                                 .spread = DEFINITION_SPREAD_ALL,
                                 .work = {"for=300"}};
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, SECONDS(5));
    struct sim_node *clone = clone_of(sim, sim->nodes[1]);
    sim_disk_break(&sim->nodes[1]->disk);
    scenario_partition(sim, 3, 4);
    sim_node_switch_on(clone);
    scenario_until(sim, "2026-09-22 10:01:05");
    assert_int_equal(clone->started_count, 1);
    sim_node_power_cut(sim->nodes[0]); // otherwise the clone would send its records to this node first
    sim_net_heal_all(sim);
    scenario_wait(sim, is_passive, clone, MINUTES(2));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    sim_node_kill(clone);
    sim_run(sim, MINUTES(1));
    assert_int_equal(count_results(sim->nodes[0]), 2 + sim->nodes[1]->started_count);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(restored_node_keeps_its_identity),
        cmocka_unit_test(claim_forgotten_by_restore_is_closed),
        cmocka_unit_test(node_offline_for_two_edits_reports_no_false_misses),
        cmocka_unit_test(forgotten_claim_of_unknown_schedule_is_closed),
        cmocka_unit_test(job_paused_while_node_was_off_is_not_caught_up),
        cmocka_unit_test(restored_node_repeats_no_run_known_to_peers),
        cmocka_unit_test(node_restored_from_before_peers_joined_reconnects),
        cmocka_unit_test(older_of_two_clones_stays_active),
        cmocka_unit_test(runs_of_clone_are_replicated),
        cmocka_unit_test(original_honors_promises_of_clone),
        cmocka_unit_test(one_of_two_simultaneous_clones_becomes_passive),
        cmocka_unit_test(clone_becomes_active_when_original_is_gone),
        cmocka_unit_test(clone_stays_passive_after_restart),
        cmocka_unit_test(clone_of_single_node_becomes_passive),
        cmocka_unit_test(run_reported_lost_by_clone_continues),
        cmocka_unit_test(history_of_single_node_survives_switch_to_clone),
        cmocka_unit_test(clone_address_is_reported_after_renumbering),
        cmocka_unit_test(change_submitted_to_clone_reaches_fleet),
        cmocka_unit_test(new_node_reports_node_that_died_before_it_joined),
        cmocka_unit_test(runs_of_clone_pass_through_node_with_broken_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
