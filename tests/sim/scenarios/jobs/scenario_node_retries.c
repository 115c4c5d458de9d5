// scenario_node_retries.c - retries and manual runs on some nodes, and the jobs on every node that follow
// them.
#include "crdt/hlc_stamp.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/unit/support/support_trust.h"

#include <stdlib.h>
#include <string.h>

static const char *const DUMP[] = {"main/dump"}, *const PACK[] = {"main/pack"}, *const SEAL[] = {"main/seal"};
static const struct definition_trigger AFTER_DUMP = {.kind = DEFINITION_AFTER, .jobs = DUMP, .job_count = 1};
static const struct definition_trigger AFTER_PACK = {.kind = DEFINITION_AFTER, .jobs = PACK, .job_count = 1};
static const struct definition_trigger AFTER_ANY_PACK = {
    .kind = DEFINITION_AFTER, .jobs = PACK, .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY};
static const struct definition_trigger AFTER_SEAL = {.kind = DEFINITION_AFTER, .jobs = SEAL, .job_count = 1};

enum { NODE_COUNT = 3, SECOND = 1 << 1, THIRD = 1 << 2 }; // sets of nodes have one bit per node

static void define_dump_without(struct sim *sim, const char *not_node, const char *work)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump",
                                                     .every_ms = HOURS(24),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .not_node = not_node,
                                                     .work = {work}});
    sim_run(sim, SECONDS(2));
}

static void define_dump(struct sim *sim, const char *work)
{
    define_dump_without(sim, NULL, work);
}

static void define_step(struct sim *sim, const char *name, const struct definition_trigger *after,
                        const char *not_node)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = name,
                                                     .waits = after,
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .not_node = not_node,
                                                     .expect_within_ms = MINUTES(1)});
}

// Defines the chain dump, pack, seal, ship, which is due at midnight. Only `ship` runs on a single node.
static struct sim *define_chain(const char *work)
{
    struct sim *sim = scenario_begin(1, NODE_COUNT, "2026-09-21 23:50:00");
    define_dump(sim, work);
    define_step(sim, "pack", &AFTER_DUMP, NULL);
    define_step(sim, "seal", &AFTER_PACK, NULL);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_SEAL});
    sim_run(sim, SECONDS(2));
    return sim;
}

// Runs the chain at midnight. `dump` fails on the second node.
static struct sim *begin(void)
{
    struct sim *sim = define_chain("failing-node=2");
    scenario_until(sim, "2026-09-22 00:01:00");
    assert_int_equal(scenario_starts(sim, "seal"), 2);
    return sim;
}

static int by_id(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct node_id));
}

// Runs `dump` on a set of nodes, as a retry of the run due at `root_ms` unless that is 0.
static void request_dump(struct sim *sim, unsigned nodes, int64_t root_ms)
{
    const int64_t wall_ms = sim_wall_ms(sim);
    struct node_id targets[NODE_COUNT] = {0};
    struct run_request request = {.action = RUN_REQUEST_RUN,
                                  .namespace_name = "main",
                                  .name = "dump",
                                  .incarnation = sim_inspect_records(sim->nodes[0], "main/dump").incarnation,
                                  .targets = targets,
                                  .not_before_ms = wall_ms,
                                  .not_after_ms = wall_ms + (int64_t)MINUTES(5),
                                  .stamp = stamp_of_wall_ms(wall_ms),
                                  .authority_number = 1,
                                  .root.time_ms = root_ms};
    for (size_t i = 0; i < NODE_COUNT; i++)
        if (nodes >> i & 1)
            targets[request.target_count++] = sim->nodes[i]->identity->id;
    if (root_ms)
        request.root = scenario_retry_root(sim->nodes[0], "main/dump", root_ms);
    qsort(targets, request.target_count, sizeof *targets, by_id);
    struct sim_record record = {0};
    record.id = support_sign_run_request(&sim->fleet->operator_, &request, &record.envelope);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(30));
}

static void retry_dump_on(struct sim *sim, unsigned nodes)
{
    request_dump(sim, nodes, scenario_time("2026-09-22 00:00:00"));
}

