// scenario_kept_files.c - which of five peers and two workers keep attached and collected files.
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/record/transient_job.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_content.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_net.h"

#include <stdio.h>

enum { PEER_COUNT = 5, NODE_COUNT = 7, SIZE = 4096 };

static const struct definition_trigger EVENT = {.kind = DEFINITION_EVENT, .name = "main/never"};
static const struct label EDGE = {"site", "edge"};
static const struct sim_job JOB = {
    .name = "a", .waits = &EVENT, .where = {&EDGE, 1}, .workers = DEFINITION_WORKERS_YES};

// The job runs on the first worker.
static struct sim *begin(void)
{
    struct sim *sim =
        scenario_begin_with_workers(1, PEER_COUNT, NODE_COUNT - PEER_COUNT, "2026-09-22 10:00:00");
    scenario_relabel(sim->nodes[0], sim->nodes[5], true, EDGE);
    sim_run(sim, MINUTES(1));
    return sim;
}

static uint32_t request(struct sim_node *node, struct control_request request)
{
    struct sim_answer *answer = sim_client_send(node->sim, node, &request);
    for (int i = 0; i < 900 && !answer->is_done; i++)
        sim_run(node->sim, 100);
    assert_true(answer->is_done);
    const uint32_t status = answer->exit_status;
    sim_client_hang_up(node->sim, answer);
    return status;
}

static struct content_ref upload(struct sim_node *node, const char *name, uint8_t number)
{
    const uint8_t data[SIZE] = {number};
    char job[NAME_JOB_SIZE];
    name_join_job("main", name, job);
    const struct content_ref ref = sim_content_upload(node, job, bytes_of(data, SIZE)).ref;
    assert_int_equal(request(node, (struct control_request){.kind = CONTROL_CONTENT,
                                                            .action = CONTROL_CONTENT_FETCH,
                                                            .job = job,
                                                            .content = ref}),
                     0);
    return ref;
}

// Returns a bit for each node that is up and has `count` complete copies with this need (content_table.h).
static unsigned holders(struct sim *sim, int need, int64_t count)
{
    unsigned bits = 0;
    for (size_t i = 0; i < NODE_COUNT; i++) {
        int64_t found = 0;
        assert_int_equal(database_number(&sim->nodes[i]->disk.database,
                                         "SELECT count(*) FROM content WHERE state = 2 AND need = ?1",
                                         SQL_VALUES(SQL_NUMBER(need)), &found),
                         0);
        bits |= (unsigned)(sim_inspect_has_process(sim->nodes[i]) && found == count) << i;
    }
    return bits;
}

static unsigned replicas(struct sim *sim)
{
    unsigned bits = 0;
    for (size_t i = 0; i < PEER_COUNT; i++) {
        const struct sim_node *node = sim->nodes[i];
        bits |= (unsigned)(sim_inspect_has_process(node) &&
                           sim_inspect_is_replica(node, sim->jobs->names[0].full))
                << i;
    }
    assert_int_equal(__builtin_popcount(bits), OWNER_REPLICA_COUNT);
    return bits;
}

static struct sim_node *first_of(struct sim *sim, unsigned bits)
{
    return sim->nodes[__builtin_ctz(bits)];
}

static void clear_if_found(const struct control_reply *reply, void *code)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        if (reason_code(reply->is.status.findings[i].text) == *(enum reason_code *)code)
            *(enum reason_code *)code = REASON_NONE;
}

static bool reports(struct sim_node *node, enum reason_code code)
{
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS}, clear_if_found, &code);
    return code == REASON_NONE;
}

