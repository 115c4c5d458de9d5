// What one stolen device can say about the jobs of others, and that they go on all the same.
#include "tests/sim/story.h"

#include "node/core/intake/learn.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/ledger/known.h"
#include "node/core/ownership/takeover.h"
#include "node/core/state.h"
#include "proto/authority.h"
#include "proto/control.h"
#include "proto/definition.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/limits.h"
#include "proto/name.h"
#include "tests/sim/sim_liar.h"
#include "tests/unit/support_trust.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#define JOB  "main/tick"
#define YEAR (366 * HOURS(24))

enum { NODES = 5, PERIOD_MS = 10 * 1000 };

struct scene {
    struct sim *sim;
    struct sim_node *owner, *heir, *liar; // the liar is no keeper of the job
};

static struct sim_node *node_of(struct sim *sim, const struct node_id *id)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (node_id_equal(&sim->nodes[i]->identity->id, id))
            return sim->nodes[i];
    return NULL;
}

// A fleet with a job every ten seconds.
static struct scene begin(uint64_t seed)
{
    struct scene scene = {.sim = story_begin(seed, NODES, "2026-09-22 10:00:00")};
    const struct sim_job job = {.name = "tick", .every_ms = PERIOD_MS, .work = {"for=500"}};
    struct owner_rank rank;
    story_define(scene.sim->nodes[0], &job);
    sim_run(scene.sim, SECONDS(30));
    scene.owner = story_owner(scene.sim, "tick");
    assert_non_null(scene.owner);
    owner_rank(&scene.owner->core->jobs, jobs_find(&scene.owner->core->jobs, JOB), NULL, 0, &rank);
    scene.heir = node_of(scene.sim, &rank.nodes[1]);
    for (size_t i = 0; i < NODES; i++) {
        bool is_keeper = false;
        for (size_t k = 0; k < rank.count; k++)
            is_keeper |= node_id_equal(&rank.nodes[k], &scene.sim->nodes[i]->identity->id);
        if (!is_keeper)
            scene.liar = scene.sim->nodes[i];
    }
    return scene;
}

#define TO_ALL(scene, node)                                                                                  \
    for (size_t i_ = 0; i_ < NODES; i_++)                                                                    \
        for (const struct sim_node *node = (scene)->sim->nodes[i_]; node && node != (scene)->liar;           \
             node = NULL)

// Each due time ran, and none of them late.
static void goes_on(struct scene *scene, uint64_t for_ms)
{
    struct sim *sim = scene->sim;
    size_t first = sim->check->start_count, starts = 0;
    sim_run(sim, for_ms);
    for (size_t i = first; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        starts++;
        assert_true(start->started_wall_ms - start->due_ms < PERIOD_MS);
    }
    assert_in_range(starts, for_ms / PERIOD_MS - 1, for_ms / PERIOD_MS + 1);
    story_all(scene->heir, "tick", LEDGER_OK);
}

static void an_epoch_of_a_liar_stops_no_job(void **state)
{
    static const uint64_t numbers[] = {UINT64_MAX, UINT64_MAX / 2, UINT32_MAX, 3};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        struct scene scene = begin(i + 1);
        TO_ALL(&scene, node)
        sim_liar_take(scene.liar, node, JOB, 1, numbers[i]);
        goes_on(&scene, MINUTES(1));
        sim_node_power_cut(scene.owner);
        sim_run(scene.sim, SECONDS(20));
        goes_on(&scene, MINUTES(1));
        story_end(scene.sim);
    }
}

