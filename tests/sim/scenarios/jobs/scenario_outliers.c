// scenario_outliers.c - work leaves a node that keeps failing it, or that cannot be its user.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_report.h"

#include <string.h>

#include "proto/record/transient_job.h"

enum { NODE_COUNT = 3, CHUNK_TASK_COUNT = 15, TASK_COUNT = 2 * CHUNK_TASK_COUNT };
static const char *const FAILS_ON[] = {"failing-node=1", "failing-node=2", "failing-node=3"};

static struct sim *begin(void)
{
    struct sim *sim = scenario_begin(1, NODE_COUNT, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(15));
    return sim;
}

// Defines the job "work" so that it fails on its owner, and returns that node.
static struct sim_node *fail_on_owner(struct sim *sim, struct sim_job job)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work", .every_ms = HOURS(24)});
    sim_run(sim, SECONDS(5));
    struct sim_node *owner = scenario_owner(sim, "work");
    job.name = "work";
    job.work[job.work[0] != NULL] = FAILS_ON[owner->index];
    scenario_define(owner, &job);
    return owner;
}

static size_t starts_on(const struct sim_node *node)
{
    size_t count = 0;
    for (size_t i = 0; i < node->sim->check->start_count; i++)
        count += node->sim->check->starts[i].node == node->index;
    return count;
}

struct seen {
    char avoided[NAME_SIZE];
    uint64_t ok_count;
    bool is_held;
};

static void note_avoided(struct seen *seen, const char *reason)
{
    const char *clause = reason_find(reason, REASON_NODE_AVOIDED);
    seen->is_held |= reason_code(reason) == REASON_FINDING_WORK_BLOCKED;
    if (clause)
        reason_copy(seen->avoided, sizeof seen->avoided, reason_string(clause, "node").text);
}

static void visit(const struct control_reply *reply, void *context)
{
    struct seen *seen = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        note_avoided(seen, reply->is.status.problems[i]);
    if (reply->kind == CONTROL_REPLY_EVENT_LOG)
        note_avoided(seen, reply->is.log_entry.what);
    if (reply->kind == CONTROL_REPLY_BATCH)
        seen->ok_count = reply->is.batch.ok_count;
}

static struct seen ask(struct sim_node *node, struct control_request request)
{
    struct seen seen = {0};
    scenario_request(node, &request, visit, &seen);
    return seen;
}

static void assert_status_names(struct sim *sim, const char *name)
{
    for (size_t i = 0; i < NODE_COUNT; i++) {
        const struct seen seen = ask(sim->nodes[i], (struct control_request){.kind = CONTROL_STATUS});
        assert_string_equal(seen.avoided, name);
    }
}

static void submit(struct sim *sim, struct sim_job job)
{
    static char names[2][NAME_SIZE];
    static struct task_list_item tasks[TASK_COUNT];
    if (!job.demand.count)
        job.demand = sim->nodes[0]->capacity;
    job.parts = (struct spread){.kind = SPREAD_TASKS, .count = CHUNK_TASK_COUNT};
    job.batch = (struct task_list){.name = "sim", .total_count = TASK_COUNT, .count = CHUNK_TASK_COUNT};
    for (uint32_t i = 0; i < TASK_COUNT; i++)
        tasks[i].number = i + 1;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        transient_name("sim", (uint32_t)i, sim_wall_ms(sim) + TRANSIENT_SPAN_MS_MAX, names[i]);
        job.name = names[i];
        job.batch.items = tasks + i * CHUNK_TASK_COUNT;
        scenario_define(sim->nodes[0], &job);
        scenario_run_now(sim->nodes[0], names[i]);
    }
}

static void assert_batch_is_ok(struct sim *sim)
{
    const struct control_request request = {.kind = CONTROL_BATCHES, .job = "main/sim"};
    assert_int_equal(ask(sim->nodes[0], request).ok_count, TASK_COUNT);
}

static void batch_leaves_a_broken_node(void **state)
{
    (void)state;
    for (size_t i = 0; i < NODE_COUNT; i++) { // one of them is the owner
        struct sim *sim = begin();
        submit(sim, (struct sim_job){.retry_times = 1, .work = {"for=2000", FAILS_ON[i]}});
        sim_run(sim, SECONDS(50));
        assert_batch_is_ok(sim);
        assert_in_range(starts_on(sim->nodes[i]), 4, 5);
        assert_status_names(sim, sim->nodes[i]->identity->name);
        scenario_end(sim);
    }
}