static void attachments_follow_replicas_labels_and_edits(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_job job = JOB;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    struct sim_node *origin = first_of(sim, ~replicas(sim));
    assert_false(sim_inspect_node(origin).keeps_files);
    job.files.attached = upload(origin, "a", 1);
    scenario_define(origin, &job);
    sim_run(sim, SECONDS(15));
    assert_int_equal(holders(sim, 2, 1), replicas(sim) | 1 << 5);
    assert_ptr_equal(first_of(sim, holders(sim, 0, 1)), origin);

    sim_node_power_cut(first_of(sim, replicas(sim)));
    scenario_relabel(origin, sim->nodes[6], true, EDGE);
    scenario_relabel(origin, sim->nodes[5], true, (struct label){"site", "other"});
    sim_run(sim, MINUTES(2));
    assert_int_equal(holders(sim, 2, 1), replicas(sim) | 1 << 6);

    sim_node_power_cut(sim->nodes[6]);
    job.files.attached = upload(origin, "a", 2);
    scenario_define(origin, &job);
    sim_node_switch_on(sim->nodes[6]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(holders(sim, 2, 1) & holders(sim, 0, 1), replicas(sim) | 1 << 6);
    scenario_delete(origin, "a");
    sim_run(sim, MINUTES(1));
    assert_int_equal(holders(sim, 2, 1), 0);
    scenario_end(sim);
}

static void any_peer_reports_what_a_node_cannot_get(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_job job = JOB;
    job.files.attached = upload(sim->nodes[0], "a", 1);
    sim_node_power_cut(sim->nodes[0]);
    sim->nodes[5]->disk.database.files.budget_bytes = SIZE;
    scenario_define(sim->nodes[1], &job);
    sim_run(sim, MINUTES(3));
    struct sim_node *other = first_of(sim, ~replicas(sim) & ~1U);
    assert_true(reports(other, REASON_FINDING_FILES_NO_SPACE) &&
                reports(other, REASON_FINDING_FILES_UNAVAILABLE));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_false(reports(other, REASON_FINDING_FILES_UNAVAILABLE));
    assert_int_equal(
        database_execute(&scenario_owner(sim, "a")->disk.database, "UPDATE chunk SET data = x'00'"), 0);
    sim->nodes[5]->disk.database.files.budget_bytes = 0;
    sim_run(sim, MINUTES(6));
    assert_true(!reports(other, REASON_FINDING_FILES_NO_SPACE) &&
                reports(other, REASON_FINDING_FILES_DAMAGED));
    scenario_end(sim);
}

static void a_command_is_kept_until_its_last_node_has_run_it(void **state)
{
    (void)state;
    for (int is_rolling = 0; is_rolling < 2; is_rolling++) {
        struct sim *sim = begin();
        char name[NAME_SIZE];
        transient_name(TRANSIENT_EXEC, 1, sim_wall_ms(sim) + (int64_t)HOURS(9), name);
        sim_node_power_cut(sim->nodes[6]);
        sim_run(sim, MINUTES(2));
        scenario_define(sim->nodes[0], &(struct sim_job){.name = name,
                                                         .spread = is_rolling ? DEFINITION_SPREAD_ONE
                                                                              : DEFINITION_SPREAD_ALL,
                                                         .parts.kind = is_rolling ? SPREAD_ROLLING : 0,
                                                         .workers = DEFINITION_WORKERS_YES,
                                                         .files.attached = upload(sim->nodes[0], name, 1)});
        scenario_run_now(sim->nodes[0], name);
        sim_run(sim, MINUTES(3));
        assert_int_equal(holders(sim, 2, 1), replicas(sim));
        sim_node_switch_on(sim->nodes[6]);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, name), NODE_COUNT);
        assert_int_equal(holders(sim, 2, 1), 0);
        scenario_end(sim);
    }
}

static void collect(struct sim *sim, uint8_t number)
{
    sim->nodes[5]->runner.collected = upload(sim->nodes[5], "a", number);
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, SECONDS(5));
}

static void limit_peers(struct sim *sim, uint64_t budget_bytes)
{
    for (size_t i = 0; i < PEER_COUNT; i++)
        sim->nodes[i]->disk.database.files.budget_bytes = budget_bytes;
}

static void collected_files_reach_the_replicas_before_their_node_leaves(void **state)
{
    (void)state;
    enum { COUNT = 20 };
    struct sim *sim = begin();
    struct sim_job job = JOB;
    job.files = (struct definition_files){.collect = (const char *[]){"out"}, .collect_count = 1};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    collect(sim, 0);
    assert_int_equal(holders(sim, 1, 1), replicas(sim) | 1 << 5);
    limit_peers(sim, 1);
    for (unsigned i = 1; i < COUNT; i++)
        collect(sim, (uint8_t)i);
    assert_int_equal(request(sim->nodes[5], (struct control_request){.kind = CONTROL_LEAVE}), 1);

    sim_node_power_cut(sim->nodes[5]);
    limit_peers(sim, 0);
    struct sim_node *replica = first_of(sim, replicas(sim));
    sim_node_power_cut(replica);
    sim_node_switch_on(replica);
    sim_run(sim, MINUTES(15));
    sim_node_switch_on(sim->nodes[5]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(holders(sim, 1, COUNT), replicas(sim) | 1 << 5);

    limit_peers(sim, COUNT * (uint64_t)SIZE);
    collect(sim, COUNT);
    sim_run(sim, MINUTES(1));
    assert_true(reports(first_of(sim, ~replicas(sim)), REASON_FINDING_FILES_DROPPED));
    assert_int_equal(request(replica, (struct control_request){.kind = CONTROL_LEAVE}), 0);
    scenario_end(sim);
}

static void one_slow_worker_leaves_fetch_slots_free(void **state)
{
    (void)state;
    static const char *const NAMES[] = {"a", "b", "c", "d"};
    struct sim *sim = scenario_begin_with_workers(1, 3, 1, "2026-09-22 10:00:00");
    struct sim_node *peer = sim->nodes[0], *worker = sim->nodes[3];
    struct sim_job job = JOB;
    job.files = (struct definition_files){.collect = (const char *[]){"out"}, .collect_count = 1};
    scenario_relabel(peer, worker, true, EDGE);
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        job.name = NAMES[i];
        scenario_define(peer, &job);
    }
    sim_run(sim, MINUTES(1));
    peer->disk.database.files.budget_bytes = 1;
    for (uint8_t i = 0; i < 64; i++) {
        worker->runner.collected = upload(worker, NAMES[i % 4], i);
        scenario_run_now(peer, NAMES[i % 4]);
        sim_run(sim, SECONDS(5));
    }
    sim_net_block_tcp(sim, 0); // each fetch waits for several silent nodes
    sim_node_power_cut(peer);  // so that all fetches are due at once
    sim_node_switch_on(peer);
    peer->disk.database.files.budget_bytes = 0;
    size_t most = 0;
    sim_run(sim, SECONDS(5));
    for (int i = 0; i < 6000; i++) {
        sim_run(sim, 20);
        most = MAX_OF(most, sim_inspect_node(peer).swarm_count);
    }
    assert_int_equal(most, 16);
    scenario_end(sim);
}

