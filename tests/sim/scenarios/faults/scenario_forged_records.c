// scenario_forged_records.c - a malicious node with valid keys forges records about jobs, which must keep
// running.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "proto/base/limits.h"
#include "proto/base/name_validation.h"
#include "proto/local/control_protocol.h"
#include "proto/record/authority_records.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/sim_malicious.h"
#include "tests/unit/support/support_trust.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#define JOB  "main/tick"
#define YEAR (366 * HOURS(24))

enum { NODES = 5, PERIOD_MS = 10 * 1000 };

struct fixture {
    struct sim *sim;
    struct sim_node *owner, *successor, *attacker; // the attacker is not a replica of the job
};

// Starts a fleet with a job that is due every ten seconds.
static struct fixture begin(uint64_t seed)
{
    struct fixture fixture = {.sim = scenario_begin(seed, NODES, "2026-09-22 10:00:00")};
    const struct sim_job job = {.name = "tick", .every_ms = PERIOD_MS, .work = {"for=500"}};
    scenario_define(fixture.sim->nodes[0], &job);
    sim_run(fixture.sim, SECONDS(30));
    fixture.owner = scenario_owner(fixture.sim, "tick");
    assert_non_null(fixture.owner);
    const struct sim_inspect_rank rank = sim_inspect_replicas(fixture.owner, JOB);
    fixture.successor = rank.nodes[1];
    for (size_t i = 0; i < NODES; i++)
        if (!sim_inspect_rank_has(rank, fixture.sim->nodes[i]))
            fixture.attacker = fixture.sim->nodes[i];
    return fixture;
}

#define TO_ALL(fixture, node)                                                                                \
    for (size_t i_ = 0; i_ < NODES; i_++)                                                                    \
        for (const struct sim_node *node = (fixture)->sim->nodes[i_]; node && node != (fixture)->attacker;   \
             node = NULL)

// Runs the fleet for a while and asserts that every due time started, and on time.
static void assert_on_time(struct fixture *fixture, uint64_t for_ms)
{
    struct sim *sim = fixture->sim;
    size_t first = sim->check->start_count, starts = 0;
    sim_run(sim, for_ms);
    for (size_t i = first; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        starts++;
        assert_true(start->started_wall_ms - start->due_ms < PERIOD_MS);
    }
    assert_in_range(starts, for_ms / PERIOD_MS - 1, for_ms / PERIOD_MS + 1);
    scenario_all(fixture->successor, "tick", LEDGER_OK);
}

static void forged_epoch_stops_no_job(void **state)
{
    static const uint64_t numbers[] = {UINT64_MAX, UINT64_MAX / 2, UINT32_MAX, 3};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        struct fixture fixture = begin(i + 1);
        TO_ALL(&fixture, node)
        sim_malicious_takeover(fixture.attacker, node, JOB, 1, numbers[i]);
        assert_on_time(&fixture, MINUTES(1));
        sim_node_power_cut(fixture.owner);
        sim_run(fixture.sim, SECONDS(20));
        assert_on_time(&fixture, MINUTES(1));
        scenario_end(fixture.sim);
    }
}

// Forged takeovers raise one replica's epoch far above the others. Its own takeover must still succeed.
static void takeover_succeeds_with_inflated_epoch(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    for (uint64_t step = 1; step <= 5; step++)
        sim_malicious_takeover(fixture.attacker, fixture.successor, JOB, 1, step * TAKEOVER_LEAP_MAX);
    sim_run(fixture.sim, SECONDS(1));
    assert_true(sim_inspect_job(fixture.successor, JOB).promised.number == UINT64_C(5) * TAKEOVER_LEAP_MAX);
    sim_node_power_cut(fixture.owner);
    sim_run(fixture.sim, SECONDS(20));
    assert_ptr_equal(scenario_owner(fixture.sim, "tick"), fixture.successor);
    assert_on_time(&fixture, MINUTES(1));
    scenario_end(fixture.sim);
}