static void retry_dump(struct sim *sim)
{
    retry_dump_on(sim, SECOND);
}

static void restart(struct sim_node *node)
{
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(node->sim, SECONDS(30));
}

// Keeps all nodes off until the given time, which is faster than simulating them.
static void restart_all_at(struct sim *sim, const char *time)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_kill(sim->nodes[i]);
    scenario_until(sim, time);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
}

static void refuse_findings(const struct control_reply *reply, void *context)
{
    (void)context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        if (strstr(reply->is.status.findings[i].subject, "main/"))
            fail_msg("status reports: %s", reason_text(reply->is.status.findings[i].text).text);
}

static void refuse_unfinished(const struct control_reply *reply, void *context)
{
    (void)context;
    if (reply->kind == CONTROL_REPLY_RUN &&
        (reply->is.run.status == LEDGER_OPEN || reply->is.run.status == LEDGER_MISSED))
        fail_msg("a run of %s is %s", reply->is.run.job, ledger_status_text(reply->is.run.status));
}

// Asserts the numbers of starts, and that nothing is left waiting once the grace has passed.
static void assert_finished(struct sim *sim, size_t pack_count, size_t seal_count, size_t ship_count)
{
    for (int pass = 0; pass < 2; pass++) {
        assert_int_equal(scenario_starts(sim, "pack"), pack_count);
        assert_int_equal(scenario_starts(sim, "seal"), seal_count);
        assert_int_equal(scenario_starts(sim, "ship"), ship_count);
        sim_run(sim, MINUTES(2));
    }
    for (size_t i = 0; i < sim->node_count; i++)
        scenario_request(sim->nodes[i],
                         &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                         refuse_findings, NULL);
    scenario_request(
        sim->nodes[0],
        &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pack", .run = "", .limit = 20},
        refuse_unfinished, NULL);
    scenario_request(
        sim->nodes[0],
        &(struct control_request){.kind = CONTROL_RUNS, .job = "main/seal", .run = "", .limit = 20},
        refuse_unfinished, NULL);
}

static void retried_task_completes_the_downstream_run(void **state)
{
    (void)state;
    for (int is_disturbed = 0; is_disturbed < 2; is_disturbed++) {
        struct sim *sim = begin();
        if (is_disturbed) {
            retry_dump(sim); // fails again
            restart(sim->nodes[1]);
        }
        define_dump(sim, NULL);
        assert_int_equal(scenario_starts(sim, "ship"), 0);
        retry_dump(sim);
        assert_finished(sim, 3, 3, 1);
        restart(sim->nodes[1]);
        assert_finished(sim, 3, 3, 1);
        scenario_end(sim);
    }
}

// The restart loads the retry's result from disk, but not the older one of the task that it repeated.
static void restart_after_a_late_retry_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin();
    define_dump(sim, NULL);
    scenario_until(sim, "2026-09-22 03:00:00");
    retry_dump(sim);
    restart(sim->nodes[1]);
    assert_finished(sim, 3, 3, 1);
    scenario_end(sim);
}

static void count_runs(const struct control_reply *reply, void *count)
{
    *(size_t *)count += reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task &&
                        reply->is.run.root.time_ms == scenario_time("2026-09-22 00:00:00");
}

static void retry_of_a_failure_that_is_only_on_disk_completes_its_run(void **state)
{
    (void)state;
    struct sim *sim = begin();
    define_dump(sim, NULL);
    size_t run_count = 0;
    restart_all_at(sim, "2026-09-22 23:50:00");
    scenario_until(sim, "2026-09-23 01:10:00");
    retry_dump(sim);
    assert_finished(sim, 6, 6, 2);
    scenario_request(
        sim->nodes[0],
        &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pack", .run = "", .limit = 20},
        count_runs, &run_count);
    assert_int_equal(run_count, 1);
    scenario_end(sim);
}