static void files_on_a_sleeping_or_expelled_node_are_no_problem(void **state)
{
    (void)state;
    for (int may_sleep = 0; may_sleep < 2; may_sleep++) {
        struct sim *sim = begin();
        const struct sim_job job = {.name = "a",
                                    .waits = &EVENT,
                                    .node = "n6",
                                    .workers = DEFINITION_WORKERS_YES,
                                    .files = {.collect = (const char *[]){"out"}, .collect_count = 1}};
        if (may_sleep)
            scenario_relabel(sim->nodes[0], sim->nodes[5], true, (struct label){"may-sleep", "yes"});
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(10));
        limit_peers(sim, 1);
        collect(sim, 0);
        sim_node_power_cut(sim->nodes[5]);
        limit_peers(sim, 0);
        sim_run(sim, MINUTES(4));
        assert_int_equal(reports(sim->nodes[0], REASON_FINDING_FILES_UNAVAILABLE), !may_sleep);
        scenario_expel(sim->nodes[0], sim->nodes[5]);
        sim_run(sim, MINUTES(6));
        assert_false(reports(sim->nodes[0], REASON_FINDING_FILES_UNAVAILABLE));
        scenario_end(sim);
    }
}

static void a_summary_that_cannot_list_the_files_says_so(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    int64_t count = 0;
    for (size_t i = 1; i < 3; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], false, EDGE);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "a",
                                      .waits = &EVENT,
                                      .where = {&EDGE, 1},
                                      .spread = DEFINITION_SPREAD_ALL,
                                      .files = {.collect = (const char *[]){"out"}, .collect_count = 1}});
    const struct definition_trigger after = {.kind = DEFINITION_AFTER,
                                             .jobs = (const char *[]){"main/a"},
                                             .job_count = 1,
                                             .outcome = DEFINITION_OUTCOME_ANY};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "b", .waits = &after});
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(sim->nodes[2]);
    sim->nodes[1]->runner.collected = upload(sim->nodes[1], "a", 1);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_run_within(sim, "a", MINUTES(2))),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(30));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(10));
    assert_int_equal(database_number(&sim->nodes[0]->disk.database,
                                     "SELECT count(*) FROM ledger WHERE instr(envelope, ?1)",
                                     SQL_VALUES(SQL_BYTES(bytes_of_text("COLLECT_FAILED"))), &count),
                     0);
    assert_int_equal(count, 1);
    scenario_end(sim);
}

// The first node dies during its task, and may have been waiting for the files.
static void a_rollout_goes_on_without_a_dead_node_whose_loss_it_can_bear(void **state)
{
    (void)state;
    for (int can_bear = 0; can_bear < 2; can_bear++) {
        struct sim *sim = scenario_begin(1, 4, "2026-09-22 10:00:00");
        const struct spread parts = {
            .kind = SPREAD_ROLLING, .batch_count = 1, .failed_percent = can_bear ? 25 : 0};
        scenario_define(sim->nodes[1], &(struct sim_job){.name = "a",
                                                         .waits = &EVENT,
                                                         .parts = parts,
                                                         .work = {"for=10000"},
                                                         .on_lost = DEFINITION_ON_LOST_REPORT,
                                                         .files.attached = upload(sim->nodes[1], "a", 1)});
        sim_run(sim, SECONDS(10));
        scenario_run_now(sim->nodes[1], "a");
        sim_run(sim, SECONDS(5));
        sim_node_power_cut(sim->nodes[sim->check->starts[0].node]);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "a"), can_bear ? 4 : 1);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(attachments_follow_replicas_labels_and_edits),
        cmocka_unit_test(any_peer_reports_what_a_node_cannot_get),
        cmocka_unit_test(a_command_is_kept_until_its_last_node_has_run_it),
        cmocka_unit_test(collected_files_reach_the_replicas_before_their_node_leaves),
        cmocka_unit_test(one_slow_worker_leaves_fetch_slots_free),
        cmocka_unit_test(files_on_a_sleeping_or_expelled_node_are_no_problem),
        cmocka_unit_test(a_summary_that_cannot_list_the_files_says_so),
        cmocka_unit_test(a_rollout_goes_on_without_a_dead_node_whose_loss_it_can_bear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