// A per-node job gets a forged claim with no target node. No node would ever close that claim, because each
// handles only its own due times (seed 1798291771678).
static void untargeted_claim_hides_no_per_node_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    const struct sim_job each = {.name = "each", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL};
    struct sim_node *forger = sim->nodes[0];
    scenario_define(forger, &each);
    sim_run(sim, SECONDS(10));
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(forger, "main/each", scenario_time("2026-09-22 10:01:00")),
        .epoch.number = 9};
    for (size_t i = 1; i < sim->node_count; i++)
        sim_malicious_claim(forger, sim->nodes[i], &claim);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < sim->node_count; i++)
        scenario_all(sim->nodes[i], "each", LEDGER_OK);
    scenario_end(sim);
}

// The deleted job has no owner any more, but its last run is still alive.
static void forged_claim_of_deleted_job_has_no_effect(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=30000"}};
    scenario_define(sim->nodes[0], &slow);
    sim_run(sim, SECONDS(30));
    struct sim_node *owner = scenario_owner(sim, "slow"), *forger = scenario_other(sim, owner);
    struct ledger_claim claim = {.occurrence = sim_malicious_due(forger, "main/slow", sim_wall_ms(sim)),
                                 .epoch = {.number = 9, .node = forger->identity->id},
                                 .count = 1,
                                 .at_ms = sim_wall_ms(sim)};
    scenario_delete(sim->nodes[0], "slow");
    sim_run(sim, SECONDS(1));
    assert_true(sim_inspect_job(owner, "main/slow").is_deleted);
    sim_malicious_claim(forger, owner, &claim);
    sim_run(sim, MINUTES(1));
    assert_true(sim_inspect_has_process(owner) && !sim_inspect_has_job(owner, "main/slow"));
    scenario_end(sim);
}

static void takeover_of_unsigned_incarnation_reserves_nothing(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    const struct sim_job again = {.name = "tick", .every_ms = PERIOD_MS, .work = {"for=500"}};
    TO_ALL(&fixture, node)
    {
        sim_malicious_takeover(fixture.attacker, node, JOB, 3, 1000);
        sim_malicious_takeover(fixture.attacker, node, JOB, INT64_MAX, 1);
    }
    sim_run(fixture.sim, SECONDS(5));
    sim_node_power_cut(fixture.owner);
    sim_run(fixture.sim, SECONDS(20));
    assert_on_time(&fixture, MINUTES(1));
    scenario_delete(fixture.successor, "tick");
    sim_run(fixture.sim, SECONDS(5));
    scenario_define(fixture.successor, &again);
    sim_run(fixture.sim, SECONDS(5));
    assert_on_time(&fixture, MINUTES(1));
    scenario_end(fixture.sim);
}

static void forged_future_results_are_ignored(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    int64_t now_ms = sim_wall_ms(fixture.sim), last_ms = now_ms - now_ms % PERIOD_MS;
    const struct ledger_occurrence last = sim_malicious_due(fixture.attacker, JOB, last_ms);
    const struct ledger_occurrence next = sim_malicious_due(fixture.attacker, JOB, last_ms + PERIOD_MS);
    const struct ledger_result leap = {.occurrence = last, .count = 2, .step_ms = 9 * YEAR};
    const struct ledger_result soon = {.occurrence = next, .count = 5, .step_ms = PERIOD_MS};
    const struct ledger_skip skipped = {
        .occurrence = next, .last_due_ms = last_ms + (int64_t)YEAR, .count = 1000, .status = LEDGER_SKIPPED};
    struct ledger_cursor cursor = {
        .incarnation = 1, .schedule_version = last.schedule_version, .decided_ms = now_ms + 60 * 1000};
    memcpy(cursor.job, JOB, sizeof JOB);
    TO_ALL(&fixture, node)
    {
        sim_malicious_result(fixture.attacker, node, &leap);
        sim_malicious_result(fixture.attacker, node, &soon);
        sim_malicious_skip(fixture.attacker, node, &skipped);
        sim_malicious_cursor(fixture.attacker, node, &cursor);
    }
    assert_on_time(&fixture, MINUTES(2));
    sim_node_power_cut(fixture.owner);
    sim_run(fixture.sim, SECONDS(20));
    assert_on_time(&fixture, MINUTES(1));
    scenario_end(fixture.sim);
}