static void batch_that_fails_everywhere_is_not_slowed(void **state)
{
    (void)state;
    struct sim *sim = begin();
    submit(sim, (struct sim_job){.work = {"for=1000", "exit=1"}});
    sim_run(sim, SECONDS(14));
    assert_int_equal(sim->check->start_count, TASK_COUNT);
    assert_status_names(sim, "");
    scenario_end(sim);
}

static void job_probes_less_often_until_it_is_edited(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_node *broken = fail_on_owner(sim, (struct sim_job){.every_ms = SECONDS(5)});
    sim_run(sim, SECONDS(5 * 25));
    assert_int_equal(starts_on(broken), 5); // three, and probes after 1 and 8 successes
    assert_status_names(sim, broken->identity->name);
    const struct seen why = ask(broken, (struct control_request){.kind = CONTROL_WHY, .job = "main/work"});
    assert_string_equal(why.avoided, broken->identity->name);
    scenario_define(broken, &(struct sim_job){.name = "work", .every_ms = SECONDS(5)});
    sim_run(sim, SECONDS(10));
    assert_int_equal(sim_check_last_start(sim, "work")->node, broken->index);
    assert_status_names(sim, "");
    scenario_end(sim);
}

static void new_owner_keeps_shards_from_a_broken_node(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_job job = {
        .name = "work", .every_ms = HOURS(24), .parts = {.kind = SPREAD_SHARDS, .count = 6}};
    struct sim_node *owner = fail_on_owner(sim, job), *broken = scenario_other(sim, owner);
    job.every_ms = SECONDS(10);
    job.work[0] = FAILS_ON[broken->index];
    scenario_define(owner, &job);
    sim_run(sim, SECONDS(155));
    const size_t count = starts_on(broken), total = sim->check->start_count;
    assert_in_range(count, 4, 8);
    sim_node_power_cut(owner);
    sim_run(sim, SECONDS(40));
    assert_true(sim->check->start_count >= total + 12);
    assert_in_range(starts_on(broken), count, count + 1);
    scenario_end(sim);
}

static void retry_moves_unless_the_job_is_pinned(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_job job = {.at_ms = sim_wall_ms(sim) + 10000, .retry_times = 4};
    struct sim_node *broken = fail_on_owner(sim, job);
    sim_run(sim, SECONDS(20));
    scenario_all(broken, "work", LEDGER_OK);
    assert_int_equal(starts_on(broken), 1);
    job.node = broken->identity->name;
    job.at_ms = sim_wall_ms(sim) + 10000;
    fail_on_owner(sim, job);
    sim_run(sim, SECONDS(60));
    assert_int_equal(starts_on(broken), 1 + 5);
    scenario_end(sim);
}

static void node_that_cannot_be_the_user_gets_nothing(void **state)
{
    (void)state;
    for (size_t able = 0; able < 2; able++) { // at least one of them is not the owner
        struct sim *sim = begin();
        for (size_t i = 0; i < NODE_COUNT; i++) {
            struct features features = sim_inspect_node(sim->nodes[i]).features;
            features_limit_user(&features, i == able ? "nobody" : "pi");
            sim_inject_features(sim->nodes[i], features);
            sim_inject_announce(sim->nodes[i]);
        }
        sim_run(sim, SECONDS(5));
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "work", .at_ms = sim_wall_ms(sim) + 5000});
        submit(sim, (struct sim_job){.work = {"for=100"}});
        sim_run(sim, SECONDS(20));
        assert_batch_is_ok(sim);
        assert_int_equal(starts_on(sim->nodes[able]), TASK_COUNT + 1);
        scenario_end(sim);
    }
}

static void crash_loop_moves(void **state)
{
    (void)state;
    static const struct definition_trigger ALWAYS = {
        .kind = DEFINITION_EVERY, .period_ms = 1000, .from_end = true, .restarts = true};
    struct sim *sim = begin();
    struct sim_node *broken = fail_on_owner(
        sim, (struct sim_job){.waits = &ALWAYS, .every_ms = 1000, .from_end = true, .work = {"for=1000"}});
    sim_run(sim, SECONDS(25));
    assert_int_equal(starts_on(broken), 3);
    assert_true(sim->check->start_count > 3);
    scenario_end(sim);
}