static void retry_finishes_the_chain_on_a_node_without_history(void **state)
{
    (void)state;
    static const char *const pattern[] = {"main/du*"};
    static const struct definition_trigger after_pattern = {
        .kind = DEFINITION_AFTER, .jobs = pattern, .job_count = 1};
    for (int is_late = 0; is_late < 2; is_late++) {
        const unsigned nodes = SECOND | THIRD | (unsigned)is_late;
        struct sim *sim = define_chain("exit=1");
        if (!is_late)
            define_step(sim, "pack", &after_pattern, NULL);
        scenario_until(sim, "2026-09-22 00:01:00");
        define_dump(sim, NULL);
        if (!is_late)
            retry_dump_on(sim, 1);
        restart_all_at(sim, "2026-09-22 23:55:00");
        scenario_until(sim, "2026-09-23 00:01:00");
        restart_all_at(sim, "2026-09-23 01:10:00");
        assert_int_equal(
            database_execute(&sim->nodes[1]->disk.database, "DELETE FROM item WHERE job = 'main/dump'"), 0);
        if (is_late) // the third node takes until after the new run's deadline
            scenario_define(sim->nodes[0], &(struct sim_job){.name = "pack",
                                                             .waits = &AFTER_DUMP,
                                                             .spread = DEFINITION_SPREAD_ALL,
                                                             .work = {"slow-node=3", "for=4200000"}});
        retry_dump_on(sim, nodes);
        sim_run(sim, is_late ? MINUTES(80) : 0);
        assert_finished(sim, 6, 6, 2);
        scenario_end(sim);
    }
}

static void find_dump_finding(const struct control_reply *reply, void *is_named)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(bool *)is_named |= strcmp(reply->is.status.findings[i].subject, "main/dump") == 0;
}

static void retry_of_an_older_run_hides_no_later_failure(void **state)
{
    (void)state;
    struct sim *sim = begin();
    bool is_named = false;
    request_dump(sim, SECOND, 0);
    define_dump(sim, NULL);
    retry_dump(sim);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_dump_finding, &is_named);
    assert_true(is_named);
    scenario_end(sim);
}

static void repeated_retry_starts_no_downstream_job_again(void **state)
{
    (void)state;
    struct sim *sim = begin();
    define_dump(sim, NULL);
    retry_dump(sim);
    retry_dump(sim);
    assert_finished(sim, 3, 3, 1);
    scenario_end(sim);
}

static void retry_with_any_outcome_runs_the_chain_on_its_node(void **state)
{
    (void)state;
    static const struct definition_trigger after = {
        .kind = DEFINITION_AFTER, .jobs = DUMP, .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY};
    struct sim *sim = define_chain("failing-node=2");
    define_step(sim, "pack", &after, NULL);
    scenario_until(sim, "2026-09-22 00:01:00");
    define_dump(sim, NULL);
    retry_dump(sim);
    assert_finished(sim, 4, 4, 2);
    scenario_end(sim);
}

// The request expires after a day, and the runs must not start to wait for the other nodes then.
static void manual_run_on_one_node_passes_patterns_and_joins(void **state)
{
    (void)state;
    static const char *const pattern[] = {"main/du*"}, *const both[] = {"main/dump", "main/pack"};
    static const struct definition_trigger after = {.kind = DEFINITION_AFTER,
                                                    .jobs = pattern,
                                                    .job_count = 1},
                                           join = {.kind = DEFINITION_AFTER,
                                                   .jobs = both,
                                                   .job_count = 2,
                                                   .all = true};
    struct sim *sim = define_chain(NULL);
    define_step(sim, "pack", &after, NULL);
    define_step(sim, "seal", &join, NULL);
    sim_run(sim, SECONDS(2));
    request_dump(sim, SECOND, 0);
    assert_finished(sim, 1, 1, 1);
    scenario_until(sim, "2026-09-22 00:01:00");
    restart_all_at(sim, "2026-09-22 23:50:00");
    scenario_until(sim, "2026-09-23 00:10:00");
    assert_finished(sim, 7, 7, 3);
    scenario_end(sim);
}

static void chain_waits_for_every_requested_node(void **state)
{
    (void)state;
    struct sim *sim = define_chain(NULL);
    scenario_partition(sim, THIRD, THIRD - 1);
    request_dump(sim, SECOND | THIRD, 0);
    assert_int_equal(scenario_starts(sim, "seal"), 1);
    assert_int_equal(scenario_starts(sim, "ship"), 0);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    assert_finished(sim, 2, 2, 1);
    scenario_end(sim);
}

