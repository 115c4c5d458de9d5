// scenario_edits.c - a job is edited while its runs are queued, await a retry or have tasks left.
#include "tests/sim/world/scenario.h"

#include "proto/reason/reason.h"
#include "tests/sim/world/sim_host.h"

static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy"};

// Starts a fleet with the job, which is due at 10:01 unless it has its own trigger.
static struct sim *begin(size_t node_count, uint64_t slot_count, struct sim_job job)
{
    static struct resources_item slots = {RESOURCES_SLOTS, 0};
    struct sim *sim = sim_new(5, node_count, scenario_time("2026-09-22 10:00:00"));
    slots.amount = slot_count;
    for (size_t i = 0; i < node_count; i++) {
        sim->nodes[i]->capacity = (struct resources){&slots, 1};
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(15));
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : scenario_time("2026-09-22 10:01:00");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim;
}

static struct hash current_version(const struct sim *sim)
{
    return sim_jobs_find(sim, "work")->definition;
}

// Moves the job to the next day and gives it a command that succeeds at once.
static void rewrite(struct sim *sim)
{
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.waits = NULL;
    job.at_ms = MAX_OF(job.at_ms, scenario_time("2026-09-22 10:01:00")) + (int64_t)HOURS(24);
    job.work[0] = NULL;
    scenario_define(scenario_other(sim, NULL), &job);
}

static size_t starts_under(const struct sim *sim, struct hash version)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += hash_equal(&sim->check->starts[i].definition, &version);
    return count;
}

static void note_status(const struct control_reply *reply, void *context)
{
    enum ledger_status *status = context;
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task)
        *status = MAX_OF(*status, reply->is.run.status);
}

static enum ledger_status outcome(struct sim *sim)
{
    enum ledger_status status = LEDGER_OPEN;
    scenario_request(scenario_other(sim, NULL),
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"}, note_status,
                     &status);
    return status;
}

static void queued_run_starts_after_its_schedule_is_replaced(void **state)
{
    (void)state;
    for (int cause = 0; cause < 3; cause++) {
        struct sim *sim =
            begin(1, 1, (struct sim_job){.waits = cause ? &ON_DEPLOY : NULL, .work = {"for=1000"}});
        const struct hash first = current_version(sim);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "hog",
                                                         .at_ms = scenario_time("2026-09-22 10:00:50"),
                                                         .work = {"for=300000"}});
        scenario_until(sim, "2026-09-22 10:01:00");
        if (cause == 1)
            assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "deploy", HOURS(1))),
                             SIM_PUT_ADDED);
        if (cause == 2)
            scenario_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(5));
        rewrite(sim);
        rewrite(sim);
        if (cause == 2)
            scenario_cancel(sim->nodes[0], "hog"); // before the request expires
        sim_run(sim, MINUTES(6));
        assert_int_equal(scenario_starts(sim, "work"), 1);
        assert_int_equal(starts_under(sim, first), 1);
        assert_int_equal(outcome(sim), LEDGER_OK);
        scenario_end(sim);
    }
}

static void claim_made_ahead_takes_the_version_of_its_due_time(void **state)
{
    (void)state;
    for (uint32_t shards = 0; shards <= 2; shards += 2) {
        struct sim *sim = begin(
            1, 1, (struct sim_job){.parts = {.kind = shards ? SPREAD_SHARDS : SPREAD_NONE, .count = shards}});
        struct sim_job job = sim_jobs_find(sim, "work")->job;
        scenario_until(sim, "2026-09-22 10:00:59");
        job.work[0] = "for=20000";
        scenario_define(sim->nodes[0], &job);
        const struct hash second = current_version(sim);
        scenario_until(sim, "2026-09-22 10:01:05");
        rewrite(sim);
        sim_run(sim, MINUTES(1));
        assert_int_equal(starts_under(sim, second), MAX_OF(shards, 1U));
        scenario_end(sim);
    }
}

enum disturbance { CALM, RESTART, REBOOT, FAILOVER, DISTURBANCE_COUNT };

static void disturb(struct sim *sim, enum disturbance how)
{
    struct sim_node *owner = scenario_owner(sim, "work");
    if (how == RESTART)
        sim_node_kill_network(owner);
    if (how == REBOOT || how == FAILOVER)
        sim_node_power_cut(owner);
    if (how == REBOOT)
        sim_node_switch_on(owner);
}