static void node_without_the_account_costs_no_attempt(void **state)
{
    (void)state;
    for (size_t able = 0; able < 3 * NODE_COUNT; able++) { // a job, shards and a batch on each node
        struct sim *sim = scenario_begin_with_workers(1, 2, 1, "2026-09-22 10:00:00");
        sim_run(sim, SECONDS(15));
        struct sim_job job = {.name = "work",
                              .workers = DEFINITION_WORKERS_YES,
                              .at_ms = sim_wall_ms(sim) + 5000,
                              .on_lost = DEFINITION_ON_LOST_REPORT,
                              .work = {"for=100"}};
        const size_t count = (size_t[]){1, 6, TASK_COUNT}[able / NODE_COUNT];
        for (size_t i = 0; i < NODE_COUNT; i++)
            sim->nodes[i]->runner.lacks_account = i != able % NODE_COUNT;
        if (count == 6)
            job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 6};
        if (count == TASK_COUNT)
            submit(sim,
                   (struct sim_job){.on_lost = job.on_lost, .workers = job.workers, .work = {"for=100"}});
        else
            scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(25));
        assert_int_equal(starts_on(sim->nodes[able % NODE_COUNT]), count);
        assert_int_equal(sim->check->start_count, count);
        scenario_end(sim);
    }
}

static void account_that_is_missing_everywhere_holds_the_tasks(void **state)
{
    (void)state;
    struct sim *sim = begin();
    for (size_t i = 0; i < NODE_COUNT; i++)
        sim->nodes[i]->runner.lacks_account = true;
    submit(sim, (struct sim_job){0});
    sim_run(sim, MINUTES(12));
    assert_int_equal(sim->check->start_count, 0);
    for (size_t i = 0; i < NODE_COUNT; i++)
        assert_true(ask(sim->nodes[i], (struct control_request){.kind = CONTROL_STATUS}).is_held);
    for (size_t i = 0; i < NODE_COUNT; i++)
        sim->nodes[i]->runner.lacks_account = false;
    sim_run(sim, SECONDS(45));
    assert_int_equal(sim->check->start_count, TASK_COUNT);
    sim_run(sim, MINUTES(5));
    const struct features features = sim_inspect_node(sim->nodes[0]).features;
    assert_true(features_allow_user(&features, features_user_tag("nobody")));
    scenario_end(sim);
}

static void sound_gpu_does_not_excuse_the_broken_one(void **state)
{
    (void)state;
    struct sim *sim = begin();
    const struct resources_item half = {"slots",
                                        sim_report_member(sim->nodes[0], sim->nodes[0]).slot_count / 2};
    submit(sim, (struct sim_job){.demand = {&half, 1}, .work = {"for=1000", "bad-gpu-node=2"}});
    sim_run(sim, SECONDS(20));
    assert_int_equal(sim->check->start_count, TASK_COUNT);
    assert_in_range(starts_on(sim->nodes[1]), 4, 6);
    scenario_end(sim);
}

static void unnamed_batches_learn_from_each_other(void **state)
{
    (void)state;
    static const struct task_list_item TASKS[] = {{.number = 1}, {.number = 2}, {.number = 3}};
    static char names[8][NAME_SIZE];
    struct sim *sim = begin();
    for (unsigned i = 0; i < COUNT_OF(names); i++) {
        struct sim_job job = {.name = names[i],
                              .parts = {.kind = SPREAD_TASKS, .count = 3},
                              .batch = {.items = TASKS, .total_count = 3, .count = 3, .submission = i + 1},
                              .work = {"for=500", FAILS_ON[1]}};
        snprintf(job.batch.name, sizeof job.batch.name, TRANSIENT_BATCH "%06u", i);
        transient_name(job.batch.name, i, sim_wall_ms(sim) + TRANSIENT_SPAN_MS_MAX, names[i]);
        scenario_define(sim->nodes[0], &job);
        scenario_run_now(sim->nodes[0], names[i]);
        sim_run(sim, 1500);
    }
    assert_in_range(starts_on(sim->nodes[1]), 3, 4);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(batch_leaves_a_broken_node),
        cmocka_unit_test(batch_that_fails_everywhere_is_not_slowed),
        cmocka_unit_test(job_probes_less_often_until_it_is_edited),
        cmocka_unit_test(new_owner_keeps_shards_from_a_broken_node),
        cmocka_unit_test(retry_moves_unless_the_job_is_pinned),
        cmocka_unit_test(node_that_cannot_be_the_user_gets_nothing),
        cmocka_unit_test(crash_loop_moves),
        cmocka_unit_test(node_without_the_account_costs_no_attempt),
        cmocka_unit_test(account_that_is_missing_everywhere_holds_the_tasks),
        cmocka_unit_test(sound_gpu_does_not_excuse_the_broken_one),
        cmocka_unit_test(unnamed_batches_learn_from_each_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