// One keeper was led far ahead of the others, step by step. When it has to take the job, it leads them there.
static void who_was_led_ahead_takes_the_others_along(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    for (uint64_t step = 1; step <= 5; step++)
        sim_liar_take(scene.liar, scene.heir, JOB, 1, step * TAKEOVER_LEAP_MAX);
    sim_run(scene.sim, SECONDS(1));
    assert_true(jobs_find(&scene.heir->core->jobs, JOB)->tenure.promised.number ==
                UINT64_C(5) * TAKEOVER_LEAP_MAX);
    sim_node_power_cut(scene.owner);
    sim_run(scene.sim, SECONDS(20));
    assert_ptr_equal(story_owner(scene.sim, "tick"), scene.heir);
    goes_on(&scene, MINUTES(1));
    story_end(scene.sim);
}

// Seed 1798291771678. Nobody would ever close it: each node sees to the due times that name it.
static void a_claim_for_any_node_hides_no_run_of_each(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 3, "2026-09-22 10:00:00");
    const struct sim_job each = {.name = "each", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL};
    struct sim_node *liar = sim->nodes[0];
    story_define(liar, &each);
    sim_run(sim, SECONDS(10));
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(liar, "main/each", story_time("2026-09-22 10:01:00")), .epoch.number = 9};
    for (size_t i = 1; i < sim->node_count; i++)
        sim_liar_claim(liar, sim->nodes[i], &claim);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < sim->node_count; i++)
        story_all(sim->nodes[i], "each", LEDGER_OK);
    story_end(sim);
}

// It is nobody's any more, but its last run lives.
static void a_claim_of_a_deleted_job_harms_nobody(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 3, "2026-09-22 10:00:00");
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=30000"}};
    story_define(sim->nodes[0], &slow);
    sim_run(sim, SECONDS(30));
    struct sim_node *owner = story_owner(sim, "slow"), *liar = story_other(sim, owner);
    struct ledger_claim claim = {.occurrence = sim_liar_due(liar, "main/slow", sim_wall_ms(sim)),
                                 .epoch = {.number = 9, .node = liar->identity->id},
                                 .count = 1,
                                 .at_ms = sim_wall_ms(sim)};
    story_delete(sim->nodes[0], "slow");
    sim_run(sim, SECONDS(1));
    assert_null(jobs_find(&owner->core->jobs, "main/slow")->row);
    sim_liar_claim(liar, owner, &claim);
    sim_run(sim, MINUTES(1));
    assert_null(jobs_find(&owner->core->jobs, "main/slow"));
    story_end(sim);
}

static void a_life_that_nobody_signed_reserves_nothing(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    const struct sim_job again = {.name = "tick", .every_ms = PERIOD_MS, .work = {"for=500"}};
    TO_ALL(&scene, node)
    {
        sim_liar_take(scene.liar, node, JOB, 3, 1000);
        sim_liar_take(scene.liar, node, JOB, INT64_MAX, 1);
    }
    sim_run(scene.sim, SECONDS(5));
    sim_node_power_cut(scene.owner);
    sim_run(scene.sim, SECONDS(20));
    goes_on(&scene, MINUTES(1));
    story_delete(scene.heir, "tick");
    sim_run(scene.sim, SECONDS(5));
    story_define(scene.heir, &again);
    sim_run(scene.sim, SECONDS(5));
    goes_on(&scene, MINUTES(1));
    story_end(scene.sim);
}

static void what_is_to_come_cannot_have_ended(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    int64_t now_ms = sim_wall_ms(scene.sim), last_ms = now_ms - now_ms % PERIOD_MS;
    const struct ledger_occurrence last = sim_liar_due(scene.liar, JOB, last_ms);
    const struct ledger_occurrence next = sim_liar_due(scene.liar, JOB, last_ms + PERIOD_MS);
    const struct ledger_result leap = {.occurrence = last, .count = 2, .step_ms = 9 * YEAR};
    const struct ledger_result soon = {.occurrence = next, .count = 5, .step_ms = PERIOD_MS};
    const struct ledger_verdict skipped = {
        .occurrence = next, .last_due_ms = last_ms + (int64_t)YEAR, .count = 1000, .status = LEDGER_SKIPPED};
    struct ledger_cursor cursor = {
        .life = 1, .schedule_version = last.schedule_version, .decided_ms = now_ms + 60 * 1000};
    memcpy(cursor.job, JOB, sizeof JOB);
    TO_ALL(&scene, node)
    {
        sim_liar_result(scene.liar, node, &leap);
        sim_liar_result(scene.liar, node, &soon);
        sim_liar_verdict(scene.liar, node, &skipped);
        sim_liar_cursor(scene.liar, node, &cursor);
    }
    goes_on(&scene, MINUTES(2));
    sim_node_power_cut(scene.owner);
    sim_run(scene.sim, SECONDS(20));
    goes_on(&scene, MINUTES(1));
    story_end(scene.sim);
}