static void retry_keeps_its_version(void **state)
{
    (void)state;
    for (enum disturbance how = CALM; how < DISTURBANCE_COUNT; how++) {
        struct sim *sim =
            begin(3, 1, (struct sim_job){.retry_times = 2, .retry_delay_ms = 60000, .work = {"fails=2"}});
        const struct hash first = current_version(sim);
        scenario_until(sim, "2026-09-22 10:01:10");
        rewrite(sim);
        sim_run(sim, SECONDS(5));
        disturb(sim, how);
        sim_run(sim, MINUTES(5));
        assert_int_equal(starts_under(sim, first), 3);
        assert_int_equal(outcome(sim), LEDGER_OK);
        scenario_end(sim);
    }
}

static void pause_and_deletion_stop_a_retry_under_an_old_version(void **state)
{
    (void)state;
    for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
        struct sim *sim =
            begin(1, 1, (struct sim_job){.retry_times = 2, .retry_delay_ms = 60000, .work = {"exit=1"}});
        scenario_until(sim, "2026-09-22 10:01:10");
        rewrite(sim);
        if (is_deleted)
            scenario_delete(sim->nodes[0], "work");
        else
            (void)scenario_pause(sim->nodes[0], "work");
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "work"), 1);
        scenario_end(sim);
    }
}

static void retry_follows_the_current_number_of_retries(void **state)
{
    (void)state;
    const uint32_t times[] = {0, 1, 6};
    for (size_t i = 0; i < 2 * COUNT_OF(times); i++) {
        const struct spread parts = {.kind = i % 2 ? SPREAD_SHARDS : SPREAD_NONE, .count = i % 2 ? 2 : 0};
        struct sim *sim = begin(
            2, 1,
            (struct sim_job){.parts = parts, .retry_times = 2, .retry_delay_ms = 20000, .work = {"exit=1"}});
        struct sim_job job = sim_jobs_find(sim, "work")->job;
        scenario_until(sim, "2026-09-22 10:01:10");
        job.retry_times = times[i / 2];
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "work"), (1 + job.retry_times) * MAX_OF(parts.count, 1U));
        assert_int_equal(outcome(sim), LEDGER_FAILED);
        scenario_end(sim);
    }
}

static void remaining_shards_run_after_their_number_is_changed(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * DISTURBANCE_COUNT; i++) {
        struct sim *sim = begin(
            3, 1, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 9}, .work = {"for=20000"}});
        const struct hash first = current_version(sim);
        struct sim_job job = sim_jobs_find(sim, "work")->job;
        scenario_until(sim, "2026-09-22 10:01:05");
        job.parts = i % 2 ? (struct spread){.kind = SPREAD_SHARDS, .count = 2} : (struct spread){0};
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(5));
        disturb(sim, (enum disturbance)(i / 2));
        sim_run(sim, MINUTES(5));
        assert_true(scenario_starts(sim, "work") >= 9);
        assert_int_equal(starts_under(sim, first), scenario_starts(sim, "work"));
        assert_int_equal(outcome(sim), LEDGER_OK);
        scenario_end(sim);
    }
}

static void retry_moves_to_the_current_version_on_a_node_that_the_old_one_excludes(void **state)
{
    (void)state;
    struct sim *sim = begin(
        2, 1, (struct sim_job){.node = "n1", .retry_times = 1, .retry_delay_ms = 60000, .work = {"fails=1"}});
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    scenario_until(sim, "2026-09-22 10:01:10");
    job.node = "n2";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(3));
    assert_int_equal(starts_under(sim, current_version(sim)), 1);
    assert_int_equal(outcome(sim), LEDGER_OK);
    scenario_end(sim);
}

// --- causes that no operator has signed ---

static const char *const UPSTREAM[] = {"main/up", "main/other"};
static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1};
static const struct definition_trigger AFTER_BOTH = {
    .kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 2, .all = true, .expression = "0 * * * *"};