// The forged records arrive just before the owner dies, so the next owner has no other information.
static void next_owner_runs_due_times_despite_forgeries(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct fixture fixture = begin(seed);
        int64_t now_ms = sim_wall_ms(fixture.sim), next_ms = now_ms - now_ms % PERIOD_MS + PERIOD_MS;
        const struct ledger_occurrence next = sim_malicious_due(fixture.attacker, JOB, next_ms);
        const struct ledger_result ended = {.occurrence = next, .count = 6, .step_ms = PERIOD_MS};
        const struct ledger_skip skipped = {
            .occurrence = next, .last_due_ms = next_ms + 5 * PERIOD_MS, .count = 6, .status = LEDGER_SKIPPED};
        TO_ALL(&fixture, node)
        if (seed % 2)
            sim_malicious_result(fixture.attacker, node, &ended);
        else
            sim_malicious_skip(fixture.attacker, node, &skipped);
        sim_run(fixture.sim, 100);
        sim_node_power_cut(fixture.owner);
        sim_run(fixture.sim, SECONDS(20));
        assert_on_time(&fixture, MINUTES(1));
        scenario_end(fixture.sim);
    }
}

// The attacker's death must not turn its forged claim into a lost run.
static void forged_claim_does_not_become_lost_run(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    const struct sim_job once = {
        .name = "tick", .every_ms = PERIOD_MS, .work = {"for=500"}, .on_lost = DEFINITION_ON_LOST_REPORT};
    scenario_define(fixture.successor, &once);
    sim_run(fixture.sim, SECONDS(7));
    int64_t now_ms = sim_wall_ms(fixture.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(fixture.attacker, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
        .epoch.number = 1000};
    TO_ALL(&fixture, node)
    sim_malicious_claim(fixture.attacker, node, &claim);
    sim_run(fixture.sim, 100);
    sim_node_power_cut(fixture.attacker);
    sim_node_power_cut(fixture.owner);
    sim_run(fixture.sim, SECONDS(20));
    assert_on_time(&fixture, MINUTES(1));
    scenario_end(fixture.sim);
}

static void drained_node_cannot_take_over(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    const struct control_request drain = {.kind = CONTROL_DRAIN};
    sim_answer_free(sim_client_request(fixture.sim, fixture.attacker, &drain));
    sim_run(fixture.sim, SECONDS(5));
    TO_ALL(&fixture, node)
    sim_malicious_takeover(fixture.attacker, node, JOB, 1, 100);
    sim_run(fixture.sim, 500);
    assert_true(sim_inspect_job(fixture.owner, JOB).is_owner);
    scenario_end(fixture.sim);
}

// The attacker is briefly accepted as the owner and reports the next minute as skipped.
static void former_owner_cannot_skip_future_due_times(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    int64_t now_ms = sim_wall_ms(fixture.sim), next_ms = now_ms - now_ms % PERIOD_MS + PERIOD_MS;
    const struct ledger_skip skipped = {.occurrence = sim_malicious_due(fixture.attacker, JOB, next_ms),
                                        .last_due_ms = next_ms + 5 * PERIOD_MS,
                                        .count = 6,
                                        .status = LEDGER_SKIPPED};
    TO_ALL(&fixture, node)
    {
        sim_malicious_takeover(fixture.attacker, node, JOB, 1, 100);
        sim_malicious_skip(fixture.attacker, node, &skipped);
    }
    sim_run(fixture.sim, SECONDS(10));
    assert_on_time(&fixture, MINUTES(1));
    scenario_end(fixture.sim);
}

static void owner_runs_due_time_despite_forged_claim(void **state)
{
    static const uint64_t epochs[] = {0, 1, 2, 3, 1000};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(epochs); i++) {
        struct fixture fixture = begin(i + 1);
        int64_t now_ms = sim_wall_ms(fixture.sim);
        const struct ledger_claim claim = {
            .occurrence = sim_malicious_due(fixture.attacker, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
            .epoch.number = epochs[i],
            .count = 5,
            .step_ms = PERIOD_MS};
        TO_ALL(&fixture, node)
        sim_malicious_claim(fixture.attacker, node, &claim);
        assert_on_time(&fixture, MINUTES(1));
        TO_ALL(&fixture, node)
        sim_malicious_claim(fixture.attacker, node, &claim);
        sim_node_power_cut(fixture.owner);
        sim_run(fixture.sim, SECONDS(20));
        assert_on_time(&fixture, MINUTES(1));
        scenario_end(fixture.sim);
    }
}

// The forged claims must also have no effect when a restarted node loads them from disk.
static void forged_claim_skips_no_due_time(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    int64_t now_ms = sim_wall_ms(fixture.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(fixture.attacker, JOB, now_ms - now_ms % PERIOD_MS + 4 * PERIOD_MS),
        .epoch.number = 100};
    TO_ALL(&fixture, node)
    sim_malicious_claim(fixture.attacker, node, &claim);
    sim_run(fixture.sim, 500);
    sim_node_kill_network(fixture.owner);
    assert_on_time(&fixture, MINUTES(1));
    scenario_end(fixture.sim);
}

// The owner never accepted the forged claim, but the claim must still be closed when the schedule is retired.
static void forged_claim_is_closed_when_schedule_is_retired(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    const struct sim_job other = {.name = "tick", .every_ms = 7000, .work = {"for=500"}};
    int64_t now_ms = sim_wall_ms(fixture.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(fixture.attacker, JOB, now_ms - now_ms % PERIOD_MS + 3 * PERIOD_MS),
        .epoch.number = 100};
    scenario_pause(fixture.successor, "tick");
    TO_ALL(&fixture, node)
    sim_malicious_claim(fixture.attacker, node, &claim);
    sim_run(fixture.sim, SECONDS(35));
    sim_node_kill_network(fixture.owner); // the owner loses its unwritten records
    scenario_define(fixture.successor, &other);
    scenario_resume(fixture.successor, "tick");
    sim_run(fixture.sim, MINUTES(6));
    assert_int_equal(scenario_count(fixture.successor, "tick", LEDGER_OPEN), 0);
    scenario_end(fixture.sim);
}

// The catch-up delay counts from the first claim, which is forged and dated years ahead (seed 1170000511).
static void claim_dated_years_ahead_delays_no_start(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    scenario_until(fixture.sim, "2026-09-22 10:00:41");
    int64_t now_ms = sim_wall_ms(fixture.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(fixture.owner, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
        .epoch = sim_inspect_job(fixture.owner, JOB).epoch,
        .at_ms = now_ms + 31 * (int64_t)YEAR};
    sim_malicious_claim(fixture.owner, fixture.successor, &claim);
    sim_run(fixture.sim, 100);
    sim_node_power_cut(fixture.owner);
    sim_run(fixture.sim, MINUTES(1));
    assert_int_equal(scenario_count(fixture.successor, "tick", LEDGER_OPEN), 0);
    scenario_end(fixture.sim);
}

static size_t forged_claim_count(const struct fixture *fixture)
{
    return sim_inspect_signed_count(fixture->successor, "main/second", fixture->attacker);
}

// The attacker may be first in line to close the deleted job's schedule, and falsely reports it as complete.
static void forged_claim_is_closed_when_job_is_deleted(void **state)
{
    (void)state;
    // Each node is the attacker twice. The second time, its claim is dated 31 years ahead.
    for (size_t i = 0; i < 2 * NODES; i++) {
        struct fixture fixture = begin(1);
        int64_t now_ms = sim_wall_ms(fixture.sim);
        struct sim_node *forger = fixture.sim->nodes[i % NODES];
        const struct ledger_claim claim = {
            .occurrence = sim_malicious_due(forger, JOB, now_ms - now_ms % PERIOD_MS + 3 * PERIOD_MS),
            .epoch.number = 100,
            .at_ms = i < NODES ? now_ms : now_ms + 31 * (int64_t)YEAR};
        for (size_t k = 0; k < NODES; k++)
            sim_malicious_claim(forger, fixture.sim->nodes[k], &claim);
        sim_run(fixture.sim, SECONDS(1));
        for (size_t k = 0; k < NODES; k++)
            sim_node_power_cut(fixture.sim->nodes[k]);
        sim_run(fixture.sim, SECONDS(40)); // the job comes due while all nodes are off
        for (size_t k = 0; k < NODES; k++)
            sim_node_switch_on(fixture.sim->nodes[k]);
        sim_run(fixture.sim, SECONDS(1));
        scenario_delete(fixture.successor, "tick");
        sim_run(fixture.sim, MINUTES(6));
        assert_int_equal(scenario_count(scenario_other(fixture.sim, forger), "tick", LEDGER_OPEN), 0);
        scenario_end(fixture.sim);
    }
}

static void a_flood_of_claims_costs_its_replicas_little(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    const struct sim_job second = {.name = "second", .every_ms = 1000, .work = {"for=1"}};
    scenario_define(fixture.successor, &second);
    sim_run(fixture.sim, SECONDS(125));
    int64_t now_ms = sim_wall_ms(fixture.sim), last_ms = now_ms - now_ms % 1000;
    for (uint32_t attempt = 1; attempt <= LIMIT_ATTEMPT_MAX; attempt++) {
        struct ledger_claim claim = {.occurrence =
                                         sim_malicious_due(fixture.attacker, "main/second", last_ms - 120000),
                                     .attempt = attempt,
                                     .epoch.number = 1,
                                     .count = 60,
                                     .step_ms = 1000};
        sim_malicious_claim(fixture.attacker, fixture.successor, &claim);
        claim.occurrence.due_ms += 60000;
        sim_malicious_claim(fixture.attacker, fixture.successor, &claim);
    }
    sim_run(fixture.sim, SECONDS(2));
    assert_in_range(forged_claim_count(&fixture), 1000, LEDGER_APPLY_PER_SIGNER_MAX);
    sim_node_kill(fixture.successor);
    sim_node_start(fixture.successor);
    sim_run(fixture.sim, SECONDS(10));
    assert_in_range(forged_claim_count(&fixture), 0, LEDGER_APPLY_PER_SIGNER_MAX);
    scenario_end(fixture.sim);
}

static void unsigned_jobs_are_not_remembered(void **state)
{
    enum { NAMES = 3000 };
    char name[NAME_JOB_SIZE];
    (void)state;
    struct fixture fixture = begin(1);
    for (int i = 0; i < NAMES; i++) {
        snprintf(name, sizeof name, "main/x%d", i);
        sim_malicious_takeover(fixture.attacker, fixture.owner, name, 1, 1);
    }
    sim_run(fixture.sim, SECONDS(1));
    assert_in_range(sim_inspect_count(fixture.owner, SIM_COUNT_EARLY_TAKEOVERS), 0,
                    TAKEOVER_WAITING_PEER_MAX);
    sim_run(fixture.sim, SECONDS(2));
    assert_int_equal(sim_inspect_count(fixture.owner, SIM_COUNT_EARLY_TAKEOVERS), 0);
    sim_node_kill(fixture.owner);
    sim_node_start(fixture.owner);
    sim_run(fixture.sim, SECONDS(10));
    assert_int_equal(sim_inspect_count(fixture.owner, SIM_COUNT_EARLY_PROMISES), 0);
    scenario_end(fixture.sim);
}

static int count_rows(struct sim_node *node, const char *sql)
{
    sqlite3_stmt *statement;
    assert_int_equal(sqlite3_prepare_v2(node->disk.database.connection, sql, -1, &statement, NULL),
                     SQLITE_OK);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int count = sqlite3_column_int(statement, 0);
    sqlite3_finalize(statement);
    return count;
}

// The attacker sends many well-formed records for real due times. A quota limits how many are stored.
static void flood_of_records_uses_little_disk_space(void **state)
{
    enum { RECORDS = 3 * QUOTA_COUNT_MAX };
    (void)state;
    struct fixture fixture = begin(1);
    int64_t now_ms = sim_wall_ms(fixture.sim), last_ms = now_ms - now_ms % PERIOD_MS;
    struct ledger_skip skipped = {.occurrence = sim_malicious_due(fixture.attacker, JOB, last_ms),
                                  .status = LEDGER_SKIPPED};
    struct ledger_skip long_ago = skipped;
    for (int i = 0; i < RECORDS; i++) {
        skipped.occurrence.due_ms = last_ms - i % 3 * PERIOD_MS;
        long_ago.occurrence.due_ms = last_ms - (int64_t)HOURS(1) * (i + 1);
        long_ago.count = 2 + (uint64_t)i; // makes each record distinct
        long_ago.last_due_ms = last_ms;
        sim_malicious_skip(fixture.attacker, fixture.successor, &skipped);
        sim_malicious_skip(fixture.attacker, fixture.successor, &long_ago);
        sim_run(fixture.sim, 1);
    }
    sim_run(fixture.sim, SECONDS(2));
    // Two minutes of quota, plus the records that span longer ranges
    assert_in_range(count_rows(fixture.successor, "SELECT COUNT(*) FROM item"), QUOTA_COUNT_MAX,
                    3 * QUOTA_COUNT_MAX + 100);
    scenario_end(fixture.sim);
}

static void deleted_jobs_leave_no_promise(void **state)
{
    static char names[100][16];
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:00");
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        snprintf(names[i], sizeof names[i], "once-%zu", i);
        const struct sim_job job = {.name = names[i], .every_ms = HOURS(24), .anchor_ms = 1000};
        scenario_define(sim->nodes[0], &job);
        scenario_delete(sim->nodes[0], names[i]);
    }
    sim_run(sim, SECONDS(5));
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    sim_run(sim, SECONDS(5));
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_EARLY_PROMISES), 0);
    assert_int_equal(count_rows(sim->nodes[0], "SELECT COUNT(*) FROM meta WHERE key LIKE 'epoch/%'"), 0);
    scenario_end(sim);
}