static void find_pack_finding(const struct control_reply *reply, void *is_named)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(bool *)is_named |= strcmp(reply->is.status.findings[i].subject, "main/pack") == 0;
}

static void count_tasks(const struct control_reply *reply, void *counts)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.is_task)
        ((size_t *)counts)[reply->is.run.status]++;
}

// `pack` no longer depends on `dump` when the third node gets the request. The first node owes no task.
static void edit_records_the_requested_node_that_has_not_started(void **state)
{
    (void)state;
    size_t counts[LEDGER_OK + 1] = {0};
    bool is_named = false;
    struct sim *sim = define_chain(NULL);
    scenario_partition(sim, THIRD, THIRD - 1);
    request_dump(sim, SECOND | THIRD, 0);
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "pack",
                          .waits = &(struct definition_trigger){.kind = DEFINITION_EVENT, .name = "main/go"},
                          .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, SECONDS(30));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "dump"), 2);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pack"},
                     count_tasks, counts);
    assert_int_equal(counts[LEDGER_OK], 1);
    assert_int_equal(counts[LEDGER_MISSED], 1);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_pack_finding, &is_named);
    assert_true(is_named);
    scenario_end(sim);
}

static void define_daily(struct sim *sim, const char *name, enum definition_spread spread)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = name, .every_ms = HOURS(24), .spread = spread});
    sim_run(sim, SECONDS(2));
}

struct task_search {
    const struct sim_node *node;
    enum ledger_status status;
};

static void find_task(const struct control_reply *reply, void *context)
{
    struct task_search *search = context;
    if (reply->kind == CONTROL_REPLY_RUN && !ledger_root_is_calendar(&reply->is.run.root) &&
        node_id_equal(&reply->is.run.target, &search->node->identity->id))
        search->status = reply->is.run.status;
}

// Returns the status of the node's task in the requested run of `pack`, or LEDGER_OPEN if it has none.
static enum ledger_status pack_status(struct sim_node *node)
{
    struct task_search search = {node, LEDGER_OPEN};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pack"}, find_task,
                     &search);
    return search.status;
}

// Requests `dump` on the second node, and on the third unless that runs only `pack`. The third is offline.
static struct sim *begin_limited_run(bool has_follower)
{
    struct sim *sim = define_chain(NULL);
    define_dump_without(sim, has_follower ? "n3" : NULL, NULL);
    sim_node_kill(sim->nodes[2]);
    request_dump(sim, has_follower ? SECOND : SECOND | THIRD, 0);
    return sim;
}

static void return_third(struct sim *sim)
{
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(5));
}

static void deletion_records_the_requested_node_that_has_not_started(void **state)
{
    (void)state;
    struct sim *sim = begin_limited_run(false);
    scenario_delete(sim->nodes[0], "pack");
    return_third(sim);
    assert_int_equal(pack_status(sim->nodes[2]), LEDGER_CANCELLED);
    assert_int_equal(pack_status(sim->nodes[0]), LEDGER_OPEN);
    scenario_end(sim);
}

static void rewired_chain_records_a_node_that_followed_the_whole_run(void **state)
{
    (void)state;
    struct sim *sim = begin_limited_run(true);
    define_daily(sim, "pack", DEFINITION_SPREAD_ALL);
    define_daily(sim, "dump", DEFINITION_SPREAD_ONE);
    scenario_until(sim, "2026-09-22 01:10:00");
    return_third(sim);
    assert_int_equal(pack_status(sim->nodes[2]), LEDGER_MISSED);
    assert_int_equal(pack_status(sim->nodes[0]), LEDGER_OPEN);
    scenario_end(sim);
}

static void delete_dump(struct sim *sim)
{
    scenario_delete(sim->nodes[0], "dump");
}

// Lets a day pass after the request's expiry, so that it is deleted.
static void outlast_request(struct sim *sim)
{
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < 2; i++) {
        sim_node_set_time_source(sim->nodes[i], true);
        sim_node_kill(sim->nodes[i]);
    }
    scenario_until(sim, "2026-09-23 01:00:00");
    for (size_t i = 0; i < 2; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(10));
}