// It says so just before the owner goes: the next one has nobody's word but its own.
static void what_is_to_come_is_run_by_the_next_owner(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct scene scene = begin(seed);
        int64_t now_ms = sim_wall_ms(scene.sim), next_ms = now_ms - now_ms % PERIOD_MS + PERIOD_MS;
        const struct ledger_occurrence next = sim_liar_due(scene.liar, JOB, next_ms);
        const struct ledger_result ended = {.occurrence = next, .count = 6, .step_ms = PERIOD_MS};
        const struct ledger_verdict skipped = {
            .occurrence = next, .last_due_ms = next_ms + 5 * PERIOD_MS, .count = 6, .status = LEDGER_SKIPPED};
        TO_ALL(&scene, node)
        if (seed % 2)
            sim_liar_result(scene.liar, node, &ended);
        else
            sim_liar_verdict(scene.liar, node, &skipped);
        sim_run(scene.sim, 100);
        sim_node_power_cut(scene.owner);
        sim_run(scene.sim, SECONDS(20));
        goes_on(&scene, MINUTES(1));
        story_end(scene.sim);
    }
}

// Nor does a run get lost that there never was.
static void what_a_liar_claims_is_not_lost_with_it(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    const struct sim_job once = {
        .name = "tick", .every_ms = PERIOD_MS, .work = {"for=500"}, .on_lost = DEFINITION_ON_LOST_REPORT};
    story_define(scene.heir, &once);
    sim_run(scene.sim, SECONDS(7));
    int64_t now_ms = sim_wall_ms(scene.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(scene.liar, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
        .epoch.number = 1000};
    TO_ALL(&scene, node)
    sim_liar_claim(scene.liar, node, &claim);
    sim_run(scene.sim, 100);
    sim_node_power_cut(scene.liar);
    sim_node_power_cut(scene.owner);
    sim_run(scene.sim, SECONDS(20));
    goes_on(&scene, MINUTES(1));
    story_end(scene.sim);
}

static void who_takes_no_work_takes_no_job(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    const struct control_request drain = {.kind = CONTROL_DRAIN};
    sim_answer_free(sim_person_ask(scene.sim, scene.liar, &drain));
    sim_run(scene.sim, SECONDS(5));
    TO_ALL(&scene, node)
    sim_liar_take(scene.liar, node, JOB, 1, 100);
    sim_run(scene.sim, 500);
    assert_int_equal(jobs_find(&scene.owner->core->jobs, JOB)->tenure.role, TENURE_OWNER);
    story_end(scene.sim);
}

// For a moment it is believed to hold the job, and says that the next minute was skipped.
static void who_held_a_job_decides_no_more_than_its_past(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    int64_t now_ms = sim_wall_ms(scene.sim), next_ms = now_ms - now_ms % PERIOD_MS + PERIOD_MS;
    const struct ledger_verdict skipped = {.occurrence = sim_liar_due(scene.liar, JOB, next_ms),
                                           .last_due_ms = next_ms + 5 * PERIOD_MS,
                                           .count = 6,
                                           .status = LEDGER_SKIPPED};
    TO_ALL(&scene, node)
    {
        sim_liar_take(scene.liar, node, JOB, 1, 100);
        sim_liar_verdict(scene.liar, node, &skipped);
    }
    sim_run(scene.sim, SECONDS(10));
    goes_on(&scene, MINUTES(1));
    story_end(scene.sim);
}

static void what_a_liar_claims_is_run_by_the_owner(void **state)
{
    static const uint64_t epochs[] = {0, 1, 2, 3, 1000};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(epochs); i++) {
        struct scene scene = begin(i + 1);
        int64_t now_ms = sim_wall_ms(scene.sim);
        const struct ledger_claim claim = {
            .occurrence = sim_liar_due(scene.liar, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
            .epoch.number = epochs[i],
            .count = 5,
            .step_ms = PERIOD_MS};
        TO_ALL(&scene, node)
        sim_liar_claim(scene.liar, node, &claim);
        goes_on(&scene, MINUTES(1));
        TO_ALL(&scene, node)
        sim_liar_claim(scene.liar, node, &claim);
        sim_node_power_cut(scene.owner);
        sim_run(scene.sim, SECONDS(20));
        goes_on(&scene, MINUTES(1));
        story_end(scene.sim);
    }
}

// Nor while a node that begins anew reads from its disk what the liar had claimed.
static void what_a_liar_claims_skips_no_due_time(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    int64_t now_ms = sim_wall_ms(scene.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(scene.liar, JOB, now_ms - now_ms % PERIOD_MS + 4 * PERIOD_MS),
        .epoch.number = 100};
    TO_ALL(&scene, node)
    sim_liar_claim(scene.liar, node, &claim);
    sim_run(scene.sim, 500);
    sim_node_kill_network(scene.owner);
    goes_on(&scene, MINUTES(1));
    story_end(scene.sim);
}

// Its owner never believed the claim, so nobody else would close it once the schedule is over.
static void what_a_liar_claims_has_an_outcome_when_its_schedule_is_over(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    const struct sim_job other = {.name = "tick", .every_ms = 7000, .work = {"for=500"}};
    int64_t now_ms = sim_wall_ms(scene.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(scene.liar, JOB, now_ms - now_ms % PERIOD_MS + 3 * PERIOD_MS),
        .epoch.number = 100};
    story_pause(scene.heir, "tick");
    TO_ALL(&scene, node)
    sim_liar_claim(scene.liar, node, &claim);
    sim_run(scene.sim, SECONDS(35));
    sim_node_kill_network(scene.owner); // with what it had not written yet
    story_define(scene.heir, &other);
    story_resume(scene.heir, "tick");
    sim_run(scene.sim, MINUTES(6));
    assert_int_equal(story_count(scene.heir, "tick", LEDGER_OPEN), 0);
    story_end(scene.sim);
}

// Seed 1170000511. The owner claims it again, and a start that is caught up counts from the first claim.
static void a_claim_dated_years_ahead_puts_off_no_start(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    story_until(scene.sim, "2026-09-22 10:00:41");
    int64_t now_ms = sim_wall_ms(scene.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(scene.owner, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
        .epoch = jobs_find(&scene.owner->core->jobs, JOB)->tenure.epoch,
        .at_ms = now_ms + 31 * (int64_t)YEAR};
    sim_liar_claim(scene.owner, scene.heir, &claim);
    sim_run(scene.sim, 100);
    sim_node_power_cut(scene.owner);
    sim_run(scene.sim, MINUTES(1));
    assert_int_equal(story_count(scene.heir, "tick", LEDGER_OPEN), 0);
    story_end(scene.sim);
}

static size_t claimed_by_liar(const struct scene *scene)
{
    const struct job *job = jobs_find(&scene->heir->core->jobs, "main/second");
    return known_count_of(&job->known, &scene->liar->identity->id);
}

// Of due times that there were, again and again.
// Whoever lies may be the first to settle the deleted job. It says that all is done.
static void what_a_liar_claims_has_an_outcome_when_its_job_is_deleted(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2 * NODES; i++) { // each node, the second time with a clock far ahead
        struct scene scene = begin(1);
        int64_t now_ms = sim_wall_ms(scene.sim);
        struct sim_node *liar = scene.sim->nodes[i % NODES];
        const struct ledger_claim claim = {
            .occurrence = sim_liar_due(liar, JOB, now_ms - now_ms % PERIOD_MS + 3 * PERIOD_MS),
            .epoch.number = 100,
            .at_ms = i < NODES ? now_ms : now_ms + 31 * (int64_t)YEAR};
        for (size_t k = 0; k < NODES; k++)
            sim_liar_claim(liar, scene.sim->nodes[k], &claim);
        sim_run(scene.sim, SECONDS(1));
        for (size_t k = 0; k < NODES; k++)
            sim_node_power_cut(scene.sim->nodes[k]);
        sim_run(scene.sim, SECONDS(40)); // it is due meanwhile
        for (size_t k = 0; k < NODES; k++)
            sim_node_switch_on(scene.sim->nodes[k]);
        sim_run(scene.sim, SECONDS(1));
        story_delete(scene.heir, "tick");
        sim_run(scene.sim, MINUTES(6));
        assert_int_equal(story_count(story_other(scene.sim, liar), "tick", LEDGER_OPEN), 0);
        story_end(scene.sim);
    }
}

static void a_flood_of_claims_costs_its_keepers_little(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    const struct sim_job second = {.name = "second", .every_ms = 1000, .work = {"for=1"}};
    story_define(scene.heir, &second);
    sim_run(scene.sim, SECONDS(125));
    int64_t now_ms = sim_wall_ms(scene.sim), last_ms = now_ms - now_ms % 1000;
    for (uint32_t attempt = 1; attempt <= LIMIT_ATTEMPT_MAX; attempt++) {
        struct ledger_claim claim = {.occurrence = sim_liar_due(scene.liar, "main/second", last_ms - 120000),
                                     .attempt = attempt,
                                     .epoch.number = 1,
                                     .count = 60,
                                     .step_ms = 1000};
        sim_liar_claim(scene.liar, scene.heir, &claim);
        claim.occurrence.due_ms += 60000;
        sim_liar_claim(scene.liar, scene.heir, &claim);
    }
    sim_run(scene.sim, SECONDS(2));
    assert_in_range(claimed_by_liar(&scene), 1000, LEARN_OF_ONE_MAX);
    sim_node_kill(scene.heir);
    sim_node_start(scene.heir);
    sim_run(scene.sim, SECONDS(10));
    assert_in_range(claimed_by_liar(&scene), 0, LEARN_OF_ONE_MAX);
    story_end(scene.sim);
}

static void jobs_that_nobody_signed_are_not_remembered(void **state)
{
    enum { NAMES = 3000 };
    char name[NAME_JOB_ROOM];
    (void)state;
    struct scene scene = begin(1);
    for (int i = 0; i < NAMES; i++) {
        snprintf(name, sizeof name, "main/x%d", i);
        sim_liar_take(scene.liar, scene.owner, name, 1, 1);
    }
    sim_run(scene.sim, SECONDS(1));
    assert_in_range(scene.owner->core->takeovers.waiting_count, 0, TAKEOVER_WAITING_OF_ONE_MAX);
    sim_run(scene.sim, SECONDS(2));
    assert_int_equal(scene.owner->core->takeovers.waiting_count, 0);
    sim_node_kill(scene.owner);
    sim_node_start(scene.owner);
    sim_run(scene.sim, SECONDS(10));
    assert_int_equal(scene.owner->core->takeovers.promise_count, 0);
    story_end(scene.sim);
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

// Each in good form, about due times that there were. What they could say of the job is not kept twice over.
static void a_flood_of_records_takes_little_room(void **state)
{
    enum { RECORDS = 3 * QUOTA_COUNT_MAX };
    (void)state;
    struct scene scene = begin(1);
    int64_t now_ms = sim_wall_ms(scene.sim), last_ms = now_ms - now_ms % PERIOD_MS;
    struct ledger_verdict skipped = {.occurrence = sim_liar_due(scene.liar, JOB, last_ms),
                                     .status = LEDGER_SKIPPED};
    struct ledger_verdict long_ago = skipped;
    for (int i = 0; i < RECORDS; i++) {
        skipped.occurrence.due_ms = last_ms - i % 3 * PERIOD_MS;
        long_ago.occurrence.due_ms = last_ms - (int64_t)HOURS(1) * (i + 1);
        long_ago.count = 2 + (uint64_t)i; // another record each time
        long_ago.last_due_ms = last_ms;
        sim_liar_verdict(scene.liar, scene.heir, &skipped);
        sim_liar_verdict(scene.liar, scene.heir, &long_ago);
        sim_run(scene.sim, 1);
    }
    sim_run(scene.sim, SECONDS(2));
    assert_in_range(count_rows(scene.heir, "SELECT COUNT(*) FROM item"), QUOTA_COUNT_MAX,
                    3 * QUOTA_COUNT_MAX + 100); // two minutes, and what spans more
    story_end(scene.sim);
}

static void deleted_jobs_leave_no_promise(void **state)
{
    static char names[100][16];
    (void)state;
    struct sim *sim = story_begin(1, 1, "2026-09-22 10:00:00");
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        snprintf(names[i], sizeof names[i], "once-%zu", i);
        const struct sim_job job = {.name = names[i], .every_ms = HOURS(24), .anchor_ms = 1000};
        story_define(sim->nodes[0], &job);
        story_delete(sim->nodes[0], names[i]);
    }
    sim_run(sim, SECONDS(5));
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    sim_run(sim, SECONDS(5));
    assert_int_equal(sim->nodes[0]->core->takeovers.promise_count, 0);
    assert_int_equal(count_rows(sim->nodes[0], "SELECT COUNT(*) FROM meta WHERE key LIKE 'epoch/%'"), 0);
    story_end(sim);
}

static void expel(struct sim_node *at, const struct sim_node *node)
{
    struct sim *sim = at->sim;
    struct sim_record record = {0};
    struct authority_entry entry =
        support_revoke((uint8_t)(SIM_FLEET_FIRST_SEED + node->index), (uint64_t)sim_wall_ms(sim) << 16);
    record.id =
        support_sign_entry(&sim->fleet->root, 2, &sim->fleet->records[1].id.hash, entry, &record.envelope);
    assert_int_equal(sim_person_put(sim, at, record), SIM_PUT_ADDED);
}

// The owner claims ahead and runs nothing: only a person can tell. From then on it counts no more.
static void what_an_expelled_owner_holds_is_free_at_once(void **state)
{
    (void)state;
    struct scene scene = begin(1);
    struct sim_node *expelled = scene.owner;
    int64_t now_ms = sim_wall_ms(scene.sim);
    const struct ledger_claim claim = {
        .occurrence = sim_liar_due(expelled, JOB, now_ms - now_ms % PERIOD_MS + PERIOD_MS),
        .epoch = jobs_find(&expelled->core->jobs, JOB)->tenure.epoch,
    };
    TO_ALL(&scene, node)
    sim_liar_claim(expelled, node, &claim);
    sim_run(scene.sim, 100);
    expel(scene.heir, expelled);
    sim_run(scene.sim, SECONDS(5));
    assert_int_equal(jobs_find(&scene.heir->core->jobs, JOB)->tenure.role, TENURE_OWNER);
    assert_int_equal(count_rows(scene.heir, "SELECT COUNT(*) FROM meta WHERE key LIKE 'member/%'"),
                     NODES - 2);
    goes_on(&scene, MINUTES(1));
    story_end(scene.sim);
}

static void count_by_status(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_RUN)
        ((size_t *)context)[reply->is.run.status]++;
}