static const struct definition_trigger ON_FILE = {
    .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
static const struct definition_trigger ON_BOOT = {.kind = DEFINITION_BOOT};
static const struct definition_trigger ON_DEATH = {
    .kind = DEFINITION_MEMBER, .changes = DEFINITION_MEMBER_DEAD, .node = "n4"};
static const struct definition_trigger ON_NODE_EVENT = {
    .kind = DEFINITION_EVENT, .name = "main/usb", .from = DEFINITION_FROM_NODES};

// Starts four nodes, and fires the job's trigger once. Without one, the job gets an interval that counts from
// the end of a run. Returns at 10:01:30, when the run has been due for a while.
static struct sim *begin_and_fire(struct sim_job job)
{
    job.from_end = !job.waits;
    job.every_ms = job.waits ? 0 : SECONDS(50);
    job.not_after_ms = job.waits ? 0 : scenario_time("2026-09-22 10:01:20");
    job.node = job.waits == &ON_FILE || job.waits == &ON_BOOT ? "n1" : NULL;
    struct sim *sim = begin(4, 1, job);
    struct sim_node *first = sim->nodes[0];
    for (size_t i = 0; job.waits && i < job.waits->job_count; i++)
        scenario_define(first, &(struct sim_job){.name = i ? "other" : "up",
                                                 .at_ms = scenario_time("2026-09-22 10:01:00")});
    scenario_until(sim, "2026-09-22 10:01:00");
    if (job.waits == &ON_FILE)
        sim_host_offer_files(&first->runner, "work", &(struct hash){{1}}, FRAME_BATCH_WAITING);
    if (job.waits == &ON_BOOT) {
        sim_node_power_cut(first);
        sim_node_switch_on(first);
    }
    if (job.waits == &ON_DEATH)
        sim_node_power_cut(sim->nodes[3]);
    if (job.waits == &ON_NODE_EVENT)
        assert_int_equal(sim_client_put(sim, first, sim_job_emit_as(sim, first, "usb", HOURS(1))),
                         SIM_PUT_ADDED);
    scenario_until(sim, "2026-09-22 10:01:30");
    return sim;
}

// Gives the job a command that succeeds at once. A new schedule has no trigger of the old kind, except that a
// watched path stays, because its batches would go with it.
static void edit(struct sim *sim, bool is_new_schedule)
{
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.work[0] = NULL;
    if (is_new_schedule && job.waits == &ON_FILE)
        job.not_before_ms = scenario_time("2026-09-22 09:00:00");
    else if (is_new_schedule)
        job = (struct sim_job){.name = "work",
                               .waits = &ON_DEPLOY,
                               .node = job.node,
                               .parts = job.parts,
                               .retry_times = job.retry_times,
                               .retry_delay_ms = job.retry_delay_ms};
    scenario_define(scenario_other(sim, NULL), &job);
    sim_run(sim, SECONDS(5));
}

static void retry_keeps_its_version_with_every_trigger(void **state)
{
    (void)state;
    static const struct {
        const struct definition_trigger *trigger;
        enum disturbance last; // the cause does not survive the later ones, edited or not
    } cases[] = {{&AFTER, FAILOVER}, {&AFTER_BOTH, FAILOVER},    {&ON_FILE, REBOOT}, {&ON_BOOT, RESTART},
                 {&ON_DEATH, CALM},  {&ON_NODE_EVENT, FAILOVER}, {NULL, FAILOVER}};
    for (size_t i = 0; i < 2 * COUNT_OF(cases); i++) {
        for (enum disturbance how = CALM; how <= cases[i / 2].last; how++) {
            struct sim *sim = begin_and_fire((struct sim_job){.waits = cases[i / 2].trigger,
                                                              .retry_times = 2,
                                                              .retry_delay_ms = 60000,
                                                              .work = {"fails=2"}});
            const struct hash first = current_version(sim);
            assert_int_equal(scenario_starts(sim, "work"), 1);
            edit(sim, i % 2);
            disturb(sim, how);
            sim_run(sim, MINUTES(3));
            if (starts_under(sim, first) != 3 || outcome(sim) != LEDGER_OK)
                fail_msg("case %zu, disturbance %d: %zu starts under the old version, outcome %s", i, how,
                         starts_under(sim, first), ledger_status_text(outcome(sim)));
            assert_int_equal(scenario_starts(sim, "work"), 3);
            scenario_end(sim);
        }
    }
}

static void note_last_status(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_JOB && reply->is.job.health == HEALTH_FAILED)
        *(enum ledger_status *)context = reply->is.job.last_status;
}

static void run_whose_retry_is_lost_to_a_new_path_is_failed_in_every_view(void **state)
{
    (void)state;
    static const struct definition_trigger ON_OTHER_FILE = {
        .kind = DEFINITION_FILE, .path = "/inbox", .changes = DEFINITION_FILE_CREATE};
    struct sim *sim = begin_and_fire(
        (struct sim_job){.waits = &ON_FILE, .retry_times = 1, .retry_delay_ms = 60000, .work = {"exit=1"}});
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.waits = &ON_OTHER_FILE;
    scenario_define(sim->nodes[0], &job);
    for (int round = 0; round < 2; round++) { // in the second, the nodes know the run only from disk
        sim_run(sim, MINUTES(2));
        assert_int_equal(outcome(sim), LEDGER_FAILED);
        for (size_t i = 0; i < sim->node_count; i++) {
            enum ledger_status status = LEDGER_OPEN;
            scenario_request(sim->nodes[i],
                             &(struct control_request){.kind = CONTROL_JOB, .job = "main/work", .run = ""},
                             note_last_status, &status);
            assert_int_equal(status, LEDGER_FAILED);
        }
        for (size_t i = 0; !round && i < sim->node_count; i++) {
            sim_node_power_cut(sim->nodes[i]);
            sim_node_switch_on(sim->nodes[i]);
        }
    }
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_end(sim);
}