// The owner claims due times but runs nothing, which only an operator can detect. Expelling it voids its
// claims.
static void claims_of_expelled_owner_are_released_at_once(void **state)
{
    (void)state;
    struct fixture fixture = begin(1);
    struct sim_node *expelled = fixture.owner;
    int64_t now_ms = sim_wall_ms(fixture.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(expelled, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
        .epoch = sim_inspect_job(expelled, JOB).epoch,
    };
    TO_ALL(&fixture, node)
    sim_malicious_claim(expelled, node, &claim);
    sim_run(fixture.sim, 100);
    scenario_expel(fixture.successor, expelled);
    sim_run(fixture.sim, SECONDS(5));
    assert_true(sim_inspect_job(fixture.successor, JOB).is_owner);
    assert_int_equal(count_rows(fixture.successor, "SELECT COUNT(*) FROM meta WHERE key LIKE 'member/%'"),
                     NODES - 1); // the address stays, in case the expulsion becomes void
    assert_on_time(&fixture, MINUTES(1));
    scenario_end(fixture.sim);
}

static void count_by_status(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_RUN)
        ((size_t *)context)[reply->is.run.status]++;
}

// The job stays pinned to the expelled node's name, but that node's open claims must get an outcome.
static void claims_of_expelled_node_end_as_lost(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 3, "2026-09-22 10:00:00");
    const struct sim_job pinned = {
        .name = "pinned", .every_ms = SECONDS(20), .node = "n3", .work = {"for=300"}};
    scenario_define(sim->nodes[0], &pinned);
    scenario_until(sim, "2026-09-22 10:01:59");
    sim_node_power_cut(sim->nodes[2]);
    scenario_expel(sim->nodes[0], sim->nodes[2]);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < 2; i++) {
        size_t rows[LEDGER_OK + 1] = {0};
        scenario_request(sim->nodes[i],
                         &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pinned", .limit = 100},
                         count_by_status, rows);
        assert_int_equal(rows[LEDGER_OPEN], 0);
        assert_int_equal(rows[LEDGER_LOST], 1);
    }
    scenario_end(sim);
}