static void find_requested_run(const struct control_reply *reply, void *status)
{
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task &&
        !ledger_root_is_calendar(&reply->is.run.root))
        *(enum ledger_status *)status = reply->is.run.status;
}

static void missed_task_is_in_status_without_its_upstream_job(void **state)
{
    (void)state;
    struct sim *sim = begin_limited_run(true);
    enum ledger_status status = LEDGER_OPEN;
    bool is_reported = false;
    define_step(sim, "pack", &(struct definition_trigger){.kind = DEFINITION_EVENT, .name = "main/pack"},
                NULL);
    delete_dump(sim);
    return_third(sim);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_pack_finding, &is_reported);
    assert_true(is_reported);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pack"},
                     find_requested_run, &status);
    assert_int_equal(status, LEDGER_MISSED);
    scenario_end(sim);
}

static void missed_task_outlasts_its_request_and_upstream_job(void **state)
{
    (void)state;
    for (int is_late = 0; is_late < 2; is_late++) {
        struct sim *sim = begin_limited_run(!is_late);
        define_step(sim, "seal", &AFTER_ANY_PACK, NULL);
        define_daily(sim, "pack", DEFINITION_SPREAD_ALL);
        (is_late ? outlast_request : delete_dump)(sim);
        return_third(sim);
        assert_int_equal(pack_status(sim->nodes[2]), LEDGER_MISSED);
        if (!is_late) // later on, `seal` also follows the daily runs
            assert_int_equal(scenario_starts(sim, "seal"), 1);
        assert_int_equal(pack_status(sim->nodes[0]), LEDGER_OPEN);
        scenario_end(sim);
    }
}

static void rewired_chain_adds_no_nodes_to_a_limited_run(void **state)
{
    (void)state;
    struct sim *sim = define_chain(NULL);
    request_dump(sim, SECOND, 0);
    sim_node_kill(sim->nodes[2]);
    define_daily(sim, "pack", DEFINITION_SPREAD_ALL);
    define_daily(sim, "seal", DEFINITION_SPREAD_ALL);
    sim_node_start(sim->nodes[2]);
    assert_finished(sim, 1, 1, 1);
    scenario_end(sim);
}

static void edit_of_the_first_job_adds_no_nodes_to_a_past_run(void **state)
{
    (void)state;
    for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
        struct sim *sim = define_chain(NULL);
        request_dump(sim, SECOND, 0);
        if (is_deleted)
            delete_dump(sim);
        else
            define_dump_without(sim, "n1", NULL);
        restart_all_at(sim, "2026-09-21 23:51:00");
        assert_int_equal(scenario_starts(sim, "pack"), 1);
        scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/seal"},
                         refuse_unfinished, NULL);
        scenario_end(sim);
    }
}

// Every node follows `ship`, so the run of `wipe` waits for the offline one.
static void single_job_ends_the_limit_to_requested_nodes(void **state)
{
    (void)state;
    static const char *const ship[] = {"main/ship"}, *const wipe[] = {"main/wipe"};
    static const struct definition_trigger after_ship = {.kind = DEFINITION_AFTER,
                                                         .jobs = ship,
                                                         .job_count = 1},
                                           after_wipe = {
                                               .kind = DEFINITION_AFTER, .jobs = wipe, .job_count = 1};
    struct sim *sim = define_chain(NULL);
    define_step(sim, "wipe", &after_ship, NULL);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "last", .waits = &after_wipe});
    sim_run(sim, SECONDS(2));
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    request_dump(sim, SECOND, 0);
    assert_int_equal(scenario_starts(sim, "wipe"), 2);
    assert_int_equal(scenario_starts(sim, "last"), 0);
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "wipe"), 3);
    assert_int_equal(scenario_starts(sim, "last"), 1);
    scenario_end(sim);
}