// Its job waits for a machine of that name; what it had claimed is nobody's any more, and has an outcome.
static void what_an_expelled_node_had_claimed_is_lost(void **state)
{
    (void)state;
    struct sim *sim = story_begin(7, 3, "2026-09-22 10:00:00");
    const struct sim_job pinned = {
        .name = "pinned", .every_ms = SECONDS(20), .node = "n3", .work = {"for=300"}};
    story_define(sim->nodes[0], &pinned);
    story_until(sim, "2026-09-22 10:01:59");
    sim_node_power_cut(sim->nodes[2]);
    expel(sim->nodes[0], sim->nodes[2]);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < 2; i++) {
        size_t rows[LEDGER_OK + 1] = {0};
        story_ask(sim->nodes[i],
                  &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pinned", .limit = 100},
                  count_by_status, rows);
        assert_int_equal(rows[LEDGER_OPEN], 0);
        assert_int_equal(rows[LEDGER_LOST], 1);
    }
    story_end(sim);
}

static void a_job_does_not_rest_for_machines_that_only_a_liar_saw_go_down(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 3, "2026-09-22 10:00:00");
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=30000"}};
    story_define(sim->nodes[0], &slow);
    while (!sim->check->start_count)
        sim_run(sim, SECONDS(1));
    sim_run(sim, SECONDS(22)); // the next one was claimed, and skipped
    struct sim_node *owner = story_owner(sim, "slow"), *liar = story_other(sim, owner);
    const int64_t due_ms = sim->check->starts[0].due_ms + (int64_t)slow.every_ms;
    const struct ledger_occurrence of = sim_liar_due(liar, "main/slow", due_ms);
    const struct ledger_result result = {.occurrence = of,
                                         .attempt = 2,
                                         .status = LEDGER_LOST,
                                         .reason = "",
                                         .count = 1,
                                         .started_ms = due_ms,
                                         .ended_ms = due_ms};
    sim_liar_result(liar, owner, &result);
    sim_run(sim, MINUTES(3));
    assert_in_range(story_starts(sim, "slow"), 5, 6);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_epoch_of_a_liar_stops_no_job),
        cmocka_unit_test(who_was_led_ahead_takes_the_others_along),
        cmocka_unit_test(a_claim_for_any_node_hides_no_run_of_each),
        cmocka_unit_test(a_claim_of_a_deleted_job_harms_nobody),
        cmocka_unit_test(a_life_that_nobody_signed_reserves_nothing),
        cmocka_unit_test(what_is_to_come_cannot_have_ended),
        cmocka_unit_test(what_is_to_come_is_run_by_the_next_owner),
        cmocka_unit_test(what_a_liar_claims_is_not_lost_with_it),
        cmocka_unit_test(who_takes_no_work_takes_no_job),
        cmocka_unit_test(who_held_a_job_decides_no_more_than_its_past),
        cmocka_unit_test(what_a_liar_claims_is_run_by_the_owner),
        cmocka_unit_test(what_a_liar_claims_skips_no_due_time),
        cmocka_unit_test(what_a_liar_claims_has_an_outcome_when_its_schedule_is_over),
        cmocka_unit_test(what_a_liar_claims_has_an_outcome_when_its_job_is_deleted),
        cmocka_unit_test(a_claim_dated_years_ahead_puts_off_no_start),
        cmocka_unit_test(a_flood_of_claims_costs_its_keepers_little),
        cmocka_unit_test(a_flood_of_records_takes_little_room),
        cmocka_unit_test(jobs_that_nobody_signed_are_not_remembered),
        cmocka_unit_test(deleted_jobs_leave_no_promise),
        cmocka_unit_test(what_an_expelled_owner_holds_is_free_at_once),
        cmocka_unit_test(what_an_expelled_node_had_claimed_is_lost),
        cmocka_unit_test(a_job_does_not_rest_for_machines_that_only_a_liar_saw_go_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