static void forged_lost_runs_do_not_trigger_poison_job_guard(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=30000"}};
    scenario_define(sim->nodes[0], &slow);
    while (!sim->check->start_count)
        sim_run(sim, SECONDS(1));
    sim_run(sim, SECONDS(22)); // the next due time was claimed and then skipped
    struct sim_node *owner = scenario_owner(sim, "slow"), *forger = scenario_other(sim, owner);
    const int64_t due_ms = sim->check->starts[0].due_ms + (int64_t)slow.every_ms;
    const struct ledger_occurrence of = sim_malicious_due(forger, "main/slow", due_ms);
    const struct ledger_result result = {.occurrence = of,
                                         .attempt = 2,
                                         .status = LEDGER_LOST,
                                         .reason = REASON_CONST(MACHINE_RESTARTED),
                                         .count = 1,
                                         .started_ms = due_ms,
                                         .ended_ms = due_ms};
    sim_malicious_result(forger, owner, &result);
    sim_run(sim, MINUTES(3));
    assert_in_range(scenario_starts(sim, "slow"), 5, 6);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forged_epoch_stops_no_job),
        cmocka_unit_test(takeover_succeeds_with_inflated_epoch),
        cmocka_unit_test(untargeted_claim_hides_no_per_node_run),
        cmocka_unit_test(forged_claim_of_deleted_job_has_no_effect),
        cmocka_unit_test(takeover_of_unsigned_incarnation_reserves_nothing),
        cmocka_unit_test(forged_future_results_are_ignored),
        cmocka_unit_test(next_owner_runs_due_times_despite_forgeries),
        cmocka_unit_test(forged_claim_does_not_become_lost_run),
        cmocka_unit_test(drained_node_cannot_take_over),
        cmocka_unit_test(former_owner_cannot_skip_future_due_times),
        cmocka_unit_test(owner_runs_due_time_despite_forged_claim),
        cmocka_unit_test(forged_claim_skips_no_due_time),
        cmocka_unit_test(forged_claim_is_closed_when_schedule_is_retired),
        cmocka_unit_test(forged_claim_is_closed_when_job_is_deleted),
        cmocka_unit_test(claim_dated_years_ahead_delays_no_start),
        cmocka_unit_test(a_flood_of_claims_costs_its_replicas_little),
        cmocka_unit_test(flood_of_records_uses_little_disk_space),
        cmocka_unit_test(unsigned_jobs_are_not_remembered),
        cmocka_unit_test(deleted_jobs_leave_no_promise),
        cmocka_unit_test(claims_of_expelled_owner_are_released_at_once),
        cmocka_unit_test(claims_of_expelled_node_end_as_lost),
        cmocka_unit_test(forged_lost_runs_do_not_trigger_poison_job_guard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