// `dump` does not run on the first node, which follows its summaries. `pack` does not run on
// `not_node`.
static struct sim *begin_on_other_nodes(const char *work, const char *not_node)
{
    struct sim *sim = define_chain(NULL);
    define_dump_without(sim, "n1", work);
    define_step(sim, "pack", &AFTER_DUMP, not_node);
    scenario_until(sim, "2026-09-22 00:03:00");
    scenario_request(
        sim->nodes[0],
        &(struct control_request){.kind = CONTROL_RUNS, .job = "main/seal", .run = "", .limit = 20},
        refuse_unfinished, NULL);
    define_dump_without(sim, "n1", NULL);
    return sim;
}

static void retry_finishes_a_chain_on_other_nodes(void **state)
{
    (void)state;
    for (size_t is_left_out = 0; is_left_out < 2; is_left_out++) {
        struct sim *sim = begin_on_other_nodes("failing-node=2", is_left_out ? "n2" : NULL);
        assert_int_equal(scenario_starts(sim, "seal"), 1);
        retry_dump(sim);
        assert_finished(sim, 3 - is_left_out, 3, 1);
        retry_dump(sim);
        assert_finished(sim, 3 - is_left_out, 3, 1);
        scenario_end(sim);
    }
}

static void separate_retries_finish_a_chain_on_other_nodes(void **state)
{
    (void)state;
    struct sim *sim = begin_on_other_nodes("exit=1", NULL);
    retry_dump_on(sim, SECOND);
    assert_int_equal(scenario_starts(sim, "ship"), 0);
    retry_dump_on(sim, THIRD);
    assert_finished(sim, 3, 3, 1);
    scenario_end(sim);
}

static void find_pack(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++) {
        const struct control_problem *finding = &reply->is.status.findings[i];
        const struct reason expected = reason_make(REASON_OVERDUE_TASK_ABSENT, "n2");
        if (strcmp(finding->subject, "main/pack") == 0)
            *(bool *)context |=
                strstr(reason_text(finding->text).text, reason_text(expected.packed).text) != NULL;
    }
}

// The second node's task of `dump` waits for its next attempt, so that node has no record of the run of
// `pack`.
static void overdue_run_names_the_node_that_it_waits_for(void **state)
{
    (void)state;
    struct sim *sim = define_chain(NULL);
    bool is_named = false;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump",
                                                     .every_ms = HOURS(24),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .retry_times = 1,
                                                     .retry_delay_ms = MINUTES(10),
                                                     .work = {"failing-node=2"}});
    sim_run(sim, SECONDS(2));
    request_dump(sim, SECOND | THIRD, 0);
    sim_run(sim, MINUTES(2));
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_pack, &is_named);
    assert_true(is_named);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retried_task_completes_the_downstream_run),
        cmocka_unit_test(restart_after_a_late_retry_repeats_nothing),
        cmocka_unit_test(retry_of_a_failure_that_is_only_on_disk_completes_its_run),
        cmocka_unit_test(retry_of_an_older_run_hides_no_later_failure),
        cmocka_unit_test(repeated_retry_starts_no_downstream_job_again),
        cmocka_unit_test(retry_with_any_outcome_runs_the_chain_on_its_node),
        cmocka_unit_test(manual_run_on_one_node_passes_patterns_and_joins),
        cmocka_unit_test(chain_waits_for_every_requested_node),
        cmocka_unit_test(edit_records_the_requested_node_that_has_not_started),
        cmocka_unit_test(retry_finishes_the_chain_on_a_node_without_history),
        cmocka_unit_test(deletion_records_the_requested_node_that_has_not_started),
        cmocka_unit_test(rewired_chain_records_a_node_that_followed_the_whole_run),
        cmocka_unit_test(missed_task_outlasts_its_request_and_upstream_job),
        cmocka_unit_test(missed_task_is_in_status_without_its_upstream_job),
        cmocka_unit_test(rewired_chain_adds_no_nodes_to_a_limited_run),
        cmocka_unit_test(edit_of_the_first_job_adds_no_nodes_to_a_past_run),
        cmocka_unit_test(single_job_ends_the_limit_to_requested_nodes),
        cmocka_unit_test(retry_finishes_a_chain_on_other_nodes),
        cmocka_unit_test(separate_retries_finish_a_chain_on_other_nodes),
        cmocka_unit_test(overdue_run_names_the_node_that_it_waits_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