static void remaining_shards_run_after_their_dependency_is_removed(void **state)
{
    (void)state;
    for (enum disturbance how = CALM; how < DISTURBANCE_COUNT; how++) {
        struct sim *sim = begin_and_fire((struct sim_job){
            .waits = &AFTER, .parts = {.kind = SPREAD_SHARDS, .count = 9}, .work = {"for=40000"}});
        const struct hash first = current_version(sim);
        edit(sim, true);
        disturb(sim, how);
        sim_run(sim, MINUTES(5));
        assert_true(scenario_starts(sim, "work") >= 9);
        assert_int_equal(starts_under(sim, first), scenario_starts(sim, "work"));
        assert_int_equal(outcome(sim), LEDGER_OK);
        scenario_end(sim);
    }
}

static void queued_downstream_run_keeps_its_version(void **state)
{
    (void)state;
    struct sim *sim = begin(1, 1, (struct sim_job){.waits = &AFTER, .work = {"for=1000"}});
    const struct hash first = current_version(sim);
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "up", .at_ms = scenario_time("2026-09-22 10:01:00"), .work = {"for=5000"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "hog",
                                                     .at_ms = scenario_time("2026-09-22 10:01:02"),
                                                     .work = {"for=120000"}});
    scenario_until(sim, "2026-09-22 10:01:30");
    assert_int_equal(scenario_starts(sim, "work"), 0);
    edit(sim, true);
    sim_run(sim, MINUTES(3));
    assert_int_equal(starts_under(sim, first), 1);
    assert_int_equal(outcome(sim), LEDGER_OK);
    scenario_end(sim);
}

// The owner has not received the edit when the upstream job ends, so both schedules see the result.
static void result_after_an_edit_in_transit_starts_one_run(void **state)
{
    (void)state;
    struct sim *sim = begin(
        1, 1,
        (struct sim_job){.waits = &AFTER, .retry_times = 1, .retry_delay_ms = 30000, .work = {"fails=1"}});
    const struct hash first = current_version(sim);
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "up", .at_ms = scenario_time("2026-09-22 10:01:00")});
    scenario_until(sim, "2026-09-22 10:00:59");
    job.not_before_ms = scenario_time("2026-09-22 09:00:00");
    const struct sim_record record = sim_job_define(sim, &job);
    sim_run(sim, SECONDS(3));
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_int_equal(starts_under(sim, first), 2);
    scenario_end(sim);
}

static void unsigned_cause_moves_to_the_current_version_a_day_after_the_edit(void **state)
{
    (void)state;
    struct sim *sim = begin(1, 1,
                            (struct sim_job){.waits = &ON_BOOT,
                                             .node = "n1",
                                             .retry_times = 2,
                                             .retry_delay_ms = HOURS(13),
                                             .work = {"fails=2"}});
    const struct hash first = current_version(sim);
    disturb(sim, REBOOT);
    sim_run(sim, MINUTES(1));
    edit(sim, false);
    sim_run(sim, HOURS(26) + MINUTES(1));
    assert_int_equal(starts_under(sim, first), 2);
    assert_int_equal(starts_under(sim, current_version(sim)), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(queued_run_starts_after_its_schedule_is_replaced),
        cmocka_unit_test(claim_made_ahead_takes_the_version_of_its_due_time),
        cmocka_unit_test(retry_keeps_its_version),
        cmocka_unit_test(pause_and_deletion_stop_a_retry_under_an_old_version),
        cmocka_unit_test(retry_follows_the_current_number_of_retries),
        cmocka_unit_test(remaining_shards_run_after_their_number_is_changed),
        cmocka_unit_test(retry_moves_to_the_current_version_on_a_node_that_the_old_one_excludes),
        cmocka_unit_test(retry_keeps_its_version_with_every_trigger),
        cmocka_unit_test(run_whose_retry_is_lost_to_a_new_path_is_failed_in_every_view),
        cmocka_unit_test(remaining_shards_run_after_their_dependency_is_removed),
        cmocka_unit_test(queued_downstream_run_keeps_its_version),
        cmocka_unit_test(result_after_an_edit_in_transit_starts_one_run),
        cmocka_unit_test(unsigned_cause_moves_to_the_current_version_a_day_after_the_edit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
